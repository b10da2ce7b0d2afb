//! `AuthorizedChannel`: adds the caller's token and tenant to each call on a connection, and checks that the response
//! is that of a gRPC server.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_util::future::{BoxFuture, Either};
use tonic::body::Body;
use tonic::codegen::http::header::AUTHORIZATION;
use tonic::codegen::http::{HeaderValue, Request, Response};
use tonic::transport::Channel;
use tower::Service;

use crate::connection::intake::Intake;
use crate::connection::response_check::ResponseCheck;
use crate::credentials::Credentials;
use crate::credentials::token::Token;

/// Header of calls that a gateway makes for its own callers. The servers then ignore the address and the certificate of
/// the connection.
const FORWARDED: &str = "quorate-forwarded";

/// Header with the address of such a caller, for the audit log.
const FORWARDED_FOR: &str = "quorate-forwarded-for";

/// Header with the name of the tenant that the caller has chosen.
const TENANT: &str = "quorate-tenant";

/// Serves the calls to a server in this process: see [`crate::Builder::in_process`].
#[derive(Clone)]
pub(crate) struct InProcess(pub(crate) Arc<dyn Fn(Request<Body>) -> BoxFuture<'static, Response<Body>> + Send + Sync>);

impl std::fmt::Debug for InProcess {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("InProcess")
    }
}

/// A connection to one server, for calls with a token.
#[derive(Clone, Debug)]
pub struct AuthorizedChannel {
    channel: Either<Channel, InProcess>,
    token: Option<Token>,
    tenant: Option<HeaderValue>,
    is_forwarding: bool,
    forwarded_for: Option<HeaderValue>,
    response_check: ResponseCheck,
    pub(super) intake: Option<Arc<dyn Intake>>,
    /// Lets the server answer the writes of a Channel in any order.
    pub(crate) is_unordered: bool,
}

impl AuthorizedChannel {
    pub(crate) fn new(
        channel: Either<Channel, InProcess>,
        token: Option<Token>,
        tenant: Option<HeaderValue>,
        credentials: &Credentials,
        response_check: ResponseCheck,
        intake: Option<Arc<dyn Intake>>,
    ) -> AuthorizedChannel {
        let forwarded_for = credentials.last_sender.lock().and_then(|address| address.to_string().try_into().ok());
        let is_forwarding = credentials.is_forwarding;
        AuthorizedChannel {
            channel,
            token,
            tenant,
            is_forwarding,
            forwarded_for,
            response_check,
            intake,
            is_unordered: false,
        }
    }

    pub(crate) fn is_in_process(&self) -> bool {
        matches!(self.channel, Either::Right(_))
    }

    pub(crate) fn token(&self) -> Option<&Token> {
        self.token.as_ref()
    }
}

impl Service<Request<Body>> for AuthorizedChannel {
    type Response = Response<Body>;
    type Error = tonic::transport::Error;
    type Future = CheckedResponse;

    fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        if let Either::Left(channel) = &mut self.channel { channel.poll_ready(context) } else { Poll::Ready(Ok(())) }
    }

    fn call(&mut self, mut request: Request<Body>) -> CheckedResponse {
        if self.intake.is_some() {
            // So a server that evicts one client of the gateway does not close the connection of all.
            request.headers_mut().insert("quorate-relayed", HeaderValue::from_static("1"));
        }
        if self.is_unordered {
            request.headers_mut().insert("quorate-unordered", HeaderValue::from_static("1"));
        }
        if let Some(token) = &self.token {
            request.headers_mut().insert(AUTHORIZATION, token.authorization());
        }
        if let Some(tenant) = &self.tenant {
            request.headers_mut().insert(TENANT, tenant.clone());
        }
        if self.is_forwarding {
            request.headers_mut().insert(FORWARDED, HeaderValue::from_static("1"));
        }
        if let Some(address) = &self.forwarded_for {
            request.headers_mut().insert(FORWARDED_FOR, address.clone());
        }
        let response = match &mut self.channel {
            Either::Left(channel) => Either::Left(channel.call(request)),
            Either::Right(InProcess(serve)) => Either::Right(serve(request)),
        };
        CheckedResponse { response, check: self.response_check.clone() }
    }
}

/// The checked response to a call.
pub struct CheckedResponse {
    response: Either<<Channel as Service<Request<Body>>>::Future, BoxFuture<'static, Response<Body>>>,
    check: ResponseCheck,
}

impl Future for CheckedResponse {
    type Output = Result<Response<Body>, tonic::transport::Error>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let received = match &mut self.response {
            Either::Left(response) => ready!(Pin::new(response).poll(context)),
            Either::Right(response) => Ok(ready!(response.as_mut().poll(context))),
        };
        Poll::Ready(received.map(|response| self.check.convert(response)))
    }
}
