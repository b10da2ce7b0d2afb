//! Tests of restores into a tenant: its znodes become those of the backup, and nothing else changes.

use alloc::format;
use alloc::string::String;

use quorate_types::limits::{PATH_BYTES_MAX, PATH_COMPONENTS_MAX, WriteLimits};
use quorate_types::{
    Error, RestoreTarget, Stat, TenantChange, TenantId, TenantLimits, TenantName, TxnBody, WriteOp, path,
};

use super::super::properties::{assert_consistent, walk_all};
use super::*;
use crate::Prepared;

const ROOT: &str = "/tenants/a";

fn name(name: &str) -> TenantName {
    TenantName::new(name).unwrap()
}

fn create_tenant(tenant: &str) -> Update {
    Update::Tenant(TenantChange::Create { name: name(tenant), limits: TenantLimits::default().into(), adopt: false })
}

fn set_suspended(tenant: &str, suspended: bool) -> Update {
    let name = name(tenant);
    Update::Tenant(TenantChange::Update { name, limits: None, suspended: Some(suspended), if_mzxid: None })
}

/// An ensemble with the tenants `a`, which is suspended, and `b`. Each has a session with an ephemeral.
fn ensemble_with_tenants() -> TestEnsemble {
    let mut ensemble = TestEnsemble::new();
    for tenant in ["a", "b"] {
        ensemble.run(&create_tenant(tenant)).unwrap();
        ensemble.caller = Caller { tenant: Some(name(tenant)), ..Caller::anonymous() };
        ensemble.open_session();
        ensemble.must(create_as(&format!("/tenants/{tenant}/e"), CreateMode::Ephemeral));
        ensemble.must(create(&format!("/tenants/{tenant}/x")));
        ensemble.must(create(&format!("/tenants/{tenant}/x/y")));
        ensemble.caller = Caller::anonymous();
        ensemble.session = SessionId::NONE;
    }
    ensemble.run(&set_suspended("a", true)).unwrap();
    ensemble
}

/// The state of an ensemble as a backup.
struct Backup {
    bytes: Vec<u8>,
    digest: u128,
}

impl Backup {
    fn of(source: &mut TestEnsemble) -> Backup {
        Backup { bytes: snapshot(&mut source.leader), digest: source.leader.digest() }
    }
}

impl TestEnsemble {
    /// Begins a restore into the tenant `a`, and sends the backup.
    fn send_into_tenant(&mut self, from: &str, backup: &Backup) -> Result<Zxid, Error> {
        let id = self.begin(Zxid::ZERO);
        let target = RestoreTarget { tenant: name("a"), from: to_path(from) };
        let chunks = core::iter::once(target.encode()).chain(backup.bytes.chunks(5_000).map(Bytes::copy_from_slice));
        for (index, bytes) in (0..).zip(chunks) {
            if let Err(error) = self.step(Restore::Chunk { id, index, bytes }) {
                self.step(Restore::Abort { id }).unwrap();
                return Err(error);
            }
        }
        Ok(id)
    }

