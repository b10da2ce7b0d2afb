//! Tests of `SetData`, `SetAcl` and `Check`: errors and their order, preconditions, timestamps.

use alloc::vec;

use bytes::Bytes;
use quorate_types::limits::DATA_BYTES_MAX;
use quorate_types::{Caller, ChangeKind, Code, Identity, Perms, Precondition, Reply, Update, WriteOp, Zxid};

use super::fixture::*;
use crate::{CLOCK_SKEW_MAX_MS, Prepared};

/// Creates `/a` (open, version 1), `/read` (only `READ` granted) and `/admin` (only `ADMIN` granted).
fn setup() -> TestEnsemble {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create("/a"));
    ensemble.must(set("/a", "one"));
    ensemble.must(create_with_acl("/read", vec![entry(Perms::READ, "world", "anyone")]));
    ensemble.must(create_with_acl("/admin", vec![entry(Perms::ADMIN, "world", "anyone")]));
    ensemble
}

fn upsert(path: &str, precondition: Precondition) -> WriteOp {
    WriteOp::SetData {
        path: to_path(path),
        data: Some(Bytes::from_static(b"up")),
        precondition,
        create: Some(open_acl()),
    }
}

#[test]
fn updates_fail_with_the_first_applicable_error() {
    let mut ensemble = setup();
    let stale = Precondition::Version(7);
    let mut fails = |op: WriteOp, expected| assert_eq!(code(ensemble.write(op.clone())), Some(expected), "{op:?}");
    fails(set_if("/none", "x", stale), Code::NoNode);
    fails(set_if("/read", "x", stale), Code::NoAuth);
    fails(set_if("/a", "x", stale), Code::BadVersion);
    fails(set_if("/a", "x", Precondition::Mzxid(Zxid(1))), Code::BadVersion);
    fails(set_if("/a", "x", Precondition::NotExists), Code::BadArguments);
    let large = Some(Bytes::from(vec![0; DATA_BYTES_MAX + 1]));
    fails(WriteOp::SetData { path: to_path("/none"), data: large, precondition: stale, create: None }, Code::TooLarge);
    fails(set_acl("/none", vec![], stale), Code::InvalidAcl);
    fails(set_acl("/none", open_acl(), stale), Code::NoNode);
    fails(set_acl("/read", open_acl(), stale), Code::NoAuth);
    fails(set_acl("/admin", open_acl(), stale), Code::BadVersion);
    fails(set_acl("/admin", open_acl(), Precondition::NotExists), Code::BadArguments);
    fails(check("/none", stale), Code::NoNode);
    fails(check("/admin", stale), Code::NoAuth);
    fails(check("/read", stale), Code::BadVersion);
    fails(check("/read", Precondition::NotExists), Code::NodeExists);
    fails(check("/admin", Precondition::NotExists), Code::NoAuth);
    fails(upsert("/a", stale), Code::BadArguments);
    fails(upsert("/none/child", Precondition::None), Code::NoParent);
    fails(upsert("/read/child", Precondition::None), Code::NoAuth);
    fails(upsert("/read", Precondition::None), Code::NoAuth);
    fails(set("/zookeeper/config", "x"), Code::NoAuth);
}

#[test]
fn updates_succeed_if_the_precondition_holds() {
    let mut ensemble = setup();
    let mzxid = ensemble.stat("/a").mzxid;
    assert_eq!(ensemble.write(check("/a", Precondition::Version(1))), Ok(Reply::Checked));
    assert_eq!(ensemble.write(check("/none", Precondition::NotExists)), Ok(Reply::Checked));
    assert_eq!(ensemble.must(set_if("/a", "x", Precondition::Version(1))).unwrap().version, 2);
    let stale = set_if("/a", "y", Precondition::Mzxid(mzxid));
    assert_eq!(code(ensemble.write(stale)), Some(Code::BadVersion));
    let mzxid = ensemble.stat("/a").mzxid;
    assert_eq!(ensemble.must(set_if("/a", "y", Precondition::Mzxid(mzxid))).unwrap().version, 3);
    assert_eq!(ensemble.must(set_acl("/a", open_acl(), Precondition::Version(0))).unwrap().aversion, 1);
    assert_eq!(ensemble.must(set_acl("/a", open_acl(), Precondition::Version(1))).unwrap().aversion, 2);
}

