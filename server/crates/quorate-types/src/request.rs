//! `Request`: an operation that a client requests, with the caller, the session and the options of the request.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::net::{IpAddr, SocketAddr};
use core::num::NonZeroI64;

use bytes::Bytes;

use crate::limits::PAGE_BYTES_MAX;
use crate::{
    AclEntry, Caller, CreateMode, ExplanationQuery, MembersChange, Path, PointInTime, Restore, Search, ServerId,
    SessionId, SessionQuery, SessionSecret, SizeQuery, TakeoverRequest, TakeoverStep, TenantChange, TenantQuery,
    TimelineClaim, WatchOp, Zxid,
};

/// A request as an API submits it to the replica. `O` is the type of the operation: [`Op`] in the API, and a more
/// specific type, such as [`LocalOp`], in the component of the replica that handles the request.
#[derive(Clone, Debug, PartialEq)]
pub struct Request<O = Op> {
    pub op: O,
    /// The caller, as authenticated by the API.
    pub caller: Arc<Caller>,
    /// The request's session, and the secret that proves that the caller owns the session. If the request's outbox is
    /// attached to a session ([`LocalOp::AttachSession`]), `None` means that session.
    pub session: Option<(SessionId, SessionSecret)>,
    /// `session` is not the caller's own: an operator ends it. See [`Op::EndSession`].
    pub is_by_operator: bool,
    /// The server replies only once it has applied this zxid.
    pub min_zxid: Zxid,
    /// Timeline of the zxids in the request: `min_zxid`, the start of a watch, the mzxid of a precondition.
    pub timeline: TimelineClaim,
    pub consistency: Consistency,
    /// Makes a write idempotent.
    pub request_id: Option<RequestId>,
    /// If an earlier attempt at this write may have been applied: when the first was sent, by [`crate::Now::wall_ms`].
    pub in_doubt_since_ms: Option<NonZeroI64>,
    /// The time at which the client stops waiting, by [`crate::Now::monotonic_ms`]; `u64::MAX` for none.
    pub deadline_ms: u64,
    /// For the audit log and the list of sessions. Without an audit log, it is set only if [`Op::shows_client`]. `None`
    /// in forwarded requests.
    pub origin: Option<Arc<Origin>>,
}

/// The client that has sent a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    /// The API that received the request.
    pub api: &'static str,
    /// `None` for a client within the process.
    pub address: Option<SocketAddr>,
    /// `traceparent` of the request (W3C Trace Context).
    pub trace: Option<String>,
    /// The HTTP client for which a gateway says that it has sent the request. Only for the audit log.
    pub forwarded_for: Option<IpAddr>,
}

impl Origin {
    #[must_use]
    pub fn new(api: &'static str, address: Option<SocketAddr>) -> Origin {
        Origin { api, address, trace: None, forwarded_for: None }
    }
}

impl Request {
    #[must_use]
    pub fn new(op: impl Into<Op>, caller: Arc<Caller>) -> Request {
        Request {
            op: op.into(),
            caller,
            session: None,
            is_by_operator: false,
            min_zxid: Zxid::ZERO,
            timeline: TimelineClaim::AssumedCurrent,
            consistency: Consistency::default(),
            request_id: None,
            in_doubt_since_ms: None,
            deadline_ms: u64::MAX,
            origin: None,
        }
    }
}

impl<O> Request<O> {
    /// Separates the operation from the rest of the request. [`Request::with`] joins them again.
    #[must_use]
    pub fn split(self) -> (O, Request<()>) {
        self.replace(())
    }

    /// Replaces the operation.
    #[must_use]
    pub fn with<P>(self, op: P) -> Request<P> {
        self.replace(op).1
    }

    fn replace<P>(self, op: P) -> (O, Request<P>) {
        let Request { caller, session, min_zxid, timeline, consistency, request_id, in_doubt_since_ms, .. } = self;
        let Request { op: before, is_by_operator, deadline_ms, origin, .. } = self;
        let request = Request {
            op,
            caller,
            session,
            is_by_operator,
            min_zxid,
            timeline,
            consistency,
            request_id,
            in_doubt_since_ms,
            deadline_ms,
            origin,
        };
        (before, request)
    }
}

