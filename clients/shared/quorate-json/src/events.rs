//! Why there was an election, and why a session has ended.

use quorate_client::proto;
use serde::Serialize;
use utoipa::ToSchema;

use crate::session::ClientDocument;
use crate::words::format_duration;
use crate::{AbsenceDocument, Hex, Timestamp};

/// Minimum difference between two clocks that is worth a note.
const CLOCK_AHEAD_MS_MIN: u64 = 1_000;

/// The recent events of all servers. All times are by the clock of the server that answered.
#[derive(Serialize, ToSchema)]
#[schema(as = ClusterEvents)]
pub struct EventsDocument<'a> {
    /// The oldest first.
    pub events: Vec<EventDocument<'a>>,
    /// What may be missing and why, for people.
    #[schema(example = json!(["server 3 has not answered, so its events are missing: no answer within 1.0 s"]))]
    pub notes: Vec<String>,
    /// The servers that were asked, ordered by id.
    sources: Vec<SourceDocument<'a>>,
    /// With a path or a session: events before this time may be missing, because there were too many. Otherwise null.
    #[schema(value_type = Option<String>, required, format = DateTime, example = "2026-11-21T09:10:02.007Z")]
    complete_since: Option<Timestamp>,
    /// The caller may not see the ends of sessions.
    sessions_hidden: bool,
    /// The caller may not read the history of the path, so the releases of locks are missing.
    history_hidden: bool,
}

/// Something that a server has decided or observed.
#[derive(Serialize, ToSchema)]
#[schema(as = ClusterEvent)]
pub struct EventDocument<'a> {
    /// When it occurred last.
    #[schema(value_type = String, format = DateTime, example = "2026-11-21T09:10:02.007Z")]
    pub time: Timestamp,
    /// The server that reports it; null for the release of a lock, which comes from the history.
    #[schema(required, example = 1)]
    pub server_id: Option<u32>,
    /// Such as `left_leader` or `session_ended`. Later releases may have other kinds.
    #[schema(example = "left_leader")]
    kind: &'a str,
    /// The manual lists the causes. Later releases may have others.
    #[schema(example = "leader_silent")]
    cause: &'a str,
    /// The event with its evidence, for people.
    #[schema(example = "left leader 3: nothing heard for 503 ms (timeout 500 ms)")]
    pub text: &'a str,
    /// How often it has occurred. Above 1, the event stands for a burst, and the text is that of the last time.
    #[schema(example = 1)]
    pub count: u64,
    /// When it occurred first.
    #[schema(value_type = String, format = DateTime, example = "2026-11-21T09:10:02.007Z")]
    pub first_time: Timestamp,
    /// The other server that it is about, or null.
    #[schema(required, example = 3)]
    peer_id: Option<u32>,
    /// The txn that has ended a session or freed a lock, or null.
    #[schema(value_type = Option<String>, required, example = "0x100000007", pattern = "^0x[0-9a-f]{1,16}$")]
    zxid: Option<Hex>,
    /// Null unless the kind is `session_ended`.
    #[schema(required)]
    session: Option<EndedSessionDocument<'a>>,
    /// The path of the lock; null unless the kind is `lock_freed`.
    #[schema(required, example = "/locks/billing")]
    lock: Option<&'a str>,
}

/// A session, as it was just before its end.
#[derive(Serialize, ToSchema)]
#[schema(as = EndedSession)]
struct EndedSessionDocument<'a> {
    /// Id of the session.
    #[schema(value_type = String, example = "0x1f00000001", pattern = "^0x[0-9a-f]{1,16}$")]
    session_id: Hex,
    /// Granted time without requests after which the session expires.
    #[schema(example = 30_000)]
    timeout_ms: u32,
    /// The session's tenant; null if it had none.
    #[schema(required, example = "shop")]
    tenant: Option<&'a str>,
    /// Null if it is not known.
    #[schema(required)]
    client: Option<ClientDocument<'a>>,
    /// An identity of the operator who has ended the session; null if there is none.
    #[schema(required, example = "jwt:corp/alice")]
    operator: Option<&'a str>,
    /// Number of ephemeral znodes.
    #[schema(example = 1)]
    ephemeral_count: u32,
    /// The paths of up to 8 of them, without those in tenants that the caller cannot use.
    #[schema(example = json!(["/locks/billing/lock-0000000007"]))]
    ephemerals: &'a [String],
    /// The locks that the session held with these znodes.
    #[schema(example = json!(["/locks/billing"]))]
    held_locks: &'a [String],
}

