//! `JoinAttempts`: exponential back-off for a learner that fails to join its leader again and again.
//!
//! A learner that loses its connection looks for a leader, finds the same one, and connects again. If the cause lasts,
//! this loop is as fast as the network, and loads the leader. So after a few failures in a row, the learner reports
//! the cause and pauses. It still votes meanwhile, so the pause delays no election.

use quorate_types::{FailedJoins, JoinFailure, ServerId};

/// Failures in a row from which a server pauses and reports. Fewer are usual while the leadership changes.
const FAILURES_MIN: u32 = 3;

/// The first pause, which doubles with each further failure.
const PAUSE_MS_MIN: u64 = 100;

/// The longest pause, and so the longest delay after the cause has ended.
const PAUSE_MS_MAX: u64 = 5_000;

#[derive(Clone, Debug, Default)]
pub(crate) struct JoinAttempts {
    failed: Option<FailedJoins>,
    retry_at_ms: u64,
}

impl JoinAttempts {
    pub(crate) fn on_failure(&mut self, leader: ServerId, cause: JoinFailure, now_ms: u64) {
        let attempts = self.failures_with(leader).saturating_add(1);
        self.failed = Some(FailedJoins { leader, attempts, cause });
        let pause_ms = match cause {
            // Waiting for the timeout has already delayed the next attempt. The timeout grows with each failure, so it
            // serves as the backoff.
            JoinFailure::TimedOut => 0,
            JoinFailure::Disconnected
            | JoinFailure::BadRecord { .. }
            | JoinFailure::Snapshot
            | JoinFailure::Unexpected => back_off_ms(attempts),
        };
        self.retry_at_ms = now_ms + pause_ms;
    }

    /// This server has joined a leader, has come closer to that, or leads.
    pub(crate) fn on_progress(&mut self) {
        self.failed = None;
    }

    /// A leader that is gone is no longer what keeps this server out.
    pub(crate) fn on_link_down(&mut self, server: ServerId) {
        if self.failures_with(server) > 0 {
            self.failed = None;
        }
    }

    /// Whether the next attempt to join `leader` has to wait.
    pub(crate) fn is_paused(&self, leader: ServerId, now_ms: u64) -> bool {
        self.failures_with(leader) > 0 && now_ms < self.retry_at_ms
    }

    /// The failures, once an operator should know of them.
    pub(crate) fn reported(&self) -> Option<FailedJoins> {
        self.failed.filter(|failed| failed.attempts >= FAILURES_MIN)
    }

    fn failures_with(&self, leader: ServerId) -> u32 {
        self.failed.filter(|failed| failed.leader == leader).map_or(0, |failed| failed.attempts)
    }
}

fn back_off_ms(attempts: u32) -> u64 {
    let Some(doublings) = attempts.checked_sub(FAILURES_MIN) else { return 0 };
    PAUSE_MS_MIN.saturating_mul(2_u64.saturating_pow(doublings)).min(PAUSE_MS_MAX)
}
