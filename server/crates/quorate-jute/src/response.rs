//! `Response`: the reply to a request. `Notification`: the event of a watch.

use alloc::vec::Vec;

use bytes::{BufMut, BytesMut};
use quorate_types::{Stat, Zxid};

use crate::record::decode_stat;
use crate::request::{MultiHeader, decode_texts};
use crate::writer::Put;
use crate::{Acl, DecodeError, OpCode, Reader, Text};

/// The xid of every notification.
pub const NOTIFICATION_XID: i32 = -1;

/// The xid of every ping, and of its reply.
pub const PING_XID: i32 = -2;

/// The state in every notification (`Watcher.Event.KeeperState.SyncConnected`).
const CONNECTED: i32 = 3;

/// The kind of an error among the results of a multi (`ZooDefs.OpCode.error`).
const ERROR: i32 = -1;

/// Precedes every reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ReplyHeader {
    pub xid: i32,
    /// The last txn that the server has applied.
    pub zxid: Zxid,
    /// 0 for success, or else a `KeeperException.Code`. After an error, nothing follows the header.
    pub error: i32,
}

impl ReplyHeader {
    /// [`Response::decode`] decodes the rest of the message.
    pub fn decode(reader: &mut Reader<'_>) -> Result<ReplyHeader, DecodeError> {
        Ok(ReplyHeader { xid: reader.i32()?, zxid: Zxid(reader.u64()?), error: reader.i32()? })
    }

    pub fn encode(&self, out: &mut BytesMut) {
        out.put_i32(self.xid);
        out.put_u64(self.zxid.0);
        out.put_i32(self.error);
    }
}

