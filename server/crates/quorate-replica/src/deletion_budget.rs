//! `DeletionBudget`: the pace at which a leader deletes what has expired, in bytes of txns.
//!
//! Each turn has a budget, and the txns in flight have a limit, because the writes of clients wait for them. Clients
//! may create things faster than that allows. So what they create pays for twice as many deletions in the same turn,
//! outside of the budget and the limit.

use alloc::collections::VecDeque;

use quorate_types::Zxid;

use crate::context::Context;
use crate::limits::{EXPIRY_IN_FLIGHT_BYTES, EXPIRY_TURN_BYTES, IN_FLIGHT_BYTES_MAX};

#[derive(Clone, Debug, Default)]
pub(crate) struct DeletionBudget {
    /// The zxids and the bytes of the txns that count towards [`EXPIRY_IN_FLIGHT_BYTES`], oldest first.
    in_flight: VecDeque<(Zxid, usize)>,
    in_flight_bytes: usize,
    turn_bytes: usize,
    paid_bytes: usize,
}

impl DeletionBudget {
    /// Begins a turn. `created_bytes` is what it takes to delete everything that clients have created since the last.
    pub(crate) fn begin_turn(&mut self, created_bytes: usize, cx: &Context) {
        let applied = self.in_flight.partition_point(|(zxid, _)| *zxid <= cx.tree.applied());
        self.in_flight_bytes -= self.in_flight.drain(..applied).map(|(_, bytes)| bytes).sum::<usize>();
        self.turn_bytes = 0;
        self.paid_bytes = created_bytes.saturating_mul(2).min(IN_FLIGHT_BYTES_MAX);
    }

    /// The bytes that are paid for and not used yet, if any.
    pub(crate) fn paid_bytes(&self) -> Option<usize> {
        Some(self.paid_bytes).filter(|bytes| *bytes > 0)
    }

    pub(crate) fn has_room(&self) -> bool {
        self.paid_bytes > 0 || self.turn_bytes < EXPIRY_TURN_BYTES && self.has_room_in_next_turn()
    }

    /// Whether the next turn can delete more without waiting for the txns in flight.
    pub(crate) fn has_room_in_next_turn(&self) -> bool {
        self.in_flight_bytes < EXPIRY_IN_FLIGHT_BYTES
    }

    /// Charges the preparation of a txn. `last` is the end of the log before it: the txn may not have been proposed.
    pub(crate) fn charge(&mut self, bytes: usize, last: Zxid, cx: &Context) {
        if self.paid_bytes > 0 {
            self.paid_bytes = self.paid_bytes.saturating_sub(bytes);
            return;
        }
        self.turn_bytes += bytes;
        let proposed = cx.agreement.zab.history().last();
        if proposed > last {
            self.in_flight.push_back((proposed, bytes));
            self.in_flight_bytes += bytes;
        }
    }
}
