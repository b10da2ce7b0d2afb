//! `Published`: the status of the replica, which the APIs read without a request.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use crossbeam_utils::atomic::AtomicCell;
use quorate_proto::v1::ConnectionFailure;
use quorate_replica::Replica;
use quorate_sync::RwLock;
use quorate_tree::Tenants;
use quorate_types::{ClusterId, Epoch, Role, ServerId, Timeline, Zxid};
use tokio::sync::watch;

use crate::clock::Clock;
use crate::takeover_view::TakeoverView;

/// Time without a turn after which the driver counts as stalled: 20 ticks, and the time limit of most health checks.
const STALLED_MS: u64 = 1_000;

/// Current state of the server that sends a reply.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Header {
    pub cluster: ClusterId,
    pub server: ServerId,
    pub role: Role,
    pub epoch: Epoch,
    /// Last applied zxid. Deliveries that were taken from the inbox before this header was read have at
    /// most this zxid.
    pub zxid: Zxid,
    /// `None` until the timeline of the replicated state has an id.
    pub timeline: Option<Timeline>,
}

/// This server's copy of the registry of tenants.
pub(crate) type Registry = Arc<RwLock<Arc<Tenants>>>;

/// The driver updates the status before it carries out the effects of a turn, so that no delivery is ahead of the
/// status.
#[derive(Debug)]
pub struct Published {
    /// Read as a whole, so that no thread sees the zxid of one timeline with the id of another. Readers take no lock.
    header: AtomicCell<Header>,
    serving: AtomicBool,
    has_data: AtomicBool,
    now_ms: AtomicU64,
    tenants: Registry,
    /// Whether `tenants` has any content. If not, calls need not lock it.
    has_tenants: AtomicBool,
    can_refuse_tokens: AtomicBool,
    takeover: watch::Sender<TakeoverView>,
    has_failing_relays: AtomicBool,
    is_disk_low: AtomicBool,
    /// Why this server cannot connect to each of the others. Under its own id: why they cannot connect to it.
    connection_failures: RwLock<BTreeMap<ServerId, ConnectionFailure>>,
}

impl Published {
    pub fn new(cluster: ClusterId, server: ServerId) -> Published {
        Published {
            header: AtomicCell::new(Header { cluster, server, role: Role::Looking, ..Header::default() }),
            serving: AtomicBool::new(false),
            has_data: AtomicBool::new(false),
            now_ms: AtomicU64::new(0),
            tenants: Registry::default(),
            has_tenants: AtomicBool::new(false),
            can_refuse_tokens: AtomicBool::new(false),
            takeover: watch::Sender::new(TakeoverView::WITHOUT_TAKEOVER),
            has_failing_relays: AtomicBool::new(false),
            is_disk_low: AtomicBool::new(false),
            connection_failures: RwLock::default(),
        }
    }

    /// Writes only what has changed, because each write takes a cache line from all API threads.
    pub(crate) fn set(&self, role: Role, epoch: Epoch, zxid: Zxid, timeline: Option<Timeline>, serving: bool) {
        let before = self.header();
        let header = Header { role, epoch, zxid, timeline, ..before };
        if header != before {
            self.header.store(header);
        }
        if serving != self.is_serving() {
            self.serving.store(serving, Ordering::Release);
            self.has_data.store(true, Ordering::Relaxed);
        }
    }

    /// Publishes what the APIs need before they accept calls: the zxid, the state of a takeover, tenants and revoked
    /// tokens.
    pub fn set_recovered(&self, replica: &Replica) {
        let status = replica.status();
        self.set(status.role, status.epoch, status.applied, replica.tree().timeline(), false);
        self.has_data.store(status.applied != Zxid::ZERO, Ordering::Relaxed);
        self.set_takeover(TakeoverView::of(replica, false));
        self.set_tenants(replica.tree().tenants());
    }

    pub(crate) fn set_now(&self, now_ms: u64) {
        if now_ms != self.now_ms() {
            self.now_ms.store(now_ms, Ordering::Relaxed);
        }
    }

    pub(crate) fn set_tenants(&self, tenants: &Arc<Tenants>) {
        *self.tenants.write() = Arc::clone(tenants);
        self.has_tenants.store(!tenants.is_empty(), Ordering::Release);
        self.can_refuse_tokens.store(tenants.can_refuse_tokens(), Ordering::Release);
    }

    pub(crate) fn set_takeover(&self, view: TakeoverView) {
        self.takeover.send_replace(view);
    }

    pub fn takeover(&self) -> watch::Receiver<TakeoverView> {
        self.takeover.subscribe()
    }

    pub fn set_failing_relays(&self, are_failing: bool) {
        self.has_failing_relays.store(are_failing, Ordering::Relaxed);
    }

    /// Whether this server should relay its clients to ZooKeeper, and cannot.
    pub fn has_failing_relays(&self) -> bool {
        self.has_failing_relays.load(Ordering::Relaxed)
    }

    pub(crate) fn set_disk_low(&self, is_low: bool) {
        if is_low != self.is_disk_low() {
            self.is_disk_low.store(is_low, Ordering::Relaxed);
        }
    }

    /// Whether this server's disk is full, or nearly so.
    pub fn is_disk_low(&self) -> bool {
        self.is_disk_low.load(Ordering::Relaxed)
    }

    pub fn set_connection_failure(&self, server: ServerId, failure: Option<ConnectionFailure>) {
        let mut failures = self.connection_failures.write();
        match failure {
            Some(failure) => failures.insert(server, failure),
            None => failures.remove(&server),
        };
    }

    pub fn connection_failures(&self) -> Vec<ConnectionFailure> {
        self.connection_failures.read().values().cloned().collect()
    }

    /// Returns the tenants and the revoked tokens; `None` if there are neither.
    #[must_use]
    pub fn tenants(&self) -> Option<Arc<Tenants>> {
        self.can_refuse_tokens.load(Ordering::Acquire).then(|| Arc::clone(&self.tenants.read()))
    }

    /// Whether there are tenants or revoked tokens.
    pub fn has_tenants(&self) -> bool {
        self.has_tenants.load(Ordering::Acquire)
    }

    /// Returns a reference to the registry, through which later changes are visible, too.
    pub(crate) fn registry(&self) -> Registry {
        Arc::clone(&self.tenants)
    }

    /// Start time of the driver's latest turn. It is close to the time of the clock, and cheaper to read.
    pub fn now_ms(&self) -> u64 {
        self.now_ms.load(Ordering::Relaxed)
    }

    /// Whether the driver has begun no turn for long. The status is then out of date, although API threads still answer.
    pub fn is_stalled(&self, clock: &Clock) -> bool {
        self.now_ms() != 0 && clock.monotonic_ms() > self.now_ms() + STALLED_MS
    }

    /// Whether the server serves local reads: it has started with data, or has caught up since.
    pub fn has_data(&self) -> bool {
        self.has_data.load(Ordering::Relaxed)
    }

    /// Whether the server serves writes.
    pub fn is_serving(&self) -> bool {
        self.serving.load(Ordering::Acquire)
    }

    pub fn header(&self) -> Header {
        self.header.load()
    }
}