/// Required freshness of a read.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Consistency {
    /// The present state of this server, which includes `min_zxid` but may be of any age. Served even without a leader.
    Local,
    /// A state that includes the session's own earlier writes and `min_zxid`, and is at most some seconds behind the
    /// ensemble's.
    #[default]
    Session,
    /// A state that includes every write acknowledged before the read was sent.
    Linearizable,
}

/// Identifies a write within its session or, without a session, among the writes of its caller. After RIFL (Lee et al.,
/// SOSP 2015): the server stores the result of `sequence` until the client acknowledges it.
///
/// Aligned like a `u64`, because the alignment of a `u128` enlarges every request by 16 bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(Rust, packed(8))]
pub struct RequestId {
    /// Distinguishes clients with the same identity and without a session; 0 within a session.
    pub client: u128,
    /// Increases with every new request of the client.
    pub sequence: u64,
    /// The client has received the results of all requests up to and including this one.
    pub acknowledged_through: u64,
}

/// An operation. Its variant determines which server executes it.
#[derive(Clone, Debug, PartialEq)]
pub enum Op {
    /// Changes the replicated state. Decided by the leader, and logged.
    Update(Update),
    /// Changes the members of the ensemble. Decided by the leader, and logged.
    Reconfigure(Reconfigure),
    /// Ends a session without its secret, for operators. Becomes [`Update::CloseSession`] at the server that receives it.
    EndSession(SessionId),
    /// Executed by the leader, and not logged.
    Leader(LeaderOp),
    /// Executed by the server that the client is connected to.
    Local(LocalOp),
}

impl Op {
    /// Whether the list of sessions shows the sender of this operation as the client of its session. These operations
    /// are rare, but each client that holds an ephemeral has sent one.
    #[must_use]
    pub fn shows_client(&self) -> bool {
        let is_ephemeral = |write: &WriteOp| matches!(write, WriteOp::Create { mode, .. } if mode.is_ephemeral());
        match self {
            Op::Update(Update::Write(write)) => is_ephemeral(write),
            Op::Update(Update::Multi(writes)) => writes.iter().any(is_ephemeral),
            Op::Local(op) => {
                matches!(op, LocalOp::AttachSession { .. } | LocalOp::Touch | LocalOp::Watch(WatchOp::UpdateCaller))
            }
            Op::Update(_) | Op::Reconfigure(_) | Op::EndSession(_) | Op::Leader(_) => false,
        }
    }
}

/// An operation that the leader proposes as a record of the log.
#[derive(Clone, Debug, PartialEq)]
pub enum Proposal {
    Update(Update),
    Reconfigure(Reconfigure),
}

/// Changes the members of the ensemble. The reply comes once the new configuration is final.
#[derive(Clone, Debug, PartialEq)]
pub struct Reconfigure {
    pub change: MembersChange,
    /// Expected version of the configuration. Not checked if the members are already as requested.
    pub if_version: Option<Zxid>,
}

/// A change of the replicated state. Becomes one txn.
#[derive(Clone, Debug, PartialEq)]
pub enum Update {
    Write(WriteOp),
    /// Applied atomically. Later operations see the effects of earlier ones.
    Multi(Vec<WriteOp>),
    /// Deletes a znode and all its descendants.
    DeleteTree {
        path: Path,
        /// Maximum number of deleted znodes, at most [`crate::limits::DELETE_TREE_MAX`]. The request fails with
        /// [`crate::Code::TooMany`] if there are more.
        max: u32,
    },
    OpenSession {
        /// The requested session timeout. The leader raises or lowers it to the supported range.
        timeout_ms: u32,
        /// Random, chosen by the API.
        secret: SessionSecret,
    },
    /// Binds the request's session to the caller's tenant. The session of a ZooKeeper client is opened before the
    /// client can authenticate.
    BindSession,
    /// Ends the request's session and deletes its ephemerals.
    CloseSession,
    /// A step of restoring a backup.
    Restore(Restore),
    Tenant(TenantChange),
    /// A step of taking over a ZooKeeper ensemble. Only servers request it.
    Takeover(TakeoverStep),
}

