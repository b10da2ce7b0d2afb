//! `Now`: the time at which the replica gets an input. The caller passes it in, because the replica reads no clock.
//! `PointInTime`: a state of the past. `Elapsed`: a duration, for people.

use core::fmt;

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

/// A duration in milliseconds, displayed as "503 ms", "3.0 s" or "12 min".
#[derive(Clone, Copy, Debug)]
pub struct Elapsed(pub u64);

impl fmt::Display for Elapsed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            ms @ ..1_000 => write!(f, "{ms} ms"),
            ms @ ..600_000 => write!(f, "{}.{} s", ms / 1_000, ms % 1_000 / 100),
            ms => write!(f, "{} min", ms / 60_000),
        }
    }
}
