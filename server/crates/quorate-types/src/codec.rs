//! The binary format of data in the log, in snapshots and between servers. Numbers are little-endian. The length of a
//! field precedes the field if it can vary. There are no field tags.
//!
//! A [`Reader`] never panics, and never allocates memory for more elements than its input can hold. Decoders of whole
//! inputs end with [`Reader::finish`], so trailing bytes are an error.

pub(crate) mod members;
pub mod request;
pub mod response;
pub mod session_list;
pub mod takeover;

use alloc::string::String;
use alloc::vec::Vec;
use bytes::{Buf, BufMut, Bytes};
use core::fmt;

use crate::{Acl, AclEntry, NodeKind, Perms, SessionId, Stat, Zxid, limits};

pub const STAT_BYTES: usize = 5 * 8 + 3 * 4 + 8 + 2 * 4;

/// Minimum length of an ACL entry: the permissions, and the length prefixes of its texts.
const ACL_ENTRY_BYTES_MIN: usize = 4 + 4 + 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecodeError {
    /// The input ends before the value does.
    Short,
    /// Number of bytes after the end of the value.
    Trailing(usize),
    /// Names the part of the input that has a value which no encoder writes.
    Invalid(&'static str),
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DecodeError::Short => f.write_str("unexpected end of input"),
            DecodeError::Trailing(count) => write!(f, "{count} trailing bytes"),
            DecodeError::Invalid(what) => write!(f, "invalid {what}"),
        }
    }
}

impl core::error::Error for DecodeError {}

/// Reads values from shared bytes. Returned [`Bytes`] share the memory of the input.
#[derive(Clone, Debug)]
pub struct Reader {
    bytes: Bytes,
}

impl Reader {
    #[must_use]
    pub fn new(bytes: Bytes) -> Reader {
        Reader { bytes }
    }

    /// Checks that all bytes were read.
    ///
    /// # Errors
    /// [`DecodeError::Trailing`] otherwise.
    pub fn finish(self) -> Result<(), DecodeError> {
        if self.bytes.is_empty() { Ok(()) } else { Err(DecodeError::Trailing(self.bytes.len())) }
    }

    #[must_use]
    pub fn remaining(&self) -> usize {
        self.bytes.len()
    }

    fn need(&self, count: usize) -> Result<(), DecodeError> {
        if self.bytes.len() < count { Err(DecodeError::Short) } else { Ok(()) }
    }

    /// Copies the next bytes. For a few bytes, that costs less than sharing them.
    #[inline]
    pub fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let array = *self.bytes.first_chunk().ok_or(DecodeError::Short)?;
        self.bytes.advance(N);
        Ok(array)
    }

    #[inline]
    pub fn u8(&mut self) -> Result<u8, DecodeError> {
        self.array().map(u8::from_le_bytes)
    }

    #[inline]
    pub fn u32(&mut self) -> Result<u32, DecodeError> {
        self.array().map(u32::from_le_bytes)
    }

    #[inline]
    pub fn u64(&mut self) -> Result<u64, DecodeError> {
        self.array().map(u64::from_le_bytes)
    }

    pub fn u128(&mut self) -> Result<u128, DecodeError> {
        self.array().map(u128::from_le_bytes)
    }

    pub fn i32(&mut self) -> Result<i32, DecodeError> {
        Ok(self.u32()? as i32)
    }

    pub fn i64(&mut self) -> Result<i64, DecodeError> {
        Ok(self.u64()? as i64)
    }

    pub fn zxid(&mut self) -> Result<Zxid, DecodeError> {
        Ok(Zxid(self.u64()?))
    }

    pub(crate) fn bool(&mut self) -> Result<bool, DecodeError> {
        match self.u8()? {
            0 => Ok(false),
            1 => Ok(true),
            _ => Err(DecodeError::Invalid("flag")),
        }
    }

    /// Reads a number that [`put_option_u64`] has written.
    pub(crate) fn option_u64(&mut self) -> Result<Option<u64>, DecodeError> {
        if self.bool()? { self.u64().map(Some) } else { Ok(None) }
    }

    pub fn raw(&mut self, count: usize) -> Result<Bytes, DecodeError> {
        self.need(count)?;
        Ok(self.bytes.split_to(count))
    }

    /// Reads the number of elements that follow. `element_bytes_min` is the minimum length of an element: a count that
    /// the rest of the input cannot hold is rejected, so that callers can allocate memory for the elements.
    ///
    /// # Errors
    /// [`DecodeError::Short`] if the remaining input is too short for the count.
    pub fn count(&mut self, element_bytes_min: usize) -> Result<usize, DecodeError> {
        let count = self.u32()? as usize;
        self.need(count.saturating_mul(element_bytes_min.max(1)))?;
        Ok(count)
    }

    /// Reads a length, then that many bytes.
    pub fn buffer(&mut self) -> Result<Bytes, DecodeError> {
        let len = self.u32()? as usize;
        self.raw(len)
    }

    /// Reads the data of a znode: null, or length-prefixed bytes.
    pub fn data(&mut self) -> Result<Option<Bytes>, DecodeError> {
        match self.u32()? {
            u32::MAX => Ok(None),
            len if len as usize <= limits::HIGHEST_DATA_BYTES => self.raw(len as usize).map(Some),
            _ => Err(DecodeError::Invalid("data length")),
        }
    }

    pub fn text(&mut self) -> Result<String, DecodeError> {
        let len = self.u32()? as usize;
        let bytes = self.bytes.get(..len).ok_or(DecodeError::Short)?;
        let text = core::str::from_utf8(bytes).map(String::from).map_err(|_| DecodeError::Invalid("UTF-8"))?;
        self.bytes.advance(len);
        Ok(text)
    }

    pub fn acl(&mut self) -> Result<Acl, DecodeError> {
        match self.u32()? {
            u32::MAX => Ok(Acl::OPEN),
            count if count as usize <= limits::HIGHEST_ACL_ENTRIES => self.acl_entries(count).map(Acl::new),
            _ => Err(DecodeError::Invalid("ACL entry count")),
        }
    }

    pub(crate) fn acl_entries(&mut self, count: u32) -> Result<Vec<AclEntry>, DecodeError> {
        let count = count as usize;
        self.need(count.saturating_mul(ACL_ENTRY_BYTES_MIN))?;
        let mut entries = Vec::with_capacity(count);
        for _ in 0..count {
            entries.push(AclEntry { perms: Perms(self.u32()?), scheme: self.text()?, id: self.text()? });
        }
        Ok(entries)
    }

    pub fn stat(&mut self) -> Result<Stat, DecodeError> {
        Ok(Stat {
            czxid: self.zxid()?,
            mzxid: self.zxid()?,
            pzxid: self.zxid()?,
            ctime_ms: self.i64()?,
            mtime_ms: self.i64()?,
            version: self.i32()?,
            cversion: self.i32()?,
            aversion: self.i32()?,
            ephemeral_owner: SessionId(self.u64()?),
            data_length: self.u32()?,
            num_children: self.u32()?,
        })
    }

    pub fn kind(&mut self) -> Result<NodeKind, DecodeError> {
        match self.u8()? {
            0 => Ok(NodeKind::Persistent),
            1 => Ok(NodeKind::Ephemeral(SessionId(self.u64()?))),
            2 => Ok(NodeKind::Container),
            3 => Ok(NodeKind::Ttl { ttl_ms: self.u64()? }),
            _ => Err(DecodeError::Invalid("kind of znode")),
        }
    }
}

