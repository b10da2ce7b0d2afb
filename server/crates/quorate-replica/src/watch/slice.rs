//! `Slice`: the remaining budget of the current slice of work, and of the outbox whose work is being done.

use quorate_types::OutboxId;

use crate::{Delivery, outbox};

/// The remaining budget. The last txn or znode may exceed it, but nothing begins once the budget is spent.
#[derive(Clone, Copy, Debug)]
pub(super) struct Slice {
    /// Changes or znodes that may still be read.
    pub(super) items: usize,
    /// Bytes that may still be emitted in this slice.
    pub(super) bytes: usize,
    /// Bytes that may still be emitted to the outbox before its client reads, or it is granted more memory.
    pub(super) outbox_bytes: usize,
    /// The memory that the outbox had when its work began. A txn cannot be divided, so a larger one needs a
    /// reservation.
    pub(super) available_bytes: usize,
}

impl Slice {
    pub(super) fn has_budget(&self) -> bool {
        self.items > 0 && self.bytes > 0 && self.outbox_bytes > 0
    }

    /// Charges items that were read, and their deliveries. Even without an item, one is charged.
    pub(super) fn charge_deliveries(&mut self, items: usize, emitted: &[(OutboxId, Delivery)]) {
        self.charge(items.max(1), emitted.iter().map(|(_, delivery)| outbox::delivery_bytes(delivery)).sum());
    }

    /// Charges bytes that were read, and are not emitted.
    pub(super) fn charge_reading(&mut self, bytes: usize) {
        self.bytes = self.bytes.saturating_sub(bytes);
    }

    /// Charges items that were read, and bytes that will be emitted for them.
    pub(super) fn charge(&mut self, items: usize, bytes: usize) {
        self.items = self.items.saturating_sub(items);
        self.bytes = self.bytes.saturating_sub(bytes);
        self.outbox_bytes = self.outbox_bytes.saturating_sub(bytes);
    }
}
