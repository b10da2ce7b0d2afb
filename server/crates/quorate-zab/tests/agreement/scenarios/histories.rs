//! Records that survive a change of leader, records that are truncated, and how lagging servers catch up.

use quorate_types::Zxid;
use quorate_zab::{Input, Limits, Phase};

use super::*;

#[test]
fn uncommitted_txn_of_old_leader_is_truncated() {
    // ZOOKEEPER-1154: the zxid of the txn lay between the oldest and the newest zxid of the new leader, so the leader
    // assumed that its own log had the txn.
    let (mut world, uncommitted) = server_3_with_uncommitted_txn();
    crash(&mut world, &[ONE, TWO, THREE]);
    heal(&mut world);
    start(&mut world, &[ONE, TWO]);
    let leader = settle(&mut world);
    let committed = propose(&mut world, leader, 3);
    settle(&mut world);
    world.start(THREE);
    settle(&mut world);
    assert_eq!(world.server(THREE).disk.chain_at(uncommitted), None);
    assert!(delivered(&world, THREE) >= committed);
}

#[test]
fn old_tail_is_truncated_after_empty_epoch() {
    // ZOOKEEPER-2832 (open): an epoch without txns leaves no record in the log, so the server with the old tail seems
    // to have the newest log.
    let (mut world, uncommitted) = server_3_with_uncommitted_txn();
    crash(&mut world, &[THREE]);
    heal(&mut world);
    settle(&mut world);
    crash(&mut world, &[ONE, TWO]);
    start(&mut world, &[ONE, THREE]);
    assert_eq!(settle(&mut world), ONE);
    assert_eq!(world.server(THREE).disk.chain_at(uncommitted), None);
}

#[test]
fn isolated_leader_truncates_uncommitted_suffix() {
    // ZOOKEEPER-2845: a server was synchronized from its last applied txn, and kept an uncommitted one in its log.
    let (mut world, uncommitted) = server_3_with_uncommitted_txn();
    isolate(&mut world, THREE);
    assert!(world.run_until(SETTLE_MS, |world| world.leader().is_some_and(|leader| leader != THREE)));
    let leader = world.leader().unwrap();
    propose(&mut world, leader, 1);
    heal(&mut world);
    settle(&mut world);
    assert_eq!(world.server(THREE).disk.chain_at(uncommitted), None);
    crash(&mut world, &[THREE]);
    world.start(THREE);
    settle(&mut world);
}

#[test]
fn tail_of_next_leader_is_kept() {
    let (mut world, uncommitted) = server_3_with_uncommitted_txn();
    crash(&mut world, &[ONE, TWO, THREE]);
    heal(&mut world);
    start(&mut world, &[TWO, THREE]);
    assert_eq!(settle(&mut world), THREE);
    assert!(delivered(&world, TWO) >= uncommitted);
}

#[test]
fn follower_cut_off_after_truncation_continues_from_log() {
    // ZOOKEEPER-2355: the follower continued from what it had applied in memory.
    let (mut world, _) = server_3_with_uncommitted_txn();
    crash(&mut world, &[THREE]);
    heal(&mut world);
    let leader = settle(&mut world);
    propose(&mut world, leader, 20);
    world.start(THREE);
    assert!(world.run_until(SETTLE_MS, |world| event_count(world, "truncated") > 0));
    for connection in world.network.connections_of(THREE) {
        world.cut(connection);
    }
    settle(&mut world);
}

#[test]
fn txns_during_synchronization_arrive_once_and_in_order() {
    // ZOOKEEPER-962, 3104, 4394: txns between the end of synchronization and the beginning of broadcast were lost.
    for cut_ms in [None, Some(3), Some(6), Some(9), Some(12)] {
        let mut world = three_servers();
        let leader = start_and_settle(&mut world, &[TWO, THREE]);
        propose(&mut world, leader, 10);
        world.start(ONE);
        for ms in 0..80 {
            world.propose(leader, b"meanwhile").unwrap();
            world.run(1);
            if Some(ms % 20) == cut_ms {
                for connection in world.network.connections_of(ONE) {
                    world.cut(connection);
                }
            }
        }
        assert_eq!(settle(&mut world), leader);
        assert_eq!(delivered(&world, ONE), delivered(&world, leader));
    }
}

#[test]
fn lagging_learner_catches_up_from_log_in_small_appends() {
    // ZOOKEEPER-2418, 3526, 4352, 4925: a separate cache of committed records had gaps.
    let limits =
        Limits { append_bytes_max: 60, window_bytes: 100, window_records: 3, cache_bytes: 0, ..Limits::default() };
    let mut world = World::new(7, WorldConfig { limits, ..WorldConfig::of(&[1, 2, 3]) });
    let leader = start_and_settle(&mut world, &[TWO, THREE]);
    propose(&mut world, leader, 60);
    world.start(ONE);
    assert_eq!(settle(&mut world), leader);
}

