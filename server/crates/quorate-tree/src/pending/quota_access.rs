//! Who may change a quota. It measures and limits a subtree, so the caller has to administer all that is private there,
//! besides passing the ACLs of the quota's own znodes.
//!
//! *Operators*, who have the scope `cluster:admin`, may limit others. Without an auth file, that is every client, as in
//! ZooKeeper. So protected subtrees yield only to an operator who has proven an identity, and could restore a backup.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::vec::Vec;

use quorate_types::tenant::TENANTS;
use quorate_types::{Acl, Caller, Code, Error, Perms, Scopes, path};

use super::preparation::Preparation;
use crate::{acl, quotas, reserved};

/// Number of znodes that a request may visit beyond two passes over the tree, which creating one quota needs.
const EXTRA_VISITS_MAX: usize = 10_000;

/// What happens to a znode.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum QuotaChange {
    Data,
    /// Also counts for the parents of a quota's znodes, with whose ACLs others could be kept from that quota.
    Acl,
    /// Limits no caller, so the znodes below the top do not count. Else their owners could make a quota stay.
    Deletion,
}

impl Preparation<'_> {
    /// Checks a change of the znode at `path`, if it belongs to a quota.
    pub(super) fn check_quota_access(&mut self, path: &str, change: QuotaChange) -> Result<(), Error> {
        let Some(below) = path.strip_prefix(reserved::QUOTA).filter(|below| below.starts_with('/')) else {
            return Ok(());
        };
        let is_managed = || self.overlay.is_protected(self.tree, reserved::QUOTA);
        let of_parent = || (change == QuotaChange::Acl && !is_managed()).then_some(below);
        let Some(top) = quotas::target_of(path).or_else(of_parent) else { return Ok(()) };
        let caller = self.caller;
        let is_operator = caller.scopes.contains(Scopes::CLUSTER_ADMIN);
        let has_root = acl::check_full_access(&self.existing("/")?.acl, caller).is_ok();
        if acl::is_super(caller) || is_operator && has_root && caller.is_vouched_for() {
            return Ok(());
        }
        let is_shared =
            |acl: &Acl| [Perms::READ, Perms::WRITE].iter().all(|perm| acl::permits(acl, &Caller::anonymous(), *perm));
        let is_foreign = |acl: &Acl, is_protected: bool| {
            (is_protected || !is_operator && !is_shared(acl)) && !acl::permits(acl, caller, Perms::ADMIN)
        };
        let (nearest, state) = core::iter::successors(Some(top), |path| path::parent(path))
            .find_map(|path| Some((path, self.znode(path)?)))
            .expect("the root is never missing");
        let any_protected = || {
            let mut pending = self.overlay.changed_below(top).filter_map(|(_, state)| state);
            self.tree.has_protected_subtree() || pending.any(|state| state.acl.protects_subtree())
        };
        let looks_below = change != QuotaChange::Deletion && (!is_operator || any_protected());
        if !is_operator && path::is_at_or_below(top, TENANTS)
            || is_foreign(&state.acl, self.overlay.is_protected(self.tree, nearest))
            || looks_below && self.any_acl_below(top, |acl| is_foreign(acl, acl.protects_subtree()))?
        {
            let detail = format!(
                "a quota of {top} limits private znodes of others: it needs ADMIN on them, or the scope cluster:admin \
                 with all permissions on /"
            );
            return Err(Error::at(Code::NoAuth, path, detail));
        }
        Ok(())
    }

    /// Visits the subtree, as counting the usage of a new quota does. Leaves out ephemerals, because no ACL grants
    /// ADMIN on the contender of a lock.
    fn any_acl_below(&mut self, top: &str, is_wanted: impl Fn(&Acl) -> bool) -> Result<bool, Error> {
        if self.quota_visits > 2 * self.tree.znode_count() + EXTRA_VISITS_MAX {
            return Err(Error::new(Code::TooLarge, "change the quotas of large subtrees in requests of their own"));
        }
        let mut changed = BTreeSet::new();
        for (path, state) in self.overlay.changed_below(top) {
            if state.is_some_and(|state| !state.kind.owner().is_some() && is_wanted(&state.acl)) {
                return Ok(true);
            }
            changed.extend(self.tree.lookup(path));
        }
        let mut unvisited = Vec::from_iter(self.tree.lookup(top));
        let mut seen = BTreeSet::new();
        while let Some(id) = unvisited.pop() {
            let znode = &self.tree.slab[id];
            let counts = !znode.kind().owner().is_some() && !changed.contains(&id);
            if counts && seen.insert(znode.acl) && is_wanted(self.tree.acl_of(id)) {
                return Ok(true);
            }
            self.quota_visits += 1;
            unvisited.extend(znode.children().into_iter().flat_map(|children| children.iter()));
        }
        Ok(false)
    }
}
