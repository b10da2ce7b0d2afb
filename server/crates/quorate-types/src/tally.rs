//! `Tally`: the sum of the memory of things that are dropped in many places, and on any thread.

use alloc::sync::Arc;
use core::sync::atomic::{AtomicUsize, Ordering};

/// Clones have the same sum.
#[derive(Clone, Debug, Default)]
pub struct Tally(Arc<AtomicUsize>);

/// Bytes that count in a [`Tally`] until this is dropped. Equal to any other of the same size.
#[derive(Debug)]
pub struct Tallied {
    tally: Tally,
    bytes: usize,
}

impl Tally {
    #[must_use]
    pub fn count(&self, bytes: usize) -> Tallied {
        self.0.fetch_add(bytes, Ordering::Relaxed);
        Tallied { tally: self.clone(), bytes }
    }

    #[must_use]
    pub fn bytes(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}

impl Drop for Tallied {
    fn drop(&mut self) {
        self.tally.0.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

impl PartialEq for Tallied {
    fn eq(&self, other: &Tallied) -> bool {
        self.bytes == other.bytes
    }
}

impl Eq for Tallied {}
