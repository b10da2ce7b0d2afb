//! The binary format of a takeover: its state in snapshots, its txns, and the requests to the leader.

use alloc::boxed::Box;
use alloc::vec::Vec;

use bytes::{BufMut, Bytes};

use crate::codec::members::decode_server_id;
use crate::codec::{self, DecodeError, Reader, put_option_u64, put_text};
use crate::takeover::{
    Comparison, Findings, FollowedChange, FollowedOp, FollowedTxn, Phase, RelayReport, Relays, Source, SourceState,
    Switch,
};
use crate::{
    Epoch, NodeKind, Path, ServerId, SessionId, Takeover, TakeoverRequest, TakeoverStatus, TakeoverStep, Zxid,
};

// Kinds of steps. A followed txn has one for each kind of change.
const BEGIN: u8 = 1;
const OPEN_RELAYS: u8 = 2;
const CLOSE_RELAYS: u8 = 3;
const OPEN_SESSION: u8 = 4;
const CLOSE_SESSION: u8 = 5;
const ZNODES: u8 = 6;

// Kinds of followed operations.
const CREATE: u8 = 1;
const DELETE: u8 = 2;
const SET_DATA: u8 = 3;
const SET_ACL: u8 = 4;

// Kinds of requests.
const STATUS: u8 = 1;
const SWITCH: u8 = 2;
const BACK: u8 = 3;
const END: u8 = 4;
const SOURCE: u8 = 5;
const SENTINEL: u8 = 6;
const RELAYS: u8 = 7;
const FORCED_END: u8 = 8;
const RELAYS_WITH_FINDINGS: u8 = 9;

/// Minimum length of a text: its length prefix.
const TEXT_BYTES_MIN: usize = 4;

const RELAYS_BYTES: usize = 1 + 4 + 4;

// ---- State ---------------------------------------------------------------------------------------------------------

pub fn put_takeover(out: &mut Vec<u8>, Takeover { phase, since, followed, compared, relaying }: &Takeover) {
    out.put_u8(*phase as u8);
    out.put_u64_le(since.0);
    put_option_u64(out, followed.map(|zxid| zxid.0));
    put_option_u64(out, compared.map(|compared| compared.zxid.0));
    out.extend(compared.map(|compared| u8::from(compared.is_equal && !compared.needs_ascii)));
    put_servers(out, relaying.iter());
}

pub fn read_takeover(reader: &mut Reader) -> Result<Takeover, DecodeError> {
    Ok(Takeover {
        phase: read_phase(reader)?,
        since: reader.zxid()?,
        followed: reader.option_u64()?.map(Zxid),
        compared: match reader.option_u64()? {
            None => None,
            Some(zxid) => Some(Comparison { zxid: Zxid(zxid), is_equal: reader.bool()?, needs_ascii: false }),
        },
        relaying: read_servers(reader)?,
    })
}

fn read_phase(reader: &mut Reader) -> Result<Phase, DecodeError> {
    let number = reader.u8()?;
    Phase::ALL.into_iter().find(|phase| *phase as u8 == number).ok_or(DecodeError::Invalid("phase of a takeover"))
}

fn put_servers<'a>(out: &mut Vec<u8>, servers: impl ExactSizeIterator<Item = &'a ServerId>) {
    out.put_u32_le(servers.len() as u32);
    out.extend(servers.map(|server| server.0));
}

fn read_servers<C: FromIterator<ServerId>>(reader: &mut Reader) -> Result<C, DecodeError> {
    (0..reader.count(1)?).map(|_| decode_server_id(reader.u8()?)).collect()
}

// ---- Steps ---------------------------------------------------------------------------------------------------------

/// Number of bytes that [`put_step`] appends.
#[must_use]
pub fn step_len(step: &TakeoverStep) -> usize {
    match step {
        TakeoverStep::Begin(_) | TakeoverStep::OpenRelays(_) => 1 + 1,
        TakeoverStep::CloseRelays { .. } => 1 + 1 + 8,
        TakeoverStep::Follow(txn) => {
            let change = match &txn.change {
                FollowedChange::OpenSession { .. } => 8 + 4,
                FollowedChange::CloseSession(_) => 8,
                FollowedChange::Znodes(ops) => 4 + ops.iter().map(op_len).sum::<usize>(),
            };
            1 + change + 3 * 8 + 1 + txn.digest.map_or(0, |_| 8)
        }
    }
}

