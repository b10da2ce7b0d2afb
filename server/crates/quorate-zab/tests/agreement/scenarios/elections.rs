//! Elections: which server leads, how fast, and which one steps down.

use quorate_types::{Epoch, Role, Zxid};
use quorate_zab::{
    Config, DurableState, History, Input, MemberRole, Members, Notification, Output, PeerOutput, Phase, Promise,
    RollCall, Vote, VotingStatus, Zab,
};

use super::*;

#[test]
fn observers_never_count_in_quorum() {
    // ZOOKEEPER-2959: a leader counted observers in its quorum.
    let config = WorldConfig { joiners: vec![THREE, FOUR, FIVE], ..WorldConfig::of(&[1, 2]) };
    let mut world = World::new(7, config);
    start(&mut world, &[THREE, FOUR, FIVE]);
    let leader = start_and_settle(&mut world, &[ONE, TWO]);
    assert_eq!((leader, world.zab(FIVE).map(Zab::role)), (TWO, Some(Role::Observing)));
    crash(&mut world, &[ONE]);
    world.run(1_000);
    assert_eq!(world.leader(), None);
    world.start(ONE);
    settle(&mut world);
}

#[test]
fn late_server_joins_in_any_round() {
    // ZOOKEEPER-1732, 1805, 1818: votes for the same leader differed in round or zxid, and never made a quorum.
    let mut world = World::new(7, WorldConfig::of(&[1, 2, 3, 4, 5]));
    assert_eq!(start_and_settle(&mut world, &[TWO, THREE, FOUR, FIVE]), FIVE);
    for id in [TWO, THREE, TWO] {
        crash(&mut world, &[id]);
        world.start(id);
        assert_eq!(settle(&mut world), FIVE);
    }
    let epoch = world.zab(FIVE).unwrap().epoch();
    world.start(ONE);
    assert_eq!(settle(&mut world), FIVE);
    assert_eq!(world.zab(FIVE).map(Zab::epoch), Some(epoch));
}

#[test]
fn latest_log_leads_and_greatest_id_breaks_ties() {
    let vote = |last: u32, leader| Vote { last: Zxid::new(Epoch(1), last), leader: ServerId(leader) };
    assert!(vote(5, 1) > vote(4, 3));
    assert!(vote(5, 3) > vote(5, 2));
    let mut world = three_servers();
    start_and_settle(&mut world, &[ONE, TWO]);
    propose(&mut world, TWO, 1);
    settle(&mut world);
    crash(&mut world, &[TWO]);
    world.start(THREE);
    assert_eq!(settle(&mut world), ONE);
}

#[test]
fn crashed_leader_is_replaced_within_100_ms() {
    let mut world = three_servers();
    assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
    crash(&mut world, &[THREE]);
    let crashed_ms = world.now_ms;
    settle(&mut world);
    // Within about 30 ms, the other servers notice that server 3 is unreachable. Some round trips and disk operations
    // follow.
    assert!(world.now_ms - crashed_ms <= 100, "{} ms", world.now_ms - crashed_ms);
}

#[test]
fn leader_cut_off_in_one_direction_steps_down() {
    for still_receives in [true, false] {
        let mut world = three_servers();
        assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
        for other in [ONE, TWO] {
            let (from, to) = if still_receives { (THREE, other) } else { (other, THREE) };
            world.network.block(from, to);
        }
        check_all_links(&mut world);
        let limit_ms = world.config.timing.sync_limit_ms;
        world.run(2 * limit_ms);
        assert_ne!(world.zab(THREE).map(Zab::phase), Some(Phase::Broadcast), "still receives: {still_receives}");
        assert!(world.run_until(SETTLE_MS, |world| world.leader().is_some_and(|leader| leader != THREE)));
        heal(&mut world);
        settle(&mut world);
    }
}

#[test]
fn paused_leader_follows_its_successor() {
    let mut world = three_servers();
    assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
    world.server(THREE).paused_until_ms = world.now_ms + 800;
    world.run(700);
    assert_eq!(world.zab(TWO).and_then(Zab::leader), Some(TWO));
    let last = propose(&mut world, TWO, 3);
    world.run(200);
    assert_eq!(settle(&mut world), TWO);
    assert!(delivered(&world, THREE) >= last);
}

/// Server 2 of three, which has received these notifications. Its link to server 1 is up.
fn server_2_with_notifications(notifications: &[(ServerId, Notification)]) -> Zab {
    let start = DurableState {
        promise: Promise::default(),
        voting_status: VotingStatus::Voter,
        may_bootstrap: false,
        history: History::new(Zxid::ZERO, 0, Vec::new()),
        commit: Zxid::ZERO,
        log_start: Zxid::ZERO,
        snapshot: None,
    };
    let mut zab = Zab::new(Config::new(TWO, Members::founding([ONE, TWO, THREE])), start);
    let mut out = Vec::new();
    zab.start(0, &mut out);
    zab.step(0, Input::LinkUp(ONE), &mut out);
    for (from, notification) in notifications {
        zab.step(1, Input::Notified { from: *from, notification: notification.clone() }, &mut out);
    }
    zab
}

fn vote_for(leader: ServerId) -> Notification {
    let vote = Vote { last: Zxid::ZERO, leader };
    let members = Members::founding([ONE, TWO, THREE]);
    let role = Role::Looking;
    let vote = Some(vote);
    Notification {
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
    }
}

