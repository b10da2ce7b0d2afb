//! `AuthorizedTransport`: makes typed calls to one server, with the caller's token and tenant.

use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt as _, Stream, StreamExt as _, TryFutureExt as _};
use quorate_proto::rpc::transport::{Call, Requests, Transport};
use quorate_proto::rpc::{Method, Request, RequestMessage, Response, ResponseMessage as _, framing};
use tonic::Status;
use tonic::codegen::http::header::AUTHORIZATION;
use tonic::codegen::http::{HeaderMap, HeaderValue};

use super::responses::{self, Responses};
use crate::credentials::Credentials;
use crate::credentials::token::Token;

/// Header of calls that a gateway makes for its own callers. The servers then ignore the address and the certificate of
/// the connection.
const FORWARDED: &str = "quorate-forwarded";

/// The same, but a server without an auth file accepts it, too.
const PROXIED: &str = "quorate-proxied";

/// Header with the address of such a caller, for the audit log.
const FORWARDED_FOR: &str = "quorate-forwarded-for";

/// Header with the name of the tenant that the caller has chosen.
const TENANT: &str = "quorate-tenant";

#[derive(Clone, Debug)]
pub(crate) struct AuthorizedTransport {
    transport: Arc<dyn Transport>,
    token: Option<Token>,
    tenant: Option<HeaderValue>,
    /// The header that marks the calls of a gateway.
    forwarding: Option<&'static str>,
    forwarded_for: Option<HeaderValue>,
    /// Lets the server answer the writes of a Channel in any order.
    pub(crate) is_unordered: bool,
}

impl AuthorizedTransport {
    pub(super) fn new(
        transport: Arc<dyn Transport>,
        token: Option<Token>,
        tenant: Option<HeaderValue>,
        credentials: &Credentials,
    ) -> AuthorizedTransport {
        let forwarded_for = credentials.last_sender.lock().and_then(|address| address.to_string().try_into().ok());
        let forwarding =
            credentials.is_forwarding.then_some(if credentials.accepts_any_server { PROXIED } else { FORWARDED });
        AuthorizedTransport { transport, token, tenant, forwarding, forwarded_for, is_unordered: false }
    }

    pub(crate) fn token(&self) -> Option<&Token> {
        self.token.as_ref()
    }

    /// Makes a call with one request and one response.
    pub(crate) fn unary<Q: RequestMessage>(
        self,
        timeout: Duration,
        request: Q,
    ) -> impl Future<Output = Result<Q::Response, Status>> {
        let response = self.untyped_unary(Q::METHOD, timeout, request.into_variant());
        response.map(|response| Q::Response::from_variant(response?))
    }

    /// As [`AuthorizedTransport::unary`], for code that is compiled once for all methods.
    pub(crate) fn untyped_unary(
        self,
        method: Method,
        timeout: Duration,
        request: Request,
    ) -> impl Future<Output = Result<Response, Status>> {
        let requests = Box::new(SingleRequest(Some(request)));
        let call = Call { method, metadata: self.metadata(), timeout: Some(timeout), requests };
        self.transport.call(call).and_then(responses::single)
    }

    /// Starts a call of the method to which the requests belong.
    pub(crate) fn open<Q: RequestMessage>(
        self,
        timeout: Option<Duration>,
        requests: impl Stream<Item = Q> + Send + Unpin + 'static,
    ) -> impl Future<Output = Result<Responses<Q::Response>, Status>> {
        self.open_with::<Q>(timeout, Box::new(RequestStream(requests)))
    }

    /// As [`AuthorizedTransport::open`], for a source that makes requests of the type `Q` in the form that is needed.
    pub(crate) fn open_with<Q: RequestMessage>(
        self,
        timeout: Option<Duration>,
        requests: Box<dyn Requests>,
    ) -> impl Future<Output = Result<Responses<Q::Response>, Status>> {
        let call = Call { method: Q::METHOD, metadata: self.metadata(), timeout, requests };
        self.transport.call(call).map_ok(Responses::new)
    }

    fn metadata(&self) -> HeaderMap {
        let mut metadata = HeaderMap::new();
        if self.is_unordered {
            metadata.insert("quorate-unordered", HeaderValue::from_static("1"));
        }
        if let Some(token) = &self.token {
            metadata.insert(AUTHORIZATION, token.authorization());
        }
        if let Some(tenant) = &self.tenant {
            metadata.insert(TENANT, tenant.clone());
        }
        if let Some(header) = self.forwarding {
            metadata.insert(header, HeaderValue::from_static("1"));
        }
        if let Some(address) = &self.forwarded_for {
            metadata.insert(FORWARDED_FOR, address.clone());
        }
        metadata
    }
}

struct SingleRequest(Option<Request>);

impl Requests for SingleRequest {
    fn poll_request(&mut self, _: &mut Context<'_>) -> Poll<Option<Request>> {
        Poll::Ready(self.0.take())
    }
}

struct RequestStream<S>(S);

impl<S: Stream<Item: RequestMessage> + Send + Unpin> Requests for RequestStream<S> {
    fn poll_request(&mut self, context: &mut Context<'_>) -> Poll<Option<Request>> {
        self.0.poll_next_unpin(context).map(|request| request.map(RequestMessage::into_variant))
    }

    fn poll_encoded(&mut self, context: &mut Context<'_>) -> Poll<Option<Bytes>> {
        self.0.poll_next_unpin(context).map(|request| request.as_ref().map(framing::encode))
    }
}
