//! A watch that asks for it ends when its caller gains or loses access, and no other watch does.

use alloc::format;

use quorate_types::WatchScope::{self, Children, Node, Recursive};
use quorate_types::{Acl, Resume, StreamWatch, WatchAccess};

use super::super::*;
use super::world::{TestOp, World, anyone, create, create_with, delete, only, set, spec, user};

fn reporting(scope: WatchScope, path: &str, after: Option<Zxid>) -> StreamWatch {
    let start = after.map(|zxid| Resume { zxid, index: u32::MAX });
    StreamWatch { access: Some(WatchAccess::default()), start, ..spec(1, scope, path) }
}

fn hide(path: &str) -> TestOp {
    TestOp::SetAcl(path.into(), only("ann"))
}

fn open(path: &str) -> TestOp {
    TestOp::SetAcl(path.into(), Acl::OPEN)
}

/// The outbox and the reason of each watch that has ended.
fn ends(world: &mut World) -> String {
    world.settle();
    let end = |line: &String| Some(format!("{} {}", &line[..1], line.split_once("canceled ")?.1.split(' ').next()?));
    world.take_lines().iter().filter_map(end).collect()
}

#[test]
fn only_affected_watches_end_in_each_phase() {
    let cases: [(_, _, &[TestOp], _); 10] = [
        (Node, "/a", &[hide("/a")], "1 NO_AUTH"),
        (Node, "/a", &[hide("/a/b")], ""),
        (Node, "/a", &[hide("/a"), set("/a", "unseen"), open("/a")], "1 COMPACTED"),
        (Node, "/a/secret", &[open("/a/secret")], "1 COMPACTED"),
        (Children, "/a", &[hide("/a")], "1 NO_AUTH"),
        (Children, "/a", &[hide("/a/b")], ""),
        (Recursive, "/a", &[hide("/a/b"), hide("/a")], "1 NO_AUTH"),
        (Recursive, "/a", &[hide("/a/b")], "1 COMPACTED"),
        (Recursive, "/", &[open("/a/secret")], "1 COMPACTED"),
        (Recursive, "/a", &[hide("/ab"), hide("/")], ""),
    ];
    for (scope, path, change, expected) in cases {
        for phase in ["live", "catching up", "resumed", "initial"] {
            let mut world = World::new(1 << 20, WatchConfig { slice_items: 1, ..WatchConfig::default() });
            let start = world.txn(&[create("/a"), create("/a/b"), create_with("/a/secret", "", &only("ann"))]);
            world.txn(&[create("/ab")]);
            if phase == "resumed" {
                world.txn(change);
            }
            let after = matches!(phase, "catching up" | "resumed").then_some(start);
            let watch = StreamWatch { send_initial: phase == "initial", ..reporting(scope, path, after) };
            world.create_watch(1, &anyone(), &watch);
            world.create_watch(2, &user("ann"), &watch);
            world.create_watch(3, &anyone(), &StreamWatch { access: None, ..watch });
            if phase == "initial" {
                world.work();
            }
            if phase != "resumed" {
                world.txn(change);
            }
            assert_eq!(ends(&mut world), expected, "{scope:?} {path}, {phase}: {change:?}");
        }
    }
}

#[test]
fn missing_and_forbidden_are_two_answers() {
    let mut world = World::with_default_config();
    let watch = reporting(Node, "/a", None);
    world.create_watch(1, &anyone(), &watch);
    world.txn(&[create_with("/a", "", &only("ann"))]);
    assert_eq!(ends(&mut world), "1 NO_AUTH");
    world.create_watch(1, &anyone(), &watch);
    assert_eq!(world.take_lines(), ["1: w1 denied@1"]);
    let access = Some(WatchAccess { is_required: true, ..WatchAccess::default() });
    world.create_watch(2, &anyone(), &StreamWatch { access, ..watch });
    assert_eq!(ends(&mut world), "2 NO_AUTH");
    world.txn(&[delete("/a")]);
    assert_eq!(ends(&mut world), "1 COMPACTED");
}

#[test]
fn another_caller_cannot_resume() {
    let mut world = World::with_default_config();
    let access = Some(WatchAccess {
        is_required: false,
        was_denied: false,
        caller_id: Some(quorate_tree::acl::rights_hash(&user("ann"))),
    });
    let watch = StreamWatch { access, ..reporting(Recursive, "/", Some(world.txn(&[create("/a")]))) };
    world.create_watch(1, &user("ann"), &watch);
    world.create_watch(2, &user("bob"), &watch);
    assert_eq!(ends(&mut world), "2 COMPACTED");
}

#[test]
fn flood_of_changes_hides_none_and_spares_other_subtrees() {
    let mut world = World::with_default_config();
    let start = world.txn(&["/a", "/a/early", "/a/flood", "/a/calm"].map(create));
    world.txn(&[hide("/a/early"), open("/a/early")]);
    for path in (0..5_000).map(|number| format!("/a/flood/{number}")) {
        world.txn(&[create(&path), hide(&path), open(&path)]);
    }
    assert!(world.watches.history.acl_changes_after(start).len() <= 512);
    for (path, expected) in [("/a/early", "1 COMPACTED"), ("/a/flood/7", "1 COMPACTED"), ("/a/calm", "")] {
        world.create_watch(1, &anyone(), &reporting(Node, path, Some(start)));
        assert_eq!(ends(&mut world), expected, "{path}");
    }
}
