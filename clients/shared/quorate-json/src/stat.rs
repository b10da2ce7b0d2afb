//! `StatDocument`: the metadata of a znode.

use quorate_client::Stat;
use serde::Serialize;
use utoipa::ToSchema;

use crate::{Hex, Timestamp};

/// The metadata of a znode, as in ZooKeeper.
#[derive(Clone, Copy, Debug, Serialize, ToSchema)]
#[schema(as = Stat)]
pub struct StatDocument {
    /// The txn that created the znode.
    #[schema(value_type = String, example = "0x100000002", pattern = "^0x[0-9a-f]{1,16}$")]
    czxid: Hex,
    /// The txn that last changed the znode's data.
    #[schema(value_type = String, example = "0x100000007", pattern = "^0x[0-9a-f]{1,16}$")]
    mzxid: Hex,
    /// The txn that last created or deleted a child of the znode.
    #[schema(value_type = String, example = "0x100000002", pattern = "^0x[0-9a-f]{1,16}$")]
    pzxid: Hex,
    /// Time of the znode's creation, on the leader's clock.
    #[schema(value_type = String, format = DateTime, example = "2026-11-21T09:08:35.120Z")]
    ctime: Timestamp,
    /// `ctime` in milliseconds since the Unix epoch.
    #[schema(example = 1_795_252_115_120_i64)]
    ctime_ms: i64,
    /// Time of the last change of the znode's data, on the leader's clock.
    #[schema(value_type = String, format = DateTime, example = "2026-11-21T09:10:02.007Z")]
    mtime: Timestamp,
    /// `mtime` in milliseconds since the Unix epoch.
    #[schema(example = 1_795_252_202_007_i64)]
    mtime_ms: i64,
    /// Number of changes of the data since the znode's creation.
    #[schema(example = 3)]
    version: i32,
    /// Number of creations and deletions of the znode's children.
    #[schema(example = 0)]
    cversion: i32,
    /// Number of changes of the ACL since the znode's creation.
    #[schema(example = 0)]
    aversion: i32,
    /// The session that owns an ephemeral znode; null for every other kind.
    // No pattern: with one on a nullable field, the client of openapi-generator for Go refuses every event.
    #[schema(value_type = Option<String>, required, example = json!(null))]
    ephemeral_owner: Option<Hex>,
    /// Size of the znode's data in bytes; 0 for null data.
    #[schema(example = 5)]
    data_length: u32,
    /// Number of the znode's children.
    #[schema(example = 0)]
    num_children: u32,
}

impl From<&Stat> for StatDocument {
    fn from(stat: &Stat) -> StatDocument {
        StatDocument {
            czxid: Hex(stat.czxid),
            mzxid: Hex(stat.mzxid),
            pzxid: Hex(stat.pzxid),
            ctime: Timestamp(stat.ctime_ms),
            ctime_ms: stat.ctime_ms,
            mtime: Timestamp(stat.mtime_ms),
            mtime_ms: stat.mtime_ms,
            version: stat.version,
            cversion: stat.cversion,
            aversion: stat.aversion,
            ephemeral_owner: (stat.ephemeral_owner != 0).then_some(Hex(stat.ephemeral_owner)),
            data_length: stat.data_length,
            num_children: stat.num_children,
        }
    }
}
