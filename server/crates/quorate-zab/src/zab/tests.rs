//! Tests of one server, which is the only voter except in a few tests. The tests decide when a disk operation is
//! durable.

use alloc::boxed::Box;
use std::vec;
use std::vec::Vec;

use super::*;
use crate::{Configs, Members, NotProposed, PeerOutput, RollCall, Vote};
use quorate_types::{Epoch, Features, FrameKind};

const ME: ServerId = ServerId(1);

fn config(counter_soft_max: u32) -> Config {
    Config { counter_soft_max, ..Config::new(ME, Members::founding([ME])) }
}

fn empty_disk() -> DurableState {
    DurableState {
        promise: Promise::default(),
        voting_status: VotingStatus::Voter,
        may_bootstrap: false,
        history: History::new(Zxid::ZERO, 0, vec![]),
        commit: Zxid::ZERO,
        log_start: Zxid::ZERO,
        snapshot: None,
    }
}

fn new_zab(counter_soft_max: u32) -> Zab {
    Zab::new(config(counter_soft_max), empty_disk())
}

/// Reports that all disk operations up to `token` are durable. The first token is 1.
fn report_synced(zab: &mut Zab, token: u64, out: &mut Vec<Output>) {
    zab.step(0, Input::Synced(token), out);
}

fn z(epoch: u32, counter: u32) -> Zxid {
    Zxid::new(Epoch(epoch), counter)
}

/// The outputs in short form: `promise 1`, `append (1,0)`, `deliver (1,0)`, `established 1`.
fn trace(out: &mut Vec<Output>) -> Vec<std::string::String> {
    out.drain(..)
        .filter(|output| !matches!(output, Output::Decision(_)))
        .map(|output| match output {
            Output::Append { frame, .. } => std::format!("append {:?}", frame.zxid()),
            Output::Promise { promise, .. } => std::format!("promise {}", promise.epoch.0),
            Output::Deliver(frame) => std::format!("deliver {:?}", frame.zxid()),
            Output::Established(epoch) => std::format!("established {}", epoch.0),
            other => panic!("{other:?}"),
        })
        .collect()
}

#[test]
fn single_voter_waits_for_disk_in_every_phase() {
    let mut zab = new_zab(1000);
    let mut out = vec![];
    zab.start(0, &mut out);
    assert_eq!(trace(&mut out), ["promise 1"]);
    assert_eq!(zab.next_zxid(&mut out), Err(NotProposed::Later));
    report_synced(&mut zab, 0, &mut out);
    assert_eq!(trace(&mut out), [""; 0]);
    report_synced(&mut zab, 1, &mut out);
    assert_eq!(trace(&mut out), ["append (1,0)"]);
    assert_eq!(zab.phase(), Phase::Synchronization);
    report_synced(&mut zab, 2, &mut out);
    assert_eq!(trace(&mut out), ["deliver (1,0)", "established 1"]);
    for payload in [b"a", b"b", b"c"] {
        let zxid = zab.next_zxid(&mut out).unwrap();
        zab.propose(zxid, payload, &mut out);
    }
    assert_eq!(trace(&mut out), ["append (1,1)", "append (1,2)", "append (1,3)"]);
    report_synced(&mut zab, 4, &mut out);
    assert_eq!(trace(&mut out), ["deliver (1,1)", "deliver (1,2)"]);
    assert_eq!((zab.commit(), zab.durable(), zab.history().last()), (z(1, 2), z(1, 2), z(1, 3)));
    report_synced(&mut zab, 5, &mut out);
    assert_eq!(trace(&mut out), ["deliver (1,3)"]);
}

#[test]
fn exhausted_counter_begins_new_epoch_in_place() {
    let mut zab = new_zab(2);
    let mut out = vec![];
    zab.start(0, &mut out);
    report_synced(&mut zab, 1, &mut out);
    report_synced(&mut zab, 2, &mut out);
    for _ in 0..2 {
        let zxid = zab.next_zxid(&mut out).unwrap();
        zab.propose(zxid, b"", &mut out);
    }
    trace(&mut out);
    assert_eq!(zab.next_zxid(&mut out), Err(NotProposed::Later));
    assert_eq!(trace(&mut out), ["promise 2"]);
    // The records of epoch 1 become durable meanwhile, and are committed before the marker of epoch 2.
    report_synced(&mut zab, 4, &mut out);
    assert_eq!(trace(&mut out), ["deliver (1,1)", "deliver (1,2)"]);
    report_synced(&mut zab, 5, &mut out);
    assert_eq!(trace(&mut out), ["append (2,0)"]);
    report_synced(&mut zab, 6, &mut out);
    assert_eq!(trace(&mut out), ["deliver (2,0)", "established 2"]);
    assert_eq!(zab.next_zxid(&mut out), Ok(z(2, 1)));
}

#[test]
fn restarted_server_commits_tail_with_marker() {
    let mut history = History::new(Zxid::ZERO, 0, vec![]);
    history.extend(FrameKind::Marker, z(1, 0), &[&[1][..], &Configs::new([ME]).encode()].concat());
    history.extend(FrameKind::Txn, z(1, 1), b"known to be committed");
    history.extend(FrameKind::Txn, z(1, 2), b"perhaps");
    let promise = Promise { epoch: Epoch(1), leader: Some(ME) };
    let start = DurableState { promise, history, commit: z(1, 1), ..empty_disk() };
    let mut zab = Zab::new(config(1000), start);
    let mut out = vec![];
    zab.start(0, &mut out);
    assert_eq!(trace(&mut out), ["deliver (1,0)", "deliver (1,1)", "promise 2"]);
    report_synced(&mut zab, 1, &mut out);
    assert_eq!(trace(&mut out), ["append (2,0)"]);
    report_synced(&mut zab, 2, &mut out);
    assert_eq!(trace(&mut out), ["deliver (1,2)", "deliver (2,0)", "established 2"]);
}

