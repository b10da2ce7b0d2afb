//! Converts the requests of operators about sessions, and the list of sessions.

use quorate_proto::v1;
use quorate_runtime::monitor::wire_client;
use quorate_types::limits::SESSIONS_PAGE_MAX;
use quorate_types::{LeaderOp, ListedSession, Op, Reply, SessionId, SessionPage, SessionQuery};

use super::reply::ReplyContext;
use super::{ParsedRequest, Refusal};

type Header = Option<v1::ReplyHeader>;

/// Default number of sessions in a page.
const SESSIONS_PAGE: u32 = 100;

pub(crate) fn list_sessions(request: v1::ListSessionsRequest) -> Result<ParsedRequest, Refusal> {
    let v1::ListSessionsRequest { after, limit, session_id } = request;
    if limit > SESSIONS_PAGE_MAX {
        return Err(Refusal::bad("limit", format!("must be at most {SESSIONS_PAGE_MAX}")));
    }
    let query = match (session_id, limit) {
        (Some(id), _) => SessionQuery::One(SessionId(id)),
        (None, 0) => SessionQuery::Page { after: SessionId(after), limit: SESSIONS_PAGE },
        (None, _) => SessionQuery::Page { after: SessionId(after), limit },
    };
    Ok(ParsedRequest::new(LeaderOp::Sessions(query), None))
}

pub(crate) fn end_session(request: v1::EndSessionRequest) -> Result<ParsedRequest, Refusal> {
    match request.session_id {
        0 => Err(Refusal::bad("session_id", "0 is not a session id")),
        id => Ok(ParsedRequest::new(Op::EndSession(SessionId(id)), None)),
    }
}

pub(crate) fn list_sessions_response(
    reply: Reply,
    _: &ReplyContext,
    header: Header,
) -> Option<v1::ListSessionsResponse> {
    let Reply::SessionPage(page) = reply else { return None };
    let SessionPage { sessions, more, total } = *page;
    Some(v1::ListSessionsResponse { header, sessions: sessions.into_iter().map(session).collect(), more, total })
}

pub(crate) fn end_session_response(reply: Reply, _: &ReplyContext, header: Header) -> Option<v1::EndSessionResponse> {
    (reply == Reply::SessionClosed).then_some(v1::EndSessionResponse { header })
}

fn session(session: ListedSession) -> v1::ListedSession {
    let ListedSession {
        id,
        timeout_ms,
        remaining_ms,
        age_ms,
        is_age_exact,
        tenant,
        client,
        ephemeral_count,
        ephemerals,
    } = session;
    v1::ListedSession {
        session_id: id.0,
        timeout_ms,
        remaining_ms,
        age_ms,
        age_exact: is_age_exact,
        tenant: tenant.as_ref().map(ToString::to_string).unwrap_or_default(),
        client: client.map(wire_client),
        ephemeral_count,
        ephemerals,
    }
}
