//! `Views`: the exact state at earlier zxids, while writes continue.
//!
//! Opening a view copies nothing. Afterwards the first change of each znode saves its old version in the layer of the
//! newest open view. This copies the data, but not the list of children, which is in shared chunks. `Znode::last_view`
//! records whether the version was saved. To read a znode, a view searches its own layer for a saved version, and then
//! the later layers. If no layer has a saved version, the znode has not changed since the view was opened, and is read
//! from the present state.

use alloc::vec::Vec;
use core::hash::BuildHasher;

use foldhash::fast::FixedState;
use hashbrown::HashTable;
use quorate_types::{Acl, Zxid};

use crate::znode::{Znode, ZnodeId};

/// Once a view has this number, the numbers begin again as soon as no view is open. The greater numbers are left for
/// the case that views are open all the time.
const RENUMBERED_FROM: u32 = 1 << 31;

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
        size_of::<OldVersion>() + self.znode.body_len() + children + self.acl_bytes as usize
    }
}

/// The znode versions that were replaced after this view was opened, and before the view of the next layer was opened.
#[derive(Debug)]
struct Layer {
    /// The number in the [`ViewId`].
    view: u32,
    zxid: Zxid,
    /// Indices in `saved`, by znode.
    index: HashTable<u32>,
    saved: Vec<OldVersion>,
    bytes: usize,
}

#[derive(Debug)]
pub(crate) struct Views {
    /// Oldest first.
    layers: Vec<Layer>,
    /// Number of the last opened view, which may be closed; 0 if there was none since the numbers began.
    last_view: u32,
    /// Versions that no view needs, freed a few at a time.
    garbage: Vec<OldVersion>,
    hasher: FixedState,
}

impl Views {
    pub(crate) fn new(hash_seed: u64) -> Views {
        let hasher = FixedState::with_seed(hash_seed);
        Views { layers: Vec::new(), last_view: 0, garbage: Vec::new(), hasher }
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
        let (view, index) = (self.last_view, HashTable::new());
        self.layers.push(Layer { view, zxid, index, saved: Vec::new(), bytes: 0 });
        ViewId(view)
    }

    /// Closes a view. Versions that an older view still needs move to that view; the others become garbage.
    pub(crate) fn close(&mut self, view: ViewId) {
        let at = self.position(view);
        let closed = self.layers.remove(at);
        let Some(older) = at.checked_sub(1).map(|older| &mut self.layers[older]) else {
            if self.garbage.is_empty() {
                self.garbage = closed.saved;
            } else {
                self.garbage.extend(closed.saved);
            }
            return;
        };
        for saved in closed.saved {
            if saved.last_view < older.view {
                older.insert(&self.hasher, saved);
            } else {
                self.garbage.push(saved);
            }
        }
    }

    /// The [`Znode::last_view`] of new znodes.
    pub(crate) fn last_view(&self) -> u32 {
        self.last_view
    }

    /// Saves the version of a znode that is about to change, if a view needs this version and it is not saved yet.
    pub(crate) fn save_version(&mut self, id: ZnodeId, znode: &mut Znode, acl: impl FnOnce() -> (Acl, u32)) {
        let Some(newest) = self.layers.last_mut() else { return };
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
        self.layers.len()
    }

    #[cfg(test)]
    pub(crate) fn set_last_view(&mut self, last_view: u32) {
        self.last_view = last_view;
    }

    pub(crate) fn total_bytes(&self) -> usize {
        let garbage = self.garbage.capacity() * size_of::<OldVersion>();
        garbage + self.layers.iter().map(|layer| layer.bytes).sum::<usize>()
    }

    /// Frees at most `max` versions that no view needs. Returns whether any are left.
    pub(crate) fn sweep(&mut self, max: usize) -> bool {
        self.garbage.truncate(self.garbage.len().saturating_sub(max));
        if self.garbage.is_empty() && self.garbage.capacity() > 0 {
            self.garbage = Vec::new();
        }
        !self.garbage.is_empty()
    }

    fn position(&self, view: ViewId) -> usize {
        let found = self.layers.binary_search_by_key(&view.0, |layer| layer.view);
        found.unwrap_or_else(|_| panic!("{view:?} is not open"))
    }
}

impl Layer {
    fn insert(&mut self, hasher: &FixedState, saved: OldVersion) {
        let all = &mut self.saved;
        self.bytes += saved.bytes();
        let hash = hasher.hash_one(saved.id);
        let at = u32::try_from(all.len()).expect("znode ids have 32 bits, and a layer saves each znode at most once");
        all.push(saved);
        self.index.insert_unique(hash, at, |at| hasher.hash_one(all[*at as usize].id));
    }

    fn find(&self, hasher: &FixedState, id: ZnodeId) -> Option<&OldVersion> {
        if self.saved.is_empty() {
            return None;
        }
        let at = self.index.find(hasher.hash_one(id), |at| self.saved[*at as usize].id == id)?;
        Some(&self.saved[*at as usize])
    }
}
