//! Random tests that compare ZooKeeper watches with a simple model. The model has all watches in one list, and compares
//! every change with each of them.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use proptest::prelude::*;

use super::super::tests::world::{World, create, create_with, delete, only, path, set, user};
use super::*;

const PATHS: [&str; 6] = ["/a", "/a/b", "/a/b/c", "/a/b/d", "/ab", "/ab/c"];

#[derive(Clone, Copy, Debug, PartialEq)]
enum Mode {
    Standard,
    Persistent,
    Recursive,
}

/// A row of one of ZooKeeper's two tables. Recursive watches are in the table of data watches.
#[derive(Clone, Debug, PartialEq)]
struct Row {
    outbox: u64,
    is_data: bool,
    mode: Mode,
    path: &'static str,
}

/// A random action. `at` is the index of a path in [`PATHS`].
#[derive(Clone, Debug)]
enum Action {
    /// `kind` selects one of the changes that are possible: see [`change`].
    Change {
        kind: u8,
        at: usize,
        is_secret: bool,
    },
    /// `kind`: 0 data, 1 existence, 2 children, 3 persistent, 4 recursive.
    AddWatch {
        outbox: u64,
        kind: u8,
        at: usize,
    },
    /// `class` is the index of a [`WatchClass`].
    Remove {
        outbox: u64,
        class: u8,
        at: usize,
        check_only: bool,
    },
    Close {
        outbox: u64,
    },
}

fn actions() -> impl Strategy<Value = Vec<Action>> {
    let outbox = 0..3u64;
    let at = 0..PATHS.len();
    let action = prop_oneof![
        6 => (0..8u8, at.clone(), any::<bool>())
            .prop_map(|(kind, at, is_secret)| Action::Change { kind, at, is_secret }),
        6 => (outbox.clone(), 0..5u8, at.clone()).prop_map(|(outbox, kind, at)| Action::AddWatch { outbox, kind, at }),
        2 => (outbox.clone(), 0..5u8, at, any::<bool>())
            .prop_map(|(outbox, class, at, check_only)| Action::Remove { outbox, class, at, check_only }),
        1 => outbox.prop_map(|outbox| Action::Close { outbox }),
    ];
    prop::collection::vec(action, 1..120)
}

/// Outbox 2 belongs to ann, the only user who may read secret znodes.
fn caller(outbox: u64) -> Arc<Caller> {
    if outbox == 2 { user("ann") } else { user("bob") }
}

/// Models a call of `triggerWatch`: returns the triggered outboxes, and removes one-shot rows at the path.
fn trigger(rows: &mut Vec<Row>, is_data: bool, at: &str) -> BTreeSet<u64> {
    let is_triggered = |row: &Row| {
        let is_below = row.mode == Mode::Recursive && path::is_at_or_below(at, row.path);
        row.is_data == is_data && (row.path == at || is_below)
    };
    let triggered = rows.iter().filter(|row| is_triggered(row)).map(|row| row.outbox).collect();
    rows.retain(|row| row.is_data != is_data || row.path != at || row.mode != Mode::Standard);
    triggered
}

/// The expected events of a change.
fn expect(rows: &mut Vec<Row>, change: &Change) -> Vec<String> {
    let mut expected = Vec::new();
    let mut notify = |outboxes: &BTreeSet<u64>, what: &str, at: &str, acl: &Acl| {
        let may_read = |outbox: &&u64| acl.is_open() || **outbox == 2;
        let line = |outbox: &u64| format!("{outbox}: {what} {at}@{}", change.zxid.counter());
        expected.extend(outboxes.iter().filter(may_read).map(line));
    };
    let what = match change.kind {
        ChangeKind::Created => "created",
        ChangeKind::Deleted => "deleted",
        ChangeKind::DataChanged => "changed",
    };
    let first = trigger(rows, true, &change.path);
    notify(&first, what, &change.path, &change.acl);
    if change.kind == ChangeKind::Deleted {
        let second = &trigger(rows, false, &change.path) - &first;
        notify(&second, what, &change.path, &change.acl);
    }
    if change.kind != ChangeKind::DataChanged {
        let parent = path::parent(&change.path).unwrap();
        notify(&trigger(rows, false, parent), "children", parent, &change.parent_acl);
    }
    expected
}

