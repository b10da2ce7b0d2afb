//! `ByteCounter`: a shared counter for the memory of values that are dropped in many places, and on any thread.

use alloc::sync::Arc;
use core::sync::atomic::{AtomicUsize, Ordering};

/// Clones share one sum.
#[derive(Clone, Debug, Default)]
pub struct ByteCounter(Arc<AtomicUsize>);

/// Bytes that count in a [`ByteCounter`] until this value is dropped. Two of these are equal if their sizes are, even
/// if they belong to different counters.
#[derive(Debug)]
pub struct CountedBytes {
    counter: ByteCounter,
    bytes: usize,
}

impl ByteCounter {
    #[must_use]
    pub fn count(&self, bytes: usize) -> CountedBytes {
        self.0.fetch_add(bytes, Ordering::Relaxed);
        CountedBytes { counter: self.clone(), bytes }
    }

    #[must_use]
    pub fn bytes(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}

impl Drop for CountedBytes {
    fn drop(&mut self) {
        self.counter.0.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

impl PartialEq for CountedBytes {
    fn eq(&self, other: &CountedBytes) -> bool {
        self.bytes == other.bytes
    }
}

impl Eq for CountedBytes {}
