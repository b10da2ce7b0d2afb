//! `Shared`: state shared by the tasks of the transport.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};

use quorate_net::log_rate_limiter::LogRateLimiter;
use quorate_storage::{RealDisk, SnapshotDir};
use quorate_sync::Mutex;
use quorate_types::{Features, ServerId};
use quorate_zab::ConnectionId;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::address_book::AddressBook;
use super::config::Timing;
use super::hello::Identity;
use super::link::{IncomingLink, Link};
use super::names::Names;
use super::outsiders::Outsiders;
use super::query::Answerer;
use super::route::Route;
use super::session::PeerSession;
use super::sink::Sink;
use super::snapshot::IncomingSnapshot;
use super::tls::Tls;

/// State of the transport. No task holds two of its locks at the same time.
pub(super) struct Shared {
    pub(super) identity: Identity,
    pub(super) tls: Option<Tls>,
    pub(super) timing: Timing,
    pub(super) connections_max: usize,
    /// The features that this server announces.
    pub(super) features: Features,
    pub(super) address_book: Mutex<AddressBook>,
    pub(super) outsiders: Mutex<Outsiders>,
    pub(super) names: Arc<Names>,
    pub(super) sink: Arc<dyn Sink>,
    pub(super) answerer: OnceLock<Answerer>,
    pub(super) snapshots: SnapshotDir<RealDisk>,
    pub(super) incoming_snapshot: IncomingSnapshot,
    pub(super) snapshot_bytes_per_second: u64,
    /// Permit to receive a snapshot. There is only one, because a data directory can hold only one received snapshot
    /// beside the current data.
    pub(super) receive_permit: Arc<Semaphore>,
    pub(super) log_limiter: LogRateLimiter,
    /// Number of calls in progress with which this server checks whether an address leads to itself.
    pub(super) own_calls: AtomicUsize,
    /// Cancelled when the transport stops.
    pub(super) stop: CancellationToken,
    /// All tasks and threads.
    pub(super) tasks: TaskTracker,
    pub(super) runtime: Handle,
    pub(super) links: Mutex<BTreeMap<ServerId, Arc<Link>>>,
    pub(super) incoming_links: Mutex<HashMap<ServerId, Arc<IncomingLink>>>,
    routes: Mutex<BTreeMap<ServerId, Arc<Route>>>,
    sessions: Mutex<HashMap<ConnectionId, Arc<PeerSession>>>,
    /// The last id returned by [`Shared::next_connection`].
    last_connection: AtomicU64,
}

impl Shared {
    pub(super) fn new(
        identity: Identity,
        config: super::Config,
        snapshots: SnapshotDir<RealDisk>,
        sink: Arc<dyn Sink>,
    ) -> Shared {
        Shared {
            identity,
            tls: config.tls,
            timing: config.timing,
            connections_max: config.connections_max,
            features: config.features,
            address_book: Mutex::new(AddressBook::new(identity.server, config.addresses, config.recorded_addresses)),
            outsiders: Mutex::default(),
            names: Arc::new(Names::new(config.look_up, config.last_addresses)),
            sink,
            answerer: OnceLock::new(),
            snapshots,
            incoming_snapshot: IncomingSnapshot::default(),
            snapshot_bytes_per_second: config.snapshot_bytes_per_second,
            receive_permit: Arc::new(Semaphore::new(1)),
            log_limiter: LogRateLimiter::default(),
            own_calls: AtomicUsize::new(0),
            stop: CancellationToken::new(),
            tasks: TaskTracker::new(),
            runtime: Handle::current(),
            links: Mutex::default(),
            incoming_links: Mutex::default(),
            routes: Mutex::default(),
            sessions: Mutex::default(),
            last_connection: AtomicU64::new(0),
        }
    }

    pub(super) fn route(&self, peer: ServerId) -> Arc<Route> {
        Arc::clone(self.routes.lock().entry(peer).or_insert_with(|| Arc::new(Route::new(peer, self.timing))))
    }

    /// Returns an unused connection id.
    pub(super) fn next_connection(&self) -> ConnectionId {
        ConnectionId(self.last_connection.fetch_add(1, Ordering::Relaxed) + 1)
    }

    pub(super) fn session(&self, id: ConnectionId) -> Option<Arc<PeerSession>> {
        self.sessions.lock().get(&id).cloned()
    }

    /// Registers a session. Returns `false` if the transport is stopping.
    pub(super) fn begin_session(&self, session: &Arc<PeerSession>) -> bool {
        let mut sessions = self.sessions.lock();
        let is_running = !self.stop.is_cancelled();
        if is_running {
            sessions.insert(session.id, Arc::clone(session));
        }
        is_running
    }

    pub(super) fn end_session(&self, id: ConnectionId) {
        self.sessions.lock().remove(&id);
    }

    /// Returns all sessions. No session starts after `stop`.
    pub(super) fn sessions(&self) -> Vec<Arc<PeerSession>> {
        self.sessions.lock().values().cloned().collect()
    }

    /// Registers an incoming link. Closes the previous one from the same server, which then reports nothing more.
    pub(super) fn begin_incoming_link(&self, from: ServerId, link: &Arc<IncomingLink>) {
        let previous = self.incoming_links.lock().insert(from, Arc::clone(link));
        let task = previous.and_then(|previous| previous.outbound.close());
        if let Some(task) = task {
            task.wake();
        }
        let outgoing = self.links.lock().get(&from).cloned();
        if let Some(outgoing) = outgoing {
            outgoing.peer_seen.notify_one();
        }
    }

    pub(super) fn end_incoming_link(&self, from: ServerId, link: &Arc<IncomingLink>) {
        let mut links = self.incoming_links.lock();
        if links.get(&from).is_some_and(|newest| Arc::ptr_eq(newest, link)) {
            links.remove(&from);
        }
    }
}
