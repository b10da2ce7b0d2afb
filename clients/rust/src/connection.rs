//! `ConnectionManager`: keeps one connection to the ensemble, and replaces it when it breaks.
//!
//! All calls share the connection. A call that finds it broken retires it, and the next call dials the next address.
//! Only one call dials at a time; the others wait for its result.

mod address;
pub(crate) mod authorized_transport;
pub(crate) mod connection_pool;
mod connector;
mod dialer;
mod fresh_connections;
mod handshake_probe;
mod idle_check;
mod message_scanner;
mod network_transport;
mod proxy;
mod race;
pub(crate) mod receive_limiter;
mod response_check;
pub(crate) mod responses;
mod servers;
mod standard_services;
pub(crate) mod tls;
mod transfer_monitor;
mod transfer_progress;

use std::collections::BTreeMap;
use std::error::Error as _;
use std::fmt::Debug;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use quorate_proto::rpc::transport::{HealthCheck, Outcome, Transport};
use quorate_proto::v1;
use quorate_sync::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};
use tonic::Status;
use tonic::transport::Channel;

use self::authorized_transport::AuthorizedTransport;
use self::dialer::Dialed;
use self::idle_check::IdleCheck;
use self::network_transport::NetworkTransport;
use self::receive_limiter::ReceiveLimiter;
use self::response_check::ResponseCheck;
use self::servers::Servers;
use self::transfer_progress::{HISTORY_MAX, TransferProgress};
use crate::core::backoff::Backoff;
use crate::core::observed_state::ObservedState;
use crate::credentials::Credentials;
use crate::{Error, Header, Reason, Role, Timeline};

pub(crate) use self::address::is_exposed;
pub(crate) use self::connector::Connector;
pub(crate) use self::dialer::Dialer;
pub(crate) use self::idle_check::Unrepeatable;

/// Time after which the client leaves a server that looks for a leader. Elections are shorter, so the server is
/// probably partitioned from the others.
const LOOKING_MAX: Duration = Duration::from_secs(1);

/// For this time, a server that the client has left is tried only when the addresses before it have failed. Otherwise,
/// a near server that cannot serve would overtake the distant ones again and again.
const DISTRUST: Duration = Duration::from_secs(60);

/// With a round trip of this time, the narrow window of a gateway's watch allows only 6 MB/s.
const DISTANT: Duration = Duration::from_millis(10);

/// Time limit of health checks. A server answers them without its disk and the other servers.
const HEALTH_TIMEOUT: Duration = Duration::from_secs(1);

/// Message for a call that timed out before it was sent, if no connection attempt has failed.
const UNSENT: &str = "the request was not sent before the deadline: the client was still connecting, or had too many \
                      calls in flight";

/// A connection to one server, or to a proxy.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) transport: Arc<dyn Transport>,
    /// The HTTP/2 connection below `transport`; `None` for a server in this process.
    pub(crate) grpc_channel: Option<Channel>,
    pub(crate) transfers: TransferProgress,
    /// `None` for a server in this process.
    idle_check: Option<IdleCheck>,
    /// Whether a narrow window would slow a stream down.
    is_distant: bool,
    receive_limiter: Option<Arc<dyn ReceiveLimiter>>,
    /// Index of the server's address in the [`Dialer`].
    address_index: usize,
    /// Address of the server if others on the network can read the connection; `None` with TLS and on loopback.
    exposed_address: Option<String>,
    servers: Mutex<Servers>,
    /// Set when the client stops using the connection. Streams on it then end.
    retired: watch::Sender<bool>,
    /// Set when the reason is that the server has stopped replying, and another connection has had a reply since.
    superseded: watch::Sender<bool>,
    /// The id of the last server that has stalled on a Channel while the connection stayed.
    stalled_server: watch::Sender<u32>,
    response_check: ResponseCheck,
    /// Set when a proxy has not passed a Channel on.
    needs_unary_calls: AtomicBool,
    /// Set when a server has responded to a Channel.
    pub(crate) has_opened_channel: AtomicBool,
}

