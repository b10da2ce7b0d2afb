//! Trees of the past: their limits of work and memory, and the states that the history lacks.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use quorate_types::{Acl, PointInTime, Restore, RestoreTarget, TenantChange, TenantLimits, TenantName, Update};

use super::super::*;
use super::world::{TestOp, World, anyone, create, create_with, delete, only, path, set, user};
use crate::Delivery;

fn request(world: &mut World, outbox: u64, caller: &Arc<Caller>, top: &str, at: Zxid) {
    let at = Some(PointInTime::Zxid(at));
    let request = StreamTree { path: path(top), with_data: true, depth_max: u32::MAX, search: None, at };
    world.watches.stream_tree(&mut world.tree, OutboxId(outbox), Tag(1), caller, &request).unwrap();
}

fn read(world: &mut World, caller: &Arc<Caller>, top: &str, at: Zxid) -> Vec<String> {
    request(world, 1, caller, top, at);
    world.settle();
    world.take_lines()
}

#[test]
fn missing_top_is_confirmed_before_the_error() {
    let mut world = World::with_default_config();
    let before = world.txn(&[create("/other")]);
    world.txn(&[create("/app")]);
    assert_eq!(read(&mut world, &anyone(), "/app", before), ["1: t1@1 ", "1: t1 NO_NODE"]);
}

#[test]
fn removed_reader_does_not_get_znodes_that_were_deleted_before() {
    let mut world = World::with_default_config();
    let then = world.txn(&[create_with("/app", "", &only("bob")), create_with("/app/key", "secret", &only("bob"))]);
    world.txn(&[delete("/app/key")]);
    assert_eq!(read(&mut world, &user("bob"), "/app/key", then), ["1: t1@1 /app/key=secret", "1: t1@2 end"]);
    world.txn(&[TestOp::SetAcl("/app".into(), only("alice"))]);
    assert_eq!(read(&mut world, &user("bob"), "/app/key", then), ["1: t1 NO_AUTH"]);
    world.txn(&[delete("/app")]);
    assert_eq!(read(&mut world, &user("bob"), "/app/key", then), ["1: t1 NO_AUTH"]);
    assert_eq!(read(&mut world, &user("alice"), "/app/key", then), ["1: t1 NO_AUTH"]);
}

#[test]
fn changes_elsewhere_are_passed_in_slices_and_take_no_memory() {
    let mut world = World::new(1 << 24, WatchConfig { slice_items: 100, ..WatchConfig::default() });
    let then = world.txn(&[create_with("/app", "old", &Acl::OPEN)]);
    world.txn(&Vec::from_iter((0..8_000).map(|number| create(&format!("/{number}")))));
    world.txn(&[set("/app", "new")]);
    request(&mut world, 1, &anyone(), "/app", then);
    let mut slices = 1;
    while world.work() {
        assert!(world.watches.rolled_back_bytes() < 1_000);
        slices += 1;
    }
    assert!((80..=82).contains(&slices), "{slices} slices");
    assert_eq!(world.take_lines(), ["1: t1@1 /app=old", "1: t1@3 end"]);
}

#[test]
fn rollback_ends_if_the_history_moves_past_its_state() {
    let mut world = World::new(20_000, WatchConfig { slice_items: 2, ..WatchConfig::default() });
    let then = world.txn(&[create("/app")]);
    for _ in 0..10 {
        world.txn(&[set("/app", "x")]);
    }
    request(&mut world, 1, &anyone(), "/app", then);
    assert!(world.work());
    while world.watches.history.start() <= then {
        world.txn(&[set("/app", "y")]);
    }
    world.settle();
    let [(_, Delivery::Reply { response: Err(error), .. })] = &world.take()[..] else { panic!("no error") };
    assert_eq!(error.code(), Code::Compacted);
    assert!(error.detail().contains(&format!("back to zxid {} (1970-", world.watches.history.start())), "{error}");
    assert_eq!(world.tree.view_count(), 0);
}

