//! `ReceiveBuffer`: the received bytes of a connection that are not processed yet.
//!
//! A message above the unmetered allowance is *large*. No more than the allowance is read of it until its whole length
//! is reserved. It is a batch of its own, and keeps its reservation until it is answered.

use std::collections::VecDeque;
use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Bytes, BytesMut};
use quorate_jute::OpCode;
use quorate_jute::frame::{self, BadLength};
use quorate_jute::request::PING_XID;
use quorate_net::flow::{Account, Backlog, Direction, Reservation, UNMETERED_BYTES};
use quorate_types::Tag;
use tokio::io::{AsyncRead, ReadBuf};

use crate::buffers::READ_BYTES;
use crate::reservation_wait::ReservationWait;

/// Maximum number of messages that are processed at once.
pub(super) const BATCH_MAX: usize = 1_024;

/// The batches of a connection that the replica may not have begun: one in the inbox, and one that waits for the inbox.
const UNBEGUN_BATCHES_MAX: usize = 2;

/// A ping, as all clients send it: its length, its xid and its opcode.
const PING: &[u8] = [8_i32.to_be_bytes(), PING_XID.to_be_bytes(), (OpCode::Ping as i32).to_be_bytes()].as_flattened();

pub(super) struct ReceiveBuffer {
    /// Usually an incomplete message.
    bytes: BytesMut,
    message_bytes_max: usize,
    account: Account,
    backlog: Backlog,
    wait: ReservationWait,
    /// Of the first message, if it is large.
    reservation: Option<Reservation>,
    /// Of the large requests that have no reply yet.
    unanswered: VecDeque<(Tag, Reservation)>,
    has_progress: bool,
    has_pinged: bool,
    /// The last read of small messages has stopped because the socket had no more bytes.
    has_room: bool,
}

impl ReceiveBuffer {
    pub(super) fn new(bytes: BytesMut, message_bytes_max: usize, account: Account) -> ReceiveBuffer {
        let backlog = account.backlog(Direction::Inbound);
        let wait = ReservationWait::default();
        ReceiveBuffer {
            bytes,
            message_bytes_max,
            account,
            backlog,
            wait,
            reservation: None,
            unanswered: VecDeque::new(),
            has_progress: false,
            has_pinged: false,
            has_room: false,
        }
    }

    pub(super) fn awaits_reservation(&self) -> bool {
        self.wait.is_waiting()
    }

    pub(super) fn has_large_requests(&self) -> bool {
        !self.unanswered.is_empty()
    }

    /// Returns whether bytes have arrived since the last call.
    pub(super) fn take_progress(&mut self) -> bool {
        std::mem::take(&mut self.has_progress)
    }

    /// Whether the client has sent a ping before, and the next one could be read without processing any request.
    pub(super) fn expects_pings(&self) -> bool {
        self.has_pinged && self.has_room
    }

    /// Reads more bytes, through `scratch`. Call it only when there is no complete message.
    pub(super) fn poll_read(
        &mut self,
        io: &mut (impl AsyncRead + Unpin),
        scratch: &mut [u8],
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        let Some(bytes) = self.size_at(0).filter(|bytes| *bytes > UNMETERED_BYTES) else {
            return self.poll_read_small(io, scratch, cx);
        };
        if self.reservation.is_none() {
            let reserved = ready!(self.wait.poll(cx, || self.account.reserve(Direction::Inbound, bytes, 0)));
            self.reservation = Some(reserved.map_err(io::Error::other)?);
            let begun = std::mem::replace(&mut self.bytes, BytesMut::with_capacity(bytes));
            self.bytes.extend_from_slice(&begun);
        }
        let wanted = scratch.len().min(bytes - self.bytes.len());
        self.poll_append(io, &mut scratch[..wanted], cx)
            .map_ok(|read| self.account.record_progress(Direction::Inbound, read))
    }

