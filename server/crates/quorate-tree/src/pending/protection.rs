//! Protected subtrees: their top has [`SubtreeEntry::Protected`] in its ACL.
//!
//! The leader copies ACLs: from the top to all descendants when the top gets the entry, and from a parent to a new child
//! that asks for it. So txns have ordinary ACLs, and reads and watches look only at the znode's own.

use alloc::vec::Vec;

use quorate_types::limits::DELETE_TREE_MAX;
use quorate_types::txn::RequestKind;
use quorate_types::{Acl, AclEntry, Caller, Code, Error, Perms, SubtreeEntry, path};

use super::overlay::ZnodeState;
use super::preparation::Preparation;
use crate::{acl, reserved};

impl Preparation<'_> {
    /// The ACL that the entries of a request stand for, without those that are instructions for this request.
    pub(super) fn normalize_without(&self, instructions: &[SubtreeEntry], entries: &[AclEntry]) -> Result<Acl, Error> {
        let others = entries.iter().filter(|entry| !instructions.iter().any(|instruction| instruction.is(entry)));
        acl::normalize_within(others, self.caller, self.policy.limits.acl_entries)
    }

    /// The ACL that a child of `parent` inherits by one of [`SubtreeEntry::INHERITING`], with at most the permissions
    /// `perms`. `None` if the instruction does not apply there.
    pub(super) fn inherited(&self, parent: &str, instruction: SubtreeEntry, perms: Perms) -> Option<Acl> {
        let acl = self.znode(parent)?.acl;
        if acl.is_open() {
            return None;
        }
        let is_private = || !acl::permits(&acl, &Caller::anonymous(), Perms::READ);
        let applies =
            instruction == SubtreeEntry::Default && is_private() || self.overlay.is_protected(self.tree, parent);
        applies.then(|| for_descendants(&acl, perms))
    }

    /// Gives the ACL of `top` to its descendants, except for other protected subtrees, tenants, and reserved znodes.
    pub(super) fn protect_descendants(&mut self, top: &str, acl: &Acl, kind: RequestKind) -> Result<(), Error> {
        if kind == RequestKind::Multi {
            let detail = "a multi cannot protect a znode that has children: set this ACL in a request of its own";
            return Err(Error::at(Code::BadArguments, top, detail));
        }
        let full = for_descendants(acl, Perms::ALL);
        let read_only = for_descendants(acl, Perms::READ);
        let remedy = "use `quorate protect` or the console, which take several txns";
        let mut paths = self.subtree_paths(top, DELETE_TREE_MAX as usize, remedy)?;
        paths.sort_unstable();
        // A stack, because `/a-b` comes between `/a` and `/a/b`.
        let mut skipped: Vec<&str> = Vec::new();
        for path in paths.iter().skip(1) {
            while skipped.pop_if(|skipped| !path.starts_with(*skipped)).is_some() {}
            if skipped.last().is_some_and(|skipped| path::is_at_or_below(path, skipped)) {
                continue;
            }
            let state = self.existing(path)?;
            if state.acl.protects_subtree() || reserved::contains(path) || self.tree.tenants.is_root(path) {
                skipped.push(path);
                continue;
            }
            // No ACL grants ADMIN on the contender of a lock. It stays read-only, so the caller gains nothing.
            let (acl, needed) = if is_contender(&state) { (&read_only, Perms::READ) } else { (&full, Perms::ADMIN) };
            if state.acl != *acl {
                self.check_permission(path, &state, needed)?;
                self.replace_acl(path, state, acl.clone())?;
            }
        }
        Ok(())
    }
}

/// Whether the znode is ephemeral and read-only, like those that `LockService` creates.
fn is_contender(ZnodeState { kind, acl, .. }: &ZnodeState) -> bool {
    kind.owner().is_some() && acl.is_read_only()
}

fn for_descendants(acl: &Acl, perms: Perms) -> Acl {
    if perms == Perms::ALL && !acl.protects_subtree() {
        return acl.clone();
    }
    let mut entries: Vec<AclEntry> = acl.entries();
    entries.retain(|entry| !SubtreeEntry::Protected.is(entry));
    for entry in &mut entries {
        entry.perms = entry.perms.intersection(perms);
    }
    Acl::new(entries)
}
