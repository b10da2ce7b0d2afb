//! Tests of the expiry of containers and TTL znodes.
//!
//! When a test begins, the wall clock is at 1000 ms, and the clock that measures lifetimes is at 0.

use alloc::vec::Vec;

use quorate_types::{ChangeKind, Code, CreateMode, NodeKind, Reply, Update};

use super::fixture::*;
use crate::{CONTAINER_GRACE_MS, ExpiredZnode, Prepared, SnapshotDecoder, SnapshotEncoder, Tree, TxnAges};

/// The expired znodes when the wall clock shows `wall_ms`.
fn expired(ensemble: &mut TestEnsemble, wall_ms: i64) -> Vec<ExpiredZnode> {
    ensemble.advance_clock(wall_ms);
    let expired = ensemble.leader.expired_znodes(100);
    assert_eq!(ensemble.follower.expired_znodes(100), expired);
    expired
}

fn expired_paths(ensemble: &mut TestEnsemble, wall_ms: i64) -> Vec<alloc::string::String> {
    expired(ensemble, wall_ms).into_iter().map(|znode| znode.path).collect()
}

#[test]
fn ttl_znodes_expire_after_their_last_change() {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create_as("/t", CreateMode::Ttl { ttl_ms: 50 }));
    assert_eq!(ensemble.stat("/t").ephemeral_owner, quorate_types::SessionId::NONE);
    assert_eq!(ensemble.leader.next_expiry_ms(), Some(51));
    assert_eq!(
        (expired_paths(&mut ensemble, 1050), expired_paths(&mut ensemble, 1051)),
        ([].into(), ["/t".into()].into())
    );
    ensemble.must(set("/t", "x"));
    assert_eq!(ensemble.leader.next_expiry_ms(), Some(102));
    // A znode with children does not expire, and creating or deleting them does not extend its lifetime.
    ensemble.must(create("/t/child"));
    assert_eq!(ensemble.leader.next_expiry_ms(), None);
    ensemble.advance_clock(5_000);
    ensemble.must(delete("/t/child"));
    assert_eq!(ensemble.leader.next_expiry_ms(), Some(102));
    ensemble.must(delete("/t"));
    assert_eq!(ensemble.leader.next_expiry_ms(), None);
}

#[test]
fn containers_expire_after_their_last_child() {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create_as("/c", CreateMode::Container));
    assert_eq!(ensemble.leader.next_expiry_ms(), None, "a container that never had a child stays");
    ensemble.must(create("/c/a"));
    ensemble.must(create("/c/b"));
    ensemble.advance_clock(2_000);
    ensemble.must(delete("/c/a"));
    assert_eq!(ensemble.leader.next_expiry_ms(), None);
    ensemble.must(delete("/c/b"));
    assert_eq!(ensemble.leader.next_expiry_ms(), Some(1_000 + CONTAINER_GRACE_MS + 1));
    ensemble.must(set("/c", "x"));
    assert_eq!(ensemble.leader.next_expiry_ms(), Some(1_000 + CONTAINER_GRACE_MS + 1));
    ensemble.must(create("/c/d"));
    assert_eq!(ensemble.leader.next_expiry_ms(), None);
}

#[test]
fn containers_can_expire_sooner_than_usual() {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create_as("/c", CreateMode::Container));
    ensemble.must(create("/c/a"));
    ensemble.advance_clock(2_000);
    ensemble.must(delete("/c/a"));
    ensemble.must(create_as("/t", CreateMode::Ttl { ttl_ms: 5_000 }));
    for (wall_ms, expected) in [(2_100, 0), (2_101, 1)] {
        ensemble.advance_clock(wall_ms);
        let expired = ensemble.leader.expired_with_grace(9, 100);
        assert_eq!(expired.iter().filter(|znode| znode.path == "/c").count(), expected, "{wall_ms}: {expired:?}");
        assert_eq!((expired.len(), ensemble.leader.expired_znodes(9).len()), (expected, 0));
    }
}

#[test]
fn expired_znodes_are_sorted_by_deadline() {
    let mut ensemble = TestEnsemble::new();
    for (path, ttl_ms) in [("/late", 30), ("/early", 10), ("/middle", 20)] {
        ensemble.must(create_as(path, CreateMode::Ttl { ttl_ms }));
    }
    assert_eq!(expired_paths(&mut ensemble, 9000), ["/early", "/middle", "/late"]);
    assert_eq!(ensemble.leader.expired_znodes(2).len(), 2);
    let znode = expired(&mut ensemble, 9000).remove(0);
    assert_eq!(znode.kind, NodeKind::Ttl { ttl_ms: 10 });
    let Prepared::Txn(txn) = ensemble.prepare_expiry(&znode) else { panic!() };
    assert_eq!(crate::reply(ensemble.last, &txn), Reply::Deleted);
    ensemble.changes.clear();
    ensemble.apply_all();
    assert_eq!((ensemble.changes[0].kind, ensemble.changes[0].path.as_str()), (ChangeKind::Deleted, "/early"));
}

#[test]
fn znodes_that_expire_together_are_sorted_by_path() {
    let mut ensemble = TestEnsemble::new();
    // The TTL znodes get the ids of these znodes, the greatest id first. Sorted by id, their paths would be reversed.
    for write in [create, delete] {
        for other in 0..20 {
            ensemble.must(write(&alloc::format!("/other-{other}")));
        }
    }
    let create_ttl = |number| create_as(&alloc::format!("/{number}"), CreateMode::Ttl { ttl_ms: 10 });
    ensemble.run(&Update::Multi((10..30).map(create_ttl).collect())).unwrap();
    let paths = expired_paths(&mut ensemble, 9_000);
    assert!(paths.len() == 20 && paths.is_sorted(), "{paths:?}");
}

