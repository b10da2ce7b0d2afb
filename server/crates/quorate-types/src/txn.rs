//! `Txn`: a change of the replicated state, as the leader has decided it. Applying a txn involves no decision.
//!
//! A txn contains everything that watch events need (the resulting stats and the ACLs in force), so that the watch
//! history can be rebuilt from the log alone. It also contains everything that the reply to the client needs.

use alloc::string::String;
use alloc::vec::Vec;
use bytes::{BufMut, Bytes};
use smallvec::SmallVec;

use crate::codec::{self, DecodeError, Reader};
use crate::takeover::FollowedChange;
use crate::{
    Acl, Author, Change, ChangeKind, NodeKind, OutboxId, RequestId, Restore, ServerId, SessionId, SessionSecret, Stat,
    Tag, TakeoverStep, TenantId, TenantRestore, TimelineId, Zxid,
};

/// Version of the binary format.
const FORMAT: u8 = 1;
/// The same format with the author at its beginning.
const FORMAT_WITH_AUTHOR: u8 = 2;

// Kinds of a txn's body.
const OPS: u8 = 1;
const OPEN_SESSION: u8 = 2;
const CLOSE_SESSION: u8 = 3;
const RESTORE: u8 = 4;
const SET_TIMELINE_ID: u8 = 5;
const OPEN_SESSION_OF_TENANT: u8 = 6;
const BIND_SESSION: u8 = 7;
const RESTORE_TENANT: u8 = 8;
const TAKEOVER: u8 = 9;

// Kinds of a txn's operations.
const CREATE: u8 = 1;
const DELETE: u8 = 2;
const SET_DATA: u8 = 3;
const SET_ACL: u8 = 4;
const CHECK: u8 = 5;
const CREATE_COPY: u8 = 6;

/// The payload of a [`crate::FrameKind::Txn`] record.
#[derive(Clone, Debug, PartialEq)]
pub struct Txn {
    /// Time by the leader's wall clock, in ms since the Unix epoch. Less than in the previous txn only after the
    /// clock was set back by much.
    pub time_ms: i64,
    /// The session of the request; [`SessionId::NONE`] if the request has none.
    pub session: SessionId,
    /// Set if the request has an id, so that the server recognizes a repetition.
    pub request: Option<RequestFingerprint>,
    pub route: Route,
    /// `None` if the leader did not record authors, and for the txns of a followed ZooKeeper.
    pub author: Option<Author>,
    pub body: TxnBody,
}

/// Identifies a request whose result is stored. If the client repeats the request, it gets the stored result.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RequestFingerprint {
    pub id: RequestId,
    /// Hash of the caller's tenant or, without a tenant, of the caller. 0 for requests with a session.
    pub caller: u64,
    /// Hash of the operation: the same id with another operation is an error.
    pub operation: u64,
}

/// The destination of a reply.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub struct Route {
    /// The server that the client is connected to; `ServerId(0)` if no client waits for a reply.
    pub server: ServerId,
    pub outbox: OutboxId,
    pub tag: Tag,
}

#[derive(Clone, Debug, PartialEq)]
pub enum TxnBody {
    /// Changes of znodes, applied atomically.
    Ops { kind: RequestKind, ops: SmallVec<[TxnOp; 1]> },
    OpenSession {
        /// The id of the new session, which no session had before.
        id: SessionId,
        /// The granted timeout.
        timeout_ms: u32,
        secret: SessionSecret,
        /// The tenant of the session; [`TenantId::NONE`] if it belongs to none.
        tenant: TenantId,
    },
    /// Binds an open session to a tenant.
    BindSession { id: SessionId, timeout_ms: u32, tenant: TenantId },
    /// Closes a session, and deletes all ephemerals that the session owns when the txn is applied.
    CloseSession {
        id: SessionId,
        /// The deleted ephemerals, for the watch history. `None` if the list would be too long for a txn. A watch
        /// history that is rebuilt from the log then begins after this txn.
        deleted: Option<Vec<Deleted>>,
    },
    /// A step of restoring a backup.
    Restore(Restore),
    /// Replaces a part of a tenant's znodes by those of a backup.
    RestoreTenant(TenantRestore),
    /// Gives the timeline of the state its id.
    SetTimelineId(TimelineId),
    /// A step of taking over a ZooKeeper ensemble.
    Takeover(TakeoverStep),
}

/// The kind of request from which the operations of a txn come. Determines the form of the reply.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum RequestKind {
    /// A single operation. If it creates a znode, the creations of missing ancestors come first.
    Single = 0,
    /// A multi: the reply has one result for each operation.
    Multi = 1,
    /// A recursive delete: the reply has the number of deleted znodes, which is the number of operations.
    DeleteTree = 2,
}

