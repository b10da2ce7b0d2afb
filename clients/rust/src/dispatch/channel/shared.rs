//! `Shared`: the state that a Channel, its calls and its tasks share.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use quorate_proto::v1;
use quorate_sync::Mutex;
use tokio::sync::{Notify, watch};

use super::state::{Deferred, State};
use crate::connection::ConnectionManager;
use crate::core::Core;
use crate::core::observed_state::ObservedState;
use crate::credentials::Credentials;
use crate::{Error, Reason, SessionState};

/// The session that a Channel is attached to.
#[derive(Debug)]
pub(crate) struct Attachment {
    pub(crate) credential: v1::SessionCredential,
    /// Last known state of the session.
    pub(crate) state: watch::Sender<SessionState>,
}

/// Time without a message from a server that owes a reply, after which the client connects to another server.
#[derive(Clone, Copy, Debug)]
pub(crate) struct StallTimeout {
    pub(crate) normal: Duration,
    /// Used while a write that cannot be sent again is in flight: its outcome stays unknown if the client leaves the
    /// server.
    pub(crate) with_unrepeatable_writes: Duration,
    /// Used while a large write is in flight again.
    pub(crate) with_repeated_large_write: Duration,
}

#[derive(Debug)]
pub(super) struct Shared {
    pub(super) state: Mutex<State>,
    pub(super) connections: Arc<ConnectionManager>,
    pub(super) observed: Arc<ObservedState>,
    pub(super) credentials: Credentials,
    /// `None` for a Channel without a session.
    pub(super) attachment: Option<Attachment>,
    pub(super) fail_fast: bool,
    pub(super) stall_timeout: StallTimeout,
    /// Whether the tasks are running.
    pub(super) has_tasks: AtomicBool,
    /// Wakes the stream task, which waits for a call before it opens a stream.
    pub(super) work_available: Notify,
    /// Wakes the timeout task when a call has an earlier deadline than the others.
    pub(super) deadline_changed: Notify,
    pub(super) is_unordered: bool,
}

/// Owned by the stream task. When the task ends, this wakes all waiting calls, so that one of them starts the tasks
/// again.
pub(super) struct StreamTaskGuard(pub(super) Arc<Shared>);

impl Shared {
    pub(super) fn new(
        core: &Core,
        attachment: Option<Attachment>,
        outstanding_max: usize,
        stall_timeout: StallTimeout,
    ) -> Shared {
        let mut state = State::new(outstanding_max);
        state.has_independent_calls = core.has_independent_calls && attachment.is_none();
        Shared {
            state: Mutex::new(state),
            connections: core.channel_connections.lease(),
            observed: Arc::clone(&core.observed),
            credentials: core.credentials.clone(),
            attachment,
            fail_fast: core.fail_fast,
            stall_timeout,
            has_tasks: AtomicBool::new(false),
            is_unordered: false,
            work_available: Notify::new(),
            deadline_changed: Notify::new(),
        }
    }

    /// Changes the state under its lock, then runs the deferred actions without it.
    pub(super) fn update<T>(&self, change: impl FnOnce(&mut State, &mut Deferred) -> T) -> T {
        let mut deferred = Deferred::default();
        let outcome = change(&mut self.state.lock(), &mut deferred);
        self.run_deferred(&mut deferred);
        outcome
    }

    pub(super) fn run_deferred(&self, deferred: &mut Deferred) {
        // Before the callers are woken: a caller's next write then acknowledges the finished one, so that the servers
        // can delete its result.
        deferred.finished_ids.clear();
        for waker in deferred.wakers.drain(..) {
            waker.wake();
        }
    }

    /// Returns the error of a call that timed out before it was sent.
    pub(super) fn unsent_error(&self) -> Error {
        self.connections.unsent_error()
    }

    /// Publishes a new state of the attached session. A final state is never replaced.
    pub(super) fn set_session_state(&self, state: SessionState) {
        if let Some(attachment) = &self.attachment {
            attachment.state.send_if_modified(|known| {
                let is_new = *known != state && !known.is_final();
                if is_new {
                    *known = state;
                }
                is_new
            });
        }
    }
}

impl Drop for StreamTaskGuard {
    fn drop(&mut self) {
        let StreamTaskGuard(shared) = self;
        if shared.state.lock().closed().is_some() {
            return;
        }
        shared.has_tasks.store(false, Ordering::Release);
        let error = Error::new(Reason::ConnectionLost, "the runtime of the connection was shut down");
        shared.update(|state, deferred| {
            state.end_stream(&error, deferred);
            state.wake_all(deferred);
        });
    }
}
