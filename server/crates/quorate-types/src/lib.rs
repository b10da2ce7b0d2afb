//! The data types that all parts of the server share: requests, txns, replies, events, errors and limits.
//!
//! An API turns bytes into a [`Request`]. If the request changes the state, the leader turns it into a [`Txn`]. Every
//! server applies the txn, which yields a [`Reply`] for the client that sent the request and [`Event`]s for the clients
//! with matching watches. This crate also defines the binary format in which txns are logged and replicated.
//!
//! Invariant: this crate does no I/O, reads no clock and no environment variable (`no_std`), and depends on no other
//! crate of Quorate.
#![no_std]
#![cfg_attr(test, allow(clippy::unwrap_used))]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod acl;
pub mod author;
mod byte_counter;
pub mod code;
pub mod codec;
pub mod contender;
pub mod ensemble;
pub mod event;
pub mod explanation;
pub mod features;
pub mod frame;
pub mod id;
pub mod joining;
pub mod limits;
pub mod log;
pub mod members;
mod memory;
pub mod mode;
pub mod names;
pub mod path;
pub mod reply;
pub mod request;
pub mod restore;
pub mod scopes;
pub mod search;
pub mod semaphore;
pub mod session_list;
pub mod size;
pub mod stat;
pub mod takeover;
pub mod tenant;
mod tenant_paths;
pub mod time;
pub mod timeline;
pub mod txn;
pub mod watch;
pub mod zookeeper;
pub mod zxid;

pub use acl::{Acl, AclEntry, Caller, Identity, Perms, SubtreeEntry};
pub use author::Author;
pub use byte_counter::{ByteCounter, CountedBytes};
pub use code::{Code, Error};
pub use ensemble::{Ensemble, MemberState, MemberStatus};
pub use event::{AclChange, BeforeImage, Change, ChangeKind, Event, OverwrittenStat};
pub use explanation::{ExplanationQuery, Permit, Verdict};
pub use features::Features;
pub use frame::{Frame, FrameKind};
pub use id::{ClusterId, IncarnationId, OutboxId, ServerId, SessionId, SessionSecret, Tag, WatchId};
pub use joining::{FailedJoins, JoinFailure, OldMember, RecoveredMember};
pub use limits::SHARED_VALUE_BYTES;
pub use log::{LogHints, LogPosition};
pub use members::{Member, MemberRole, Members, MembersChange, NewMember};
pub use memory::HeapBytes;
pub use mode::{CreateMode, NodeKind};
pub use names::Names;
pub use path::Path;
pub use reply::{
    Child, HistoryPage, ListedChange, Reply, Response, Role, SessionSummary, Status, TreeNode, WatchSummary,
};
pub use request::{
    Consistency, HistoryQuery, Inspection, LeaderOp, LocalOp, MultiRead, Op, Origin, Precondition, Proposal, ReadOp,
    Reconfigure, Request, RequestId, StreamTree, Update, WriteOp,
};
pub use restore::{Restore, RestoreTarget, TenantRestore, WiderAccess};
pub use scopes::Scopes;
pub use search::{Search, SearchTarget};
pub use session_list::{ClientStream, ListedSession, SessionClient, SessionPage, SessionQuery, TokenEnd};
pub use size::{ChildSize, Size, SizeQuery, SubtreeSize};
pub use stat::Stat;
pub use takeover::{Takeover, TakeoverRequest, TakeoverStatus, TakeoverStep};
pub use tenant::{
    Tenant, TenantChange, TenantId, TenantLimits, TenantName, TenantOverhead, TenantQuery, TenantState, TenantUsage,
};
pub use time::{Elapsed, Now, PointInTime};
pub use timeline::{Timeline, TimelineClaim, TimelineId};
pub use txn::{Route, Txn, TxnBody, TxnOp};
pub use watch::{
    ChangeFilter, FoundAccess, PreviousWatches, Resume, StreamWatch, WatchAccess, WatchClass, WatchOp, WatchScope,
};
pub use zxid::{Epoch, Zxid};
