//! `Responses`: what a handler answers, before the messages go to the network or to the gateway of this process.

use std::task::{Context, Poll};

use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt as _};
use quorate_proto::rpc;
use tonic::Status;

use super::response_body::Encoded;

/// The responses of a call, or its status if it has none.
pub(super) type Answer = Result<Responses, Status>;

/// A response in the form that the [`Link`](super::link::Link) of its call carries.
pub(super) enum Outbound {
    Network(Encoded),
    Local(rpc::Response),
}

pub(super) enum Responses {
    /// `None` once the response is taken.
    One(Option<Outbound>),
    Stream(Box<dyn ResponseStream>),
}

pub(super) trait ResponseStream: Stream<Item = Result<Outbound, Status>> + Send + Unpin {
    /// Is called instead of `poll_next` while a large response waits for memory or goes out.
    fn poll_meanwhile(&mut self, _: &mut Context<'_>) {}
}

impl ResponseStream for BoxStream<'static, Result<Outbound, Status>> {}

impl Responses {
    /// A single response does not wait for a reservation, because it would hold its memory uncounted. A read has waited
    /// before.
    pub(super) fn one(mut response: Outbound) -> Responses {
        if let Outbound::Network(Encoded::Large(large)) = &mut response {
            large.charge_unless_reserved();
        }
        Responses::One(Some(response))
    }

    pub(super) fn stream(responses: impl ResponseStream + 'static) -> Responses {
        Responses::Stream(Box::new(responses))
    }

    /// Returns `None` after the last response.
    pub(super) fn poll_next(&mut self, cx: &mut Context<'_>) -> Poll<Option<Result<Outbound, Status>>> {
        match self {
            Responses::One(response) => Poll::Ready(response.take().map(Ok)),
            Responses::Stream(responses) => responses.poll_next_unpin(cx),
        }
    }

    /// See [`ResponseStream::poll_meanwhile`].
    pub(super) fn poll_meanwhile(&mut self, cx: &mut Context<'_>) {
        if let Responses::Stream(responses) = self {
            responses.poll_meanwhile(cx);
        }
    }
}
