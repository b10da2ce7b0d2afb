//! `LogRateLimiter`: suppresses repeated log messages. A server that is down or has wrong settings is dialed again and
//! again, always with the same error, and a client may repeat its calls with a wrong token.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use quorate_sync::Mutex;

/// Interval in which a message is logged once.
const INTERVAL: Duration = Duration::from_secs(30);

/// Maximum number of different messages in an interval. Without it, connections from many addresses could fill the log.
const MESSAGES_MAX: usize = 256;

/// Maximum number of different messages about one client address in an interval.
const ADDRESS_MESSAGES_MAX: usize = 16;

static SUPPRESSED_ABOUT_CLIENTS: AtomicU64 = AtomicU64::new(0);

/// Returns the number of messages about clients that all limiters have suppressed since the last call.
pub fn take_suppressed_about_clients() -> u64 {
    SUPPRESSED_ABOUT_CLIENTS.swap(0, Ordering::Relaxed)
}

#[derive(Debug, Default)]
pub struct LogRateLimiter {
    logged: Mutex<HashMap<String, Instant>>,
    is_about_clients: bool,
}

impl LogRateLimiter {
    /// Returns a limiter whose suppressed messages count in [`take_suppressed_about_clients`].
    pub fn about_clients() -> LogRateLimiter {
        LogRateLimiter { is_about_clients: true, ..LogRateLimiter::default() }
    }

    /// Returns whether to log this message now. If so, suppresses it for the next [`INTERVAL`].
    pub fn allow(&self, message: String, now: Instant) -> bool {
        let mut logged = self.logged.lock();
        logged.retain(|_, at| now.duration_since(*at) < INTERVAL);
        if logged.len() >= MESSAGES_MAX || logged.contains_key(&message) {
            self.count_suppressed();
            return false;
        }
        logged.insert(message, now);
        true
    }

    /// As [`LogRateLimiter::allow`], for a message about a client. A client can choose parts of messages, such as a
    /// user name. Without a limit for each address, one client could use up [`MESSAGES_MAX`], and so suppress all other
    /// messages.
    pub fn allow_about(&self, address: IpAddr, message: &str, now: Instant) -> bool {
        let prefix = format!("{address} ");
        let is_counted =
            |(known, at): &(&String, &Instant)| known.starts_with(&prefix) && now.duration_since(**at) < INTERVAL;
        let count = self.logged.lock().iter().filter(is_counted).count();
        if count >= ADDRESS_MESSAGES_MAX {
            self.count_suppressed();
            return false;
        }
        self.allow(format!("{prefix}{message}"), now)
    }

    fn count_suppressed(&self) {
        if self.is_about_clients {
            SUPPRESSED_ABOUT_CLIENTS.fetch_add(1, Ordering::Relaxed);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suppresses_repeated_and_excess_messages() {
        let log_limiter = LogRateLimiter::default();
        let now = Instant::now();
        assert!(log_limiter.allow("a".to_owned(), now));
        assert!(!log_limiter.allow("a".to_owned(), now));
        assert!(log_limiter.allow("b".to_owned(), now));
        assert!(log_limiter.allow("a".to_owned(), now + INTERVAL));
        let flood = (0..10_000).filter(|i| log_limiter.allow(i.to_string(), now + INTERVAL)).count();
        assert_eq!(flood, MESSAGES_MAX - 1);
    }

    #[test]
    fn client_cannot_suppress_messages_about_others() {
        let log_limiter = LogRateLimiter::default();
        let now = Instant::now();
        let [client, other] = [1, 2].map(|host| IpAddr::from([192, 0, 2, host]));
        let count = |now| (0..1_000).filter(|i| log_limiter.allow_about(client, &i.to_string(), now)).count();
        assert_eq!(count(now), ADDRESS_MESSAGES_MAX);
        assert!(log_limiter.allow_about(other, "0", now));
        assert_eq!(count(now + INTERVAL), ADDRESS_MESSAGES_MAX);
    }
}
