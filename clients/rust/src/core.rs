//! `Core`: the state that clones of a client and its sessions share.

pub(crate) mod backoff;
pub(crate) mod execute;
pub(crate) mod keep_alive_latency;
pub(crate) mod observed_state;
pub(crate) mod request_ids;

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::time::{Instant, sleep, timeout_at};
use tonic::Status;

use self::execute::wait_before_retry;
use self::keep_alive_latency::KeepAliveLatency;
use self::observed_state::ObservedState;
use self::request_ids::RequestIds;
use crate::connection::authorized_transport::AuthorizedTransport;
use crate::connection::connection_pool::ConnectionPool;
use crate::connection::{Connection, ConnectionManager};
use crate::credentials::Credentials;
use crate::dispatch::ClientChannels;
use crate::dispatch::channel::{Attachment, Channel, StallTimeout};
use crate::dispatch::request::no_reply_error;
use crate::watch::StartRules;
use crate::{Error, Header, Reason, Timeline};

/// Upper bound of all timeouts, so that `Instant` does not overflow.
pub(crate) const TIMEOUT_MAX: Duration = Duration::from_secs(365 * 24 * 3600);

/// Default request timeout.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Minimum stall timeout: longer than a healthy server is silent during a slow disk write, an election or packet loss.
const STALL_TIMEOUT_MIN: Duration = Duration::from_secs(1);

/// Factor of the stall timeout for a large write that is sent again. The links between the servers may be thin, and
/// each attempt at another server would begin anew.
const LARGE_WRITE_PATIENCE: u32 = 4;

/// Message for a call that timed out while the client was reading the token file.
const TOKEN_NOT_READ: &str =
    "the token file was not read before the deadline: check that it is not a pipe without a writer";

#[derive(Debug)]
pub(crate) struct Core {
    /// For Channels. Calls without a Channel use the first of these connections.
    pub(crate) channel_connections: Arc<ConnectionPool>,
    pub(crate) watch_connections: Arc<ConnectionPool>,
    /// For the watches of a gateway that have [reserved](Connection::reserve_wide_window) a wide window.
    pub(crate) wide_watch_connections: Arc<ConnectionPool>,
    pub(crate) observed: Arc<ObservedState>,
    pub(crate) keep_alive_latency: Arc<KeepAliveLatency>,
    pub(crate) credentials: Credentials,
    /// Request ids of writes without a session; `None` if writes are not idempotent.
    pub(crate) ids: Option<Arc<RequestIds>>,
    pub(crate) request_timeout: Duration,
    /// If a server owes a reply and sends nothing for this time, the client connects to another server.
    pub(crate) stall_timeout: Duration,
    pub(crate) outstanding_max: usize,
    pub(crate) idempotent_writes: bool,
    pub(crate) fail_fast: bool,
    /// Whether no call may fail or wait because of another: see [`crate::Builder::independent_calls`].
    pub(crate) has_independent_calls: bool,
    pub(crate) cache_start: StartRules,
}

/// Returns the stall timeout: a fraction of the request timeout, so that time is left for the other servers.
pub(crate) fn stall_timeout(request_timeout: Duration, address_count: usize) -> Duration {
    let divisor = u32::try_from(address_count).unwrap_or(u32::MAX).max(1);
    // A client whose calls have no time limit also has to leave a stopped server.
    let shared = if request_timeout < TIMEOUT_MAX { request_timeout } else { REQUEST_TIMEOUT };
    (shared / divisor).max(STALL_TIMEOUT_MIN)
}

impl Core {
    /// Returns the state of a client for the caller with these credentials. Both clients use the same connections.
    pub(crate) fn with_credentials(&self, credentials: Credentials) -> Core {
        let share = |pool: &Arc<ConnectionPool>| {
            pool.first().share_among_callers();
            Arc::clone(pool)
        };
        self.derive(credentials, share)
    }

    pub(crate) fn with_own_connections(&self) -> Core {
        self.derive(self.credentials.clone(), |pool| Arc::new(ConnectionPool::new(Arc::new(pool.first().sibling()))))
    }

    pub(crate) fn at_each_address(&self) -> impl Iterator<Item = Core> {
        let at = |index| {
            move |pool: &Arc<ConnectionPool>| Arc::new(ConnectionPool::new(Arc::new(pool.first().only_to(index))))
        };
        (0..self.call_connections().address_count()).map(move |index| self.derive(self.credentials.clone(), at(index)))
    }

