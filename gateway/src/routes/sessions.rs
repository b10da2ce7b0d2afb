//! `/v1/sessions`: lists, opens, keeps alive and closes sessions, which own ephemeral znodes.
//!
//! A gateway never keeps a session alive beyond a request, which lasts at most a minute: a session expires if its
//! owner sends no requests.

use std::time::Duration;

use axum::extract::Request;
use axum::response::Response;
use http::header::{HeaderMap, HeaderValue, LOCATION};
use http::{StatusCode, Uri};
use quorate_json::{Hex, SessionDocument};
use serde::{Deserialize, Serialize};
use utoipa::{IntoParams, ToSchema};

use super::ResponseBuilder;
use crate::gateway::{ForCaller, Gateway};
use crate::header;
use crate::problem::{Problem, ProblemDocument};
use crate::request::{body, page_token, query, session};

const LIST: &str = "/v1/sessions";

/// Default number of sessions in a page.
const LIMIT: u32 = 100;

#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(crate) struct ListParameters {
    /// List only this session, if it is open.
    #[param(pattern = "^0x[0-9a-fA-F]{1,16}$", example = "0x1f00000001")]
    id: Option<String>,
    /// Maximum number of sessions. Default: 100.
    #[param(minimum = 1, maximum = 1_000, example = 100)]
    limit: Option<u32>,
    /// Start of the page: the `next_page_token` of the previous page.
    #[param(min_length = 1)]
    page_token: Option<String>,
}

/// A page of the open sessions.
#[derive(Serialize, ToSchema)]
#[schema(as = Sessions)]
pub(crate) struct SessionsPage<'a> {
    /// Ordered by id.
    sessions: Vec<SessionDocument<'a>>,
    /// Number of all sessions that the caller may list.
    #[schema(example = 1)]
    total: u64,
    /// Start of the next page; null for the last page.
    #[schema(required, example = json!(null))]
    next_page_token: Option<String>,
}

/// Options of a new session.
#[derive(Debug, Default, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = SessionWish)]
pub(crate) struct SessionOptions {
    /// Time without requests after which the session expires. The servers grant 1,000 to their
    /// `session_timeout_ms_max`, which is 300,000 unless it is set. Default: 30,000.
    #[schema(minimum = 1, example = 30_000)]
    timeout_ms: Option<u32>,
}

/// A new session.
#[derive(Serialize, ToSchema)]
#[schema(as = OpenedSession)]
pub(crate) struct OpenedSession {
    /// Id of the session, for `Quorate-Session`.
    #[schema(value_type = String, example = "0x1f00000001", pattern = "^0x[0-9a-f]{1,16}$")]
    session_id: Hex,
    /// Proves ownership of the session, for `Quorate-Session-Secret`. Returned only once.
    #[schema(example = "AAECAwQFBgcICQoLDA0ODw")]
    secret: String,
    /// Granted time without requests after which the session expires.
    #[schema(example = 30_000)]
    timeout_ms: u32,
}

/// A live session.
#[derive(Serialize, ToSchema)]
#[schema(as = Session)]
pub(crate) struct LiveSession {
    /// Id of the session.
    #[schema(value_type = String, example = "0x1f00000001", pattern = "^0x[0-9a-f]{1,16}$")]
    session_id: Hex,
    /// Minimum lifetime of the session, counted from when the request was sent.
    #[schema(example = 30_000)]
    timeout_ms: u32,
}

