//! `Children`: the ids of a znode's children, sorted by name, in chunks that views can share.

mod listed_names;

use alloc::sync::Arc;
use alloc::vec::Vec;

pub(crate) use self::listed_names::ListedNames;
use crate::name_keys::{self, Keys};
use crate::znode::ZnodeId;

/// Maximum number of ids in a chunk. A change moves at most 4 KiB, and copies as much if a view shares the chunk.
const CHUNK_MAX: usize = 512;

/// A chunk with fewer ids is merged with a neighbour if the result is at most half full.
const CHUNK_MIN: usize = 128;

/// Lists get [`Keys`] when they become longer than this. So the many znodes with few children need less memory.
const KEYLESS_MAX: usize = 16;

/// A sorted list of children. Names are stored in the slab; callers pass `name_of` to look them up.
#[derive(Clone, Debug, Default)]
pub(crate) struct Children {
    /// Never contains an empty chunk.
    chunks: Vec<Arc<Chunk>>,
    /// Empty, or one key for each chunk, which separates the chunk from earlier ones: names in earlier chunks have at
    /// most this key, names in the chunk have at least this key.
    chunk_keys: Keys,
    len: u32,
}

#[derive(Clone, Debug, Default)]
struct Chunk {
    ids: Vec<ZnodeId>,
    /// Empty, or one key for each id.
    keys: Keys,
}

/// A position between two children. Valid until the list changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ChildCursor {
    chunk: u32,
    offset: u32,
}

impl Children {
    pub(crate) fn len(&self) -> u32 {
        self.len
    }

    /// Estimated length of all allocations.
    pub(crate) fn allocated_bytes(&self) -> usize {
        const CHUNK_BYTES: usize = 3 * size_of::<usize>() + size_of::<Chunk>();
        let entry = size_of::<ZnodeId>() + if self.len as usize > KEYLESS_MAX { size_of::<u32>() } else { 0 };
        size_of::<Children>()
            + self.chunk_keys.allocated_bytes()
            + self.chunks.len() * CHUNK_BYTES
            + self.len as usize * entry
    }