impl Update {
    /// Whether it names a znode of a quota, or one of the two above all quotas.
    #[must_use]
    pub fn changes_quota(&self) -> bool {
        let is_quota = |path: &Path| {
            path.as_str() == "/zookeeper" || crate::path::is_at_or_below(path.as_str(), "/zookeeper/quota")
        };
        match self {
            Update::Write(op) => is_quota(op.path()),
            Update::Multi(ops) => ops.iter().map(WriteOp::path).any(is_quota),
            Update::DeleteTree { path, .. } => is_quota(path),
            _ => false,
        }
    }

    /// Whether the leader has to know if the caller has the scope `cluster:admin`.
    pub(crate) fn depends_on_admin_scope(&self) -> bool {
        let sets_root_acl = |op: &WriteOp| matches!(op, WriteOp::SetAcl { path, .. } if path.is_root());
        match self {
            Update::Write(op) if sets_root_acl(op) => true,
            Update::Multi(ops) if ops.iter().any(sets_root_acl) => true,
            _ => self.changes_quota(),
        }
    }
}

/// An operation of the leader that is not logged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LeaderOp {
    /// The status of all servers, as the leader knows it; without a leader, as the server that received the request
    /// knows it.
    Members,
    /// Transfers leadership. The reply comes once another server leads.
    TransferLeadership {
        /// The next leader; `None` for the most up-to-date voter.
        target: Option<ServerId>,
    },
    /// Lists sessions, as the leader knows them; without a leader, as the server that received the request knows them.
    Sessions(SessionQuery),
    Takeover(Box<TakeoverRequest>),
}

/// Several reads of the same state. Each read succeeds or fails independently.
#[derive(Clone, Debug, PartialEq)]
pub struct MultiRead {
    pub ops: Vec<ReadOp>,
    /// Maximum bytes of the data and names in all results together. Reads beyond this limit fail with
    /// [`crate::Code::TooLarge`].
    pub bytes_max: usize,
}

impl From<Vec<ReadOp>> for MultiRead {
    fn from(ops: Vec<ReadOp>) -> MultiRead {
        MultiRead { ops, bytes_max: PAGE_BYTES_MAX }
    }
}

/// An operation that the server executes to which the client is connected: a read, a watch, a query of the server's
/// status. That server may first ask the leader how new its own state has to be.
#[derive(Clone, Debug, PartialEq)]
pub enum LocalOp {
    Read {
        op: ReadOp,
        /// Sets a one-shot watch for a ZooKeeper client.
        watch: bool,
    },
    MultiRead(MultiRead),
    /// Waits until this server has applied every txn that was committed when the request arrived.
    Sync,
    /// Notifies the outbox when the request's session ends.
    AttachSession {
        /// Makes the outbox the owner of the session, and disconnects the previous owner.
        exclusive: bool,
    },
    /// Keeps the request's session alive, as every request with a session does. It is answered only once the leader has
    /// heard of it.
    Touch,
    Watch(WatchOp),
    /// Streams a znode and its descendants as of one zxid, parents first. The reply comes last.
    StreamTree(StreamTree),
    /// The changes of a znode that this server's history still has.
    History(HistoryQuery),
    /// Measures a subtree as of one zxid.
    Size(SizeQuery),
    /// Tries each action at a path, and changes nothing.
    Explain(ExplanationQuery),
    /// Waits until a snapshot on this server's disk includes every txn that this server had applied when the request
    /// arrived.
    Snapshot,
    Status,
    /// Answers a question for an operator from this server's state, even if that is stale.
    Inspect(Inspection),
    Tenants(TenantQuery),
}

impl From<WriteOp> for Update {
    fn from(op: WriteOp) -> Update {
        Update::Write(op)
    }
}

