//! The events of all servers, merged into one list for one caller.

use std::collections::BTreeMap;

use quorate_proto::peer::v1::events_question::Sessions;
use quorate_proto::peer::v1::query_request::Question;
use quorate_proto::peer::v1::{AllSessions, EventsQuestion, TenantSessions};
use quorate_proto::v1::{Absence, ClusterEvent, EventSource, ListEventsRequest, ListEventsResponse};
use quorate_replica::decision::EndCause;
use quorate_tree::{acl, check_scope};
use quorate_types::{Caller, LeaderOp, SessionId, SessionQuery, Zxid};

use super::{ask_all, for_caller};
use crate::handles::Handles;

/// Answers a question with the events of this server.
pub(super) fn of(handles: &Handles, question: &EventsQuestion) -> ListEventsResponse {
    let now = handles.clock.now();
    let server_id = handles.published.header().server.0.into();
    let mut response = handles.events.list(question, now);
    for event in &mut response.events {
        event.server_id = server_id;
    }
    let uptime_ms = Some(handles.clock.uptime_ms());
    response.sources = vec![EventSource { server_id, uptime_ms, time_ms: now.wall_ms, ..EventSource::default() }];
    response
}

/// Returns the events of all servers that the caller may see, the oldest first; `None` if the server stops.
/// `is_operator` says whether the ACLs let the caller see the sessions of others.
pub async fn events(
    handles: &Handles,
    request: &ListEventsRequest,
    caller: &Caller,
    is_operator: bool,
    deadline_ms: u64,
) -> Option<ListEventsResponse> {
    let may_see_ensemble = check_scope(&LeaderOp::Members.into(), caller).is_ok();
    let question = EventsQuestion {
        within_ms: if request.within_ms == 0 { u64::MAX } else { request.within_ms },
        path: request.path.clone(),
        session_id: request.session_id,
        with_ensemble: may_see_ensemble && request.path.is_empty() && request.session_id == 0,
        sessions: if is_operator { visible_sessions(handles, caller) } else { None },
    };
    let sessions_hidden = question.sessions.is_none();
    let mut all = ListEventsResponse { sessions_hidden, ..ListEventsResponse::default() };
    if sessions_hidden && !question.with_ensemble {
        return Some(all);
    }
    let _permit = handles.monitor.event_calls.acquire().await.ok()?;
    let began_ms = handles.clock.now().wall_ms;
    let answers = ask_all(handles, &Question::Events(question.clone()), deadline_ms).await;
    let own = of(handles, &question);
    let ended_ms = handles.clock.now().wall_ms.max(began_ms);
    for answer in answers.into_iter().map(|(_, answer)| answer).chain([Ok(own)]) {
        match answer {
            Ok(answer) => add_answer(&mut all, answer, began_ms, ended_ms),
            Err(absence) => all.sources.push(absent_source(for_caller(absence, caller))),
        }
    }
    if !may_see_ensemble {
        for source in &mut all.sources {
            source.uptime_ms = None;
        }
    }
    all.sources.sort_by_key(|source| source.server_id);
    all.events = without_duplicate_ends(all.events);
    // The leader may know the cause of these, but has left them out.
    if request.session_id == 0
        && let Some(since_ms) = all.complete_since_ms
    {
        let held_a_lock = |event: &ClusterEvent| event.session.as_ref().is_some_and(|it| !it.held_locks.is_empty());
        let is_unknown = |event: &ClusterEvent| event.cause == <&str>::from(EndCause::Unknown);
        all.events.retain(|event| event.time_ms > since_ms || !is_unknown(event) || held_a_lock(event));
    }
    // The sort is stable, so the events of one server and millisecond keep their order.
    all.events.sort_by_key(|event| event.time_ms);
    Some(all)
}

/// Whether this server is sure that the txn with this zxid and time ended no session that held a lock of the
/// caller.
pub fn ended_no_session(handles: &Handles, caller: &Caller, zxid: Zxid, time_ms: i64) -> bool {
    let started_ms = handles.clock.now().wall_ms.saturating_sub_unsigned(handles.clock.uptime_ms());
    time_ms >= started_ms && handles.events.ended_no_session(zxid, caller.tenant.as_ref())
}

/// The sessions that the caller would get in the list of sessions.
fn visible_sessions(handles: &Handles, caller: &Caller) -> Option<Sessions> {
    check_scope(&LeaderOp::Sessions(SessionQuery::One(SessionId::NONE)).into(), caller).ok()?;
    let Some(name) = &caller.tenant else {
        return Some(Sessions::All(AllSessions { with_paths_in_tenants: acl::is_super(caller) }));
    };
    let id = handles.published.tenants()?.get(name)?.id;
    Some(Sessions::OfTenant(TenantSessions { name: name.to_string(), id: id.0.0 }))
}

/// Adds an answer that was made between two times of this server's clock, and converts its times to that clock.
fn add_answer(all: &mut ListEventsResponse, answer: ListEventsResponse, began_ms: i64, ended_ms: i64) {
    let Some(mut source) = answer.sources.into_iter().next() else { return };
    let ahead_ms = source.time_ms.saturating_sub(source.time_ms.clamp(began_ms, ended_ms));
    source.clock_ahead_ms = ahead_ms;
    all.sources.push(source);
    let complete_since_ms = answer.complete_since_ms.map(|time_ms| time_ms.saturating_sub(ahead_ms));
    all.complete_since_ms = all.complete_since_ms.max(complete_since_ms);
    all.events.extend(answer.events.into_iter().map(|event| ClusterEvent {
        time_ms: event.time_ms.saturating_sub(ahead_ms),
        first_time_ms: event.first_time_ms.saturating_sub(ahead_ms),
        ..event
    }));
}

fn absent_source(absence: Absence) -> EventSource {
    EventSource { server_id: absence.server_id, absence: Some(absence), ..EventSource::default() }
}

/// Keeps one event for the end of each session: that with its cause, or else one with its client.
fn without_duplicate_ends(events: Vec<ClusterEvent>) -> Vec<ClusterEvent> {
    let knowledge = |event: &ClusterEvent| {
        let has_client = event.session.as_ref().is_some_and(|session| session.client.is_some());
        (event.cause != <&str>::from(EndCause::Unknown), has_client)
    };
    let mut others = Vec::new();
    let mut ends: BTreeMap<(u64, u64), ClusterEvent> = BTreeMap::new();
    for event in events {
        let Some(key) = event.session.as_ref().map(|session| (event.zxid, session.session_id)) else {
            others.push(event);
            continue;
        };
        if ends.get(&key).is_none_or(|kept| knowledge(kept) < knowledge(&event)) {
            ends.insert(key, event);
        }
    }
    others.into_iter().chain(ends.into_values()).collect()
}
