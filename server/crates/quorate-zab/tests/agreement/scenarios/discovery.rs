//! Promises, new epochs, and transfers of leadership.

use quorate_types::Epoch;
use quorate_zab::{HandoverCause, Phase, Promise, Zab};

use super::*;

#[test]
fn server_with_later_promise_rejoins_without_election() {
    // ZOOKEEPER-790 and similar: the server refused every leader until the next election.
    let mut world = three_servers();
    assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
    propose(&mut world, THREE, 2);
    settle(&mut world);
    let lost = event_count(&world, "leader lost");
    crash(&mut world, &[ONE]);
    world.server(ONE).disk.promise = Promise { epoch: Epoch(9), leader: Some(ONE) };
    world.start(ONE);
    assert_eq!(settle(&mut world), THREE);
    assert_eq!(world.zab(ONE).map(Zab::epoch), Some(Epoch(10)));
    assert_eq!(event_count(&world, "leader lost"), lost, "the other servers keep their leader");
}

#[test]
fn leader_chooses_later_epoch_if_its_only_learner_cannot_promise() {
    for is_later in [false, true] {
        let mut world = three_servers();
        start(&mut world, &[TWO, THREE]);
        // Server 2 crashes after server 3 has asked for its promise, and before this promise is durable.
        world.stall_disk(TWO);
        assert!(world.run_until(SETTLE_MS, |world| !world.servers[&TWO].disk.in_flight.is_empty()));
        crash(&mut world, &[TWO]);
        let Promise { epoch, leader } = world.server(THREE).disk.promise;
        assert_eq!(leader, Some(THREE));
        let epoch = if is_later { epoch.next() } else { epoch };
        world.server(ONE).disk.promise = Promise { epoch, leader: Some(ONE) };
        world.start(ONE);
        let init_limit_ms = world.config.timing.init_limit_ms;
        assert!(world.run_until(init_limit_ms / 2, World::is_settled), "later promise: {is_later}");
        assert_eq!((world.leader(), world.zab(ONE).map(Zab::epoch)), (Some(THREE), Some(epoch.next())));
    }
}

#[test]
fn exhausted_counter_begins_new_epoch_in_place() {
    // ZOOKEEPER-1277: the counter overflowed into the bits of the epoch.
    let mut world = World::new(7, WorldConfig { counter_soft_max: 5, ..WorldConfig::of(&[1, 2, 3]) });
    let leader = start_and_settle(&mut world, &[ONE, TWO, THREE]);
    let mut proposed = 0;
    let lost = event_count(&world, "leader lost");
    while proposed < 60 {
        proposed += usize::from(world.propose(leader, b"payload").is_some());
        world.run(1);
    }
    assert_eq!(settle(&mut world), leader);
    assert!(world.zab(leader).unwrap().epoch() >= Epoch(9));
    assert_eq!((event_count(&world, "leader lost"), event_count(&world, "truncated")), (lost, 0));
}

#[test]
fn transfer_needs_no_election() {
    let mut world = three_servers();
    assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
    let last = propose(&mut world, THREE, 3);
    let epoch = world.zab(THREE).unwrap().epoch();
    assert_eq!(world.with(THREE, |zab, _| zab.transfer(Some(ONE), HandoverCause::Requested)), Some(Ok(ONE)));
    assert_eq!(world.propose(THREE, b"held back"), None);
    let takes_over = |world: &World| world.leader() == Some(ONE);
    assert!(world.run_until(60, takes_over), "the transfer took as long as an election");
    assert_eq!(settle(&mut world), ONE);
    assert_eq!(world.zab(ONE).map(Zab::epoch), Some(epoch.next()));
    assert!(delivered(&world, ONE) > last);
}

#[test]
fn transfer_to_unresponsive_target_costs_at_most_an_election() {
    for crash_first in [false, true] {
        let mut world = three_servers();
        assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
        world.stall_disk(TWO);
        propose(&mut world, THREE, 1);
        assert_eq!(world.with(THREE, |zab, _| zab.transfer(Some(TWO), HandoverCause::Requested)), Some(Ok(TWO)));
        world.run(20);
        assert_eq!(world.zab(THREE).map(Zab::phase), Some(Phase::Broadcast), "the leader waits for the target's log");
        if crash_first {
            crash(&mut world, &[TWO]);
            world.run(50);
        } else {
            world.run(300);
            world.resume_disk(TWO);
        }
        let leader = settle(&mut world);
        propose(&mut world, leader, 1);
    }
}

/// Notifications from before a transfer must not make the new leader step down before the other servers follow it.
#[test]
fn repeated_transfers_ignore_old_notifications() {
    for seed in 0..20 {
        for voters in [&[1, 2][..], &[1, 2, 3]] {
            let mut world = World::new(seed, WorldConfig::of(voters));
            start(&mut world, &voters.iter().map(|id| ServerId(*id)).collect::<Vec<_>>());
            settle(&mut world);
            for target in [ONE, TWO, ONE, TWO] {
                let leader = world.leader().unwrap();
                if leader == target {
                    continue;
                }
                world.with(leader, |zab, _| zab.transfer(Some(target), HandoverCause::Requested)).unwrap().unwrap();
                world.run(50);
                assert_eq!(settle(&mut world), target, "seed {seed}, {voters:?}");
            }
        }
    }
}
