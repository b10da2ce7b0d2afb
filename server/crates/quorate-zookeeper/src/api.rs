//! `Api`: serves accepted connections.

use std::net::{Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use futures_util::future::BoxFuture;
use quorate_auth::{Authenticator, TokenError};
use quorate_jute::frame;
use quorate_net::connections::connection::Connection;
use quorate_net::connections::listener;
use quorate_net::connections::poll_when_woken::PollWhenWoken;
use quorate_net::connections::time_shared;
use quorate_net::flow::UNMETERED_BYTES;
use quorate_net::log_rate_limiter::LogRateLimiter;
use quorate_net::tls::io::Io;
use quorate_net::tls::{Acceptor, accept_if_required, subject};
use quorate_runtime::admission;
use quorate_runtime::audit::AuditLog;
use quorate_runtime::handles::Handles;
use quorate_runtime::published::Published;
use quorate_runtime::telemetry::metrics::Metrics;
use quorate_takeover::{Admission, Gate, Port, Relay};
use quorate_types::{Caller, Identity, Origin};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::background::Background;
use super::client_connection::ClientConnection;
use super::connection_registry::{ConnectionRegistry, Registration, TlsLevel};
use super::connection_stats::ConnectionStats;
use super::credentials::{self, Credentials};
use super::handshake::{self, FirstMessage, Handshake};
use super::send_buffer::SLICE_BYTES;
use super::{Config, ServerInfo, four_letter_words, identity};

/// Name of the API in logs.
pub(super) const API: &str = "zookeeper";

/// Maximum time from a connection to its session (`zookeeper.nio.sessionlessCnxnTimeout`).
pub(super) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum time for a client to close the connection after the last response.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// The ZooKeeper API of a server. Clones share their state.
#[derive(Clone)]
pub struct Api {
    state: Arc<ApiState>,
}

/// State shared by all connections of the API.
pub(super) struct ApiState {
    pub(super) handles: Arc<Handles>,
    pub(super) config: Config,
    pub(super) connections: Arc<ConnectionRegistry>,
    pub(super) server_info: ServerInfo,
    pub(super) authenticator: Authenticator,
    /// Permits for connections whose clients have to authenticate.
    pub(super) unauthenticated: Arc<Semaphore>,
    pub(super) log_limiter: LogRateLimiter,
    /// Formats the reports that list connections, sessions or watches.
    pub(super) large_reports: Background,
    gate: Gate,
}

/// A connection after its handshake. Boxed, because otherwise the future that serves it has space for two copies.
enum Opened<I> {
    Served(Pin<Box<ClientConnection<I>>>),
    /// With the bytes that were read. The registration counts towards the limit of the client's address.
    Relayed(Box<(Relay, I, BytesMut, Registration)>),
}

impl Api {
    #[must_use]
    pub fn new(handles: Arc<Handles>, config: Config, server_info: ServerInfo) -> Api {
        let state = ApiState {
            handles,
            unauthenticated: Arc::new(Semaphore::new(config.unauthenticated_max)),
            config,
            connections: Arc::default(),
            server_info,
            authenticator: Authenticator::disabled(),
            log_limiter: LogRateLimiter::about_clients(),
            large_reports: Background::new(),
            gate: Gate::open(),
        };
        Api { state: Arc::new(state) }
    }

    /// Sets the authenticator of all connections; by default it is disabled.
    ///
    /// # Panics
    /// If the API was cloned.
    #[must_use]
    pub fn with_authenticator(mut self, authenticator: Authenticator) -> Api {
        Arc::get_mut(&mut self.state).expect("the API has no clones yet").authenticator = authenticator;
        self
    }

    /// Sets who serves clients during a takeover; by default, this API does.
    ///
    /// # Panics
    /// If the API was cloned.
    pub fn with_gate(mut self, gate: Gate) -> Api {
        Arc::get_mut(&mut self.state).expect("the API has no clones yet").gate = gate;
        self
    }

    pub fn authenticator(&self) -> &Authenticator {
        &self.state.authenticator
    }

    /// Whether `NAME:PASSWORD` proves the digest of the super user.
    pub fn is_super_user(&self, credentials: &str) -> bool {
        self.state.config.digests().identities(credentials).iter().any(|identity| identity.scheme == "super")
    }

    pub fn metrics(&self) -> &Metrics {
        &self.state.handles.metrics
    }

    pub fn published(&self) -> &Published {
        &self.state.handles.published
    }

    pub fn audit_log(&self) -> Option<&AuditLog> {
        self.state.handles.audit.as_ref()
    }

    pub(super) fn state(&self) -> &ApiState {
        &self.state
    }

    /// Serves an accepted connection, after its TLS handshake if required. The future is boxed, so that its code is
    /// compiled with this crate, which is optimized.
    pub fn serve_socket(
        &self,
        tls: Option<Acceptor>,
        stream: TcpStream,
        connection: Connection,
        shutdown: CancellationToken,
    ) -> BoxFuture<'static, ()> {
        let api = self.clone();
        Box::pin(async move {
            // Before the handshake, because ZooKeeper has to see the client's certificate.
            let stream = match tls {
                Some(_) => Box::pin(api.relay_encrypted(stream, &connection, &shutdown)).await,
                None => Some(stream),
            };
            if let Some(stream) = stream
                && let Some(io) = accept_if_required(tls, stream, &shutdown).await
            {
                let identities = matches!(io, Io::Right(_)).then(|| subject::identities(&io));
                api.serve_with(io, connection, identities, shutdown, allow_pause).await;
            }
        })
    }

    /// Serves one connection until it ends or is closed. When the server stops, `shutdown` ends connections during
    /// their handshake, and the driver ends the others. `tls_identities` has the identities in the client's
    /// certificate; `None` without TLS.
    pub async fn serve(
        &self,
        io: impl AsyncRead + AsyncWrite + Unpin,
        connection: Connection,
        tls_identities: Option<Vec<Identity>>,
        shutdown: CancellationToken,
    ) {
        self.serve_with(io, connection, tls_identities, shutdown, |_, _| {}).await;
    }

    /// As [`Api::serve`]. After the handshake, `on_session` gets the timeout of the session.
    async fn serve_with<I: AsyncRead + AsyncWrite + Unpin>(
        &self,
        io: I,
        connection: Connection,
        tls_identities: Option<Vec<Identity>>,
        shutdown: CancellationToken,
        on_session: fn(&I, Duration),
    ) {
        let opened = tokio::select! {
            // Boxed, because otherwise the future of every connection has the size of the handshake.
            opened = Box::pin(self.handshake(io, &connection, tls_identities)) => opened,
            () = tokio::time::sleep(HANDSHAKE_TIMEOUT) => None,
            () = connection.token().cancelled() => None,
            () = shutdown.cancelled() => None,
        };
        let mut client_connection = match opened {
            None => return,
            Some(Opened::Served(client_connection)) => client_connection,
            Some(Opened::Relayed(relayed)) => {
                let relayed = async move {
                    let (relay, io, received, _registration) = *relayed;
                    shutdown.run_until_cancelled(relay.run(io, &received)).await
                };
                Box::pin(relayed).await;
                return;
            }
        };
        on_session(client_connection.io(), client_connection.session_timeout());
        let aborted = PollWhenWoken::new(Box::pin(connection.token().clone().cancelled_owned()));
        let served = async move {
            client_connection.as_mut().await;
            time_shared::give_way().await;
            if client_connection.is_malformed() {
                let mut io = Pin::into_inner(client_connection).into_io();
                // Boxed, so that other connections do not need its memory.
                Box::pin(close_gracefully(&mut io)).await;
            }
        };
        tokio::select! {
            biased;
            () = served => {}
            () = aborted => {}
        }
    }

    /// Relays a connection with TLS to ZooKeeper, or returns it if this API has to serve it.
    async fn relay_encrypted(
        &self,
        stream: TcpStream,
        connection: &Connection,
        shutdown: &CancellationToken,
    ) -> Option<TcpStream> {
        match tokio::time::timeout(HANDSHAKE_TIMEOUT, self.state.gate.admit(Port::Encrypted)).await.ok()? {
            Admission::Serve { .. } => return Some(stream),
            Admission::Relay(relay) => {
                let _registration = self.state.register(connection.peer()?, TlsLevel::Encrypted)?;
                shutdown.run_until_cancelled(relay.run(stream, &[])).await?;
            }
            Admission::Refuse(reason) => self.state.report_not_admitted(connection.peer()?, reason),
        }
        None
    }

    async fn handshake<I: AsyncRead + AsyncWrite + Unpin>(
        &self,
        mut io: I,
        connection: &Connection,
        tls_identities: Option<Vec<Identity>>,
    ) -> Option<Opened<I>> {
        let api = Arc::clone(&self.state);
        // Clients within the process have no address, and count as local.
        let peer = connection.peer().unwrap_or_else(|| (Ipv4Addr::LOCALHOST, 0).into());
        // A socket for both address families shows IPv4 addresses as IPv6.
        let peer = SocketAddr::new(peer.ip().to_canonical(), peer.port());
        let tls_level = match &tls_identities {
            None => TlsLevel::Plain,
            Some(tls_identities) if tls_identities.is_empty() => TlsLevel::Encrypted,
            Some(_) => TlsLevel::Mutual,
        };
        let registration = api.register(peer, tls_level)?;
        match handshake::read_first_message(&mut io, &api).await? {
            FirstMessage::Word(word) => {
                let received_bytes = word.len() as u64;
                registration.add_stats(&ConnectionStats { received: 1, received_bytes, ..ConnectionStats::default() });
                let response = four_letter_words::run(word, &api).await?;
                registration.add_stats(&ConnectionStats { sent: 1, ..ConnectionStats::default() });
                // Errors are ignored, because the connection ends anyway.
                let _ = send_text(&mut io, &response).await;
                None
            }
            FirstMessage::Client(message, mut rest) => {
                let received_bytes = (frame::LENGTH_BYTES + message.len()) as u64;
                registration.add_stats(&ConnectionStats { received: 1, received_bytes, ..ConnectionStats::default() });
                let may_return = match api.wait_at_gate(&mut io, &mut rest).await? {
                    Admission::Serve { may_return } => may_return,
                    Admission::Relay(relay) if tls_level == TlsLevel::Plain => {
                        let mut received = BytesMut::new();
                        frame::put(&mut received, |out| out.extend_from_slice(&message));
                        received.extend_from_slice(&rest);
                        return Some(Opened::Relayed(Box::new((relay, io, received, registration))));
                    }
                    // The relays have opened during the TLS handshake. The client's next connection is relayed.
                    Admission::Relay(_) => return None,
                    Admission::Refuse(reason) => {
                        api.report_not_admitted(peer, reason);
                        return None;
                    }
                };
                let mut identities = vec![identity::from_address(peer.ip())];
                identities.extend(tls_identities.into_iter().flatten());
                let caller = api.caller(identities).await;
                let caller = caller.inspect_err(|refused| api.report_refused(peer, refused)).ok()?;
                let authenticator = &api.authenticator;
                let mut credentials = authenticator.is_enabled().then(|| Box::new(Credentials::new(authenticator)));
                if let Some(credentials) = &mut credentials
                    && !credentials.acquire_permit(&caller, &api.unauthenticated)
                {
                    api.handles.metrics.connections.refused.inc();
                    if api.log_limiter.allow("unauthenticated".to_owned(), Instant::now()) {
                        tracing::warn!(
                            %peer,
                            max = api.config.unauthenticated_max,
                            "connection rejected: too many connected clients have not authenticated"
                        );
                    }
                    return None;
                }
                let handshake = Handshake { api, registration, caller, credentials, may_return };
                handshake.attach(io, connection, &message, rest).await.map(Box::pin).map(Opened::Served)
            }
        }
    }
}

