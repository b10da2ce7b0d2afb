//! `TimelineNaming`: gives the timeline an id, and rejects requests with zxids from another timeline.
//!
//! A [timeline](quorate_types::Timeline) is a history of the ensemble in which zxids are comparable. A new one begins
//! when a backup is restored. The leader proposes its id.

use quorate_tree::Tree;
use quorate_types::{
    LocalOp, PointInTime, Precondition, Proposal, Request, StreamTree, StreamWatch, TimelineId, Update, WatchOp,
    WriteOp, Zxid,
};

use crate::context::Context;

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct TimelineNaming {
    /// The txn of the last id that this server has proposed.
    proposed: Zxid,
}

impl TimelineNaming {
    /// Whether the timeline has no id, and this server can propose one.
    pub(crate) fn is_due(self, is_disk_full: bool, cx: &Context) -> bool {
        cx.tree.timeline().is_none()
            && cx.agreement.is_established_leader()
            && cx.tree.applied() >= self.proposed
            && !is_disk_full
    }

    pub(crate) fn propose(&mut self, id: TimelineId, cx: &mut Context) {
        let mut proposed = Zxid::ZERO;
        let wall_ms = cx.now.wall_ms;
        cx.propose_internal(|pending, tree, zxid| {
            proposed = zxid;
            pending.prepare_timeline_id(tree, id, zxid, wall_ms)
        });
        self.proposed = proposed;
    }
}

/// Whether the zxids in a local request are from the current timeline, as far as this server knows.
pub(crate) fn is_current(request: &Request<LocalOp>, tree: &Tree) -> bool {
    let zxid = match &request.op {
        LocalOp::Watch(WatchOp::Create(StreamWatch { start: Some(start), .. })) => start.zxid,
        LocalOp::StreamTree(StreamTree { at: Some(PointInTime::Zxid(zxid)), .. }) => request.min_zxid.max(*zxid),
        _ => request.min_zxid,
    };
    request.timeline.holds(tree.timeline(), zxid)
}

/// Whether the zxids in a write are from the current timeline, as far as this server knows.
pub(crate) fn is_write_current(request: &Request<Proposal>, tree: &Tree) -> bool {
    let mzxid = match &request.op {
        Proposal::Update(Update::Write(write)) => expected_mzxid(write),
        Proposal::Update(Update::Multi(writes)) => writes.iter().map(expected_mzxid).max().unwrap_or_default(),
        _ => Zxid::ZERO,
    };
    request.timeline.holds(tree.timeline(), mzxid.max(request.min_zxid))
}

/// The mzxid in the precondition of a write; [`Zxid::ZERO`] if there is none.
fn expected_mzxid(write: &WriteOp) -> Zxid {
    match write {
        WriteOp::Delete { precondition: Precondition::Mzxid(mzxid), .. }
        | WriteOp::SetData { precondition: Precondition::Mzxid(mzxid), .. }
        | WriteOp::SetAcl { precondition: Precondition::Mzxid(mzxid), .. }
        | WriteOp::Check { precondition: Precondition::Mzxid(mzxid), .. } => *mzxid,
        _ => Zxid::ZERO,
    }
}
