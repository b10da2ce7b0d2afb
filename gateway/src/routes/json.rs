//! `/v1/json/..`: the routes whose bodies are JSON only if a header asks for it, for callers that send no such header.
//!
//! Many generated clients are among those, and their requests look like those of curl, which wants raw data.

use std::sync::Arc;

use axum::extract::Request;
use axum::response::Response;
use axum::{Router, middleware, routing};
use http::header::{ACCEPT, CONTENT_TYPE};
use http::uri::PathAndQuery;

use super::{watch, znodes};
use crate::gateway::Gateway;
use crate::representation::{ENVELOPE_TYPE, JSON_TYPE};

/// Takes the place of `/v1/`.
pub(crate) const PREFIX: &str = "/v1/json/";

pub(crate) fn routes() -> Router<Arc<Gateway>> {
    let znodes = znodes::methods().layer(middleware::from_fn(with_envelopes));
    let poll = async |caller, mut request: Request| {
        request.headers_mut().insert(ACCEPT, JSON_TYPE);
        watch::get(caller, request).await
    };
    Router::new()
        .route("/v1/json/znodes/", znodes.clone())
        .route("/v1/json/znodes/{*path}", znodes)
        .route("/v1/json/watch", routing::get(poll))
}

async fn with_envelopes(mut request: Request, handler: middleware::Next) -> Response {
    // Only the path and the query are parsed again. With its authority, a URL can be longer than the parser allows.
    let target = request.uri().path_and_query().map_or("", PathAndQuery::as_str).replacen(PREFIX, "/v1/", 1);
    *request.uri_mut() = target.parse().expect("a path and a query stay valid without one of the segments");
    request.headers_mut().insert(ACCEPT, ENVELOPE_TYPE);
    request.headers_mut().insert(CONTENT_TYPE, ENVELOPE_TYPE);
    let mut response = handler.run(request).await;
    if let Some(media_type) = response.headers_mut().get_mut(CONTENT_TYPE).filter(|it| **it == ENVELOPE_TYPE) {
        *media_type = JSON_TYPE;
    }
    response
}
