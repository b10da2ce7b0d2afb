//! `Flow`: the [`Pool`] of a server or a gateway, with a clock and the tasks that wait for it.
//!
//! A connection or stream has an [`Account`]. It says what its peer [owes](Owed) and has moved, and takes [`Room`] for
//! the memory that is its own. All of that takes no lock up to [`FLOOR_BYTES`].

mod account;
mod report;
mod room;
mod transfer;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Waker;
use std::time::Duration;

use parking_lot::Mutex;
pub use quorate_flow::{Cause, Direction, FLOOR_BYTES, STALL_MS, WAIT_MS_MAX};
use quorate_flow::{Pool, RoomId};
pub use quorate_types::{SHARED_VALUE_BYTES, TenantName};

use self::account::Peer;
pub use self::account::{Account, Owed};
pub use self::report::{Client, Closings, Report};
pub use self::room::{Claiming, Room};
pub use self::transfer::Transfer;
use crate::memory::{Charge, PROCESS, Use};
use crate::threads::ApiThreads;

/// A large message goes to its connection in pieces of at most this size: a record of TLS, or a frame of HTTP/2.
pub const PIECE_BYTES: usize = 16 * 1024;

/// What a connection copies of a large message at a time, even if the message is shared: a piece and its framing.
pub const TRANSFER_BYTES: usize = PIECE_BYTES + 4 * 1024;

/// The default of `read_timeout_ms`.
pub const DEAD_AFTER: Duration = Duration::from_secs(30);

/// More room in one direction would only make queues longer.
const SIZE_BYTES_MAX: usize = 256 * 1024 * 1024;

/// A late sweep counts no more time than this, so a pause of this process is not held against its clients.
const SWEEP_MS: u64 = 250;

/// A peer cannot move bytes while its task waits for a busy thread. So no more time than this counts against peers until
/// all threads have run the tasks that were ready, and a peer gets several chances before it is stalled.
const LATE_MS_MAX: u64 = STALL_MS / 4;

/// Clones share their pool. As a collector, it has the metrics of the pool and of the memory of the process.
#[derive(Clone)]
pub struct Flow(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    spare_bytes: AtomicUsize,
    read_timeout: Duration,
}

struct State {
    pool: Pool<Arc<Peer>>,
    wakers: BTreeMap<RoomId, Waker>,
    size_bytes_max: usize,
    /// By [`Direction`].
    held: [Charge; 2],
    closings: Closings,
}

impl Flow {
    /// A peer that sends nothing of a begun request for `read_timeout` is closed, even if there is room.
    pub fn new(read_timeout: Duration) -> Flow {
        Flow::with_size(SIZE_BYTES_MAX, read_timeout)
    }

    /// Each direction has `size_bytes_max`, or a share of the memory of the process if that is less.
    pub fn with_size(size_bytes_max: usize, read_timeout: Duration) -> Flow {
        let read_timeout_ms = read_timeout.as_millis().try_into().unwrap_or(u64::MAX);
        let state = State {
            pool: Pool::new(PROCESS.share().min(size_bytes_max), read_timeout_ms),
            size_bytes_max,
            wakers: BTreeMap::new(),
            held: [Use::Requests, Use::Queued].map(|kind| PROCESS.charge(kind, 0)),
            closings: Closings::default(),
        };
        Flow(Arc::new(Shared { spare_bytes: spare_bytes(&state.pool).into(), state: Mutex::new(state), read_timeout }))
    }

    pub fn read_timeout(&self) -> Duration {
        self.0.read_timeout
    }

    /// How much may be charged for replies that could also wait. Takes no lock.
    pub fn spare_bytes(&self) -> usize {
        self.0.spare_bytes.load(Ordering::Relaxed)
    }

    /// Of each direction.
    pub fn size_bytes(&self) -> usize {
        self.0.state.lock().pool.size_bytes()
    }

    /// See [`Pool::report_refusal`].
    pub fn report_refusal(&self) {
        self.0.state.lock().pool.report_refusal();
    }

    /// Applies the rule for who has to go. Never returns.
    pub async fn run(self, threads: ApiThreads) {
        let (mut late_threads, mut late_ms) = (threads.catch_up(), 0);
        loop {
            tokio::time::sleep(Duration::from_millis(SWEEP_MS)).await;
            late_ms += SWEEP_MS;
            let counted_ms = if late_ms <= LATE_MS_MAX { SWEEP_MS } else { 0 };
            if late_threads.is_empty() {
                (late_threads, late_ms) = (threads.catch_up(), 0);
            }
            let closed = self.change(|State { pool, .. }| {
                // A backup must not have to be refused once before it gets its memory.
                if !PROCESS.has_room(Use::Downloads) {
                    pool.report_refusal();
                }
                pool.excuse(SWEEP_MS - counted_ms);
                pool.sweep(counted_ms, PROCESS.used(Use::Unsent), |peer, direction| peer.traffic(direction))
            });
            // A connection counts once, although each of its streams can have an account.
            let mut addresses = BTreeSet::new();
            for (peer, cause) in closed {
                if peer.address.is_none_or(|address| addresses.insert(address)) {
                    self.0.state.lock().closings.add(peer.client(), cause);
                    peer.log_closing(cause);
                }
                (peer.close)(cause);
            }
        }
    }

    /// Changes the pool, and wakes the claims that this decides. Wakers and peers can own room, so `change` has to
    /// return those that it removes, to be dropped without the lock.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.0.state.lock();
        let result = change(&mut state);
        let State { pool, wakers, held, size_bytes_max, .. } = &mut *state;
        // Not only in sweeps, because a small server can fill up between two of them.
        pool.set_size(PROCESS.share().min(*size_bytes_max));
        let decided: Vec<Waker> =
            std::iter::from_fn(|| pool.next_decided()).filter_map(|id| wakers.remove(&id)).collect();
        held.iter_mut().zip(Direction::BOTH).for_each(|(held, direction)| held.set(pool.held_bytes(direction)));
        self.0.spare_bytes.store(spare_bytes(pool), Ordering::Relaxed);
        drop(state);
        decided.into_iter().for_each(Waker::wake);
        result
    }
}

/// The other half of the room is granted in turn.
fn spare_bytes(pool: &Pool<Arc<Peer>>) -> usize {
    (pool.size_bytes() / 2).saturating_sub(pool.held_bytes(Direction::Leaving))
}

impl Default for Flow {
    fn default() -> Flow {
        Flow::new(DEAD_AFTER)
    }
}

impl fmt::Debug for Flow {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Flow").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests;
