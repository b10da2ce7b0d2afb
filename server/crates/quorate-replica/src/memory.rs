//! `MemoryUsage`: the memory of the replicated state, and its limit. The operating system kills a server that runs out
//! of memory, and kills it again each time it has replayed its log. So the leader rejects writes that make the state
//! grow beyond the limit. Deletes, reads and sessions continue.

use alloc::format;

use bytes::Bytes;
use quorate_tree::Tree;
use quorate_types::{AclEntry, Code, Error, Restore, Update, WriteOp};

use crate::history::ChangeHistory;
use crate::tenants::is_accepted_when_full;

/// Approximate memory of a znode besides its name and data.
const ZNODE_BYTES: usize = 150;

/// Memory of an ACL with a few ordinary entries.
const SHORT_ACL_BYTES: usize = 512;

/// The memory of the state is measured in each tick, and also as soon as the data of the znodes has grown by this much.
const UNMEASURED_BYTES_MAX: usize = 1024 * 1024;

/// The memory that the process has left for the work of its replica.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpareMemory {
    /// The most memory that old versions of znodes may take, which snapshots and readers of subtrees keep alive.
    pub share_bytes: usize,
    pub may_add_watches: bool,
}

impl Default for SpareMemory {
    fn default() -> SpareMemory {
        SpareMemory { share_bytes: usize::MAX, may_add_watches: true }
    }
}

/// The estimated memory of a replica besides its watches, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct Footprint {
    pub znodes: usize,
    pub history: usize,
    pub old_versions: usize,
    /// The overwritten values that only slow readers keep in memory. A value with several readers counts once.
    pub kept: usize,
}

/// The bytes of the overwritten values that only slow readers keep in memory. The tree's figure leaves out the values
/// that a snapshot still needs, and those in the history are subtracted here. A value that is in both is thus deducted
/// twice, so the result can be too low.
pub(crate) fn kept_bytes(tree: &Tree, history: &ChangeHistory) -> usize {
    tree.outliving_bytes().saturating_sub(history.overwritten_bytes())
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct MemoryUsage {
    /// The memory of the replicated state at the last measurement.
    used_bytes: u64,
    measured_data_bytes: usize,
    pub(crate) spare: SpareMemory,
    /// The token of the last disk sync that was not passed on to agreement. A learner withholds it, and so delays its
    /// acknowledgements, while its snapshot has no memory left for further writes.
    pub(crate) withheld_sync: Option<u64>,
}

impl MemoryUsage {
    pub(crate) fn used_bytes(self) -> u64 {
        self.used_bytes
    }

    pub(crate) fn measure(&mut self, tree: &Tree) {
        self.used_bytes = tree.memory_in_use() as u64;
        self.measured_data_bytes = tree.data_bytes();
    }

    /// A measurement is too slow for each iteration of the event loop. But large values can add tens of megabytes
    /// between two ticks, so their growth triggers an extra one.
    pub(crate) fn measure_if_grown(&mut self, tree: &Tree) {
        if tree.data_bytes() > self.measured_data_bytes + UNMEASURED_BYTES_MAX {
            self.measure(tree);
        }
    }

    /// Once the state has `limit` bytes, rejects operations that make it grow. A limit of 0 is no limit.
    pub(crate) fn check(self, op: &Update, limit: u64, tree: &Tree) -> Result<(), Error> {
        if limit == 0 || self.used_bytes < limit || growth(op, tree) <= 0 {
            return Ok(());
        }
        let [used, limit] = [self.used_bytes, limit].map(|bytes| bytes.div_ceil(1024 * 1024));
        let detail = format!(
            "the znodes use {used} MiB of memory, and memory_limit is {limit} MiB: delete znodes, or raise the limit \
             on every server; reads, deletes and writes of less data are accepted"
        );
        // The limit has no error code of its own, because clients of earlier releases would not know a new one.
        Err(Error::new(Code::QuotaExceeded, detail))
    }
}

/// Approximate growth of the state by an operation, in bytes.
fn growth(op: &Update, tree: &Tree) -> isize {
    match op {
        Update::Write(write) => growth_of_write(write, tree),
        Update::Multi(writes) => writes.iter().map(|write| growth_of_write(write, tree)).sum(),
        // Only the sign matters here: the received parts of a backup and the records of tenants take memory.
        Update::Restore(Restore::Begin { .. } | Restore::Chunk { .. }) => 1,
        Update::Tenant(change) => isize::from(!is_accepted_when_full(change)),
        // These are never refused. In particular, a takeover has to copy all of ZooKeeper's state, whatever its size.
        Update::Takeover(_)
        | Update::Restore(_)
        | Update::DeleteTree { .. }
        | Update::OpenSession { .. }
        | Update::BindSession
        | Update::CloseSession => 0,
    }
}

fn growth_of_write(write: &WriteOp, tree: &Tree) -> isize {
    let path = write.path();
    let stat = tree.stat(path.as_str());
    let size = |data_bytes: usize| ZNODE_BYTES + path.name().len() + data_bytes;
    let present = stat.map_or(0, |stat| size(stat.data_length as usize));
    let data_bytes = |data: &Option<Bytes>| data.as_ref().map_or(0, Bytes::len);
    let (before, after) = match write {
        WriteOp::Create { data, acl, .. } => (0, size(data_bytes(data)) + acl_bytes(acl)),
        WriteOp::SetData { data, create, .. } => {
            let acl = if stat.is_none() { create.as_deref() } else { None };
            (present, size(data_bytes(data)) + acl.map_or(0, acl_bytes))
        }
        WriteOp::Delete { .. } => (present, 0),
        WriteOp::SetAcl { acl, .. } => {
            (tree.acl(path.as_str()).map_or(0, |present| acl_bytes(&present.entries())), acl_bytes(acl))
        }
        WriteOp::Check { .. } => (0, 0),
    };
    after as isize - before as isize
}

/// Approximate memory of an ACL. Short ones count as none, so that operators can restrict access on a full server.
fn acl_bytes(acl: &[AclEntry]) -> usize {
    let bytes = acl.iter().map(|entry| size_of::<AclEntry>() + entry.scheme.len() + entry.id.len()).sum::<usize>();
    bytes.saturating_sub(SHORT_ACL_BYTES)
}
