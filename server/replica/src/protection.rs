//! Which servers have to support protected subtrees.
//!
//! A server of an earlier release turns a create without an ACL into one with the open ACL. So no subtree can be
//! protected while the ensemble has such a member.

use quorate_types::{Code, Error, Features, Proposal, Request, SubtreeEntry, Update, WriteOp};

use crate::context::Context;

/// On a learner: the request for a leader that would refuse [`SubtreeEntry::Inherit`]; `None` for any other leader.
pub(crate) fn for_older_leader(request: &Request<Proposal>, cx: &Context) -> Option<Request<Proposal>> {
    if cx.agreement.zab.features_of(cx.agreement.leader()).contains(Features::PROTECTED_SUBTREES) {
        return None;
    }
    let mut request = request.clone();
    let ops = match &mut request.op {
        Proposal::Update(Update::Write(op)) => core::slice::from_mut(op),
        Proposal::Update(Update::Multi(ops)) => ops,
        Proposal::Update(_) | Proposal::Reconfigure(_) => return None,
    };
    ops.iter_mut().filter_map(WriteOp::acl_mut).for_each(|acl| acl.retain(|entry| !SubtreeEntry::Inherit.is(entry)));
    Some(request)
}

/// On a leader: refuses to protect a subtree until all members support that.
pub(crate) fn check_members(op: &Update, cx: &Context) -> Result<(), Error> {
    let protects = match op {
        Update::Write(op) => op.protects_subtree(),
        Update::Multi(ops) => ops.iter().any(WriteOp::protects_subtree),
        _ => false,
    };
    let zab = &cx.agreement.zab;
    if !protects || zab.all_members_support(Features::PROTECTED_SUBTREES, cx.tree.has_protected_subtree()) {
        return Ok(());
    }
    let detail = "not all servers support protected subtrees: update them first, and start those that are stopped";
    Err(Error::new(Code::Unimplemented, detail))
}