impl Connection {
    /// Returns a connection without the properties of a network, as for a server in this process.
    fn new(transport: Arc<dyn Transport>, address_index: usize) -> Connection {
        Connection {
            transport,
            grpc_channel: None,
            transfers: TransferProgress::default(),
            idle_check: None,
            is_distant: false,
            receive_limiter: None,
            address_index,
            exposed_address: None,
            servers: Mutex::default(),
            retired: watch::Sender::new(false),
            superseded: watch::Sender::new(false),
            stalled_server: watch::Sender::new(0),
            response_check: ResponseCheck::default(),
            needs_unary_calls: AtomicBool::new(false),
            has_opened_channel: AtomicBool::new(false),
        }
    }

    fn over_network(dialed: Dialed, address_index: usize, dialer: &Arc<Dialer>) -> Connection {
        let response_check = ResponseCheck::default();
        let transport = NetworkTransport {
            channel: dialed.channel.clone(),
            response_check: response_check.clone(),
            receive_limiter: dialer.receive_limiter.clone(),
        };
        Connection {
            grpc_channel: Some(dialed.channel),
            transfers: dialed.transfers,
            idle_check: Some(IdleCheck::new(dialed.breaker, Arc::clone(dialer))),
            is_distant: dialer.record_round_trip(address_index, dialed.round_trip) >= DISTANT,
            receive_limiter: dialer.receive_limiter.clone(),
            exposed_address: dialer.exposed_address(address_index).map(str::to_owned),
            response_check,
            ..Connection::new(Arc::new(transport), address_index)
        }
    }

    /// Returns the transport for calls with the present token, and with the chosen tenant.
    ///
    /// # Errors
    /// [`Reason::AuthFailed`] if there is no valid token, or if others on the network could read it;
    /// [`Reason::BadArguments`] for an invalid tenant.
    pub(crate) async fn authorize(&self, credentials: &Credentials) -> Result<AuthorizedTransport, Error> {
        let tenant = credentials.tenant()?;
        let token = credentials.token().await?;
        match &self.exposed_address {
            Some(address) if token.is_some() && !credentials.allows_token_without_tls => {
                let text = format!(
                    "the token or password is not sent to {address} without TLS: write https:// before the address"
                );
                Err(Error::new(Reason::AuthFailed, text))
            }
            _ => Ok(AuthorizedTransport::new(Arc::clone(&self.transport), token, tenant, credentials)),
        }
    }

    /// Returns a gateway's reservation for a watch with a wide window, if the server is distant and the gateway has the
    /// memory.
    pub(crate) fn reserve_wide_window(&self) -> Option<Box<dyn Debug + Send + Sync>> {
        if !self.is_distant {
            return None;
        }
        self.receive_limiter.as_ref()?.reserve_window(dialer::STREAM_WINDOW_BYTES as usize)
    }

    /// Marks the error as that of an unapplied write if an API other than the gRPC API replied to the call.
    pub(crate) fn mark_if_unapplied(&self, error: Error) -> Error {
        if self.is_error_of_other_api(&error) { error.of_unapplied_write() } else { error }
    }

    /// See [`ResponseCheck::is_error_of_other_api`].
    pub(crate) fn is_error_of_other_api(&self, error: &Error) -> bool {
        self.response_check.is_error_of_other_api(error)
    }

    /// Whether a proxy passes a unary call on to a server, and replies soon.
    pub(crate) async fn is_behind_proxy(&self) -> bool {
        let Some(channel) = self.grpc_channel.clone() else { return false };
        timeout(HEALTH_TIMEOUT, standard_services::is_behind_proxy(channel)).await.unwrap_or(false)
    }

