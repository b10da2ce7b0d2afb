//! `ToLeader` and `ToLearner`: messages between the replicas of a learner and its leader. Zab carries them as opaque
//! payloads.
//!
//! A learner forwards writes, and reports which sessions are alive. The leader answers writes that result in no txn,
//! and decides which outbox owns a session. Messages are lost with the connection between the two servers.

use alloc::string::String;
use alloc::vec::Vec;
use bytes::{BufMut, Bytes};
use quorate_types::codec::request::{Encode, Forwarded, put_request, read_request};
use quorate_types::codec::response::{put_response, read_response};
use quorate_types::codec::session_list::{put_client, read_client};
use quorate_types::codec::{DecodeError, Reader, put_buffer, put_text};
use quorate_types::{Epoch, HeapBytes, Members, OutboxId, Request, Response, ServerId, SessionId, Tag, Zxid};

use crate::memory_scrubber::checksum::{Checksum, Checksums, CopyOrigin};
use crate::sessions::directory::ClientReport;
use crate::sessions::table::{Grant, SessionOwner};
use crate::snapshot_pressure::Pressure;

/// Decodes a message and encodes it again, for fuzzers. Learners dial their leader.
///
/// # Errors
/// If `sender` cannot have sent this payload.
pub fn reencode_payload(payload: Bytes, sender: quorate_zab::Origin) -> Result<Bytes, DecodeError> {
    Ok(match sender {
        quorate_zab::Origin::Dialed => ToLeader::decode(payload)?.encode(),
        quorate_zab::Origin::Accepted => ToLearner::decode(payload)?.encode(),
    })
}

/// From a learner to its leader.
#[derive(Clone, Debug, PartialEq)]
#[expect(clippy::large_enum_variant, reason = "most messages are requests, and are moved only a few times")]
pub(crate) enum ToLeader {
    /// A request of one of the learner's clients.
    Request {
        /// The learner's outbox, which gets the answer.
        outbox: OutboxId,
        tag: Tag,
        /// Remaining time until the client's deadline, in milliseconds; `u64::MAX` for none.
        remaining_ms: u64,
        /// Whether the outbox owns the request's session. The leader rejects the request if it has granted the session
        /// to another outbox since.
        owns_session: bool,
        request: Request<Forwarded>,
    },
    /// Sessions with requests since the last such message.
    Touched(Vec<SessionId>),
    /// An outbox of the learner requests ownership of the session.
    Claim { outbox: OutboxId, tag: Tag, session: SessionId },
    /// The sessions that outboxes of the learner own, with the grant of each from this leader or an earlier one.
    Owns(Vec<(SessionId, SessionOwner)>),
    /// The clients of sessions at the learner.
    Clients(Vec<ClientReport>),
    /// Whether the learner's disk is full.
    DiskFull(bool),
    /// Whether the learner's disk is full or nearly so.
    DiskLow(bool),
    /// That of the follower's snapshot.
    Pressure(Pressure),
    /// See [`crate::Input::FasterLinks`].
    FasterLinks(Vec<ServerId>),
    /// The changed member list of the learner's configuration file.
    MemberList(Members),
    /// Answers [`ToLearner::CheckAddress`].
    AddressChecked {
        number: u64,
        /// Why the learner cannot listen at its new address; `None` if it can.
        refusal: Option<String>,
    },
    /// The learner doubts its state or the leader's.
    RequestChecksumVote,
    /// Answers [`ToLearner::ChecksumVote`].
    Checksum { zxid: Zxid, checksum: Checksum },
}

/// From a leader to one of its learners.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum ToLearner {
    /// The answer to a request that resulted in no txn. It is valid once everything up to `barrier` is applied.
    Answer { outbox: OutboxId, tag: Tag, barrier: Zxid, response: Response },
    /// Answers [`ToLeader::Claim`].
    Granted { outbox: OutboxId, tag: Tag, session: SessionId, grant: Grant },
    /// Asks the learner to listen at its new address, before a configuration contains it.
    CheckAddress {
        number: u64,
        /// In the format of the configuration.
        address: Bytes,
    },
    /// These sessions of a [`ToLeader::Touched`] came too late: txns up to `through` end them.
    Expiring { sessions: Vec<SessionId>, through: Zxid },
    /// Asks for the checksum of the state at this zxid.
    ChecksumVote(Zxid),
    /// The checksums that the last vote has collected.
    Checksums(Checksums),
    /// The highest one of all voters.
    Pressure(Pressure),
    /// Another outbox now owns the session.
    Moved {
        session: SessionId,
        /// The learner's outbox that has lost the session.
        outbox: OutboxId,
    },
}

