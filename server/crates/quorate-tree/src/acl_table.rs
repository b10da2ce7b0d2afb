//! `AclTable`: stores each distinct ACL once, with a reference count, so that a znode needs four bytes for its ACL.

use alloc::vec::Vec;
use core::hash::BuildHasher;

use foldhash::fast::FixedState;
use quorate_types::{Acl, AclEntry, codec};
use xxhash_rust::xxh3::xxh3_128;

use crate::gradual_table::GradualTable;
use crate::slab::GradualSlab;

/// Index in the table. Ids are local to one server and reused, so they are never part of the replicated state.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct AclId(u32);

impl AclId {
    /// [`Acl::OPEN`], which is never freed.
    pub(crate) const OPEN: AclId = AclId(0);
}

#[derive(Debug)]
struct Slot {
    acl: Acl,
    /// Hash of the encoded ACL, for digests.
    content_hash: u128,
    /// Number of references.
    references: u32,
    /// Number of ephemeral znodes among them.
    ephemerals: u32,
}

#[derive(Debug)]
pub(crate) struct AclTable {
    slots: GradualSlab<u32, Slot>,
    by_content: GradualTable<AclId>,
    hasher: FixedState,
    /// See [`AclTable::memory`].
    memory: usize,
    /// Number of ACLs that protect a subtree.
    protecting: usize,
    /// Number of ACLs with an entry of the scheme `ip`.
    naming_addresses: usize,
}

impl AclTable {
    pub(crate) fn new(hash_seed: u64) -> AclTable {
        let mut slots = GradualSlab::default();
        slots.insert(Slot { acl: Acl::OPEN, content_hash: content_hash(&Acl::OPEN), references: 1, ephemerals: 0 });
        let hasher = FixedState::with_seed(hash_seed);
        AclTable { slots, by_content: GradualTable::default(), hasher, memory: 0, protecting: 0, naming_addresses: 0 }
    }

    pub(crate) fn acl(&self, id: AclId) -> &Acl {
        &self.slots[id.0].acl
    }

    pub(crate) fn content_hash(&self, id: AclId) -> u128 {
        self.slots[id.0].content_hash
    }

    /// The id of a stored ACL that is not the open one.
    pub(crate) fn find(&self, acl: &Acl) -> Option<AclId> {
        self.by_content.find(self.hasher.hash_one(acl), |id| self.acl(*id) == acl).copied()
    }

    /// Returns the id of an ACL and adds a reference to it.
    pub(crate) fn acquire(&mut self, acl: &Acl) -> AclId {
        if acl.is_open() {
            return AclId::OPEN;
        }
        let hasher = &self.hasher;
        let slots = &mut self.slots;
        let hash = hasher.hash_one(acl);
        if let Some(id) = self.by_content.find(hash, |id| slots[id.0].acl == *acl) {
            slots[id.0].references += 1;
            return *id;
        }
        self.memory += memory_of(acl);
        self.protecting += usize::from(acl.protects_subtree());
        self.naming_addresses += usize::from(names_address(acl));
        let slot = Slot { acl: acl.clone(), content_hash: content_hash(acl), references: 1, ephemerals: 0 };
        let id = AclId(slots.insert(slot));
        self.by_content.insert(hash, id, |id| hasher.hash_one(&slots[id.0].acl));
        id
    }

    /// Adds a reference to a stored ACL.
    pub(crate) fn add_reference(&mut self, id: AclId) {
        if id != AclId::OPEN {
            self.slots[id.0].references += 1;
        }
    }

    /// Removes a reference. Removing the last reference frees the id.
    pub(crate) fn release(&mut self, id: AclId) {
        if id == AclId::OPEN {
            return;
        }
        let slot = &mut self.slots[id.0];
        slot.references -= 1;
        if slot.references == 0 {
            let acl = self.slots.remove(id.0).acl;
            let removed = self.by_content.remove(self.hasher.hash_one(&acl), |other| *other == id);
            assert!(removed.is_some(), "ACL {} is not in the index by content", id.0);
            self.memory -= memory_of(&acl);
            self.protecting -= usize::from(acl.protects_subtree());
            self.naming_addresses -= usize::from(names_address(&acl));
        }
    }

