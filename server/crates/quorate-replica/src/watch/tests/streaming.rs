//! Streaming watches: creation, events, progress and cancellation.

use alloc::string::String;
use alloc::vec::Vec;

use quorate_types::{ChangeFilter, ChangeKind, Resume, StreamWatch, WatchScope};

use super::super::*;
use super::world::{World, anyone, create, create_with, delete, set, spec, user};
use crate::WatchItem;

use WatchScope::{Children, Node, Recursive};

/// The request `watch`, which resumes after change number `index` of the txn with this counter.
fn resume(watch: StreamWatch, counter: u64, index: u32) -> StreamWatch {
    StreamWatch { start: Some(Resume { zxid: Zxid((1 << 32) + counter), index }), ..watch }
}

/// A world with /a, /a/b, /a/b/c and /ab, created by txns 1 to 4 and changed by txn 5.
fn world() -> World {
    let mut world = World::with_default_config();
    for path in ["/a", "/a/b", "/a/b/c", "/ab"] {
        world.txn(&[create(path)]);
    }
    world.txn(&[set("/a", "1"), set("/a/b", "2"), set("/a/b/c", "3"), set("/ab", "4")]);
    world
}

#[test]
fn scope_selects_changes() {
    let check = |scope, path: &str, expected: &[&str]| {
        let mut world = World::with_default_config();
        world.txn(&[create("/a")]);
        world.create_watch(1, &anyone(), &spec(7, scope, path));
        world.take();
        world.txn(&[
            create("/a/b"),
            create("/a/b/c"),
            create("/ab"),
            set("/a", ""),
            set("/a/b", ""),
            set("/a/b/c", ""),
        ]);
        world.txn(&[delete("/a/b/c")]);
        world.txn(&[delete("/a/b"), delete("/a"), create("/a")]);
        assert_eq!(world.take_lines(), expected, "{scope:?} {path}");
    };
    check(Node, "/a", &["1: w7 events@2 =/a", "1: w7 events@4 -/a +/a"]);
    check(Node, "/a/b", &["1: w7 events@2 +/a/b =/a/b", "1: w7 events@4 -/a/b"]);
    check(Node, "/x", &[]);
    check(Children, "/a", &["1: w7 events@2 +/a/b", "1: w7 events@4 -/a/b -/a +/a"]);
    check(Children, "/a/b", &["1: w7 events@2 +/a/b +/a/b/c", "1: w7 events@3 -/a/b/c", "1: w7 events@4 -/a/b"]);
    check(Children, "/", &["1: w7 events@2 +/ab", "1: w7 events@4 -/a +/a"]);
    check(
        Recursive,
        "/a",
        &["1: w7 events@2 +/a/b +/a/b/c =/a =/a/b =/a/b/c", "1: w7 events@3 -/a/b/c", "1: w7 events@4 -/a/b -/a +/a"],
    );
    check(Recursive, "/a/b/c", &["1: w7 events@2 +/a/b/c =/a/b/c", "1: w7 events@3 -/a/b/c"]);
    check(
        Recursive,
        "/",
        &[
            "1: w7 events@2 +/a/b +/a/b/c +/ab =/a =/a/b =/a/b/c",
            "1: w7 events@3 -/a/b/c",
            "1: w7 events@4 -/a/b -/a +/a",
        ],
    );
}

#[test]
fn options_select_kinds_and_data_of_events() {
    let check = |change: fn(&mut StreamWatch), expected: &[&str]| {
        let mut world = World::with_default_config();
        let mut watch = spec(7, Node, "/a");
        change(&mut watch);
        world.create_watch(1, &anyone(), &watch);
        world.take();
        world.txn(&[create_with("/a", "x", &quorate_types::Acl::OPEN)]);
        world.txn(&[set("/a", "y")]);
        world.txn(&[delete("/a")]);
        assert_eq!(world.take_lines(), expected);
    };
    check(|_| {}, &["1: w7 events@1 +/a", "1: w7 events@2 =/a", "1: w7 events@3 -/a"]);
    check(|watch| watch.with_data = true, &["1: w7 events@1 +/a=x", "1: w7 events@2 =/a=y", "1: w7 events@3 -/a"]);
    check(
        |watch| {
            watch.with_data = true;
            watch.with_previous_data = true;
        },
        &["1: w7 events@1 +/a=x", "1: w7 events@2 =/a=y<x", "1: w7 events@3 -/a<y"],
    );
    check(
        |watch| watch.exclude = ChangeFilter::default().with(ChangeKind::Created),
        &["1: w7 events@2 =/a", "1: w7 events@3 -/a"],
    );
    check(
        |watch| {
            watch.exclude = ChangeFilter::default().with(ChangeKind::DataChanged).with(ChangeKind::Deleted);
        },
        &["1: w7 events@1 +/a"],
    );
}

