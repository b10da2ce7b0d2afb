//! The middleware around all routes.
//!
//! It checks each request (limits, `Host`, `Origin`), and gives the request an id, a concurrency permit and the client
//! for its caller. It finishes each response: it renders error responses ([`Problem`]), reads the rest of a rejected
//! request's body, puts large and compressed bodies on the pool, and adds the request's id and the newest zxid.

mod compression;
pub(crate) mod cors;
mod grpc_refusal;
pub(crate) mod lent_permits;
mod location;
pub(crate) mod omitted_body;
mod origin_check;
mod unread_body;

use std::convert::Infallible;
use std::pin::pin;
use std::sync::Arc;
use std::task::{self, Poll};
use std::time::Instant;

use axum::body::{Body, to_bytes};
use axum::extract::{MatchedPath, Request};
use axum::response::{IntoResponse, Response};
use futures_util::future::BoxFuture;
use http::header::{
    AUTHORIZATION, CACHE_CONTROL, CONNECTION, CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, HeaderMap, HeaderName,
    HeaderValue, LOCATION, VARY,
};
use http::request::Parts;
use http::{Method, StatusCode, Uri, Version};
use http_body::Body as _;
use quorate_client::{Header, Reason, Span, TraceContext};
use quorate_json::Hex;
use quorate_net::connections::connection::Connection;
use quorate_net::flow::UNMETERED_BYTES;
use quorate_net::panics::{Contained, Panicked, fail_point};
use tokio::sync::OwnedSemaphorePermit;
use tower::{Layer, Service};

use self::lent_permits::LentPermits;
use self::omitted_body::OmittedBody;
use crate::caller::authorization::Authorization;
use crate::caller::permits::CallerPermit;
use crate::events::event_source;
use crate::gateway::Gateway;
use crate::header;
use crate::metrics::{ActiveGuard, Resource};
use crate::problem::{self, Limit, Problem, ProblemFormat, Rejection};
use crate::representation::accepts_page;
use crate::request::trace;
use crate::response::{Admitted, Content, Message, ResponseBody};
use crate::routes::operations;

/// Longer request ids of callers are replaced.
const REQUEST_ID_BYTES_MAX: usize = 128;
/// Overhead of a header field besides its name and value, as HTTP/2 counts it (RFC 9113, section 6.5.2).
const FIELD_OVERHEAD_BYTES: usize = 32;

/// Paths without limits on concurrency and memory: supervisors and monitoring need them most when the gateway is
/// overloaded.
const UNLIMITED_PATHS: [&str; 4] = ["/livez", "/readyz", "/readyz/local", "/metrics"];

/// Paths to which reads are sent with POST. Their routes reject changes themselves if the gateway is read-only.
const POSTED_READS: [&str; 2] = ["/v1/access-checks", "/v1/multi"];

/// Start of the paths of all routes that call the servers with the caller's credentials.
const API_PREFIX: &str = "/v1/";

/// Caches may store the response only for its caller, and must revalidate it.
const PRIVATE_NO_CACHE: HeaderValue = HeaderValue::from_static("private, no-cache");
/// The request headers that name the caller.
const VARY_CALLER: HeaderValue = HeaderValue::from_static("authorization, quorate-tenant");

const CONTENT_TYPE_OPTIONS: HeaderName = HeaderName::from_static("x-content-type-options");
const NOSNIFF: HeaderValue = HeaderValue::from_static("nosniff");

#[derive(Clone)]
pub(crate) struct MiddlewareLayer(pub(crate) Arc<Gateway>);

impl<S> Layer<S> for MiddlewareLayer {
    type Service = Middleware<S>;

    fn layer(&self, routes: S) -> Middleware<S> {
        Middleware { gateway: Arc::clone(&self.0), routes }
    }
}

#[derive(Clone)]
pub(crate) struct Middleware<S> {
    gateway: Arc<Gateway>,
    routes: S,
}

