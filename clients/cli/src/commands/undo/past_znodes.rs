//! `PastZnodes`: znodes as they were just before certain changes, from as few reads of past trees as possible.
//!
//! The stat in a change tells whether an earlier state already has the znode as it was then. So one read mostly serves
//! all changes.

use std::collections::BTreeMap;

use futures_util::TryStreamExt as _;
use quorate_client::{Acl, Client, Error, EventKind, PointInTime, Reason, TreeNode};

use super::changes::PastChange;
use crate::exposure::{lineage_of, lineages_of, parent_of};
use crate::state::State;

#[derive(Default)]
pub(super) struct PastZnodes {
    pub(super) znodes: BTreeMap<String, TreeNode>,
    /// For each of them below the top, the ACL that its parent had in the same state.
    pub(super) parent_acls: BTreeMap<String, Acl>,
    /// The state from which the top is.
    pub(super) top_zxid: u64,
}

impl PastZnodes {
    /// Takes the znodes of the state at `zxid`.
    pub(super) fn of(zxid: u64, subtree: &[TreeNode]) -> PastZnodes {
        let acls = BTreeMap::from_iter(subtree.iter().map(|znode| (znode.path.as_str(), &znode.acl)));
        let parent_acl = |znode: &TreeNode| Some((znode.path.clone(), (*acls.get(parent_of(&znode.path)?)?).clone()?));
        PastZnodes {
            znodes: BTreeMap::new(),
            parent_acls: subtree.iter().filter_map(parent_acl).collect(),
            top_zxid: zxid,
        }
    }

    /// Reads the znodes before these changes, each with its ancestors in the subtree. A znode is missing if the caller
    /// may not read it, or if the txn of its change has created it.
    pub(super) async fn before(
        client: &Client,
        top: &str,
        mut changes: BTreeMap<&str, PastChange>,
    ) -> Result<PastZnodes, Error> {
        let mut found = PastZnodes::default();
        while let Some(first) = changes.values().map(|change| change.zxid).min() {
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
                found.insert(znode, &then, first - 1);
                for ancestor in lineage_of(path).skip(1).filter_map(|path| then.get(path)) {
                    if !found.znodes.contains_key(&ancestor.path) {
                        found.insert(ancestor, &then, first - 1);
                    }
                }
            }
        }
        Ok(found)
    }

    fn insert(&mut self, znode: &TreeNode, state: &BTreeMap<String, TreeNode>, zxid: u64) {
        self.znodes.insert(znode.path.clone(), znode.clone());
        match parent_of(&znode.path).and_then(|parent| state.get(parent)) {
            Some(parent) => self.parent_acls.extend(parent.acl.clone().map(|acl| (znode.path.clone(), acl))),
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
