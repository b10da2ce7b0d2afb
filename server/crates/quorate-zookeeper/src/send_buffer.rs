//! `SendBuffer`: the rest of an [`Output`] that the socket has not taken at once. It is the backlog of the client.
//!
//! Without TLS, a value goes from the tree's memory to the socket, so it needs no reservation and never waits. TLS and
//! lists of names make a chunk at a time, and reserve memory for it.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes};
use quorate_net::flow::{Account, Backlog, Direction, Reservation, TRANSFER_BYTES, UNMETERED_BYTES};
use tokio::io::AsyncWrite;

use crate::output::{Output, Part};
use crate::reservation_wait::ReservationWait;

/// Bytes of a large response that are written before other tasks get the thread.
pub(super) const SLICE_BYTES: usize = 256 * 1024;

/// Maximum parts of one write: enough for a batch of the smallest shared values, with their heads.
const WRITE_PARTS_MAX: usize = 40;

pub(super) struct SendBuffer {
    account: Account,
    is_encrypted: bool,
    unsent: Option<Box<Unsent>>,
    has_progress: bool,
}

struct Unsent {
    parts: VecDeque<Part>,
    bytes: usize,
    backlog: Backlog,
    _encoded: Reservation,
    /// `None` if the memory for a chunk is reserved, or is not needed.
    wait: Option<ReservationWait>,
    chunk: Option<Reservation>,
    /// The last write has had to wait for the socket.
    is_socket_full: bool,
}

impl SendBuffer {
    pub(super) fn new(account: Account, is_encrypted: bool) -> SendBuffer {
        SendBuffer { account, is_encrypted, unsent: None, has_progress: false }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.unsent.is_none()
    }

    /// The bytes that only wait for the client.
    pub(super) fn backlog_bytes(&self) -> usize {
        // TLS can still have bytes when there are none here.
        self.unsent.as_ref().filter(|unsent| unsent.wait.is_none()).map_or(0, |unsent| unsent.bytes.max(1))
    }

    /// Returns whether the socket has taken bytes after it was full, since the last call. Only that shows that the
    /// client reads: the buffers on the way take bytes even for a client that is frozen.
    pub(super) fn take_progress(&mut self) -> bool {
        std::mem::take(&mut self.has_progress)
    }

    /// Takes `output`, and writes and flushes it. Until this is ready, there must be no further output.
    pub(super) fn poll_write(
        &mut self,
        io: &mut (impl AsyncWrite + Unpin),
        output: &mut Output,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        if !output.is_empty() {
            let mut written = 0;
            if output.gaps.is_empty()
                && let Poll::Ready(bytes) = Pin::new(&mut *io).poll_write(cx, &output.encoded)?
            {
                written = bytes;
                self.account.record_progress(Direction::Outbound, written);
            }
            if written < output.encoded.len() || Pin::new(&mut *io).poll_flush(cx)?.is_pending() {
                self.keep(&output.encoded[written..], output.gaps.drain(..));
            }
            output.clear();
        }
        if let Some(unsent) = &mut self.unsent {
            let bytes_before = unsent.bytes;
            let was_socket_full = unsent.is_socket_full;
            let written = unsent.poll_write(io, &self.account, cx);
            self.has_progress |= was_socket_full && (unsent.bytes < bytes_before || written.is_ready());
            ready!(written)?;
            self.unsent = None;
        }
        Poll::Ready(Ok(()))
    }

    /// Keeps a copy of `encoded`, and what fills its gaps, for the next write.
    pub(super) fn keep(&mut self, encoded: &[u8], gaps: impl IntoIterator<Item = (usize, Part)>) {
        assert!(self.is_empty(), "earlier output is written first");
        let encoded = Bytes::copy_from_slice(encoded);
        let mut parts = VecDeque::new();
        let mut begin = 0;
        let mut copied_bytes = 0;
        for (offset, part) in gaps {
            if self.is_encrypted || matches!(part, Part::Names(_)) {
                copied_bytes = part.len().max(copied_bytes);
            }
            parts.extend([Part::Bytes(encoded.slice(begin..offset)), part]);
            begin = offset;
        }
        parts.extend((begin < encoded.len()).then(|| Part::Bytes(encoded.slice(begin..))));
        self.unsent = Some(Box::new(Unsent {
            bytes: parts.iter().map(Part::len).sum(),
            parts,
            backlog: self.account.backlog(Direction::Outbound),
            _encoded: self.account.charge(Direction::Outbound, encoded.len()),
            wait: (copied_bytes > UNMETERED_BYTES).then(ReservationWait::default),
            chunk: None,
            is_socket_full: false,
        }));
    }
}

impl Unsent {
    fn poll_write(
        &mut self,
        io: &mut (impl AsyncWrite + Unpin),
        account: &Account,
        cx: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        self.backlog.set(self.bytes.max(1));
        if let Some(wait) = &mut self.wait {
            let reservation =
                ready!(wait.poll(cx, || account.reserve_transfer(TRANSFER_BYTES))).map_err(io::Error::other)?;
            self.wait = None;
            self.chunk = Some(reservation);
        }
        let later_bytes = self.bytes.saturating_sub(SLICE_BYTES);
        // From here on, every wait but that at the end of a slice is for the socket.
        self.is_socket_full = true;
        while self.bytes > later_bytes {
            if let Some(Part::Names(names)) = self.parts.front_mut() {
                let chunk = names.next_chunk();
                if self.parts[0].len() == 0 {
                    self.parts.pop_front();
                }
                self.parts.push_front(Part::Bytes(chunk));
            }
            let mut slices = [IoSlice::new(&[]); WRITE_PARTS_MAX];
            let mut count = 0;
            while count < WRITE_PARTS_MAX
                && let Some(Part::Bytes(bytes)) = self.parts.get(count)
            {
                slices[count] = IoSlice::new(&bytes[..]);
                count += 1;
            }
            let written = ready!(Pin::new(&mut *io).poll_write_vectored(cx, &slices[..count]))?;
            if written == 0 {
                return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
            }
            account.record_progress(Direction::Outbound, written);
            self.advance(written);
        }
        if self.bytes > 0 {
            self.is_socket_full = false;
            cx.waker().wake_by_ref();
            return Poll::Pending;
        }
        Pin::new(io).poll_flush(cx)
    }

    fn advance(&mut self, mut written: usize) {
        self.bytes -= written;
        self.backlog.set(self.bytes.max(1));
        while let Some(Part::Bytes(bytes)) = self.parts.front_mut() {
            if written < bytes.len() {
                return bytes.advance(written);
            }
            written -= bytes.len();
            self.parts.pop_front();
        }
    }
}

#[cfg(test)]
mod tests;
