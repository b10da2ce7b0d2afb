//! `LogRecord`, `Txn`: the txns in ZooKeeper's log (`TxnHeader`, `SerializeUtils`).

use alloc::vec::Vec;

use quorate_types::zookeeper::owner;
use quorate_types::{SessionId, Zxid};

use super::TreeDigest;
use crate::{Acl, DecodeError, OpCode, Reader, Text};

// Types of txns that are missing in `OpCode`, because clients cannot request them.
/// A failed operation.
const ERROR: i32 = -1;
/// The beginning of a session.
const OPEN_SESSION: i32 = -10;
/// The deletion of an expired container or TTL znode.
const DELETE_CONTAINER: i32 = 20;

/// The length of a digest after a txn.
const DIGEST_BYTES: usize = 12;

/// The length of the shortest operation in a multi.
const OPERATION_BYTES_MIN: usize = 8;

#[derive(Clone, Debug, PartialEq)]
pub struct LogRecord<'a> {
    /// The session that made the request.
    pub session: SessionId,
    pub zxid: Zxid,
    /// Time by the leader's clock, in ms since the Unix epoch.
    pub time_ms: i64,
    pub txn: Txn<'a>,
    /// The digest of all znodes after this txn.
    pub digest: Option<TreeDigest>,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Txn<'a> {
    OpenSession {
        timeout_ms: i32,
    },
    /// The session ends, and its ephemerals are deleted.
    CloseSession {
        /// Ephemerals of the session, listed since ZooKeeper 3.6. The list may be incomplete, but the txn deletes all
        /// ephemerals of the session.
        paths: Vec<Text<'a>>,
    },
    Create(Created<'a>),
    Delete {
        path: Text<'a>,
    },
    SetData {
        path: Text<'a>,
        /// `None` is null.
        data: Option<&'a [u8]>,
        /// The new version.
        version: i32,
    },
    SetAcl {
        path: Text<'a>,
        /// `None` is null.
        acl: Option<Vec<Acl<'a>>>,
        /// The new ACL version.
        aversion: i32,
    },
    /// Several changes, applied atomically.
    Multi(Vec<Txn<'a>>),
    /// A successful check of a version. Changes nothing.
    Check,
    /// A failed operation. Changes nothing. If it is part of a multi, the other operations change nothing either.
    Error,
}

/// A created znode.
#[derive(Clone, Debug, PartialEq)]
pub struct Created<'a> {
    pub path: Text<'a>,
    /// `None` is null.
    pub data: Option<&'a [u8]>,
    /// `None` is null.
    pub acl: Option<Vec<Acl<'a>>>,
    /// Encodes the znode's kind: see [`owner::kind`].
    pub owner: u64,
    /// The number of children ever created under the parent, including this one. `None` in logs of versions before 3.4.
    pub parent_creations: Option<i32>,
}

impl<'a> LogRecord<'a> {
    /// Decodes the complete entry of a record.
    pub fn decode(entry: &'a [u8]) -> Result<LogRecord<'a>, DecodeError> {
        let reader = &mut Reader::new(entry);
        let session = SessionId(reader.u64()?);
        let _xid = reader.i32()?;
        let zxid = Zxid(reader.u64()?);
        let time_ms = reader.i64()?;
        let kind = reader.i32()?;
        let txn = Txn::decode(kind, session, reader)?;
        let digest = match reader.rest().len() {
            ..DIGEST_BYTES => None,
            _ => Some(TreeDigest { version: reader.i32()?, value: reader.u64()? }),
        };
        Ok(LogRecord { session, zxid, time_ms, txn, digest })
    }
}

impl<'a> Txn<'a> {
    fn decode(kind: i32, session: SessionId, reader: &mut Reader<'a>) -> Result<Txn<'a>, DecodeError> {
        let opcode = match kind {
            ERROR => return reader.i32().map(|_| Txn::Error),
            OPEN_SESSION => return Ok(Txn::OpenSession { timeout_ms: reader.i32()? }),
            DELETE_CONTAINER => OpCode::Delete,
            _ => OpCode::from_number(kind).ok_or(DecodeError::Operation(kind))?,
        };
        match opcode {
            OpCode::CloseSession => return Ok(Txn::CloseSession { paths: decode_closed_paths(reader) }),
            OpCode::Multi => {
                let operations = reader.vec(OPERATION_BYTES_MIN, |reader| decode_operation(session, reader))?;
                return Ok(Txn::Multi(operations.unwrap_or_default()));
            }
            _ => {}
        }
        let path = reader.text()?;
        Ok(match opcode {
            OpCode::Create | OpCode::Create2 | OpCode::CreateTtl | OpCode::CreateContainer => {
                Txn::Create(decode_created(path, opcode, session, reader)?)
            }
            OpCode::Delete => Txn::Delete { path },
            OpCode::SetData | OpCode::Reconfig => Txn::SetData { path, data: reader.buffer()?, version: reader.i32()? },
            OpCode::SetAcl => Txn::SetAcl { path, acl: Acl::decode_all(reader)?, aversion: reader.i32()? },
            OpCode::Check => reader.i32().map(|_| Txn::Check)?,
            _ => return Err(DecodeError::Operation(kind)),
        })
    }
}

/// Decodes an operation of a multi: its type, its length, and its fields.
fn decode_operation<'a>(session: SessionId, reader: &mut Reader<'a>) -> Result<Txn<'a>, DecodeError> {
    let kind = reader.i32()?;
    let body = reader.buffer()?.unwrap_or_default();
    // Rejected before their fields are decoded, so that nested multis cannot cause unlimited recursion.
    if [OPEN_SESSION, OpCode::CloseSession.number(), OpCode::Multi.number()].contains(&kind) {
        return Err(DecodeError::Operation(kind));
    }
    Txn::decode(kind, session, &mut Reader::new(body))
}

fn decode_created<'a>(
    path: Text<'a>,
    opcode: OpCode,
    session: SessionId,
    reader: &mut Reader<'a>,
) -> Result<Created<'a>, DecodeError> {
    let data = reader.buffer()?;
    let acl = Acl::decode_all(reader)?;
    let is_ephemeral = matches!(opcode, OpCode::Create | OpCode::Create2) && reader.bool()?;
    let parent_creations = if reader.rest().is_empty() { None } else { Some(reader.i32()?) };
    let owner = match opcode {
        OpCode::CreateTtl => owner::TTL | reader.u64()?,
        OpCode::CreateContainer => owner::CONTAINER,
        _ if is_ephemeral => session.0,
        _ => 0,
    };
    // -1 means unknown, as in `DataTree.createNode`.
    Ok(Created { path, data, acl, owner, parent_creations: parent_creations.filter(|creations| *creations != -1) })
}

/// Decodes the ephemerals that were deleted with a session. Whether ZooKeeper lists them depends on its version and
/// configuration. If there is no list, a digest or nothing follows instead.
fn decode_closed_paths<'a>(reader: &mut Reader<'a>) -> Vec<Text<'a>> {
    let mut ahead = reader.clone();
    let paths = ahead.vec(4, |reader| reader.text()).ok().flatten();
    match paths.filter(|paths| paths.iter().all(|path| path.0.is_some_and(|path| path.starts_with(b"/")))) {
        Some(paths) => {
            *reader = ahead;
            paths
        }
        None => Vec::new(),
    }
}