    /// Sends at most `parts` requests to finish the restore. Each request applies the next part of the restore. Returns
    /// whether the restore is complete.
    fn apply_parts(&mut self, id: Zxid, backup: &Backup, parts: usize) -> Result<bool, Error> {
        for _ in 0..parts {
            if let Reply::RestoreStep { .. } = self.step(Restore::Finish { id, digest: backup.digest })? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Restores the backup into the tenant `a`. Returns the id of the restore.
    fn restore_tenant(&mut self, from: &str, backup: &Backup) -> Result<Zxid, Error> {
        let id = self.send_into_tenant(from, backup)?;
        match self.apply_parts(id, backup, usize::MAX) {
            Ok(_) => Ok(id),
            Err(error) => {
                self.step(Restore::Abort { id }).unwrap();
                Err(error)
            }
        }
    }

    /// The content without that of the tenant `a` and its record.
    fn content_outside(&mut self) -> Vec<WalkItem> {
        let is_outside = |item: &WalkItem| !name("a").contains(&item.path) && item.path != "/zookeeper/tenants/a";
        content(&mut self.leader).into_iter().filter(is_outside).collect()
    }
}

/// The znode with its path below `root`, and without the fields that a restore into a tenant changes.
fn without_changed_fields(item: &WalkItem, root: &str) -> WalkItem {
    let below = if item.path == root { "" } else { &item.path[if root == "/" { 0 } else { root.len() }..] };
    let Stat { version, aversion, ctime_ms, mtime_ms, data_length, .. } = item.stat;
    let stat = Stat { version, aversion, ctime_ms, mtime_ms, data_length, ..Stat::default() };
    // The root of a tenant stays persistent.
    let kind = if below.is_empty() { NodeKind::Persistent } else { item.kind };
    WalkItem { path: below.into(), stat, kind, ..item.clone() }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(60))]
    #[test]
    fn tenant_gets_the_znodes_of_the_backup(
        history in any_history(120), present in any_history(40),
        from in prop::sample::select(alloc::vec!["/", "/a", "/a/b", "/a-b"]), aborted_after in 0usize..8,
    ) {
        let mut source = TestEnsemble::new();
        history.iter().for_each(|step| { source.run_step(step); });
        source.apply_all();
        let backup = Backup::of(&mut source);
        let mut ensemble = ensemble_with_tenants();
        present.iter().for_each(|step| { ensemble.run_step(step); });
        ensemble.apply_all();
        ensemble.caller = Caller::anonymous();
        ensemble.session = SessionId::NONE;
        let outside = ensemble.content_outside();
        let tenant = ensemble.leader.tenants().get(&name("a")).unwrap().id;
        let other_sessions = |tree: &Tree| tree.sessions().filter(|open| open.tenant != tenant).collect::<Vec<_>>();
        let sessions = other_sessions(&ensemble.leader);
        let everything = content(&mut ensemble.leader);
        let view = ensemble.leader.open_view();

        let expected = content(&mut source.leader);
        let is_restored = |item: &&WalkItem| {
            let is_ephemeral = matches!(item.kind, NodeKind::Ephemeral(_));
            path::is_at_or_below(&item.path, from) && !path::is_at_or_below(&item.path, "/zookeeper") && !is_ephemeral
        };
        let expected: Vec<_> = expected.iter().filter(is_restored).collect();
        if expected.first().is_none_or(|first| first.path != from) {
            prop_assert_eq!(ensemble.restore_tenant(from, &backup).unwrap_err().code(), Code::BadArguments);
            prop_assert_eq!(content(&mut ensemble.leader), everything);
            return Ok(());
        }
        let id = ensemble.send_into_tenant(from, &backup).unwrap();
        if !ensemble.apply_parts(id, &backup, aborted_after).unwrap() {
            ensemble.step(Restore::Abort { id }).unwrap();
            assert_consistent(&mut ensemble.leader);
            ensemble.restore_tenant(from, &backup).unwrap();
        }

        assert_consistent(&mut ensemble.leader);
        prop_assert!(ensemble.pending.is_clean());
        prop_assert_eq!(ensemble.content_outside(), outside);
        prop_assert_eq!(other_sessions(&ensemble.leader), sessions);
        prop_assert_eq!(ensemble.leader.session_count(), other_sessions(&ensemble.leader).len());
        let restored = content(&mut ensemble.leader);
        let restored: Vec<_> = restored.iter().filter(|item| name("a").contains(&item.path)).collect();
        prop_assert_eq!(restored.len(), expected.len());
        for (found, expected) in restored.iter().zip(expected) {
            prop_assert_eq!(without_changed_fields(found, ROOT), without_changed_fields(expected, from));
            let stat = found.stat;
            prop_assert!(id < stat.czxid && stat.czxid == stat.mzxid && stat.czxid <= stat.pzxid);
            prop_assert!(stat.pzxid <= ensemble.leader.applied());
        }
        let usage = ensemble.leader.tenant_usage(&name("a"));
        let bytes: u64 = restored.iter().map(|item| u64::from(item.stat.data_length)).sum();
        prop_assert_eq!((usage.znodes, usage.bytes, usage.sessions), (restored.len() as u64, bytes, 0));
        let new_id = ensemble.leader.tenants().get(&name("a")).unwrap().id;
        prop_assert!(new_id > TenantId(id), "watches can resume from before the restore");

        prop_assert_eq!(walk_all(&ensemble.leader, view, "/"), everything);
        ensemble.leader.close_view(view);
        while ensemble.leader.sweep(100) {}
        prop_assert_eq!(ensemble.leader.memory().views, 0);
    }

