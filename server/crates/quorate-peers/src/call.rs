//! `Call`: one call to or from another server, on its own HTTP/2 connection.
//!
//! The task that uses a call also polls its connection, so bytes do not pass through another task. The `h2` crate is
//! used directly, because it sends data in several pieces without copying them. On the wire, this is ordinary gRPC.

use std::future::{Future, poll_fn};
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use h2::client::ResponseFuture;
use h2::{PingPong, Reason, RecvStream, SendStream};
use http::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue, TE};
use quorate_proto::rpc::framing::{Deframer, PrefixError};
use thiserror::Error;

use super::codec::{Pieces, PiecesMut, Unsent};
use super::hello::CallKind;
use super::limits;
use super::socket::{Arrived, Io};

const GRPC: HeaderValue = HeaderValue::from_static("application/grpc");
const GRPC_STATUS: HeaderName = HeaderName::from_static("grpc-status");
const OK: HeaderValue = HeaderValue::from_static("0");
const UNIMPLEMENTED: HeaderValue = HeaderValue::from_static("12");

/// Maximum size of a caller's headers.
const HEADER_BYTES_MAX: u32 = 8 * 1024;

#[derive(Debug, Error)]
pub(super) enum CallError {
    #[error("connection failed: {0}")]
    Http(#[from] h2::Error),
    #[error(transparent)]
    Prefix(#[from] PrefixError),
    #[error("the connection was closed within a message")]
    Truncated,
    #[error("the connection was closed")]
    Ended,
    #[error("not a Quorate server (HTTP status {0}): correct the addresses of the members")]
    Foreign(u16),
    /// The caller requested an unknown path.
    #[error("the caller is not a Quorate server")]
    ForeignCaller,
    #[error("no reply to a ping")]
    Silent,
}

/// The HTTP/2 connection, from either end.
enum Http2Connection {
    Dialed(h2::client::Connection<Io, Pieces>),
    Accepted(h2::server::Connection<Io, Pieces>),
}

impl Http2Connection {
    fn poll(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), h2::Error>> {
        match self {
            Http2Connection::Dialed(connection) => Pin::new(connection).poll(cx),
            Http2Connection::Accepted(connection) => loop {
                match ready!(connection.poll_accept(cx)) {
                    // Each connection has one call.
                    Some(Ok((_, mut respond))) => respond.send_reset(Reason::REFUSED_STREAM),
                    Some(Err(error)) => return Poll::Ready(Err(error)),
                    None => return Poll::Ready(Ok(())),
                }
            },
        }
    }
}

/// The receiving side of a call.
enum Receiver {
    /// Before the response headers of an outgoing call.
    Awaiting(ResponseFuture),
    Open(RecvStream),
    Ended,
}

pub(super) struct Call {
    http2: Http2Connection,
    http2_ended: bool,
    /// `None` after [`Call::finish`].
    sender: Option<SendStream<Pieces>>,
    receiver: Receiver,
    deframer: Deframer,
    unsent: Unsent,
    arrived: Arrived,
}

impl Call {
    /// Starts a call on a new connection.
    pub(super) async fn dial(io: Io, kind: CallKind) -> Result<Call, CallError> {
        let window = match kind {
            CallKind::Link | CallKind::Query => limits::LINK_WINDOW_BYTES,
            CallKind::Session => limits::SESSION_WINDOW_BYTES,
            CallKind::Snapshot => limits::SNAPSHOT_WINDOW_BYTES,
        };
        let arrived = Arrived::at(&io);
        let (mut requests, connection) = h2::client::Builder::new()
            .enable_push(false)
            .max_frame_size(limits::DATA_BYTES_MAX)
            .initial_window_size(window)
            .initial_connection_window_size(window)
            .data_frame_budget(window as usize)
            .handshake(io)
            .await?;
        let mut request = http::Request::new(());
        *request.method_mut() = http::Method::POST;
        *request.version_mut() = http::Version::HTTP_2;
        let uri = http::Uri::builder().scheme("http").authority("quorate").path_and_query(kind.path()).build();
        *request.uri_mut() = uri.expect("the URI consists of valid constants");
        request.headers_mut().insert(CONTENT_TYPE, GRPC);
        request.headers_mut().insert(TE, HeaderValue::from_static("trailers"));
        let (response, sender) = requests.send_request(request, false)?;
        Ok(Call::new(Http2Connection::Dialed(connection), sender, Receiver::Awaiting(response), arrived))
    }

    /// Accepts the only call of a connection.
    pub(super) async fn accept(io: Io, close_grace: Duration) -> Result<(Call, CallKind), CallError> {
        let arrived = Arrived::at(&io);
        let mut connection = h2::server::Builder::new()
            .max_concurrent_streams(1)
            .max_header_list_size(HEADER_BYTES_MAX)
            .max_frame_size(limits::DATA_BYTES_MAX)
            .initial_window_size(limits::SESSION_WINDOW_BYTES)
            .initial_connection_window_size(limits::SESSION_WINDOW_BYTES)
            .data_frame_budget(limits::SESSION_WINDOW_BYTES as usize)
            .handshake::<Io, Pieces>(io)
            .await?;
        let (request, mut respond) = connection.accept().await.ok_or(CallError::Ended)??;
        let mut response = http::Response::new(());
        response.headers_mut().insert(CONTENT_TYPE, GRPC);
        let Some(kind) = CallKind::of_path(request.uri().path()) else {
            response.headers_mut().insert(GRPC_STATUS, UNIMPLEMENTED);
            respond.send_response(response, true)?;
            connection.graceful_shutdown();
            let closed = poll_fn(|cx| connection.poll_closed(cx));
            // The result does not matter, since the caller is not a Quorate server.
            let _ = tokio::time::timeout(close_grace, closed).await;
            return Err(CallError::ForeignCaller);
        };
        let sender = respond.send_response(response, false)?;
        let receiver = Receiver::Open(request.into_body());
        Ok((Call::new(Http2Connection::Accepted(connection), sender, receiver, arrived), kind))
    }

    fn new(http2: Http2Connection, sender: SendStream<Pieces>, receiver: Receiver, arrived: Arrived) -> Call {
        Call {
            http2,
            http2_ended: false,
            sender: Some(sender),
            receiver,
            deframer: Deframer::new(limits::HELLO_BYTES_MAX),
            unsent: Unsent::default(),
            arrived,
        }
    }

    /// Sets the maximum size of received messages.
    pub(super) fn set_message_bytes_max(&mut self, bytes_max: usize) {
        self.deframer.set_bytes_max(bytes_max);
    }

    /// Returns the means to ping the other end. Can be called once.
    pub(super) fn pings(&mut self) -> PingPong {
        let pings = match &mut self.http2 {
            Http2Connection::Dialed(connection) => connection.ping_pong(),
            Http2Connection::Accepted(connection) => connection.ping_pong(),
        };
        pings.expect("only one link uses a call")
    }

    /// Returns the number of bytes that were read from the socket.
    pub(super) fn arrived_bytes(&self) -> u64 {
        self.arrived.bytes()
    }

    /// Returns the counter of bytes that are queued, but not written to the socket.
    pub(super) fn unsent(&self) -> &Unsent {
        &self.unsent
    }

    /// Queues messages. They are sent when the call is polled.
    pub(super) fn send(&mut self, messages: &mut PiecesMut) -> Result<(), CallError> {
        let pieces = messages.take(&self.unsent);
        match &mut self.sender {
            Some(sender) => Ok(sender.send_data(pieces, false)?),
            None => Err(CallError::Ended),
        }
    }

    /// Receives the next message, and meanwhile sends queued ones. Returns `None` after the last message.
    pub(super) async fn next(&mut self) -> Result<Option<Bytes>, CallError> {
        poll_fn(|cx| self.poll_next(cx)).await
    }

    pub(super) fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<Bytes>, CallError>> {
        let mut is_driven = false;
        loop {
            if let Some(message) = self.deframer.next_message()? {
                return Poll::Ready(Ok(Some(message)));
            }
            match self.poll_data(cx)? {
                Poll::Ready(Some(data)) => self.deframer.push(data),
                Poll::Ready(None) if self.deframer.begun_bytes() > 0 => return Poll::Ready(Err(CallError::Truncated)),
                Poll::Ready(None) => return Poll::Ready(Ok(None)),
                Poll::Pending if self.http2_ended => return Poll::Ready(Err(CallError::Ended)),
                Poll::Pending if is_driven => return Poll::Pending,
                Poll::Pending => {
                    // This may receive data, which the next iteration finds.
                    is_driven = true;
                    let _ = self.poll_drive(cx)?;
                }
            }
        }
    }

    /// Sends and receives bytes. Ready when the connection has ended.
    pub(super) fn poll_drive(&mut self, cx: &mut Context<'_>) -> Poll<Result<(), CallError>> {
        if self.http2_ended {
            return Poll::Ready(Ok(()));
        }
        if let Poll::Ready(ended) = self.http2.poll(cx) {
            self.http2_ended = true;
            return Poll::Ready(ended.map_err(CallError::from));
        }
        Poll::Pending
    }

    /// Sends the queued messages for at most `close_grace`, and closes the call. Ignores received messages.
    pub(super) async fn finish(mut self, close_grace: Duration) {
        if self.end_sending().is_err() {
            return;
        }
        let closed = poll_fn(|cx| {
            while let Poll::Ready(Ok(Some(_ignored))) = self.poll_data(cx) {}
            self.poll_drive(cx)
        });
        // The result does not matter: the call is over.
        let _ = tokio::time::timeout(close_grace, closed).await;
    }

    fn end_sending(&mut self) -> Result<(), h2::Error> {
        let Some(mut sender) = self.sender.take() else { return Ok(()) };
        match &self.http2 {
            Http2Connection::Dialed(_) => sender.send_data(PiecesMut::default().take(&self.unsent), true),
            Http2Connection::Accepted(_) => sender.send_trailers(HeaderMap::from_iter([(GRPC_STATUS, OK)])),
        }
    }

    /// Receives data. Returns `None` after the end.
    fn poll_data(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<Bytes>, CallError>> {
        loop {
            match &mut self.receiver {
                Receiver::Awaiting(response) => {
                    let response = ready!(Pin::new(response).poll(cx))?;
                    let is_grpc = response.headers().get(CONTENT_TYPE) == Some(&GRPC);
                    if response.status() != http::StatusCode::OK || !is_grpc {
                        return Poll::Ready(Err(CallError::Foreign(response.status().as_u16())));
                    }
                    self.receiver = Receiver::Open(response.into_body());
                }
                Receiver::Open(stream) => match ready!(stream.poll_data(cx)).transpose()? {
                    Some(data) => {
                        stream.flow_control().release_capacity(data.len())?;
                        return Poll::Ready(Ok(Some(data)));
                    }
                    None => self.receiver = Receiver::Ended,
                },
                Receiver::Ended => return Poll::Ready(Ok(None)),
            }
        }
    }
}
