//! Tests of quotas.

use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::{Code, CreateMode, Precondition, ReadOp, Reply, Update, WriteOp};

use super::fixture::*;
use crate::{Pending, Prepared, Usage};

/// Creates `/a` and `/a/b` with 4 bytes each, and a quota for `/a`.
fn setup(limits: &str) -> TestEnsemble {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create("/a"));
    ensemble.must(create("/a/b"));
    ensemble.must(create_quota("/a", limits));
    ensemble
}

fn usage(ensemble: &TestEnsemble, top: &str) -> (i64, i64) {
    let of = |tree: &crate::Tree| tree.quotas().find(|(path, _)| *path == top).map(|(_, quota)| quota.usage);
    let Usage { znodes, bytes } = of(&ensemble.leader).unwrap_or_else(|| panic!("{top} has no quota"));
    assert_eq!(of(&ensemble.follower), Some(Usage { znodes, bytes }));
    (znodes, bytes)
}

#[test]
fn hard_limits_reject_only_changes_that_exceed_them() {
    // ZooKeeper writes limits in this form, with another "=" after the soft limits.
    let mut ensemble = setup("count=1,bytes=1=;byteHardLimit=14;countHardLimit=4");
    let mut check = |op: WriteOp, expected| assert_eq!(code(ensemble.write(op.clone())), expected, "{op:?}");
    check(create("/a/c"), None);
    check(create("/a/c/full"), Some(Code::QuotaExceeded));
    check(create_with_acl("/a/c/empty", open_acl()), None);
    check(create_with_acl("/a/c/fifth", open_acl()), Some(Code::QuotaExceeded));
    check(create("/another"), None);
    check(create("/ab"), None);
    check(set("/a/b", "1234567"), Some(Code::QuotaExceeded));
    check(set("/a/b", "123456"), None);
    check(set("/a/b", "654321"), None);
    check(delete("/a/c/empty"), None);
    check(delete("/a/c"), None);
    check(create("/a/c"), None);
    assert_eq!(usage(&ensemble, "/a"), (3, 14));
}

#[test]
fn quotas_are_checked_after_the_path_and_before_the_version() {
    let mut ensemble = setup("countHardLimit=2,byteHardLimit=8");
    let mut check = |op: WriteOp, expected| assert_eq!(code(ensemble.write(op.clone())), Some(expected), "{op:?}");
    check(create("/a/b"), Code::NodeExists);
    check(create("/a/c/d"), Code::NoParent);
    check(create("/a/c"), Code::QuotaExceeded);
    check(set_if("/a/b", "12345", Precondition::Version(7)), Code::QuotaExceeded);
    check(set_if("/a/b", "1234", Precondition::Version(7)), Code::BadVersion);
}

#[test]
fn usage_above_the_limit_may_only_decrease() {
    let mut ensemble = setup("countHardLimit=1,byteHardLimit=1");
    assert_eq!(usage(&ensemble, "/a"), (2, 8));
    assert!(ensemble.leader.quotas().all(|(_, quota)| quota.is_exceeded()));
    assert_eq!(code(ensemble.write(create("/a/c"))), Some(Code::QuotaExceeded));
    assert_eq!(code(ensemble.write(set("/a/b", "12345"))), Some(Code::QuotaExceeded));
    ensemble.must(set("/a/b", "123"));
    ensemble.must(delete("/a/b"));
    ensemble.must(set("/a", "x"));
    assert!(ensemble.leader.quotas().all(|(_, quota)| !quota.is_exceeded()));
}

#[test]
fn soft_limits_and_unenforced_hard_limits_reject_nothing() {
    let mut ensemble = setup("count=2,bytes=-1");
    assert!(ensemble.leader.quotas().all(|(_, quota)| !quota.is_exceeded()));
    ensemble.must(create("/a/c"));
    assert!(ensemble.leader.quotas().all(|(_, quota)| quota.is_exceeded()));
    ensemble.must(set("/zookeeper/quota/a/zookeeper_limits", "countHardLimit=3"));
    assert_eq!(code(ensemble.write(create("/a/d"))), Some(Code::QuotaExceeded));
    ensemble.pending = Pending::new(3).with_quota_enforcement(false);
    ensemble.must(create("/a/d"));
    assert_eq!(usage(&ensemble, "/a"), (4, 16));
    ensemble.pending = Pending::new(3);
    assert_eq!(code(ensemble.write(create("/a/e"))), Some(Code::QuotaExceeded));
    ensemble.must(delete("/zookeeper/quota/a/zookeeper_limits"));
    ensemble.must(create("/a/e"));
}

#[test]
fn usage_includes_pending_txns_and_earlier_operations() {
    let mut ensemble = setup("countHardLimit=3");
    let error = |prepared: Prepared| match prepared {
        Prepared::Txn(_) => None,
        Prepared::Answer(response) => code(response),
        Prepared::Pending(zxid) => panic!("the same request is already pending at {zxid}"),
    };
    assert_eq!(error(ensemble.prepare(&Update::Write(create("/a/c")))), None);
    assert_eq!(error(ensemble.prepare(&Update::Write(create("/a/d")))), Some(Code::QuotaExceeded));
    assert_eq!(error(ensemble.prepare(&Update::Write(delete("/a/c")))), None);
    assert_eq!(error(ensemble.prepare(&Update::Write(create("/a/d")))), None);
    assert!(ensemble.pending.len() == 3, "a request waited for pending txns");
    ensemble.apply_all();
    let failed_at = |ensemble: &mut TestEnsemble, ops: Vec<WriteOp>| match ensemble.run(&Update::Multi(ops)) {
        Ok(Reply::Multi(results)) => results.into_iter().position(|result| code(result) == Some(Code::QuotaExceeded)),
        other => panic!("{other:?}"),
    };
    assert_eq!(failed_at(&mut ensemble, vec![delete("/a/b"), create("/a/e"), create("/a/f")]), Some(2));
    assert_eq!(failed_at(&mut ensemble, vec![delete("/a/b"), delete("/a/d"), create("/a/e"), create("/a/f")]), None);
    assert_eq!(usage(&ensemble, "/a"), (3, 12));
}

