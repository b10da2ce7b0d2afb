//! The binary format of requests that a follower forwards to its leader.

mod caller;
mod tenant;

use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use bytes::BufMut;
use core::num::NonZeroI64;

use self::caller::{put_caller, read_caller};
use self::tenant::{put_tenant_change, read_tenant_change};
use crate::codec::members::{decode_server_id, put_change, read_change};
use crate::codec::session_list::{put_query, read_query};
use crate::codec::{self, DecodeError, Reader, put_acl_entries, put_option_u64, takeover};
use crate::{
    AclEntry, Consistency, CreateMode, LeaderOp, Path, Precondition, Proposal, Reconfigure, Request, RequestId,
    Restore, SessionId, SessionSecret, TimelineClaim, Update, WriteOp, Zxid, limits,
};

/// Minimum length of a write: its kind, the length prefix of its path, and a precondition.
const WRITE_BYTES_MIN: usize = 1 + 4 + 1;

/// The operation of a forwarded request.
#[derive(Clone, Debug, PartialEq)]
pub enum Forwarded {
    Propose(Proposal),
    Leader(LeaderOp),
}

/// An operation that has a binary format.
pub trait Encode {
    /// Appends the operation to `out`.
    fn put(&self, out: &mut Vec<u8>);

    /// Whether the operation may change a quota, for which the leader has to know if its caller is an operator.
    fn depends_on_admin_scope(&self) -> bool {
        false
    }
}

impl Encode for Forwarded {
    fn depends_on_admin_scope(&self) -> bool {
        matches!(self, Forwarded::Propose(op) if op.depends_on_admin_scope())
    }

    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Forwarded::Propose(op) => op.put(out),
            Forwarded::Leader(op) => op.put(out),
        }
    }
}

/// Appends the fields of a request that the leader needs. The deadline is not among them, because the clocks of two
/// servers differ: followers send the remaining time instead.
pub fn put_request(out: &mut Vec<u8>, request: &Request<impl Encode>) {
    put_caller(out, &request.caller, request.op.depends_on_admin_scope());
    match &request.session {
        None => out.put_u8(0),
        Some((id, secret)) => {
            out.put_u8(1 + u8::from(request.is_by_operator));
            out.put_u64_le(id.0);
            out.put_slice(&secret.0);
        }
    }
    match &request.request_id {
        None => out.put_u8(0),
        Some(id) => {
            out.put_u8(1 + u8::from(request.in_doubt_since_ms.is_some()));
            out.put_u128_le(id.client);
            out.put_u64_le(id.sequence);
            out.put_u64_le(id.acknowledged_through);
            if let Some(since_ms) = request.in_doubt_since_ms {
                out.put_i64_le(since_ms.get());
            }
        }
    }
    request.op.put(out);
}

/// Reads a request that [`put_request`] has written. The fields that are not sent have their defaults.
pub fn read_request(reader: &mut Reader) -> Result<Request<Forwarded>, DecodeError> {
    let caller = read_caller(reader)?;
    let session_kind = reader.u8()?;
    let session = match session_kind {
        0 => None,
        1 | 2 => Some((SessionId(reader.u64()?), SessionSecret(reader.array()?))),
        _ => return Err(DecodeError::Invalid("session of a request")),
    };
    let id_kind = reader.u8()?;
    let request_id = match id_kind {
        0 => None,
        1 | 2 => {
            Some(RequestId { client: reader.u128()?, sequence: reader.u64()?, acknowledged_through: reader.u64()? })
        }
        _ => return Err(DecodeError::Invalid("id of a request")),
    };
    let in_doubt_since_ms = if id_kind == 2 { NonZeroI64::new(reader.i64()?) } else { None };
    Ok(Request {
        op: read_op(reader)?,
        caller: Arc::new(caller),
        session,
        is_by_operator: session_kind == 2,
        min_zxid: Zxid::ZERO,
        timeline: TimelineClaim::AssumedCurrent,
        consistency: Consistency::default(),
        request_id,
        in_doubt_since_ms,
        deadline_ms: u64::MAX,
        origin: None,
    })
}

const WRITE: u8 = 1;
const MULTI: u8 = 2;
const DELETE_TREE: u8 = 3;
const OPEN_SESSION: u8 = 4;
const CLOSE_SESSION: u8 = 5;
const MEMBERS: u8 = 6;
const RECONFIGURE: u8 = 7;
const TRANSFER_LEADERSHIP: u8 = 8;
const RESTORE: u8 = 9;
const BIND_SESSION: u8 = 10;
const TENANT: u8 = 11;
const SESSIONS: u8 = 12;
const TAKEOVER_STEP: u8 = 13;
const TAKEOVER_REQUEST: u8 = 14;

