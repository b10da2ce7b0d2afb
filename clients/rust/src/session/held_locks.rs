//! `HeldLocks`: the locks that a session holds, so that a wait for one of them does not go unnoticed.
//!
//! Locks are not reentrant. Such a wait is no error, because tasks may share a session, and another one may be the
//! holder.

use std::collections::HashMap;
use std::sync::Arc;

use quorate_sync::Mutex;

/// The directory of a lock, and whether it is held as a reader.
type Key = (Arc<str>, bool);

/// Has the number of holders for each key.
#[derive(Debug, Default)]
pub(crate) struct HeldLocks(Mutex<HashMap<Key, usize>>);

/// A lock counts as held until this is dropped.
#[derive(Debug)]
pub(crate) struct HeldLock {
    locks: Arc<HeldLocks>,
    key: Key,
}

impl HeldLocks {
    pub(crate) fn add(self: &Arc<Self>, directory: &Arc<str>, is_shared: bool) -> HeldLock {
        let key = (Arc::clone(directory), is_shared);
        *self.0.lock().entry(key.clone()).or_default() += 1;
        HeldLock { locks: Arc::clone(self), key }
    }

    pub(crate) fn warn_if_blocking(&self, directory: &Arc<str>, is_shared: bool) {
        if self.blocks(directory, is_shared) {
            tracing::warn!(path = &**directory, "waiting for a lock that this session holds; locks are not reentrant");
        }
    }

    fn blocks(&self, directory: &Arc<str>, is_shared: bool) -> bool {
        let holds = |as_reader| self.0.lock().contains_key(&(Arc::clone(directory), as_reader));
        holds(false) || !is_shared && holds(true)
    }
}

impl Drop for HeldLock {
    fn drop(&mut self) {
        let mut counts = self.locks.0.lock();
        match counts.get_mut(&self.key) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(counts.remove(&self.key)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_readers_do_not_block_their_own_session() {
        let locks = Arc::new(HeldLocks::default());
        let directory = &"/a".into();
        let blocked = || [false, true].map(|is_shared| locks.blocks(directory, is_shared));
        let [first, second] = [(); 2].map(|()| locks.add(directory, true));
        drop(first);
        assert_eq!(blocked(), [true, false]);
        drop(second);
        assert_eq!(blocked(), [false, false]);
        let _writer = locks.add(directory, false);
        assert_eq!(blocked(), [true, true]);
    }
}
