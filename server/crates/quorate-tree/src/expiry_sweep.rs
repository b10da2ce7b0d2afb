//! `ExpirySweep`: hands out the expired containers and TTL znodes in batches, so that tenants take turns.
//!
//! The znodes stay in the tree until their deletion is applied, so the sweep remembers how far it has come in each
//! [`Queue`]. A znode that is passed over, because a pending txn changes it, is found by the next sweep of its queue.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Bound;

use quorate_types::{NodeKind, Zxid, codec};

use crate::Tree;
use crate::acl::tenant_hash;
use crate::lifetimes::{CONTAINER_GRACE_MS, Owner, Queue};
use crate::znode::ZnodeId;

/// Bytes of a deletion in a txn, besides the path and the ACLs.
const DELETION_BYTES: usize = 128;

/// A container or TTL znode that has expired. The preparation of its deletion checks whether it has changed since.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ExpiredZnode {
    pub path: String,
    pub mzxid: Zxid,
    pub kind: NodeKind,
}

/// Expired znodes of one tenant, or of none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ExpiredBatch {
    /// Sorted by deadline, then by path. The order must not depend on their ids, which other tenants affect.
    pub znodes: Vec<ExpiredZnode>,
    /// The approximate length of the txn that deletes them.
    pub bytes: usize,
}

/// Valid only as long as the clock of [`Tree::ages`] continues.
#[derive(Clone, Debug, Default)]
pub struct ExpirySweep {
    left: BTreeMap<Queue, Rest>,
    /// The queue of the last batch.
    last: Option<Queue>,
}

/// The part of a queue that was not handed out yet.
#[derive(Clone, Copy, Debug)]
struct Rest {
    /// The deadline and the id with which it begins.
    from: (u64, ZnodeId),
    /// It has only earlier deadlines.
    until_ms: u64,
}

impl ExpirySweep {
    /// Adds the znodes that have expired by now, except in queues whose last sweep is not complete. Containers expire
    /// `grace_ms` after the deletion of their last child, and at the latest after [`CONTAINER_GRACE_MS`].
    pub fn add_expired(&mut self, tree: &Tree, grace_ms: u64) {
        for (queue, earliest_ms) in tree.deadlines.earliest() {
            let earlier_ms = if queue.has_containers { CONTAINER_GRACE_MS.saturating_sub(grace_ms) } else { 0 };
            let until_ms = tree.ages().clock_ms() + earlier_ms;
            if earliest_ms < until_ms {
                self.left.entry(queue).or_insert(Rest { from: (earliest_ms, ZnodeId::ROOT), until_ms });
            }
        }
    }

    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.left.is_empty()
    }

    /// Takes znodes from the next queue, until the batch has `bytes_max`. The batch is empty if they have changed
    /// meanwhile, or if a backup is being restored into their tenant, which no other txn may change until then.
    pub fn next_batch(&mut self, tree: &Tree, bytes_max: usize) -> Option<ExpiredBatch> {
        let later = self.left.range((self.last.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded)).next();
        let (&queue, &rest) = later.or(self.left.first_key_value())?;
        self.last = Some(queue);
        self.left.remove(&queue);
        if tree.restore_target().is_some_and(|target| Owner(tenant_hash(&target.tenant)) == queue.owner) {
            return Some(ExpiredBatch::default());
        }
        let mut znodes = Vec::new();
        let mut bytes = 0;
        for (due_ms, id) in tree.deadlines.due(queue, rest.from, rest.until_ms) {
            if bytes >= bytes_max {
                self.left.insert(queue, Rest { from: (due_ms, id), ..rest });
                break;
            }
            let znode = &tree.slab[id];
            let path = tree.path_of(id);
            bytes += tree.deletion_bytes(id, &path);
            znodes.push((due_ms, ExpiredZnode { path, mzxid: znode.mzxid, kind: znode.kind() }));
        }
        znodes.sort_unstable_by(|(due_a, a), (due_b, b)| (due_a, &a.path).cmp(&(due_b, &b.path)));
        Some(ExpiredBatch { znodes: znodes.into_iter().map(|(_, znode)| znode).collect(), bytes })
    }
}

impl Tree {
    /// Gives a new znode its deadline, if it is a container or a TTL znode.
    pub(crate) fn begin_lifetime(&mut self, id: ZnodeId, path: &str) {
        if self.deadlines.assign(id, &self.slab[id], || self.tenant_usages.owner_at(path)) {
            self.deadlines.created_bytes = self.deadlines.created_bytes.saturating_add(self.deletion_bytes(id, path));
        }
    }

    /// The [`ExpiredBatch::bytes`] of the containers and TTL znodes that were created since the last call.
    pub fn take_expiring_bytes(&mut self) -> usize {
        core::mem::take(&mut self.deadlines.created_bytes)
    }

    fn deletion_bytes(&self, id: ZnodeId, path: &str) -> usize {
        let [acl, parent_acl] = [id, self.slab[id].parent].map(|id| codec::acl_len(self.acl_of(id)));
        DELETION_BYTES + path.len() + acl + parent_acl
    }
}
