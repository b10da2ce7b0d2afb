//! The binary format of a snapshot's records.

use alloc::vec::Vec;

use bytes::{BufMut, Bytes};
use quorate_types::codec::{Reader, takeover};
use quorate_types::{Acl, SessionId, SessionSecret, Takeover, TenantId, Timeline, TimelineId, Zxid, limits};

use super::SnapshotError;
use crate::Session;
use crate::stored_results::{ClientKey, StoredResult};
use crate::znode::Znode;

pub(super) const FORMAT: u32 = 1;

/// Length of the fields before the body: the record's kind, and the length of the body.
pub(super) const HEAD_BYTES: usize = 1 + 4;

pub(super) const TIMELINE_BYTES: usize = 2 * 8;

/// Maximum length of a body. Enough for the stored reply to the largest multi that fits into a txn.
pub(super) const BODY_BYTES_MAX: usize = 2 * limits::HIGHEST_TXN_BYTES;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(super) enum Kind {
    Header = 1,
    Session = 2,
    Client = 3,
    Result = 4,
    Acl = 5,
    Znode = 6,
    End = 7,
    Timeline = 8,
    Takeover = 9,
}

impl Kind {
    pub(super) fn from_byte(byte: u8) -> Result<Kind, SnapshotError> {
        Ok(match byte {
            1 => Kind::Header,
            2 => Kind::Session,
            3 => Kind::Client,
            4 => Kind::Result,
            5 => Kind::Acl,
            6 => Kind::Znode,
            7 => Kind::End,
            8 => Kind::Timeline,
            9 => Kind::Takeover,
            _ => return Err(SnapshotError::UnknownRecord(byte)),
        })
    }

    /// Whether a record of this kind may follow a record of the kind `before`; `None` is the beginning of the snapshot.
    pub(super) fn may_follow(self, before: Option<Kind>) -> bool {
        match self {
            Kind::Header => before.is_none(),
            Kind::Timeline => matches!(before, Some(Kind::Header)),
            Kind::Takeover => matches!(before, Some(Kind::Header | Kind::Timeline)),
            Kind::Session => matches!(before, Some(Kind::Header | Kind::Timeline | Kind::Takeover | Kind::Session)),
            Kind::Client => before.is_some_and(|before| !matches!(before, Kind::Acl | Kind::Znode | Kind::End)),
            Kind::Result => matches!(before, Some(Kind::Client | Kind::Result)),
            Kind::Acl | Kind::Znode => before.is_some_and(|before| before != Kind::End),
            Kind::End => matches!(before, Some(Kind::Znode)),
        }
    }
}

/// Appends a record, whose body `put_body` appends.
pub(super) fn put(out: &mut Vec<u8>, kind: Kind, put_body: impl FnOnce(&mut Vec<u8>)) {
    out.put_u8(kind as u8);
    let at = out.len();
    out.put_u32_le(0);
    put_body(out);
    let len = out.len() - at - 4;
    assert!(len <= BODY_BYTES_MAX, "the body of a {kind:?} record has {len} bytes");
    out[at..at + 4].copy_from_slice(&(len as u32).to_le_bytes());
}

/// Takes the first record off `bytes`; `None` if it is incomplete.
pub(super) fn take<'a>(bytes: &mut &'a [u8]) -> Result<Option<(Kind, Fields<'a>)>, SnapshotError> {
    let Some((&[kind, len @ ..], rest)) = bytes.split_first_chunk::<HEAD_BYTES>() else { return Ok(None) };
    let len = u32::from_le_bytes(len) as usize;
    if len > BODY_BYTES_MAX {
        return Err(SnapshotError::Invalid("wrong length of a record"));
    }
    let Some((body, rest)) = rest.split_at_checked(len) else { return Ok(None) };
    *bytes = rest;
    Ok(Some((Kind::from_byte(kind)?, Fields(body))))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) zxid: Zxid,
    pub(super) last_time_ms: i64,
    pub(super) znodes: u64,
    pub(super) sessions: u64,
    pub(super) results: u64,
    pub(super) digest: u128,
}

impl Header {
    /// Length of the body. The digest is its last field.
    pub(super) const BYTES: usize = 4 + 5 * 8 + 16;

    pub(super) fn put(&self, out: &mut Vec<u8>) {
        out.put_u32_le(FORMAT);
        out.put_u64_le(self.zxid.0);
        out.put_i64_le(self.last_time_ms);
        out.put_u64_le(self.znodes);
        out.put_u64_le(self.sessions);
        out.put_u64_le(self.results);
        out.put_u128_le(self.digest);
    }

