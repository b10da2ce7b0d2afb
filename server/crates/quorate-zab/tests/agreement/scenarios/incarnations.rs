//! How a history gets its incarnation id, and which servers are foreign. A leader here chooses its own server id.

use quorate_types::{Epoch, Features, IncarnationId, Role};
use quorate_zab::{
    ConnectionId, Halt, Input, Lineage, Message, Notification, Origin, Output, PeerOutput, Provenance, RollCall,
    VotingStatus,
};

use super::membership::reconfigure;
use super::*;

/// The ids at the end of the logs of the running servers.
fn ids(world: &World) -> Vec<Option<u64>> {
    let running = world.servers.values().filter_map(|server| server.zab.as_ref());
    running.map(|zab| Some(zab.history().configs()?.incarnation_id()?.0)).collect()
}

fn founded_as(id: Option<u64>) -> Box<Provenance> {
    let lineage = Lineage { incarnation_id: id.map(IncarnationId), ..Lineage::default() };
    Box::new(Provenance { lineage, ..Provenance::default() })
}

/// Three servers, of which server 2 has founded the ensemble, and server 3 leads it.
fn founded() -> World {
    let mut world = three_servers();
    start_and_settle(&mut world, &[ONE, TWO]);
    start_and_settle(&mut world, &[THREE]);
    rest(&mut world);
    assert_eq!(ids(&world), [Some(2); 3]);
    world
}

/// Stops all servers. Those in `losers` have only a snapshot in a format without the id.
fn stopped_without_id(losers: &[ServerId]) -> World {
    let mut world = founded();
    losers.iter().for_each(|id| compact(&mut world, *id));
    crash(&mut world, &[ONE, TWO, THREE]);
    for id in losers {
        let configs = &mut world.server(*id).disk.snapshots[0].configs;
        configs.truncate(configs.len() - size_of::<IncarnationId>());
    }
    world
}

#[test]
fn first_marker_has_the_id_and_needs_no_further_epoch() {
    let mut world = three_servers();
    start_and_settle(&mut world, &[ONE, TWO]);
    assert_eq!(ids(&world), [Some(2); 2]);
    world.start(THREE);
    rest(&mut world);
    assert_eq!(event_count(&world, "epoch begun"), 1);
}

#[test]
fn first_leaders_with_uncommitted_ids_are_not_foreign() {
    let mut world = three_servers();
    for leader in [THREE, TWO] {
        start(&mut world, &[ONE, leader]);
        assert!(world.run_until(SETTLE_MS, |world| ids(world) != [None; 2]));
        block_outgoing(&mut world, leader);
        world.run(10);
        crash(&mut world, &[leader, ONE]);
        heal(&mut world);
    }
    start(&mut world, &[TWO, THREE]);
    assert_eq!(ids(&world), [Some(2), Some(3)]);
    settle(&mut world);
    assert_eq!(ids(&world), [Some(2); 2]);
}

#[test]
fn history_gets_an_id_once_all_members_are_connected() {
    let mut world = stopped_without_id(&[ONE, TWO, THREE]);
    start_and_settle(&mut world, &[TWO, THREE]);
    rest(&mut world);
    assert_eq!(ids(&world), [None; 2]);
    crash(&mut world, &[TWO]);
    world.start(ONE);
    rest(&mut world);
    assert_eq!(ids(&world), [None; 2], "server 2 was connected, but no longer is");
    world.start(TWO);
    rest(&mut world);
    assert_eq!(ids(&world), [Some(3); 3]);
}

#[test]
fn id_of_a_member_outlasts_a_marker_without_one_and_is_adopted() {
    let mut world = stopped_without_id(&[TWO, THREE]);
    start_and_settle(&mut world, &[TWO, THREE]);
    assert_eq!(ids(&world), [None; 2]);
    world.start(ONE);
    assert_eq!(rest(&mut world), THREE);
    assert_eq!(ids(&world), [Some(2); 3]);
}

#[test]
fn server_without_an_id_forms_a_quorum_with_one_that_has_it() {
    for loser in [ONE, THREE] {
        let mut world = stopped_without_id(&[loser]);
        start(&mut world, &[ONE, THREE]);
        assert_eq!(settle(&mut world), THREE);
    }
}

#[test]
fn id_outlasts_reconfigurations_and_snapshots() {
    let mut world = founded();
    crash(&mut world, &[ONE]);
    reconfigure(&mut world, &[TWO, THREE]).unwrap();
    assert_eq!(ids(&world), [Some(2); 2], "in the joint phase");
    rest(&mut world);
    [TWO, THREE].into_iter().for_each(|id| compact(&mut world, id));
    crash(&mut world, &[TWO, THREE]);
    start(&mut world, &[TWO, THREE]);
    assert_eq!(ids(&world), [Some(2); 2], "from their own snapshots");
    world.wipe(ONE);
    world.start(ONE);
    assert!(world.run_until(SETTLE_MS, |world| delivered(world, ONE) > Zxid::ZERO));
    assert_eq!(ids(&world), [Some(2); 3], "from the leader's snapshot");
}

#[test]
fn foreign_learner_is_refused_without_a_notification() {
    let mut world = founded();
    crash(&mut world, &[ONE]);
    rest(&mut world);
    for (id, is_refused) in [(Some(77), true), (Some(2), false), (None, false)] {
        let mut leader = world.zab(THREE).unwrap().clone();
        let now_ms = world.clock(THREE);
        let mut out = Vec::new();
        let connection = ConnectionId(u64::MAX);
        let origin = Origin::Accepted;
        leader.step(now_ms, Input::Connected { connection, peer: ONE, origin, features: Features::ALL }, &mut out);
        let message = Message::FollowerInfo {
            accepted_epoch: Epoch(1),
            config_version: Zxid::ZERO,
            voting_status: VotingStatus::Voter,
            provenance: founded_as(id),
        };
        leader.step(now_ms, Input::Message { connection, message }, &mut out);
        assert_eq!(matches!(out[..], [Output::Peer(PeerOutput::Close { .. })]), is_refused, "{id:?}: {out:?}");
        assert_eq!(leader.connection_with(ONE).is_none(), is_refused, "{id:?}");
    }
}

/// Whether a server halts when it hears that `others` have another id.
fn halts_among(world: &World, id: ServerId, others: &[ServerId]) -> bool {
    let mut zab = world.zab(id).unwrap().clone();
    let now_ms = world.clock(id);
    let mut out = Vec::new();
    for &from in others {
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
            provenance: founded_as(Some(77)),
        };
        zab.step(now_ms, Input::LinkUp(from), &mut out);
        zab.step(now_ms, Input::Notified { from, notification }, &mut out);
    }
    out.iter().any(|output| matches!(output, Output::Halt(Halt::OtherIncarnation)))
}

#[test]
fn sole_voter_halts_among_a_foreign_quorum_of_its_settings() {
    let mut world = founded();
    reconfigure(&mut world, &[THREE]).unwrap();
    world.run(SETTLE_MS);
    assert!(!halts_among(&world, THREE, &[ONE]));
    assert!(halts_among(&world, THREE, &[ONE, TWO]));
}

#[test]
fn amnesiac_server_does_not_go_by_the_id_that_it_replays() {
    let mut world = founded();
    crash(&mut world, &[ONE]);
    world.wipe(ONE);
    world.start(ONE);
    assert!(world.run_until(SETTLE_MS, |world| delivered(world, ONE) > Zxid::ZERO));
    assert!(!halts_among(&world, ONE, &[TWO, THREE]));
    rest(&mut world);
    assert!(halts_among(&world, ONE, &[TWO, THREE]));
}