#[test]
fn watch_resumes_after_the_last_seen_change() {
    let check = |counter, index, expected: &[&str]| {
        let mut world = world();
        world.take();
        world.create_watch(1, &anyone(), &resume(spec(7, Recursive, "/a"), counter, index));
        world.settle();
        world.txn(&[delete("/a/b/c")]);
        assert_eq!(world.take_lines(), expected, "after ({counter},{index})");
    };
    let whole = u32::MAX;
    let caught_up = "1: w7 progress@5";
    let last = "1: w7 events@6 -/a/b/c";
    check(5, whole, &["1: w7 created@5", last]);
    check(5, 2, &["1: w7 created@4", caught_up, last]);
    check(5, 1, &["1: w7 created@4", "1: w7 events@5 =/a/b/c", caught_up, last]);
    check(5, 0, &["1: w7 created@4", "1: w7 events@5 =/a/b =/a/b/c", caught_up, last]);
    check(4, whole, &["1: w7 created@4", "1: w7 events@5 =/a =/a/b =/a/b/c", caught_up, last]);
    check(2, 0, &["1: w7 created@1", "1: w7 events@3 +/a/b/c", "1: w7 events@5 =/a =/a/b =/a/b/c", caught_up, last]);
}

#[test]
fn reconnecting_client_can_always_resume() {
    let mut world = World::new(1 << 13, WatchConfig::default());
    let mut last_seen = world.txn(&[create("/quiet")]);
    for _ in 0..100 {
        for name in 0..5 {
            world.txn(&[create(&alloc::format!("/{name}")), delete(&alloc::format!("/{name}"))]);
        }
        world.create_watch(1, &anyone(), &resume(spec(7, Node, "/quiet"), last_seen.counter().into(), u32::MAX));
        world.settle();
        for (_, delivery) in world.take() {
            match delivery {
                crate::Delivery::Watch { item: WatchItem::Created(zxid, _) | WatchItem::Progress(zxid), .. } => {
                    last_seen = zxid
                }
                other => panic!("{other:?}"),
            }
        }
        world.close(1);
    }
    assert!(world.watches.history.start() > Zxid((1 << 32) + 100), "the history has not moved");
}

#[test]
fn watch_that_cannot_begin_is_canceled_with_a_reason() {
    let check = |history_bytes, watch: &StreamWatch, expected: &str| {
        let mut world = World::new(history_bytes, WatchConfig { streaming_max: 2, ..WatchConfig::default() });
        (1..=5).for_each(|id| {
            world.txn(&[create(&alloc::format!("/{id}"))]);
        });
        world.create_watch(1, &anyone(), &spec(1, Node, "/a"));
        world.take();
        world.create_watch(1, &anyone(), watch);
        world.settle();
        assert_eq!(world.take_lines(), [expected], "{watch:?}");
        let expected_count = if watch.id == WatchId(1) { 0 } else { 1 };
        assert_eq!(world.watches.count(), expected_count);
    };
    let whole = u32::MAX;
    check(0, &resume(spec(7, Node, "/5"), 4, whole), "1: w7 canceled COMPACTED resume@4 oldest@5");
    check(0, &resume(spec(7, Node, "/5"), 4, 3), "1: w7 canceled COMPACTED resume@3 oldest@5");
    check(1 << 20, &resume(spec(7, Node, "/a"), 6, whole), "1: w7 canceled ZXID_UNKNOWN resume@6");
    let both = StreamWatch { send_initial: true, ..resume(spec(7, Node, "/a"), 4, whole) };
    check(1 << 20, &both, "1: w7 canceled BAD_ARGUMENTS resume@4");
    let invalid_interval = StreamWatch { progress_ms: 99, ..spec(7, Node, "/a") };
    check(1 << 20, &invalid_interval, "1: w7 canceled BAD_ARGUMENTS resume@none");
    // The id is in use. Nothing may follow a `canceled`, so both watches end.
    check(1 << 20, &spec(1, Recursive, "/b"), "1: w1 canceled BAD_ARGUMENTS resume@5");
}