#[test]
fn checks_need_no_txn() {
    let mut ensemble = setup();
    let before = ensemble.last;
    assert_eq!(ensemble.write(check("/a", Precondition::None)), Ok(Reply::Checked));
    assert_eq!(ensemble.last, before);
}

#[test]
fn upsert_reports_whether_it_created_the_znode() {
    let mut ensemble = setup();
    let Ok(Reply::Created { path, stat }) = ensemble.write(upsert("/new", Precondition::None)) else { panic!() };
    assert_eq!((path.as_str(), stat.version, stat.czxid), ("/new", 0, ensemble.last));
    let Ok(Reply::Changed { stat }) = ensemble.write(upsert("/new", Precondition::None)) else { panic!() };
    assert_eq!((stat.version, stat.mzxid), (1, ensemble.last));
}

#[test]
fn data_changes_contain_old_and_new_data() {
    let mut ensemble = setup();
    ensemble.must(set("/a", "two"));
    let [change] = &ensemble.changes[..] else { panic!() };
    assert_eq!((change.kind, change.path.as_str()), (ChangeKind::DataChanged, "/a"));
    assert_eq!((change.data.as_deref(), change.previous_data.as_deref()), (Some(&b"two"[..]), Some(&b"one"[..])));
    let null = WriteOp::SetData { path: to_path("/a"), data: None, precondition: Precondition::None, create: None };
    ensemble.must(null);
    assert_eq!((&ensemble.changes[0].data, ensemble.stat("/a").data_length), (&None, 0));
    ensemble.must(set("/a", ""));
    assert_eq!(ensemble.changes[0].previous_data, None);
    let Ok(Reply::Data { data, .. }) = ensemble.read(&get("/a")) else { panic!() };
    assert_eq!(data.as_deref(), Some(&b""[..]));
}

#[test]
fn acl_changes_take_effect_without_an_event() {
    let mut ensemble = setup();
    ensemble.must(set_acl("/a", vec![entry(Perms::ALL, "digest", "u:p")], Precondition::None));
    assert!(ensemble.changes.is_empty());
    assert_eq!(code(ensemble.write(set("/a", "x"))), Some(Code::NoAuth));
    assert_eq!(code(ensemble.read(&get("/a"))), Some(Code::NoAuth));
    ensemble.caller = Caller::new(vec![Identity { scheme: "digest".into(), id: "u:p".into() }]);
    ensemble.must(set("/a", "x"));
}

#[test]
fn versions_skip_minus_one() {
    let mut ensemble = setup();
    for tree in [&mut ensemble.leader, &mut ensemble.follower] {
        let id = tree.lookup("/a").unwrap();
        tree.update_stat(id, "/a", |tree| tree.slab[id].version = -2);
    }
    assert_eq!(ensemble.must(set("/a", "x")).unwrap().version, 0);
    assert_eq!(ensemble.must(set_acl("/zookeeper/quota", open_acl(), Precondition::None)).unwrap().aversion, 1);
    ensemble.caller = Caller::server();
    assert_eq!(ensemble.must(set_acl("/zookeeper/config", open_acl(), Precondition::None)).unwrap().aversion, 0);
}

#[test]
fn timestamps_follow_a_corrected_wall_clock() {
    let mut ensemble = setup();
    let mut set_at = |wall_ms| {
        ensemble.wall_ms = wall_ms;
        // The timestamp must also be correct after a pending txn.
        let pending = ensemble.prepare(&Update::Write(set("/a", "x")));
        assert!(matches!(pending, Prepared::Txn(_)));
        let mtime_ms = ensemble.must(set("/a", "x")).unwrap().mtime_ms;
        // Another server becomes the leader.
        ensemble.pending.clear();
        mtime_ms
    };
    const DAY_MS: i64 = 86_400_000;
    assert_eq!((set_at(5_000 + DAY_MS), set_at(6_000)), (5_000 + DAY_MS, 6_000));
    // The clocks of two leaders may differ slightly.
    assert_eq!((set_at(6_000 - CLOCK_SKEW_MAX_MS), set_at(5_999 - CLOCK_SKEW_MAX_MS)), (6_000, 4_999));
}
