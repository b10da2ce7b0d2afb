//! Tests of multis: all operations are applied, or none.

use alloc::format;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::limits::{DATA_BYTES_MAX, MULTI_OPS_MAX};
use quorate_types::{Code, CreateMode, Precondition, Reply, Response, SessionId, Update, WriteOp};

use super::fixture::*;

/// The error codes of a multi's results, `None` for successful ones.
fn codes(response: Response) -> Vec<Option<Code>> {
    match response {
        Ok(Reply::Multi(results)) => results.into_iter().map(code).collect(),
        other => panic!("{other:?}"),
    }
}

#[test]
fn later_operations_see_the_effects_of_earlier_ones() {
    let mut ensemble = TestEnsemble::new();
    let sequential = create_as("/a/s", CreateMode::PersistentSequential);
    let ops = vec![
        create("/a"),
        create("/a/b"),
        set_if("/a", "x", Precondition::Version(0)),
        check("/a", Precondition::Version(1)),
        sequential.clone(),
        sequential,
        delete("/a/b"),
        set_acl("/a", open_acl(), Precondition::Version(0)),
    ];
    let Ok(Reply::Multi(results)) = ensemble.run(&Update::Multi(ops)) else { panic!() };
    let zxid = ensemble.last;
    let stat = ensemble.stat("/a");
    assert!(matches!(&results[0], Ok(Reply::Created { stat, .. }) if stat.czxid == zxid && stat.num_children == 0));
    assert!(matches!(&results[2], Ok(Reply::Changed { stat }) if stat.version == 1 && stat.num_children == 1));
    assert_eq!(results[3], Ok(Reply::Checked));
    assert!(matches!(&results[4], Ok(Reply::Created { path, .. }) if path == "/a/s0000000001"));
    assert!(matches!(&results[5], Ok(Reply::Created { path, .. }) if path == "/a/s0000000002"));
    assert_eq!(results[6], Ok(Reply::Deleted));
    assert_eq!(results[7], Ok(Reply::Changed { stat }));
    assert_eq!((stat.mzxid, stat.czxid, stat.num_children, stat.cversion), (zxid, zxid, 2, 4));
    assert_eq!(ensemble.changes.iter().map(|change| change.index).collect::<Vec<_>>(), [0, 1, 2, 3, 4, 5]);
}

#[test]
fn a_failed_multi_changes_nothing_and_uses_no_sequence_number() {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create("/q"));
    let before = ensemble.stat("/q");
    let digest = ensemble.leader.digest();
    let last = ensemble.last;
    let sequential = create_as("/q/x", CreateMode::PersistentSequential);
    let ops = vec![create("/m"), sequential.clone(), set("/nope", "x"), delete("/m")];
    let not_applied = Some(Code::NotApplied);
    assert_eq!(codes(ensemble.run(&Update::Multi(ops))), [not_applied, not_applied, Some(Code::NoNode), not_applied]);
    assert_eq!((ensemble.stat("/q"), ensemble.leader.digest(), ensemble.last), (before, digest, last));
    assert!(ensemble.pending.is_clean());
    assert_eq!(created(ensemble.write(sequential)), "/q/x0000000000");
}

#[test]
fn multis_without_changes_need_no_txn() {
    let mut ensemble = TestEnsemble::new();
    let last = ensemble.last;
    assert_eq!(ensemble.run(&Update::Multi(vec![])), Ok(Reply::Multi(vec![])));
    let guards = vec![check("/", Precondition::None), check("/x", Precondition::NotExists)];
    assert_eq!(ensemble.run(&Update::Multi(guards)), Ok(Reply::Multi(vec![Ok(Reply::Checked), Ok(Reply::Checked)])));
    assert_eq!(ensemble.last, last);
}

#[test]
fn invalid_arguments_fail_at_their_operation() {
    let mut ensemble = TestEnsemble::new();
    let ops = vec![create("/a"), create_as("/t", CreateMode::Ttl { ttl_ms: 0 })];
    assert_eq!(codes(ensemble.run(&Update::Multi(ops))), [Some(Code::NotApplied), Some(Code::BadArguments)]);
    let ops = vec![create_as("/e", CreateMode::Ephemeral), create("/a")];
    assert_eq!(codes(ensemble.run(&Update::Multi(ops))), [Some(Code::SessionRequired), Some(Code::NotApplied)]);
    let parents = WriteOp::Create {
        path: to_path("/p/q"),
        data: None,
        acl: open_acl(),
        mode: CreateMode::Persistent,
        parents: true,
    };
    assert_eq!(codes(ensemble.run(&Update::Multi(vec![parents.clone()]))), [Some(Code::BadArguments)]);
    // `parents` is valid if no parent is missing.
    assert_eq!(codes(ensemble.run(&Update::Multi(vec![create("/p"), parents]))), [None, None]);
}

#[test]
fn oversized_multis_fail_as_a_whole() {
    let mut ensemble = TestEnsemble::new();
    let many = vec![check("/", Precondition::None); MULTI_OPS_MAX + 1];
    assert_eq!(code(ensemble.run(&Update::Multi(many))), Some(Code::TooLarge));
    let create_large = |i| WriteOp::Create {
        path: to_path(&format!("/large-{i}")),
        data: Some(Bytes::from(vec![0; DATA_BYTES_MAX])),
        acl: open_acl(),
        mode: CreateMode::Persistent,
        parents: false,
    };
    let large: Vec<_> = (0..5).map(create_large).collect();
    assert_eq!(code(ensemble.run(&Update::Multi(large.clone()))), Some(Code::TooLarge));
    assert!(ensemble.pending.is_clean());
    assert_eq!(codes(ensemble.run(&Update::Multi(large[..4].to_vec()))), [None; 4]);
    ensemble.session = SessionId(3);
    assert_eq!(code(ensemble.run(&Update::Multi(vec![]))), Some(Code::SessionExpired));
}