#[test]
fn watches_of_an_outbox_are_limited() {
    let mut world = World::new(1 << 20, WatchConfig { streaming_max: 2, ..WatchConfig::default() });
    let initial = StreamWatch { send_initial: true, ..spec(2, Node, "/a") };
    world.create_watch(1, &anyone(), &spec(1, Node, "/a"));
    world.create_watch(1, &anyone(), &initial);
    world.create_watch(1, &anyone(), &spec(3, Node, "/a"));
    world.create_watch(2, &anyone(), &spec(3, Node, "/a"));
    assert_eq!(
        world.take_lines(),
        ["1: w1 created@none", "1: w3 canceled QUOTA_EXCEEDED resume@none", "2: w3 created@none"]
    );
    assert_eq!(world.watches.count(), 3);
}

#[test]
fn canceled_watch_gets_no_more_items() {
    let mut world = world();
    world.create_watch(1, &anyone(), &spec(1, Node, "/a"));
    world.create_watch(1, &anyone(), &spec(2, Node, "/a"));
    world.create_watch(1, &anyone(), &resume(spec(3, Node, "/a"), 2, u32::MAX));
    world.create_watch(1, &anyone(), &StreamWatch { send_initial: true, ..spec(4, Node, "/a") });
    world.take();
    for id in [1, 3, 4, 5] {
        world.operate(1, &anyone(), &WatchOp::Cancel(WatchId(id)));
    }
    world.txn(&[set("/a", "")]);
    world.settle();
    assert_eq!(
        world.take_lines(),
        [
            "1: w1 canceled  resume@5",
            "1: w3 canceled  resume@2",
            "1: w4 canceled  resume@none",
            "1: w5 canceled NO_WATCHER resume@none",
            "1: w2 events@6 =/a",
        ]
    );
    assert_eq!(world.watches.count(), 1);
}

#[test]
fn closing_an_outbox_removes_its_watches() {
    let mut world = world();
    for outbox in [1, 2] {
        for id in 0..10 {
            world.create_watch(outbox, &anyone(), &spec(id, Node, "/a"));
            world.create_watch(outbox, &anyone(), &spec(100 + id, Recursive, "/"));
            world.create_watch(outbox, &anyone(), &resume(spec(200 + id, Children, "/a"), id % 4, u32::MAX));
            world.create_watch(
                outbox,
                &anyone(),
                &StreamWatch { send_initial: true, ..spec(300 + id, Children, "/a") },
            );
        }
    }
    assert_eq!(world.watches.count(), 80);
    world.close(1);
    world.take();
    assert_eq!(world.watches.count(), 40);
    world.settle();
    world.txn(&[set("/a", "")]);
    assert!(world.take().iter().all(|(outbox, _)| *outbox == OutboxId(2)));
    world.close(2);
    assert_eq!(world.watches.count(), 0);
    assert_eq!(world.tree.view_count(), 0);
    assert_eq!(world.watches.live.registry().group_count(), 0);
    world.txn(&[delete("/a/b/c")]);
    world.settle();
    world.tick(1_000_000);
    assert_eq!(world.take_lines(), [""; 0]);
}

#[test]
fn lagging_watch_is_removed_without_a_delivery() {
    let mut world = world();
    world.create_watch(1, &anyone(), &spec(1, Node, "/a"));
    world.create_watch(1, &anyone(), &spec(2, Node, "/a"));
    world.take();
    world.watches.on_lagged(OutboxId(1), WatchId(1));
    world.watches.on_lagged(OutboxId(1), WatchId(9));
    world.watches.on_lagged(OutboxId(9), WatchId(1));
    world.txn(&[set("/a", "")]);
    assert_eq!(world.take_lines(), ["1: w2 events@6 =/a"]);
}

