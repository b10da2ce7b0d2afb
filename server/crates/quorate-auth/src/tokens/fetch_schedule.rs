//! `FetchSchedule`: when the keys of an issuer are fetched.
//!
//! Fetches are regular, and earlier if a token has an unknown key. All callers with such tokens wait for the same
//! fetch. A pause follows each fetch. It is short after a quiet time, so that one token with an invented key hardly
//! delays a real new one, and becomes longer with each further fetch, so that such tokens cannot make this server flood
//! an issuer.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{self, Instant};

/// Time between regular fetches.
pub(crate) const INTERVAL: Duration = Duration::from_secs(300);

/// Time after a failed fetch, if there are earlier keys and no token needs others.
pub(crate) const RETRY_INTERVAL: Duration = Duration::from_secs(60);

/// Time between two fetches after a quiet time.
const PAUSE_MIN: Duration = Duration::from_secs(1);

/// Time between two fetches when one follows the other for long.
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// Time without requests after which the pause is short again. It is shorter than the interval at which a caller that
/// insists on a wrong key causes fetches.
const QUIET_TIME: Duration = Duration::from_secs(4);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// A fetch is requested or in progress.
    Fetching,
    /// The last fetch was so recent that none is allowed. A requested one begins afterwards.
    Paused {
        is_requested: bool,
    },
    Idle,
}

#[derive(Clone, Copy, Debug)]
struct State {
    phase: Phase,
    /// Number of fetches that have ended.
    ended: u64,
    /// Whether the last fetch has failed.
    has_failed: bool,
}

/// The end of a fetch.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fetched {
    pub(crate) has_failed: bool,
    /// Time until the next regular fetch. A shorter time than the pause stands for the pause.
    pub(crate) next: Duration,
}

pub(crate) struct FetchSchedule(watch::Sender<State>);

impl FetchSchedule {
    /// The first fetch begins with [`FetchSchedule::run`].
    pub(crate) fn new() -> FetchSchedule {
        FetchSchedule(watch::Sender::new(State { phase: Phase::Fetching, ended: 0, has_failed: false }))
    }

    /// Returns the number of fetches that have ended.
    pub(crate) fn ended(&self) -> u64 {
        self.0.borrow().ended
    }

    /// Requests a fetch. Returns the number of fetches that began before, whose results may be too old for the caller.
    pub(crate) fn request(&self) -> u64 {
        let mut begun = 0;
        self.0.send_if_modified(|state| {
            begun = state.ended + u64::from(state.phase == Phase::Fetching);
            let is_idle = state.phase == Phase::Idle;
            state.phase = match state.phase {
                Phase::Fetching | Phase::Idle => Phase::Fetching,
                Phase::Paused { .. } => Phase::Paused { is_requested: true },
            };
            is_idle
        });
        begun
    }

    /// Waits until more than `ended` fetches have ended. Returns `false`, without waiting for another fetch, if the last
    /// one has failed.
    pub(crate) async fn wait(&self, ended: u64) -> bool {
        let mut state = self.0.subscribe();
        let is_over = |state: &State| state.ended > ended || (state.has_failed && state.phase != Phase::Fetching);
        // Fails only without a sender, and `self` has it.
        state.wait_for(is_over).await.is_ok_and(|state| !state.has_failed)
    }

