//! `SnapshotDecoder`: the state in one of ZooKeeper's snapshots (`FileSnap`, `SerializeUtils`, `DataTree`).
//!
//! ```text
//! header | count, session* | count, ACL* | znode*, "/" | seal | [digest, seal] | [zxid, seal]
//! ```
//! A seal is the checksum of everything before it, followed by the text "/" (`SnapStream.sealStream`). Later versions
//! have added the parts in brackets, each of which can be disabled.
//!
//! ZooKeeper writes a snapshot while the state changes, so the records may show different moments. To make them
//! consistent, apply all logged txns with a later zxid than the one in the snapshot's file name.
//!
//! A leader sends its learners only the sessions, ACLs and znodes.

use alloc::vec::Vec;

use quorate_types::Zxid;
use quorate_types::zookeeper::StoredStat;

use super::input_buffer::InputBuffer;
use super::{Damage, DamageKind, TreeDigest};
use crate::{Acl, DecodeError, Reader, Text};

pub(super) const MAGIC: [u8; 4] = *b"ZKSN";

/// Follows the last znode, in place of the path of another znode.
pub(super) const END: &[u8] = b"/";

/// The id of the open ACL, which no snapshot lists. The built-in znodes have this ACL.
pub const OPEN_ACL_ID: i64 = -1;

/// Decodes one snapshot. The returned parts are valid once [`SnapshotDecoder::finish`] succeeds.
pub struct SnapshotDecoder {
    input: InputBuffer,
    stage: Stage,
    after_znodes: Stage,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Stage {
    Header,
    SessionCount,
    Sessions {
        left: i32,
    },
    AclCount,
    Acls {
        left: i32,
    },
    Znodes,
    Seal {
        next: Trailer,
    },
    Trailer(Trailer),
    /// What follows is not a part of the snapshot.
    EndOfStream,
}

/// The part after a seal: see [`SnapshotPart::Digest`] and [`SnapshotPart::Applied`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Trailer {
    DigestOrApplied,
    Applied,
    Nothing,
}

/// A part of a snapshot, in the order of the file.
#[derive(Clone, Debug, PartialEq)]
pub enum SnapshotPart<'a> {
    Session {
        id: u64,
        timeout_ms: i32,
    },
    /// An ACL of znodes.
    Acl {
        /// The id by which znodes refer to it. See also [`OPEN_ACL_ID`].
        id: i64,
        /// `None` is null.
        entries: Option<Vec<Acl<'a>>>,
    },
    /// A znode. Its parent comes before it.
    Znode(StoredZnode<'a>),
    /// The digest of all znodes once the log is applied up to `zxid`.
    Digest {
        /// The last txn that ZooKeeper had applied when it wrote this part, after the znodes.
        zxid: Zxid,
        digest: TreeDigest,
    },
    /// The last txn that ZooKeeper had applied when it wrote this last part. The records are consistent once the log is
    /// applied up to this zxid.
    Applied(Zxid),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub struct StoredZnode<'a> {
    /// Empty for the root.
    pub path: Text<'a>,
    /// `None` is null.
    pub data: Option<&'a [u8]>,
    /// The id of the znode's ACL, from [`SnapshotPart::Acl`].
    pub acl: i64,
    pub stat: StoredStat,
}

impl SnapshotDecoder {
    #[must_use]
    pub fn new() -> SnapshotDecoder {
        let after_znodes = Stage::Seal { next: Trailer::DigestOrApplied };
        SnapshotDecoder { input: InputBuffer::new(), stage: Stage::Header, after_znodes }
    }

    /// Decodes the snapshot that a leader sends.
    #[must_use]
    pub fn of_stream() -> SnapshotDecoder {
        SnapshotDecoder { input: InputBuffer::new(), stage: Stage::SessionCount, after_znodes: Stage::EndOfStream }
    }

    /// The pushed bytes after the snapshot that a leader sends; `None` until its last part was returned.
    #[must_use]
    pub fn rest_of_stream(&self) -> Option<&[u8]> {
        (self.stage == Stage::EndOfStream).then(|| self.input.rest())
    }

    /// Adds the next bytes of the file, a piece of any size.
    pub fn push(&mut self, piece: &[u8]) {
        // Parts that later versions may add are not needed.
        if self.stage != Stage::Trailer(Trailer::Nothing) {
            self.input.push(piece);
        }
    }

