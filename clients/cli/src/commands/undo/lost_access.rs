//! Keeps an undo from giving anybody access that they have lost since the earlier state.
//!
//! A znode that exists keeps its ACL. But a deleted one comes back with an ACL from the past, which has missed two
//! kinds of changes: those of its own ACL before its deletion, and those of its parent's ACL, which
//! `quorate access remove` and `quorate protect` would have passed on to it.

use std::collections::{BTreeMap, BTreeSet};

use quorate_client::{Acl, AclEntry, Client, Error, Perms, PointInTime, TreeNode};

use super::changes::{Changes, PastChange};
use super::past_znodes;
use crate::acl_entries::{beyond, for_descendants, is_stricter, names};
use crate::commands::apply::present::Present;
use crate::exposure::{grants_all, lineage_of, parent_of};
use crate::state::State;

/// The ACLs with which znodes were deleted, where those may differ from the ones in the earlier state.
#[derive(Default)]
pub(super) struct LastAcls {
    /// Of the znodes of that state.
    own: BTreeMap<String, Acl>,
    /// Of the last znodes that were created again at their paths.
    of_successors: BTreeMap<String, Acl>,
}

impl LastAcls {
    pub(super) async fn read(
        znodes: &[TreeNode],
        changes: &Changes,
        client: &Client,
        top: &str,
        present: &Present,
    ) -> Result<LastAcls, Error> {
        let mut own = BTreeMap::new();
        let mut of_successors = BTreeMap::new();
        for TreeNode { path, stat, .. } in znodes.iter().filter(|znode| is_deleted(znode, present)) {
            let deletions = changes.at(path).map_or(&[][..], |at_path| &at_path.deletions);
            let has_new_acl = |last: &&PastChange| last.stat.czxid == stat.czxid && last.stat.aversion != stat.aversion;
            own.extend(deletions.iter().find(has_new_acl).map(|last| (path.as_str(), *last)));
            let is_successor = |last: &&PastChange| last.stat.czxid > stat.czxid && !last.stat.is_ephemeral();
            of_successors.extend(deletions.first().filter(is_successor).map(|last| (path.as_str(), *last)));
        }
        let own = acls_before(own, client, top).await?;
        Ok(LastAcls { own, of_successors: acls_before(of_successors, client, top).await? })
    }
}

async fn acls_before(
    mut deletions: BTreeMap<&str, PastChange>,
    client: &Client,
    top: &str,
) -> Result<BTreeMap<String, Acl>, Error> {
    let mut znodes = Vec::new();
    for (ancestor, deletion) in Vec::from_iter(deletions.extract_if(.., |path, _| path.len() < top.len())) {
        znodes.extend(State::Past(PointInTime::Zxid(deletion.zxid - 1)).znode(client, ancestor).await?);
    }
    let found = past_znodes::before(client, top, deletions.clone()).await?;
    znodes.extend(found.into_values().filter(|znode| deletions.contains_key(znode.path.as_str())));
    Ok(znodes.iter().filter_map(acl_of).collect())
}

