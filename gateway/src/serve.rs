//! Serves a router on a listener, and enforces the limits on the number of connections and on their idle times.

pub(crate) mod handshake;
pub(crate) mod stream_registry;
pub(crate) mod threads;
mod timeout_stream;

use std::collections::HashMap;
use std::net::IpAddr;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::ConnectInfo;
use futures_util::StreamExt as _;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use hyper::body::Incoming;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::server::conn::auto::Builder;
use hyper_util::service::TowerToHyperService;
use quorate_net::connections::probed::{Probed, Prober};
use quorate_net::tls::Io;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::time;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower::util::MapRequest;

use self::handshake::{BareHandshake, Handshake};
use self::threads::Routers;
use self::timeout_stream::TimeoutStream;
use crate::config::Config;

/// Pause after a connection could not be accepted, usually for lack of file descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);
/// Minimum time between two log messages about refused connections.
const REFUSAL_LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Interval of HTTP/2 pings.
const PING_INTERVAL: Duration = Duration::from_secs(30);
/// Time limit for the answer to an HTTP/2 ping.
const PING_TIMEOUT: Duration = Duration::from_secs(20);
/// Size of the flow-control window and of the send buffer of an HTTP/2 stream. It is small, because there are many
/// connections and most bodies are small.
const STREAM_WINDOW_BYTES: u32 = 64 * 1024;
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
        Box::pin(accept_connections(listener, Arc::new(routers), config))
    }
    boxed(listener, routers.into(), config).await;
}

async fn accept_connections(listener: TcpListener, routers: Arc<Routers>, config: &Config) {
    let builder = connection_builder(config);
    let permits = Arc::new(Semaphore::new(config.connections_max.min(Semaphore::MAX_PERMITS)));
    let mut permits_by_address: HashMap<IpAddr, Arc<Semaphore>> = HashMap::new();
    let mut refusal_logged: Option<std::time::Instant> = None;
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
        let acquired = [&permits, &config.shared_connections].map(|permits| Arc::clone(permits).try_acquire_owned());
        let is_full = acquired[0].is_err();
        let [Ok(permit), Ok(shared_permit)] = acquired else {
            config.metrics.count_refused_connection();
            if refusal_logged.is_none_or(|logged| logged.elapsed() >= REFUSAL_LOG_INTERVAL) {
                refusal_logged = Some(std::time::Instant::now());
                let remedy = match is_full {
                    true => "raise connections_max",
                    false => "too many open files: raise the limit (`ulimit -n`; LimitNOFILE in systemd)",
                };
                tracing::warn!(client = %client_address, "connection refused: {remedy}");
            }
            continue;
        };
        let address_permit = config.connections_per_address_max.map(|max| {
            permits_by_address.retain(|_, permits| permits.available_permits() < max);
            let permits =
                permits_by_address.entry(client_address.ip()).or_insert_with(|| Arc::new(Semaphore::new(max)));
            Arc::clone(permits).try_acquire_owned()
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
        let (header_timeout, write_timeout) = (config.header_timeout, config.write_timeout);
        let (builder, routers, handshake) = (builder.clone(), Arc::clone(&routers), config.handshake.clone());
        let (shutdown, abort, tracked) = (config.shutdown.clone(), abort.clone(), tasks.token());
        let serve = move |stream| async move {
            let serve = async {
                let prober = Prober::default();
                let Some((stream, bare)) = perform_handshake(handshake, stream, prober.clone(), &shutdown).await else {
                    return;
                };
                let stream = TimeoutStream::new(stream, header_timeout, write_timeout);
                serve_connection(builder, stream, (client_address.ip(), bare, prober), routers.current(), shutdown)
                    .await;
            };
            tokio::select! {
                () = serve => {}
                () = cancelled(&abort) => {}
            }
            drop((permit, shared_permit, address_permit, tracked));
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

/// For a task that wakes up for each request. Polling a token takes two locks; this polls it only when it has woken.
async fn cancelled(token: &CancellationToken) {
    FuturesUnordered::from_iter([token.cancelled()]).next().await;
}

/// Configures HTTP/1 and HTTP/2.
fn connection_builder(config: &Config) -> Builder<Executor> {
    // Headers of up to twice the limit are still read, so that the middleware can respond with a problem that states
    // the limit.
    let head_bytes_max = 2 * (config.header_bytes_max + config.uri_bytes_max);
    let mut builder = Builder::new(Executor(config.spawn));
    builder
        .http1()
        .timer(TokioTimer::new())
        // The time limit for the first header is shorter: see `TimeoutStream`.
        .header_read_timeout(config.idle_timeout)
        // With `pipeline_flush` hyper would join the responses to pipelined requests into fewer packets, but would also
        // read a stream's body without limit while the client does not read.
        .pipeline_flush(false)
        .max_buf_size(head_bytes_max.max(16 * 1024));
    builder
        .http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(PING_INTERVAL)
        .keep_alive_timeout(PING_TIMEOUT)
        .max_concurrent_streams(config.http2_streams_max)
        // A client may cancel all its requests before the gateway has seen them. h2 allows only 20 by default.
        .max_pending_accept_reset_streams(config.http2_streams_max as usize)
        .max_header_list_size(u32::try_from(head_bytes_max).unwrap_or(u32::MAX))
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
        .max_send_buf_size(STREAM_WINDOW_BYTES as usize);
    builder
}

/// Performs the handshake before HTTP; `None` if it fails. The handshake logs its failures.
async fn perform_handshake(
    handshake: Option<Handshake>,
    stream: TcpStream,
    prober: Prober,
    shutdown: &CancellationToken,
) -> Option<(handshake::Transport, Option<BareHandshake>)> {
    let Some(handshake) = handshake else {
        return Some((handshake::Transport::Left(Probed::new(Io::Left(stream), prober)), None));
    };
    tokio::select! {
        result = handshake.perform(stream, prober) => result.ok(),
        () = shutdown.cancelled() => None,
    }
}

async fn serve_connection(
    builder: Builder<Executor>,
    stream: TimeoutStream,
    (client, bare, prober): (IpAddr, Option<BareHandshake>, Prober),
    router: Router,
    shutdown: CancellationToken,
) {
    let service = TowerToHyperService::new(MapRequest::new(router, move |mut request: http::Request<Incoming>| {
        request.extensions_mut().insert(ConnectInfo(client));
        // Only a parameter lets a request wait.
        if request.uri().query().is_some() {
            request.extensions_mut().insert(prober.clone());
        }
        if let Some(bare) = bare {
            request.extensions_mut().insert(bare);
        }
        request
    }));
    let mut connection = pin!(builder.serve_connection(TokioIo::new(stream), service));
    let ended = tokio::select! {
        ended = connection.as_mut() => ended,
        () = cancelled(&shutdown) => {
            connection.as_mut().graceful_shutdown();
            connection.await
        }
    };
    if let Err(error) = ended {
        tracing::debug!(%error, "connection failed");
    }
}
