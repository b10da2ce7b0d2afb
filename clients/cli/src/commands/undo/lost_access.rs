//! Keeps an undo from giving anybody access that they have lost since the earlier state.
//!
//! A znode that exists keeps its ACL. But a deleted one comes back with an ACL from the past, which has missed two
//! kinds of changes: those of its own ACL before its deletion, and those of its parent's ACL, which
//! `quorate access remove` and `quorate protect` would have passed on to it.
//!
//! Owners also take access away by creating a znode or its parent again with a stricter ACL. But anyone may have
//! created a znode there, and a stranger must not lock the owners out. So such a znode counts only if it shares an
//! owner with the earlier one, or is in a protected subtree.
//!
//! Nobody gains access in this way, unless the znode had its parent's ACL in a protected subtree, was open to all, or was
//! handed over to them. If a znode would lose all its owners, only the user knows whether they have left or have got
//! other identities.

use std::collections::{BTreeMap, BTreeSet};

use quorate_client::{Acl, AclEntry, Identity, Perms, Stat, TreeNode};

use super::last_acls::{Deletion, LastAcls};
use super::past_znodes::Parent;
use crate::acl_entries::{beyond, for_descendants, has_masked_digest, is_masked, is_personal, is_stricter, names};
use crate::commands::apply::present::Present;
use crate::exit::Failure;
use crate::exposure::{grants_all, lineage_of, parent_of};
use crate::text::escape_line;

pub(super) struct LostAccess<'a> {
    pub(super) last: &'a LastAcls,
    /// The identities of the user who runs the command.
    pub(super) caller: &'a [Identity],
    /// Whether a znode that would lose all its owners keeps them. Otherwise the undo is refused.
    pub(super) keeps_owners: bool,
    /// The present ACLs; `None` for those that the caller may not see.
    pub(super) above_chroot: Vec<Option<Acl>>,
    /// The paths of the znodes that were open, and in no protected subtree.
    pub(super) merely_open: BTreeSet<String>,
}

/// The paths of the znodes that come back with other ACLs than they had.
#[derive(Default)]
pub(super) struct Narrowed {
    pub(super) paths: BTreeSet<String>,
    /// Those that also lack digests, because the caller may not see them.
    pub(super) without_digests: BTreeSet<String>,
}

/// The parent of a znode that comes back.
#[derive(Clone, Copy)]
struct Place<'a> {
    /// In the earlier state.
    before: &'a Parent,
    /// Its ACL after the undo.
    after: &'a Acl,
    is_protected: bool,
    /// Whether it was created again.
    is_new: bool,
}

