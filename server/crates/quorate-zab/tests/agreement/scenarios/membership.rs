//! Changes of the ensemble.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_types::{MemberStatus, Role, Zxid};
use quorate_zab::{
    Configs, Input, Member, MemberRole, NotReconfigured, Notification, Output, PeerOutput, RollCall, Vote,
    VotingStatus, Zab,
};

use super::*;

pub(super) fn participants(ids: &[ServerId]) -> BTreeMap<ServerId, Member> {
    let member = || Member { role: MemberRole::Participant, address: Bytes::new() };
    ids.iter().map(|id| (*id, member())).collect()
}

/// Servers 1 to 3 form an ensemble. Servers 4 and 5 have joined as learners, and are no longer amnesiac.
fn with_joiners() -> World {
    let config = WorldConfig { joiners: vec![FOUR, FIVE], ..WorldConfig::of(&[1, 2, 3]) };
    let mut world = World::new(7, config);
    start(&mut world, &[FOUR, FIVE]);
    start_and_settle(&mut world, &[ONE, TWO, THREE]);
    let none_amnesiac =
        |world: &World| world.servers.values().all(|server| server.disk.voting_status == VotingStatus::Voter);
    assert!(world.run_until(SETTLE_MS, none_amnesiac));
    // The leader receives the new voting status a little later.
    world.run(20);
    assert_eq!(settle(&mut world), THREE);
    world
}

pub(super) fn reconfigure(world: &mut World, to: &[ServerId]) -> Result<Zxid, NotReconfigured> {
    reconfigure_to(world, participants(to))
}

pub(super) fn reconfigure_to(world: &mut World, to: BTreeMap<ServerId, Member>) -> Result<Zxid, NotReconfigured> {
    let leader = world.leader().unwrap();
    let version = world.with(leader, |zab, out| zab.reconfigure(to, None, b"", out)).unwrap();
    world.flush(leader);
    version
}

fn voters(world: &World, id: ServerId) -> Vec<ServerId> {
    world.zab(id).unwrap().history().configs().unwrap().voters().collect()
}

#[test]
fn ensemble_moves_to_new_servers() {
    let mut world = with_joiners();
    let before = propose(&mut world, THREE, 5);
    reconfigure(&mut world, &[THREE, FOUR, FIVE]).unwrap();
    settle(&mut world);
    crash(&mut world, &[ONE, TWO]);
    crash(&mut world, &[THREE, FOUR, FIVE]);
    start(&mut world, &[FOUR, FIVE]);
    assert_eq!(settle(&mut world), FIVE);
    assert!(delivered(&world, FOUR) >= before);
    assert_eq!(world.zab(FOUR).map(Zab::role), Some(Role::Following));
}

#[test]
fn removed_server_observes_until_added_again() {
    let mut world = with_joiners();
    reconfigure(&mut world, &[TWO, THREE]).unwrap();
    settle(&mut world);
    let last = propose(&mut world, THREE, 3);
    settle(&mut world);
    assert!(delivered(&world, ONE) >= last);
    assert_eq!(world.zab(ONE).map(Zab::role), Some(Role::Observing));
    // One of two voters, together with three servers that have no vote, is no quorum, even after a restart.
    crash(&mut world, &[ONE, THREE]);
    start(&mut world, &[ONE]);
    world.run(SETTLE_MS);
    assert_eq!(world.leader(), None);
    start(&mut world, &[THREE]);
    let leader = settle(&mut world);
    assert!([TWO, THREE].contains(&leader));

    reconfigure(&mut world, &[ONE, TWO, THREE]).unwrap();
    settle(&mut world);
    crash(&mut world, &[THREE]);
    let leader = settle(&mut world);
    assert!([ONE, TWO].contains(&leader));
    assert_eq!(voters(&world, ONE), [ONE, TWO, THREE]);
}

