//! `Holders`: who holds a lock or leads an election, now and after each change.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, BoxStream, StreamExt as _};
use quorate_proto::v1;
use tokio::time::Instant;
use tonic::Status;

use super::LockMode;
use super::attempts::{Answered, Attempts, Effect};
use crate::connection::ConnectionManager;
use crate::connection::responses::Responses;
use crate::dispatch::operation::raise_min_zxid;
use crate::health::{Upkeep, WhenStale};
use crate::{CallOptions, Client, Consistency, Error, Health, Timeline};

/// Time without a message after which the client asks again. A server sends nothing while the holders stay, so only a
/// new call shows whether the server still works.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// Time without a message after which the holders are stale, because the new call has no reply either.
const PATIENCE: Duration = Duration::from_secs(13);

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
        let path = self.root.to_server(path.into());
        ObserveLock { client: self.clone(), path, options: CallOptions::default(), fail_when_stale: false }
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
    fail_when_stale: bool,
}

/// A stream and its first message.
type Opened = Answered<(Responses<v1::ObserveResponse>, v1::ObserveResponse)>;

impl ObserveLock {
    /// Sets the options for reading the present state. The default consistency is [`Consistency::Linearizable`].
    pub fn options(self, options: CallOptions) -> ObserveLock {
        ObserveLock { options, ..self }
    }

    /// Ends the stream with an error when it becomes [stale](Health).
    pub fn fail_when_stale(self) -> ObserveLock {
        ObserveLock { fail_when_stale: true, ..self }
    }

    /// Returns the present state, and then the state whenever the holders have changed. A brief holder may be skipped.
    /// After the first item, the stream outlasts all failures.
    #[must_use]
    pub fn follow(self) -> BoxStream<'static, Result<Holders, Error>> {
        self.follow_with_health().0
    }

    /// Does the same as [`ObserveLock::follow`]. Also tells whether the last item is current, while the stream is polled.
    #[must_use]
    pub fn follow_with_health(self) -> (BoxStream<'static, Result<Holders, Error>>, Health) {
        let warn = || WhenStale::Warn(format!("the leader of {}", self.path));
        let upkeep = Upkeep::new(if self.fail_when_stale { WhenStale::Fail } else { warn() });
        let lease = self.client.core.watch_connections.lease();
        let health = upkeep.health();
        let follower = Follower { call: self, lease, opened: None, last: None };
        let states = stream::try_unfold((follower, upkeep), |(mut follower, upkeep)| async move {
            let holders = upkeep.supervise(pin!(follower.next(&upkeep))).await?;
            Ok(Some((holders, (follower, upkeep))))
        });
        (states.boxed(), health)
    }

    async fn open(&self, lease: &ConnectionManager) -> Result<Opened, Error> {
        let mut options = self.client.wire_options(&self.options);
        if self.options.consistency == Some(Consistency::Session) {
            raise_min_zxid(&mut options, self.client.core.observed.min_zxid());
        }
        let message = &v1::ObserveRequest { path: self.path.clone(), options };
        let attempts = Attempts::new(&self.client, Effect::None, self.options.timeout).lasting(lease, Duration::ZERO);
        let opened = attempts.send(|transport, _| async move {
            let mut stream = transport.open(None, stream::iter([message.clone()])).await?;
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
        let header = header.unwrap_or_default();
        let holders = holders.into_iter().map(holder).collect();
        Holders { zxid: header.zxid, timeline: Timeline::of(&header), holders, waiting, more_holders }
    }
}

impl IntoFuture for ObserveLock {
    type Output = Result<Holders, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move { self.fail_when_stale().follow().next().await.expect("only an error ends the stream") })
    }
}

struct Follower {
    call: ObserveLock,
    lease: Arc<ConnectionManager>,
    opened: Option<Opened>,
    last: Option<Holders>,
}

impl Follower {
    async fn next(&mut self, upkeep: &Upkeep) -> Result<Holders, Error> {
        loop {
            upkeep.expect(PATIENCE);
            let response = match self.receive().await {
                Ok(Some(response)) => response,
                Ok(None) => continue,
                Err(error) => {
                    upkeep.recover(error, false).await?;
                    continue;
                }
            };
            upkeep.confirm();
            let now = self.call.holders(response);
            if self.last.as_ref().is_none_or(|it| (&it.holders, it.more_holders) != (&now.holders, now.more_holders)) {
                self.last = Some(now.clone());
                return Ok(now);
            }
        }
    }

    /// Returns `None` if the next stream can follow at once.
    async fn receive(&mut self) -> Result<Option<v1::ObserveResponse>, Error> {
        let Some(Answered { content: (stream, _), connection, token, .. }) = &mut self.opened else {
            let opened = self.call.open(&self.lease).await?;
            // Later streams begin with a linearizable read, so that no server shows an earlier holder.
            self.call.options = CallOptions::default();
            return Ok(Some(std::mem::take(&mut self.opened.insert(opened).content.1)));
        };
        let Client { core, root, .. } = &self.call.client;
        let receiving = connection.unless_stalled(Instant::now(), SILENCE_MAX, next_message(stream));
        let Some(received) = receiving.await else {
            self.opened = None;
            return Ok(None);
        };
        let error = match received {
            Ok(response) => {
                self.lease.record_header(connection, response.header.as_ref());
                return Ok(Some(response));
            }
            Err(status) => root.remove_from_error(status.into()),
        };
        core.on_failure_of(&self.lease, connection, Instant::now(), &error).await;
        let has_newer_token = core.credentials.try_replace(token.as_ref(), &error).await;
        self.opened = None;
        if has_newer_token { Ok(None) } else { Err(error) }
    }
}

async fn next_message(stream: &mut Responses<v1::ObserveResponse>) -> Result<v1::ObserveResponse, Status> {
    stream.message().await?.ok_or_else(|| Status::unavailable("the server ended the stream"))
}
