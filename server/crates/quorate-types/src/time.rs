//! `Now`: the time at which the replica gets an input. The caller passes it in, because the replica reads no clock.
//! `PointInTime`: a state of the past.

use crate::Zxid;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Now {
    /// Time since an arbitrary origin; never decreases. For timeouts.
    pub monotonic_ms: u64,
    /// Time since the Unix epoch; may jump. For the timestamps of znodes.
    pub wall_ms: i64,
}

/// A state of the past, as a client names it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PointInTime {
    /// The state with all txns up to and including this zxid.
    Zxid(Zxid),
    /// The state after the last txn whose time is not later than this one, in ms since the Unix epoch.
    TimeMs(i64),
}

impl PointInTime {
    /// Whether a txn with this zxid and time is not later than the point.
    #[must_use]
    pub fn includes(self, zxid: Zxid, time_ms: i64) -> bool {
        match self {
            PointInTime::Zxid(last) => zxid <= last,
            PointInTime::TimeMs(last_ms) => time_ms <= last_ms,
        }
    }
}
