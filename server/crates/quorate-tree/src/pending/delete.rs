//! Preparation of deletes, of one znode or of a subtree.

use alloc::format;
use alloc::string::{String, ToString};
use alloc::vec::Vec;

use quorate_types::limits::{DELETE_TREE_MAX, PATH_BYTES_MAX};
use quorate_types::txn::Deleted;
use quorate_types::{Acl, Code, Error, NodeKind, Path, Perms, Precondition, TxnOp, path};

use super::overlay::ZnodeState;
use super::preparation::{self, Preparation, check_not_registry};
use super::quota_access::QuotaChange;
use crate::reserved;
use crate::znode::{self, ZnodeId};

impl Preparation<'_> {
    pub(super) fn delete(&mut self, path: &str, precondition: Precondition) -> Result<(), Error> {
        if reserved::contains(path) || self.tree.tenants.is_root(path) {
            return Err(Error::at(Code::BadArguments, path, "reserved znodes cannot be deleted"));
        }
        self.delete_any(path, precondition)
    }

    /// As [`Preparation::delete`], also for the roots of tenants.
    pub(super) fn delete_any(&mut self, path: &str, precondition: Precondition) -> Result<(), Error> {
        let (parent_path, parent) = self.parent_of_existing(path)?;
        let state = self.existing(path);
        // Otherwise others could replace an empty top by an open znode. This refusal comes first, because the command
        // line recognizes by it a top that the caller may not read.
        if let Some(top) = state.as_ref().ok().filter(|state| state.acl.protects_subtree()) {
            self.check_permission(path, top, Perms::ADMIN)?;
        }
        if let Err(refusal) = self.check_permission(parent_path, &parent, Perms::DELETE)
            && !self.is_own_contender(path)
        {
            return Err(refusal);
        }
        let state = state?;
        self.check_quota_access(path, QuotaChange::Deletion)?;
        preparation::check_precondition(path, precondition, state.stat.version, state.stat.mzxid)?;
        if state.stat.num_children > 0 {
            let children = state.stat.num_children;
            let detail = format!("it still has children ({children}): delete them first, or the whole subtree");
            return Err(Error::at(Code::NotEmpty, path, detail));
        }
        let Deleted { path, stat, acl, parent_acl } = self.remove(path, state, parent_path, parent);
        self.ops.push(TxnOp::Delete { path, stat, acl, parent_acl });
        Ok(())
    }

    /// Whether the znode is the session's place in the queue of a lock. A contender that has lost its permissions may
    /// still leave, or it would block all others. It gains nothing by that, because it could also end its session.
    fn is_own_contender(&self, path: &str) -> bool {
        let name = quorate_types::path::name(path);
        let is_own = || self.znode(path).is_some_and(|znode| znode.kind.owner() == self.session);
        name.starts_with("_c_")
            && name.ends_with(|last: char| last.is_ascii_digit())
            && self.session.is_some()
            && is_own()
    }

    /// Deletes `top` and its descendants, children before parents.
    pub(super) fn delete_tree(&mut self, top: &Path, max: u32) -> Result<(), Error> {
        let top = top.as_str();
        self.tree.check_tenant(top, self.caller)?;
        self.tree.check_not_restoring(top)?;
        check_not_registry(top)?;
        if reserved::any_in_subtree(top) || self.tree.tenants.has_root_in(top) {
            let detail = "the subtree contains a reserved znode, which cannot be deleted";
            return Err(Error::at(Code::BadArguments, top, detail));
        }
        let (parent_path, parent) = self.parent_of_existing(top)?;
        self.check_permission(parent_path, &parent, Perms::DELETE)?;
        self.existing(top)?;
        let mut paths = self.subtree_paths(top, max.min(DELETE_TREE_MAX) as usize, "delete parts of it first")?;
        // A parent's path is a prefix of its children's paths, so descending order puts children first.
        paths.sort_unstable_by(|a, b| b.cmp(a));
        self.ops.reserve_exact(paths.len());
        for path in paths {
            self.delete(&path, Precondition::None).map_err(|error| self.hiding_denial(top, &path).unwrap_or(error))?;
        }
        Ok(())
    }

    /// The error that names the highest znode above `path` that the caller may not list, if `path` is in a protected
    /// subtree. An error about `path` itself would give away the names in that subtree.
    fn hiding_denial(&self, top: &str, path: &str) -> Option<Error> {
        let parent = path::parent(path).filter(|parent| self.overlay.is_protected(self.tree, parent))?;
        let ends = path.match_indices('/').map(|(slash, _)| slash).filter(|end| *end >= top.len());
        let mut ancestors = ends.map(|end| &parent[..end]);
        ancestors.find_map(|ancestor| self.check_permission(ancestor, &self.znode(ancestor)?, Perms::READ).err())
    }

    /// The paths of `top` and its descendants. Fails with the `remedy` if there are more than `max`.
    pub(super) fn subtree_paths(&self, top: &str, max: usize, remedy: &str) -> Result<Vec<String>, Error> {
        let too_many = || {
            let detail = format!("the subtree has more than {max} znodes; {remedy}");
            Error::at(Code::TooMany, top, detail)
        };
        let mut bytes = 0;
        let mut paths: Vec<String> = self.overlay.pending_below(top).map(|path| path.to_string()).collect();
        let mut unvisited: Vec<(ZnodeId, String)> = Vec::new();
        unvisited.extend(self.tree.lookup(top).map(|id| (id, String::from(top))));
        while let Some((id, path)) = unvisited.pop() {
            // `paths` already contains the pending znodes. If a pending txn deletes this znode, pending txns delete its
            // descendants, too.
            if !self.overlay.is_pending(&path) {
                paths.push(path.clone());
            } else if self.znode(&path).is_none() {
                continue;
            }
            if paths.len() > max {
                return Err(too_many());
            }
            for child in self.tree.slab[id].children().into_iter().flat_map(|children| children.iter()) {
                let path = path::join(&path, self.tree.slab[child].name_str());
                bytes += path.len();
                unvisited.push((child, path));
                // Pending txns delete at most `self.overlay.len()` of these znodes, so more than `max` are left.
                if unvisited.len() > max + self.overlay.len() {
                    return Err(too_many());
                }
                // Bounds the memory. The txn would be too large in any case.
                if bytes > (DELETE_TREE_MAX as usize + self.overlay.len()) * PATH_BYTES_MAX {
                    let detail = format!("the paths in the subtree are too long; {remedy}");
                    return Err(Error::at(Code::TooLarge, top, detail));
                }
            }
        }
        if paths.len() <= max { Ok(paths) } else { Err(too_many()) }
    }

    /// The parent of a znode that is to be deleted. If the parent does not exist, neither does the znode.
    fn parent_of_existing<'p>(&self, path: &'p str) -> Result<(&'p str, ZnodeState), Error> {
        let parent_path = path::parent(path).unwrap_or("/");
        match self.znode(parent_path) {
            Some(parent) => Ok((parent_path, parent)),
            None => Err(Error::at(Code::NoNode, path, "there is no such znode")),
        }
    }

    /// Removes a znode without children from the pending state.
    fn remove(&mut self, path: &str, state: ZnodeState, parent_path: &str, mut parent: ZnodeState) -> Deleted {
        if let NodeKind::Ephemeral(owner) = state.kind {
            self.overlay.remove_ephemerals(self.zxid, self.tree, owner, 1);
        }
        let deleted = self.remove_from_parent(path, state, &mut parent);
        self.set(parent_path, Some(parent));
        deleted
    }

    /// Like `remove`, except that the caller updates the session that owns an ephemeral, and stores the changed
    /// `parent`.
    pub(super) fn remove_from_parent(&mut self, path: &str, state: ZnodeState, parent: &mut ZnodeState) -> Deleted {
        parent.stat.num_children -= 1;
        parent.stat.pzxid = self.zxid;
        parent.stat.cversion = znode::cversion(parent.creations, parent.stat.num_children);
        self.set(path, None);
        let parent_acl: Acl = parent.acl.clone();
        Deleted { path: String::from(path), stat: state.stat, acl: state.acl, parent_acl }
    }
}