impl<S> Service<Request> for Middleware<S>
where
    S: Service<Request, Response = Response, Error = Infallible>,
    S::Future: Send + 'static,
{
    type Response = Response;
    type Error = Infallible;
    type Future = BoxFuture<'static, Result<Response, Infallible>>;

    fn poll_ready(&mut self, context: &mut task::Context<'_>) -> Poll<Result<(), Infallible>> {
        self.routes.poll_ready(context)
    }

    fn call(&mut self, request: Request) -> Self::Future {
        let mut in_flight = InFlightRequest::start(&self.gateway, &request);
        fail_point("/panic-in-middleware", request.uri().path());
        let (mut parts, body) = request.into_parts();
        if let Some(span) = &in_flight.span {
            // The route's spans become children of this span, not of the caller's.
            trace::replace(&mut parts.headers, &span.context);
        }
        let (body, unread) = unread_body::lend(&parts.headers, body);
        match in_flight.admit(&mut parts) {
            Ok(Admission::Responded(response)) => Box::pin(async move { Ok(in_flight.finish(response).await) }),
            Ok(Admission::ToRoute(mut permits)) => {
                let lent =
                    if matches!(in_flight.resource, Resource::Locks | Resource::Watch) { permits.take() } else { None };
                let lent = lent.map(|permits| LentPermits::new(permits, &mut parts));
                if lent.is_some() {
                    // The original keeps a buffer of the connection, and this request may wait for long.
                    in_flight.uri = Uri::try_from(parts.uri.path()).unwrap_or_default();
                }
                // There is no time limit here: the pool watches the body, and calls to the servers have their own.
                let routing = self.routes.call(Request::from_parts(parts, body));
                Box::pin(async move {
                    let routed = Contained::new(pin!(routing)).await;
                    let mut response = routed.unwrap_or_else(|panicked| Ok(in_flight.failure_after(panicked)))?;
                    if is_timeout(&response) {
                        // Boxed, so that this rare call does not enlarge the future of every request.
                        response = Box::pin(in_flight.explain_timeout(response)).await;
                    }
                    drop(permits);
                    if lent.is_some_and(|lent| lent.has_waited()) && in_flight.resource == Resource::Locks {
                        in_flight.resource = Resource::LockWaits;
                    }
                    let has_failed = response.status().is_client_error() || response.status().is_server_error();
                    if in_flight.is_http2 && !has_failed {
                        unread.discard_in_background();
                    } else {
                        in_flight.has_unread_body = !unread.discard().await;
                    }
                    Ok(in_flight.finish(response).await)
                })
            }
            Err(problem) => {
                drop(body);
                Box::pin(async move {
                    in_flight.has_unread_body = !unread.discard().await;
                    Ok(in_flight.finish(problem.into_response()).await)
                })
            }
        }
    }
}

/// The result of the checks for a request that is not rejected.
enum Admission {
    /// The route handles the request. The request holds the permits until its response; `None` for [`UNLIMITED_PATHS`].
    ToRoute(Option<Permits>),
    /// The middleware itself has built the response.
    Responded(Response),
}

/// The permits of a request.
struct Permits {
    _request: OwnedSemaphorePermit,
    /// `None` if the gateway sends the request's calls with its own credentials.
    _caller: Option<CallerPermit>,
}

/// Marks the response to a read that was sent with POST.
#[derive(Clone, Copy)]
pub(crate) struct PostedRead;

/// A request, from its header to the header of its response.
struct InFlightRequest {
    /// With the client for the request's caller.
    gateway: Arc<Gateway>,
    /// The header with the caller's credentials, if `gateway.client` sends them.
    authorization: Option<HeaderValue>,
    /// The header with the chosen tenant, if `gateway.client` sends it.
    tenant: Option<HeaderValue>,
    connection: Option<Connection>,
    is_http2: bool,
    /// Whether the response precedes the end of the request's body.
    has_unread_body: bool,
    method: Method,
    uri: Uri,
    resource: Resource,
    request_id: HeaderValue,
    problem_format: ProblemFormat,
    /// See [`event_source::is_event_source`].
    is_event_source: bool,
    is_idempotent: bool,
    accepts_gzip: bool,
    shows_proxy: bool,
    /// The request's web origin, if it is allowed.
    origin: Option<HeaderValue>,
    trace: Option<TraceContext>,
    /// The gateway's span, present if the trace is recorded.
    span: Option<Box<Span>>,
    /// The route, for the span.
    route: Option<MatchedPath>,
    started: Instant,
    _active: ActiveGuard,
}

