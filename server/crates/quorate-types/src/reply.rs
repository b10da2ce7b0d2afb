//! `Reply`: the result of a request.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use bytes::Bytes;

use crate::{
    Acl, AclEntry, Author, Ensemble, Epoch, Error, Event, FailedJoins, IncarnationId, Members, Names, NodeKind,
    OldMember, Perms, RecoveredMember, ServerId, SessionId, SessionPage, Stat, TakeoverStatus, Tenant, Zxid,
};

pub type Response = Result<Reply, Error>;

/// The result of a successful request.
#[derive(Clone, Debug, PartialEq)]
pub enum Reply {
    /// Result of `Create`, or of a `SetData` that created the znode.
    Created {
        /// Includes the digits of a sequential create.
        path: String,
        stat: Stat,
    },
    Deleted,
    /// Result of `DeleteTree`.
    TreeDeleted {
        /// Number of deleted znodes.
        count: u32,
    },
    /// Result of `SetData` or `SetAcl` on an existing znode, with the stat after the change.
    Changed {
        stat: Stat,
    },
    /// Result of `Check`. As the result of [`crate::Restore::Finish`]: only a part of a tenant's znodes was replaced,
    /// and another `Finish` has to follow.
    Checked,
    /// One result for each operation. If an operation failed, none was applied: the failed operation has its error, and
    /// all others have [`crate::Code::NotApplied`].
    Multi(Vec<Response>),
    Data {
        /// `None` is null, which differs from empty data.
        data: Option<Bytes>,
        stat: Stat,
    },
    /// `None` if the znode does not exist.
    Exists(Option<Stat>),
    Children {
        /// Sorted by the bytes of their names.
        children: Vec<Child>,
        stat: Stat,
        /// Whether the znode has more children after these.
        more: bool,
    },
    ChildNames {
        /// Sorted by the bytes of the names.
        names: Names,
        stat: Stat,
    },
    Acl {
        /// Digests are masked for callers who may not change the ACL.
        acl: Vec<AclEntry>,
        stat: Stat,
    },
    Access {
        /// All permissions of the caller.
        perms: Perms,
        /// The ACL entries that grant these permissions; empty if the caller passes every check. Digests are masked for
        /// callers who may not change the ACL.
        entries: Vec<AclEntry>,
        /// Whether the znode is a [`NodeKind::DIRECTORY`].
        is_directory: bool,
    },
    /// Paths, sorted by their bytes.
    Ephemerals(Vec<String>),
    Count(u64),
    MultiRead(Vec<Response>),
    Synced,
    /// Result of `OpenSession`, `BindSession` or `AttachSession`, with the granted timeout.
    Session {
        id: SessionId,
        timeout_ms: u32,
    },
    /// Result of `Touch`, with the granted timeout: the session lives that long from the sending of the request.
    Touched {
        timeout_ms: u32,
    },
    SessionClosed,
    /// Result of a [`crate::WatchOp`] of a ZooKeeper client.
    WatchDone,
    /// Sent after the last znode, with the zxid of the streamed state.
    TreeStreamed {
        zxid: Zxid,
        /// Number of znodes that were left out with their descendants, because the caller may not read them. The caller
        /// may read their parents, so it could list them anyway.
        unreadable: u64,
    },
    /// The snapshot of the state at `zxid` is on disk and verified.
    SnapshotTaken {
        zxid: Zxid,
    },
    /// Result of a step of a restore.
    RestoreStep {
        /// Zxid of the step's txn. The zxid of [`crate::Restore::Begin`] is the id of the restore.
        zxid: Zxid,
    },
    History(Box<HistoryPage>),
    Size(Box<crate::SubtreeSize>),
    Verdicts(Vec<crate::Verdict>),
    SessionPage(Box<SessionPage>),
    Status(Box<Status>),
    Takeover(Box<TakeoverStatus>),
    /// Sorted by session id.
    Sessions(Vec<SessionSummary>),
    Watches(Box<WatchSummary>),
    WiderAccess(Box<crate::WiderAccess>),
    Ensemble(Box<Ensemble>),
    /// The configuration now in force.
    Reconfigured(Members),
    LeadershipTransferred {
        leader: ServerId,
    },
    Tenants {
        /// Sorted by name.
        tenants: Vec<Tenant>,
        /// Whether there are more tenants after these.
        more: bool,
    },
}

/// Changes of a znode or a subtree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryPage {
    /// Newest first.
    pub changes: Vec<ListedChange>,
    pub recursive: bool,
    /// The history has all changes after this txn.
    pub since: Zxid,
    /// About the time of that txn; 0 if there is none.
    pub since_time_ms: i64,
    /// Whether the history ends there only because no more of it is in memory.
    pub is_cut_short: bool,
    /// Where the next page begins; `None` for the last one.
    pub next_before: Option<(Zxid, u32)>,
}

/// A change in a [`HistoryPage`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedChange {
    /// With the data after and before the change.
    pub event: Event,
    /// The time of the txn.
    pub time_ms: i64,
    /// `None` if the txn names none.
    pub author: Option<Author>,
    /// `None` if the server has read the change from its log.
    pub kind: Option<NodeKind>,
    /// Whether the txn has also changed znodes that are not at or below the listed path.
    pub reaches_outside: bool,
}