    /// The fixture checks after each txn that leader and follower agree.
    #[test]
    fn other_requests_are_decided_between_the_parts(history in any_history(80), meanwhile in any_history(60)) {
        let mut source = TestEnsemble::new();
        history.iter().for_each(|step| { source.run_step(step); });
        source.apply_all();
        let backup = Backup::of(&mut source);
        let mut ensemble = ensemble_with_tenants();
        let id = ensemble.send_into_tenant("/", &backup).unwrap();
        let finish = Update::Restore(Restore::Finish { id, digest: backup.digest });
        let mut meanwhile = meanwhile.iter();
        loop {
            let session = core::mem::replace(&mut ensemble.session, SessionId::NONE);
            ensemble.request_id = None;
            let part = ensemble.prepare(&finish);
            ensemble.session = session;
            meanwhile.by_ref().take(5).for_each(|step| { ensemble.run_step(step); });
            let Prepared::Txn(txn) = &part else { panic!("{part:?}") };
            if matches!(&txn.body, TxnBody::RestoreTenant(part) if part.is_last()) {
                break;
            }
        }
        ensemble.apply_all();
        assert_consistent(&mut ensemble.leader);
        prop_assert!(ensemble.pending.is_clean());
    }
}

#[test]
fn parts_are_limited_and_limits_of_the_tenant_do_not_apply() {
    let mut source = TestEnsemble::new();
    let mut ensemble = ensemble_with_tenants();
    source.must(create("/a"));
    for number in 0..2_500 {
        source.must(create(&format!("/a/{number}")));
    }
    let backup = Backup::of(&mut source);
    let limits = TenantLimits { znodes: Some(10), bytes: Some(10), ..TenantLimits::default() };
    let change = |suspended| {
        let name = name("a");
        let limits = Some(limits.into());
        Update::Tenant(TenantChange::Update { name, limits, suspended, if_mzxid: None })
    };
    ensemble.run(&change(None)).unwrap();

    // Six parts: close the session, set the tenant's id, delete two znodes, copy 1,000, 1,000 and 501 znodes.
    let id = ensemble.send_into_tenant("/a", &backup).unwrap();
    assert_eq!(ensemble.apply_parts(id, &backup, 5), Ok(false));
    assert_eq!(ensemble.leader.tenant_usage(&name("a")).znodes, 2_000);
    assert_eq!(ensemble.apply_parts(id, &backup, 1), Ok(true));
    assert_eq!(ensemble.leader.tenant_usage(&name("a")).znodes, 2_501);
    // Five parts: set the tenant's id, delete 1,000, 1,000 and 500 znodes, copy one znode.
    let id = ensemble.send_into_tenant("/a/7", &backup).unwrap();
    assert_eq!(ensemble.apply_parts(id, &backup, 4), Ok(false));
    assert_eq!(ensemble.leader.tenant_usage(&name("a")).znodes, 1);
    assert_eq!(ensemble.apply_parts(id, &backup, 1), Ok(true));

    ensemble.restore_tenant("/a", &backup).unwrap();
    ensemble.run(&change(Some(false))).unwrap();
    ensemble.caller = Caller { tenant: Some(name("a")), ..Caller::anonymous() };
    assert_eq!(code(&ensemble.write(create("/tenants/a/new"))), Some(Code::QuotaExceeded));
}