/// A server that was asked for its events. It keeps them in memory, so it has none from before its start.
#[derive(Serialize, ToSchema)]
#[schema(as = ClusterEventSource)]
struct SourceDocument<'a> {
    /// The server's id.
    #[schema(example = 3)]
    server_id: u32,
    /// Why it has not answered; null if it has.
    #[schema(required)]
    absence: Option<AbsenceDocument<'a>>,
    /// Time since its start. Null if it has not answered, and for callers without the scope `cluster:read`.
    #[schema(required, example = 3_600_000)]
    uptime_ms: Option<u64>,
    /// By how much its clock is at least ahead of that of the server that answered; negative if it is behind.
    clock_ahead_ms: i64,
}

impl<'a> EventsDocument<'a> {
    #[must_use]
    pub fn new(request: &proto::ListEventsRequest, response: &'a proto::ListEventsResponse) -> EventsDocument<'a> {
        EventsDocument {
            events: response.events.iter().map(EventDocument::from).collect(),
            notes: notes(request, response),
            sources: response.sources.iter().map(SourceDocument::from).collect(),
            complete_since: response.complete_since_ms.map(Timestamp),
            sessions_hidden: response.sessions_hidden,
            history_hidden: response.history_hidden,
        }
    }
}

fn notes(request: &proto::ListEventsRequest, response: &proto::ListEventsResponse) -> Vec<String> {
    let mut notes = Vec::new();
    for proto::EventSource { server_id, absence, uptime_ms, clock_ahead_ms, .. } in &response.sources {
        if let Some(proto::Absence { text, .. }) = absence {
            notes.push(format!("server {server_id} has not answered, so its events are missing: {text}"));
        }
        if let Some(uptime_ms) = *uptime_ms
            && (request.within_ms == 0 || uptime_ms < request.within_ms)
        {
            let uptime = format_duration(uptime_ms.into());
            notes.push(format!("server {server_id} started {uptime} ago, and has no earlier events"));
        }
        if clock_ahead_ms.unsigned_abs() >= CLOCK_AHEAD_MS_MIN {
            let difference = format_duration(clock_ahead_ms.unsigned_abs().into());
            let direction = if *clock_ahead_ms > 0 { "ahead" } else { "behind" };
            notes.push(format!("the clock of server {server_id} is {difference} {direction}; its times are corrected"));
        }
    }
    if let Some(time_ms) = response.complete_since_ms {
        notes.push(format!("events before {} may be missing, because there were too many", Timestamp(time_ms)));
    }
    if response.sessions_hidden {
        let needed = "the scope cluster:read or tenant:admin, or without an auth file the operator's password";
        notes.push(format!("the ends of sessions are missing: they need {needed}"));
    }
    if response.history_hidden {
        notes.push("released locks are missing: you may not read the history of this path".to_owned());
    }
    notes
}

impl<'a> From<&'a proto::ClusterEvent> for EventDocument<'a> {
    fn from(event: &'a proto::ClusterEvent) -> EventDocument<'a> {
        EventDocument {
            time: Timestamp(event.time_ms),
            server_id: (event.server_id != 0).then_some(event.server_id),
            kind: &event.kind,
            cause: &event.cause,
            text: &event.text,
            count: event.count,
            first_time: Timestamp(event.first_time_ms),
            peer_id: (event.peer_id != 0).then_some(event.peer_id),
            zxid: (event.zxid != 0).then_some(Hex(event.zxid)),
            session: event.session.as_ref().map(EndedSessionDocument::from),
            lock: if_set(&event.lock),
        }
    }
}

impl<'a> From<&'a proto::EndedSession> for EndedSessionDocument<'a> {
    fn from(session: &'a proto::EndedSession) -> EndedSessionDocument<'a> {
        let client = |client: &'a proto::SessionClient| ClientDocument {
            server_id: client.server_id,
            api: &client.api,
            address: if_set(&client.address),
            caller: if_set(&client.caller),
            disconnected: client.disconnected,
        };
        EndedSessionDocument {
            session_id: Hex(session.session_id),
            timeout_ms: session.timeout_ms,
            tenant: if_set(&session.tenant),
            client: session.client.as_ref().map(client),
            operator: if_set(&session.operator),
            ephemeral_count: session.ephemeral_count,
            ephemerals: &session.ephemerals,
            held_locks: &session.held_locks,
        }
    }
}

impl<'a> From<&'a proto::EventSource> for SourceDocument<'a> {
    fn from(source: &'a proto::EventSource) -> SourceDocument<'a> {
        SourceDocument {
            server_id: source.server_id,
            absence: source.absence.as_ref().map(AbsenceDocument::from),
            uptime_ms: source.uptime_ms,
            clock_ahead_ms: source.clock_ahead_ms,
        }
    }
}

fn if_set(text: &str) -> Option<&str> {
    (!text.is_empty()).then_some(text)
}
