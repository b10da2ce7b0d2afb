//! Converts ZooKeeper's requests to operations of the replica.

use bytes::{Bytes, BytesMut};
use quorate_jute::{Acl, Create, OpCode, OpResult, Request, Response, Text, request::SetWatches};
use quorate_net::panics::fail_point;
use quorate_types::limits::{HIGHEST_DATA_BYTES, HIGHEST_MESSAGE_BYTES, TTL_MS_MAX};
use quorate_types::{
    AclEntry, Code, CreateMode, LocalOp, MultiRead, Op, Path, Perms, Precondition, PreviousWatches, ReadOp,
    SubtreeEntry, Update, WatchClass, WatchOp, WriteOp, Zxid,
};

/// The results of a multi-read may have this size even if the maximum size of a message is lower. 2 MiB are enough for
/// 1,000 reads of 2 KB.
const MULTI_READ_BYTES_MIN: usize = 2 * 1024 * 1024;

/// Error codes that only this API uses (`KeeperException.Code`).
pub(super) mod error {
    /// Malformed request.
    pub(crate) const MARSHALLING: i32 = -5;
    /// Unknown operation.
    pub(crate) const UNIMPLEMENTED: i32 = -6;
    /// In a multi: an operation after the failed one.
    pub(crate) const RUNTIME_INCONSISTENCY: i32 = -2;
    /// The operation needs a quorum, and the server has none.
    pub(crate) const NOT_READ_ONLY: i32 = -119;
    /// `reconfigEnabled` is false.
    pub(crate) const RECONFIG_DISABLED: i32 = -123;
    /// The server requires an authentication (`SESSIONCLOSEDREQUIRESASLAUTH`). The connection closes, but the session
    /// stays open.
    pub(crate) const AUTHENTICATION_REQUIRED: i32 = -124;
}

/// Which parts of a reply the client expects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum ReplyFormat {
    /// All parts.
    Full,
    /// All but the stat.
    WithoutStat,
    /// No body.
    Empty,
    /// A body of four zero bytes.
    NoError,
    /// The path of the request.
    Path(Option<Bytes>),
    /// The formats of each operation.
    Multi(Box<[ReplyFormat]>),
    /// The error code of an invalid read in a multi-read. Such a read is not sent to the replica.
    Refused(i32),
}

/// A reply that does not need the replica.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LocalReply {
    /// Error code of the `ReplyHeader`.
    pub(super) error: i32,
    /// Bytes after the header.
    pub(super) body: Bytes,
}

impl LocalReply {
    pub(super) fn error(error: i32) -> LocalReply {
        LocalReply { error, body: Bytes::new() }
    }

    pub(super) fn response(response: &Response<'_>) -> LocalReply {
        let mut body = BytesMut::new();
        response.encode(&mut body);
        LocalReply { error: 0, body: body.freeze() }
    }
}

impl From<Code> for LocalReply {
    fn from(code: Code) -> LocalReply {
        LocalReply::error(code.zookeeper())
    }
}

/// Settings of the server on which the conversion of requests depends.
#[derive(Clone, Copy, Debug)]
pub(super) struct Rules {
    /// Maximum size of a message (`jute.maxbuffer`).
    pub(super) message_bytes_max: usize,
    /// ACLs may have entries of the scheme `digest`.
    pub(super) allows_digests: bool,
    /// Znodes may have a time to live.
    pub(super) allows_ttls: bool,
}

