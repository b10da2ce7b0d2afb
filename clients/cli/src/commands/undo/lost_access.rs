//! Keeps an undo from giving anybody access that they have lost since the earlier state.
//!
//! A znode that exists keeps its ACL. But a deleted one comes back with an ACL from the past, which has missed two
//! kinds of changes: those of its own ACL before its deletion, and those of its parent's ACL, which
//! `quorate access remove` and `quorate protect` would have passed on to it.

use std::collections::{BTreeMap, BTreeSet};

use quorate_client::{Acl, AclEntry, Client, Error, Perms, TreeNode};

use super::changes::{Changes, PastChange};
use super::past_znodes;
use crate::acl_entries::{beyond, for_descendants, is_stricter, names};
use crate::commands::apply::present::Present;
use crate::exposure::{grants_all, lineage_of, parent_of};
use crate::state::State;

/// Narrows the ACLs of the `znodes` that were deleted since the `state`. Returns the paths whose ACLs it has changed.
/// `ancestors` has further znodes of that state. The znodes are in an order with parents first.
pub(super) async fn take_away(
    znodes: &mut [TreeNode],
    ancestors: &BTreeMap<String, TreeNode>,
    changes: &Changes,
    state: State<'_>,
    client: &Client,
    top: &str,
    present: &Present,
) -> Result<BTreeSet<String>, Error> {
    let is_deleted =
        |znode: &&TreeNode| present.znodes.get(&znode.path).is_none_or(|now| now.stat.czxid != znode.stat.czxid);
    let deletions = znodes
        .iter()
        .filter(is_deleted)
        .filter_map(|znode| Some((&*znode.path, deletion_with_new_acl(znode, changes)?)));
    let deletions: BTreeMap<&str, PastChange> = deletions.collect();
    let mut last = past_znodes::before(client, top, deletions.clone()).await?;
    last.retain(|path, _| deletions.contains_key(path.as_str()));

    let acl_of = |znode: &TreeNode| Some((znode.path.clone(), znode.acl.clone()?));
    let mut earlier: BTreeMap<String, Acl> = ancestors.values().chain(&*znodes).filter_map(acl_of).collect();
    if let Some(parent) = znodes.first().filter(is_deleted).and_then(|highest| parent_of(&highest.path))
        && !earlier.contains_key(parent)
        && client.exists(parent).await.is_ok_and(|found| found.stat.is_some_and(|stat| stat.aversion != 0))
    {
        earlier.extend(state.znode(client, parent).await?.as_ref().and_then(acl_of));
    }

    // The ACLs of the znodes that come back.
    let mut coming: BTreeMap<String, Acl> = BTreeMap::new();
    let mut narrowed = BTreeSet::new();
    for znode in znodes.iter_mut().filter(|znode| is_deleted(&&**znode)) {
        let Some(then) = znode.acl.clone() else { continue };
        let acl_after = |path: &str| coming.get(path).or_else(|| present.acl(path));
        let parent = parent_of(&znode.path).unwrap_or("/");
        let mut acl = match last.get(&znode.path).and_then(|last| last.acl.as_ref()) {
            Some(last) => with_own_changes(&then, last),
            None => then.clone(),
        };
        if let (Some(before), Some(after)) = (earlier.get(parent), acl_after(parent))
            && !present.znodes.contains_key(&znode.path)
        {
            let is_protected = lineage_of(parent).filter_map(acl_after).any(Acl::is_for_subtree);
            acl = with_parents_changes(acl, before, after, is_protected);
        }
        if !present.znodes.contains_key(&znode.path) {
            coming.insert(znode.path.clone(), acl.clone());
            narrowed.extend((acl != then).then(|| znode.path.clone()));
        }
        znode.acl = Some(acl);
    }
    Ok(narrowed)
}

/// The last deletion at the path of a znode, if the ACL may have been another one than in the earlier state.
fn deletion_with_new_acl(TreeNode { path, stat, .. }: &TreeNode, changes: &Changes) -> Option<PastChange> {
    let has_new_acl = |deletion: &&PastChange| match deletion.stat.czxid.cmp(&stat.czxid) {
        std::cmp::Ordering::Less => false,
        std::cmp::Ordering::Equal => deletion.stat.aversion != stat.aversion,
        std::cmp::Ordering::Greater => deletion.stat.aversion != 0,
    };
    changes.paths.get(path)?.deletions.iter().find(has_new_acl).copied()
}

/// `last` is the ACL with which the znode was deleted.
fn with_own_changes(then: &Acl, last: &Acl) -> Acl {
    if grants_all(last, Perms::READ) && !grants_all(then, Perms::READ) {
        // The znode was opened for another value than the one that comes back.
        return without(then, &Vec::from_iter(beyond(then, last)));
    }
    let has_protection = last.is_for_subtree() && !then.is_for_subtree();
    if is_stricter(last, then) || has_protection { last.clone() } else { then.clone() }
}

/// `before` and `after` are the ACLs of the parent. Outside of a protected subtree, a parent is often closed to the
/// public on its own, so only the losses of named callers count.
fn with_parents_changes(acl: Acl, before: &Acl, after: &Acl, is_protected: bool) -> Acl {
    let lost = Vec::from_iter(beyond(before, after).filter(|entry| is_protected || entry.scheme != "world"));
    let rest = without(&acl, &lost);
    let has_followed_parent = is_protected && acl == for_descendants(before);
    if rest != acl && (has_followed_parent || for_descendants(&rest).0.is_empty()) {
        for_descendants(after)
    } else {
        rest
    }
}

fn without(acl: &Acl, lost: &[AclEntry]) -> Acl {
    let reduce = |entry: &AclEntry| {
        let same = lost.iter().filter(|lost| names(lost, &entry.scheme, &entry.id));
        let perms = same.fold(entry.perms.0, |perms, lost| perms & !lost.perms.0);
        (perms != 0 || entry.perms.0 == 0).then(|| AclEntry { perms: Perms(perms), ..entry.clone() })
    };
    Acl(acl.0.iter().filter_map(reduce).collect())
}