impl Encode for Proposal {
    fn depends_on_admin_scope(&self) -> bool {
        matches!(self, Proposal::Update(update) if update.depends_on_admin_scope())
    }

    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Proposal::Update(update) => update.put(out),
            Proposal::Reconfigure(Reconfigure { change, if_version }) => {
                out.put_u8(RECONFIGURE);
                put_change(out, change);
                put_option_u64(out, if_version.map(|version| version.0));
            }
        }
    }
}

impl Encode for Update {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Update::Write(op) => {
                out.put_u8(WRITE);
                put_write_op(out, op);
            }
            Update::Multi(ops) => {
                out.put_u8(MULTI);
                out.put_u32_le(ops.len() as u32);
                for op in ops {
                    put_write_op(out, op);
                }
            }
            Update::DeleteTree { path, max } => {
                out.put_u8(DELETE_TREE);
                codec::put_text(out, path.as_str());
                out.put_u32_le(*max);
            }
            Update::OpenSession { timeout_ms, secret } => {
                out.put_u8(OPEN_SESSION);
                out.put_u32_le(*timeout_ms);
                out.put_slice(&secret.0);
            }
            Update::BindSession => out.put_u8(BIND_SESSION),
            Update::CloseSession => out.put_u8(CLOSE_SESSION),
            Update::Restore(step) => {
                out.put_u8(RESTORE);
                step.encode(out);
            }
            Update::Tenant(change) => {
                out.put_u8(TENANT);
                put_tenant_change(out, change);
            }
            Update::Takeover(step) => {
                out.put_u8(TAKEOVER_STEP);
                takeover::put_step(out, step);
            }
        }
    }
}

impl Encode for LeaderOp {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            LeaderOp::Members => out.put_u8(MEMBERS),
            LeaderOp::TransferLeadership { target } => {
                out.put_u8(TRANSFER_LEADERSHIP);
                // 0 means no target: server ids begin at 1.
                out.put_u8(target.map_or(0, |target| target.0));
            }
            LeaderOp::Sessions(query) => {
                out.put_u8(SESSIONS);
                put_query(out, *query);
            }
            LeaderOp::Takeover(request) => {
                out.put_u8(TAKEOVER_REQUEST);
                takeover::put_request(out, request);
            }
        }
    }
}

fn read_op(reader: &mut Reader) -> Result<Forwarded, DecodeError> {
    let update = match reader.u8()? {
        WRITE => Update::Write(read_write_op(reader)?),
        MULTI => {
            let count = reader.count(WRITE_BYTES_MIN)?;
            if count > limits::HIGHEST_MULTI_OPS {
                return Err(DecodeError::Invalid("count of a multi's operations"));
            }
            let mut ops = Vec::with_capacity(count);
            for _ in 0..count {
                ops.push(read_write_op(reader)?);
            }
            Update::Multi(ops)
        }
        DELETE_TREE => Update::DeleteTree { path: read_path(reader)?, max: reader.u32()? },
        OPEN_SESSION => Update::OpenSession { timeout_ms: reader.u32()?, secret: SessionSecret(reader.array()?) },
        BIND_SESSION => Update::BindSession,
        CLOSE_SESSION => Update::CloseSession,
        RESTORE => Update::Restore(Restore::decode(reader)?),
        TENANT => Update::Tenant(read_tenant_change(reader)?),
        TAKEOVER_STEP => Update::Takeover(takeover::read_step(reader)?),
        TAKEOVER_REQUEST => {
            return Ok(Forwarded::Leader(LeaderOp::Takeover(Box::new(takeover::read_request(reader)?))));
        }
        RECONFIGURE => {
            let change = read_change(reader)?;
            let if_version = reader.option_u64()?.map(Zxid);
            return Ok(Forwarded::Propose(Proposal::Reconfigure(Reconfigure { change, if_version })));
        }
        MEMBERS => return Ok(Forwarded::Leader(LeaderOp::Members)),
        SESSIONS => return Ok(Forwarded::Leader(LeaderOp::Sessions(read_query(reader)?))),
        TRANSFER_LEADERSHIP => {
            let target = match reader.u8()? {
                0 => None,
                id => Some(decode_server_id(id)?),
            };
            return Ok(Forwarded::Leader(LeaderOp::TransferLeadership { target }));
        }
        _ => return Err(DecodeError::Invalid("operation")),
    };
    Ok(Forwarded::Propose(Proposal::Update(update)))
}

const CREATE: u8 = 1;
const DELETE: u8 = 2;
const SET_DATA: u8 = 3;
const SET_ACL: u8 = 4;
const CHECK: u8 = 5;

