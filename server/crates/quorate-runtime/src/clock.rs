//! `Clock`: monotonic and wall time for the replica.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use jiff::SignedDuration;
use jiff::civil::DateTime;
use quorate_types::Now;
use rustix::time::{ClockId, clock_gettime};

/// Monotonic clock that continues while the machine is suspended, because the timeouts of clients and other servers
/// continue, too.
#[cfg(any(target_os = "linux", target_os = "android"))]
const MONOTONIC: ClockId = ClockId::Boottime;
/// On other systems, the clock may stop while the machine is suspended.
#[cfg(not(any(target_os = "linux", target_os = "android")))]
const MONOTONIC: ClockId = ClockId::Monotonic;

/// Copies share their origin.
#[derive(Clone, Copy, Debug)]
pub struct Clock {
    origin_ms: u64,
}

impl Clock {
    /// Monotonic time at the start of the clock. It is above zero, so that moments before the start can be represented.
    const ORIGIN_MS: u64 = 1_000;

    pub fn start() -> Clock {
        Clock { origin_ms: since_boot_ms() }
    }

    pub fn now(&self) -> Now {
        let wall_ms = match SystemTime::now().duration_since(UNIX_EPOCH) {
            Ok(since) => i64::try_from(since.as_millis()).unwrap_or(i64::MAX),
            Err(before) => -i64::try_from(before.duration().as_millis()).unwrap_or(i64::MAX),
        };
        Now { monotonic_ms: self.monotonic_ms(), wall_ms }
    }

    pub(crate) fn monotonic_ms(&self) -> u64 {
        Clock::ORIGIN_MS + self.uptime_ms()
    }

    /// Time since the start of the clock.
    pub fn uptime_ms(&self) -> u64 {
        since_boot_ms().saturating_sub(self.origin_ms)
    }

    /// Converts `monotonic_ms` for a timer. An [`Instant`] does not include the time of a suspended machine, so the
    /// timer is late if the machine is suspended meanwhile.
    pub(crate) fn instant(&self, monotonic_ms: u64) -> Instant {
        Instant::now() + Duration::from_millis(monotonic_ms.saturating_sub(self.monotonic_ms()))
    }

    /// Returns the monotonic time at which a `timeout` that begins now ends.
    pub fn deadline_ms(&self, timeout: Duration) -> u64 {
        let timeout_ms = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
        self.monotonic_ms().saturating_add(timeout_ms)
    }
}

fn since_boot_ms() -> u64 {
    let time = clock_gettime(MONOTONIC);
    time.tv_sec.cast_unsigned() * 1_000 + time.tv_nsec.cast_unsigned() / 1_000_000
}

/// Detects jumps of the wall clock.
#[derive(Debug, Default)]
pub(crate) struct JumpDetector {
    last: Option<Now>,
    /// Monotonic time of the last report.
    reported_ms: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Jump {
    /// Wall time that the monotonic clock predicts.
    pub(crate) expected_ms: i64,
    pub(crate) actual_ms: i64,
}

impl Jump {
    pub(crate) fn log(self) {
        let date = |ms| utc(ms).strftime("%a, %d %b %Y %T GMT").to_string();
        let expected = date(self.expected_ms);
        let actual = date(self.actual_ms);
        tracing::warn!(
            expected,
            actual,
            "wall clock jumped: check `timedatectl`, because znodes get their times from this clock"
        );
    }
}

/// Returns the date of a time in milliseconds since 1970, within the years 1970 to 9999.
pub fn utc(time_ms: i64) -> DateTime {
    let epoch = DateTime::constant(1970, 1, 1, 0, 0, 0, 0);
    epoch.saturating_add(SignedDuration::from_millis(time_ms.max(0)))
}

impl JumpDetector {
    /// Minimum jump that is reported. Smaller ones are corrections by time synchronization.
    const JUMP_MIN_MS: u64 = 1_000;

    /// Minimum interval between reports.
    const REPORT_INTERVAL_MS: u64 = 60_000;

    /// Compares the time since the last check on both clocks. Returns a jump that must be reported.
    pub(crate) fn check(&mut self, now: Now) -> Option<Jump> {
        let last = self.last.replace(now)?;
        let expected_ms = last.wall_ms + (now.monotonic_ms - last.monotonic_ms).cast_signed();
        let is_recent = self.reported_ms.is_some_and(|at| now.monotonic_ms < at + JumpDetector::REPORT_INTERVAL_MS);
        if now.wall_ms.abs_diff(expected_ms) < JumpDetector::JUMP_MIN_MS || is_recent {
            return None;
        }
        self.reported_ms = Some(now.monotonic_ms);
        Some(Jump { expected_ms, actual_ms: now.wall_ms })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn jumps_of_the_wall_clock_are_reported_once_a_minute() {
        let mut detector = JumpDetector::default();
        let mut check = |monotonic_ms, wall_ms| detector.check(Now { monotonic_ms, wall_ms });
        assert_eq!(check(1_000, 50_000), None);
        assert_eq!(check(2_000, 51_999), None, "a small correction");
        assert_eq!(check(3_000, 90_000), Some(Jump { expected_ms: 52_999, actual_ms: 90_000 }));
        assert_eq!(check(4_000, 54_000), None, "reported recently");
        assert_eq!(check(70_000, 120_000), None);
        assert_eq!(check(71_000, 20_000), Some(Jump { expected_ms: 121_000, actual_ms: 20_000 }));
    }

    #[test]
    fn deadlines_and_timers_agree() {
        let clock = Clock::start();
        let due_ms = clock.deadline_ms(Duration::from_secs(5));
        let left = clock.instant(due_ms) - Instant::now();
        assert!(left <= Duration::from_secs(5) && left > Duration::from_secs(4), "{left:?}");
        assert!(clock.instant(0) <= Instant::now());
    }
}
