//! `WorkBudget`: limits the work of one *turn* for requests that this server answers itself, so that large requests of
//! one client do not delay all others. A turn is the time between two calls of `Replica::flush`.
//!
//! Work is measured in bytes of replies, because creating, encoding and sending replies takes about as long as finding
//! their content. Some operations visit many znodes, and return only their paths or their number. They are also
//! charged for each visited znode.

use quorate_types::Response;

use crate::limits;
use crate::outbox::response_bytes;

/// Charge of an operation, in addition to the size of its reply.
const OPERATION_BYTES: usize = 256;

/// Charge of a visited znode of which at most the path is returned. A single list of 100,000 ephemerals, the maximum of
/// a session, takes some 20 ms and spends the budget of a turn.
const ZNODE_BYTES: usize = 64;

/// Charge of a change in the history whose path was compared. The changes of a full history spend the budget of a turn.
const CHANGE_BYTES: usize = 16;

/// The work that was done in the current turn.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct WorkBudget {
    spent_bytes: usize,
}

impl WorkBudget {
    pub(crate) fn charge_response(&mut self, response: &Response) {
        self.spent_bytes += OPERATION_BYTES + response_bytes(response);
    }

    pub(crate) fn charge_znodes(&mut self, znodes: usize) {
        self.spent_bytes += znodes * ZNODE_BYTES;
    }

    pub(crate) fn charge_changes(&mut self, changes: usize) {
        self.spent_bytes += changes * CHANGE_BYTES;
    }

    /// Charges the work that another budget was charged.
    pub(crate) fn charge(&mut self, other: WorkBudget) {
        self.spent_bytes += other.spent_bytes;
    }

    pub(crate) fn is_spent(&self) -> bool {
        self.has_spent(limits::WORK_BUDGET_BYTES)
    }

    pub(crate) fn has_spent(&self, bytes: usize) -> bool {
        self.spent_bytes >= bytes
    }
}
