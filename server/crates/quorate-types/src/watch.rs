//! `WatchOp`: the operations on streaming watches, and on those of ZooKeeper's protocol.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::{Path, WatchId, Zxid};

#[derive(Clone, Debug, PartialEq)]
pub enum WatchOp {
    Create(StreamWatch),
    Cancel(WatchId),
    /// Adds a persistent ZooKeeper watch.
    AddPersistent {
        path: Path,
        /// Also watches all descendants. Such a watch does not report `ChildrenChanged` events.
        recursive: bool,
    },
    /// Removes the ZooKeeper watches that the outbox has at exactly this path.
    RemoveWatches {
        path: Path,
        class: WatchClass,
        /// Only checks that there is such a watch, and removes nothing.
        check_only: bool,
    },
    /// Sets the watches again that a ZooKeeper client had before it reconnected. Watches that missed a change fire at
    /// once. Boxed, because all requests are as large as the largest operation.
    Restore(Box<PreviousWatches>),
    /// From now on, the outbox's ZooKeeper watches report the events that the caller of this request may see. Sent
    /// after the client has added an identity.
    UpdateCaller,
}

/// The watches that a ZooKeeper client had before it reconnected.
#[derive(Clone, Debug, PartialEq)]
pub struct PreviousWatches {
    /// The last zxid that the client received.
    pub since: Zxid,
    pub data: Vec<Path>,
    /// One-shot watches on znodes that did not exist.
    pub exists: Vec<Path>,
    pub children: Vec<Path>,
    pub persistent: Vec<Path>,
    pub recursive: Vec<Path>,
}

/// A class of ZooKeeper watches (`org.apache.zookeeper.Watcher.WatcherType`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchClass {
    /// One-shot watches on children.
    Children,
    /// One-shot watches on data or existence.
    Data,
    Any,
    Persistent,
    PersistentRecursive,
}

/// The znodes whose changes a streaming watch reports.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum WatchScope {
    /// The znode itself.
    #[default]
    Node,
    /// Creation and deletion of the znode and of its children.
    Children,
    /// The znode and all its descendants.
    Recursive,
}

/// A request for a streaming watch.
#[derive(Clone, Debug, PartialEq)]
pub struct StreamWatch {
    pub id: WatchId,
    /// The znode need not exist.
    pub path: Path,
    pub scope: WatchScope,
    /// Reports the changes after this position; `None` reports only new changes.
    pub start: Option<Resume>,
    /// Sends the current state as `Created` events with one zxid, then a marker that the state is complete, then
    /// changes. Must be `false` with a `start`.
    pub send_initial: bool,
    /// Events include the data after the change.
    pub with_data: bool,
    /// Events include the data before the change, if known.
    pub with_previous_data: bool,
    /// Changes of these kinds are not reported.
    pub exclude: ChangeFilter,
    /// Maximum interval between messages: without events, the server sends progress markers. 0 for the server's
    /// default.
    pub progress_ms: u32,
    /// If set, the watch ends when the caller gains or loses access to its znodes.
    pub access: Option<WatchAccess>,
}

/// What a watch that reports changes of access expects at its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WatchAccess {
    /// The caller may read the watched znode, if that exists.
    pub is_required: bool,
    /// The [`FoundAccess::caller_id`] of the watch that this one resumes.
    pub caller_id: Option<u64>,
    /// The [`FoundAccess::is_denied`] of that watch, if known.
    pub was_denied: bool,
}

/// What such a watch has found at its start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FoundAccess {
    /// The watched znode exists, but the caller may not read it.
    pub is_denied: bool,
    /// Stands for the caller's names and roles.
    pub caller_id: u64,
}

/// The position in the history after which a resumed watch continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Resume {
    /// Txn of the last change that the client received.
    pub zxid: Zxid,
    /// Index of that change within the txn; `u32::MAX` if the client received the whole txn.
    pub index: u32,
}

/// A set of [`crate::ChangeKind`]s.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ChangeFilter(pub u8);

impl ChangeFilter {
    #[must_use]
    pub const fn with(self, kind: crate::ChangeKind) -> ChangeFilter {
        ChangeFilter(self.0 | 1 << kind as u8)
    }

    #[must_use]
    pub const fn contains(self, kind: crate::ChangeKind) -> bool {
        self.0 & (1 << kind as u8) != 0
    }
}
