//! `Index`: a hash index from (parent, name) to znode. Paths are looked up one component at a time.

use core::hash::{BuildHasher, Hasher};

use foldhash::fast::FixedState;

use crate::gradual_table::GradualTable;
use crate::slab::Slab;
use crate::znode::{Znode, ZnodeId};

/// The ids of all znodes except the root. Keys are not stored but read from the slab.
#[derive(Debug)]
pub(crate) struct Index {
    ids: GradualTable<ZnodeId>,
    hasher: FixedState,
}

impl Index {
    pub(crate) fn new(hash_seed: u64) -> Index {
        Index { ids: GradualTable::default(), hasher: FixedState::with_seed(hash_seed) }
    }

    /// Reserves capacity, so that loading `count` znodes rarely rehashes.
    pub(crate) fn reserve(&mut self, slab: &Slab, count: usize) {
        self.ids.reserve(count, |id| znode_hash(&self.hasher, slab, *id));
    }

    pub(crate) fn find(&self, slab: &Slab, parent: ZnodeId, name: &[u8]) -> Option<ZnodeId> {
        self.ids.find(key_hash(&self.hasher, parent, name), |id| has_key(slab, *id, parent, name)).copied()
    }

    /// Adds a znode that is in the slab.
    ///
    /// # Panics
    /// If its parent already has a child of that name.
    pub(crate) fn insert(&mut self, slab: &Slab, id: ZnodeId) {
        let Znode { parent, .. } = slab[id];
        let name = slab[id].name();
        let hash = key_hash(&self.hasher, parent, name);
        let is_new = self.ids.find(hash, |other| has_key(slab, *other, parent, name)).is_none();
        assert!(is_new, "{parent:?} has two children with the name {}", name.escape_ascii());
        self.ids.insert(hash, id, |id| znode_hash(&self.hasher, slab, *id));
    }

    /// Removes a znode that is still in the slab.
    pub(crate) fn remove(&mut self, slab: &Slab, id: ZnodeId) {
        let removed = self.ids.remove(znode_hash(&self.hasher, slab, id), |other| *other == id);
        assert!(removed.is_some(), "{id:?} is in the slab but not in the index");
    }

    pub(crate) fn allocated_bytes(&self) -> usize {
        self.ids.allocated_bytes()
    }
}

fn key_hash(hasher: &FixedState, parent: ZnodeId, name: &[u8]) -> u64 {
    let mut hasher = hasher.build_hasher();
    hasher.write_u32(parent.0);
    hasher.write(name);
    hasher.finish()
}

fn has_key(slab: &Slab, id: ZnodeId, parent: ZnodeId, name: &[u8]) -> bool {
    let znode = &slab[id];
    znode.parent == parent && znode.name() == name
}

fn znode_hash(hasher: &FixedState, slab: &Slab, id: ZnodeId) -> u64 {
    let znode = &slab[id];
    key_hash(hasher, znode.parent, znode.name())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::acl_table::AclId;
    use crate::znode::NewZnode;
    use alloc::format;
    use quorate_types::{NodeKind, Zxid};

    fn insert(slab: &mut Slab, index: &mut Index, parent: ZnodeId, name: &str) -> ZnodeId {
        let kind = NodeKind::Persistent;
        let acl = AclId::OPEN;
        let new = NewZnode { parent, name, data: None, kind, acl, zxid: Zxid::ZERO, time_ms: 0, last_view: 0 };
        let id = slab.insert(Znode::new(&new, &Default::default()));
        index.insert(slab, id);
        id
    }

    #[test]
    fn znodes_are_found_until_removed() {
        let mut slab = Slab::default();
        let mut index = Index::new(3);
        let ids: alloc::vec::Vec<_> =
            (0..5000).map(|i| insert(&mut slab, &mut index, ZnodeId(i % 7), &format!("n{}", i / 7))).collect();
        for (i, id) in ids.iter().enumerate() {
            let parent = ZnodeId(i as u32 % 7);
            let name = format!("n{}", i / 7);
            assert_eq!(index.find(&slab, parent, name.as_bytes()), Some(*id));
            if i % 2 == 0 {
                index.remove(&slab, *id);
                assert_eq!(index.find(&slab, parent, name.as_bytes()), None);
                slab.remove(*id);
            }
        }
        assert_eq!(index.find(&slab, ZnodeId(0), b"n"), None);
    }

    #[test]
    #[should_panic(expected = "two children with the name n0")]
    fn duplicate_names_panic() {
        let mut slab = Slab::default();
        let mut index = Index::new(3);
        insert(&mut slab, &mut index, ZnodeId(1), "n0");
        insert(&mut slab, &mut index, ZnodeId(2), "n0");
        insert(&mut slab, &mut index, ZnodeId(1), "n0");
    }
}
