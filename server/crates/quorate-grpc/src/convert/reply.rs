//! Converts replies of the replica to response messages.

use quorate_net::internal_errors::unexpected_reply;
use quorate_net::panics::fail_point;
use quorate_proto::v1;
use quorate_types::{Child, Op, Reply, Response, SessionSecret, Update, WriteOp};

use super::super::error::{self, Idempotency};
use super::{history, wire_acl, wire_stat};

/// Properties of a request that the conversion of its reply depends on.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ReplyContext {
    /// The conversion depends on the reply alone.
    Plain,
    /// A SetData request, whose reply is `Created` or `Changed`.
    SetData,
    /// A Multi. For each of its operations: whether it is a SetData.
    Multi(Box<[bool]>),
    /// An Open request, with the secret, which is not in the reply.
    Open(SessionSecret),
}

impl ReplyContext {
    pub(crate) fn of(op: &Op) -> ReplyContext {
        match op {
            Op::Update(Update::Write(write)) if sets_data(write) => ReplyContext::SetData,
            Op::Update(Update::Multi(writes)) => ReplyContext::Multi(writes.iter().map(sets_data).collect()),
            Op::Update(Update::OpenSession { secret, .. }) => ReplyContext::Open(*secret),
            Op::Update(_) | Op::Reconfigure(_) | Op::EndSession(_) | Op::Leader(_) | Op::Local(_) => {
                ReplyContext::Plain
            }
        }
    }
}

fn sets_data(op: &WriteOp) -> bool {
    match op {
        WriteOp::SetData { .. } => true,
        WriteOp::Create { .. } | WriteOp::Delete { .. } | WriteOp::SetAcl { .. } | WriteOp::Check { .. } => false,
    }
}

/// Converts the reply to an operation on a Channel.
pub(crate) fn channel_result(
    response: Response,
    context: &ReplyContext,
    idempotency: Idempotency,
) -> v1::channel_reply::Result {
    use v1::channel_reply::Result as To;
    let reply = match response {
        Ok(reply) => reply,
        Err(failed) => return To::Error(error::message(&failed, idempotency)),
    };
    let converted = match reply {
        Reply::Created { .. } | Reply::Changed { .. } if *context == ReplyContext::SetData => {
            response::set_data(reply, context, None).map(To::SetData)
        }
        Reply::Created { .. } => response::create(reply, context, None).map(To::Create),
        Reply::Changed { .. } => response::set_acl(reply, context, None).map(To::SetAcl),
        Reply::Deleted | Reply::TreeDeleted { .. } => response::delete(reply, context, None).map(To::Delete),
        Reply::Multi(_) => response::multi(reply, context, None).map(To::Multi),
        Reply::Data { .. } => response::get(reply, context, None).map(To::Get),
        Reply::Exists(_) => response::exists(reply, context, None).map(To::Exists),
        Reply::Children { .. } => response::list_children(reply, context, None).map(To::ListChildren),
        Reply::Acl { .. } => response::get_acl(reply, context, None).map(To::GetAcl),
        Reply::Access { .. } => response::check_access(reply, context, None).map(To::CheckAccess),
        Reply::Ephemerals(_) => response::get_ephemerals(reply, context, None).map(To::GetEphemerals),
        Reply::Count(_) => response::count_descendants(reply, context, None).map(To::CountDescendants),
        Reply::MultiRead(_) => response::multi_read(reply, context, None).map(To::MultiRead),
        Reply::Synced => response::sync(reply, context, None).map(To::Sync),
        Reply::Session { .. } => response::open(reply, context, None).map(To::Open),
        Reply::Touched { .. } => response::keep_alive(reply, context, None).map(To::KeepAlive),
        Reply::SessionClosed => response::close(reply, context, None).map(To::Close),
        // Other replies belong to streams, or to unary calls of ClusterService and TenantService.
        _ => None,
    };
    converted.unwrap_or_else(|| To::Error(error::message(&unexpected_reply(), idempotency)))
}

/// Has one function for each response message. Each returns `None` for a reply of the wrong type. `header` is `None`
/// for a response within a message that has a header of its own.
pub(crate) mod response {
    use super::*;

    type Header = Option<v1::ReplyHeader>;