    /// # Panics
    /// If the list contains the name.
    pub(crate) fn insert<'a>(&mut self, id: ZnodeId, name: &[u8], name_of: impl Fn(ZnodeId) -> &'a [u8] + Copy) {
        if self.last().is_none_or(|last| name_of(last) < name) {
            return self.push_last(id, name, name_of);
        }
        let Err(at) = self.search(name, name_of) else { panic!("child {name:?} is in the list already") };
        let mut chunk = at.chunk as usize;
        let mut offset = at.offset as usize;
        if self.chunks[chunk].ids.len() == CHUNK_MAX {
            self.split(chunk, name_of);
            if offset > CHUNK_MAX / 2 {
                chunk += 1;
                offset -= CHUNK_MAX / 2;
            }
        }
        Arc::make_mut(&mut self.chunks[chunk]).insert(offset, id, name, name_of);
        // The key of the new name can be less than the key of the first chunk, which then needs the new key. In later
        // chunks this cannot happen, because `search` selects them by their keys.
        if (chunk, offset) == (0, 0) && self.chunk_keys.len() > 0 {
            self.chunk_keys.remove(0);
            self.chunk_keys.insert(0, name);
        }
        self.len += 1;
    }

    /// Adds a child whose name is greater than all others.
    pub(crate) fn push_last<'a>(&mut self, id: ZnodeId, name: &[u8], name_of: impl Fn(ZnodeId) -> &'a [u8] + Copy) {
        match self.chunks.last_mut() {
            Some(chunk) if chunk.ids.len() < CHUNK_MAX => {
                let chunk = Arc::make_mut(chunk);
                chunk.insert(chunk.ids.len(), id, name, name_of);
            }
            _ => {
                let chunk = Chunk { ids: alloc::vec![id], keys: Keys::default() };
                self.insert_chunk(self.chunks.len(), chunk, name_of);
            }
        }
        self.len += 1;
    }

    /// # Panics
    /// If the list does not contain the name.
    pub(crate) fn remove<'a>(&mut self, name: &[u8], name_of: impl Fn(ZnodeId) -> &'a [u8] + Copy) {
        let Ok(at) = self.search(name, name_of) else { panic!("child {name:?} is not in the list") };
        let chunk = at.chunk as usize;
        let left = Arc::make_mut(&mut self.chunks[chunk]).remove(at.offset as usize);
        self.len -= 1;
        match left {
            0 => drop(self.remove_chunk(chunk)),
            1..CHUNK_MIN => self.merge(chunk, name_of),
            _ => {}
        }
    }

    fn split<'a>(&mut self, chunk: usize, name_of: impl Fn(ZnodeId) -> &'a [u8] + Copy) {
        let lower = Arc::make_mut(&mut self.chunks[chunk]);
        let mut upper = Chunk { ids: lower.ids.split_off(CHUNK_MAX / 2), keys: lower.keys.split_off(CHUNK_MAX / 2) };
        lower.refresh_keys(name_of);
        upper.refresh_keys(name_of);
        self.insert_chunk(chunk + 1, upper, name_of);
    }

    /// Merges a small chunk with a neighbour, unless the result would soon be split again.
    fn merge<'a>(&mut self, chunk: usize, name_of: impl Fn(ZnodeId) -> &'a [u8] + Copy) {
        let lower = if chunk + 1 < self.chunks.len() { chunk } else { chunk.saturating_sub(1) };
        let Some(upper) = self.chunks.get(lower + 1) else { return };
        if self.chunks[lower].ids.len() + upper.ids.len() > CHUNK_MAX / 2 {
            return;
        }
        let upper = self.remove_chunk(lower + 1);
        let lower = Arc::make_mut(&mut self.chunks[lower]);
        lower.ids.extend_from_slice(&upper.ids);
        lower.rebuild_keys(name_of);
    }

    fn insert_chunk<'a>(&mut self, at: usize, chunk: Chunk, name_of: impl Fn(ZnodeId) -> &'a [u8] + Copy) {
        let first_name = name_of(chunk.ids[0]);
        self.chunks.insert(at, Arc::new(chunk));
        if self.chunk_keys.len() > 0 {
            self.chunk_keys.insert(at, first_name);
        } else if self.chunks.len() > KEYLESS_MAX {
            self.chunk_keys = Keys::of(self.chunks.iter().map(|chunk| name_of(chunk.ids[0])));
        }
    }

    fn remove_chunk(&mut self, at: usize) -> Arc<Chunk> {
        if self.chunk_keys.len() > 0 {
            self.chunk_keys.remove(at);
        }
        self.chunks.remove(at)
    }

    /// The position of the child, or the position at which it would be inserted.
    pub(crate) fn search<'a>(
        &self,
        name: &[u8],
        name_of: impl Fn(ZnodeId) -> &'a [u8] + Copy,
    ) -> Result<ChildCursor, ChildCursor> {
        let candidates =
            if self.chunk_keys.len() > 0 { self.chunk_keys.candidates(name) } else { 0..self.chunks.len() };
        let begins_at_or_before = |chunk: &Arc<Chunk>| name_of(chunk.ids[0]) <= name;
        let next_chunk = candidates.start + self.chunks[candidates].partition_point(begins_at_or_before);
        let chunk = next_chunk.saturating_sub(1);
        let Some(found) = self.chunks.get(chunk).map(|chunk| chunk.search(name, name_of)) else {
            return Err(ChildCursor::default());
        };
        let position = |offset: usize| ChildCursor { chunk: chunk as u32, offset: offset as u32 };
        found.map(position).map_err(position)
    }

    /// The position after all children whose names are at most `name`.
    pub(crate) fn after<'a>(&self, name: &[u8], name_of: impl Fn(ZnodeId) -> &'a [u8] + Copy) -> ChildCursor {
        match self.search(name, name_of) {
            Ok(found) => ChildCursor { offset: found.offset + 1, ..found },
            Err(gap) => gap,
        }
    }

    /// Returns the child at `position`, and advances the position.
    pub(crate) fn next(&self, position: &mut ChildCursor) -> Option<ZnodeId> {
        let mut chunk = self.chunks.get(position.chunk as usize)?;
        if position.offset as usize >= chunk.ids.len() {
            *position = ChildCursor { chunk: position.chunk + 1, offset: 0 };
            chunk = self.chunks.get(position.chunk as usize)?;
        }
        let id = chunk.ids[position.offset as usize];
        position.offset += 1;
        Some(id)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = ZnodeId> {
        self.chunks.iter().flat_map(|chunk| chunk.ids.iter().copied())
    }

    fn last(&self) -> Option<ZnodeId> {
        self.chunks.last()?.ids.last().copied()
    }
}

impl Chunk {
    fn search<'a>(&self, name: &[u8], name_of: impl Fn(ZnodeId) -> &'a [u8]) -> Result<usize, usize> {
        let candidates = if self.keys.len() > 0 { self.keys.candidates(name) } else { 0..self.ids.len() };
        let start = candidates.start;
        let found = self.ids[candidates].binary_search_by(|id| name_of(*id).cmp(name));
        found.map(|at| start + at).map_err(|at| start + at)
    }

    fn insert<'a>(&mut self, at: usize, id: ZnodeId, name: &[u8], name_of: impl Fn(ZnodeId) -> &'a [u8] + Copy) {
        self.ids.insert(at, id);
        if self.keys.len() > 0 {
            self.keys.insert(at, name);
        } else if self.ids.len() > KEYLESS_MAX {
            self.rebuild_keys(name_of);
        }
    }

    /// Returns the number of remaining ids.
    fn remove(&mut self, at: usize) -> usize {
        self.ids.remove(at);
        if self.keys.len() > 0 {
            self.keys.remove(at);
        }
        self.ids.len()
    }

    /// Recomputes the keys if the common prefix of the names has become at least two bytes longer, as after a split.
    fn refresh_keys<'a>(&mut self, name_of: impl Fn(ZnodeId) -> &'a [u8] + Copy) {
        let (Some(first), Some(last)) = (self.ids.first(), self.ids.last()) else { return };
        if name_keys::shared_len(name_of(*first), name_of(*last)) > self.keys.common_len() + 1 {
            self.rebuild_keys(name_of);
        }
    }

    fn rebuild_keys<'a>(&mut self, name_of: impl Fn(ZnodeId) -> &'a [u8] + Copy) {
        self.keys = Keys::of(self.ids.iter().map(|id| name_of(*id)));
    }
}

#[cfg(test)]
mod tests;
