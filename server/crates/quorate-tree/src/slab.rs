//! `GradualSlab`: stores values by id, in chunks that never move. A [`Slab`] stores all znodes.

use alloc::vec::Vec;
use core::ops::{Index, IndexMut};

use crate::znode::{Znode, ZnodeId};

/// Number of values in a chunk; 80 KiB for znodes. Growth allocates another chunk and copies nothing.
const CHUNK: usize = 1024;

pub(crate) type Slab = GradualSlab<ZnodeId, Znode>;

/// Freed ids are reused, the most recently freed one first.
#[derive(Debug)]
pub struct GradualSlab<Id, T> {
    /// Every chunk but the last has [`CHUNK`] slots. None is empty.
    chunks: Vec<Vec<Slot<Id, T>>>,
    last_freed: Option<Id>,
    len: usize,
}

#[derive(Debug)]
enum Slot<Id, T> {
    Used(T),
    /// With the id that was freed before.
    Free(Option<Id>),
}

impl<Id, T> Default for GradualSlab<Id, T> {
    fn default() -> GradualSlab<Id, T> {
        GradualSlab { chunks: Vec::new(), last_freed: None, len: 0 }
    }
}

impl<Id: Copy + From<u32> + Into<u32>, T> GradualSlab<Id, T> {
    pub fn insert(&mut self, value: T) -> Id {
        self.len += 1;
        if let Some(id) = self.last_freed {
            let Slot::Free(before) = core::mem::replace(self.slot_mut(id), Slot::Used(value)) else {
                panic!("slot {} is on the free list and holds a value", id.into())
            };
            self.last_freed = before;
            return id;
        }
        if self.chunks.last().is_none_or(|chunk| chunk.len() == CHUNK) {
            // Many slabs stay small, so the first chunk grows on demand.
            self.chunks.push(Vec::with_capacity(if self.chunks.is_empty() { 1 } else { CHUNK }));
        }
        let full_chunks = self.chunks.len() - 1;
        let chunk = &mut self.chunks[full_chunks];
        let id = u32::try_from(full_chunks * CHUNK + chunk.len()).expect("2^32 values do not fit into memory");
        chunk.push(Slot::Used(value));
        id.into()
    }

    /// # Panics
    /// If the id is not in use.
    pub fn remove(&mut self, id: Id) -> T {
        let free = Slot::Free(self.last_freed.replace(id));
        self.len -= 1;
        core::mem::replace(self.slot_mut(id), free).into_value().expect("only existing values are removed")
    }

    /// Adds the chunks of another slab. Neither slab is used after that, except by [`GradualSlab::drain_last`].
    pub(crate) fn add_unused(&mut self, mut other: GradualSlab<Id, T>) {
        self.chunks.append(&mut other.chunks);
        self.len += other.len;
    }

    /// Removes the last `slots` slots of a slab that gets no further values, and yields their values.
    pub(crate) fn drain_last(&mut self, slots: usize) -> impl Iterator<Item = T> {
        let pop = || {
            let value = self.chunks.last_mut()?.pop()?.into_value();
            self.chunks.pop_if(|chunk| chunk.is_empty());
            self.len -= usize::from(value.is_some());
            Some(value)
        };
        core::iter::from_fn(pop).take(slots).flatten()
    }

    /// Frees one chunk, with its values, of a slab that is no longer used. Returns whether any chunks are left.
    pub(crate) fn free_chunk(&mut self) -> bool {
        self.drain_last(self.chunks.last().map_or(0, Vec::len)).for_each(drop);
        !self.chunks.is_empty()
    }

