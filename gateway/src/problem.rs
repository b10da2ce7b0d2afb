//! `Problem`: an error response in the format of RFC 9457 (`application/problem+json`).
//!
//! Invariant: every response of the gateway's own routes with a status of 400 or more is a problem, either as JSON or,
//! for browsers, as a page. Routes return a problem; the middleware renders it, because the middleware knows the
//! request's id and the newest zxid. Routes that the program adds choose their own error format. If hyper
//! cannot parse a request, its response has only a status.

mod document;
mod kind;

use std::borrow::Cow;
use std::time::Duration;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use http::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderName, HeaderValue, RETRY_AFTER, WWW_AUTHENTICATE};
use quorate_client::Reason;
use quorate_json::Hex;
use quorate_net::memory::NoMemory;

pub(crate) use self::document::{FailureDocument, ProblemDocument};
use self::kind::ProblemKind;
pub(crate) use self::kind::Rejection;
use crate::header::NO_STORE;
use crate::request::path::PathError;

pub(crate) const PROBLEM_JSON: HeaderValue = HeaderValue::from_static("application/problem+json");
const HTML: HeaderValue = HeaderValue::from_static("text/html; charset=utf-8");

/// The state of the limit that a request has reached (draft-ietf-httpapi-ratelimit-headers).
pub(crate) const RATE_LIMIT: HeaderName = HeaderName::from_static("ratelimit");
/// The name and the size of the limit in [`RATE_LIMIT`].
pub(crate) const RATE_LIMIT_POLICY: HeaderName = HeaderName::from_static("ratelimit-policy");

/// Delay before a retry if the server has suggested none.
const RETRY_AFTER_DEFAULT: Duration = Duration::from_secs(1);

/// A limit on concurrent use of the gateway, by all callers or by one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Limit {
    pub(crate) name: &'static str,
    pub(crate) quota: usize,
    /// Quota unit, as registered by the draft for `RateLimit`.
    pub(crate) unit: &'static str,
}

#[derive(Clone, Debug)]
pub(crate) struct Problem(Box<ProblemParts>);

#[derive(Clone, Debug)]
struct ProblemParts {
    kind: ProblemKind,
    reason: Option<Reason>,
    /// The server's name for the reason, if it is more specific than `reason`.
    name: Option<String>,
    detail: Cow<'static, str>,
    path: Option<String>,
    tenants: Vec<String>,
    retry_after: Option<Duration>,
    zxid: Option<u64>,
    maybe_applied: bool,
    operation: Option<usize>,
    limit: Option<Limit>,
    /// The caller lacks a scope, or does not belong to the chosen tenant. `false` if an ACL denied the request.
    lacks_scope: bool,
    /// The token was refused, as opposed to other credentials, such as the secret of a session.
    refuses_token: bool,
    /// See [`Problem::refuses_caller`].
    refuses_caller: bool,
}

impl Problem {
    /// A request that the gateway rejects itself.
    pub(crate) fn rejection(rejection: Rejection, detail: impl Into<Cow<'static, str>>) -> Problem {
        Problem::of(rejection.into(), None, detail.into())
    }

    /// A failure with the code and the status of `reason`.
    pub(crate) fn new(reason: Reason, detail: impl Into<Cow<'static, str>>) -> Problem {
        Problem::of(reason.into(), Some(reason), detail.into())
    }

    /// A limit of the gateway is reached.
    pub(crate) fn at_limit(limit: Limit, detail: impl Into<Cow<'static, str>>) -> Problem {
        let mut problem = Problem::new(Reason::Throttled, detail);
        problem.0.limit = Some(limit);
        problem
    }

    /// An argument is missing, malformed or contradictory.
    pub(crate) fn bad_arguments(detail: impl Into<Cow<'static, str>>) -> Problem {
        Problem::new(Reason::BadArguments, detail)
    }

    fn of(kind: ProblemKind, reason: Option<Reason>, detail: Cow<'static, str>) -> Problem {
        Problem(Box::new(ProblemParts {
            kind,
            reason,
            name: None,
            detail,
            path: None,
            tenants: Vec::new(),
            retry_after: None,
            zxid: None,
            maybe_applied: false,
            operation: None,
            limit: None,
            lacks_scope: false,
            refuses_token: false,
            refuses_caller: false,
        }))
    }

    /// Adds the path of the znode, unless the problem has one.
    pub(crate) fn with_path(mut self, path: &str) -> Problem {
        self.0.path.get_or_insert_with(|| path.to_owned());
        self
    }

