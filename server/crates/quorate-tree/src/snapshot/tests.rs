//! Tests of the snapshot format, with valid and damaged snapshots.

use alloc::format;
use alloc::vec::Vec;

use proptest::prelude::*;
use quorate_types::{CreateMode, Epoch, Perms, RequestId, Timeline, TimelineId, Update, Zxid};

use super::*;
use crate::tests::fixture::*;
use crate::{Pending, Prepared};

/// A snapshot with every kind of record except `Timeline`, and the digest of its state.
fn sample() -> (u128, Vec<u8>) {
    let mut ensemble = TestEnsemble::new();
    ensemble.open_session();
    ensemble.must(create("/a"));
    for i in 0..20 {
        ensemble.request_id = Some(RequestId { client: 0, sequence: i + 1, acknowledged_through: i / 2 });
        ensemble.must(create(&format!("/a/{i:02}")));
    }
    ensemble.request_id = None;
    ensemble.must(create_as("/e", CreateMode::Ephemeral));
    ensemble.must(create_as("/c", CreateMode::Container));
    ensemble.must(create_as("/t", CreateMode::Ttl { ttl_ms: 9 }));
    ensemble.must(create_with_acl("/locked", [entry(Perms::ALL, "digest", "u:p")].into()));
    ensemble.session = quorate_types::SessionId::NONE;
    ensemble.request_id = Some(RequestId { client: 7, sequence: 3, acknowledged_through: 0 });
    ensemble.run(&Update::Multi([create("/m"), delete("/m")].into())).unwrap();
    let mut encoder = SnapshotEncoder::new(&mut ensemble.leader);
    let mut bytes = Vec::new();
    while let Some(chunk) = encoder.next_chunk(&ensemble.leader, 700) {
        bytes.extend_from_slice(&chunk);
    }
    (ensemble.leader.digest(), bytes)
}

fn decode(chunks: &[&[u8]]) -> Result<crate::Tree, SnapshotError> {
    let mut decoder = SnapshotDecoder::new(5);
    chunks.iter().try_for_each(|chunk| decoder.push(chunk))?;
    decoder.finish()
}

#[test]
fn chunk_size_does_not_matter() {
    let (digest, bytes) = sample();
    for size in [1, 7, 100, 4096, usize::MAX] {
        let chunks: Vec<_> = bytes.chunks(size.min(bytes.len())).collect();
        assert_eq!(decode(&chunks).unwrap().digest(), digest);
    }
}

#[test]
fn snapshot_of_a_later_release_is_not_reported_as_damaged() {
    let (_, mut bytes) = sample();
    let after_header = record::HEAD_BYTES + record::Header::BYTES;
    bytes[after_header] = 99;
    let error = decode(&[&bytes]).unwrap_err();
    assert_eq!((error, error.is_of_later_release()), (SnapshotError::UnknownRecord(99), true));
    assert!(!SnapshotError::Incomplete.is_of_later_release());
}

#[test]
fn snapshots_and_digests_include_the_timeline() {
    let mut tree = crate::Tree::new(1);
    let digest_without_timeline = tree.digest();
    let zxid = Zxid::new(Epoch(2), 1);
    let Prepared::Txn(txn) = Pending::new(1).prepare_timeline_id(&tree, TimelineId(7), zxid, 0) else { unreachable!() };
    tree.apply(zxid, &txn);
    assert_ne!(tree.digest(), digest_without_timeline);
    let mut encoder = SnapshotEncoder::new(&mut tree);
    let bytes = encoder.next_chunk(&tree, CHUNK_BYTES_MAX).unwrap();
    let restored = decode(&[&bytes]).unwrap();
    let expected = Some(Timeline { id: TimelineId(7), last_zxid_without_id: zxid });
    assert_eq!((restored.timeline(), restored.digest()), (expected, tree.digest()));
    let (bytes, timeline_digest) = strip_timeline(bytes);
    let restored = decode(&[&bytes]).unwrap();
    assert_eq!((restored.timeline(), restored.digest()), (None, tree.digest().wrapping_sub(timeline_digest)));
    assert_eq!(strip_timeline(bytes.clone()), (bytes, 0));
}

#[test]
fn equal_states_have_equal_snapshots() {
    let (_, bytes) = sample();
    let mut restored = decode(&[&bytes]).unwrap();
    let mut encoder = SnapshotEncoder::new(&mut restored);
    let mut bytes_of_restored = Vec::new();
    while let Some(chunk) = encoder.next_chunk(&restored, CHUNK_BYTES_MAX) {
        bytes_of_restored.extend_from_slice(&chunk);
    }
    assert_eq!(bytes_of_restored, bytes);
}

#[test]
fn truncated_and_extended_snapshots_are_rejected() {
    let (_, bytes) = sample();
    for cut in 0..bytes.len() {
        assert!(decode(&[&bytes[..cut]]).is_err(), "cut at {cut}");
    }
    assert_eq!(decode(&[&bytes, &[7]]).err(), Some(SnapshotError::Incomplete));
    assert_eq!(decode(&[&bytes, &bytes]).err(), Some(SnapshotError::Invalid("wrong order of records")));
    assert_eq!(decode(&[&[1, 4, 0, 0, 0, 9, 0, 0, 0]]).err(), Some(SnapshotError::UnknownFormat(9)));
    assert_eq!(decode(&[&[6, 255, 255, 255, 255]]).err(), Some(SnapshotError::Invalid("wrong length of a record")));
}

#[test]
fn every_changed_byte_is_detected() {
    let (digest, mut bytes) = sample();
    for at in 0..bytes.len() {
        bytes[at] ^= 1;
        match decode(&[&bytes]) {
            Err(_) => {}
            // The digest does not cover the zxid in the header. A server that starts compares that zxid with the zxid
            // of the snapshot file.
            Ok(tree) => assert!((9..17).contains(&at) && tree.digest() == digest, "byte {at}"),
        }
        bytes[at] ^= 1;
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]
    #[test]
    fn invalid_bytes_never_panic(
        edits in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..12),
        noise in prop::collection::vec(any::<u8>(), 0..100),
        at in any::<prop::sample::Index>(),
    ) {
        let (_, mut bytes) = sample();
        for (index, byte) in edits {
            let index = index.index(bytes.len());
            bytes[index] = byte;
        }
        let _ = decode(&[&bytes]);
        let at = at.index(bytes.len());
        let _ = decode(&[&bytes[..at], &noise, &bytes[at..]]);
        let _ = decode(&[&noise]);
    }
}
