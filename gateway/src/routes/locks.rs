//! `/v1/locks/{path}`: takes, renews and releases a lock.
//!
//! Invariant: a response 2xx to `POST` or `PUT` means that the caller holds the lock. So a wait sends nothing until its end.

mod hold;

use std::time::Duration;

use axum::extract::Request;
use axum::response::Response;
use http::StatusCode;
use http::header::{HeaderValue, LOCATION};
use quorate_client::Hold;
use quorate_json::{Hex, LockMode};
use quorate_net::connections::connection::Connection;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use utoipa::openapi::Ref;
use utoipa::{IntoParams, ToSchema};

use super::ResponseBuilder;
use super::watch::parse_wait;
use crate::gateway::{ForCaller, Gateway};
use crate::middleware::lent_permits::wait_as_stream;
use crate::problem::{Problem, ProblemDocument};
use crate::request::{body, options, path, query};

pub(super) const PREFIX: &str = "/v1/locks/";

#[derive(Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct AcquireParameters {
    /// How long to wait for the lock: `500ms`, `30s`, `1m`; at most one minute. Default: take it only if it is free.
    #[param(pattern = "^[0-9]+(ms|s|m)$", example = "1s")]
    wait: Option<String>,
    /// Whom to wait for. Default: `exclusive`.
    #[param(inline)]
    mode: Option<LockMode>,
    /// Text for others to read, such as the leader's address.
    #[param(min_length = 1, example = "10.0.0.7:80")]
    data: Option<String>,
    /// Without a session: the lock is lost if it is not renewed for this long. Default: 30,000. Refused if it is above
    /// the servers' `session_timeout_ms_max`, which is 300,000 by default.
    #[param(example = 30_000)]
    timeout_ms: Option<u32>,
    /// With a session: stay in the queue after `LOCK_HELD`, so that you can wait longer by repeating the request.
    #[serde(default)]
    keep_place: bool,
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct NoParameters {}

/// A lock that you hold.
#[derive(Serialize, ToSchema)]
#[schema(as = AcquiredLock)]
pub(crate) struct AcquiredDocument {
    /// Send it as `Quorate-Hold` to renew or release the lock. It contains the secret of the session: keep it private.
    hold: String,
    /// The fencing token: a decimal number that is greater than those of all earlier contenders.
    #[schema(example = "4294967299", pattern = "^[0-9]+$")]
    token: String,
    #[schema(schema_with = check_schema)]
    check: Value,
    /// The session lives at least this long, counted from when you sent the request. This includes the time of the wait.
    #[schema(value_type = u32, example = 30_000)]
    valid_ms: u128,
}

/// The schema of the multi's own operation, so that a generated client can pass the value on.
fn check_schema() -> Ref {
    let mut schema = Ref::from_schema_name("CheckOperation");
    schema.description = "An operation for a multi that must be applied only while you hold the lock.".to_owned();
    schema
}

/// A lock that you still hold.
#[derive(Serialize, ToSchema)]
#[schema(as = RenewedLock)]
pub(crate) struct RenewedDocument {
    /// The session lives at least this long, counted from when you sent the request.
    #[schema(value_type = u32, example = 30_000)]
    valid_ms: u128,
}

