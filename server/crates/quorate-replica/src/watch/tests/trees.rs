//! Initial states of watches, and streamed trees: the state of a subtree at one zxid.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use quorate_types::{Acl, StreamTree, StreamWatch, WatchScope};

use super::super::*;
use super::world::{World, anyone, create, create_with, only, path, set, spec, user};

use WatchScope::{Children, Node, Recursive};

/// A configuration with slices of two znodes.
fn small_slices() -> WatchConfig {
    WatchConfig { slice_items: 2, ..WatchConfig::default() }
}

/// A world with /t and its children /t/0 to /t/{count-1}, created by one txn.
fn world(count: u32, config: WatchConfig) -> World {
    let mut world = World::new(1 << 20, config);
    let mut changes = alloc::vec![create("/t")];
    changes.extend((0..count).map(|child| create_with(&format!("/t/{child}"), "a", &Acl::OPEN)));
    world.txn(&changes);
    world
}

/// A request for a watch that begins with the current state.
fn initial(id: u64, scope: WatchScope, path: &str) -> StreamWatch {
    StreamWatch { send_initial: true, with_data: true, ..spec(id, scope, path) }
}

/// Streams the znode `at` and all its descendants.
fn stream(world: &mut World, outbox: u64, tag: u64, caller: &Arc<Caller>, at: &str) -> Result<(), Error> {
    stream_to(world, outbox, tag, caller, (at, u32::MAX))
}

fn stream_to(
    world: &mut World,
    outbox: u64,
    tag: u64,
    caller: &Arc<Caller>,
    (at, depth_max): (&str, u32),
) -> Result<(), Error> {
    let request = StreamTree { path: path(at), with_data: true, depth_max, search: None, at: None };
    world.watches.stream_tree(&mut world.tree, OutboxId(outbox), Tag(tag), caller, &request)
}

#[test]
fn initial_state_precedes_later_changes() {
    let check = |scope, path: &str, expected: &[&str]| {
        let mut world = world(2, WatchConfig::default());
        world.txn(&[create("/t/0/x")]);
        world.create_watch(1, &anyone(), &initial(7, scope, path));
        world.settle();
        world.txn(&[set("/t/0", "b"), create("/t/2"), create("/u")]);
        assert_eq!(world.take_lines(), expected, "{scope:?} {path}");
        assert_eq!(world.tree.view_count(), 0);
    };
    check(Node, "/t/0", &["1: w7 created@2", "1: w7 events@2 +/t/0=a", "1: w7 synced@2", "1: w7 events@3 =/t/0=b"]);
    check(Node, "/u", &["1: w7 created@2", "1: w7 synced@2", "1: w7 events@3 +/u"]);
    check(
        Children,
        "/t",
        &["1: w7 created@2", "1: w7 events@2 +/t +/t/0=a +/t/1=a", "1: w7 synced@2", "1: w7 events@3 +/t/2"],
    );
    check(
        Recursive,
        "/t",
        &[
            "1: w7 created@2",
            "1: w7 events@2 +/t +/t/0=a +/t/0/x +/t/1=a",
            "1: w7 synced@2",
            "1: w7 events@3 =/t/0=b +/t/2",
        ],
    );
}

#[test]
fn large_initial_state_is_exact_at_one_zxid_during_writes() {
    let mut world = world(5, small_slices());
    world.create_watch(1, &anyone(), &initial(7, Recursive, "/t"));
    assert!(world.work());
    world.txn(&[set("/t/0", "b"), set("/t/4", "b")]);
    assert!(world.work());
    world.txn(&[super::world::delete("/t/3"), create("/t/30")]);
    world.settle();
    world.txn(&[set("/t/1", "c")]);
    assert_eq!(
        world.take_lines(),
        [
            "1: w7 created@1",
            "1: w7 events@1 +/t +/t/0=a",
            "1: w7 events@1 +/t/1=a +/t/2=a",
            "1: w7 events@1 +/t/3=a +/t/4=a",
            "1: w7 synced@1",
            "1: w7 events@2 =/t/0=b =/t/4=b",
            "1: w7 events@3 -/t/3 +/t/30",
            "1: w7 progress@3",
            "1: w7 events@4 =/t/1=c",
        ]
    );
    assert_eq!(world.tree.view_count(), 0);
}