#[test]
fn largest_rollback_gives_way_when_memory_is_short() {
    let config = WatchConfig { slice_items: 20, pinned_bytes_max: 100_000, ..WatchConfig::default() };
    let mut world = World::new(1 << 24, config);
    let children = |top: &str, count| Vec::from_iter((0..count).map(|number| format!("{top}/{number}")));
    let paths = [children("/huge", 1_000), children("/large", 120), children("/small", 80)].concat();
    world.txn(&["/huge", "/large", "/small"].map(create));
    let then = world.txn(&Vec::from_iter(paths.iter().map(|path| create(path))));
    world.txn(&Vec::from_iter(paths.iter().map(|path| delete(path))));
    let ends = |world: &mut World| {
        let lines = world.take_lines().into_iter();
        Vec::from_iter(lines.filter(|line| !line.contains('/')))
    };

    request(&mut world, 1, &anyone(), "/huge", then);
    world.settle();
    assert_eq!(ends(&mut world), ["1: t1 TOO_LARGE"]);

    // The client of the large tree stops reading as soon as it is rolled back.
    request(&mut world, 1, &anyone(), "/large", then);
    world.watches.streams_of(OutboxId(1)).free_outbox_bytes = 1;
    while world.work() {}
    request(&mut world, 2, &anyone(), "/small", then);
    while world.work() {}
    assert_eq!(ends(&mut world), ["1: t1 THROTTLED", "2: t1@3 end"]);
    assert_eq!((world.watches.rolled_back_bytes(), world.tree.view_count()), (0, 0));
}

#[test]
fn restore_into_a_tenant_cuts_off_only_the_past_of_that_tenant() {
    let mut world = World::with_default_config();
    let [shop, bank] = ["shop", "bank"].map(|name| TenantName::new(name).unwrap());
    for name in [shop.clone(), bank.clone()] {
        world.decide(Update::Tenant(TenantChange::Create {
            name,
            limits: TenantLimits::default().into(),
            adopt: false,
        }));
    }
    let then = world.txn(&[create("/tenants/shop/a")]);
    let mut encoder = quorate_tree::SnapshotEncoder::new(&mut world.tree);
    let digest = world.tree.digest();
    let backup = core::iter::from_fn(|| encoder.next_chunk(&world.tree, 4096)).flatten().collect();
    encoder.close(&mut world.tree);
    let suspend = |suspended| {
        Update::Tenant(TenantChange::Update {
            name: shop.clone(),
            limits: None,
            suspended: Some(suspended),
            if_mzxid: None,
        })
    };
    world.decide(suspend(true));
    let id = world.decide(Update::Restore(Restore::Begin { backup: Zxid::ZERO }));
    let target = RestoreTarget { tenant: shop.clone(), from: path("/tenants/shop") };
    for (index, bytes) in [(0, target.encode()), (1, backup)] {
        world.decide(Update::Restore(Restore::Chunk { id, index, bytes }));
    }
    let mut restored = id;
    while world.tree.restoring().is_some() {
        restored = world.decide(Update::Restore(Restore::Finish { id, digest }));
    }
    world.decide(suspend(false));

    let member = |tenant: &TenantName| Arc::new(Caller { tenant: Some(tenant.clone()), ..Caller::anonymous() });
    let super_user = Arc::new(Caller::server());
    let mut succeeds = |caller: &Arc<Caller>, top, at| match read(&mut world, caller, top, at).pop().unwrap().as_str() {
        "1: t1 COMPACTED" => false,
        end if end.ends_with(" end") => true,
        other => panic!("{other}"),
    };
    for (caller, top) in [(&member(&shop), "/tenants/shop"), (&super_user, "/tenants/shop/a"), (&super_user, "/")] {
        assert!(succeeds(caller, top, restored) && !succeeds(caller, top, Zxid(restored.0 - 1)), "{top}");
    }
    assert!(succeeds(&member(&bank), "/tenants/bank", then) && succeeds(&anyone(), "/", then));
}
