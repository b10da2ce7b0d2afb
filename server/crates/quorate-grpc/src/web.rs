//! gRPC-Web, for web pages: scripts cannot read HTTP trailers, and browsers use HTTP/1 if the connection has no TLS.
//!
//! All requests that are not plain gRPC come here. tonic-web translates a call and its response. A page may call only
//! if its origin is one of [`Config::web_origins`](super::Config::web_origins). Browsers send `Origin` with every
//! `POST`, so a request without `Origin` does not come from a page. The check also protects against DNS rebinding.

use std::convert::Infallible;

use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_HEADERS,
    ACCESS_CONTROL_REQUEST_METHOD, ALLOW, CONNECTION, CONTENT_TYPE, HeaderMap, HeaderValue, ORIGIN, VARY,
};
use http::{Method, Request, Response, StatusCode, Version};
use http_body::Body as _;
use http_body_util::Full;
use tonic::Status;
use tonic::body::Body;
use tonic_web::GrpcWebLayer;
use tower::{Layer, ServiceExt};

use super::drain_on_drop::{DRAINED_BYTES_MAX, DrainOnDrop};
use super::network_call::{self, IncomingBody};
use super::route::Router;

/// Content types of gRPC-Web: binary, or base64 for clients that can only receive text.
const CONTENT_TYPES: [&[u8]; 4] = [
    b"application/grpc-web",
    b"application/grpc-web+proto",
    b"application/grpc-web-text",
    b"application/grpc-web-text+proto",
];

/// Headers that a page may read: the gRPC status of a response without a body.
const RESPONSE_HEADERS: HeaderValue = HeaderValue::from_static("grpc-message, grpc-status, grpc-status-details-bin");
/// Time for which a browser may cache a preflight response, in seconds.
const MAX_AGE: HeaderValue = HeaderValue::from_static("600");

const ORIGIN_REFUSED: &str = "pages of this origin may not call the gRPC API; --cors-origins can allow them\n";
const NO_GRPC: &str = "this is the port of the gRPC API; the HTTP API has another port, by default 7180\n";

/// Handles a request that is not plain gRPC.
pub(super) async fn serve(router: &Router, request: Request<DrainOnDrop>) -> Response<Body> {
    let is_too_long_to_drain = request.body().size_hint().lower() > DRAINED_BYTES_MAX as u64;
    let is_http1 = request.version() < Version::HTTP_2;
    let mut response = respond(router, request).await;
    let is_refused = !response.status().is_success() || response.headers().contains_key(Status::GRPC_STATUS);
    if is_http1 && is_refused && is_too_long_to_drain {
        // The body may stay unread, which ends the connection. The client must not send another request on it.
        response.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
    }
    response
}

async fn respond(router: &Router, request: Request<DrainOnDrop>) -> Response<Body> {
    let origin = match request.headers().get(ORIGIN) {
        None => None,
        Some(origin) if is_allowed(&router.config.web_origins, origin) => Some(origin.clone()),
        Some(_) => return refuse(StatusCode::FORBIDDEN, ORIGIN_REFUSED),
    };
    let mut response = if is_preflight(&request) {
        let mut response = empty_response(StatusCode::NO_CONTENT);
        let headers = response.headers_mut();
        headers.insert(ACCESS_CONTROL_ALLOW_METHODS, HeaderValue::from_static("POST"));
        // A page of an allowed origin may send any header, like any other client.
        for names in request.headers().get_all(ACCESS_CONTROL_REQUEST_HEADERS) {
            headers.append(ACCESS_CONTROL_ALLOW_HEADERS, names.clone());
        }
        headers.insert(ACCESS_CONTROL_MAX_AGE, MAX_AGE);
        response
    } else if request.method() != Method::POST {
        let mut response = refuse(StatusCode::METHOD_NOT_ALLOWED, NO_GRPC);
        response.headers_mut().insert(ALLOW, HeaderValue::from_static("POST"));
        response
    } else if !is_grpc_web(request.headers()) {
        refuse(StatusCode::UNSUPPORTED_MEDIA_TYPE, NO_GRPC)
    } else {
        translate(router.clone(), request).await
    };
    let headers = response.headers_mut();
    headers.append(VARY, HeaderValue::from_static("origin"));
    if let Some(origin) = origin {
        headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
        headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, RESPONSE_HEADERS);
    }
    response
}

/// Handles a gRPC-Web call.
async fn translate(router: Router, request: Request<DrainOnDrop>) -> Response<Body> {
    let call = move |request: Request<Body>| {
        let router = router.clone();
        async move { Ok::<_, Infallible>(network_call::call(&router, request.map(IncomingBody::Boxed)).await) }
    };
    match GrpcWebLayer::new().layer(tower::util::service_fn(call)).oneshot(request).await {
        Ok(response) => response,
        Err(never) => match never {},
    }
}

/// Whether a request is a CORS preflight.
fn is_preflight(request: &Request<DrainOnDrop>) -> bool {
    let headers = request.headers();
    request.method() == Method::OPTIONS
        && headers.contains_key(ORIGIN)
        && headers.contains_key(ACCESS_CONTROL_REQUEST_METHOD)
}

fn is_grpc_web(headers: &HeaderMap) -> bool {
    headers.get(CONTENT_TYPE).is_some_and(|sent| CONTENT_TYPES.contains(&sent.as_bytes()))
}

fn is_allowed(origins: &[String], origin: &HeaderValue) -> bool {
    origins.iter().any(|allowed| allowed.as_bytes().eq_ignore_ascii_case(origin.as_bytes()))
}

/// Returns an error with a message for people.
fn refuse(status: StatusCode, message: &'static str) -> Response<Body> {
    let mut response = empty_response(status);
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    *response.body_mut() = Body::new(Full::from(message));
    response
}

fn empty_response(status: StatusCode) -> Response<Body> {
    let mut response = Response::new(Body::empty());
    *response.status_mut() = status;
    response
}
