//! `Streamed`: what a server streams for one request: the znodes of a tree or a search, or pages of the history.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::stream;
use quorate_proto::rpc::{RequestMessage, ResponseMessage};
use quorate_proto::v1;
use quorate_sync::Mutex;
use tokio::time::timeout_at;

use crate::connection::authorized_transport::AuthorizedTransport;
use crate::connection::responses::Responses;
use crate::connection::{Connection, Unrepeatable};
use crate::{CallOptions, Client, Error, Reason};

/// A message of the stream.
pub(super) trait Batch: ResponseMessage {
    type Item: std::fmt::Debug;

    fn header(&self) -> Option<&v1::ReplyHeader>;

    fn take_items(&mut self) -> Vec<Self::Item>;

    /// `Some` for a message that only says how far the server has read its log.
    fn progress(&self) -> Option<v1::LogProgress> {
        None
    }
}

/// How far a server has read its log for a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum LogProgress {
    /// The server reads its log for one request at a time, and others come first.
    Queued,
    /// From 0 to 100. It begins at 0 again if the server has to read the log once more.
    Percent(u32),
}

/// Gets the reports of a server that reads its log.
#[derive(Clone)]
pub(super) struct OnProgress(pub(super) Arc<dyn Fn(LogProgress) + Send + Sync>);

impl std::fmt::Debug for OnProgress {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("OnProgress")
    }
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
        let wire_options = client.wire_options(options);
        Streamed::start(client, wire_options, options.timeout, request).await
    }

    /// As [`Streamed::open`], with converted options.
    pub(super) async fn start<Q: RequestMessage<Response = B>>(
        client: Client,
        mut wire_options: Option<v1::RequestOptions>,
        timeout: Option<Duration>,
        request: impl Fn(Option<v1::RequestOptions>) -> Q,
    ) -> Result<Streamed<B>, Error> {
        let core = &client.core;
        let deadline = core.deadline(timeout);
        core.observed.require(&mut wire_options);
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

    /// Waits until the server has read its log, and passes its reports on. Each has to come within `timeout`.
    pub(super) async fn wait_for_log(
        &mut self,
        on_progress: &OnProgress,
        timeout: Option<Duration>,
    ) -> Result<(), Error> {
        while let Some(v1::LogProgress { queued, percent }) = self.last.progress()
            && !self.has_ended
        {
            (on_progress.0)(if queued { LogProgress::Queued } else { LogProgress::Percent(percent) });
            self.receive(timeout).await?;
        }
        Ok(())
    }

    /// Receives the next message, unless the stream ends.
    pub(super) async fn receive(&mut self, timeout: Option<Duration>) -> Result<(), Error> {
        let deadline = self.client.core.deadline(timeout);
        let silent = |_| Error::new(Reason::Timeout, "the server has stopped reading its log: ask another server");
        timeout_at(deadline, poll_fn(|context| self.poll_message(context))).await.map_err(silent)?
    }

    pub(super) fn has_ended(&self) -> bool {
        self.has_ended
    }

    pub(super) fn take_item(&mut self) -> Option<B::Item> {
        self.items.pop_front()
    }

    /// Whether an item has arrived that was not returned yet.
    pub(super) fn has_items(&self) -> bool {
        !self.items.is_empty()
    }

    pub(super) fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<B::Item, Error>>> {
        while self.items.is_empty() && !self.has_ended {
            ready!(self.poll_message(context))?;
        }
        Poll::Ready(self.items.pop_front().map(Ok))
    }

    fn poll_message(&mut self, context: &mut Context<'_>) -> Poll<Result<(), Error>> {
        let received = ready!(self.stream.get_mut().poll_message(context));
        self.has_ended = !matches!(received, Ok(Some(_)));
        let failed = |status| self.client.root.remove_from_error(Error::from(status).of_download());
        if let Some(mut message) = received.map_err(failed)? {
            self.client.core.call_connections().record_header(&self.connection, message.header());
            self.items = message.take_items().into();
            self.last = message;
        }
        Poll::Ready(Ok(()))
    }
}