/// Keeps TCP from closing the connection of a client that pauses for less than the timeout of its session.
fn allow_pause(io: &Io, session_timeout: Duration) {
    let socket = match io {
        Io::Left(socket) => socket,
        Io::Right(encrypted) => encrypted.get_ref().0,
    };
    listener::allow_pause(socket, session_timeout);
}

impl ApiState {
    /// Counts a connection, unless its address has too many.
    fn register(&self, peer: SocketAddr, tls_level: TlsLevel) -> Option<Registration> {
        let max = self.config.connections_per_address_max;
        let registration = self.connections.register(peer, tls_level, self.handles.clock.now().wall_ms, max);
        if registration.is_none() {
            self.handles.metrics.connections.refused.inc();
            if self.allow_log(peer, "connections") {
                tracing::warn!(
                    %peer,
                    max,
                    "connection rejected: its address has the maximum number of connections \
                     (zookeeper_connections_per_address)"
                );
            }
        }
        registration
    }

    /// Waits until it is decided who serves a client, and appends what it sends to `received`. Returns `None` if the
    /// client gives up: its request would take the session from its next connection.
    async fn wait_at_gate(&self, io: &mut (impl AsyncRead + Unpin), received: &mut BytesMut) -> Option<Admission> {
        let mut admitted = std::pin::pin!(self.gate.admit(Port::Plain));
        loop {
            tokio::select! {
                biased;
                admission = &mut admitted => return Some(admission),
                read = io.read_buf(received), if received.len() < UNMETERED_BYTES => {
                    read.ok().filter(|bytes| *bytes > 0)?
                }
            };
        }
    }

