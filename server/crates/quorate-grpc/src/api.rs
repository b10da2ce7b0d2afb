//! `Api`: serves accepted connections.

use std::convert::Infallible;
use std::future::Future;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

use futures_util::future::BoxFuture;
use hyper::body::Incoming;
use hyper::server::conn::{http1, http2};
use hyper_util::rt::{TokioIo, TokioTimer};
use quorate_auth::Authenticator;
use quorate_net::connections::connection::Connection;
use quorate_net::connections::ping_timer::{PingTimer, Watched};
use quorate_net::connections::poll_when_woken::PollWhenWoken;
use quorate_net::connections::probed::Probed;
use quorate_net::connections::protocol_sniffer::{HttpVersion, ProtocolSniffer};
use quorate_net::connections::request_body::RequestBody;
use quorate_net::flow::TRANSFER_BYTES;
use quorate_net::subscribers::Subscribers;
use quorate_net::tls::{Acceptor, accept_if_required, subject};
use quorate_runtime::handles::Handles;
use quorate_storage::{RealDisk, SnapshotDir};
use quorate_types::{Caller, Identity};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_util::sync::CancellationToken;
use tonic::body::Body;

use super::Config;
use super::credentials::{Authentication, CallAuthenticator};
use super::drain_on_drop::DrainOnDrop;
use super::link::Network;
use super::lock::OpenedSessions;
use super::network_call;
use super::reflection::Reflection;
use super::route::Router;
use super::snapshot::SnapshotFiles;
use super::stream_task::Executor;

/// The gRPC API of a server. Clones share their state.
#[derive(Clone)]
pub struct Api {
    handles: Arc<Handles>,
    config: Arc<Config>,
    subscribers: Subscribers,
    started: Instant,
    reflection: Reflection,
    snapshots: Arc<SnapshotFiles>,
    opened_sessions: OpenedSessions,
    /// See [`Router::forwarded_caller`].
    forwarded_caller: Arc<Caller>,
    /// `None` on a server without an auth file.
    authentication: Option<Arc<Authentication>>,
}

impl Api {
    /// # Panics
    /// If the compiled-in protobuf descriptors are invalid.
    pub fn new(handles: Arc<Handles>, config: Config, snapshots: SnapshotDir<RealDisk>) -> Api {
        let started = Instant::now();
        let reflection = Reflection::new();
        let snapshots = Arc::new(SnapshotFiles::new(snapshots, config.backup_label, handles.flow.read_timeout()));
        let forwarded_caller = Arc::new(Caller { scopes: config.logins.scopes(&[]), ..Caller::anonymous() });
        let config = Arc::new(config);
        let opened_sessions = OpenedSessions::default();
        Api {
            handles,
            config,
            subscribers: Subscribers::default(),
            started,
            reflection,
            snapshots,
            opened_sessions,
            forwarded_caller,
            authentication: None,
        }
    }

    /// Sets the authenticator of all calls. The default is [`Authenticator::disabled`].
    pub fn with_authenticator(mut self, authenticator: Authenticator) -> Api {
        let is_enabled = authenticator.is_enabled();
        let digests = self.config.digests.clone();
        self.authentication =
            is_enabled.then(|| Arc::new(Authentication::new(authenticator, digests, Arc::clone(&self.handles))));
        self
    }

    /// Sets the count that this API shares with the others of the process.
    pub fn with_subscribers(self, subscribers: Subscribers) -> Api {
        Api { subscribers, ..self }
    }

