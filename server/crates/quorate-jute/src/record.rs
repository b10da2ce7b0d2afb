//! Records that are part of other records: texts, entries of ACLs, stats.

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;

use bytes::{BufMut, BytesMut};
use quorate_types::{AclEntry, Perms, SessionId, Stat, Zxid};

use crate::writer::Put;
use crate::{DecodeError, Reader};

/// A text as it was sent: null, or bytes that should be UTF-8.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Text<'a>(pub Option<&'a [u8]>);

impl<'a> Text<'a> {
    /// The text, with U+FFFD for invalid UTF-8, like ZooKeeper; empty for null.
    #[must_use]
    pub fn to_str(self) -> Cow<'a, str> {
        let bytes = self.0.unwrap_or_default();
        // The check for valid text is faster than the search for invalid parts.
        core::str::from_utf8(bytes).map_or_else(|_| String::from_utf8_lossy(bytes), Cow::Borrowed)
    }
}

impl<'a> From<&'a str> for Text<'a> {
    fn from(text: &'a str) -> Text<'a> {
        Text(Some(text.as_bytes()))
    }
}

impl fmt::Debug for Text<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            Some(_) => write!(f, "{:?}", self.to_str()),
            None => f.write_str("null"),
        }
    }
}

/// One entry of an ACL (`org.apache.zookeeper.data.ACL`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Acl<'a> {
    /// The bits of [`Perms`].
    pub perms: i32,
    /// The authentication scheme, which determines the format of `id`.
    pub scheme: Text<'a>,
    pub id: Text<'a>,
}

impl<'a> Acl<'a> {
    /// The length of the shortest entry.
    const BYTES_MIN: usize = 12;

    pub fn decode(reader: &mut Reader<'a>) -> Result<Acl<'a>, DecodeError> {
        Ok(Acl { perms: reader.i32()?, scheme: reader.text()?, id: reader.text()? })
    }

    /// Decodes all entries of an ACL. `None` is null.
    pub fn decode_all(reader: &mut Reader<'a>) -> Result<Option<Vec<Acl<'a>>>, DecodeError> {
        reader.vec(Acl::BYTES_MIN, Acl::decode)
    }

    pub fn encode_all(acl: Option<&[Acl<'_>]>, out: &mut BytesMut) {
        out.put_count(acl.map(<[_]>::len));
        for Acl { perms, scheme, id } in acl.unwrap_or_default() {
            out.put_i32(*perms);
            out.put_text(*scheme);
            out.put_text(*id);
        }
    }
}

impl<'a> From<&'a AclEntry> for Acl<'a> {
    fn from(entry: &'a AclEntry) -> Acl<'a> {
        let AclEntry { perms, scheme, id } = entry;
        Acl { perms: perms.0 as i32, scheme: Text::from(scheme.as_str()), id: Text::from(id.as_str()) }
    }
}

impl From<&Acl<'_>> for AclEntry {
    fn from(entry: &Acl<'_>) -> AclEntry {
        let Acl { perms, scheme, id } = entry;
        AclEntry { perms: Perms(*perms as u32), scheme: scheme.to_str().into_owned(), id: id.to_str().into_owned() }
    }
}

/// Decodes a stat as clients receive it. [`quorate_types::zookeeper::StoredStat`] is the form in snapshots.
pub fn decode_stat(reader: &mut Reader<'_>) -> Result<Stat, DecodeError> {
    Ok(Stat {
        czxid: Zxid(reader.u64()?),
        mzxid: Zxid(reader.u64()?),
        ctime_ms: reader.i64()?,
        mtime_ms: reader.i64()?,
        version: reader.i32()?,
        cversion: reader.i32()?,
        aversion: reader.i32()?,
        ephemeral_owner: SessionId(reader.u64()?),
        data_length: reader.i32()? as u32,
        num_children: reader.i32()? as u32,
        pzxid: Zxid(reader.u64()?),
    })
}
