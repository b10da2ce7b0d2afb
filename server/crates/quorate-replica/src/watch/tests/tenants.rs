//! Watches and streamed trees show the znodes of a tenant only to its callers and to super users. The number of a
//! tenant's watches is limited.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use quorate_types::{
    Acl, CreateMode, Precondition, PreviousWatches, Reply, Restore, RestoreTarget, Resume, StreamWatch, TenantChange,
    TenantLimits, TenantName, Update, WatchScope, WriteOp,
};

use super::super::*;
use super::world::{World, anyone, path, spec, text};
use crate::{Delivery, WatchItem};

use WatchScope::{Children, Node, Recursive};

fn tenant(name: &str) -> TenantName {
    TenantName::new(name).unwrap()
}

/// A caller in a tenant.
fn member(name: &str) -> Arc<Caller> {
    Arc::new(Caller { tenant: Some(tenant(name)), ..Caller::anonymous() })
}

fn super_user() -> Arc<Caller> {
    Arc::new(Caller::server())
}

fn create_tenant(name: &str, limits: TenantLimits) -> Update {
    Update::Tenant(TenantChange::Create { name: tenant(name), limits: limits.into(), adopt: false })
}

fn create(at: &str) -> WriteOp {
    let path = path(at);
    let acl = Acl::OPEN.entries();
    WriteOp::Create { path, data: None, acl, mode: CreateMode::Persistent, parents: false }
}

fn set(at: &str) -> WriteOp {
    WriteOp::SetData { path: path(at), data: None, precondition: Precondition::None, create: None }
}

fn persistent(at: &str) -> WatchOp {
    WatchOp::AddPersistent { path: path(at), recursive: false }
}

fn persistent_recursive(at: &str) -> WatchOp {
    WatchOp::AddPersistent { path: path(at), recursive: true }
}

/// A world with the tenants `a` and `b`, created by the first two txns.
fn world() -> World {
    let mut world = World::with_default_config();
    for name in ["a", "b"] {
        world.decide(create_tenant(name, TenantLimits::default()));
    }
    world
}

/// Applies txns 3 to 7.
fn change(world: &mut World) {
    world.decide(create("/o"));
    world.decide(create("/tenants/a/x"));
    world.decide(set("/tenants/a/x"));
    world.decide(create_tenant("c", TenantLimits::default()));
    world.decide(WriteOp::Delete { path: path("/tenants/a/x"), precondition: Precondition::None });
}

#[test]
fn events_are_sent_only_to_callers_in_the_tenant() {
    let watches = [
        (anyone(), Recursive, "/"),
        (anyone(), Recursive, "/tenants"),
        (anyone(), Children, "/tenants"),
        (member("a"), Recursive, "/tenants/a"),
        (member("a"), Node, "/tenants/a/x"),
        (member("a"), Children, "/tenants/a"),
        (member("b"), Recursive, "/tenants/b"),
        (super_user(), Recursive, "/tenants"),
    ];
    let run = |resumed: bool| {
        let mut world = world();
        let start = resumed.then_some(Resume { zxid: world.tree.applied(), index: u32::MAX });
        let watch = |world: &mut World| {
            for (outbox, (caller, scope, at)) in (1..).zip(&watches) {
                world.create_watch(outbox, caller, &StreamWatch { start, ..spec(1, *scope, at) });
            }
        };
        if !resumed {
            watch(&mut world);
        }
        change(&mut world);
        if resumed {
            watch(&mut world);
        }
        world.settle();
        let mut lines = world.take_lines();
        lines.retain(|line| line.contains("events@"));
        lines.sort();
        lines
    };
    let expected = [
        "1: w1 events@3 +/o",
        // The root of a new tenant is a child of /tenants.
        "3: w1 events@6 +/tenants/c",
        "4: w1 events@4 +/tenants/a/x",
        "4: w1 events@5 =/tenants/a/x",
        "4: w1 events@7 -/tenants/a/x",
        "5: w1 events@4 +/tenants/a/x",
        "5: w1 events@5 =/tenants/a/x",
        "5: w1 events@7 -/tenants/a/x",
        "6: w1 events@4 +/tenants/a/x",
        "6: w1 events@7 -/tenants/a/x",
        "8: w1 events@4 +/tenants/a/x",
        "8: w1 events@5 =/tenants/a/x",
        "8: w1 events@6 +/tenants/c",
        "8: w1 events@7 -/tenants/a/x",
    ];
    assert_eq!(run(false), expected, "live");
    assert_eq!(run(true), expected, "from the history");
}

