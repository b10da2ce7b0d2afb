//! The names of operations, which metrics, the audit log and the log of slow requests share.

use quorate_types::{LeaderOp, LocalOp, Op, ReadOp, TakeoverRequest, Update, WriteOp};

/// The name of each operation, and what it does with znodes. [`op_index`] returns an operation's row.
pub(super) const OPS: [(&str, Option<Access>); 34] = [
    ("create", Some(Access::Write)),
    ("delete", Some(Access::Write)),
    ("set_data", Some(Access::Write)),
    ("set_acl", Some(Access::Write)),
    ("check", Some(Access::Write)),
    ("multi", Some(Access::Write)),
    ("delete_tree", Some(Access::Write)),
    ("get", Some(Access::Read)),
    ("exists", Some(Access::Read)),
    ("children", Some(Access::Read)),
    ("get_acl", Some(Access::Read)),
    ("ephemerals", None),
    ("count_descendants", Some(Access::Read)),
    ("multi_read", Some(Access::Read)),
    ("sync", None),
    ("session", None),
    ("watch", Some(Access::Read)),
    ("stream_tree", Some(Access::Read)),
    ("status", None),
    ("members", None),
    ("reconfigure", None),
    ("transfer_leadership", None),
    ("snapshot", None),
    ("restore", None),
    ("check_access", Some(Access::Read)),
    ("change_tenant", None),
    ("tenants", None),
    ("search", Some(Access::Read)),
    ("history", Some(Access::Read)),
    ("list_sessions", None),
    ("end_session", None),
    ("takeover", None),
    ("follow_zookeeper", None),
    ("size", Some(Access::Read)),
];

pub(crate) fn op_name(index: usize) -> &'static str {
    OPS[index].0
}

/// What an operation does with znodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    Read,
    Write,
}

/// `None` for operations on sessions and on the ensemble, and for those that name no znode.
pub(crate) fn access_of(index: usize) -> Option<Access> {
    OPS[index].1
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
