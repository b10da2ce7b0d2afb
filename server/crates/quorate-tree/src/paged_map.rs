//! `PagedMap`: a sorted map whose clones share their pages, so that a snapshot need not copy all entries at once.
//!
//! Invariant: the pages are sorted, and each but the first has at least [`PAGE_LEN_MIN`] entries.

use alloc::collections::BTreeMap;
use alloc::sync::Arc;
use alloc::vec::Vec;

/// The first change of a shared page copies at most this many entries.
const PAGE_LEN_MAX: usize = 256;

/// A clone takes time for each page, so a smaller page is joined with the one before it.
const PAGE_LEN_MIN: usize = PAGE_LEN_MAX / 4;

#[derive(Clone, Debug)]
pub(crate) struct PagedMap<K, V> {
    pages: Vec<Arc<BTreeMap<K, V>>>,
    /// The lowest key that belongs to each page after the first.
    bounds: Vec<K>,
    len: usize,
}

impl<K, V> Default for PagedMap<K, V> {
    fn default() -> PagedMap<K, V> {
        PagedMap { pages: alloc::vec![Arc::default()], bounds: Vec::new(), len: 0 }
    }
}

impl<K: Copy + Ord, V: Clone> PagedMap<K, V> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        self.pages[self.page_of(key)].get(key)
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let at = self.page_of(key);
        Arc::make_mut(&mut self.pages[at]).get_mut(key)
    }

    pub(crate) fn get_or_insert_with(&mut self, key: K, value: impl FnOnce() -> V) -> &mut V {
        let mut at = self.page_of(&key);
        if self.split_if_full(at) {
            at = self.page_of(&key);
        }
        Arc::make_mut(&mut self.pages[at]).entry(key).or_insert_with(|| {
            self.len += 1;
            value()
        })
    }

    pub(crate) fn remove(&mut self, key: &K) -> Option<V> {
        let at = self.page_of(key);
        let value = Arc::make_mut(&mut self.pages[at]).remove(key)?;
        self.len -= 1;
        if at > 0 && self.pages[at].len() < PAGE_LEN_MIN {
            let rest = Arc::unwrap_or_clone(self.pages.remove(at));
            self.bounds.remove(at - 1);
            Arc::make_mut(&mut self.pages[at - 1]).extend(rest);
            self.split_if_full(at - 1);
        }
        Some(value)
    }

    pub(crate) fn pop_first(&mut self) -> Option<(K, V)> {
        let key = *self.iter().next()?.0;
        Some((key, self.remove(&key)?))
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.pages.iter().flat_map(|page| page.iter())
    }

    pub(crate) fn iter_from(&self, first: K) -> impl Iterator<Item = (&K, &V)> {
        self.pages[self.page_of(&first)..].iter().flat_map(move |page| page.range(first..))
    }

    fn page_of(&self, key: &K) -> usize {
        self.bounds.partition_point(|bound| bound <= key)
    }

    fn split_if_full(&mut self, at: usize) -> bool {
        let is_full = self.pages[at].len() >= PAGE_LEN_MAX;
        if is_full {
            let page = Arc::make_mut(&mut self.pages[at]);
            let middle = *page.keys().nth(page.len() / 2).expect("the page is full");
            let upper = page.split_off(&middle);
            self.pages.insert(at + 1, Arc::new(upper));
            self.bounds.insert(at, middle);
        }
        is_full
    }
}

#[cfg(test)]
mod tests {
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;

    #[test]
    fn map_and_its_clones_behave_as_plain_maps_while_it_grows_and_shrinks() {
        let mut map = PagedMap::default();
        let mut model = BTreeMap::new();
        let mut clones = Vec::new();
        for step in 0..40_000_u64 {
            let key = xxh3_64(&step.to_le_bytes()) % 3_000;
            if (step / 10_000 % 2 == 0) == (step % 20 > 0) {
                *map.get_or_insert_with(key, || 0) += step;
                *model.entry(key).or_insert(0) += step;
            } else {
                assert_eq!(map.remove(&key), model.remove(&key));
            }
            assert_eq!((map.len(), map.get(&(key + 1))), (model.len(), model.get(&(key + 1))));
            assert!(map.pages[1..].iter().all(|page| (PAGE_LEN_MIN..=PAGE_LEN_MAX).contains(&page.len())));
            if step % 1_000 == 0 {
                assert!(map.iter_from(key).eq(model.range(key..)));
                clones.push((map.clone(), model.clone()));
            }
        }
        for (mut map, model) in clones {
            assert!(core::iter::from_fn(|| map.pop_first()).eq(model));
        }
    }
}