/// Server 1 has an empty log, and the other servers have purged the records that it lacks.
fn server_1_needs_snapshot(config: WorldConfig) -> World {
    let mut world = World::new(7, config);
    let leader = start_and_settle(&mut world, &[TWO, THREE]);
    propose(&mut world, leader, 20);
    settle(&mut world);
    for id in [TWO, THREE] {
        world.take_snapshot(id);
        world.purge(id);
    }
    propose(&mut world, leader, 5);
    world
}

#[test]
fn txns_during_snapshot_transfer_leave_no_gap() {
    // ZOOKEEPER-3104: the snapshot was newer than the records queued behind it.
    let mut world = server_1_needs_snapshot(WorldConfig::of(&[1, 2, 3]));
    let leader = world.leader().unwrap();
    world.start(ONE);
    for _ in 0..300 {
        world.propose(leader, b"meanwhile").unwrap();
        world.run(1);
    }
    settle(&mut world);
    assert!(event_count(&world, "snapshot installed") > 0);
    assert_eq!(delivered(&world, ONE), delivered(&world, leader));
}

#[test]
fn crash_during_snapshot_transfer_leaves_no_gap() {
    // ZOOKEEPER-3642, 2872: the snapshot was in memory only, or in a file that was not synced.
    for ms in (0..60).step_by(4) {
        let mut world = server_1_needs_snapshot(WorldConfig::of(&[1, 2, 3]));
        world.start(ONE);
        world.run(20 + ms);
        world.crash(ONE);
        world.start(ONE);
        settle(&mut world);
    }
}

#[test]
fn slow_snapshot_with_progress_does_not_time_out() {
    // ZOOKEEPER-1521, 1697, 2678: a timeout that ignored progress led to endless elections.
    let config = WorldConfig { snapshot_pieces: (60, 60), ..WorldConfig::of(&[1, 2, 3]) };
    let limit_ms = config.timing.init_limit_ms;
    let mut world = server_1_needs_snapshot(config);
    let lost = event_count(&world, "leader lost");
    let began_ms = world.now_ms;
    world.start(ONE);
    assert!(world.run_until(20_000, World::is_settled));
    assert!(world.now_ms > began_ms + 2 * limit_ms, "the transfer was not slow");
    assert_eq!((event_count(&world, "snapshot sent"), event_count(&world, "leader lost")), (1, lost));
}

/// The leader, server 3, begins a new epoch while server 1 receives a snapshot.
fn new_epoch_during_snapshot_transfer() -> World {
    let config = WorldConfig { snapshot_pieces: (20, 20), ..WorldConfig::of(&[1, 2, 3]) };
    let mut world = server_1_needs_snapshot(config);
    world.start(ONE);
    assert!(world.run_until(SETTLE_MS, |world| event_count(world, "snapshot requested") == 1));
    let epoch = world.zab(THREE).unwrap().epoch();
    world.with(THREE, |zab, out| zab.begin_epoch_above(epoch, out));
    world
}

#[test]
fn snapshot_transfer_continues_in_new_epoch() {
    let mut world = new_epoch_during_snapshot_transfer();
    let lost = event_count(&world, "leader lost");
    assert!(world.run_until(5_000, World::is_settled));
    assert_eq!(event_count(&world, "snapshot sent"), 2, "the leader plans again in the new epoch");
    assert_eq!((event_count(&world, "snapshot requested"), event_count(&world, "leader lost")), (1, lost));
}

#[test]
fn snapshot_is_requested_again_if_its_transfer_ended_before_the_new_plan() {
    for fails in [false, true] {
        let mut world = new_epoch_during_snapshot_transfer();
        assert!(world.run_until(SETTLE_MS, |world| world.zab(ONE).unwrap().phase() == Phase::Discovery));
        let base = world.servers[&THREE].disk.newest_snapshot().clone();
        for connection in world.network.connections_of(ONE) {
            let received = Input::SnapshotReceived { connection, base: base.clone() };
            world.step(ONE, if fails { Input::SnapshotFailed(connection) } else { received });
        }
        assert!(world.run_until(5_000, World::is_settled));
        assert_eq!(event_count(&world, "snapshot requested"), 2, "failed: {fails}");
    }
}

#[test]
fn uncommitted_tail_is_not_delivered() {
    // ZOOKEEPER-1549: a prospective leader applied its uncommitted tail.
    let (mut world, uncommitted) = server_3_with_uncommitted_txn();
    crash(&mut world, &[ONE, TWO, THREE]);
    heal(&mut world);
    world.start(THREE);
    world.run(1_000);
    assert!(delivered(&world, THREE) < uncommitted);
    assert_ne!(delivered(&world, THREE), Zxid::ZERO);
}
