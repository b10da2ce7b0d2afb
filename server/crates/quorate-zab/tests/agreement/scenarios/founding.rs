//! The beginning of an ensemble that was not declared to be new, and cases in which it must not begin.

use quorate_types::Role;
use quorate_zab::{
    Config, DurableState, History, Input, Members, Notification, Output, Promise, RollCall, VotingStatus, Zab,
};

use super::*;

/// Three servers with empty disks, none of them declared part of a new ensemble.
fn undeclared_ensemble() -> World {
    World::new(7, WorldConfig { declared_new: Vec::new(), ..WorldConfig::of(&[1, 2, 3]) })
}

#[test]
fn ensemble_begins_once_all_founders_are_up() {
    let mut world = undeclared_ensemble();
    start(&mut world, &[ONE, TWO]);
    world.run(2_000);
    assert_eq!(world.leader(), None, "server 3 may have data");
    assert_eq!(world.zab(ONE).unwrap().awaited_founders(), Some(vec![THREE]));
    world.start(THREE);
    settle(&mut world);
    assert_eq!(world.zab(ONE).unwrap().awaited_founders(), None);
}

#[test]
fn ensemble_begins_despite_crash_of_founder() {
    for (victim, crash_ms) in [(ONE, 0), (TWO, 3), (THREE, 8), (ONE, 15), (TWO, 40)] {
        let mut world = undeclared_ensemble();
        start(&mut world, &[ONE, TWO, THREE]);
        world.run(crash_ms);
        crash(&mut world, &[victim]);
        world.run(300);
        world.start(victim);
        settle(&mut world);
    }
}

#[test]
fn single_server_begins_at_once() {
    let mut world = World::new(7, WorldConfig { declared_new: Vec::new(), ..WorldConfig::of(&[1]) });
    world.start(ONE);
    assert_eq!(settle(&mut world), ONE);
}

#[test]
fn wiped_majority_begins_no_ensemble() {
    // ZOOKEEPER-261, 2325: the empty servers elected a leader, and the third server discarded its data.
    let mut world = three_servers();
    assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
    let last = propose(&mut world, THREE, 3);
    settle(&mut world);
    crash(&mut world, &[ONE, TWO, THREE]);
    world.wipe(ONE);
    world.wipe(TWO);
    start(&mut world, &[ONE, TWO]);
    world.run(2_000);
    assert_eq!(world.leader(), None);
    world.start(THREE);
    world.run(2_000);
    assert_eq!(world.leader(), None, "a majority has lost its data: an operator has to decide");
    assert_eq!(world.server(THREE).disk.last().zxid, last);
}

#[test]
fn unknown_peer_at_one_founder_keeps_all_from_beginning() {
    let mut world = undeclared_ensemble();
    start(&mut world, &[ONE, TWO]);
    world.run(500);
    world.step(ONE, Input::UnknownPeer(FIVE));
    world.run(20);
    world.start(THREE);
    world.run(5_000);
    assert_eq!(world.leader(), None);
    assert_eq!(world.zab(ONE).unwrap().unknown_peers(), [FIVE]);
    assert!(!world.zab(ONE).unwrap().members().contains_key(&FIVE), "nothing is sent to the peer");
}

#[test]
fn unknown_peer_keeps_no_empty_server_from_joining() {
    let mut world = three_servers();
    start_and_settle(&mut world, &[ONE, TWO, THREE]);
    crash(&mut world, &[ONE]);
    world.wipe(ONE);
    world.start(ONE);
    world.step(ONE, Input::UnknownPeer(FIVE));
    settle(&mut world);
    assert!(world.run_until(5_000, |world| !world.zab(ONE).unwrap().is_amnesiac_voter()));
    assert_eq!(world.zab(ONE).unwrap().unknown_peers(), []);
}

/// Server 1 of two, with an empty disk.
fn blank_server() -> Zab {
    let start = DurableState {
        promise: Promise::default(),
        voting_status: VotingStatus::Amnesiac,
        may_bootstrap: true,
        history: History::new(Zxid::ZERO, 0, Vec::new()),
        commit: Zxid::ZERO,
        log_start: Zxid::ZERO,
        snapshot: None,
    };
    let mut zab = Zab::new(Config::new(ONE, Members::founding([ONE, TWO])), start);
    let mut out = Vec::new();
    zab.start(0, &mut out);
    zab
}

fn notification_from(from: ServerId, founders: &[ServerId], is_blank: bool) -> Input {
    let members = Members::founding(founders.iter().copied());
    let role = Role::Looking;
    let vote = None;
    let epoch = None;
    Input::Notified {
        from,
        notification: Notification {
            role,
            round: 1,
            vote,
            epoch,
            members,
            is_blank,
            is_answer: true,
            roll_call: RollCall::default(),
            may_vote: true,
            unreachable: Vec::new(),
            provenance: Box::default(),
        },
    }
}

#[test]
fn founders_of_another_ensemble_do_not_count() {
    let awaited_founders = |founders: &[ServerId], is_blank| {
        let mut zab = blank_server();
        zab.step(1, notification_from(TWO, founders, is_blank), &mut Vec::new());
        zab.awaited_founders()
    };
    assert_eq!(awaited_founders(&[ONE, TWO, THREE], BLANK), Some(vec![TWO]));
    assert_eq!(awaited_founders(&[ONE, TWO], WITH_DATA), None, "server 2 has data");
    assert_eq!(awaited_founders(&[ONE, TWO], BLANK), Some(vec![]));
}

#[test]
fn server_with_data_prevents_new_ensemble() {
    // The founding voters may have been replaced long ago, and started again with their old configuration.
    let begins = |others: &[Input]| {
        let mut zab = blank_server();
        let mut out = Vec::new();
        others
            .iter()
            .chain([&notification_from(TWO, &[ONE, TWO], BLANK)])
            .for_each(|input| zab.step(1, input.clone(), &mut out));
        out.iter().any(|output| matches!(output, Output::Readmit { .. }))
    };
    assert!(begins(&[]));
    assert!(!begins(&[notification_from(FIVE, &[ONE, TWO], WITH_DATA)]));
    assert!(
        begins(&[notification_from(FIVE, &[ONE, TWO], WITH_DATA), notification_from(FIVE, &[ONE, TWO], BLANK)]),
        "server 5 has lost its data as well"
    );
}
