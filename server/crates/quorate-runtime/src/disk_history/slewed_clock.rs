//! `SlewedClock`: the time by which the archive expires.
//!
//! A wall clock that is a month ahead for some seconds would expire the whole archive for good. So this clock *slews*,
//! as NTP's does: it follows the wall clock, but at no more than twice the speed of the monotonic one. After a jump of
//! 30 days that lasts for 12 s, files are deleted at most 12 s early. Deleting late is harmless, because what replays
//! reveal is limited by the wall clock itself.

use quorate_types::Now;

const SPEED_MAX: i64 = 2;

pub(super) struct SlewedClock {
    time_ms: i64,
    monotonic_ms: u64,
}

impl SlewedClock {
    /// Begins at the last txn on the disk, because the wall clock may already be wrong at the start.
    pub(super) fn new(last_txn_ms: Option<i64>, now: Now) -> SlewedClock {
        SlewedClock { time_ms: last_txn_ms.unwrap_or(now.wall_ms), monotonic_ms: now.monotonic_ms }
    }

    pub(super) fn read(&mut self, now: Now) -> i64 {
        let elapsed_ms = now.monotonic_ms.saturating_sub(self.monotonic_ms) as i64;
        self.monotonic_ms = now.monotonic_ms;
        self.time_ms = now.wall_ms.clamp(self.time_ms, self.time_ms.saturating_add(SPEED_MAX * elapsed_ms));
        self.time_ms.min(now.wall_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_ignores_short_jumps_and_catches_up_with_lasting_ones() {
        let at = |monotonic_ms, wall_ms| Now { monotonic_ms, wall_ms };
        let mut clock = SlewedClock::new(Some(1_000), at(0, 900_000));
        let readings = [(10, 900_010), (100, 1_100), (110, 5), (200, 1_200), (250, 1_350), (300, 1_400)];
        let times = readings.map(|(monotonic_ms, wall_ms)| clock.read(at(monotonic_ms, wall_ms)));
        assert_eq!(times, [1_020, 1_100, 5, 1_200, 1_300, 1_400]);
    }
}