    pub(crate) fn create(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::CreateResponse> {
        let Reply::Created { path, stat } = reply else { return None };
        fail_point("/panic-in-reply", &path);
        Some(v1::CreateResponse { header, path, stat: Some(wire_stat(&stat)) })
    }

    pub(crate) fn set_data(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::SetDataResponse> {
        let (stat, created) = match reply {
            Reply::Changed { stat } => (stat, false),
            Reply::Created { path: _, stat } => (stat, true),
            _ => return None,
        };
        Some(v1::SetDataResponse { header, stat: Some(wire_stat(&stat)), created })
    }

    pub(crate) fn set_acl(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::SetAclResponse> {
        let Reply::Changed { stat } = reply else { return None };
        Some(v1::SetAclResponse { header, stat: Some(wire_stat(&stat)) })
    }

    pub(crate) fn delete(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::DeleteResponse> {
        let deleted = match reply {
            Reply::Deleted => 1,
            Reply::TreeDeleted { count } => count,
            _ => return None,
        };
        Some(v1::DeleteResponse { header, deleted })
    }

    pub(crate) fn multi(reply: Reply, context: &ReplyContext, header: Header) -> Option<v1::MultiResponse> {
        let (Reply::Multi(responses), ReplyContext::Multi(sets_data)) = (reply, context) else { return None };
        if responses.len() != sets_data.len() {
            return None;
        }
        let committed = responses.iter().all(Result::is_ok);
        let results = responses
            .into_iter()
            .zip(sets_data)
            .map(|(response, sets_data)| v1::MultiResult { result: Some(operation_result(response, *sets_data)) })
            .collect();
        Some(v1::MultiResponse { header, committed, results })
    }

    pub(crate) fn list_changes(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::ListChangesResponse> {
        let Reply::History(page) = reply else { return None };
        Some(v1::ListChangesResponse { header, ..history::page(&page) })
    }

    pub(crate) fn get_size(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::GetSizeResponse> {
        let Reply::Size(subtree) = reply else { return None };
        let wire = |quorate_types::Size { znodes, data_bytes, memory_bytes }| {
            Some(v1::Size { znodes, data_bytes, memory_bytes })
        };
        let child =
            |quorate_types::ChildSize { path, size, mostly_in }| v1::ChildSize { path, size: wire(size), mostly_in };
        let biggest = subtree.biggest.into_iter().map(child).collect();
        Some(v1::GetSizeResponse { header, total: wire(subtree.total), unreadable: subtree.unreadable, biggest })
    }

    pub(crate) fn get(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::GetResponse> {
        let Reply::Data { data, stat } = reply else { return None };
        Some(v1::GetResponse { header, data, stat: Some(wire_stat(&stat)) })
    }

    pub(crate) fn exists(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::ExistsResponse> {
        let Reply::Exists(stat) = reply else { return None };
        Some(v1::ExistsResponse { header, stat: stat.as_ref().map(wire_stat) })
    }

    pub(crate) fn list_children(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::ListChildrenResponse> {
        let Reply::Children { children, stat, more } = reply else { return None };
        let child =
            |Child { name, stat, data }| v1::Child { name, stat: stat.as_ref().map(wire_stat), data: data.flatten() };
        Some(v1::ListChildrenResponse {
            header,
            children: children.into_iter().map(child).collect(),
            stat: Some(wire_stat(&stat)),
            more,
        })
    }

    pub(crate) fn get_acl(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::GetAclResponse> {
        let Reply::Acl { acl: entries, stat } = reply else { return None };
        Some(v1::GetAclResponse { header, acl: Some(wire_acl(entries)), stat: Some(wire_stat(&stat)) })
    }

    pub(crate) fn check_access(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::CheckAccessResponse> {
        let Reply::Access { perms, entries, .. } = reply else { return None };
        Some(v1::CheckAccessResponse { header, perms: perms.0, entries: wire_acl(entries).entries })
    }

    pub(crate) fn get_ephemerals(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::GetEphemeralsResponse> {
        let Reply::Ephemerals(paths) = reply else { return None };
        Some(v1::GetEphemeralsResponse { header, paths })
    }

    pub(crate) fn count_descendants(
        reply: Reply,
        _: &ReplyContext,
        header: Header,
    ) -> Option<v1::CountDescendantsResponse> {
        let Reply::Count(count) = reply else { return None };
        Some(v1::CountDescendantsResponse { header, count })
    }

    pub(crate) fn multi_read(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::MultiReadResponse> {
        let Reply::MultiRead(responses) = reply else { return None };
        let sets_data = false;
        let result = |response| v1::MultiResult { result: Some(operation_result(response, sets_data)) };
        Some(v1::MultiReadResponse { header, results: responses.into_iter().map(result).collect() })
    }

    pub(crate) fn sync(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::SyncResponse> {
        let Reply::Synced = reply else { return None };
        Some(v1::SyncResponse { header })
    }

    pub(crate) fn open(reply: Reply, context: &ReplyContext, header: Header) -> Option<v1::OpenResponse> {
        let (Reply::Session { id, timeout_ms }, ReplyContext::Open(secret)) = (reply, context) else { return None };
        let secret = bytes::Bytes::copy_from_slice(&secret.0);
        Some(v1::OpenResponse { header, session_id: id.0, secret, timeout_ms })
    }

    pub(crate) fn keep_alive(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::KeepAliveResponse> {
        let Reply::Touched { timeout_ms } = reply else { return None };
        Some(v1::KeepAliveResponse { header, state: v1::SessionState::Alive.into(), timeout_ms })
    }

    pub(crate) fn touch(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::TouchResponse> {
        let Reply::Touched { timeout_ms } = reply else { return None };
        Some(v1::TouchResponse { header, timeout_ms })
    }

    pub(crate) fn close(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::CloseResponse> {
        let Reply::SessionClosed = reply else { return None };
        Some(v1::CloseResponse { header })
    }
}

/// Converts the result of one operation of a Multi or a MultiRead.
fn operation_result(response: Response, sets_data: bool) -> v1::multi_result::Result {
    use v1::multi_result::Result as To;
    let reply = match response {
        Ok(reply) => reply,
        // No write is in doubt: a Multi with a failed operation was not applied.
        Err(failed) => return To::Error(error::message(&failed, Idempotency::Read)),
    };
    let context = &ReplyContext::Plain;
    let converted = match reply {
        Reply::Created { .. } | Reply::Changed { .. } if sets_data => {
            response::set_data(reply, context, None).map(To::SetData)
        }
        Reply::Created { .. } => response::create(reply, context, None).map(To::Create),
        Reply::Changed { .. } => response::set_acl(reply, context, None).map(To::SetAcl),
        Reply::Deleted => response::delete(reply, context, None).map(To::Delete),
        Reply::Checked => Some(To::Check(v1::CheckResponse {})),
        Reply::Data { .. } => response::get(reply, context, None).map(To::Get),
        Reply::Exists(_) => response::exists(reply, context, None).map(To::Exists),
        Reply::Children { .. } => response::list_children(reply, context, None).map(To::ListChildren),
        Reply::Acl { .. } => response::get_acl(reply, context, None).map(To::GetAcl),
        _ => None,
    };
    converted.unwrap_or_else(|| To::Error(error::message(&unexpected_reply(), Idempotency::Read)))
}