#[test]
fn initial_state_visits_only_matching_znodes() {
    // No view can stay open between slices, so only a state that fits in one slice is sent.
    let config = WatchConfig { slice_items: 8, views_max: 0, ..WatchConfig::default() };
    let mut world = world(5, config);
    let grandchildren = (0..500).map(|at| create(&format!("/t/{}/{at:03}", at % 5)));
    world.txn(&grandchildren.collect::<Vec<_>>());
    let secret = create_with("/s", "", &only("ann"));
    world.txn(&[secret, create_with("/t/x", "", &only("ann"))]);
    world.txn(&(0..500).map(|at| create(&format!("/s/{at:03}"))).collect::<Vec<_>>());
    world.txn(&(0..500).map(|at| create(&format!("/t/x/{at:03}"))).collect::<Vec<_>>());
    let mut check = |scope, path: &str, expected: &[&str]| {
        world.create_watch(1, &anyone(), &initial(7, scope, path));
        while world.work() {}
        assert_eq!(world.take_lines(), expected, "{scope:?} {path}");
        world.close(1);
    };
    let children = "1: w7 events@5 +/t +/t/0=a +/t/1=a +/t/2=a +/t/3=a +/t/4=a +/t/x";
    check(Children, "/t", &["1: w7 created@5", children, "1: w7 synced@5"]);
    check(Children, "/s", &["1: w7 created@5", "1: w7 synced@5"]);
    check(Node, "/t", &["1: w7 created@5", "1: w7 events@5 +/t", "1: w7 synced@5"]);
    // Znodes below a secret one may be open, so a recursive watch has to visit them all: too many for one slice.
    check(Recursive, "/s", &[]);
}

#[test]
fn watch_resumes_after_an_event_of_its_initial_state() {
    let mut world = world(1, small_slices());
    world.create_watch(1, &anyone(), &initial(7, Recursive, "/t"));
    world.settle();
    let last = world.take().into_iter().filter_map(|(_, delivery)| match delivery {
        crate::Delivery::Watch { item: crate::WatchItem::Events(events), .. } => events.last().cloned(),
        _ => None,
    });
    let last = last.last().unwrap();
    let start = Some(quorate_types::Resume { zxid: last.zxid, index: last.index });
    world.create_watch(1, &anyone(), &StreamWatch { start, ..spec(8, Recursive, "/t") });
    world.txn(&[set("/t", "b")]);
    assert_eq!(world.take_lines(), ["1: w8 created@1", "1: w7 events@2 =/t=b", "1: w8 events@2 =/t"]);
}

#[test]
fn streams_wait_until_the_outbox_is_read() {
    let mut world = world(3, WatchConfig { slice_bytes: 1, ..WatchConfig::default() });
    world.create_watch(1, &anyone(), &initial(7, Recursive, "/t"));
    world.create_watch(2, &anyone(), &spec(8, Recursive, "/t"));
    let mut check = |expected: &[&str]| {
        while world.work() {}
        assert_eq!(world.take_lines(), expected);
        world.ready(1);
    };
    check(&["2: w8 created@1", "1: w7 created@1", "1: w7 events@1 +/t"]);
    check(&["1: w7 events@1 +/t/0=a"]);
    check(&["1: w7 events@1 +/t/1=a"]);
    check(&["1: w7 events@1 +/t/2=a"]);
    check(&["1: w7 synced@1"]);
    check(&[]);
}