    /// From now on, the Channels on this connection make unary calls.
    pub(crate) fn use_unary_calls(&self) {
        if !self.needs_unary_calls.swap(true, Ordering::Relaxed) {
            tracing::info!("a proxy does not pass the RPC `Channel` on: calls are unary, and take longer");
        }
    }

    /// Forgets that a Channel has failed to open. It may have met a server that hangs, and so would many unary calls.
    pub(crate) fn try_channels_again(&self) {
        self.needs_unary_calls.store(false, Ordering::Relaxed);
    }

    pub(crate) fn needs_unary_calls(&self) -> bool {
        self.needs_unary_calls.load(Ordering::Relaxed)
    }

    /// Whether a proxy passes the streams of this connection to different servers.
    pub(crate) fn is_balanced(&self) -> bool {
        self.servers.lock().is_balanced
    }

    /// Whether the connection is balanced, one of its servers has served within this time, and no backlog explains a
    /// stall: see [`servers`].
    pub(crate) fn has_other_server(&self, within: Duration) -> bool {
        self.servers.lock().has_other(within)
    }

    /// Whether the connection leads to one server, which is not this one, and has neither served nor moved a slow
    /// transfer within this time.
    pub(crate) fn is_silent_unlike(&self, server_id: u32, within: Duration) -> bool {
        self.servers.lock().is_silent_unlike(server_id, within) && !self.transfers.has_moved_within(within)
    }

    pub(crate) fn record_answered_call(&self, sent_at: Instant) {
        self.servers.lock().record_answered_call(sent_at);
    }

    /// Waits for a reply that is expected from the time `since`. Returns `None` if the server is then silent for
    /// `stall_timeout`, and the reply cannot be queued behind a slow transfer.
    pub(crate) async fn unless_stalled<F: Future>(
        &self,
        since: Instant,
        stall_timeout: Duration,
        reply: F,
    ) -> Option<F::Output> {
        let mut reply = pin!(reply);
        let mut check_at = since + stall_timeout;
        loop {
            if let Ok(output) = timeout_at(check_at, &mut reply).await {
                return Some(output);
            }
            check_at = self.next_stall_check(since, stall_timeout)?;
        }
    }

    /// Returns when a wait has to be checked again, or `None` if it is overdue. Each check of a wait needs the same
    /// `since`: the time from which the server owes the reply.
    pub(crate) fn next_stall_check(&self, since: Instant, stall_timeout: Duration) -> Option<Instant> {
        let (check_at, marker) = self.transfers.postpone(since + stall_timeout, stall_timeout);
        if let Some(marker) = marker {
            let responding = timeout(HISTORY_MAX, self.send_marker());
            let mut retired = self.retired.subscribe();
            tokio::spawn(async move {
                // The marker must not keep the socket open. Calls can outlast the retirement, so only the end of the
                // `Connection` ends this wait.
                let dropped = async { while retired.changed().await.is_ok() {} };
                tokio::select! {
                    outcome = responding => if outcome.is_ok_and(|outcome| is_response(&outcome)) {
                        marker.record_answer();
                    },
                    () = dropped => {}
                }
            });
        }
        check_at
    }

    /// Makes a call that needs no work.
    fn send_marker(&self) -> Outcome<bool> {
        self.transport.check_health(HealthCheck::Writes)
    }

    /// Returns when the connection is retired.
    pub(crate) async fn retired(&self) {
        // The sender exists as long as `self`, so only the value ends this wait.
        let _ = self.retired.subscribe().wait_for(|retired| *retired).await;
    }

    /// Returns when the connection is retired because its server has stopped replying, and another server has served.
    pub(crate) async fn superseded(&self) {
        let _ = self.superseded.subscribe().wait_for(|superseded| *superseded).await;
    }

    /// Returns when a server for which `is_own` holds is next [given up](ConnectionManager::give_up_server).
    pub(crate) async fn given_up(&self, is_own: impl Fn(u32) -> bool) {
        let mut stalled = self.stalled_server.subscribe();
        while stalled.changed().await.is_ok() && !is_own(*stalled.borrow_and_update()) {}
    }

