//! The form of `Location` in a 201 response.
//!
//! Scripts append an absolute path to the gateway's address. But a proxy may serve the gateway below a prefix, which
//! only a relative reference keeps. So the form depends on whether the request shows a proxy.

use std::net::IpAddr;

use axum::extract::Request;
use http::Version;
use http::header::{FORWARDED, HOST, HeaderName, HeaderValue, VIA};
use http::uri::Authority;

use super::API_PREFIX;
use crate::serve::handshake::BareHandshake;

const HTTPS_PORT: u16 = 443;

pub(super) fn shows_proxy(request: &Request) -> bool {
    let is_of_proxy = |name: &HeaderName| name == FORWARDED || name == VIA || name.as_str().starts_with("x-forwarded-");
    // By default, nginx adds no header, but uses HTTP/1.0.
    request.version() == Version::HTTP_10 || request.headers().keys().any(is_of_proxy) || is_for_other_address(request)
}

/// Whether the request was first sent to another address. This shows nginx and HAProxy as `conf/proxies` configures
/// them, without a header. A direct client has a bare handshake only if it connects to an IP address, and then names
/// that address in `Host`.
fn is_for_other_address(request: &Request) -> bool {
    let Some(BareHandshake { port }) = request.extensions().get() else { return false };
    let host = request.headers().get(HOST).and_then(|host| Authority::try_from(host.as_bytes()).ok());
    host.is_some_and(|host| {
        host.host().trim_matches(['[', ']']).parse::<IpAddr>().is_err()
            || host.port_u16().unwrap_or(HTTPS_PORT) != *port
    })
}

/// Turns a path of the API into a reference from the request's path.
pub(super) fn relative_to(request: &str, path: &HeaderValue) -> HeaderValue {
    let depth = request.bytes().skip(API_PREFIX.len()).filter(|byte| *byte == b'/').count();
    let reference = ["../".repeat(depth).as_bytes(), &path.as_bytes()[API_PREFIX.len()..]].concat();
    HeaderValue::try_from(reference).expect("it has the characters of a header")
}
