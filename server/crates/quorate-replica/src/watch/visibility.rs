//! `Visibility`: whether callers may learn of a znode that a watch or a stream reaches. Its ACL is checked in addition.
//!
//! [`Tree::check_tenant`](quorate_tree::Tree::check_tenant) decides where a watch may begin. From there, a caller in a
//! tenant reaches only znodes of the tenant. Other callers can also reach tenants, and have to stop at their roots,
//! except for super users.
//!
//! Suspending a tenant hides no znodes here: if the tenant became active again at once, the watches of its callers
//! would have missed changes. Instead, the APIs end the streams of suspended tenants.

use quorate_tree::{Tenants, acl};
use quorate_types::{Caller, NodeKind, Stat, txn};

/// The visibility of one znode.
#[derive(Clone, Copy, Debug)]
pub(super) struct Visibility<'a> {
    tenants: &'a Tenants,
    path: &'a str,
    /// Whether the znode belongs to a tenant; `None` until that is needed.
    has_owner: Option<bool>,
}

impl<'a> Visibility<'a> {
    pub(super) fn new(tenants: &'a Tenants, path: &'a str) -> Visibility<'a> {
        Visibility { tenants, path, has_owner: tenants.is_empty().then_some(false) }
    }

    pub(super) fn path(&self) -> &'a str {
        self.path
    }

    pub(super) fn includes(&mut self, caller: &Caller) -> bool {
        match &caller.tenant {
            Some(tenant) => tenant.contains(self.path),
            None => !self.has_owner() || acl::is_super(caller),
        }
    }

    fn has_owner(&mut self) -> bool {
        let tenants = self.tenants;
        let path = self.path;
        *self.has_owner.get_or_insert_with(|| tenants.owner_of(path).is_some())
    }
}

/// The stat of a tenant's root for callers outside of the tenant. It contains only the zxid and the time of the root's
/// creation.
pub(super) fn stat_of_hidden_root(stat: Stat) -> Stat {
    txn::initial_stat(stat.czxid, stat.ctime_ms, None, NodeKind::Persistent)
}