    /// Calls `fetch` whenever a fetch is due, and `on_end` after each fetch.
    pub(crate) async fn run<F: Future<Output = Fetched>>(&self, fetch: impl Fn() -> F, mut on_end: impl FnMut()) {
        let mut pause = PAUSE_MIN;
        loop {
            let Fetched { has_failed, next } = fetch().await;
            self.0.send_modify(|state| {
                *state = State { phase: Phase::Paused { is_requested: false }, ended: state.ended + 1, has_failed };
            });
            on_end();
            time::sleep(pause).await;
            let quiet_since = Instant::now();
            self.0.send_modify(|state| {
                let is_due = state.phase == Phase::Paused { is_requested: true } || next <= pause;
                state.phase = if is_due { Phase::Fetching } else { Phase::Idle };
            });
            let mut state = self.0.subscribe();
            let requested = state.wait_for(|state| state.phase == Phase::Fetching);
            let _ = time::timeout(next.saturating_sub(pause), requested).await;
            self.0.send_if_modified(|state| {
                state.phase = Phase::Fetching;
                false
            });
            pause = if quiet_since.elapsed() >= QUIET_TIME { PAUSE_MIN } else { PAUSE_MAX.min(2 * pause) };
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, AtomicU32, Ordering};

    use super::*;

    /// Runs a schedule whose fetches take 0.1 s. Returns it, the number of finished fetches, and whether they fail.
    fn start(has_failed: bool) -> (Arc<FetchSchedule>, Arc<AtomicU32>, Arc<AtomicBool>) {
        let schedule = Arc::new(FetchSchedule::new());
        let count = Arc::new(AtomicU32::new(0));
        let has_failed = Arc::new(AtomicBool::new(has_failed));
        let running = Arc::clone(&schedule);
        let counted = Arc::clone(&count);
        let result = Arc::clone(&has_failed);
        tokio::spawn(async move {
            let fetch = || async {
                time::sleep(Duration::from_millis(100)).await;
                counted.fetch_add(1, Ordering::Relaxed);
                let has_failed = result.load(Ordering::Relaxed);
                Fetched { has_failed, next: if has_failed { Duration::ZERO } else { INTERVAL } }
            };
            running.run(fetch, || {}).await;
        });
        (schedule, count, has_failed)
    }

    #[tokio::test(start_paused = true)]
    async fn requests_share_one_fetch() {
        let (schedule, count, _) = start(false);
        assert_eq!((schedule.request(), schedule.request()), (1, 1));
        assert_eq!(tokio::join!(schedule.wait(0), schedule.wait(0)), (true, true));
        assert_eq!((count.load(Ordering::Relaxed), schedule.ended()), (1, 1));
        // Requests during the pause are served after it.
        let start = Instant::now();
        assert_eq!((schedule.request(), schedule.request()), (1, 1));
        assert!(schedule.wait(1).await);
        assert_eq!((count.load(Ordering::Relaxed), start.elapsed().as_millis() / 100), (2, 11));
    }

    #[tokio::test(start_paused = true)]
    async fn constant_requests_cannot_flood_the_issuer_nor_delay_a_single_one_for_long() {
        let (schedule, count, _) = start(false);
        schedule.wait(0).await;
        time::sleep(Duration::from_secs(60)).await;
        let before = count.load(Ordering::Relaxed);
        let flood = async {
            loop {
                schedule.request();
                time::sleep(Duration::from_millis(10)).await;
            }
        };
        let _ = time::timeout(Duration::from_secs(600), flood).await;
        let fetches = count.load(Ordering::Relaxed) - before;
        assert!((55..=65).contains(&fetches), "{fetches}");
        // A caller that insists on a wrong key hardly delays others.
        for _ in 0..3 {
            let ended = schedule.ended();
            schedule.request();
            schedule.wait(ended).await;
            time::sleep(PAUSE_MAX + QUIET_TIME).await;
        }
        for _ in 0..2 {
            let ended = schedule.ended();
            let start = Instant::now();
            schedule.request();
            assert!(schedule.wait(ended).await && start.elapsed() < Duration::from_secs(2), "{:?}", start.elapsed());
        }
    }

    #[tokio::test(start_paused = true)]
    async fn fetches_are_regular_and_more_frequent_without_keys() {
        let (schedule, count, has_failed) = start(true);
        time::sleep(Duration::from_secs(60)).await;
        let attempts = count.load(Ordering::Relaxed);
        assert!((8..=10).contains(&attempts), "{attempts}");
        // Callers do not wait for the next attempt.
        assert!(!schedule.wait(schedule.ended()).await);
        has_failed.store(false, Ordering::Relaxed);
        time::sleep(INTERVAL).await;
        let before = count.load(Ordering::Relaxed);
        time::sleep(10 * INTERVAL).await;
        let fetches = count.load(Ordering::Relaxed) - before;
        assert!((9..=10).contains(&fetches), "{fetches}");
    }
}