/// List the open sessions.
///
/// Needs the scope `cluster:read`. A caller in a tenant needs `tenant:admin`, and gets the sessions of its tenant.
#[utoipa::path(
    get, path = "/v1/sessions", tag = "sessions", operation_id = "listSessions", params(ListParameters),
    responses(
        (status = 200, description = "A page of sessions", body = SessionsPage<'_>),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn list(ForCaller(gateway): ForCaller, uri: Uri) -> Result<Response, Problem> {
    let parameters: ListParameters = query::parse(&uri)?;
    let limit = query::limit(parameters.limit, LIMIT)?;
    let mut call = gateway.client.sessions().timeout(gateway.config.request_timeout).limit(limit);
    if let Some(token) = &parameters.page_token {
        call = call.after(page_token::decode_id(LIST, token)?);
    }
    if let Some(id) = &parameters.id {
        call = call.only(session::parse_id(id)?);
    }
    let page = call.send().await?;
    let document = SessionsPage {
        sessions: page.sessions.iter().map(SessionDocument::from).collect(),
        total: page.total,
        next_page_token: match page.sessions.last() {
            Some(last) if page.more => Some(page_token::encode_id(LIST, last.id)),
            _ => None,
        },
    };
    Ok(ResponseBuilder::at_newest_zxid(&gateway, StatusCode::OK).no_store().json(&document).finish())
}

/// Open a session.
///
/// Requests that belong to the session send `Quorate-Session` and `Quorate-Session-Secret`.
#[utoipa::path(
    post, path = "/v1/sessions", tag = "sessions", operation_id = "openSession",
    request_body(content = Option<SessionOptions>, description = "Options of the session; optional"),
    responses(
        (status = 201, description = "Opened", body = OpenedSession),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn open(ForCaller(gateway): ForCaller, request: Request) -> Result<Response, Problem> {
    let (parts, body) = request.into_parts();
    let (session_options, _permit): (Option<SessionOptions>, _) =
        body::read_optional_json(&gateway, &parts.headers, body, "the session").await?;
    let session_options = session_options.unwrap_or_default();
    if session_options.timeout_ms == Some(0) {
        return Err(Problem::bad_arguments("timeout_ms must be at least 1"));
    }
    let timeout =
        session_options.timeout_ms.map_or(gateway.config.session_timeout, |ms| Duration::from_millis(ms.into()));
    let opened = gateway.client.open_raw(timeout).await?;
    let session_id = Hex(opened.credential.session_id);
    let document = OpenedSession {
        session_id,
        secret: session::encode_secret(&opened.credential.secret),
        timeout_ms: milliseconds(opened.timeout),
    };
    let location = HeaderValue::try_from(format!("/v1/sessions/{session_id}")).expect("an id is visible ASCII");
    Ok(ResponseBuilder::new(&gateway, StatusCode::CREATED, opened.zxid)
        .field((LOCATION, location))
        .no_store()
        .json(&document)
        .finish())
}

/// Check whether a session is alive.
///
/// Like every request that belongs to a session, this request keeps the session alive.
#[utoipa::path(
    get, path = "/v1/sessions/{id}", tag = "sessions", operation_id = "getSession",
    params(
        ("id" = String, Path, description = "The session", pattern = "^0x[0-9a-fA-F]{1,16}$", example = "0x1f00000001"),
        ("Quorate-Session-Secret" = String, Header, description = "Proves ownership of the session", pattern = "^[0-9A-Za-z_-]{22}$", example = "AAECAwQFBgcICQoLDA0ODw"),
    ),
    responses(
        (status = 200, description = "The session is alive", body = LiveSession),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn get(ForCaller(gateway): ForCaller, uri: Uri, headers: HeaderMap) -> Result<Response, Problem> {
    keep_session(&gateway, session_id_in(&uri), &headers).await
}

/// Keep a session alive.
#[utoipa::path(
    post, path = "/v1/sessions/{id}/keepalive", tag = "sessions", operation_id = "keepSession",
    params(
        ("id" = String, Path, description = "The session", pattern = "^0x[0-9a-fA-F]{1,16}$", example = "0x1f00000001"),
        ("Quorate-Session-Secret" = String, Header, description = "Proves ownership of the session", pattern = "^[0-9A-Za-z_-]{22}$", example = "AAECAwQFBgcICQoLDA0ODw"),
    ),
    responses(
        (status = 200, description = "The session is alive", body = LiveSession),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn keep_alive(
    ForCaller(gateway): ForCaller,
    uri: Uri,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    keep_session(&gateway, session_id_in(&uri), &headers).await
}

/// Close a session.
///
/// Its ephemeral znodes are deleted in the same txn. Without the secret, this ends the session of another client, which
/// needs the scope `cluster:admin`; in a tenant, `tenant:admin`.
#[utoipa::path(
    delete, path = "/v1/sessions/{id}", tag = "sessions", operation_id = "closeSession",
    params(
        ("id" = String, Path, description = "The session", pattern = "^0x[0-9a-fA-F]{1,16}$", example = "0x1f00000001"),
        ("Quorate-Session-Secret" = Option<String>, Header, description = "Proves ownership of the session", pattern = "^[0-9A-Za-z_-]{22}$", example = "AAECAwQFBgcICQoLDA0ODw"),
    ),
    responses(
        (status = 204, description = "Closed"),
        (status = "default", description = "Error", body = ProblemDocument<'_>, content_type = "application/problem+json"),
    ),
)]
pub(crate) async fn close(ForCaller(gateway): ForCaller, uri: Uri, headers: HeaderMap) -> Result<Response, Problem> {
    if !headers.contains_key(header::SESSION_SECRET) && !headers.contains_key(header::SESSION) {
        let id = session::parse_id(session_id_in(&uri))?;
        gateway.client.end_session(id).timeout(gateway.config.request_timeout).send().await?;
        return Ok(ResponseBuilder::at_newest_zxid(&gateway, StatusCode::NO_CONTENT).finish());
    }
    let zxid = gateway.client.close_raw(&session::read_credential_for(session_id_in(&uri), &headers)?).await?;
    Ok(ResponseBuilder::new(&gateway, StatusCode::NO_CONTENT, zxid).finish())
}

/// Returns the session id in the URL.
fn session_id_in(uri: &Uri) -> &str {
    let rest = uri.path().strip_prefix("/v1/sessions/").unwrap_or_default();
    rest.split('/').next().unwrap_or_default()
}

async fn keep_session(gateway: &Gateway, id: &str, headers: &HeaderMap) -> Result<Response, Problem> {
    let credential = session::read_credential_for(id, headers)?;
    let session_id = Hex(credential.session_id);
    let kept = gateway.client.keep_alive_once(&credential).await?;
    let document = LiveSession { session_id, timeout_ms: milliseconds(kept.timeout) };
    Ok(ResponseBuilder::new(gateway, StatusCode::OK, kept.zxid).no_store().json(&document).finish())
}

fn milliseconds(duration: Duration) -> u32 {
    u32::try_from(duration.as_millis()).unwrap_or(u32::MAX)
}