#[test]
fn sequence_numbers_continue_and_lifetimes_begin_again() {
    let mut source = TestEnsemble::new();
    let mut ensemble = ensemble_with_tenants();
    let sequential = |root: &str| create_as(&format!("{root}/"), CreateMode::PersistentSequential);
    source.must(create("/a"));
    source.must(sequential("/a"));
    source.must(delete("/a/0000000000"));
    source.must(create_as("/a/ttl", CreateMode::Ttl { ttl_ms: 1_000 }));
    let backup = Backup::of(&mut source);
    ensemble.advance_clock(ensemble.wall_ms + 100_000);
    ensemble.restore_tenant("/a", &backup).unwrap();
    let expired = |ensemble: &TestEnsemble| ensemble.leader.expired_znodes(9).len();
    assert_eq!(expired(&ensemble), 0);
    ensemble.advance_clock(ensemble.wall_ms + 1_002);
    assert_eq!(expired(&ensemble), 1, "the lifetime begins with the restore");
    ensemble.run(&set_suspended("a", false)).unwrap();
    ensemble.caller = Caller { tenant: Some(name("a")), ..Caller::anonymous() };
    assert_eq!(created(ensemble.write(sequential(ROOT))), "/tenants/a/0000000002");
}

#[test]
fn znodes_outside_of_the_tenant_expire_during_its_restore() {
    let backup = Backup::of(&mut TestEnsemble::new());
    let mut ensemble = ensemble_with_tenants();
    ensemble.caller = Caller::server();
    ensemble.must(create_as("/tenants/a/x/ttl", CreateMode::Ttl { ttl_ms: 10 }));
    ensemble.must(create_as("/ttl", CreateMode::Ttl { ttl_ms: 20 }));
    ensemble.caller = Caller::anonymous();
    ensemble.advance_clock(ensemble.wall_ms + 100);
    let expired = |ensemble: &TestEnsemble| -> Vec<_> {
        ensemble.leader.expired_znodes(9).into_iter().map(|znode| znode.path).collect()
    };
    assert_eq!(expired(&ensemble), ["/ttl", "/tenants/a/x/ttl"]);
    let id = ensemble.send_into_tenant("/", &backup).unwrap();
    assert_eq!(expired(&ensemble), ["/ttl"]);
    ensemble.step(Restore::Abort { id }).unwrap();
    assert_eq!(expired(&ensemble), ["/ttl", "/tenants/a/x/ttl"]);
}

#[test]
fn subtree_of_another_tenant_is_restored_only_by_name() {
    let mut source = ensemble_with_tenants();
    source.must(create("/tenants/free"));
    source.must(create("/x"));
    let backup = Backup::of(&mut source);
    let mut ensemble = ensemble_with_tenants();
    let mut restored = |from: &str| {
        ensemble.restore_tenant(from, &backup).unwrap();
        let paths: Vec<String> = content(&mut ensemble.leader).into_iter().map(|item| item.path).collect();
        paths.iter().filter_map(|path| path.strip_prefix(ROOT)).collect::<Vec<_>>().join(" ")
    };
    assert_eq!(restored("/"), " /tenants /tenants/free /x");
    assert_eq!(restored("/tenants"), " /free");
    assert_eq!(restored("/tenants/b"), " /x /x/y");
    assert_eq!(restored(ROOT), " /x /x/y");
}