    /// Ends the calls that wait for locks, and closes the sessions that they have opened. Call it before the driver stops.
    pub async fn end_waits(&self) {
        self.opened_sessions.close_all().await;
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
            if let Some(io) = accept_if_required(tls, stream, &shutdown).await {
                let client = connection.peer();
                let identities = subject::identities(&io);
                let io = Probed::new(io, connection.prober().clone());
                if let Err(error) = api.serve(io, connection, identities, shutdown).await {
                    tracing::debug!(%error, ?client, "connection failed");
                }
            }
        })
    }

    /// Serves one connection until it ends or is closed. Once `shutdown` is cancelled, pending calls may take up to
    /// [`Config::shutdown_grace`]. `identities` are those in the client's certificate.
    ///
    /// # Errors
    /// If the client violates HTTP, or the connection breaks.
    pub(crate) async fn serve<I>(
        &self,
        io: I,
        connection: Connection,
        identities: Vec<Identity>,
        shutdown: CancellationToken,
    ) -> hyper::Result<()>
    where
        I: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        // The number of connections is limited, so a silent client must not keep one. Once the HTTP version is known,
        // HTTP/2 pings and the header timeout of HTTP/1 detect silent clients.
        let sniffed = tokio::select! {
            sniffed = ProtocolSniffer::sniff(io) => sniffed,
            () = tokio::time::sleep(self.config.handshake_timeout) => None,
            () = connection.token().cancelled() => None,
            () = shutdown.cancelled() => None,
        };
        let Some((version, io)) = sniffed else { return Ok(()) };
        let service = Service { router: self.router(connection.clone(), identities) };
        match version {
            HttpVersion::Http2 => {
                let (timer, io) = PingTimer::watch(io, self.config.keepalive_interval);
                self.serve_http(self.http2(timer).serve_connection(TokioIo::new(io), service), connection, shutdown)
                    .await
            }
            // Boxed, so that the rare HTTP/1 connections do not enlarge the future of every connection.
            HttpVersion::Http1 => {
                let io = TokioIo::new(io);
                Box::pin(self.serve_http(self.http1().serve_connection(io, service), connection, shutdown)).await
            }
        }
    }

    async fn serve_http(
        &self,
        mut http: impl HttpConnection,
        connection: Connection,
        shutdown: CancellationToken,
    ) -> hyper::Result<()> {
        loop {
            let closing = wait_for_close(connection.clone(), shutdown.clone());
            let close_mode = tokio::select! {
                biased;
                ended = &mut http => return ended,
                close_mode = PollWhenWoken::new(Box::pin(closing)) => close_mode,
            };
            Pin::new(&mut http).finish();
            match close_mode {
                CloseMode::Immediate => return Ok(()),
                CloseMode::Graceful => break,
                CloseMode::Retired => {}
            }
        }
        tokio::select! {
            ended = &mut http => ended,
            () = connection.token().cancelled() => Ok(()),
            () = tokio::time::sleep(self.config.shutdown_grace) => Ok(()),
        }
    }

    fn http2(&self, timer: PingTimer) -> http2::Builder<Executor> {
        let config = &self.config;
        let mut builder = http2::Builder::new(Executor);
        builder
            .timer(timer)
            .max_concurrent_streams(config.concurrent_streams_max)
            // A client may cancel all its calls before the server has seen them. h2 allows only 20 by default.
            .max_pending_accept_reset_streams(config.concurrent_streams_max as usize)
            .max_header_list_size(config.header_list_bytes_max)
            .keep_alive_interval(config.keepalive_interval)
            .keep_alive_timeout(config.keepalive_timeout)
            .initial_stream_window_size(config.stream_window_bytes)
            .initial_connection_window_size(config.connection_window_bytes())
            .max_send_buf_size(TRANSFER_BYTES)
            // gRPC does not use the `date` header.
            .auto_date_header(false);
        builder
    }

    fn http1(&self) -> http1::Builder {
        let config = &self.config;
        let mut builder = http1::Builder::new();
        builder
            .timer(TokioTimer::new())
            .header_read_timeout(config.http1_idle_timeout)
            .max_buf_size(config.header_list_bytes_max as usize)
            .auto_date_header(false);
        builder
    }

    pub(super) fn router(&self, connection: Connection, identities: Vec<Identity>) -> Arc<Router> {
        let caller = Arc::new(self.caller(&connection, identities));
        let authenticator = self.authentication.as_ref().map(|authentication| {
            Arc::new(CallAuthenticator::new(Arc::clone(authentication), connection.peer(), Arc::clone(&caller)))
        });
        let stream_window_bytes = self.config.stream_window_bytes as usize;
        let network =
            Arc::new(Network { flow: self.handles.flow.clone(), connection: connection.clone(), stream_window_bytes });
        Arc::new(Router {
            handles: Arc::clone(&self.handles),
            config: Arc::clone(&self.config),
            network,
            subscribers: self.subscribers.clone(),
            caller,
            forwarded_caller: Arc::clone(&self.forwarded_caller),
            authenticator,
            origin: self.handles.inbox.origin(api_name(connection.peer()), connection.peer()),
            connection,
            reflection: self.reflection.clone(),
            snapshots: Arc::clone(&self.snapshots),
            opened_sessions: self.opened_sessions.clone(),
            started: self.started,
        })
    }

    /// Returns the client of a connection. Its identities are its IP address, and those in its certificate.
    fn caller(&self, connection: &Connection, certified: Vec<Identity>) -> Caller {
        let ip_identity =
            |peer: SocketAddr| Identity { scheme: "ip".to_owned(), id: peer.ip().to_canonical().to_string() };
        let identities: Vec<Identity> = connection.peer().map(ip_identity).into_iter().chain(certified).collect();
        Caller { scopes: self.config.logins.scopes(&identities), ..Caller::new(identities) }
    }
}

/// Returns the name of the API in the audit log. Calls without a peer address come from the HTTP API in the same
/// process.
pub(super) fn api_name(peer: Option<SocketAddr>) -> &'static str {
    if peer.is_some() { "grpc" } else { "http" }
}

/// How the server closes a connection.
enum CloseMode {
    /// Without waiting for pending calls.
    Immediate,
    /// After the pending calls.
    Graceful,
    /// After the pending calls, however long they take.
    Retired,
}

/// Waits until the server has to close the connection: the connection was aborted or retired, or the server stops.
async fn wait_for_close(connection: Connection, shutdown: CancellationToken) -> CloseMode {
    tokio::select! {
        () = connection.token().cancelled() => CloseMode::Immediate,
        () = connection.retired() => CloseMode::Retired,
        () = shutdown.cancelled() => CloseMode::Graceful,
    }
}

/// An HTTP/1 or HTTP/2 connection.
trait HttpConnection: Future<Output = hyper::Result<()>> + Unpin {
    /// Rejects new calls, and closes the connection after the pending ones.
    fn finish(self: Pin<&mut Self>);
}

impl<I: AsyncRead + AsyncWrite + Unpin + 'static> HttpConnection
    for http2::Connection<TokioIo<Watched<ProtocolSniffer<I>>>, Service, Executor>
{
    fn finish(self: Pin<&mut Self>) {
        self.graceful_shutdown();
    }
}

impl<I: AsyncRead + AsyncWrite + Unpin + 'static> HttpConnection
    for http1::Connection<TokioIo<ProtocolSniffer<I>>, Service>
{
    fn finish(self: Pin<&mut Self>) {
        self.graceful_shutdown();
    }
}

struct Service {
    router: Arc<Router>,
}

impl hyper::service::Service<http::Request<Incoming>> for Service {
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Pin<Box<dyn Future<Output = Result<http::Response<Body>, Infallible>> + Send>>;

    fn call(&self, request: http::Request<Incoming>) -> Self::Future {
        let router = Arc::clone(&self.router);
        let request = RequestBody::wrap(request).map(DrainOnDrop::new);
        Box::pin(async move { Ok(network_call::serve(&router, request).await) })
    }
}