    /// Adds the position and, if known, the type of the failed operation of a multi.
    pub(crate) fn with_operation(mut self, position: usize, op: Option<&str>) -> Problem {
        let detail = match op {
            Some(op) => format!("operation {position} ({op}): {}", self.0.detail),
            None => format!("operation {position}: {}", self.0.detail),
        };
        self.0.detail = detail.into();
        self.0.operation = Some(position);
        self
    }

    /// Adds what the caller can do, if the problem has this reason.
    pub(crate) fn with_advice(mut self, reason: Reason, advice: &str) -> Problem {
        if self.0.reason == Some(reason) {
            self.0.detail = format!("{}; {advice}", self.0.detail).into();
        }
        self
    }

    /// Changes the status to 412, because the request's condition does not hold.
    pub(crate) fn into_failed_condition(mut self) -> Problem {
        self.0.kind.status = StatusCode::PRECONDITION_FAILED.as_u16();
        self
    }

    /// Replaces the reason and the status by those of `cause`: a response gets `Retry-After` with the status 503, but
    /// not with the 504 of a timeout. If `can_read_locally`, the detail suggests `consistency=local`.
    pub(crate) fn caused_by(mut self, cause: &Problem, can_read_locally: bool) -> Problem {
        let hint = if can_read_locally { "; consistency=local reads a state that may be old" } else { "" };
        self.0.detail = format!("{}: {}{hint}", self.0.detail, cause.0.detail).into();
        self.0.kind = cause.0.kind;
        self.0.reason = cause.0.reason;
        self
    }

    /// States whether the write may have been applied.
    pub(crate) fn with_maybe_applied(mut self, maybe_applied: bool) -> Problem {
        self.0.maybe_applied = maybe_applied;
        self
    }

    /// Returns the reason; `None` for a [`Rejection`].
    pub(crate) fn reason(&self) -> Option<Reason> {
        self.0.reason
    }

    /// Whether the servers have refused the caller, and not only this request. The cause is the caller's token or
    /// tenant, or the number of the tenant's streams.
    pub(crate) fn refuses_caller(&self) -> bool {
        self.0.refuses_caller
    }

    /// Whether the servers are at fault. A caller can cause some statuses of the class 5xx all by itself.
    pub(crate) fn is_failure_of_servers(&self) -> bool {
        let is_own = matches!(self.reason(), Some(Reason::QuotaExceeded | Reason::Lagged | Reason::Unimplemented));
        self.status().is_server_error() && !is_own
    }

    pub(crate) fn status(&self) -> StatusCode {
        StatusCode::from_u16(self.0.kind.status).expect("the table holds valid statuses")
    }

    pub(crate) fn detail(&self) -> &str {
        &self.0.detail
    }

    pub(crate) fn code(&self) -> &'static str {
        self.0.kind.code
    }

    /// Returns a short form for a list of results.
    pub(crate) fn summary(&self) -> FailureDocument {
        let ProblemKind { code, status, title } = self.0.kind;
        FailureDocument { code, title, status, detail: self.0.detail.clone().into_owned() }
    }

    /// Writes the problem into `response`.
    pub(crate) fn render(&self, context: &RequestContext<'_>, response: &mut Response) {
        let parts = &*self.0;
        // A client that obeys `Retry-After` must not apply a write twice.
        let can_retry = !parts.maybe_applied || context.is_idempotent;
        let hint = parts.retry_after.or(matches!(parts.kind.status, 429 | 503).then_some(RETRY_AFTER_DEFAULT));
        let retry_after = if can_retry { hint } else { None };
        let document = ProblemDocument {
            kind: format!("urn:quorate:problem:{}", parts.kind.code.to_ascii_lowercase().replace('_', "-")),
            title: parts.kind.title,
            status: parts.kind.status,
            detail: &parts.detail,
            instance: context.instance,
            code: parts.kind.code,
            name: parts.name.as_deref(),
            path: parts.path.as_deref(),
            tenants: &parts.tenants,
            zxid: parts.zxid.map(Hex).or(context.zxid),
            request_id: context.request_id,
            retry_after_ms: retry_after.map(|wait| u64::try_from(wait.as_millis()).unwrap_or(u64::MAX)),
            maybe_applied: parts.maybe_applied,
            operation: parts.operation,
        };
        let (content_type, body) = match context.format {
            ProblemFormat::Html => (HTML, document.html()),
            ProblemFormat::Json => (PROBLEM_JSON, document.json()),
        };
        *response.status_mut() = self.status();
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, content_type);
        headers.insert(CACHE_CONTROL, NO_STORE);
        if let Some(wait) = retry_after {
            headers.insert(RETRY_AFTER, HeaderValue::from(wait.as_millis().div_ceil(1000).max(1) as u64));
        }
        if let Some(Limit { name, quota, unit }) = parts.limit {
            let ascii = "names and numbers are visible ASCII";
            let policy = format!("\"{name}\";q={quota};qu=\"{unit}\"");
            headers.insert(RATE_LIMIT_POLICY, HeaderValue::try_from(policy).expect(ascii));
            headers.insert(RATE_LIMIT, HeaderValue::try_from(format!("\"{name}\";r=0")).expect(ascii));
        }
        if let Some(challenge) = parts.challenge(context) {
            headers.insert(WWW_AUTHENTICATE, HeaderValue::from_static(challenge));
        }
        // The router removes the body of a response to HEAD, but sends its length.
        *response.body_mut() = Body::from(body);
    }
}

