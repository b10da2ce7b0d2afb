//! Linearizable, for writes that fail. A leader that was replaced while it was paused believes for a moment that it
//! still leads, and must not refuse a write because of its old state. Random faults hardly ever meet that moment.

use std::sync::Arc;

use quorate_replica::outbox::OutboxLimits;
use quorate_replica::{Delivery, Order};
use quorate_simulation::report;
use quorate_types::{Acl, Caller, Code, CreateMode, Op, Path, Precondition, Request, Response, Tag, WriteOp};

use super::server::Id;
use super::world::World;

const SEEDS: u64 = 10;

/// Longer than the other servers need for an election.
const PAUSE_US: u64 = 3_000_000;

/// Returns the reply, unless the connection ends first or no reply comes.
pub(super) fn call(world: &mut World, server: Id, op: impl Into<Op>) -> Option<Response> {
    let connection = world.open_outbox(server, Order::Fifo, OutboxLimits::default());
    world.deliver_to_server(connection, Tag(1), Request::new(op.into(), Arc::new(Caller::anonymous())));
    let until_us = world.now_us + 2 * PAUSE_US;
    while world.now_us < until_us {
        world.advance_by(1_000);
        for delivery in world.receive(server, connection.outbox, usize::MAX)? {
            if let Delivery::Reply { response, .. } = delivery {
                return Some(response);
            }
        }
    }
    None
}

fn run(seed: u64) {
    let world = &mut World::serving(seed, 3, |swarm| swarm.clients.count = 0);
    let deposed = world.leader().expect("the ensemble has formed");
    world.server(deposed).paused_until_us = world.now_us + PAUSE_US;
    world.isolate(deposed);
    world.advance_by(PAUSE_US - 500_000);

    let (path, acl) = (Path::new("/new").unwrap(), Acl::OPEN.entries());
    let create = WriteOp::Create { path: path.clone(), data: None, acl, mode: CreateMode::Persistent, parents: false };
    let created = call(world, Id((deposed.0 + 1) % 3), create);
    assert!(matches!(created, Some(Ok(_))), "Progress: seed {seed}: {created:?}");
    let deleted = call(world, deposed, WriteOp::Delete { path, precondition: Precondition::None });
    let is_denied = matches!(deleted, Some(Err(error)) if error.code() == Code::NoNode);
    assert!(!is_denied, "Linearizable: seed {seed}: a deposed leader denies a znode whose creation is acknowledged");
}

#[cfg(quorate_mutations)]
pub(super) fn failure(seed: u64) -> Option<String> {
    std::panic::catch_unwind(|| run(seed)).err().map(|panic| super::failure_summary(&*panic))
}

#[test]
fn refuses_no_write_by_its_old_state() {
    (0..SEEDS * report::scale() as u64).for_each(run);
}
