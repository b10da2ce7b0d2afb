//! `VerificationBudget`: limits the CPU time that a connection can use with invalid tokens. It counts unknown tokens:
//! those that this server has not verified successfully before.

use std::time::{Duration, Instant};

use quorate_sync::Mutex;

/// Maximum number of unknown tokens in an interval, from one client.
const TOKENS_MAX: u32 = 100;

/// Maximum number of unknown tokens in an interval, from a gateway, whose clients share a connection. To verify all of
/// these tokens takes about a tenth of one CPU's time.
const GATEWAY_TOKENS_MAX: u32 = 2_000;

const INTERVAL: Duration = Duration::from_secs(1);

/// Limits the unknown tokens that the server verifies for one connection; by default, to 100 a second.
#[derive(Debug)]
pub struct VerificationBudget {
    /// Maximum number of tokens in an interval.
    tokens_max: u32,
    interval: Mutex<Option<Interval>>,
}

#[derive(Debug)]
struct Interval {
    start: Instant,
    tokens: u32,
}

impl Default for VerificationBudget {
    fn default() -> VerificationBudget {
        VerificationBudget { tokens_max: TOKENS_MAX, interval: Mutex::default() }
    }
}

impl VerificationBudget {
    /// Limits the unknown tokens that a gateway passes on, to 2,000 a second.
    pub fn for_gateway() -> VerificationBudget {
        VerificationBudget { tokens_max: GATEWAY_TOKENS_MAX, ..VerificationBudget::default() }
    }

    /// Counts an unknown token. Returns `false` if the connection has sent too many.
    pub(super) fn take(&self) -> bool {
        self.take_at(Instant::now())
    }

    fn take_at(&self, now: Instant) -> bool {
        let mut interval = self.interval.lock();
        let current = interval.take().filter(|interval| now.duration_since(interval.start) < INTERVAL);
        let Interval { start, tokens } = current.unwrap_or(Interval { start: now, tokens: 0 });
        let is_allowed = tokens < self.tokens_max;
        *interval = Some(Interval { start, tokens: tokens + u32::from(is_allowed) });
        is_allowed
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allows_100_tokens_a_second() {
        let budget = VerificationBudget::default();
        let start = Instant::now();
        let allowed = |milliseconds| {
            let now = start + Duration::from_millis(milliseconds);
            (0..150).filter(|_| budget.take_at(now)).count()
        };
        assert_eq!([allowed(0), allowed(999), allowed(1_000), allowed(5_000)], [100, 0, 100, 100]);
    }

    #[test]
    fn allows_2_000_tokens_a_second_from_a_gateway() {
        let budget = VerificationBudget::for_gateway();
        let now = Instant::now();
        assert_eq!((0..3_000).filter(|_| budget.take_at(now)).count(), 2_000);
    }
}
