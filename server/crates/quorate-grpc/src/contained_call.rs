//! Ends a call with `INTERNAL` if its handler [panics](quorate_net::panics).
//!
//! The task of a call over the network is contained anyway, but its client would only see a reset. A call of the
//! gateway in this process may run in a task that many requests share, which has to go on.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::{FutureExt as _, Stream, StreamExt as _};
use quorate_net::panics::{Contained, Panicked, contain};
use quorate_proto::rpc::Method;
use tonic::Status;

use super::error;
use super::responses::{Answer, Outbound, ResponseStream, Responses};

/// Contains the handler until its answer, and then the stream of its responses.
pub(super) fn contain_call(
    method: Method,
    answering: impl Future<Output = Answer> + Unpin,
) -> impl Future<Output = Answer> + Unpin {
    Contained::new(answering).map(move |answer| match answer {
        Ok(Ok(Responses::Stream(stream))) => Ok(Responses::stream(ContainedStream { method, stream: Ok(stream) })),
        Ok(answer) => answer,
        Err(panicked) => Err(status(method, panicked)),
    })
}

fn status(method: Method, panicked: Panicked) -> Status {
    error::unanswered(&panicked.into(), error::Idempotency::of_method(method))
}

struct ContainedStream {
    method: Method,
    stream: Result<Box<dyn ResponseStream>, Panicked>,
}

impl ContainedStream {
    fn with_stream<T>(&mut self, poll: impl FnOnce(&mut Box<dyn ResponseStream>) -> T) -> Result<T, Panicked> {
        let stream = self.stream.as_mut().map_err(|panicked| *panicked)?;
        contain(|| poll(stream)).inspect_err(|_| self.drop_stream())
    }

    fn drop_stream(&mut self) {
        let _ = contain(|| self.stream = Err(Panicked));
    }
}

impl Stream for ContainedStream {
    type Item = Result<Outbound, Status>;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        self.with_stream(|stream| stream.poll_next_unpin(cx)).map_err(|panicked| status(self.method, panicked))?
    }
}

impl ResponseStream for ContainedStream {
    /// After a panic, the status follows the message that is going out.
    fn poll_meanwhile(&mut self, cx: &mut Context<'_>) {
        let _ = self.with_stream(|stream| stream.poll_meanwhile(cx));
    }
}

impl Drop for ContainedStream {
    fn drop(&mut self) {
        self.drop_stream();
    }
}