pub(crate) fn put_step(out: &mut Vec<u8>, step: &TakeoverStep) {
    match step {
        TakeoverStep::Begin(phase) => out.put_slice(&[BEGIN, *phase as u8]),
        TakeoverStep::OpenRelays(server) => out.put_slice(&[OPEN_RELAYS, server.0]),
        TakeoverStep::CloseRelays { server, closing } => {
            out.put_slice(&[CLOSE_RELAYS, server.0]);
            out.put_u64_le(closing.0);
        }
        TakeoverStep::Follow(txn) => put_followed(out, txn),
    }
}

fn put_followed(out: &mut Vec<u8>, FollowedTxn { after, zxid, time_ms, digest, change }: &FollowedTxn) {
    match change {
        FollowedChange::OpenSession { id, timeout_ms } => {
            out.put_u8(OPEN_SESSION);
            out.put_u64_le(id.0);
            out.put_u32_le(*timeout_ms);
        }
        FollowedChange::CloseSession(id) => {
            out.put_u8(CLOSE_SESSION);
            out.put_u64_le(id.0);
        }
        FollowedChange::Znodes(ops) => {
            out.put_u8(ZNODES);
            out.put_u32_le(ops.len() as u32);
            for op in ops {
                put_op(out, op);
            }
        }
    }
    out.put_u64_le(after.0);
    out.put_u64_le(zxid.0);
    out.put_i64_le(*time_ms);
    put_option_u64(out, *digest);
}

pub(crate) fn read_step(reader: &mut Reader) -> Result<TakeoverStep, DecodeError> {
    let change = match reader.u8()? {
        BEGIN => return read_phase(reader).map(TakeoverStep::Begin),
        OPEN_RELAYS => return decode_server_id(reader.u8()?).map(TakeoverStep::OpenRelays),
        CLOSE_RELAYS => {
            return Ok(TakeoverStep::CloseRelays { server: decode_server_id(reader.u8()?)?, closing: reader.zxid()? });
        }
        OPEN_SESSION => FollowedChange::OpenSession { id: SessionId(reader.u64()?), timeout_ms: reader.u32()? },
        CLOSE_SESSION => FollowedChange::CloseSession(SessionId(reader.u64()?)),
        ZNODES => {
            let count = reader.count(1 + TEXT_BYTES_MIN)?;
            FollowedChange::Znodes((0..count).map(|_| read_op(reader)).collect::<Result<_, _>>()?)
        }
        _ => return Err(DecodeError::Invalid("step of a takeover")),
    };
    let after = reader.zxid()?;
    let zxid = reader.zxid()?;
    let time_ms = reader.i64()?;
    let digest = reader.option_u64()?;
    Ok(TakeoverStep::Follow(Box::new(FollowedTxn { after, zxid, time_ms, digest, change })))
}

fn op_len(op: &FollowedOp) -> usize {
    let data_len = |data: &Option<Bytes>| 4 + data.as_ref().map_or(0, Bytes::len);
    let after_path = match op {
        FollowedOp::Create { data, acl, kind, .. } => {
            let kind_len = if matches!(kind, NodeKind::Ephemeral(_) | NodeKind::Ttl { .. }) { 9 } else { 1 };
            data_len(data) + codec::acl_len(acl) + kind_len + 4
        }
        FollowedOp::Delete { .. } => 0,
        FollowedOp::SetData { data, .. } => data_len(data) + 4,
        FollowedOp::SetAcl { acl, .. } => codec::acl_len(acl) + 4,
    };
    1 + 4 + op.path().as_str().len() + after_path
}

