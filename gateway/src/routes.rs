//! The routes, one file for each resource, and the builder of their responses.

pub(crate) mod access_checks;
pub(crate) mod acls;
pub(crate) mod children;
pub(crate) mod cluster;
pub(crate) mod gateway_info;
pub(crate) mod history;
pub(crate) mod holders;
pub(crate) mod json;
pub(crate) mod locks;
pub(crate) mod members;
pub(crate) mod monitor;
pub(crate) mod multi;
pub(crate) mod operations;
pub(crate) mod revocations;
pub(crate) mod search;
pub(crate) mod sessions;
pub(crate) mod sizes;
pub(crate) mod snapshot;
pub(crate) mod stats;
pub(crate) mod tenants;
pub(crate) mod tree;
pub(crate) mod watch;
pub(crate) mod who_am_i;
mod znode_stream;
pub(crate) mod znodes;

use axum::body::Body;
use axum::response::Response;
use http::StatusCode;
use http::header::{CACHE_CONTROL, CONTENT_TYPE, HeaderName, HeaderValue};
use serde::Serialize;

use crate::condition::etag::Representation;
use crate::gateway::Gateway;
use crate::header::{self, NO_STORE, PREFERENCE_APPLIED};
use crate::representation::{ENVELOPE_TYPE, JSON_TYPE};
use crate::response::{Content, DOCUMENT_BYTES, Message, Values};
use quorate_client::Stat;

/// Builds the response of a route.
pub(crate) struct ResponseBuilder {
    response: Response,
    /// The value of [`header::ZXID`].
    zxid: Option<HeaderValue>,
}

impl ResponseBuilder {
    /// Starts a response without a body. It shows the state at `zxid`.
    pub(crate) fn new(gateway: &Gateway, status: StatusCode, zxid: u64) -> ResponseBuilder {
        let mut response = Response::new(Body::empty());
        *response.status_mut() = status;
        let zxid = gateway.client.last_header().map(|newest| header::zxid(newest.cluster_id, zxid));
        ResponseBuilder { response, zxid }
    }

    /// As [`ResponseBuilder::new`], with a znode's stat and the entity tag of `representation`.
    pub(crate) fn with_stat(
        gateway: &Gateway,
        status: StatusCode,
        zxid: u64,
        stat: &Stat,
        representation: Representation,
    ) -> ResponseBuilder {
        let mut builder = ResponseBuilder::new(gateway, status, zxid);
        *builder.response.headers_mut() = header::of_znode(stat, representation, gateway.client.timeline());
        builder
    }

    /// Starts a response without a body, for a call whose reply has no zxid. It shows the newest known state.
    pub(crate) fn at_newest_zxid(gateway: &Gateway, status: StatusCode) -> ResponseBuilder {
        ResponseBuilder::new(gateway, status, gateway.client.newest_zxid())
    }

    /// Adds a numeric header field.
    pub(crate) fn number(self, name: HeaderName, number: u64) -> ResponseBuilder {
        self.field((name, number.into()))
    }

    /// Adds a header field.
    pub(crate) fn field(mut self, (name, value): (HeaderName, HeaderValue)) -> ResponseBuilder {
        self.response.headers_mut().insert(name, value);
        self
    }

    /// Forbids caches from storing the response.
    pub(crate) fn no_store(self) -> ResponseBuilder {
        self.field((CACHE_CONTROL, NO_STORE))
    }

    /// States which preference of the caller was applied.
    pub(crate) fn applied(self, preference: &'static str) -> ResponseBuilder {
        self.field((PREFERENCE_APPLIED, HeaderValue::from_static(preference)))
    }

    /// Sets the body.
    pub(crate) fn body(mut self, content_type: HeaderValue, body: impl Into<Body>) -> ResponseBuilder {
        *self.response.body_mut() = body.into();
        self.field((CONTENT_TYPE, content_type))
    }

    /// Sets a body that may be large.
    pub(crate) fn content(mut self, content_type: HeaderValue, content: Content) -> ResponseBuilder {
        content.attach_to(&mut self.response);
        self.field((CONTENT_TYPE, content_type))
    }

    /// Sets a document with the data of znodes as the body.
    pub(crate) fn document(
        self,
        content_type: HeaderValue,
        document: &impl Serialize,
        values: &Values,
    ) -> ResponseBuilder {
        let mut message = Message::default();
        message.push_json_with(document, values);
        self.content(content_type, Content::Whole(message))
    }

    /// Sets a JSON document as the body.
    pub(crate) fn json(self, document: &impl Serialize) -> ResponseBuilder {
        self.body(JSON_TYPE, to_json(document))
    }

    /// Sets an envelope as the body.
    pub(crate) fn envelope(self, document: &impl Serialize) -> ResponseBuilder {
        self.body(ENVELOPE_TYPE, to_json(document))
    }

    pub(crate) fn finish(self) -> Response {
        let ResponseBuilder { mut response, zxid } = self;
        if let Some(zxid) = zxid {
            response.headers_mut().insert(header::ZXID, zxid);
        }
        response
    }
}

fn to_json(document: &impl Serialize) -> Vec<u8> {
    let mut text = Vec::with_capacity(DOCUMENT_BYTES);
    serde_json::to_writer(&mut text, document).expect("the document can be serialized");
    text
}