impl InFlightRequest {
    fn start(gateway: &Arc<Gateway>, request: &Request) -> InFlightRequest {
        let trace = trace::parse(request.headers());
        let span = trace.as_ref().and_then(Span::begin).map(Box::new);
        let resource = Resource::of(request.uri().path());
        InFlightRequest {
            connection: request.extensions().get().cloned(),
            is_http2: request.version() == Version::HTTP_2,
            has_unread_body: false,
            method: request.method().clone(),
            uri: request.uri().clone(),
            resource,
            request_id: request_id(request.headers()).unwrap_or_else(|| gateway.next_request_id()),
            problem_format: if accepts_page(request.headers()) { ProblemFormat::Html } else { ProblemFormat::Json },
            is_event_source: event_source::is_event_source(request),
            is_idempotent: is_idempotent(request, resource),
            // Only a change can create a resource.
            shows_proxy: !request.method().is_safe() && location::shows_proxy(request),
            accepts_gzip: gateway.config.compression && compression::accepts_gzip(request.headers()),
            origin: gateway.cors.allowed_origin(request.headers()),
            route: span.as_ref().and_then(|_| request.extensions().get().cloned()),
            span,
            trace,
            started: Instant::now(),
            _active: gateway.config.metrics.start_request(),
            authorization: None,
            tenant: None,
            gateway: Arc::clone(gateway),
        }
    }

    /// Checks `Host`, `Origin` and the limits, responds to preflights and to gRPC calls, and chooses the client for the
    /// caller.
    fn admit(&mut self, parts: &mut Parts) -> Result<Admission, Problem> {
        let config = &self.gateway.config;
        if let Some(response) = grpc_refusal::refuse_call(&parts.headers, config.grpc_port) {
            return Ok(Admission::Responded(response));
        }
        let uri_bytes = parts.uri.path().len() + parts.uri.query().map_or(0, str::len);
        if uri_bytes > config.uri_bytes_max {
            let detail = format!("the URL has {uri_bytes} bytes; the limit is {}", config.uri_bytes_max);
            return Err(Problem::rejection(Rejection::UriTooLong, detail));
        }
        let header_bytes = header_bytes(parts);
        if header_bytes > config.header_bytes_max {
            let detail = format!("the header has {header_bytes} bytes; the limit is {}", config.header_bytes_max);
            return Err(Problem::rejection(Rejection::HeaderTooLarge, detail));
        }
        origin_check::check(&config.origins, &self.gateway.cors, parts)?;
        if let Some(response) = self.gateway.cors.preflight(&parts.method, &parts.headers)? {
            return Ok(Admission::Responded(response));
        }
        if !parts.method.is_safe() && !POSTED_READS.contains(&parts.uri.path()) {
            self.gateway.check_writable()?;
        }
        if UNLIMITED_PATHS.contains(&parts.uri.path()) {
            return Ok(Admission::ToRoute(None));
        }
        let request_permit = self.gateway.request_permits.clone().try_acquire_owned().map_err(|_| {
            let limit = Limit { name: "requests", quota: config.requests_max, unit: "concurrent-requests" };
            Problem::at_limit(
                limit,
                format!("the limit of {} concurrent requests is reached; retry later", config.requests_max),
            )
        })?;
        let mut caller_permit = None;
        if parts.uri.path().starts_with(API_PREFIX)
            && let Some((gateway, permit)) = self.gateway.for_caller(&parts.headers)?
        {
            caller_permit = Some(permit);
            self.gateway = Arc::new(gateway);
            parts.extensions.insert(Arc::clone(&self.gateway));
            self.authorization = parts.headers.get(AUTHORIZATION).cloned();
            self.tenant = parts.headers.get(header::TENANT).cloned();
        }
        Ok(Admission::ToRoute(Some(Permits { _request: request_permit, _caller: caller_permit })))
    }

    /// The route may have panicked after its write was applied.
    fn failure_after(&self, panicked: Panicked) -> Response {
        Problem::new(Reason::Internal, panicked.to_string()).with_maybe_applied(!self.method.is_safe()).into_response()
    }

    /// Replaces a timeout by its cause if the server is not ready, for lack of a quorum for example, so that the caller
    /// knows when to retry.
    async fn explain_timeout(&self, mut response: Response) -> Response {
        let Err(unready) = operations::check_ready(&self.gateway).await else { return response };
        match response.extensions_mut().remove::<Problem>() {
            Some(timeout) => timeout.caused_by(&unready, self.can_read_locally()).into_response(),
            None => response,
        }
    }

    /// Whether `consistency=local` could answer the request without a quorum.
    fn can_read_locally(&self) -> bool {
        let is_tree = matches!(
            self.resource,
            Resource::Znodes
                | Resource::Children
                | Resource::Stats
                | Resource::Acls
                | Resource::Tree
                | Resource::Search
                | Resource::History
                | Resource::Sizes
        );
        is_tree && self.method.is_safe()
    }