fn put_op(out: &mut Vec<u8>, op: &FollowedOp) {
    out.put_u8(match op {
        FollowedOp::Create { .. } => CREATE,
        FollowedOp::Delete { .. } => DELETE,
        FollowedOp::SetData { .. } => SET_DATA,
        FollowedOp::SetAcl { .. } => SET_ACL,
    });
    put_text(out, op.path().as_str());
    match op {
        FollowedOp::Create { path: _, data, acl, kind, parent_creations } => {
            codec::put_data(out, data.as_deref());
            codec::put_acl(out, acl);
            codec::put_kind(out, *kind);
            out.put_u32_le(*parent_creations);
        }
        FollowedOp::Delete { path: _ } => {}
        FollowedOp::SetData { path: _, data, version } => {
            codec::put_data(out, data.as_deref());
            out.put_i32_le(*version);
        }
        FollowedOp::SetAcl { path: _, acl, aversion } => {
            codec::put_acl(out, acl);
            out.put_i32_le(*aversion);
        }
    }
}

fn read_op(reader: &mut Reader) -> Result<FollowedOp, DecodeError> {
    let kind = reader.u8()?;
    let path = Path::new_long(reader.text()?).map_err(|_| DecodeError::Invalid("path"))?;
    Ok(match kind {
        CREATE => FollowedOp::Create {
            path,
            data: reader.data()?,
            acl: reader.acl()?,
            kind: reader.kind()?,
            parent_creations: reader.u32()?,
        },
        DELETE => FollowedOp::Delete { path },
        SET_DATA => FollowedOp::SetData { path, data: reader.data()?, version: reader.i32()? },
        SET_ACL => FollowedOp::SetAcl { path, acl: reader.acl()?, aversion: reader.i32()? },
        _ => return Err(DecodeError::Invalid("followed operation")),
    })
}

// ---- Requests ------------------------------------------------------------------------------------------------------

pub(super) fn put_request(out: &mut Vec<u8>, request: &TakeoverRequest) {
    match request {
        TakeoverRequest::Status => out.put_u8(STATUS),
        TakeoverRequest::Switch(Switch { rehearses, stopped, is_forced, is_without_zookeeper, abort_after_ms }) => {
            out.put_u8(SWITCH);
            out.extend([rehearses, is_forced, is_without_zookeeper].map(|flag| u8::from(*flag)));
            out.put_u32_le(*abort_after_ms);
            put_servers(out, stopped.iter());
        }
        TakeoverRequest::Back => out.put_u8(BACK),
        TakeoverRequest::End { is_forced } => out.put_u8(if *is_forced { FORCED_END } else { END }),
        TakeoverRequest::Source(source) => {
            out.put_u8(SOURCE);
            put_source(out, source);
        }
        TakeoverRequest::Sentinel { closing } => {
            out.put_u8(SENTINEL);
            out.put_u64_le(closing.0);
        }
        TakeoverRequest::Relays(RelayReport { relays, sessions, findings }) => {
            let has_findings = *findings != Findings::default();
            out.put_u8(if has_findings { RELAYS_WITH_FINDINGS } else { RELAYS });
            put_relays(out, *relays);
            out.put_u32_le(sessions.len() as u32);
            for session in sessions {
                out.put_u64_le(session.0);
            }
            if has_findings {
                put_text(out, findings.problem.as_deref().unwrap_or_default());
                out.put_u32_le(findings.differences.len() as u32);
                for difference in &findings.differences {
                    put_text(out, difference);
                }
            }
        }
    }
}

pub(super) fn read_request(reader: &mut Reader) -> Result<TakeoverRequest, DecodeError> {
    Ok(match reader.u8()? {
        STATUS => TakeoverRequest::Status,
        SWITCH => TakeoverRequest::Switch(Switch {
            rehearses: reader.bool()?,
            is_forced: reader.bool()?,
            is_without_zookeeper: reader.bool()?,
            abort_after_ms: reader.u32()?,
            stopped: read_servers(reader)?,
        }),
        BACK => TakeoverRequest::Back,
        kind @ (END | FORCED_END) => TakeoverRequest::End { is_forced: kind == FORCED_END },
        SOURCE => TakeoverRequest::Source(read_source(reader)?),
        SENTINEL => TakeoverRequest::Sentinel { closing: reader.zxid()? },
        kind @ (RELAYS | RELAYS_WITH_FINDINGS) => TakeoverRequest::Relays(RelayReport {
            relays: read_relays(reader)?,
            sessions: (0..reader.count(8)?).map(|_| reader.u64().map(SessionId)).collect::<Result<_, _>>()?,
            findings: if kind == RELAYS { Findings::default() } else { read_findings(reader)? },
        }),
        _ => return Err(DecodeError::Invalid("request about a takeover")),
    })
}

