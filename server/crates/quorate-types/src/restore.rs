//! `Restore`: the steps that replace the replicated state by a backup. Each step is a txn, so the bytes of the backup
//! reach every server through the log, durably and at the same position in the history.
//!
//! A backup can also replace the znodes of one tenant. Then the first chunk is the [`RestoreTarget`]. Each `Finish`
//! request becomes one txn, which closes a session of the tenant, changes the tenant's id, or replaces a part of the
//! znodes ([`TenantRestore`]). The API repeats the request until the reply is [`crate::Reply::RestoreStep`].

use alloc::string::String;
use alloc::vec::Vec;

use bytes::{BufMut, Bytes};

use crate::codec::{self, DecodeError, Reader};
use crate::{Path, TenantName, Zxid, limits};

/// A step of a restore. The zxid of the txn with the `Begin` step is the restore's `id` in all other steps.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Restore {
    /// Begins a restore. Other requests are served until the restore finishes.
    Begin {
        /// The zxid of the backup's state; [`Zxid::ZERO`] for a restore into a tenant, which needs none.
        backup: Zxid,
    },
    /// Adds the next bytes of the backup, which every server collects.
    Chunk {
        id: Zxid,
        /// Number of chunks before this one.
        index: u32,
        /// At most [`limits::RESTORE_CHUNK_BYTES_MAX`] bytes.
        bytes: Bytes,
    },
    /// Replaces the replicated state, or a part of a tenant's znodes, by the collected backup.
    Finish {
        id: Zxid,
        /// Expected digest of the state in the backup.
        digest: u128,
    },
    /// Ends the restore without a change of the state, and discards the collected chunks.
    Abort { id: Zxid },
}

/// The first chunk of a restore into a tenant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoreTarget {
    /// The tenant, which must be suspended.
    pub tenant: TenantName,
    /// The znode in the backup that becomes the root of the tenant.
    pub from: Path,
}

/// The result of comparing the ACLs of some znodes with those in a backup.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WiderAccess {
    /// For each subtree to which the backup gives more access: its path, and what changes.
    pub subtrees: Vec<String>,
    /// Where the comparison continues; `None` at the end.
    pub next: Option<u32>,
}

/// A txn of a restore into a tenant, which replaces a part of the tenant's znodes. Watches do not report these changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TenantRestore {
    /// Deletes znodes of the tenant.
    Delete {
        id: Zxid,
        /// Children before their parents.
        paths: Vec<String>,
    },
    /// Copies the next znodes from the collected backup.
    Copy {
        id: Zxid,
        /// Number of znodes in the backup that this txn copies or leaves out, in depth-first order.
        znodes: u32,
        /// Whether this txn ends the restore.
        is_last: bool,
    },
}

const BEGIN: u8 = 1;
const CHUNK: u8 = 2;
const FINISH: u8 = 3;
const ABORT: u8 = 4;

const DELETE: u8 = 1;
const COPY: u8 = 2;

/// First byte of an encoded [`RestoreTarget`]. A backup begins with another byte: the kind of its first record.
const TARGET: u8 = 0;