    /// Gives a large, streamed or compressed response its [`ResponseBody`]. The response to a read waits for memory.
    async fn prepare_body(&self, response: &mut Response) -> Result<(), Problem> {
        let is_compressed = self.gateway.config.compression && compression::negotiate(self.accepts_gzip, response);
        let content = Content::detach_from(response);
        if response.status() == StatusCode::NOT_MODIFIED {
            omit_content(response);
            return Ok(());
        }
        let mut content = match (content, response.body().size_hint().exact()) {
            (Some(content), _) => content,
            (None, Some(bytes)) if is_compressed || bytes > UNMETERED_BYTES as u64 => {
                let whole = Box::pin(to_bytes(std::mem::take(response.body_mut()), usize::MAX)).await;
                Content::Whole(Message::own(whole.map_err(|error| Problem::new(Reason::Internal, error.to_string()))?))
            }
            (None, _) => return Ok(()),
        };
        let is_read = self.method == Method::GET || response.extensions().get::<PostedRead>().is_some();
        // A write repeats the data of its request. A separate gateway has no tree, and admits only single values.
        let is_shared = is_read && (self.gateway.config.is_in_server || matches!(self.resource, Resource::Znodes));
        if let (Content::Whole(message), false) = (&mut content, is_shared) {
            message.unshare();
        }
        let body = ResponseBody::new(&self.gateway, self.connection.clone(), self.is_http2, content, is_compressed);
        // The response to a change is always sent, because the client has to know the result.
        let may_wait = is_read && response.status().is_success() && !UNLIMITED_PATHS.contains(&self.uri.path());
        Box::pin(body.reserve(may_wait && response.extensions().get::<Admitted>().is_none())).await?;
        *response.body_mut() = Body::new(body);
        Ok(())
    }

    /// Returns the header of the newest reply that the gateway has received. `None` if the gateway passes tokens on,
    /// because the reply may belong to a caller with other rights.
    fn newest_header(&self) -> Option<Header> {
        if self.gateway.config.uses_tokens() { None } else { self.gateway.client.last_header() }
    }

    /// Adds the newest zxid to a response without one, and renders a problem.
    fn render(&self, response: &mut Response) {
        if !response.headers().contains_key(header::ZXID)
            && let Some(newest) = self.newest_header()
        {
            let zxid = header::zxid(newest.cluster_id, self.gateway.client.newest_zxid());
            response.headers_mut().insert(header::ZXID, zxid);
        }
        if let Some(problem) = response.extensions_mut().remove::<Problem>() {
            self.log_problem(&problem);
            if problem.refuses_caller() {
                self.gateway.forget_caller(self.authorization.as_ref(), self.tenant.as_ref());
            }
            if self.is_event_source && event_source::is_transient(&problem) {
                event_source::replace_with_empty_stream(&problem, &self.gateway.config.subscribers, response);
            } else {
                let sent = self.authorization.as_ref().and_then(Authorization::parse);
                let context = problem::RequestContext {
                    instance: self.uri.path(),
                    request_id: self.request_id.to_str().expect("a request id is visible ASCII"),
                    zxid: self.newest_header().map(|header| Hex(header.zxid)),
                    is_idempotent: self.is_idempotent,
                    has_token: matches!(sent, Some(Authorization::Token(_))),
                    uses_tokens: self.gateway.config.uses_tokens(),
                    format: self.problem_format,
                };
                problem.render(&context, response);
                // A probe that gets 503 is no failed request of a client.
                if problem.is_failure_of_servers() && self.resource != Resource::Other {
                    self.gateway.config.metrics.count_failure();
                }
            }
        }
    }

