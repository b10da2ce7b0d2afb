//! `CallerPermits`: limits the concurrent requests of each caller, so that none can use up the permits of all.

use std::collections::HashMap;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;

use quorate_sync::Mutex;

/// Number of requests in progress, by the hash of their caller. Callers with the same hash would share their permits,
/// so the hash has a random key.
type RequestCounts = Mutex<HashMap<u64, usize>>;

/// Clones share their counts.
#[derive(Clone, Default)]
pub(crate) struct CallerPermits {
    counts: Arc<RequestCounts>,
    hasher: RandomState,
}

/// A request in progress.
pub(crate) struct CallerPermit {
    counts: Arc<RequestCounts>,
    caller: u64,
}

impl CallerPermits {
    /// Returns a permit for a request of the caller with this token and chosen tenant. `free` is the number of further
    /// requests that the gateway can accept. Returns `None` if the caller already has more than `free` requests in
    /// progress. So each caller gets at most half of the permits that other callers leave free.
    pub(crate) fn acquire(&self, token: Option<&str>, tenant: Option<&str>, free: usize) -> Option<CallerPermit> {
        let caller = self.hasher.hash_one((token, tenant));
        let mut counts = self.counts.lock();
        let count = counts.entry(caller).or_default();
        if *count > free {
            return None;
        }
        *count += 1;
        Some(CallerPermit { counts: Arc::clone(&self.counts), caller })
    }
}

impl Drop for CallerPermit {
    fn drop(&mut self) {
        let mut counts = self.counts.lock();
        if let Some(count) = counts.get_mut(&self.caller) {
            *count -= 1;
            if *count == 0 {
                counts.remove(&self.caller);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_caller_gets_half_of_the_free_permits() {
        let callers = CallerPermits::default();
        let mut free = 16;
        let mut acquire_all = |token, tenant| {
            let acquire = || {
                // The gateway has already taken one of the free permits for this request.
                let permit = callers.acquire(Some(token), tenant, free - 1);
                free -= usize::from(permit.is_some());
                permit
            };
            std::iter::from_fn(acquire).collect::<Vec<_>>()
        };
        let permits = [acquire_all("flood", None), acquire_all("other", None), acquire_all("flood", Some("shop"))];
        assert_eq!(permits.each_ref().map(Vec::len), [8, 4, 2]);
        assert!(callers.acquire(Some("flood"), None, 7).is_none());
        drop(permits);
        assert!(callers.counts.lock().is_empty());
    }
}
