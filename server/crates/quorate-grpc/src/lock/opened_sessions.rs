//! `OpenedSessions`: the sessions that this server has opened for callers who wait for a lock.
//!
//! Until its caller holds the lock, only the server knows the secret of such a session. If it stayed open after the call,
//! its contender would block the lock for the whole timeout. So it is closed however the call ends.

use std::sync::Arc;
use std::time::Duration;

use quorate_proto::v1;
use quorate_runtime::handles::Handles;
use quorate_types::{Code, Error, Op, Reply, Request, Update};
use tokio::sync::oneshot;
use tokio::task::JoinHandle;
use tokio::time::{sleep, timeout};
use tokio_util::sync::{CancellationToken, WaitForCancellationFuture};
use tokio_util::task::TaskTracker;

use super::Failure;
use crate::convert::{ParsedRequest, Refusal, unexpected_reply};
use crate::options::{Call, Credential};
use crate::session;

/// How long a failed call, or a server that stops, waits until sessions are closed: some round trips to a distant leader.
const CLOSE_WAIT_MAX: Duration = Duration::from_secs(2);

/// Pause between two tries to close a session. Each try waits for a leader by itself.
const CLOSE_PAUSE: Duration = Duration::from_millis(100);

/// Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct OpenedSessions {
    stop: CancellationToken,
    /// The tasks that open sessions, and one for each that is open.
    closers: TaskTracker,
}

/// Dropping it closes the session.
pub(super) struct OpenedSession {
    credential: Credential,
    keep: oneshot::Sender<()>,
    closer: JoinHandle<()>,
}

impl OpenedSessions {
    pub(super) async fn open(
        &self,
        handles: &Arc<Handles>,
        call: &Call,
        wanted_ms: u32,
    ) -> Result<OpenedSession, Failure> {
        // A task goes on if the caller leaves meanwhile. Its result is then dropped.
        let opening = self.closers.spawn(self.clone().open_now(Arc::clone(handles), call.clone(), wanted_ms));
        opening.await.map_err(|_| Error::new(Code::Unavailable, "the server is shutting down"))?
    }

    async fn open_now(self, handles: Arc<Handles>, call: Call, wanted_ms: u32) -> Result<OpenedSession, Failure> {
        let open = call.build_request(session::open(v1::OpenRequest { timeout_ms: wanted_ms })?)?;
        let close = call.build_request(ParsedRequest::new(Update::CloseSession, None))?;
        let Op::Update(Update::OpenSession { secret, .. }) = open.op else { unreachable!("it opens a session") };
        let Reply::Session { id, timeout_ms } = handles.inbox.call(open).await.response? else {
            return Err(unexpected_reply().into());
        };
        let close = Request { session: Some((id, secret)), deadline_ms: u64::MAX, ..close };
        let stop = self.stop.clone();
        let (keep, kept) = oneshot::channel();
        let closer = self.closers.spawn(async move {
            if kept.await.is_ok() {
                return;
            }
            // As long as the server runs, because a session does not expire while there is no leader.
            while Box::pin(handles.inbox.call(close.clone()))
                .await
                .response
                .is_err_and(|error| error.code().is_retryable())
                && !stop.is_cancelled()
            {
                sleep(CLOSE_PAUSE).await;
            }
        });
        let opened = OpenedSession { credential: (id, secret), keep, closer };
        if timeout_ms >= wanted_ms {
            return Ok(opened);
        }
        opened.close().await;
        let advice = "renew the lock while you work, or raise `session_timeout_ms_max` on all servers";
        Err(Refusal::bad("timeout_ms", format!("must be at most {timeout_ms}; {advice}")).into())
    }

    /// Returns when calls have to stop waiting.
    pub(super) fn stopping(&self) -> WaitForCancellationFuture<'_> {
        self.stop.cancelled()
    }

    pub(crate) async fn close_all(&self) {
        self.stop.cancel();
        self.closers.close();
        if timeout(CLOSE_WAIT_MAX, self.closers.wait()).await.is_err() {
            tracing::warn!(sessions = self.closers.len(), "contenders for locks stay until their sessions expire");
        }
    }
}

impl OpenedSession {
    pub(super) fn credential(&self) -> Credential {
        self.credential
    }

    /// Leaves the session to the caller.
    pub(super) fn keep(self) -> Credential {
        let _ = self.keep.send(());
        self.credential
    }

    /// If that takes long, it goes on in the background.
    pub(super) async fn close(self) {
        drop(self.keep);
        let _ = timeout(CLOSE_WAIT_MAX, self.closer).await;
    }
}
