//! `SlicedBody`: a long body that lets other tasks run while it is produced, compressed and sent.
//!
//! With a client that reads fast, hyper polls a body until the task has used up its budget in Tokio. That budget counts
//! operations on sockets, and lasts for megabytes of JSON. Here the bytes of the body count, too.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use axum::body::Body;
use bytes::Bytes;
use http_body::{Body as _, Frame, SizeHint};
use quorate_net::connections::connection::Connection;
use quorate_net::memory::{PROCESS, SMALL_BYTES};
use tokio::task::coop;

/// Maximum size of a frame, which is compressed in one step.
const SLICE_BYTES: usize = 64 * 1024;

/// Bytes that count as one operation. A task has 128 operations, so it yields after about a slice.
const OPERATION_BYTES: usize = 512;

struct SlicedBody {
    body: Body,
    /// Frames count as memory until this connection has sent them.
    connection: Option<Connection>,
    /// The rest of the last frame of `body`.
    rest: Bytes,
    /// Bytes that were returned, but not counted in the budget yet.
    uncounted_bytes: usize,
}

/// Returns a body with the same content. A short body stays as it is.
pub(super) fn slice(body: Body, connection: Option<Connection>) -> Body {
    if body.size_hint().upper().is_some_and(|bytes| bytes <= SMALL_BYTES as u64) {
        return body;
    }
    Body::new(SlicedBody { body, connection, rest: Bytes::new(), uncounted_bytes: 0 })
}

impl http_body::Body for SlicedBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        while self.uncounted_bytes >= OPERATION_BYTES {
            ready!(coop::poll_proceed(context)).made_progress();
            self.uncounted_bytes -= OPERATION_BYTES;
        }
        if self.rest.is_empty() {
            let Some(frame) = ready!(Pin::new(&mut self.body).poll_frame(context)) else { return Poll::Ready(None) };
            match (frame?.into_data(), &self.connection) {
                (Ok(data), Some(connection)) => self.rest = PROCESS.until_sent(data, connection),
                (Ok(data), None) => self.rest = data,
                (Err(trailers), _) => return Poll::Ready(Some(Ok(trailers))),
            }
        }
        let bytes = self.rest.len().min(SLICE_BYTES);
        self.uncounted_bytes += bytes;
        // Without a rest, nothing here keeps the memory of the frame.
        let slice = if bytes == self.rest.len() { std::mem::take(&mut self.rest) } else { self.rest.split_to(bytes) };
        Poll::Ready(Some(Ok(Frame::data(slice))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        let bytes = self.body.size_hint().exact().map(|bytes| bytes + self.rest.len() as u64);
        bytes.map_or_else(SizeHint::default, SizeHint::with_exact)
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use super::*;

    #[tokio::test]
    async fn task_yields_after_two_slices_however_often_it_polls() {
        let content: Bytes = (0..10 * SLICE_BYTES + 1).map(|index| (index % 251) as u8).collect();
        let (mut body, mut received) = (slice(Body::from(content.clone()), None), Vec::new());
        poll_fn(|context| {
            let before = received.len();
            // As hyper does, which polls a pending body again after it has written to the socket.
            for _ in 0..16 {
                assert_eq!(body.size_hint().exact(), Some((content.len() - received.len()) as u64));
                if let Poll::Ready(Some(frame)) = Pin::new(&mut body).poll_frame(context) {
                    received.extend_from_slice(&frame.unwrap().into_data().unwrap());
                }
            }
            assert!(received.len() - before <= 2 * SLICE_BYTES, "{} bytes in one poll", received.len() - before);
            if body.is_end_stream() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
        assert!(received == content);
    }
}
