//! `CreateMode`: the kind of a new znode. `ZnodeKind`: that of a znode in the history.

use std::time::Duration;

use quorate_proto::v1;

/// Kind of a new znode.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum CreateMode {
    /// Exists until it is deleted.
    #[default]
    Persistent,
    /// Persistent, with a number of ten digits appended to the name. The number increases with every child of the
    /// parent.
    PersistentSequential,
    /// Deleted when its session ends.
    Ephemeral,
    /// Ephemeral, with ten digits appended to the name.
    EphemeralSequential,
    /// Deleted by the leader some seconds after its last child was deleted.
    Container,
    /// Deleted by the leader when it has no children and its data has not changed for this time to live: 1 ms to
    /// 2^40 - 1 ms.
    Ttl(Duration),
    /// Like `Ttl`, with ten digits appended to the name.
    TtlSequential(Duration),
}

impl CreateMode {
    /// Whether digits are appended to the name.
    #[must_use]
    pub fn is_sequential(self) -> bool {
        match self {
            CreateMode::PersistentSequential | CreateMode::EphemeralSequential | CreateMode::TtlSequential(_) => true,
            CreateMode::Persistent | CreateMode::Ephemeral | CreateMode::Container | CreateMode::Ttl(_) => false,
        }
    }

    /// Whether the znode is deleted with its session. Creating it needs a session.
    #[must_use]
    pub fn is_ephemeral(self) -> bool {
        match self {
            CreateMode::Ephemeral | CreateMode::EphemeralSequential => true,
            CreateMode::Persistent
            | CreateMode::PersistentSequential
            | CreateMode::Container
            | CreateMode::Ttl(_)
            | CreateMode::TtlSequential(_) => false,
        }
    }

    /// Returns the mode and the TTL in ms.
    pub(crate) fn to_wire(self) -> (v1::CreateMode, u64) {
        let milliseconds = |ttl: Duration| u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX);
        match self {
            CreateMode::Persistent => (v1::CreateMode::Persistent, 0),
            CreateMode::PersistentSequential => (v1::CreateMode::PersistentSequential, 0),
            CreateMode::Ephemeral => (v1::CreateMode::Ephemeral, 0),
            CreateMode::EphemeralSequential => (v1::CreateMode::EphemeralSequential, 0),
            CreateMode::Container => (v1::CreateMode::Container, 0),
            CreateMode::Ttl(ttl) => (v1::CreateMode::Ttl, milliseconds(ttl)),
            CreateMode::TtlSequential(ttl) => (v1::CreateMode::TtlSequential, milliseconds(ttl)),
        }
    }

    pub(crate) fn from_wire(mode: v1::CreateMode, ttl_ms: u64) -> CreateMode {
        match mode {
            v1::CreateMode::Unspecified | v1::CreateMode::Persistent => CreateMode::Persistent,
            v1::CreateMode::PersistentSequential => CreateMode::PersistentSequential,
            v1::CreateMode::Ephemeral => CreateMode::Ephemeral,
            v1::CreateMode::EphemeralSequential => CreateMode::EphemeralSequential,
            v1::CreateMode::Container => CreateMode::Container,
            v1::CreateMode::Ttl => CreateMode::Ttl(Duration::from_millis(ttl_ms)),
            v1::CreateMode::TtlSequential => CreateMode::TtlSequential(Duration::from_millis(ttl_ms)),
        }
    }
}

/// Kind of a znode in the history: a [`CreateMode`] without the digits and the time to live.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ZnodeKind {
    /// See [`CreateMode::Persistent`].
    Persistent,
    /// See [`CreateMode::Ephemeral`].
    Ephemeral,
    /// See [`CreateMode::Container`].
    Container,
    /// See [`CreateMode::Ttl`].
    Ttl,
}

impl ZnodeKind {
    /// Name of the variant, in lower case.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            ZnodeKind::Persistent => "persistent",
            ZnodeKind::Ephemeral => "ephemeral",
            ZnodeKind::Container => "container",
            ZnodeKind::Ttl => "ttl",
        }
    }

    /// `None` if the server does not know the kind.
    pub(crate) fn from_wire(mode: i32) -> Option<ZnodeKind> {
        match v1::CreateMode::try_from(mode).ok()? {
            v1::CreateMode::Unspecified => None,
            v1::CreateMode::Persistent | v1::CreateMode::PersistentSequential => Some(ZnodeKind::Persistent),
            v1::CreateMode::Ephemeral | v1::CreateMode::EphemeralSequential => Some(ZnodeKind::Ephemeral),
            v1::CreateMode::Container => Some(ZnodeKind::Container),
            v1::CreateMode::Ttl | v1::CreateMode::TtlSequential => Some(ZnodeKind::Ttl),
        }
    }
}