#[test]
fn zookeeper_events_are_sent_only_to_callers_in_the_tenant() {
    let mut world = world();
    for (outbox, caller, op) in [
        (1, anyone(), persistent_recursive("/")),
        (2, anyone(), persistent("/tenants")),
        (3, member("a"), persistent_recursive("/tenants/a")),
        (5, super_user(), persistent_recursive("/tenants")),
        (6, member("b"), persistent_recursive("/tenants/b")),
    ] {
        assert_eq!(world.operate(outbox, &caller, &op), Some(Ok(Reply::WatchDone)), "{op:?}");
    }
    world.read(4, &member("a"), &ReadOp::Exists { path: path("/tenants/a/x") }).unwrap();
    change(&mut world);
    let expected = [
        "1: created /o@3",
        "3: created /tenants/a/x@4",
        "4: created /tenants/a/x@4",
        "5: created /tenants/a/x@4",
        "3: changed /tenants/a/x@5",
        "5: changed /tenants/a/x@5",
        "5: created /tenants/c@6",
        "2: children /tenants@6",
        "3: deleted /tenants/a/x@7",
        "5: deleted /tenants/a/x@7",
    ];
    assert_eq!(world.take_lines(), expected);
}

#[test]
fn watches_outside_of_the_tenant_are_refused() {
    for (caller, at) in [
        (anyone(), "/tenants/a"),
        (anyone(), "/tenants/a/missing"),
        (member("a"), "/"),
        (member("a"), "/tenants"),
        (member("a"), "/tenants/b"),
    ] {
        let mut world = world();
        world.create_watch(1, &caller, &spec(1, Recursive, at));
        assert_eq!(world.take_lines(), ["1: w1 canceled NO_AUTH resume@none"], "{at}");
        let refused = world.operate(1, &caller, &persistent_recursive(at)).unwrap().unwrap_err();
        assert_eq!(refused.code(), Code::NoAuth, "{at}");
        let request = StreamTree { path: path(at), with_data: false, depth_max: u32::MAX, search: None, at: None };
        let refused = world.watches.stream_tree(&mut world.tree, OutboxId(1), Tag(1), &caller, &request).unwrap_err();
        assert_eq!(refused.code(), Code::NoAuth, "{at}");

        // The read itself is refused, so it adds no watch. A restore leaves these paths out.
        world.read(1, &caller, &ReadOp::Exists { path: path(at) }).unwrap();
        let paths = || vec![path(at)];
        let restore = WatchOp::Restore(Box::new(PreviousWatches {
            since: Zxid::ZERO,
            data: paths(),
            exists: paths(),
            children: paths(),
            persistent: paths(),
            recursive: paths(),
        }));
        assert_eq!(world.operate(1, &caller, &restore), Some(Ok(Reply::WatchDone)));
        assert_eq!((world.take_lines(), world.watches.count()), (Vec::new(), 0), "{at}");
    }
}

