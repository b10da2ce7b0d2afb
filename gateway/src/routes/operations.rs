//! Endpoints for operators and tools: liveness, readiness, metrics, and the description of the API.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use http::header::{CACHE_CONTROL, CONTENT_SECURITY_POLICY, CONTENT_TYPE, HeaderMap, HeaderValue};
use quorate_client::{Reason, Role, Status};
use quorate_net::text_format::TextFormat;
use tokio::time;

use crate::gateway::Gateway;
use crate::header::NO_STORE;
use crate::openapi::docs;
use crate::problem::{Problem, ProblemDocument};
use crate::representation::{JSON_TYPE, named_quality};

const OPEN_METRICS: HeaderValue =
    HeaderValue::from_static("application/openmetrics-text; version=1.0.0; charset=utf-8");
const PROMETHEUS_TEXT: HeaderValue = HeaderValue::from_static("text/plain; version=0.0.4; charset=utf-8");
const PLAIN: HeaderValue = HeaderValue::from_static("text/plain; charset=utf-8");
const HTML: HeaderValue = HeaderValue::from_static("text/html; charset=utf-8");

/// Check whether the gateway is alive.
///
/// The result is independent of the servers, because restarting a gateway does not repair them.
#[utoipa::path(
    get, path = "/livez", tag = "operations", operation_id = "livez",
    responses((status = 200, description = "The gateway is alive", body = String, content_type = "text/plain", example = "ok\n")),
)]
pub(crate) async fn livez() -> Response {
    plain_text("ok\n")
}

/// Check whether the gateway is ready.
///
/// The gateway is ready if the server behind it accepts writes: the server has a leader with a quorum, has caught up
/// with the leader, and has free disk space.
#[utoipa::path(
    get, path = "/readyz", tag = "operations", operation_id = "readyz",
    responses(
        (status = 200, description = "The gateway is ready", body = String, content_type = "text/plain", example = "ready\n"),
        (status = 503, description = "The gateway is not ready", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn readyz(State(gateway): State<Arc<Gateway>>) -> Result<Response, Problem> {
    // Probes have no token. In the metrics of the servers, a status request without a token looks like a client that
    // still needs one. Health checks are not counted.
    if gateway.config.uses_tokens() {
        check_health(&gateway).await?;
    } else {
        check_ready(&gateway).await?;
        // Only the health check knows of relays that do not reach ZooKeeper.
        if let Ok(Ok(false)) = time::timeout(gateway.config.ready_timeout, gateway.client.is_serving()).await {
            let detail = "the server does not serve all clients; during a takeover, `quorate takeover status` says why";
            return Err(Problem::new(Reason::Unavailable, detail));
        }
    }
    Ok(plain_text("ready\n"))
}

/// Check whether local reads work.
///
/// Requests with `consistency=local` need no quorum, but a server that has data.
#[utoipa::path(
    get, path = "/readyz/local", tag = "operations", operation_id = "readyzLocal",
    responses(
        (status = 200, description = "Local reads work", body = String, content_type = "text/plain", example = "ready\n"),
        (status = 503, description = "Local reads do not work", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn readyz_local(State(gateway): State<Arc<Gateway>>) -> Result<Response, Problem> {
    match time::timeout(gateway.config.ready_timeout, gateway.client.serves_local_reads()).await {
        Ok(Ok(true)) => Ok(plain_text("ready\n")),
        Ok(Ok(false)) => Err(Problem::new(Reason::Unavailable, "the server has no data yet, or has stalled")),
        Ok(Err(error)) => Err(no_answer(error.message())),
        Err(_elapsed) => Err(no_answer("the health check timed out")),
    }
}

/// Returns an error with the reason if the server behind the gateway does not accept writes.
pub(crate) async fn check_ready(gateway: &Gateway) -> Result<(), Problem> {
    let status = gateway.client.status().timeout(gateway.config.ready_timeout).send().await;
    match status {
        Ok(status) if status.serving => Ok(()),
        Ok(status) => {
            let server = status.header.server_id;
            let reason = describe_unready(&status);
            Err(Problem::new(Reason::Unavailable, format!("server {server} does not accept writes: {reason}")))
        }
        Err(error) if matches!(error.reason(), Reason::AuthFailed | Reason::NoAuth) => check_health(gateway).await,
        Err(error) => Err(no_answer(error.message())),
    }
}

/// Does the same as [`check_ready`] for a caller that may not see the status. The health check gives no reason.
async fn check_health(gateway: &Gateway) -> Result<(), Problem> {
    match time::timeout(gateway.config.ready_timeout, gateway.client.is_serving()).await {
        Ok(Ok(true)) => Ok(()),
        Ok(Ok(false)) => {
            let hint = "/v1/cluster shows the reason to callers with the scope cluster:read";
            Err(Problem::new(Reason::Unavailable, format!("the server does not accept writes; {hint}")))
        }
        Ok(Err(error)) => Err(no_answer(error.message())),
        Err(_elapsed) => Err(no_answer("the health check timed out")),
    }
}

fn no_answer(cause: &str) -> Problem {
    Problem::new(Reason::Unavailable, format!("no server answers: {cause}"))
}

/// Describes why a server does not accept writes.
fn describe_unready(status: &Status) -> String {
    if let Some(missing) = status.missing_servers() {
        return missing;
    }
    let Status { header, leader_id, disk_full, .. } = status;
    match header.role {
        Role::Looking => "it is looking for a leader and has no quorum".to_owned(),
        _ if status.members.iter().any(|member| member.amnesiac && member.server_id == header.server_id) => {
            "it may lack data, and its vote does not count until the leader starts a new epoch".to_owned()
        }
        // A server without an established leader serves no reads either.
        _ if *disk_full && *leader_id != 0 => {
            let reason = "the disk is full, or the server has too many open files (see its log messages)";
            format!("{reason}; reads still work, and writes are accepted again when the cause is removed")
        }
        Role::Leading => "it is leading, but no quorum has caught up with it yet".to_owned(),
        Role::Unknown => "it reports no reason".to_owned(),
        Role::Following | Role::Observing => {
            let leader = if *leader_id == 0 { "the leader".to_owned() } else { format!("server {leader_id}") };
            format!("it is {} {leader}, but has not caught up yet", header.role.as_str())
        }
    }
}

/// Get the metrics of the gateway and of the server that it belongs to.
#[utoipa::path(
    get, path = "/metrics", tag = "operations", operation_id = "metrics",
    responses(
        (status = 200, description = "The metrics in the OpenMetrics text format, or in the older one of Prometheus if the caller prefers it", content(
            (String = "application/openmetrics-text"),
            (String = "text/plain"),
        )),
    ),
)]
pub(crate) async fn metrics(State(gateway): State<Arc<Gateway>>, headers: HeaderMap) -> Result<Response, Problem> {
    let failed = |error| Problem::new(Reason::Internal, format!("metrics could not be written: {error}"));
    let prefers_prometheus_text =
        named_quality(&headers, "text/plain") > named_quality(&headers, "application/openmetrics-text");
    let (content_type, format) = match prefers_prometheus_text {
        true => (PROMETHEUS_TEXT, TextFormat::Prometheus),
        false => (OPEN_METRICS, TextFormat::OpenMetrics),
    };
    let metrics = gateway.exposition.render(format).await.map_err(failed)?;
    Ok(([(CONTENT_TYPE, content_type), (CACHE_CONTROL, NO_STORE)], metrics).into_response())
}

/// Get this OpenAPI document.
#[utoipa::path(
    get, path = "/openapi.json", tag = "operations", operation_id = "openapi",
    responses((status = 200, description = "The OpenAPI document", body = Object)),
)]
pub(crate) async fn openapi(State(gateway): State<Arc<Gateway>>) -> Response {
    ([(CONTENT_TYPE, JSON_TYPE)], gateway.openapi.clone()).into_response()
}