    /// Reads what needs no reservation. It is pending without a waker if the buffer is full, or has begun a large
    /// message.
    pub(super) fn poll_read_small(
        &mut self,
        io: &mut (impl AsyncRead + Unpin),
        scratch: &mut [u8],
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        let before = self.bytes.len();
        let mut next = 0;
        self.has_room = false;
        while self.bytes.len() < READ_BYTES {
            while let Some(bytes @ ..=UNMETERED_BYTES) = self.size_at(next) {
                next += bytes;
            }
            if self.bytes.len() >= next + frame::LENGTH_BYTES {
                break;
            }
            let wanted = next + UNMETERED_BYTES - self.bytes.len();
            match self.poll_append(io, &mut scratch[..wanted], cx) {
                Poll::Ready(Ok(read)) if read == wanted => {}
                // The messages before the end of a connection are processed. The next read finds that end again.
                Poll::Ready(Err(error)) if self.bytes.len() == before => return Poll::Ready(Err(error)),
                Poll::Ready(_) | Poll::Pending => {
                    self.has_room = true;
                    break;
                }
            }
        }
        if self.bytes.len() > before { Poll::Ready(Ok(())) } else { Poll::Pending }
    }

    /// Fails when the client has half-closed the connection, which ends it on ZooKeeper's servers, too.
    fn poll_append(
        &mut self,
        io: &mut (impl AsyncRead + Unpin),
        scratch: &mut [u8],
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<usize>> {
        let mut buffer = ReadBuf::new(scratch);
        ready!(Pin::new(io).poll_read(cx, &mut buffer))?;
        self.bytes.extend_from_slice(buffer.filled());
        self.has_progress = true;
        self.has_pinged |= self.bytes.ends_with(PING);
        Poll::Ready(match buffer.filled().len() {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            read => Ok(read),
        })
    }

    /// The size of the message at `offset` with its length, if that has arrived and is valid.
    fn size_at(&self, offset: usize) -> Option<usize> {
        Some(frame::LENGTH_BYTES + frame::length(self.bytes.get(offset..)?, self.message_bytes_max).ok()??)
    }

    /// Removes the complete messages, at most one batch, of which the first gets `tag`. Returns `None` if there are
    /// none.
    ///
    /// # Errors
    /// [`BadLength`] if the next message is malformed, or too long.
    pub(super) fn take_complete(&mut self, tag: Tag) -> Result<Option<Bytes>, BadLength> {
        let mut end = 0;
        let mut count = 0;
        while count < BATCH_MAX
            && let Some(bytes) = self.size_at(end).filter(|bytes| end + bytes <= self.bytes.len())
        {
            end += bytes;
            count += 1;
        }
        if count == 0 {
            return frame::length(&self.bytes, self.message_bytes_max).map(|_| None);
        }
        if let Some(reservation) = self.reservation.take() {
            self.unanswered.push_back((tag, reservation));
        }
        let rest = BytesMut::from(&self.bytes[end..]);
        self.bytes.truncate(end);
        Ok(Some(std::mem::replace(&mut self.bytes, rest).freeze()))
    }

    /// Puts messages that were taken, but not processed, back in front of the others.
    pub(super) fn put_back(&mut self, messages: &[u8]) {
        if !messages.is_empty() {
            let later = std::mem::replace(&mut self.bytes, BytesMut::from(messages));
            self.bytes.extend_from_slice(&later);
        }
    }

    /// Frees all reservations, because no further request will be processed or answered.
    pub(super) fn clear(&mut self) {
        *self = ReceiveBuffer::new(BytesMut::new(), self.message_bytes_max, self.account.clone());
    }

    /// Frees the reservations of the requests before `first_pending`, and notes what the other ones wait for.
    ///
    /// No reply is seen while the client has `unsent_bytes` to take. So then it keeps only the memory of requests that
    /// the replica may not count yet.
    pub(super) fn settle(&mut self, first_pending: Tag, unsent_bytes: usize) {
        while self.unanswered.front().is_some_and(|(tag, _)| tag.0 < first_pending.0)
            || unsent_bytes > 0 && self.unanswered.len() > UNBEGUN_BATCHES_MAX
        {
            self.unanswered.pop_front();
        }
        self.backlog.set(self.reservation.as_ref().map_or(0, |reservation| reservation.bytes() - self.bytes.len()));
    }
}
