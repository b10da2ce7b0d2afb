//! `Streamed`: the znodes that a server streams from the state at one zxid, for a tree or a search.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_util::Stream as _;
use quorate_proto::v1;
use tonic::{Status, Streaming};

use crate::connection::Connection;
use crate::connection::authorized_channel::AuthorizedChannel;
use crate::transport::operation::raise_min_zxid;
use crate::{CallOptions, Client, Error, Reason};

/// A message of the stream.
pub(super) trait Batch {
    type Item: std::fmt::Debug;

    fn header(&self) -> Option<&v1::ReplyHeader>;

    fn take_items(&mut self) -> Vec<Self::Item>;
}

#[derive(Debug)]
pub(super) struct Streamed<B: Batch> {
    pub(super) client: Client,
    connection: Arc<Connection>,
    stream: Streaming<B>,
    /// The last message, without its items.
    pub(super) last: B,
    /// Received items that were not returned yet.
    items: VecDeque<B::Item>,
    has_ended: bool,
}

impl<B: Batch> Streamed<B> {
    /// Starts the stream, and returns when its first message has arrived. `call` gets the options of the request.
    pub(super) async fn open<C: Future<Output = Result<tonic::Response<Streaming<B>>, Status>>>(
        client: Client,
        options: &CallOptions,
        call: impl Fn(AuthorizedChannel, Option<v1::RequestOptions>) -> C,
    ) -> Result<Streamed<B>, Error> {
        let core = &client.core;
        let deadline = core.deadline(options.timeout);
        let connection = core.connection(deadline).await?;
        let mut wire_options = client.wire_options(options);
        raise_min_zxid(&mut wire_options, core.observed.min_zxid());
        let start = |channel| {
            let call = call(channel, wire_options.clone());
            core.await_reply(deadline, &connection, async move {
                let mut stream = call.await?.into_inner();
                Ok((stream.message().await?, stream))
            })
        };
        let started = core.call_with_token(deadline, &connection, start).await;
        let (first, stream) = started.map_err(|error| client.root.remove_from_error(error))?;
        let mut last = first.ok_or_else(|| Error::new(Reason::Protocol, "the server ended the stream at once"))?;
        core.call_connections().record_header(&connection, last.header());
        Ok(Streamed { items: last.take_items().into(), client, connection, stream, last, has_ended: false })
    }

    pub(super) fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<B::Item, Error>>> {
        while self.items.is_empty() && !self.has_ended {
            match ready!(Pin::new(&mut self.stream).poll_next(context)) {
                Some(Ok(mut message)) => {
                    self.client.core.call_connections().record_header(&self.connection, message.header());
                    (self.items, self.last) = (message.take_items().into(), message);
                }
                Some(Err(status)) => {
                    self.has_ended = true;
                    return Poll::Ready(Some(Err(self.client.root.remove_from_error(status.into()))));
                }
                None => self.has_ended = true,
            }
        }
        Poll::Ready(self.items.pop_front().map(Ok))
    }
}
