//! `Walk`: traverses a subtree of a view in depth-first order, one znode at a time.

use alloc::string::String;

use bytes::Bytes;
use quorate_types::{Acl, NodeKind, Stat, Zxid};
use smallvec::SmallVec;

use crate::children::ChildCursor;
use crate::znode::{Znode, ZnodeId};
use crate::{Tree, ViewId};

/// Visits parents first, siblings in the order of their names. Borrows nothing from the tree, which may change between
/// two steps as long as the view stays open.
#[derive(Clone, Debug)]
pub struct Walk {
    /// `None` for a tree that does not change during the walk.
    view: Option<ViewId>,
    /// Path of the last visited znode.
    path: String,
    /// The root of the subtree, until it is visited.
    root: Option<ZnodeId>,
    /// Ancestors of the last visited znode, the root first.
    stack: SmallVec<[WalkLevel; 8]>,
    /// The last visited znode, if its children are next.
    below: Option<WalkLevel>,
}

#[derive(Clone, Debug)]
struct WalkLevel {
    id: ZnodeId,
    next: ChildCursor,
    /// Length of the znode's path; 0 for `/`, because the paths of its children begin with the slash.
    path_len: usize,
}

#[derive(Clone, Debug, PartialEq)]
pub struct WalkItem {
    pub path: String,
    pub stat: Stat,
    /// `None` for null data.
    pub data: Option<Bytes>,
    pub acl: Acl,
    pub kind: NodeKind,
    /// Number of children ever created.
    pub creations: u64,
}

/// A borrowed znode of a view.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Visit<'a> {
    pub(crate) znode: &'a Znode,
    pub(crate) acl: &'a Acl,
    /// Levels below the root of the walk.
    pub(crate) depth: usize,
}

impl Walk {
    fn new(view: Option<ViewId>, root: &str, id: ZnodeId) -> Walk {
        Walk { view, path: String::from(root), root: Some(id), stack: SmallVec::new(), below: None }
    }

    /// Skips the descendants of the last visited znode, at no cost.
    pub fn skip_below(&mut self) {
        self.below = None;
    }

    /// Path of the last visited znode.
    pub(crate) fn path(&self) -> &str {
        &self.path
    }
}

impl Tree {
    /// Preserves the present state for walks, counts and snapshots while later txns are applied.
    pub fn open_view(&mut self) -> ViewId {
        if self.views.is_renumbering_due() {
            // Visits all znodes, but only once in two billion views.
            for znode in self.slab.iter_mut() {
                znode.last_view = 0;
            }
            self.views.renumber();
        }
        self.views.open(self.applied)
    }

    /// # Panics
    /// If the view is not open.
    pub fn close_view(&mut self, view: ViewId) {
        self.views.close(view);
    }

    /// # Panics
    /// If the view is not open.
    #[must_use]
    pub fn view_zxid(&self, view: ViewId) -> Zxid {
        self.views.zxid(view)
    }

    /// Bytes of old znode versions that this view may need.
    ///
    /// # Panics
    /// If the view is not open.
    #[must_use]
    pub fn view_bytes(&self, view: ViewId) -> usize {
        self.views.bytes(view)
    }

    /// Number of open views.
    #[must_use]
    pub fn view_count(&self) -> usize {
        self.views.len()
    }

    /// Frees at most `max` old znode versions of closed views, and one chunk of the znodes of a replaced state.
    /// Returns whether anything is left to free. Applying a txn also frees some; without writes, only this call does.
    pub fn sweep(&mut self, max: usize) -> bool {
        let has_versions = self.views.sweep(max);
        let has_replaced = self.replaced_znodes.free_chunk();
        has_versions || has_replaced
    }

    /// `None` if the view has no znode `root`.
    ///
    /// # Panics
    /// If the view is not open.
    #[must_use]
    pub fn walk(&self, view: ViewId, root: &str) -> Option<Walk> {
        let mut id = ZnodeId::ROOT;
        if root != "/" {
            for name in root.strip_prefix('/')?.split('/') {
                id = self.child_in_view(view, id, name.as_bytes())?;
            }
        }
        Some(Walk::new(Some(view), root, id))
    }

    /// Like [`Tree::walk`], for a tree that does not change during the walk.
    pub(crate) fn walk_unchanged(&self, root: &str) -> Option<Walk> {
        self.lookup(root).map(|id| Walk::new(None, root, id))
    }

    /// # Panics
    /// If the view was closed.
    pub fn walk_next(&self, walk: &mut Walk) -> Option<WalkItem> {
        let Visit { znode, acl, depth: _ } = self.visit_next(walk)?;
        Some(WalkItem {
            path: walk.path.clone(),
            stat: znode.stat(),
            data: znode.read_data(),
            acl: acl.clone(),
            kind: znode.kind(),
            creations: znode.creations(),
        })
    }

    pub(crate) fn visit_next(&self, walk: &mut Walk) -> Option<Visit<'_>> {
        if let Some(root) = walk.root.take() {
            let (znode, acl) = self.in_view(walk.view, root);
            let path_len = if walk.path.len() == 1 { 0 } else { walk.path.len() };
            walk.below = Some(WalkLevel { id: root, next: ChildCursor::default(), path_len });
            return Some(Visit { znode, acl, depth: 0 });
        }
        walk.stack.extend(walk.below.take());
        loop {
            let depth = walk.stack.len();
            let level = walk.stack.last_mut()?;
            let (parent, _) = self.in_view(walk.view, level.id);
            let child = parent.children().and_then(|children| children.next(&mut level.next));
            let Some(id) = child else {
                walk.stack.pop();
                continue;
            };
            let (znode, acl) = self.in_view(walk.view, id);
            walk.path.truncate(level.path_len);
            walk.path.push('/');
            walk.path.push_str(znode.name_str());
            if znode.num_children() > 0 {
                walk.below = Some(WalkLevel { id, next: ChildCursor::default(), path_len: walk.path.len() });
            }
            return Some(Visit { znode, acl, depth });
        }
    }

    pub(crate) fn in_view(&self, view: Option<ViewId>, id: ZnodeId) -> (&Znode, &Acl) {
        let old_version = view.and_then(|view| self.views.find(view, id));
        old_version.unwrap_or_else(|| (&self.slab[id], self.acl_of(id)))
    }

    fn child_in_view(&self, view: ViewId, parent: ZnodeId, name: &[u8]) -> Option<ZnodeId> {
        let view = Some(view);
        let children = self.in_view(view, parent).0.children()?;
        let mut position = children.search(name, |id| self.in_view(view, id).0.name()).ok()?;
        children.next(&mut position)
    }
}
