//! Every cause of a decision occurs in some test. The random walk reaches most. The others need a faulty server, a disk
//! that hangs, or an operator, and have a scenario here.

use std::collections::BTreeSet;

use quorate_types::{Features, IncarnationId, LogPosition, Role};
use quorate_zab::{
    ConnectionId, Decision, Digest, Input, LogRead, Message, Notification, Origin, Output, Phase, Provenance, RollCall,
    VotingStatus, Zab,
};

use super::expansion::{notification_from, single_server_with_data};
use super::*;
use crate::walk::walk;

/// The seeds of the random walk that this test uses.
const SEEDS: u64 = 300;

/// Longer than all timeouts of [`WorldConfig::of`].
const HANG_MS: u64 = 2_000;

type Scenario = fn() -> Vec<Decision>;

/// Each with the cause that it reaches.
const SCENARIOS: &[(&str, Scenario)] = &[
    ("unexpected_message", || on_connection(ONE, |_| Message::NeedEpoch { at_least: Default::default() })),
    ("bad_record", || on_connection(ONE, repeated_record)),
    ("invalid_message", || on_connection(THREE, repeated_record)),
    ("diverged", learner_has_another_record),
    ("snapshot_not_sent", || snapshot_fails(THREE)),
    ("snapshot_not_received", || snapshot_fails(ONE)),
    ("learner_stuck", disk_of_a_follower_hangs),
    ("disk_hung", disk_hangs_before_the_promise),
    ("synchronization_stalled", disk_hangs_before_the_marker),
    ("slow_disk", disk_of_the_leader_is_slow),
    ("slow_links", followers_have_faster_links),
    ("shutdown", || handover(HandoverCause::Shutdown)),
    ("full_disk", || handover(HandoverCause::FullDisk)),
    ("other_leader", copy_of_a_single_server_leads),
    ("forced_recovery", || thawed_server_hears_of_a_recovery(THREE)),
    ("member_recovered", || thawed_server_hears_of_a_recovery(TWO)),
];

#[test]
fn every_cause_is_reached() {
    let mut unreached: BTreeSet<&str> = Decision::causes().collect();
    assert_eq!(unreached.len(), Decision::causes().count(), "two causes have the same name");
    for (cause, scenario) in SCENARIOS {
        let decisions = scenario();
        assert!(decisions.iter().any(|decision| decision.cause() == *cause), "{cause} is not in {decisions:?}");
        unreached.remove(cause);
    }
    for decision in (0..SEEDS).map(walk).flat_map(decisions_of) {
        unreached.remove(decision.cause());
    }
    assert_eq!(unreached, BTreeSet::new(), "these causes need a scenario");
}

/// Server 3 leads.
fn serving() -> World {
    let mut world = three_servers();
    start_and_settle(&mut world, &[ONE, TWO, THREE]);
    propose(&mut world, THREE, 1);
    settle(&mut world);
    world.decisions.clear();
    world
}

fn decisions_of(world: World) -> Vec<Decision> {
    world.decisions.into_iter().map(|(.., decision)| decision).collect()
}

fn decisions_after(ms: u64, mut world: World) -> Vec<Decision> {
    world.run(ms);
    decisions_of(world)
}

/// Steps a copy of a server, `later_ms` from now, so that the invariants of the world do not judge the inputs.
fn decisions_on(world: &World, id: ServerId, later_ms: u64, inputs: impl IntoIterator<Item = Input>) -> Vec<Decision> {
    let mut zab = world.zab(id).unwrap().clone();
    let mut out = Vec::new();
    for input in inputs {
        zab.step(world.clock(id) + later_ms, input, &mut out);
    }
    let decision = |output| if let Output::Decision(decision) = output { Some(decision) } else { None };
    out.into_iter().filter_map(decision).collect()
}

fn connection_of_one(world: &World) -> Option<ConnectionId> {
    world.zab(THREE)?.connection_with(ONE)
}

/// A message arrives on the connection between server 1 and its leader.
fn on_connection(receiver: ServerId, message: fn(&World) -> Message) -> Vec<Decision> {
    let world = serving();
    let input = Input::Message { connection: connection_of_one(&world).unwrap(), message: message(&world) };
    decisions_on(&world, receiver, 0, [input])
}

