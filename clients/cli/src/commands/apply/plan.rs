//! `Plan`: the difference between the wanted znodes and the present ones.

use std::collections::{BTreeMap, HashSet};

use bytes::Bytes;
use quorate_client::{Acl, CreateMode, Error, Reason, TreeNode};

use super::present::{Kept, Present};
use crate::commands::export_document::ImportedZnode;
use crate::commands::import::destination::unprotected;
use crate::exit::Failure;
use crate::exposure::lineage_of;

#[derive(Clone, Copy)]
pub(super) enum Change<'a> {
    Create(&'a ImportedZnode),
    Update(&'a TreeNode, &'a ImportedZnode),
    Delete(&'a TreeNode),
}

impl<'a> Change<'a> {
    pub(super) fn path(&self) -> &'a str {
        match self {
            Change::Create(new) => &new.path,
            Change::Update(old, _) | Change::Delete(old) => &old.path,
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
pub(super) struct Plan<'a> {
    /// Creates and updates with parents first, then deletes with children first.
    pub(super) changes: Vec<Change<'a>>,
    pub(super) unchanged: usize,
    /// What `--prune` leaves.
    pub(super) kept: BTreeMap<&'a str, Kept>,
}

impl<'a> Plan<'a> {
    pub(super) fn new(wanted: &'a [ImportedZnode], present: &'a Present, prune: bool) -> Result<Plan<'a>, Failure> {
        let mut plan = Plan::default();
        for new in wanted {
            check_place(new, present)?;
            match present.znodes.get(&new.path) {
                None => plan.changes.push(Change::Create(new)),
                Some(old) if old.data != new.data => plan.changes.push(Change::Update(old, new)),
                Some(_) => plan.unchanged += 1,
            }
        }
        plan.changes.sort_unstable_by_key(Change::path);
        if prune {
            plan.prune(&wanted.iter().flat_map(|node| lineage_of(&node.path)).collect(), present);
        }
        Ok(plan)
    }

    fn prune(&mut self, wanted: &HashSet<&str>, present: &'a Present) {
        // Some clients make all parents containers, so one that the source has is an ordinary directory.
        let foreign = |path: &'a str| match *present.foreign.get(path)? {
            Kept::Container | Kept::Ttl if wanted.contains(path) => None,
            kept => Some((path, kept)),
        };
        let all = present.foreign.keys().chain(present.znodes.keys().rev());
        for path in all.filter(|path| !wanted.contains(path.as_str())) {
            if let Some((top, kept)) = lineage_of(path).filter_map(foreign).last() {
                let parents = lineage_of(top).skip(1).take_while(|parent| !wanted.contains(parent));
                self.kept.extend(parents.map(|parent| (parent, Kept::Parent)).chain([(top, kept)]));
            } else if !self.kept.contains_key(path.as_str()) {
                self.changes.push(Change::Delete(&present.znodes[path]));
            }
        }
    }
}

/// Checks that a present znode can hold the wanted data.
fn check_place(new: &ImportedZnode, present: &Present) -> Result<(), Failure> {
    let (path, is_protected) = (&new.path, |acl: &Option<Acl>| acl.as_ref().is_some_and(Acl::is_for_subtree));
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
        None | Some(Kept::Container | Kept::Protected | Kept::Reserved | Kept::Parent) => Ok(()),
    }
}
