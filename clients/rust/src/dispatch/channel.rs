//! `Channel`: many concurrent calls on one gRPC stream, batched into messages.
//!
//! Calls wait in a queue ([`state::State`]), which they enter when they are first polled. From then on, a call makes
//! progress even if its caller does not poll it, for example while the caller awaits another call. Whenever the
//! connection can take bytes, all queued calls go into one message, up to the limits of calls in flight. So batches
//! grow with the load. A call costs a slot in a slot map and a waker, but no task, timer or channel of its own. Each
//! Channel has two tasks: one keeps a stream open and dispatches replies, the other fails calls that time out. The
//! tasks end with the runtime in which they were started; the next call that is polled starts them again.

mod batch;
mod shared;
mod state;
mod tasks;
mod unary_calls;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::{Context, Poll, Waker};

use quorate_sync::Mutex;
use tokio::task::AbortHandle;

pub(crate) use self::shared::{Attachment, StallTimeout};
use self::shared::{Shared, StreamTaskGuard};
use self::state::CallId;
pub(crate) use self::state::may_wait_for_room;
use self::tasks::{expire_calls, run_stream_task};
use crate::connection::Connection;
use crate::core::Core;
use crate::dispatch::request::{FailedAttempt, Request, Response};
use crate::{Error, Reason, SessionState};

#[derive(Debug)]
pub(crate) struct Channel {
    shared: Arc<Shared>,
    tasks: Mutex<Vec<AbortHandle>>,
}

impl Channel {
    /// Creates a Channel on one of the client's connections.
    pub(crate) fn new(
        core: &Core,
        attachment: Option<Attachment>,
        outstanding_max: usize,
        stall_timeout: StallTimeout,
    ) -> Channel {
        let shared = Shared::new(core, attachment, outstanding_max, stall_timeout);
        Channel { shared: Arc::new(shared), tasks: Mutex::default() }
    }

    /// Lets the server answer writes in any order, so that one that waits there delays no other.
    pub(crate) fn unordered(mut self) -> Channel {
        let shared = Arc::get_mut(&mut self.shared).expect("the tasks have not started");
        shared.is_unordered = true;
        self
    }

    /// Makes a call. Calls are sent in the order in which they were first polled.
    pub(crate) fn call(&self, request: Request) -> impl Future<Output = Result<Response, FailedAttempt>> {
        PendingCall { channel: self, request: Some(request), id: None }
    }

    /// Number of the newest call; calls are numbered from 1. Keep-alive requests of the session do not count.
    pub(crate) fn last_call_number(&self) -> u64 {
        self.shared.state.lock().last_call_number()
    }

    /// Returns the connection that the Channel uses, if there is one.
    pub(crate) fn connection(&self) -> Option<Arc<Connection>> {
        self.shared.connections.current()
    }

    /// Publishes a new state of the attached session, which holds until the next message or the end of the stream.
    pub(crate) fn set_session_state(&self, state: SessionState) {
        self.shared.set_session_state(state);
    }

    /// Starts the tasks, unless they are running.
    pub(crate) fn start(&self) {
        if self.shared.has_tasks.load(Ordering::Acquire) {
            return;
        }
        let mut tasks = self.tasks.lock();
        if !self.shared.has_tasks.swap(true, Ordering::AcqRel) {
            let stream_task = tokio::spawn(run_stream_task(StreamTaskGuard(Arc::clone(&self.shared))));
            let timeout_task = tokio::spawn(expire_calls(Arc::clone(&self.shared)));
            *tasks = vec![stream_task.abort_handle(), timeout_task.abort_handle()];
        }
    }

    /// Ends the Channel of a session that has reached this final state: fails all present and future calls.
    pub(crate) fn finish(&self, state: SessionState) {
        self.shared.set_session_state(state);
        if let Some(error) = state.error() {
            self.close(error);
        }
    }

    /// Fails all present and future calls.
    fn close(&self, error: Error) {
        self.shared.update(|state, deferred| state.close(error, deferred));
        self.shared.work_available.notify_one();
    }
}

impl Drop for Channel {
    fn drop(&mut self) {
        for task in self.tasks.get_mut() {
            task.abort();
        }
        self.close(Error::new(Reason::Closed, "the client was dropped"));
    }
}

/// A call. Dropping this cancels the call; a write that was sent may still take effect.
struct PendingCall<'a> {
    channel: &'a Channel,
    /// Taken at the first poll.
    request: Option<Request>,
    /// Set from the first poll until the outcome is taken.
    id: Option<CallId>,
}

impl PendingCall<'_> {
    fn enqueue(&mut self, request: Request, waker: Waker) -> Result<(), Error> {
        let shared = &self.channel.shared;
        let (id, deadline_changed) = shared.update(|state, deferred| state.enqueue(request, waker, deferred))?;
        shared.work_available.notify_one();
        if deadline_changed {
            shared.deadline_changed.notify_one();
        }
        self.id = Some(id);
        Ok(())
    }
}

impl Future for PendingCall<'_> {
    type Output = Result<Response, FailedAttempt>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        if let Some(request) = self.request.take() {
            if let Err(error) = self.enqueue(request, context.waker().clone()) {
                return Poll::Ready(Err(FailedAttempt::permanent(error)));
            }
        } else {
            let Some(id) = self.id else { return Poll::Pending };
            let polled = self.channel.shared.state.lock().poll(id, context.waker());
            if let Some(outcome) = polled {
                self.id = None;
                return Poll::Ready(outcome.map(|(zxid, reply)| Response { zxid, reply }));
            }
        }
        // The waker is registered. If the tasks end from now on, they wake it; if they have ended before, this starts
        // them again.
        self.channel.start();
        Poll::Pending
    }
}

impl Drop for PendingCall<'_> {
    fn drop(&mut self) {
        if let Some(id) = self.id {
            self.channel.shared.update(|state, deferred| state.cancel(id, deferred));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use futures_util::FutureExt as _;
    use quorate_proto::v1;
    use tokio::time::Instant;

    use super::*;
    use crate::dispatch::operation::WireOperation;
    use crate::fake::FakeEnsemble;

    #[tokio::test]
    async fn queued_call_starts_the_tasks() {
        // The tasks are not running, as if they had ended just before the first poll.
        let channel = FakeEnsemble::default().client().core.new_channels().reads;
        let operation = WireOperation::Sync(v1::SyncRequest { options: None });
        let deadline = Instant::now() + Duration::from_secs(10);
        let request =
            Request { operation, is_write: false, is_repeatable: true, deadline, began: None, request_id: None };
        let call = PendingCall { channel: &channel, request: Some(request), id: None };
        assert!(call.now_or_never().is_none());
        assert!(channel.shared.has_tasks.load(Ordering::Acquire));
    }
}
