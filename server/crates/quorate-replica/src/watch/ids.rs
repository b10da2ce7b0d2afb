//! `WatchIds`: the watches that get an item.

use alloc::sync::Arc;
use core::ops::Deref;

use quorate_types::WatchId;
use smallvec::{SmallVec, smallvec};

/// Lists with fewer ids are copied, which is cheaper than sharing them.
const SHARED_IDS_MIN: usize = 16;

/// The watches of one outbox that get an item. Thousands of watches may get thousands of items together, so these items
/// share one list instead of copying it.
#[derive(Clone, Debug)]
pub struct WatchIds(Ids);

#[derive(Clone, Debug)]
enum Ids {
    Own(SmallVec<[WatchId; 4]>),
    Shared(Arc<[WatchId]>),
}

impl WatchIds {
    /// Returns a copy of `ids`. For a long list, this is the copy in `shared`, which is created if there is none.
    pub(crate) fn share(ids: &[WatchId], shared: &mut Option<Arc<[WatchId]>>) -> WatchIds {
        if ids.len() < SHARED_IDS_MIN {
            return ids.iter().copied().collect();
        }
        WatchIds(Ids::Shared(Arc::clone(shared.get_or_insert_with(|| ids.into()))))
    }

    pub(crate) fn extend_from_slice(&mut self, more: &[WatchId]) {
        if let Ids::Shared(ids) = &self.0 {
            self.0 = Ids::Own(ids[..].into());
        }
        if let Ids::Own(ids) = &mut self.0 {
            ids.extend_from_slice(more);
        }
    }

    /// Removes all ids for which `keep` returns `false`.
    pub(crate) fn retain(&mut self, keep: impl Fn(WatchId) -> bool) {
        match &mut self.0 {
            Ids::Own(ids) => ids.retain(|id| keep(*id)),
            Ids::Shared(ids) => {
                if !ids.iter().all(|id| keep(*id)) {
                    *self = ids.iter().copied().filter(|id| keep(*id)).collect();
                }
            }
        }
    }
}

impl Deref for WatchIds {
    type Target = [WatchId];

    fn deref(&self) -> &[WatchId] {
        match &self.0 {
            Ids::Own(ids) => ids,
            Ids::Shared(ids) => ids,
        }
    }
}

impl PartialEq for WatchIds {
    fn eq(&self, other: &WatchIds) -> bool {
        **self == **other
    }
}

impl From<WatchId> for WatchIds {
    fn from(id: WatchId) -> WatchIds {
        WatchIds(Ids::Own(smallvec![id]))
    }
}

impl FromIterator<WatchId> for WatchIds {
    fn from_iter<I: IntoIterator<Item = WatchId>>(ids: I) -> WatchIds {
        WatchIds(Ids::Own(ids.into_iter().collect()))
    }
}

impl From<alloc::vec::Vec<WatchId>> for WatchIds {
    fn from(ids: alloc::vec::Vec<WatchId>) -> WatchIds {
        WatchIds(Ids::Own(ids.into()))
    }
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use super::*;

    #[test]
    fn long_lists_are_shared_until_they_change() {
        let ids: Vec<WatchId> = (0..SHARED_IDS_MIN as u64).map(WatchId).collect();
        let mut shared = None;
        let [first, mut second, mut third] = [(); 3].map(|()| WatchIds::share(&ids, &mut shared));
        assert_eq!(first.as_ptr(), second.as_ptr());
        second.retain(|_| true);
        assert_eq!(first.as_ptr(), second.as_ptr());
        second.retain(|id| id != WatchId(0));
        third.extend_from_slice(&[WatchId(99)]);
        assert_eq!((&first[..], &second[..]), (&ids[..], &ids[1..]));
        assert_eq!(third[..], [&ids[..], &[WatchId(99)]].concat());
    }
}