#[test]
fn restore_needs_a_suspended_tenant_and_a_znode_of_the_backup() {
    let mut source = ensemble_with_tenants();
    source.open_session();
    source.must(create_as("/e", CreateMode::Ephemeral));
    let backup = Backup::of(&mut source);
    let mut ensemble = ensemble_with_tenants();
    let before = content(&mut ensemble.leader);
    for (from, part) in [("/missing", "no znode /missing"), ("/e", "ephemeral"), ("/zookeeper/quota", "/zookeeper")] {
        let error = ensemble.restore_tenant(from, &backup).unwrap_err();
        assert_eq!((error.code(), error.detail().contains(part)), (Code::BadArguments, true), "{error}");
    }
    assert_eq!(content(&mut ensemble.leader), before);
    ensemble.run(&set_suspended("a", false)).unwrap();
    let error = ensemble.restore_tenant("/", &backup).unwrap_err();
    assert!(error.detail().contains("`quorate tenant suspend a`"), "{error}");
    ensemble.run(&Update::Tenant(TenantChange::Delete { name: name("a") })).unwrap();
    assert_eq!(ensemble.restore_tenant("/", &backup).unwrap_err().code(), Code::NoNode);
}

#[test]
fn tenant_has_no_paths_above_the_limits_of_the_leader() {
    let mut source = TestEnsemble::new();
    source.must(create("/a"));
    let longest = format!("/a/{}", "x".repeat(PATH_BYTES_MAX - 3));
    source.must(create_with_acl(&longest, open_acl()));
    let backup = Backup::of(&mut source);
    let mut ensemble = ensemble_with_tenants();
    let error = ensemble.restore_tenant("/a", &backup).unwrap_err();
    assert_eq!((error.code(), error.detail().contains("4104 bytes")), (Code::BadArguments, true), "{error}");
    // The limits for ZooKeeper's clients allow longer paths.
    ensemble.pending = ensemble.pending.with_limits(WriteLimits::for_messages(0));
    ensemble.restore_tenant("/a", &backup).unwrap();

    let mut source = TestEnsemble::new();
    for depth in [PATH_COMPONENTS_MAX / 2, PATH_COMPONENTS_MAX] {
        let path = to_path(&"/x".repeat(depth));
        let mode = CreateMode::Persistent;
        source.must(WriteOp::Create { path, data: None, acl: open_acl(), mode, parents: true });
    }
    let backup = Backup::of(&mut source);
    let error = ensemble.restore_tenant("/", &backup).unwrap_err();
    assert!(error.detail().contains("2050 names"), "{error}");
    ensemble.restore_tenant("/x/x", &backup).unwrap();
}

#[test]
fn tenant_is_locked_during_its_restore() {
    let backup = Backup::of(&mut TestEnsemble::new());
    let mut ensemble = ensemble_with_tenants();
    let id = ensemble.send_into_tenant("/", &backup).unwrap();
    ensemble.caller = Caller::server();
    let mut check = |update: Update, expected| assert_eq!(code(&ensemble.run(&update)), expected, "{update:?}");
    check(create("/tenants/a/new").into(), Some(Code::RestoreInProgress));
    check(Update::DeleteTree { path: to_path("/tenants/a/x"), max: 9 }, Some(Code::RestoreInProgress));
    check(set_suspended("a", false), Some(Code::RestoreInProgress));
    check(Update::Tenant(TenantChange::Delete { name: name("a") }), Some(Code::RestoreInProgress));
    check(create("/tenants/b/new").into(), None);
    ensemble.caller = Caller::anonymous();
    assert_eq!(ensemble.apply_parts(id, &backup, 9), Ok(true));
    ensemble.caller = Caller::server();
    ensemble.must(create("/tenants/a/new"));
    ensemble.run(&set_suspended("a", false)).unwrap();
}

