//! Responses for an `EventSource`.
//!
//! An `EventSource` reconnects automatically, but never after a status other than 200 (WHATWG HTML, section 9.2.3). So
//! the gateway answers a transient problem with an empty event stream.

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use http::StatusCode;
use http::header::{ACCEPT, CACHE_CONTROL, CONTENT_TYPE, HeaderValue};
use quorate_net::subscribers::Subscribers;

use crate::events;
use crate::header::NO_STORE;
use crate::metrics::Resource;
use crate::problem::Problem;
use crate::representation::EVENT_STREAM;

/// Whether the request can be that of an `EventSource`, which always has this `Accept`.
pub(crate) fn is_event_source(request: &Request) -> bool {
    let accept = request.headers().get(ACCEPT).map(HeaderValue::as_bytes).unwrap_or_default();
    accept.starts_with(EVENT_STREAM.as_bytes())
        && matches!(Resource::of(request.uri().path()), Resource::Watch | Resource::Holders)
        && !request.uri().path().starts_with(crate::routes::json::PREFIX)
}

/// Whether the client should reconnect after this problem.
pub(crate) fn is_transient(problem: &Problem) -> bool {
    matches!(problem.status().as_u16(), 429 | 503 | 504 | 507)
}

/// Replaces the response by an event stream that names the problem and ends.
pub(crate) fn replace_with_empty_stream(problem: &Problem, subscribers: &Subscribers, response: &mut Response) {
    *response.status_mut() = StatusCode::OK;
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static(EVENT_STREAM));
    response.headers_mut().insert(CACHE_CONTROL, NO_STORE);
    *response.body_mut() = Body::from(events::encode_empty_stream(problem, subscribers).into_bytes());
}