#[derive(Clone, Debug, PartialEq)]
pub enum TxnOp {
    Create {
        /// Includes the digits of a sequential create.
        path: String,
        data: Option<Bytes>,
        /// Valid, and without `auth` entries: the leader has resolved them.
        acl: Acl,
        kind: NodeKind,
        /// Number of children ever created under the parent, including this one.
        parent_creations: u64,
        /// The ACL of the parent, for watch events.
        parent_acl: Acl,
        /// Only for a copy: the number of children that count as created under the new znode. `parent_creations` may
        /// then skip numbers.
        copied_creations: Option<u8>,
    },
    Delete {
        path: String,
        /// The last stat of the znode.
        stat: Stat,
        /// The last ACL of the znode.
        acl: Acl,
        /// The ACL of the parent, for watch events.
        parent_acl: Acl,
    },
    SetData {
        path: String,
        data: Option<Bytes>,
        /// The stat after the change.
        stat: Stat,
        /// The ACL of the znode, for watch events.
        acl: Acl,
    },
    SetAcl {
        path: String,
        /// Valid, and without `auth` entries: the leader has resolved them.
        acl: Acl,
        /// The stat after the change.
        stat: Stat,
    },
    /// A successful check. Changes nothing, but has a result in the reply to a multi.
    Check,
}

/// An ephemeral that is deleted with its session.
#[derive(Clone, Debug, PartialEq)]
pub struct Deleted {
    pub path: String,
    pub stat: Stat,
    pub acl: Acl,
    /// The ACL of the parent, for watch events.
    pub parent_acl: Acl,
}

/// The stat of a new znode.
#[must_use]
pub fn initial_stat(zxid: Zxid, time_ms: i64, data: Option<&Bytes>, kind: NodeKind) -> Stat {
    Stat {
        czxid: zxid,
        mzxid: zxid,
        pzxid: zxid,
        ctime_ms: time_ms,
        mtime_ms: time_ms,
        ephemeral_owner: kind.owner(),
        data_length: data.map_or(0, |data| data.len() as u32),
        ..Stat::default()
    }
}

