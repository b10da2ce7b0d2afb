//! `Views`: the exact state at earlier zxids, while writes continue.
//!
//! Opening a view copies nothing. Afterwards the first change of each znode saves its old version in the layer of the
//! newest open view. This copies small data. Large data and the list of children are shared. `Znode::last_view`
//! records whether the version was saved. To read a znode, a view searches its own layer for a saved version, and then
//! the later layers. If no layer has a saved version, the znode has not changed since the view was opened, and is read
//! from the present state.
//!
//! Nothing here takes time for all versions at once. The layer of a closed view stays in its place while its versions
//! move to an older view that needs them, and versions that no view needs are freed a few at a time.

use alloc::vec::Vec;
use core::hash::BuildHasher;

use foldhash::fast::FixedState;
use quorate_types::{Acl, Zxid};

use crate::gradual_table::GradualTable;
use crate::slab::GradualSlab;
use crate::znode::{Znode, ZnodeId};

/// Once a view has this number, the numbers begin again as soon as no view is open. The greater numbers are left for
/// the case that views are open all the time.
const RENUMBERED_FROM: u32 = 1 << 31;

/// Maximum number of versions that move to an older view at once when a view is closed. Most views have fewer.
const MOVED_AT_CLOSE_MAX: usize = 1_024;

/// Among open views, later ones have greater ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ViewId(u32);

/// An old version of a znode that a view needs.
#[derive(Debug)]
struct OldVersion {
    id: ZnodeId,
    /// [`Znode::last_view`] of this version: only later views need it.
    last_view: u32,
    znode: Znode,
    acl: Acl,
    /// The part of the ACL's memory that counts for this version.
    acl_bytes: u32,
}

impl OldVersion {
    fn bytes(&self) -> usize {
        let children = self.znode.children().map_or(0, |children| children.allocated_bytes());
        size_of::<OldVersion>() + self.znode.body_bytes() + children + self.acl_bytes as usize
    }
}

/// The znode versions that were replaced after this view was opened, and before the view of the next layer was opened.
#[derive(Debug)]
struct Layer {
    /// The number in the [`ViewId`].
    view: u32,
    zxid: Zxid,
    is_open: bool,
    /// Ids in `saved`, by znode.
    index: GradualTable<u32>,
    saved: GradualSlab<u32, OldVersion>,
    bytes: usize,
}

#[derive(Debug)]
pub(crate) struct Views {
    /// Oldest first. The first one is open.
    layers: Vec<Layer>,
    /// Number of the last opened view, which may be closed; 0 if there was none since the numbers began.
    last_view: u32,
    /// Versions that no view needs, freed a few at a time.
    garbage: GradualSlab<u32, OldVersion>,
    hasher: FixedState,
}

impl Views {
    pub(crate) fn new(hash_seed: u64) -> Views {
        let hasher = FixedState::with_seed(hash_seed);
        Views { layers: Vec::new(), last_view: 0, garbage: GradualSlab::default(), hasher }
    }

    /// Whether the numbers have to begin again: see [`Views::renumber`].
    pub(crate) fn is_renumbering_due(&self) -> bool {
        self.last_view >= RENUMBERED_FROM && self.layers.is_empty()
    }

    /// Lets the numbers of views begin again. The caller sets the [`Znode::last_view`] of all znodes to 0.
    pub(crate) fn renumber(&mut self) {
        self.last_view = 0;
    }

    pub(crate) fn open(&mut self, zxid: Zxid) -> ViewId {
        assert!(self.last_view < u32::MAX, "view ids are exhausted");
        self.last_view += 1;
        let view = self.last_view;
        let index = GradualTable::default();
        let saved = GradualSlab::default();
        self.layers.push(Layer { view, zxid, is_open: true, index, saved, bytes: 0 });
        ViewId(view)
    }

    /// Closes a view. Versions that an older view still needs move to that view; the others become garbage.
    pub(crate) fn close(&mut self, view: ViewId) {
        let at = self.position(view);
        self.layers[at].is_open = false;
        if at > 0 {
            return self.move_versions(at, MOVED_AT_CLOSE_MAX);
        }
        let closed = self.layers.iter().take_while(|layer| !layer.is_open).count();
        for layer in self.layers.drain(..closed) {
            self.garbage.add_unused(layer.saved);
        }
    }