/// The id of such a tenant must not be taken for an id that the restore has set: the backup would not be checked.
#[test]
fn tenant_may_be_newer_than_the_beginning_of_the_restore() {
    let backup = Backup::of(&mut TestEnsemble::new());
    let mut ensemble = TestEnsemble::new();
    let id = ensemble.begin(Zxid::ZERO);
    ensemble.run(&create_tenant("a")).unwrap();
    ensemble.run(&set_suspended("a", true)).unwrap();
    let target = RestoreTarget { tenant: name("a"), from: to_path("/missing") };
    for (index, bytes) in (0..).zip([target.encode(), Bytes::copy_from_slice(&backup.bytes)]) {
        ensemble.step(Restore::Chunk { id, index, bytes }).unwrap();
    }
    assert_eq!(ensemble.apply_parts(id, &backup, 1).unwrap_err().code(), Code::BadArguments);
}

/// A tenant from the backup of another ensemble can have the id of a present tenant.
#[test]
fn restored_tenant_gets_its_own_id_before_it_has_sessions() {
    for is_resumed in [false, true] {
        let [mut source, mut ensemble] = ["a", "b"].map(|tenant| {
            let mut ensemble = TestEnsemble::new();
            ensemble.run(&create_tenant(tenant)).unwrap();
            ensemble
        });
        let backup = Backup::of(&mut source);
        let zxid = source.leader.applied();
        let id = ensemble.begin(zxid);
        ensemble.send(id, &backup.bytes, 5_000).unwrap();
        ensemble.step(Restore::Finish { id, digest: backup.digest }).unwrap();
        let id_of = |tree: &Tree, tenant: &str| tree.tenants().get(&name(tenant)).unwrap().id;
        assert_eq!(id_of(&ensemble.leader, "a"), id_of(&ensemble.leader, "b"));

        ensemble.caller = Caller { tenant: Some(name("b")), ..Caller::anonymous() };
        let session = ensemble.open_session();
        ensemble.caller = Caller::anonymous();
        ensemble.session = SessionId::NONE;
        if is_resumed {
            ensemble.run(&set_suspended("a", false)).unwrap();
        } else {
            ensemble.restore_tenant("/", &backup).unwrap();
        }
        let tree = &ensemble.leader;
        assert_ne!(id_of(tree, "a"), id_of(tree, "b"));
        assert_eq!(tree.session(session).map(|open| open.tenant), Some(id_of(tree, "b")), "resumed: {is_resumed}");
    }
}

/// An adopted tenant can have ephemerals of sessions that do not belong to the tenant.
#[test]
fn adopted_ephemerals_are_deleted_once() {
    let backup = Backup::of(&mut TestEnsemble::new());
    for session_ends_first in [true, false] {
        let mut ensemble = TestEnsemble::new();
        let session = ensemble.open_session();
        ensemble.must(create("/tenants"));
        ensemble.must(create(ROOT));
        ensemble.must(create_as("/tenants/a/e", CreateMode::Ephemeral));
        ensemble.session = SessionId::NONE;
        let adoption = TenantChange::Create { name: name("a"), limits: TenantLimits::default().into(), adopt: true };
        ensemble.run(&Update::Tenant(adoption)).unwrap();
        ensemble.run(&set_suspended("a", true)).unwrap();
        let id = ensemble.send_into_tenant("/", &backup).unwrap();
        assert_eq!(ensemble.apply_parts(id, &backup, 1), Ok(false), "the tenant gets another id");
        let finish = Update::Restore(Restore::Finish { id, digest: backup.digest });
        let mut requests = [(session, Update::CloseSession), (SessionId::NONE, finish)];
        if !session_ends_first {
            requests.reverse();
        }
        for (session, request) in requests {
            ensemble.session = session;
            assert!(matches!(ensemble.prepare(&request), Prepared::Txn(_)));
        }
        ensemble.session = SessionId::NONE;
        ensemble.apply_all();
        assert_eq!((ensemble.leader.stat("/tenants/a/e"), ensemble.leader.session_count()), (None, 0));
        if !session_ends_first {
            // In this order, the request to finish only deleted the ephemeral.
            assert_eq!(ensemble.apply_parts(id, &backup, 1), Ok(true));
        }
        assert_eq!(ensemble.leader.restoring(), None);
        assert_consistent(&mut ensemble.leader);
    }
}
