//! Operations and replies of the Channel RPC.

use quorate_proto::rpc::{Method, SessionMethod, WatchMethod, ZnodeMethod};
use quorate_proto::v1;
use tokio::time::Instant;

use crate::session::clock;

pub(crate) type WireOperation = v1::channel_operation::Operation;
pub(crate) type WireReply = v1::channel_reply::Result;

/// Returns the options field of an operation, if its request has one.
pub(crate) fn options_mut(operation: &mut WireOperation) -> Option<&mut Option<v1::RequestOptions>> {
    match operation {
        WireOperation::Get(request) => Some(&mut request.options),
        WireOperation::SetData(request) => Some(&mut request.options),
        WireOperation::Create(request) => Some(&mut request.options),
        WireOperation::Delete(request) => Some(&mut request.options),
        WireOperation::Exists(request) => Some(&mut request.options),
        WireOperation::ListChildren(request) => Some(&mut request.options),
        WireOperation::GetAcl(request) => Some(&mut request.options),
        WireOperation::SetAcl(request) => Some(&mut request.options),
        WireOperation::Multi(request) => Some(&mut request.options),
        WireOperation::MultiRead(request) => Some(&mut request.options),
        WireOperation::Sync(request) => Some(&mut request.options),
        WireOperation::GetEphemerals(request) => Some(&mut request.options),
        WireOperation::CountDescendants(request) => Some(&mut request.options),
        WireOperation::CheckAccess(request) => Some(&mut request.options),
        WireOperation::Watch(request) => Some(&mut request.options),
        WireOperation::Open(_)
        | WireOperation::Close(_)
        | WireOperation::KeepAlive(_)
        | WireOperation::CancelWatch(_) => None,
    }
}

/// Returns the method for a single operation of this kind.
pub(crate) fn method(operation: &WireOperation) -> Method {
    match operation {
        WireOperation::Get(_) => Method::Znode(ZnodeMethod::Get),
        WireOperation::SetData(_) => Method::Znode(ZnodeMethod::SetData),
        WireOperation::Create(_) => Method::Znode(ZnodeMethod::Create),
        WireOperation::Delete(_) => Method::Znode(ZnodeMethod::Delete),
        WireOperation::Exists(_) => Method::Znode(ZnodeMethod::Exists),
        WireOperation::ListChildren(_) => Method::Znode(ZnodeMethod::ListChildren),
        WireOperation::GetAcl(_) => Method::Znode(ZnodeMethod::GetAcl),
        WireOperation::SetAcl(_) => Method::Znode(ZnodeMethod::SetAcl),
        WireOperation::Multi(_) => Method::Znode(ZnodeMethod::Multi),
        WireOperation::MultiRead(_) => Method::Znode(ZnodeMethod::MultiRead),
        WireOperation::Sync(_) => Method::Znode(ZnodeMethod::Sync),
        WireOperation::GetEphemerals(_) => Method::Znode(ZnodeMethod::GetEphemerals),
        WireOperation::CountDescendants(_) => Method::Znode(ZnodeMethod::CountDescendants),
        WireOperation::CheckAccess(_) => Method::Znode(ZnodeMethod::CheckAccess),
        WireOperation::Watch(_) | WireOperation::CancelWatch(_) => Method::Watch(WatchMethod::Watch),
        WireOperation::Open(_) => Method::Session(SessionMethod::Open),
        WireOperation::Close(_) => Method::Session(SessionMethod::Close),
        WireOperation::KeepAlive(_) => Method::Session(SessionMethod::KeepAlive),
    }
}

pub(crate) fn changes_znodes(operation: &WireOperation) -> bool {
    let method = method(operation);
    matches!(method, Method::Znode(_)) && method.is_write()
}

/// Whether the server answers this read at once: it has [`v1::Consistency::Local`], and needs no zxid, timeline or
/// session that the server may not know yet. `operation` is not changed.
pub(crate) fn is_answered_at_once(operation: &mut WireOperation) -> bool {
    let waits_for_nothing = |options: &v1::RequestOptions| {
        options.min_zxid.is_none() && options.session.is_none() && options.timeline_id.is_none()
    };
    !matches!(operation, WireOperation::Sync(_))
        && options_mut(operation)
            .and_then(|options| options.as_ref())
            .is_some_and(|options| options.consistency() == v1::Consistency::Local && waits_for_nothing(options))
}

