//! `Streamed`: the znodes that a server streams from the state at one zxid, for a tree or a search.

use std::collections::VecDeque;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

use futures_util::stream;
use quorate_proto::rpc::{RequestMessage, ResponseMessage};
use quorate_proto::v1;
use quorate_sync::Mutex;

use crate::connection::authorized_transport::AuthorizedTransport;
use crate::connection::responses::Responses;
use crate::connection::{Connection, Unrepeatable};
use crate::dispatch::operation::raise_min_zxid;
use crate::{CallOptions, Client, Error, Reason};

/// A message of the stream.
pub(super) trait Batch: ResponseMessage {
    type Item: std::fmt::Debug;

    fn header(&self) -> Option<&v1::ReplyHeader>;

    fn take_items(&mut self) -> Vec<Self::Item>;
}

#[derive(Debug)]
pub(super) struct Streamed<B: Batch> {
    pub(super) client: Client,
    connection: Arc<Connection>,
    _unrepeatable: Unrepeatable,
    /// Never locked: it makes the public streams `Sync`.
    stream: Mutex<Responses<B>>,
    /// The last message, without its items.
    pub(super) last: B,
    /// Received items that were not returned yet.
    items: VecDeque<B::Item>,
    has_ended: bool,
}

impl<B: Batch> Streamed<B> {
    /// Starts the call, and returns when its first message has arrived.
    pub(super) async fn open<Q: RequestMessage<Response = B>>(
        client: Client,
        options: &CallOptions,
        request: impl Fn(Option<v1::RequestOptions>) -> Q,
    ) -> Result<Streamed<B>, Error> {
        let core = &client.core;
        let deadline = core.deadline(options.timeout);
        let mut wire_options = client.wire_options(options);
        raise_min_zxid(&mut wire_options, core.observed.min_zxid());
        let start = |transport: AuthorizedTransport| {
            let call = transport.open(None, stream::iter([request(wire_options.clone())]));
            async move {
                let mut stream = call.await?;
                Ok((stream.message().await?, Mutex::new(stream)))
            }
        };
        let started = core.start_download(deadline, start).await;
        let (connection, (first, stream)) = started.map_err(|error| client.root.remove_from_error(error))?;
        let mut last = first.ok_or_else(|| Error::new(Reason::Protocol, "the server ended the stream at once"))?;
        core.call_connections().record_header(&connection, last.header());
        let _unrepeatable = connection.begin_unrepeatable();
        Ok(Streamed {
            items: last.take_items().into(),
            client,
            connection,
            _unrepeatable,
            stream,
            last,
            has_ended: false,
        })
    }

    /// Whether an item has arrived that was not returned yet.
    pub(super) fn has_items(&self) -> bool {
        !self.items.is_empty()
    }

    pub(super) fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<B::Item, Error>>> {
        while self.items.is_empty() && !self.has_ended {
            match ready!(self.stream.get_mut().poll_message(context)).transpose() {
                Some(Ok(mut message)) => {
                    self.client.core.call_connections().record_header(&self.connection, message.header());
                    (self.items, self.last) = (message.take_items().into(), message);
                }
                Some(Err(status)) => {
                    self.has_ended = true;
                    let error = Error::from(status).of_download();
                    return Poll::Ready(Some(Err(self.client.root.remove_from_error(error))));
                }
                None => self.has_ended = true,
            }
        }
        Poll::Ready(self.items.pop_front().map(Ok))
    }
}
