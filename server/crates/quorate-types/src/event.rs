//! `Change`: the effect of a committed txn on one znode. `Event`: the part of a change that a watch reports.

use alloc::string::String;
use bytes::Bytes;

use crate::{Acl, NodeKind, Stat, Zxid};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum ChangeKind {
    Created = 1,
    /// Deleted by a request, at the end of the znode's session, or by the leader (containers and TTL znodes).
    Deleted = 2,
    DataChanged = 3,
}

/// The effect of a txn on one znode, with everything that the events of live and of resumed watches contain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub kind: ChangeKind,
    pub zxid: Zxid,
    /// Position among the changes of the txn.
    pub index: u32,
    pub path: String,
    /// Stat after the change; for a deletion, the stat before it.
    pub stat: Stat,
    /// Data after the change. `None` for null data and for a deletion. Below [`crate::SHARED_VALUE_BYTES`], it may be a
    /// part of a buffer with many records.
    pub data: Option<Bytes>,
    /// Data before the change. `None` for null data and for a creation, and if the data is unknown, as for changes read
    /// from the log after a restart.
    pub previous_data: Option<Bytes>,
    /// The ACL that guarded the previous data, if the txn has replaced it before this change. Otherwise the open ACL.
    pub previous_acl: Acl,
    /// ACL of the znode; for a deletion, the ACL before it.
    pub acl: Acl,
    /// ACL of the znode's parent. Decides which clients may learn that a child was created or deleted. Not used for
    /// [`ChangeKind::DataChanged`].
    pub parent_acl: Acl,
    /// `None` for changes read from the log, which does not record it.
    pub before_image: Option<BeforeImage>,
}

/// What it takes to roll a change back, besides its previous data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BeforeImage {
    /// No change alters the kind of a znode, but a deletion loses it.
    pub kind: NodeKind,
    pub overwritten: OverwrittenStat,
}

/// The fields of a stat that a change has overwritten, with their earlier values.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OverwrittenStat {
    /// By a change of the data.
    OfZnode { mzxid: Zxid, mtime_ms: i64, version: i32 },
    /// By a creation or a deletion.
    OfParent { pzxid: Zxid, cversion: i32, num_children: u32 },
}

impl OverwrittenStat {
    /// Takes the znode's stat before a change of its data.
    #[must_use]
    pub fn of_znode(Stat { mzxid, mtime_ms, version, .. }: Stat) -> OverwrittenStat {
        OverwrittenStat::OfZnode { mzxid, mtime_ms, version }
    }

    /// Takes the parent's stat before a creation or a deletion.
    #[must_use]
    pub fn of_parent(Stat { pzxid, cversion, num_children, .. }: Stat) -> OverwrittenStat {
        OverwrittenStat::OfParent { pzxid, cversion, num_children }
    }

    /// Returns `stat` with the earlier values.
    #[must_use]
    pub fn restore(self, stat: Stat) -> Stat {
        match self {
            OverwrittenStat::OfZnode { mzxid, mtime_ms, version } => Stat { mzxid, mtime_ms, version, ..stat },
            OverwrittenStat::OfParent { pzxid, cversion, num_children } => {
                Stat { pzxid, cversion, num_children, ..stat }
            }
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Event {
    pub kind: ChangeKind,
    pub zxid: Zxid,
    /// Position among the changes of the txn; `u32::MAX` for a znode of the initial state.
    pub index: u32,
    pub path: String,
    /// Stat after the change; for a deletion, the stat before it.
    pub stat: Stat,
    /// Data after the change. `None` for null data, for a deletion, or if not requested.
    pub data: Option<Bytes>,
    /// Data before the change, if known and requested.
    pub previous_data: Option<Bytes>,
}

/// The replacement of a znode's ACL. Watches have no event for it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AclChange {
    pub path: String,
    pub before: Acl,
    pub after: Acl,
    pub aversion_before: i32,
    /// Number of the txn's [`Change`]s that come before it.
    pub index: u32,
}
