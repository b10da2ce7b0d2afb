//! `Transfer`: sends the messages of one stream a chunk at a time, and records the progress of the client.
//!
//! HTTP libraries do not report when the socket has taken a buffer. But they all drop the buffer at that moment. So
//! each chunk of a large message is wrapped in a value whose destructor records the progress.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_util::task::AtomicWaker;
use quorate_flow::Direction::Outbound;

use super::{Account, Backlog, CHUNK_BYTES, Reservation, UNMETERED_BYTES};

#[derive(Debug)]
pub struct Transfer {
    /// The bytes of the current message that were not passed to the connection yet.
    rest: Backlog,
    /// The memory of the current message. `None` between messages, and for a message that is too small to need a
    /// reservation.
    reservation: Option<Arc<Reservation>>,
    /// Allocated for the first large message, so that a stream of small messages costs no allocation.
    in_flight: Option<Arc<InFlight>>,
}

/// The chunks that the connection has received from us, but has not written to its socket yet.
#[derive(Debug, Default)]
struct InFlight {
    bytes: AtomicUsize,
    /// The task that waits to send the next chunk.
    sender: AtomicWaker,
}

struct Chunk {
    bytes: Bytes,
    backlog: Backlog,
    in_flight: Arc<InFlight>,
    _reservation: Arc<Reservation>,
}

impl Transfer {
    pub fn new(account: &Account) -> Transfer {
        Transfer { rest: account.backlog(Outbound), reservation: None, in_flight: None }
    }

    /// Begins a message of `total_bytes`. Its reservation is freed when the connection has written its last chunk.
    pub fn begin(&mut self, reservation: Reservation, total_bytes: usize) {
        let is_large = total_bytes > 0 && total_bytes.max(reservation.bytes()) > UNMETERED_BYTES;
        self.reservation = is_large.then(|| Arc::new(reservation));
        self.rest.set(total_bytes);
    }

    /// Ends the current message early, if it has turned out shorter than the length given to [`Transfer::begin`].
    pub fn finish(&mut self) {
        self.reservation = None;
        self.rest.set(0);
    }

    /// Waits until less than one chunk is in flight, so that the connection of a slow client buffers less than two.
    pub fn poll_ready(&self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(in_flight) = &self.in_flight else { return Poll::Ready(()) };
        in_flight.sender.register(cx.waker());
        if in_flight.bytes.load(Relaxed) < CHUNK_BYTES { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Wraps the next chunk of the message, so that it counts as progress when the connection drops it. The chunk of a
    /// small message is not worth the allocation: it is returned as it is, and counts as progress at once.
    pub fn track(&mut self, chunk: Bytes) -> Bytes {
        let rest_bytes = self.rest.bytes.saturating_sub(chunk.len());
        self.rest.set(rest_bytes);
        let reservation = if rest_bytes == 0 { self.reservation.take() } else { self.reservation.clone() };
        let Some(reservation) = reservation else {
            self.rest.account.record_progress(Outbound, chunk.len());
            return chunk;
        };
        let mut backlog = self.rest.account.backlog(Outbound);
        backlog.set(chunk.len());
        let in_flight = Arc::clone(self.in_flight.get_or_insert_default());
        in_flight.bytes.fetch_add(chunk.len(), Relaxed);
        Bytes::from_owner(Chunk { bytes: chunk, backlog, in_flight, _reservation: reservation })
    }
}

impl AsRef<[u8]> for Chunk {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Chunk {
    fn drop(&mut self) {
        self.backlog.account.record_progress(Outbound, self.bytes.len());
        self.in_flight.bytes.fetch_sub(self.bytes.len(), Relaxed);
        self.in_flight.sender.wake();
    }
}