fn read_findings(reader: &mut Reader) -> Result<Findings, DecodeError> {
    Ok(Findings {
        problem: Some(reader.text()?).filter(|problem| !problem.is_empty()),
        differences: (0..reader.count(TEXT_BYTES_MIN)?).map(|_| reader.text()).collect::<Result<_, _>>()?,
    })
}

pub(super) fn put_status(out: &mut Vec<u8>, status: &TakeoverStatus) {
    let TakeoverStatus { takeover, source, znodes, sessions, bypassing, relays, obstacles, paused_ms } = status;
    put_takeover(out, takeover);
    put_source(out, source);
    for number in [znodes, sessions, bypassing, paused_ms] {
        out.put_u64_le(*number);
    }
    out.put_u32_le(relays.len() as u32);
    for of_server in relays {
        put_relays(out, *of_server);
    }
    out.put_u32_le(obstacles.len() as u32);
    for obstacle in obstacles {
        put_text(out, obstacle);
    }
}

pub(super) fn read_status(reader: &mut Reader) -> Result<TakeoverStatus, DecodeError> {
    Ok(TakeoverStatus {
        takeover: read_takeover(reader)?,
        source: read_source(reader)?,
        znodes: reader.u64()?,
        sessions: reader.u64()?,
        bypassing: reader.u64()?,
        paused_ms: reader.u64()?,
        relays: (0..reader.count(RELAYS_BYTES)?).map(|_| read_relays(reader)).collect::<Result<_, _>>()?,
        obstacles: (0..reader.count(TEXT_BYTES_MIN)?).map(|_| reader.text()).collect::<Result<_, _>>()?,
    })
}

fn put_source(out: &mut Vec<u8>, source: &Source) {
    let Source { state, address, epoch, lag_ms, problem, late_writes, announces_addresses } = source;
    out.put_u8(*state as u8);
    put_text(out, address);
    out.put_u32_le(epoch.0);
    out.put_u64_le(*lag_ms);
    put_text(out, problem);
    out.put_u64_le(*late_writes);
    out.put_u8((*announces_addresses).into());
}

fn read_source(reader: &mut Reader) -> Result<Source, DecodeError> {
    Ok(Source {
        state: match reader.u8()? {
            0 => SourceState::Disconnected,
            1 => SourceState::Loading,
            2 => SourceState::Live,
            3 => SourceState::Absent,
            _ => return Err(DecodeError::Invalid("state of the connection with ZooKeeper")),
        },
        address: reader.text()?,
        epoch: Epoch(reader.u32()?),
        lag_ms: reader.u64()?,
        problem: reader.text()?,
        late_writes: reader.u64()?,
        announces_addresses: reader.bool()?,
    })
}

fn put_relays(out: &mut Vec<u8>, Relays { server, connections, encrypted }: Relays) {
    out.put_u8(server.0);
    out.put_u32_le(connections);
    out.put_u32_le(encrypted);
}

fn read_relays(reader: &mut Reader) -> Result<Relays, DecodeError> {
    Ok(Relays { server: decode_server_id(reader.u8()?)?, connections: reader.u32()?, encrypted: reader.u32()? })
}

#[cfg(test)]
pub(crate) mod tests {
    use alloc::vec;
    use core::fmt::Debug;

    use super::*;
    use crate::{Acl, AclEntry, Perms};