const REQUEST: u8 = 1;
const TOUCHED: u8 = 2;
const OWNS: u8 = 3;
const ANSWER: u8 = 4;
const MOVED: u8 = 5;
const CLAIM: u8 = 6;
const GRANTED: u8 = 7;
const DISK_FULL: u8 = 8;
const MEMBER_LIST: u8 = 9;
const CHECK_ADDRESS: u8 = 10;
const ADDRESS_CHECKED: u8 = 11;
const CLIENTS: u8 = 12;
const DISK_LOW: u8 = 13;
const EXPIRING: u8 = 14;
const FASTER_LINKS: u8 = 15;
const REQUEST_CHECKSUM_VOTE: u8 = 16;
const CHECKSUM_VOTE: u8 = 17;
const CHECKSUM: u8 = 18;
const CHECKSUMS: u8 = 19;
const PRESSURE: u8 = 20;

/// Encodes a [`ToLeader::Request`]. The request is borrowed, because the caller still needs it if sending fails.
pub(crate) fn encode_request<O: Encode + HeapBytes>(
    outbox: OutboxId,
    tag: Tag,
    remaining_ms: u64,
    owns_session: bool,
    request: &Request<O>,
) -> Bytes {
    let mut out = Vec::with_capacity(64 + request.memory_bytes());
    out.put_u8(REQUEST);
    out.put_u64_le(outbox.0);
    out.put_u64_le(tag.0);
    out.put_u64_le(remaining_ms);
    out.put_u8(u8::from(owns_session));
    put_request(&mut out, request);
    // With spare capacity, `Bytes` would need a second allocation.
    Bytes::from(out.into_boxed_slice())
}

impl ToLeader {
    pub(crate) fn encode(&self) -> Bytes {
        match self {
            ToLeader::Request { outbox, tag, remaining_ms, owns_session, request } => {
                encode_request(*outbox, *tag, *remaining_ms, *owns_session, request)
            }
            ToLeader::Touched(sessions) => {
                let mut out = start_list(TOUCHED, sessions.len(), SESSION_ID_BYTES);
                for session in sessions {
                    out.put_u64_le(session.0);
                }
                Bytes::from(out)
            }
            ToLeader::Claim { outbox, tag, session } => {
                let mut out = Vec::with_capacity(1 + 3 * 8);
                out.put_u8(CLAIM);
                out.put_u64_le(outbox.0);
                out.put_u64_le(tag.0);
                out.put_u64_le(session.0);
                Bytes::from(out)
            }
            ToLeader::Owns(sessions) => {
                let mut out = start_list(OWNS, sessions.len(), OWNS_BYTES);
                for (session, SessionOwner { outbox, grant }) in sessions {
                    out.put_u64_le(session.0);
                    out.put_u64_le(outbox.0);
                    put_grant(&mut out, *grant);
                }
                Bytes::from(out)
            }
            ToLeader::Clients(reports) => {
                let mut out = start_list(CLIENTS, reports.len(), CLIENT_BYTES_MIN);
                for ClientReport { session, idle_ms, client } in reports {
                    out.put_u64_le(session.0);
                    out.put_u64_le(*idle_ms);
                    put_client(&mut out, client);
                }
                Bytes::from(out)
            }
            ToLeader::DiskFull(is_full) => Bytes::copy_from_slice(&[DISK_FULL, u8::from(*is_full)]),
            ToLeader::DiskLow(is_low) => Bytes::copy_from_slice(&[DISK_LOW, u8::from(*is_low)]),
            ToLeader::FasterLinks(servers) => [FASTER_LINKS].into_iter().chain(servers.iter().map(|id| id.0)).collect(),
            ToLeader::Pressure(pressure) => Bytes::copy_from_slice(&[PRESSURE, *pressure as u8]),
            ToLeader::RequestChecksumVote => Bytes::from_static(&[REQUEST_CHECKSUM_VOTE]),
            ToLeader::Checksum { zxid, checksum } => {
                let mut out = alloc::vec![CHECKSUM];
                out.put_u64_le(zxid.0);
                put_checksum(&mut out, *checksum);
                Bytes::from(out)
            }
            ToLeader::MemberList(list) => {
                let mut out = alloc::vec![MEMBER_LIST];
                list.encode(&mut out);
                Bytes::from(out)
            }
            ToLeader::AddressChecked { number, refusal } => {
                let mut out = alloc::vec![ADDRESS_CHECKED];
                out.put_u64_le(*number);
                out.put_u8(u8::from(refusal.is_some()));
                put_text(&mut out, refusal.as_deref().unwrap_or_default());
                Bytes::from(out)
            }
        }
    }