    /// Returns the next part. `None` if the decoder needs more bytes first, or has returned all parts.
    ///
    /// # Errors
    /// [`Damage`]. The decoder cannot continue after it.
    #[allow(
        clippy::should_implement_trait,
        reason = "the parts borrow from the decoder, as an iterator's items cannot"
    )]
    pub fn next(&mut self) -> Result<Option<SnapshotPart<'_>>, Damage> {
        loop {
            let before = self.stage;
            match self.stage {
                Stage::Header => {
                    let header = self.input.take(|reader| super::decode_header(reader, MAGIC))?;
                    if header == Some(false) {
                        return Err(Damage { offset: 0, kind: DamageKind::Header });
                    }
                    self.advance_if(header.is_some(), Stage::SessionCount);
                }
                Stage::SessionCount => {
                    let count = self.input.take(decode_count)?;
                    self.advance_if(count.is_some(), Stage::Sessions { left: count.unwrap_or(0) });
                }
                Stage::Sessions { left: 0 } => self.stage = Stage::AclCount,
                Stage::Sessions { left } => {
                    let stage = &mut self.stage;
                    return self.input.take(|reader| {
                        let part = SnapshotPart::Session { id: reader.u64()?, timeout_ms: reader.i32()? };
                        *stage = Stage::Sessions { left: left - 1 };
                        Ok(part)
                    });
                }
                Stage::AclCount => {
                    let count = self.input.take(decode_count)?;
                    self.advance_if(count.is_some(), Stage::Acls { left: count.unwrap_or(0) });
                }
                Stage::Acls { left: 0 } => self.stage = Stage::Znodes,
                Stage::Acls { left } => {
                    let stage = &mut self.stage;
                    return self.input.take(|reader| {
                        let part = SnapshotPart::Acl { id: reader.i64()?, entries: Acl::decode_all(reader)? };
                        *stage = Stage::Acls { left: left - 1 };
                        Ok(part)
                    });
                }
                Stage::Znodes => match self.input.peek(|reader| Ok(reader.text()?.0 == Some(END)))? {
                    Some(false) => return self.input.take(|reader| decode_znode(reader).map(SnapshotPart::Znode)),
                    is_end => {
                        if is_end.is_some() {
                            self.input.take(Reader::text)?;
                        }
                        self.advance_if(is_end.is_some(), self.after_znodes);
                    }
                },
                Stage::Seal { next } => {
                    let expected = i64::from(self.input.checksum());
                    let found = self.input.take(|reader| {
                        let checksum = reader.i64()?;
                        reader.text().map(|_| checksum)
                    })?;
                    if found.is_some_and(|found| found != expected) {
                        return Err(self.input.damage(DamageKind::Checksum));
                    }
                    self.advance_if(found.is_some(), Stage::Trailer(next));
                }
                Stage::Trailer(Trailer::DigestOrApplied) => {
                    // Both parts begin with a zxid. In the digest, its version follows, which is not 0. In the other
                    // part, a seal follows. Its first four bytes are 0, because the checksum has only 32 bits.
                    let version = self.input.peek(|reader| reader.i64().and_then(|_| reader.i32()))?;
                    if version.is_some_and(|version| version != 0) {
                        let stage = &mut self.stage;
                        return self.input.take(|reader| {
                            let part = decode_digest(reader)?;
                            *stage = Stage::Seal { next: Trailer::Applied };
                            Ok(part)
                        });
                    }
                    self.advance_if(version.is_some(), Stage::Trailer(Trailer::Applied));
                }
                Stage::Trailer(Trailer::Applied) => {
                    let stage = &mut self.stage;
                    return self.input.take(|reader| {
                        let part = SnapshotPart::Applied(Zxid(reader.u64()?));
                        *stage = Stage::Seal { next: Trailer::Nothing };
                        Ok(part)
                    });
                }
                Stage::Trailer(Trailer::Nothing) | Stage::EndOfStream => return Ok(None),
            }
            if self.stage == before {
                return Ok(None);
            }
        }
    }

    /// Checks that the snapshot is complete, after the whole file was pushed and decoded.
    ///
    /// # Errors
    /// [`DamageKind::Incomplete`].
    pub fn finish(&self) -> Result<(), Damage> {
        match self.stage {
            Stage::Trailer(Trailer::Nothing) => Ok(()),
            // Snapshots of earlier versions end here.
            Stage::Trailer(_) if self.input.rest().is_empty() => Ok(()),
            _ => Err(self.input.damage(DamageKind::Incomplete)),
        }
    }

    fn advance_if(&mut self, is_complete: bool, stage: Stage) {
        if is_complete {
            self.stage = stage;
        }
    }
}

impl Default for SnapshotDecoder {
    fn default() -> SnapshotDecoder {
        SnapshotDecoder::new()
    }
}

fn decode_count(reader: &mut Reader<'_>) -> Result<i32, DecodeError> {
    reader.i32().and_then(|count| if count < 0 { Err(DecodeError::Length(count)) } else { Ok(count) })
}

fn decode_znode<'a>(reader: &mut Reader<'a>) -> Result<StoredZnode<'a>, DecodeError> {
    Ok(StoredZnode {
        path: reader.text()?,
        data: reader.buffer()?,
        acl: reader.i64()?,
        stat: decode_stored_stat(reader)?,
    })
}

fn decode_stored_stat(reader: &mut Reader<'_>) -> Result<StoredStat, DecodeError> {
    Ok(StoredStat {
        czxid: Zxid(reader.u64()?),
        mzxid: Zxid(reader.u64()?),
        ctime_ms: reader.i64()?,
        mtime_ms: reader.i64()?,
        version: reader.i32()?,
        creations: reader.i32()?,
        aversion: reader.i32()?,
        owner: reader.u64()?,
        pzxid: Zxid(reader.u64()?),
    })
}

fn decode_digest<'a>(reader: &mut Reader<'a>) -> Result<SnapshotPart<'a>, DecodeError> {
    let zxid = Zxid(reader.u64()?);
    let version = reader.i32()?;
    let value = match version {
        // Digests of earlier versions are stored as text. Quorate compares only version 2, so an invalid number does no
        // harm.
        ..2 => u64::from_str_radix(&reader.text()?.to_str(), 16).unwrap_or(0),
        _ => reader.u64()?,
    };
    Ok(SnapshotPart::Digest { zxid, digest: TreeDigest { version, value } })
}
