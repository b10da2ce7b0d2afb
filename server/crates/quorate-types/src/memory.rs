//! Estimates of the memory that a waiting request holds.

use crate::codec::request::Forwarded;
use crate::{
    AclEntry, LeaderOp, LocalOp, MembersChange, NewMember, Op, Path, PreviousWatches, Proposal, ReadOp, Reconfigure,
    Request, ServerId, TenantChange, TenantQuery, Update, WatchOp, WriteOp,
};

impl<O: HeapBytes> Request<O> {
    /// Estimated memory of the request, which counts against the limits of the queues that hold the request.
    #[must_use]
    pub fn memory_bytes(&self) -> usize {
        size_of::<Request<O>>() + self.op.heap_bytes()
    }
}

/// An operation whose heap memory can be estimated.
pub trait HeapBytes {
    /// Estimated bytes on the heap, without `size_of::<Self>()`.
    fn heap_bytes(&self) -> usize;
}

impl HeapBytes for Op {
    fn heap_bytes(&self) -> usize {
        match self {
            Op::Update(op) => op.heap_bytes(),
            Op::Reconfigure(op) => op.heap_bytes(),
            Op::EndSession(_) => 0,
            Op::Leader(op) => op.heap_bytes(),
            Op::Local(op) => op.heap_bytes(),
        }
    }
}

impl HeapBytes for Proposal {
    fn heap_bytes(&self) -> usize {
        match self {
            Proposal::Update(update) => update.heap_bytes(),
            Proposal::Reconfigure(op) => op.heap_bytes(),
        }
    }
}

impl HeapBytes for Reconfigure {
    fn heap_bytes(&self) -> usize {
        members_change_bytes(&self.change)
    }
}

impl HeapBytes for Update {
    fn heap_bytes(&self) -> usize {
        match self {
            Update::Write(op) => write_op_bytes(op),
            Update::Multi(ops) => ops.iter().map(|op| size_of::<WriteOp>() + write_op_bytes(op)).sum(),
            Update::DeleteTree { path, .. } => path.as_str().len(),
            Update::OpenSession { .. } | Update::BindSession | Update::CloseSession => 0,
            Update::Restore(step) => step.encoded_len(),
            Update::Tenant(change) => tenant_change_bytes(change),
            Update::Takeover(step) => crate::codec::takeover::step_len(step),
        }
    }
}

impl HeapBytes for Forwarded {
    fn heap_bytes(&self) -> usize {
        match self {
            Forwarded::Propose(op) => op.heap_bytes(),
            Forwarded::Leader(op) => op.heap_bytes(),
        }
    }
}

impl HeapBytes for LeaderOp {
    fn heap_bytes(&self) -> usize {
        0
    }
}

impl HeapBytes for LocalOp {
    fn heap_bytes(&self) -> usize {
        match self {
            LocalOp::Read { op, .. } => read_op_bytes(op),
            LocalOp::MultiRead(read) => read.ops.iter().map(|op| size_of::<ReadOp>() + read_op_bytes(op)).sum(),
            LocalOp::StreamTree(tree) => {
                tree.path.as_str().len() + tree.search.as_ref().map_or(0, |search| search.text_bytes())
            }
            LocalOp::History(query) => query.path.as_str().len(),
            LocalOp::Explain(query) => query.path.as_str().len(),
            LocalOp::Size(query) => query.path.as_str().len(),
            LocalOp::Watch(op) => watch_op_bytes(op),
            LocalOp::Tenants(TenantQuery::All { after, .. }) => after.len(),
            LocalOp::Sync
            | LocalOp::AttachSession { .. }
            | LocalOp::Touch
            | LocalOp::Snapshot
            | LocalOp::Status
            | LocalOp::Inspect(_)
            | LocalOp::Tenants(TenantQuery::Own | TenantQuery::One(_)) => 0,
        }
    }
}

fn write_op_bytes(op: &WriteOp) -> usize {
    let (data, acl) = match op {
        WriteOp::Create { data, acl, .. } => (data.as_ref(), acl.as_slice()),
        WriteOp::SetData { data, create, .. } => (data.as_ref(), create.as_deref().unwrap_or_default()),
        WriteOp::SetAcl { acl, .. } => (None, acl.as_slice()),
        WriteOp::Delete { .. } | WriteOp::Check { .. } => (None, &[][..]),
    };
    let entry_bytes = |entry: &AclEntry| size_of::<AclEntry>() + entry.scheme.len() + entry.id.len();
    op.path().as_str().len() + data.map_or(0, |data| data.len()) + acl.iter().map(entry_bytes).sum::<usize>()
}

fn members_change_bytes(change: &MembersChange) -> usize {
    let (added, removed_bytes) = match change {
        MembersChange::Replace(servers) => (servers, 0),
        MembersChange::Incremental { add, remove } => (add, remove.len() * size_of::<ServerId>()),
    };
    let member_bytes = |member: &NewMember| {
        size_of::<(ServerId, NewMember)>() + member.address.as_ref().map_or(0, |address| address.len())
    };
    added.values().map(member_bytes).sum::<usize>() + removed_bytes
}

fn tenant_change_bytes(change: &TenantChange) -> usize {
    match change {
        TenantChange::Create { .. } | TenantChange::Update { .. } | TenantChange::Delete { .. } => 0,
        TenantChange::Revoke { subject, .. } => subject.as_ref().map_or(0, |subject| subject.len()),
    }
}

fn read_op_bytes(op: &ReadOp) -> usize {
    match op {
        ReadOp::Get { path }
        | ReadOp::Exists { path }
        | ReadOp::ChildNames { path }
        | ReadOp::GetAcl { path }
        | ReadOp::Access { path }
        | ReadOp::CountDescendants { path } => path.as_str().len(),
        ReadOp::Children { path, after, .. } | ReadOp::Blocker { path, contender: after } => {
            path.as_str().len() + after.len()
        }
        ReadOp::Ephemerals { prefix } => prefix.len(),
    }
}

fn watch_op_bytes(op: &WatchOp) -> usize {
    match op {
        WatchOp::Create(watch) => watch.path.as_str().len(),
        WatchOp::Cancel(_) | WatchOp::UpdateCaller => 0,
        WatchOp::AddPersistent { path, .. } | WatchOp::RemoveWatches { path, .. } => path.as_str().len(),
        WatchOp::Restore(watches) => {
            let PreviousWatches { data, exists, children, persistent, recursive, .. } = &**watches;
            let path_bytes = |path: &Path| size_of::<Path>() + path.as_str().len();
            [data, exists, children, persistent, recursive].into_iter().flatten().map(path_bytes).sum()
        }
    }
}

#[cfg(test)]
mod tests {
    use alloc::sync::Arc;

    use super::*;
    use crate::Caller;

    #[test]
    fn memory_of_a_listing_includes_the_name_after_which_it_begins() {
        let path = Path::root();
        let after = "x".repeat(1_000_000);
        let children = ReadOp::Children { path, after: after.clone(), limit: 0, with_stat: false, with_data: false };
        let tenants = TenantQuery::All { after, limit: 0 };
        for op in [LocalOp::Read { op: children, watch: false }, LocalOp::Tenants(tenants)] {
            assert!(Request::new(op, Arc::new(Caller::anonymous())).memory_bytes() > 1_000_000);
        }
    }
}
