//! `LagTracker`: the times at which pings were sent, and the last commit at each of these times. They determine the
//! round trip time of a ping, and how long a learner has lacked a committed record. If a ping confirms reads, it is not
//! recorded: under many reads, such pings would soon displace all earlier pings.

use alloc::collections::VecDeque;
use quorate_types::Zxid;

/// Number of the latest pings whose round trip time can be measured.
const PINGS_MAX: usize = 64;

/// Number of the latest commits that are kept, at most one for each ping. A lag that began earlier is reported as if it
/// had begun with the oldest of these commits.
const COMMITS_MAX: usize = 1_024;

#[derive(Clone, Debug, Default)]
pub(super) struct LagTracker {
    /// The sequence number of each ping, and the time at which it was sent. The newest is last.
    pings: VecDeque<(u64, u64)>,
    /// The last committed record at each ping, and the time of the ping. Pings without a new commit are left out.
    commits: VecDeque<(Zxid, u64)>,
}

impl LagTracker {
    pub(super) fn record_ping(&mut self, seq: u64, commit: Zxid, now_ms: u64) {
        if self.pings.len() == PINGS_MAX {
            self.pings.pop_front();
        }
        self.pings.push_back((seq, now_ms));
        if self.commits.back().is_some_and(|(last, _)| *last >= commit) {
            return;
        }
        if self.commits.len() == COMMITS_MAX {
            self.commits.pop_front();
        }
        self.commits.push_back((commit, now_ms));
    }

    pub(super) fn round_trip_ms(&self, seq: u64, now_ms: u64) -> Option<u64> {
        let at = self.pings.partition_point(|(sent, _)| *sent < seq);
        self.pings.get(at).filter(|(sent, _)| *sent == seq).map(|(_, sent_ms)| now_ms.saturating_sub(*sent_ms))
    }

    /// How long a learner has lacked a committed record, if `matched` is its last record. Accurate to one ping
    /// interval; 0 if it lacks none.
    pub(super) fn lag_ms(&self, matched: Zxid, now_ms: u64) -> u64 {
        let at = self.commits.partition_point(|(commit, _)| *commit <= matched);
        self.commits.get(at).map_or(0, |(_, since_ms)| now_ms.saturating_sub(*since_ms))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lag_starts_at_first_missing_commit() {
        let mut tracker = LagTracker::default();
        for (seq, commit) in [(1, 10), (2, 10), (3, 12), (4, 15)] {
            tracker.record_ping(seq, Zxid(commit), seq * 100);
        }
        let lags = [9, 10, 11, 12, 14, 15, 99].map(|matched| tracker.lag_ms(Zxid(matched), 450));
        assert_eq!(lags, [350, 150, 150, 50, 50, 0, 0]);
        assert_eq!([1, 4, 5].map(|seq| tracker.round_trip_ms(seq, 450)), [Some(350), Some(50), None]);
    }

    #[test]
    fn pings_and_commits_are_bounded() {
        let mut tracker = LagTracker::default();
        for seq in 0..10_000 {
            tracker.record_ping(seq, Zxid(seq), seq);
        }
        assert_eq!((tracker.pings.len(), tracker.commits.len()), (PINGS_MAX, COMMITS_MAX));
        assert_eq!(tracker.lag_ms(Zxid(0), 9_999), COMMITS_MAX as u64 - 1);
        assert_eq!(tracker.round_trip_ms(0, 9_999), None);
    }
}