    pub(super) fn read(fields: &mut Fields<'_>) -> Result<Header, SnapshotError> {
        let format = fields.u32()?;
        if format != FORMAT {
            return Err(SnapshotError::UnknownFormat(format));
        }
        Ok(Header {
            zxid: Zxid(fields.u64()?),
            last_time_ms: fields.i64()?,
            znodes: fields.u64()?,
            sessions: fields.u64()?,
            results: fields.u64()?,
            digest: fields.u128()?,
        })
    }
}

pub(super) fn put_timeline(out: &mut Vec<u8>, timeline: Timeline) {
    out.put_u64_le(timeline.id.0);
    out.put_u64_le(timeline.last_zxid_without_id.0);
}

pub(super) fn read_timeline(fields: &mut Fields<'_>) -> Result<Timeline, SnapshotError> {
    Ok(Timeline { id: TimelineId(fields.u64()?), last_zxid_without_id: Zxid(fields.u64()?) })
}

pub(super) fn read_takeover(fields: &mut Fields<'_>) -> Result<Takeover, SnapshotError> {
    let mut reader = Reader::new(Bytes::copy_from_slice(fields.rest()));
    let read = takeover::read_takeover(&mut reader).and_then(|takeover| reader.finish().map(|()| takeover));
    read.map_err(|_| SnapshotError::Invalid("invalid state of a takeover"))
}

pub(super) fn put_session(out: &mut Vec<u8>, session: &Session) {
    out.put_u64_le(session.id.0);
    out.put_u32_le(session.timeout_ms);
    out.put_slice(&session.secret.0);
    if session.tenant.is_some() {
        out.put_u64_le(session.tenant.0.0);
    }
}

pub(super) fn read_session(fields: &mut Fields<'_>) -> Result<Session, SnapshotError> {
    let id = SessionId(fields.u64()?);
    let timeout_ms = fields.u32()?;
    let secret = SessionSecret(fields.array()?);
    // Only sessions of tenants have this field.
    let tenant = if fields.0.is_empty() { TenantId::NONE } else { TenantId(Zxid(fields.u64()?)) };
    Ok(Session { id, timeout_ms, secret, ephemerals: 0, tenant })
}

pub(super) fn put_client(out: &mut Vec<u8>, key: &ClientKey, forgotten_through: u64) {
    out.put_u64_le(key.session.0);
    out.put_u64_le(key.caller);
    out.put_u128_le(key.client);
    out.put_u64_le(forgotten_through);
}

pub(super) fn read_client(fields: &mut Fields<'_>) -> Result<(ClientKey, u64), SnapshotError> {
    let key = ClientKey { session: SessionId(fields.u64()?), caller: fields.u64()?, client: fields.u128()? };
    Ok((key, fields.u64()?))
}

pub(super) fn put_result(out: &mut Vec<u8>, result: &StoredResult) {
    out.put_u64_le(result.sequence);
    out.put_u64_le(result.zxid.0);
    out.put_u64_le(result.operation);
    out.put_slice(&result.reply);
}

pub(super) fn read_result(fields: &mut Fields<'_>) -> Result<StoredResult, SnapshotError> {
    let sequence = fields.u64()?;
    let zxid = Zxid(fields.u64()?);
    let operation = fields.u64()?;
    Ok(StoredResult { sequence, zxid, operation, reply: fields.rest().into() })
}

pub(super) fn read_acl(fields: &mut Fields<'_>) -> Result<Acl, SnapshotError> {
    let mut reader = Reader::new(Bytes::copy_from_slice(fields.rest()));
    let acl = reader.acl().map_err(|_| SnapshotError::Invalid("invalid ACL"))?;
    reader.finish().map_err(|_| SnapshotError::Invalid("invalid ACL"))?;
    Ok(acl)
}

/// Length of the body of a znode's record without the name and the data.
const ZNODE_FIXED_BYTES: usize = 78;

pub(super) struct ZnodeRecord<'a> {
    /// Number of ancestors.
    pub(super) depth: u16,
    /// Number of the ACL in the snapshot.
    pub(super) acl: u32,
    pub(super) kind_tag: u8,
    pub(super) kind_value: u64,
    pub(super) num_children: u32,
    pub(super) version: i32,
    pub(super) aversion: i32,
    pub(super) creations: u64,
    pub(super) czxid: Zxid,
    pub(super) mzxid: Zxid,
    pub(super) pzxid: Zxid,
    pub(super) ctime_ms: i64,
    pub(super) mtime_ms: i64,
    pub(super) name: &'a [u8],
    pub(super) data: Option<&'a [u8]>,
}

