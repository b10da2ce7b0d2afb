//! `DiskQueue`: the operations that were submitted to the disk and are not durable yet.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use quorate_types::Zxid;

use crate::input::SnapshotBase;

#[derive(Clone, Debug)]
pub(crate) enum DiskOp {
    Append(Zxid),
    Promise,
    Truncation,
    Readmission,
    Installation(Box<SnapshotBase>),
}

/// The operations in flight, in order, each with its token.
#[derive(Clone, Debug)]
pub(crate) struct DiskQueue {
    operations: VecDeque<(u64, DiskOp)>,
    next_token: u64,
    next_read_token: u64,
}

impl DiskQueue {
    pub(crate) fn new() -> DiskQueue {
        DiskQueue { operations: VecDeque::new(), next_token: 1, next_read_token: 1 }
    }

    /// Adds an operation and returns its token.
    pub(crate) fn submit(&mut self, op: DiskOp) -> u64 {
        let token = self.next_token;
        self.next_token += 1;
        self.operations.push_back((token, op));
        token
    }

    /// Removes and returns the first operation, if its token is at most `token`: all those operations are durable.
    pub(crate) fn complete(&mut self, token: u64) -> Option<DiskOp> {
        if self.operations.front().is_none_or(|(first, _)| *first > token) {
            return None;
        }
        self.operations.pop_front().map(|(_, op)| op)
    }

    /// Whether all submitted operations are durable.
    pub(crate) fn is_idle(&self) -> bool {
        self.operations.is_empty()
    }

    /// Whether a promise is not durable yet.
    pub(crate) fn has_promise(&self) -> bool {
        self.operations.iter().any(|(_, op)| matches!(op, DiskOp::Promise))
    }

    /// Returns a new token for a read of the log.
    pub(crate) fn next_read_token(&mut self) -> u64 {
        self.next_read_token += 1;
        self.next_read_token - 1
    }
}