    /// Returns whether the server replies soon that it accepts writes. `false` for a retired connection.
    pub(crate) async fn check_health(&self) -> bool {
        tokio::select! {
            biased;
            () = self.retired() => false,
            checked = timeout(HEALTH_TIMEOUT, self.transport.check_health(HealthCheck::Writes)) => {
                matches!(checked, Ok(Ok(true)))
            }
        }
    }
}

/// One connection to the ensemble, dialed on demand.
#[derive(Debug)]
pub(crate) struct ConnectionManager {
    dialer: Arc<Dialer>,
    observed: Arc<ObservedState>,
    /// Of the client.
    stall_timeout: Duration,
    state: Mutex<State>,
    /// Held by the call that dials.
    dial_lock: tokio::sync::Mutex<()>,
    /// Whether several callers use the connections, as in a gateway: see [`crate::Client::with_token`].
    has_several_callers: Arc<AtomicBool>,
}

#[derive(Debug, Default)]
struct State {
    current: Option<Arc<Connection>>,
    /// Index of the address to dial next.
    next_address: usize,
    /// When the client last left the server, by the index of its address.
    left_at: BTreeMap<usize, Instant>,
    /// Number of failed rounds through all addresses. If it has changed while a call waited for `dial_lock`, the call
    /// that held the lock has failed.
    failed_rounds: u64,
    /// Number of failed rounds and retired connections. Determines the next backoff.
    failures_since_reply: u32,
    /// Number of servers that were left for lack of a leader, since the last reply of a server with one.
    leaderless: usize,
    /// The connections whose servers have stopped replying, since the last reply of a server with a leader.
    abandoned: Vec<Weak<Connection>>,
    last_failure: Option<Error>,
    /// Indexes of addresses without the gRPC API, and messages for users. The next connection attempt to such an
    /// address fails with the message.
    wrong_addresses: BTreeMap<usize, String>,
}

impl State {
    /// Returns the indexes of all addresses in their turn, in groups whose attempts may overlap.
    fn races(&self, dialer: &Dialer) -> Vec<Vec<usize>> {
        let order: Vec<usize> = (self.next_address..dialer.address_count()).chain(0..self.next_address).collect();
        let is_trusted = |address: &usize| self.left_at.get(address).is_none_or(|left| left.elapsed() > DISTRUST);
        order.chunk_by(|_, next| !dialer.is_in_order && is_trusted(next)).map(<[usize]>::to_vec).collect()
    }

    fn is_current(&self, connection: &Arc<Connection>) -> bool {
        self.current.as_ref().is_some_and(|current| Arc::ptr_eq(current, connection))
    }
}

impl ConnectionManager {
    pub(crate) fn new(dialer: Arc<Dialer>, observed: Arc<ObservedState>, stall_timeout: Duration) -> ConnectionManager {
        ConnectionManager {
            dialer,
            observed,
            stall_timeout,
            state: Mutex::default(),
            dial_lock: tokio::sync::Mutex::new(()),
            has_several_callers: Arc::default(),
        }
    }

    /// Creates a manager of another connection to the same ensemble, for the same callers. Both share the observed
    /// state.
    pub(crate) fn sibling(&self) -> ConnectionManager {
        let has_several_callers = Arc::clone(&self.has_several_callers);
        let new = ConnectionManager::new(Arc::clone(&self.dialer), Arc::clone(&self.observed), self.stall_timeout);
        ConnectionManager { has_several_callers, ..new }
    }

    /// Creates a manager of another connection, only to the address with this index.
    pub(crate) fn only_to(&self, index: usize) -> ConnectionManager {
        ConnectionManager::new(Arc::new(self.dialer.only_to(index)), Arc::clone(&self.observed), self.stall_timeout)
    }

    pub(crate) fn address_count(&self) -> usize {
        self.dialer.address_count()
    }

