//! `TreeStream`: streams a znode, which is the *top*, and everything below it, as of one zxid; or only those of these
//! znodes that contain a text.

use alloc::sync::Arc;
use alloc::vec::Vec;

use quorate_tree::{Tree, WalkItem, acl};
use quorate_types::{Acl, Caller, Code, Error, Perms, StreamTree, Tag, TreeNode};

use super::slice::Slice;
use super::traversal::Traversal;
use super::visibility::Visibility;
use crate::outbox::node_bytes;

#[derive(Debug)]
pub(super) struct TreeStream {
    pub(super) tag: Tag,
    pub(super) request: StreamTree,
    caller: Arc<Caller>,
    /// Set once the top was found and may be read.
    pub(super) has_top: bool,
    /// Number of znodes that were left out so far, because the caller may not read them.
    pub(super) unreadable: u64,
}

impl TreeStream {
    pub(super) fn new(tag: Tag, caller: Arc<Caller>, request: &StreamTree) -> TreeStream {
        TreeStream { tag, request: request.clone(), caller, has_top: false, unreadable: 0 }
    }

    /// Returns the next znodes, and whether they are the last ones.
    ///
    /// # Errors
    /// [`Code::NoNode`] if the top does not exist, and [`Code::NoAuth`] if the caller may not read it. Other znodes
    /// that the caller may not read are left out, with their descendants.
    pub(super) fn read(
        &mut self,
        traversal: &mut Traversal,
        tree: &Tree,
        slice: &mut Slice,
    ) -> Result<(Vec<TreeNode>, bool), Error> {
        let mut nodes = Vec::new();
        while slice.has_budget() {
            let Some(item) = traversal.next(tree, slice) else {
                let missing = || Error::at(Code::NoNode, self.request.path.as_str(), "there is no such znode");
                return if self.has_top { Ok((nodes, true)) } else { Err(missing()) };
            };
            let is_visible = Visibility::new(tree.tenants(), &item.path).includes(&self.caller);
            if is_visible && acl::permits(&item.acl, &self.caller, Perms::READ) {
                if self.is_deepest(&item.path) {
                    traversal.skip_below();
                }
                if let Some(item) = self.select(item, slice) {
                    let node = self.node(item);
                    slice.charge(0, node_bytes(&node));
                    nodes.push(node);
                }
            } else if self.has_top {
                self.unreadable += 1;
                traversal.skip_below();
            } else {
                let detail = "streaming a tree requires READ on its top znode";
                return Err(Error::at(Code::NoAuth, self.request.path.as_str(), detail));
            }
            self.has_top = true;
        }
        Ok((nodes, false))
    }

    /// Returns the znode unless a search leaves it out.
    fn select(&self, item: WalkItem, slice: &mut Slice) -> Option<WalkItem> {
        let Some(search) = &self.request.search else { return Some(item) };
        let data = item.data.as_deref().filter(|_| search.reads_data()).unwrap_or_default();
        slice.charge_reading(data.len());
        if search.find_in_data(data).is_some() {
            return Some(item);
        }
        (self.has_top && search.is_in_name(&item.path)).then_some(WalkItem { data: None, ..item })
    }

    /// Whether the znode at `path` is at the maximum depth.
    fn is_deepest(&self, path: &str) -> bool {
        let depth = |path: &str| if path == "/" { 0 } else { path.matches('/').count() };
        let StreamTree { path: top, depth_max, .. } = &self.request;
        // Most requests have no maximum depth. Then no depths are computed.
        *depth_max != u32::MAX && depth(path) - depth(top.as_str()) >= *depth_max as usize
    }

    fn node(&self, item: WalkItem) -> TreeNode {
        let WalkItem { path, stat, data, acl, kind, creations: _ } = item;
        let acl = if acl.is_open() { acl } else { Acl::new(acl::masked_entries(&acl, &self.caller)) };
        TreeNode { path, stat, data: data.filter(|_| self.request.with_data), acl, kind }
    }
}
