//! `ReceiveBuffer`: the received bytes of a connection that are not processed yet. Their memory counts in the budget
//! that all connections share.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use quorate_jute::frame::{self, BadLength};
use quorate_net::connections::memory_budget::{EXEMPT_BYTES, MemoryBudget};

/// Maximum number of messages that are processed at once.
pub(super) const BATCH_MAX: usize = 1_024;

pub(super) struct ReceiveBuffer {
    /// Usually an incomplete message.
    bytes: BytesMut,
    budget: Arc<MemoryBudget>,
    /// Bytes that are reserved in the budget.
    reserved: usize,
}

impl ReceiveBuffer {
    pub(super) fn new(bytes: BytesMut, budget: Arc<MemoryBudget>) -> ReceiveBuffer {
        ReceiveBuffer { bytes, budget, reserved: 0 }
    }

    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Returns `false` if the incomplete messages of all clients would exceed their memory limit.
    pub(super) fn append(&mut self, received: &[u8]) -> bool {
        self.bytes.extend_from_slice(received);
        let excess = self.bytes.len().saturating_sub(EXEMPT_BYTES);
        if excess > self.reserved {
            if !self.budget.reserve(excess - self.reserved, self.reserved) {
                return false;
            }
            self.reserved = excess;
        }
        true
    }

    /// Removes the complete messages, at most one batch. Returns `None` if there are none.
    ///
    /// # Errors
    /// [`BadLength`] if the next message is malformed, or longer than `bytes_max`.
    pub(super) fn take_complete(&mut self, bytes_max: usize) -> Result<Option<Bytes>, BadLength> {
        let (mut end, mut count) = (0, 0);
        while count < BATCH_MAX {
            match frame::length(&self.bytes[end..], bytes_max) {
                Ok(Some(length)) if end + frame::LENGTH_BYTES + length <= self.bytes.len() => {
                    end += frame::LENGTH_BYTES + length;
                    count += 1;
                }
                Ok(_) => break,
                Err(_) if count > 0 => break,
                Err(error) => return Err(error),
            }
        }
        if count == 0 {
            return Ok(None);
        }
        let rest = BytesMut::from(&self.bytes[end..]);
        self.bytes.truncate(end);
        self.release();
        Ok(Some(std::mem::replace(&mut self.bytes, rest).freeze()))
    }

    /// Puts messages that were taken, but not processed, back in front of the others.
    pub(super) fn put_back(&mut self, messages: &[u8]) {
        if !messages.is_empty() {
            let later = std::mem::replace(&mut self.bytes, BytesMut::from(messages));
            self.bytes.extend_from_slice(&later);
        }
    }

    /// Returns the reserved memory to the budget.
    fn release(&mut self) {
        self.budget.release(std::mem::take(&mut self.reserved));
    }
}

impl Drop for ReceiveBuffer {
    fn drop(&mut self) {
        self.release();
    }
}
