//! Listeners for monitoring, without TLS and credentials: `health` for probes and metrics, and `zookeeper_metrics` for
//! metrics with ZooKeeper's names.
//!
//! Their connections do not count as client connections: a server that is busy with many clients must not look dead.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context;
use axum::extract::{Request, State};
use axum::http::header::{CONNECTION, CONTENT_TYPE};
use axum::http::{HeaderValue, StatusCode, Version};
use axum::middleware::{self, Next};
use axum::response::{IntoResponse, Response};
use axum::{Router, routing};
use quorate_client::Builder;
use quorate_gateway::{Exposition, Origins};
use quorate_net::connections::listener;
use quorate_server::admin;
use quorate_server::config::Config;
use quorate_server::server::Server;
use quorate_zookeeper::Api;
use tokio::net::{TcpListener, TcpSocket};

/// Maximum number of connections of each listener. The process reserves file descriptors for them. If it may
/// open many files, `health` gets more.
const CONNECTIONS_MAX: usize = 24;

/// Time limit for the first request on a connection. Probes send it at once.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// Time limit for the next request on a connection: longer than the usual interval of Prometheus, and short enough that
/// forgotten connections do not keep probes out.
const IDLE_TIMEOUT: Duration = Duration::from_secs(90);

/// Resources of the HTTP API that `health` serves.
const HEALTH_PATHS: [&str; 4] = ["/livez", "/readyz", "/readyz/local", "/metrics"];

const PROMETHEUS_TEXT: &str = "text/plain; version=0.0.4; charset=utf-8";

/// Bound sockets that do not listen yet.
pub(super) struct Sockets {
    health: Option<TcpSocket>,
    zookeeper_metrics: Option<TcpSocket>,
}

pub(super) struct Listeners {
    health: Option<TcpListener>,
    zookeeper_metrics: Option<TcpListener>,
}

impl Sockets {
    pub(super) async fn bind(config: &Config) -> anyhow::Result<Sockets> {
        let health = match config.health {
            Some(address) => {
                let bound = listener::bind_with_retries(address, config.bind_retries).await;
                Some(bound.with_context(|| format!("cannot listen on {address} for monitoring (health)"))?)
            }
            None => None,
        };
        let zookeeper_metrics = config.zookeeper.metrics.and_then(|address| warn_on_error(listener::bind(address)));
        Ok(Sockets { health, zookeeper_metrics })
    }

    pub(super) fn listen(self) -> anyhow::Result<Listeners> {
        let health = self.health.map(listener::listen).transpose().context("cannot listen for monitoring (health)")?;
        let zookeeper_metrics = self.zookeeper_metrics.and_then(|socket| warn_on_error(listener::listen(socket)));
        Ok(Listeners { health, zookeeper_metrics })
    }
}

impl Listeners {
    pub(super) fn health_address(&self) -> Option<SocketAddr> {
        self.health.as_ref()?.local_addr().ok()
    }

    pub(super) fn zookeeper_metrics_address(&self) -> Option<SocketAddr> {
        self.zookeeper_metrics.as_ref()?.local_addr().ok()
    }

    /// Serves until the gateway with the configuration `gateway` shuts down.
    pub(super) fn serve(
        self,
        server: &Server,
        client: &Builder,
        gateway: &quorate_gateway::Config,
    ) -> impl Future<Output = ()> + use<> {
        let inbox = server.handles().inbox.clone();
        let metrics = server.handles().metrics.clone();
        let config = quorate_gateway::Config {
            // The host name in the probes of a kubelet is the address of the pod.
            origins: Origins::Any,
            cors_origins: Vec::new(),
            has_console: false,
            is_for_probes: true,
            header_timeout: HEADER_TIMEOUT,
            idle_timeout: IDLE_TIMEOUT,
            shared_connections: quorate_gateway::Config::default().shared_connections,
            exposition: Some(Exposition::new(move |format| {
                admin::metrics_without_tenants(inbox.clone(), metrics.clone(), format)
            })),
            ..gateway.clone()
        };
        let health = self.health.map(|listener| (listener, health_routes(server, client.clone(), config.clone())));
        let metrics = self.zookeeper_metrics.map(|listener| (listener, metrics_routes(server.zookeeper().clone())));
        let health_max = CONNECTIONS_MAX + server.descriptors().probes;
        async move {
            tokio::join!(
                serve_routes(health, health_max, config.clone()),
                serve_routes(metrics, CONNECTIONS_MAX, config)
            );
        }
    }
}

/// Logs an error only as a warning: another server on this host may use the default port for these metrics, and this
/// server works without them.
fn warn_on_error<T>(result: std::io::Result<T>) -> Option<T> {
    result.inspect_err(|error| tracing::warn!(%error, "cannot listen for metrics with ZooKeeper's names")).ok()
}

async fn serve_routes(
    listening: Option<(TcpListener, Router)>,
    connections_max: usize,
    config: quorate_gateway::Config,
) {
    // No client may keep the probes of others out.
    let config =
        quorate_gateway::Config { connections_max, connections_per_address_max: Some(connections_max / 3), ..config };
    if let Some((listener, router)) = listening {
        quorate_gateway::serve(listener, router, &config).await;
    }
}

fn health_routes(server: &Server, client: Builder, config: quorate_gateway::Config) -> Router {
    let http = quorate_gateway::router(client, config).layer(middleware::from_fn(serve_health_path));
    http.merge(quorate_grpc::health_routes(server.handles().clone()))
}

/// Serves only [`HEALTH_PATHS`]. Closes the HTTP/1 connection after a probe: idle connections of many load balancers
/// would keep other probes out.
async fn serve_health_path(request: Request, next: Next) -> Response {
    let path = request.uri().path();
    if !HEALTH_PATHS.contains(&path) {
        return (StatusCode::NOT_FOUND, format!("this port has only {}\n", HEALTH_PATHS.join(", "))).into_response();
    }
    let is_last = path != "/metrics" && request.version() < Version::HTTP_2;
    let mut response = next.run(request).await;
    if is_last {
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

fn metrics_routes(api: Api) -> Router {
    Router::new().route("/metrics", routing::get(zookeeper_metrics)).with_state(api)
}

async fn zookeeper_metrics(State(api): State<Api>) -> impl IntoResponse {
    ([(CONTENT_TYPE, PROMETHEUS_TEXT)], api.zookeeper_metrics().await)
}
