//! `MemoryBudget`: limits the memory for incomplete messages of all clients of an API.

use parking_lot::Mutex;

use crate::memory::{Charge, PROCESS, Use};

/// Bytes of each incomplete message that do not count in the budget. Most requests are shorter, so they are accepted
/// even if other clients have exhausted the budget.
pub const EXEMPT_BYTES: usize = 64 * 1024;

/// Memory shared by the incomplete messages of all clients.
pub struct MemoryBudget {
    bytes_max: Option<usize>,
    reserved: Mutex<Charge>,
}

impl MemoryBudget {
    /// The budget is lower while the process has less room for requests.
    pub fn new(bytes_max: usize) -> MemoryBudget {
        MemoryBudget { bytes_max: Some(bytes_max), ..MemoryBudget::unlimited() }
    }

    /// For messages that another API of this process has admitted.
    pub fn unlimited() -> MemoryBudget {
        MemoryBudget { bytes_max: None, reserved: Mutex::new(PROCESS.charge(Use::Requests, 0)) }
    }

    pub fn reserved(&self) -> usize {
        self.reserved.lock().bytes()
    }

    /// Reserves `bytes` more for a message that has reserved `own_bytes`. Returns `false` if the budget is exhausted.
    pub fn reserve(&self, bytes: usize, own_bytes: usize) -> bool {
        let mut reserved = self.reserved.lock();
        let total = reserved.bytes() + bytes;
        let fits = bytes == 0 || self.bytes_max.is_none_or(|max| total <= max && PROCESS.may_grow_request(own_bytes));
        if fits {
            reserved.set(total);
        }
        fits
    }

    pub fn release(&self, bytes: usize) {
        if bytes > 0 {
            let reserved = &mut *self.reserved.lock();
            reserved.set(reserved.bytes() - bytes);
        }
    }
}