/// Converts a request that was decoded from `received`. The data of the operation is a slice of `received`, not a copy.
///
/// # Errors
/// Returns the reply to an invalid request.
pub(super) fn to_op(request: Request<'_>, received: &Bytes, rules: Rules) -> Result<(Op, ReplyFormat), LocalReply> {
    let read = |op, watch| Op::Local(LocalOp::Read { op, watch });
    Ok(match request {
        Request::Create(_) | Request::Delete { .. } | Request::SetData { .. } | Request::Check { .. } => {
            let (op, format) = to_write_op(request, received, rules)?;
            (op.into(), format)
        }
        Request::SetAcl { path, acl, version } => {
            let path = write_path(path)?;
            let acl = acl_entries(acl.as_deref(), rules)?;
            (WriteOp::SetAcl { path, acl, precondition: precondition(version) }.into(), ReplyFormat::Full)
        }
        Request::Multi(requests) => to_multi(requests, received, rules)?,
        // As in ZooKeeper, only `exists` rejects a path with a zero byte; for the other reads, the znode does not
        // exist.
        Request::Exists { path, .. } if path.0.is_some_and(|path| path.contains(&0)) => {
            return Err(Code::InvalidPath.into());
        }
        Request::Exists { path, watch } => (read(ReadOp::Exists { path: read_path(path)? }, watch), ReplyFormat::Full),
        Request::GetData { path, watch } => (read(ReadOp::Get { path: read_path(path)? }, watch), ReplyFormat::Full),
        Request::GetAcl { path } => (read(ReadOp::GetAcl { path: read_path(path)? }, false), ReplyFormat::Full),
        Request::GetChildren { path, watch, with_stat } => {
            (read(child_names(path)?, watch), if with_stat { ReplyFormat::Full } else { ReplyFormat::WithoutStat })
        }
        Request::GetAllChildrenNumber { path } => {
            (read(ReadOp::CountDescendants { path: read_path(path)? }, false), ReplyFormat::Full)
        }
        Request::GetEphemerals { prefix } => {
            (read(ReadOp::Ephemerals { prefix: prefix.to_str().into_owned() }, false), ReplyFormat::Full)
        }
        Request::MultiRead(requests) => to_multi_read(requests, rules),
        Request::Sync { path } => {
            (LocalOp::Sync.into(), ReplyFormat::Path(path.0.map(|path| received.slice_ref(path))))
        }
        Request::Ping => (LocalOp::Touch.into(), ReplyFormat::Empty),
        Request::CheckWatches { path, kind } => {
            let check_only = true;
            (remove_watches(path, kind, check_only)?, ReplyFormat::Empty)
        }
        Request::RemoveWatches { path, kind } => {
            let check_only = false;
            (remove_watches(path, kind, check_only)?, ReplyFormat::Empty)
        }
        Request::AddWatch { path, mode } => {
            let recursive = match mode {
                0 => false,
                1 => true,
                _ => return Err(LocalReply::error(error::MARSHALLING)),
            };
            // Nothing can change at an invalid path, so there is no watch to store.
            let path = Path::new_long(path.to_str()).map_err(|_| LocalReply::response(&Response::NoError))?;
            (LocalOp::Watch(WatchOp::AddPersistent { path, recursive }).into(), ReplyFormat::NoError)
        }
        Request::SetWatches(watches) => (LocalOp::Watch(set_watches(&watches)).into(), ReplyFormat::Empty),
        Request::CloseSession => (Update::CloseSession.into(), ReplyFormat::Empty),
        Request::Auth { .. } | Request::Sasl { .. } | Request::WhoAmI | Request::Reconfig { .. } => {
            unreachable!("handled without the replica")
        }
    })
}

/// Parses the path of a write.
fn write_path(path: Text<'_>) -> Result<Path, LocalReply> {
    Path::new_long(require_path(path)?.to_str()).map_err(|_| Code::InvalidPath.into())
}

/// Parses the path of a delete. As in ZooKeeper, the error for an invalid path is `NoNode` if the path has a slash and
/// no zero byte, and otherwise `InvalidPath`.
fn delete_path(path: Text<'_>) -> Result<Path, LocalReply> {
    let text = require_path(path)?.to_str();
    let has_slash = text.contains('/') && !text.contains('\0');
    Path::new_long(text).map_err(|_| if has_slash { Code::NoNode } else { Code::InvalidPath }.into())
}

