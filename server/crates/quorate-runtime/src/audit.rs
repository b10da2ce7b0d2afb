//! The audit log: who changed the ACLs, the members and the leader of the ensemble, and which requests were denied.
//!
//! | module | holds |
//! | --- | --- |
//! | [`coverage`] | which requests have a line |
//! | [`request_tracker`] | the pending requests |
//! | [`event`] | the content of a line |
//! | [`queue`] | the events that wait for the writer, and the limit for repeated denials |
//! | [`writer`] | the thread that writes the lines |
//!
//! The driver passes all requests of clients and all replies to the [`RequestTracker`], so the log covers every API and
//! every operation. The APIs report only what they decide without the replica, such as refused credentials. A request
//! that another server has forwarded is in the log of that server.
//!
//! Invariant: no line contains a token, a secret, a password, a digest, or data of a znode.

mod coverage;
mod event;
mod queue;
mod request_tracker;
#[cfg(test)]
mod tests;
mod writer;

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use prometheus_client::metrics::counter::Counter;
use quorate_types::{Caller, Code, Op, Origin, ServerId};

use self::coverage::Coverage;
use self::event::Event;
use self::queue::Queue;
pub(crate) use self::request_tracker::RequestTracker;
use self::writer::Writer;
use crate::telemetry::metrics::Metrics;

/// Maximum time for writing the remaining lines when the server stops.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);

/// Clones share their state.
#[derive(Clone)]
pub struct AuditLog {
    queue: Arc<Queue>,
    /// Whether all writes have a line.
    covers_writes: bool,
}

impl AuditLog {
    /// Starts the thread that writes to `file`; `-` stands for the log of the server.
    pub fn start(file: &Path, covers_writes: bool, server: ServerId, metrics: &Metrics) -> io::Result<AuditLog> {
        let lost = Counter::default();
        metrics.register(|registry| {
            registry.register("audit_lines_lost", "Events that are missing in the audit log", lost.clone());
        });
        let queue = Arc::new(Queue::new(lost.clone()));
        let writer = Writer::new(Arc::clone(&queue), file, server, lost);
        std::thread::Builder::new().name("audit".to_owned()).spawn(move || writer.run())?;
        Ok(AuditLog { queue, covers_writes })
    }

    /// Waits until the queue has capacity, if the line of one of these operations must not be lost.
    pub(crate) fn poll_capacity<'a>(&self, cx: &mut Context<'_>, ops: impl IntoIterator<Item = &'a Op>) -> Poll<()> {
        match ops.into_iter().any(|op| Coverage::of(op) == Coverage::Always) {
            true => self.queue.poll_capacity(cx),
            false => Poll::Ready(()),
        }
    }

    /// Writes the remaining lines, and ends the thread.
    pub async fn stop(&self) {
        self.queue.close();
        if tokio::time::timeout(STOP_TIMEOUT, self.queue.wait_until_written()).await.is_err() {
            tracing::error!("the last lines of the audit log are lost: its volume does not respond. Check the disk");
        }
    }

    /// Records that a client's credentials were refused. `subject` is that of a revoked token.
    pub fn record_refused(&self, origin: Origin, code: Code, reason: &'static str, subject: Option<&str>) {
        let event = Event {
            origin: Some(Arc::new(origin)),
            subject: subject.map(str::to_owned),
            result: Some(code.reason()),
            reason: Some(reason),
            ..Event::new("authenticate")
        };
        self.queue.push_denial(event, Instant::now());
    }

    /// Records a request that an API has denied without the replica.
    pub fn record_denied(
        &self,
        action: &'static str,
        path: Option<&str>,
        caller: &Arc<Caller>,
        origin: Option<Arc<Origin>>,
    ) {
        let event = Event {
            origin,
            caller: Some(Arc::clone(caller)),
            path: path.map(str::to_owned),
            result: Some(Code::NoAuth.reason()),
            ..Event::new(action)
        };
        self.queue.push_denial(event, Instant::now());
    }

    /// Records that the server has begun to use an auth file.
    pub fn record_auth_file(&self) {
        let must_be_kept = true;
        self.queue.push(Event { result: Some(event::OK), ..Event::new("auth_file") }, must_be_kept);
    }

    /// Whether a request or an operation has a line even if it is not denied.
    fn covers(&self, coverage: Coverage) -> bool {
        match coverage {
            Coverage::Denials => false,
            Coverage::Writes => self.covers_writes,
            Coverage::Always => true,
        }
    }
}