/// A session, as ZooKeeper's commands show it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SessionSummary {
    pub id: SessionId,
    pub timeout_ms: u32,
    /// Milliseconds until the session expires without further requests. Exact only on the leader: a follower knows only
    /// the requests that it received itself.
    pub remaining_ms: u64,
    /// Paths, sorted by their bytes.
    pub ephemerals: Vec<String>,
}

/// The watches of a server's ZooKeeper connections.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WatchSummary {
    /// Connections with at least one watch.
    pub connections: u64,
    /// Watched paths.
    pub paths: u64,
    pub watches: u64,
    /// The watched paths of each connection, in no particular order. Empty unless requested.
    pub watched: Vec<(SessionId, Vec<String>)>,
}

/// A znode in the stream of a `StreamTree`.
#[derive(Clone, Debug, PartialEq)]
pub struct TreeNode {
    pub path: String,
    pub stat: Stat,
    /// `None` for null data, or if not requested.
    pub data: Option<Bytes>,
    pub acl: Acl,
    pub kind: NodeKind,
}

/// What a server does in its ensemble at present. Its role in the configuration is a [`crate::MemberRole`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Role {
    /// Electing a leader. Writes wait.
    #[default]
    Looking,
    Following,
    Leading,
    /// Following a leader without a vote.
    Observing,
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Status {
    pub role: Role,
    /// Epoch of the present leader.
    pub epoch: Epoch,
    /// `ServerId(0)` if unknown.
    pub leader: ServerId,
    /// Whether the server can serve writes.
    pub serving: bool,
    /// Set on a voter that has lost, or may have lost, acknowledged records: its vote does not count.
    pub amnesiac: bool,
    /// Last record in the log, durable or not.
    pub logged: Zxid,
    /// Last record that is durable on this server.
    pub durable: Zxid,
    /// Last record known to be committed.
    pub committed: Zxid,
    /// Last txn that the replicated state includes.
    pub applied: Zxid,
    /// Zxid of the newest snapshot.
    pub snapshot: Zxid,
    /// Oldest zxid from which a watch can resume.
    pub history: Zxid,
    /// The time of the oldest state that can be read from memory; 0 for the empty state.
    pub history_time_ms: i64,
    pub disk_full: bool,
    /// How long the disk took to make the last records durable, or has taken for the present ones if that is longer.
    pub sync_ms: u64,
    /// Founding members for which a new ensemble waits. The ensemble begins when they are connected with empty disks.
    pub awaits: Vec<ServerId>,
    /// Each server with a server that it cannot reach, as far as this server knows.
    pub cut_links: Vec<(ServerId, ServerId)>,
    /// Number of voters in the configuration in force; 0 if unknown.
    pub voters: u64,
    /// Whether the leader rejects writes that exceed hard limits of quotas; `None` if unknown.
    pub enforces_quotas: Option<bool>,
    /// Estimated memory of the replicated state, in bytes.
    pub memory_bytes: u64,
    /// If the replicated state exceeds this, the server rejects writes that need more memory; 0 for no limit.
    pub memory_limit: u64,
    /// Number of znodes, including `/zookeeper` and the znodes below it.
    pub znodes: u64,
    /// Bytes of the znodes' data.
    pub data_bytes: u64,
    pub ephemerals: u64,
    pub sessions: u64,
    pub watches: u64,
    pub outboxes: u64,
    /// Hash of the replicated state.
    pub digest: u128,
    /// The state in memory does not have its digest, and is served nevertheless, because no repair would help.
    pub is_corrupt: bool,
    /// The zxid since which the digest is not the leader's.
    pub differs_since: Option<Zxid>,
    /// How often this process has replaced a wrong state, from its files or from other servers.
    pub repairs: u32,
    /// The members whose data was last seen to belong to another incarnation of an ensemble with this name.
    pub foreign_members: Vec<ServerId>,
    /// The servers that this amnesiac server has refused because it knows no address of them. They may have data.
    pub unknown_peers: Vec<ServerId>,
    /// The foreign members whose data is that from which this server's data was recovered.
    pub old_members: Vec<OldMember>,
    /// Because of this member, the server takes no part in elections until an operator has decided.
    pub defers_to: Option<RecoveredMember>,
    pub incarnation_id: Option<IncarnationId>,
    /// The time of the last applied txn, in milliseconds since 1970.
    pub last_txn_ms: i64,
    /// Set once so many attempts to join a leader have failed that an operator should know.
    pub failed_joins: Option<FailedJoins>,
    /// The newest record whose copy in memory was found damaged when a learner needed it.
    pub damaged_record: Option<Zxid>,
    /// A snapshot or the log is damaged, and no new snapshot has replaced it yet.
    pub has_unrepaired_files: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Child {
    pub name: String,
    pub stat: Option<Stat>,
    /// The outer `None` means that the data was not requested, or that the ACL forbids reading it; the inner one is
    /// null data.
    pub data: Option<Option<Bytes>>,
}