impl Txn {
    /// Length of the result of [`Txn::encode`], computed without encoding.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        let request = self.request.map_or(0, |_| 16 + 4 * 8);
        let author = self.author.as_ref().map_or(0, Author::encoded_len);
        1 + author + 8 + 8 + 1 + 8 + 8 + 1 + request + self.body.encoded_len()
    }

    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.encoded_len());
        self.encode_to(&mut out);
        out
    }

    pub fn encode_to(&self, out: &mut Vec<u8>) {
        match &self.author {
            None => out.put_u8(FORMAT),
            Some(author) => {
                out.put_u8(FORMAT_WITH_AUTHOR);
                author.encode(out);
            }
        }
        out.put_i64_le(self.time_ms);
        out.put_u64_le(self.session.0);
        out.put_u8(self.route.server.0);
        out.put_u64_le(self.route.outbox.0);
        out.put_u64_le(self.route.tag.0);
        match &self.request {
            None => out.put_u8(0),
            Some(fingerprint) => {
                out.put_u8(1);
                out.put_u128_le(fingerprint.id.client);
                out.put_u64_le(fingerprint.id.sequence);
                out.put_u64_le(fingerprint.id.acknowledged_through);
                out.put_u64_le(fingerprint.caller);
                out.put_u64_le(fingerprint.operation);
            }
        }
        self.body.encode(out);
    }

    /// Decodes the payload of a record. The data of znodes shares the memory of `payload`.
    pub fn decode(payload: Bytes) -> Result<Txn, DecodeError> {
        let mut reader = Reader::new(payload);
        let txn = Txn {
            author: match reader.u8()? {
                FORMAT => None,
                FORMAT_WITH_AUTHOR => Some(Author::decode(&mut reader)?),
                _ => return Err(DecodeError::Invalid("txn format")),
            },
            time_ms: reader.i64()?,
            session: SessionId(reader.u64()?),
            route: Route { server: ServerId(reader.u8()?), outbox: OutboxId(reader.u64()?), tag: Tag(reader.u64()?) },
            request: match reader.u8()? {
                0 => None,
                1 => Some(RequestFingerprint {
                    id: RequestId {
                        client: reader.u128()?,
                        sequence: reader.u64()?,
                        acknowledged_through: reader.u64()?,
                    },
                    caller: reader.u64()?,
                    operation: reader.u64()?,
                }),
                _ => return Err(DecodeError::Invalid("request fingerprint")),
            },
            body: TxnBody::decode(&mut reader)?,
        };
        reader.finish()?;
        Ok(txn)
    }

    /// Whether the txn replaces the whole state by the state of a backup.
    #[must_use]
    pub fn replaces_state(&self) -> bool {
        matches!(self.body, TxnBody::Restore(Restore::Finish { .. }))
    }

    /// Whether the txn is the last one of a restore, of the whole state or of a tenant.
    #[must_use]
    pub fn completes_restore(&self) -> bool {
        self.replaces_state() || matches!(&self.body, TxnBody::RestoreTenant(part) if part.is_last())
    }

    /// The changes for watch events, without what they have overwritten. `None` if the txn replaces the whole state,
    /// does not list all deleted ephemerals (see [`TxnBody::CloseSession`]), or is ZooKeeper's, which lists no stats.
    #[must_use]
    pub fn changes(&self, zxid: Zxid) -> Option<Vec<Change>> {
        let mut changes = Vec::new();
        match &self.body {
            TxnBody::Ops { ops, .. } => {
                for op in ops {
                    changes.extend(op.change(zxid, changes.len() as u32, self.time_ms));
                }
            }
            TxnBody::OpenSession { .. } | TxnBody::BindSession { .. } | TxnBody::SetTimelineId(_) => {}
            TxnBody::Restore(Restore::Finish { .. }) => return None,
            TxnBody::Restore(Restore::Begin { .. } | Restore::Chunk { .. } | Restore::Abort { .. }) => {}
            // Watches need no events of these changes: the restore has already given the tenant another id, so the
            // tenant's watches cannot resume from before the restore.
            TxnBody::RestoreTenant(_) => {}
            TxnBody::Takeover(TakeoverStep::Follow(txn)) => match &txn.change {
                FollowedChange::OpenSession { .. } => {}
                FollowedChange::CloseSession(_) | FollowedChange::Znodes(_) => return None,
            },
            TxnBody::Takeover(_) => {}
            TxnBody::CloseSession { deleted, .. } => {
                for node in deleted.as_ref()? {
                    changes.push(Change {
                        kind: ChangeKind::Deleted,
                        zxid,
                        index: changes.len() as u32,
                        path: node.path.clone(),
                        stat: node.stat,
                        data: None,
                        previous_data: None,
                        previous_acl: Acl::OPEN,
                        acl: node.acl.clone(),
                        parent_acl: node.parent_acl.clone(),
                        before_image: None,
                    });
                }
            }
        }
        Some(changes)
    }
}

impl TxnOp {
    fn change(&self, zxid: Zxid, index: u32, time_ms: i64) -> Option<Change> {
        let (kind, path, stat, data, acl, parent_acl) = match self {
            TxnOp::Create { path, data, acl, kind, parent_acl, .. } => {
                let stat = initial_stat(zxid, time_ms, data.as_ref(), *kind);
                (ChangeKind::Created, path, stat, data.clone(), acl, parent_acl)
            }
            TxnOp::Delete { path, stat, acl, parent_acl } => (ChangeKind::Deleted, path, *stat, None, acl, parent_acl),
            // The parent's ACL is not used, because the parent's list of children does not change.
            TxnOp::SetData { path, data, stat, acl } => (ChangeKind::DataChanged, path, *stat, data.clone(), acl, acl),
            TxnOp::SetAcl { .. } | TxnOp::Check => return None,
        };
        let path = path.clone();
        let acl = acl.clone();
        let parent_acl = parent_acl.clone();
        Some(Change {
            kind,
            zxid,
            index,
            path,
            stat,
            data,
            previous_data: None,
            previous_acl: Acl::OPEN,
            acl,
            parent_acl,
            before_image: None,
        })
    }

