//! The calls of `LockService`, in which a server runs the queue of a lock. They use the same znodes as
//! [`crate::recipes::Lock`].

mod acquire;
mod attempts;
mod holders;

use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate_proto::v1;
use tokio::time::Instant;

pub use self::acquire::{AcquireLock, Acquired};
use self::attempts::{Attempts, Effect};
pub use self::holders::{Holder, Holders, ObserveLock};
use crate::{Client, Error, SessionCredential};

/// Whom a contender waits for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum LockMode {
    /// Waits for all earlier contenders. Curator's `InterProcessMutex` respects it.
    #[default]
    Exclusive,
    /// Waits for all earlier contenders except readers.
    Read,
    /// As `Exclusive`, but it is Curator's `InterProcessReadWriteLock` that respects it.
    Write,
}

impl LockMode {
    /// The name in lower case, as in JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            LockMode::Exclusive => "exclusive",
            LockMode::Read => "read",
            LockMode::Write => "write",
        }
    }
}

/// Names one attempt to get a lock. Another process can renew or release the lock with it, so keep it private. Dropping
/// a hold releases nothing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Hold {
    /// Path of the lock.
    pub path: String,
    /// The session that owns the contender's znode.
    pub session: SessionCredential,
    /// Sequence number in the request id of [`Client::acquire_lock`].
    pub sequence: u64,
    /// The session exists only for this hold, so the release closes it.
    pub owns_session: bool,
}

impl Hold {
    fn to_wire(&self, client: &Client) -> v1::Hold {
        let path = client.root.to_server(self.path.clone());
        let session = Some(self.session.to_wire());
        v1::Hold { path, session, sequence: self.sequence, owns_session: self.owns_session }
    }
}

impl Client {
    /// Keeps the session of a hold alive. Succeeds only if the lock is held: see [`Error::LOCK_LOST`].
    pub fn renew_lock(&self, hold: &Hold) -> HoldCall<v1::RenewRequest> {
        HoldCall { client: self.clone(), message: v1::RenewRequest { hold: Some(hold.to_wire(self)) }, timeout: None }
    }

    /// Releases a lock, or leaves its queue. Also succeeds if there is nothing to release.
    pub fn release_lock(&self, hold: &Hold) -> HoldCall<v1::ReleaseRequest> {
        HoldCall { client: self.clone(), message: v1::ReleaseRequest { hold: Some(hold.to_wire(self)) }, timeout: None }
    }
}

/// See [`Client::renew_lock`] and [`Client::release_lock`]. Both are safe to repeat.
#[must_use = "the request is sent when this is awaited"]
pub struct HoldCall<M> {
    client: Client,
    message: M,
    timeout: Option<Duration>,
}

impl<M> HoldCall<M> {
    /// Sets the time limit.
    pub fn timeout(self, timeout: Duration) -> HoldCall<M> {
        HoldCall { timeout: Some(timeout), ..self }
    }
}

/// Result of [`Client::renew_lock`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Renewed {
    /// Zxid of the server's state.
    pub zxid: u64,
    /// The session lives at least this long, counted from the start of the call.
    pub valid: Duration,
}

/// Result of [`Client::release_lock`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Released {
    /// Zxid of a state without the contender.
    pub zxid: u64,
}

impl IntoFuture for HoldCall<v1::RenewRequest> {
    type Output = Result<Renewed, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let started = Instant::now();
            let message = &self.message;
            let attempts = Attempts::new(&self.client, Effect::None, self.timeout);
            let renewed = attempts.send(|transport, remaining| async move {
                let delay = started.elapsed();
                let response = transport.unary(remaining, message.clone()).await?;
                Ok((response.header, delay + Duration::from_millis(response.valid_ms.into())))
            });
            renewed.await.map(|reply| Renewed { zxid: reply.zxid, valid: reply.content })
        })
    }
}

impl IntoFuture for HoldCall<v1::ReleaseRequest> {
    type Output = Result<Released, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move {
            let attempts = Attempts::new(&self.client, Effect::Once, self.timeout);
            let message = &self.message;
            let released = attempts.send(|transport, remaining| async move {
                let response = transport.unary(remaining, message.clone()).await?;
                Ok((response.header, ()))
            });
            Ok(Released { zxid: released.await?.zxid })
        })
    }
}
