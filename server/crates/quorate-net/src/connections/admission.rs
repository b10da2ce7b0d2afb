//! `Admission`: decides whether a port accepts one more connection, by its own limit, by the open files of the process,
//! and by memory.

use std::sync::Arc;
use std::time::Instant;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::connection::Connection;
use crate::log_rate_limiter::LogRateLimiter;
use crate::memory::{Category, Charge, PROCESS};

pub struct Admission {
    /// Two limits on the number of connections, each with its size: that of this port, and that of all ports together.
    limits: [(Arc<Semaphore>, usize); 2],
    connection_bytes: Option<usize>,
    log_limiter: LogRateLimiter,
}

/// The permit of one connection, which counts in the limits until this value is dropped.
pub struct Admitted {
    _permits: [OwnedSemaphorePermit; 2],
    _memory: Option<Charge>,
}

impl Admission {
    /// `shared` has a permit for each file descriptor that the ports of this process may use together.
    /// `connection_bytes` is the estimated memory of one connection. It is `None` for a port of health probes, which
    /// has to answer even if the process is at its limit of memory.
    pub fn new(connections_max: usize, shared: &Arc<Semaphore>, connection_bytes: Option<usize>) -> Admission {
        let own = Arc::new(Semaphore::new(connections_max.min(Semaphore::MAX_PERMITS)));
        let limits = [&own, shared].map(|permits| (Arc::clone(permits), permits.available_permits()));
        Admission { limits, connection_bytes, log_limiter: LogRateLimiter::about_clients() }
    }

    /// Returns `None`, and logs why, if the connection has to be closed.
    pub fn admit(&self, connection: &Connection) -> Option<Admitted> {
        let acquired = self.limits.each_ref().map(|(permits, _)| Arc::clone(permits).try_acquire_owned());
        let memory = self.connection_bytes.map(|bytes| PROCESS.admit(Category::Connections, bytes)).transpose();
        let remedy = match (acquired, memory) {
            ([Ok(own), Ok(shared)], Ok(memory)) => {
                for (permits, max) in &self.limits {
                    connection.note_limit(permits.available_permits(), *max);
                }
                return Some(Admitted { _permits: [own, shared], _memory: memory });
            }
            ([Err(_), _], Ok(None)) => "too many probes at once: send other calls to the ports of the APIs",
            ([Err(_), _], _) => "raise connections_max",
            ([_, Err(_)], _) => "too many open files: raise the limit (`ulimit -n`; LimitNOFILE in systemd)",
            (_, Err(_)) => "too little memory: give the process more, or add observers",
        };
        if self.log_limiter.allow(remedy.to_owned(), Instant::now()) {
            tracing::warn!(client = connection.peer().map(tracing::field::display), "connection refused: {remedy}");
        }
        None
    }
}
