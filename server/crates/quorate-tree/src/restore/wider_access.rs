//! Finds the znodes to which a restore would give more access than they have now.
//!
//! A restore brings back the ACLs of the backup. A reader whom an operator has removed since then would get all later
//! secrets. So would everybody in a subtree that loses its protection, also if the restore deletes it, because its
//! users then create it again as an open one.
//!
//! The comparison takes the znodes in the order of their ids, a slice at a time. So it needs no view, and sees each
//! znode that exists from its beginning to its end.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use quorate_types::{Acl, AclEntry, Error, Perms, SubtreeEntry, WiderAccess, Zxid, path};

use super::ActiveRestore;
use crate::acl::masked_entry;
use crate::acl_table::AclId;
use crate::{Tree, is_own_znode};

/// The work of one slice, which takes about a millisecond. Skipping a znode counts as 1.
const WORK_MAX: usize = 100_000;

/// The work of comparing one znode, besides the pairs of its entries.
const ZNODE_WORK: usize = 100;

impl Tree {
    /// Compares the znodes from the id `from` on with the backup of the restore `id`, which has to be complete.
    ///
    /// # Errors
    /// If that restore has ended.
    pub fn find_wider_access(&self, id: Zxid, from: u32) -> Result<WiderAccess, Error> {
        let restoring = self.active_restore(id)?;
        let mut found = WiderAccess::default();
        // The last step refuses such a restore, and says why.
        if !restoring.can_be_compared() {
            return Ok(found);
        }
        let mut work = 0;
        for (znode, number) in self.slab.slots_from(from).zip(from..) {
            if work >= WORK_MAX {
                found.next = Some(number);
                break;
            }
            work += 1;
            if znode.is_some_and(|znode| znode.acl != AclId::OPEN && !znode.kind().owner().is_some()) {
                let path = self.path_of(number.into());
                work += ZNODE_WORK + self.acl_of(number.into()).restricted().map_or(0, <[AclEntry]>::len).pow(2);
                found.subtrees.extend(self.describe_widening(restoring, &path));
            }
        }
        Ok(found)
    }

    /// `None` if access to the znode does not widen, or only as that to its parent.
    fn describe_widening(&self, restoring: &ActiveRestore, path: &str) -> Option<String> {
        let widening = self.widening_at(restoring, path)?;
        let of_parent = path::parent(path).and_then(|parent| self.widening_at(restoring, parent));
        if !widening.ends_protection && of_parent.is_some_and(|of_parent| of_parent.entries == widening.entries) {
            return None;
        }
        // Without the hashes of passwords, because the output of a job ends up in logs.
        let entries: Vec<String> = widening.entries.into_iter().map(|entry| masked_entry(entry).to_string()).collect();
        Some(match (widening.ends_protection, entries.join(",")) {
            (true, entries) if entries.is_empty() => format!("{path} loses its protection"),
            (true, entries) => format!("{path} loses its protection, and gets back {entries}"),
            (false, entries) => format!("{path} gets back {entries}"),
        })
    }

    fn widening_at(&self, restoring: &ActiveRestore, path: &str) -> Option<Widening> {
        let current = self.acl_of(self.lookup(path)?);
        let restored = restoring.acl_at(&restoring.source_of(path)?);
        let ends_protection = current.protects_subtree() && !restored.is_some_and(Acl::protects_subtree);
        let mut entries = restored.filter(|restored| *restored != current).map(Acl::entries).unwrap_or_default();
        entries.retain(|entry| !SubtreeEntry::Protected.is(entry) && !covers(current, entry));
        (ends_protection || !entries.is_empty()).then_some(Widening { ends_protection, entries })
    }
}

struct Widening {
    ends_protection: bool,
    /// The entries in the backup that grant more than the current ACL.
    entries: Vec<AclEntry>,
}

impl ActiveRestore {
    fn can_be_compared(&self) -> bool {
        let has_source = self.target.as_ref().is_none_or(|target| self.decoder.contains(target.from.as_str()));
        self.failed.is_none() && self.decoder.check().is_ok() && has_source
    }

    /// The path in the backup of the znode that replaces the one at `path`; `None` if the restore leaves that alone.
    fn source_of(&self, path: &str) -> Option<String> {
        let Some(target) = &self.target else { return (!is_own_znode(path)).then(|| String::from(path)) };
        let own = target.tenant.contains(path).then(|| target.tenant.leave(path))?;
        Some(path::components(own).fold(target.from.to_string(), |parent, name| path::join(&parent, name)))
    }

    /// `None` if the backup has no such znode, or only an ephemeral one, which is not restored.
    fn acl_at(&self, path: &str) -> Option<&Acl> {
        let backup = self.decoder.tree();
        let id = backup.lookup(path).filter(|id| !backup.slab[*id].kind().owner().is_some())?;
        Some(backup.acl_of(id))
    }
}

/// Whether `acl` grants all that `entry` does, to the same identity or to everybody.
fn covers(acl: &Acl, entry: &AclEntry) -> bool {
    let Some(entries) = acl.restricted() else { return true };
    let is_for_all = |known: &AclEntry| known.scheme == "world" && known.id == "anyone";
    let is_for_same = |known: &AclEntry| known.scheme == entry.scheme && known.id == entry.id;
    let matching = entries.iter().filter(|known| is_for_all(known) || is_for_same(known));
    let granted = matching.fold(Perms::default(), |granted, known| granted.union(known.perms));
    granted.intersection(entry.perms) == entry.perms
}