impl From<Reconfigure> for Op {
    fn from(op: Reconfigure) -> Op {
        Op::Reconfigure(op)
    }
}

impl From<Update> for Op {
    fn from(op: Update) -> Op {
        Op::Update(op)
    }
}

impl From<WriteOp> for Op {
    fn from(op: WriteOp) -> Op {
        Update::Write(op).into()
    }
}

impl From<LeaderOp> for Op {
    fn from(op: LeaderOp) -> Op {
        Op::Leader(op)
    }
}

impl From<TakeoverRequest> for Op {
    fn from(request: TakeoverRequest) -> Op {
        LeaderOp::Takeover(Box::new(request)).into()
    }
}

impl From<LocalOp> for Op {
    fn from(op: LocalOp) -> Op {
        Op::Local(op)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Inspection {
    /// All open sessions with their ephemerals.
    Sessions,
    /// Counts of the ZooKeeper connections' watches.
    WatchCounts,
    /// The same counts, and the watched paths.
    Watches,
    /// Whether the ACLs let the caller act as an operator. The reply is [`crate::Reply::Checked`].
    Operator,
    /// Whether a backup with this configuration in its header belongs to this ensemble. The reply is
    /// [`crate::Reply::Checked`].
    BackupOrigin(Bytes),
    /// Where the restore with this id would widen access, in a part of the znodes.
    WiderAccess {
        id: Zxid,
        /// 0, or [`crate::WiderAccess::next`] of the previous reply.
        from: u32,
    },
}

/// A condition on a znode, checked before it is changed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Precondition {
    #[default]
    None,
    /// The znode has this version of its data or, for `SetAcl`, of its ACL.
    Version(i32),
    /// The znode has this mzxid. Unlike a version, an mzxid also shows that the znode was deleted and created again.
    Mzxid(Zxid),
    /// The znode does not exist. Only for [`WriteOp::Check`].
    NotExists,
}

/// A change of one znode, or a check within a multi.
#[derive(Clone, Debug, PartialEq)]
pub enum WriteOp {
    Create {
        /// For a sequential mode, the prefix of the new path, which may end with `/`: see
        /// [`Path::new_sequential_prefix`].
        path: Path,
        /// `None` is null, which differs from empty.
        data: Option<Bytes>,
        /// As the client sent it. The leader resolves `auth` entries and rejects invalid ones.
        acl: Vec<AclEntry>,
        mode: CreateMode,
        /// Creates missing ancestors as persistent znodes. Inside a protected subtree they inherit their ACL, and elsewhere
        /// they get this one.
        parents: bool,
    },
    Delete {
        path: Path,
        precondition: Precondition,
    },
    SetData {
        path: Path,
        /// `None` is null, which differs from empty.
        data: Option<Bytes>,
        precondition: Precondition,
        /// If the znode is missing, creates it as a persistent znode with this ACL. Must be `None` with a precondition.
        create: Option<Vec<AclEntry>>,
    },
    SetAcl {
        path: Path,
        /// As the client sent it. The leader resolves `auth` entries and rejects invalid ones.
        acl: Vec<AclEntry>,
        /// Here, [`Precondition::Version`] means the version of the ACL.
        precondition: Precondition,
    },
    /// Changes nothing. A multi is applied only if all its checks succeed.
    Check {
        path: Path,
        /// [`Precondition::None`] checks that the znode exists.
        precondition: Precondition,
    },
}

impl WriteOp {
    #[must_use]
    pub fn path(&self) -> &Path {
        match self {
            WriteOp::Create { path, .. }
            | WriteOp::Delete { path, .. }
            | WriteOp::SetData { path, .. }
            | WriteOp::SetAcl { path, .. }
            | WriteOp::Check { path, .. } => path,
        }
    }

    /// The ACL that the operation sets, or may set.
    pub fn acl_mut(&mut self) -> Option<&mut Vec<AclEntry>> {
        match self {
            WriteOp::Create { acl, .. } | WriteOp::SetAcl { acl, .. } => Some(acl),
            WriteOp::SetData { create, .. } => create.as_mut(),
            WriteOp::Delete { .. } | WriteOp::Check { .. } => None,
        }
    }

