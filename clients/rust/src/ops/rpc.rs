//! `Rpc`: a call that no Channel carries, because programs rarely make it.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate_proto::rpc::{Method, Request, RequestMessage, Response, ResponseMessage as _};
use quorate_proto::v1;
use tokio::time::{Instant, sleep};

use crate::connection::Connection;
use crate::connection::authorized_transport::AuthorizedTransport;
use crate::core::Core;
use crate::core::execute::wait_before_retry;
use crate::{Client, Error, Reason};

/// Builder of a call. Awaiting the builder sends the request.
///
/// The client retries reads, and changes that were certainly not made. A change that fails may have taken effect: see
/// [`Error::maybe_applied`].
#[must_use = "the request is sent when this is awaited"]
#[derive(Clone, Debug)]
pub struct Rpc<O> {
    pub(super) client: Client,
    pub(super) operation: O,
    pub(super) timeout: Option<Duration>,
}

impl<O> Rpc<O> {
    pub(super) fn new(client: &Client, operation: O) -> Rpc<O> {
        Rpc { client: client.clone(), operation, timeout: None }
    }

    /// Sets the time limit.
    pub fn timeout(mut self, timeout: Duration) -> Rpc<O> {
        self.timeout = Some(timeout);
        self
    }
}

impl<O: RpcOperation> Rpc<O> {
    /// Sends the request.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn send(self) -> Result<O::Output, Error> {
        let response = send(&self.client, self.operation, self.timeout, Retries::WhileHarmless).await;
        let response = response.map_err(|error| self.client.root.remove_from_error(error))?;
        Ok(O::output(response, &self.client))
    }
}

impl<O: RpcOperation> IntoFuture for Rpc<O> {
    type Output = Result<O::Output, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.send())
    }
}

/// Other crates cannot name this trait: the conversion to the protocol is not part of the API.
pub trait RpcOperation: Clone + Send + Sync + 'static {
    type Request: RequestMessage;
    type Output: Send;

    /// Makes the request for an attempt.
    fn into_request(self, client: &Client) -> Self::Request;

    fn header(response: &ResponseTo<Self>) -> Option<v1::ReplyHeader> {
        response.reply_header()
    }

    fn output(response: ResponseTo<Self>, client: &Client) -> Self::Output;
}

pub(super) type ResponseTo<O> = <<O as RpcOperation>::Request as RequestMessage>::Response;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Retries {
    Never,
    /// Until the call succeeds, fails permanently, may have changed something, or reaches its deadline.
    WhileHarmless,
}

/// Makes a call. This function is compiled for each operation, so it only converts.
pub(super) async fn send<O: RpcOperation>(
    client: &Client,
    operation: O,
    timeout: Option<Duration>,
    retries: Retries,
) -> Result<ResponseTo<O>, Error> {
    let request = || operation.clone().into_request(client).into_variant();
    let deadline = client.core.deadline(timeout);
    let call = UntypedCall { core: &client.core, method: O::Request::METHOD, request: &request, deadline };
    let (connection, response) = call.send(retries).await?;
    let response = ResponseTo::<O>::from_variant(response)?;
    client.core.call_connections().record_header(&connection, O::header(&response).as_ref());
    Ok(response)
}

struct UntypedCall<'a> {
    core: &'a Core,
    method: Method,
    request: &'a (dyn Fn() -> Request + Sync),
    deadline: Instant,
}

/// A response, and the connection on which it has arrived.
type Answer = (Arc<Connection>, Response);

impl<'a> UntypedCall<'a> {
    /// The future is boxed, so that its code is not compiled again with each caller.
    fn send(self, retries: Retries) -> BoxFuture<'a, Result<Answer, Error>> {
        Box::pin(async move {
            let mut failures = 0;
            loop {
                let error = match self.attempt().await {
                    Ok(answer) => return Ok(answer),
                    Err(error) => error,
                };
                failures += 1;
                let is_transient =
                    matches!(error.reason(), Reason::Throttled | Reason::Unavailable | Reason::ConnectionLost);
                let can_retry = retries == Retries::WhileHarmless && is_transient && !error.maybe_applied();
                match wait_before_retry(self.core, &error, failures, self.method.is_write(), self.deadline) {
                    Some(wait) if can_retry => sleep(wait).await,
                    _ => return Err(error.without_unsafe_retry_delay()),
                }
            }
        })
    }

    async fn attempt(&self) -> Result<Answer, Error> {
        let UntypedCall { core, method, request, deadline } = *self;
        let connection = core.connection(deadline).await?;
        let _unrepeatable = method.is_write().then(|| connection.begin_unrepeatable());
        let call = |transport: AuthorizedTransport| {
            let remaining = deadline.saturating_duration_since(Instant::now());
            core.await_reply(deadline, &connection, transport.untyped_unary(method, remaining, request()))
        };
        let response = core.call_with_token(deadline, &connection, call).await;
        let response = response.map_err(|error| if method.is_write() { error.of_sent_write() } else { error })?;
        Ok((connection, response))
    }
}