    fn report_not_admitted(&self, peer: SocketAddr, reason: &str) {
        self.handles.metrics.connections.refused.inc();
        if self.log_limiter.allow(reason.to_owned(), Instant::now()) {
            tracing::warn!(%peer, reason, "connection rejected");
        }
    }

    /// Returns the caller of a new connection, with the tenant into which the auth file puts the client's certificate.
    async fn caller(&self, identities: Vec<Identity>) -> Result<Arc<Caller>, TokenError> {
        let caller = credentials::connection_caller(&self.authenticator, identities)?;
        admission::check_latest(&self.handles.inbox, &self.handles.published, caller.tenant.as_ref(), None).await?;
        Ok(Arc::new(caller))
    }

    /// Returns whether to log this message about a client now. Repeated messages about one IP address are suppressed.
    /// The port does not count, because it differs for each connection.
    pub(super) fn allow_log(&self, peer: SocketAddr, message: &str) -> bool {
        self.log_limiter.allow_about(peer.ip(), message, Instant::now())
    }

    /// Reports a client that is refused because of its certificate.
    fn report_refused(&self, peer: SocketAddr, refused: &TokenError) {
        if self.log_limiter.allow(refused.to_string(), Instant::now()) {
            tracing::warn!(%peer, error = %refused, "connection rejected: its certificate cannot be accepted");
        }
        self.handles.metrics.callers().count_refused(refused.reason());
        if let Some(audit) = &self.handles.audit {
            audit.record_refused(Origin::new(API, Some(peer)), refused.code(), refused.reason(), None);
        }
    }
}

/// Sends the response to a four-letter word, and closes the connection.
async fn send_text(io: &mut (impl AsyncRead + AsyncWrite + Unpin), text: &str) -> std::io::Result<()> {
    for slice in text.as_bytes().chunks(SLICE_BYTES) {
        io.write_all(slice).await?;
        tokio::task::yield_now().await;
    }
    close_gracefully(io).await;
    Ok(())
}

/// Sends the end of the output, then reads the remaining input, such as a line break or a malformed message: if the
/// server dropped a connection with unread bytes, the client would get an error, and might lose the last response.
pub(super) async fn close_gracefully(io: &mut (impl AsyncRead + AsyncWrite + Unpin)) {
    if io.shutdown().await.is_err() {
        return;
    }
    let mut rest = [0; 1024];
    let unread = async { while matches!(io.read(&mut rest).await, Ok(1..)) {} };
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, unread).await;
}
