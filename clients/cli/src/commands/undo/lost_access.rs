//! Keeps an undo from giving anybody access that they have lost since the earlier state.
//!
//! A znode that exists keeps its ACL. But a deleted one comes back with an ACL from the past, which has missed two
//! kinds of changes: those of its own ACL before its deletion, and those of its parent's ACL, which
//! `quorate access remove` and `quorate protect` would have passed on to it.
//!
//! Owners also take access away by creating a znode or its parent again with a stricter ACL. But anyone may have
//! created a znode there, and a stranger must not lock the owners out. So such a znode counts only if it shares an
//! owner with the earlier one, or is in a protected subtree.

use std::collections::{BTreeMap, BTreeSet};

use quorate_client::{Acl, AclEntry, Perms, Stat, TreeNode};

use super::last_acls::LastAcls;
use crate::acl_entries::{beyond, for_descendants, is_stricter, names};
use crate::commands::apply::present::Present;
use crate::exit::Failure;
use crate::exposure::{grants_all, lineage_of, parent_of};
use crate::text::escape_line;

/// Narrows the ACLs of the earlier `znodes` that were deleted since. Returns the paths whose ACLs it has changed. The
/// znodes are in an order with parents first, and `parent_acls` has the ACL that the parent of each had then.
pub(super) fn take_away(
    znodes: &mut [TreeNode],
    parent_acls: &BTreeMap<String, Acl>,
    last: &LastAcls,
    present: &Present,
) -> Result<BTreeSet<String>, Failure> {
    // The ACLs of the znodes that come back.
    let mut coming: BTreeMap<String, Acl> = BTreeMap::new();
    let mut narrowed = BTreeSet::new();
    for znode in znodes {
        let Some(then) = znode.acl.clone() else { continue };
        let own = last.at(&znode.path).find(|(deletion, _)| deletion.stat.czxid == znode.stat.czxid);
        let mut acl = own.map_or_else(|| then.clone(), |(_, own)| with_own_changes(&then, own));
        if !present.znodes.contains_key(&znode.path) {
            acl = after_successors(acl, znode, last);
            if let Some(before) = parent_acls.get(&znode.path) {
                let acl_after = |path: &str| coming.get(path).or_else(|| present.acl(path));
                let parent = parent_of(&znode.path).unwrap_or("/");
                let is_protected = lineage_of(parent).filter_map(acl_after).any(Acl::is_for_subtree);
                let is_new_parent = present.stat(parent).is_some_and(|now| now.czxid > znode.stat.czxid);
                acl = match acl_after(parent) {
                    Some(after) if is_new_parent => {
                        let (acl, deleted_with) = after_deleted_parents(acl, znode, before, last);
                        let narrow = |acl, former| under_new_parent(acl, former, after, is_protected);
                        let rest = [deleted_with, before].into_iter().try_fold(acl, narrow);
                        rest.ok_or_else(|| nobody_left(znode, parent))?
                    }
                    Some(after) => with_parents_changes(acl, before, after, is_protected),
                    None => acl,
                };
            }
            coming.insert(znode.path.clone(), acl.clone());
            if acl != then {
                narrowed.insert(znode.path.clone());
            }
        }
        znode.acl = Some(acl);
    }
    Ok(narrowed)
}

/// Takes away what the later znodes at the same path did not grant.
fn after_successors(mut acl: Acl, znode: &TreeNode, last: &LastAcls) -> Acl {
    for (deletion, successor) in last.at(&znode.path).filter(|(deletion, _)| deletion.stat.czxid > znode.stat.czxid) {
        if is_of_owners(successor, &deletion.stat, &acl) {
            acl = without_newcomers(&with_own_changes(&acl, successor), &acl).unwrap_or(acl);
        }
    }
    acl
}

/// Takes away what the parent had lost at each of its deletions. `before` is its earlier ACL. Also returns the ACL with
/// which the earlier parent was deleted.
fn after_deleted_parents<'a>(mut acl: Acl, znode: &TreeNode, before: &'a Acl, last: &'a LastAcls) -> (Acl, &'a Acl) {
    let parent = parent_of(&znode.path).unwrap_or("/");
    let mut deleted_with = before;
    for (deletion, after) in last.at(parent).filter(|(deletion, _)| deletion.zxid > znode.stat.czxid) {
        if deletion.stat.czxid <= znode.stat.czxid {
            acl = with_parents_changes(acl, before, after, after.is_for_subtree());
            deleted_with = after;
        } else if is_of_owners(after, &deletion.stat, before) {
            acl = under_new_parent(acl.clone(), before, after, false).unwrap_or(acl);
        }
    }
    (acl, deleted_with)
}

/// Whether a znode that was created again, and deleted with this ACL and stat, speaks for the earlier owners.
fn is_of_owners(successor: &Acl, stat: &Stat, earlier: &Acl) -> bool {
    // Everybody owns an open znode, so it takes more than a private successor to close it.
    let was_closed = stat.aversion != 0 || successor.is_for_subtree();
    shares_an_owner(earlier, successor) && (was_closed || !grants_all(earlier, Perms::ADMIN))
}

/// As [`with_parents_changes`], for a parent that was created again. Returns `None` if nobody keeps access.
fn under_new_parent(acl: Acl, before: &Acl, after: &Acl, is_protected: bool) -> Option<Acl> {
    if !is_protected && !shares_an_owner(before, after) {
        return Some(acl);
    }
    without_newcomers(&with_parents_changes(acl.clone(), before, after, is_protected), &acl)
}

fn nobody_left(znode: &TreeNode, parent: &str) -> Failure {
    Failure::Other(format!(
        "nothing was changed: {} was created again without access for any of the users of {}; give one of them their \
         former permissions on it, or undo only the other znodes",
        escape_line(parent),
        escape_line(&znode.path)
    ))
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
/// Returns `None` if nothing is left.
fn without_newcomers(acl: &Acl, earlier: &Acl) -> Option<Acl> {
    let rest = without(acl, &Vec::from_iter(beyond(acl, earlier)));
    (!for_descendants(&rest).0.is_empty()).then_some(rest)
}

/// The owners of the `earlier` ACL are its administrators. If it has none, they are its writers, or else its readers.
fn shares_an_owner(earlier: &Acl, other: &Acl) -> bool {
    let is_granted = |perms: &Perms| earlier.0.iter().any(|entry| entry.perms.contains(*perms));
    let perms = [Perms::ADMIN, Perms::WRITE].into_iter().find(is_granted).unwrap_or(Perms::READ);
    let is_owner = |entry: &&AclEntry| entry.perms.contains(perms);
    other.0.iter().filter(is_owner).any(|new| {
        let is_same =
            |old: &AclEntry| old.scheme == "world" || new.scheme == "world" || names(old, &new.scheme, &new.id);
        earlier.0.iter().filter(is_owner).any(is_same)
    })
}

fn without(acl: &Acl, lost: &[AclEntry]) -> Acl {
    let reduce = |entry: &AclEntry| {
        let same = lost.iter().filter(|lost| names(lost, &entry.scheme, &entry.id));
        let perms = same.fold(entry.perms.0, |perms, lost| perms & !lost.perms.0);
        (perms != 0 || entry.perms.0 == 0).then(|| AclEntry { perms: Perms(perms), ..entry.clone() })
    };
    Acl(acl.0.iter().filter_map(reduce).collect())
}
