//! `PendingSums`: how pending txns change figures that the tree counts, such as the usage of a subtree.

use alloc::collections::VecDeque;
use core::borrow::Borrow;
use core::hash::Hash;
use core::ops::{Add, Sub};

use foldhash::fast::FixedState;
use hashbrown::HashMap;
use quorate_types::Zxid;

/// The changes of the figures `V`, each of which has a key `K`.
#[derive(Debug)]
#[cfg_attr(test, derive(Clone, PartialEq))]
pub(super) struct PendingSums<K: Eq + Hash, V> {
    /// Oldest first.
    changes: VecDeque<(Zxid, K, V)>,
    /// Number of changes since the savepoint.
    new: usize,
    /// The sum of the changes with each key, and their number.
    sums: HashMap<K, (V, usize), FixedState>,
}

impl<K: Clone + Eq + Hash, V: Copy + Default + Add<Output = V> + Sub<Output = V>> PendingSums<K, V> {
    pub(super) fn new(hash_seed: u64) -> PendingSums<K, V> {
        PendingSums { changes: VecDeque::new(), new: 0, sums: HashMap::with_hasher(FixedState::with_seed(hash_seed)) }
    }

    pub(super) fn of<Q: Eq + Hash + ?Sized>(&self, key: &Q) -> V
    where
        K: Borrow<Q>,
    {
        self.sums.get(key).map_or(V::default(), |(sum, _)| *sum)
    }

    pub(super) fn add(&mut self, zxid: Zxid, key: K, change: V) {
        let (sum, count) = self.sums.entry(key.clone()).or_default();
        *sum = *sum + change;
        *count += 1;
        self.changes.push_back((zxid, key, change));
        self.new += 1;
    }

    /// Reverts all changes since the savepoint.
    pub(super) fn roll_back(&mut self) {
        let kept = self.changes.len() - core::mem::take(&mut self.new);
        while self.changes.len() > kept
            && let Some((_, key, change)) = self.changes.pop_back()
        {
            self.subtract(&key, change);
        }
    }

    pub(super) fn set_savepoint(&mut self) {
        self.new = 0;
    }

    /// Removes the changes of txns up to `zxid`, which the tree now contains.
    pub(super) fn remove_applied(&mut self, zxid: Zxid) {
        while self.changes.front().is_some_and(|(changed, ..)| *changed <= zxid)
            && let Some((_, key, change)) = self.changes.pop_front()
        {
            self.subtract(&key, change);
        }
    }

    fn subtract(&mut self, key: &K, change: V) {
        let (sum, count) = self.sums.get_mut(key).expect("a change is part of a sum");
        *sum = *sum - change;
        *count -= 1;
        if *count == 0 {
            self.sums.remove(key);
        }
    }

    pub(super) fn clear(&mut self) {
        self.changes.clear();
        self.sums.clear();
        self.new = 0;
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.changes.is_empty() && self.sums.is_empty()
    }
}