#[test]
fn znodes_below_the_maximum_depth_are_not_visited() {
    // A slice of eight znodes is enough if no others are visited. Then all are sent together.
    let config = WatchConfig { slice_items: 8, ..WatchConfig::default() };
    let mut world = world(2, config);
    world.txn(&(0..500).map(|at| create(&format!("/t/0/{at:03}"))).collect::<Vec<_>>());
    world.txn(&[create("/t/1/x"), create("/t/1/x/y")]);
    let mut check = |at: &str, depth_max, expected: &str| {
        stream_to(&mut world, 1, 5, &anyone(), (at, depth_max)).unwrap();
        while world.work() {}
        assert_eq!(
            world.take_lines(),
            [format!("1: t5@3 {expected}"), String::from("1: t5@3 end")],
            "{at} {depth_max}"
        );
    };
    check("/t", 0, "/t");
    check("/t", 1, "/t /t/0=a /t/1=a");
    check("/t/1", 1, "/t/1=a /t/1/x");
    check("/t/1", 2, "/t/1=a /t/1/x /t/1/x/y");
    check("/t/1", u32::MAX, "/t/1=a /t/1/x /t/1/x/y");
}

#[test]
fn streamed_tree_is_exact_at_one_zxid_and_omits_unreadable_znodes() {
    let mut world = world(2, small_slices());
    world.txn(&[create_with("/t/s", "s", &only("ann")), create("/t/s/o"), create("/t/t")]);
    stream(&mut world, 1, 5, &user("ann"), "/t").unwrap();
    stream(&mut world, 2, 6, &anyone(), "/t").unwrap();
    stream(&mut world, 2, 7, &anyone(), "/t/0").unwrap();
    assert!(world.work());
    world.txn(&[super::world::delete("/t/t")]);
    world.settle();
    let lines = world.take_lines();
    let of = |tag: &str| lines.iter().filter(|line| line.contains(tag)).cloned().collect::<Vec<String>>();
    assert_eq!(of(" t5"), ["1: t5@2 /t /t/0=a", "1: t5@2 /t/1=a /t/s=s", "1: t5@2 /t/s/o /t/t", "1: t5@2 end"]);
    assert_eq!(of(" t6"), ["2: t6@3 /t /t/0=a", "2: t6@3 /t/1=a", "2: t6@3 end"]);
    assert_eq!(of(" t7"), ["2: t7@3 /t/0=a", "2: t7@3 end"]);
    assert_eq!(world.tree.view_count(), 0);
}

#[test]
fn stream_that_cannot_begin_returns_the_reason() {
    let mut world = world(1, WatchConfig { views_max: 2, ..WatchConfig::default() });
    world.txn(&[create_with("/s", "s", &only("ann"))]);
    assert_eq!(stream(&mut world, 1, 1, &anyone(), "/nowhere").unwrap_err().code(), Code::NoNode);
    stream(&mut world, 1, 2, &anyone(), "/s").unwrap();
    stream(&mut world, 1, 3, &anyone(), "/t/0").unwrap();
    assert_eq!(stream(&mut world, 1, 4, &anyone(), "/t").unwrap_err().code(), Code::Throttled);
    world.txn(&[super::world::delete("/t/0")]);
    world.settle();
    assert_eq!(world.take_lines(), ["1: t2 NO_AUTH", "1: t3 NO_NODE"]);
}

#[test]
fn acls_in_a_streamed_tree_are_masked_without_admin_permission() {
    let mut world = World::with_default_config();
    let mut entries = only("ann").entries();
    entries.push(quorate_types::AclEntry {
        perms: quorate_types::Perms::READ,
        scheme: "world".into(),
        id: "anyone".into(),
    });
    world.txn(&[create_with("/s", "", &Acl::new(entries.clone()))]);
    stream(&mut world, 1, 1, &user("ann"), "/s").unwrap();
    stream(&mut world, 2, 1, &anyone(), "/s").unwrap();
    world.settle();
    let acls: Vec<_> = world
        .take()
        .into_iter()
        .filter_map(|(_, delivery)| match delivery {
            crate::Delivery::Tree { nodes, .. } => Some(nodes[0].acl.entries()),
            _ => None,
        })
        .collect();
    assert_eq!(acls, [entries.clone(), quorate_tree::acl::masked_entries(&Acl::new(entries.clone()), &anyone())]);
    assert_ne!(acls[1], entries);
}

