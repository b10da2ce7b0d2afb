//! `MemoryBudget`: limits the memory for incomplete messages of all clients of an API.

use std::sync::atomic::{AtomicUsize, Ordering};

/// Bytes of each incomplete message that do not count in the budget. Most requests are shorter, so they are accepted
/// even if other clients have exhausted the budget.
pub const EXEMPT_BYTES: usize = 64 * 1024;

/// Memory shared by the incomplete messages of all clients.
pub struct MemoryBudget {
    bytes_max: usize,
    reserved: AtomicUsize,
}

impl MemoryBudget {
    pub fn new(bytes_max: usize) -> MemoryBudget {
        MemoryBudget { bytes_max, reserved: AtomicUsize::new(0) }
    }

    pub fn reserved(&self) -> usize {
        self.reserved.load(Ordering::Relaxed)
    }

    /// Reserves `bytes` and returns `true`, or returns `false` if the budget is exhausted.
    pub fn reserve(&self, bytes: usize) -> bool {
        let reserved = self.reserved.fetch_add(bytes, Ordering::Relaxed) + bytes;
        if reserved > self.bytes_max {
            self.release(bytes);
        }
        reserved <= self.bytes_max
    }

    pub fn release(&self, bytes: usize) {
        self.reserved.fetch_sub(bytes, Ordering::Relaxed);
    }
}
