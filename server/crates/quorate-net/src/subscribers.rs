//! `Subscribers`: admission control for streams of events. It limits their number on all APIs of a process together,
//! and their age.
//!
//! Invariant: subscribers never take the last connections or the last memory, which other work needs.

use std::hash::{BuildHasher as _, RandomState};
use std::pin::Pin;
use std::sync::Arc;
use std::task::Context;
use std::time::{Duration, Instant};

use quorate_types::{Code, Error};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Sleep, sleep};

use crate::connections::connection::Connection;
use crate::log_rate_limiter::LogRateLimiter;
use crate::memory::{Category, Charge, NoMemory, PROCESS};

/// The default of the setting `subscribers_max` grows with the memory of the process, but is never below this.
pub const DEFAULT_MIN: usize = 10_000;

/// Clones count the same subscribers, so that all APIs share one limit.
#[derive(Clone, Debug)]
pub struct Subscribers {
    max: usize,
    age_max: Option<Duration>,
    permits: Arc<Semaphore>,
    log_limiter: Arc<LogRateLimiter>,
}

/// The permit of one admitted subscriber, which counts in the limits until this value is dropped.
#[derive(Debug)]
pub struct Subscriber {
    connection: Option<Connection>,
    aged: Option<Pin<Box<Sleep>>>,
    /// `None` once the subscriber was told to end its stream.
    memory: Option<Charge>,
    _permit: OwnedSemaphorePermit,
}

impl Default for Subscribers {
    fn default() -> Subscribers {
        Subscribers::new(DEFAULT_MIN, None)
    }
}

impl Subscribers {
    pub fn new(max: usize, age_max: Option<Duration>) -> Subscribers {
        let max = max.min(Semaphore::MAX_PERMITS);
        Subscribers {
            max,
            age_max,
            permits: Arc::new(Semaphore::new(max)),
            log_limiter: Arc::new(LogRateLimiter::about_clients()),
        }
    }

    pub fn max(&self) -> usize {
        self.max
    }

    pub fn count(&self) -> usize {
        self.max - self.permits.available_permits()
    }

    /// Admits a subscriber that takes `bytes` of memory beside its connection.
    ///
    /// # Errors
    /// [`Code::Throttled`]. The connection is then retired: it closes once its other calls have ended. That frees its
    /// memory, and makes the client try another server.
    pub fn admit(&self, connection: Option<&Connection>, bytes: usize) -> Result<Subscriber, Error> {
        let detail = match (Arc::clone(&self.permits).try_acquire_owned(), PROCESS.admit(Category::Subscribers, bytes))
        {
            (Err(_), _) => format!("the limit of {} open streams is reached (subscribers_max); retry later", self.max),
            (_, Err(NoMemory)) => NoMemory.to_string(),
            _ if connection.is_some_and(Connection::is_spare) => {
                "the last connections are kept for other calls (connections_max, or the limit of open files); retry \
                 later, or use another server"
                    .to_owned()
            }
            (Ok(permit), Ok(memory)) => {
                // The age has jitter, so that a crowd that has connected at once does not reconnect at once.
                let aged = self.age_max.map(|max| Box::pin(sleep(max - random_part(max / 4))));
                return Ok(Subscriber { connection: connection.cloned(), aged, memory: Some(memory), _permit: permit });
            }
        };
        if self.log_limiter.allow(detail.clone(), Instant::now()) {
            tracing::warn!(reason = detail, "subscriber refused");
        }
        if let Some(connection) = connection {
            connection.retire();
        }
        Err(Error::new(Code::Throttled, detail))
    }
}

impl Subscriber {
    /// Whether the stream has to end, because of its age or for lack of memory. Call this only at a point from which
    /// the client can resume. A lack of memory does not wake the task, so the task has to call this with each
    /// heartbeat.
    pub fn poll_leave(&mut self, cx: &mut Context<'_>) -> bool {
        let is_aged = self.aged.as_mut().is_some_and(|aged| aged.as_mut().poll(cx).is_ready());
        let is_pinned = || self.connection.as_ref().is_some_and(Connection::is_pinned);
        if (is_aged || PROCESS.has_too_many_subscribers()) && !is_pinned() {
            // The memory stops counting now, not when the stream has ended. Otherwise the other subscribers would still
            // see the shortage, and more of them would leave than is necessary.
            self.memory = None;
            if let Some(connection) = self.connection.take() {
                connection.retire();
            }
        }
        self.memory.is_none()
    }
}

/// Returns a random time up to `max`.
pub fn random_part(max: Duration) -> Duration {
    max.mul_f64(f64::from(RandomState::new().hash_one(()) as u32) / f64::from(u32::MAX))
}
