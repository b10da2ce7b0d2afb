//! `Call`: requests to one server, in order, whose replies are awaited together.

use std::sync::Arc;

use quorate_replica::outbox::OutboxLimits;
use quorate_replica::{Delivery, Order};
use quorate_types::{Caller, Code, Error, Op, Request, Response, Tag};

use crate::sim::clients::Connection;
use crate::sim::server::Id;
use crate::sim::world::{Event, World};

/// Time after which a call is given up.
const TIMEOUT_US: u64 = 10_000_000;

pub(super) struct Call {
    connection: Connection,
    unanswered: usize,
    deadline_us: u64,
}

impl Call {
    pub(super) fn new(world: &mut World, id: Id, caller: Caller, ops: impl IntoIterator<Item = Op>) -> Call {
        let connection = world.open_outbox(id, Order::Fifo, OutboxLimits::default());
        let caller = Arc::new(caller);
        let api = &mut world.server(id).process.as_mut().expect("the server runs").api;
        let send = |(tag, op)| api.send(connection.outbox, Tag(tag), Request::new(op, Arc::clone(&caller)));
        let unanswered = (0..).zip(ops).map(send).fold(0, |count, ()| count + 1);
        Call { connection, unanswered, deadline_us: world.now_us + TIMEOUT_US }
    }

    /// The first error, or the last reply; `None` until there is one.
    pub(super) fn poll(&mut self, world: &mut World) -> Option<Response> {
        let Connection { server, incarnation, outbox } = self.connection;
        let is_same_process = world.server(server).incarnation == incarnation;
        let lost = Error::new(Code::Unavailable, "lost");
        let deliveries = world.receive(server, outbox, usize::MAX).filter(|_| is_same_process);
        let Some(deliveries) = deliveries else { return Some(Err(lost)) };
        let outcome = deliveries.into_iter().find_map(|delivery| {
            self.unanswered = self.unanswered.saturating_sub(1);
            match delivery {
                Delivery::Reply { response, .. } => (response.is_err() || self.unanswered == 0).then_some(response),
                Delivery::Close(error) => Some(Err(error)),
                other => panic!("unexpected delivery: {other:?}"),
            }
        });
        let outcome = outcome.or((world.now_us > self.deadline_us).then_some(Err(lost)))?;
        if let Err(error) = &outcome {
            world.print(|| format!("{} fails a call: {error}", server.server_id()));
        }
        world.schedule(0, Some(server), Event::ClientDisconnected(server, outbox));
        Some(outcome)
    }
}
