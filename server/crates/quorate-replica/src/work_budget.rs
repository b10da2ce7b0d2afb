//! `WorkBudget`: limits the work of one *turn* for reads or for writes, so that large requests of one client do not
//! delay all others. A turn is the time between two calls of `Replica::flush`.
//!
//! Work is measured in bytes of replies, because creating, encoding and sending replies takes about as long as finding
//! their content. Some operations visit many znodes, and return only their paths or their number. They are also
//! charged for each visited znode.

use quorate_types::{PreviousWatches, Response, Txn, TxnBody, WatchOp};

use crate::limits;
use crate::outbox::response_bytes;

/// Charge of an operation, in addition to the size of its reply.
const OPERATION_BYTES: usize = 256;

/// Charge of a visited znode of which at most the path is returned. A single list of 100,000 ephemerals, the maximum of
/// a session, takes some 20 ms and spends the budget of a turn.
const ZNODE_BYTES: usize = 64;

/// Charge of a change whose path was compared. The changes of a full history spend the budget of a turn.
const CHANGE_BYTES: usize = 16;

/// Charge for deciding or applying an operation of a txn, or for restoring a watch. Each takes a few microseconds.
const UPDATE_BYTES: usize = 1_024;

/// Charge of an event for one outbox. It is low, because a connection sends the events of a turn together.
const EVENT_BYTES: usize = 64;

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

    pub(crate) fn charge_updates(&mut self, updates: usize) {
        self.spent_bytes += updates * UPDATE_BYTES;
    }

    pub(crate) fn charge_watch_op(&mut self, op: &WatchOp) {
        if let WatchOp::Restore(watches) = op {
            let PreviousWatches { data, exists, children, persistent, recursive, .. } = &**watches;
            self.charge_updates([data, exists, children, persistent, recursive].iter().map(|paths| paths.len()).sum());
        }
    }

    pub(crate) fn charge_events(&mut self, events: usize) {
        self.spent_bytes += events * EVENT_BYTES;
    }

    /// Charges data that is copied or hashed.
    pub(crate) fn charge_bytes(&mut self, bytes: usize) {
        self.spent_bytes += bytes;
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

/// The number of operations of a txn, at least 1.
pub(crate) fn updates_of(txn: &Txn) -> usize {
    match &txn.body {
        TxnBody::Ops { ops, .. } => ops.len().max(1),
        TxnBody::CloseSession { deleted: Some(deleted), .. } => 1 + deleted.len(),
        // The list is omitted because it has more than a megabyte.
        TxnBody::CloseSession { deleted: None, .. } => limits::WORK_BUDGET_BYTES / UPDATE_BYTES,
        _ => 1,
    }
}
