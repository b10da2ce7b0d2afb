//! Whether the log of a server shows that it was always alone, and never held a client's write. Such a server counts as
//! new if it becomes a member of an ensemble: it has no data that a client could miss.
//!
//! An empty tree alone proves nothing: clients may have deleted what they wrote, and other servers may have the same
//! history. So the whole log is read, from the first record on.

use quorate_storage::{Completeness, Disk, ReadOnlyLog};
use quorate_types::codec::Reader;
use quorate_types::{Frame, FrameKind, Txn, TxnBody, Zxid};
use quorate_zab::Configs;

/// Returns `false` if the log does not reach back to the first record, or cannot be read.
pub(super) fn is_untouched<D: Disk>(disk: D) -> bool {
    let Ok(log) = ReadOnlyLog::open(disk) else { return false };
    if log.start().zxid != Zxid::ZERO || log.meta().completeness != Completeness::Complete {
        return false;
    }
    let mut is_untouched = true;
    let visited = log.visit(Zxid::ZERO, |frame| {
        is_untouched = match frame.kind() {
            FrameKind::Marker => was_alone(&frame),
            FrameKind::Txn => Txn::decode(frame.payload()).is_ok_and(|txn| changes_no_znode(&txn.body)),
            FrameKind::Reconfig | FrameKind::ConfigFinal => false,
        };
        is_untouched
    });
    visited.is_ok() && is_untouched
}

/// Whether the leader that wrote this marker was the only server.
fn was_alone(marker: &Frame) -> bool {
    let payload = marker.payload();
    let Some(leader) = payload.first() else { return false };
    let configs = Configs::decode(&mut Reader::new(payload.slice(1..)));
    configs
        .is_ok_and(|configs| configs.pending().is_none() && configs.servers().keys().all(|server| server.0 == *leader))
}

/// Whether the txn is one that a server or the mere connection of a client causes. The end of a session without
/// ephemeral znodes is no loss.
fn changes_no_znode(body: &TxnBody) -> bool {
    match body {
        TxnBody::SetTimelineId(_) => true,
        TxnBody::OpenSession { tenant, .. } => !tenant.is_some(),
        TxnBody::CloseSession { deleted, .. } => deleted.iter().flatten().next().is_none(),
        TxnBody::Ops { .. }
        | TxnBody::BindSession { .. }
        | TxnBody::Restore(_)
        | TxnBody::RestoreTenant(_)
        | TxnBody::Takeover(_) => false,
    }
}
