//! `LongLivedTokens`: the tokens for more than 7 days that callers use, so that an operator can replace them in time.
//!
//! A token is *in use* while a stream or connection holds it. It also is for a day after a call, unless its caller has
//! since begun to use one that expires later.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, SystemTime};

use quorate_sync::Mutex;
use quorate_types::TenantName;

/// A little more than a day, so that the token of a daily job stays in use.
const IN_USE_S: u64 = 26 * 3_600;

/// Maximum number of tokens whose use is recorded. Further ones work, but are not reported.
const TOKENS_MAX: usize = 10_000;

/// Time before its expiry from which a token is reported, unless that is more than this fraction of its lifetime.
const NOTICE_MAX: Duration = Duration::from_secs(14 * 86_400);
const NOTICE_DIVISOR: u32 = 5;

/// Ordered so that the tokens of one caller follow each other, by expiry.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LongLivedToken {
    /// `ISSUER/SUBJECT`.
    pub subject: String,
    /// `None` unless the token is for exactly one tenant.
    pub tenant: Option<TenantName>,
    pub expires: SystemTime,
    pub lifetime: Duration,
}

impl LongLivedToken {
    /// Whether it is time to replace the token.
    #[must_use]
    pub fn expires_soon(&self, now: SystemTime) -> bool {
        self.expires < now + NOTICE_MAX.min(self.lifetime / NOTICE_DIVISOR)
    }
}

/// When callers were admitted with one token, in seconds since the Unix epoch; 0 if never.
#[derive(Debug, Default)]
pub struct Usage {
    first_s: AtomicU64,
    last_s: AtomicU64,
    holders: AtomicUsize,
}

/// Counts as a holder of a token until it is dropped.
pub(crate) struct Hold(Arc<Usage>);

#[derive(Default)]
pub(crate) struct LongLivedTokens(Mutex<BTreeMap<LongLivedToken, Arc<Usage>>>);

impl Usage {
    pub(crate) fn record_admission(&self, now_s: u64) {
        // Reading first keeps the threads of a busy caller from fighting over the cache line.
        if self.last_s.load(Ordering::Relaxed) != now_s {
            self.last_s.store(now_s, Ordering::Relaxed);
            let _ = self.first_s.compare_exchange(0, now_s, Ordering::Relaxed, Ordering::Relaxed);
        }
    }

    pub(crate) fn record_revocation(&self) {
        self.last_s.store(0, Ordering::Relaxed);
    }

    pub(crate) fn hold(self: &Arc<Usage>) -> Hold {
        self.holders.fetch_add(1, Ordering::Relaxed);
        Hold(Arc::clone(self))
    }

    fn is_recent(&self, now_s: u64) -> bool {
        now_s.saturating_sub(self.last_s.load(Ordering::Relaxed)) < IN_USE_S
    }

    fn is_replaced_by(&self, later: &Usage) -> bool {
        later.first_s.load(Ordering::Relaxed) >= self.last_s.load(Ordering::Relaxed)
    }
}

impl Drop for Hold {
    fn drop(&mut self) {
        self.0.holders.fetch_sub(1, Ordering::Relaxed);
    }
}

impl LongLivedTokens {
    /// Returns the record of a token. It stays the same when the token is verified again.
    pub(crate) fn usage_of(&self, token: LongLivedToken) -> Arc<Usage> {
        let mut tokens = self.0.lock();
        if tokens.len() >= TOKENS_MAX {
            return tokens.get(&token).cloned().unwrap_or_default();
        }
        Arc::clone(tokens.entry(token).or_default())
    }

    /// Returns the tokens in use, the earliest expiry first. Forgets those that have expired or are unused.
    pub(crate) fn in_use(&self, now: SystemTime, now_s: u64) -> Vec<LongLivedToken> {
        let mut tokens = self.0.lock();
        tokens.retain(|token, usage| token.expires > now && (Arc::strong_count(usage) > 1 || usage.is_recent(now_s)));
        let mut in_use = Vec::new();
        for (token, usage) in tokens.iter() {
            let is_of_caller = |other: &LongLivedToken| other.subject == token.subject && other.tenant == token.tenant;
            let mut later = tokens.range(token..).skip(1).take_while(|(other, _)| is_of_caller(other));
            let is_held = usage.holders.load(Ordering::Relaxed) > 0;
            if is_held || usage.is_recent(now_s) && !later.any(|(_, later)| usage.is_replaced_by(later)) {
                in_use.push(token.clone());
            }
        }
        in_use.sort_by_key(|token| token.expires);
        in_use
    }
}

#[cfg(test)]
mod tests {
    use std::time::UNIX_EPOCH;

    use super::*;

    const START_S: u64 = 100_000;

    fn token(subject: &str, expires_s: u64) -> LongLivedToken {
        LongLivedToken {
            subject: subject.to_owned(),
            tenant: None,
            expires: UNIX_EPOCH + Duration::from_secs(expires_s),
            lifetime: Duration::from_secs(expires_s),
        }
    }

    #[test]
    fn notice_is_two_weeks_or_a_fifth_of_the_lifetime() {
        const DAY_S: u64 = 86_400;
        for (lifetime_days, last_quiet_day) in [(10, 8), (365, 351)] {
            let token = token("a", lifetime_days * DAY_S);
            let is_due = |now_s| token.expires_soon(UNIX_EPOCH + Duration::from_secs(now_s));
            assert_eq!([0, 1].map(|later_s| is_due(last_quiet_day * DAY_S + later_s)), [false, true]);
        }
    }

    #[test]
    fn token_is_in_use_until_it_is_replaced_or_idle() {
        let tokens = LongLivedTokens::default();
        let in_use = |now_s| tokens.in_use(UNIX_EPOCH + Duration::from_secs(now_s), now_s);
        let [old, new, other] = [token("a", 250_000), token("a", 400_000), token("b", 300_000)];
        let [of_old, of_new, of_other] = [&old, &new, &other].map(|token| tokens.usage_of(token.clone()));
        assert_eq!(in_use(START_S), [], "a token that was only verified may be revoked");

        of_old.record_admission(START_S);
        of_other.record_admission(START_S);
        assert_eq!(in_use(START_S), [old.clone(), other.clone()]);
        of_new.record_admission(START_S + 1);
        assert_eq!(in_use(START_S + 1), [other.clone(), new.clone()]);
        of_old.record_admission(START_S + 2);
        assert_eq!(in_use(START_S + 2), [old.clone(), other, new.clone()], "a second instance still has the old one");

        of_other.record_revocation();
        assert_eq!(in_use(START_S + 2), [old.clone(), new]);

        let hold = of_old.hold();
        assert_eq!(in_use(START_S + 2 + IN_USE_S), [old]);
        drop(hold);
        assert_eq!(in_use(START_S + 2 + IN_USE_S), []);
    }
}
