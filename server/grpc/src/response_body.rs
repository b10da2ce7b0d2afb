//! `ResponseBody`: the messages of a call and its status. The messages count as memory until they are sent.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use http_body::Frame;
use quorate_net::connections::connection::Connection;
use quorate_net::memory::PROCESS;
use tokio_stream::Stream;
use tonic::Status;
use tonic::body::Body;

struct ResponseBody<S> {
    /// `None` after the status.
    messages: Option<S>,
    /// `None` for the gateway of this process, which counts what it sends on.
    connection: Option<Connection>,
}

/// The messages must have their prefixes.
pub(super) fn respond(
    connection: &Connection,
    messages: impl Stream<Item = Result<Bytes, Status>> + Unpin + Send + 'static,
) -> http::Response<Body> {
    let body = ResponseBody { messages: Some(messages), connection: connection.peer().map(|_| connection.clone()) };
    let mut response = http::Response::new(Body::new(body));
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    response
}

impl<S: Stream<Item = Result<Bytes, Status>> + Unpin> http_body::Body for ResponseBody<S> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let Some(messages) = &mut self.messages else { return Poll::Ready(None) };
        let next = ready!(Pin::new(messages).poll_next(cx)).unwrap_or_else(|| Err(Status::ok("")));
        Poll::Ready(Some(match (next, &self.connection) {
            (Ok(message), Some(connection)) => Ok(Frame::data(PROCESS.until_sent(message, connection))),
            (Ok(message), None) => Ok(Frame::data(message)),
            (Err(status), _) => {
                self.messages = None;
                let mut trailers = HeaderMap::new();
                status.add_header(&mut trailers).map(|()| Frame::trailers(trailers))
            }
        }))
    }

    fn is_end_stream(&self) -> bool {
        self.messages.is_none()
    }
}