#[test]
fn leader_that_loses_its_votes_steps_down_at_once() {
    // ZOOKEEPER-3109: the leader waited until `initLimit` for servers that had changed their votes.
    let elected = server_2_with_notifications(&[(ONE, vote_for(TWO))]);
    assert_eq!((elected.role(), elected.phase()), (Role::Leading, Phase::Discovery));
    let other_vote = server_2_with_notifications(&[(ONE, vote_for(TWO)), (THREE, vote_for(THREE))]);
    assert_eq!(other_vote.role(), Role::Leading, "the vote of server 1 is enough");
    let chosen = |role| Notification { role, ..vote_for(THREE) };
    let changes = [(ONE, vote_for(TWO)), (THREE, chosen(Role::Leading)), (ONE, chosen(Role::Following))];
    let without_votes = server_2_with_notifications(&changes);
    assert_eq!(without_votes.role(), Role::Looking);
}

#[test]
fn leader_waits_for_a_voter_until_that_follows_another_one() {
    let role_after = |role| {
        let changed = Notification { role, ..vote_for(THREE) };
        server_2_with_notifications(&[(ONE, vote_for(TWO)), (ONE, changed)]).role()
    };
    assert_eq!(role_after(Role::Looking), Role::Leading, "server 1 has not heard yet that server 2 leads");
    assert_eq!(role_after(Role::Following), Role::Looking);
}

#[test]
fn election_does_not_wait_for_unreachable_server() {
    let mut server = server_2_with_notifications(&[]);
    let mut out = Vec::new();
    server.step(2, Input::LinkUp(THREE), &mut out);
    server.step(3, Input::Notified { from: ONE, notification: vote_for(TWO) }, &mut out);
    assert_eq!(server.role(), Role::Looking, "server 3 may have a better vote");
    let mut waited = server.clone();
    waited.step(3 + 30, Input::Tick, &mut out);
    assert_eq!(waited.role(), Role::Leading, "server 2 waits only for `finalize_ms`");
    server.step(4, Input::LinkDown(THREE), &mut out);
    assert_eq!(server.role(), Role::Leading);
}

#[test]
fn amnesiac_server_does_not_vote() {
    let start = DurableState {
        promise: Promise::default(),
        voting_status: VotingStatus::Amnesiac,
        may_bootstrap: false,
        history: History::new(Zxid::ZERO, 0, Vec::new()),
        commit: Zxid::ZERO,
        log_start: Zxid::ZERO,
        snapshot: None,
    };
    let mut zab = Zab::new(Config::new(TWO, Members::founding([TWO])), start);
    let mut out = Vec::new();
    zab.start(0, &mut out);
    zab.step(9_999, Input::Tick, &mut out);
    assert_eq!(zab.role(), Role::Looking, "even as the only member");
    assert_eq!(zab.members()[&TWO].role, MemberRole::Participant);
}

#[test]
fn centre_of_a_star_recovers_the_longest_log() {
    for needs_snapshot in [false, true] {
        let mut world = World::new(7, WorldConfig::of(&[1, 2, 3, 4, 5]));
        assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE, FOUR, FIVE]), FIVE);
        crash(&mut world, &[ONE]);
        let last = propose(&mut world, FIVE, 30);
        settle(&mut world);
        for id in [TWO, THREE, FOUR, FIVE].into_iter().filter(|_| needs_snapshot) {
            world.take_snapshot(id);
            world.purge(id);
        }
        crate::faults::cut_all_but_star(&mut world, ONE);
        world.run(500);
        world.start(ONE);
        assert!(world.run_until(SETTLE_MS, |world| world.leader() == Some(ONE) && world.is_settled()));
        assert!(delivered(&world, ONE) > last);
        assert_eq!(event_count(&world, "handoff for log recovery"), 2, "there and back");
        assert_eq!(event_count(&world, "snapshot installed") > 0, needs_snapshot);
        assert_eq!(world.zab(ONE).unwrap().cut_links().len(), 4 * 3);
    }
}

/// Whether server 2 votes for itself, if server 1 has sent this and server 3 is unreachable.
fn stands_with(notification: Notification) -> bool {
    let mut server = server_2_with_notifications(&[(ONE, notification)]);
    let mut out = Vec::new();
    server.step(200, Input::Tick, &mut out);
    out.iter().any(
        |output| matches!(output, Output::Peer(PeerOutput::Notify { notification, .. }) if notification.vote.is_some()),
    )
}

#[test]
fn server_without_a_vote_may_still_vote() {
    // Its log may not name it as a voter yet.
    let stands = [true, false].map(|may_vote| stands_with(Notification { vote: None, may_vote, ..vote_for(ONE) }));
    assert_eq!(stands, [true, false]);
}

#[test]
fn server_follows_only_once_its_leader_is_in_its_round() {
    let later = Notification { round: 5, ..vote_for(TWO) };
    let earlier = vote_for(THREE);
    let mut server = server_2_with_notifications(&[]);
    server.step(1, Input::LinkUp(THREE), &mut Vec::new());
    server.step(1, Input::Notified { from: ONE, notification: later }, &mut Vec::new());
    server.step(1, Input::LinkDown(ONE), &mut Vec::new());
    server.step(2, Input::Notified { from: THREE, notification: earlier.clone() }, &mut Vec::new());
    assert_eq!(server.role(), Role::Looking);
    server.step(
        3,
        Input::Notified { from: THREE, notification: Notification { round: 5, ..earlier } },
        &mut Vec::new(),
    );
    assert_eq!(server.leader(), Some(THREE));
}
