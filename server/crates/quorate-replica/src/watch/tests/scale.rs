//! Many watches. The tests check the amount of work and shared memory, not time.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::vec::Vec;

use quorate_types::{Event, ReadOp, Resume, StreamWatch, WatchScope};

use super::super::*;
use super::world::{World, anyone, create, path, set, spec};
use crate::{Delivery, WatchItem};

/// The position after the first txn of a [`World`], which creates `/a` in these tests.
const AFTER_FIRST_TXN: Resume = Resume { zxid: Zxid((1 << 32) + 1), index: u32::MAX };

/// The deliveries with events: the outbox, the number of watches, and the events.
fn events(deliveries: &[(OutboxId, Delivery)]) -> Vec<(OutboxId, usize, &Arc<[Event]>)> {
    deliveries
        .iter()
        .filter_map(|(outbox, delivery)| match delivery {
            Delivery::Watch { watches, item: WatchItem::Events(events) } => Some((*outbox, watches.len(), events)),
            _ => None,
        })
        .collect()
}

#[test]
fn watches_of_many_outboxes_share_one_event() {
    let mut world = World::with_default_config();
    world.txn(&[create("/a")]);
    for outbox in 1..=100 {
        // Each request has its own copy of the caller. The copies are equal, so the watches of an outbox form one
        // group.
        (0..100).for_each(|id| world.create_watch(outbox, &anyone(), &spec(id, WatchScope::Node, "/a")));
    }
    assert_eq!((world.watches.count(), world.watches.live.registry().group_count()), (10_000, 100));
    world.take();
    world.txn(&[set("/a", "x")]);
    let deliveries = world.take();
    let shared = events(&deliveries);
    assert_eq!(shared.len(), 100);
    let is_shared = |(at, (outbox, watches, events)): (usize, &(OutboxId, usize, &Arc<[Event]>))| {
        *outbox == OutboxId(at as u64 + 1) && *watches == 100 && Arc::ptr_eq(events, shared[0].2)
    };
    assert!(shared.iter().enumerate().all(is_shared));
    (1..=100).for_each(|outbox| world.close(outbox));
    assert_eq!((world.watches.count(), world.watches.live.registry().group_count()), (0, 0));
}

/// Returns a world whose history has `count` changes of the 100 children of /a, one per txn.
fn long_history(count: u64, config: WatchConfig) -> World {
    let mut world = World::new(1 << 30, config);
    world.txn(&[create("/a")]);
    (0..100).for_each(|child| {
        world.txn(&[create(&format!("/a/{child}"))]);
    });
    (0..count).for_each(|at| {
        world.txn(&[set(&format!("/a/{}", at % 100), "x")]);
    });
    world
}

/// Executes slices of work until all watches have caught up. Returns the number of slices, and the number of events of
/// each outbox.
fn catch_up(world: &mut World) -> (usize, BTreeMap<OutboxId, usize>) {
    let mut slices = 0;
    let mut counts = BTreeMap::new();
    loop {
        let has_more = world.work();
        slices += 1;
        for (outbox, watches, events) in events(&world.take()) {
            *counts.entry(outbox).or_default() += watches * events.len();
            world.ready(outbox.0);
        }
        let is_behind = |streams: &Streams| streams.has_work();
        if !has_more && !world.watches.streams.values().any(is_behind) {
            return (slices, counts);
        }
    }
}

#[test]
fn resuming_watches_of_an_outbox_read_the_history_about_once() {
    let config = WatchConfig::default();
    // Watch `id` has missed the last `missed(id)` txns.
    let check = |missed: fn(u64) -> u64, expected: usize| {
        let mut world = long_history(10_000, config);
        let end = world.tree.applied().0;
        for id in 0..1_000 {
            let start = Some(Resume { zxid: Zxid(end - missed(id)), index: u32::MAX });
            let path = format!("/a/{}", id % 100);
            world.create_watch(1, &anyone(), &StreamWatch { start, ..spec(id, WatchScope::Node, &path) });
        }
        world.take();
        let (slices, counts) = catch_up(&mut world);
        assert_eq!(counts[&OutboxId(1)], expected);
        // Each change takes at most 400 bytes, and 16 more for each watch that gets it.
        let bytes_max = 10_000 * 400 + expected * 16;
        let slices_max = 10_000 / config.slice_items + bytes_max / config.slice_bytes + 4;
        // Separate reads for each watch would take more than a thousand slices.
        assert!(slices <= slices_max, "{slices} slices");
        assert_eq!(world.watches.count(), 1_000);
    };
    check(|_| 10_000, 100_000);
    // Different start points: watch `id` has missed the changes from number 10 * `id` on, and expects those of its own
    // znode.
    let expected = |id: u64| (10 * id..10_000).filter(|at| at % 100 == id % 100).count();
    check(|id| 10 * (1_000 - id), (0..1_000).map(expected).sum());
}

