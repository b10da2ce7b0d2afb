//! `Flow`: the flow control of a server or a gateway. It adds a clock, a lock and waiting tasks to the [`Pool`], whose
//! crate, [`quorate_flow`], explains the mechanism.
//!
//! Each connection or stream opens an [`Account`], and then has three duties:
//!
//! - It holds a [`Reservation`] for the memory of each message that it reads or encodes.
//! - It declares the bytes that its client has yet to read or send as a [`Backlog`].
//! - It records the bytes that its client has transferred, which shows that the client makes progress.
//!
//! For messages of up to [`UNMETERED_BYTES`], all three only update atomic counters, and take no lock.

mod account;
mod report;
mod reservation;
mod transfer;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::Waker;
use std::time::Duration;

pub use quorate_flow::{Direction, EvictionCause, STALL_MS, UNMETERED_BYTES, WAIT_MS_MAX};
use quorate_flow::{Pool, ReservationId};
use quorate_sync::Mutex;
pub use quorate_types::{SHARED_VALUE_BYTES, TenantName};

use self::account::Peer;
pub use self::account::{Account, Backlog, StreamKind};
pub use self::report::{Client, Evictions, Report};
pub use self::reservation::{PendingReservation, Reservation};
pub use self::transfer::Transfer;
use crate::memory::{Category, Charge, PROCESS};
use crate::threads::ApiThreads;

/// A large message goes to its connection in chunks of at most this size, which fill one TLS record or one HTTP/2
/// frame.
pub const CHUNK_BYTES: usize = 16 * 1024;

/// The memory that sending a large message takes for each reader: one chunk and its framing. The connection copies that
/// much at a time, even if all readers share the message itself.
pub const TRANSFER_BYTES: usize = CHUNK_BYTES + 4 * 1024;

/// The default of the setting `read_timeout_ms`, after which a client that has stopped sending its request is evicted.
pub const DEAD_AFTER: Duration = Duration::from_secs(30);

/// The largest budget of one direction. A larger one would not raise the throughput, but only make queues longer.
const SIZE_BYTES_MAX: usize = 256 * 1024 * 1024;

/// The interval between two sweeps of the pool. Each sweep advances the pool's clock by exactly this much, even if it
/// runs late. So a pause of this process does not make its clients look stalled.
const SWEEP_MS: u64 = 250;

/// The most time that counts against clients while an API thread is too busy to run its ready tasks. A client cannot
/// make progress while its task waits for the thread, so the rest of that wait is a grace period. With a quarter of the
/// stall time, a client gets several chances to run before it counts as stalled.
const BUSY_MS_MAX: u64 = STALL_MS / 4;

/// A handle to the pool of a process; clones share that pool. It is also the Prometheus collector for the metrics of
/// the pool and of the process's memory.
#[derive(Clone)]
pub struct Flow(Arc<Shared>);

struct Shared {
    state: Mutex<State>,
    spare_bytes: AtomicUsize,
    read_timeout: Duration,
}

struct State {
    pool: Pool<Arc<Peer>>,
    /// The task that waits for each requested reservation.
    wakers: BTreeMap<ReservationId, Waker>,
    size_bytes_max: usize,
    /// Counts the reserved bytes of each direction in the memory of the process. Indexed by [`Direction`].
    charges: [Charge; 2],
    evictions: Evictions,
}

impl Flow {
    /// A client that sends nothing more of a begun request for `read_timeout` is evicted, even without a shortage.
    pub fn new(read_timeout: Duration) -> Flow {
        Flow::with_size(SIZE_BYTES_MAX, read_timeout)
    }

    /// The budget of each direction is `size_bytes_max`, or one share of the process's free memory if that is less.
    pub fn with_size(size_bytes_max: usize, read_timeout: Duration) -> Flow {
        let read_timeout_ms = read_timeout.as_millis().try_into().unwrap_or(u64::MAX);
        let state = State {
            pool: Pool::new(PROCESS.share().min(size_bytes_max), read_timeout_ms),
            size_bytes_max,
            wakers: BTreeMap::new(),
            charges: [Category::Requests, Category::QueuedReplies].map(|category| PROCESS.charge(category, 0)),
            evictions: Evictions::default(),
        };
        Flow(Arc::new(Shared { spare_bytes: spare_bytes(&state.pool).into(), state: Mutex::new(state), read_timeout }))
    }