impl LostAccess<'_> {
    /// Narrows the ACLs of the earlier `znodes` that were deleted since. The znodes are in an order with parents first,
    /// and `parents` has the parent of each as it was then.
    pub(super) fn take_away(
        &self,
        znodes: &mut [TreeNode],
        parents: &BTreeMap<String, Parent>,
        present: &Present,
    ) -> Result<Narrowed, Failure> {
        // The znodes that come back: with only their own changes, and the ACLs that they end up with.
        let mut coming: BTreeMap<String, (Parent, Acl)> = BTreeMap::new();
        // The ACLs that those with own changes would have now, had they not been deleted.
        let mut undeleted: BTreeMap<String, Acl> = BTreeMap::new();
        let mut narrowed = Narrowed::default();
        for znode in znodes {
            let Some(then) = znode.acl.clone() else { continue };
            let own = self.last.at(&znode.path).find(|deletion| deletion.change.stat.czxid == znode.stat.czxid);
            if present.znodes.contains_key(&znode.path) {
                if let Some(own) = own.filter(|own| had_same_value(own, znode))
                    && !(grants_all(&then, Perms::READ) && self.is_as_closed(znode, &own.acl, present))
                {
                    znode.acl = Some(self.with_last_readers(then, &own.acl));
                }
                continue;
            }
            let parent = parent_of(&znode.path).unwrap_or("/");
            let acl_after = |path: &str| coming.get(path).map(|(_, acl)| acl).or_else(|| present.acl(path));
            let acls_above =
                || lineage_of(&znode.path).skip(1).map(acl_after).chain(self.above_chroot.iter().map(Option::as_ref));
            let coming_parent = coming.get(parent).map(|(parent, _)| parent);
            let stat = coming_parent.map(|it| &it.stat).or_else(|| present.stat(parent));
            let place = parents.get(&znode.path).zip(acl_after(parent)).map(|(before, after)| Place {
                before,
                after,
                is_protected: acls_above().flatten().any(Acl::is_for_subtree),
                is_new: stat.is_some_and(|stat| stat.czxid != before.stat.czxid),
            });
            let mut acl = then.clone();
            if let Some(own) = own {
                let later = place.map(|place| Place { after: undeleted.get(parent).unwrap_or(place.after), ..place });
                let last = self.without_leavers(own, &then, znode, later);
                acl = self.after_own_changes(&then, znode, own, &last).ok_or_else(|| no_owner_left(znode))?;
                acl = without_mere_public(&acl, &last);
                undeleted.insert(znode.path.clone(), last);
            }
            let as_parent = Parent { stat: znode.stat, acl: acl.clone() };
            acl = self.after_successors(acl, znode);
            if let Some(place @ Place { before, after, .. }) = place {
                if coming_parent.is_some_and(|it| it.is_older_than(before) && is_stricter(&it.acl, &before.acl)) {
                    return Err(parent_is_older(znode, parent));
                }
                let rest = self.after_parents(acl.clone(), znode, &before.acl, place);
                acl = self.with_an_owner(rest, &acl, after).ok_or_else(|| no_owner_left(znode))?;
            }
            if acl != then {
                narrowed.paths.insert(znode.path.clone());
            }
            znode.acl = Some(acl.clone());
            if has_masked_digest(&acl) && !has_masked_digest(&then) {
                // The caller cannot write these digests of a later ACL, but the znode may be able to inherit them.
                let may_be_protected = acls_above().any(|acl| acl.is_none_or(Acl::is_for_subtree));
                let parents_acl = acls_above().next().flatten();
                let is_safe = parents_acl.is_some_and(|now| self.adds_only_newcomers(znode, &acl, now, present));
                let inherits = place.is_some_and(|place| place.is_protected && acl == for_descendants(place.after))
                    || may_be_protected && is_safe && self.merely_open.contains(&znode.path);
                if inherits {
                    znode.acl = None;
                } else {
                    znode.acl = Some(without_masked_digests(&acl));
                    narrowed.without_digests.insert(znode.path.clone());
                }
            }
            let inherited = place.map_or(acl, |place| for_descendants(place.after));
            coming.insert(znode.path.clone(), (as_parent, znode.acl.clone().unwrap_or(inherited)));
        }
        Ok(narrowed)
    }

    /// Whether the ACL `now` may take the place of a znode's `acl`. It may add only users who are new to the subtree:
    /// no deleted znode has withheld access from them, and they come from an ancestor that was never deleted, or from a
    /// later grant inside of its protection.
    fn adds_only_newcomers(&self, znode: &TreeNode, acl: &Acl, now: &Acl, present: &Present) -> bool {
        let gains = Acl(beyond(now, acl).collect());
        if gains.0.is_empty() {
            return true;
        }
        let is_new = |path: &&str| present.stat(path).is_some_and(|now| now.czxid > znode.stat.czxid);
        let (new_paths, old_paths): (Vec<_>, Vec<_>) = lineage_of(&znode.path).partition(is_new);
        let old_acls = old_paths.into_iter().filter_map(|path| present.acl(path));
        let stayed_protected = old_acls.chain(self.above_chroot.iter().flatten()).any(Acl::is_for_subtree);
        let has_passed_on =
            |path: &str| self.last.at(path).next().is_some() && !self.last.at(path).any(|it| has_withheld(it, &gains));
        let has_inherited = |path: &str| {
            let parents_acl = match parent_of(path) {
                Some(parent) => present.acl(parent),
                None => self.above_chroot.first().and_then(Option::as_ref),
            };
            parents_acl.is_some_and(|parents_acl| !is_stricter(parents_acl, &gains))
        };
        let has_later_grant = |path: &str| stayed_protected && present.stat(path).is_some_and(|now| now.aversion != 0);
        !acl.is_for_subtree()
            && has_passed_on(&znode.path)
            && new_paths.into_iter().all(|path| has_passed_on(path) && (has_inherited(path) || has_later_grant(path)))
    }

    /// Whether a znode that was created again is private, and has the users of the `last` ACL or newcomers. Masked
    /// digests count by their names, which is enough for a value that was public.
    fn is_as_closed(&self, znode: &TreeNode, last: &Acl, present: &Present) -> bool {
        let Some(now) = present.acl(&znode.path) else { return false };
        !grants_all(now, Perms::READ) && self.adds_only_newcomers(znode, last, now, present)
    }

    /// For a znode that was created again. It keeps its present ACL, which has to suit the readers of the earlier value.
    fn with_last_readers(&self, then: Acl, last: &Acl) -> Acl {
        if !is_stricter(last, &then) || grants_all(last, Perms::READ) {
            return then;
        }
        with_protection_of(self.with_callers_identities(&for_descendants(last)), &then)
    }

    /// The last ACL of a znode, without the users who came after the earlier state and have left the parent since the
    /// deletion. If these were all its owners, those of the parent take their place. A znode that stayed open follows a
    /// later protection.
    fn without_leavers(&self, own: &Deletion, then: &Acl, znode: &TreeNode, place: Option<Place<'_>>) -> Acl {
        let (Some(place), Some(parents_acl)) = (place, &own.parents_acl) else { return own.acl.clone() };
        let is_protected_since = place.is_protected && has_closed(parents_acl, place.after);
        let stayed_open = is_unowned(then) && !is_stricter(&own.acl, then) && !own.acl.is_for_subtree();
        if stayed_open && is_protected_since {
            return for_descendants(place.after);
        }
        let earlier_users = if is_unowned(then) && own.acl != *then { &[] } else { then.0.as_slice() };
        let mut rest = self.after_parents(own.acl.clone(), znode, &without(parents_acl, earlier_users), place);
        if has_lost_owners(&rest, &own.acl) {
            rest.0.extend(owners_of(place.after));
        }
        rest
    }

    /// `last` is the ACL of the znode's `own` deletion, without leavers. Returns `None` if no owner is left.
    fn after_own_changes(&self, then: &Acl, znode: &TreeNode, own: &Deletion, last: &Acl) -> Option<Acl> {
        let rest = self.with_own_changes(then, last);
        if is_unowned(then) && rest != *then {
            return self.with_an_owner(rest, &own.acl, &own.acl);
        }
        let may_see_value =
            grants_all(then, Perms::READ) || had_same_value(own, znode) && !grants_all(last, Perms::READ);
        let has_changed_hands_again = has_lost_owners(&without_newcomers(last, &own.acl), &own.acl);
        let was_handed_back = self.last.at(&znode.path).any(|Deletion { change, acl, .. }| {
            change.stat.czxid > znode.stat.czxid && is_of_owners(acl, &change.stat, then)
        });
        if has_lost_owners(&rest, then) && may_see_value && !has_changed_hands_again && !was_handed_back {
            return Some(last.clone());
        }
        self.with_an_owner(rest, then, &own.acl)
    }

    /// What both the earlier ACL of a znode and its `last` one grant.
    fn with_own_changes(&self, then: &Acl, last: &Acl) -> Acl {
        let gains_protection = last.is_for_subtree() && !then.is_for_subtree();
        if !is_stricter(last, then) && !gains_protection {
            return then.clone();
        }
        if is_unowned(then) {
            return last.clone();
        }
        let rest = without(then, &Vec::from_iter(beyond(then, &self.with_callers_identities(last))));
        let rest = with_former_public(rest, then, last);
        if gains_protection { with_protection_of(rest, last) } else { rest }
    }

    /// Takes away what the later znodes at the same path did not grant.
    fn after_successors(&self, mut acl: Acl, znode: &TreeNode) -> Acl {
        for Deletion { change, acl: successor, .. } in self.last.at(&znode.path) {
            if change.stat.czxid > znode.stat.czxid && is_of_owners(successor, &change.stat, &acl) {
                let rest = without_newcomers(&self.with_own_changes(&acl, successor), &acl);
                if !grants_nothing(&rest) {
                    acl = rest;
                }
            }
        }
        acl
    }

    /// Takes away what the parent has lost since it had the ACL `before`.
    fn after_parents(&self, acl: Acl, znode: &TreeNode, before: &Acl, place: Place<'_>) -> Acl {
        if !place.is_new {
            return self.with_parents_changes(acl, before, place.after, place.is_protected);
        }
        let (acl, former) = self.after_deleted_parents(acl, znode, before);
        self.under_new_parent(acl, former, place.after, place.is_protected)
    }

    /// Takes away what the parent had lost at each of its deletions. `former` is its earlier ACL. Also returns the ACL
    /// to compare the next parent with: the last one that has taken access away. So a grant for a while is no loss.
    fn after_deleted_parents<'a>(&'a self, mut acl: Acl, znode: &TreeNode, mut former: &'a Acl) -> (Acl, &'a Acl) {
        let parent = parent_of(&znode.path).unwrap_or("/");
        for Deletion { change, acl: after, .. } in self.last.at(parent).filter(|it| it.change.zxid > znode.stat.czxid) {
            let rest = if change.stat.czxid <= znode.stat.czxid {
                Some(self.with_parents_changes(acl.clone(), former, after, after.is_for_subtree()))
            } else if is_of_owners(after, &change.stat, former) {
                Some(self.under_new_parent(acl.clone(), former, after, false)).filter(|rest| !grants_nothing(rest))
            } else {
                None
            };
            let Some(rest) = rest else { continue };
            if rest != acl || has_closed(former, after) {
                acl = rest;
                former = after;
            }
        }
        (acl, former)
    }

    /// As [`Self::with_parents_changes`], for a parent that was created again.
    fn under_new_parent(&self, acl: Acl, before: &Acl, after: &Acl, is_protected: bool) -> Acl {
        // Everybody owns an open parent, so only the znode's own ACL tells a stranger from an owner.
        let owners = if grants_all(before, Perms::ADMIN) { &acl } else { before };
        if !is_protected && !shares_an_owner(owners, after) {
            return acl;
        }
        without_newcomers(&self.with_parents_changes(acl.clone(), before, after, is_protected), &acl)
    }

    /// `before` and `after` are the ACLs of the parent. Outside of a protected subtree, the public often loses only the
    /// right to change a parent, so its losses count only if it may no longer read.
    fn with_parents_changes(&self, acl: Acl, before: &Acl, after: &Acl, is_protected: bool) -> Acl {
        let closes = has_closed(before, after) && grants_all(&acl, Perms::READ);
        let is_closed = is_protected || closes;
        let kept = self.with_callers_identities(after);
        let mut lost = Vec::from_iter(beyond(before, &kept).filter(|entry| is_closed || entry.scheme != "world"));
        if closes {
            // Whoever may no longer read the znode must not be able to take it over.
            lost.extend(beyond(&Acl::open(), after));
        }
        let rest = without(&acl, &lost);
        let may_follow = is_protected || closes && has_lost_owners(&rest, &acl);
        let has_followed_parent = may_follow && acl == for_descendants(before);
        let was_everybodys = grants_all(&acl, Perms::ADMIN) && !has_administrator(&rest)
            || grants_all(&acl, Perms::READ) && grants_nothing(&rest);
        if rest != acl && (has_followed_parent || was_everybodys) {
            return with_protection_of(for_descendants(after), &acl);
        }
        with_former_public(rest, &acl, after)
    }

    /// Grants each identity of the caller what any of them has. If an ACL now names her role instead of her name, she
    /// has lost nothing. The roles of other users are unknown.
    fn with_callers_identities(&self, acl: &Acl) -> Acl {
        let is_callers = |entry: &&AclEntry| self.caller.iter().any(|own| names(entry, &own.scheme, &own.id));
        let perms = Perms(acl.0.iter().filter(is_callers).fold(0, |perms, entry| perms | entry.perms.0));
        let mut acl = acl.clone();
        // A digest is known only by its name, which an earlier password has, too.
        for Identity { scheme, id } in self.caller.iter().filter(|own| is_personal(own) && own.scheme != "digest") {
            acl.0.push(AclEntry { perms, scheme: scheme.clone(), id: id.clone() });
        }
        acl
    }

    /// `rest` is what is left of `acl` because of the ACL `later`. Returns `None` to refuse it.
    fn with_an_owner(&self, rest: Acl, acl: &Acl, later: &Acl) -> Option<Acl> {
        if !has_lost_owners(&rest, acl) || for_descendants(&rest) == for_descendants(later) {
            return Some(rest);
        }
        let mut owners = owners_of(acl);
        if owners.is_empty() {
            owners = for_descendants(acl).0;
        }
        let others = without(&rest, &owners).0;
        self.keeps_owners.then(|| Acl([owners, others].concat()))
    }
}

