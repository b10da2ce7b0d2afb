//! Converts watch requests and watch items.

use quorate_net::panics::fail_point;
use quorate_proto::v1;
use quorate_replica::WatchItem;
use quorate_types::{
    ChangeFilter, ChangeKind, Event, LocalOp, Resume, StreamWatch, TenantName, WatchAccess, WatchId, WatchOp,
    WatchScope, Zxid,
};

use super::super::error::{self, Idempotency};
use super::{ParsedRequest, Refusal, parse_path, wire_stat};

/// Range of the progress interval, in milliseconds. Shorter intervals cost too much, longer ones are of no use.
const PROGRESS_MS_MIN: u32 = 100;
const PROGRESS_MS_MAX: u32 = 600_000;

pub(crate) fn create_watch(request: v1::WatchCreate) -> Result<ParsedRequest, Refusal> {
    fail_point("/panic-in-watch", &request.path);
    let v1::WatchCreate {
        watch_id,
        path,
        kind,
        start_zxid,
        start_index,
        send_initial,
        with_data,
        with_previous_data,
        exclude,
        progress_interval_ms,
        access,
        options,
    } = request;
    let scope = match v1::WatchKind::try_from(kind) {
        Ok(v1::WatchKind::Unspecified | v1::WatchKind::Node) => WatchScope::Node,
        Ok(v1::WatchKind::Children) => WatchScope::Children,
        Ok(v1::WatchKind::Recursive) => WatchScope::Recursive,
        Err(_) => return Err(Refusal::bad("kind", format!("{kind} is unknown to this server"))),
    };
    let start = match (start_zxid, start_index) {
        (None, None) => None,
        (Some(zxid), index) => Some(Resume { zxid: Zxid(zxid), index: index.unwrap_or(u32::MAX) }),
        (None, Some(_)) => return Err(Refusal::bad("start_index", "only allowed with `start_zxid`")),
    };
    if send_initial && start.is_some() {
        return Err(Refusal::bad("send_initial", "not allowed with `start_zxid`"));
    }
    if progress_interval_ms != 0 && !(PROGRESS_MS_MIN..=PROGRESS_MS_MAX).contains(&progress_interval_ms) {
        let detail = format!("must be 0, or {PROGRESS_MS_MIN} to {PROGRESS_MS_MAX}");
        return Err(Refusal::bad("progress_interval_ms", detail));
    }
    let watch = StreamWatch {
        id: WatchId(watch_id),
        path: parse_path(path)?,
        scope,
        start,
        send_initial,
        with_data,
        with_previous_data,
        exclude: filter(&exclude)?,
        progress_ms: progress_interval_ms,
        access: access.map(|v1::WatchAccess { required, caller_id, was_denied }| WatchAccess {
            is_required: required,
            was_denied,
            caller_id: (caller_id != 0).then_some(caller_id),
        }),
    };
    Ok(ParsedRequest::new(LocalOp::Watch(WatchOp::Create(watch)), options))
}

fn filter(exclude: &[i32]) -> Result<ChangeFilter, Refusal> {
    exclude.iter().try_fold(ChangeFilter::default(), |filter, kind| match v1::EventType::try_from(*kind) {
        Ok(v1::EventType::Created) => Ok(filter.with(ChangeKind::Created)),
        Ok(v1::EventType::Deleted) => Ok(filter.with(ChangeKind::Deleted)),
        Ok(v1::EventType::Changed) => Ok(filter.with(ChangeKind::DataChanged)),
        Ok(v1::EventType::Unspecified) | Err(_) => {
            Err(Refusal::bad("exclude", format!("event type {kind} is unknown to this server")))
        }
    })
}

pub(crate) fn watch_item(tenant: Option<&TenantName>, watches: &[WatchId], item: WatchItem) -> v1::WatchItem {
    v1::WatchItem { watch_ids: watches.iter().map(|id| id.0).collect(), item: Some(watch_item_content(tenant, item)) }
}

/// Converts an item of a watch. The paths of its events are translated into the view of `tenant`, the caller's tenant.
pub(crate) fn watch_item_content(tenant: Option<&TenantName>, item: WatchItem) -> v1::watch_item::Item {
    use v1::watch_item::Item as To;
    match item {
        WatchItem::Created(zxid, access) => To::Created(v1::WatchCreated {
            zxid: zxid.0,
            denied: access.is_some_and(|access| access.is_denied),
            caller_id: access.map_or(0, |access| access.caller_id),
        }),
        WatchItem::Events(events) => {
            To::Events(v1::WatchEvents { events: events.iter().map(|changed| event(tenant, changed)).collect() })
        }
        WatchItem::Synced(zxid) => To::Synced(v1::WatchSynced { zxid: zxid.0 }),
        WatchItem::Progress(zxid) => To::Progress(v1::WatchProgress { zxid: zxid.0 }),
        WatchItem::Canceled { error: failed, resume, compacted } => To::Canceled(v1::WatchCanceled {
            error: failed.as_ref().map(|failed| error::message(failed, Idempotency::Read)),
            resume_zxid: resume.0,
            compacted_zxid: compacted.map(|zxid| zxid.0),
        }),
    }
}

pub(super) fn event(tenant: Option<&TenantName>, event: &Event) -> v1::Event {
    let Event { kind, zxid, index, path, stat, data, previous_data } = event;
    let kind = match kind {
        ChangeKind::Created => v1::EventType::Created,
        ChangeKind::Deleted => v1::EventType::Deleted,
        ChangeKind::DataChanged => v1::EventType::Changed,
    };
    v1::Event {
        zxid: zxid.0,
        index: *index,
        r#type: kind.into(),
        path: tenant.map_or(path.as_str(), |tenant| tenant.leave(path)).to_owned(),
        stat: Some(wire_stat(stat)),
        data: data.clone(),
        previous_data: previous_data.clone(),
    }
}
