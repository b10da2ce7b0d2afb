//! The names of operations, which metrics, the audit log and the log of slow requests share.

use quorate_types::{LeaderOp, LocalOp, Op, ReadOp, TakeoverRequest, Update, WriteOp};

/// Names of operations. [`op_index`] returns the index of an operation's name.
pub(super) const OPS: [&str; 34] = [
    "create",
    "delete",
    "set_data",
    "set_acl",
    "check",
    "multi",
    "delete_tree",
    "get",
    "exists",
    "children",
    "get_acl",
    "ephemerals",
    "count_descendants",
    "multi_read",
    "sync",
    "session",
    "watch",
    "stream_tree",
    "status",
    "members",
    "reconfigure",
    "transfer_leadership",
    "snapshot",
    "restore",
    "check_access",
    "change_tenant",
    "tenants",
    "search",
    "history",
    "list_sessions",
    "end_session",
    "takeover",
    "follow_zookeeper",
    "size",
];

pub(crate) fn op_name(index: usize) -> &'static str {
    OPS[index]
}

/// What an operation does with znodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    Read,
    Write,
}

/// `None` for operations on sessions and on the ensemble, and for those that name no znode.
pub(crate) fn access_of(index: usize) -> Option<Access> {
    match op_name(index) {
        "create" | "delete" | "set_data" | "set_acl" | "check" | "multi" | "delete_tree" => Some(Access::Write),
        "get" | "exists" | "children" | "get_acl" | "count_descendants" | "multi_read" | "watch" | "stream_tree"
        | "check_access" | "search" | "history" | "size" => Some(Access::Read),
        _ => None,
    }
}

pub(crate) fn op_index(op: &Op) -> usize {
    match op {
        Op::Update(op) => match op {
            Update::Write(write) => write_index(write),
            Update::Multi(_) => 5,
            Update::DeleteTree { .. } => 6,
            Update::OpenSession { .. } | Update::BindSession | Update::CloseSession => 15,
            Update::Restore(_) => 23,
            Update::Tenant(_) => 25,
            Update::Takeover(_) => 32,
        },
        Op::Local(op) => match op {
            LocalOp::Read { op: ReadOp::Get { .. }, .. } => 7,
            LocalOp::Read { op: ReadOp::Exists { .. }, .. } => 8,
            LocalOp::Read {
                op: ReadOp::Children { .. } | ReadOp::Blocker { .. } | ReadOp::ChildNames { .. }, ..
            } => 9,
            LocalOp::Read { op: ReadOp::GetAcl { .. }, .. } => 10,
            LocalOp::Read { op: ReadOp::Ephemerals { .. }, .. } => 11,
            LocalOp::Read { op: ReadOp::CountDescendants { .. }, .. } => 12,
            LocalOp::Size(_) => 33,
            LocalOp::Read { op: ReadOp::Access { .. }, .. } | LocalOp::Explain(_) => 24,
            LocalOp::MultiRead(_) => 13,
            LocalOp::Sync => 14,
            LocalOp::AttachSession { .. } | LocalOp::Touch => 15,
            LocalOp::Watch(_) => 16,
            LocalOp::StreamTree(tree) if tree.search.is_some() => 27,
            LocalOp::StreamTree(_) => 17,
            LocalOp::History(_) => 28,
            LocalOp::Status | LocalOp::Inspect(_) => 18,
            LocalOp::Snapshot => 22,
            LocalOp::Tenants(_) => 26,
        },
        Op::Leader(LeaderOp::Members) => 19,
        Op::Leader(LeaderOp::Sessions(_)) => 29,
        Op::EndSession(_) => 30,
        Op::Leader(LeaderOp::Takeover(request)) => match **request {
            TakeoverRequest::Status
            | TakeoverRequest::Switch(_)
            | TakeoverRequest::Back
            | TakeoverRequest::End { .. } => 31,
            TakeoverRequest::Source(_) | TakeoverRequest::Sentinel { .. } | TakeoverRequest::Relays(_) => 32,
        },
        Op::Reconfigure(_) => 20,
        Op::Leader(LeaderOp::TransferLeadership { .. }) => 21,
    }
}

/// [`op_index`] of a write, which may be part of a multi.
pub(crate) fn write_index(write: &WriteOp) -> usize {
    match write {
        WriteOp::Create { .. } => 0,
        WriteOp::Delete { .. } => 1,
        WriteOp::SetData { .. } => 2,
        WriteOp::SetAcl { .. } => 3,
        WriteOp::Check { .. } => 4,
    }
}