    pub(crate) fn iter_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.chunks.iter_mut().flatten().filter_map(Slot::value_mut)
    }

    /// In the order of their ids.
    pub fn values(&self) -> impl Iterator<Item = &T> {
        self.chunks.iter().flatten().filter_map(|slot| if let Slot::Used(value) = slot { Some(value) } else { None })
    }

    /// In the order of their ids.
    pub fn into_values(self) -> impl Iterator<Item = T> {
        self.chunks.into_iter().flatten().filter_map(Slot::into_value)
    }

    /// The values with the ids from `first` on, and `None` for each free id.
    pub(crate) fn slots_from(&self, first: u32) -> impl Iterator<Item = Option<&T>> {
        let chunks = self.chunks.iter().skip(first as usize / CHUNK);
        let slots = chunks.flatten().skip(first as usize % CHUNK);
        slots.map(|slot| if let Slot::Used(value) = slot { Some(value) } else { None })
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.len
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// Bytes of the chunks, without the memory that values point to.
    pub(crate) fn allocated_bytes(&self) -> usize {
        self.chunks.len() * CHUNK * size_of::<Slot<Id, T>>()
    }

    /// The part of [`GradualSlab::allocated_bytes`] that removed values have left for new ones.
    pub(crate) fn free_bytes(&self) -> usize {
        let slots = self.chunks.last().map_or(0, |last| (self.chunks.len() - 1) * CHUNK + last.len());
        (slots - self.len) * size_of::<Slot<Id, T>>()
    }

    #[inline]
    fn slot_mut(&mut self, id: Id) -> &mut Slot<Id, T> {
        let at = id.into() as usize;
        &mut self.chunks[at / CHUNK][at % CHUNK]
    }
}

impl<Id, T> Slot<Id, T> {
    fn value_mut(&mut self) -> Option<&mut T> {
        if let Slot::Used(value) = self { Some(value) } else { None }
    }

    fn into_value(self) -> Option<T> {
        if let Slot::Used(value) = self { Some(value) } else { None }
    }
}

impl<Id: Copy + From<u32> + Into<u32>, T> Index<Id> for GradualSlab<Id, T> {
    type Output = T;

    #[inline]
    fn index(&self, id: Id) -> &T {
        let at = id.into() as usize;
        let Slot::Used(value) = &self.chunks[at / CHUNK][at % CHUNK] else { panic!("ids in use refer to values") };
        value
    }
}

impl<Id: Copy + From<u32> + Into<u32>, T> IndexMut<Id> for GradualSlab<Id, T> {
    #[inline]
    fn index_mut(&mut self, id: Id) -> &mut T {
        self.slot_mut(id).value_mut().expect("ids in use refer to values")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::acl_table::AclId;
    use crate::znode::NewZnode;
    use quorate_types::{NodeKind, Zxid};

    fn znode(name: &str) -> Znode {
        let parent = ZnodeId::ROOT;
        let acl = AclId::OPEN;
        let kind = NodeKind::Persistent;
        let new = NewZnode { parent, name, data: None, kind, acl, zxid: Zxid::ZERO, time_ms: 0, last_view: 0 };
        Znode::new(&new, &Default::default())
    }

    #[test]
    fn slot_of_a_znode_has_80_bytes() {
        assert_eq!(size_of::<Slot<ZnodeId, Znode>>(), 80);
    }

    #[test]
    fn ids_are_dense_and_freed_ids_are_reused() {
        let mut slab = Slab::default();
        for i in 0..3 * CHUNK as u32 {
            assert_eq!(slab.insert(znode(&alloc::format!("{i}"))), ZnodeId(i));
        }
        assert_eq!(slab.remove(ZnodeId(5)).name(), b"5");
        assert_eq!(slab.remove(ZnodeId(2000)).name(), b"2000");
        assert_eq!(slab.len(), 3 * CHUNK - 2);
        assert_eq!(slab.insert(znode("x")), ZnodeId(2000));
        assert_eq!(slab.insert(znode("y")), ZnodeId(5));
        assert_eq!(slab.insert(znode("z")), ZnodeId(3 * CHUNK as u32));
        assert_eq!((slab[ZnodeId(5)].name(), slab[ZnodeId(6)].name()), (&b"y"[..], &b"6"[..]));
    }
}