fn repeated_record(world: &World) -> Message {
    let prev = world.zab(THREE).unwrap().history().last_position();
    let LogRead::Found { frames, .. } = world.servers[&THREE].disk.read(Zxid::ZERO, 1) else { panic!("an empty log") };
    Message::Append { epoch: prev.zxid.epoch(), prev, frames, commit: Zxid::ZERO, digest: Digest::default() }
}

fn learner_has_another_record() -> Vec<Decision> {
    let world = serving();
    let base = world.zab(THREE).unwrap().history().snapshot_base();
    let last = LogPosition { chain: !base.position.chain, ..base.position };
    let epoch = last.zxid.epoch();
    let connection = ConnectionId(u64::MAX);
    let connected = Input::Connected { connection, peer: ONE, origin: Origin::Accepted, features: Features::ALL };
    let info = Message::FollowerInfo {
        accepted_epoch: epoch,
        config_version: Zxid::ZERO,
        voting_status: VotingStatus::Voter,
        provenance: Box::default(),
    };
    let promise = Message::AckEpoch { epoch, is_counted: true, last, delivered: last.zxid, epochs: base.epochs };
    let messages = [info, promise].map(|message| Input::Message { connection, message });
    decisions_on(&world, THREE, 0, [connected].into_iter().chain(messages))
}

fn snapshot_fails(on: ServerId) -> Vec<Decision> {
    let mut world = serving();
    crash(&mut world, &[ONE]);
    for _ in 0..2 {
        propose(&mut world, THREE, 3);
        settle(&mut world);
        compact(&mut world, THREE);
    }
    world.start(ONE);
    assert!(world.run_until(SETTLE_MS, |world| event_count(world, "snapshot requested") > 0));
    decisions_on(&world, on, 0, [Input::SnapshotFailed(connection_of_one(&world).unwrap())])
}

fn disk_of_a_follower_hangs() -> Vec<Decision> {
    let mut world = serving();
    world.stall_disk(ONE);
    propose(&mut world, THREE, 1);
    decisions_after(HANG_MS, world)
}

fn disk_hangs_before_the_promise() -> Vec<Decision> {
    let mut world = three_servers();
    start(&mut world, &[TWO, THREE]);
    world.stall_disk(THREE);
    decisions_after(HANG_MS, world)
}

fn disk_hangs_before_the_marker() -> Vec<Decision> {
    let mut world = three_servers();
    start(&mut world, &[TWO, THREE]);
    assert!(world.run_until(SETTLE_MS, |world| world.zab(THREE).map(Zab::phase) == Some(Phase::Synchronization)));
    world.stall_disk(TWO);
    decisions_after(HANG_MS, world)
}

fn disk_of_the_leader_is_slow() -> Vec<Decision> {
    let mut world = serving();
    world.stall_disk(THREE);
    propose(&mut world, THREE, 1);
    decisions_after(HANG_MS, world)
}

fn followers_have_faster_links() -> Vec<Decision> {
    let mut world = serving();
    for (follower, faster) in [(ONE, TWO), (TWO, ONE)] {
        world.with(THREE, |zab, _| zab.on_faster_links(follower, &[faster]));
    }
    decisions_after(100, world)
}

fn handover(cause: HandoverCause) -> Vec<Decision> {
    let mut world = serving();
    world.with(THREE, |zab, _| zab.transfer(None, cause)).unwrap().unwrap();
    decisions_after(100, world)
}

fn copy_of_a_single_server_leads() -> Vec<Decision> {
    let (mut world, _) = single_server_with_data();
    world.start(ONE);
    world.step(ONE, Input::Tick);
    assert!(world.run_until(5_000, World::is_settled));
    decisions_on(&world, ONE, 0, [notification_from(TWO, Role::Leading, &[ONE, TWO, THREE], WITH_DATA)])
}

/// Server 1 was recovered while the process of server `id` was frozen for a minute.
fn thawed_server_hears_of_a_recovery(id: ServerId) -> Vec<Decision> {
    let world = serving();
    let recovered = world.zab(ONE).unwrap();
    let lineage = recovered.lineage().recovered(IncarnationId(77), None, recovered.history().last());
    let notification = Notification {
        role: Role::Looking,
        round: 1,
        vote: None,
        epoch: None,
        members: world.founding(),
        is_blank: false,
        is_answer: true,
        roll_call: RollCall::default(),
        may_vote: true,
        unreachable: Vec::new(),
        provenance: Box::new(Provenance { lineage, timelines: Vec::new() }),
    };
    decisions_on(&world, id, 60_000, [Input::Notified { from: ONE, notification }])
}
