//! `Transfer`: the messages of one stream on their way out, a piece at a time.
//!
//! A connection drops a piece when its socket has taken it. That is the only sign of progress that all protocols give.

use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;
use std::task::{Context, Poll};

use bytes::Bytes;
use futures_util::task::AtomicWaker;
use quorate_flow::Direction::Leaving;

use super::{Account, FLOOR_BYTES, Owed, PIECE_BYTES, Room};

#[derive(Debug)]
pub struct Transfer {
    /// The part of the message that is not lent yet.
    rest: Owed,
    /// `None` between messages, and for one within the floor.
    room: Option<Arc<Room>>,
    /// Made for the first large message.
    lent: Option<Arc<Lent>>,
}

#[derive(Debug, Default)]
struct Lent {
    bytes: AtomicUsize,
    lender: AtomicWaker,
}

struct Piece {
    bytes: Bytes,
    owed: Owed,
    lent: Arc<Lent>,
    _room: Arc<Room>,
}

impl Transfer {
    pub fn new(account: &Account) -> Transfer {
        Transfer { rest: account.owed(Leaving), room: None, lent: None }
    }

    /// Begins a message, which ends when `total_bytes` are lent. Its room is freed with the last piece.
    pub fn begin(&mut self, room: Room, total_bytes: usize) {
        self.room = (total_bytes > 0 && total_bytes.max(room.bytes()) > FLOOR_BYTES).then(|| Arc::new(room));
        self.rest.set(total_bytes);
    }

    /// Ends a message that is shorter than [`Transfer::begin`] was told.
    pub fn finish(&mut self) {
        self.room = None;
        self.rest.set(0);
    }

    /// Waits until the connection has less than a piece.
    pub fn poll_ready(&self, cx: &mut Context<'_>) -> Poll<()> {
        let Some(lent) = &self.lent else { return Poll::Ready(()) };
        lent.lender.register(cx.waker());
        if lent.bytes.load(Relaxed) < PIECE_BYTES { Poll::Ready(()) } else { Poll::Pending }
    }

    /// Returns the same bytes, which have moved when they are dropped. Those of a small message have moved at once.
    pub fn lend(&mut self, piece: Bytes) -> Bytes {
        let rest_bytes = self.rest.bytes.saturating_sub(piece.len());
        self.rest.set(rest_bytes);
        let Some(room) = (if rest_bytes == 0 { self.room.take() } else { self.room.clone() }) else {
            self.rest.account.moved(Leaving, piece.len());
            return piece;
        };
        let (mut owed, lent) = (self.rest.account.owed(Leaving), Arc::clone(self.lent.get_or_insert_default()));
        owed.set(piece.len());
        lent.bytes.fetch_add(piece.len(), Relaxed);
        Bytes::from_owner(Piece { bytes: piece, owed, lent, _room: room })
    }
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Drop for Piece {
    fn drop(&mut self) {
        self.owed.account.moved(Leaving, self.bytes.len());
        self.lent.bytes.fetch_sub(self.bytes.len(), Relaxed);
        self.lent.lender.wake();
    }
}
