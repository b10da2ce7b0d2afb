//! The clock of sessions. It includes the time during which the machine is suspended, as the servers' clocks do.
//!
//! On Linux, `Instant` and timers stop while the machine is suspended. So times come from [`now`], and [`sleep_until`]
//! checks the clock often enough to notice that the machine has resumed.

use std::time::Duration;

use tokio::time::{Instant, sleep};

/// Maximum delay of a wait after the machine resumes.
const RESUME_DELAY_MAX: Duration = Duration::from_millis(100);

/// Returns the present time. Compare it only with other times of this clock.
#[cfg(not(test))]
pub(crate) fn now() -> Instant {
    Instant::now() + suspended()
}

#[cfg(test)]
pub(crate) fn now() -> Instant {
    Instant::now() + suspended() + SIMULATED_SUSPENSION.get()
}

#[cfg(test)]
thread_local! {
    /// Time for which the machine seems to have been suspended, for the tests that run in this thread.
    pub(crate) static SIMULATED_SUSPENSION: std::cell::Cell<Duration> = const { std::cell::Cell::new(Duration::ZERO) };
}

/// Waits until [`now`] reaches `until`.
pub(crate) async fn sleep_until(until: Instant) {
    loop {
        let remaining = until.saturating_duration_since(now());
        if remaining.is_zero() {
            return;
        }
        sleep(remaining.min(RESUME_DELAY_MAX)).await;
    }
}

/// Returns the total time during which the machine was suspended since it booted.
#[cfg(any(target_os = "linux", target_os = "android"))]
fn suspended() -> Duration {
    use rustix::time::{ClockId, clock_gettime};
    // `Monotonic` is read first, so the difference can be too large, but never too small: a session may be reported as
    // lost too early, but never too late.
    let [monotonic, with_suspension] = [ClockId::Monotonic, ClockId::Boottime].map(clock_gettime);
    (with_suspension - monotonic).try_into().unwrap_or_default()
}

/// Since the first call. Here `Monotonic` continues while the machine sleeps, and `Instant` does not.
#[cfg(target_os = "macos")]
fn suspended() -> Duration {
    use rustix::time::{ClockId, Timespec, clock_gettime};
    static FIRST: std::sync::OnceLock<(Timespec, std::time::Instant)> = std::sync::OnceLock::new();
    let (first, instant) = *FIRST.get_or_init(|| (clock_gettime(ClockId::Monotonic), std::time::Instant::now()));
    let awake = instant.elapsed();
    Duration::try_from(clock_gettime(ClockId::Monotonic) - first).unwrap_or_default().saturating_sub(awake)
}

/// Not known on this system.
#[cfg(not(any(target_os = "linux", target_os = "android", target_os = "macos")))]
fn suspended() -> Duration {
    Duration::ZERO
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn wait_ends_on_time() {
        let began = now();
        sleep_until(began + Duration::from_millis(1_050)).await;
        let elapsed = now() - began;
        assert!(elapsed >= Duration::from_millis(1_050) && elapsed < Duration::from_millis(1_200), "{elapsed:?}");
        sleep_until(began).await;
    }
}
