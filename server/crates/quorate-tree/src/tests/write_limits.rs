//! Limits of writes: the default ones, until the leader sets higher ones.

use alloc::format;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::limits::{ACL_ENTRIES_MAX, DATA_BYTES_MAX, MULTI_OPS_MAX, PATH_BYTES_MAX, WriteLimits};
use quorate_types::{AclEntry, Code, CreateMode, Path, Perms, Precondition, Reply, SessionSecret, Update, WriteOp};

use super::fixture::*;
use crate::{SnapshotDecoder, SnapshotEncoder};

/// Writes that each exceed one default limit, and the resulting errors.
fn large_writes() -> [(Update, Code); 4] {
    let create = |path: String, bytes, acl| {
        let path = Path::new_long(path).unwrap();
        let data = Some(Bytes::from(vec![0; bytes]));
        Update::Write(WriteOp::Create { path, data, acl, mode: CreateMode::Persistent, parents: false })
    };
    let entries: Vec<AclEntry> =
        (0..=ACL_ENTRIES_MAX).map(|number| entry(Perms::ALL, "digest", &format!("u{number}:h"))).collect();
    [
        (create(format!("/{}", "x".repeat(PATH_BYTES_MAX)), 0, open_acl()), Code::InvalidPath),
        (create("/data".into(), DATA_BYTES_MAX + 1, open_acl()), Code::TooLarge),
        (create("/acl".into(), 0, entries), Code::TooLarge),
        (Update::Multi(vec![check("/", Precondition::None); MULTI_OPS_MAX + 1]), Code::TooLarge),
    ]
}

#[test]
fn higher_limits_apply_once_they_are_set() {
    let mut ensemble = TestEnsemble::new();
    for (write, expected) in large_writes() {
        assert_eq!(code(ensemble.run(&write)), Some(expected));
    }
    ensemble.pending = ensemble.pending.with_limits(WriteLimits::for_messages(4 << 20));
    for (write, _) in large_writes() {
        assert_eq!(code(ensemble.run(&write)), None);
    }
}

#[test]
fn snapshots_hold_znodes_above_the_default_limits() {
    for (write, _) in large_writes().into_iter().take(3) {
        let mut ensemble = TestEnsemble::new();
        ensemble.pending = ensemble.pending.with_limits(WriteLimits::for_messages(4 << 20));
        ensemble.run(&write).unwrap();
        let tree = &mut ensemble.leader;
        let mut encoder = SnapshotEncoder::new(tree);
        let mut decoder = SnapshotDecoder::new(1);
        while let Some(chunk) = encoder.next_chunk(tree, usize::MAX) {
            decoder.push(&chunk).unwrap();
        }
        encoder.close(tree);
        assert_eq!(decoder.finish().unwrap().digest(), tree.digest());
    }
}

#[test]
fn session_timeouts_above_the_default_maximum_are_granted() {
    let mut ensemble = TestEnsemble::new();
    ensemble.pending =
        ensemble.pending.with_limits(WriteLimits { session_timeout_ms: 3_600_000, ..WriteLimits::default() });
    let reply = ensemble.run(&Update::OpenSession { timeout_ms: u32::MAX, secret: SessionSecret::default() });
    assert!(matches!(reply, Ok(Reply::Session { timeout_ms: 3_600_000, .. })), "{reply:?}");
}
