//! The way of a large or streamed response to its client.
//!
//! A route makes [`Message`]s, which only refer to large values. The middleware puts them in a [`ResponseBody`], which
//! reserves memory in the pool, and encodes and compresses one chunk at a time. So a slow client holds one chunk.

mod gzip;
mod message;
mod read_values;
mod response_body;
mod value;

use std::sync::Arc;
use std::task::{Context, Poll};

use axum::body::Body;
use axum::response::Response;
use futures_util::{Stream, StreamExt as _};
use quorate_client::{Error, Reason};
use quorate_net::flow::UNMETERED_BYTES;
use quorate_sync::Mutex;

pub(crate) use self::message::{DOCUMENT_BYTES, Message, Values};
pub(crate) use self::read_values::{Admission, Admitted, ReadValues};
pub(crate) use self::response_body::ResponseBody;
use crate::middleware::omitted_body::OmittedBody;

pub(crate) enum Content {
    Whole(Message),
    /// Events, whose large values wait for memory.
    Events(Box<dyn Source>),
    /// A tree or a snapshot. It was admitted with the memory of a message, so it does not wait again.
    Download(Box<dyn Source>),
}

/// Makes messages of what a server streams.
pub(crate) trait Source: Send {
    fn poll_message(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Message, Error>>>;
}

impl<S: Stream<Item = Result<Message, Error>> + Send + Unpin> Source for S {
    fn poll_message(&mut self, context: &mut Context<'_>) -> Poll<Option<Result<Message, Error>>> {
        self.poll_next_unpin(context)
    }
}

fn lagged() -> Error {
    Error::new(Reason::Lagged, "the client reads the response too slowly")
}

/// The extension of a response in which its content travels from the route to the middleware.
#[derive(Clone)]
struct Attached(Arc<Mutex<Option<Content>>>);

impl Content {
    /// A message that fits the unmetered allowance becomes a plain body.
    pub(crate) fn attach_to(self, response: &mut Response) {
        *response.body_mut() = match self {
            Content::Whole(message) if message.len() <= UNMETERED_BYTES => message.into_bytes().into(),
            content => {
                response.extensions_mut().insert(Attached(Arc::new(Mutex::new(Some(content)))));
                Body::new(OmittedBody)
            }
        };
    }

    pub(crate) fn detach_from(response: &mut Response) -> Option<Content> {
        response.extensions_mut().remove::<Attached>()?.0.lock().take()
    }
}