    /// Takes at most `max` versions from the closed layer at `at`. Those that the next older view needs move to that
    /// view, and the others are freed. Removes the layer once it is empty.
    fn move_versions(&mut self, at: usize, max: usize) {
        let (earlier, [closed, ..]) = self.layers.split_at_mut(at) else { unreachable!("there is a layer at {at}") };
        let older = earlier.iter_mut().rfind(|layer| layer.is_open).expect("the first layer is open");
        // No version was ever removed from the middle of a layer, so its ids have no gaps.
        for (id, saved) in (0..closed.saved.len() as u32).rev().zip(closed.saved.drain_last(max)) {
            closed.index.remove(self.hasher.hash_one(saved.id), |other| *other == id);
            closed.bytes -= saved.bytes();
            if saved.last_view < older.view {
                older.insert(&self.hasher, saved);
            }
        }
        if closed.saved.is_empty() {
            self.layers.remove(at);
        }
    }

    /// The [`Znode::last_view`] of new znodes.
    pub(crate) fn last_view(&self) -> u32 {
        self.last_view
    }

    /// Saves the version of a znode that is about to change, if a view needs this version and it is not saved yet.
    pub(crate) fn save_version(&mut self, id: ZnodeId, znode: &mut Znode, acl: impl FnOnce() -> (Acl, u32)) {
        let Some(newest) = self.layers.iter_mut().rfind(|layer| layer.is_open) else { return };
        if znode.last_view >= newest.view {
            return;
        }
        let (acl, acl_bytes) = acl();
        newest
            .insert(&self.hasher, OldVersion { id, last_view: znode.last_view, znode: znode.clone(), acl, acl_bytes });
        znode.last_view = self.last_view;
    }

    /// The saved version that the view shows; `None` if the view shows the present version.
    pub(crate) fn find(&self, view: ViewId, id: ZnodeId) -> Option<(&Znode, &Acl)> {
        let from = self.position(view);
        self.layers[from..]
            .iter()
            .find_map(|layer| layer.find(&self.hasher, id))
            .map(|saved| (&saved.znode, &saved.acl))
    }

    pub(crate) fn zxid(&self, view: ViewId) -> Zxid {
        self.layers[self.position(view)].zxid
    }

    /// Bytes of all versions that this view may need.
    pub(crate) fn bytes(&self, view: ViewId) -> usize {
        self.layers[self.position(view)..].iter().map(|layer| layer.bytes).sum()
    }

    pub(crate) fn len(&self) -> usize {
        self.layers.iter().filter(|layer| layer.is_open).count()
    }

    #[cfg(test)]
    pub(crate) fn set_last_view(&mut self, last_view: u32) {
        self.last_view = last_view;
    }

    pub(crate) fn total_bytes(&self) -> usize {
        let garbage = self.garbage.len() * size_of::<OldVersion>();
        garbage + self.layers.iter().map(|layer| layer.bytes).sum::<usize>()
    }

    /// Frees at most `max` versions that no view needs, and moves as many from a closed view to an older one. Returns
    /// whether any are left.
    pub(crate) fn sweep(&mut self, max: usize) -> bool {
        self.garbage.drain_last(max).for_each(drop);
        if let Some(at) = self.layers.iter().position(|layer| !layer.is_open) {
            self.move_versions(at, max);
        }
        !self.garbage.is_empty() || self.layers.iter().any(|layer| !layer.is_open)
    }

    /// Takes all versions of a state that is no longer used, to free them a few at a time.
    pub(crate) fn add_unused(&mut self, unused: Views) {
        self.garbage.add_unused(unused.garbage);
        for layer in unused.layers {
            self.garbage.add_unused(layer.saved);
        }
    }

    fn position(&self, view: ViewId) -> usize {
        let found = self.layers.binary_search_by_key(&view.0, |layer| layer.view).ok();
        found.filter(|at| self.layers[*at].is_open).unwrap_or_else(|| panic!("{view:?} is not open"))
    }
}

impl Layer {
    fn insert(&mut self, hasher: &FixedState, saved: OldVersion) {
        let all = &mut self.saved;
        self.bytes += saved.bytes();
        let hash = hasher.hash_one(saved.id);
        let at = all.insert(saved);
        self.index.insert(hash, at, |at| hasher.hash_one(all[*at].id));
    }

    fn find(&self, hasher: &FixedState, id: ZnodeId) -> Option<&OldVersion> {
        if self.saved.is_empty() {
            return None;
        }
        let at = self.index.find(hasher.hash_one(id), |at| self.saved[*at].id == id)?;
        Some(&self.saved[*at])
    }
}
