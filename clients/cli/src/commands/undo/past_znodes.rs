//! `PastZnodes`: znodes as they were just before certain changes, from as few reads of past trees as possible.
//!
//! The stat in a change tells whether an earlier state already has the znode as it was then. So one read mostly serves
//! all changes.

use std::collections::BTreeMap;

use futures_util::TryStreamExt as _;
use quorate_client::{Acl, Client, Error, EventKind, PointInTime, Reason, Stat, TreeNode};

use super::changes::PastChange;
use crate::exposure::{lineage_of, lineages_of, parent_of};
use crate::state::State;

#[derive(Default)]
pub(super) struct PastZnodes {
    pub(super) znodes: BTreeMap<String, TreeNode>,
    /// For each of them below the top, its parent in the same state.
    pub(super) parents: BTreeMap<String, Parent>,
    /// The state from which the top is.
    pub(super) top_zxid: u64,
}

/// What the ACLs of a znode's children depend on.
pub(super) struct Parent {
    pub(super) stat: Stat,
    pub(super) acl: Acl,
}

impl Parent {
    pub(super) fn of(znode: &TreeNode) -> Option<Parent> {
        Some(Parent { stat: znode.stat, acl: znode.acl.clone()? })
    }

    /// Whether this is an earlier znode at the same path, or the same one with an earlier ACL.
    pub(super) fn is_older_than(&self, other: &Parent) -> bool {
        (self.stat.czxid, self.stat.aversion) < (other.stat.czxid, other.stat.aversion)
    }
}

impl PastZnodes {
    /// Takes the znodes of the state at `zxid`.
    pub(super) fn of(zxid: u64, subtree: &[TreeNode]) -> PastZnodes {
        let by_path = BTreeMap::from_iter(subtree.iter().map(|znode| (znode.path.as_str(), znode)));
        let parent = |znode: &TreeNode| Some((znode.path.clone(), Parent::of(by_path.get(parent_of(&znode.path)?)?)?));
        PastZnodes { znodes: BTreeMap::new(), parents: subtree.iter().filter_map(parent).collect(), top_zxid: zxid }
    }

    /// Reads the znodes before these changes, each with its ancestors in the subtree. A znode is missing if the caller
    /// may not read it, or if the txn of its change has created it.
    pub(super) async fn before(
        client: &Client,
        top: &str,
        mut changes: BTreeMap<&str, PastChange>,
    ) -> Result<PastZnodes, Error> {
        let mut found = PastZnodes::default();
        while !changes.is_empty() {
            found.read_before_first(client, top, &mut changes).await?;
        }
        Ok(found)
    }

    /// Reads the state before the first of the `changes`, and removes those for which it serves.
    pub(super) async fn read_before_first(
        &mut self,
        client: &Client,
        top: &str,
        changes: &mut BTreeMap<&str, PastChange>,
    ) -> Result<(), Error> {
        let Some(first) = changes.values().map(|change| change.zxid).min() else { return Ok(()) };
        let mut then: BTreeMap<String, TreeNode> = BTreeMap::new();
        match State::Past(PointInTime::Zxid(first - 1)).subtree(client, top).await {
            Err(error) if error.reason() == Reason::NoNode => {}
            subtree => {
                let needed = lineages_of(changes.keys().copied());
                let mut znodes = subtree?.znodes;
                while let Some(znode) = znodes.try_next().await? {
                    if needed.contains(znode.path.as_str()) {
                        then.insert(znode.path.clone(), znode);
                    }
                }
            }
        }
        let is_known = |path: &&str, change: &mut PastChange| {
            change.zxid == first || then.get(*path).is_some_and(|znode| is_just_before(znode, change))
        };
        for (path, _) in changes.extract_if(.., is_known) {
            let Some(znode) = then.get(path) else { continue };
            self.insert(znode, &then, first - 1);
            for ancestor in lineage_of(path).skip(1).filter_map(|path| then.get(path)) {
                if !self.znodes.contains_key(&ancestor.path) {
                    self.insert(ancestor, &then, first - 1);
                }
            }
        }
        Ok(())
    }

    /// Gives znodes the values that they had just before these changes. Ignores a change of another znode at the path.
    pub(super) async fn take_later_values(
        &mut self,
        client: &Client,
        top: &str,
        mut changes: BTreeMap<&str, PastChange>,
    ) -> Result<(), Error> {
        changes.retain(|path, PastChange { stat, .. }| {
            self.znodes.get(*path).is_some_and(|it| it.stat.czxid == stat.czxid && it.stat.version != stat.version)
        });
        let mut later = PastZnodes::before(client, top, changes.clone()).await?;
        for path in changes.into_keys() {
            if let (Some(znode), Some(later)) = (self.znodes.get_mut(path), later.znodes.remove(path)) {
                znode.data = later.data;
            }
        }
        Ok(())
    }

    /// Takes a znode that was read alone. It may have been found before, as an ancestor in an earlier state.
    pub(super) fn replace(&mut self, path: &str, znode: Option<TreeNode>) {
        self.parents.remove(path);
        self.znodes.remove(path);
        self.znodes.extend(znode.map(|znode| (znode.path.clone(), znode)));
    }

    fn insert(&mut self, znode: &TreeNode, state: &BTreeMap<String, TreeNode>, zxid: u64) {
        self.znodes.insert(znode.path.clone(), znode.clone());
        match parent_of(&znode.path).and_then(|parent| state.get(parent)) {
            Some(parent) => self.parents.extend(Parent::of(parent).map(|parent| (znode.path.clone(), parent))),
            None => self.top_zxid = zxid,
        }
    }
}

fn is_just_before(TreeNode { stat, .. }: &TreeNode, change: &PastChange) -> bool {
    let writes = i32::from(change.kind != EventKind::Deleted);
    stat.czxid == change.stat.czxid
        && stat.version.wrapping_add(writes) == change.stat.version
        && stat.aversion == change.stat.aversion
}
