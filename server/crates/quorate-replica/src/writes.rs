//! Writes and their txns: on the leader, [`prepare`] turns a write into a txn. Writes above the limits of the first
//! release are rejected until the servers that have to read them support such writes.

use alloc::collections::BTreeMap;
use alloc::format;
use core::fmt;

use bytes::Bytes;
use quorate_tree::{PrepareRequest, Prepared, Tree};
use quorate_types::codec::DecodeError;
use quorate_types::limits::{
    DATA_BYTES_MAX, DELETE_TREE_MAX, HIGHEST_MULTI_OPS, HIGHEST_TXN_BYTES, MULTI_OPS_MAX, PATH_BYTES_MAX, PROOFS_MAX,
    TXN_BYTES_MAX, WriteLimits,
};
use quorate_types::{
    Caller, Code, Error, Features, Member, Proposal, Request, Restore, ServerId, SessionId, Txn, Update, WriteOp, Zxid,
};

use crate::context::Context;
use crate::history::ChangeHistory;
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
pub(crate) fn check_leader(request: &Request<Proposal>, cx: &Context) -> Result<(), Error> {
    check_caller(&request.caller, cx)?;
    let ops: &[WriteOp] = match &request.op {
        Proposal::Update(Update::Write(op)) => core::slice::from_ref(op),
        Proposal::Update(Update::Multi(ops)) => ops,
        Proposal::Update(_) | Proposal::Reconfigure(_) => &[],
    };
    if ops.len() > HIGHEST_MULTI_OPS {
        let detail = format!("the multi has {} operations; the maximum is {HIGHEST_MULTI_OPS}", ops.len());
        return Err(Error::new(Code::TooLarge, detail));
    }
    let exceeds = ops.len() > MULTI_OPS_MAX || ops.iter().any(exceeds_first_release);
    if !exceeds || is_supported_by_leader(cx) {
        return Ok(());
    }
    let detail = "the write exceeds the limits of the leader, which has an older release: update all servers first";
    Err(Error::new(Code::TooLarge, detail))
}

/// On a learner: the same for the caller of any forwarded request.
pub(crate) fn check_caller(caller: &Caller, cx: &Context) -> Result<(), Error> {
    if caller.identities.len() <= PROOFS_MAX
        || !cx.agreement.is_following()
        || cx.agreement.zab.features_of(cx.agreement.leader()).contains(Features::MANY_ROLES)
    {
        return Ok(());
    }
    let detail = "you have too many roles for the leader, which has an older release: update all servers first";
    Err(Error::new(Code::TooLarge, detail))
}

/// On a learner: rejects an encoded write that is too long for the leader, which would close the connection with this
/// server. A leader accepts messages of up to twice the size of its largest txn.
pub(crate) fn check_message(message: &Bytes, cx: &Context) -> Result<(), Error> {
    let is_supported = message.len() > 2 * TXN_BYTES_MAX && is_supported_by_leader(cx);
    let max = 2 * if is_supported { HIGHEST_TXN_BYTES } else { TXN_BYTES_MAX };
    if message.len() <= max {
        return Ok(());
    }
    let detail = format!("the write has {} bytes; the leader receives at most {max}", message.len());
    Err(Error::new(Code::TooLarge, detail))
}

fn is_supported_by_leader(cx: &Context) -> bool {
    cx.agreement.zab.features_of(cx.agreement.leader()).contains(Features::HIGHER_LIMITS)
}

fn exceeds_first_release(op: &WriteOp) -> bool {
    let (digits, data) = match op {
        // The first release checks the path of a sequential create with one digit at its end.
        WriteOp::Create { data, mode, .. } => (usize::from(mode.is_sequential()), data.as_ref()),
        WriteOp::SetData { data, .. } => (0, data.as_ref()),
        WriteOp::Delete { .. } | WriteOp::SetAcl { .. } | WriteOp::Check { .. } => (0, None),
    };
    op.path().as_str().len() + digits > PATH_BYTES_MAX || data.is_some_and(|data| data.len() > DATA_BYTES_MAX)
}

/// On a leader: applies the limits in this server's settings as soon as all members support them.
pub(crate) fn update_limits(cx: &mut Context) {
    let configured = cx.config.write_limits;
    let limits = match is_supported(cx) {
        true => configured,
        // The first release applies every timeout that the leader grants.
        false => WriteLimits { session_timeout_ms: configured.session_timeout_ms, ..WriteLimits::FIRST_RELEASE },
    };
    cx.pending.set_limits(limits);
}

/// On a leader: lets txns name their authors, if this server's settings ask for that and all members can read them.
/// Once they are in use, a new member that has not connected yet does not interrupt that.
pub(crate) fn record_authors_if_supported(cx: &mut Context, history: &ChangeHistory) {
    let is_in_use = history.txns_through(cx.tree.applied()).next().is_some_and(|last| last.author.is_some());
    let is_supported = cx.agreement.zab.all_members_support(Features::AUTHORS, is_in_use);
    cx.pending.record_authors(cx.config.record_authors && is_supported);
}

/// On a leader: rejects the last step of a restore if a member could not read the backup.
pub(crate) fn check_members(op: &Update, cx: &Context) -> Result<(), Error> {
    if !matches!(op, Update::Restore(Restore::Finish { .. })) || !cx.tree.restores_higher_limits() || is_supported(cx) {
        return Ok(());
    }
    let detail = "the backup exceeds the limits of the first release, and not all servers support that: update them \
                  first, and start those that are stopped";
    Err(Error::new(Code::Unimplemented, detail))
}

/// On a leader: rejects a member with an id that servers of the first release reject, until all members support it.
pub(crate) fn check_server_ids(servers: &BTreeMap<ServerId, Member>, cx: &Context) -> Result<(), Error> {
    if !servers.contains_key(&ServerId::MAX) || is_supported(cx) {
        return Ok(());
    }
    let detail = format!("not all servers support the server id {}: update them first", ServerId::MAX);
    Err(Error::new(Code::Unimplemented, detail))
}

/// Whether all members support higher limits. The state gets a timeline id only once all members support timelines, and
/// every server that supports timelines also supports higher limits.
fn is_supported(cx: &Context) -> bool {
    cx.agreement.zab.all_members_support(Features::HIGHER_LIMITS, cx.tree.timeline().is_some())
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
