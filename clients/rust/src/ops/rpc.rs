//! `Rpc`: a call that no Channel carries, because programs rarely make it.

use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate_proto::v1;
use tokio::time::{Instant, sleep};
use tonic::Status;

use crate::connection::authorized_transport::AuthorizedTransport;
use crate::core::Core;
use crate::core::execute::wait_before_retry;
use crate::{Client, Error, Reason};

/// The header and the content of a reply.
pub(super) type Reply<T> = Result<(Option<v1::ReplyHeader>, T), Status>;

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
        let call = |transport, remaining| self.operation.clone().call(&self.client, transport, remaining);
        let output = send(&self.client.core, self.timeout, O::WRITES, call).await;
        output.map_err(|error| self.client.root.remove_from_error(error))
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
    type Output: Send;

    const WRITES: bool;

    fn call(
        self,
        client: &Client,
        transport: AuthorizedTransport,
        timeout: Duration,
    ) -> impl Future<Output = Reply<Self::Output>> + Send;
}

/// Makes a call until it succeeds, fails permanently, may have changed something, or reaches its deadline. `call` gets
/// the remaining time.
pub(super) async fn send<T, C: Future<Output = Reply<T>>>(
    core: &Core,
    timeout: Option<Duration>,
    is_write: bool,
    call: impl Fn(AuthorizedTransport, Duration) -> C,
) -> Result<T, Error> {
    let deadline = core.deadline(timeout);
    let mut failures = 0;
    loop {
        let error = match attempt(core, deadline, is_write, &call).await {
            Ok(output) => return Ok(output),
            Err(error) => error,
        };
        failures += 1;
        let is_transient = matches!(error.reason(), Reason::Throttled | Reason::Unavailable | Reason::ConnectionLost);
        let can_retry = is_transient && !error.maybe_applied();
        match wait_before_retry(core, &error, failures, is_write, deadline) {
            Some(wait) if can_retry => sleep(wait).await,
            _ => return Err(error.without_unsafe_retry_delay()),
        }
    }
}

async fn attempt<T, C: Future<Output = Reply<T>>>(
    core: &Core,
    deadline: Instant,
    is_write: bool,
    call: &impl Fn(AuthorizedTransport, Duration) -> C,
) -> Result<T, Error> {
    let connection = core.connection(deadline).await?;
    let _unrepeatable = is_write.then(|| connection.begin_unrepeatable());
    let call = |transport| {
        core.await_reply(deadline, &connection, call(transport, deadline.saturating_duration_since(Instant::now())))
    };
    let reply = core.call_with_token(deadline, &connection, call).await;
    let (header, output) = reply.map_err(|error| if is_write { error.of_sent_write() } else { error })?;
    core.call_connections().record_header(&connection, header.as_ref());
    Ok(output)
}