/// Whether a znode that was created again, and deleted with this ACL and stat, speaks for the earlier owners.
fn is_of_owners(successor: &Acl, stat: &Stat, earlier: &Acl) -> bool {
    // Everybody owns an open znode, so it takes more than a private successor to close it.
    let was_closed = stat.aversion != 0 || successor.is_for_subtree();
    shares_an_owner(earlier, successor) && (was_closed || !grants_all(earlier, Perms::ADMIN))
}

/// Whether a znode was deleted without some of these `grants`, although its parent had them.
fn has_withheld(deletion: &Deletion, grants: &Acl) -> bool {
    let Some(parents_acl) = &deletion.parents_acl else { return true };
    let withheld = Acl(beyond(parents_acl, &deletion.acl).collect());
    !without_newcomers(grants, &withheld).0.is_empty()
}

/// What an older ACL lacks, nobody has lost. But it does not tell what they have lost later, either.
fn parent_is_older(znode: &TreeNode, parent: &str) -> Failure {
    Failure::Conflict(format!(
        "nothing was changed: {} would come back with an older ACL than it had when {} was there; undo their last \
         deletion first, with --only",
        escape_line(parent),
        escape_line(&znode.path)
    ))
}

fn no_owner_left(znode: &TreeNode) -> Failure {
    Failure::Other(format!(
        "nothing was changed: all owners of {} have lost their access since, to it or to its parent; to give it back \
         to them anyway, add --keep-owners, or else undo only the other znodes",
        escape_line(&znode.path)
    ))
}

