//! Ends the watches whose callers have gained or lost access, if they have asked for that.
//!
//! Invariant: such a watch gets no item from or after a txn that changes which of its znodes its caller may read. So its
//! client has no position after that txn, and learns of the change at any server where it resumes.

use alloc::collections::BTreeSet;
use alloc::vec::Vec;

use quorate_tree::{Tree, acl};
use quorate_types::{
    AclChange, Change, ChangeKind, Code, Error, FoundAccess, OutboxId, WatchId, WatchScope, Zxid, path,
};

use super::Watches;
use super::registry::{Group, GroupKey};
use crate::history::{ChangeHistory, LoggedAcl};
use crate::{Delivery, Effects, Map, WatchItem};

impl GroupKey {
    /// Whether the watched znode exists, and the caller may not read it.
    pub(super) fn is_denied(&self, tree: &Tree) -> bool {
        tree.acl(&self.path).is_some_and(|acl| !self.may_read(&acl))
    }

    pub(super) fn find_access(&self, tree: &Tree) -> FoundAccess {
        FoundAccess { is_denied: self.is_denied(tree), caller_id: acl::rights_hash(&self.caller) }
    }

    /// Whether the watch has to end, because it cannot go on from `zxid` with the access that it has reported.
    pub(super) fn has_other_access_since(&self, zxid: Zxid, history: &ChangeHistory, tree: &Tree) -> bool {
        let affects = |LoggedAcl { change, is_subtree, .. }: &LoggedAcl| {
            let is_within = *is_subtree && path::is_at_or_below(&self.path, &change.path);
            (is_within || self.depends_on(&change.path, tree)) && self.is_affected_by(change)
        };
        self.access.is_some() && (self.has_other_top(tree) || history.acl_changes_after(zxid).iter().any(affects))
    }

    /// Whether the caller was told otherwise about its access to the watched znode.
    pub(super) fn has_other_top(&self, tree: &Tree) -> bool {
        self.access.is_some_and(|access| access.is_denied != self.is_denied(tree))
    }

    /// Whether the ACL of this znode decides about events of the watch.
    fn depends_on(&self, znode: &str, tree: &Tree) -> bool {
        let has_data = self.options.with_data || self.options.with_previous_data;
        let is_below = match self.scope {
            WatchScope::Node => false,
            WatchScope::Children => has_data && path::parent(znode) == Some(&self.path),
            WatchScope::Recursive => path::is_at_or_below(znode, &self.path),
        };
        (is_below || znode == &*self.path) && tree.is_visible(znode, &self.caller)
    }

    fn is_affected_by(&self, change: &AclChange) -> bool {
        self.may_read(&change.before) != self.may_read(&change.after)
    }

    /// Returns the error that ends the watch, and for `COMPACTED` the zxid from which another one can start.
    pub(super) fn access_error(&self, tree: &Tree) -> (Error, Option<Zxid>) {
        if self.is_denied(tree) {
            return (Error::at(Code::NoAuth, &*self.path, "the ACL does not let you read the watched znode"), None);
        }
        let detail = "you have gained or lost access to watched znodes; start again from the current state";
        (Error::new(Code::Compacted, detail), Some(tree.applied()))
    }
}

impl Watches {
    /// Checks the live watches, before they get the `changes` of the txn that `tree` has just applied.
    pub(super) fn check_live_access(&mut self, tree: &Tree, changes: &[Change], out: &mut Effects) {
        let registry = self.live.registry();
        let mut ended = BTreeSet::new();
        if registry.is_empty() {
            return;
        }
        for change in changes.iter().filter(|change| change.kind != ChangeKind::DataChanged && !change.acl.is_open()) {
            ended.extend(registry.groups_at(&change.path).filter(|group| registry.key(*group).has_other_top(tree)));
        }
        // A txn can change thousands of znodes in the same way. The watchers above them need only one check.
        let mut checked = Map::with_hasher(foldhash::fast::FixedState::with_seed(self.config.hash_seed));
        for change in tree.acl_changes() {
            let tenant = tree.tenants().owner_of(&change.path).map(|record| record.id.0);
            for (distance, at) in core::iter::successors(Some(&*change.path), |at| path::parent(at)).enumerate() {
                let kind = (at, distance.min(2), tenant, &change.before, &change.after);
                if registry.groups_at(at).next().is_some() && checked.insert(kind, ()).is_none() {
                    ended.extend(registry.groups_at(at).filter(|group| {
                        let key = registry.key(*group);
                        key.access.is_some() && key.depends_on(&change.path, tree) && key.is_affected_by(change)
                    }));
                }
            }
        }
        for group in ended {
            let Group { key, watches, .. } = self.live.registry().get(group);
            self.end_for_access(&key.clone(), watches.clone(), tree, out);
        }
    }

    /// Checks the watches of an outbox that catch up, against the ACLs that have changed since the last check.
    pub(super) fn check_lagging_access(&mut self, outbox: OutboxId, tree: &Tree, out: &mut Effects) {
        let Some(streams) = self.streams.get_mut(&outbox) else { return };
        let checked = core::mem::replace(&mut streams.access_checked, tree.applied());
        if self.history.acl_changes_after(checked).is_empty() {
            return;
        }
        let ended: Vec<_> = (streams.catch_up.groups())
            .filter(|(sent, group)| group.key.has_other_access_since(checked.max(*sent), &self.history, tree))
            .map(|(_, group)| (group.key.clone(), group.watches.clone()))
            .collect();
        for (key, watches) in ended {
            self.end_for_access(&key, watches, tree, out);
        }
    }

    /// Ends watches that have the same position, unless their outbox is closed.
    pub(super) fn end_for_access(&mut self, key: &GroupKey, watches: Vec<WatchId>, tree: &Tree, out: &mut Effects) {
        let Some(resume) = watches.iter().filter_map(|watch| self.remove(key.outbox, *watch)).min() else { return };
        let (error, compacted) = key.access_error(tree);
        let item = WatchItem::Canceled { error: Some(error), resume, compacted };
        out.outbox.push((key.outbox, Delivery::Watch { watches: watches.into(), item }));
    }
}
