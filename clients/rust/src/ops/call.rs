//! `Call`: an operation and its options, to be awaited.

use std::time::Duration;

use futures_util::future::BoxFuture;

use super::wire::Wire;
use crate::dispatch::operation;
use crate::{CallOptions, Client, Consistency, Error, RequestId, SessionCredential, ZxidBound};

/// The operations of this module.
pub trait Operation: Wire {}

impl<O: Wire> Operation for O {}

/// Builder of a call. Awaiting the builder sends the call.
///
/// Most operations have further settings: see the methods of `Call<Create>`, `Call<SetData>` and so on.
#[must_use = "a call is made when it is awaited"]
#[derive(Clone, Debug)]
pub struct Call<O> {
    client: Client,
    pub(super) operation: O,
    options: CallOptions,
}

impl<O> Call<O> {
    pub(crate) fn new(client: &Client, operation: O) -> Call<O> {
        Call { client: client.clone(), operation, options: CallOptions::default() }
    }

    pub(super) fn map<P>(self, convert: impl FnOnce(O) -> P) -> Call<P> {
        Call { client: self.client, operation: convert(self.operation), options: self.options }
    }

    /// Sets all options.
    pub fn options(mut self, options: CallOptions) -> Call<O> {
        self.options = options;
        self
    }

    /// Sets the time limit.
    pub fn timeout(mut self, timeout: Duration) -> Call<O> {
        self.options.timeout = Some(timeout);
        self
    }

    /// Sets the consistency of a read.
    pub fn consistency(mut self, consistency: Consistency) -> Call<O> {
        self.options.consistency = Some(consistency);
        self
    }

    /// Requires a server that has applied at least this txn.
    pub fn min_zxid(mut self, bound: ZxidBound) -> Call<O> {
        self.options.min_zxid = Some(bound);
        self
    }

    /// Sets the request id of a write, which makes the write safe to send again.
    pub fn request_id(mut self, id: RequestId) -> Call<O> {
        self.options.request_id = Some(id);
        self
    }

    /// Sets the session that the call belongs to.
    pub fn session(mut self, session: SessionCredential) -> Call<O> {
        self.options.session = Some(session);
        self
    }
}

impl<O: Operation> Call<O> {
    /// Sends the call. Equivalent to awaiting it, but does not allocate the future.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn send(self) -> Result<O::Output, Error> {
        let operation = self.operation.into_wire();
        let is_write = operation::method(&operation).is_write();
        let response = self.client.execute(operation, self.options).await?;
        let output = O::from_wire(response.reply, response.zxid).ok_or_else(|| {
            let error = Error::unexpected_reply();
            if is_write { error.of_sent_write() } else { error }
        })?;
        O::accept(output)
    }
}

impl<O: Operation> IntoFuture for Call<O> {
    type Output = Result<O::Output, Error>;
    type IntoFuture = BoxFuture<'static, Self::Output>;

    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.send())
    }
}