    pub(crate) fn decode(payload: Bytes) -> Result<ToLeader, DecodeError> {
        let mut reader = Reader::new(payload);
        let message = match reader.u8()? {
            REQUEST => ToLeader::Request {
                outbox: OutboxId(reader.u64()?),
                tag: Tag(reader.u64()?),
                remaining_ms: reader.u64()?,
                owns_session: read_flag(&mut reader)?,
                request: read_request(&mut reader)?,
            },
            TOUCHED => ToLeader::Touched(read_sessions(&mut reader)?),
            CLAIM => ToLeader::Claim {
                outbox: OutboxId(reader.u64()?),
                tag: Tag(reader.u64()?),
                session: SessionId(reader.u64()?),
            },
            OWNS => {
                let count = reader.count(OWNS_BYTES)?;
                let mut sessions = Vec::with_capacity(count);
                for _ in 0..count {
                    let session = SessionId(reader.u64()?);
                    let outbox = OutboxId(reader.u64()?);
                    sessions.push((session, SessionOwner { outbox, grant: read_grant(&mut reader)? }));
                }
                ToLeader::Owns(sessions)
            }
            CLIENTS => {
                let count = reader.count(CLIENT_BYTES_MIN)?;
                ToLeader::Clients((0..count).map(|_| read_report(&mut reader)).collect::<Result<_, _>>()?)
            }
            DISK_FULL => ToLeader::DiskFull(read_flag(&mut reader)?),
            DISK_LOW => ToLeader::DiskLow(read_flag(&mut reader)?),
            FASTER_LINKS => ToLeader::FasterLinks(reader.raw(reader.remaining())?.into_iter().map(ServerId).collect()),
            PRESSURE => ToLeader::Pressure(read_pressure(&mut reader)?),
            REQUEST_CHECKSUM_VOTE => ToLeader::RequestChecksumVote,
            CHECKSUM => ToLeader::Checksum { zxid: reader.zxid()?, checksum: read_checksum(&mut reader)? },
            MEMBER_LIST => ToLeader::MemberList(Members::decode(&mut reader)?),
            ADDRESS_CHECKED => {
                let number = reader.u64()?;
                let is_refused = read_flag(&mut reader)?;
                let reason = reader.text()?;
                ToLeader::AddressChecked { number, refusal: is_refused.then_some(reason) }
            }
            _ => return Err(DecodeError::Invalid("message to a leader")),
        };
        reader.finish()?;
        Ok(message)
    }
}

