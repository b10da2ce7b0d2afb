//! `Holders`: who holds a lock or leads an election, now and after each change.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream, StreamExt as _};
use quorate_proto::v1;
use tokio::time::{Instant, sleep};
use tonic::{Status, Streaming};

use super::LockMode;
use super::attempts::{Answered, Attempts, Effect};
use crate::connection::ConnectionManager;
use crate::core::backoff::Backoff;
use crate::transport::operation::raise_min_zxid;
use crate::{CallOptions, Client, Consistency, Error, Timeline};

impl Client {
    /// Asks who holds a lock, or leads an election. This needs no session, and the path need not exist.
    /// ```no_run
    /// # async fn example(client: quorate_client::Client) -> Result<(), quorate_client::Error> {
    /// use futures_util::TryStreamExt as _;
    ///
    /// println!("now: {:?}", client.lock_holders("/leaders/scheduler").await?.leader());
    /// let mut changes = client.lock_holders("/leaders/scheduler").follow();
    /// while let Some(holders) = changes.try_next().await? {
    ///     println!("{:?}", holders.leader());
    /// }
    /// # Ok(())
    /// # }
    /// ```
    pub fn lock_holders(&self, path: impl Into<String>) -> ObserveLock {
        ObserveLock { client: self.clone(), path: self.root.to_server(path.into()), options: CallOptions::default() }
    }
}

/// The state of a lock or an election.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Holders {
    /// Zxid of this state.
    pub zxid: u64,
    /// Timeline of the zxid and the tokens.
    pub timeline: Option<Timeline>,
    /// In the order of the queue: none, one, or up to 1,000 readers.
    pub holders: Vec<Holder>,
    /// Number of contenders that wait.
    pub waiting: u32,
    /// Number of further readers that hold the lock, and are not listed.
    pub more_holders: u32,
}

impl Holders {
    /// The holder that has the lock to itself, which in an election is the leader.
    #[must_use]
    pub fn leader(&self) -> Option<&Holder> {
        self.holders.first().filter(|holder| holder.mode != LockMode::Read)
    }
}

/// A contender that holds a lock.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Holder {
    /// Path of its znode.
    pub path: String,
    /// How it holds the lock.
    pub mode: LockMode,
    /// Its fencing token; 0 if you may not read its znode.
    pub token: u64,
    /// `None` if it has none, if you may not read its znode, or if the holders together have more than 1 MiB.
    pub data: Option<Bytes>,
    /// Its session; 0 if you may not read its znode.
    pub session_id: u64,
}

/// See [`Client::lock_holders`].
#[must_use = "the request is sent when this is awaited or followed"]
#[derive(Clone, Debug)]
pub struct ObserveLock {
    client: Client,
    path: String,
    options: CallOptions,
}

/// A stream and its first message.
type Opened = Answered<(Streaming<v1::ObserveResponse>, v1::ObserveResponse)>;

impl ObserveLock {
    /// Sets the options for reading the present state. The default consistency is [`Consistency::Linearizable`].
    pub fn options(self, options: CallOptions) -> ObserveLock {
        ObserveLock { options, ..self }
    }

    /// Returns the present state, and then the state whenever the holders have changed. A brief holder may be skipped.
    /// After the first item, the stream reconnects by itself without a time limit. An error ends it.
    #[must_use]
    pub fn follow(self) -> BoxStream<'static, Result<Holders, Error>> {
        let lease = self.client.core.watch_connections.lease();
        let follower = Follower { call: self, lease, opened: None, last: None };
        stream::try_unfold(follower, |mut follower| async move { Ok(Some((follower.next().await?, follower))) }).boxed()
    }

    async fn open(&self, lease: &ConnectionManager) -> Result<Opened, Error> {
        let mut options = self.client.wire_options(&self.options);
        if self.options.consistency == Some(Consistency::Session) {
            raise_min_zxid(&mut options, self.client.core.observed.min_zxid());
        }
        let message = &v1::ObserveRequest { path: self.path.clone(), options };
        let attempts = Attempts::new(&self.client, Effect::None, self.options.timeout).lasting(lease, Duration::ZERO);
        let opened = attempts.send(|mut service, _| async move {
            let mut stream = service.observe(message.clone()).await?.into_inner();
            let first = next_message(&mut stream).await?;
            Ok((first.header, (stream, first)))
        });
        opened.await
    }

    fn holders(&self, response: v1::ObserveResponse) -> Holders {
        let v1::ObserveResponse { header, holders, waiting, more_holders } = response;
        let holder = |holder: v1::Holder| Holder {
            mode: match holder.mode() {
                v1::LockMode::Unspecified | v1::LockMode::Exclusive => LockMode::Exclusive,
                v1::LockMode::Read => LockMode::Read,
                v1::LockMode::Write => LockMode::Write,
            },
            path: self.client.root.to_client(holder.path),
            token: holder.token,
            data: holder.data,
            session_id: holder.session_id,
        };
        let (header, holders) = (header.unwrap_or_default(), holders.into_iter().map(holder).collect());
        Holders { zxid: header.zxid, timeline: Timeline::of(&header), holders, waiting, more_holders }
    }
}

impl IntoFuture for ObserveLock {
    type Output = Result<Holders, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move { self.follow().next().await.expect("only an error ends the stream") })
    }
}

struct Follower {
    call: ObserveLock,
    lease: Arc<ConnectionManager>,
    opened: Option<Opened>,
    last: Option<Holders>,
}

impl Follower {
    async fn next(&mut self) -> Result<Holders, Error> {
        let mut failures = 0;
        loop {
            let Some(response) = self.receive().await? else {
                failures += 1;
                sleep(Backoff::RETRY.random_wait(failures)).await;
                continue;
            };
            let now = self.call.holders(response);
            if self.last.as_ref().is_none_or(|it| (&it.holders, it.more_holders) != (&now.holders, now.more_holders)) {
                self.last = Some(now.clone());
                return Ok(now);
            }
        }
    }

    /// Returns `None` after a failure that another stream can overcome.
    async fn receive(&mut self) -> Result<Option<v1::ObserveResponse>, Error> {
        let Some(Answered { content: (stream, _), connection, token, .. }) = &mut self.opened else {
            return match self.call.open(&self.lease).await {
                Ok(opened) => {
                    // Later streams begin with a linearizable read, so that no server shows an earlier holder.
                    self.call.options = CallOptions::default();
                    Ok(Some(std::mem::take(&mut self.opened.insert(opened).content.1)))
                }
                Err(error) if error.is_retryable() && self.last.is_some() => Ok(None),
                Err(error) => Err(error),
            };
        };
        let Client { core, root, .. } = &self.call.client;
        let error = match next_message(stream).await {
            Ok(response) => {
                self.lease.record_header(connection, response.header.as_ref());
                return Ok(Some(response));
            }
            Err(status) => root.remove_from_error(status.into()),
        };
        core.on_failure_of(&self.lease, connection, Instant::now(), &error).await;
        let can_continue = error.is_retryable() || core.credentials.try_replace(token.as_ref(), &error).await;
        self.opened = None;
        if can_continue { Ok(None) } else { Err(error) }
    }
}

async fn next_message(stream: &mut Streaming<v1::ObserveResponse>) -> Result<v1::ObserveResponse, Status> {
    stream.message().await?.ok_or_else(|| Status::unavailable("the server ended the stream"))
}
