//! `Coverage`: which requests have a line in the audit log.

use quorate_tree::required_scope;
use quorate_types::{LeaderOp, Op, Restore, Scopes, TakeoverRequest, TenantChange, Update, WriteOp};

use crate::telemetry::operations::{op_index, op_name};

/// The action of the last step of a restore.
pub(super) const RESTORE_FINISH: &str = "restore_finish";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Coverage {
    /// Only denied requests.
    Denials,
    /// All requests if `audit_writes` is set, otherwise only denied ones.
    Writes,
    /// All requests. None of their lines may be lost.
    Always,
}

impl Coverage {
    /// Returns the coverage of an operation. It follows from the scope that the operation needs, so that a new
    /// operation is covered, too.
    pub(super) fn of(op: &Op) -> Coverage {
        match op {
            Op::Update(Update::Write(write)) => Coverage::of_write(write),
            Op::Update(Update::Multi(writes)) => {
                writes.iter().map(Coverage::of_write).max().unwrap_or(Coverage::Denials)
            }
            // The other steps of a restore have lines.
            Op::Update(Update::Restore(Restore::Chunk { .. })) => Coverage::Denials,
            // The steps and reports of servers.
            Op::Update(Update::Takeover(_)) => Coverage::Denials,
            Op::Leader(LeaderOp::Takeover(request)) if !request.is_command() => Coverage::Denials,
            op if required_scope(op) == Scopes::CLUSTER_ADMIN => Coverage::Always,
            op if required_scope(op) == Scopes::ZNODE_WRITE => Coverage::Writes,
            _ => Coverage::Denials,
        }
    }

    pub(super) fn of_write(write: &WriteOp) -> Coverage {
        match write {
            WriteOp::SetAcl { .. } => Coverage::Always,
            write if write.protects_subtree() => Coverage::Always,
            WriteOp::Check { .. } => Coverage::Denials,
            WriteOp::Create { .. } | WriteOp::Delete { .. } | WriteOp::SetData { .. } => Coverage::Writes,
        }
    }
}

/// The name of an operation: the one in the metrics, except for restores, takeovers and changes of tenants.
pub(super) fn action(op: &Op) -> &'static str {
    match op {
        Op::Update(Update::Restore(step)) => match step {
            Restore::Begin { .. } => "restore_begin",
            Restore::Chunk { .. } => "restore_chunk",
            Restore::Finish { .. } => RESTORE_FINISH,
            Restore::Abort { .. } => "restore_abort",
        },
        Op::Update(Update::Tenant(change)) => match change {
            TenantChange::Create { .. } => "create_tenant",
            TenantChange::Update { .. } => "update_tenant",
            TenantChange::Delete { .. } => "delete_tenant",
            TenantChange::Revoke { .. } => "revoke_tokens",
        },
        Op::Leader(LeaderOp::Takeover(request)) if request.is_command() => match &**request {
            TakeoverRequest::Switch(switch) if switch.rehearses => "rehearse_takeover",
            TakeoverRequest::Back => "return_to_zookeeper",
            TakeoverRequest::End { .. } => "end_takeover",
            _ => "take_over",
        },
        op => op_name(op_index(op)),
    }
}
