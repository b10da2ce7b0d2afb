//! Replies to committed writes, and the format in which they are stored.

use alloc::vec::Vec;

use bytes::Bytes;
use quorate_types::codec::response::{put_response, read_response};
use quorate_types::codec::{DecodeError, Reader};
use quorate_types::txn::{self, RequestKind};
use quorate_types::{Code, Error, Reply, Response, Txn, TxnBody, TxnOp, Zxid};

/// The reply to the client that sent the request of this txn.
#[must_use]
pub fn reply(zxid: Zxid, txn: &Txn) -> Reply {
    match &txn.body {
        TxnBody::Ops { kind: RequestKind::Single, ops } => {
            ops.last().map_or(Reply::Checked, |op| reply_to_op(zxid, txn, op))
        }
        TxnBody::Ops { kind: RequestKind::Multi, ops } => {
            Reply::Multi(ops.iter().map(|op| Ok(reply_to_op(zxid, txn, op))).collect())
        }
        TxnBody::Ops { kind: RequestKind::DeleteTree, ops } => Reply::TreeDeleted { count: ops.len() as u32 },
        TxnBody::OpenSession { id, timeout_ms, .. } | TxnBody::BindSession { id, timeout_ms, tenant: _ } => {
            Reply::Session { id: *id, timeout_ms: *timeout_ms }
        }
        TxnBody::CloseSession { .. } => Reply::SessionClosed,
        // The client has to request the next part.
        TxnBody::RestoreTenant(part) if !part.is_last() => Reply::Checked,
        TxnBody::Restore(_) | TxnBody::RestoreTenant(_) => Reply::RestoreStep { zxid },
        // Requested by servers, which need no result.
        TxnBody::SetTimelineId(_) | TxnBody::Takeover(_) => Reply::Checked,
    }
}

fn reply_to_op(zxid: Zxid, txn: &Txn, op: &TxnOp) -> Reply {
    match op {
        TxnOp::Create { path, data, kind, .. } => {
            let stat = txn::initial_stat(zxid, txn.time_ms, data.as_ref(), *kind);
            Reply::Created { path: path.clone(), stat }
        }
        TxnOp::Delete { .. } => Reply::Deleted,
        TxnOp::SetData { stat, .. } | TxnOp::SetAcl { stat, .. } => Reply::Changed { stat: *stat },
        TxnOp::Check => Reply::Checked,
    }
}

/// The response to a multi of `count` operations, none of which is applied because the operation at index `failed` has
/// failed.
pub(crate) fn failed_multi(count: usize, failed: usize, error: &Error) -> Response {
    let result = |at| match at == failed {
        true => Err(error.clone()),
        false => Err(Error::new(Code::NotApplied, "another operation of the multi failed")),
    };
    Ok(Reply::Multi((0..count).map(result).collect()))
}

/// The timestamp of the txn at `zxid`, if its reply shows it.
pub(crate) fn time_ms(zxid: Zxid, reply: &Reply) -> Option<i64> {
    match reply {
        Reply::Created { stat, .. } | Reply::Changed { stat } if stat.mzxid == zxid => Some(stat.mtime_ms),
        Reply::Multi(results) => results.iter().flatten().find_map(|reply| time_ms(zxid, reply)),
        _ => None,
    }
}

/// Encodes the reply for storage.
pub(crate) fn encode(reply: &Reply) -> Vec<u8> {
    let mut out = Vec::new();
    put_response(&mut out, Ok(reply));
    out
}

/// Decodes a stored reply.
pub(crate) fn decode(bytes: &[u8]) -> Result<Reply, DecodeError> {
    let mut reader = Reader::new(Bytes::copy_from_slice(bytes));
    let response = read_response(&mut reader)?;
    reader.finish()?;
    response.map_err(|_| DecodeError::Invalid("stored reply"))
}
