//! The binary format of the list of sessions, which a learner asks its leader for.

use alloc::vec::Vec;
use bytes::BufMut;

use crate::codec::members::decode_server_id;
use crate::codec::{DecodeError, Reader, put_option_u64, put_text};
use crate::{ClientStream, ListedSession, SessionClient, SessionId, SessionPage, SessionQuery, TenantName, TokenEnd};

/// Minimum length of a listed session: its id, its timeout and its age.
const SESSION_BYTES_MIN: usize = 8 + 4 + 8;

/// Minimum length of a text: its length prefix.
const TEXT_BYTES_MIN: usize = 4;

pub(super) fn put_query(out: &mut Vec<u8>, query: SessionQuery) {
    // No page has the limit 0.
    let (id, limit) = match query {
        SessionQuery::One(id) => (id, 0),
        SessionQuery::Page { after, limit } => (after, limit),
    };
    out.put_u64_le(id.0);
    out.put_u32_le(limit);
}

pub(super) fn read_query(reader: &mut Reader) -> Result<SessionQuery, DecodeError> {
    Ok(match (SessionId(reader.u64()?), reader.u32()?) {
        (id, 0) => SessionQuery::One(id),
        (after, limit) => SessionQuery::Page { after, limit },
    })
}

pub(super) fn put_page(out: &mut Vec<u8>, SessionPage { sessions, more, total }: &SessionPage) {
    out.put_u32_le(sessions.len() as u32);
    for session in sessions {
        put_session(out, session);
    }
    out.put_u8(u8::from(*more));
    out.put_u64_le(*total);
}

pub(super) fn read_page(reader: &mut Reader) -> Result<SessionPage, DecodeError> {
    let sessions = (0..reader.count(SESSION_BYTES_MIN)?).map(|_| read_session(reader)).collect::<Result<_, _>>()?;
    Ok(SessionPage { sessions, more: reader.bool()?, total: reader.u64()? })
}

fn put_session(out: &mut Vec<u8>, session: &ListedSession) {
    out.put_u64_le(session.id.0);
    out.put_u32_le(session.timeout_ms);
    put_option_u64(out, session.remaining_ms);
    out.put_u64_le(session.age_ms);
    out.put_u8(u8::from(session.is_age_exact));
    put_text(out, session.tenant.as_ref().map_or("", TenantName::as_str));
    out.put_u8(u8::from(session.client.is_some()));
    if let Some(client) = &session.client {
        put_client(out, client);
    }
    out.put_u32_le(session.ephemeral_count);
    out.put_u32_le(session.ephemerals.len() as u32);
    for path in &session.ephemerals {
        put_text(out, path);
    }
}

fn read_session(reader: &mut Reader) -> Result<ListedSession, DecodeError> {
    Ok(ListedSession {
        id: SessionId(reader.u64()?),
        timeout_ms: reader.u32()?,
        remaining_ms: reader.option_u64()?,
        age_ms: reader.u64()?,
        is_age_exact: reader.bool()?,
        tenant: match reader.text()?.as_str() {
            "" => None,
            name => Some(TenantName::new(name).map_err(|_| DecodeError::Invalid("name of a tenant"))?),
        },
        client: if reader.bool()? { Some(read_client(reader)?) } else { None },
        ephemeral_count: reader.u32()?,
        ephemerals: (0..reader.count(TEXT_BYTES_MIN)?).map(|_| reader.text()).collect::<Result<_, _>>()?,
    })
}

pub fn put_client(out: &mut Vec<u8>, client: &SessionClient) {
    let SessionClient { server, api, address, caller, stream } = client;
    out.put_u8(server.0);
    out.put_u8(match stream {
        ClientStream::Open => 0,
        ClientStream::Closed => 1,
        ClientStream::Absent => 2,
        ClientStream::Refused(TokenEnd::Expired) => 3,
        ClientStream::Refused(TokenEnd::Revoked) => 4,
    });
    for text in [api, address, caller] {
        put_text(out, text);
    }
}

pub fn read_client(reader: &mut Reader) -> Result<SessionClient, DecodeError> {
    let server = decode_server_id(reader.u8()?)?;
    let stream = match reader.u8()? {
        0 => ClientStream::Open,
        1 => ClientStream::Closed,
        2 => ClientStream::Absent,
        3 => ClientStream::Refused(TokenEnd::Expired),
        4 => ClientStream::Refused(TokenEnd::Revoked),
        _ => return Err(DecodeError::Invalid("stream of a client")),
    };
    Ok(SessionClient { server, stream, api: reader.text()?, address: reader.text()?, caller: reader.text()? })
}

#[cfg(test)]
mod tests {
    use alloc::vec;

    use bytes::Bytes;

    use super::*;
    use crate::ServerId;

    #[test]
    fn pages_round_trip_and_truncated_ones_are_rejected() {
        let api = "grpc".into();
        let address = "10.0.0.7:4000".into();
        let caller = "jwt:corp/alice".into();
        let known = ListedSession {
            id: SessionId(7),
            timeout_ms: 10_000,
            remaining_ms: Some(9_000),
            age_ms: 60_000,
            is_age_exact: true,
            tenant: Some(TenantName::new("shop").unwrap()),
            client: Some(SessionClient { server: ServerId(2), api, address, caller, stream: ClientStream::Closed }),
            ephemeral_count: 3,
            ephemerals: vec!["/a".into(), "/b".into()],
        };
        let unknown = ListedSession { remaining_ms: None, tenant: None, client: None, ..known.clone() };
        let page = SessionPage { sessions: vec![known, unknown], more: true, total: 9 };
        let mut out = Vec::new();
        put_page(&mut out, &page);
        let bytes = Bytes::from(out);
        assert_eq!(read_page(&mut Reader::new(bytes.clone())), Ok(page));
        assert!((0..bytes.len()).all(|cut| read_page(&mut Reader::new(bytes.slice(..cut))).is_err()));
    }

    #[test]
    fn queries_round_trip() {
        for query in [SessionQuery::One(SessionId(7)), SessionQuery::Page { after: SessionId::NONE, limit: 1 }] {
            let mut out = Vec::new();
            put_query(&mut out, query);
            assert_eq!(read_query(&mut Reader::new(out.into())), Ok(query));
        }
    }
}
