//! Limits of what clients may send.
//!
//! A leader applies its [`WriteLimits`], which settings can raise. The codecs accept everything up to the constants
//! whose names begin with `HIGHEST`.

/// Maximum bytes of data in one znode, unless a setting raises it. ZooKeeper's clients cannot read more: they reject
/// messages of more than 1,048,575 bytes (`jute.maxbuffer`).
pub const DATA_BYTES_MAX: usize = 0xf_ffff - REPLY_BYTES;

/// Bytes of a reply to ZooKeeper's clients besides the data: a header of 16, a length of 4 and a stat of 68.
const REPLY_BYTES: usize = 88;

/// Greatest `jute.maxbuffer` that has an effect on the limits of data and txns.
pub const HIGHEST_MESSAGE_BYTES: usize = 16 * 1024 * 1024;

pub const HIGHEST_DATA_BYTES: usize = HIGHEST_MESSAGE_BYTES - REPLY_BYTES;

/// A value of at least this size is in memory once, and all replies and events refer to it. Smaller ones are copied,
/// which keeps their znodes small.
pub const SHARED_VALUE_BYTES: usize = 4 * 1024;

/// Maximum bytes of a path that a client of the gRPC or HTTP API may name.
pub const PATH_BYTES_MAX: usize = 4_096;

/// Maximum bytes of a path that a client of the ZooKeeper API may name. ZooKeeper limits only the length of a message.
/// Quorate stores the length of a name in 16 bits.
pub const HIGHEST_PATH_BYTES: usize = u16::MAX as usize;

/// Maximum number of names in a path: as many as fit into [`PATH_BYTES_MAX`]. Bounds the checks that visit all
/// ancestors of a znode.
pub const PATH_COMPONENTS_MAX: usize = PATH_BYTES_MAX / 2;

/// Maximum number of identities of a client, besides its roles. A ZooKeeper client can add identities; each write
/// contains them all.
pub const PROOFS_MAX: usize = 64;

/// Maximum number of roles of a client. Entra ID names up to 200 groups in a token.
pub const ROLES_MAX: usize = 256;

/// Maximum number of all identities of a client.
pub const IDENTITIES_MAX: usize = PROOFS_MAX + ROLES_MAX;

/// Maximum number of ACL entries that a client of the gRPC or HTTP API may send.
pub const ACL_ENTRIES_MAX: usize = 128;

/// Maximum number of ACL entries that a client of the ZooKeeper API may send.
pub const HIGHEST_ACL_ENTRIES: usize = 1_024;

/// Maximum bytes of the scheme and the id of an ACL entry together.
pub const ACL_ID_BYTES_MAX: usize = 512;

/// Maximum bytes of an encoded ACL in every API: the length of [`ACL_ENTRIES_MAX`] entries of the maximum length.
pub const ACL_BYTES_MAX: usize = 4 + ACL_ENTRIES_MAX * (3 * 4 + ACL_ID_BYTES_MAX);

/// Maximum number of operations in a multi of the gRPC or HTTP API.
pub const MULTI_OPS_MAX: usize = 4_096;

/// Maximum number of operations in a multi of the ZooKeeper API: more than fit into a message of the usual size. The
/// leader decides a multi without a pause, so this limit bounds the delay of other requests.
pub const HIGHEST_MULTI_OPS: usize = 65_536;

/// Maximum number of znodes that a recursive delete removes in its single txn.
pub const DELETE_TREE_MAX: u32 = 10_000;

/// Maximum bytes of an encoded txn, unless a setting raises [`DATA_BYTES_MAX`].
pub const TXN_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Maximum bytes of an encoded txn with any settings: enough for the longest data, a path and two ACLs. Log batches,
/// frames and messages between servers have space for such a txn.
pub const HIGHEST_TXN_BYTES: usize = HIGHEST_MESSAGE_BYTES + 1024 * 1024;

/// Maximum bytes of a backup in one txn of a restore. Each server applies such a txn within some milliseconds.
pub const RESTORE_CHUNK_BYTES_MAX: usize = 256 * 1024;

/// Maximum number of children in one page of a listing.
pub const CHILDREN_PAGE_MAX: u32 = 10_000;

/// Maximum bytes of data and names in one page of a listing, in a list of ephemerals, or in one multi-read of the gRPC
/// or HTTP API.
pub const PAGE_BYTES_MAX: usize = 1024 * 1024;

/// Maximum bytes of the names in an unpaged listing, including one separator each: the highest `jute.maxbuffer` that a
/// server accepts. ZooKeeper has no such limit, but its clients accept one megabyte by default.
pub const CHILD_NAMES_BYTES_MAX: usize = 64 * 1024 * 1024;

