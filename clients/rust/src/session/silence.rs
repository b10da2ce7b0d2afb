//! `Silence`: why no server has confirmed a session. A server cannot tell a paused client from one that is cut off, but
//! the client can, by its own clock.

use std::time::Duration;

use quorate_sync::Mutex;
use tokio::time::{Instant, sleep};

use super::clock;
use crate::{Error, Reason, SessionState};

/// Minimum number of checks of the clock in each timeout. A pause is measured by how late a check is, so up to a tenth
/// of the timeout can be missing in it.
const CHECKS_PER_TIMEOUT: u32 = 10;

#[derive(Debug)]
pub(crate) struct Silence {
    session_id: u64,
    timeout: Duration,
    evidence: Mutex<Evidence>,
}

/// What has happened since the last confirmed keep-alive was sent.
#[derive(Debug)]
struct Evidence {
    confirmed_at: Instant,
    check_due_at: Instant,
    /// By how much the checks were late, together.
    paused: Duration,
    /// The last error with which a server has answered a keep-alive.
    refusal: Option<String>,
    /// The explanation at the time when the session was found lost.
    verdict: Option<String>,
    /// A server has reported the end of the session before its timeout had passed.
    has_ended_in_time: bool,
}

impl Silence {
    pub(super) fn new(session_id: u64, confirmed_at: Instant, timeout: Duration) -> Silence {
        let check_due_at = clock::now() + timeout / CHECKS_PER_TIMEOUT;
        let evidence = Evidence {
            confirmed_at,
            check_due_at,
            paused: Duration::ZERO,
            refusal: None,
            verdict: None,
            has_ended_in_time: false,
        };
        Silence { session_id, timeout, evidence: Mutex::new(evidence) }
    }

    /// Waits until the clock of sessions reaches `until`, and checks it at least once in each `interval`. The checks
    /// notice that the machine has resumed, and measure pauses. So the session's task has to be in such a wait all the
    /// time.
    pub(super) async fn sleep_with_checks(&self, until: Instant, interval: Duration) {
        let interval = interval.min(self.timeout / CHECKS_PER_TIMEOUT);
        loop {
            let now = self.check_clock(&mut self.evidence.lock());
            if now >= until {
                return;
            }
            sleep(interval.min(until - now)).await;
        }
    }

    /// Returns the present time.
    fn check_clock(&self, evidence: &mut Evidence) -> Instant {
        let now = clock::now();
        evidence.paused += now.saturating_duration_since(evidence.check_due_at);
        evidence.check_due_at = now + self.timeout / CHECKS_PER_TIMEOUT;
        now
    }

    /// A reply may have waited for the end of a pause. That pause came after `sent_at`, and so it still counts.
    pub(super) fn on_confirmed(&self, sent_at: Instant) {
        let mut evidence = self.evidence.lock();
        if sent_at <= evidence.confirmed_at {
            return;
        }
        let waited = self.check_clock(&mut evidence) - sent_at;
        evidence.confirmed_at = sent_at;
        evidence.paused = evidence.paused.min(waited);
        evidence.refusal = None;
        if waited < self.timeout {
            evidence.verdict = None;
        }
    }

    pub(super) fn on_failure(&self, error: &Error) {
        let is_unanswered = matches!(error.reason(), Reason::Timeout | Reason::ConnectionLost | Reason::Unreachable);
        let has_ended = SessionState::from_error(error.reason()).is_some();
        if !is_unanswered && !has_ended {
            self.evidence.lock().refusal = Some(error.message().to_owned());
        }
    }

    /// Says why there has been no confirmation so far.
    pub(super) fn explain(&self) -> String {
        let mut evidence = self.evidence.lock();
        let unconfirmed = self.check_clock(&mut evidence) - evidence.confirmed_at;
        if 3 * evidence.paused >= unconfirmed {
            return format!("this process did not run for {:.1} s", evidence.paused.as_secs_f64());
        }
        match &evidence.refusal {
            Some(refusal) => {
                format!("a server refused its keep-alives for {:.1} s: {refusal}", unconfirmed.as_secs_f64())
            }
            None => format!("no server answered for {:.1} s", unconfirmed.as_secs_f64()),
        }
    }

    /// Says why the timeout has passed without a confirmation. Until the next one, the answer stays the same, and only
    /// the first call logs it.
    pub(super) fn verdict(&self) -> String {
        let explanation = self.explain();
        let mut evidence = self.evidence.lock();
        if let Some(verdict) = &evidence.verdict {
            return verdict.clone();
        }
        evidence.verdict = Some(explanation.clone());
        drop(evidence);
        self.log(&explanation);
        explanation
    }

    pub(super) fn on_ended_in_time(&self) {
        self.evidence.lock().has_ended_in_time = true;
        self.log("a server reported that it has ended");
    }

    fn log(&self, cause: &str) {
        tracing::warn!(session = format_args!("{:#x}", self.session_id), "session lost: {cause}");
    }

    pub(super) fn has_ended_in_time(&self) -> bool {
        self.evidence.lock().has_ended_in_time
    }
}