#[test]
fn initial_states_and_streamed_trees_end_at_the_roots_of_tenants() {
    let mut world = world();
    world.decide(create("/tenants/a/x"));
    for (outbox, caller, scope, at) in [
        (1, anyone(), Recursive, "/tenants"),
        (2, anyone(), Children, "/tenants"),
        (3, member("a"), Recursive, "/tenants/a"),
    ] {
        world.create_watch(outbox, &caller, &StreamWatch { send_initial: true, ..spec(1, scope, at) });
    }
    for (outbox, caller, at) in [(4, anyone(), "/tenants"), (5, member("a"), "/tenants/a")] {
        let request = StreamTree { path: path(at), with_data: false, depth_max: u32::MAX, search: None, at: None };
        world.watches.stream_tree(&mut world.tree, OutboxId(outbox), Tag(9), &caller, &request).unwrap();
    }
    world.settle();
    let deliveries = world.take();
    let lines: Vec<String> =
        deliveries.iter().map(|(outbox, delivery)| format!("{}: {}", outbox.0, text(delivery))).collect();
    let has_znodes = |line: &&String| line.contains(" +/") || line.contains("@3 /");
    let expected = [
        "1: w1 events@3 +/tenants",
        "2: w1 events@3 +/tenants +/tenants/a +/tenants/b",
        "3: w1 events@3 +/tenants/a +/tenants/a/x",
        "4: t9@3 /tenants",
        "5: t9@3 /tenants/a /tenants/a/x",
    ];
    assert_eq!(lines.iter().filter(has_znodes).collect::<Vec<_>>(), expected);

    let events = deliveries.iter().find_map(|(outbox, delivery)| match delivery {
        Delivery::Watch { item: WatchItem::Events(events), .. } if *outbox == OutboxId(2) => Some(events),
        _ => None,
    });
    let root = events.unwrap()[1].stat;
    assert_eq!((root.num_children, root.pzxid), (0, root.czxid), "the stat shows nothing of the znodes in the tenant");
}

#[test]
fn initial_states_are_sent_in_smaller_slices_than_missed_events() {
    let mut world = world();
    let zxid = world.decide(create("/tenants/a/x"));
    for _ in 0..100 {
        world.decide(set("/tenants/a/x"));
    }
    let start = Some(Resume { zxid, index: u32::MAX });
    world.create_watch(1, &member("a"), &StreamWatch { start, ..spec(1, Node, "/tenants/a/x") });
    assert!(!world.work(), "the watch catches up in one slice");
    assert_eq!(world.take_lines().iter().filter(|line| line.contains(" events@")).count(), 100);

    for znode in 0..200 {
        world.decide(create(&format!("/tenants/a/{znode}")));
    }
    world.create_watch(2, &member("a"), &StreamWatch { send_initial: true, ..spec(1, Recursive, "/tenants/a") });
    assert!(world.work(), "the initial state takes several slices");
    world.settle();
    assert_eq!(world.take_lines().last().map(String::as_str), Some("2: w1 synced@303"));
}

#[test]
fn deletion_of_a_tenant_shows_nothing_of_its_past() {
    let mut world = world();
    let created = world.tree.stat("/tenants/a").unwrap().czxid;
    for (outbox, caller) in [(1, anyone()), (2, super_user())] {
        world.create_watch(outbox, &caller, &spec(1, Children, "/tenants"));
    }
    world.decide(create("/tenants/a/x"));
    world.decide(Update::Tenant(TenantChange::Delete { name: tenant("a") }));
    world.take();
    world.clean_up(0);
    let stats = world.take().into_iter().filter_map(|(_, delivery)| match delivery {
        Delivery::Watch { item: WatchItem::Events(events), .. } => Some(events[0].stat),
        _ => None,
    });
    let shown: Vec<(i32, bool)> = stats.map(|stat| (stat.cversion, stat.pzxid == created)).collect();
    assert_eq!(shown, [(0, true), (2, false)]);
}

#[test]
fn watches_in_adopted_znodes_get_no_more_events() {
    let mut world = World::with_default_config();
    for at in ["/tenants", "/tenants/a", "/tenants/a/x"] {
        world.decide(create(at));
    }
    world.create_watch(1, &anyone(), &spec(1, Recursive, "/tenants/a"));
    world.operate(2, &anyone(), &persistent_recursive("/tenants/a/x")).unwrap().unwrap();
    world.take();
    world.decide(set("/tenants/a/x"));
    assert_eq!(world.take_lines(), ["2: changed /tenants/a/x@4", "1: w1 events@4 =/tenants/a/x"]);

    let limits = TenantLimits::default().into();
    world.decide(Update::Tenant(TenantChange::Create { name: tenant("a"), limits, adopt: true }));
    world.operate(3, &member("a"), &persistent_recursive("/tenants/a/x")).unwrap().unwrap();
    let zxid = world.decide(set("/tenants/a/x"));
    assert_eq!(world.take_lines(), ["3: changed /tenants/a/x@6"]);
    world.watches.on_state_replaced(&world.tree, zxid, &mut world.out);
    let expected = ["1: w1 canceled COMPACTED resume@none oldest@6", "3: changed /tenants/a/x@6"];
    assert_eq!(world.take_lines(), expected);
}