/// Narrows the ACLs of the `znodes` that were deleted since the `state`. Returns the paths whose ACLs it has changed.
/// `ancestors` has further znodes of that state. The znodes are in an order with parents first.
pub(super) async fn take_away(
    znodes: &mut [TreeNode],
    ancestors: &BTreeMap<String, TreeNode>,
    last: &LastAcls,
    state: State<'_>,
    client: &Client,
    present: &Present,
) -> Result<BTreeSet<String>, Error> {
    let mut earlier: BTreeMap<String, Acl> = ancestors.values().chain(&*znodes).filter_map(acl_of).collect();
    // The present stat of the znode above all of them.
    let mut above = None;
    if let Some(highest) = znodes.first().filter(|znode| is_deleted(znode, present))
        && let Some(parent) = parent_of(&highest.path).filter(|parent| !earlier.contains_key(*parent))
    {
        above = client.exists(parent).await.ok().and_then(|found| Some((parent.to_owned(), found.stat?)));
        if above.as_ref().is_some_and(|(_, stat)| stat.aversion != 0 || stat.czxid > highest.stat.czxid) {
            earlier.extend(state.znode(client, parent).await?.as_ref().and_then(acl_of));
        }
    }
    let present_czxid = |path: &str| match &above {
        Some((parent, stat)) if parent == path => Some(stat.czxid),
        _ => present.znodes.get(path).map(|znode| znode.stat.czxid),
    };

    // The ACLs of the znodes that come back.
    let mut coming: BTreeMap<String, Acl> = BTreeMap::new();
    let mut narrowed = BTreeSet::new();
    for znode in znodes.iter_mut().filter(|znode| is_deleted(znode, present)) {
        let Some(then) = znode.acl.clone() else { continue };
        let acl_after = |path: &str| coming.get(path).or_else(|| present.acl(path));
        let parent = parent_of(&znode.path).unwrap_or("/");
        let mut acl = last.own.get(&znode.path).map_or_else(|| then.clone(), |own| with_own_changes(&then, own));
        if !present.znodes.contains_key(&znode.path) {
            if let Some(successor) = last.of_successors.get(&znode.path) {
                acl = without_newcomers(&with_own_changes(&acl, successor), &acl);
            }
            if let (Some(before), Some(after)) = (earlier.get(parent), acl_after(parent)) {
                let is_protected = lineage_of(parent).filter_map(acl_after).any(Acl::is_for_subtree);
                let changed = with_parents_changes(acl.clone(), before, after, is_protected);
                let is_new_parent = present_czxid(parent).is_some_and(|czxid| czxid > znode.stat.czxid);
                acl = if is_new_parent { without_newcomers(&changed, &acl) } else { changed };
            }
            coming.insert(znode.path.clone(), acl.clone());
            narrowed.extend((acl != then).then(|| znode.path.clone()));
        }
        znode.acl = Some(acl);
    }
    Ok(narrowed)
}

fn is_deleted(znode: &TreeNode, present: &Present) -> bool {
    present.znodes.get(&znode.path).is_none_or(|now| now.stat.czxid != znode.stat.czxid)
}

fn acl_of(znode: &TreeNode) -> Option<(String, Acl)> {
    Some((znode.path.clone(), znode.acl.clone()?))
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

/// `before` and `after` are the ACLs of the parent. Outside of a protected subtree, the public often loses only the
/// right to change a parent, so its losses count only if it may no longer read.
fn with_parents_changes(acl: Acl, before: &Acl, after: &Acl, is_protected: bool) -> Acl {
    let is_closed = is_protected || grants_all(before, Perms::READ) && !grants_all(after, Perms::READ);
    let lost = Vec::from_iter(beyond(before, after).filter(|entry| is_closed || entry.scheme != "world"));
    let rest = without(&acl, &lost);
    let has_followed_parent = is_closed && acl == for_descendants(before);
    if rest != acl && (has_followed_parent || for_descendants(&rest).0.is_empty()) {
        for_descendants(after)
    } else {
        rest
    }
}

/// Anyone may have created a znode again, so the ACL that follows from it must grant nothing beyond the `earlier` one.
fn without_newcomers(acl: &Acl, earlier: &Acl) -> Acl {
    let rest = without(acl, &Vec::from_iter(beyond(acl, earlier)));
    if for_descendants(&rest).0.is_empty() { earlier.clone() } else { rest }
}

fn without(acl: &Acl, lost: &[AclEntry]) -> Acl {
    let reduce = |entry: &AclEntry| {
        let same = lost.iter().filter(|lost| names(lost, &entry.scheme, &entry.id));
        let perms = same.fold(entry.perms.0, |perms, lost| perms & !lost.perms.0);
        (perms != 0 || entry.perms.0 == 0).then(|| AclEntry { perms: Perms(perms), ..entry.clone() })
    };
    Acl(acl.0.iter().filter_map(reduce).collect())
}
