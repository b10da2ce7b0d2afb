//! `GradualMap`: a hash map that grows in small steps, for entries whose number clients decide.

use alloc::vec::Vec;
use core::borrow::Borrow;
use core::hash::{BuildHasher, Hash};

use foldhash::fast::FixedState;

use crate::gradual_table::GradualTable;

/// The order of its entries depends on the seed, and must not affect any result.
#[derive(Clone, Debug)]
pub struct GradualMap<K, V> {
    table: GradualTable<(K, V)>,
    hasher: FixedState,
}

impl<K: Eq + Hash, V> GradualMap<K, V> {
    #[must_use]
    pub fn new(hash_seed: u64) -> GradualMap<K, V> {
        GradualMap { table: GradualTable::default(), hasher: FixedState::with_seed(hash_seed) }
    }

    #[must_use]
    pub fn len(&self) -> usize {
        self.table.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn get_key_value<Q: Eq + Hash + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        if self.is_empty() {
            return None;
        }
        let (key, value) = self.table.find(self.hasher.hash_one(key), |(other, _)| other.borrow() == key)?;
        Some((key, value))
    }

    pub fn get<Q: Eq + Hash + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.get_key_value(key).map(|(_, value)| value)
    }

    pub fn get_mut<Q: Eq + Hash + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        self.table.find_mut(self.hasher.hash_one(key), |(other, _)| other.borrow() == key).map(|(_, value)| value)
    }

    /// Returns the value of a key. Adds the default value if there is none.
    pub fn get_or_default(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        let hasher = &self.hasher;
        let table = &mut self.table;
        let hash = hasher.hash_one(&key);
        let has_key = |(other, _): &(K, V)| *other == key;
        if table.find(hash, has_key).is_none() {
            return &mut table.insert(hash, (key, V::default()), |(key, _)| hasher.hash_one(key)).1;
        }
        &mut table.find_mut(hash, has_key).expect("the key was found").1
    }

    /// Returns the previous value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let hash = self.hasher.hash_one(&key);
        if let Some((_, previous)) = self.table.find_mut(hash, |(other, _)| *other == key) {
            return Some(core::mem::replace(previous, value));
        }
        self.table.insert(hash, (key, value), |(key, _)| self.hasher.hash_one(key));
        None
    }

    pub fn remove<Q: Eq + Hash + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        self.table.remove(self.hasher.hash_one(key), |(other, _)| other.borrow() == key).map(|(_, value)| value)
    }

    /// As [`GradualMap::remove`], for a map whose memory is estimated from its length.
    pub fn remove_and_shrink<Q: Eq + Hash + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let hash = self.hasher.hash_one(key);
        let (_, value) = self.table.remove(hash, |(other, _)| other.borrow() == key)?;
        self.table.shrink(hash, |(key, _)| self.hasher.hash_one(key));
        Some(value)
    }

    /// Removes and returns any `max` entries, or all if there are fewer.
    pub fn take(&mut self, max: usize) -> Vec<(K, V)> {
        self.table.extract(max, |_| true)
    }

    pub fn retain(&mut self, is_kept: impl Fn(&K) -> bool) {
        self.table.extract(usize::MAX, |(key, _)| !is_kept(key));
    }

    pub fn clear(&mut self) {
        self.table = GradualTable::default();
    }

    pub fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.table.iter().map(|(key, value)| (key, value))
    }

    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    #[cfg(test)]
    pub(crate) fn hash_of(&self, key: &K) -> u64 {
        self.hasher.hash_one(key)
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeMap;

    use super::*;

    #[test]
    fn map_has_the_same_entries_as_an_ordered_one_while_it_gets_shards() {
        let mut map = GradualMap::new(1);
        let mut model = BTreeMap::new();
        for step in 0..60_000_u32 {
            let key = step.wrapping_mul(2_654_435_761) % 20_011;
            match step % 5 {
                0 => assert_eq!(map.remove(&key), model.remove(&key)),
                1 => assert_eq!(map.get_or_default(key), model.entry(key).or_default()),
                _ => assert_eq!(map.insert(key, step), model.insert(key, step)),
            }
            assert_eq!((map.len(), map.get(&(key / 2))), (model.len(), model.get(&(key / 2))));
        }
        map.retain(|key| key % 7 > 0);
        model.retain(|key, _| key % 7 > 0);
        let mut entries = map.take(1_000);
        assert_eq!((entries.len(), map.len()), (1_000, model.len() - 1_000));
        entries.extend(map.iter().map(|(key, value)| (*key, *value)));
        assert_eq!(BTreeMap::from_iter(entries), model);
    }
}
