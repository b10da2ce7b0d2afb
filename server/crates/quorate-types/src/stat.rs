//! `Stat`: the metadata of a znode.

use crate::{SessionId, Zxid};

/// The fields have the same meaning as in `org.apache.zookeeper.data.Stat`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stat {
    pub czxid: Zxid,
    /// The txn that last set the data; initially `czxid`.
    pub mzxid: Zxid,
    /// The txn that last created or deleted a child; initially `czxid`.
    pub pzxid: Zxid,
    /// Time of creation by the leader's clock, in ms since the Unix epoch.
    pub ctime_ms: i64,
    /// Time of the last change of the data, by the same clock.
    pub mtime_ms: i64,
    /// Number of changes of the data.
    pub version: i32,
    /// Number of created and deleted children: `2 * creations - num_children`, wrapping.
    pub cversion: i32,
    /// Number of changes of the ACL.
    pub aversion: i32,
    /// [`SessionId::NONE`] unless the znode is ephemeral.
    pub ephemeral_owner: SessionId,
    /// 0 for null data.
    pub data_length: u32,
    pub num_children: u32,
}
