//! Phase 2 of a leader: its whole history, followed by the marker of its epoch, reaches a quorum.
//!
//! The marker is a record of the log. So a server that has durably entered the epoch also has the whole history before
//! it. Records of older epochs are not committed by counting their acknowledgements, but together with the marker.
//!
//! Once a learner has its plan, the leader sends it every record after the base exactly once and in order, during both
//! synchronization and broadcast. So there is no separate queue between the two phases that could lose records.

use alloc::vec::Vec;
use quorate_types::{LogPosition, Zxid};

use super::Leader;
use super::learner::{EpochAck, Stage};
use crate::decision::DropCause;
use crate::input::LogRead;
use crate::local::Local;
use crate::message::{ConnectionId, Message, Plan};
use crate::output::{Output, PeerOutput};

impl Leader {
    /// Chooses how a learner's log becomes a prefix of this one, once the learner has promised the epoch.
    pub(super) fn plan(&mut self, connection: ConnectionId, local: &mut Local, out: &mut Vec<Output>) {
        let Some(learner) = self.learners.get_mut(&connection) else { return };
        let Stage::Promised(ack) = &learner.stage else { return };
        let ack = ack.clone();
        learner.plan_ping.get_or_insert(self.ping);
        let common = local.history.common_prefix(&ack.epochs).unwrap_or(Zxid::ZERO);
        if common < ack.delivered {
            // The records that the learner has applied were committed, so this log should have them. One disk is wrong.
            return self.refuse_diverged(connection, common, local, out);
        }
        if common < local.log_start {
            return self.plan_snapshot(connection, common, local, out);
        }
        match local.history.chain_at(common) {
            Some(chain) => self.plan_records(connection, &ack, LogPosition { zxid: common, chain }, local, out),
            None => {
                let token = local.disk_queue.next_read_token();
                learner.stage = Stage::Planning { ack, common, token };
                let bytes_max = learner.append_bytes_max(&local.config.limits);
                out.push(Output::ReadLog { token, after: common, bytes_max });
            }
        }
    }

    /// Plans to send the records after `base`. The learner first removes its own records after `base`, if it has any.
    fn plan_records(
        &mut self,
        connection: ConnectionId,
        ack: &EpochAck,
        base: LogPosition,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) {
        let plan = if ack.last.zxid == base.zxid { Plan::Diff } else { Plan::Trunc };
        if plan == Plan::Diff && ack.last != base {
            return self.refuse_diverged(connection, base.zxid, local, out);
        }
        self.send_plan(connection, plan, base, local, out);
        if let Some(learner) = self.learners.get_mut(&connection) {
            learner.stream_from(base);
        }
    }

    /// Plans to send a snapshot, because the log no longer holds the records that the learner lacks. The snapshot has
    /// to include the whole common prefix. Otherwise it could replace records that the learner has acknowledged.
    fn plan_snapshot(&mut self, connection: ConnectionId, common: Zxid, local: &mut Local, out: &mut Vec<Output>) {
        let Some(base) = local.snapshot.filter(|snapshot| snapshot.zxid >= common) else {
            return self.drop_learner(connection, DropCause::RecordsPurged, local, out);
        };
        self.send_plan(connection, Plan::Snap, base, local, out);
        if let Some(learner) = self.learners.get_mut(&connection) {
            learner.stage = Stage::Snapshot { base };
            learner.sent = base;
            out.push(Output::Peer(PeerOutput::SendSnapshot { connection, to: learner.server, zxid: base.zxid }));
        }
    }

    fn send_plan(&self, connection: ConnectionId, plan: Plan, base: LogPosition, local: &Local, out: &mut Vec<Output>) {
        let readmits = self.learners.get(&connection).is_some_and(|learner| learner.joined_early);
        self.send(connection, local, out, |epoch| Message::SyncPlan { epoch, plan, base, readmits });
    }

    /// Handles the result of a read of the log, which was requested to plan a learner's synchronization or to send more
    /// records.
    pub(crate) fn on_log_read(&mut self, token: u64, read: LogRead, local: &mut Local, out: &mut Vec<Output>) {
        let awaits = |stage: &Stage| match stage {
            Stage::Planning { token: awaited, .. } | Stage::Streaming { read: Some(awaited) } => *awaited == token,
            Stage::Discovery | Stage::Promised(_) | Stage::Snapshot { .. } | Stage::Streaming { read: None } => false,
        };
        let Some((connection, learner)) = self.learners.iter_mut().find(|(_, learner)| awaits(&learner.stage)) else {
            return;
        };
        let connection = *connection;
        match (core::mem::replace(&mut learner.stage, Stage::Streaming { read: None }), read) {
            (Stage::Planning { ack, common, .. }, LogRead::Found { after, frames }) => {
                assert_eq!(after.zxid, common, "the log was read after another record than requested");
                self.plan_records(connection, &ack, after, local, out);
                self.send_records(connection, frames, local, out);
            }
            (Stage::Planning { common, .. }, LogRead::NotInLog) => self.plan_snapshot(connection, common, local, out),
            (_, LogRead::Found { after, frames }) => {
                assert_eq!(after, learner.sent, "the log does not continue the records that were sent");
                self.send_records(connection, frames, local, out);
            }
            // The records were purged meanwhile. The learner will connect again, and get a snapshot.
            (_, LogRead::NotInLog) => self.drop_learner(connection, DropCause::RecordsPurged, local, out),
        }
    }

    pub(crate) fn on_snapshot_failed(&mut self, connection: ConnectionId, local: &mut Local, out: &mut Vec<Output>) {
        if self.learners.get(&connection).is_some_and(|learner| matches!(learner.stage, Stage::Snapshot { .. })) {
            self.drop_learner(connection, DropCause::SnapshotNotSent, local, out);
        }
    }
}
