//! `AcquireLock`: joins the queue of a lock, and waits.

use std::sync::Arc;
use std::time::Duration;

use futures_util::TryFutureExt as _;
use futures_util::future::BoxFuture;
use quorate_proto::v1;
use tokio::runtime::Handle;
use tokio::time::{Instant, sleep};

use super::attempts::{Answered, Attempts, Effect};
use super::{Hold, LockMode};
use crate::core::TIMEOUT_MAX;
use crate::core::backoff::Backoff;
use crate::core::request_ids::RequestIdGuard;
use crate::dispatch::{Dispatch, SessionChannel};
use crate::session::{SessionHandle, clock};
use crate::{Acl, CallOptions, Client, Data, Error, Reason, SessionCredential};

/// The longest wait that the servers accept in one call.
const WAIT_MAX: Duration = Duration::from_secs(60);

/// Maximum number of new attempts after an accidental `LOCK_LOST`: later writes of the session have overtaken
/// the first call, or the reply of the call that gave up was lost. Both are rare.
const RESTARTS_MAX: usize = 3;

impl Client {
    /// Takes a lock, or fails with [`Error::LOCK_HELD`]. The result is a [`Hold`], which you can pass to another process.
    /// For a guard that reports the loss of the lock and releases it when dropped, use [`crate::recipes::Lock`].
    ///
    /// - Without a session, the server opens one for the hold. Keep it alive with [`Client::renew_lock`]. If the reply is
    ///   lost, the call fails with [`Error::maybe_applied`], and the lock may stay taken until that session expires.
    /// - On a [`crate::Session`], the lock belongs to that session. The client continues the call at another server if
    ///   need be, and leaves the queue if the call fails or is dropped.
    /// - With a session and a request id in the [options](AcquireLock::options), you can repeat the call at any time. If
    ///   you drop it, or it fails without a clear outcome, it is up to you to call [`Client::release_lock`].
    /// ```no_run
    /// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
    /// let acquired = client.acquire_lock("/locks/report").wait(std::time::Duration::from_secs(30)).await?;
    /// println!("acquired, with token {}", acquired.token);
    /// client.release_lock(&acquired.hold).await?;
    /// # Ok(())
    /// # }
    /// ```
    pub fn acquire_lock(&self, path: impl Into<String>) -> AcquireLock {
        let message = v1::AcquireRequest { path: path.into(), ..Default::default() };
        AcquireLock { client: self.clone(), message, wait: Duration::ZERO, options: CallOptions::default() }
    }
}

/// See [`Client::acquire_lock`].
#[must_use = "the request is sent when this is awaited"]
#[derive(Clone, Debug)]
pub struct AcquireLock {
    client: Client,
    /// Without the chroot, the wait and the options.
    message: v1::AcquireRequest,
    wait: Duration,
    options: CallOptions,
}

/// Result of [`Client::acquire_lock`].
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Acquired {
    /// Zxid of the server's state.
    pub zxid: u64,
    /// For [`Client::renew_lock`] and [`Client::release_lock`].
    pub hold: Hold,
    /// The fencing token, which is greater than those of all earlier contenders.
    pub token: u64,
    /// Path of the holder's znode. A multi with `client.check(znode).mzxid(token)` fails once the lock is lost.
    pub znode: String,
    /// The session lives at least this long, counted from the start of the call.
    pub valid: Duration,
}

impl AcquireLock {
    /// Sets whom the contender waits for. Default: [`LockMode::Exclusive`].
    pub fn mode(mut self, mode: LockMode) -> AcquireLock {
        self.message.set_mode(match mode {
            LockMode::Exclusive => v1::LockMode::Exclusive,
            LockMode::Read => v1::LockMode::Read,
            LockMode::Write => v1::LockMode::Write,
        });
        self
    }

    /// Sets what observers can read, such as the leader's address: at most 64 KiB. Default: null.
    pub fn data(mut self, data: impl Into<Data>) -> AcquireLock {
        self.message.data = data.into().into_inner();
        self
    }

