//! Linearizable reads, and payloads between replicas.

use bytes::Bytes;
use quorate_zab::{NotProposed, Zab};

use super::*;

#[test]
fn reads_are_answered_at_every_server() {
    let mut world = three_servers();
    start_and_settle(&mut world, &[ONE, TWO, THREE]);
    for id in [ONE, TWO, THREE] {
        propose(&mut world, THREE, 3);
        for _ in 0..5 {
            world.read(id);
        }
    }
    world.run(30);
    assert_eq!((world.oracle.reads.len(), event_count(&world, "read answered")), (0, 15));
}

#[test]
fn deposed_leader_answers_no_read() {
    // ZOOKEEPER-1675 (open): any server that considers itself the leader answers `sync`.
    let mut world = three_servers();
    assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
    // The clock of server 3 is so slow that it does not step down.
    world.server(THREE).clock_rate_per_mille = 1;
    isolate(&mut world, THREE);
    let is_replaced = |world: &World| world.leader().is_some_and(|leader| leader != THREE);
    assert!(world.run_until(SETTLE_MS, is_replaced));
    let leader = world.leader().unwrap();
    propose(&mut world, leader, 3);
    world.run(30);
    assert_eq!(world.zab(THREE).and_then(Zab::leader), Some(THREE));
    world.read(THREE);
    world.run(500);
    assert_eq!(world.oracle.reads.len(), 1);
}

#[test]
fn replica_payloads_arrive_in_order() {
    let mut world = three_servers();
    start_and_settle(&mut world, &[ONE, TWO, THREE]);
    for word in [&b"one"[..], b"two", b"three"] {
        let result = world.with(ONE, |zab, out| zab.send_to_leader(Bytes::copy_from_slice(word), out));
        assert_eq!(result, Some(Ok(())));
    }
    world.run(20);
    assert_eq!(world.server(THREE).payloads, [&b"one"[..], b"two", b"three"]);
    assert_eq!(world.server(ONE).payloads, [&b"one"[..], b"two", b"three"], "the leader's replica has echoed them");
    let sent_by_leader = world.with(THREE, |zab, out| zab.send_to_leader(Bytes::new(), out));
    assert_eq!(sent_by_leader, Some(Err(NotProposed::NotLeading)));
}

#[test]
fn replica_payloads_survive_new_epoch() {
    let mut world = World::new(7, WorldConfig { counter_soft_max: 4, ..WorldConfig::of(&[1, 2, 3]) });
    let leader = start_and_settle(&mut world, &[ONE, TWO, THREE]);
    let lost = event_count(&world, "leader lost");
    for _ in 0..100 {
        world.propose(leader, b"payload");
        world.with(ONE, |zab, out| zab.send_to_leader(Bytes::from_static(b"word"), out)).unwrap().unwrap();
        world.run(1);
    }
    settle(&mut world);
    assert!(world.zab(leader).unwrap().epoch().0 > 5);
    assert_eq!((world.server(leader).payloads.len(), event_count(&world, "leader lost")), (100, lost));
}

#[test]
fn late_promise_does_not_end_connection() {
    let mut world = World::new(7, WorldConfig { counter_soft_max: 4, ..WorldConfig::of(&[1, 2, 3]) });
    assert_eq!(start_and_settle(&mut world, &[ONE, TWO, THREE]), THREE);
    let epoch = world.zab(THREE).unwrap().epoch();
    let lost = event_count(&world, "leader lost");
    // The messages of server 1 are delayed. So its promise of the next epoch arrives when that epoch is over.
    world.network.block(ONE, THREE);
    for _ in 0..80 {
        world.propose(THREE, b"payload");
        world.with(ONE, |zab, out| zab.send_to_leader(Bytes::from_static(b"word"), out)).unwrap().unwrap();
        world.run(1);
    }
    assert!(world.zab(THREE).unwrap().epoch() > epoch.next(), "two new epochs began");
    world.network.heal();
    settle(&mut world);
    assert_eq!((world.server(THREE).payloads.len(), event_count(&world, "leader lost")), (80, lost));
}
