//! `RequestBody`: the body of an HTTP request, which ends without an error only if its client has ended it.
//!
//! hyper reports `RST_STREAM(NO_ERROR)` as the normal end of a body, because a server may send that frame after a
//! complete response. From a client it means that the rest of the request will not come. Node.js sends it for
//! `stream.destroy()`, and Envoy when its own client has vanished. hyper checks everything else: the declared length,
//! the last chunk of HTTP/1, other resets, and the end of the connection.
//!
//! The trailers of a request only end its body. No API gives them a meaning, so no parser gets to see them.
//!
//! Each use of the body is [contained](crate::panics) by itself. A panic in h2 poisons the lock of its connection, and
//! from then on each use of a body panics, even its drop. During an unwinding, that would abort the process.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::{Request, Version};

use crate::panics::{Panicked, contain};

pub struct RequestBody {
    /// `None` after a panic.
    body: Option<Incoming>,
    is_http2: bool,
}

#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    #[error("the client has reset the stream before the end of the request")]
    Reset,
    #[error(transparent)]
    Http(#[from] hyper::Error),
    #[error(transparent)]
    Panicked(#[from] Panicked),
}

impl RequestBody {
    /// Returns the request with a body whose end is checked.
    pub fn wrap(request: Request<Incoming>) -> Request<RequestBody> {
        let is_http2 = request.version() == Version::HTTP_2;
        request.map(|body| RequestBody { body: Some(body), is_http2 })
    }

    fn discard(&mut self) {
        let _ = contain(|| self.body = None);
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        let body = self.body.as_mut().ok_or(Panicked)?;
        let polled = contain(|| Pin::new(body).poll_frame(cx)).inspect_err(|_| self.discard())?;
        Poll::Ready(match ready!(polled) {
            Some(Ok(frame)) if frame.is_trailers() => None,
            Some(frame) => Some(frame.map_err(BodyError::Http)),
            // With HTTP/2, `is_end_stream` says whether a frame with `END_STREAM` has arrived.
            None if self.is_http2 && !self.is_end_stream() => Some(Err(BodyError::Reset)),
            None => None,
        })
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_some_and(|body| contain(|| body.is_end_stream()) == Ok(true))
    }

    fn size_hint(&self) -> SizeHint {
        self.body.as_ref().map(Body::size_hint).unwrap_or_default()
    }
}

impl Drop for RequestBody {
    fn drop(&mut self) {
        self.discard();
    }
}
