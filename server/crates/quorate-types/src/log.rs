//! `LogPosition` and `LogHints`: data about the log that the agreement protocol and the storage exchange.

use crate::Zxid;

/// The position after the record `zxid`. Two logs that both have this position are identical up to it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogPosition {
    /// The last record before the position; [`Zxid::ZERO`] at the beginning of the log.
    pub zxid: Zxid,
    /// Chain hash of the log up to and including that record; 0 at the beginning.
    pub chain: u64,
}

/// Metadata in each batch of the log. It makes the next start faster, and helps to detect a wrong state. Correctness
/// does not depend on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LogHints {
    /// The last record known to be committed when the batch was written. It may be later than the end of this log.
    pub commit: Zxid,
    /// The last record applied to the replicated state when `digest` was computed from it.
    pub digest_zxid: Zxid,
    pub digest: u128,
}

impl LogHints {
    /// The hints that remain valid once the log is truncated to end at `zxid`.
    #[must_use]
    pub fn cut_after(self, zxid: Zxid) -> LogHints {
        let commit = self.commit.min(zxid);
        if self.digest_zxid > zxid { LogHints { commit, ..LogHints::default() } } else { LogHints { commit, ..self } }
    }
}
