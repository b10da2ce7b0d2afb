//! Messages that depend on the disk are sent only after the disk has reported.

use quorate_types::Zxid;
use quorate_zab::{Limits, Phase, Zab};

use super::*;

#[test]
fn server_votes_only_after_its_log_is_durable() {
    // ZOOKEEPER-4541, 4712: the vote named zxid (1,1), and the record (1,2) was written afterwards.
    let mut world = three_servers();
    assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
    world.stall_disk(ONE);
    world.stall_disk(TWO);
    let last = propose(&mut world, THREE, 1);
    world.run(10);
    assert_eq!(world.zab(ONE).unwrap().history().last(), last);
    crash(&mut world, &[THREE]);
    world.run(1_000);
    assert_eq!(world.zab(ONE).unwrap().leader(), None);
    world.resume_disk(ONE);
    world.resume_disk(TWO);
    settle(&mut world);
    assert!(delivered(&world, ONE) >= last, "servers 1 and 2 have the txn, so the next leader commits it");
}

/// Servers 2 and 3 have a txn, and crashed. Now server 2 tries to lead servers 1 and 2. Server 1, whose log is empty,
/// has promised the new epoch, and its disk has stalled since. Returns the txn's zxid.
fn server_1_promised_with_stalled_disk() -> (World, Zxid) {
    let mut world = three_servers();
    start_and_settle(&mut world, &[TWO, THREE]);
    let last = propose(&mut world, THREE, 1);
    settle(&mut world);
    crash(&mut world, &[TWO, THREE]);
    start(&mut world, &[ONE, TWO]);
    assert!(world.run_until(SETTLE_MS, |world| world.servers[&ONE].disk.promise.leader == Some(TWO)));
    world.stall_disk(ONE);
    world.run(100);
    (world, last)
}

#[test]
fn leader_is_established_after_quorum_has_its_history() {
    // ZOOKEEPER-3911, 4646, 4785: a server acknowledged NEWLEADER before its history was durable.
    let (mut world, last) = server_1_promised_with_stalled_disk();
    assert!(world.zab(ONE).unwrap().history().last() > last, "server 1 has received everything");
    assert_eq!(world.zab(TWO).map(Zab::phase), Some(Phase::Synchronization));
    world.resume_disk(ONE);
    assert_eq!(settle(&mut world), TWO);
}

#[test]
fn promise_without_history_does_not_win_election() {
    // ZOOKEEPER-4643: the new epoch was durable before the history, and the server with the shortest log led.
    let (mut world, last) = server_1_promised_with_stalled_disk();
    crash(&mut world, &[ONE, TWO]);
    start(&mut world, &[ONE, THREE]);
    assert_eq!(settle(&mut world), THREE);
    assert!(delivered(&world, ONE) >= last);
}

#[test]
fn leader_promises_epoch_durably_before_asking() {
    // ZOOKEEPER-1291: after a crash the leader proposed the same epoch again, with another history.
    let mut world = three_servers();
    world.stall_disk(THREE);
    start(&mut world, &[ONE, TWO, THREE]);
    world.run(300);
    assert_eq!(world.zab(THREE).map(Zab::phase), Some(Phase::Discovery));
    assert!([ONE, TWO].iter().all(|id| world.zab(*id).unwrap().promise_and_voting_status().0.leader.is_none()));
    world.resume_disk(THREE);
    assert_eq!(settle(&mut world), THREE);
}

#[test]
fn quorum_commits_without_the_leaders_disk() {
    let mut world = three_servers();
    assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
    world.stall_disk(THREE);
    let last = propose(&mut world, THREE, 1);
    world.run(20);
    assert_eq!(world.zab(THREE).map(Zab::commit), Some(last));
    assert_eq!([ONE, TWO, THREE].map(|id| delivered(&world, id)), [last; 3]);
    assert!(world.zab(THREE).unwrap().durable() < last);
    world.resume_disk(THREE);
    settle(&mut world);
}

#[test]
fn wiped_majority_elects_no_leader() {
    // ZOOKEEPER-261, 2325, 3644: two empty servers elected a leader, and the third server truncated its log.
    let mut world = three_servers();
    start_and_settle(&mut world, &[ONE, TWO, THREE]);
    let last = propose(&mut world, THREE, 5);
    settle(&mut world);
    crash(&mut world, &[ONE, TWO]);
    world.wipe(ONE);
    world.wipe(TWO);
    start(&mut world, &[ONE, TWO]);
    world.run(3_000);
    assert_eq!(world.leader(), None);
    assert_eq!(world.server(THREE).disk.last().zxid, last);
}