/// Get this document as a page.
#[utoipa::path(
    get, path = "/docs", tag = "operations", operation_id = "docs",
    responses((status = 200, description = "The page", body = String, content_type = "text/html")),
)]
pub(crate) async fn docs(State(gateway): State<Arc<Gateway>>) -> Response {
    let headers = [(CONTENT_TYPE, HTML), (CONTENT_SECURITY_POLICY, HeaderValue::from_static(docs::POLICY))];
    (headers, gateway.docs()).into_response()
}

fn plain_text(text: &'static str) -> Response {
    ([(CONTENT_TYPE, PLAIN), (CACHE_CONTROL, NO_STORE)], text).into_response()
}

#[cfg(test)]
mod tests {
    use quorate_client::Header;

    use super::*;

    #[test]
    fn unready_server_has_a_reason() {
        let check = |status: Status, reason: &str| assert!(describe_unready(&status).contains(reason), "{status:?}");
        let status = |role| Status { header: Header { role, ..Header::default() }, leader_id: 3, ..Status::default() };
        check(Status { awaited_ids: vec![2, 3], ..status(Role::Looking) }, "server 2, server 3");
        check(status(Role::Looking), "looking for a leader");
        // More disk space would not help a server without a quorum.
        check(Status { disk_full: true, ..status(Role::Looking) }, "looking for a leader");
        check(Status { disk_full: true, ..status(Role::Leading) }, "disk is full");
        check(Status { disk_full: true, ..status(Role::Following) }, "disk is full");
        check(Status { disk_full: true, leader_id: 0, ..status(Role::Leading) }, "no quorum has caught up");
        check(status(Role::Leading), "no quorum has caught up");
        check(status(Role::Following), "following server 3");
        check(status(Role::Observing), "observing server 3");
        check(Status { disk_full: true, leader_id: 0, ..status(Role::Following) }, "following the leader, but");
        check(status(Role::Unknown), "reports no reason");
    }
}
