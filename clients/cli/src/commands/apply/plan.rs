//! `Plan`: the difference between the wanted znodes and the present ones.

use std::collections::BTreeMap;

use bytes::Bytes;
use quorate_client::{Acl, CreateMode, Error, Reason, TreeNode};

use super::present::{Kept, Present};
use super::wanted::Wanted;
use crate::acl_entries::{acl_bytes, for_descendants};
use crate::commands::export_document::ImportedZnode;
use crate::commands::import::destination::unprotected;
use crate::exit::Failure;
use crate::exposure::{lineage_of, lineages_of, parent_of};

#[derive(Clone, Copy)]
pub(crate) enum Change<'a> {
    Create(&'a ImportedZnode),
    Update(&'a TreeNode, &'a ImportedZnode),
    Delete(&'a TreeNode),
}

impl<'a> Change<'a> {
    pub(crate) fn path(&self) -> &'a str {
        match self {
            Change::Create(new) => &new.path,
            Change::Update(old, _) | Change::Delete(old) => &old.path,
        }
    }

    pub(crate) fn created(&self) -> Option<&'a ImportedZnode> {
        match self {
            Change::Create(new) => Some(new),
            Change::Update(..) | Change::Delete(_) => None,
        }
    }

    /// The present znode that is updated or deleted.
    pub(crate) fn existing(&self) -> Option<&'a TreeNode> {
        match self {
            Change::Create(_) => None,
            Change::Update(old, _) | Change::Delete(old) => Some(old),
        }
    }

    /// Whether this difference from the source certainly existed already at `zxid`, the commit of this run. The subtree
    /// was read `before` that commit, and again `now`. Such a difference shows that the run has missed the write of
    /// another one.
    pub(super) fn was_due_at(&self, zxid: u64, before: &Present, now: &Present) -> bool {
        match self {
            Change::Update(old, _) | Change::Delete(old) => old.stat.mzxid < zxid,
            Change::Create(new) => {
                let parent = parent_of(&new.path).and_then(|parent| now.znodes.get(parent));
                before.znodes.contains_key(&new.path) && parent.is_some_and(|parent| parent.stat.pzxid <= zxid)
            }
        }
    }

    /// The data before and after the change.
    pub(super) fn data(&self) -> [Option<&'a Bytes>; 2] {
        match self {
            Change::Create(new) => [None, new.data.as_ref()],
            Change::Update(old, new) => [old.data.as_ref(), new.data.as_ref()],
            Change::Delete(old) => [old.data.as_ref(), None],
        }
    }
}

#[derive(Default)]
pub(crate) struct Plan<'a> {
    /// Creates and updates with parents first, then deletes with children first.
    pub(crate) changes: Vec<Change<'a>>,
    pub(crate) unchanged: Vec<&'a TreeNode>,
    /// The ACLs of deleted znodes that a new znode in the same place would not get.
    pub(crate) dropped_acls: BTreeMap<&'a str, &'a Acl>,
    /// What `--prune` or `undo` leaves.
    pub(crate) kept: BTreeMap<&'a str, Kept>,
}

impl<'a> Plan<'a> {
    pub(super) fn new(wanted: &'a Wanted, present: &'a Present, prune: bool) -> Plan<'a> {
        // A directory without a file for its data lacks that data, as it may lack a znode.
        let keeps_data = |TreeNode { path, stat, .. }: &TreeNode| {
            !prune || stat.data_length == 0 || present.belongs_to_others(path) || wanted.excludes_data_of(path)
        };
        let mut plan = Plan::default();
        for new in wanted.nodes.iter().chain(&present.missing_ancestors) {
            match present.znodes.get(&new.path) {
                None => plan.changes.push(Change::Create(new)),
                Some(old) if old.data == new.data => plan.unchanged.push(old),
                Some(old) if wanted.has_files && new.data.is_none() && keeps_data(old) => plan.unchanged.push(old),
                Some(old) => plan.changes.push(Change::Update(old, new)),
            }
        }
        plan.changes.sort_unstable_by_key(Change::path);
        if prune {
            plan.prune(wanted, present);
        }
        plan
    }

    /// Size of the longest ACL that a new znode inherits.
    pub(crate) fn inherited_bytes(&self, present: &Present) -> usize {
        let inherited = self.changes.iter().filter_map(|change| present.default_acl(change.path()));
        inherited.map(acl_bytes).max().unwrap_or(0)
    }

    fn prune(&mut self, source: &Wanted, present: &'a Present) {
        let wanted = lineages_of(source.nodes.iter().map(|node| &*node.path));
        let foreign = |path: &'a str| match present.foreign.get(path) {
            // Some clients make all parents containers, so one that the source has is an ordinary directory.
            None | Some(Kept::Container | Kept::Ttl) if wanted.contains(path) => None,
            None => source.excludes(present.znodes.get(path)?).then_some((path, Kept::Excluded)),
            Some(kept) => Some((path, *kept)),
        };
        let all = present.foreign.keys().chain(present.znodes.keys().rev());
        for path in all.filter(|path| !wanted.contains(path.as_str())) {
            if let Some((root, kept)) = lineage_of(path).filter_map(foreign).last() {
                let parents = lineage_of(root).skip(1).take_while(|parent| !wanted.contains(parent));
                self.kept.extend(parents.map(|parent| (parent, Kept::Parent)).chain([(root, kept)]));
            } else if !self.kept.contains_key(path.as_str()) {
                let old = &present.znodes[path];
                let place = lineage_of(path).find(|path| wanted.contains(path));
                let usual = place.and_then(|place| present.default_acl(place)).map_or_else(Acl::open, for_descendants);
                self.dropped_acls.extend(old.acl.iter().filter(|acl| **acl != usual).map(|acl| (path.as_str(), acl)));
                self.changes.push(Change::Delete(old));
            }
        }
    }
}

/// Checks that a present znode can hold the wanted data.
pub(super) fn check_place(new: &ImportedZnode, present: &Present) -> Result<(), Failure> {
    let path = &new.path;
    let is_protected = |acl: &Option<Acl>| acl.as_ref().is_some_and(Acl::is_for_subtree);
    if is_protected(&new.acl) && present.znodes.get(path).is_some_and(|old| !is_protected(&old.acl)) {
        return Err(unprotected(path));
    }
    match present.foreign.get(path) {
        Some(Kept::Unreadable) => {
            Err(Error::new(Reason::NoAuth, format!("you may not read {path}, so it cannot be compared")).into())
        }
        Some(Kept::Ttl) if matches!(new.mode, CreateMode::Ttl(_)) => Ok(()),
        Some(kept @ (Kept::Ephemeral | Kept::Ttl)) => {
            let advice = "delete the znode, or remove it from the source";
            Err(Failure::Other(format!("{path} would not last, because {}: {advice}", kept.as_str())))
        }
        None
        | Some(
            Kept::Container
            | Kept::Protected
            | Kept::Reserved
            | Kept::Excluded
            | Kept::Parent
            | Kept::Unknown
            | Kept::Later,
        ) => Ok(()),
    }
}