    /// Length of the operation in an encoded txn.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        let data_len = |data: &Option<Bytes>| 4 + data.as_ref().map_or(0, Bytes::len);
        match self {
            TxnOp::Create { path, data, acl, kind, parent_creations: _, parent_acl, copied_creations } => {
                let kind_len = if matches!(kind, NodeKind::Ephemeral(_) | NodeKind::Ttl { .. }) { 9 } else { 1 };
                let acls = codec::acl_len(acl) + codec::acl_len(parent_acl);
                1 + 4 + path.len() + data_len(data) + kind_len + 8 + acls + usize::from(copied_creations.is_some())
            }
            TxnOp::Delete { path, stat: _, acl, parent_acl } => 1 + deleted_len(path, acl, parent_acl),
            TxnOp::SetData { path, data, stat: _, acl } => {
                1 + 4 + path.len() + data_len(data) + codec::STAT_BYTES + codec::acl_len(acl)
            }
            TxnOp::SetAcl { path, acl, stat: _ } => 1 + 4 + path.len() + codec::acl_len(acl) + codec::STAT_BYTES,
            TxnOp::Check => 1,
        }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            TxnOp::Create { path, data, acl, kind, parent_creations, parent_acl, copied_creations } => {
                out.put_u8(if copied_creations.is_some() { CREATE_COPY } else { CREATE });
                codec::put_text(out, path);
                codec::put_data(out, data.as_deref());
                codec::put_acl(out, acl);
                codec::put_kind(out, *kind);
                out.put_u64_le(*parent_creations);
                codec::put_acl(out, parent_acl);
                out.extend(copied_creations);
            }
            TxnOp::Delete { path, stat, acl, parent_acl } => {
                out.put_u8(DELETE);
                encode_deleted(out, path, stat, acl, parent_acl);
            }
            TxnOp::SetData { path, data, stat, acl } => {
                out.put_u8(SET_DATA);
                codec::put_text(out, path);
                codec::put_data(out, data.as_deref());
                codec::put_stat(out, stat);
                codec::put_acl(out, acl);
            }
            TxnOp::SetAcl { path, acl, stat } => {
                out.put_u8(SET_ACL);
                codec::put_text(out, path);
                codec::put_acl(out, acl);
                codec::put_stat(out, stat);
            }
            TxnOp::Check => out.put_u8(CHECK),
        }
    }

    fn decode(reader: &mut Reader) -> Result<TxnOp, DecodeError> {
        Ok(match reader.u8()? {
            tag @ (CREATE | CREATE_COPY) => TxnOp::Create {
                path: reader.text()?,
                data: reader.data()?,
                acl: reader.acl()?,
                kind: reader.kind()?,
                parent_creations: reader.u64()?,
                parent_acl: reader.acl()?,
                copied_creations: (tag == CREATE_COPY).then(|| reader.u8()).transpose()?,
            },
            DELETE => {
                let Deleted { path, stat, acl, parent_acl } = Deleted::decode(reader)?;
                TxnOp::Delete { path, stat, acl, parent_acl }
            }
            SET_DATA => {
                TxnOp::SetData { path: reader.text()?, data: reader.data()?, stat: reader.stat()?, acl: reader.acl()? }
            }
            SET_ACL => TxnOp::SetAcl { path: reader.text()?, acl: reader.acl()?, stat: reader.stat()? },
            CHECK => TxnOp::Check,
            _ => return Err(DecodeError::Invalid("operation")),
        })
    }
}

impl Deleted {
    /// Length of the entry in an encoded txn.
    #[must_use]
    pub fn encoded_len(&self) -> usize {
        deleted_len(&self.path, &self.acl, &self.parent_acl)
    }

    fn decode(reader: &mut Reader) -> Result<Deleted, DecodeError> {
        Ok(Deleted { path: reader.text()?, stat: reader.stat()?, acl: reader.acl()?, parent_acl: reader.acl()? })
    }
}

fn read_tenant(reader: &mut Reader) -> Result<TenantId, DecodeError> {
    let tenant = TenantId(reader.zxid()?);
    if tenant.is_some() { Ok(tenant) } else { Err(DecodeError::Invalid("tenant of a session")) }
}

fn deleted_len(path: &str, acl: &Acl, parent_acl: &Acl) -> usize {
    4 + path.len() + codec::STAT_BYTES + codec::acl_len(acl) + codec::acl_len(parent_acl)
}

fn encode_deleted(out: &mut Vec<u8>, path: &str, stat: &Stat, acl: &Acl, parent_acl: &Acl) {
    codec::put_text(out, path);
    codec::put_stat(out, stat);
    codec::put_acl(out, acl);
    codec::put_acl(out, parent_acl);
}

impl TxnBody {
    fn encoded_len(&self) -> usize {
        match self {
            TxnBody::Ops { kind: _, ops } => 1 + 1 + 4 + ops.iter().map(TxnOp::encoded_len).sum::<usize>(),
            TxnBody::OpenSession { tenant, .. } => 1 + 8 + 4 + 16 + if tenant.is_some() { 8 } else { 0 },
            TxnBody::BindSession { .. } => 1 + 8 + 4 + 8,
            TxnBody::CloseSession { id: _, deleted } => {
                1 + 8 + 4 + deleted.iter().flatten().map(Deleted::encoded_len).sum::<usize>()
            }
            TxnBody::Restore(step) => 1 + step.encoded_len(),
            TxnBody::RestoreTenant(part) => 1 + part.encoded_len(),
            TxnBody::SetTimelineId(_) => 1 + 8,
            TxnBody::Takeover(step) => 1 + codec::takeover::step_len(step),
        }
    }

