//! `UnreadBody`: the part of a request's body that a route has not read. The gateway reads and discards it if the
//! request is rejected.
//!
//! A connection that is closed with unread data is reset, and a client that reads only after sending everything would
//! never receive the response. So the gateway reads the rest of the body before it responds, unless the client waits
//! for `100 Continue` and has not sent the body.
//!
//! If the end of an HTTP/2 request has not arrived when its response is complete, h2 resets the stream. After 1,024
//! late frames for such streams, h2 closes the connection. So the gateway also reads the rest of a body if the request
//! succeeds, but after the response.

use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use futures_util::FutureExt;
use http::header::{EXPECT, HeaderMap};
use http_body::{Body as _, Frame, SizeHint};
use http_body_util::BodyExt;
use tokio::sync::oneshot;
use tokio::time;

/// Maximum number of discarded bytes.
const DISCARDED_BYTES_MAX: usize = 16 * 1024 * 1024;
/// Maximum time for the arrival of the discarded bytes.
const DISCARD_TIMEOUT: Duration = Duration::from_secs(2);

/// `None` if the request has no body.
pub(crate) struct UnreadBody(Option<oneshot::Receiver<Body>>);

/// The body that the route reads. When the route drops it, the rest of the body returns to [`UnreadBody`].
struct LentBody {
    body: Body,
    /// The client has not sent the body: it waits for `100 Continue`, which has not been sent.
    awaits_continue: bool,
    /// Returns the rest of the body to [`UnreadBody`]. `None` after the end of the body.
    owner: Option<oneshot::Sender<Body>>,
}

/// Lends the body of a request to a route.
pub(crate) fn lend(headers: &HeaderMap, body: Body) -> (Body, UnreadBody) {
    if body.is_end_stream() {
        return (body, UnreadBody(None));
    }
    let (owner, unread) = oneshot::channel();
    let lent = LentBody { body, awaits_continue: headers.contains_key(EXPECT), owner: Some(owner) };
    (Body::new(lent), UnreadBody(Some(unread)))
}

impl UnreadBody {
    /// Reads the rest of the body, for at most [`DISCARD_TIMEOUT`]. If the client is slower, its connection is closed.
    pub(crate) async fn discard(self) {
        let Some(unread) = self.0 else { return };
        let reading = async {
            // If a route forwards the body to a server, it drops the body only when the server has closed the stream.
            let Ok(mut body) = unread.await else { return };
            let mut remaining = DISCARDED_BYTES_MAX;
            while let Some(Ok(frame)) = body.frame().await {
                let length = frame.data_ref().map_or(0, Bytes::len);
                if length > remaining {
                    return;
                }
                remaining -= length;
            }
        };
        let _ = time::timeout(DISCARD_TIMEOUT, reading).await;
    }

    /// Like [`UnreadBody::discard`], but returns at once.
    pub(crate) fn discard_in_background(self) {
        if self.0.is_none() {
            return;
        }
        let mut discarding = Box::pin(self.discard());
        // Usually, the route has read everything.
        if discarding.as_mut().now_or_never().is_none() {
            tokio::spawn(discarding);
        }
    }
}

impl http_body::Body for LentBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        // The first poll makes hyper send `100 Continue`.
        self.awaits_continue = false;
        let polled = Pin::new(&mut self.body).poll_frame(context);
        if matches!(polled, Poll::Ready(None | Some(Err(_)))) {
            self.owner = None;
        }
        polled
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for LentBody {
    fn drop(&mut self) {
        if let Some(owner) = self.owner.take().filter(|_| !self.awaits_continue && !self.body.is_end_stream()) {
            // Without a receiver, the gateway does not wait for the rest of the body.
            let _ = owner.send(std::mem::take(&mut self.body));
        }
    }
}
