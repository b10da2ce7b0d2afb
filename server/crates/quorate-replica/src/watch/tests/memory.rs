//! Tests of the memory of values and watches. Estimates are held against what the allocator has handed out.

use alloc::format;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_tree::Tree;
use quorate_types::{Acl, ReadOp, Resume, SHARED_VALUE_BYTES, StreamWatch, WatchOp, WatchScope};

use super::super::WatchConfig;
use super::world::{World, anyone, create, create_with, delete, path, set, spec};
use crate::{Delivery, WatchItem};

fn read(world: &World, at: &str) -> Bytes {
    world.tree.data(&path(at)).unwrap().unwrap()
}

#[test]
fn reads_initial_states_and_live_and_past_events_share_a_large_value() {
    let mut world = World::with_default_config();
    let start = Some(Resume { zxid: world.txn(&[create("/a")]), index: u32::MAX });
    let watch = StreamWatch { with_data: true, ..spec(1, WatchScope::Node, "/a") };
    world.create_watch(1, &anyone(), &watch);
    world.txn(&[set("/a", &"x".repeat(SHARED_VALUE_BYTES))]);
    world.create_watch(2, &anyone(), &StreamWatch { start, ..watch.clone() });
    world.create_watch(3, &anyone(), &StreamWatch { send_initial: true, ..watch });
    world.settle();
    let deliveries = world.take();
    let addresses = deliveries.iter().filter_map(|(_, delivery)| match delivery {
        Delivery::Watch { item: WatchItem::Events(events), .. } => Some(events[0].data.as_ref()?.as_ptr()),
        _ => None,
    });
    assert_eq!(addresses.collect::<Vec<_>>(), [read(&world, "/a").as_ptr(); 3]);
}

#[test]
fn value_counts_as_kept_once_and_while_only_readers_have_it() {
    let mut world = World::new(100_000, WatchConfig::default());
    let value = "x".repeat(10_000);
    let kept = |world: &mut World| {
        world.log.clear();
        crate::memory::kept_bytes(&world.tree, world.watches.history())
    };
    world.txn(&["/a", "/b"].map(|at| create_with(at, &value, &Acl::OPEN)));
    let readers = [read(&world, "/a"), read(&world, "/a").slice(..1)];
    world.txn(&[delete("/a")]);
    assert_eq!(kept(&mut world), 0, "the history has it");
    let view = world.tree.open_view();
    (0..20).for_each(|_| _ = world.txn(&[set("/b", &value)]));
    assert_eq!(kept(&mut world), 10_000, "the first value of /b counts for the view");
    world.tree.close_view(view);
    while world.tree.sweep(100) {}
    assert_eq!(kept(&mut world), 10_000);

    let last_reader = read(&world, "/b");
    let replaced = core::mem::replace(&mut world.tree, Tree::new(1));
    world.tree.inherit_values(&replaced);
    world.watches.history_mut().push_gap(replaced.applied(), 0);
    drop(replaced);
    assert_eq!(kept(&mut world), 20_000);
    drop((readers, last_reader));
    assert_eq!(kept(&mut world), 0);
}

/// The bytes that `work` leaves allocated, with the allocator's rounding.
fn allocated(world: &mut World, work: impl FnOnce(&mut World)) -> i64 {
    let counted = allocation_counter::measure(|| {
        work(world);
        world.take();
    });
    counted.bytes_current + 8 * counted.count_current
}

/// Calls `add` with an outbox, a number and a path for each watch.
fn check_estimate(add: impl Fn(&mut World, u64, u64, &str)) {
    let mut percents = Vec::new();
    for path_bytes in [8, 84, 2_000] {
        for (outboxes, paths) in [(1, 9_000), (30, 150)] {
            let mut world = World::with_default_config();
            let real = allocated(&mut world, |world| {
                for number in 0..paths {
                    let path = format!("/{number:0path_bytes$}");
                    (0..outboxes).for_each(|outbox| add(world, outbox, number, &path));
                }
            });
            percents.push(100 * world.watches.bytes() as i64 / real);
            (0..outboxes).for_each(|outbox| world.close(outbox));
            assert_eq!(world.watches.bytes(), 0);
        }
    }
    assert!(percents.iter().all(|percent| (100..150).contains(percent)), "estimates in % of the use: {percents:?}");
}

#[test]
fn estimate_covers_one_shot_watches() {
    check_estimate(|world, outbox, _, at| world.read(outbox, &anyone(), &ReadOp::Exists { path: path(at) }).unwrap());
}

#[test]
fn estimate_covers_persistent_watches() {
    check_estimate(|world, outbox, _, at| {
        world.operate(outbox, &anyone(), &WatchOp::AddPersistent { path: path(at), recursive: false });
    });
}

#[test]
fn estimate_covers_streaming_watches() {
    let caller = anyone();
    check_estimate(|world, outbox, id, at| world.create_watch(outbox, &caller, &spec(id, WatchScope::Node, at)));
}

#[test]
fn estimate_covers_equal_streaming_watches() {
    let caller = anyone();
    check_estimate(|world, outbox, id, _| world.create_watch(outbox, &caller, &spec(id, WatchScope::Node, "/a")));
}

#[test]
fn estimate_covers_watches_that_wait_for_their_initial_state() {
    let caller = anyone();
    check_estimate(|world, outbox, id, at| {
        world.create_watch(outbox, &caller, &StreamWatch { send_initial: true, ..spec(id, WatchScope::Node, at) });
    });
}

#[test]
fn initial_state_that_was_sent_leaves_nothing_behind() {
    let [without, with] = [false, true].map(|send_initial| {
        allocated(&mut World::with_default_config(), |world| {
            for outbox in 0..100 {
                world.create_watch(outbox, &anyone(), &StreamWatch { send_initial, ..spec(1, WatchScope::Node, "/") });
                world.settle();
            }
        }) / 100
    });
    assert!(with < without + 100, "{with} bytes for each subscriber instead of {without}");
}

#[test]
fn removed_zookeeper_watches_leave_no_large_tables() {
    let left = allocated(&mut World::with_default_config(), |world| {
        let at = |number| path(&format!("/{number}"));
        (0..5_000).for_each(|number| world.read(1, &anyone(), &ReadOp::Exists { path: at(number) }).unwrap());
        for path in (1..5_000).map(at) {
            let class = quorate_types::WatchClass::Any;
            world.operate(1, &anyone(), &WatchOp::RemoveWatches { path, class, check_only: false });
        }
    });
    assert!(left < 10_000, "{left} bytes");
}
