//! `Zxid`: the position of a record in the history of the ensemble. `Epoch`: the term of a leader.

use core::fmt;

/// The term of one leader. Every established leader has a greater epoch than all earlier leaders.
///
/// Epochs are less than 2^31, because clients compare zxids as signed 64-bit integers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Epoch(pub u32);

impl Epoch {
    /// The greatest epoch for which every zxid is positive as an `i64`.
    pub const MAX: Epoch = Epoch(0x7fff_ffff);

    /// # Panics
    /// At [`Epoch::MAX`], after two billion elections.
    #[must_use]
    pub fn next(self) -> Epoch {
        assert!(self < Epoch::MAX, "epoch {} is the last one", self.0);
        Epoch(self.0 + 1)
    }
}

/// The identifier of a txn, or of another record of the log: the epoch in the upper 32 bits, and a counter within the
/// epoch in the lower 32.
///
/// Zxids are in the order of the history. `(e, 0)` is the marker that begins epoch `e`, and `(e, 1)` is the record
/// after the marker. [`Zxid::ZERO`] is less than the zxid of every record. `Display` writes a zxid like ZooKeeper, in
/// unpadded hexadecimal.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Zxid(pub u64);

impl Zxid {
    /// The first record of every ensemble.
    pub const FIRST: Zxid = Zxid(1 << 32);

    pub const ZERO: Zxid = Zxid(0);

    #[must_use]
    pub const fn new(epoch: Epoch, counter: u32) -> Zxid {
        Zxid(((epoch.0 as u64) << 32) | counter as u64)
    }

    #[must_use]
    pub const fn epoch(self) -> Epoch {
        Epoch((self.0 >> 32) as u32)
    }

    /// 0 for the marker of the epoch.
    #[must_use]
    pub const fn counter(self) -> u32 {
        self.0 as u32
    }

    /// The next zxid of the same epoch.
    ///
    /// # Panics
    /// If the counter is exhausted. The leader begins a new epoch well before that.
    #[must_use]
    pub fn next(self) -> Zxid {
        assert!(self.counter() < u32::MAX, "counter of {self} is exhausted");
        Zxid(self.0 + 1)
    }

    /// Whether a record with this zxid may directly follow the record `prev`: this zxid has the next counter of the
    /// same epoch, or is the marker of a later epoch.
    #[must_use]
    pub const fn follows(self, prev: Zxid) -> bool {
        if self.counter() == 0 { self.epoch().0 > prev.epoch().0 } else { self.0 == prev.0.wrapping_add(1) }
    }
}

impl fmt::Display for Zxid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#x}", self.0)
    }
}

impl fmt::Debug for Zxid {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "({},{})", self.epoch().0, self.counter())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn next_counter_or_later_marker_follows() {
        let z = |e, c| Zxid::new(Epoch(e), c);
        let check = |prev, next: Zxid, expected| assert_eq!(next.follows(prev), expected, "{prev:?} {next:?}");
        check(z(1, 0), z(1, 1), true);
        check(z(1, 7), z(2, 0), true);
        check(z(1, 7), z(9, 0), true);
        check(Zxid::ZERO, z(1, 0), true);
        check(z(1, 7), z(1, 7), false);
        check(z(1, 7), z(1, 9), false);
        check(z(1, 7), z(2, 1), false);
        check(z(2, 0), z(1, 0), false);
        check(z(2, 0), z(2, 0), false);
        check(Zxid(u64::MAX), z(0, 1), false);
    }
}
