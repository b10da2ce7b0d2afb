//! `CreateMode`: how a client creates a znode. `NodeKind`: when the znode is deleted automatically.

use crate::SessionId;

/// See [`NodeKind::DIRECTORY`]. About 32 years.
const DIRECTORY_TTL_MS: u64 = 999_999_999_937;

/// As ZooKeeper's `org.apache.zookeeper.CreateMode`. The sequential modes append at least ten digits to the name: the
/// number of children that were created under the parent before this one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CreateMode {
    #[default]
    Persistent,
    PersistentSequential,
    /// Deleted when the session that created it ends.
    Ephemeral,
    EphemeralSequential,
    /// Deleted by the leader some time after its last child was deleted.
    Container,
    /// Deleted by the leader after `ttl_ms` without a child and without a change of its data.
    Ttl {
        /// 1 to [`crate::limits::TTL_MS_MAX`] milliseconds.
        ttl_ms: u64,
    },
    TtlSequential {
        /// 1 to [`crate::limits::TTL_MS_MAX`] milliseconds.
        ttl_ms: u64,
    },
}

impl CreateMode {
    /// Creates a [`NodeKind::DIRECTORY`].
    pub const DIRECTORY: CreateMode = CreateMode::Ttl { ttl_ms: DIRECTORY_TTL_MS };

    /// Whether the server appends a number to the name.
    #[must_use]
    pub const fn is_sequential(self) -> bool {
        match self {
            CreateMode::PersistentSequential | CreateMode::EphemeralSequential | CreateMode::TtlSequential { .. } => {
                true
            }
            CreateMode::Persistent | CreateMode::Ephemeral | CreateMode::Container | CreateMode::Ttl { .. } => false,
        }
    }

    #[must_use]
    pub const fn is_ephemeral(self) -> bool {
        matches!(self, CreateMode::Ephemeral | CreateMode::EphemeralSequential)
    }

    /// The kind of a znode that `session` creates in this mode.
    #[must_use]
    pub const fn kind(self, session: SessionId) -> NodeKind {
        match self {
            CreateMode::Persistent | CreateMode::PersistentSequential => NodeKind::Persistent,
            CreateMode::Ephemeral | CreateMode::EphemeralSequential => NodeKind::Ephemeral(session),
            CreateMode::Container => NodeKind::Container,
            CreateMode::Ttl { ttl_ms } | CreateMode::TtlSequential { ttl_ms } => NodeKind::Ttl { ttl_ms },
        }
    }
}

/// When a znode is deleted automatically.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub enum NodeKind {
    #[default]
    Persistent,
    Ephemeral(SessionId),
    /// After its last child was deleted.
    Container,
    /// After `ttl_ms` without a child and without a change of its data.
    Ttl {
        ttl_ms: u64,
    },
}

impl NodeKind {
    /// The directory of a lock: a container that is not deleted while it has data. It is stored as a reserved time to
    /// live, so that all releases can read its records and backups, and none of them deletes its value.
    pub const DIRECTORY: NodeKind = NodeKind::Ttl { ttl_ms: DIRECTORY_TTL_MS };

    /// The kind by whose rules a znode lives now. Users see this one.
    #[must_use]
    pub const fn effective(self, has_data: bool) -> NodeKind {
        match self {
            NodeKind::DIRECTORY if has_data => NodeKind::Persistent,
            NodeKind::DIRECTORY => NodeKind::Container,
            other => other,
        }
    }

    /// The session of an ephemeral znode; [`SessionId::NONE`] for other kinds.
    #[must_use]
    pub const fn owner(self) -> SessionId {
        match self {
            NodeKind::Ephemeral(session) => session,
            NodeKind::Persistent | NodeKind::Container | NodeKind::Ttl { .. } => SessionId::NONE,
        }
    }
}
