//! `NetworkRequests`: receives the messages of a call over the network.
//!
//! A large message is read only when it has room for its whole length. Until then the stream's window is withheld, and
//! the other streams of the connection go on. Once a message has begun, the client owes its rest.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use quorate_net::flow::{Claiming, Direction, FLOOR_BYTES, Owed, Room};
use quorate_proto::rpc::framing::{Ending, Messages, PREFIX_BYTES};
use quorate_types::{Code, Error};
use tokio::time::Sleep;
use tonic::Status;

use super::{RequestCount, missing_message, receive_failure};
use crate::convert::Refusal;
use crate::error::{self, Idempotency};
use crate::link::NetworkLink;
use crate::network_call::IncomingBody;

/// A small message often arrives just after its headers, or in two frames. Only one that is this late gets an account.
const LATE: Duration = Duration::from_secs(1);

/// Time for the end of a request after its only message. Until then, a second message or a reset refuses the call.
/// After it, the message counts as the whole request, so that a client that never ends its requests is still served.
const END_WAIT_MAX: Duration = Duration::from_secs(1);

pub(crate) struct NetworkRequests {
    messages: Messages<IncomingBody>,
    pub(crate) link: NetworkLink,
    count: RequestCount,
    /// `None` unless the next message is large or incomplete.
    arrival: Option<Box<Arrival>>,
    /// Of the last message, until the next one is asked for.
    pub(crate) room: Option<Room>,
    /// Otherwise a large message waits, without a wake-up.
    pub(crate) may_claim: bool,
}

#[derive(Default)]
struct Arrival {
    needs_room: bool,
    claiming: Option<Claiming>,
    room: Option<Room>,
    late: Option<Pin<Box<Sleep>>>,
    owed: Option<Owed>,
    moved_bytes: usize,
}

impl NetworkRequests {
    pub(super) fn new(
        mut body: IncomingBody,
        bytes_max: usize,
        link: NetworkLink,
        count: RequestCount,
    ) -> NetworkRequests {
        if let IncomingBody::Plain(body) = &mut body
            && count == RequestCount::Any
        {
            body.reset_on_drop();
        }
        let messages = Messages::new(body, Ending::Body, bytes_max);
        NetworkRequests { messages, link, count, arrival: None, room: None, may_claim: true }
    }

    /// Receives the only message of a call.
    pub(super) async fn single(&mut self) -> Result<Bytes, Status> {
        let message = poll_fn(|cx| self.poll_encoded(cx)).await?;
        let message = message.ok_or_else(missing_message)?;
        let mut overdue = None;
        poll_fn(|cx| self.poll_end(&mut overdue, cx)).await?;
        Ok(message)
    }

    /// Waits for the end of a request after its only message, for at most [`END_WAIT_MAX`].
    fn poll_end(&mut self, overdue: &mut Option<Pin<Box<Sleep>>>, cx: &mut Context<'_>) -> Poll<Result<(), Status>> {
        match self.messages.poll_length(cx).map_err(receive_failure)? {
            Poll::Ready(None) => Poll::Ready(Ok(())),
            Poll::Ready(Some(_)) => {
                let refusal = Refusal::bad("message", "this method takes only one; make a call for each");
                Poll::Ready(Err(error::refused(&refusal)))
            }
            Poll::Pending => {
                let overdue = overdue.get_or_insert_with(|| Box::pin(tokio::time::sleep(END_WAIT_MAX)));
                overdue.as_mut().poll(cx).map(Ok)
            }
        }
    }

    pub(crate) fn waits_for_room(&self) -> bool {
        self.arrival.as_ref().is_some_and(|arrival| arrival.needs_room)
    }

    /// The client owes nothing until the next poll, because the server does not read.
    pub(crate) fn pause(&mut self) {
        self.arrival.iter_mut().flat_map(|arrival| &mut arrival.owed).for_each(|owed| owed.set(0));
    }

    /// Returns `None` after the last message.
    pub(super) fn poll_encoded(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<Bytes>, Status>> {
        self.room = None;
        let length = match self.messages.poll_length(cx).map_err(receive_failure)? {
            Poll::Ready(Some(length)) => length,
            Poll::Ready(None) => return Poll::Ready(Ok(None)),
            Poll::Pending if self.count == RequestCount::Any && self.messages.begun_bytes() == 0 => {
                return Poll::Pending;
            }
            Poll::Pending => return self.poll_closed(0, cx).map(Err),
        };
        if length > FLOOR_BYTES {
            ready!(self.poll_room(length, cx))?;
        }
        let Poll::Ready(message) = self.messages.poll_next(cx).map_err(receive_failure)? else {
            return self.poll_closed(length, cx).map(Err);
        };
        if let Some(arrival) = self.arrival.take() {
            if let Some(account) = &self.link.account {
                account.moved(Direction::Arriving, PREFIX_BYTES + length - arrival.moved_bytes);
            }
            self.room = arrival.room;
        }
        Poll::Ready(Ok(message))
    }

    fn poll_room(&mut self, length: usize, cx: &mut Context<'_>) -> Poll<Result<(), Status>> {
        let link = &mut self.link;
        let arrival = self.arrival.get_or_insert_default();
        if arrival.room.is_none() {
            (arrival.needs_room, arrival.owed) = (true, None);
            if arrival.claiming.is_none() && !self.may_claim {
                return Poll::Pending;
            }
            let parked_bytes = length.min(link.network.stream_window_bytes);
            let claim = || link.account().claim(Direction::Arriving, length, parked_bytes);
            let claimed = ready!(Pin::new(arrival.claiming.get_or_insert_with(claim)).poll(cx));
            (arrival.needs_room, arrival.claiming) = (false, None);
            arrival.room = Some(claimed.map_err(|refused| incomplete_message(&refused.into()))?);
        }
        Poll::Ready(Ok(()))
    }

    /// Lets the client owe the rest of a message of `length` bytes. Ready when the pool has closed the call.
    fn poll_closed(&mut self, length: usize, cx: &mut Context<'_>) -> Poll<Status> {
        let link = &mut self.link;
        let arrival = self.arrival.get_or_insert_default();
        if link.account.is_none() {
            ready!(arrival.late.get_or_insert_with(|| Box::pin(tokio::time::sleep(LATE))).as_mut().poll(cx));
        }
        let (account, begun_bytes) = (link.account(), self.messages.begun_bytes());
        account.moved(Direction::Arriving, begun_bytes - std::mem::replace(&mut arrival.moved_bytes, begun_bytes));
        arrival.owed.get_or_insert_with(|| account.owed(Direction::Arriving)).set(PREFIX_BYTES + length - begun_bytes);
        if !link.is_closed() {
            return Poll::Pending;
        }
        let detail = "the rest of the message did not arrive; it had no effect";
        Poll::Ready(incomplete_message(&Error::new(Code::DeadlineExceeded, detail)))
    }
}

/// Returns the status for an incomplete message, which has no effect. If earlier requests of the stream have no reply,
/// [`error::with_unanswered`] adds that they may have been applied.
fn incomplete_message(error: &Error) -> Status {
    error::unanswered(error, Idempotency::Write)
}