impl Restore {
    /// Number of bytes that [`Restore::encode`] appends.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        let after_zxid = match self {
            Restore::Begin { .. } | Restore::Abort { .. } => 0,
            Restore::Chunk { bytes, .. } => 4 + 4 + bytes.len(),
            Restore::Finish { .. } => 16,
        };
        1 + 8 + after_zxid
    }

    pub fn encode(&self, out: &mut Vec<u8>) {
        match self {
            Restore::Begin { backup } => {
                out.put_u8(BEGIN);
                out.put_u64_le(backup.0);
            }
            Restore::Chunk { id, index, bytes } => {
                out.put_u8(CHUNK);
                out.put_u64_le(id.0);
                out.put_u32_le(*index);
                out.put_u32_le(bytes.len() as u32);
                out.put_slice(bytes);
            }
            Restore::Finish { id, digest } => {
                out.put_u8(FINISH);
                out.put_u64_le(id.0);
                out.put_u128_le(*digest);
            }
            Restore::Abort { id } => {
                out.put_u8(ABORT);
                out.put_u64_le(id.0);
            }
        }
    }

    /// The bytes of a chunk share the reader's memory.
    pub fn decode(reader: &mut Reader) -> Result<Restore, DecodeError> {
        let kind = reader.u8()?;
        let zxid = reader.zxid()?;
        Ok(match kind {
            BEGIN => Restore::Begin { backup: zxid },
            CHUNK => {
                let index = reader.u32()?;
                let len = reader.u32()? as usize;
                if len > limits::RESTORE_CHUNK_BYTES_MAX {
                    return Err(DecodeError::Invalid("length of a chunk"));
                }
                Restore::Chunk { id: zxid, index, bytes: reader.raw(len)? }
            }
            FINISH => Restore::Finish { id: zxid, digest: reader.u128()? },
            ABORT => Restore::Abort { id: zxid },
            _ => return Err(DecodeError::Invalid("step of a restore")),
        })
    }
}

impl RestoreTarget {
    /// Whether the first chunk of a restore is a target.
    #[must_use]
    pub fn is_encoded_in(chunk: &[u8]) -> bool {
        chunk.first() == Some(&TARGET)
    }

    #[must_use]
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::new();
        out.put_u8(TARGET);
        codec::put_text(&mut out, self.tenant.as_str());
        codec::put_text(&mut out, self.from.as_str());
        Bytes::from(out)
    }

    pub fn decode(bytes: Bytes) -> Result<RestoreTarget, DecodeError> {
        let mut reader = Reader::new(bytes);
        if reader.u8()? != TARGET {
            return Err(DecodeError::Invalid("target of a restore"));
        }
        let tenant = TenantName::new(&reader.text()?).map_err(|_| DecodeError::Invalid("name of a tenant"))?;
        let from = Path::new(reader.text()?).map_err(|_| DecodeError::Invalid("path"))?;
        reader.finish()?;
        Ok(RestoreTarget { tenant, from })
    }
}

impl TenantRestore {
    #[must_use]
    pub fn id(&self) -> Zxid {
        match self {
            TenantRestore::Delete { id, .. } | TenantRestore::Copy { id, .. } => *id,
        }
    }

    /// Whether this txn ends the restore.
    #[must_use]
    pub fn is_last(&self) -> bool {
        matches!(self, TenantRestore::Copy { is_last: true, .. })
    }