#[test]
fn requests_wait_for_a_pending_quota() {
    let mut ensemble = setup("");
    let op = Update::Write(create("/a/c"));
    assert!(!ensemble.pending.must_wait(&op));
    for change in [set("/zookeeper/quota/a/zookeeper_limits", "count=1"), delete("/zookeeper/quota/a/zookeeper_limits")]
    {
        ensemble.prepare(&Update::Write(change));
        assert!(ensemble.pending.must_wait(&op));
        ensemble.apply_all();
        assert!(!ensemble.pending.must_wait(&op));
    }
}

#[test]
fn nearest_quota_decides_and_all_quotas_count() {
    let mut ensemble = setup("countHardLimit=2");
    assert_eq!(code(ensemble.write(create("/a/b/c"))), Some(Code::QuotaExceeded));
    ensemble.must(create_quota("/a/b", "countHardLimit=2"));
    ensemble.must(create("/a/b/c"));
    assert_eq!(code(ensemble.write(create("/a/b/d"))), Some(Code::QuotaExceeded));
    assert_eq!((usage(&ensemble, "/a"), usage(&ensemble, "/a/b")), ((3, 12), (2, 8)));
}

#[test]
fn deleted_ephemerals_and_subtrees_reduce_the_usage() {
    let mut ensemble = setup("countHardLimit=4");
    ensemble.open_session();
    ensemble.must(create_as("/a/e", CreateMode::Ephemeral));
    ensemble.must(create_as("/a/b/e", CreateMode::Ephemeral));
    assert_eq!(code(ensemble.write(create("/a/c"))), Some(Code::QuotaExceeded));
    ensemble.prepare(&Update::CloseSession);
    ensemble.session = quorate_types::SessionId::NONE;
    ensemble.prepare(&Update::Write(create("/a/c")));
    ensemble.prepare(&Update::Write(create("/a/c/d")));
    ensemble.apply_all();
    assert_eq!(usage(&ensemble, "/a"), (4, 16));
    ensemble.run(&Update::DeleteTree { path: to_path("/a"), max: 10 }).unwrap();
    assert_eq!(usage(&ensemble, "/a"), (0, 0));
    ensemble.must(create("/a"));
    assert_eq!(usage(&ensemble, "/a"), (1, 4));
}

#[test]
fn zookeeper_stats_shows_the_usage() {
    let mut ensemble = setup("count=1");
    let stats = "/zookeeper/quota/a/zookeeper_stats";
    ensemble.must(create(stats));
    let check = |ensemble: &TestEnsemble, expected: &str| {
        let length = expected.len() as u32;
        let Ok(Reply::Data { data, stat }) = ensemble.read(&get(stats)) else { panic!() };
        assert_eq!((data, stat.data_length), (Some(Bytes::copy_from_slice(expected.as_bytes())), length));
        let Ok(Reply::Exists(Some(stat))) = ensemble.read(&ReadOp::Exists { path: to_path(stats) }) else { panic!() };
        assert_eq!((stat.data_length, stat.version), (length, 0));
        let Ok(Reply::ChildNames { stat, .. }) = ensemble.read(&ReadOp::ChildNames { path: to_path(stats) }) else {
            panic!()
        };
        assert_eq!(stat.data_length, length);
        let path = to_path("/zookeeper/quota/a");
        let after = String::from("zookeeper_limits");
        let list = ReadOp::Children { path, after, limit: 0, with_stat: false, with_data: true };
        let Ok(Reply::Children { children, .. }) = ensemble.read(&list) else { panic!() };
        assert_eq!(children[0].data, Some(Some(Bytes::copy_from_slice(expected.as_bytes()))));
        assert_eq!(children[0].stat.map(|stat| stat.data_length), Some(length));
    };
    check(&ensemble, "count=2,bytes=8");
    ensemble.must(set("/a/b", "a lot more"));
    ensemble.must(create("/a/c"));
    check(&ensemble, "count=3,bytes=18");
    // Without a quota, `zookeeper_stats` is an ordinary znode.
    ensemble.must(delete("/zookeeper/quota/a/zookeeper_limits"));
    check(&ensemble, "data");
    // A znode of this name outside of `/zookeeper/quota` is always ordinary.
    ensemble.must(create("/zookeeper_stats"));
    ensemble.must(create_quota("/a", ""));
    let Ok(Reply::Data { data, .. }) = ensemble.read(&get("/zookeeper_stats")) else { panic!() };
    assert_eq!(data, Some(Bytes::from_static(b"data")));
}

#[test]
fn quota_errors_contain_path_and_limit() {
    let mut ensemble = setup("countHardLimit=2");
    let error = ensemble.write(create("/a/c")).unwrap_err();
    let expected = "the quota of /a allows 2 znodes, not 3";
    assert_eq!((error.path(), error.detail()), (Some("/a/c"), expected));
    ensemble.must(set("/zookeeper/quota/a/zookeeper_limits", "byteHardLimit=8"));
    let error = ensemble.write(set("/a/b", "12345")).unwrap_err();
    assert_eq!(error.detail(), "the quota of /a allows 8 bytes of data, not 9");
}
