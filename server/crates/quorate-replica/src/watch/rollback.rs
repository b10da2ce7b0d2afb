//! `Rollback`: rebuilds a subtree as it was, by using the history as an undo log.
//!
//! A server keeps no old versions of its tree. But each change in the history has a *before image*, the values that it
//! has overwritten. So a rollback opens a view of the present, and undoes the changes of the subtree, the newest first,
//! until it reaches the requested point. It works on copies of the changed znodes, the [`PastZnodes`]. For a subtree of
//! a million znodes of which ten have changed since, it copies those ten, and the parents of any that were created or
//! deleted.
//!
//! A caller gets a znode of the past only if it could read the znode then, and may read it now. For a znode that was
//! deleted since, "now" means the ACL with which it was deleted. Removing a reader from a subtree cannot reach its
//! deleted znodes, so a deleted top also needs READ on its deleted ancestors, and on the nearest one that exists. And
//! as in the list of changes, a subtree that was protected against the caller hides all that it contained before.

use alloc::format;

use quorate_tree::{Tree, acl};
use quorate_types::{Acl, Caller, ChangeKind, Code, Error, Perms, PointInTime, Stat, StreamTree, TreeNode, Zxid, path};

use super::past_znodes::{PastZnode, PastZnodes};
use super::slice::Slice;
use super::traversal::Traversal;
use super::visibility::Visibility;
use crate::history::{ChangeHistory, PackedChange, PastState, Step, StoredAclChange};

/// How far a rollback has come.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rollback {
    point: PointInTime,
    /// The last txn that is not completely undone yet.
    remaining_through: Zxid,
    /// Number of the steps of the txn at `remaining_through` that are undone, too.
    undone_steps: usize,
}

/// The subtree that is rolled back, and for whom.
pub(super) struct Subtree<'a> {
    pub(super) request: &'a StreamTree,
    pub(super) caller: &'a Caller,
    pub(super) tree: &'a Tree,
    /// Has the view from which the rollback starts.
    pub(super) traversal: &'a Traversal,
    pub(super) znodes: &'a mut PastZnodes,
}

impl Rollback {
    /// Begins at the present state, whose view the subtree has.
    ///
    /// # Errors
    /// [`Code::NoAuth`] if the caller may not read the top or, if that does not exist, its nearest ancestor.
    /// Also if the top is in a subtree that was protected against the caller since.
    /// [`Code::Compacted`] if the history does not reach back that far.
    pub(super) fn begin(
        point: PointInTime,
        subtree: &mut Subtree<'_>,
        history: &ChangeHistory,
    ) -> Result<Rollback, Error> {
        let nearest = subtree.tree.acls_along(subtree.top()).last().expect("the root exists");
        subtree.check_readable(nearest)?;
        let rollback = Rollback { point, remaining_through: subtree.traversal.zxid(), undone_steps: 0 };
        rollback.oldest_state(subtree, history)?;
        for protected in history.protected_after(point, subtree.caller) {
            if path::is_at_or_below(subtree.top(), protected) {
                let detail = "this znode is in a subtree that was protected later, which hides its past from you";
                return Err(Error::at(Code::NoAuth, subtree.top(), detail));
            }
            if subtree.contains(protected) {
                subtree.znodes.hide(protected);
            }
        }
        Ok(rollback)
    }

    /// The oldest state that the history has for the subtree. Fails if that is after the requested one.
    fn oldest_state(&self, subtree: &Subtree<'_>, history: &ChangeHistory) -> Result<PastState, Error> {
        let oldest = history.oldest_state_for(subtree.top(), subtree.caller, subtree.tree);
        if !self.point.includes(oldest.zxid, oldest.time_ms) || self.remaining_through < oldest.zxid {
            return Err(too_old(subtree.top(), oldest));
        }
        Ok(oldest)
    }

    /// Undoes changes until the slice is spent. Returns the zxid of the requested state once it is reached.
    ///
    /// # Errors
    /// [`Code::Compacted`] if the history does not reach back that far, which it may cease to do between two slices.
    /// [`Code::NoAuth`] if the caller could not read a deleted ancestor of the top.
    pub(super) fn advance(
        &mut self,
        subtree: &mut Subtree<'_>,
        history: &ChangeHistory,
        slice: &mut Slice,
    ) -> Result<Option<Zxid>, Error> {
        let oldest = self.oldest_state(subtree, history)?;
        for txn in history.txns_through(self.remaining_through).take_while(|txn| txn.zxid > oldest.zxid) {
            if self.point.includes(txn.zxid, txn.time_ms) {
                return Ok(Some(self.reached_zxid(txn.zxid)));
            }
            self.remaining_through = txn.zxid;
            for step in txn.steps_in_reverse().skip(self.undone_steps) {
                if !slice.has_budget() {
                    return Ok(None);
                }
                match step {
                    Step::Znode(change) => subtree.undo_change(change, slice)?,
                    Step::Acl(change) => subtree.undo_acl_change(change, slice)?,
                }
                self.undone_steps += 1;
                slice.charge(1, 0);
            }
            self.remaining_through = Zxid(txn.zxid.0 - 1);
            self.undone_steps = 0;
        }
        Ok(Some(self.reached_zxid(oldest.zxid)))
    }

