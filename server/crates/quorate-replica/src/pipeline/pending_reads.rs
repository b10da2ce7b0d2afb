//! `PendingReads`: the unanswered reads of one lane, which decide whether a later write of the same client may begin.
//!
//! A write that has begun is applied whenever it is committed, and the writes of all clients wait behind it. The
//! client's earlier reads must not see that write, so they are answered just before it is applied, without waiting for
//! anything. A write therefore begins only if all these reads can be answered then, and if their replies take little
//! time and memory.

use quorate_tree::Tree;
use quorate_types::limits::PAGE_BYTES_MAX;
use quorate_types::{LocalOp, ReadOp};

use crate::limits::{PENDING_READS_BYTES_MAX, STEP_BYTES};

/// The estimated size of a reply without its data. Each entry in a list of children is estimated at this size, too.
const ITEM_BYTES: usize = 256;

/// A summary of one client's unanswered requests. It is reset whenever all of them are answered.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct PendingReads {
    /// The estimated size of the replies to all queued reads of the client.
    pub(super) reply_bytes: usize,
    /// The client has a request that cannot be answered on demand, such as one that needs the leader's reply. Its later
    /// writes then wait until all earlier requests are answered.
    pub(crate) is_blocked: bool,
    /// The size of the client's largest pipelined write. A `get` behind that write may return its value, which is not
    /// in the tree yet.
    largest_write_bytes: usize,
    /// The size of all pipelined writes of the client. A listing behind them may return the children that they create.
    all_writes_bytes: usize,
}

impl PendingReads {
    pub(super) fn on_write(&mut self, bytes: usize) {
        self.largest_write_bytes = self.largest_write_bytes.max(bytes);
        self.all_writes_bytes = self.all_writes_bytes.saturating_add(bytes);
    }

    /// Whether a write may begin although the same client has unanswered reads. `first_bytes` is the estimated reply to
    /// a read that has begun, and so is not in the queue. Once the write has begun, the replies to these reads can no
    /// longer wait for memory. So together they have to fit into the `spare_bytes` of the process, unless they are
    /// small.
    pub(crate) fn admits_write(&self, first_bytes: usize, spare_bytes: usize) -> bool {
        !self.is_blocked && self.reply_bytes + first_bytes <= spare_bytes.clamp(STEP_BYTES, PENDING_READS_BYTES_MAX)
    }

    pub(crate) fn is_large(&self) -> bool {
        self.reply_bytes > PENDING_READS_BYTES_MAX
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.reply_bytes == 0
    }

    /// Estimates the size of the reply to a read. Returns `None` if that size is unknown, or for a multi-read that is
    /// too large, in which case the client's later writes have to wait until the read is answered.
    pub(crate) fn estimate(&self, op: &LocalOp, tree: &Tree) -> Option<usize> {
        match op {
            LocalOp::Sync | LocalOp::Touch => Some(ITEM_BYTES),
            LocalOp::Read { op, .. } => self.estimate_read(op, tree),
            LocalOp::MultiRead(read) => {
                let mut bytes = ITEM_BYTES;
                for op in &read.ops {
                    bytes += self.estimate_read(op, tree)?;
                    if bytes > PENDING_READS_BYTES_MAX {
                        return None;
                    }
                }
                Some(bytes)
            }
            _ => None,
        }
    }

    fn estimate_read(&self, op: &ReadOp, tree: &Tree) -> Option<usize> {
        let bytes = match op {
            ReadOp::Exists { .. } => 0,
            ReadOp::Get { path } => self.largest_write_bytes.max(tree.data_bound(path.as_str())),
            ReadOp::Children { with_data: true, .. } => PAGE_BYTES_MAX,
            ReadOp::Children { path, .. } | ReadOp::Blocker { path, .. } | ReadOp::ChildNames { path } => {
                tree.stat(path.as_str()).map_or(0, |stat| stat.num_children as usize) * ITEM_BYTES
                    + self.all_writes_bytes
            }
            ReadOp::GetAcl { path } | ReadOp::Access { path } => {
                let acl = tree.acl(path.as_str());
                self.largest_write_bytes.max(acl.as_ref().map_or(0, quorate_types::codec::acl_len))
            }
            ReadOp::Ephemerals { .. } | ReadOp::CountDescendants { .. } => return None,
        };
        Some(ITEM_BYTES + bytes)
    }
}