impl ToLearner {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        match self {
            ToLearner::Answer { outbox, tag, barrier, response } => {
                out.put_u8(ANSWER);
                out.put_u64_le(outbox.0);
                out.put_u64_le(tag.0);
                out.put_u64_le(barrier.0);
                put_response(&mut out, response.as_ref());
            }
            ToLearner::Granted { outbox, tag, session, grant } => {
                out.put_u8(GRANTED);
                out.put_u64_le(outbox.0);
                out.put_u64_le(tag.0);
                out.put_u64_le(session.0);
                put_grant(&mut out, *grant);
            }
            ToLearner::Expiring { sessions, through } => {
                out = start_list(EXPIRING, sessions.len(), SESSION_ID_BYTES);
                for session in sessions {
                    out.put_u64_le(session.0);
                }
                out.put_u64_le(through.0);
            }
            ToLearner::Pressure(pressure) => out.extend([PRESSURE, *pressure as u8]),
            ToLearner::ChecksumVote(zxid) => {
                out.put_u8(CHECKSUM_VOTE);
                out.put_u64_le(zxid.0);
            }
            ToLearner::Checksums(checksums) => {
                out = start_list(CHECKSUMS, checksums.len(), CHECKSUM_BYTES_MIN);
                for (server, checksum) in checksums {
                    out.put_u8(server.0);
                    put_checksum(&mut out, *checksum);
                }
            }
            ToLearner::Moved { session, outbox } => {
                out.put_u8(MOVED);
                out.put_u64_le(session.0);
                out.put_u64_le(outbox.0);
            }
            ToLearner::CheckAddress { number, address } => {
                out.put_u8(CHECK_ADDRESS);
                out.put_u64_le(*number);
                put_buffer(&mut out, address);
            }
        }
        Bytes::from(out)
    }

    pub(crate) fn decode(payload: Bytes) -> Result<ToLearner, DecodeError> {
        let mut reader = Reader::new(payload);
        let message = match reader.u8()? {
            ANSWER => ToLearner::Answer {
                outbox: OutboxId(reader.u64()?),
                tag: Tag(reader.u64()?),
                barrier: reader.zxid()?,
                response: read_response(&mut reader)?,
            },
            GRANTED => ToLearner::Granted {
                outbox: OutboxId(reader.u64()?),
                tag: Tag(reader.u64()?),
                session: SessionId(reader.u64()?),
                grant: read_grant(&mut reader)?,
            },
            EXPIRING => ToLearner::Expiring { sessions: read_sessions(&mut reader)?, through: reader.zxid()? },
            PRESSURE => ToLearner::Pressure(read_pressure(&mut reader)?),
            CHECKSUM_VOTE => ToLearner::ChecksumVote(reader.zxid()?),
            CHECKSUMS => {
                let count = reader.count(CHECKSUM_BYTES_MIN)?;
                let checksums = (0..count).map(|_| Ok((ServerId(reader.u8()?), read_checksum(&mut reader)?)));
                ToLearner::Checksums(checksums.collect::<Result<_, DecodeError>>()?)
            }
            MOVED => ToLearner::Moved { session: SessionId(reader.u64()?), outbox: OutboxId(reader.u64()?) },
            CHECK_ADDRESS => ToLearner::CheckAddress { number: reader.u64()?, address: reader.buffer()? },
            _ => return Err(DecodeError::Invalid("message to a learner")),
        };
        reader.finish()?;
        Ok(message)
    }
}

const SESSION_ID_BYTES: usize = 8;

/// Encoded length of one entry of [`ToLeader::Owns`]: a session id, an outbox id and a grant.
const OWNS_BYTES: usize = SESSION_ID_BYTES + 8 + (4 + 8);

/// Minimum length of one entry of [`ToLeader::Clients`]: a session id, a time, a server id and three texts.
const CLIENT_BYTES_MIN: usize = SESSION_ID_BYTES + 8 + 1 + 3 * 4;

/// Minimum length of one entry of [`ToLearner::Checksums`]: a server id and a flag.
const CHECKSUM_BYTES_MIN: usize = 2;

fn start_list(kind: u8, count: usize, bytes_each: usize) -> Vec<u8> {
    let mut out = Vec::with_capacity(1 + 4 + count * bytes_each);
    out.put_u8(kind);
    out.put_u32_le(count as u32);
    out
}

fn put_grant(out: &mut Vec<u8>, grant: Grant) {
    out.put_u32_le(grant.epoch.0);
    out.put_u64_le(grant.number);
}

fn read_grant(reader: &mut Reader) -> Result<Grant, DecodeError> {
    Ok(Grant { epoch: Epoch(reader.u32()?), number: reader.u64()? })
}

fn put_checksum(out: &mut Vec<u8>, checksum: Checksum) {
    out.put_u8(u8::from(checksum != Checksum::Corrupt));
    let Checksum::Valid { digest, origin } = checksum else { return };
    out.put_u128_le(digest);
    out.put_u8(u8::from(origin.is_some()));
    if let Some(CopyOrigin { from, zxid }) = origin {
        out.put_u8(from.0);
        out.put_u64_le(zxid.0);
    }
}

fn read_checksum(reader: &mut Reader) -> Result<Checksum, DecodeError> {
    if !read_flag(reader)? {
        return Ok(Checksum::Corrupt);
    }
    let digest = reader.u128()?;
    let has_origin = read_flag(reader)?;
    let origin =
        if has_origin { Some(CopyOrigin { from: ServerId(reader.u8()?), zxid: reader.zxid()? }) } else { None };
    Ok(Checksum::Valid { digest, origin })
}

fn read_report(reader: &mut Reader) -> Result<ClientReport, DecodeError> {
    Ok(ClientReport { session: SessionId(reader.u64()?), idle_ms: reader.u64()?, client: read_client(reader)? })
}

