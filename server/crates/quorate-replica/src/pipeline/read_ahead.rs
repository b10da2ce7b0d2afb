//! `ReadAhead`: decides whether a write may begin while earlier local requests of its lane are unanswered.
//!
//! A write that has begun is applied whenever it is committed, and the writes of all clients wait behind it. The requests
//! before it must not show it, so they are answered just before, without waiting for anything. A write therefore begins
//! only if that is possible for all of them, and takes little time and memory.

use quorate_tree::Tree;
use quorate_types::limits::PAGE_BYTES_MAX;
use quorate_types::{LocalOp, ReadOp};

use crate::limits::{READ_AHEAD_BYTES_MAX, STEP_BYTES};

/// Expected size of a reply besides its data, and of each entry of a list.
const ITEM_BYTES: usize = 256;

/// About the requests of a lane since it was last idle.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ReadAhead {
    /// Expected size of the replies to the queued local requests.
    pub(super) reply_bytes: usize,
    /// One of the requests may have to wait, however far the state has advanced.
    pub(crate) is_blocked: bool,
    /// Reads may return what the writes before them have not stored yet.
    largest_write_bytes: usize,
    all_writes_bytes: usize,
}

impl ReadAhead {
    pub(super) fn on_write(&mut self, bytes: usize) {
        self.largest_write_bytes = self.largest_write_bytes.max(bytes);
        self.all_writes_bytes = self.all_writes_bytes.saturating_add(bytes);
    }

    /// Whether a write may begin. `first_bytes` is the expected size of the reply to a request that has begun. The
    /// replies cannot wait for room afterwards, so large ones need `spare_bytes`.
    pub(crate) fn admits_write(&self, first_bytes: usize, spare_bytes: usize) -> bool {
        !self.is_blocked && self.reply_bytes + first_bytes <= spare_bytes.clamp(STEP_BYTES, READ_AHEAD_BYTES_MAX)
    }

    pub(crate) fn is_large(&self) -> bool {
        self.reply_bytes > READ_AHEAD_BYTES_MAX
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.reply_bytes == 0
    }

    /// The expected size of the reply; `None` if later writes have to wait for it.
    pub(crate) fn estimate(&self, op: &LocalOp, tree: &Tree) -> Option<usize> {
        match op {
            LocalOp::Sync | LocalOp::Touch => Some(ITEM_BYTES),
            LocalOp::Read { op, .. } => self.estimate_read(op, tree),
            LocalOp::MultiRead(read) => read.ops.iter().try_fold(ITEM_BYTES, |bytes, op| {
                Some(bytes + self.estimate_read(op, tree)?).filter(|bytes| *bytes <= READ_AHEAD_BYTES_MAX)
            }),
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
