//! `Account`: the entry of one connection or stream in the pool, and the counters by which the pool sees its progress.

use std::fmt;
use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};
use std::sync::{Arc, OnceLock};

use quorate_flow::{AccountId, Direction, EvictionCause, ReservationRequest, Traffic};
use quorate_sync::Mutex;
use quorate_types::TenantName;

use super::{Client, Flow};
use crate::connections::connection::Connection;

/// Clones refer to the same account. Each [`super::Reservation`] and each [`Backlog`] holds a clone, and the account is
/// closed when the last clone is dropped.
#[derive(Clone, Debug)]
pub struct Account(Arc<Registration>);

#[derive(Debug)]
struct Registration {
    flow: Flow,
    id: AccountId,
    peer: Arc<Peer>,
}

/// What the pool keeps for an account: who the client is, its counters, and the function that disconnects it.
pub(super) struct Peer {
    pub(super) address: Option<SocketAddr>,
    tenant: OnceLock<TenantName>,
    place: Mutex<Option<Place>>,
    /// Indexed by [`Direction`].
    counters: [Counters; 2],
    pub(super) close: Box<dyn Fn(EvictionCause) + Send + Sync>,
}

/// Each kind has the limit `streams` of a tenant for itself, so that none takes the places of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StreamKind {
    Ordinary,
    /// Its client can do without it.
    Optional,
    Subscriber,
}

/// See [`Account::hold_place`].
struct Place {
    kind: StreamKind,
    stream: Option<Connection>,
}

/// The fields of [`Traffic`] as atomics, so that a connection can update them while another thread sweeps the pool.
#[derive(Default)]
pub(super) struct Counters {
    transferred_bytes: AtomicU64,
    backlog_bytes: AtomicUsize,
    pub(super) unmetered_bytes: AtomicUsize,
    reads_ahead: AtomicBool,
}

/// Bytes for which the server waits until the client reads or sends them. They count in the account until this value is
/// dropped. A client without a backlog is idle, and can never be stalled.
#[derive(Debug)]
pub struct Backlog {
    pub(super) account: Account,
    direction: Direction,
    pub(super) bytes: usize,
}

impl Flow {
    /// Opens an account, which takes the lock of the pool. The pool calls `close` to evict the client. That function
    /// has to free the account's memory without help from the client. It must not own the account, which would never
    /// end.
    pub fn open(&self, address: Option<SocketAddr>, close: impl Fn(EvictionCause) + Send + Sync + 'static) -> Account {
        let peer = Arc::new(Peer {
            address,
            tenant: OnceLock::new(),
            place: Mutex::default(),
            counters: Default::default(),
            close: Box::new(close),
        });
        let id = self.change(|state| state.pool.open(Arc::clone(&peer)));
        Account(Arc::new(Registration { flow: self.clone(), id, peer }))
    }
}

impl Account {
    /// Makes all later reservations of this account count for `tenant`. Only the first call has an effect.
    pub fn enter_tenant(&self, tenant: &TenantName) {
        self.0.peer.tenant.get_or_init(|| tenant.clone());
    }

    /// Says that closing this account frees one of its tenant's places of this kind. `stream` is what the account
    /// aborts then, if that can share its connection.
    pub fn hold_place(&self, kind: StreamKind, stream: Option<Connection>) {
        *self.0.peer.place.lock() = Some(Place { kind, stream });
    }

    /// Says whether the client is a gateway that reads in bursts, and may therefore pause without counting as stalled.
    pub fn set_reads_ahead(&self, reads_ahead: bool) {
        self.counters(Direction::Outbound).reads_ahead.store(reads_ahead, Relaxed);
    }

    /// Records that the client has sent or read this many more bytes.
    pub fn record_progress(&self, direction: Direction, bytes: usize) {
        self.counters(direction).transferred_bytes.fetch_add(bytes as u64, Relaxed);
    }

    /// Returns a new, empty backlog. An account can have several, and the pool sees their sum.
    pub fn backlog(&self, direction: Direction) -> Backlog {
        Backlog { account: self.clone(), direction, bytes: 0 }
    }

    pub(super) fn flow(&self) -> &Flow {
        &self.0.flow
    }

    pub(super) fn counters(&self, direction: Direction) -> &Counters {
        &self.0.peer.counters[direction as usize]
    }

    pub(super) fn request(&self, direction: Direction, bytes: usize, buffered_bytes: usize) -> ReservationRequest {
        let tenant = self.0.peer.tenant.get().cloned();
        ReservationRequest { account: self.0.id, tenant, direction, bytes, buffered_bytes, drains_account: false }
    }
}

impl Drop for Registration {
    fn drop(&mut self) {
        self.flow.change(|state| state.pool.close(self.id));
    }
}

impl Peer {
    pub(super) fn traffic(&self, direction: Direction) -> Traffic {
        let counters = &self.counters[direction as usize];
        Traffic {
            transferred_bytes: counters.transferred_bytes.load(Relaxed),
            backlog_bytes: counters.backlog_bytes.load(Relaxed),
            unmetered_bytes: counters.unmetered_bytes.load(Relaxed),
            reads_ahead: counters.reads_ahead.load(Relaxed),
        }
    }

    pub(super) fn holds_place(&self, tenant: &TenantName, kind: StreamKind) -> bool {
        self.tenant.get() == Some(tenant) && self.place.lock().as_ref().is_some_and(|place| place.kind == kind)
    }

    /// A proxy can put the streams of other tenants on the same connection.
    pub(super) fn spare_other_streams(&self) {
        if let Some(Place { stream: Some(stream), .. }) = &*self.place.lock() {
            stream.end_alone();
        }
    }

    pub(super) fn client(&self) -> Client {
        Client { address: self.address, tenant: self.tenant.get().cloned() }
    }

    pub(super) fn log_eviction(&self, cause: EvictionCause) {
        let peer = self.address.map(tracing::field::display);
        let tenant = self.tenant.get().map(TenantName::as_str);
        tracing::info!(peer, tenant, cause = cause.name(), "closed: the client sends or reads too slowly");
    }
}

impl fmt::Debug for Peer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Peer").field("address", &self.address).finish_non_exhaustive()
    }
}

impl Backlog {
    pub fn set(&mut self, bytes: usize) {
        if bytes != self.bytes {
            self.account.counters(self.direction).backlog_bytes.fetch_add(bytes.wrapping_sub(self.bytes), Relaxed);
            self.bytes = bytes;
        }
    }
}

impl Drop for Backlog {
    fn drop(&mut self) {
        self.set(0);
    }
}
