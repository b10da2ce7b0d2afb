//! `RecordedState`: the state that a ZooKeeper server returned, stored beside its data directory.

use serde::{Deserialize, Serialize};

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct RecordedState {
    /// The last zxid that a client has received.
    pub(crate) zxid: u64,
    /// The sessions open at the end.
    pub(crate) sessions: Vec<RecordedSession>,
    /// Sorted by path.
    pub(crate) znodes: Vec<RecordedZnode>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RecordedSession {
    pub(crate) id: u64,
    pub(crate) timeout_ms: u32,
    /// Base64.
    pub(crate) password: String,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct RecordedZnode {
    pub(crate) path: String,
    /// Base64; `None` for null.
    pub(crate) data: Option<String>,
    /// Permissions, scheme and id.
    pub(crate) acl: Vec<(u32, String, String)>,
    pub(crate) czxid: u64,
    pub(crate) mzxid: u64,
    pub(crate) pzxid: u64,
    pub(crate) ctime_ms: i64,
    pub(crate) mtime_ms: i64,
    pub(crate) version: i32,
    pub(crate) cversion: i32,
    pub(crate) aversion: i32,
    /// The session that owns an ephemeral; 0 for other znodes.
    pub(crate) owner: u64,
    /// Number of children.
    pub(crate) children: u32,
}
