//! HTTP endpoints for operators: metrics for Prometheus, and `/commands` as in ZooKeeper's AdminServer.

use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::{self, Path, State};
use axum::http::request::Parts;
use axum::middleware::{self, Next};
use axum::response::{Html, IntoResponse, Response};
use axum::routing::{self, MethodFilter};
use http::StatusCode;
use http::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderMap, RETRY_AFTER, WWW_AUTHENTICATE};
use quorate_auth::{HeaderError, TokenError, VerificationBudget, basic_credentials, bearer_token};
use quorate_net::connections::connection::Connection;
use quorate_net::text_format::TextFormat;
use quorate_runtime::admission;
use quorate_runtime::inbox::Inbox;
use quorate_runtime::telemetry::metrics::callers::Proof;
use quorate_runtime::telemetry::metrics::{Metrics, tenants};
use quorate_types::{Caller, Code, LocalOp, Origin, Reply, Request, Scopes};
use quorate_zookeeper::Api;
use quorate_zookeeper::commands::{self, CommandResponse};
use thiserror::Error;

/// Maximum time that a metrics request waits for the replica's status.
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

/// Why a caller may not see the state of the server.
#[derive(Debug, Error)]
enum Refusal {
    #[error("this needs the scope cluster:read: send a token that grants it, as `Authorization: Bearer TOKEN`")]
    NoToken,
    #[error(transparent)]
    Header(#[from] HeaderError),
    #[error("this needs the scope cluster:read, which your token does not grant")]
    NoScope,
    #[error("callers without a token lack the scope cluster:read: send a token that grants it")]
    NoAnonymousScope,
    #[error(transparent)]
    Token(#[from] TokenError),
}

/// Adds the AdminServer commands to the route `metrics`. They check no ACL: responses show sessions, and the paths of
/// watches and of ephemeral znodes. With an auth file, callers of all these routes need the scope `cluster:read`.
pub fn routes(api: Api, metrics: Router) -> Router {
    Router::new()
        .route("/commands", routing::get(list_commands))
        .route("/commands/", routing::get(list_commands))
        .route("/commands/{name}", routing::on(MethodFilter::GET.or(MethodFilter::POST), run_command))
        .with_state(api.clone())
        .merge(metrics.route_layer(middleware::from_fn_with_state(api, authorize_metrics)))
}

async fn authorize_metrics(State(api): State<Api>, request: extract::Request, next: Next) -> Result<Response, Refusal> {
    let (parts, body) = request.into_parts();
    authorize(&api, &parts).await?;
    Ok(next.run(extract::Request::from_parts(parts, body)).await)
}

async fn list_commands(State(api): State<Api>, request: Parts) -> Result<Html<String>, Refusal> {
    authorize(&api, &request).await?;
    let link = |name| format!("<a href=\"/commands/{name}\">{name}</a>\n<br/>\n");
    Ok(Html(commands::names().map(link).collect()))
}

async fn run_command(State(api): State<Api>, request: Parts, Path(name): Path<String>) -> Result<Response, Refusal> {
    authorize(&api, &request).await?;
    let CommandResponse { status, text } = api.command(&name).await;
    Ok((status, [(CONTENT_TYPE, "application/json"), (CACHE_CONTROL, "no-store")], text).into_response())
}

/// Checks the scope of the caller, and records refusals in the audit log.
async fn authorize(api: &Api, request: &Parts) -> Result<(), Refusal> {
    let authorized = check_scope(api, &request.headers).await;
    if let (Err(refusal), Some(audit)) = (&authorized, api.audit_log()) {
        let (code, reason) = refusal.code_and_reason();
        let forwarded_for = request.extensions.get().and_then(Connection::peer).map(|peer| peer.ip().to_canonical());
        let subject = if let Refusal::Token(error) = refusal { error.subject() } else { None };
        audit.record_refused(Origin { forwarded_for, ..Origin::new("http", None) }, code, reason, subject);
    }
    authorized
}

/// Checks that the caller has the scope `cluster:read`. Callers without a token have the scopes that the auth file
/// gives to anonymous callers. Of all passwords, only that of the super user gives a scope.
async fn check_scope(api: &Api, headers: &HeaderMap) -> Result<(), Refusal> {
    let authenticator = api.authenticator();
    if !authenticator.is_enabled() {
        return Ok(());
    }
    let password = basic_credentials(headers);
    let token = if password.is_none() { bearer_token(headers)? } else { None };
    let (scopes, proof) = match token {
        Some(token) => {
            // The connection is unknown here, so each request has a budget of its own.
            let budget = VerificationBudget::default();
            let token = authenticator.verify(token, &budget).await?;
            // Only refuses revoked tokens. The state of a tenant does not matter here, because a token with a tenant
            // lacks the scope `cluster:read`.
            admission::check(api.published(), None, Some(&token))?;
            (token.rights.scopes(), Proof::Token)
        }
        None if password.as_deref().is_some_and(|password| api.is_super_user(password)) => (Scopes::SUPER, Proof::None),
        None => (authenticator.rights_without_token(&[]).scopes(), Proof::None),
    };
    if scopes.contains(Scopes::CLUSTER_READ) || scopes.contains(Scopes::SUPER) {
        api.metrics().callers().count_call(proof);
        return Ok(());
    }
    Err(if proof == Proof::Token {
        Refusal::NoScope
    } else if scopes.is_empty() {
        Refusal::NoToken
    } else {
        Refusal::NoAnonymousScope
    })
}

impl Refusal {
    /// Returns the code of the error, and the reason in the audit log.
    fn code_and_reason(&self) -> (Code, &'static str) {
        match self {
            Refusal::NoToken => (Code::AuthFailed, "missing"),
            Refusal::Header(_) => (Code::AuthFailed, "malformed"),
            Refusal::NoScope | Refusal::NoAnonymousScope => (Code::NoAuth, "scope"),
            Refusal::Token(refused) => (refused.code(), refused.reason()),
        }
    }
}

/// A problem document (RFC 9457), like the errors of the gateway's own routes.
impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let (code, _reason) = self.code_and_reason();
        let (status, header) = match &self {
            Refusal::NoToken | Refusal::Header(_) => {
                (StatusCode::UNAUTHORIZED, (WWW_AUTHENTICATE, r#"Bearer realm="quorate""#))
            }
            Refusal::Token(TokenError::Expired | TokenError::Invalid(_) | TokenError::Revoked(_)) => {
                (StatusCode::UNAUTHORIZED, (WWW_AUTHENTICATE, r#"Bearer realm="quorate", error="invalid_token""#))
            }
            Refusal::NoScope => {
                (StatusCode::FORBIDDEN, (WWW_AUTHENTICATE, r#"Bearer realm="quorate", error="insufficient_scope""#))
            }
            Refusal::NoAnonymousScope
            | Refusal::Token(
                TokenError::UnknownTenant(_)
                | TokenError::UnknownTenants(_)
                | TokenError::TenantIgnored(..)
                | TokenError::TenantSuspended(_)
                | TokenError::TenantNotChosen(_)
                | TokenError::OtherTenant(_),
            ) => (StatusCode::FORBIDDEN, (WWW_AUTHENTICATE, r#"Bearer realm="quorate""#)),
            Refusal::Token(TokenError::Throttled) => (StatusCode::TOO_MANY_REQUESTS, (RETRY_AFTER, "1")),
            Refusal::Token(TokenError::KeysUnavailable(_) | TokenError::TenantUncertain(_)) => {
                (StatusCode::SERVICE_UNAVAILABLE, (RETRY_AFTER, "1"))
            }
        };
        let mut document = serde_json::json!({
            "type": format!("urn:quorate:problem:{}", code.reason().to_ascii_lowercase().replace('_', "-")),
            "status": status.as_u16(),
            "detail": self.to_string(),
            "code": code.reason(),
        });
        if let Refusal::Token(refused) = &self
            && let Some(name) = refused.name()
        {
            document["name"] = name.into();
        }
        let headers = [(CONTENT_TYPE, "application/problem+json"), (CACHE_CONTROL, "no-store")];
        (status, headers, [header], document.to_string()).into_response()
    }
}

/// Returns all metrics.
pub async fn metrics(inbox: Inbox, metrics: Arc<Metrics>, format: TextFormat) -> Result<String, std::fmt::Error> {
    let deadline_ms = inbox.deadline_ms(STATUS_TIMEOUT);
    let request = Request { deadline_ms, ..Request::new(LocalOp::Status, Arc::new(Caller::anonymous())) };
    // An overloaded replica may not reply in time. The counters are useful without its status.
    let status = match inbox.call(request).await.response {
        Ok(Reply::Status(status)) => Some(status),
        Ok(_) | Err(_) => None,
    };
    metrics.encode(status.as_deref(), inbox.queues(), format)
}

/// As [`metrics`], but without the metrics of tenants: for an address at which callers need no credentials.
pub async fn metrics_without_tenants(
    inbox: Inbox,
    all: Arc<Metrics>,
    format: TextFormat,
) -> Result<String, std::fmt::Error> {
    metrics(inbox, all, format).await.map(|metrics| tenants::without_tenants(&metrics))
}
