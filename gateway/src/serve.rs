//! Serves a router on a listener, and enforces the limits on the number of connections and on their idle times.

pub(crate) mod handshake;
pub(crate) mod threads;
mod timeout_stream;

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, Either};
use hyper::body::Incoming;
use hyper::server::conn::{http1, http2};
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use quorate_net::connections::admission::Admission;
use quorate_net::connections::connection::{Connection, HTTP2_BYTES, PLAIN_BYTES, TLS_BYTES};
use quorate_net::connections::listener;
use quorate_net::connections::ping_timer::PingTimer;
use quorate_net::connections::poll_when_woken::PollWhenWoken;
use quorate_net::connections::probed::Probed;
use quorate_net::connections::protocol_sniffer::{HttpVersion, ProtocolSniffer};
use quorate_net::connections::request_body::RequestBody;
use quorate_net::flow::TRANSFER_BYTES;
use quorate_net::memory::{Category, PROCESS};
use quorate_net::tls::Io;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::time;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower::Service as _;

use self::handshake::Transport;
use self::threads::Routers;
use self::timeout_stream::TimeoutStream;
use crate::config::Config;

/// Pause after a connection could not be accepted, usually for lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Time that one of the last connections of a port for probes has for its request, and as much for the response.
const BRIEF_MAX: Duration = Duration::from_secs(2);
/// Interval of HTTP/2 pings.
const PING_INTERVAL: Duration = Duration::from_secs(30);
/// Time limit for the answer to an HTTP/2 ping.
const PING_TIMEOUT: Duration = Duration::from_secs(20);
/// Size of the flow-control window of an HTTP/2 stream. It is small, because there are many
/// connections and most bodies are small.
pub(crate) const STREAM_WINDOW_BYTES: u32 = 64 * 1024;
/// Size of the flow-control window of an HTTP/2 connection. h2 closes a connection whose unread small frames, at 256
/// bytes each, take half of this window. So it allows a client to fill the window of a stream with frames of one byte.
const CONNECTION_WINDOW_BYTES: u32 = 2 * 256 * STREAM_WINDOW_BYTES;

/// Spawns the tasks of HTTP/2 streams with [`Config::spawn`].
#[derive(Clone, Copy)]
struct Executor(fn(BoxFuture<'static, ()>));

impl<F: Future<Output = ()> + Send + 'static> hyper::rt::Executor<F> for Executor {
    fn execute(&self, task: F) {
        self.0(Box::pin(task));
    }
}

/// Accepts connections and serves them until `config.shutdown` is cancelled. Then it waits for requests in
/// progress, for at most `config.drain_timeout`, and returns.
pub async fn serve(listener: TcpListener, routers: impl Into<Routers>, config: &Config) {
    // The code of an async function is compiled with its caller, which may not be optimized.
    fn boxed(listener: TcpListener, routers: Routers, config: &Config) -> BoxFuture<'_, ()> {
        Box::pin(accept_connections(listener, routers, config))
    }
    boxed(listener, routers.into(), config).await;
}

/// What the connections of a listener share.
struct Port {
    builders: (http1::Builder, http2::Builder<Executor>),
    routers: Routers,
    config: Config,
}

async fn accept_connections(listener: TcpListener, routers: Routers, config: &Config) {
    listener::limit_unsent_bytes(&listener);
    let port = Arc::new(Port { builders: connection_builders(config), routers, config: config.clone() });
    let bytes = (!config.is_for_probes).then(|| PLAIN_BYTES + config.handshake.as_ref().map_or(0, |_| TLS_BYTES));
    let admission = Admission::new(config.connections_max, &config.shared_connections, bytes);
    let mut permits_by_address: HashMap<IpAddr, Arc<Semaphore>> = HashMap::new();
    let tasks = TaskTracker::new();
    let abort = CancellationToken::new();
    loop {
        let accepted = tokio::select! {
            () = config.shutdown.cancelled() => break,
            accepted = listener.accept() => accepted,
        };
        let (stream, client_address) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "accept failed");
                time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        // A connection above the limit is closed at once instead of waiting for a permit.
        let connection = Connection::new(Some(client_address), &abort);
        let Some(admitted) = admission.admit(&connection) else {
            config.metrics.count_refused_connection();
            continue;
        };
        let address_permit = config.connections_per_address_max.map(|max| {
            permits_by_address.retain(|_, permits| permits.available_permits() < max);
            let permits =
                permits_by_address.entry(client_address.ip()).or_insert_with(|| Arc::new(Semaphore::new(max)));
            let permit = Arc::clone(permits).try_acquire_owned();
            if permit.is_ok() {
                connection.note_limit(permits.available_permits(), max);
            }
            permit
        });
        let Ok(address_permit) = address_permit.transpose() else {
            config.metrics.count_refused_connection();
            continue;
        };
        // Responses are written whole, so Nagle's algorithm would only delay them.
        if let Err(error) = stream.set_nodelay(true) {
            // The client has disconnected.
            tracing::debug!(%error, "connection setup failed");
            continue;
        }
        let port = Arc::clone(&port);
        let tracked = tasks.token();
        let serve = move |stream| async move {
            serve_connection(&port, stream, &connection).await;
            drop((admitted, address_permit, tracked));
        };
        config.placement.0(stream, Box::new(|stream| Box::pin(serve(stream))));
    }
    drop(listener);
    tasks.close();
    if time::timeout(config.drain_timeout, tasks.wait()).await.is_err() {
        tracing::warn!(connections = tasks.len(), "closing connections with requests in progress");
        abort.cancel();
        tasks.wait().await;
    }
}