    fn encode(&self, out: &mut Vec<u8>) {
        match self {
            TxnBody::Ops { kind, ops } => {
                out.put_u8(OPS);
                out.put_u8(*kind as u8);
                out.put_u32_le(ops.len() as u32);
                for op in ops {
                    op.encode(out);
                }
            }
            TxnBody::OpenSession { id, timeout_ms, secret, tenant } => {
                out.put_u8(if tenant.is_some() { OPEN_SESSION_OF_TENANT } else { OPEN_SESSION });
                out.put_u64_le(id.0);
                out.put_u32_le(*timeout_ms);
                out.put_slice(&secret.0);
                if tenant.is_some() {
                    out.put_u64_le(tenant.0.0);
                }
            }
            TxnBody::BindSession { id, timeout_ms, tenant } => {
                out.put_u8(BIND_SESSION);
                out.put_u64_le(id.0);
                out.put_u32_le(*timeout_ms);
                out.put_u64_le(tenant.0.0);
            }
            TxnBody::CloseSession { id, deleted } => {
                out.put_u8(CLOSE_SESSION);
                out.put_u64_le(id.0);
                match deleted {
                    None => out.put_u32_le(u32::MAX),
                    Some(deleted) => {
                        out.put_u32_le(deleted.len() as u32);
                        for node in deleted {
                            encode_deleted(out, &node.path, &node.stat, &node.acl, &node.parent_acl);
                        }
                    }
                }
            }
            TxnBody::Restore(step) => {
                out.put_u8(RESTORE);
                step.encode(out);
            }
            TxnBody::RestoreTenant(part) => {
                out.put_u8(RESTORE_TENANT);
                part.encode(out);
            }
            TxnBody::SetTimelineId(id) => {
                out.put_u8(SET_TIMELINE_ID);
                out.put_u64_le(id.0);
            }
            TxnBody::Takeover(step) => {
                out.put_u8(TAKEOVER);
                codec::takeover::put_step(out, step);
            }
        }
    }

    fn decode(reader: &mut Reader) -> Result<TxnBody, DecodeError> {
        match reader.u8()? {
            OPS => {
                let kind = match reader.u8()? {
                    0 => RequestKind::Single,
                    1 => RequestKind::Multi,
                    2 => RequestKind::DeleteTree,
                    _ => return Err(DecodeError::Invalid("kind of request")),
                };
                let count = reader.count(1)?;
                // Every operation except a check has more than 8 bytes, so the capacity suffices for most txns, and is
                // small for an invalid count.
                let mut ops = SmallVec::with_capacity(count.min(reader.remaining() / 8 + 1));
                for _ in 0..count {
                    ops.push(TxnOp::decode(reader)?);
                }
                Ok(TxnBody::Ops { kind, ops })
            }
            kind @ (OPEN_SESSION | OPEN_SESSION_OF_TENANT) => {
                let id = SessionId(reader.u64()?);
                let timeout_ms = reader.u32()?;
                let secret = SessionSecret(reader.array()?);
                let tenant = if kind == OPEN_SESSION { TenantId::NONE } else { read_tenant(reader)? };
                Ok(TxnBody::OpenSession { id, timeout_ms, secret, tenant })
            }
            BIND_SESSION => Ok(TxnBody::BindSession {
                id: SessionId(reader.u64()?),
                timeout_ms: reader.u32()?,
                tenant: read_tenant(reader)?,
            }),
            CLOSE_SESSION => {
                let id = SessionId(reader.u64()?);
                let count = match reader.u32()? {
                    u32::MAX => return Ok(TxnBody::CloseSession { id, deleted: None }),
                    count => count as usize,
                };
                let bytes_min = deleted_len("/", &Acl::OPEN, &Acl::OPEN);
                let mut deleted = Vec::with_capacity(count.min(reader.remaining() / bytes_min));
                for _ in 0..count {
                    deleted.push(Deleted::decode(reader)?);
                }
                Ok(TxnBody::CloseSession { id, deleted: Some(deleted) })
            }
            RESTORE => Ok(TxnBody::Restore(Restore::decode(reader)?)),
            SET_TIMELINE_ID => Ok(TxnBody::SetTimelineId(TimelineId(reader.u64()?))),
            RESTORE_TENANT => Ok(TxnBody::RestoreTenant(TenantRestore::decode(reader)?)),
            TAKEOVER => Ok(TxnBody::Takeover(codec::takeover::read_step(reader)?)),
            _ => Err(DecodeError::Invalid("txn body")),
        }
    }
}

#[cfg(test)]
mod tests;