pub fn put_buffer(out: &mut Vec<u8>, bytes: &[u8]) {
    out.put_u32_le(bytes.len() as u32);
    out.put_slice(bytes);
}

pub fn put_text(out: &mut Vec<u8>, text: &str) {
    put_buffer(out, text.as_bytes());
}

pub fn put_data(out: &mut Vec<u8>, data: Option<&[u8]>) {
    match data {
        None => out.put_u32_le(u32::MAX),
        Some(data) => put_buffer(out, data),
    }
}

pub(crate) fn put_option_u64(out: &mut Vec<u8>, number: Option<u64>) {
    match number {
        None => out.put_u8(0),
        Some(number) => {
            out.put_u8(1);
            out.put_u64_le(number);
        }
    }
}

pub fn put_acl(out: &mut Vec<u8>, acl: &Acl) {
    match acl.restricted() {
        None => out.put_u32_le(u32::MAX),
        Some(entries) => put_acl_entries(out, entries),
    }
}

/// Appends the number of the entries, then the entries.
pub(crate) fn put_acl_entries(out: &mut Vec<u8>, entries: &[AclEntry]) {
    out.put_u32_le(entries.len() as u32);
    for entry in entries {
        out.put_u32_le(entry.perms.0);
        put_text(out, &entry.scheme);
        put_text(out, &entry.id);
    }
}

/// Number of bytes that [`put_acl`] appends.
#[must_use]
pub fn acl_len(acl: &Acl) -> usize {
    let entries = acl.restricted().unwrap_or_default();
    4 + entries.iter().map(|entry| 4 + 4 + entry.scheme.len() + 4 + entry.id.len()).sum::<usize>()
}

pub fn put_stat(out: &mut Vec<u8>, stat: &Stat) {
    out.put_u64_le(stat.czxid.0);
    out.put_u64_le(stat.mzxid.0);
    out.put_u64_le(stat.pzxid.0);
    out.put_i64_le(stat.ctime_ms);
    out.put_i64_le(stat.mtime_ms);
    out.put_i32_le(stat.version);
    out.put_i32_le(stat.cversion);
    out.put_i32_le(stat.aversion);
    out.put_u64_le(stat.ephemeral_owner.0);
    out.put_u32_le(stat.data_length);
    out.put_u32_le(stat.num_children);
}

pub fn put_kind(out: &mut Vec<u8>, kind: NodeKind) {
    match kind {
        NodeKind::Persistent => out.put_u8(0),
        NodeKind::Ephemeral(session) => {
            out.put_u8(1);
            out.put_u64_le(session.0);
        }
        NodeKind::Container => out.put_u8(2),
        NodeKind::Ttl { ttl_ms } => {
            out.put_u8(3);
            out.put_u64_le(ttl_ms);
        }
    }
}
