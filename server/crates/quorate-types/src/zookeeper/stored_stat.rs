//! `StoredStat`: a stat as ZooKeeper stores it, and the part of a znode in ZooKeeper's digest.

use super::owner;
use crate::{NodeKind, Stat, Zxid};

/// Znodes below this path are not part of the digest.
const NOT_IN_DIGEST: &[u8] = b"/zookeeper/";

/// The stat of a znode in a snapshot (`StatPersisted`). Clients receive a [`crate::Stat`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct StoredStat {
    /// The txn that created the znode.
    pub czxid: Zxid,
    /// The txn that last set the data.
    pub mzxid: Zxid,
    pub ctime_ms: i64,
    pub mtime_ms: i64,
    /// The number of changes of the data.
    pub version: i32,
    /// The number of children ever created. The `cversion` that clients receive is twice this number minus the number
    /// of current children.
    pub creations: i32,
    /// The number of changes of the ACL.
    pub aversion: i32,
    /// Encodes the znode's kind: see [`owner::kind`].
    pub owner: u64,
    /// The txn that last created or deleted a child.
    pub pzxid: Zxid,
}

impl StoredStat {
    /// The stat of a znode under which `creations` children were ever created.
    #[must_use]
    pub fn of(stat: &Stat, kind: NodeKind, creations: u64) -> StoredStat {
        let Stat { czxid, mzxid, pzxid, ctime_ms, mtime_ms, version, aversion, .. } = *stat;
        let creations = creations as i32;
        let owner = owner::of(kind);
        StoredStat { czxid, mzxid, ctime_ms, mtime_ms, version, creations, aversion, owner, pzxid }
    }

    /// The term of a znode with this stat in ZooKeeper's digest, which is the wrapping sum of all terms
    /// (`DigestCalculator`).
    #[must_use]
    pub fn digest_term(&self, path: &[u8], data: &[u8]) -> u64 {
        if path.starts_with(NOT_IN_DIGEST) {
            return 0;
        }
        let mut crc = crc32fast::Hasher::new();
        // The path of the root is empty in digests.
        crc.update(if path == b"/" { b"" } else { path });
        crc.update(data);
        for number in [self.czxid.0, self.mzxid.0, self.pzxid.0, self.ctime_ms as u64, self.mtime_ms as u64] {
            crc.update(&number.to_be_bytes());
        }
        for number in [self.version, self.creations, self.aversion] {
            crc.update(&number.to_be_bytes());
        }
        crc.update(&self.owner.to_be_bytes());
        crc.finalize().into()
    }
}
