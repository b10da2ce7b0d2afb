//! `RequestBody`: the body of an HTTP request, which ends without an error only if its client has ended it.
//!
//! hyper reports `RST_STREAM(NO_ERROR)` as the normal end of a body, because a server may send that frame after a
//! complete response. From a client it means that the rest of the request will not come. Node.js sends it for
//! `stream.destroy()`, and Envoy when its own client has vanished. hyper checks everything else: the declared length,
//! the last chunk of HTTP/1, other resets, and the end of the connection.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use hyper::body::{Body, Frame, Incoming, SizeHint};
use hyper::{Request, Version};

pub struct RequestBody {
    body: Incoming,
    is_http2: bool,
}

#[derive(Debug, thiserror::Error)]
pub enum BodyError {
    #[error("the client has reset the stream before the end of the request")]
    Reset,
    #[error(transparent)]
    Http(#[from] hyper::Error),
}

impl RequestBody {
    /// Returns the request with a body whose end is checked.
    pub fn wrap(request: Request<Incoming>) -> Request<RequestBody> {
        let is_http2 = request.version() == Version::HTTP_2;
        request.map(|body| RequestBody { body, is_http2 })
    }
}

impl Body for RequestBody {
    type Data = Bytes;
    type Error = BodyError;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BodyError>>> {
        Poll::Ready(match ready!(Pin::new(&mut self.body).poll_frame(cx)) {
            Some(frame) => Some(frame.map_err(BodyError::Http)),
            // With HTTP/2, `is_end_stream` says whether a frame with `END_STREAM` has arrived.
            None if self.is_http2 && !self.body.is_end_stream() => Some(Err(BodyError::Reset)),
            None => None,
        })
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}