    /// Counts an ephemeral znode that has got this ACL (`1`), or has lost it (`-1`).
    pub(crate) fn count_ephemeral(&mut self, id: AclId, change: i32) {
        let slot = &mut self.slots[id.0];
        slot.ephemerals = slot.ephemerals.strict_add_signed(change);
    }

    /// Each ACL, with the numbers of its znodes, and of the ephemeral ones among them. The numbers of the open ACL are
    /// not kept.
    pub(crate) fn uses(&self) -> impl Iterator<Item = (&Acl, u32, u32)> {
        self.slots.values().map(|slot| (&slot.acl, slot.references, slot.ephemerals))
    }

    /// Number of distinct ACLs, including the open one.
    pub(crate) fn len(&self) -> usize {
        self.slots.len()
    }

    pub(crate) fn any_protects_subtree(&self) -> bool {
        self.protecting > 0
    }

    pub(crate) fn any_names_address(&self) -> bool {
        self.naming_addresses > 0
    }

    /// Estimated memory of all ACLs.
    pub(crate) fn memory(&self) -> usize {
        self.memory
    }

    /// The memory of an ACL, divided by the number of its references.
    pub(crate) fn share_of_memory(&self, id: AclId) -> u32 {
        let slot = &self.slots[id.0];
        memory_of(&slot.acl) as u32 / slot.references
    }
}

fn names_address(acl: &Acl) -> bool {
    acl.restricted().is_some_and(|entries| entries.iter().any(|entry| entry.scheme == "ip"))
}

/// Estimated memory of an ACL in the table; 0 for the open one.
pub(crate) fn memory_of(acl: &Acl) -> usize {
    // The slot, the entries in the indexes, and the head of the list.
    const ACL_BYTES: usize = 96;
    // The allocator rounds up the lengths of the scheme and the id.
    const ENTRY_BYTES: usize = size_of::<AclEntry>() + 16;
    let entry_bytes = |entry: &AclEntry| ENTRY_BYTES + entry.scheme.len() + entry.id.len();
    acl.restricted().map_or(0, |entries| ACL_BYTES + entries.iter().map(entry_bytes).sum::<usize>())
}

pub(crate) fn content_hash(acl: &Acl) -> u128 {
    let mut bytes = Vec::with_capacity(codec::acl_len(acl));
    codec::put_acl(&mut bytes, acl);
    xxh3_128(&bytes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use quorate_types::{AclEntry, Perms};

    fn acl(id: &str) -> Acl {
        Acl::new(alloc::vec![AclEntry { perms: Perms::ALL, scheme: "digest".into(), id: id.into() }])
    }

    #[test]
    fn equal_acls_share_an_id_until_the_last_release() {
        let mut table = AclTable::new(1);
        assert_eq!(table.acquire(&Acl::OPEN), AclId::OPEN);
        let a = table.acquire(&acl("a:x"));
        let b = table.acquire(&acl("b:x"));
        assert_ne!(a, b);
        assert_eq!(table.acquire(&acl("a:x")), a);
        assert_eq!((table.len(), table.acl(a)), (3, &acl("a:x")));
        table.release(a);
        assert_eq!(table.acl(a), &acl("a:x"));
        table.release(a);
        assert_eq!(table.len(), 2);
        assert_eq!(table.acquire(&acl("c:x")), a);
        assert_eq!(table.acl(a), &acl("c:x"));
        assert_ne!(table.content_hash(a), table.content_hash(b));
        table.release(AclId::OPEN);
        assert_eq!(table.acl(AclId::OPEN), &Acl::OPEN);
    }
}
