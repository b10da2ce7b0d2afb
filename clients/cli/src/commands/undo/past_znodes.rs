//! Reads znodes as they were just before certain changes, with as few reads of past trees as possible.
//!
//! The stat in a change tells whether an earlier state already has the znode as it was then. So one read mostly serves
//! all changes.

use std::collections::BTreeMap;

use futures_util::TryStreamExt as _;
use quorate_client::{Client, Error, EventKind, PointInTime, Reason, TreeNode};

use super::changes::PastChange;
use crate::exposure::{lineage_of, lineages_of};
use crate::state::State;

/// Returns the znodes before these changes, each with its ancestors in the subtree. A znode is missing if the caller
/// may not read it, or if the txn of its change has created it.
pub(super) async fn before(
    client: &Client,
    top: &str,
    mut changes: BTreeMap<&str, PastChange>,
) -> Result<BTreeMap<String, TreeNode>, Error> {
    let mut found = BTreeMap::new();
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
            found.insert(path.to_owned(), znode.clone());
            for ancestor in lineage_of(path).skip(1).filter_map(|path| then.get(path)) {
                found.entry(ancestor.path.clone()).or_insert_with(|| ancestor.clone());
            }
        }
    }
    Ok(found)
}

fn is_just_before(TreeNode { stat, .. }: &TreeNode, change: &PastChange) -> bool {
    let writes = i32::from(change.kind != EventKind::Deleted);
    stat.czxid == change.stat.czxid
        && stat.version.wrapping_add(writes) == change.stat.version
        && stat.aversion == change.stat.aversion
}
