//! `Account`: the part that one connection or stream has in the pool.

use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, OnceLock};

use quorate_flow::{AccountId, Cause, Claim, Direction, Traffic};
use quorate_types::TenantName;

use super::{Client, Flow};

/// Clones are the same account, which ends with the last of them, and of its [`super::Room`]s and [`Owed`]s.
#[derive(Clone, Debug)]
pub struct Account(Arc<Registration>);

#[derive(Debug)]
struct Registration {
    flow: Flow,
    id: AccountId,
    peer: Arc<Peer>,
}

/// What the pool sees of an account.
pub(super) struct Peer {
    pub(super) address: Option<SocketAddr>,
    tenant: OnceLock<TenantName>,
    counters: [Counters; 2],
    pub(super) close: Box<dyn Fn(Cause) + Send + Sync>,
}

/// See [`Traffic`].
#[derive(Default)]
pub(super) struct Counters {
    moved: AtomicU64,
    owed: AtomicUsize,
    pub(super) floor: AtomicUsize,
    reads_ahead: AtomicBool,
}

/// Bytes that only wait for the peer: to be taken, or to be sent. Time counts against a peer only while it owes some.
#[derive(Debug)]
pub struct Owed {
    pub(super) account: Account,
    direction: Direction,
    pub(super) bytes: usize,
}

impl Flow {
    /// Opens an account, which takes the lock of the pool. `close` has to free its memory without help from the peer,
    /// and must not own the account.
    pub fn open(&self, address: Option<SocketAddr>, close: impl Fn(Cause) + Send + Sync + 'static) -> Account {
        let peer =
            Arc::new(Peer { address, tenant: OnceLock::new(), counters: Default::default(), close: Box::new(close) });
        let id = self.change(|state| state.pool.open(Arc::clone(&peer)));
        Account(Arc::new(Registration { flow: self.clone(), id, peer }))
    }
}

impl Account {
    /// Later room counts for this tenant. An account stays in its first tenant.
    pub fn enter_tenant(&self, tenant: &TenantName) {
        self.0.peer.tenant.get_or_init(|| tenant.clone());
    }

    /// See [`Traffic::reads_ahead`].
    pub fn set_reads_ahead(&self, reads_ahead: bool) {
        self.counters(Direction::Leaving).reads_ahead.store(reads_ahead, Relaxed);
    }

    /// Notes bytes that the peer has sent or taken.
    pub fn moved(&self, direction: Direction, bytes: usize) {
        self.counters(direction).moved.fetch_add(bytes as u64, Relaxed);
    }

    /// Begins at 0. The peer owes the sum of all of these.
    pub fn owed(&self, direction: Direction) -> Owed {
        Owed { account: self.clone(), direction, bytes: 0 }
    }

    pub(super) fn flow(&self) -> &Flow {
        &self.0.flow
    }

    pub(super) fn counters(&self, direction: Direction) -> &Counters {
        &self.0.peer.counters[direction as usize]
    }

    pub(super) fn claim_of(&self, direction: Direction, bytes: usize, parked_bytes: usize) -> Claim {
        let tenant = self.0.peer.tenant.get().cloned();
        Claim { account: self.0.id, tenant, direction, bytes, parked_bytes, drains_account: false }
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.flow.change(|state| state.pool.close(self.id));
    }
}

impl Peer {
    pub(super) fn traffic(&self, direction: Direction) -> Traffic {
        let Counters { moved, owed, floor, reads_ahead } = &self.counters[direction as usize];
        Traffic {
            moved_bytes: moved.load(Relaxed),
            owed_bytes: owed.load(Relaxed),
            floor_bytes: floor.load(Relaxed),
            reads_ahead: reads_ahead.load(Relaxed),
        }
    }

    pub(super) fn client(&self) -> Client {
        Client { address: self.address, tenant: self.tenant.get().cloned() }
    }

    pub(super) fn log_closing(&self, cause: Cause) {
        let (peer, tenant) = (self.address.map(tracing::field::display), self.tenant.get().map(TenantName::as_str));
        tracing::info!(peer, tenant, cause = cause.name(), "closed: the client sends or reads too slowly");
    }
}

impl fmt::Debug for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Peer").field("address", &self.address).finish_non_exhaustive()
    }
}

impl Owed {
    pub fn set(&mut self, bytes: usize) {
        if bytes != self.bytes {
            self.account.counters(self.direction).owed.fetch_add(bytes.wrapping_sub(self.bytes), Relaxed);
            self.bytes = bytes;
        }
    }
}

impl Drop for Owed {
    fn drop(&mut self) {
        self.set(0);
    }
}