/// Whether the operation has a `min_zxid` or a timeline.
pub(crate) fn names_zxids(operation: &mut WireOperation) -> bool {
    let options = options_mut(operation).and_then(|options| options.as_ref());
    options.is_some_and(|options| options.min_zxid.is_some() || options.timeline_id.is_some())
}

/// The state that the server has to reach before it answers. `operation` is not changed.
pub(crate) fn min_zxid(operation: &mut WireOperation) -> Option<v1::ZxidBound> {
    options_mut(operation)?.as_ref()?.min_zxid
}

/// Undoes [`require_min_zxid`].
pub(crate) fn remove_min_zxid(operation: &mut WireOperation) {
    if let Some(Some(options)) = options_mut(operation) {
        options.min_zxid = None;
    }
}

/// Makes a read wait until the server has applied `min_zxid`, unless its consistency is [`v1::Consistency::Local`].
pub(crate) fn require_min_zxid(operation: &mut WireOperation, min_zxid: Option<v1::ZxidBound>) {
    if let Some(options) = options_mut(operation) {
        raise_min_zxid(options, min_zxid);
    }
}

/// Does the same as [`require_min_zxid`], with the options of a read.
pub(crate) fn raise_min_zxid(options: &mut Option<v1::RequestOptions>, min_zxid: Option<v1::ZxidBound>) {
    let Some(min_zxid) = min_zxid else { return };
    if options.as_ref().is_some_and(|options| options.consistency() == v1::Consistency::Local) {
        return;
    }
    let bound = &mut options.get_or_insert_default().min_zxid;
    match bound {
        // The caller's own bound may be higher, or belong to another ensemble, which the server rejects.
        Some(own) if own.cluster_id != min_zxid.cluster_id || own.zxid >= min_zxid.zxid => {}
        Some(_) | None => *bound = Some(min_zxid),
    }
}

/// Returns `RequestOptions.in_doubt_ms`, if the operation is a write with a request id and without a session.
pub(crate) fn in_doubt_ms(operation: &mut WireOperation) -> Option<&mut u64> {
    let options = options_mut(operation)?.as_mut()?;
    (!options.request_id.as_ref()?.client_id.is_empty()).then_some(&mut options.in_doubt_ms)
}

/// Tells the server for how long a write may have been applied, if it `is_in_doubt` or has been before.
pub(crate) fn state_doubt(operation: &mut WireOperation, began: Option<Instant>, is_in_doubt: bool) {
    if let Some(began) = began
        && let Some(stated_ms) = in_doubt_ms(operation).filter(|stated_ms| is_in_doubt || **stated_ms > 0)
    {
        *stated_ms = (clock::now() - began).as_millis() as u64 + 1;
    }
}

/// Whether the request takes a second or more on a link of 2 Mbit/s.
pub(crate) fn is_large(operation: &WireOperation) -> bool {
    operation.encoded_len() > 256 * 1024
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn doubt_is_measured_by_the_clock_of_sessions() {
        let request_id = Some(v1::RequestId { client_id: vec![1; 16].into(), ..Default::default() });
        let options = Some(v1::RequestOptions { request_id, ..Default::default() });
        let mut write = WireOperation::Delete(v1::DeleteRequest { options, ..Default::default() });
        let began = clock::now();
        clock::SIMULATED_SUSPENSION.set(std::time::Duration::from_secs(3_600));
        state_doubt(&mut write, Some(began), true);
        assert!(*in_doubt_ms(&mut write).unwrap() > 3_000_000);
    }

    #[test]
    fn only_local_reads_without_a_condition_are_answered_at_once() {
        let local = v1::RequestOptions { consistency: v1::Consistency::Local.into(), ..Default::default() };
        let check = |options: Option<v1::RequestOptions>, expected| {
            let mut get = WireOperation::Get(v1::GetRequest { options: options.clone(), ..Default::default() });
            assert_eq!(is_answered_at_once(&mut get), expected, "{options:?}");
        };
        check(Some(local.clone()), true);
        check(None, false);
        check(Some(v1::RequestOptions { consistency: v1::Consistency::Session.into(), ..local.clone() }), false);
        check(Some(v1::RequestOptions { min_zxid: Some(v1::ZxidBound::default()), ..local.clone() }), false);
        check(Some(v1::RequestOptions { session: Some(v1::SessionCredential::default()), ..local.clone() }), false);
        check(Some(v1::RequestOptions { timeline_id: Some(7), ..local.clone() }), false);
        assert!(!is_answered_at_once(&mut WireOperation::Sync(v1::SyncRequest { options: Some(local) })));
    }
}