/// Take a lock.
///
/// Joins the queue of the lock, and succeeds only if you hold it. An election is a lock whose holder has `data`. The
/// znode at the path is created if it is missing. One that was not created by a lock must not have data.
///
/// Without a session, the server opens one for this hold, and closes it if the request fails or you disconnect. With a
/// session, `Idempotency-Key` names the attempt: a repeated request finds the same place and token, through any server.
#[utoipa::path(
    post, path = "/v1/locks/{*path}", tag = "locks", operation_id = "acquireLock",
    params(
        AcquireParameters,
        ("Idempotency-Key" = Option<String>, Header, nullable = false, description = "Required with a session, and not allowed without one: a number from 1 that grows with every write of the session"),
    ),
    responses(
        (status = 201, description = "You hold the lock", body = AcquiredDocument),
        (status = 404, description = "`name` is `LOCK_LOST`: this attempt has left the queue", body = ProblemDocument<'_>, content_type = "application/problem+json"),
        (status = 409, description = "`name` is `LOCK_HELD`: another contender is ahead of you. Or the session has ended", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn acquire(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, body) = request.into_parts();
    let path = path::from_url(parts.uri.path(), PREFIX)?.into_owned();
    let parameters: AcquireParameters = query::parse(&parts.uri)?;
    let wait = parameters.wait.as_deref().map_or(Ok(Duration::ZERO), parse_wait).map_err(|problem| {
        let advice = "to wait for more than a minute, repeat the request with a session and keep_place=true";
        Problem::bad_arguments(format!("{}; {advice}", problem.detail()))
    })?;
    if !body::read(&gateway, &parts.headers, body).await?.bytes.is_empty() {
        return Err(Problem::bad_arguments("a lock takes no body: send data and the other parameters in the URL"));
    }
    let options = options::parse_write(&gateway.config, &parts.headers)?;
    let mode = parameters.mode.unwrap_or_default().into();
    let mut call = gateway.client.acquire_lock(&*path).options(options).mode(mode).wait(wait);
    if let Some(data) = parameters.data {
        call = call.data(data);
    }
    if let Some(timeout_ms) = parameters.timeout_ms {
        call = call.session_timeout(Duration::from_millis(timeout_ms.into()));
    }
    if parameters.keep_place {
        call = call.keep_place();
    }
    let waiting = if wait.is_zero() { None } else { parts.extensions.get::<Connection>().cloned() };
    let _probing = waiting.as_ref().map(|connection| connection.prober().begin());
    // Otherwise the idle connections of a refused crowd would take the memory that is left for other clients.
    let retire = || {
        if let Some(connection) = &waiting {
            connection.retire();
        }
    };
    let _permit = (!wait.is_zero()).then(|| gateway.acquire_wait_permit()).transpose().inspect_err(|_| retire())?;
    let acquired =
        if wait.is_zero() { call.await } else { wait_as_stream(&gateway, parts, call.into_future()).await? };
    if acquired.as_ref().is_err_and(|error| error.reason() == quorate_client::Reason::Throttled) {
        retire();
    }
    let acquired = acquired.map_err(|error| Problem::from(error).with_path(&path))?;
    let document = AcquiredDocument {
        hold: hold::encode(&acquired.hold),
        token: acquired.token.to_string(),
        check: json!({"op": "check", "path": acquired.znode, "mzxid": Hex(acquired.token)}),
        valid_ms: acquired.valid.as_millis(),
    };
    let mut location = PREFIX.trim_end_matches('/').to_owned();
    path::write_url(&path, &mut location);
    let location = (LOCATION, HeaderValue::try_from(location).expect("an escaped path is visible ASCII"));
    let response = ResponseBuilder::new(&gateway, StatusCode::CREATED, acquired.zxid);
    Ok(response.field(location).no_store().json(&document).finish())
}

/// Renew a lock.
///
/// Keeps the session of the hold alive, and succeeds only if you hold the lock. It never joins or leaves the queue.
#[utoipa::path(
    put, path = "/v1/locks/{*path}", tag = "locks", operation_id = "renewLock",
    params(
        ("Quorate-Hold" = Option<String>, Header, nullable = false, description = "The `hold` from the response that took the lock"),
        ("Idempotency-Key" = Option<String>, Header, nullable = false, description = "In place of `Quorate-Hold`: the key of the attempt, together with its session"),
    ),
    responses(
        (status = 200, description = "You still hold the lock", body = RenewedDocument),
        (status = 404, description = "`name` is `LOCK_LOST`: this attempt has left the queue", body = ProblemDocument<'_>, content_type = "application/problem+json"),
        (status = 409, description = "The session has ended. Or `name` is `LOCK_HELD`: the attempt still waits", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn renew(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let hold = parse_hold(&gateway, &request)?;
    let renewed = gateway.client.renew_lock(&hold).timeout(gateway.config.request_timeout).await?;
    let document = RenewedDocument { valid_ms: renewed.valid.as_millis() };
    Ok(ResponseBuilder::new(&gateway, StatusCode::OK, renewed.zxid).no_store().json(&document).finish())
}

/// Release a lock.
///
/// Releases the lock, or leaves its queue. It also succeeds if there is nothing to release, so you can repeat it.
#[utoipa::path(
    delete, path = "/v1/locks/{*path}", tag = "locks", operation_id = "releaseLock",
    params(
        ("Quorate-Hold" = Option<String>, Header, nullable = false, description = "The `hold` from the response that took the lock"),
        ("Idempotency-Key" = Option<String>, Header, nullable = false, description = "In place of `Quorate-Hold`: the key of the attempt, together with its session"),
    ),
    responses((status = 204, description = "The attempt neither holds the lock nor waits for it")),
)]
pub(crate) async fn release(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let hold = parse_hold(&gateway, &request)?;
    let released = gateway.client.release_lock(&hold).timeout(gateway.config.request_timeout).await?;
    Ok(ResponseBuilder::new(&gateway, StatusCode::NO_CONTENT, released.zxid).finish())
}

fn parse_hold(gateway: &Gateway, request: &Request) -> Result<Hold, Problem> {
    let NoParameters {} = query::parse(request.uri())?;
    let path = path::from_url(request.uri().path(), PREFIX)?.into_owned();
    hold::read(path, request.headers(), options::parse_write(&gateway.config, request.headers())?)
}