#[test]
fn watch_cannot_resume_from_before_the_creation_of_its_tenant() {
    let mut world = world();
    let created = world.tree.tenants().get(&tenant("b")).unwrap().id.0;
    for (zxid, expected) in
        [(Zxid(created.0 - 1), "1: w1 canceled COMPACTED resume@1 oldest@2"), (created, "1: w1 created@2")]
    {
        let start = Some(Resume { zxid, index: u32::MAX });
        world.create_watch(1, &member("b"), &StreamWatch { start, ..spec(1, Recursive, "/tenants/b") });
        assert_eq!(world.take_lines(), [expected]);
    }
}

#[test]
fn caller_without_a_tenant_cannot_resume_from_before_a_tenant_was_forgotten() {
    let mut world = world();
    let created = world.decide(create("/tenants/a/x"));
    world.decide(Update::Tenant(TenantChange::Delete { name: tenant("a") }));
    world.clean_up(0);
    // A deleted tenant is forgotten after 8 days, when all its tokens have expired.
    let forgotten = world.clean_up(9 * 24 * 60 * 60 * 1_000);
    assert!(world.tree.tenants().get(&tenant("a")).is_none());
    for (outbox, caller, at, zxid, expected) in [
        (1, anyone(), "/tenants/a", created, "1: w1 canceled COMPACTED resume@3 oldest@6"),
        (2, anyone(), "/", created, "2: w1 canceled COMPACTED resume@3 oldest@6"),
        (3, anyone(), "/tenants/a", forgotten, "3: w1 created@6"),
        (4, anyone(), "/o", created, "4: w1 created@3; 4: w1 progress@6"),
        (5, super_user(), "/tenants/a", created, "5: w1 created@3"),
    ] {
        let start = Some(Resume { zxid, index: u32::MAX });
        world.create_watch(outbox, &caller, &StreamWatch { start, ..spec(1, Recursive, at) });
        assert_eq!(world.take_lines().join("; "), expected);
    }
}

/// The watches of the tenant `a` that count towards its limit.
fn counted(world: &World) -> usize {
    let tables = world.watches.zookeeper.tables();
    world.watches.streaming_by_tenant.of(&tenant("a")) + tables.paths_of_tenant(&tenant("a"))
}

#[test]
fn watches_of_a_tenant_are_limited() {
    let mut world = World::with_default_config();
    let limits = TenantLimits { watches: Some(2), ..TenantLimits::default() };
    world.decide(create_tenant("a", limits));
    world.decide(create("/tenants/a/x"));
    let caller = member("a");
    let get = ReadOp::Get { path: path("/tenants/a/x") };
    world.create_watch(1, &caller, &spec(1, Recursive, "/tenants/a"));
    world.read(2, &caller, &get).unwrap();
    world.read(2, &caller, &get).unwrap();
    assert_eq!(counted(&world), 2);
    world.take();

    world.create_watch(3, &caller, &spec(1, Node, "/tenants/a"));
    assert_eq!(world.take_lines(), ["3: w1 canceled QUOTA_EXCEEDED resume@none"]);
    for refused in [
        world.read(3, &caller, &get).unwrap_err(),
        world.operate(3, &caller, &persistent("/tenants/a")).unwrap().unwrap_err(),
    ] {
        assert_eq!((refused.code(), refused.detail().contains("`watches`")), (Code::QuotaExceeded, true), "{refused}");
    }
    world.create_watch(3, &anyone(), &spec(1, Node, "/o"));
    assert_eq!(world.take_lines(), ["3: w1 created@2"], "other callers have no such limit");

    world.decide(set("/tenants/a/x"));
    assert_eq!(counted(&world), 1, "the event has removed the one-shot watch");
    world.create_watch(4, &caller, &spec(1, Node, "/tenants/a"));
    world.create_watch(4, &caller, &spec(2, Node, "/tenants/a"));
    assert_eq!(counted(&world), 2);
    world.operate(4, &caller, &WatchOp::Cancel(WatchId(1)));
    assert_eq!(counted(&world), 1);
    world.close(1);
    assert_eq!(counted(&world), 0);
}

