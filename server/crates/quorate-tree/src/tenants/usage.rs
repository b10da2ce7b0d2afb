//! `TenantUsages`: what each tenant uses of the tree, and the limit of its *overhead*.
//!
//! The overhead is the memory of a tenant's state besides the data of its znodes: the znodes themselves, their names,
//! their distinct ACLs, the sessions, and the stored results of the sessions' requests. No setting limits it directly,
//! because operators could not choose a value. Its limit follows from that of the data, and grows with each znode and
//! session by more than an ordinary one needs. So only unusual use reaches it.
//!
//! All figures are derived from the state, and only the leader acts on them. So they can change between releases.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;

use quorate_types::{NodeKind, TenantLimits, TenantName, TenantOverhead};

use super::{TenantRecord, root_in};
use crate::Tree;
use crate::acl::tenant_hash;
use crate::acl_table::{self, AclId, AclTable};
use crate::lifetimes::Owner;
use crate::quotas::Usage;
use crate::znode::{Znode, ZnodeId};

/// Memory of a persistent znode besides its name and data.
const ZNODE_BYTES: usize = 128;

/// The same for other znodes, which are also listed by their session or their deadline.
const TRANSIENT_ZNODE_BYTES: usize = 320;

/// Memory of a session, including what servers know about its client.
const SESSION_BYTES: u64 = 1024;

/// Overhead that each znode adds to the limit: enough for a long name, or for a short ACL that no other znode has.
const ALLOWED_PER_ZNODE: u64 = 512;

/// Overhead that a tenant may have however low its limit of data is.
const ALLOWED_MIN: u64 = 4 * 1024 * 1024;

/// The overhead of a znode, without its ACL.
pub(crate) fn znode_overhead(name_bytes: usize, kind: NodeKind) -> i64 {
    (name_bytes + if kind == NodeKind::Persistent { ZNODE_BYTES } else { TRANSIENT_ZNODE_BYTES }) as i64
}

/// The number of sessions that raise the limit of the overhead by as much as they need.
pub(crate) fn covered_sessions(limits: &TenantLimits) -> u64 {
    limits.sessions.or(TenantLimits::default().sessions).unwrap_or_default()
}

/// By the roots of the tenants.
#[derive(Debug, Default)]
pub(crate) struct TenantUsages(BTreeMap<Arc<str>, TenantUse>);

#[derive(Debug, Default)]
struct TenantUse {
    usage: Usage,
    /// The overhead of the znodes and their ACLs.
    overhead: i64,
    /// The number of znodes with each ACL, except the open one.
    acls: BTreeMap<AclId, i64>,
    owner: Owner,
}

impl TenantUse {
    /// Adds the overhead of a znode if `sign` is 1, and subtracts it if `sign` is -1.
    fn count_overhead(&mut self, znode: &Znode, table: &AclTable, sign: i64) {
        self.overhead += sign * znode_overhead(znode.name().len(), znode.kind());
        if znode.acl == AclId::OPEN {
            return;
        }
        let count = self.acls.entry(znode.acl).or_default();
        let is_first = *count == 0;
        *count += sign;
        let is_last = *count == 0;
        if is_first || is_last {
            self.overhead += sign * acl_table::memory_of(table.acl(znode.acl)) as i64;
        }
        if is_last {
            self.acls.remove(&znode.acl);
        }
    }
}

impl TenantUsages {
    /// Adds a change of the znode at `path` to the usage of its tenant.
    pub(crate) fn add(&mut self, path: &str, change: Usage) {
        if let Some(tenant) = self.at(path) {
            tenant.usage = tenant.usage + change;
        }
    }

    pub(crate) fn of(&self, root: &str) -> Usage {
        self.0.get(root).map_or(Usage::default(), |tenant| tenant.usage)
    }

    /// The number of the tenant's znodes with an ACL that is not the open one.
    pub(crate) fn znodes_with(&self, root: &str, acl: AclId) -> i64 {
        self.0.get(root).and_then(|tenant| tenant.acls.get(&acl)).copied().unwrap_or_default()
    }

    /// The tenant of the znode at `path`, for its deadline.
    pub(crate) fn owner_at(&self, path: &str) -> Owner {
        root_in(path).and_then(|root| self.0.get(root)).map_or(Owner::NONE, |tenant| tenant.owner)
    }

    pub(super) fn contains(&self, root: &str) -> bool {
        self.0.contains_key(root)
    }

    pub(super) fn remove(&mut self, root: &str) {
        self.0.remove(root);
    }

    fn at(&mut self, path: &str) -> Option<&mut TenantUse> {
        if self.0.is_empty() { None } else { self.0.get_mut(root_in(path)?) }
    }
}

impl Tree {
    /// Begins to count what a tenant uses. It may have znodes already.
    pub(super) fn add_tenant_usage(&mut self, name: &TenantName) {
        let mut tenant = TenantUse { owner: Owner(tenant_hash(name)), ..TenantUse::default() };
        let mut found: Vec<_> = self.lookup(name.root()).into_iter().collect();
        while let Some(id) = found.pop() {
            let znode = &self.slab[id];
            tenant.usage = tenant.usage + Usage::of(znode);
            tenant.count_overhead(znode, &self.acls, 1);
            self.deadlines.assign(id, znode, || tenant.owner);
            found.extend(znode.children().into_iter().flat_map(|children| children.iter()));
        }
        self.tenant_usages.0.insert(name.root().into(), tenant);
    }

    /// Adds the overhead of a znode and its ACL to that of its tenant if `sign` is 1, and subtracts it if `sign` is -1.
    pub(crate) fn count_overhead(&mut self, id: ZnodeId, path: &str, sign: i64) {
        if let Some(tenant) = self.tenant_usages.at(path) {
            tenant.count_overhead(&self.slab[id], &self.acls, sign);
        }
    }

    #[must_use]
    pub fn tenant_overhead(&self, tenant: &TenantRecord) -> TenantOverhead {
        self.overhead_after(tenant, 0, 0, self.sessions.count_of(tenant.id))
    }

    /// The overhead of a tenant once it has `more_znodes`, `more_bytes` of overhead, and this number of `sessions`.
    pub(crate) fn overhead_after(
        &self,
        TenantRecord { name, id, limits, .. }: &TenantRecord,
        more_znodes: i64,
        more_bytes: i64,
        sessions: u64,
    ) -> TenantOverhead {
        let used = self.tenant_usages.0.get(name.root());
        let (znodes, bytes) = used.map_or((0, 0), |used| (used.usage.znodes, used.overhead));
        let others = sessions * SESSION_BYTES + self.sessions.result_bytes_of(*id);
        // Without a limit of their own, the limit of the overhead has to bound the number of znodes and sessions.
        let covered_znodes = limits.znodes.or(TenantLimits::default().znodes).unwrap_or_default();
        let allowed = covered_znodes.min((znodes + more_znodes) as u64) * ALLOWED_PER_ZNODE
            + covered_sessions(limits).min(sessions) * SESSION_BYTES;
        TenantOverhead {
            bytes: others.saturating_add_signed(bytes + more_bytes),
            limit: limits.bytes.map(|data| data.max(ALLOWED_MIN).saturating_add(allowed)),
        }
    }
}