#[test]
fn vote_of_removed_server_does_not_change_election_round() {
    let mut world = three_servers();
    start_and_settle(&mut world, &[ONE, TWO, THREE]);
    isolate(&mut world, ONE);
    reconfigure(&mut world, &[TWO, THREE]).unwrap();
    world.run(SETTLE_MS);
    crash(&mut world, &[THREE]);
    world.run(SETTLE_MS);
    assert_eq!(voters(&world, ONE), [ONE, TWO, THREE]);
    let vote = Some(Vote { last: Zxid(1 << 62), leader: ONE });
    let role = Role::Looking;
    let round = 1_000;
    let epoch = None;
    let members = world.founding();
    let stale = Notification {
        role,
        round,
        vote,
        epoch,
        members,
        is_blank: false,
        is_answer: false,
        roll_call: RollCall::default(),
        may_vote: true,
        unreachable: Vec::new(),
        provenance: Box::default(),
    };
    let now_ms = world.clock(TWO);
    let answer = world.with(TWO, |zab, out| {
        zab.step(now_ms, Input::Notified { from: ONE, notification: stale }, out);
        out.iter().find_map(|output| match output {
            Output::Peer(PeerOutput::Notify { to: ONE, notification }) => Some(*notification.clone()),
            _ => None,
        })
    });
    let answer = answer.flatten().unwrap();
    assert!(answer.round < round, "round {}", answer.round);
    assert_eq!(answer.vote, None, "server 2 alone is no quorum");

    // Server 1 learns of the leader from the answers to its notifications.
    heal(&mut world);
    start(&mut world, &[THREE]);
    settle(&mut world);
    assert_eq!(voters(&world, ONE), [TWO, THREE]);
}

#[test]
fn observers_are_asked_while_no_voter_is_reachable() {
    let mut world = three_servers();
    start_and_settle(&mut world, &[ONE, TWO, THREE]);
    let observer = || Member { role: MemberRole::Observer, address: Bytes::new() };
    let mut members = participants(&[THREE]);
    members.extend([(ONE, observer()), (TWO, observer())]);
    reconfigure_to(&mut world, members).unwrap();
    settle(&mut world);
    // The links of server 1 stay up, but deliver nothing.
    for other in [TWO, THREE] {
        world.network.block(ONE, other);
        world.network.block(other, ONE);
    }
    world.run(SETTLE_MS);
    assert_eq!(world.zab(ONE).map(Zab::role), Some(Role::Looking));
    let mut now_ms = world.clock(ONE);
    let mut notify_after = |input: Input| {
        now_ms += SETTLE_MS;
        let asked = world.with(ONE, |zab, out| {
            zab.step(now_ms, input, out);
            let asked = |output: &Output| match output {
                Output::Peer(PeerOutput::Notify { to, .. }) => Some(*to),
                _ => None,
            };
            out.iter().filter_map(asked).collect::<Vec<_>>()
        });
        asked.unwrap()
    };
    assert_eq!(notify_after(Input::Tick), [THREE]);
    notify_after(Input::LinkDown(THREE));
    assert!(notify_after(Input::Tick).contains(&TWO));
}

#[test]
fn removed_leader_transfers_leadership() {
    let mut world = with_joiners();
    reconfigure(&mut world, &[FOUR, FIVE]).unwrap();
    assert!(world.run_until(SETTLE_MS, |world| world.leader().is_some_and(|leader| leader >= FOUR)));
    let leader = settle(&mut world);
    assert_eq!(voters(&world, leader), [FOUR, FIVE]);
    propose(&mut world, leader, 3);
    settle(&mut world);
}

#[test]
fn joint_phase_needs_both_quorums() {
    let mut world = with_joiners();
    crash(&mut world, &[ONE, TWO]);
    // The old configuration has no quorum, so records that a quorum of the new one has logged are not committed.
    let version = reconfigure(&mut world, &[THREE, FOUR, FIVE]).unwrap();
    world.run(50);
    assert!(world.zab(THREE).unwrap().commit() < version);
    assert!([THREE, FOUR, FIVE].iter().all(|id| world.servers[id].disk.last().zxid >= version));
    world.run(1_000);
    assert_eq!(world.leader(), None);
    world.start(ONE);
    settle(&mut world);
    assert_eq!(voters(&world, THREE), [THREE, FOUR, FIVE]);
}

#[test]
fn uncommitted_reconfiguration_is_rolled_back() {
    let mut world = with_joiners();
    block_outgoing(&mut world, THREE);
    reconfigure(&mut world, &[THREE]).unwrap();
    world.run(10);
    assert!(world.zab(THREE).unwrap().history().configs().and_then(Configs::pending).is_some());
    crash(&mut world, &[THREE]);
    heal(&mut world);
    settle(&mut world);
    world.start(THREE);
    settle(&mut world);
    assert_eq!(voters(&world, THREE), [ONE, TWO, THREE]);
}

#[test]
fn new_leader_finishes_pending_reconfiguration() {
    let mut world = with_joiners();
    let version = reconfigure(&mut world, &[TWO, FOUR, FIVE]).unwrap();
    let logged = |world: &World| [ONE, TWO, FOUR, FIVE].iter().all(|id| world.servers[id].disk.last().zxid >= version);
    assert!(world.run_until(50, logged));
    crash(&mut world, &[THREE]);
    let leader = settle(&mut world);
    assert!([TWO, FOUR, FIVE].contains(&leader));
    assert_eq!(voters(&world, leader), [TWO, FOUR, FIVE]);
    world.start(THREE);
    settle(&mut world);
}

