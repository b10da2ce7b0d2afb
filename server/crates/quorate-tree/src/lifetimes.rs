//! `Deadlines`: the deadlines of containers and TTL znodes, after which the leader may delete them.

use alloc::collections::BTreeSet;
use core::ops::Bound;

use quorate_types::{NodeKind, Zxid};

use crate::ages::TxnAges;
use crate::gradual_map::GradualMap;
use crate::slab::Slab;
use crate::znode::{Znode, ZnodeId};

/// Time after the deletion of a container's last child until the container expires. Recipes create a container and then
/// its first child, or delete a child and create the next one. If empty containers were deleted at once, the recipes
/// would have to create the container again each time. [`crate::ExpirySweep::add_expired`] can shorten this time.
pub const CONTAINER_GRACE_MS: u64 = 10_000;

/// The tenant of a znode, by the hash of its name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Owner(pub(crate) u64);

impl Owner {
    pub(crate) const NONE: Owner = Owner(0);
}

/// The TTL znodes of a tenant, or its containers. They are apart because a setting can let containers expire before
/// their deadlines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Queue {
    pub(crate) owner: Owner,
    pub(crate) has_containers: bool,
}

/// Deadlines of containers and TTL znodes without children, by the clock of [`TxnAges`]. They are local to each server;
/// only the leader acts on them, by ordinary txns.
#[derive(Debug)]
pub(crate) struct Deadlines {
    pub(crate) ages: TxnAges,
    by_time: BTreeSet<(Queue, u64, ZnodeId)>,
    by_znode: GradualMap<ZnodeId, Lifetime>,
    /// See [`crate::Tree::take_expiring_bytes`].
    pub(crate) created_bytes: usize,
}

#[derive(Clone, Copy, Debug)]
struct Lifetime {
    queue: Queue,
    /// The txn with which the lifetime began.
    since: Zxid,
    /// The latest possible time of that txn, by the clock of [`TxnAges`].
    since_ms: u64,
    /// `None` for a znode with children, and for a container that never had children, because its first child is
    /// expected soon.
    due_ms: Option<u64>,
}

impl Deadlines {
    pub(crate) fn new(hash_seed: u64) -> Deadlines {
        let by_znode = GradualMap::new(hash_seed);
        Deadlines { ages: TxnAges::default(), by_time: BTreeSet::new(), by_znode, created_bytes: 0 }
    }

    /// Sets the deadline of a znode that is new, or has a new owner. Returns whether it is a container or a TTL znode.
    pub(crate) fn assign(&mut self, id: ZnodeId, znode: &Znode, owner: impl FnOnce() -> Owner) -> bool {
        self.set(id, znode, |_| owner())
    }

    /// Updates the deadline after the znode was changed, or gained or lost a child.
    pub(crate) fn update(&mut self, id: ZnodeId, znode: &Znode) {
        self.set(id, znode, |known| known);
    }

    fn set(&mut self, id: ZnodeId, znode: &Znode, owner: impl FnOnce(Owner) -> Owner) -> bool {
        let (since, lifetime_ms) = match znode.kind() {
            NodeKind::DIRECTORY if !znode.bytes().is_empty() => (znode.pzxid(), None),
            NodeKind::Container | NodeKind::DIRECTORY => {
                (znode.pzxid(), (znode.creations() > 0).then_some(CONTAINER_GRACE_MS))
            }
            NodeKind::Ttl { ttl_ms } => (znode.mzxid, Some(ttl_ms)),
            NodeKind::Persistent | NodeKind::Ephemeral(_) => return false,
        };
        let known = self.take(id);
        let owner = owner(known.map_or(Owner::NONE, |lifetime| lifetime.queue.owner));
        let queue = Queue { owner, has_containers: matches!(znode.kind(), NodeKind::Container | NodeKind::DIRECTORY) };
        // Times that are computed from the ages are imprecise, so a known time is kept.
        let known = known.filter(|lifetime| lifetime.since == since);
        let since_ms = known.map_or_else(|| self.ages.created_ms(since), |lifetime| lifetime.since_ms);
        let lifetime_ms = if znode.num_children() == 0 { lifetime_ms } else { None };
        let due_ms = lifetime_ms.map(|lifetime_ms| since_ms.saturating_add(lifetime_ms));
        self.by_znode.insert(id, Lifetime { queue, since, since_ms, due_ms });
        self.by_time.extend(due_ms.map(|due_ms| (queue, due_ms, id)));
        true
    }

    pub(crate) fn remove(&mut self, id: ZnodeId) {
        self.take(id);
    }

    fn take(&mut self, id: ZnodeId) -> Option<Lifetime> {
        let lifetime = self.by_znode.remove(&id)?;
        if let Some(due_ms) = lifetime.due_ms {
            self.by_time.remove(&(lifetime.queue, due_ms, id));
        }
        Some(lifetime)
    }

    /// Replaces the ages, and recomputes all deadlines.
    pub(crate) fn resume(&mut self, ages: TxnAges, slab: &Slab) {
        self.ages = ages;
        self.by_time.clear();
        for (id, lifetime) in self.by_znode.take(usize::MAX) {
            self.assign(id, &slab[id], || lifetime.queue.owner);
        }
    }

    /// Each queue that has deadlines, with the earliest one.
    pub(crate) fn earliest(&self) -> impl Iterator<Item = (Queue, u64)> {
        let next = |(queue, ..): &&(Queue, u64, ZnodeId)| {
            self.by_time.range((Bound::Excluded((*queue, u64::MAX, ZnodeId(u32::MAX))), Bound::Unbounded)).next()
        };
        core::iter::successors(self.by_time.first(), next).map(|(queue, due_ms, _)| (*queue, *due_ms))
    }

    /// The deadlines of a queue before `until_ms`, each with its znode, in ascending order from `from`.
    pub(crate) fn due(
        &self,
        queue: Queue,
        from: (u64, ZnodeId),
        until_ms: u64,
    ) -> impl Iterator<Item = (u64, ZnodeId)> {
        let due = self.by_time.range((queue, from.0, from.1)..(queue, until_ms, ZnodeId::ROOT));
        due.map(|(_, due_ms, id)| (*due_ms, *id))
    }

    /// Whether there are neither containers nor TTL znodes.
    pub(crate) fn is_empty(&self) -> bool {
        self.by_znode.is_empty()
    }
}