/// Maximum number of ephemerals of a session: closing the session deletes them all in one txn.
pub const EPHEMERALS_PER_SESSION_MAX: u32 = 100_000;

pub const SESSION_TIMEOUT_MS_MIN: u32 = 1_000;

/// Maximum timeout of a session, unless a setting raises it (`maxSessionTimeout`).
pub const SESSION_TIMEOUT_MS_MAX: u32 = 300_000;

/// Greatest value of the setting that raises [`SESSION_TIMEOUT_MS_MAX`]. ZooKeeper's timeouts are signed 32-bit
/// numbers.
pub const HIGHEST_SESSION_TIMEOUT_MS: u32 = i32::MAX as u32;

/// Maximum time to live of a znode: 2^40 - 1 ms, almost 35 years (ZooKeeper's `EphemeralType.TTL`).
pub const TTL_MS_MAX: u64 = (1 << 40) - 1;

/// Maximum number of stored results of requests with an id, per session or per client without a session.
pub const STORED_RESULTS_MAX: usize = 256;

/// Maximum number of tenants, including deleted tenants whose tokens may still be valid.
pub const TENANTS_MAX: usize = 10_000;

/// Maximum number of tenants in one page of a listing.
pub const TENANTS_PAGE_MAX: u32 = 1_000;

/// Maximum number of sessions in a page of their list.
pub const SESSIONS_PAGE_MAX: u32 = 1_000;

/// Maximum number of ephemerals that the list of sessions names for each session. Most sessions have a few.
pub const LISTED_EPHEMERALS_MAX: usize = 100;

/// Maximum number of changes of a znode that can be requested in one page.
pub const HISTORY_PAGE_MAX: u32 = 1_000;

/// Maximum number of children that are listed with the size of a subtree. The others are too small to matter.
pub const BIGGEST_CHILDREN_MAX: u32 = 1_000;

/// Maximum length of the text of a search, in bytes: longer than what people type or paste.
pub const SEARCH_TEXT_BYTES_MAX: usize = 1_024;

/// Maximum bytes of the addresses of one server: a few host names with ports. Bounds every record that lists all
/// servers.
pub const ADDRESS_BYTES_MAX: usize = 4_096;

/// The limits that a leader applies to the writes of all APIs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct WriteLimits {
    pub path_bytes: usize,
    pub data_bytes: usize,
    pub acl_entries: usize,
    pub multi_ops: usize,
    pub txn_bytes: usize,
    pub session_timeout_ms: u32,
}

impl WriteLimits {
    /// The limits on a server that accepts messages of at most `message_bytes` from ZooKeeper's clients.
    #[must_use]
    pub fn for_messages(message_bytes: usize) -> WriteLimits {
        WriteLimits {
            path_bytes: HIGHEST_PATH_BYTES,
            data_bytes: message_bytes.saturating_sub(REPLY_BYTES).clamp(DATA_BYTES_MAX, HIGHEST_DATA_BYTES),
            acl_entries: HIGHEST_ACL_ENTRIES,
            multi_ops: HIGHEST_MULTI_OPS,
            // A txn also contains stats and the ACLs of parents. So a multi of many small operations becomes a txn that
            // is several times as long as the message.
            txn_bytes: message_bytes.saturating_mul(4).clamp(TXN_BYTES_MAX, HIGHEST_TXN_BYTES),
            ..WriteLimits::default()
        }
    }
}

const _: () = assert!(HIGHEST_DATA_BYTES + HIGHEST_PATH_BYTES + 2 * ACL_BYTES_MAX + 1024 < HIGHEST_TXN_BYTES);

impl Default for WriteLimits {
    fn default() -> WriteLimits {
        WriteLimits {
            path_bytes: PATH_BYTES_MAX,
            data_bytes: DATA_BYTES_MAX,
            acl_entries: ACL_ENTRIES_MAX,
            multi_ops: MULTI_OPS_MAX,
            txn_bytes: TXN_BYTES_MAX,
            session_timeout_ms: SESSION_TIMEOUT_MS_MAX,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_follow_the_longest_message() {
        let usual = WriteLimits::for_messages(0xf_ffff);
        assert_eq!((usual.data_bytes, usual.txn_bytes), (DATA_BYTES_MAX, TXN_BYTES_MAX));
        assert_eq!(WriteLimits::for_messages(1024).data_bytes, DATA_BYTES_MAX);
        assert_eq!(WriteLimits::for_messages(4 << 20).data_bytes, (4 << 20) - REPLY_BYTES);
        let highest = WriteLimits::for_messages(64 << 20);
        assert_eq!((highest.data_bytes, highest.txn_bytes), (HIGHEST_DATA_BYTES, HIGHEST_TXN_BYTES));
    }
}