    /// Records that several callers use the connections of this manager and its siblings.
    pub(crate) fn share_among_callers(&self) {
        self.has_several_callers.store(true, Ordering::Relaxed);
    }

    /// Returns `true` if several callers use the connection, and a health check shows that its server still serves. The
    /// failure of a call or a stream may then concern only its own caller: for example, the server refuses the caller's
    /// token, or takes long for a large request. So the connection must not be retired.
    pub(crate) async fn check_health_for_other_callers(&self, connection: &Connection) -> bool {
        self.has_several_callers.load(Ordering::Relaxed) && connection.check_health().await
    }

    /// Returns the connection, if there is one.
    pub(crate) fn current(&self) -> Option<Arc<Connection>> {
        self.state.lock().current.clone()
    }

    /// Returns the connection. Dials if there is none, after a backoff if the last attempts failed.
    ///
    /// # Errors
    /// [`Reason::Unreachable`] if all addresses failed.
    pub(crate) async fn get(&self) -> Result<Arc<Connection>, Error> {
        let round = {
            let state = self.state.lock();
            if let Some(current) = &state.current {
                return Ok(Arc::clone(current));
            }
            state.failed_rounds
        };
        let _dialing = self.dial_lock.lock().await;
        let failures = {
            let state = self.state.lock();
            if let Some(current) = &state.current {
                return Ok(Arc::clone(current));
            }
            if let Some(failure) = state.last_failure.as_ref()
                && state.failed_rounds != round
            {
                return Err(failure.clone());
            }
            state.failures_since_reply
        };
        tokio::time::sleep(Backoff::DIAL.random_wait(failures)).await;
        self.dial_all().await
    }

    /// Dials all addresses until one succeeds.
    async fn dial_all(&self) -> Result<Arc<Connection>, Error> {
        let mut failures = Vec::new();
        let races = self.state.lock().races(&self.dialer);
        for addresses in races {
            let attempts = addresses.into_iter().map(|address| self.dial(address));
            match race::first_success(attempts, race::NEXT_ADDRESS_DELAY).await {
                Ok(connection) => {
                    let mut state = self.state.lock();
                    state.next_address = connection.address_index + 1;
                    state.last_failure = None;
                    state.current = Some(Arc::clone(&connection));
                    return Ok(connection);
                }
                Err(more) => failures.extend(more),
            }
        }
        let text = if failures.is_empty() { "no server address is configured".to_owned() } else { failures.join("; ") };
        let error = Error::new(Reason::Unreachable, text);
        let mut state = self.state.lock();
        state.failed_rounds += 1;
        state.failures_since_reply = state.failures_since_reply.saturating_add(1);
        state.last_failure = Some(error.clone());
        Err(error)
    }

    /// Dials one address, and advances at once: if the dialing call is cancelled, the next call dials the next address.
    async fn dial(&self, address: usize) -> Result<Arc<Connection>, String> {
        self.state.lock().next_address = address + 1;
        if let Some(failure) = self.state.lock().wrong_addresses.remove(&address) {
            return Err(failure);
        }
        Ok(Arc::new(match &self.dialer.in_process {
            Some(server) => Connection::new(Arc::clone(server), address),
            None => Connection::over_network(self.dialer.dial(address).await?, address, &self.dialer),
        }))
    }

    /// Returns the error of a call that timed out before it was sent: without a connection, that of the last failed
    /// round.
    pub(crate) fn unsent_error(&self) -> Error {
        let state = self.state.lock();
        let failure = if state.current.is_some() { None } else { state.last_failure.clone() };
        failure.unwrap_or_else(|| Error::new(Reason::Timeout, UNSENT))
    }

    /// Retires the connection after this failure, unless a proxy has answered: its next stream may reach another
    /// server.
    pub(crate) fn retire_unless_proxy_works(&self, connection: &Arc<Connection>, error: &Error) {
        match error.is_foreign() && connection.response_check.take_proxy_failure() {
            true => self.record_looking(connection),
            false => self.retire(connection),
        }
    }