/// The part of a successful reply after its header. The comment of each variant names the operations with such a reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Response<'a> {
    /// To operations that are not named below.
    Empty,
    /// To [`OpCode::Create`] and [`OpCode::Sync`].
    Path(Text<'a>),
    /// To [`OpCode::Create2`], [`OpCode::CreateContainer`] and [`OpCode::CreateTtl`].
    Created(Text<'a>, Stat),
    /// To [`OpCode::Exists`], [`OpCode::SetData`] and [`OpCode::SetAcl`].
    Stat(Stat),
    /// To [`OpCode::GetData`] and [`OpCode::Reconfig`].
    Data(Option<&'a [u8]>, Stat),
    /// To [`OpCode::GetAcl`].
    Acl(Vec<Acl<'a>>, Stat),
    /// To [`OpCode::GetChildren`] and [`OpCode::GetEphemerals`].
    Names(Vec<Text<'a>>),
    /// To [`OpCode::GetChildren2`].
    Children(Vec<Text<'a>>, Stat),
    /// To [`OpCode::Multi`] and [`OpCode::MultiRead`].
    Multi(Vec<OpResult<'a>>),
    /// To [`OpCode::GetAllChildrenNumber`].
    Count(i32),
    /// To [`OpCode::AddWatch`]: an error code of 0, which Java's client requires.
    NoError,
    /// To [`OpCode::Sasl`].
    Token(Option<&'a [u8]>),
    /// To [`OpCode::WhoAmI`]: pairs of a scheme and a user name.
    Identities(Vec<(Text<'a>, Text<'a>)>),
}

/// The result of one operation of a multi.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OpResult<'a> {
    /// Of [`OpCode::Create`].
    Path(Text<'a>),
    /// Of all other operations that create.
    Created(Text<'a>, Stat),
    /// Of [`OpCode::Delete`].
    Deleted,
    /// Of [`OpCode::SetData`].
    Changed(Stat),
    /// Of [`OpCode::Check`].
    Checked,
    /// Of [`OpCode::GetData`].
    Data(Option<&'a [u8]>, Stat),
    /// Of [`OpCode::GetChildren`].
    Names(Vec<Text<'a>>),
    /// A `KeeperException.Code`. In a failed multi, all operations before the failed one have the code 0, and all after
    /// it have -2.
    Error(i32),
}

impl<'a> OpResult<'a> {
    fn decode(kind: i32, reader: &mut Reader<'a>) -> Result<OpResult<'a>, DecodeError> {
        Ok(match (kind, OpCode::from_number(kind)) {
            (ERROR, _) => OpResult::Error(reader.i32()?),
            (_, Some(OpCode::Create)) => OpResult::Path(reader.text()?),
            (_, Some(OpCode::Create2)) => OpResult::Created(reader.text()?, decode_stat(reader)?),
            (_, Some(OpCode::Delete)) => OpResult::Deleted,
            (_, Some(OpCode::SetData)) => OpResult::Changed(decode_stat(reader)?),
            (_, Some(OpCode::Check)) => OpResult::Checked,
            (_, Some(OpCode::GetData)) => OpResult::Data(reader.buffer()?, decode_stat(reader)?),
            (_, Some(OpCode::GetChildren)) => OpResult::Names(decode_texts(reader)?),
            _ => return Err(DecodeError::Operation(kind)),
        })
    }

    pub fn encode(&self, out: &mut BytesMut) {
        let (kind, error) = match self {
            OpResult::Path(_) => (OpCode::Create.number(), 0),
            OpResult::Created(..) => (OpCode::Create2.number(), 0),
            OpResult::Deleted => (OpCode::Delete.number(), 0),
            OpResult::Changed(_) => (OpCode::SetData.number(), 0),
            OpResult::Checked => (OpCode::Check.number(), 0),
            OpResult::Data(..) => (OpCode::GetData.number(), 0),
            OpResult::Names(_) => (OpCode::GetChildren.number(), 0),
            OpResult::Error(error) => (ERROR, *error),
        };
        MultiHeader { kind, done: false, error }.encode(out);
        match self {
            OpResult::Path(path) => out.put_text(*path),
            OpResult::Created(path, stat) => {
                out.put_text(*path);
                out.put_stat(stat);
            }
            OpResult::Deleted | OpResult::Checked => {}
            OpResult::Changed(stat) => out.put_stat(stat),
            OpResult::Data(data, stat) => {
                out.put_buffer(*data);
                out.put_stat(stat);
            }
            OpResult::Names(names) => put_texts(names, out),
            OpResult::Error(error) => out.put_i32(*error),
        }
    }
}

impl<'a> Response<'a> {
    /// Decodes the part of the reply to `opcode` that follows the header.
    pub fn decode(opcode: OpCode, reader: &mut Reader<'a>) -> Result<Response<'a>, DecodeError> {
        Ok(match opcode {
            OpCode::Create | OpCode::Sync => Response::Path(reader.text()?),
            OpCode::Create2 | OpCode::CreateContainer | OpCode::CreateTtl => {
                Response::Created(reader.text()?, decode_stat(reader)?)
            }
            OpCode::Exists | OpCode::SetData | OpCode::SetAcl => Response::Stat(decode_stat(reader)?),
            OpCode::GetData | OpCode::Reconfig => Response::Data(reader.buffer()?, decode_stat(reader)?),
            OpCode::GetAcl => Response::Acl(Acl::decode_all(reader)?.unwrap_or_default(), decode_stat(reader)?),
            OpCode::GetChildren | OpCode::GetEphemerals => Response::Names(decode_texts(reader)?),
            OpCode::GetChildren2 => Response::Children(decode_texts(reader)?, decode_stat(reader)?),
            OpCode::Multi | OpCode::MultiRead => {
                let mut results = Vec::new();
                loop {
                    let header = MultiHeader::decode(reader)?;
                    if header.done {
                        break Response::Multi(results);
                    }
                    results.push(OpResult::decode(header.kind, reader)?);
                }
            }
            OpCode::GetAllChildrenNumber => Response::Count(reader.i32()?),
            OpCode::AddWatch => reader.i32().map(|_| Response::NoError)?,
            OpCode::Sasl => Response::Token(reader.buffer()?),
            OpCode::WhoAmI => {
                Response::Identities(reader.vec(8, |reader| Ok((reader.text()?, reader.text()?)))?.unwrap_or_default())
            }
            OpCode::Delete
            | OpCode::Ping
            | OpCode::Check
            | OpCode::CheckWatches
            | OpCode::RemoveWatches
            | OpCode::Auth
            | OpCode::SetWatches
            | OpCode::SetWatches2
            | OpCode::CloseSession => Response::Empty,
        })
    }

    pub fn encode(&self, out: &mut BytesMut) {
        match self {
            Response::Empty => {}
            Response::Path(path) => out.put_text(*path),
            Response::Created(path, stat) => {
                out.put_text(*path);
                out.put_stat(stat);
            }
            Response::Stat(stat) => out.put_stat(stat),
            Response::Data(data, stat) => {
                out.put_buffer(*data);
                out.put_stat(stat);
            }
            Response::Acl(acl, stat) => {
                Acl::encode_all(Some(acl), out);
                out.put_stat(stat);
            }
            Response::Names(names) => put_texts(names, out),
            Response::Children(names, stat) => {
                put_texts(names, out);
                out.put_stat(stat);
            }
            Response::Multi(results) => {
                for result in results {
                    result.encode(out);
                }
                MultiHeader::END.encode(out);
            }
            Response::Count(count) => out.put_i32(*count),
            Response::NoError => out.put_i32(0),
            Response::Token(token) => out.put_buffer(*token),
            Response::Identities(identities) => {
                out.put_count(Some(identities.len()));
                for (scheme, user) in identities {
                    out.put_text(*scheme);
                    out.put_text(*user);
                }
            }
        }
    }
}

fn put_texts(texts: &[Text<'_>], out: &mut BytesMut) {
    out.put_count(Some(texts.len()));
    for text in texts {
        out.put_text(*text);
    }
}

/// The part of a notification after its header (`WatcherEvent`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Notification<'a> {
    /// The number of the event's type (`Watcher.Event.EventType`).
    pub kind: i32,
    pub path: Text<'a>,
}

impl<'a> Notification<'a> {
    pub const CREATED: i32 = 1;
    pub const DELETED: i32 = 2;
    pub const DATA_CHANGED: i32 = 3;
    /// A child was created or deleted.
    pub const CHILDREN_CHANGED: i32 = 4;

    /// Decodes the part of a notification that follows the [`ReplyHeader`].
    pub fn decode(reader: &mut Reader<'a>) -> Result<Notification<'a>, DecodeError> {
        let kind = reader.i32()?;
        let _state = reader.i32()?;
        Ok(Notification { kind, path: reader.text()? })
    }

    pub fn encode(&self, out: &mut BytesMut) {
        out.put_i32(self.kind);
        out.put_i32(CONNECTED);
        out.put_text(self.path);
    }
}
