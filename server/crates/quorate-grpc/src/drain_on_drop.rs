//! `DrainOnDrop`: the body of a request, which discards what its call has not read.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt;
use http_body::{Body, Frame, SizeHint};
use quorate_net::connections::request_body::{BodyError, RequestBody};
use tokio::runtime::Handle;

/// Maximum time for the arrival of the discarded part. After it, the stream is reset.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum size of the discarded part: about as much as a client can send before it receives the response.
pub(super) const DRAINED_BYTES_MAX: usize = 256 * 1024;

/// The body as it arrives. The server reads and discards the part that the call has not read.
///
/// Some clients, such as tonic and connect-node, send the end of a request in an HTTP/2 frame of its own, which can
/// arrive after the whole response. If the body is dropped before this frame arrives, h2 resets the stream. h2
/// remembers 50 reset streams, for a second, and closes the connection after 1,024 frames for reset streams that it
/// does not remember (`too_many_internal_resets`). So the stream stays open until the client has ended it: a response
/// may be complete before its request (RFC 9113, section 8.1).
///
/// With HTTP/1, the last chunk can be as late. hyper would close the connection, although the response has not said so.
pub(super) struct DrainOnDrop {
    /// `None` only during the drop.
    body: Option<RequestBody>,
    /// Whether the drop reads and discards the rest of the request.
    drains_on_drop: bool,
}

impl DrainOnDrop {
    pub(super) fn new(body: RequestBody) -> DrainOnDrop {
        DrainOnDrop { body: Some(body), drains_on_drop: true }
    }

    /// Lets the drop reset the stream, so that the client sends no more requests on it.
    pub(super) fn reset_on_drop(&mut self) {
        self.drains_on_drop = false;
    }
}

impl Body for DrainOnDrop {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        match &mut self.body {
            Some(body) => Pin::new(body).poll_frame(cx),
            None => Poll::Ready(None),
        }
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(Body::is_end_stream)
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map(Body::size_hint).unwrap_or_default()
    }
}

impl Drop for DrainOnDrop {
    fn drop(&mut self) {
        let Some(mut body) = self.body.take() else { return };
        if !self.drains_on_drop {
            return;
        }
        let mut bytes = 0;
        let mut draining = poll_fn(move |cx| {
            while bytes <= DRAINED_BYTES_MAX && !body.is_end_stream() {
                let Some(Ok(frame)) = ready!(Pin::new(&mut body).poll_frame(cx)) else { break };
                bytes += frame.data_ref().map_or(0, Bytes::len);
            }
            Poll::Ready(())
        });
        // Usually, the end of the request has already arrived, so nothing has to wait for it.
        if (&mut draining).now_or_never().is_none()
            && let Ok(runtime) = Handle::try_current()
        {
            runtime.spawn(async move { tokio::time::timeout(DRAIN_TIMEOUT, draining).await });
        }
    }
}
