//! `TxnAges`: the ages of txns, by a clock that never goes back.
//!
//! The lifetimes of TTL znodes and containers are measured by this clock, not by the wall clock, which may be wrong now
//! or when a txn got its timestamp. Each server has its own clock, which counts the time that the server runs. The
//! server regularly saves this clock with marks. A mark is a zxid, and the value of the clock when the server had
//! applied all txns up to this zxid. After a restart, the age of a txn is the age of the first mark at or after its
//! zxid.
//!
//! Invariant: a computed age never exceeds the true one. It may be less by the server's downtime, by the time since the
//! marks were last saved, and by up to an eighth.

use alloc::vec::Vec;

use bytes::{Buf as _, BufMut as _};
use quorate_types::Zxid;

/// A mark is dropped if the time between its neighbours is at most the age of the newer neighbour divided by this.
const RESOLUTION: u64 = 8;

/// Encoded lengths of the clock and of a mark.
const CLOCK_BYTES: usize = 8;
const MARK_BYTES: usize = 16;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TxnAges {
    clock_ms: u64,
    /// Zxids, each with the value of the clock when it was marked, both ascending.
    marks: Vec<(Zxid, u64)>,
}

impl TxnAges {
    #[must_use]
    pub fn clock_ms(&self) -> u64 {
        self.clock_ms
    }

    pub(crate) fn advance(&mut self, elapsed_ms: u64) {
        self.clock_ms = self.clock_ms.saturating_add(elapsed_ms);
    }

    /// The latest time at which the txn may have been created.
    pub(crate) fn created_ms(&self, zxid: Zxid) -> u64 {
        let at = self.marks.partition_point(|(marked, _)| *marked < zxid);
        self.marks.get(at).map_or(self.clock_ms, |(_, clock_ms)| *clock_ms)
    }

    /// Adds a mark: all txns up to `zxid` exist now.
    pub(crate) fn mark(&mut self, zxid: Zxid) {
        if self.marks.last().is_some_and(|(marked, _)| *marked >= zxid) {
            return;
        }
        self.marks.push((zxid, self.clock_ms));
        let mut kept: Vec<(Zxid, u64)> = Vec::with_capacity(self.marks.len());
        for (at, mark) in self.marks.iter().enumerate() {
            let neighbours = kept.last().zip(self.marks.get(at + 1));
            let is_redundant = neighbours
                .is_some_and(|((_, before), (_, after))| after - before <= (self.clock_ms - after) / RESOLUTION);
            if !is_redundant {
                kept.push(*mark);
            }
        }
        self.marks = kept;
    }

    /// Clears the marks if `zxid` is after the last mark: a restore may have replaced the state in between, and the
    /// marks do not apply to the zxids of restored znodes.
    pub(crate) fn clear_unless_marked(&mut self, zxid: Zxid) {
        if self.marks.last().is_none_or(|(marked, _)| *marked < zxid) {
            self.marks.clear();
        }
    }

    /// Clears the marks, because the state was replaced.
    pub(crate) fn clear(&mut self) {
        self.marks.clear();
    }

    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(CLOCK_BYTES + MARK_BYTES * self.marks.len());
        out.put_u64_le(self.clock_ms);
        for (zxid, clock_ms) in &self.marks {
            out.put_u64_le(zxid.0);
            out.put_u64_le(*clock_ms);
        }
        out
    }

    /// `None` if the bytes are damaged.
    #[must_use]
    pub fn decode(mut bytes: &[u8]) -> Option<TxnAges> {
        if bytes.len() % MARK_BYTES != CLOCK_BYTES {
            return None;
        }
        let clock_ms = bytes.get_u64_le();
        let mut marks = Vec::with_capacity(bytes.len() / MARK_BYTES);
        while bytes.has_remaining() {
            marks.push((Zxid(bytes.get_u64_le()), bytes.get_u64_le()));
        }
        let are_ascending = marks.windows(2).all(|pair| pair[0].0 < pair[1].0 && pair[0].1 <= pair[1].1);
        let are_past = marks.last().is_none_or(|(_, marked_ms)| *marked_ms <= clock_ms);
        (are_ascending && are_past).then_some(TxnAges { clock_ms, marks })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: u64 = 24 * 3_600_000;

    #[test]
    fn ages_are_precise_to_an_eighth_and_never_too_great() {
        let mut ages = TxnAges::default();
        // One txn a minute.
        let minutes = 365 * DAY_MS / 60_000;
        for minute in 1..=minutes {
            ages.advance(60_000);
            ages.mark(Zxid(minute));
        }
        assert!(ages.marks.len() < 200, "{} marks", ages.marks.len());
        let restored = TxnAges::decode(&ages.encode()).unwrap();
        assert_eq!(restored, ages);
        for minute in (1..=minutes).step_by(997) {
            let age = restored.clock_ms - restored.created_ms(Zxid(minute));
            let exact = (minutes - minute) * 60_000;
            assert!(age <= exact && age + exact / RESOLUTION + 60_000 >= exact, "{age} of {exact}");
        }
    }

    #[test]
    fn unmarked_txns_have_age_zero() {
        let mut ages = TxnAges::default();
        ages.advance(5_000);
        ages.mark(Zxid(3));
        ages.advance(5_000);
        assert_eq!((ages.created_ms(Zxid(3)), ages.created_ms(Zxid(4))), (5_000, 10_000));
        ages.clear_unless_marked(Zxid(3));
        assert_eq!(ages.created_ms(Zxid(3)), 5_000);
        ages.clear_unless_marked(Zxid(4));
        assert_eq!(ages.created_ms(Zxid(3)), 10_000);
    }

    #[test]
    fn damaged_bytes_are_rejected() {
        let mut ages = TxnAges::default();
        ages.mark(Zxid(1));
        ages.advance(10);
        ages.mark(Zxid(2));
        let bytes = ages.encode();
        assert!(
            (0..bytes.len()).all(|len| len % MARK_BYTES == CLOCK_BYTES || TxnAges::decode(&bytes[..len]).is_none())
        );
        let mut swapped = bytes.clone();
        swapped[8..24].copy_from_slice(&bytes[24..]);
        swapped[24..].copy_from_slice(&bytes[8..24]);
        assert_eq!(TxnAges::decode(&swapped), None);
    }
}