#[test]
fn watches_with_the_same_events_share_them() {
    let mut world = world();
    for outbox in [3, 1, 2] {
        for id in 0..4 {
            world.create_watch(outbox, &anyone(), &spec(id, Node, "/a"));
        }
        // A different path and scope, but the same event for a change of /a.
        world.create_watch(outbox, &anyone(), &spec(4, Recursive, "/"));
        world.create_watch(outbox, &anyone(), &StreamWatch { with_data: true, ..spec(5, Node, "/a") });
    }
    world.take();
    world.txn(&[set("/a", "x")]);
    let deliveries = world.take();
    let text: Vec<String> =
        deliveries.iter().map(|(outbox, one)| alloc::format!("{}: {}", outbox.0, super::world::text(one))).collect();
    assert_eq!(
        text,
        [
            "1: w0,1,2,3,4 events@6 =/a",
            "1: w5 events@6 =/a=x",
            "2: w0,1,2,3,4 events@6 =/a",
            "2: w5 events@6 =/a=x",
            "3: w0,1,2,3,4 events@6 =/a",
            "3: w5 events@6 =/a=x",
        ]
    );
    let shared: Vec<_> = deliveries
        .iter()
        .map(|(_, delivery)| match delivery {
            crate::Delivery::Watch { item: WatchItem::Events(events), .. } => events,
            other => panic!("{other:?}"),
        })
        .collect();
    assert!(shared.iter().step_by(2).all(|events| Arc::ptr_eq(events, shared[0])));
    assert!(shared.iter().skip(1).step_by(2).all(|events| Arc::ptr_eq(events, shared[1])));
}

#[test]
fn progress_is_sent_after_an_interval_without_events() {
    let mut world = world();
    world.create_watch(1, &anyone(), &StreamWatch { progress_ms: 100, ..spec(1, Node, "/a") });
    world.create_watch(2, &anyone(), &spec(1, Node, "/a"));
    world.create_watch(1, &user("x"), &resume(spec(2, Node, "/a"), 5, u32::MAX));
    world.take();
    let mut check = |ms, change: bool, expected: &[&str]| {
        world.tick(ms);
        if change {
            world.txn(&[set("/a", "")]);
        }
        assert_eq!(world.take_lines(), expected, "at {}", world.now.monotonic_ms);
    };
    check(99, false, &[]);
    check(1, false, &["1: w1 progress@5"]);
    check(60, true, &["1: w1,2 events@6 =/a", "2: w1 events@6 =/a"]);
    check(60, false, &[]);
    check(40, false, &["1: w1 progress@6"]);
    check(9_899, false, &["1: w1 progress@6"]);
    check(1, false, &["2: w1 progress@6", "1: w2 progress@6"]);
    world.operate(1, &anyone(), &WatchOp::Cancel(WatchId(1)));
    world.close(2);
    world.take();
    world.tick(50_000);
    assert_eq!(world.take_lines(), ["1: w2 progress@6"]);
}

#[test]
fn watch_gets_no_progress_while_it_catches_up() {
    let mut world = World::new(1 << 20, WatchConfig { slice_bytes: 1, ..WatchConfig::default() });
    (0..3).for_each(|id| {
        world.txn(&[create(&alloc::format!("/{id}"))]);
    });
    let watch = StreamWatch { progress_ms: 100, ..resume(spec(1, Recursive, "/"), 1, u32::MAX) };
    world.create_watch(1, &anyone(), &watch);
    assert!(!world.work(), "the watch continues once its client has read the first events");
    world.tick(1_000);
    assert_eq!(world.take_lines(), ["1: w1 created@1", "1: w1 events@2 +/1"]);
    world.settle();
    world.tick(1_000);
    // One marker because the watch has caught up, and one after the interval.
    assert_eq!(world.take_lines(), ["1: w1 events@3 +/2", "1: w1 progress@3", "1: w1 progress@3"]);
}

#[test]
fn small_initial_state_overtakes_large_ones_that_are_sent_or_wait_for_a_view() {
    for views_max in [1, 2] {
        let mut world = World::new(1 << 24, WatchConfig { views_max, slice_bytes: 2_000, ..WatchConfig::default() });
        world.txn(&[create("/lock"), create("/large")]);
        world.txn(&(0..500).map(|name| create(&alloc::format!("/large/{name}"))).collect::<Vec<_>>());
        for (outbox, id, at) in [(1, 1, "/large"), (2, 1, "/large"), (2, 2, "/large"), (2, 3, "/lock")] {
            world.create_watch(outbox, &anyone(), &StreamWatch { send_initial: true, ..spec(id, Recursive, at) });
        }
        while world.work() {}
        if views_max == 2 {
            world.ready(2);
            world.work();
        }
        world.txn(&[set("/lock", "1")]);
        let mut lines = world.take_lines();
        lines.retain(|line| !line.contains("w1 "));
        assert_eq!(lines, ["2: w3 created@2", "2: w3 events@2 +/lock", "2: w3 synced@2", "2: w3 events@3 =/lock"]);
        assert_eq!(world.watches.viewing.len(), views_max);
        world.settle();
        assert_eq!(world.take_lines().iter().filter(|line| line.contains("synced")).count(), 3);
    }
}