#[test]
fn watches_with_long_paths_count_several_times() {
    let mut world = World::with_default_config();
    world.decide(create_tenant("a", TenantLimits { watches: Some(9), ..TenantLimits::default() }));
    let caller = member("a");
    let long = alloc::format!("/tenants/a/{:04000}", 1);
    world.create_watch(1, &caller, &spec(1, Node, &long));
    world.read(2, &caller, &ReadOp::Exists { path: path(&long) }).unwrap();
    assert_eq!(counted(&world), 8);
    world.take();
    world.create_watch(1, &caller, &spec(2, Node, &long));
    assert_eq!(world.take_lines(), ["1: w2 canceled QUOTA_EXCEEDED resume@none"]);
    assert_eq!(world.operate(3, &caller, &persistent(&long)).unwrap().unwrap_err().code(), Code::QuotaExceeded);
    world.decide(create(&long));
    world.operate(1, &caller, &WatchOp::Cancel(WatchId(1)));
    assert_eq!(counted(&world), 0);
    world.create_watch(1, &caller, &spec(2, Node, &long));
    world.operate(1, &caller, &persistent(&long)).unwrap().unwrap();
    world.close(1);
    assert_eq!(counted(&world), 0);
}

#[test]
fn limit_of_data_bounds_the_watches_of_a_tenant_without_a_limit_for_them() {
    use crate::watch::tenant_counts::WatchAllowance;
    for (bytes, allowed) in [(Some(1), 100_000), (Some(100 << 20), 409_600), (None, 10_000_000)] {
        let allowance = WatchAllowance::new(&TenantLimits { watches: None, bytes, ..TenantLimits::default() }, 0);
        assert_eq!([allowed, allowed + 1].map(|new| allowance.check(new).is_ok()), [true, bytes.is_none()]);
    }
}

#[test]
fn watches_from_before_the_authentication_count_for_the_tenant() {
    let mut world = world();
    world.operate(1, &anyone(), &persistent("/o")).unwrap().unwrap();
    assert_eq!(counted(&world), 0);
    world.operate(1, &member("a"), &persistent("/tenants/a")).unwrap().unwrap();
    assert_eq!(counted(&world), 2);
    world.close(1);
    assert_eq!(counted(&world), 0);
}

#[test]
fn watches_start_again_after_a_restore_that_is_aborted_or_loses_its_leader() {
    for is_aborted in [true, false] {
        let mut world = world();
        let mut encoder = quorate_tree::SnapshotEncoder::new(&mut world.tree);
        let digest = world.tree.digest();
        let backup = core::iter::from_fn(|| encoder.next_chunk(&world.tree, 4096)).flatten().collect();
        encoder.close(&mut world.tree);
        world.operate(2, &super_user(), &persistent_recursive("/")).unwrap().unwrap();
        world.operate(3, &anyone(), &persistent_recursive("/")).unwrap().unwrap();
        let suspension =
            TenantChange::Update { name: tenant("a"), limits: None, suspended: Some(true), if_mzxid: None };
        world.decide(Update::Tenant(suspension));
        let id = world.decide(Update::Restore(Restore::Begin { backup: Zxid::ZERO }));
        let target = RestoreTarget { tenant: tenant("a"), from: path("/tenants/a") };
        for (index, bytes) in [(0, target.encode()), (1, backup)] {
            world.decide(Update::Restore(Restore::Chunk { id, index, bytes }));
        }
        world.decide(Update::Restore(Restore::Finish { id, digest }));
        let start = |world: &mut World| {
            world.create_watch(1, &super_user(), &spec(1, Recursive, "/"));
            world.take_lines().pop().unwrap()
        };
        assert!(start(&mut world).contains("w1 canceled UNAVAILABLE"));

        if is_aborted {
            world.decide(Update::Restore(Restore::Abort { id }));
        } else {
            world.tree.advance(Zxid(2 << 32));
            world.watches.on_applied(&world.tree, Zxid(2 << 32), None, Vec::new(), &mut world.out);
        }
        assert!(start(&mut world).contains("w1 created"));
        assert_eq!(world.watches.take_outdated(), [OutboxId(2)]);
    }
}
