//! The events of a watch depend on its caller, and on the ACL at the time of the change.

use alloc::format;

use quorate_types::{Acl, StreamWatch, WatchScope};

use super::super::*;
use super::world::{TestOp, World, anyone, create, create_with, delete, only, set, spec, user};

use WatchScope::{Children, Node, Recursive};

/// Creates the same watch for ann on outbox 1 and for an anonymous caller on outbox 2.
fn create_both(world: &mut World, watch: &StreamWatch) {
    world.create_watch(1, &user("ann"), watch);
    world.create_watch(2, &anyone(), watch);
}

#[test]
fn events_are_sent_only_to_callers_that_may_read() {
    let check = |scope, path: &str, expected: &[&str]| {
        let run = |resumed: bool| {
            let mut world = World::with_default_config();
            let mut watch = StreamWatch { with_data: true, with_previous_data: true, ..spec(1, scope, path) };
            if resumed {
                watch.start = Some(quorate_types::Resume { zxid: Zxid::ZERO, index: u32::MAX });
            } else {
                create_both(&mut world, &watch);
            }
            world.txn(&[create_with("/s", "x", &only("ann"))]);
            world.txn(&[create("/s/open"), create("/o"), create_with("/o/s", "y", &only("ann"))]);
            world.txn(&[set("/o/s", "z"), set("/s", "z")]);
            world.txn(&[TestOp::SetAcl("/s".into(), Acl::OPEN), set("/s", "a"), set("/o", "b")]);
            world.txn(&[delete("/o/s"), delete("/s/open")]);
            if resumed {
                create_both(&mut world, &watch);
            }
            world.settle();
            let mut lines = world.take_lines();
            lines.retain(|line| line.contains("events@"));
            lines.sort();
            lines
        };
        assert_eq!(run(false), expected, "{scope:?} {path}, live");
        assert_eq!(run(true), expected, "{scope:?} {path}, from the history");
    };
    check(
        Node,
        "/s",
        &["1: w1 events@1 +/s=x", "1: w1 events@3 =/s=z<x", "1: w1 events@4 =/s=a<z", "2: w1 events@4 =/s=a"],
    );
    check(Node, "/o/s", &["1: w1 events@2 +/o/s=y", "1: w1 events@3 =/o/s=z<y", "1: w1 events@5 -/o/s<z"]);
    // Children of /s need access to /s. Children of /o are visible, but their data may not be.
    check(
        Children,
        "/s",
        &["1: w1 events@1 +/s=x", "1: w1 events@2 +/s/open", "1: w1 events@5 -/s/open", "2: w1 events@5 -/s/open"],
    );
    check(
        Children,
        "/o",
        &["1: w1 events@2 +/o +/o/s=y", "1: w1 events@5 -/o/s<z", "2: w1 events@2 +/o +/o/s", "2: w1 events@5 -/o/s"],
    );
    check(
        Recursive,
        "/",
        &[
            "1: w1 events@1 +/s=x",
            "1: w1 events@2 +/s/open +/o +/o/s=y",
            "1: w1 events@3 =/o/s=z<y =/s=z<x",
            "1: w1 events@4 =/s=a<z =/o=b",
            "1: w1 events@5 -/o/s<z -/s/open",
            "2: w1 events@2 +/s/open +/o",
            "2: w1 events@4 =/s=a =/o=b",
            "2: w1 events@5 -/s/open",
        ],
    );
}

#[test]
fn initial_state_contains_only_readable_znodes() {
    let check = |scope, path: &str, expected: &[&str]| {
        let mut world = World::with_default_config();
        world.txn(&[
            create_with("/o", "1", &Acl::OPEN),
            create_with("/o/s", "2", &only("ann")),
            create_with("/o/s/o", "3", &Acl::OPEN),
            create_with("/o/t", "4", &Acl::OPEN),
        ]);
        create_both(&mut world, &StreamWatch { send_initial: true, with_data: true, ..spec(1, scope, path) });
        world.settle();
        let begun = |outbox| format!("{outbox}: w1 created@1");
        let synced = |outbox| format!("{outbox}: w1 synced@1");
        let mut lines = world.take_lines();
        for outbox in [1, 2] {
            assert!(lines.contains(&begun(outbox)) && lines.contains(&synced(outbox)), "{lines:?}");
        }
        lines.retain(|line| line.contains("events@"));
        assert_eq!(lines, expected, "{scope:?} {path}");
    };
    check(Node, "/o/s", &["1: w1 events@1 +/o/s=2"]);
    check(Node, "/o/t", &["1: w1 events@1 +/o/t=4", "2: w1 events@1 +/o/t=4"]);
    check(Children, "/o/s", &["1: w1 events@1 +/o/s=2 +/o/s/o=3"]);
    check(Children, "/o", &["1: w1 events@1 +/o=1 +/o/s=2 +/o/t=4", "2: w1 events@1 +/o=1 +/o/s +/o/t=4"]);
    // Each znode's own ACL decides: a znode below a secret one may be open.
    check(
        Recursive,
        "/o",
        &["1: w1 events@1 +/o=1 +/o/s=2 +/o/s/o=3 +/o/t=4", "2: w1 events@1 +/o=1 +/o/s/o=3 +/o/t=4"],
    );
}