fn put_write_op(out: &mut Vec<u8>, op: &WriteOp) {
    match op {
        WriteOp::Create { path, data, acl, mode, parents } => {
            out.put_u8(CREATE);
            codec::put_text(out, path.as_str());
            codec::put_data(out, data.as_deref());
            put_acl_entries(out, acl);
            put_mode(out, *mode);
            out.put_u8(u8::from(*parents));
        }
        WriteOp::Delete { path, precondition } => {
            out.put_u8(DELETE);
            codec::put_text(out, path.as_str());
            put_precondition(out, *precondition);
        }
        WriteOp::SetData { path, data, precondition, create } => {
            out.put_u8(SET_DATA);
            codec::put_text(out, path.as_str());
            codec::put_data(out, data.as_deref());
            put_precondition(out, *precondition);
            match create {
                None => out.put_u8(0),
                Some(acl) => {
                    out.put_u8(1);
                    put_acl_entries(out, acl);
                }
            }
        }
        WriteOp::SetAcl { path, acl, precondition } => {
            out.put_u8(SET_ACL);
            codec::put_text(out, path.as_str());
            put_acl_entries(out, acl);
            put_precondition(out, *precondition);
        }
        WriteOp::Check { path, precondition } => {
            out.put_u8(CHECK);
            codec::put_text(out, path.as_str());
            put_precondition(out, *precondition);
        }
    }
}

fn read_write_op(reader: &mut Reader) -> Result<WriteOp, DecodeError> {
    Ok(match reader.u8()? {
        CREATE => {
            let text = reader.text()?;
            let data = reader.data()?;
            let acl = read_acl_entries(reader)?;
            let mode = read_mode(reader)?;
            // The path of a sequential create may end with a slash.
            let path = match mode.is_sequential() {
                true => Path::new_long_sequential_prefix(text),
                false => Path::new_long(text),
            };
            let path = path.map_err(|_| DecodeError::Invalid("path"))?;
            WriteOp::Create { path, data, acl, mode, parents: reader.bool()? }
        }
        DELETE => WriteOp::Delete { path: read_path(reader)?, precondition: read_precondition(reader)? },
        SET_DATA => WriteOp::SetData {
            path: read_path(reader)?,
            data: reader.data()?,
            precondition: read_precondition(reader)?,
            create: if reader.bool()? { Some(read_acl_entries(reader)?) } else { None },
        },
        SET_ACL => WriteOp::SetAcl {
            path: read_path(reader)?,
            acl: read_acl_entries(reader)?,
            precondition: read_precondition(reader)?,
        },
        CHECK => WriteOp::Check { path: read_path(reader)?, precondition: read_precondition(reader)? },
        _ => return Err(DecodeError::Invalid("write")),
    })
}

fn read_path(reader: &mut Reader) -> Result<Path, DecodeError> {
    Path::new_long(reader.text()?).map_err(|_| DecodeError::Invalid("path"))
}

/// Reads ACL entries as the client sent them. The leader validates them later.
fn read_acl_entries(reader: &mut Reader) -> Result<Vec<AclEntry>, DecodeError> {
    let count = reader.u32()?;
    reader.acl_entries(count)
}

fn put_mode(out: &mut Vec<u8>, mode: CreateMode) {
    let (tag, ttl_ms) = match mode {
        CreateMode::Persistent => (0, None),
        CreateMode::PersistentSequential => (1, None),
        CreateMode::Ephemeral => (2, None),
        CreateMode::EphemeralSequential => (3, None),
        CreateMode::Container => (4, None),
        CreateMode::Ttl { ttl_ms } => (5, Some(ttl_ms)),
        CreateMode::TtlSequential { ttl_ms } => (6, Some(ttl_ms)),
    };
    out.put_u8(tag);
    if let Some(ttl_ms) = ttl_ms {
        out.put_u64_le(ttl_ms);
    }
}

fn read_mode(reader: &mut Reader) -> Result<CreateMode, DecodeError> {
    Ok(match reader.u8()? {
        0 => CreateMode::Persistent,
        1 => CreateMode::PersistentSequential,
        2 => CreateMode::Ephemeral,
        3 => CreateMode::EphemeralSequential,
        4 => CreateMode::Container,
        5 => CreateMode::Ttl { ttl_ms: reader.u64()? },
        6 => CreateMode::TtlSequential { ttl_ms: reader.u64()? },
        _ => return Err(DecodeError::Invalid("create mode")),
    })
}

fn put_precondition(out: &mut Vec<u8>, precondition: Precondition) {
    match precondition {
        Precondition::None => out.put_u8(0),
        Precondition::Version(version) => {
            out.put_u8(1);
            out.put_i32_le(version);
        }
        Precondition::Mzxid(zxid) => {
            out.put_u8(2);
            out.put_u64_le(zxid.0);
        }
        Precondition::NotExists => out.put_u8(3),
    }
}

fn read_precondition(reader: &mut Reader) -> Result<Precondition, DecodeError> {
    Ok(match reader.u8()? {
        0 => Precondition::None,
        1 => Precondition::Version(reader.i32()?),
        2 => Precondition::Mzxid(Zxid(reader.u64()?)),
        3 => Precondition::NotExists,
        _ => return Err(DecodeError::Invalid("precondition")),
    })
}

#[cfg(test)]
mod tests;
