//! `Responses`: the responses of a call, with the type that they have in its method.

use std::fmt;
use std::future::poll_fn;
use std::marker::PhantomData;
use std::task::{Context, Poll, ready};

use quorate_proto::rpc::{Response, ResponseMessage, transport};
use tonic::Status;

pub(crate) struct Responses<R> {
    responses: Box<dyn transport::Responses>,
    message_type: PhantomData<fn() -> R>,
}

impl<R: ResponseMessage> Responses<R> {
    pub(super) fn new(responses: Box<dyn transport::Responses>) -> Responses<R> {
        Responses { responses, message_type: PhantomData }
    }

    /// What has arrived of the next message; `None` while a gateway's `ReceiveLimiter` lets it wait.
    pub(crate) fn progress(&self) -> Option<usize> {
        self.responses.progress()
    }

    /// Whether the server has sent more of the message since this [`Responses::progress`], or had to wait for us.
    pub(crate) fn is_arriving_since(&self, progress: Option<usize>) -> bool {
        progress.is_none() || progress != self.progress()
    }

    /// Receives the only message of a call, and its status.
    pub(crate) async fn single(self) -> Result<R, Status> {
        R::from_variant(single(self.responses).await?)
    }

    /// Returns `None` after the last message.
    pub(crate) async fn message(&mut self) -> Result<Option<R>, Status> {
        poll_fn(|context| self.poll_message(context)).await
    }

    pub(crate) fn poll_message(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<R>, Status>> {
        let response = ready!(self.responses.poll_response(context))?;
        Poll::Ready(response.map(R::from_variant).transpose())
    }
}

/// As [`Responses::single`], for any method.
pub(super) async fn single(mut responses: Box<dyn transport::Responses>) -> Result<Response, Status> {
    let response = poll_fn(|context| responses.poll_response(context)).await?;
    let response = response.ok_or_else(|| Status::internal("the response has no message"))?;
    poll_fn(|context| responses.poll_response(context)).await?;
    Ok(response)
}

impl<R> fmt::Debug for Responses<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Responses").finish_non_exhaustive()
    }
}
