//! `Seat`: counts a call that stays open in the limits of its tenant and of the process, according to its purpose.

use std::sync::Arc;
use std::task::Context;

use quorate_net::connections::connection::{Connection, Pinned};
use quorate_net::flow::Flow;
use quorate_net::memory::{Charge, PROCESS, Use};
use quorate_net::subscribers::{Subscriber, Subscribers};
use quorate_runtime::inbox::tenant_traffic::{OpenStream, StreamKind, TenantTraffic};
use quorate_types::{Code, Error};

use crate::route::Router;

/// Estimated memory of a stream with its task and its outbox, and of a call that waits for a lock.
const STREAM_BYTES: usize = 7 * 1024;
const WAIT_BYTES: usize = 14 * 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// Also of a stream whose messages have not shown a purpose yet.
    Other,
    /// The client can do without the stream.
    Optional,
    Session,
    Lock,
    Subscription,
}

pub(super) struct Seat {
    is_subscriber: bool,
    of_tenant: Option<OpenStream>,
    /// `None` for the gateway of this process, which counts its own clients.
    of_process: Option<Box<OfProcess>>,
}

struct OfProcess {
    connection: Connection,
    subscribers: Subscribers,
    flow: Flow,
    memory: Charge,
    subscriber: Option<Subscriber>,
    pinned: Option<Pinned>,
}

impl Seat {
    /// `traffic` is that of the tenant for which the call counts.
    pub(super) fn take(router: &Router, traffic: Option<&Arc<TenantTraffic>>, purpose: Purpose) -> Result<Seat, Error> {
        let of_tenant = traffic.map(TenantTraffic::open_stream).transpose()?;
        let mut seat = Seat { is_subscriber: false, of_tenant, of_process: None };
        if router.connection.peer().is_some() {
            let (kind, bytes) =
                if purpose == Purpose::Lock { (Use::Waits, WAIT_BYTES) } else { (Use::Streams, STREAM_BYTES) };
            let (connection, subscribers) = (router.connection.clone(), router.subscribers.clone());
            let flow = router.handles.flow.clone();
            let memory = PROCESS.admit(kind, bytes)?;
            seat.of_process =
                Some(Box::new(OfProcess { connection, subscribers, flow, memory, subscriber: None, pinned: None }));
        }
        seat.use_for(purpose).map(|()| seat)
    }

    /// Takes note of what a message has shown. A subscriber stays one, and so does a pin.
    pub(super) fn use_for(&mut self, purpose: Purpose) -> Result<(), Error> {
        match purpose {
            Purpose::Other => {}
            Purpose::Session | Purpose::Lock => {
                self.of_process.iter_mut().for_each(|process| process.pinned = Some(process.connection.pin()));
            }
            Purpose::Optional => self.of_tenant.iter_mut().try_for_each(|it| it.change_to(StreamKind::Optional))?,
            Purpose::Subscription if self.is_subscriber => {}
            // A refusal would end the wait for a lock on the same stream.
            Purpose::Subscription if self.of_process.as_ref().is_some_and(|process| process.pinned.is_some()) => {}
            Purpose::Subscription => {
                self.of_tenant.iter_mut().try_for_each(|stream| stream.change_to(StreamKind::Subscriber))?;
                if let Some(process) = &mut self.of_process {
                    process.memory.set(0);
                    let admitted = process.subscribers.admit(Some(&process.connection), STREAM_BYTES);
                    process.subscriber = Some(admitted.inspect_err(|_| process.flow.report_refusal())?);
                }
                self.is_subscriber = true;
            }
        }
        Ok(())
    }

    pub(super) fn traffic(&self) -> Option<&Arc<TenantTraffic>> {
        self.of_tenant.as_ref().map(OpenStream::traffic)
    }

    /// See [`Subscriber::poll_leave`].
    pub(super) fn poll_leave(&mut self, cx: &mut Context<'_>) -> bool {
        let subscriber = self.of_process.as_mut().and_then(|process| process.subscriber.as_mut());
        subscriber.is_some_and(|subscriber| subscriber.poll_leave(cx))
    }
}

/// The end of a subscription after [`Seat::poll_leave`].
pub(super) fn left() -> Error {
    Error::new(Code::Unavailable, "the server spreads its subscribers over the ensemble; resume on a new connection")
}