pub(super) fn put_znode(out: &mut Vec<u8>, depth: usize, acl: u32, znode: &Znode) {
    let (kind_tag, kind_value) = znode.kind_parts();
    out.reserve(ZNODE_FIXED_BYTES + znode.body_len());
    out.put_u16_le(u16::try_from(depth).expect("the number of components of a path is limited"));
    out.put_u32_le(acl);
    out.put_u8(kind_tag);
    out.put_u64_le(kind_value);
    out.put_u32_le(znode.num_children());
    out.put_i32_le(znode.version);
    out.put_i32_le(znode.aversion);
    out.put_u64_le(znode.creations());
    out.put_u64_le(znode.czxid.0);
    out.put_u64_le(znode.mzxid.0);
    out.put_u64_le(znode.pzxid().0);
    out.put_i64_le(znode.ctime_ms);
    out.put_i64_le(znode.mtime_ms);
    out.put_u8(u8::from(znode.data_is_null()));
    out.put_u16_le(znode.name().len() as u16);
    out.put_slice(znode.name());
    out.put_slice(znode.bytes());
}

impl<'a> ZnodeRecord<'a> {
    pub(super) fn read(fields: &mut Fields<'a>) -> Result<ZnodeRecord<'a>, SnapshotError> {
        let mut record = ZnodeRecord {
            depth: fields.u16()?,
            acl: fields.u32()?,
            kind_tag: fields.u8()?,
            kind_value: fields.u64()?,
            num_children: fields.u32()?,
            version: fields.i32()?,
            aversion: fields.i32()?,
            creations: fields.u64()?,
            czxid: Zxid(fields.u64()?),
            mzxid: Zxid(fields.u64()?),
            pzxid: Zxid(fields.u64()?),
            ctime_ms: fields.i64()?,
            mtime_ms: fields.i64()?,
            name: &[],
            data: None,
        };
        let is_null = fields.u8()?;
        let name_len = fields.u16()?;
        record.name = fields.take(usize::from(name_len))?;
        let data = fields.rest();
        record.data = match is_null {
            0 => Some(data),
            1 if data.is_empty() => None,
            _ => return Err(SnapshotError::Invalid("invalid mark of null data")),
        };
        Ok(record)
    }

    pub(super) fn set_stat(&self, znode: &mut Znode) {
        znode.czxid = self.czxid;
        znode.mzxid = self.mzxid;
        znode.ctime_ms = self.ctime_ms;
        znode.mtime_ms = self.mtime_ms;
        znode.version = self.version;
        znode.aversion = self.aversion;
        znode.set_creations_and_pzxid(self.creations, self.pzxid);
    }
}

/// The bytes of a body that were not read yet.
pub(super) struct Fields<'a>(pub(super) &'a [u8]);

impl<'a> Fields<'a> {
    pub(super) fn take(&mut self, count: usize) -> Result<&'a [u8], SnapshotError> {
        let (head, rest) = self.0.split_at_checked(count).ok_or(SnapshotError::Invalid("wrong length of a record"))?;
        self.0 = rest;
        Ok(head)
    }

    pub(super) fn rest(&mut self) -> &'a [u8] {
        core::mem::take(&mut self.0)
    }

    /// Checks that the whole body was read.
    pub(super) fn finish(&self) -> Result<(), SnapshotError> {
        if self.0.is_empty() { Ok(()) } else { Err(SnapshotError::Invalid("wrong length of a record")) }
    }

    pub(super) fn array<const N: usize>(&mut self) -> Result<[u8; N], SnapshotError> {
        let (head, rest) = self.0.split_first_chunk().ok_or(SnapshotError::Invalid("wrong length of a record"))?;
        self.0 = rest;
        Ok(*head)
    }

    fn u8(&mut self) -> Result<u8, SnapshotError> {
        self.array().map(|[byte]| byte)
    }

    fn u16(&mut self) -> Result<u16, SnapshotError> {
        self.array().map(u16::from_le_bytes)
    }

    fn u32(&mut self) -> Result<u32, SnapshotError> {
        self.array().map(u32::from_le_bytes)
    }

    fn i32(&mut self) -> Result<i32, SnapshotError> {
        self.array().map(i32::from_le_bytes)
    }

    fn u64(&mut self) -> Result<u64, SnapshotError> {
        self.array().map(u64::from_le_bytes)
    }

    fn i64(&mut self) -> Result<i64, SnapshotError> {
        self.array().map(i64::from_le_bytes)
    }

    fn u128(&mut self) -> Result<u128, SnapshotError> {
        self.array().map(u128::from_le_bytes)
    }
}