    pub fn read_timeout(&self) -> Duration {
        self.0.read_timeout
    }

    /// How many bytes of replies the replica may create at once, without waiting for reservations. This takes no lock,
    /// so the event loop can ask in each iteration.
    pub fn spare_bytes(&self) -> usize {
        self.0.spare_bytes.load(Ordering::Relaxed)
    }

    /// The size of one budget. Both directions have the same.
    pub fn size_bytes(&self) -> usize {
        self.0.state.lock().pool.size_bytes()
    }

    /// Reports that a download or a subscriber was refused, so that the pool soon evicts long-silent readers.
    pub fn report_refusal(&self) {
        self.0.state.lock().pool.report_refusal();
    }

    /// Frees a place of a tenant by ending a stream whose reader has been silent for the read timeout. Returns whether
    /// there was one.
    #[must_use]
    pub fn free_place(&self, tenant: &TenantName, kind: StreamKind) -> bool {
        let holds_place = |peer: &Arc<Peer>| peer.holds_place(tenant, kind);
        let Some(peer) = self.change(|state| state.pool.evict_paused_reader(holds_place)) else { return false };
        peer.spare_other_streams();
        self.disconnect(vec![(peer, EvictionCause::Stalled)]);
        true
    }

    /// Sweeps the pool periodically, and disconnects the clients that it evicts. Never returns.
    pub async fn run(self, threads: ApiThreads) {
        let mut busy_threads = threads.catch_up();
        let mut busy_ms = 0;
        loop {
            tokio::time::sleep(Duration::from_millis(SWEEP_MS)).await;
            busy_ms += SWEEP_MS;
            let counted_ms = if busy_ms <= BUSY_MS_MAX { SWEEP_MS } else { 0 };
            if busy_threads.is_empty() {
                busy_threads = threads.catch_up();
                busy_ms = 0;
            }
            let evicted = self.change(|State { pool, .. }| {
                // If a download would be refused now, evict silent readers in advance. Otherwise a backup would have to
                // fail once before memory is freed for it.
                if !PROCESS.can_admit(Category::Downloads) {
                    pool.report_refusal();
                }
                pool.add_grace(SWEEP_MS - counted_ms);
                pool.sweep(counted_ms, PROCESS.used(Category::UnsentReplies), |peer, direction| peer.traffic(direction))
            });
            self.disconnect(evicted);
        }
    }

    fn disconnect(&self, evicted: Vec<(Arc<Peer>, EvictionCause)>) {
        // Each stream of a connection can have an account, but the log and the metrics count the connection only once.
        let mut addresses = BTreeSet::new();
        for (peer, cause) in evicted {
            if peer.address.is_none_or(|address| addresses.insert(address)) {
                self.0.state.lock().evictions.add(peer.client(), cause);
                peer.log_eviction(cause);
            }
            (peer.close)(cause);
        }
    }

    /// Runs `change` under the lock of the pool, and then wakes the tasks whose reservations are granted or refused.
    ///
    /// A waker or a peer can own a reservation, and dropping that takes the same lock. So `change` must not drop any
    /// that it removes, but return them.
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.0.state.lock();
        let result = change(&mut state);
        let State { pool, wakers, charges, size_bytes_max, .. } = &mut *state;
        // The budgets follow the free memory at each change, because a small server can fill up between two sweeps.
        pool.set_size(PROCESS.share().min(*size_bytes_max));
        let mut decided = Vec::new();
        while let Some(id) = pool.next_decided() {
            decided.extend(wakers.remove(&id));
        }
        for direction in Direction::BOTH {
            charges[direction as usize].set(pool.held_bytes(direction));
        }
        self.0.spare_bytes.store(spare_bytes(pool), Ordering::Relaxed);
        drop(state);
        for waker in decided {
            waker.wake();
        }
        result
    }
}

/// Replies may skip the queue only while the outbound budget is less than half full. The second half is granted through
/// the queue, which is fair among tenants.
fn spare_bytes(pool: &Pool<Arc<Peer>>) -> usize {
    (pool.size_bytes() / 2).saturating_sub(pool.held_bytes(Direction::Outbound))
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