    /// Completes the body, records and logs the request, and adds the headers that all responses have.
    async fn finish(&mut self, mut response: Response) -> Response {
        self.render(&mut response);
        if let Err(problem) = self.prepare_body(&mut response).await {
            response = problem.into_response();
            self.render(&mut response);
        }
        if response.status() == StatusCode::CREATED
            && self.shows_proxy
            && let Some(path) = response.headers_mut().get_mut(LOCATION)
        {
            *path = location::relative_to(self.uri.path(), path);
        }
        let resource = self.resource;
        let status = response.status();
        let elapsed = self.started.elapsed();
        self.gateway.config.metrics.record_response(resource, status, elapsed);
        let method = &self.method;
        let url = self.uri.path();
        let request_id = &self.request_id;
        let traceparent = self.trace.as_ref().map(tracing::field::display);
        if elapsed >= self.gateway.config.slow_request && !matches!(resource, Resource::Watch | Resource::LockWaits) {
            // The path is confidential: readers of the log may lack access to the znode. Only the level `debug` shows
            // paths. The other APIs log the same event, also without the path. Its field `door` names the API.
            let resource = resource.label();
            let path_bytes = url.len();
            tracing::warn!(
                door = "http", %method, resource, path_bytes, status = status.as_u16(), took = ?elapsed, ?request_id,
                traceparent,
                "slow request"
            );
        } else {
            let status = status.as_u16();
            tracing::debug!(%method, url, status, took = ?elapsed, ?request_id, traceparent, "request answered");
        }
        if let Some(span) = &self.span {
            let name = format_args!("{method} {}", resource.label());
            tracing::trace!(
                target: "quorate::span",
                span = %name, kind = "server", parent = %span.parent, span_id = span.context.span_id,
                began_ns = span.began_ns, http.request.method = %method,
                http.route = self.route.as_ref().map(MatchedPath::as_str),
                http.response.status_code = status.as_u16(), request_id = request_id.to_str().unwrap_or_default(),
                failed = status.is_server_error().then_some("server error"),
            );
        }
        let headers = response.headers_mut();
        let depends_on_caller = self.gateway.config.uses_tokens() || self.authorization.is_some();
        if depends_on_caller && self.uri.path().starts_with(API_PREFIX) {
            restrict_caching(headers);
        }
        self.gateway.cors.add_headers(self.origin.take(), headers);
        headers.insert(header::REQUEST_ID, std::mem::replace(&mut self.request_id, HeaderValue::from_static("")));
        headers.insert(CONTENT_TYPE_OPTIONS, NOSNIFF);
        if self.has_unread_body && !self.is_http2 {
            headers.insert(CONNECTION, HeaderValue::from_static("close"));
        }
        response
    }

    /// Logs a failure, on level `error` if it is an internal error, otherwise on level `debug`.
    fn log_problem(&self, problem: &Problem) {
        let status = problem.status().as_u16();
        let code = problem.code();
        let detail = problem.detail();
        let method = &self.method;
        let url = self.uri.path();
        let request_id = &self.request_id;
        let traceparent = self.trace.as_ref().map(tracing::field::display);
        if problem.status() == http::StatusCode::INTERNAL_SERVER_ERROR {
            // Without the path, as for slow requests.
            let resource = self.resource.label();
            tracing::error!(%method, resource, status, code, detail, ?request_id, traceparent, "request failed");
        } else {
            tracing::debug!(%method, url, status, code, detail, ?request_id, traceparent, "request failed");
        }
    }
}

/// The size of the header fields. HTTP/2 sends the authority in place of `Host`, so it counts, too.
fn header_bytes(parts: &Parts) -> usize {
    let fields = parts.headers.iter().map(|(name, value)| name.as_str().len() + value.len() + FIELD_OVERHEAD_BYTES);
    fields.sum::<usize>() + parts.uri.authority().map_or(0, |authority| authority.as_str().len())
}

fn is_timeout(response: &Response) -> bool {
    matches!(response.extensions().get().and_then(Problem::reason), Some(Reason::Timeout | Reason::DeadlineExceeded))
}

/// Removes the content and its description from a response with the status 304. The other headers are those of the
/// response with the status 200, as RFC 9110 requires.
fn omit_content(response: &mut Response) {
    for name in [CONTENT_ENCODING, CONTENT_LENGTH, CONTENT_TYPE, header::DATA_NULL] {
        response.headers_mut().remove(name);
    }
    *response.body_mut() = Body::new(OmittedBody);
}

/// Keeps caches from sending the response to another caller.
fn restrict_caching(headers: &mut HeaderMap) {
    let forbids_caching = |directives: &HeaderValue| directives.as_bytes().starts_with(b"no-store");
    if !headers.get(CACHE_CONTROL).is_some_and(forbids_caching) {
        headers.insert(CACHE_CONTROL, PRIVATE_NO_CACHE);
    }
    headers.append(VARY, VARY_CALLER);
}

/// Returns the caller's id for the request if it is safe in headers and logs.
fn request_id(headers: &HeaderMap) -> Option<HeaderValue> {
    let id = headers.get(header::REQUEST_ID)?;
    let is_safe = |byte: &u8| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'<' | b'>' | b'\\');
    (1..=REQUEST_ID_BYTES_MAX).contains(&id.len()).then_some(())?;
    id.as_bytes().iter().all(is_safe).then(|| id.clone())
}

/// Whether the request can be repeated without harm. A repeated `POST /v1/sessions` opens a second session, which
/// expires.
fn is_idempotent(request: &Request, resource: Resource) -> bool {
    request.method().is_safe()
        || request.headers().contains_key(header::IDEMPOTENCY_KEY)
        || resource == Resource::Locks && request.method() != Method::POST
        || resource == Resource::Sessions
}