#[test]
fn wiped_server_is_readmitted_by_new_epoch() {
    let mut world = three_servers();
    assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
    propose(&mut world, THREE, 5);
    settle(&mut world);
    let lost = event_count(&world, "leader lost");
    let epoch = world.zab(THREE).unwrap().epoch();
    crash(&mut world, &[ONE]);
    world.wipe(ONE);
    world.start(ONE);
    let is_voter = |world: &World| world.servers[&ONE].disk.voting_status == quorate_zab::VotingStatus::Voter;
    assert!(world.run_until(SETTLE_MS, is_voter));
    assert_eq!(settle(&mut world), THREE);
    assert_eq!(world.zab(THREE).map(Zab::epoch), Some(epoch.next()), "exactly one new epoch");
    assert_eq!(event_count(&world, "leader lost"), lost);
    // Server 1 counts in quorums again.
    crash(&mut world, &[TWO]);
    propose(&mut world, THREE, 1);
    settle(&mut world);
}

#[test]
fn leader_with_stalled_disk_steps_down() {
    let mut world = three_servers();
    assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
    world.stall_disk(THREE);
    let last = propose(&mut world, THREE, 1);
    assert!(world.run_until(SETTLE_MS, |world| world.leader().is_some_and(|leader| leader != THREE)));
    let leader = world.leader().unwrap();
    assert!(delivered(&world, leader) > last);
    // With only two servers running, the other server could not continue without the leader, so the leader stays.
    world.resume_disk(THREE);
    settle(&mut world);
    crash(&mut world, &[ONE]);
    let leader = settle(&mut world);
    world.stall_disk(leader);
    propose(&mut world, leader, 1);
    world.run(1_000);
    assert_eq!(world.leader(), Some(leader));
}

#[test]
fn recovering_server_elects_no_leader_that_lacks_acknowledged_txns() {
    // ZooKeeper's rule is that an empty server casts no vote. By our reading, the rule does not cover server 1 here: it
    // has lost its disk, has copied some records since, and still lacks acknowledged txns.
    let limits = Limits { append_records_max: 1, window_records: 1, ..Limits::default() };
    let mut world = World::new(7, WorldConfig { limits, ..WorldConfig::of(&[1, 2, 3]) });
    assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
    world.stall_disk(TWO);
    let last = propose(&mut world, THREE, 12);
    assert!(world.run_until(190, |world| world.zab(THREE).unwrap().commit() == last), "servers 1 and 3 have the txns");
    crash(&mut world, &[ONE]);
    world.wipe(ONE);
    let joined = event_count(&world, "following");
    world.start(ONE);
    assert!(world.run_until(100, |world| event_count(world, "following") > joined), "server 1 follows again");
    assert!(world.server(ONE).disk.last().zxid < last, "server 1 still lacks the last txn");
    world.run(3);
    crash(&mut world, &[THREE]);
    world.resume_disk(TWO);
    world.run(1_000);
    assert_eq!(world.leader(), None);
    world.start(THREE);
    assert_eq!(settle(&mut world), THREE);
    assert!(delivered(&world, TWO) > last);
}

#[test]
fn repeated_disk_loss_delays_readmission() {
    let mut world = World::new(7, WorldConfig::of(&[1, 2, 3]));
    world.config.timing.epoch_interval_ms = 10_000;
    assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
    let mut wipe_and_readmit = |within_ms| {
        crash(&mut world, &[ONE]);
        world.wipe(ONE);
        world.start(ONE);
        world.run_until(within_ms, |world| world.servers[&ONE].disk.voting_status == quorate_zab::VotingStatus::Voter)
    };
    // Three new epochs may begin in quick succession. After that, one may begin in each `epoch_interval_ms`.
    assert!((0..3).all(|_| wipe_and_readmit(500)));
    assert!(!wipe_and_readmit(5_000));
    let epoch = world.zab(THREE).unwrap().epoch();
    assert!(world.run_until(10_000, |world| world.zab(THREE).unwrap().epoch() > epoch), "no new epoch began");
}

#[test]
fn amnesiac_servers_are_reported_even_without_leader() {
    let mut world = three_servers();
    start_and_settle(&mut world, &[ONE, TWO, THREE]);
    propose(&mut world, THREE, 5);
    settle(&mut world);
    crash(&mut world, &[ONE, TWO]);
    world.wipe(ONE);
    world.wipe(TWO);
    start(&mut world, &[ONE, TWO]);
    world.run(3_000);
    for id in [ONE, TWO, THREE] {
        let zab = world.zab(id).unwrap();
        let amnesiac = zab.ensemble().members.into_iter().filter(|member| member.is_amnesiac);
        assert_eq!(amnesiac.map(|member| member.server).collect::<Vec<_>>(), [ONE, TWO], "at server {id}");
        assert_eq!(zab.awaited_founders(), None, "server 3 has data");
    }
}