/// Adds a watch to the world, and also to the model if ZooKeeper would register the watch.
fn add_watch(world: &mut World, rows: &mut Vec<Row>, outbox: u64, kind: u8, at: &'static str) {
    let exists = world.tree.stat(at).is_some();
    let may_read = world.tree.acl(at).is_none_or(|acl| acl.is_open() || outbox == 2);
    let after = String::new();
    let children_of = path(at);
    let (op, registered): (ReadOp, &[(bool, Mode)]) = match kind {
        0 if exists && may_read => (ReadOp::Get { path: path(at) }, &[(true, Mode::Standard)]),
        0 => (ReadOp::Get { path: path(at) }, &[]),
        1 if may_read => (ReadOp::Exists { path: path(at) }, &[(true, Mode::Standard)]),
        1 => (ReadOp::Exists { path: path(at) }, &[]),
        2 => (
            ReadOp::Children { path: children_of, after, limit: 0, with_stat: false, with_data: false },
            if exists && may_read { &[(false, Mode::Standard)] } else { &[] },
        ),
        _ => {
            let recursive = kind == 4;
            let op = WatchOp::AddPersistent { path: path(at), recursive };
            assert_eq!(world.operate(outbox, &caller(outbox), &op), Some(Ok(Reply::WatchDone)));
            let modes: &[(bool, Mode)] = if recursive {
                &[(true, Mode::Recursive)]
            } else {
                &[(true, Mode::Persistent), (false, Mode::Persistent)]
            };
            return register(rows, outbox, modes, at);
        }
    };
    world.read(outbox, &caller(outbox), &op).unwrap();
    register(rows, outbox, registered, at);
}

fn register(rows: &mut Vec<Row>, outbox: u64, modes: &[(bool, Mode)], path: &'static str) {
    for (is_data, mode) in modes {
        let row = Row { outbox, is_data: *is_data, mode: *mode, path };
        if !rows.contains(&row) {
            rows.push(row);
        }
    }
}

fn is_of_class(row: &Row, class: WatchClass) -> bool {
    match class {
        WatchClass::Children => !row.is_data && row.mode == Mode::Standard,
        WatchClass::Data => row.is_data && row.mode == Mode::Standard,
        WatchClass::Any => true,
        WatchClass::Persistent => row.mode == Mode::Persistent,
        WatchClass::PersistentRecursive => row.mode == Mode::Recursive,
    }
}

/// Creates, changes or deletes the znode `at`, or executes a txn with several changes of `/z`.
fn change(world: &mut World, kind: u8, at: &str, is_secret: bool) {
    let exists = |at: &str| world.tree.stat(at).is_some();
    let has_children = world.tree.stat(at).is_some_and(|stat| stat.num_children > 0);
    let acl = if is_secret { only("ann") } else { Acl::OPEN };
    match kind {
        0..4 if !exists(at) && exists(path::parent(at).unwrap()) => world.txn(&[create_with(at, "", &acl)]),
        0..6 if exists(at) => world.txn(&[set(at, "x")]),
        _ if exists(at) && !has_children => world.txn(&[delete(at)]),
        _ => world.txn(&[create("/z"), set("/z", ""), delete("/z")]),
    };
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 300, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn events_match_the_model_of_zookeeper(actions in actions()) {
        let mut world = World::with_default_config();
        let mut rows = Vec::new();
        for action in actions {
            let before = world.log.len();
            let mut expected = Vec::new();
            match action {
                Action::Change { kind, at, is_secret } => {
                    change(&mut world, kind, PATHS[at], is_secret);
                    expected.extend(world.log[before..].iter().flat_map(|change| expect(&mut rows, change)));
                }
                Action::AddWatch { outbox, kind, at } => add_watch(&mut world, &mut rows, outbox, kind, PATHS[at]),
                Action::Remove { outbox, class, at, check_only } => {
                    use WatchClass::{Any, Children, Data, Persistent, PersistentRecursive};
                    let class = [Children, Data, Any, Persistent, PersistentRecursive][usize::from(class)];
                    let op = WatchOp::RemoveWatches { path: path(PATHS[at]), class, check_only };
                    let is_at = |row: &Row| row.outbox == outbox && row.path == PATHS[at];
                    let matches_op = |row: &Row| is_at(row) && is_of_class(row, class);
                    let found = rows.iter().any(matches_op);
                    if !check_only {
                        rows.retain(|row| !matches_op(row));
                    }
                    let response = world.operate(outbox, &caller(outbox), &op).unwrap();
                    prop_assert_eq!(response.is_ok(), found);
                }
                Action::Close { outbox } => {
                    world.close(outbox);
                    rows.retain(|row| row.outbox != outbox);
                }
            }
            prop_assert_eq!(world.take_lines(), expected);
            prop_assert_eq!(world.watches.count(), rows.len());
        }
        for outbox in 0..3 { world.close(outbox); }
        prop_assert_eq!(world.watches.count(), 0);
    }
}