/// Configures HTTP/1 and HTTP/2.
fn connection_builders(config: &Config) -> (http1::Builder, http2::Builder<Executor>) {
    // Headers of up to twice the limit are still read, so that the middleware can respond with a problem that states
    // the limit.
    let head_bytes_max = 2 * (config.header_bytes_max + config.uri_bytes_max);
    let mut http1 = http1::Builder::new();
    let mut http2 = http2::Builder::new(Executor(config.spawn));
    http1
        .timer(TokioTimer::new())
        // The time limit for the first header is shorter: see `TimeoutStream`.
        .header_read_timeout(config.idle_timeout)
        // With `pipeline_flush` hyper would join the responses to pipelined requests into fewer packets, but would also
        // read a stream's body without limit while the client does not read.
        .pipeline_flush(false)
        .max_buf_size(head_bytes_max.max(16 * 1024));
    http2
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .max_concurrent_streams(config.http2_streams_max)
        // A client may cancel all its requests before the gateway has seen them. h2 allows only 20 by default.
        .max_pending_accept_reset_streams(config.http2_streams_max as usize)
        .max_header_list_size(u32::try_from(head_bytes_max).unwrap_or(u32::MAX))
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_send_buf_size(TRANSFER_BYTES);
    (http1, http2)
}

async fn serve_connection(Port { builders, routers, config }: &Port, stream: TcpStream, connection: &Connection) {
    let is_brief = config.is_for_probes && connection.is_spare();
    // Boxed, so that the task keeps nothing of the beginning.
    let opening = Box::pin(config.shutdown.run_until_cancelled(async {
        let prober = connection.prober().clone();
        let (stream, bare) = match &config.handshake {
            // The handshake logs its failures.
            Some(handshake) => handshake.perform(stream, prober).await.ok()?,
            None => (Transport::Left(Probed::new(Io::Left(stream), prober)), None),
        };
        let header_timeout = if is_brief { BRIEF_MAX } else { config.header_timeout };
        let stream = TimeoutStream::new(stream, header_timeout);
        let (version, stream) = ProtocolSniffer::sniff(stream).await?;
        let router = routers.current();
        let connection = connection.clone();
        let service = service_fn(move |mut request: http::Request<Incoming>| {
            let extensions = request.extensions_mut();
            if let Some(bare) = bare {
                extensions.insert(bare);
            }
            extensions.insert(connection.clone());
            if is_brief {
                connection.retire();
            }
            // A router is always ready.
            router.clone().call(RequestBody::wrap(request))
        });
        Some(match version {
            HttpVersion::Http1 => Either::Left(Box::new(builders.0.serve_connection(TokioIo::new(stream), service))),
            HttpVersion::Http2 => {
                let (timer, stream) = PingTimer::watch(stream, PING_INTERVAL);
                Either::Right(Box::new(builders.1.clone().timer(timer).serve_connection(TokioIo::new(stream), service)))
            }
        })
    }));
    let Some(mut http) = opening.await.flatten() else { return };
    let _memory = matches!(http, Either::Right(_)).then(|| PROCESS.charge(Category::Connections, HTTP2_BYTES));
    for is_closing in [false, true] {
        let is_aborted = async {
            let overdue = async { Box::pin(time::sleep(BRIEF_MAX)).await };
            tokio::select! {
                () = connection.token().cancelled() => true,
                () = overdue, if is_brief => true,
                () = connection.retired(), if !is_closing => false,
                () = config.shutdown.cancelled(), if !is_closing => false,
            }
        };
        tokio::select! {
            biased;
            ended = &mut http => return ended.unwrap_or_else(|error| tracing::debug!(%error, "connection failed")),
            is_aborted = PollWhenWoken::new(Box::pin(is_aborted)) => match &mut http {
                _ if is_aborted => return,
                Either::Left(http) => std::pin::Pin::new(&mut **http).graceful_shutdown(),
                Either::Right(http) => std::pin::Pin::new(&mut **http).graceful_shutdown(),
            },
        }
    }
}