#[test]
fn streams_that_pin_too_much_are_aborted() {
    let config = WatchConfig { slice_bytes: 200, pinned_bytes_max: 20_000, ..WatchConfig::default() };
    let mut world = World::new(1 << 20, config);
    let large = "x".repeat(10_000);
    world.txn(&[create("/t"), create("/t/0")]);
    (1..5).for_each(|child| {
        world.txn(&[create_with(&format!("/t/{child}"), &large, &Acl::OPEN)]);
    });
    world.create_watch(1, &anyone(), &initial(7, Recursive, "/t"));
    stream(&mut world, 2, 5, &anyone(), "/t").unwrap();
    while world.work() {}
    world.take();
    assert_eq!(world.tree.view_count(), 2);
    for data in ["", &large, "", &large, ""] {
        world.txn(&[set("/t/4", data)]);
    }
    assert!(!world.work());
    assert_eq!(world.take_lines(), [""; 0], "only the versions in the views are pinned, not later ones");
    world.txn(&[set("/t/2", ""), set("/t/3", "")]);
    world.settle();
    assert_eq!(world.take_lines(), ["1: w7 canceled LAGGED resume@none", "2: t5 LAGGED"]);
    assert_eq!((world.tree.view_count(), world.watches.count()), (0, 0));
}

#[test]
fn initial_state_older_than_the_history_ends_and_its_watch_lags_only_if_it_has_missed_a_change() {
    for (changed, last) in [("/u", "1: w7 events@23 =/t/0=b"), ("/t/8", "1: w7 canceled LAGGED resume@2")] {
        let mut world = world(9, WatchConfig { slice_bytes: 200, ..WatchConfig::default() });
        let zxid = world.txn(&[create("/u")]);
        world.watches.history = ChangeHistory::new(zxid, 2_000);
        world.create_watch(1, &anyone(), &initial(7, Recursive, "/t"));
        while world.work() {}
        (0..20).for_each(|_| _ = world.txn(&[set(changed, "x")]));
        assert!(world.watches.history.start() > zxid);
        world.settle();
        world.txn(&[set("/t/0", "b")]);
        let lines = world.take_lines();
        assert_eq!(lines[lines.len() - 2..], ["1: w7 synced@2", last]);
        assert_eq!(world.tree.view_count(), 0);
    }
}

#[test]
fn only_large_states_wait_for_a_view() {
    let mut world =
        world(9, WatchConfig { slice_items: 4, slice_bytes: 1_000, views_max: 1, ..WatchConfig::default() });
    world.create_watch(1, &anyone(), &initial(1, Recursive, "/t"));
    while world.work() {}
    let expected =
        ["1: w1 created@1", "1: w1 events@1 +/t +/t/0=a +/t/1=a +/t/2=a", "1: w1 events@1 +/t/3=a +/t/4=a +/t/5=a"];
    assert_eq!(world.take_lines(), expected, "as much as fits in the budget of the outbox");
    world.create_watch(2, &anyone(), &initial(2, Recursive, "/t"));
    world.create_watch(3, &anyone(), &initial(3, Node, "/t/3"));
    world.create_watch(4, &anyone(), &initial(4, Recursive, "/t"));
    while world.work() {}
    assert_eq!(world.take_lines(), ["3: w3 created@1", "3: w3 events@1 +/t/3=a", "3: w3 synced@1"]);
    assert_eq!(world.tree.view_count(), 1);
    world.close(2);
    world.watches.on_lagged(OutboxId(1), WatchId(1));
    while world.work() {}
    assert_eq!(world.take_lines().first().map(String::as_str), Some("4: w4 created@1"));
    assert_eq!(world.tree.view_count(), 1);
    world.settle();
    assert_eq!(world.take_lines().last().map(String::as_str), Some("4: w4 synced@1"));
    assert_eq!(world.tree.view_count(), 0);
}

