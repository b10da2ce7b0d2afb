//! Quorate's HTTP gateway: REST, JSON and server-sent events over the Rust client.
//!
//! Each request passes the [`middleware`] and reaches a route, which translates the request into a call of the Rust
//! client. The servers validate and execute the call. A gateway keeps no state between requests, so any number of
//! gateways can run side by side.

#![cfg_attr(test, allow(clippy::unwrap_used))]

mod auth_file;
mod caller;
mod condition;
mod config;
mod console;
mod events;
mod gateway;
mod header;
mod html;
mod metrics;
mod middleware;
mod openapi;
mod problem;
mod receive_limiter;
mod representation;
mod request;
mod response;
mod routes;
mod serve;

#[cfg(test)]
mod tests;

use std::sync::Arc;

use axum::Router;
use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use axum::routing;
use http::StatusCode;
use http::header::LOCATION;
use quorate_client::Builder;
use utoipa_axum::router::OpenApiRouter;
use utoipa_axum::routes;

use crate::gateway::Gateway;
use crate::middleware::MiddlewareLayer;
use crate::problem::{Problem, Rejection};
use crate::representation::accepts_page;
use crate::routes::{
    access_checks, acls, children, cluster, gateway_info, history, holders, locks, members, monitor, multi, operations,
    revocations, search, sessions, sizes, snapshot, stats, tenants, tree, watch, who_am_i, znodes,
};

pub use crate::auth_file::AuthFile;
pub use crate::config::{Config, Origins};
pub use crate::metrics::Metrics;
pub use crate::metrics::exposition::Exposition;
pub use crate::openapi::openapi;
pub use crate::serve::handshake::Handshake;
pub use crate::serve::serve;
pub use crate::serve::threads::{Placement, Routers};

/// Returns the gateway's routes, which send their calls through a client with the settings in `servers`.
pub fn router(servers: Builder, config: Config) -> Router {
    assemble(api().into(), Arc::new(Gateway::new(servers, config)), Router::new())
}

/// Returns a function that makes the routes for one thread. Each thread gets connections and Channels of its own to the
/// `servers`. `for_operators` gets the route `/metrics`, and may protect it and add others. The same checks and
/// headers apply to all routes, and the limits to all threads together.
pub fn router_for_each_thread(
    servers: Builder,
    config: Config,
    for_operators: impl FnOnce(Router) -> Router,
) -> impl Fn() -> Router + Send + Sync {
    let routes = Router::from(api_without_metrics());
    let gateway = Arc::new(Gateway::new(servers, config));
    let others = for_operators(Router::from(metrics_route()).with_state(Arc::clone(&gateway)));
    move || assemble(routes.clone(), Arc::new(gateway.for_another_thread()), others.clone())
}

/// axum clones the state and the middleware several times for each request, so both are only a pointer.
fn assemble(routes: Router<Arc<Gateway>>, gateway: Arc<Gateway>, others: Router) -> Router {
    let (routes, home) = match gateway.config.has_console {
        true => (routes.merge(console::routes()), "console/"),
        false => (routes, "docs"),
    };
    routes
        // The wildcard of a path matches at least one character, so the root znode has routes of its own.
        .route(znodes::PREFIX, znodes::methods())
        .route("/v1/children/", routing::get(children::get))
        .route("/v1/stats/", routing::get(stats::get))
        .route("/v1/acls/", routing::get(acls::get).put(acls::put))
        .route("/v1/tree/", routing::get(tree::get))
        .route("/v1/search/", routing::get(search::get))
        .route("/v1/history/", routing::get(history::get))
        .route("/v1/sizes/", routing::get(sizes::get))
        .merge(routes::json::routes())
        .with_state(Arc::clone(&gateway))
        .merge(others)
        .fallback(async move |request| reject_unknown_path(&request, home))
        .method_not_allowed_fallback(reject_method)
        .layer(MiddlewareLayer(gateway))
}

/// The routes that the OpenAPI document describes.
fn api() -> OpenApiRouter<Arc<Gateway>> {
    api_without_metrics().merge(metrics_route())
}

fn metrics_route() -> OpenApiRouter<Arc<Gateway>> {
    OpenApiRouter::default().routes(routes!(operations::metrics))
}

fn api_without_metrics() -> OpenApiRouter<Arc<Gateway>> {
    OpenApiRouter::with_openapi(openapi::empty_document())
        .routes(routes!(znodes::get, znodes::head, znodes::put, znodes::post, znodes::delete))
        .routes(routes!(children::get))
        .routes(routes!(stats::get))
        .routes(routes!(acls::get, acls::put))
        .routes(routes!(access_checks::post))
        .routes(routes!(tree::get))
        .routes(routes!(search::get))
        .routes(routes!(history::get))
        .routes(routes!(sizes::get))
        .routes(routes!(multi::post))
        .routes(routes!(watch::get))
        .routes(routes!(holders::get, locks::acquire, locks::renew, locks::release))
        .routes(routes!(holders::observe))
        .routes(routes!(sessions::list, sessions::open))
        .routes(routes!(sessions::get, sessions::close))
        .routes(routes!(sessions::keep_alive))
        .routes(routes!(cluster::get))
        .routes(routes!(monitor::servers))
        .routes(routes!(monitor::load))
        .routes(routes!(monitor::events))
        .routes(routes!(members::get, members::put, members::post))
        .routes(routes!(members::transfer))
        .routes(routes!(snapshot::get, snapshot::put))
        .routes(routes!(tenants::list, tenants::create))
        .routes(routes!(tenants::get, tenants::put, tenants::delete))
        .routes(routes!(tenants::get_own))
        .routes(routes!(revocations::post_for_tenant))
        .routes(routes!(revocations::list, revocations::post))
        .routes(routes!(who_am_i::get))
        .routes(routes!(gateway_info::get))
        .routes(routes!(operations::livez))
        .routes(routes!(operations::readyz))
        .routes(routes!(operations::readyz_local))
        .routes(routes!(operations::openapi))
        .routes(routes!(operations::docs))
}

/// Browsers are led from `/` to the page `home`.
fn reject_unknown_path(request: &Request, home: &'static str) -> Response {
    let url = request.uri().path();
    if url == "/" && accepts_page(request.headers()) {
        // Relative, because a proxy may serve the gateway below another path.
        return (StatusCode::FOUND, [(LOCATION, home)]).into_response();
    }
    let hint = match url {
        "/v1/znodes" | "/v1/children" | "/v1/stats" | "/v1/acls" | "/v1/tree" | "/v1/search" | "/v1/history"
        | "/v1/sizes" => "; the root znode is at the same URL with a slash at the end",
        "/health" | "/healthz" | "/ready" | "/live" | "/v1/health" => {
            "; /readyz says whether the server can take requests, and /livez whether it runs"
        }
        _ if ["/v1/kv/", "/v2/keys/", "/v3/kv/"].iter().any(|prefix| url.starts_with(prefix)) => {
            "; GET, PUT and DELETE /v1/znodes/PATH read, write and delete a znode"
        }
        _ => "; /docs describes all resources",
    };
    Problem::rejection(Rejection::NoRoute, format!("no resource at {url}{hint}")).into_response()
}

async fn reject_method(request: Request) -> Problem {
    let detail = format!(
        "{} does not support {}; the header Allow lists the supported methods",
        request.uri().path(),
        request.method()
    );
    Problem::rejection(Rejection::MethodNotAllowed, detail)
}