    /// Whether the operation makes its znode the top of a protected subtree, or may do so.
    #[must_use]
    pub fn protects_subtree(&self) -> bool {
        match self {
            WriteOp::Create { acl, .. } | WriteOp::SetAcl { acl, .. } | WriteOp::SetData { create: Some(acl), .. } => {
                crate::SubtreeEntry::Protected.is_in(acl)
            }
            WriteOp::SetData { create: None, .. } | WriteOp::Delete { .. } | WriteOp::Check { .. } => false,
        }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub enum ReadOp {
    Get {
        path: Path,
    },
    Exists {
        path: Path,
    },
    /// A page of the children, sorted by the bytes of their names.
    Children {
        path: Path,
        /// The page begins after the child with this name; empty for the first page.
        after: String,
        /// Maximum number of children, at most [`crate::limits::CHILDREN_PAGE_MAX`]; 0 for that maximum.
        limit: u32,
        with_stat: bool,
        /// Includes data and stat of the children that the caller may read.
        with_data: bool,
    },
    /// The names of all children, sorted by their bytes, for clients without paging. Fails if the names have more than
    /// [`crate::limits::CHILD_NAMES_BYTES_MAX`] bytes.
    ChildNames {
        path: Path,
    },
    /// The children that a contender for a lock has to know: itself, and the nearest one that blocks it. If there are
    /// too many children to search, the first page of all.
    Blocker {
        path: Path,
        contender: String,
    },
    GetAcl {
        path: Path,
    },
    /// The permissions of the caller, and the ACL entries that grant them.
    Access {
        path: Path,
    },
    /// The paths of the session's ephemerals.
    Ephemerals {
        /// Prefix of the returned paths as strings, not as components; empty for all.
        prefix: String,
    },
    CountDescendants {
        path: Path,
    },
}

impl ReadOp {
    /// `None` for a read that names no znode.
    #[must_use]
    pub fn path(&self) -> Option<&Path> {
        match self {
            ReadOp::Get { path }
            | ReadOp::Exists { path }
            | ReadOp::Children { path, .. }
            | ReadOp::ChildNames { path }
            | ReadOp::GetAcl { path }
            | ReadOp::Blocker { path, .. }
            | ReadOp::Access { path }
            | ReadOp::CountDescendants { path } => Some(path),
            ReadOp::Ephemerals { .. } => None,
        }
    }
}

/// A request for a stream of a znode and its descendants.
#[derive(Clone, Debug, PartialEq)]
pub struct StreamTree {
    pub path: Path,
    pub with_data: bool,
    /// Maximum number of levels below `path`; `u32::MAX` for no limit.
    pub depth_max: u32,
    /// Streams only the znodes that contain a text. They have data only if the text is in the data. The name of `path`
    /// itself is not searched.
    pub search: Option<Box<Search>>,
    /// Streams the subtree as it was, instead of the present one.
    pub at: Option<PointInTime>,
}

impl StreamTree {
    /// How many levels are streamed below a znode of the subtree; `None` if the znode itself is too deep.
    #[must_use]
    pub fn levels_left(&self, path: &str) -> Option<u32> {
        // Most requests have no maximum depth. Then no depths are computed.
        if self.depth_max == u32::MAX {
            return Some(u32::MAX);
        }
        let depth = crate::path::components(path).count() - self.path.components().count();
        self.depth_max.checked_sub(depth as u32)
    }
}

/// A request for a page of the changes of a znode or a subtree, newest first.
#[derive(Clone, Debug, PartialEq)]
pub struct HistoryQuery {
    /// The znode need not exist.
    pub path: Path,
    pub recursive: bool,
    /// The page begins before the change with this zxid and index.
    pub before: (Zxid, u32),
    /// The page ends at this number of changes; unless it is `recursive`, only at the end of a txn.
    pub limit: u32,
}
