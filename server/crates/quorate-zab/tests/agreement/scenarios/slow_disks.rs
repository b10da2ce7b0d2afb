//! Disks that are slow for minutes: writes continue at the pace of the disks of a quorum, and no server is replaced
//! unless another one would be faster.

use quorate_zab::Timing;

use super::*;

/// How long each case lasts.
const MINUTE_MS: u64 = 60_000;

/// How often a txn is proposed.
const WRITE_EVERY_MS: u64 = 20;

/// Durations of a sync: a busy array, cheap network disks, and disks that are barely of any use.
const SYNCS_MS: [u64; 3] = [500, 1_500, 4_000];

/// Longest pause of commits with fast disks: a transfer of leadership.
const TRANSFER_MS: u64 = 300;

fn with_production_timing() -> World {
    World::new(7, WorldConfig { timing: Timing::default(), ..WorldConfig::of(&[1, 2, 3]) })
}

/// Writes for `ms`. Returns the longest time without a new commit on any server.
fn write(world: &mut World, ms: u64) -> u64 {
    let newest = |world: &World| world.ids().into_iter().filter_map(|id| Some(world.zab(id)?.commit())).max();
    let mut last = newest(world);
    let mut since = 0;
    let mut longest = 0;
    for passed in (0..ms).step_by(WRITE_EVERY_MS as usize) {
        if let Some(leader) = world.leader() {
            world.propose(leader, b"payload");
        }
        world.run(WRITE_EVERY_MS);
        if newest(world) != last {
            last = newest(world);
            since = passed;
        }
        longest = longest.max(passed - since);
    }
    longest
}

fn slow_down(world: &mut World, slow: &[ServerId], sync_ms: u64) {
    slow.iter().for_each(|id| world.server(*id).sync_ms = sync_ms);
}

#[test]
fn leader_gives_way_only_to_a_faster_quorum() {
    for sync_ms in SYNCS_MS {
        for (slow, is_replaced) in [
            (&[THREE][..], true),
            (&[TWO], false),
            (&[ONE, TWO], false),
            (&[TWO, THREE], false),
            (&[ONE, TWO, THREE], false),
        ] {
            let mut world = with_production_timing();
            assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
            write(&mut world, 1_000);
            let before = ["leader lost", "established"].map(|event| event_count(&world, event));
            slow_down(&mut world, slow, sync_ms);
            let pause_ms = write(&mut world, MINUTE_MS);
            let after = ["leader lost", "established"].map(|event| event_count(&world, event));
            // All servers leave the old leader, and one begins a new epoch.
            let changes = if is_replaced { [3, 1] } else { [0, 0] };
            let case = format!("{slow:?} need {sync_ms} ms");
            assert_eq!([after[0] - before[0], after[1] - before[1]], changes, "{case}");
            assert_eq!(world.leader() != Some(THREE), is_replaced, "{case}");
            // A record may arrive just after the beginning of a sync, and then waits for the next one.
            let pace_ms = if slow.len() > 1 { 2 * sync_ms } else { 0 };
            assert!(pause_ms <= pace_ms + TRANSFER_MS, "{case}: no commit for {pause_ms} ms");
        }
    }
}

#[test]
fn clients_of_a_slow_server_see_commits_at_the_pace_of_the_others() {
    let mut world = with_production_timing();
    start_and_settle(&mut world, &[ONE, TWO, THREE]);
    slow_down(&mut world, &[ONE], 4_000);
    write(&mut world, MINUTE_MS);
    let last = propose(&mut world, THREE, 1);
    world.run(100);
    assert_eq!(delivered(&world, ONE), last);
    assert!(world.zab(ONE).unwrap().durable() < last);
}

#[test]
fn one_election_is_enough_with_slow_disks() {
    for sync_ms in SYNCS_MS {
        let mut world = with_production_timing();
        slow_down(&mut world, &[ONE, TWO, THREE], sync_ms);
        start(&mut world, &[ONE, TWO, THREE]);
        write(&mut world, MINUTE_MS);
        assert_eq!(event_count(&world, "established"), 1, "{sync_ms} ms");
        let leader = world.leader().unwrap();
        crash(&mut world, &[leader]);
        let pause_ms = write(&mut world, MINUTE_MS);
        assert_eq!(event_count(&world, "established"), 2, "{sync_ms} ms");
        // The records in flight, the promises of the leader and of its voter, the marker, the first record.
        assert!(pause_ms <= 7 * sync_ms + 1_000, "{sync_ms} ms: no commit for {pause_ms} ms");
    }
}
