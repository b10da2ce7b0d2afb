//! `PastZnodes`: the znodes of a subtree that differ between a view and an earlier state.
//!
//! They lie over the view: [`PastZnodes::next`] merges them with its traversal, and so visits the earlier state.
//! Without any such znodes it visits the view itself.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::String;
use core::cmp::Ordering;

use quorate_tree::{Tree, WalkItem};
use quorate_types::{Acl, TreeNode, path};

use super::slice::Slice;
use super::traversal::Traversal;
use crate::outbox::node_bytes;

/// Memory of an entry besides its paths and data, in a map whose nodes are half full.
const ENTRY_BYTES: usize = 2 * (size_of::<String>() + size_of::<PastZnode>());

#[derive(Debug, Default)]
pub(super) struct PastZnodes {
    /// By [`traversal_key`].
    znodes: BTreeMap<String, PastZnode>,
    /// The tops of the subtrees whose past the caller may not get.
    hidden: BTreeSet<String>,
    bytes: usize,
    /// The next znode of the view, if the traversal is ahead of the merge.
    next_in_view: Option<TreeNode>,
    /// The last znode whose descendants are skipped.
    skipped: Option<String>,
}

/// What is at one path in the earlier state.
#[derive(Debug)]
pub(super) struct PastZnode {
    /// `None` if no znode had this path.
    pub(super) node: Option<TreeNode>,
    /// The ACL that the znode had at its deletion, if it was deleted later.
    pub(super) deleted_with: Option<Acl>,
    is_in_view: bool,
}

impl PastZnode {
    fn bytes(&self, key: &str) -> usize {
        ENTRY_BYTES + key.len() + self.node.as_ref().map_or(0, node_bytes)
    }
}

/// The ACLs that have followed the one of a znode of the past. A znode that has not changed has none.
#[derive(Default)]
pub(super) struct LaterAcls {
    /// The ACL that the znode had at its deletion.
    pub(super) deleted_with: Option<Acl>,
    /// The ACL of the znode that has its path now.
    pub(super) present: Option<Acl>,
}

impl LaterAcls {
    pub(super) fn iter(&self) -> impl Iterator<Item = &Acl> {
        self.deleted_with.iter().chain(&self.present)
    }
}

/// The result of [`PastZnodes::next`].
#[expect(clippy::large_enum_variant, reason = "a box would cost each znode an allocation")]
pub(super) enum Visit {
    /// A znode of the earlier state.
    Znode {
        node: TreeNode,
        later_acls: LaterAcls,
    },
    /// A path without a znode in the earlier state, or below a skipped one.
    Nothing,
    End,
}

impl PastZnodes {
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    pub(super) fn hide(&mut self, top: &str) {
        self.bytes += ENTRY_BYTES + top.len();
        self.hidden.insert(top.into());
    }

    /// Whether `path` is the top of a hidden subtree.
    pub(super) fn is_hidden(&self, path: &str) -> bool {
        self.hidden.contains(path)
    }

    /// Changes what is at `path`. At first, that is what the view of `traversal` has there.
    pub(super) fn update<T>(
        &mut self,
        path: &str,
        traversal: &Traversal,
        tree: &Tree,
        change: impl FnOnce(&mut PastZnode) -> T,
    ) -> T {
        let key = traversal_key(path);
        let mut znode = self.remove(&key).unwrap_or_else(|| {
            let node = traversal.find(tree, path).map(to_node);
            PastZnode { is_in_view: node.is_some(), node, deleted_with: None }
        });
        let result = change(&mut znode);
        // A znode that has come and gone in between, like most contenders for a lock, takes no memory.
        if znode.node.is_some() || znode.is_in_view {
            self.bytes += znode.bytes(&key);
            self.znodes.insert(key, znode);
        }
        result
    }

    fn remove(&mut self, key: &str) -> Option<PastZnode> {
        let znode = self.znodes.remove(key)?;
        self.bytes -= znode.bytes(key);
        Some(znode)
    }

    /// Visits the next path, in the order of the traversal. `slice` must have budget left.
    pub(super) fn next(&mut self, traversal: &mut Traversal, tree: &Tree, slice: &mut Slice) -> Visit {
        let in_view = self.next_in_view.take().or_else(|| traversal.next(tree, slice).map(to_node));
        let unchanged = |node| Visit::Znode { node, later_acls: LaterAcls::default() };
        let Some(first) = self.znodes.first_entry() else { return in_view.map_or(Visit::End, unchanged) };
        let mut acl_in_view = None;
        if let Some(in_view) = in_view {
            match first.key().cmp(&traversal_key(&in_view.path)) {
                Ordering::Greater => return unchanged(in_view),
                Ordering::Equal => acl_in_view = Some(in_view.acl),
                Ordering::Less => self.next_in_view = Some(in_view),
            }
        }
        let (key, znode) = first.remove_entry();
        self.bytes -= znode.bytes(&key);
        slice.charge(1, 0);
        match znode.node {
            Some(node) if !self.is_skipped(&node.path) => {
                Visit::Znode { node, later_acls: LaterAcls { deleted_with: znode.deleted_with, present: acl_in_view } }
            }
            Some(_) => Visit::Nothing,
            None => {
                self.skip_below_in_view(traversal);
                Visit::Nothing
            }
        }
    }

    /// Skips everything below the znode that was visited last, which has this path.
    pub(super) fn skip_below(&mut self, path: &str, traversal: &mut Traversal) {
        self.skip_below_in_view(traversal);
        if !self.znodes.is_empty() {
            self.skipped = Some(path.into());
        }
    }

    fn skip_below_in_view(&self, traversal: &mut Traversal) {
        // If the traversal is ahead, the view has neither the last visited znode nor its descendants.
        if self.next_in_view.is_none() {
            traversal.skip_below();
        }
    }

    fn is_skipped(&self, path: &str) -> bool {
        self.skipped.as_ref().is_some_and(|skipped| path::is_at_or_below(path, skipped))
    }
}

/// Sorts as a traversal visits. As a plain path, `/a-b` would come between `/a` and `/a/b`. No name contains a NUL.
fn traversal_key(path: &str) -> String {
    path.replace('/', "\0")
}

fn to_node(WalkItem { path, stat, data, acl, kind, creations: _ }: WalkItem) -> TreeNode {
    TreeNode { path, stat, data, acl, kind }
}
