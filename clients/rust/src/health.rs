//! `Health`: whether a watch, a cache, a followed leader or a registration is current. `Upkeep` decides that.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, SystemTime};

use quorate_sync::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

use crate::core::backoff::Backoff;
use crate::watch::StartRules;
use crate::{Error, Reason};

/// Time for which an interruption is not reported. An election, or a move to another server, takes less.
const GRACE: Duration = Duration::from_secs(5);

/// Time after which a start is reported. By then a call has usually reached its deadline, which gives the reason.
const START_PATIENCE: Duration = Duration::from_secs(12);

/// Number of failures after which a consumer warns although it has worked for a moment after each.
const RELAPSES_MAX: u32 = 12;

/// What a consumer shows may be out of date.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Stale {
    /// The latest reason.
    pub error: Error,
    /// When the consumer became stale.
    pub since: SystemTime,
}

/// Tells whether a watch, a cache, a followed leader or a registration is current.
#[derive(Clone, Debug)]
pub struct Health {
    stale: watch::Receiver<Option<Stale>>,
    invalid: Option<watch::Receiver<Option<Error>>>,
}

impl Health {
    /// `None` while the consumer is current.
    #[must_use]
    pub fn stale(&self) -> Option<Stale> {
        self.stale.borrow().clone()
    }

    /// The result of [`Health::stale`], as a watch channel.
    #[must_use]
    pub fn states(&self) -> watch::Receiver<Option<Stale>> {
        self.stale.clone()
    }

    /// Why a [`crate::recipes::Configuration`] cannot decode the present data, and keeps its last valid value. That
    /// does not make it stale, because all its readers would become unready at once.
    #[must_use]
    pub fn invalid(&self) -> Option<Error> {
        self.invalid.as_ref()?.borrow().clone()
    }

    pub(crate) fn with_invalid(self, invalid: watch::Receiver<Option<Error>>) -> Health {
        Health { invalid: Some(invalid), ..self }
    }
}

/// What happens when a confirmation is overdue.
#[derive(Debug)]
pub(crate) enum WhenStale {
    /// A warning with this name of the consumer.
    Warn(String),
    /// The consumer ends, once it has worked. So it does at a refusal.
    Fail,
    /// For the waits of recipes: the state of the session tells the caller about an outage.
    Nothing,
}

/// The side of [`Health`] that a consumer reports to, and the rule by which it tries again.
#[derive(Debug)]
pub(crate) struct Upkeep {
    when_stale: WhenStale,
    stale: watch::Sender<Option<Stale>>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// The latest one since the last confirmation.
    error: Option<Error>,
    /// Time limit for the next confirmation.
    due: Option<Instant>,
    is_overdue: bool,
    /// Why the present watch cannot confirm the consumer, although it delivers.
    doubt: Option<Error>,
    has_had_access: bool,
    has_worked: bool,
    /// Time of the first confirmation since the last attempt failed.
    recovered_at: Option<Instant>,
    failures: u32,
}

impl Upkeep {
    pub(crate) fn new(when_stale: WhenStale) -> Arc<Upkeep> {
        let stale = watch::Sender::new(Some(Stale { error: unconfirmed(), since: SystemTime::now() }));
        Arc::new(Upkeep { when_stale, stale, state: Mutex::default() })
    }

    pub(crate) fn health(&self) -> Health {
        Health { stale: self.stale.subscribe(), invalid: None }
    }

    /// A confirmation is due within this time.
    pub(crate) fn expect(&self, patience: Duration) {
        let due = &mut self.state.lock().due;
        *due = Instant::now().checked_add(patience.max(GRACE)).into_iter().chain(*due).min();
    }

    /// A message is on its way. That is no confirmation, but a stream that ended now would have to get it again.
    pub(crate) fn postpone_failure(&self, patience: Duration) {
        if matches!(self.when_stale, WhenStale::Fail) {
            self.state.lock().due = Instant::now().checked_add(patience.max(GRACE));
        }
    }

    /// A server has started a watch. Until the next start, a doubt takes the place of each confirmation.
    pub(crate) fn on_start(&self, doubt: Option<Error>, has_access: bool) {
        let mut state = self.state.lock();
        state.doubt = doubt;
        state.has_had_access |= has_access;
    }

    /// The rules for a consumer's next watch. Neither an old nor an empty state may replace what it shows.
    pub(crate) fn restrict(&self, rules: StartRules) -> StartRules {
        let state = self.state.lock();
        StartRules {
            allows_stale: rules.allows_stale && !state.has_worked,
            requires_access: rules.requires_access || state.has_had_access,
        }
    }

    /// A server has shown that the consumer is current.
    pub(crate) fn confirm(&self) {
        let mut state = self.state.lock();
        if let Some(doubt) = state.doubt.clone() {
            state.has_worked = true;
            // A stream that is passed on tells its reader of the doubt, and ends only without its source.
            if matches!(self.when_stale, WhenStale::Fail) {
                state.due = None;
                state.is_overdue = false;
                return self.publish(doubt);
            }
            drop(state);
            return self.interrupt(&doubt);
        }
        state.has_worked = true;
        state.error = None;
        state.due = None;
        state.recovered_at.get_or_insert_with(Instant::now);
        self.stale.send_if_modified(|stale| stale.take().is_some());
        if let (true, WhenStale::Warn(subject)) = (std::mem::take(&mut state.is_overdue), &self.when_stale) {
            tracing::warn!("{subject} is current again");
        }
    }

