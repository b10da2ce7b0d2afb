//! `Retention`: decides how much of the archive stays.
//!
//! The log is useful only from a *base* on: a snapshot, or the empty state. So the archive shrinks from one base to the
//! next. Hourly backups would leave 72 snapshots in three days, and a few are enough to shrink in small steps. A
//! replay cannot cross a restore, so the first snapshot after one stays, too.

use quorate_types::Zxid;

/// A snapshot stays if it is this fraction of the retention time later than the last one that stays.
const TIME_STEPS: u64 = 4;

/// A snapshot also stays if the log since the last one takes this fraction of the space, and more than the snapshot.
const SPACE_STEPS: u64 = 8;

/// Txns expire later by this fraction of the retention, at most by the maximum. A client that asks for exactly the
/// retention has computed its time a moment ago, by another clock.
const SLACK_DIVISOR: u64 = 10;
const SLACK_MAX_MS: u64 = 60_000;

/// A state from which the log can be replayed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Base {
    pub zxid: Zxid,
    /// The time of the last txn in the state.
    pub time_ms: i64,
    /// The size of the snapshot.
    pub bytes: u64,
    /// Whether there may be a restore between the previous base and this one, or the clock went back there.
    pub follows_break: bool,
}

/// The limits of the archive. By default it keeps nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Retention {
    pub duration_ms: u64,
    pub bytes_max: u64,
    /// The archive shrinks while the volume has less free space.
    pub free_bytes_min: u64,
}

impl Retention {
    /// The time before which txns have expired.
    #[must_use]
    pub fn horizon_ms(&self, now_ms: i64) -> i64 {
        let slack_ms = (self.duration_ms / SLACK_DIVISOR).min(SLACK_MAX_MS);
        now_ms.saturating_sub_unsigned(self.duration_ms.saturating_add(slack_ms))
    }

    /// Returns the archived bases that stay, oldest first. `segments` has the last zxid and the size of each archived
    /// segment. `end_ms` is the time of the first base after the archive.
    pub(super) fn select(
        &self,
        bases: &[Base],
        segments: &[(Zxid, u64)],
        end_ms: i64,
        free_bytes: u64,
        now_ms: i64,
    ) -> Vec<Base> {
        let log_after = |zxid| log_after(zxid, segments);
        let bytes_of = |bases: &[Base]| bytes_of(bases, segments);
        let bytes_max = self.bytes_max.min((bytes_of(bases) + free_bytes).saturating_sub(self.free_bytes_min));
        let mut kept: Vec<Base> = Vec::new();
        for base in bases {
            let is_a_step = |last: &Base| {
                base.time_ms.abs_diff(last.time_ms) >= self.duration_ms / TIME_STEPS
                    || log_after(last.zxid) - log_after(base.zxid) >= base.bytes.max(bytes_max / SPACE_STEPS)
            };
            if base.follows_break || kept.last().is_none_or(is_a_step) {
                kept.push(*base);
            }
        }
        let expired_ms = self.horizon_ms(now_ms);
        while !kept.is_empty() {
            let next_ms = kept.get(1).map_or(end_ms, |next| next.time_ms);
            // The next base may have its time from a clock that was behind.
            if next_ms.max(kept[0].time_ms) > expired_ms && bytes_of(&kept) <= bytes_max {
                break;
            }
            kept.remove(0);
        }
        kept
    }
}

/// The size of an archive with these bases.
pub(super) fn bytes_of(bases: &[Base], segments: &[(Zxid, u64)]) -> u64 {
    let log_bytes = bases.first().map_or(0, |oldest| log_after(oldest.zxid, segments));
    log_bytes + bases.iter().map(|base| base.bytes).sum::<u64>()
}

fn log_after(zxid: Zxid, segments: &[(Zxid, u64)]) -> u64 {
    segments.iter().filter(|(last, _)| *last > zxid).map(|(_, bytes)| bytes).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR_MS: i64 = 3_600_000;
    const THREE_DAYS: Retention =
        Retention { duration_ms: 72 * HOUR_MS as u64, bytes_max: 10_000, free_bytes_min: 500 };

    /// Archives a snapshot of 100 bytes and `log_bytes` in each hour. Returns the ages in hours of the last bases.
    fn ages_after(hours: u64, log_bytes: u64, free_bytes: u64) -> Vec<u64> {
        let mut bases = Vec::new();
        let mut segments = Vec::new();
        for hour in 1..hours {
            let now_ms = (hour as i64 + 1) * HOUR_MS;
            bases.push(Base { zxid: Zxid(hour), time_ms: now_ms - HOUR_MS, bytes: 100, follows_break: false });
            segments.push((Zxid(hour + 1), log_bytes));
            bases = THREE_DAYS.select(&bases, &segments, now_ms, free_bytes, now_ms);
        }
        bases.iter().map(|base| hours - base.zxid.0).collect()
    }

    #[test]
    fn few_snapshots_cover_the_whole_time() {
        for hours in 73..200 {
            let ages = ages_after(hours, 1, 1_000);
            assert!((72..=91).contains(&ages[0]) && ages.len() <= 5, "{hours}: {ages:?}");
        }
    }

    #[test]
    fn large_log_shrinks_in_small_steps() {
        for hours in 30..60 {
            let ages = ages_after(hours, 500, 1_000);
            assert!((16..=18).contains(&ages[0]), "{hours}: {ages:?}");
        }
    }

    #[test]
    fn steps_follow_the_free_space_if_that_is_the_limit() {
        let retention = Retention { bytes_max: u64::MAX, ..THREE_DAYS };
        let bases = Vec::from_iter((1..=20).map(|zxid| Base { zxid: Zxid(zxid), bytes: 10, ..Base::default() }));
        let segments = Vec::from_iter((2..=21).map(|zxid| (Zxid(zxid), 500)));
        let kept = retention.select(&bases, &segments, 0, 0, 0);
        assert_eq!(kept[0].zxid, Zxid(4));
    }

    #[test]
    fn snapshot_after_a_restore_stays() {
        let base = |zxid| Base { zxid: Zxid(zxid), time_ms: HOUR_MS, bytes: 10, follows_break: zxid == 3 };
        let bases = [1, 2, 3, 4].map(base);
        assert_eq!(THREE_DAYS.select(&bases, &[], HOUR_MS, 9_000, HOUR_MS), [1, 3].map(base));
    }

    #[test]
    fn snapshot_from_a_clock_that_was_behind_expires_no_earlier_one() {
        let bases = [Base { zxid: Zxid(1), time_ms: 900 * HOUR_MS, ..Base::default() }];
        assert_eq!(THREE_DAYS.select(&bases, &[], HOUR_MS, 9_000, 901 * HOUR_MS), bases);
    }

    #[test]
    fn archive_gives_way_to_a_volume_that_fills() {
        assert_eq!(ages_after(100, 1, 0), []);
    }
}
