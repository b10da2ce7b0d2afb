//! `GradualTable`: a hash table that grows in small steps.
//!
//! An ordinary table rehashes all entries when it doubles, which stops the server for a tenth of a second for each
//! million entries. This one divides its entries among [`SHARDS`] ordinary tables. If they got equal shares, they would
//! all double at about the same time. So the largest share is twice the smallest, and the shards double one by one.

use alloc::boxed::Box;
use alloc::vec::Vec;

use hashbrown::HashTable;

/// With ten million entries, the largest shard has 30,000, and rehashes them in a few milliseconds.
const SHARDS: usize = 512;

/// Maximum number of entries without shards: the capacity of a table with 8,192 buckets.
const UNSHARDED_MAX: usize = 7_168;

/// As with [`HashTable`], the caller computes the hashes.
#[derive(Clone, Debug)]
pub(crate) struct GradualTable<T> {
    /// All entries, as long as there are no shards.
    small: HashTable<T>,
    shards: Box<[HashTable<T>]>,
    len: usize,
}

impl<T> Default for GradualTable<T> {
    fn default() -> GradualTable<T> {
        GradualTable { small: HashTable::new(), shards: Box::default(), len: 0 }
    }
}

impl<T> GradualTable<T> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    #[inline]
    pub(crate) fn find(&self, hash: u64, is_wanted: impl FnMut(&T) -> bool) -> Option<&T> {
        self.shards.get(shard_index(hash)).unwrap_or(&self.small).find(hash, is_wanted)
    }

    #[inline]
    pub(crate) fn find_mut(&mut self, hash: u64, is_wanted: impl FnMut(&T) -> bool) -> Option<&mut T> {
        self.table_mut(hash).find_mut(hash, is_wanted)
    }

    /// Adds an entry that the table does not contain.
    pub(crate) fn insert(&mut self, hash: u64, entry: T, hash_of: impl Fn(&T) -> u64) -> &mut T {
        if self.small.len() >= UNSHARDED_MAX {
            self.reserve(UNSHARDED_MAX + 1, &hash_of);
        }
        self.len += 1;
        self.table_mut(hash).insert_unique(hash, entry, hash_of).into_mut()
    }

    pub(crate) fn remove(&mut self, hash: u64, is_wanted: impl FnMut(&T) -> bool) -> Option<T> {
        let (entry, _) = self.table_mut(hash).find_entry(hash, is_wanted).ok()?.remove();
        self.len -= 1;
        Some(entry)
    }

    /// Shrinks the shard of this hash if it is mostly empty.
    pub(crate) fn shrink(&mut self, hash: u64, hash_of: impl Fn(&T) -> u64) {
        let table = self.table_mut(hash);
        if table.len() < table.capacity() / 4 {
            table.shrink_to(table.len() + table.len() / 2, hash_of);
        }
    }

    /// Removes and returns at most `max` of the entries for which `is_wanted` holds.
    pub(crate) fn extract(&mut self, max: usize, is_wanted: impl Fn(&T) -> bool) -> Vec<T> {
        let tables = self.shards.iter_mut().chain([&mut self.small]);
        let entries: Vec<T> = tables.flat_map(|table| table.extract_if(|entry| is_wanted(entry))).take(max).collect();
        self.len -= entries.len();
        entries
    }

    /// Prepares a table without shards for `count` entries, so that it rarely rehashes until it has them.
    pub(crate) fn reserve(&mut self, count: usize, hash_of: impl Fn(&T) -> u64) {
        if count <= UNSHARDED_MAX || !self.shards.is_empty() {
            return;
        }
        // The shares follow from the inverse of `shard_index`. A sixteenth is added for chance.
        let share = |shard: usize| (count + count / 16) * 3 / (2 * (SHARDS * (SHARDS + 3 * shard)).isqrt());
        self.shards = (0..SHARDS).map(|shard| HashTable::with_capacity(share(shard))).collect();
        for entry in core::mem::take(&mut self.small) {
            let hash = hash_of(&entry);
            self.table_mut(hash).insert_unique(hash, entry, &hash_of);
        }
    }

    /// In no particular order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.shards.iter().flatten().chain(&self.small)
    }

    pub(crate) fn allocated_bytes(&self) -> usize {
        self.shards.iter().chain([&self.small]).map(HashTable::allocation_size).sum()
    }

    #[inline]
    fn table_mut(&mut self, hash: u64) -> &mut HashTable<T> {
        self.shards.get_mut(shard_index(hash)).unwrap_or(&mut self.small)
    }
}

/// Reads a fraction `x` from bits of the hash that [`HashTable`] uses neither for the bucket (the low bits) nor for the
/// tag (the top seven). The shard is at `x (2 + x) / 3`, which rises twice as fast at 1 as at 0.
#[inline]
fn shard_index(hash: u64) -> usize {
    const ONE: u64 = 1 << 20;
    let x = (hash >> 36) % ONE;
    (x * (2 * ONE + x) / (3 * ONE * ONE / SHARDS as u64)) as usize
}

#[cfg(test)]
mod tests {
    use core::cell::Cell;
    use core::hash::BuildHasher as _;

    use foldhash::fast::FixedState;

    use super::*;

    const ENTRIES: u32 = 400_000;

    /// Fills the table in batches of 4,000 entries. Returns how many entries each batch has rehashed.
    fn fill(table: &mut GradualTable<u32>) -> Vec<usize> {
        let hasher = FixedState::with_seed(1);
        let rehashed = Cell::new(0);
        let hash_of = |entry: &u32| {
            rehashed.update(|count| count + 1);
            hasher.hash_one(entry)
        };
        let mut batches = Vec::new();
        for entry in 0..ENTRIES {
            table.insert(hasher.hash_one(entry), entry, hash_of);
            if entry % 4_000 == 3_999 {
                batches.push(rehashed.take());
            }
        }
        assert!((0..ENTRIES).all(|entry| table.find(hasher.hash_one(entry), |other| *other == entry).is_some()));
        batches
    }

    #[test]
    fn work_of_growing_is_spread_evenly_over_the_insertions() {
        let batches = fill(&mut GradualTable::default());
        assert!(batches.iter().all(|rehashed| *rehashed < 4 * 4_000), "{batches:?}");
    }

    #[test]
    fn reserved_table_rarely_rehashes() {
        let mut table = GradualTable::default();
        table.reserve(ENTRIES as usize, |_| unreachable!("there are no entries"));
        let rehashed: usize = fill(&mut table).iter().sum();
        assert!(rehashed < ENTRIES as usize / 20, "{rehashed}");
    }
}