    /// Number of bytes that [`TenantRestore::encode`] appends.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        let after_id = match self {
            TenantRestore::Delete { id: _, paths } => 4 + paths.iter().map(|path| 4 + path.len()).sum::<usize>(),
            TenantRestore::Copy { .. } => 4 + 1,
        };
        1 + 8 + after_id
    }

    pub fn encode(&self, out: &mut Vec<u8>) {
        match self {
            TenantRestore::Delete { id, paths } => {
                out.put_u8(DELETE);
                out.put_u64_le(id.0);
                out.put_u32_le(paths.len() as u32);
                for path in paths {
                    codec::put_text(out, path);
                }
            }
            TenantRestore::Copy { id, znodes, is_last } => {
                out.put_u8(COPY);
                out.put_u64_le(id.0);
                out.put_u32_le(*znodes);
                out.put_u8(u8::from(*is_last));
            }
        }
    }

    pub fn decode(reader: &mut Reader) -> Result<TenantRestore, DecodeError> {
        let kind = reader.u8()?;
        let id = reader.zxid()?;
        Ok(match kind {
            DELETE => {
                let count = reader.count(4)?;
                let mut paths = Vec::with_capacity(count);
                for _ in 0..count {
                    paths.push(reader.text()?);
                }
                TenantRestore::Delete { id, paths }
            }
            COPY => TenantRestore::Copy { id, znodes: reader.u32()?, is_last: reader.bool()? },
            _ => return Err(DecodeError::Invalid("part of a restore")),
        })
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use proptest::prelude::*;

    use super::*;

    pub(crate) fn any_tenant_restore() -> impl Strategy<Value = TenantRestore> {
        prop_oneof![
            (any::<u64>(), prop::collection::vec("/[a-z/]{0,12}", 0..4))
                .prop_map(|(id, paths)| TenantRestore::Delete { id: Zxid(id), paths }),
            (any::<u64>(), any::<u32>(), any::<bool>()).prop_map(|(id, znodes, is_last)| TenantRestore::Copy {
                id: Zxid(id),
                znodes,
                is_last
            }),
        ]
    }

    pub(crate) fn any_restore() -> impl Strategy<Value = Restore> {
        let bytes = prop::collection::vec(any::<u8>(), 0..64).prop_map(Bytes::from);
        prop_oneof![
            any::<u64>().prop_map(|backup| Restore::Begin { backup: Zxid(backup) }),
            (any::<u64>(), any::<u32>(), bytes).prop_map(|(id, index, bytes)| Restore::Chunk {
                id: Zxid(id),
                index,
                bytes
            }),
            (any::<u64>(), any::<u128>()).prop_map(|(id, digest)| Restore::Finish { id: Zxid(id), digest }),
            any::<u64>().prop_map(|id| Restore::Abort { id: Zxid(id) }),
        ]
    }

    #[test]
    fn steps_have_a_fixed_encoding_and_a_maximum_length() {
        let encoded = |step: &Restore| {
            let mut out = Vec::new();
            step.encode(&mut out);
            assert_eq!(out.len(), step.encoded_len());
            out
        };
        let id = Zxid(0x0102_0304_0506_0708);
        let digest = 0x0f << 120 | 1;
        let head = [8, 7, 6, 5, 4, 3, 2, 1];
        assert_eq!(encoded(&Restore::Begin { backup: id }), [&[BEGIN], &head[..]].concat());
        assert_eq!(encoded(&Restore::Abort { id }), [&[ABORT], &head[..]].concat());
        let finish = encoded(&Restore::Finish { id, digest });
        assert_eq!(finish, [&[FINISH], &head[..], &[1], &[0; 14][..], &[0x0f]].concat());
        let chunk = |bytes: usize| encoded(&Restore::Chunk { id, index: 9, bytes: alloc::vec![7; bytes].into() });
        assert_eq!(chunk(2), [&[CHUNK], &head[..], &[9, 0, 0, 0, 2, 0, 0, 0, 7, 7]].concat());
        let decode = |bytes: Vec<u8>| Restore::decode(&mut Reader::new(Bytes::from(bytes)));
        assert!(decode(chunk(limits::RESTORE_CHUNK_BYTES_MAX)).is_ok());
        let too_long = Err(DecodeError::Invalid("length of a chunk"));
        assert_eq!(decode(chunk(limits::RESTORE_CHUNK_BYTES_MAX + 1)), too_long);
        assert_eq!(decode(alloc::vec![5; 40]), Err(DecodeError::Invalid("step of a restore")));
    }

    #[test]
    fn target_roundtrips_and_is_checked() {
        let target =
            RestoreTarget { tenant: TenantName::new("shop").unwrap(), from: Path::new("/tenants/old").unwrap() };
        assert_eq!(RestoreTarget::decode(target.encode()), Ok(target.clone()));
        assert!(RestoreTarget::is_encoded_in(&target.encode()) && !RestoreTarget::is_encoded_in(&[1, 0]));
        let encode = |texts: &[&str]| {
            let mut out = alloc::vec![TARGET];
            for text in texts {
                codec::put_text(&mut out, text);
            }
            Bytes::from(out)
        };
        assert_eq!(encode(&["shop", "/tenants/old"]), target.encode());
        for invalid in [&["shop"][..], &["Shop", "/"], &["shop", "a"], &["shop", "/", ""]] {
            assert!(RestoreTarget::decode(encode(invalid)).is_err(), "{invalid:?}");
        }
    }
}
