//! Identifiers of clusters, servers, sessions, outboxes, requests and watches.

use core::fmt;

/// The identity of an ensemble: a hash of the configured cluster name, or a random number for a standalone server.
/// Every handshake between servers and every data file contains this id, so that two ensembles cannot be mixed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterId(pub u64);

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

/// Identifies a cluster incarnation: a random number that an ensemble chooses once, so that ensembles with the same
/// [`ClusterId`] can be told apart. The command line and the APIs call it `founding`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IncarnationId(pub u64);

impl fmt::Display for IncarnationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#x}", self.0)
    }
}

/// The id of a server within its ensemble, 1 to 255.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ServerId(pub u8);

impl ServerId {
    /// 0 means "no server" in records and messages.
    pub const MIN: ServerId = ServerId(1);
    pub const MAX: ServerId = ServerId(255);
}

impl fmt::Display for ServerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.0)
    }
}

/// The top byte is the id of the server that led when the session was opened, or 254 for server 255: in ZooKeeper, an
/// `ephemeralOwner` with the top byte 255 marks a TTL znode. The rest is derived from the zxid of the txn that opened
/// the session. A session imported from ZooKeeper keeps its id. 0 means "no session".
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SessionId(pub u64);

impl SessionId {
    pub const NONE: SessionId = SessionId(0);

    #[must_use]
    pub const fn is_some(self) -> bool {
        self.0 != 0
    }
}

impl fmt::Display for SessionId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:#x}", self.0)
    }
}

/// Proves that a caller owns a session: 16 random bytes, chosen by the API through which the session was opened. A
/// session imported from ZooKeeper keeps its password.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct SessionSecret(pub [u8; 16]);

impl SessionSecret {
    /// In a request to open a session during a takeover: asks for [ZooKeeper's password](crate::zookeeper::password).
    pub const AS_IN_ZOOKEEPER: SessionSecret = SessionSecret([0; 16]);

    /// Compares in constant time.
    #[must_use]
    pub fn matches(&self, other: &SessionSecret) -> bool {
        self.0.iter().zip(other.0.iter()).fold(0u8, |acc, (a, b)| acc | (a ^ b)) == 0
    }
}

impl fmt::Debug for SessionSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SessionSecret(..)")
    }
}

/// Identifies an outbox: the ordered queue of deliveries to one client, such as a call of `SessionService.Channel`, a
/// watch stream or a ZooKeeper connection.
///
/// The server assigns the ids and never reuses one, not even after a restart: a txn contains the id of the outbox that
/// waits for the reply, and may be applied after the server has restarted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OutboxId(pub u64);

/// Matches a reply to its request within one outbox. Chosen by the API, opaque to the replica.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tag(pub u64);

/// Identifies a watch within its outbox. Chosen by the client.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WatchId(pub u64);