#[test]
fn invalid_reconfigurations_are_rejected() {
    let mut world = with_joiners();
    let refused = |world: &mut World, to: &[ServerId], if_version| {
        world.with(THREE, |zab, out| zab.reconfigure(participants(to), if_version, b"", out)).unwrap().unwrap_err()
    };
    assert_eq!(refused(&mut world, &[], None), NotReconfigured::NoVoters);
    let current = Zxid::ZERO;
    assert_eq!(refused(&mut world, &[THREE], Some(Zxid(5))), NotReconfigured::BadVersion { current });
    crash(&mut world, &[FOUR, FIVE]);
    world.run(50);
    assert_eq!(refused(&mut world, &[THREE, FOUR, FIVE], None), NotReconfigured::NewQuorumNotReady);
    world
        .with(THREE, |zab, out| zab.reconfigure(participants(&[ONE, THREE]), Some(current), b"", out))
        .unwrap()
        .unwrap();
    assert_eq!(refused(&mut world, &[THREE], None), NotReconfigured::InProgress);
    let follower = world.with(ONE, |zab, out| zab.reconfigure(participants(&[ONE]), None, b"", out));
    assert_eq!(follower, Some(Err(NotReconfigured::NotLeading)));
}

#[test]
fn amnesiac_server_is_not_ready_as_new_voter() {
    let mut world = World::new(7, WorldConfig::of(&[1, 2, 3]));
    start_and_settle(&mut world, &[ONE, TWO, THREE]);
    crash(&mut world, &[ONE]);
    world.wipe(ONE);
    world.start(ONE);
    // Server 1 has every record, but the epoch that readmits it has not begun.
    let has_all = |member: &MemberStatus| member.server == ONE && member.is_amnesiac && !member.is_synchronizing;
    let has_caught_up = |world: &World| world.zab(THREE).unwrap().ensemble().members.iter().any(has_all);
    assert!(world.run_until(SETTLE_MS, has_caught_up));
    assert_eq!(world.server(ONE).disk.voting_status, VotingStatus::Amnesiac);
    assert_eq!(reconfigure(&mut world, &[ONE]), Err(NotReconfigured::NewQuorumNotReady));
}

#[test]
fn old_configuration_alone_cannot_finish_discovery() {
    let mut world = with_joiners();
    let version = reconfigure(&mut world, &[FOUR, FIVE]).unwrap();
    let logged = |world: &World| world.servers.values().all(|server| server.disk.last().zxid >= version);
    assert!(world.run_until(50, |world| logged(world) && world.zab(THREE).unwrap().commit() >= version));
    // Servers 1 and 2 learn neither that the reconfiguration is committed, nor what the new configuration commits
    // afterwards.
    for outside in [THREE, FOUR, FIVE] {
        for old in [ONE, TWO] {
            world.network.block(outside, old);
            world.network.block(old, outside);
        }
    }
    check_all_links(&mut world);
    assert!(world.run_until(SETTLE_MS, |world| world.leader().is_some_and(|leader| leader >= FOUR)));
    let leader = world.leader().unwrap();
    propose(&mut world, leader, 3);
    world.run(500);
    [FOUR, FIVE].into_iter().for_each(|peer| world.step(TWO, Input::LinkUp(peer)));
    let vote = Some(Vote { last: world.servers[&TWO].disk.last().zxid, leader: TWO });
    for (from, to) in [(ONE, TWO), (FOUR, TWO), (FIVE, TWO), (TWO, ONE), (FOUR, ONE), (FIVE, ONE)] {
        let members = world.founding();
        let role = Role::Looking;
        let round = 1_000;
        let epoch = None;
        let forged = Notification {
            role,
            round,
            vote,
            epoch,
            members,
            is_blank: false,
            is_answer: true,
            roll_call: RollCall::default(),
            may_vote: true,
            unreachable: Vec::new(),
            provenance: Box::default(),
        };
        world.step(to, Input::Notified { from, notification: forged });
    }
    world.run(20);
    assert_eq!(world.zab(TWO).map(Zab::role), Some(Role::Leading), "server 2 has won the election");
    assert_eq!(world.zab(ONE).and_then(Zab::leader), Some(TWO));
    let begun = event_count(&world, "epoch begun");
    world.run(1_000);
    assert_eq!(event_count(&world, "epoch begun"), begun);
    heal(&mut world);
    settle(&mut world);
}
