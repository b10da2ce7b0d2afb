//! `Request`: the messages that a client sends after the handshake.

use alloc::vec::Vec;

use bytes::{BufMut, BytesMut};
use quorate_types::Zxid;

use crate::writer::Put;
use crate::{Acl, DecodeError, OpCode, Reader, Text};

/// The xid of a ping.
pub const PING_XID: i32 = -2;

/// The xid that most clients use for [`OpCode::Auth`].
pub const AUTH_XID: i32 = -4;

/// The xid that most clients use for [`OpCode::SetWatches`].
pub const SET_WATCHES_XID: i32 = -8;

/// Precedes every request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestHeader {
    /// Chosen by the client, and repeated in the reply.
    pub xid: i32,
    /// The number of the operation, which may be unknown.
    pub opcode: i32,
}

impl RequestHeader {
    /// [`Request::decode`] decodes the rest of the message.
    pub fn decode(reader: &mut Reader<'_>) -> Result<RequestHeader, DecodeError> {
        Ok(RequestHeader { xid: reader.i32()?, opcode: reader.i32()? })
    }

    pub fn encode(&self, out: &mut BytesMut) {
        out.put_i32(self.xid);
        out.put_i32(self.opcode);
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Request<'a> {
    /// [`OpCode::Create`] and the other operations that create.
    Create(Create<'a>),
    Delete {
        path: Text<'a>,
        version: i32,
    },
    Exists {
        path: Text<'a>,
        watch: bool,
    },
    GetData {
        path: Text<'a>,
        watch: bool,
    },
    SetData {
        path: Text<'a>,
        data: Option<&'a [u8]>,
        version: i32,
    },
    GetAcl {
        path: Text<'a>,
    },
    SetAcl {
        path: Text<'a>,
        acl: Option<Vec<Acl<'a>>>,
        version: i32,
    },
    /// [`OpCode::GetChildren`], or [`OpCode::GetChildren2`] with the stat.
    GetChildren {
        path: Text<'a>,
        watch: bool,
        with_stat: bool,
    },
    Sync {
        path: Text<'a>,
    },
    Ping,
    /// Only in a multi.
    Check {
        path: Text<'a>,
        version: i32,
    },
    /// Operations that create or delete a znode, set data or check a version. All succeed or fail together.
    Multi(Vec<Request<'a>>),
    /// Reads of data and of children lists, which succeed or fail independently.
    MultiRead(Vec<Request<'a>>),
    Reconfig {
        joining: Text<'a>,
        leaving: Text<'a>,
        new_members: Text<'a>,
        /// The expected version of the configuration; -1 for any.
        current: i64,
    },
    /// `kind` is the number of a `Watcher.WatcherType`.
    CheckWatches {
        path: Text<'a>,
        kind: i32,
    },
    /// `kind` is the number of a `Watcher.WatcherType`.
    RemoveWatches {
        path: Text<'a>,
        kind: i32,
    },
    Auth {
        /// Always 0.
        kind: i32,
        scheme: Text<'a>,
        credentials: Option<&'a [u8]>,
    },
    /// [`OpCode::SetWatches`], or [`OpCode::SetWatches2`] with persistent watches.
    SetWatches(SetWatches<'a>),
    Sasl {
        token: Option<&'a [u8]>,
    },
    GetEphemerals {
        prefix: Text<'a>,
    },
    GetAllChildrenNumber {
        path: Text<'a>,
    },
    /// `mode` is 0 for a watch on the znode, and 1 for a watch on the znode and all its descendants (`AddWatchMode`).
    AddWatch {
        path: Text<'a>,
        mode: i32,
    },
    WhoAmI,
    CloseSession,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Create<'a> {
    /// [`OpCode::Create`], [`OpCode::Create2`], [`OpCode::CreateContainer`] or [`OpCode::CreateTtl`].
    pub opcode: OpCode,
    pub path: Text<'a>,
    /// `None` is null, which differs from empty.
    pub data: Option<&'a [u8]>,
    /// `None` is null, which ZooKeeper rejects.
    pub acl: Option<Vec<Acl<'a>>>,
    /// The number of the create mode (`CreateMode.toFlag`).
    pub flags: i32,
    /// The time to live in milliseconds; 0 except with [`OpCode::CreateTtl`].
    pub ttl_ms: i64,
}

/// The watches that a client had before it reconnected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SetWatches<'a> {
    /// The greatest zxid that the client has received. Watches that missed a later change fire at once.
    pub relative_zxid: Zxid,
    /// Watches on data.
    pub data: Vec<Text<'a>>,
    /// Watches on znodes that did not exist.
    pub exist: Vec<Text<'a>>,
    /// Watches on children.
    pub child: Vec<Text<'a>>,
    /// First the persistent watches, then the persistent recursive watches. `None` in [`OpCode::SetWatches`].
    pub persistent: Option<[Vec<Text<'a>>; 2]>,
}

impl<'a> Create<'a> {
    fn decode(opcode: OpCode, reader: &mut Reader<'a>) -> Result<Create<'a>, DecodeError> {
        Ok(Create {
            opcode,
            path: reader.text()?,
            data: reader.buffer()?,
            acl: Acl::decode_all(reader)?,
            flags: reader.i32()?,
            ttl_ms: if opcode == OpCode::CreateTtl { reader.i64()? } else { 0 },
        })
    }

    fn encode(&self, out: &mut BytesMut) {
        out.put_text(self.path);
        out.put_buffer(self.data);
        Acl::encode_all(self.acl.as_deref(), out);
        out.put_i32(self.flags);
        if self.opcode == OpCode::CreateTtl {
            out.put_i64(self.ttl_ms);
        }
    }
}

impl<'a> SetWatches<'a> {
    fn decode(with_persistent: bool, reader: &mut Reader<'a>) -> Result<SetWatches<'a>, DecodeError> {
        Ok(SetWatches {
            relative_zxid: Zxid(reader.u64()?),
            data: decode_texts(reader)?,
            exist: decode_texts(reader)?,
            child: decode_texts(reader)?,
            persistent: if with_persistent { Some([decode_texts(reader)?, decode_texts(reader)?]) } else { None },
        })
    }

    fn encode(&self, out: &mut BytesMut) {
        out.put_u64(self.relative_zxid.0);
        for paths in [&self.data, &self.exist, &self.child].into_iter().chain(self.persistent.iter().flatten()) {
            out.put_count(Some(paths.len()));
            for path in paths {
                out.put_text(*path);
            }
        }
    }
}

/// Decodes a vector of texts. A null vector becomes an empty one.
pub(crate) fn decode_texts<'a>(reader: &mut Reader<'a>) -> Result<Vec<Text<'a>>, DecodeError> {
    reader.vec(4, Reader::text).map(Option::unwrap_or_default)
}

impl<'a> Request<'a> {
    /// Decodes the part of a message that follows the header. Like ZooKeeper, ignores trailing bytes.
    pub fn decode(opcode: OpCode, reader: &mut Reader<'a>) -> Result<Request<'a>, DecodeError> {
        Ok(match opcode {
            OpCode::Create | OpCode::Create2 | OpCode::CreateContainer | OpCode::CreateTtl => {
                Request::Create(Create::decode(opcode, reader)?)
            }
            OpCode::Delete => Request::Delete { path: reader.text()?, version: reader.i32()? },
            OpCode::Exists => Request::Exists { path: reader.text()?, watch: reader.bool()? },
            OpCode::GetData => Request::GetData { path: reader.text()?, watch: reader.bool()? },
            OpCode::SetData => {
                Request::SetData { path: reader.text()?, data: reader.buffer()?, version: reader.i32()? }
            }
            OpCode::GetAcl => Request::GetAcl { path: reader.text()? },
            OpCode::SetAcl => {
                Request::SetAcl { path: reader.text()?, acl: Acl::decode_all(reader)?, version: reader.i32()? }
            }
            OpCode::GetChildren | OpCode::GetChildren2 => Request::GetChildren {
                path: reader.text()?,
                watch: reader.bool()?,
                with_stat: opcode == OpCode::GetChildren2,
            },
            OpCode::Sync => Request::Sync { path: reader.text()? },
            OpCode::Ping => Request::Ping,
            OpCode::Check => Request::Check { path: reader.text()?, version: reader.i32()? },
            OpCode::Multi => Request::Multi(decode_multi(is_allowed_in_multi, reader)?),
            OpCode::MultiRead => Request::MultiRead(decode_multi(is_allowed_in_multi_read, reader)?),
            OpCode::Reconfig => Request::Reconfig {
                joining: reader.text()?,
                leaving: reader.text()?,
                new_members: reader.text()?,
                current: reader.i64()?,
            },
            OpCode::CheckWatches => Request::CheckWatches { path: reader.text()?, kind: reader.i32()? },
            OpCode::RemoveWatches => Request::RemoveWatches { path: reader.text()?, kind: reader.i32()? },
            OpCode::Auth => {
                Request::Auth { kind: reader.i32()?, scheme: reader.text()?, credentials: reader.buffer()? }
            }
            OpCode::SetWatches | OpCode::SetWatches2 => {
                Request::SetWatches(SetWatches::decode(opcode == OpCode::SetWatches2, reader)?)
            }
            OpCode::Sasl => Request::Sasl { token: reader.buffer()? },
            OpCode::GetEphemerals => Request::GetEphemerals { prefix: reader.text()? },
            OpCode::GetAllChildrenNumber => Request::GetAllChildrenNumber { path: reader.text()? },
            OpCode::AddWatch => Request::AddWatch { path: reader.text()?, mode: reader.i32()? },
            OpCode::WhoAmI => Request::WhoAmI,
            OpCode::CloseSession => Request::CloseSession,
        })
    }

    #[must_use]
    pub fn opcode(&self) -> OpCode {
        match self {
            Request::Create(create) => create.opcode,
            Request::Delete { .. } => OpCode::Delete,
            Request::Exists { .. } => OpCode::Exists,
            Request::GetData { .. } => OpCode::GetData,
            Request::SetData { .. } => OpCode::SetData,
            Request::GetAcl { .. } => OpCode::GetAcl,
            Request::SetAcl { .. } => OpCode::SetAcl,
            Request::GetChildren { with_stat: false, .. } => OpCode::GetChildren,
            Request::GetChildren { with_stat: true, .. } => OpCode::GetChildren2,
            Request::Sync { .. } => OpCode::Sync,
            Request::Ping => OpCode::Ping,
            Request::Check { .. } => OpCode::Check,
            Request::Multi(_) => OpCode::Multi,
            Request::MultiRead(_) => OpCode::MultiRead,
            Request::Reconfig { .. } => OpCode::Reconfig,
            Request::CheckWatches { .. } => OpCode::CheckWatches,
            Request::RemoveWatches { .. } => OpCode::RemoveWatches,
            Request::Auth { .. } => OpCode::Auth,
            Request::SetWatches(SetWatches { persistent: None, .. }) => OpCode::SetWatches,
            Request::SetWatches(SetWatches { persistent: Some(_), .. }) => OpCode::SetWatches2,
            Request::Sasl { .. } => OpCode::Sasl,
            Request::GetEphemerals { .. } => OpCode::GetEphemerals,
            Request::GetAllChildrenNumber { .. } => OpCode::GetAllChildrenNumber,
            Request::AddWatch { .. } => OpCode::AddWatch,
            Request::WhoAmI => OpCode::WhoAmI,
            Request::CloseSession => OpCode::CloseSession,
        }
    }

    pub fn encode(&self, out: &mut BytesMut) {
        match self {
            Request::Create(create) => create.encode(out),
            Request::Delete { path, version } | Request::Check { path, version } => {
                out.put_text(*path);
                out.put_i32(*version);
            }
            Request::Exists { path, watch }
            | Request::GetData { path, watch }
            | Request::GetChildren { path, watch, with_stat: _ } => {
                out.put_text(*path);
                out.put_bool(*watch);
            }
            Request::SetData { path, data, version } => {
                out.put_text(*path);
                out.put_buffer(*data);
                out.put_i32(*version);
            }
            Request::SetAcl { path, acl, version } => {
                out.put_text(*path);
                Acl::encode_all(acl.as_deref(), out);
                out.put_i32(*version);
            }
            Request::Multi(requests) | Request::MultiRead(requests) => {
                for request in requests {
                    MultiHeader::begin(request.opcode().number()).encode(out);
                    request.encode(out);
                }
                MultiHeader::END.encode(out);
            }
            Request::Reconfig { joining, leaving, new_members, current } => {
                for text in [joining, leaving, new_members] {
                    out.put_text(*text);
                }
                out.put_i64(*current);
            }
            Request::CheckWatches { path, kind }
            | Request::RemoveWatches { path, kind }
            | Request::AddWatch { path, mode: kind } => {
                out.put_text(*path);
                out.put_i32(*kind);
            }
            Request::Auth { kind, scheme, credentials } => {
                out.put_i32(*kind);
                out.put_text(*scheme);
                out.put_buffer(*credentials);
            }
            Request::SetWatches(watches) => watches.encode(out),
            Request::Sasl { token } => out.put_buffer(*token),
            Request::GetAcl { path: text }
            | Request::Sync { path: text }
            | Request::GetEphemerals { prefix: text }
            | Request::GetAllChildrenNumber { path: text } => out.put_text(*text),
            Request::Ping | Request::WhoAmI | Request::CloseSession => {}
        }
    }
}

fn is_allowed_in_multi(opcode: OpCode) -> bool {
    matches!(
        opcode,
        OpCode::Create
            | OpCode::Create2
            | OpCode::CreateContainer
            | OpCode::CreateTtl
            | OpCode::Delete
            | OpCode::SetData
            | OpCode::Check
    )
}

fn is_allowed_in_multi_read(opcode: OpCode) -> bool {
    matches!(opcode, OpCode::GetData | OpCode::GetChildren)
}

fn decode_multi<'a>(is_allowed: fn(OpCode) -> bool, reader: &mut Reader<'a>) -> Result<Vec<Request<'a>>, DecodeError> {
    let mut requests = Vec::new();
    loop {
        let header = MultiHeader::decode(reader)?;
        if header.done {
            return Ok(requests);
        }
        let opcode = OpCode::from_number(header.kind).filter(|opcode| is_allowed(*opcode));
        requests.push(Request::decode(opcode.ok_or(DecodeError::Operation(header.kind))?, reader)?);
    }
}

/// Precedes each operation of a multi, and each result in the reply. A last header with `done` ends the list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MultiHeader {
    pub kind: i32,
    pub done: bool,
    pub error: i32,
}

impl MultiHeader {
    pub const END: MultiHeader = MultiHeader { kind: -1, done: true, error: -1 };

    fn begin(kind: i32) -> MultiHeader {
        MultiHeader { kind, done: false, error: -1 }
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<MultiHeader, DecodeError> {
        Ok(MultiHeader { kind: reader.i32()?, done: reader.bool()?, error: reader.i32()? })
    }

    pub fn encode(self, out: &mut BytesMut) {
        out.put_i32(self.kind);
        out.put_bool(self.done);
        out.put_i32(self.error);
    }
}