impl From<NoMemory> for Problem {
    fn from(refusal: NoMemory) -> Problem {
        Problem::new(Reason::Throttled, refusal.to_string())
    }
}

impl ProblemParts {
    /// Returns `WWW-Authenticate`, which tells the caller whether to send a token, a newer one, or one with more scopes
    /// (RFC 6750, section 3). It has an error code only if another token would help a caller that has sent one.
    fn challenge(&self, context: &RequestContext<'_>) -> Option<&'static str> {
        let RequestContext { has_token, uses_tokens, .. } = *context;
        match (self.kind.status, self.reason) {
            (401, _) if has_token && self.refuses_token => Some(r#"Bearer realm="quorate", error="invalid_token""#),
            (403, Some(Reason::NoAuth)) if has_token && self.lacks_scope => {
                Some(r#"Bearer realm="quorate", error="insufficient_scope""#)
            }
            (401, _) => Some(r#"Bearer realm="quorate""#),
            // Servers that ignore tokens would refuse the caller with a token, too.
            (403, Some(Reason::NoAuth)) if uses_tokens => Some(r#"Bearer realm="quorate""#),
            _ => None,
        }
    }
}

/// The request whose response is a problem.
pub(crate) struct RequestContext<'a> {
    /// The URL without its query.
    pub(crate) instance: &'a str,
    pub(crate) request_id: &'a str,
    /// The newest zxid that this gateway has seen.
    pub(crate) zxid: Option<Hex>,
    /// Whether the request can be repeated without harm: it is a read, has an `Idempotency-Key`, or is about a session
    /// or a hold.
    pub(crate) is_idempotent: bool,
    /// Whether the gateway passed a token of the caller on to the servers.
    pub(crate) has_token: bool,
    /// Whether the gateway passes tokens on.
    pub(crate) uses_tokens: bool,
    pub(crate) format: ProblemFormat,
}

/// The format of a problem.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ProblemFormat {
    /// `application/problem+json`, for programs.
    Json,
    /// A page, for people who use a browser.
    Html,
}

/// The middleware renders the problem.
impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let mut response = Response::new(Body::empty());
        *response.status_mut() = self.status();
        response.extensions_mut().insert(self);
        response
    }
}

impl From<PathError> for Problem {
    fn from(error: PathError) -> Problem {
        Problem::new(Reason::InvalidPath, error.to_string())
    }
}

/// Names of gRPC request fields at the start of servers' messages, and what replaces them in this API.
const FIELDS: [(&str, &str); 3] =
    [("options.min_zxid: ", "Quorate-Min-Zxid: "), ("options.request_id: ", "Idempotency-Key: "), ("piece: ", "")];

impl From<quorate_client::Error> for Problem {
    fn from(error: quorate_client::Error) -> Problem {
        let message = error.message();
        let renamed = FIELDS.iter().find_map(|(field, name)| Some(format!("{name}{}", message.strip_prefix(field)?)));
        let mut problem = Problem::new(error.reason(), renamed.unwrap_or_else(|| message.to_owned()));
        problem.0.name = (error.reason_name() != error.reason().as_str()).then(|| error.reason_name().to_owned());
        // An error about an ACL names the znode, an error about a scope names none. No token helps if the tenant is
        // suspended.
        let is_suspended = error.reason_name() == "TENANT_SUSPENDED";
        problem.0.lacks_scope = error.reason() == Reason::NoAuth && error.path().is_none() && !is_suspended;
        problem.0.refuses_token = matches!(error.reason_name(), "TOKEN_EXPIRED" | "TOKEN_REFUSED");
        // The servers check the caller before they read the state, so their error has no zxid.
        problem.0.refuses_caller = error.zxid().is_none()
            && matches!(error.reason(), Reason::AuthFailed | Reason::NoAuth | Reason::QuotaExceeded);
        problem.0.path = error.path().map(str::to_owned);
        problem.0.tenants = error.tenants().to_vec();
        problem.0.retry_after = error.retry_after();
        problem.0.zxid = error.zxid();
        problem.0.maybe_applied = error.maybe_applied();
        problem
    }
}

#[cfg(test)]
mod tests;
