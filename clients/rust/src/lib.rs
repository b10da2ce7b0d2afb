//! The Rust client of Quorate, a coordination service with ZooKeeper's model.
//!
//! ```no_run
//! # async fn example() -> Result<(), quorate_client::Error> {
//! use std::time::Duration;
//!
//! use futures_util::StreamExt as _;
//! use quorate_client::{Client, CreateMode, WatchKind};
//!
//! let client = Client::builder().addresses(["127.0.0.1:7181"]).build();
//!
//! client.create("/config/limits", "100").parents().await?;
//! let limits = client.get("/config/limits").await?;
//! client.set("/config/limits", "200").mzxid(limits.stat.mzxid).await?;
//!
//! let session = client.open_session(Duration::from_secs(10)).await?;
//! session.create("/workers/w-", "10.0.0.7").mode(CreateMode::EphemeralSequential).parents().await?;
//!
//! let mut workers = client.watch("/workers").kind(WatchKind::Children).send_initial().start();
//! while let Some(event) = workers.next().await {
//!     println!("{:?}", event?);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! - [`Client`] makes calls. Each call is a builder that is awaited.
//! - [`Session`] is a client with ephemeral znodes, which exist as long as the session.
//! - [`recipes`] has locks, elections, queues, caches and more.
//! - [`Client::lock_holders`] asks and follows who holds a lock, or leads an election.
//! - [`Watch`] is a stream of changes without gaps.
//! - [`Tls`] has the certificates of servers and of this client.
//! - [`Builder::token_file`] names a file with the token that authenticates the caller.
//! - [`Client::create_tenant`] creates a tenant: a team that sees only its own znodes.
//! - [`Error`] has the reason of a failure, what to do about it, and whether a write may have taken effect.
//!
//! The client fails over between servers. It retries reads, and also writes: each write has a request id, by which the
//! servers recognize it (see [`Builder::idempotent_writes`]). Reads never return an older state than earlier reads,
//! except with [`Consistency::Local`].
#![warn(missing_docs)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod builder;
mod chroot;
mod client;
mod cluster;
mod connection;
mod core;
mod credentials;
mod dispatch;
mod environment;
mod error;
#[cfg(test)]
mod fake;
mod health;
pub mod ops;
mod options;
pub mod recipes;
pub mod reply;
mod session;
pub mod testing;
#[cfg(test)]
mod tests;
mod watch;
mod znode;

/// Generated types and clients, for calls that this crate does not offer: see [`Client::grpc`].
pub use quorate_proto::v1 as proto;

pub use self::builder::{Access, Builder};
pub use self::client::Client;
pub use self::cluster::members::{
    Digest, Member, MemberAddress, MemberSpec, MemberState, Members, Membership, Reconfigured,
};
pub use self::cluster::tenant::{Tenant, TenantLimits, TenantOverhead, TenantPage, TenantState, TenantUsage};
pub use self::cluster::who_am_i::{Caller, Identity, WhoAmI};
#[doc(hidden)]
pub use self::connection::receive_limiter::ReceiveLimiter;
pub use self::connection::tls::Tls;
pub use self::error::{Error, Reason};
pub use self::health::{Health, Stale};
pub use self::ops::{
    AcquireLock, Acquired, Call, Check, ClusterCall, History, HistoryPages, Hold, Holder, Holders, ListedSession,
    LockMode, LogProgress, Match, Matches, NeededChanges, PointInTime, Released, Renewed, Restored, SessionClient,
    SessionPage, Snapshot, Status, TenantCall, Tree,
};
pub use self::options::trace::{Span, TraceContext};
pub use self::options::{CallOptions, Consistency, RequestId, SessionCredential, ZxidBound};
pub use self::reply::header::{Header, Role, Timeline};
pub use self::reply::{
    Child, Children, Count, Created, Deleted, Ephemerals, Existence, Granted, MultiReadReply, MultiReply, MultiResult,
    ReadResult, Synced, TreeNode, Updated, Znode, ZnodeAcl,
};
pub use self::session::session_state::SessionState;
pub use self::session::{ConnectionState, ConnectionStates, KeptAlive, RawSession, Session};
pub use self::watch::{Event, EventKind, Watch, WatchBuilder, WatchEvent, WatchKind, Watches};
pub use self::znode::acl::{Acl, AclEntry, Perms};
pub use self::znode::author::Author;
pub use self::znode::data::Data;
pub use self::znode::mode::{CreateMode, ZnodeKind};
pub use self::znode::stat::Stat;