    /// Retires a connection whose server has stopped replying. After any other retirement, such as a proxy's `GOAWAY`,
    /// the calls in progress can still succeed.
    pub(crate) fn abandon(&self, connection: &Arc<Connection>) {
        self.retire(connection);
        let mut state = self.state.lock();
        state.abandoned.retain(|other| other.upgrade().is_some_and(|other| !Arc::ptr_eq(&other, connection)));
        state.abandoned.push(Arc::downgrade(connection));
    }

    /// Ends the other Channels at a server that has stalled, on a connection that stays. An idle one would cost its
    /// next call the stall timeout. They stay if the stall may be that of one caller, or if a slow transfer moves.
    pub(crate) fn give_up_server(&self, connection: &Connection, server_id: u32) {
        let has_several_callers = self.has_several_callers.load(Ordering::Relaxed);
        if server_id != 0 && !has_several_callers && !connection.transfers.has_moved_within(self.stall_timeout) {
            connection.stalled_server.send_replace(server_id);
        }
    }

    /// Stops using the connection. The next call dials the next address.
    pub(crate) fn retire(&self, connection: &Arc<Connection>) {
        let mut state = self.state.lock();
        if state.is_current(connection) {
            let index = connection.address_index;
            let address = self.dialer.address(connection.address_index);
            state.current = None;
            state.left_at.insert(index, Instant::now());
            state.failures_since_reply = state.failures_since_reply.saturating_add(1);
            // A proxy that refuses only the Channel is no wrong address.
            if let Some(reason) = connection.response_check.wrong_address()
                && !connection.needs_unary_calls()
            {
                let failure = format!("cannot use {address}: {reason}");
                state.last_failure = Some(Error::new(Reason::Unreachable, &*failure));
                state.wrong_addresses.insert(index, failure);
            }
            drop(state);
            tracing::debug!(address, "connection retired");
        }
        connection.retired.send_replace(true);
    }

    /// Records the header of a reply on this connection.
    pub(crate) fn record_header(&self, connection: &Arc<Connection>, header: Option<&v1::ReplyHeader>) {
        let Some((header, timeline)) = header.map(|header| (Header::from(header), Timeline::of(header))) else {
            return;
        };
        self.observed.record(header, timeline);
        connection.servers.lock().record(&header);
        let mut state = self.state.lock();
        state.failures_since_reply = 0;
        if header.role == Role::Looking {
            drop(state);
            self.record_looking(connection);
            return;
        }
        state.leaderless = 0;
        let abandoned = std::mem::take(&mut state.abandoned);
        drop(state);
        // A reply on an abandoned connection shows that its server was only paused.
        for other in abandoned.iter().filter_map(Weak::upgrade).filter(|other| !Arc::ptr_eq(other, connection)) {
            other.superseded.send_replace(true);
        }
    }

    /// Records that the server has no leader. If that lasts longer than an election and there are other addresses,
    /// retires the connection. After that, tries each other address once without waiting for an election again.
    pub(crate) fn record_looking(&self, connection: &Arc<Connection>) {
        let since = *connection.servers.lock().looking_since.get_or_insert_with(Instant::now);
        if connection.has_other_server(self.stall_timeout) {
            return;
        }
        let mut state = self.state.lock();
        let address_count = self.dialer.address_count();
        let is_searching = (1..address_count).contains(&state.leaderless);
        if address_count > 1 && (is_searching || since.elapsed() > LOOKING_MAX) {
            state.leaderless += usize::from(state.is_current(connection));
            drop(state);
            self.retire(connection);
        }
    }
}

/// Whether the other end has answered a call, with any status. A failure of the connection has a source.
fn is_response(outcome: &Result<bool, Status>) -> bool {
    outcome.as_ref().err().is_none_or(|status| status.source().is_none())
}
