//! Configuration of a gateway: every limit with its default and its reason.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate_net::flow::Flow;
use quorate_net::panics::Contained;
use quorate_net::subscribers::Subscribers;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::auth_file::AuthFile;
use crate::metrics::Metrics;
use crate::metrics::exposition::Exposition;
use crate::serve::handshake::Handshake;
use crate::serve::threads::Placement;

/// Configuration of a gateway. The defaults suit a server that listens on loopback without authentication.
#[derive(Clone, Debug)]
pub struct Config {
    /// Hosts and web origins that requests may name in `Host` and `Origin`.
    pub origins: Origins,
    /// Further web origins whose pages may call the gateway, `https://host` or `https://host:port`. Default: none.
    pub cors_origins: Vec<String>,
    /// Send the calls of each caller with that caller's bearer token, for servers with an auth file. The gateway's
    /// client must be built with [`quorate_client::Builder::forwards_tokens`] and without a token of its own: callers
    /// without a token would otherwise have the identities of the gateway.
    ///
    /// By default, the gateway ignores tokens, and all callers have its identities.
    pub passes_tokens: bool,
    /// With `passes_tokens`: whether the servers have to have an auth file. Default: yes.
    pub auth_file: AuthFile,
    /// Send the name and the password of a caller with that caller's calls. They prove an identity of the scheme
    /// `digest` to ACLs. The gateway's client must be able to send passwords to all servers: see
    /// [`quorate_client::Builder::password`].
    ///
    /// By default, the gateway ignores passwords, and rejects them if it passes tokens on.
    pub passes_passwords: bool,
    /// Refuse all requests that can change something.
    pub is_read_only: bool,
    /// Serve the web console. Default: yes.
    pub has_console: bool,
    /// Compress responses that the gateway writes itself, for callers that accept it.
    pub compression: bool,
    /// Maximum size of a request's body. The default holds the largest znode, 1,048,487 bytes, in base64 with a stat.
    pub body_bytes_max: usize,
    /// The pool for the bodies of requests and responses, which also evicts slow clients in a shortage. The program has
    /// to [run](Flow::run) it.
    pub flow: Flow,
    /// The gateway calls a server in its own process, and shares its values and its pool. Default: no.
    pub is_in_server: bool,
    /// Maximum size of the request target. The default holds a percent-encoded path of 4,096 bytes.
    pub uri_bytes_max: usize,
    /// Maximum size of a request's header fields, names and values together.
    pub header_bytes_max: usize,
    /// Time limit for a request, from the arrival of its body to its response. The gateway retries until then, so a
    /// short time without a leader goes unnoticed. For event streams it limits the time to the start of the stream.
    pub request_timeout: Duration,
    /// Requests that take at least this long are logged, except those that wait for changes.
    pub slow_request: Duration,
    /// Maximum number of concurrent requests; more are rejected with THROTTLED. If the gateway passes tokens on, each
    /// caller can have at most half of the requests that other callers leave free.
    pub requests_max: usize,
    /// Maximum number of tree streams and snapshots, and as many waits for locks; more are rejected with THROTTLED.
    pub open_streams_max: usize,
    /// Counts event streams and long polls, together with the subscribers of other APIs of the process.
    pub subscribers: Subscribers,
    /// Maximum number of watches on one event stream. Each watch makes the event ids longer.
    pub stream_watches_max: usize,
    /// Maximum interval between messages on an event stream. If there are no events, the gateway sends a message
    /// without content, because proxies close idle connections.
    pub keep_alive: Duration,
    /// Session timeout for sessions that request none.
    pub session_timeout: Duration,
    /// Time limit for the status request that `/readyz` sends to a server.
    pub ready_timeout: Duration,
    /// Maximum number of open connections; more are closed at once.
    pub connections_max: usize,
    /// Maximum number of open connections of one client address; more are closed at once. Default: no limit.
    pub connections_per_address_max: Option<usize>,
    /// The port is for probes. The last connections that its limits allow serve one request each, so that clients that
    /// keep their connections cannot lock others out.
    pub is_for_probes: bool,
    /// Connection permits that this listener shares with other listeners of its process. Unlimited by default.
    pub shared_connections: Arc<Semaphore>,
    /// Handshake before HTTP on each connection, such as TLS. Default: none.
    pub handshake: Option<Handshake>,
    /// Time limit for the arrival of a connection's first request header. HTTP/2 connections have pings instead.
    pub header_timeout: Duration,
    /// Time limit from a response to the arrival of the next request header on the same HTTP/1 connection.
    ///
    /// Proxies keep idle connections for up to 15 minutes. This limit must be longer, so that the proxy closes the
    /// connection first. Otherwise the proxy may send a request while the gateway closes the connection, and it cannot
    /// repeat every request.
    pub idle_timeout: Duration,
    /// Maximum number of concurrent requests on one HTTP/2 connection.
    pub http2_streams_max: u32,
    /// Time limit for requests in progress when the gateway stops.
    pub drain_timeout: Duration,
    /// Port of the gRPC API on the same host, for the response to a gRPC call that arrives here. Default: unknown.
    pub grpc_port: Option<u16>,
    /// Spawns the task of a connection.
    pub placement: Placement,
    /// Spawns the task of an HTTP/2 stream. A program that has other work on the same thread can limit the time of
    /// these tasks. It has to [contain](quorate_net::panics) their panics. Default: a plain task of Tokio.
    pub spawn: fn(BoxFuture<'static, ()>),
    /// The gateway's metrics.
    pub metrics: Metrics,
    /// Source of `/metrics`; it should include `metrics`. Default: only `metrics`.
    pub exposition: Option<Exposition>,
    /// Stops the gateway when it is cancelled: event streams end after a whole event, and [`crate::serve()`] accepts no
    /// more connections.
    pub shutdown: CancellationToken,
}

impl Config {
    /// Whether the gateway passes tokens on to servers that verify them.
    pub(crate) fn uses_tokens(&self) -> bool {
        self.passes_tokens && self.auth_file.is_present()
    }
}

impl Default for Config {
    fn default() -> Config {
        Config {
            origins: Origins::loopback(),
            cors_origins: Vec::new(),
            passes_tokens: false,
            auth_file: AuthFile::Required,
            passes_passwords: false,
            is_read_only: false,
            has_console: true,
            compression: true,
            body_bytes_max: 1_500_000,
            flow: Flow::new(Config::DEAD_AFTER),
            is_in_server: false,
            uri_bytes_max: 16 * 1024,
            header_bytes_max: 32 * 1024,
            request_timeout: Duration::from_secs(10),
            slow_request: Duration::from_secs(1),
            requests_max: 4_096,
            open_streams_max: 10_000,
            subscribers: Subscribers::default(),
            stream_watches_max: 32,
            keep_alive: Duration::from_secs(10),
            session_timeout: Duration::from_secs(30),
            ready_timeout: Duration::from_secs(1),
            connections_max: 20_000,
            connections_per_address_max: None,
            is_for_probes: false,
            shared_connections: Arc::new(Semaphore::new(Semaphore::MAX_PERMITS)),
            handshake: None,
            header_timeout: Duration::from_secs(60),
            idle_timeout: Duration::from_secs(920),
            http2_streams_max: 256,
            drain_timeout: Duration::from_secs(10),
            grpc_port: None,
            placement: Placement::default(),
            spawn: |task| drop(tokio::spawn(Contained::new(task))),
            metrics: Metrics::default(),
            exposition: None,
            shutdown: CancellationToken::new(),
        }
    }
}

impl Config {
    /// The read timeout in the default of `flow`.
    pub const DEAD_AFTER: Duration = Duration::from_secs(20);

    /// Returns the value of `body_bytes_max` for znodes with at most `data_bytes`: base64 makes data a third longer,
    /// and the stat needs some space.
    #[must_use]
    pub fn body_bytes_for(data_bytes: usize) -> usize {
        (data_bytes / 7 * 10).max(Config::default().body_bytes_max)
    }
}

/// Hosts and web origins that requests may name in `Host` and `Origin`.
///
/// Without authentication, access to loopback is the only permission that a request needs. Any web page can make a
/// browser on the same machine call localhost, either under the page's own name, resolved to 127.0.0.1 (DNS rebinding:
/// `Host` is the page's), or across origins (`Origin` is the page's). The gateway therefore checks both headers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Origins {
    /// Any host, for a gateway that authenticates its clients or is meant to be open. Requests from web pages of other
    /// hosts are still rejected, because the user of the browser did not intend them.
    Any,
    /// The names and addresses of the loopback interface, and these hosts.
    Only {
        /// Further names of this gateway, without ports.
        hosts: Vec<String>,
    },
}

impl Origins {
    /// Allows only the names and addresses of the loopback interface.
    #[must_use]
    pub fn loopback() -> Origins {
        Origins::Only { hosts: Vec::new() }
    }
}