    /// Sets how long to wait for the lock: at most 60 s, except on a [`crate::Session`]. Default: not at all.
    pub fn wait(self, wait: Duration) -> AcquireLock {
        AcquireLock { wait: wait.min(TIMEOUT_MAX), ..self }
    }

    /// Stays in the queue after [`Error::LOCK_HELD`]. Needs a session and a request id in the options.
    pub fn keep_place(mut self) -> AcquireLock {
        self.message.keep_place = true;
        self
    }

    /// Sets the timeout of the session that the server opens for a call without one. Default: 30 s.
    pub fn session_timeout(mut self, timeout: Duration) -> AcquireLock {
        self.message.timeout_ms = millis(timeout);
        self
    }

    /// Sets the ACL of the lock's znode and its parents, if this call creates them. Default: as for a create.
    pub fn acl(mut self, acl: Acl) -> AcquireLock {
        self.message.acl = Some(acl.into_wire());
        self
    }

    /// Sets all options. The time limit begins when the wait is over.
    pub fn options(self, options: CallOptions) -> AcquireLock {
        AcquireLock { options, ..self }
    }

    async fn send_in_session(mut self, session_channel: Arc<SessionChannel>) -> Result<Acquired, Error> {
        let started = Instant::now();
        self.options.session = Some(session_channel.credential.clone());
        let session = SessionHandle::new(self.client.clone(), &session_channel);
        self.message.own_keep_alives = true;
        let is_managed = self.options.request_id.is_none() && !self.message.keep_place;
        let ids = match &session_channel.ids {
            Some(ids) if is_managed => ids,
            _ => return session.while_alive(self.call(started, self.wait)).await,
        };
        let mut restarts = 0..RESTARTS_MAX;
        loop {
            let (unfinished, id) = RequestIdGuard::begin_in_session(ids);
            let path = self.message.path.clone();
            let credential = session_channel.credential.clone();
            let hold = Some(Hold { path, session: credential, sequence: id.sequence, owns_session: false });
            let mut place = Place { session: session.clone(), hold, has_joined: true, runtime: Handle::current() };
            self.options.request_id = Some(id);
            let outcome = session.while_alive(self.join_and_wait(started, unfinished, &mut place)).await;
            let is_lost = fails_with(&outcome, Error::LOCK_LOST);
            if outcome.is_ok() || is_lost || fails_with(&outcome, Error::LOCK_HELD) {
                place.hold = None;
            }
            let was_removed = place.has_joined && started.elapsed() < self.wait;
            if !is_lost || was_removed || restarts.next().is_none() {
                return outcome;
            }
        }
    }

    /// The first call only joins the queue: while its request id is unfinished, the session cannot acknowledge later
    /// writes. The last call leaves the queue.
    async fn join_and_wait(
        &mut self,
        started: Instant,
        unfinished: RequestIdGuard,
        place: &mut Place,
    ) -> Result<Acquired, Error> {
        self.message.keep_place = started.elapsed() < self.wait;
        let mut outcome = self.call(started, Duration::ZERO).await;
        drop(unfinished);
        if let Some(id) = &mut self.options.request_id {
            id.acknowledged_through = 0;
        }
        let is_waiting = fails_with(&outcome, Error::LOCK_HELD);
        place.has_joined = is_waiting || outcome.as_ref().is_err_and(Error::maybe_applied);
        let can_continue = |error: &Error| error.reason_name() == Error::LOCK_HELD || error.is_retryable();
        while is_waiting && self.message.keep_place && outcome.as_ref().is_err_and(can_continue) {
            let remaining = self.wait.saturating_sub(started.elapsed());
            self.message.keep_place = remaining > WAIT_MAX;
            outcome = self.call(started, remaining.min(WAIT_MAX)).await;
        }
        outcome
    }