    /// An attempt has failed. A refusal makes the consumer stale at once.
    pub(crate) fn interrupt(&self, error: &Error) {
        self.state.lock().error = Some(error.clone());
        self.expect(GRACE);
        if self.stale.borrow().is_some() || !error.is_retryable() {
            self.publish(error.clone());
        }
    }

    /// Waits until the next attempt.
    ///
    /// # Errors
    /// The given error, if the consumer has never worked, unless it `can_start`.
    pub(crate) async fn recover(&self, error: Error, can_start: bool) -> Result<(), Error> {
        self.interrupt(&error);
        let failures = {
            let mut state = self.state.lock();
            let gives_up = matches!(self.when_stale, WhenStale::Fail) && !error.is_retryable();
            if gives_up || error.reason() == Reason::Closed || !(state.has_worked || can_start) {
                return Err(error);
            }
            // The waits also grow if each attempt works for a moment.
            let has_lasted = state.recovered_at.is_some_and(|at| at.elapsed() > GRACE);
            state.failures = if has_lasted { 1 } else { state.failures.saturating_add(1) };
            if state.recovered_at.take().is_some()
                && state.failures == RELAPSES_MAX
                && let WhenStale::Warn(subject) = &self.when_stale
            {
                tracing::warn!(%error, "{subject} fails again and again");
            }
            state.failures
        };
        let passes_soon = error.is_retryable() || error.reason() == Reason::SessionExpired;
        let backoff = if passes_soon { Backoff::RETRY } else { Backoff::REFUSED };
        sleep(backoff.random_wait(failures).max(error.retry_after().unwrap_or_default())).await;
        Ok(())
    }

    /// Runs the work that reports to this upkeep, and notices a confirmation that is overdue.
    ///
    /// # Errors
    /// Those of the work, and [`Reason::Unavailable`] for [`WhenStale::Fail`].
    pub(crate) async fn supervise<T>(&self, work: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        if !self.state.lock().has_worked {
            self.expect(START_PATIENCE);
        }
        let mut work = pin!(work);
        let mut timer = pin!(sleep(Duration::ZERO));
        poll_fn(|context| {
            let polled = work.as_mut().poll(context);
            // Only the work changes the time limit, so no other task has to wake this one.
            let mut state = self.state.lock();
            if polled.is_ready() || state.is_overdue {
                return polled;
            }
            let Some(due) = state.due else { return polled };
            if timer.deadline() != due {
                timer.as_mut().reset(due);
            }
            std::task::ready!(timer.as_mut().poll(context));
            state.is_overdue = true;
            let error = state.error.clone().unwrap_or_else(unconfirmed);
            self.publish(error.clone());
            match &self.when_stale {
                WhenStale::Warn(subject) => tracing::warn!(%error, "{subject} is not current, trying again"),
                WhenStale::Fail if state.has_worked => {
                    let text = format!("no server keeps the stream current; resume it elsewhere, or later: {error}");
                    return Poll::Ready(Err(Error::new(Reason::Unavailable, text)));
                }
                WhenStale::Fail | WhenStale::Nothing => {}
            }
            Poll::Pending
        })
        .await
    }

    fn publish(&self, error: Error) {
        self.stale.send_if_modified(|stale| {
            let is_news = stale.as_ref().is_none_or(|known| known.error.reason() != error.reason());
            *stale = Some(Stale { error, since: stale.as_ref().map_or_else(SystemTime::now, |known| known.since) });
            is_news
        });
    }
}

impl Drop for Upkeep {
    fn drop(&mut self) {
        let error = self.state.get_mut().error.take();
        self.publish(error.unwrap_or_else(|| Error::new(Reason::Closed, "it was closed")));
    }
}

fn unconfirmed() -> Error {
    Error::new(Reason::Timeout, "no server has confirmed it")
}

#[cfg(test)]
mod tests {
    use std::future::pending;

    use tokio::time::timeout;

    use super::*;

    fn working(when_stale: WhenStale) -> Arc<Upkeep> {
        let upkeep = Upkeep::new(when_stale);
        upkeep.confirm();
        upkeep
    }

    async fn reason_after(upkeep: &Upkeep, seconds: u64) -> Option<Reason> {
        let _ = timeout(Duration::from_secs(seconds), upkeep.supervise::<()>(pending())).await;
        upkeep.health().stale().map(|stale| stale.error.reason())
    }

    #[tokio::test(start_paused = true)]
    async fn grace_counts_from_the_first_failure() {
        let upkeep = working(WhenStale::Nothing);
        upkeep.interrupt(&Error::new(Reason::ConnectionLost, ""));
        assert_eq!(reason_after(&upkeep, 4).await, None);
        upkeep.interrupt(&Error::new(Reason::Unreachable, ""));
        upkeep.expect(Duration::from_secs(20));
        assert_eq!(reason_after(&upkeep, 2).await, Some(Reason::Unreachable));
        upkeep.confirm();
        assert_eq!(reason_after(&upkeep, 60).await, None);
    }

    #[tokio::test(start_paused = true)]
    async fn refused_consumer_slows_down_even_if_each_attempt_works_for_a_moment() {
        let upkeep = working(WhenStale::Nothing);
        let start = Instant::now();
        for _ in 0..1_000 {
            upkeep.recover(Error::new(Reason::NoAuth, ""), false).await.unwrap();
            assert!(upkeep.health().stale().is_some());
            upkeep.confirm();
        }
        assert!(start.elapsed() > Duration::from_secs(2_000));
    }
}