fn read_pressure(reader: &mut Reader) -> Result<Pressure, DecodeError> {
    let all = [Pressure::Low, Pressure::High, Pressure::Full];
    all.get(usize::from(reader.u8()?)).copied().ok_or(DecodeError::Invalid("pressure"))
}

fn read_flag(reader: &mut Reader) -> Result<bool, DecodeError> {
    match reader.u8()? {
        0 => Ok(false),
        1 => Ok(true),
        _ => Err(DecodeError::Invalid("flag")),
    }
}

fn read_sessions(reader: &mut Reader) -> Result<Vec<SessionId>, DecodeError> {
    let count = reader.count(SESSION_ID_BYTES)?;
    let mut sessions = Vec::with_capacity(count);
    for _ in 0..count {
        sessions.push(SessionId(reader.u64()?));
    }
    Ok(sessions)
}

#[cfg(test)]
mod tests {
    use alloc::sync::Arc;
    use alloc::vec;

    use std::borrow::ToOwned;

    use quorate_types::{Caller, Code, Error, Proposal, Reply, ServerId, SessionClient, Update};

    use super::*;

    const GRANT: Grant = Grant { epoch: Epoch(3), number: u64::MAX };

    #[test]
    fn messages_round_trip_and_truncated_ones_are_rejected() {
        let request = Request::new(Update::CloseSession, Arc::new(Caller::server()));
        let request = request.with(Forwarded::Propose(Proposal::Update(Update::CloseSession)));
        let outbox = OutboxId(u64::MAX);
        let tag = Tag(7);
        let api = "grpc".to_owned();
        let address = "10.0.0.7:4000".to_owned();
        let caller = String::new();
        let client =
            SessionClient { server: ServerId(2), api, address, caller, stream: quorate_types::ClientStream::Closed };
        let valid = |origin| Checksum::Valid { digest: u128::MAX - 1, origin };
        let checksums = [valid(None), valid(Some(CopyOrigin { from: ServerId(2), zxid: Zxid(5) })), Checksum::Corrupt];
        let to_leader = [
            ToLeader::RequestChecksumVote,
            ToLeader::Checksum { zxid: Zxid(6), checksum: checksums[1] },
            ToLeader::Clients(vec![ClientReport { session: SessionId(8), idle_ms: 5, client }]),
            ToLeader::Request { outbox, tag, remaining_ms: u64::MAX, owns_session: true, request },
            ToLeader::Touched(vec![SessionId(1), SessionId(u64::MAX)]),
            ToLeader::Claim { outbox, tag, session: SessionId(8) },
            ToLeader::Owns(vec![(SessionId(8), SessionOwner { outbox, grant: GRANT })]),
            ToLeader::DiskFull(true),
            ToLeader::DiskLow(true),
            ToLeader::Pressure(Pressure::Low),
            ToLeader::MemberList(Members::founding([ServerId(1), ServerId(9)])),
            ToLeader::AddressChecked { number: 7, refusal: None },
            ToLeader::AddressChecked { number: 7, refusal: Some("address in use".to_owned()) },
        ];
        for message in to_leader {
            let bytes = message.encode();
            assert_eq!(ToLeader::decode(bytes.clone()).as_ref(), Ok(&message));
            for cut in 0..bytes.len() {
                assert!(ToLeader::decode(bytes.slice(..cut)).is_err(), "{message:?} cut to {cut}");
            }
        }
        let answers = [Ok(Reply::Deleted), Err(Error::at(Code::NoNode, "/a", "gone"))];
        let answers_to_learner = answers.map(|response| ToLearner::Answer { outbox, tag, barrier: Zxid(3), response });
        let session = SessionId(9);
        let to_learner = [
            ToLearner::ChecksumVote(Zxid(6)),
            ToLearner::Pressure(Pressure::High),
            ToLearner::Checksums((1..).map(ServerId).zip(checksums).collect()),
            ToLearner::Granted { outbox, tag, session, grant: GRANT },
            ToLearner::Moved { session, outbox },
            ToLearner::Expiring { sessions: vec![session], through: Zxid(3) },
            ToLearner::CheckAddress { number: 7, address: Bytes::from_static(b"host:1") },
        ];
        for message in answers_to_learner.into_iter().chain(to_learner) {
            let bytes = message.encode();
            assert_eq!(ToLearner::decode(bytes.clone()).as_ref(), Ok(&message));
            for cut in 0..bytes.len() {
                assert!(ToLearner::decode(bytes.slice(..cut)).is_err(), "{message:?} cut to {cut}");
            }
        }
    }
}