#[test]
fn pending_changes_prevent_expiry() {
    let mut ensemble = TestEnsemble::new();
    for path in ["/set", "/child", "/gone", "/recreated", "/other-kind"] {
        ensemble.must(create_as(path, CreateMode::Ttl { ttl_ms: 10 }));
    }
    ensemble.must(create_as("/container", CreateMode::Container));
    ensemble.must(create("/container/child"));
    ensemble.must(delete("/container/child"));
    let expired_znodes = expired(&mut ensemble, 90_000);
    assert_eq!(expired_znodes.len(), 6);
    let ops = [
        set("/set", "x"),
        create("/child/c"),
        delete("/gone"),
        delete("/recreated"),
        create_as("/recreated", CreateMode::Ttl { ttl_ms: 10 }),
        delete("/other-kind"),
        create("/other-kind"),
        create("/container/again"),
    ];
    ops.into_iter().for_each(|op| drop(ensemble.prepare(&Update::Write(op))));
    for changes in ["pending", "applied"] {
        for znode in &expired_znodes {
            let answer = ensemble.prepare_expiry(znode);
            let refused = matches!(&answer, Prepared::Answer(Err(error)) if error.code() == Code::BadVersion);
            assert!(refused, "with {changes} changes: {znode:?}: {answer:?}");
        }
        ensemble.apply_all();
    }
}

#[test]
fn pending_child_extends_lifetime_of_container() {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create_as("/c", CreateMode::Container));
    ensemble.must(create("/c/a"));
    ensemble.must(delete("/c/a"));
    let container = expired(&mut ensemble, 90_000).remove(0);
    ensemble.prepare(&Update::Write(create("/c/b")));
    ensemble.prepare(&Update::Write(delete("/c/b")));
    assert!(matches!(ensemble.prepare_expiry(&container), Prepared::Answer(Err(_))));
    ensemble.apply_all();
    assert_eq!(ensemble.leader.next_expiry_ms(), Some(89_000 + CONTAINER_GRACE_MS + 1));
}

/// The tree of a server after a restart from a snapshot.
pub(super) fn restarted(ensemble: &mut TestEnsemble, ages: TxnAges) -> Tree {
    let mut encoder = SnapshotEncoder::new(&mut ensemble.leader);
    let mut decoder = SnapshotDecoder::new(1);
    while let Some(chunk) = encoder.next_chunk(&ensemble.leader, usize::MAX) {
        decoder.push(&chunk).unwrap();
    }
    let mut tree = decoder.finish().unwrap();
    tree.resume_ages(ages);
    tree
}

#[test]
fn lifetimes_continue_after_a_restart() {
    let mut ensemble = TestEnsemble::new();
    ensemble.must(create_as("/t", CreateMode::Ttl { ttl_ms: 50 }));
    ensemble.must(create_as("/busy", CreateMode::Ttl { ttl_ms: 50 }));
    ensemble.must(create("/busy/child"));
    ensemble.must(create_as("/c", CreateMode::Container));
    ensemble.must(create("/c/child"));
    ensemble.must(delete("/c/child"));
    ensemble.must(create_as("/never-used", CreateMode::Container));
    ensemble.leader.mark_ages();
    ensemble.advance_clock(1_040);
    let ages = ensemble.leader.mark_ages().unwrap().clone();
    let restored = restarted(&mut ensemble, ages.clone());
    assert_eq!((restored.next_expiry_ms(), restored.ages().clock_ms()), (ensemble.leader.next_expiry_ms(), 40));
    // Lifetimes begin again without saved ages, and with ages that are older than the snapshot.
    assert_eq!(restarted(&mut ensemble, TxnAges::default()).next_expiry_ms(), Some(51));
    ensemble.must(create("/later"));
    assert_eq!(restarted(&mut ensemble, ages).next_expiry_ms(), Some(91));
    let mut restored = restarted(&mut ensemble, TxnAges::default());
    restored.advance_clock(CONTAINER_GRACE_MS + 1);
    let paths: Vec<_> = restored.expired_znodes(9).into_iter().map(|znode| znode.path).collect();
    assert_eq!(paths, ["/t", "/c"]);
}

#[test]
fn wrong_wall_clocks_do_not_affect_lifetimes() {
    let mut ensemble = TestEnsemble::new();
    for wrong_by_ms in [86_400_000, -100_000] {
        ensemble.wall_ms += wrong_by_ms;
        ensemble.must(create_as("/t", CreateMode::Ttl { ttl_ms: 50 }));
        ensemble.must(create_as("/c", CreateMode::Container));
        ensemble.must(create("/c/child"));
        ensemble.must(delete("/c/child"));
        ensemble.wall_ms -= wrong_by_ms;
        let now_ms = ensemble.wall_ms;
        assert_eq!(expired_paths(&mut ensemble, now_ms + 50), [""; 0]);
        assert_eq!(expired_paths(&mut ensemble, now_ms + 51), ["/t"]);
        ensemble.must(delete("/t"));
        let empty_until_ms = now_ms + CONTAINER_GRACE_MS as i64;
        assert_eq!(expired_paths(&mut ensemble, empty_until_ms), [""; 0]);
        assert_eq!(expired_paths(&mut ensemble, empty_until_ms + 1), ["/c"]);
        ensemble.must(delete("/c"));
    }
}
