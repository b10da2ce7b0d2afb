//! `UnreadBody`: the part of a request's body that a route has not read. The gateway reads and discards it.
//!
//! A connection that is closed with unread data is reset, and a client that reads only after sending everything would
//! never receive the response. So the gateway reads the rest of the body before it responds, unless the client waits
//! for `100 Continue` and has not sent the body. With HTTP/1, a body that stays unread ends its connection, which the
//! response has to say: otherwise the client may send its next request on that connection.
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
pub(crate) struct UnreadBody(Option<oneshot::Receiver<Rest>>);

/// What a route leaves of a body. If the body is broken, or the client has not sent it, nothing is passed on.
enum Rest {
    Empty,
    Unread(Body),
}

/// The body that the route reads. When the route drops it, the rest of the body returns to [`UnreadBody`].
struct LentBody {
    body: Body,
    /// The client has not sent the body: it waits for `100 Continue`, which has not been sent.
    awaits_continue: bool,
    /// Returns the rest of the body to [`UnreadBody`]. `None` after the end of the body.
    owner: Option<oneshot::Sender<Rest>>,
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
    /// Reads the rest of the body, for at most [`DISCARD_TIMEOUT`]. Returns whether the body has ended.
    pub(crate) async fn discard(self) -> bool {
        let Some(unread) = self.0 else { return true };
        let reading = async {
            // If a route forwards the body to a server, it drops the body only when the server has closed the stream.
            match unread.await {
                Ok(Rest::Empty) => true,
                // Boxed, so that this rare case does not enlarge the future of every request.
                Ok(Rest::Unread(body)) => Box::pin(read_to_end(body)).await,
                Err(_) => false,
            }
        };
        time::timeout(DISCARD_TIMEOUT, reading).await.unwrap_or(false)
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

/// Returns `false` if the body is broken, or longer than [`DISCARDED_BYTES_MAX`].
async fn read_to_end(mut body: Body) -> bool {
    let mut discarded_bytes = 0;
    while discarded_bytes <= DISCARDED_BYTES_MAX {
        match body.frame().await {
            Some(Ok(frame)) => discarded_bytes += frame.data_ref().map_or(0, Bytes::len),
            Some(Err(_)) => return false,
            None => return true,
        }
    }
    false
}

impl LentBody {
    fn leave(&mut self, rest: Rest) {
        if let Some(owner) = self.owner.take() {
            // Without a receiver, the gateway does not wait for the rest of the body.
            let _ = owner.send(rest);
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
        match polled {
            Poll::Ready(None) => self.leave(Rest::Empty),
            Poll::Ready(Some(Err(_))) => self.owner = None,
            Poll::Ready(Some(Ok(_))) | Poll::Pending => {}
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
        if self.body.is_end_stream() {
            self.leave(Rest::Empty);
        } else if self.owner.is_some() && !self.awaits_continue {
            let body = std::mem::take(&mut self.body);
            self.leave(Rest::Unread(body));
        }
    }
}