#[test]
fn outboxes_that_resume_from_the_same_zxid_share_events() {
    let mut world = long_history(500, WatchConfig::default());
    let start = Some(AFTER_FIRST_TXN);
    let plain = StreamWatch { start, ..spec(1, WatchScope::Recursive, "/a") };
    let watches = [plain.clone(), StreamWatch { with_data: true, ..plain.clone() }, plain.clone(), plain];
    for (outbox, watch) in (1..).zip(&watches) {
        world.create_watch(outbox, &anyone(), watch);
    }
    world.take();
    while world.work() {}
    let deliveries = world.take();
    let events_of = |outbox| events(&deliveries).into_iter().filter(move |(of, ..)| *of == OutboxId(outbox));
    // The creations of 100 children, without data, and then 500 changes.
    assert!((1..=4).all(|outbox| events_of(outbox).count() == 600));
    let is_shared = |one, other| events_of(one).zip(events_of(other)).all(|(one, other)| Arc::ptr_eq(one.2, other.2));
    assert!(is_shared(1, 3) && is_shared(3, 4));
    assert!(events_of(1).zip(events_of(2)).all(|(one, two)| one.2[0].data.is_none() && two.2[0].stat == one.2[0].stat));
    assert!(events_of(2).skip(100).all(|(.., events)| events[0].data.is_some()));
}

#[test]
fn outbox_that_is_not_read_gets_only_one_slice() {
    let mut world = long_history(2_000, WatchConfig { slice_bytes: 10_000, ..WatchConfig::default() });
    for outbox in 1..=100 {
        for id in 0..10 {
            let start = Some(AFTER_FIRST_TXN);
            world.create_watch(outbox, &anyone(), &StreamWatch { start, ..spec(id, WatchScope::Recursive, "/a") });
        }
    }
    while world.work() {}
    let mut bytes: BTreeMap<OutboxId, usize> = BTreeMap::new();
    for (outbox, delivery) in world.take() {
        *bytes.entry(outbox).or_default() += crate::outbox::delivery_bytes(&delivery);
    }
    assert_eq!(bytes.len(), 100);
    // The starts of 10 watches take at most 300 bytes each, and the last txn may exceed the slice by 1,000 bytes.
    assert!(bytes.values().all(|bytes| *bytes <= 10 * 300 + 10_000 + 1_000), "{bytes:?}");
    assert!(!world.work());
    assert_eq!(world.take_lines(), [""; 0], "nothing is sent until an outbox is read");
    (1..=100).for_each(|outbox| world.ready(outbox));
    let (_, counts) = catch_up(&mut world);
    assert!(counts.values().all(|count| *count <= 10 * 2_100));
}

#[test]
fn outboxes_take_turns() {
    let mut world = long_history(1_000, WatchConfig { slice_items: 10, ..WatchConfig::default() });
    let start = Some(AFTER_FIRST_TXN);
    for outbox in 1..=3 {
        world.create_watch(outbox, &anyone(), &StreamWatch { start, ..spec(1, WatchScope::Recursive, "/a") });
    }
    world.take();
    for outbox in [1, 2, 3, 1, 2, 3] {
        assert!(world.work());
        let deliveries = world.take();
        assert_eq!(deliveries.len(), 10);
        assert!(deliveries.iter().all(|(of, _)| *of == OutboxId(outbox)));
    }
}

#[test]
fn watches_of_closed_outboxes_are_removed_in_slices_and_get_nothing_meanwhile() {
    let mut world = World::new(1 << 20, WatchConfig { removed_max: 100, ..WatchConfig::default() });
    let paths: Vec<String> = (0..250).map(|i| format!("/{i}")).collect();
    for (id, at) in (0..).zip(&paths) {
        for outbox in [1, 2] {
            world.create_watch(outbox, &anyone(), &spec(id, WatchScope::Node, at));
            world.read(10 + outbox, &anyone(), &ReadOp::Exists { path: path(at) }).unwrap();
        }
    }
    world.create_watch(3, &anyone(), &spec(0, WatchScope::Node, "/0"));
    world.work();
    world.take();
    [1, 2, 11, 12].into_iter().for_each(|outbox| world.watches.on_closed(&mut world.tree, OutboxId(outbox)));
    assert!(world.work());
    assert_eq!((world.watches.live.registry().group_count(), world.watches.zookeeper.count()), (401, 400));
    world.txn(&paths[..100].iter().map(|at| create(at)).collect::<Vec<_>>());
    world.tick(limits::PROGRESS_MS.into());
    assert_eq!(world.take_lines(), ["3: w0 events@1 +/0", "3: w0 progress@1"]);
    assert_eq!((0..).take_while(|_| world.work()).count(), 4);
    assert_eq!((world.watches.live.registry().group_count(), world.watches.count()), (1, 1));
}

#[test]
fn progress_markers_that_are_due_together_are_sent_in_slices() {
    let mut world = World::with_default_config();
    (0..10_000).for_each(|id| world.create_watch(1, &anyone(), &spec(id, WatchScope::Node, &format!("/{id}"))));
    world.take();
    world.tick(limits::PROGRESS_MS.into());
    assert_eq!(world.take().len(), limits::SLICE_ITEMS);
    assert_eq!((world.work(), world.take().len()), (true, limits::SLICE_ITEMS));
    assert_eq!((world.work(), world.take().len()), (false, 10_000 - 2 * limits::SLICE_ITEMS));
}