fn had_same_value(deletion: &Deletion, znode: &TreeNode) -> bool {
    deletion.change.stat.mzxid == znode.stat.mzxid
}

/// Whether all may read the znode, and it names no owner.
fn is_unowned(acl: &Acl) -> bool {
    grants_all(acl, Perms::READ) && owners_of(acl).is_empty()
}

fn owners_of(acl: &Acl) -> Vec<AclEntry> {
    acl.0.iter().filter(|entry| entry.perms.contains(Perms::ADMIN) && entry.scheme != "world").cloned().collect()
}

/// `rest` is what is left of `acl`.
fn has_lost_owners(rest: &Acl, acl: &Acl) -> bool {
    rest != acl && (grants_nothing(rest) || !owners_of(acl).is_empty() && !has_administrator(rest))
}

fn has_administrator(acl: &Acl) -> bool {
    acl.0.iter().any(|entry| entry.perms.contains(Perms::ADMIN))
}

fn grants_nothing(acl: &Acl) -> bool {
    for_descendants(acl).0.is_empty()
}

fn has_closed(before: &Acl, after: &Acl) -> bool {
    grants_all(before, Perms::READ) && !grants_all(after, Perms::READ)
}

fn with_protection_of(mut acl: Acl, other: &Acl) -> Acl {
    acl.0.extend(other.0.iter().filter(|entry| entry.scheme == "subtree").cloned());
    acl
}

