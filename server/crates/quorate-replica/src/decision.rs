//! `Decision`: what a replica reports to operators, as plain data. The replica never reads it back, and makes none for
//! an ordinary request.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use quorate_tree::LockRole;
use quorate_tree::acl::masked_identity;
use quorate_types::{
    Caller, LeaderOp, Op, Restore, ServerId, SessionClient, SessionId, TenantChange, TenantId, TenantName, Update, Zxid,
};
use strum::{IntoStaticStr, VariantNames};

#[derive(Clone, Debug, PartialEq)]
pub enum Decision {
    Agreement(quorate_zab::Decision),
    /// This server has accepted a request of an operator. The leader may still refuse it.
    Requested {
        operator: Operator,
        request: OperatorRequest,
    },
    SessionEnded(Box<EndedSession>),
}

/// The caller of an operator's request. Each part is empty if it is not known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Operator {
    /// An identity that the caller has proven, as `SCHEME:ID` without a secret.
    pub identity: String,
    pub ip: String,
}

/// The requests that can cost a leader or a lock. That for the end of one session is an [`EndCause`].
#[derive(Clone, Debug, PartialEq, Eq, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum OperatorRequest {
    TransferLeadership { target: Option<ServerId> },
    Reconfigure,
    Restore,
    SuspendTenant(TenantName),
    DeleteTenant(TenantName),
    RevokeTokens,
}

/// A session, as it was just before its end.
#[derive(Clone, Debug, PartialEq)]
pub struct EndedSession {
    pub id: SessionId,
    /// The txn that has ended the session.
    pub zxid: Zxid,
    /// The time of that txn.
    pub time_ms: i64,
    pub cause: EndCause,
    pub timeout_ms: u32,
    /// A later tenant of the same name has another id.
    pub tenant: Option<(TenantId, TenantName)>,
    /// `None` if this server has not heard of it.
    pub client: Option<SessionClient>,
    pub ephemeral_count: u32,
    /// Some of the ephemerals: first the locks that the session held.
    pub ephemerals: Vec<Ephemeral>,
}

#[derive(Clone, Debug, PartialEq)]
pub struct Ephemeral {
    pub path: String,
    /// `None` unless the znode is a contender for a lock, or belongs to a semaphore.
    pub role: Option<LockRole>,
    /// Whether the znode belonged to a tenant, whose paths other callers must not see.
    pub is_in_tenant: bool,
}

/// Why a session has ended. A txn does not contain that, so only the leader that has proposed the txn knows it.
#[derive(Clone, Debug, PartialEq, Eq, IntoStaticStr, VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum EndCause {
    ClosedByOwner,
    EndedByOperator(Operator),
    /// The client's connection had closed.
    ExpiredDisconnected,
    /// The server had closed the client's connection, because its token had expired.
    TokenExpired,
    /// As [`EndCause::TokenExpired`], for a revocation.
    TokenRevoked,
    /// The client's connection was open.
    ExpiredSilent,
    /// The client has sent its keep-alives as single calls.
    ExpiredUnrenewed,
    /// The leader had lost the client's server, and the client has reached no other one.
    ExpiredServerLost,
    /// No server has reported a client of the session to this leader.
    ExpiredUnheard,
    /// The session has expired, because the servers refuse the clients of its tenant.
    TenantSuspended,
    /// As [`EndCause::TenantSuspended`].
    TenantDeleted,
    BackupRestored,
    /// During a takeover, ZooKeeper has closed or expired the session.
    EndedByZookeeper,
    /// Another server has proposed the end.
    Unknown,
}

impl Operator {
    pub(crate) fn of(caller: &Caller) -> Operator {
        let ip = caller.identities.iter().find(|identity| identity.scheme == "ip");
        Operator { identity: proven_identity(caller), ip: ip.map(|identity| identity.id.clone()).unwrap_or_default() }
    }
}

/// An identity that the caller has proven, without a secret; empty if there is none.
pub(crate) fn proven_identity(caller: &Caller) -> String {
    let proven = caller.identities.iter().find(|identity| identity.scheme != "ip");
    proven.map(masked_identity).unwrap_or_default()
}

impl OperatorRequest {
    /// The requests of tenants are no events of the ensemble, so that tenants cannot push those out.
    pub(crate) fn of(op: &Op, caller: &Caller) -> Option<OperatorRequest> {
        Some(match op {
            Op::Leader(LeaderOp::TransferLeadership { target }) => {
                OperatorRequest::TransferLeadership { target: *target }
            }
            Op::Reconfigure(_) => OperatorRequest::Reconfigure,
            Op::Update(Update::Restore(Restore::Finish { .. })) => OperatorRequest::Restore,
            Op::Update(Update::Tenant(TenantChange::Update { name, suspended: Some(true), .. })) => {
                OperatorRequest::SuspendTenant(name.clone())
            }
            Op::Update(Update::Tenant(TenantChange::Delete { name })) => OperatorRequest::DeleteTenant(name.clone()),
            Op::Update(Update::Tenant(TenantChange::Revoke { .. })) if caller.tenant.is_none() => {
                OperatorRequest::RevokeTokens
            }
            _ => return None,
        })
    }
}

/// Completes "asked to".
impl fmt::Display for OperatorRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OperatorRequest::TransferLeadership { target: None } => f.write_str("transfer the leadership"),
            OperatorRequest::TransferLeadership { target: Some(target) } => {
                write!(f, "transfer the leadership to server {target}")
            }
            OperatorRequest::Reconfigure => f.write_str("change the members"),
            OperatorRequest::Restore => f.write_str("restore a backup"),
            OperatorRequest::SuspendTenant(name) => write!(f, "suspend the tenant {name}"),
            OperatorRequest::DeleteTenant(name) => write!(f, "delete the tenant {name}"),
            OperatorRequest::RevokeTokens => f.write_str("revoke tokens"),
        }
    }
}