#[test]
fn learner_that_repeats_its_first_message_is_dropped() {
    let mut zab = new_zab(1000);
    let mut out = vec![];
    zab.start(0, &mut out);
    let connection = ConnectionId(2);
    let peer = ServerId(2);
    let origin = Origin::Accepted;
    let features = Features::ALL;
    zab.step(0, Input::Connected { connection, peer, origin, features }, &mut out);
    let accepted_epoch = Epoch(0);
    let config_version = Zxid::ZERO;
    let voting_status = VotingStatus::Amnesiac;
    for expected in [Some(connection), None] {
        let message =
            Message::FollowerInfo { accepted_epoch, config_version, voting_status, provenance: Box::default() };
        zab.step(0, Input::Message { connection, message }, &mut out);
        assert_eq!(zab.connection_with(peer), expected);
    }
    assert!(out.contains(&Output::Peer(PeerOutput::Close { connection })));
}

#[test]
fn one_of_two_voters_decides_nothing() {
    let mut zab = Zab::new(Config::new(ME, Members::founding([ME, ServerId(2)])), empty_disk());
    let mut out = vec![];
    zab.start(0, &mut out);
    assert!(matches!(&out[..], [Output::Peer(PeerOutput::Notify { to: ServerId(2), .. })]), "{out:?}");
    assert_eq!((zab.role(), zab.next_zxid(&mut out)), (Role::Looking, Err(NotProposed::NotLeading)));
}

#[test]
fn server_closes_connections_when_learner_knows_newer_configuration() {
    let members = Members::founding([ME, ServerId(2), ServerId(3)]);
    let mut zab = Zab::new(Config::new(ME, members.clone()), empty_disk());
    let mut out = vec![];
    zab.start(0, &mut out);
    let connections = [(ConnectionId(2), ServerId(2), z(1, 1)), (ConnectionId(3), ServerId(3), Zxid::ZERO)];
    for (connection, peer, config_version) in connections {
        let origin = Origin::Accepted;
        let features = Features::ALL;
        zab.step(0, Input::Connected { connection, peer, origin, features }, &mut out);
        let accepted_epoch = Epoch(0);
        // So the log cannot be recovered from them.
        let voting_status = VotingStatus::Amnesiac;
        let message =
            Message::FollowerInfo { accepted_epoch, config_version, voting_status, provenance: Box::default() };
        zab.step(0, Input::Message { connection, message }, &mut out);
    }
    // With the vote of server 2, this server tries to lead the two learners.
    zab.step(0, Input::LinkUp(ServerId(2)), &mut out);
    let role = Role::Looking;
    let vote = Some(Vote { last: Zxid::ZERO, leader: ME });
    let notification = Notification {
        role,
        round: 1,
        vote,
        epoch: None,
        members,
        is_blank: true,
        is_answer: true,
        roll_call: RollCall::default(),
        may_vote: true,
        unreachable: Vec::new(),
        provenance: Box::default(),
    };
    zab.step(0, Input::Notified { from: ServerId(2), notification }, &mut out);
    assert_eq!(zab.role(), Role::Looking);
    for (connection, ..) in connections {
        assert!(out.contains(&Output::Peer(PeerOutput::Close { connection })), "{connection:?} stays open");
    }
}

#[test]
fn removed_voter_is_known_until_its_removal_is_committed() {
    let other = ServerId(2);
    let encode = |members: &Members| {
        let mut bytes = vec![];
        members.encode(&mut bytes);
        bytes
    };
    let remaining = encode(&Members { version: z(1, 1), ..Members::founding([ME]) });
    let mut history = History::new(Zxid::ZERO, 0, vec![]);
    history.extend(FrameKind::Marker, z(1, 0), &[&[1][..], &Configs::new([ME, other]).encode()].concat());
    history.extend(FrameKind::Reconfig, z(1, 1), &remaining);
    history.extend(FrameKind::ConfigFinal, z(1, 2), &remaining);
    let promise = Promise { epoch: Epoch(1), leader: Some(other) };
    let mut zab = Zab::new(config(1000), DurableState { promise, history, commit: z(1, 1), ..empty_disk() });
    let mut out = vec![];
    zab.start(0, &mut out);
    // The other server may still lead, so this server keeps a link with it.
    assert!(zab.members().contains_key(&other));

    for token in [1, 2] {
        report_synced(&mut zab, token, &mut out);
    }
    assert_eq!((zab.role(), zab.history().delivered()), (Role::Leading, z(2, 0)));
    let reported = out.iter().rev().find_map(|output| match output {
        Output::Peer(PeerOutput::MembersChanged(members)) => Some(members.keys().copied().collect::<Vec<_>>()),
        _ => None,
    });
    assert_eq!(reported, Some(vec![ME]));
}

#[test]
fn leader_notifies_each_server_whose_link_comes_up() {
    let mut zab = new_zab(1000);
    let mut out = vec![];
    zab.start(0, &mut out);
    [1, 2].into_iter().for_each(|token| report_synced(&mut zab, token, &mut out));
    out.clear();
    zab.step(0, Input::LinkUp(ServerId(2)), &mut out);
    let [Output::Peer(PeerOutput::Notify { to: ServerId(2), notification })] = &out[..] else { panic!("{out:?}") };
    assert_eq!((notification.role, notification.is_answer), (Role::Leading, false));
}
