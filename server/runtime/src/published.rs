//! `Published`: the status of the replica, which the APIs read without a request.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU32, AtomicU64, Ordering};

use parking_lot::RwLock;
use quorate_proto::v1::ConnectionFailure;
use quorate_replica::Replica;
use quorate_tree::Tenants;
use quorate_types::{ClusterId, Epoch, Role, ServerId, Timeline, TimelineId, Zxid};
use tokio::sync::watch;

use crate::takeover_view::TakeoverView;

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
    cluster: ClusterId,
    server: ServerId,
    role: AtomicU8,
    epoch: AtomicU32,
    zxid: AtomicU64,
    /// Id of the timeline; 0 for none.
    timeline: AtomicU64,
    /// See [`Timeline::last_zxid_without_id`].
    last_zxid_without_id: AtomicU64,
    serving: AtomicBool,
    now_ms: AtomicU64,
    tenants: Registry,
    /// Whether `tenants` has any content. If not, calls need not lock it.
    has_tenants: AtomicBool,
    takeover: watch::Sender<TakeoverView>,
    /// Why this server cannot connect to each of the others. Under its own id: why they cannot connect to it.
    connection_failures: RwLock<BTreeMap<ServerId, ConnectionFailure>>,
}

impl Published {
    pub fn new(cluster: ClusterId, server: ServerId) -> Published {
        Published {
            cluster,
            server,
            role: AtomicU8::new(encode_role(Role::Looking)),
            epoch: AtomicU32::new(0),
            zxid: AtomicU64::new(0),
            timeline: AtomicU64::new(0),
            last_zxid_without_id: AtomicU64::new(0),
            serving: AtomicBool::new(false),
            now_ms: AtomicU64::new(0),
            tenants: Registry::default(),
            has_tenants: AtomicBool::new(false),
            takeover: watch::Sender::new(TakeoverView::WITHOUT_TAKEOVER),
            connection_failures: RwLock::default(),
        }
    }

    pub(crate) fn set(&self, role: Role, epoch: Epoch, zxid: Zxid, serving: bool) {
        self.role.store(encode_role(role), Ordering::Relaxed);
        self.epoch.store(epoch.0, Ordering::Relaxed);
        self.serving.store(serving, Ordering::Relaxed);
        self.zxid.store(zxid.0, Ordering::Release);
    }

    pub(crate) fn set_timeline(&self, timeline: Option<Timeline>) {
        let (id, through) = timeline.map_or((0, 0), |timeline| (timeline.id.0, timeline.last_zxid_without_id.0));
        self.last_zxid_without_id.store(through, Ordering::Relaxed);
        self.timeline.store(id, Ordering::Release);
    }

    /// Publishes what the APIs need before they accept calls: the state of a takeover, tenants and revoked tokens.
    pub fn set_recovered(&self, replica: &Replica) {
        self.set_takeover(TakeoverView::of(replica, false));
        self.set_tenants(replica.tree().tenants());
    }

    pub(crate) fn set_now(&self, now_ms: u64) {
        self.now_ms.store(now_ms, Ordering::Relaxed);
    }

    pub(crate) fn set_tenants(&self, tenants: &Arc<Tenants>) {
        *self.tenants.write() = Arc::clone(tenants);
        self.has_tenants.store(!tenants.is_empty(), Ordering::Release);
    }

    pub(crate) fn set_takeover(&self, view: TakeoverView) {
        self.takeover.send_replace(view);
    }

    pub fn takeover(&self) -> watch::Receiver<TakeoverView> {
        self.takeover.subscribe()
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
    pub(crate) fn tenants(&self) -> Option<Arc<Tenants>> {
        self.has_tenants().then(|| Arc::clone(&self.tenants.read()))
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

    /// Whether the server serves writes.
    pub fn is_serving(&self) -> bool {
        self.serving.load(Ordering::Relaxed)
    }

    pub fn header(&self) -> Header {
        let zxid = Zxid(self.zxid.load(Ordering::Acquire));
        let id = Some(TimelineId(self.timeline.load(Ordering::Acquire))).filter(|id| id.0 != 0);
        let last_zxid_without_id = Zxid(self.last_zxid_without_id.load(Ordering::Relaxed));
        Header {
            cluster: self.cluster,
            server: self.server,
            role: decode_role(self.role.load(Ordering::Relaxed)),
            epoch: Epoch(self.epoch.load(Ordering::Relaxed)),
            zxid,
            timeline: id.map(|id| Timeline { id, last_zxid_without_id }),
        }
    }
}

fn encode_role(role: Role) -> u8 {
    match role {
        Role::Looking => 0,
        Role::Following => 1,
        Role::Leading => 2,
        Role::Observing => 3,
    }
}

fn decode_role(role: u8) -> Role {
    match role {
        1 => Role::Following,
        2 => Role::Leading,
        3 => Role::Observing,
        _ => Role::Looking,
    }
}
