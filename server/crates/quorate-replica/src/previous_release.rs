//! The gates for a leader of the previous release: a learner adapts or refuses the writes that such a leader does not
//! know. See [`Features`].

use quorate_types::{
    ClientStream, Code, Error, Features, Proposal, Request, SubtreeEntry, TenantChange, Update, WriteOp,
};

/// Rejects a write that a leader with these features would drop without an answer.
pub(crate) fn check(request: &Request<Proposal>, of_leader: Features) -> Result<(), Error> {
    if matches!(request.op, Proposal::Update(Update::Tenant(TenantChange::Revoke { issued_s: Some(_), .. })))
        && !of_leader.contains(Features::DATED_REVOCATIONS)
    {
        let detail = "the leader has an older release, which cannot revoke a given token: name its subject instead";
        return Err(Error::new(Code::Unimplemented, detail));
    }
    Ok(())
}

/// The write for a leader that would refuse [`SubtreeEntry::Default`]; `None` if the write can stay as it is.
pub(crate) fn adapt(request: &Request<Proposal>, of_leader: Features) -> Option<Request<Proposal>> {
    if of_leader.contains(Features::DEFAULT_ACLS) {
        return None;
    }
    let mut request = request.clone();
    let ops = match &mut request.op {
        Proposal::Update(Update::Write(op)) => core::slice::from_mut(op),
        Proposal::Update(Update::Multi(ops)) => ops,
        Proposal::Update(_) | Proposal::Reconfigure(_) => return None,
    };
    let entries = ops.iter_mut().filter_map(WriteOp::acl_mut).flatten();
    for entry in entries.filter(|entry| SubtreeEntry::Default.is(entry)) {
        *entry = SubtreeEntry::Inherit.with(entry.perms);
    }
    Some(request)
}

/// The state of a client's stream, in terms that the leader can read.
pub(crate) fn stream_for(stream: ClientStream, of_leader: Features) -> ClientStream {
    match stream {
        ClientStream::Refused(_) if !of_leader.contains(Features::REFUSED_STREAMS) => ClientStream::Closed,
        stream => stream,
    }
}