    /// The zxid to report, if `last` is the last txn up to the point that has changed a znode or an ACL.
    fn reached_zxid(&self, last: Zxid) -> Zxid {
        match self.point {
            PointInTime::Zxid(requested) => requested,
            PointInTime::TimeMs(_) => last,
        }
    }
}

impl Subtree<'_> {
    fn top(&self) -> &str {
        self.request.path.as_str()
    }

    fn undo_change(&mut self, change: PackedChange<'_>, slice: &mut Slice) -> Result<(), Error> {
        let is_ancestor = change.path.len() < self.top().len() && path::is_at_or_below(self.top(), change.path);
        if is_ancestor && change.kind == ChangeKind::Deleted {
            return self.check_readable(change.acl());
        }
        let has_znode = self.contains(change.path);
        let parent = match change.kind {
            ChangeKind::Created | ChangeKind::Deleted => path::parent(change.path).filter(|it| self.contains(it)),
            ChangeKind::DataChanged => None,
        };
        if !has_znode && parent.is_none() {
            return Ok(());
        }
        let (event, before_image) = change.unpack(false, has_znode);
        let before = before_image.ok_or_else(|| misfit(change.path))?;
        if let Some(parent) = parent {
            self.update_existing(parent, slice, |parent| parent.stat = before.overwritten.restore(parent.stat))?;
        }
        if !has_znode {
            return Ok(());
        }
        let data = event.previous_data;
        let data_length = data.as_ref().map_or(0, |data| data.len() as u32);
        slice.charge_reading(data_length as usize);
        match change.kind {
            ChangeKind::Created => self.update(change.path, slice, |znode| znode.node = None),
            ChangeKind::Deleted => self.update(change.path, slice, |znode| {
                let acl = change.acl();
                znode.node =
                    Some(TreeNode { path: event.path, stat: event.stat, data, acl: acl.clone(), kind: before.kind });
                znode.deleted_with = Some(acl.clone());
            }),
            ChangeKind::DataChanged => self.update_existing(change.path, slice, |node| {
                node.stat = Stat { data_length, ..before.overwritten.restore(node.stat) };
                node.data = data;
            })?,
        }
        Ok(())
    }

    fn undo_acl_change(&mut self, change: &StoredAclChange, slice: &mut Slice) -> Result<(), Error> {
        if !self.contains(&change.path) {
            return Ok(());
        }
        self.update_existing(&change.path, slice, |node| {
            node.acl = change.acl_before.clone();
            node.stat.aversion = change.aversion_before;
        })
    }

    /// Whether the stream may reach the znode at `path`.
    fn contains(&self, path: &str) -> bool {
        path::is_at_or_below(path, self.top())
            && self.request.levels_left(path).is_some()
            && Visibility::new(self.tree.tenants(), path).includes(self.caller)
    }

    fn update<T>(&mut self, path: &str, slice: &mut Slice, change: impl FnOnce(&mut PastZnode) -> T) -> T {
        // Finding the znode in the view and among the past ones takes as long as reading several in a row.
        slice.charge(path::components(path).count().max(1), 0);
        self.znodes.update(path, self.traversal, self.tree, change)
    }

    fn update_existing(
        &mut self,
        path: &str,
        slice: &mut Slice,
        change: impl FnOnce(&mut TreeNode),
    ) -> Result<(), Error> {
        self.update(path, slice, |znode| znode.node.as_mut().map(change)).ok_or_else(|| misfit(path))
    }

    pub(super) fn check_readable(&self, acl: &Acl) -> Result<(), Error> {
        if acl::permits(acl, self.caller, Perms::READ) {
            return Ok(());
        }
        let detail = "reading the past of a znode requires READ on it or, if it was deleted, on its ancestors";
        Err(Error::at(Code::NoAuth, self.top(), detail))
    }
}

fn too_old(top: &str, oldest: PastState) -> Error {
    let detail = format!(
        "in this server's memory, the history of this subtree reaches back to {oldest} only: ask for a later state, \
         or let the server read its log with from_disk; an operator can also run `quorate export` or `quorate undo` \
         with --log or --backup"
    );
    Error::at(Code::Compacted, top, detail)
}

/// The history does not fit the tree. That is a bug, but no reason for a read to stop the server.
fn misfit(path: &str) -> Error {
    Error::at(Code::Internal, path, "the history of this znode does not fit the tree: ask another server")
}
