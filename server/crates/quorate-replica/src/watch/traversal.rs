//! `Traversal`: reads a subtree in slices, as it was at one zxid, while writes continue.

use quorate_tree::{Tree, ViewId, Walk, WalkItem};
use quorate_types::Zxid;

use super::slice::Slice;

/// An open view, and the position in it. Until [`Traversal::close`], the view pins the old versions of znodes that
/// change.
#[derive(Debug)]
pub(super) struct Traversal {
    view: ViewId,
    zxid: Zxid,
    walk: Option<Walk>,
    has_begun: bool,
}

impl Traversal {
    /// Opens a view at the current zxid. If the znode does not exist, the traversal is empty.
    pub(super) fn open(tree: &mut Tree, path: &str) -> Traversal {
        let view = tree.open_view();
        Traversal { view, zxid: tree.applied(), walk: tree.walk(view, path), has_begun: false }
    }

    pub(super) fn close(self, tree: &mut Tree) {
        tree.close_view(self.view);
    }

    /// The zxid of the view.
    pub(super) fn zxid(&self) -> Zxid {
        self.zxid
    }

    /// Whether [`Traversal::next`] was called.
    pub(super) fn has_begun(&self) -> bool {
        self.has_begun
    }

    /// Bytes of old znode versions that the view pins.
    pub(super) fn pinned_bytes(&self, tree: &Tree) -> usize {
        tree.view_bytes(self.view)
    }

    /// The znode at `path` in the view, wherever the traversal is.
    pub(super) fn find(&self, tree: &Tree, path: &str) -> Option<WalkItem> {
        tree.walk_next(&mut tree.walk(self.view, path)?)
    }

    /// Returns the next znode, parents first, or `None` at the end. Charges one item to `slice`, which must have budget
    /// left.
    pub(super) fn next(&mut self, tree: &Tree, slice: &mut Slice) -> Option<WalkItem> {
        self.has_begun = true;
        let item = tree.walk_next(self.walk.as_mut()?);
        match &item {
            Some(_) => slice.charge(1, 0),
            None => self.walk = None,
        }
        item
    }

    /// Skips everything below the znode that was returned last.
    pub(super) fn skip_below(&mut self) {
        if let Some(walk) = &mut self.walk {
            walk.skip_below();
        }
    }

    /// Skips all remaining znodes.
    pub(super) fn finish(&mut self) {
        self.walk = None;
    }
}