    /// One step of each kind.
    pub(crate) fn steps() -> Vec<TakeoverStep> {
        let path = || Path::new("/a/b").unwrap();
        let data = Some(Bytes::from_static(b"blue"));
        let acl = Acl::new(vec![AclEntry { perms: Perms::READ, scheme: "sasl".into(), id: "kafka".into() }]);
        let kind = NodeKind::Ephemeral(SessionId(9));
        let ops = vec![
            FollowedOp::Create { path: path(), data: None, acl: Acl::OPEN, kind, parent_creations: 3 },
            FollowedOp::SetData { path: path(), data, version: -7 },
            FollowedOp::SetAcl { path: path(), acl, aversion: 2 },
            FollowedOp::Delete { path: path() },
        ];
        let follow = |digest, change| {
            TakeoverStep::Follow(Box::new(FollowedTxn { after: Zxid(1), zxid: Zxid(2), time_ms: 3, digest, change }))
        };
        let mut steps = vec![
            TakeoverStep::OpenRelays(ServerId(2)),
            TakeoverStep::CloseRelays { server: ServerId(3), closing: Zxid(8) },
            follow(Some(4), FollowedChange::Znodes(ops)),
            follow(None, FollowedChange::Znodes(Vec::new())),
            follow(None, FollowedChange::OpenSession { id: SessionId(9), timeout_ms: 4_000 }),
            follow(Some(5), FollowedChange::CloseSession(SessionId(9))),
        ];
        steps.extend(Phase::ALL.map(TakeoverStep::Begin));
        steps
    }

    /// Checks that the value is decoded as it was, and no part of its encoding is. Returns the length of the encoding.
    fn check<T: Debug + PartialEq>(
        value: &T,
        put: fn(&mut Vec<u8>, &T),
        read: fn(&mut Reader) -> Result<T, DecodeError>,
    ) -> usize {
        let mut out = Vec::new();
        put(&mut out, value);
        let bytes = Bytes::from(out);
        assert_eq!(read(&mut Reader::new(bytes.clone())).as_ref(), Ok(value));
        assert!((0..bytes.len()).all(|cut| read(&mut Reader::new(bytes.slice(..cut))).is_err()), "{value:?}");
        bytes.len()
    }

    #[test]
    fn steps_round_trip_with_their_announced_length() {
        for step in steps() {
            assert_eq!(check(&step, put_step, read_step), step_len(&step), "{step:?}");
        }
    }

    #[test]
    fn requests_and_their_answers_round_trip() {
        let address = "b.example:2888".into();
        let problem = "closed".into();
        let source = Source { address, epoch: Epoch(7), lag_ms: 4, late_writes: 2, ..Source::absent(problem) };
        let source = Source { announces_addresses: true, ..source };
        let relays = Relays { server: ServerId(2), connections: 5, encrypted: 1 };
        let switch = Switch { is_forced: true, stopped: vec![ServerId(3)], abort_after_ms: 9, ..Switch::default() };
        for request in [
            TakeoverRequest::Status,
            TakeoverRequest::Switch(switch),
            TakeoverRequest::Back,
            TakeoverRequest::End { is_forced: false },
            TakeoverRequest::End { is_forced: true },
            TakeoverRequest::Source(source.clone()),
            TakeoverRequest::Sentinel { closing: Zxid(6) },
            TakeoverRequest::Relays(RelayReport {
                relays,
                sessions: vec![SessionId(1), SessionId(2)],
                findings: Findings::default(),
            }),
            TakeoverRequest::Relays(RelayReport {
                relays,
                sessions: vec![],
                findings: Findings { problem: Some("closed".into()), differences: vec!["no ACLs".into()] },
            }),
        ] {
            check(&request, put_request, read_request);
        }
        let compared = Some(Comparison { zxid: Zxid(4), is_equal: true, needs_ascii: false });
        let relaying = [ServerId(1), ServerId(2)].into();
        let takeover = Takeover { phase: Phase::Closing, since: Zxid(9), followed: Some(Zxid(5)), compared, relaying };
        check(&Takeover::new(Zxid(1)), put_takeover, read_takeover);
        let relays = vec![relays];
        let obstacles = vec!["behind".into()];
        let status =
            TakeoverStatus { takeover, source, znodes: 1, sessions: 2, bypassing: 3, relays, obstacles, paused_ms: 4 };
        check(&status, put_status, read_status);
    }
}
