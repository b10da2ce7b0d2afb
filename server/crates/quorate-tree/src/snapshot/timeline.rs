//! Removes the timeline from a snapshot.

use bytes::{Bytes, BytesMut};

use super::record::{self, Fields, HEAD_BYTES, Header, Kind, TIMELINE_BYTES};
use crate::timeline;

/// Removes the timeline from a snapshot. `beginning` has at least the first 100 bytes of the stream. Returns
/// `beginning` without the timeline, and the amount by which this decreases the digest of the state.
///
/// A restored state gets a new timeline.
#[must_use]
pub fn strip_timeline(beginning: Bytes) -> (Bytes, u128) {
    let start = HEAD_BYTES + Header::BYTES;
    let end = start + HEAD_BYTES + TIMELINE_BYTES;
    let Some(record) = beginning.get(start..end).filter(|record| record[0] == Kind::Timeline as u8) else {
        return (beginning, 0);
    };
    let Ok(timeline) = record::read_timeline(&mut Fields(&record[HEAD_BYTES..])) else { return (beginning, 0) };
    let term = timeline::digest_term(timeline);
    let mut stripped = BytesMut::with_capacity(beginning.len());
    stripped.extend_from_slice(&beginning[..start - size_of::<u128>()]);
    let digest = beginning[start - size_of::<u128>()..start].try_into().map_or(0, u128::from_le_bytes);
    stripped.extend_from_slice(&digest.wrapping_sub(term).to_le_bytes());
    stripped.extend_from_slice(&beginning[end..]);
    (stripped.freeze(), term)
}
