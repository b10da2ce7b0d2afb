//! Which servers have to support the ACL entries of the scheme `subtree`.
//!
//! A server of an earlier release turns a create without an ACL into one with the open ACL. So no subtree can be
//! protected while the ensemble has such a member.

use alloc::format;

use quorate_types::{Code, Error, Features, Proposal, Request, SubtreeEntry, Update, WriteOp};

use crate::context::Context;

/// On a learner: the request for a leader that would refuse [`SubtreeEntry::Default`]; `None` for any other leader.
pub(crate) fn for_older_leader(request: &Request<Proposal>, cx: &Context) -> Option<Request<Proposal>> {
    let features = cx.agreement.zab.features_of(cx.agreement.leader());
    if features.contains(Features::DEFAULT_ACLS | Features::PROTECTED_SUBTREES) {
        return None;
    }
    let mut request = request.clone();
    let ops = match &mut request.op {
        Proposal::Update(Update::Write(op)) => core::slice::from_mut(op),
        Proposal::Update(Update::Multi(ops)) => ops,
        Proposal::Update(_) | Proposal::Reconfigure(_) => return None,
    };
    for acl in ops.iter_mut().filter_map(WriteOp::acl_mut) {
        for entry in acl.iter_mut().filter(|entry| SubtreeEntry::Default.is(entry)) {
            *entry = SubtreeEntry::Inherit.with(entry.perms);
        }
        if !features.contains(Features::PROTECTED_SUBTREES) {
            acl.retain(|entry| !SubtreeEntry::Inherit.is(entry));
        }
    }
    Some(request)
}

/// On a leader: refuses to protect a subtree, or to create a copy, until all members support that.
pub(crate) fn check_members(op: &Update, cx: &Context) -> Result<(), Error> {
    let ops = match op {
        Update::Write(op) => core::slice::from_ref(op),
        Update::Multi(ops) => ops,
        _ => return Ok(()),
    };
    let require = |feature, is_in_use, what: &str| {
        cx.agreement.zab.all_members_support(feature, is_in_use).then_some(()).ok_or_else(|| {
            let detail = format!("not all servers support {what}: update them first, and start those that are stopped");
            Error::new(Code::Unimplemented, detail)
        })
    };
    if ops.iter().any(creates_copy) {
        require(Features::COPIES, false, "copies of queues and containers")?;
    }
    if ops.iter().any(WriteOp::protects_subtree) {
        require(Features::PROTECTED_SUBTREES, cx.tree.has_protected_subtree(), "protected subtrees")?;
    }
    Ok(())
}

fn creates_copy(op: &WriteOp) -> bool {
    let (WriteOp::Create { acl, .. } | WriteOp::SetData { create: Some(acl), .. }) = op else { return false };
    SubtreeEntry::FOR_COPIES.iter().any(|instruction| instruction.is_in(acl))
}
