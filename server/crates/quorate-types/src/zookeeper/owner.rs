//! The `ephemeralOwner` in the stat of a znode. Its value encodes the znode's kind (`EphemeralType`).

use crate::{NodeKind, SessionId};

/// The owner of every container.
pub const CONTAINER: u64 = 1 << 63;

/// The owner of a TTL znode, without its time to live.
pub const TTL: u64 = 0xff << 56;

/// The value of [`TTL`] in ZooKeeper 3.5.3.
const TTL_3_5_3: u64 = 0x80 << 56;

/// The number of bits of a time to live.
const TTL_BITS: u32 = 40;

/// The kind of a znode with this owner. Check first whether the owner is the id of a known session: some ids look like
/// the owner of a container or of a TTL znode.
///
/// A session id consists of the server's id (8 bits), the uptime of the machine in ms (40 bits) and a counter. The ids
/// that look like another owner begin with 0x800000 or 0xff0000. So only the servers 128 and 255 assign them, in the
/// first 2^24 ms (4.7 hours) after their machine was started.
#[must_use]
pub fn kind(owner: u64) -> NodeKind {
    const TTL_MASK: u64 = (1 << TTL_BITS) - 1;
    match owner {
        0 => NodeKind::Persistent,
        CONTAINER => NodeKind::Container,
        _ if matches!(owner & !TTL_MASK, TTL | TTL_3_5_3) => NodeKind::Ttl { ttl_ms: owner & TTL_MASK },
        session => NodeKind::Ephemeral(SessionId(session)),
    }
}

/// The owner of a znode of this kind.
#[must_use]
pub fn of(kind: NodeKind) -> u64 {
    match kind {
        NodeKind::Persistent => 0,
        NodeKind::Ephemeral(session) => session.0,
        NodeKind::Container => CONTAINER,
        NodeKind::Ttl { ttl_ms } => TTL | ttl_ms,
    }
}
