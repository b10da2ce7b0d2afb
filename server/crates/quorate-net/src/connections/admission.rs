//! `Admission`: the limits for the connections of a port.

use std::sync::Arc;
use std::time::Instant;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::connection::Connection;
use crate::log_rate_limiter::LogRateLimiter;
use crate::memory::{Charge, PROCESS, Use};

pub struct Admission {
    /// The port's own limit and that of the process, each with its maximum.
    limits: [(Arc<Semaphore>, usize); 2],
    connection_bytes: Option<usize>,
    log_limiter: LogRateLimiter,
}

/// Counts a connection until it is dropped.
pub struct Admitted {
    _permits: [OwnedSemaphorePermit; 2],
    _memory: Option<Charge>,
}

impl Admission {
    /// `shared` are the permits of all ports of the process, see [`super::descriptors`]. `connection_bytes` is the memory
    /// of a connection, and `None` at a port for probes, which has to answer at the limit of memory, too.
    pub fn new(connections_max: usize, shared: &Arc<Semaphore>, connection_bytes: Option<usize>) -> Admission {
        let own = Arc::new(Semaphore::new(connections_max.min(Semaphore::MAX_PERMITS)));
        let limits = [&own, shared].map(|permits| (Arc::clone(permits), permits.available_permits()));
        Admission { limits, connection_bytes, log_limiter: LogRateLimiter::about_clients() }
    }

    /// Returns `None`, and logs why, if the connection has to be closed.
    pub fn admit(&self, connection: &Connection) -> Option<Admitted> {
        let acquired = self.limits.each_ref().map(|(permits, _)| Arc::clone(permits).try_acquire_owned());
        let memory = self.connection_bytes.map(|bytes| PROCESS.admit(Use::Connections, bytes)).transpose();
        let remedy = match (acquired, memory) {
            ([Ok(own), Ok(shared)], Ok(memory)) => {
                self.limits.iter().for_each(|(permits, max)| connection.note_limit(permits.available_permits(), *max));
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
