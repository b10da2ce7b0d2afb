//! Writes and their txns: on the leader, [`prepare`] turns a write into a txn.

use alloc::format;
use core::fmt;

use bytes::Bytes;
use quorate_tree::{PrepareRequest, Prepared, Tree};
use quorate_types::codec::DecodeError;
use quorate_types::limits::{DELETE_TREE_MAX, HIGHEST_MULTI_OPS, HIGHEST_TXN_BYTES};
use quorate_types::{Code, Error, Proposal, Request, ServerId, SessionId, Txn, Update, WriteOp, Zxid};

use crate::context::Context;
use crate::unanswered::Requester;
use crate::work_budget::{WorkBudget, updates_of};

/// Decides a write from the state after all pending txns.
pub(crate) fn prepare(
    zxid: Zxid,
    requester: Requester,
    op: &Update,
    request: &Request<Proposal>,
    cx: &mut Context,
) -> Prepared {
    let new_session = match op {
        Update::OpenSession { .. } => new_session_id(&cx.tree, cx.config.server, zxid),
        _ => SessionId::NONE,
    };
    cx.pending.prepare(
        &cx.tree,
        &PrepareRequest {
            op,
            caller: &request.caller,
            session: request.session.map_or(SessionId::NONE, |(id, _)| id),
            request_id: request.request_id,
            in_doubt_since_ms: request.in_doubt_since_ms.map(i64::from),
            route: requester.route(cx.config.server),
            zxid,
            wall_ms: cx.now.wall_ms,
            new_session,
        },
    )
}

/// The work that [`prepare`] has done for a write. A refused write may have taken as long as its txn would have.
pub(crate) fn work_of(op: &Update, prepared: &Prepared, cx: &Context) -> WorkBudget {
    let mut work = WorkBudget::default();
    work.charge_updates(match (prepared, op) {
        (Prepared::Txn(txn), _) => updates_of(txn),
        (_, Update::Multi(ops)) => ops.len(),
        (Prepared::Answer(Err(error)), Update::DeleteTree { max, .. }) if error.code() != Code::NoNode => {
            (*max).min(DELETE_TREE_MAX) as usize
        }
        _ => 1,
    });
    if matches!(op, Update::Write(write @ WriteOp::SetAcl { .. }) if write.protects_subtree()) {
        // Also the descendants that keep their ACLs were visited.
        work.charge_updates(DELETE_TREE_MAX as usize);
    }
    if op.changes_quota() {
        // The check of access may have visited the whole subtree.
        work.charge_updates(cx.tree.znode_count().min(DELETE_TREE_MAX as usize));
    }
    if matches!(op, Update::DeleteTree { .. }) {
        work.charge_changes(cx.pending.changed_znodes());
    }
    work
}

/// The id of the session that a txn opens. It is unique, because each txn has its own zxid, and each leader its own
/// epoch.
fn new_session_id(tree: &Tree, server: ServerId, zxid: Zxid) -> SessionId {
    // Server 255 uses 254, because the top byte 255 marks a TTL znode in ZooKeeper: see [`SessionId`].
    let id = u64::from(server.0.min(254)) << 56 | (zxid.0 & 0x00ff_ffff_ffff_ffff);
    // An imported ZooKeeper session may have this id. Bit 55 makes the id unique again: it is 0 in the ids of the first
    // eight million epochs, and in those of a ZooKeeper server whose machine has run for less than 17 years.
    let other = id | 1 << 55;
    SessionId(if tree.session(SessionId(id)).is_none() { id } else { other })
}

/// A committed txn that this release cannot decode. Its hash is correct, so a later release has written it. A server
/// must not continue without the txn, so it stops.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnknownTxn {
    pub zxid: Zxid,
    pub error: DecodeError,
}

impl fmt::Display for UnknownTxn {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let UnknownTxn { zxid, error } = self;
        write!(
            f,
            "a later release of Quorate has written txn {zxid}, which this release cannot read ({error}): start that \
             release on this server"
        )
    }
}

impl core::error::Error for UnknownTxn {}

/// Decodes a committed txn.
pub(crate) fn decode(zxid: Zxid, payload: Bytes) -> Result<Txn, UnknownTxn> {
    Txn::decode(payload).map_err(|error| UnknownTxn { zxid, error })
}

/// On a learner: rejects a write that the leader cannot decode. The leader would not answer it.
pub(crate) fn check_operations(request: &Request<Proposal>) -> Result<(), Error> {
    match &request.op {
        Proposal::Update(Update::Multi(ops)) if ops.len() > HIGHEST_MULTI_OPS => {
            let detail = format!("the multi has {} operations; the maximum is {HIGHEST_MULTI_OPS}", ops.len());
            Err(Error::new(Code::TooLarge, detail))
        }
        Proposal::Update(_) | Proposal::Reconfigure(_) => Ok(()),
    }
}

/// On a learner: rejects an encoded write that is too long for the leader, which would close the connection with this
/// server. A leader accepts messages of up to twice the size of its largest txn.
pub(crate) fn check_message(message: &Bytes) -> Result<(), Error> {
    let max = 2 * HIGHEST_TXN_BYTES;
    if message.len() <= max {
        return Ok(());
    }
    let detail = format!("the write has {} bytes; the leader receives at most {max}", message.len());
    Err(Error::new(Code::TooLarge, detail))
}

#[cfg(test)]
mod tests {
    use quorate_tree::Import;
    use quorate_types::{Epoch, SessionSecret};

    use super::*;

    #[test]
    fn new_session_id_avoids_imported_ones() {
        let server = ServerId(3);
        let zxid = Zxid::new(Epoch(7), 9);
        let usual = new_session_id(&Tree::new(1), server, zxid);
        assert_eq!(usual, SessionId(0x0300_0007_0000_0009));
        let mut import = Import::new(1, Zxid::new(Epoch(6), 1), 0);
        import.add_session(usual, 1_000, SessionSecret::default()).expect("there is no session yet");
        let tree = import.finish();
        assert_eq!(new_session_id(&tree, server, zxid), SessionId(0x0380_0007_0000_0009));
        assert_eq!(new_session_id(&tree, server, zxid.next()), SessionId(0x0300_0007_0000_000a));
        assert_eq!(new_session_id(&tree, ServerId::MAX, zxid), SessionId(0xfe00_0007_0000_0009));
    }
}
