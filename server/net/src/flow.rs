//! `Flow`: the [`Pool`] of a server or a gateway, with a clock and the tasks that wait for it.
//!
//! A connection or stream has an [`Account`]. It says what its peer [owes](Owed) and has moved, and takes [`Room`] for
//! the memory that is its own. All of that takes no lock up to [`FLOOR_BYTES`].

mod account;
mod room;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::task::Waker;
use std::time::Duration;

use parking_lot::Mutex;
pub use quorate_flow::{Cause, Direction, FLOOR_BYTES};
use quorate_flow::{Pool, RoomId};

use self::account::Peer;
pub use self::account::{Account, Owed};
pub use self::room::{Claiming, Room};
use crate::memory::{PROCESS, Use};

/// A large message goes to its connection in pieces of at most this size: a record of TLS, or a frame of HTTP/2.
pub const PIECE_BYTES: usize = 16 * 1024;

/// What a connection copies of a large message at a time, even if the message is shared: a piece and its framing.
pub const TRANSFER_BYTES: usize = PIECE_BYTES + 4 * 1024;

/// More room in one direction would only make queues longer.
const SIZE_BYTES_MAX: usize = 256 * 1024 * 1024;

/// A late sweep counts no more time than this, so a pause of this process is not held against its clients.
const SWEEP_MS: u64 = 250;

/// Clones share their pool.
#[derive(Clone, Debug)]
pub struct Flow(Arc<Mutex<State>>);

#[derive(Debug)]
struct State {
    pool: Pool<Arc<Peer>>,
    wakers: BTreeMap<RoomId, Waker>,
}

impl Flow {
    /// A peer that owes bytes, and moves none for `dead_after`, is closed even if there is room.
    pub fn new(dead_after: Duration) -> Flow {
        let pool = Pool::new(size_bytes(), dead_after.as_millis() as u64);
        Flow(Arc::new(Mutex::new(State { pool, wakers: BTreeMap::new() })))
    }

    /// Applies the rule for who has to go. Never returns.
    pub async fn run(self) {
        loop {
            tokio::time::sleep(Duration::from_millis(SWEEP_MS)).await;
            let closed = self.change(|State { pool, .. }| {
                pool.set_size(size_bytes());
                PROCESS.set(Use::Requests, pool.held_bytes(Direction::Arriving));
                PROCESS.set(Use::Queued, pool.held_bytes(Direction::Leaving));
                pool.sweep(SWEEP_MS, PROCESS.used(Use::Unsent), |peer, direction| peer.traffic(direction))
            });
            closed.into_iter().for_each(|(peer, cause)| peer.close(cause));
        }
    }

    /// Changes the pool, and wakes the claims that this decides. Wakers and peers can own room, so `change` has to return
    /// those that it removes, to be dropped without the lock.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.0.lock();
        let result = change(&mut state);
        let State { pool, wakers } = &mut *state;
        let decided: Vec<Waker> =
            std::iter::from_fn(|| pool.next_decided()).filter_map(|id| wakers.remove(&id)).collect();
        drop(state);
        decided.into_iter().for_each(Waker::wake);
        result
    }
}

fn size_bytes() -> usize {
    PROCESS.share().min(SIZE_BYTES_MAX)
}