fn public_of(acl: &Acl) -> Acl {
    Acl(acl.0.iter().filter(|entry| entry.scheme == "world").cloned().collect())
}

/// `rest` is what is left of `acl`. The users of the `later` ACL keep what they could do as part of the public.
fn with_former_public(mut rest: Acl, acl: &Acl, later: &Acl) -> Acl {
    for kept in without_newcomers(later, &public_of(acl)).0 {
        if !is_stricter(&rest, &Acl(vec![kept.clone()])) {
            continue;
        }
        match rest.0.iter_mut().find(|entry| entry.scheme == kept.scheme && entry.id == kept.id) {
            Some(entry) => entry.perms.0 |= kept.perms.0,
            None => rest.0.push(kept),
        }
    }
    rest
}

/// Drops the users whom the `last` ACL no longer names, and who need no entry as long as the public has its own.
fn without_mere_public(acl: &Acl, last: &Acl) -> Acl {
    let beyond_public = Vec::from_iter(beyond(acl, &public_of(acl)));
    let is_needed = |entry: &&AclEntry| {
        ["world", "subtree"].contains(&&*entry.scheme)
            || entry.perms.0 == 0
            || last.0.iter().chain(&beyond_public).any(|other| names(other, &entry.scheme, &entry.id))
    };
    Acl(acl.0.iter().filter(is_needed).cloned().collect())
}

/// If masked digests are the only owners, they stay, and the undo is refused.
fn without_masked_digests(acl: &Acl) -> Acl {
    let rest = Acl(acl.0.iter().filter(|entry| !is_masked(entry)).cloned().collect());
    if has_lost_owners(&rest, acl) { acl.clone() } else { rest }
}

/// Anyone may have created a znode again, so the ACL that follows from it must grant nothing beyond the `earlier` one.
fn without_newcomers(acl: &Acl, earlier: &Acl) -> Acl {
    without(acl, &Vec::from_iter(beyond(acl, earlier)))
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
