//! `DescendantCount`: counts the descendants of a znode, a slice at a time.
//!
//! If every znode stored the number of its descendants, each create and delete would have to update all ancestors. So
//! the subtree is traversed on request. Traversing a million znodes takes too long for one step of the replica, so it
//! is done in slices. Between two slices, a [view](Tree::open_view) preserves the counted state.

use quorate_types::{Caller, Error, Path, Perms, Zxid};
use smallvec::SmallVec;

use crate::children::ChildCursor;
use crate::znode::{Znode, ZnodeId};
use crate::{Tree, ViewId};

/// A count in progress. After the first slice it must be completed or [cancelled](Tree::cancel_count), because it holds
/// a view.
#[derive(Debug)]
pub struct DescendantCount {
    /// Zxid of the counted state.
    zxid: Zxid,
    /// Set after the first slice, unless the count was complete.
    view: Option<ViewId>,
    /// The ancestors of the next znode, from the top down. Their children are already counted.
    stack: SmallVec<[(ZnodeId, ChildCursor); 8]>,
    /// Number of descendants so far.
    found: u64,
    /// The znode `/tenants` if the caller cannot use the znodes of tenants. The count then includes the roots of
    /// tenants, but nothing below them.
    hidden_below: Option<ZnodeId>,
}

impl DescendantCount {
    fn below(tree: &Tree, top: ZnodeId, caller: &Caller) -> DescendantCount {
        let hidden_below = tree.parent_of_hidden_tenants(caller);
        let mut count =
            DescendantCount { zxid: tree.applied, view: None, stack: SmallVec::new(), found: 0, hidden_below };
        if top == ZnodeId::ROOT {
            let hidden = if hidden_below.is_some() { tree.znodes_below_tenant_roots() } else { 0 };
            count.found = tree.slab.len() as u64 - 1 - hidden;
        } else {
            count.enter(tree, top);
        }
        count
    }

    fn enter(&mut self, tree: &Tree, id: ZnodeId) {
        let children = tree.znode_in(self.view, id).num_children();
        if children > 0 {
            self.found += u64::from(children);
            self.stack.push((id, ChildCursor::default()));
        }
    }

    /// Looks at the counted state, because the child may have been deleted since.
    fn is_tenant_root(&self, tree: &Tree, child: ZnodeId) -> bool {
        tree.is_tenant_root(tree.znode_in(self.view, child))
    }

    /// Visits at most `znodes_max` znodes. Returns whether the count is complete.
    fn advance(&mut self, tree: &Tree, znodes_max: usize) -> bool {
        for _ in 0..znodes_max {
            let Some((parent, position)) = self.stack.last_mut() else { return true };
            match tree.znode_in(self.view, *parent).children().and_then(|children| children.next(position)) {
                Some(child) if self.hidden_below == Some(*parent) && self.is_tenant_root(tree, child) => {}
                Some(child) => self.enter(tree, child),
                None => {
                    self.stack.pop();
                }
            }
        }
        self.stack.is_empty()
    }
}

impl Tree {
    /// Begins a count. Its first slice must run before the state changes.
    ///
    /// # Errors
    /// [`quorate_types::Code::NoNode`] or [`quorate_types::Code::NoAuth`].
    pub fn begin_count(&self, path: &Path, caller: &Caller) -> Result<DescendantCount, Error> {
        self.check_tenant(path.as_str(), caller)?;
        Ok(DescendantCount::below(self, self.readable(path, caller, Perms::READ)?, caller))
    }

    /// Visits at most `znodes_max` znodes. Returns the number of descendants and the zxid of the counted state once the
    /// count is complete.
    ///
    /// # Panics
    /// If the state changed before the first slice.
    pub fn continue_count(&mut self, count: &mut DescendantCount, znodes_max: usize) -> Option<(u64, Zxid)> {
        let is_preserved = count.view.is_some() || count.zxid == self.applied;
        assert!(is_preserved, "a count of the state at {:?} begins after {:?} was applied", count.zxid, self.applied);
        if !count.advance(self, znodes_max) {
            count.view.get_or_insert_with(|| self.open_view());
            return None;
        }
        self.cancel_count(count);
        Some((count.found, count.zxid))
    }

    /// Bytes of old znode versions that this count may need.
    #[must_use]
    pub fn count_bytes(&self, count: &DescendantCount) -> usize {
        count.view.map_or(0, |view| self.view_bytes(view))
    }

    pub fn cancel_count(&mut self, count: &mut DescendantCount) {
        if let Some(view) = count.view.take() {
            self.close_view(view);
        }
    }

    /// The number of descendants; `None` if counting them needs more than `znodes_max` visits.
    pub(crate) fn count_up_to(&self, top: ZnodeId, caller: &Caller, znodes_max: usize) -> Option<u64> {
        let mut count = DescendantCount::below(self, top, caller);
        count.advance(self, znodes_max).then_some(count.found)
    }

    fn znode_in(&self, view: Option<ViewId>, id: ZnodeId) -> &Znode {
        let old_version = view.and_then(|view| self.views.find(view, id));
        old_version.map_or_else(|| &self.slab[id], |(znode, _)| znode)
    }
}