/// Rejects a null path.
fn require_path(path: Text<'_>) -> Result<Text<'_>, LocalReply> {
    if path.0.is_some() { Ok(path) } else { Err(LocalReply::error(error::MARSHALLING)) }
}

/// Parses the path of a read. The error for an invalid path is `NoNode`.
fn read_path(path: Text<'_>) -> Result<Path, LocalReply> {
    Path::new_long(require_path(path)?.to_str()).map_err(|_| Code::NoNode.into())
}

fn child_names(path: Text<'_>) -> Result<ReadOp, LocalReply> {
    Ok(ReadOp::ChildNames { path: read_path(path)? })
}

fn precondition(version: i32) -> Precondition {
    if version == -1 { Precondition::None } else { Precondition::Version(version) }
}

/// A missing ACL becomes an empty one, which the replica rejects.
fn acl_entries(acl: Option<&[Acl<'_>]>, rules: Rules) -> Result<Vec<AclEntry>, LocalReply> {
    let entries: Vec<AclEntry> = acl.unwrap_or_default().iter().map(AclEntry::from).collect();
    let has_digest = entries.iter().any(|entry| entry.scheme == "digest");
    if has_digest && !rules.allows_digests { Err(Code::InvalidAcl.into()) } else { Ok(entries) }
}

/// Returns `data` as a slice of `received`, or an error if the data is too long.
fn data_within_limit(data: Option<&[u8]>, received: &Bytes) -> Result<Option<Bytes>, LocalReply> {
    fail_point("panic-in-request", data.unwrap_or_default());
    match data {
        Some(data) if data.len() > HIGHEST_DATA_BYTES => Err(Code::TooLarge.into()),
        Some([]) => Ok(Some(Bytes::new())),
        data => Ok(data.map(|data| received.slice_ref(data))),
    }
}

/// Converts an operation that is allowed in a multi.
fn to_write_op(request: Request<'_>, received: &Bytes, rules: Rules) -> Result<(WriteOp, ReplyFormat), LocalReply> {
    Ok(match request {
        Request::Create(create) => {
            let format = if create.opcode == OpCode::Create { ReplyFormat::WithoutStat } else { ReplyFormat::Full };
            let mode = create_mode(&create, rules)?;
            let path = if mode.is_sequential() {
                Path::new_long_sequential_prefix(require_path(create.path)?.to_str())
                    .map_err(|_| LocalReply::from(Code::InvalidPath))?
            } else {
                write_path(create.path)?
            };
            let data = data_within_limit(create.data, received)?;
            let mut acl = acl_entries(create.acl.as_deref(), rules)?;
            // The protocol has no create without an ACL, and clients send the open one instead.
            if matches!(acl.as_slice(), [only] if only.is_open()) {
                acl.push(SubtreeEntry::Inherit.with(Perms::ALL));
            }
            (WriteOp::Create { path, data, acl, mode, parents: false }, format)
        }
        Request::Delete { path, version } => {
            (WriteOp::Delete { path: delete_path(path)?, precondition: precondition(version) }, ReplyFormat::Empty)
        }
        Request::SetData { path, data, version } => {
            let path = write_path(path)?;
            let data = data_within_limit(data, received)?;
            (WriteOp::SetData { path, data, precondition: precondition(version), create: None }, ReplyFormat::Full)
        }
        Request::Check { path, version } => {
            (WriteOp::Check { path: write_path(path)?, precondition: precondition(version) }, ReplyFormat::Empty)
        }
        other => unreachable!("{:?} in a multi was refused by the codec", other.opcode()),
    })
}

/// Parses the create mode. Rejects combinations that no client sends, although ZooKeeper accepts some of them.
fn create_mode(create: &Create<'_>, rules: Rules) -> Result<CreateMode, LocalReply> {
    let bad_arguments = || LocalReply::from(Code::BadArguments);
    let ttl_ms = || {
        u64::try_from(create.ttl_ms).ok().filter(|ttl_ms| (1..=TTL_MS_MAX).contains(ttl_ms)).ok_or_else(bad_arguments)
    };
    Ok(match (create.opcode, create.flags) {
        (OpCode::Create | OpCode::Create2, 0) => CreateMode::Persistent,
        (OpCode::Create | OpCode::Create2, 1) => CreateMode::Ephemeral,
        (OpCode::Create | OpCode::Create2, 2) => CreateMode::PersistentSequential,
        (OpCode::Create | OpCode::Create2, 3) => CreateMode::EphemeralSequential,
        (OpCode::Create | OpCode::Create2 | OpCode::CreateContainer, 4) => CreateMode::Container,
        (_, 5 | 6) if !rules.allows_ttls => return Err(LocalReply::error(error::UNIMPLEMENTED)),
        (OpCode::CreateTtl, 5) => CreateMode::Ttl { ttl_ms: ttl_ms()? },
        (OpCode::CreateTtl, 6) => CreateMode::TtlSequential { ttl_ms: ttl_ms()? },
        _ => return Err(bad_arguments()),
    })
}

/// Converts a multi. An invalid operation fails the whole multi. ZooKeeper checks earlier operations first, so the
/// result differs from ZooKeeper's only if an earlier operation also fails.
fn to_multi(requests: Vec<Request<'_>>, received: &Bytes, rules: Rules) -> Result<(Op, ReplyFormat), LocalReply> {
    let has_unknown_mode =
        |request: &Request<'_>| matches!(request, Request::Create(create) if !(0..=6).contains(&create.flags));
    if requests.iter().any(has_unknown_mode) {
        return Err(LocalReply::error(error::MARSHALLING));
    }
    let count = requests.len();
    let mut ops = Vec::with_capacity(count);
    let mut formats = Vec::with_capacity(count);
    for (index, request) in requests.into_iter().enumerate() {
        let converted = to_write_op(request, received, rules);
        let (op, format) = converted.map_err(|reply| failed_multi(count, index, reply.error))?;
        ops.push(op);
        formats.push(format);
    }
    Ok((Update::Multi(ops).into(), ReplyFormat::Multi(formats.into())))
}

/// Returns the reply to a multi whose operation at index `failed` has failed.
fn failed_multi(count: usize, failed: usize, error: i32) -> LocalReply {
    let result = |index: usize| match index.cmp(&failed) {
        std::cmp::Ordering::Less => OpResult::Error(0),
        std::cmp::Ordering::Equal => OpResult::Error(error),
        std::cmp::Ordering::Greater => OpResult::Error(error::RUNTIME_INCONSISTENCY),
    };
    LocalReply::response(&Response::Multi((0..count).map(result).collect()))
}

/// Converts a multi-read. Invalid reads do not affect the others.
fn to_multi_read(requests: Vec<Request<'_>>, rules: Rules) -> (Op, ReplyFormat) {
    let mut ops = Vec::with_capacity(requests.len());
    let mut convert = |request| {
        let (op, format) = match request {
            Request::GetData { path, .. } => (read_path(path).map(|path| ReadOp::Get { path }), ReplyFormat::Full),
            Request::GetChildren { path, .. } => (child_names(path), ReplyFormat::WithoutStat),
            other => unreachable!("{:?} in a multi of reads was refused by the codec", other.opcode()),
        };
        match op {
            Ok(op) => {
                ops.push(op);
                format
            }
            Err(reply) => ReplyFormat::Refused(reply.error),
        }
    };
    let formats = requests.into_iter().map(&mut convert).collect();
    let bytes_max = rules.message_bytes_max.clamp(MULTI_READ_BYTES_MIN, HIGHEST_MESSAGE_BYTES);
    let read = MultiRead { ops, bytes_max };
    (LocalOp::MultiRead(read).into(), ReplyFormat::Multi(formats))
}

/// Converts a request to remove watches, or with `check_only` to check that they exist. `kind` is ZooKeeper's
/// `Watcher.WatcherType`.
fn remove_watches(path: Text<'_>, kind: i32, check_only: bool) -> Result<Op, LocalReply> {
    let class = match kind {
        1 => WatchClass::Children,
        2 => WatchClass::Data,
        3 => WatchClass::Any,
        4 => WatchClass::Persistent,
        5 => WatchClass::PersistentRecursive,
        _ => return Err(LocalReply::error(error::MARSHALLING)),
    };
    // An invalid path has no watches.
    let path = Path::new_long(path.to_str()).map_err(|_| LocalReply::from(Code::NoWatcher))?;
    Ok(LocalOp::Watch(WatchOp::RemoveWatches { path, class, check_only }).into())
}

fn set_watches(watches: &SetWatches<'_>) -> WatchOp {
    // Invalid paths were never watched.
    let paths =
        |texts: &[Text<'_>]| texts.iter().filter_map(|path| Path::new_long(path.to_str()).ok()).collect::<Vec<_>>();
    let [persistent, recursive] = watches
        .persistent
        .as_ref()
        .map_or_else(Default::default, |[persistent, recursive]| [paths(persistent), paths(recursive)]);
    // Java's numbers are signed, and a negative zxid precedes all others.
    let is_negative = watches.relative_zxid.0 > i64::MAX as u64;
    WatchOp::Restore(Box::new(PreviousWatches {
        since: if is_negative { Zxid::ZERO } else { watches.relative_zxid },
        data: paths(&watches.data),
        exists: paths(&watches.exist),
        children: paths(&watches.child),
        persistent,
        recursive,
    }))
}