#[test]
fn state_is_not_read_again_while_it_waits_for_a_view() {
    let mut world =
        world(9, WatchConfig { slice_items: 4, slice_bytes: 1_000, views_max: 1, ..WatchConfig::default() });
    for outbox in [1, 2] {
        world.create_watch(outbox, &anyone(), &initial(1, Recursive, "/t"));
        while world.work() {}
    }
    for other in 3..6 {
        assert_eq!(world.watches.waiting_for_view, [OutboxId(2)]);
        // The client has read other deliveries.
        world.ready(2);
        // One slice is enough for this watch, unless the waiting state uses the slice up.
        world.create_watch(other, &anyone(), &initial(1, Node, "/t/3"));
        assert!(!world.work());
    }
    world.take();
    world.close(1);
    world.settle();
    assert_eq!(world.take_lines().last().map(String::as_str), Some("2: w1 synced@1"));
}

#[test]
fn free_view_wakes_only_the_first_waiting_outbox() {
    let mut world =
        world(9, WatchConfig { slice_items: 4, slice_bytes: 1_000, views_max: 1, ..WatchConfig::default() });
    for outbox in 1..=4 {
        world.create_watch(outbox, &anyone(), &initial(1, Recursive, "/t"));
        while world.work() {}
    }
    assert_eq!(world.watches.waiting_for_view, [2, 3, 4].map(OutboxId));
    while world.watches.viewing.contains(&OutboxId(1)) {
        world.ready(1);
        while world.work() {}
    }
    assert!(world.watches.viewing.contains(&OutboxId(2)));
    assert_eq!(world.watches.waiting_for_view, [3, 4].map(OutboxId));
}

#[test]
fn outbox_waits_for_a_view_only_once() {
    let mut world =
        world(9, WatchConfig { slice_items: 4, slice_bytes: 1_000, views_max: 1, ..WatchConfig::default() });
    for outbox in [1, 2] {
        world.create_watch(outbox, &anyone(), &initial(1, Recursive, "/t"));
        while world.work() {}
    }
    for id in 1..4 {
        world.operate(2, &anyone(), &WatchOp::Cancel(WatchId(id)));
        world.create_watch(2, &anyone(), &initial(id + 1, Recursive, "/t"));
        while world.work() {}
        assert_eq!(world.watches.waiting_for_view, [OutboxId(2)]);
    }
    world.take();
    world.close(1);
    world.settle();
    assert_eq!(world.take_lines().last().map(String::as_str), Some("2: w4 synced@1"));
}

#[test]
fn readers_that_stall_do_not_keep_others_waiting() {
    let mut world = world(100, WatchConfig { views_max: 2, slice_bytes: 1_000, ..WatchConfig::default() });
    (0..=8).for_each(|outbox| world.create_watch(outbox, &anyone(), &initial(7, Recursive, "/t")));
    for _ in 0..100 {
        world.tick(20);
        world.ready(8);
        while world.work() {}
    }
    assert!(world.take_lines().contains(&"8: w7 synced@1".into()));
    world.tick(60_000);
    world.settle();
    assert_eq!(world.take_lines().iter().filter(|line| line.contains("synced")).count(), 8);
}

#[test]
fn paused_reader_loses_its_view_only_to_a_waiting_one() {
    let config = WatchConfig { views_max: 1, slow_views_max: 2, slice_bytes: 1_000, ..WatchConfig::default() };
    let mut world = world(100, config);
    let run_for = |world: &mut World, ms: u64| {
        for _ in 0..ms / 500 {
            world.tick(500);
            while world.work() {}
        }
        world.take_lines().into_iter().filter(|line| line.contains("canceled")).collect::<Vec<_>>()
    };
    for outbox in 1..=3 {
        world.create_watch(outbox, &anyone(), &initial(7, Recursive, "/t"));
    }
    assert!(run_for(&mut world, 10 * config.read_timeout_ms).is_empty());

    world.create_watch(4, &anyone(), &initial(7, Recursive, "/t"));
    let canceled = run_for(&mut world, 1_500);
    assert!(matches!(&canceled[..], [line] if line.starts_with("1:")), "{canceled:?}");
    assert!(world.watches.viewing.contains(&OutboxId(4)));

    for outbox in 2..=4 {
        world.ready(outbox);
    }
    world.create_watch(5, &anyone(), &initial(7, Recursive, "/t"));
    assert!(run_for(&mut world, config.read_timeout_ms - 1_000).is_empty());
    assert_eq!(run_for(&mut world, 3_000).len(), 1);
}