    async fn call(&self, started: Instant, wait: Duration) -> Result<Acquired, Error> {
        let AcquireLock { client, message, options, .. } = self;
        let effect = if options.session.is_some() { Effect::Once } else { Effect::EachTime };
        let lease = (!wait.is_zero()).then(|| client.core.watch_connections.lease());
        let mut attempts = Attempts::new(client, effect, options.timeout);
        if let Some(lease) = &lease {
            attempts = attempts.lasting(lease, wait);
        }
        let wait_until = Instant::now() + wait;
        let acquired = attempts.send(|transport, remaining| {
            // A wait above the limit is refused however long the connection has taken.
            let wait_ms = millis(if wait > WAIT_MAX { wait } else { wait_until - Instant::now() });
            let path = client.root.to_server(message.path.clone());
            let delay = started.elapsed();
            let message =
                v1::AcquireRequest { path, wait_ms, options: client.wire_options(options), ..message.clone() };
            transport
                .unary(remaining, message)
                .map_ok(move |response: v1::AcquireResponse| (response.header, (response, delay)))
        });
        let Answered { content: (response, delay), zxid, .. } = acquired.await?;
        let (Some(v1::Hold { session: Some(session), sequence, owns_session, .. }), Some(check)) =
            (response.hold, response.check)
        else {
            return Err(Error::unexpected_reply().of_sent_write());
        };
        let session = SessionCredential { session_id: session.session_id, secret: session.secret };
        let mut valid = delay + Duration::from_millis(response.valid_ms.into());
        if let Dispatch::Session(own) = &client.dispatch
            && message.own_keep_alives
        {
            valid = valid.max(started.elapsed() + (*own.alive_until.borrow() - clock::now()));
        }
        Ok(Acquired {
            zxid,
            hold: Hold { path: message.path.clone(), session, sequence, owns_session },
            token: response.token,
            znode: client.root.to_client(check.path),
            valid,
        })
    }
}

impl IntoFuture for AcquireLock {
    type Output = Result<Acquired, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        match self.client.dispatch.clone() {
            Dispatch::Session(session_channel) if self.options.session.is_none() => {
                Box::pin(self.send_in_session(session_channel))
            }
            _ => Box::pin(async move { self.call(Instant::now(), self.wait).await }),
        }
    }
}

fn fails_with(outcome: &Result<Acquired, Error>, name: &str) -> bool {
    outcome.as_ref().is_err_and(|error| error.reason_name() == name)
}

/// Rounds up, because 0 has a meaning of its own.
fn millis(duration: Duration) -> u32 {
    u32::try_from(duration.as_micros().div_ceil(1_000)).unwrap_or(u32::MAX)
}

/// A place that the client's own session may have in a queue. Dropping this releases `hold` in the background.
struct Place {
    session: SessionHandle,
    hold: Option<Hold>,
    /// Set if the first call has, or may have, created the znode.
    has_joined: bool,
    runtime: Handle,
}

impl Drop for Place {
    fn drop(&mut self) {
        let (Some(hold), session) = (self.hold.take(), self.session.clone()) else { return };
        let has_joined = self.has_joined;
        self.runtime.spawn(async move {
            let mut client = session.client.clone();
            let mut failures = 0;
            while !session.has_ended()
                && let Err(error) = client.release_lock(&hold).await
            {
                if !has_joined && !error.is_retryable() && error.reason() != Reason::DiskFull {
                    // The contender was refused for the same reason.
                    return;
                }
                tracing::debug!(%error, "retrying the release of a lock");
                failures += 1;
                sleep(Backoff::REFUSED.random_wait(failures)).await;
                // This server may lack `LockService`. Go through the others without disturbing the session.
                if failures == 1 {
                    client = client.with_own_connections();
                } else if let Ok(connection) = client.core.call_connections().get().await {
                    client.core.call_connections().retire(&connection);
                }
            }
        });
    }
}
