//! Scenarios, each with its own faults. Many reproduce a bug of ZooKeeper, and name the issue in ZooKeeper's tracker.

mod causes;
mod discovery;
mod durability;
mod elections;
mod expansion;
mod features;
mod founding;
mod histories;
mod incarnations;
mod membership;
mod service;
mod slow_disks;
mod transcripts;
mod view;

use quorate_types::{ServerId, Zxid};
use quorate_zab::HandoverCause;

use crate::faults::check_all_links;
use crate::world::{World, WorldConfig};

const ONE: ServerId = ServerId(1);
const TWO: ServerId = ServerId(2);
const THREE: ServerId = ServerId(3);
const FOUR: ServerId = ServerId(4);
const FIVE: ServerId = ServerId(5);

/// Values of `Notification::is_blank`.
const BLANK: bool = true;
const WITH_DATA: bool = false;

/// How long the servers may take to settle without further faults.
const SETTLE_MS: u64 = 2_000;

/// Three servers with empty logs, none of them running.
fn three_servers() -> World {
    World::new(7, WorldConfig::of(&[1, 2, 3]))
}

fn start(world: &mut World, ids: &[ServerId]) {
    ids.iter().for_each(|id| world.start(*id));
}

/// Crashes servers. All their disk operations in flight are lost.
fn crash(world: &mut World, ids: &[ServerId]) {
    ids.iter().for_each(|id| world.crash_keeping(*id, 0, 0));
}

/// Restarts a server with the present release, and waits until its links are up.
fn update(world: &mut World, id: ServerId) {
    crash(world, &[id]);
    world.config.previous_release.retain(|server| *server != id);
    world.start(id);
    rest(world);
}

/// As [`settle`], after enough time for links to change, and for a new epoch in place.
fn rest(world: &mut World) -> ServerId {
    world.run(500);
    settle(world)
}

/// Replaces the log of a server by a snapshot.
fn compact(world: &mut World, id: ServerId) {
    world.take_snapshot(id);
    world.purge(id);
}

/// Waits until all running servers follow one leader and have delivered everything. Returns the leader.
fn settle(world: &mut World) -> ServerId {
    assert!(world.run_until(SETTLE_MS, World::is_settled), "the servers do not settle");
    world.leader().unwrap()
}

/// Starts servers, and waits until they settle. Then makes the last server of `ids` the leader, and returns it.
fn start_and_settle(world: &mut World, ids: &[ServerId]) -> ServerId {
    start(world, ids);
    let leader = settle(world);
    let wanted = *ids.last().unwrap();
    if leader != wanted {
        world.with(leader, |zab, _| zab.transfer(Some(wanted), HandoverCause::Requested)).unwrap().unwrap();
        world.run(50);
        settle(world);
    }
    assert_eq!(world.leader(), Some(wanted));
    wanted
}

/// Proposes `count` txns at a leader, one each millisecond. Returns the zxid of the last one.
fn propose(world: &mut World, leader: ServerId, count: usize) -> Zxid {
    let mut last = Zxid::ZERO;
    for _ in 0..count {
        last = world.propose(leader, b"payload").unwrap();
        world.run(1);
    }
    last
}

/// Blocks all messages from `id`.
fn block_outgoing(world: &mut World, id: ServerId) {
    for other in world.ids() {
        world.network.block(id, other);
    }
}

/// Blocks all messages from and to `id`.
fn isolate(world: &mut World, id: ServerId) {
    for other in world.ids() {
        world.network.block(id, other);
        world.network.block(other, id);
    }
    check_all_links(world);
}

fn heal(world: &mut World) {
    world.network.heal();
    check_all_links(world);
}

fn delivered(world: &World, id: ServerId) -> Zxid {
    world.zab(id).unwrap().history().delivered()
}

fn event_count(world: &World, event: &str) -> u64 {
    world.oracle.event_counts.get(event).copied().unwrap_or(0)
}

/// Server 3 leads, but its messages are blocked, so no other server has the last txn. Returns the txn's zxid.
fn server_3_with_uncommitted_txn() -> (World, Zxid) {
    let mut world = three_servers();
    assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
    propose(&mut world, THREE, 1);
    settle(&mut world);
    block_outgoing(&mut world, THREE);
    let uncommitted = propose(&mut world, THREE, 1);
    world.run(10);
    assert_eq!(world.server(THREE).disk.last().zxid, uncommitted);
    (world, uncommitted)
}
