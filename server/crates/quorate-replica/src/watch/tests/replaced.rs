//! The whole state is replaced: streaming watches and streamed trees end, and ZooKeeper watches get events.

use alloc::format;

use quorate_types::{Acl, StreamTree, StreamWatch, WatchScope};

use super::super::*;
use super::world::{World, anyone, create, create_with, path, spec};

use WatchScope::Recursive;

/// A state with only /new, at a later zxid than `zxid`.
fn other_state(zxid: Zxid) -> Tree {
    let mut other = World::with_default_config();
    other.txn(&[create("/new")]);
    other.tree.advance(Zxid(zxid.0 + 5));
    other.tree
}

#[test]
fn replacing_the_state_ends_watches_and_streams() {
    let mut world = World::new(1 << 20, WatchConfig { slice_items: 2, slice_bytes: 1_000, ..WatchConfig::default() });
    let mut changes = alloc::vec![create("/t")];
    changes.extend((0..20).map(|child| create_with(&format!("/t/{child}"), &"a".repeat(99), &Acl::OPEN)));
    let zxid = world.txn(&changes);
    world.create_watch(1, &anyone(), &spec(1, Recursive, "/"));
    world.create_watch(1, &anyone(), &spec(2, Recursive, "/t"));
    let initial = |id| StreamWatch { send_initial: true, with_data: true, ..spec(id, Recursive, "/t") };
    world.create_watch(2, &anyone(), &initial(3));
    let streamed = (OutboxId(3), Tag(9));
    let wanted = StreamTree { path: path("/t"), with_data: true, depth_max: u32::MAX, search: None, at: None };
    world.watches.stream_tree(&mut world.tree, streamed.0, streamed.1, &anyone(), &wanted).unwrap();
    while world.work() {}
    world.take();
    assert!(world.tree.view_count() > 0);

    world.tree = other_state(zxid);
    let zxid = world.tree.applied();
    world.watches.on_state_replaced(&world.tree, zxid, &mut world.out);
    let at = zxid.counter();
    let ended = |outbox, watches| format!("{outbox}: w{watches} canceled COMPACTED resume@none oldest@{at}");
    assert_eq!(world.take_lines(), [ended(1, "1,2"), ended(2, "3"), "3: t9 UNAVAILABLE".into()]);
    assert_eq!((world.watches.count(), world.watches.history().start()), (0, zxid));
    assert!(!world.work());
    // The ids of the watches can be used again, and a watch can resume from the replacement.
    let resume = quorate_types::Resume { zxid, index: u32::MAX };
    world.create_watch(1, &anyone(), &StreamWatch { start: Some(resume), ..spec(1, Recursive, "/") });
    world.create_watch(2, &anyone(), &initial(3));
    world.settle();
    let expected = [format!("1: w1 created@{at}"), format!("2: w3 created@{at}"), format!("2: w3 synced@{at}")];
    assert_eq!(world.take_lines(), expected);
}

#[test]
fn replacing_the_state_triggers_zookeeper_watches() {
    let mut world = World::with_default_config();
    let zxid = world.txn(&[create("/gone"), create("/new")]);
    for at in ["/gone", "/new"] {
        world.read(1, &anyone(), &ReadOp::Get { path: path(at) }).unwrap();
        let persistent = WatchOp::AddPersistent { path: path(at), recursive: true };
        world.operate(2, &anyone(), &persistent).unwrap().unwrap();
    }
    let children = ReadOp::Children { path: path("/"), after: "".into(), limit: 0, with_stat: false, with_data: false };
    world.read(1, &anyone(), &children).unwrap();
    world.tree = other_state(zxid);
    let zxid = world.tree.applied();
    world.watches.on_state_replaced(&world.tree, zxid, &mut world.out);
    let at = zxid.counter();
    let with_zxid = |line: &str| format!("{line}@{at}");
    let expected = ["1: children /", "1: deleted /gone", "2: deleted /gone", "1: changed /new", "2: changed /new"];
    assert_eq!(world.take_lines(), expected.map(with_zxid));
    assert_eq!(world.watches.count(), 2, "persistent watches are kept");
    world.watches.on_state_replaced(&world.tree, zxid, &mut world.out);
    assert_eq!(
        world.take_lines(),
        ["2: deleted /gone", "2: changed /new"].map(with_zxid),
        "persistent watches are triggered again"
    );
}

#[test]
fn connection_gets_one_event_for_a_znode_that_the_new_state_does_not_contain() {
    let mut world = World::with_default_config();
    let zxid = world.txn(&[create("/gone")]);
    let persistent = WatchOp::AddPersistent { path: path("/gone"), recursive: false };
    world.operate(1, &anyone(), &persistent).unwrap().unwrap();
    world.tree = other_state(zxid);
    let zxid = world.tree.applied();
    world.watches.on_state_replaced(&world.tree, zxid, &mut world.out);
    assert_eq!(world.take_lines(), [format!("1: deleted /gone@{}", zxid.counter())]);
}
