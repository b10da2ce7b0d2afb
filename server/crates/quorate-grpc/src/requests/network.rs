//! `NetworkRequests`: receives the messages of a call over the network.
//!
//! A large message is read only when its whole length is reserved. Until then the stream's window is withheld, and
//! the other streams of the connection go on. Once a message has begun, its rest is the backlog of the client.

use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use quorate_net::flow::{Backlog, Direction, PendingReservation, Reservation, UNMETERED_BYTES};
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
    pub(crate) reservation: Option<Reservation>,
    /// Otherwise a large message waits, without a wake-up.
    pub(crate) may_reserve: bool,
}

#[derive(Default)]
struct Arrival {
    needs_reservation: bool,
    pending: Option<PendingReservation>,
    reservation: Option<Reservation>,
    late: Option<Pin<Box<Sleep>>>,
    backlog: Option<Backlog>,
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
        NetworkRequests { messages, link, count, arrival: None, reservation: None, may_reserve: true }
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

    pub(crate) fn awaits_reservation(&self) -> bool {
        self.arrival.as_ref().is_some_and(|arrival| arrival.needs_reservation)
    }

    /// The client has no backlog until the next poll, because the server does not read.
    pub(crate) fn pause(&mut self) {
        if let Some(backlog) = self.arrival.as_mut().and_then(|arrival| arrival.backlog.as_mut()) {
            backlog.set(0);
        }
    }

    /// Returns `None` after the last message.
    pub(super) fn poll_encoded(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<Bytes>, Status>> {
        self.reservation = None;
        let length = match self.messages.poll_length(cx).map_err(receive_failure)? {
            Poll::Ready(Some(length)) => length,
            Poll::Ready(None) => return Poll::Ready(Ok(None)),
            Poll::Pending if self.count == RequestCount::Any && self.messages.begun_bytes() == 0 => {
                return Poll::Pending;
            }
            Poll::Pending => return self.poll_closed(0, cx).map(Err),
        };
        if length > UNMETERED_BYTES {
            ready!(self.poll_reservation(length, cx))?;
        }
        let Poll::Ready(message) = self.messages.poll_next(cx).map_err(receive_failure)? else {
            return self.poll_closed(length, cx).map(Err);
        };
        if let Some(arrival) = self.arrival.take() {
            if let Some(account) = &self.link.account {
                account.record_progress(Direction::Inbound, PREFIX_BYTES + length - arrival.moved_bytes);
            }
            self.reservation = arrival.reservation;
        }
        Poll::Ready(Ok(message))
    }

    fn poll_reservation(&mut self, length: usize, cx: &mut Context<'_>) -> Poll<Result<(), Status>> {
        let link = &mut self.link;
        let arrival = self.arrival.get_or_insert_default();
        if arrival.reservation.is_none() {
            arrival.needs_reservation = true;
            arrival.backlog = None;
            if arrival.pending.is_none() && !self.may_reserve {
                return Poll::Pending;
            }
            let buffered_bytes = length.min(link.network.stream_window_bytes);
            let reserve = || link.account().reserve(Direction::Inbound, length, buffered_bytes);
            let reserved = ready!(Pin::new(arrival.pending.get_or_insert_with(reserve)).poll(cx));
            arrival.needs_reservation = false;
            arrival.pending = None;
            arrival.reservation = Some(reserved.map_err(|refused| incomplete_message(&refused.into()))?);
        }
        Poll::Ready(Ok(()))
    }

    /// Counts the rest of a message of `length` bytes as backlog. Ready when the pool has evicted the call.
    fn poll_closed(&mut self, length: usize, cx: &mut Context<'_>) -> Poll<Status> {
        let link = &mut self.link;
        let arrival = self.arrival.get_or_insert_default();
        if link.account.is_none() {
            ready!(arrival.late.get_or_insert_with(|| Box::pin(tokio::time::sleep(LATE))).as_mut().poll(cx));
        }
        let account = link.account();
        let begun_bytes = self.messages.begun_bytes();
        account.record_progress(
            Direction::Inbound,
            begun_bytes - std::mem::replace(&mut arrival.moved_bytes, begun_bytes),
        );
        arrival
            .backlog
            .get_or_insert_with(|| account.backlog(Direction::Inbound))
            .set(PREFIX_BYTES + length - begun_bytes);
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