    /// Returns the state of another client with the same settings and the same observed state.
    fn derive(&self, mut credentials: Credentials, pool: impl Fn(&Arc<ConnectionPool>) -> Arc<ConnectionPool>) -> Core {
        credentials.last_sender = Arc::default();
        Core {
            channel_connections: pool(&self.channel_connections),
            watch_connections: pool(&self.watch_connections),
            wide_watch_connections: pool(&self.wide_watch_connections),
            observed: Arc::clone(&self.observed),
            keep_alive_latency: Arc::clone(&self.keep_alive_latency),
            credentials,
            ids: self.idempotent_writes.then(RequestIds::for_client).flatten(),
            ..*self
        }
    }

    /// Connection for calls without a Channel.
    pub(crate) fn call_connections(&self) -> &Arc<ConnectionManager> {
        self.channel_connections.first()
    }

    pub(crate) fn new_channels(&self) -> ClientChannels {
        let local_reads = OnceLock::new();
        let keep_alives = OnceLock::new();
        let reads = self.new_channel();
        let writes = if self.has_independent_calls { self.new_channel().unordered() } else { self.new_channel() };
        ClientChannels { reads, local_reads, keep_alives, writes }
    }

    pub(crate) fn new_channel(&self) -> Channel {
        let normal = self.stall_timeout;
        let stall_timeout = StallTimeout {
            normal,
            with_unrepeatable_writes: normal.max(self.request_timeout),
            with_repeated_large_write: self.large_write_stall_timeout(),
        };
        Channel::new(self, None, self.outstanding_max, stall_timeout)
    }

    /// Creates the Channel of a session. `interval` is the time between its keep-alive requests.
    pub(crate) fn new_session_channel(
        &self,
        attachment: Attachment,
        outstanding_max: usize,
        interval: Duration,
    ) -> Channel {
        // Keeping the session alive has priority over learning the outcome of a write.
        let normal = self.stall_timeout.min(interval);
        let with_repeated_large_write = self.large_write_stall_timeout().min(interval);
        let stall_timeout = StallTimeout { normal, with_unrepeatable_writes: normal, with_repeated_large_write };
        Channel::new(self, Some(attachment), outstanding_max, stall_timeout)
    }

    /// The stall timeout of a large write that is sent again.
    pub(crate) fn large_write_stall_timeout(&self) -> Duration {
        LARGE_WRITE_PATIENCE * self.stall_timeout
    }

    /// Returns the deadline of a call. Without a `timeout`, the client's request timeout applies.
    pub(crate) fn deadline(&self, timeout: Option<Duration>) -> Instant {
        Instant::now() + timeout.unwrap_or(self.request_timeout).min(TIMEOUT_MAX)
    }

    /// Returns the connection for calls. Waits for it until the deadline, unless the client is set to fail fast.
    pub(crate) async fn connection(&self, deadline: Instant) -> Result<Arc<Connection>, Error> {
        self.connection_of(self.call_connections(), deadline).await
    }

