//! `FollowedTxn`: a txn that ZooKeeper has committed, within Quorate's limits.

use alloc::vec::Vec;

use bytes::Bytes;

use crate::{Acl, NodeKind, Path, SessionId, Zxid};

#[derive(Clone, Debug, PartialEq)]
pub struct FollowedTxn {
    /// ZooKeeper's txn before this one. If that is not the last followed txn, this one has no effect.
    pub after: Zxid,
    /// ZooKeeper's zxid and time, for the stats of znodes. The zxid is less than that of the record in the log.
    pub zxid: Zxid,
    pub time_ms: i64,
    /// ZooKeeper's digest of all znodes after this txn.
    pub digest: Option<u64>,
    pub change: FollowedChange,
}

#[derive(Clone, Debug, PartialEq)]
pub enum FollowedChange {
    OpenSession {
        id: SessionId,
        timeout_ms: u32,
    },
    CloseSession(SessionId),
    /// Empty for a failed request, for which ZooKeeper also commits a txn.
    Znodes(Vec<FollowedOp>),
}

#[derive(Clone, Debug, PartialEq)]
pub enum FollowedOp {
    Create {
        path: Path,
        data: Option<Bytes>,
        acl: Acl,
        kind: NodeKind,
        /// Number of children ever created under the parent, including this one; 0 if ZooKeeper has lost count.
        parent_creations: u32,
    },
    Delete {
        path: Path,
    },
    SetData {
        path: Path,
        data: Option<Bytes>,
        /// The new version.
        version: i32,
    },
    SetAcl {
        path: Path,
        acl: Acl,
        /// The new version of the ACL.
        aversion: i32,
    },
}

impl FollowedOp {
    #[must_use]
    pub fn path(&self) -> &Path {
        match self {
            FollowedOp::Create { path, .. }
            | FollowedOp::Delete { path }
            | FollowedOp::SetData { path, .. }
            | FollowedOp::SetAcl { path, .. } => path,
        }
    }
}