    /// The future is boxed, so that its code is not compiled again with each caller.
    pub(crate) fn connection_of<'a>(
        &'a self,
        connections: &'a ConnectionManager,
        deadline: Instant,
    ) -> BoxFuture<'a, Result<Arc<Connection>, Error>> {
        Box::pin(async move {
            let connecting = async {
                loop {
                    match connections.get().await {
                        Err(error) if error.reason() == Reason::Unreachable && !self.fail_fast => {}
                        outcome => return outcome,
                    }
                }
            };
            timeout_at(deadline, connecting).await.unwrap_or_else(|_| Err(connections.unsent_error()))
        })
    }

    /// Returns the transport for calls with the present token. Waits for the token file until the deadline.
    pub(crate) async fn authorize(
        &self,
        deadline: Instant,
        connection: &Connection,
    ) -> Result<AuthorizedTransport, Error> {
        let authorizing = timeout_at(deadline, connection.authorize(&self.credentials));
        authorizing.await.unwrap_or_else(|_| Err(Error::new(Reason::Timeout, TOKEN_NOT_READ).of_unapplied_write()))
    }

    /// Makes a call with the present token. If the server rejects the token, and the token file has another one, makes
    /// the call once more.
    pub(crate) async fn call_with_token<T, C>(
        &self,
        deadline: Instant,
        connection: &Connection,
        call: impl Fn(AuthorizedTransport) -> C,
    ) -> Result<T, Error>
    where
        C: Future<Output = Result<T, Error>>,
    {
        let transport = self.authorize(deadline, connection).await?;
        let token = transport.token().cloned();
        let error = match call(transport).await {
            Ok(reply) => return Ok(reply),
            Err(error) => error,
        };
        let has_new_token = timeout_at(deadline, self.credentials.try_replace(token.as_ref(), &error)).await;
        if !has_new_token.unwrap_or(false) {
            return Err(error);
        }
        call(self.authorize(deadline, connection).await?).await
    }

    /// Starts a download, which cannot be repeated once its caller has used a part of it. Until then, it is retried
    /// while it is throttled. It also gets a second attempt if the connection is lost: nothing notices that a connection
    /// has broken until a call uses it.
    pub(crate) async fn start_download<T, C>(
        &self,
        deadline: Instant,
        start: impl Fn(AuthorizedTransport) -> C,
    ) -> Result<(Arc<Connection>, T), Error>
    where
        C: Future<Output = Result<T, Status>>,
    {
        let mut may_repeat = true;
        let mut refusals = 0;
        loop {
            let connection = self.connection(deadline).await?;
            let call = |transport| self.await_reply(deadline, &connection, start(transport));
            match self.call_with_token(deadline, &connection, call).await {
                Err(error) if may_repeat && error.reason() == Reason::ConnectionLost => may_repeat = false,
                Err(error) if error.reason() == Reason::Throttled => {
                    refusals += 1;
                    let is_write = false;
                    sleep(wait_before_retry(self, &error, refusals, is_write, deadline).ok_or(error)?).await;
                }
                outcome => return Ok((connection, outcome?)),
            }
        }
    }

    /// Waits for the reply until the deadline. On failure, checks whether the connection has to be replaced.
    pub(crate) async fn await_reply<T>(
        &self,
        deadline: Instant,
        connection: &Arc<Connection>,
        call: impl Future<Output = Result<T, Status>>,
    ) -> Result<T, Error> {
        let sent_at = Instant::now();
        connection.record_call(self.stall_timeout);
        let error = match timeout_at(deadline, call).await {
            Ok(Ok(reply)) => {
                connection.record_answered_call(sent_at);
                return Ok(reply);
            }
            Ok(Err(status)) => Error::from(status),
            Err(_) => no_reply_error(),
        };
        self.on_failure(connection, sent_at, &error).await;
        Err(error)
    }

    /// Records the state in the error. Retires the connection if the error or the elapsed time shows that the server
    /// cannot serve.
    pub(crate) async fn on_failure(&self, connection: &Arc<Connection>, sent_at: Instant, error: &Error) {
        self.on_failure_of(self.call_connections(), connection, sent_at, error).await;
    }

    /// The future is boxed, so that its code is not compiled again with each caller.
    pub(crate) fn on_failure_of<'a>(
        &'a self,
        connections: &'a ConnectionManager,
        connection: &'a Arc<Connection>,
        sent_at: Instant,
        error: &'a Error,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if let Some(header) = error.header() {
                self.observed.record(Header::from(&header), Timeline::of(&header));
            }
            let server_may_have_failed = match error.reason() {
                Reason::ConnectionLost | Reason::Unavailable => true,
                // The token file was not read in time: see `authorize`.
                Reason::Timeout if error.states_not_applied() => false,
                Reason::Timeout | Reason::DeadlineExceeded => {
                    connection.next_stall_check(sent_at, self.stall_timeout).is_none()
                }
                _ => false,
            };
            if !server_may_have_failed
                || !error.may_be_of_connection() && connection.has_other_server(self.stall_timeout)
            {
                return;
            }
            if connections.check_health_for_other_callers(connection).await {
                return;
            }
            if error.reason() == Reason::Unavailable {
                // Usually the server has no leader. A gRPC status does not show its role.
                connections.record_looking(connection);
            } else if !error.is_foreign() && sent_at.elapsed() >= self.stall_timeout {
                connections.abandon(connection);
            } else {
                connections.retire_unless_proxy_works(connection, error);
            }
        })
    }

    /// Returns the error of a call that timed out before it was sent.
    pub(crate) fn unsent_error(&self) -> Error {
        self.call_connections().unsent_error()
    }
}
