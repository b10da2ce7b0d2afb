//! Phase 2 of a learner: the log becomes a prefix of the leader's history.
//!
//! The learner removes records that the leader's history lacks. They were never committed, so nothing is lost, even if
//! the learner crashes before it has the leader's records. The learner must never remove records that the leader's
//! history contains: they may have been committed because the learner had acknowledged them.

use alloc::vec::Vec;
use quorate_types::{LogPosition, Zxid};

use super::{Follower, Stage};
use crate::decision::{Decision, LeaveCause};
use crate::input::SnapshotBase;
use crate::local::Local;
use crate::message::{Plan, VotingStatus};
use crate::output::{Halt, Output, PeerOutput};
use crate::zab::Transition;

impl Follower {
    /// Carries out the leader's plan.
    pub(super) fn on_plan(
        &mut self,
        plan: Plan,
        base: LogPosition,
        readmits: bool,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        if self.stage != Stage::Promised {
            return Some(Transition::Leave(LeaveCause::UnexpectedMessage));
        }
        let delivered = local.history.delivered();
        let end = local.history.last_position();
        if base.zxid < delivered {
            return Some(Transition::Halt(Halt::Diverged { common: base.zxid }));
        }
        self.leader_readmits = readmits;
        // The source of a log recovery has no quorum, but this server had the promises of one when it chose that
        // source.
        local.has_met_quorum = true;
        match plan {
            Plan::Diff | Plan::Trunc => {
                if plan == Plan::Diff && base.zxid != end.zxid || base.zxid > end.zxid {
                    return Some(Transition::Leave(LeaveCause::UnexpectedMessage));
                }
                if local.history.chain_at(base.zxid) != Some(base.chain) {
                    return Some(Transition::Halt(Halt::Diverged { common: base.zxid }));
                }
                if base.zxid < end.zxid {
                    local.truncate(base.zxid, out);
                    let truncated = Decision::Truncated { leader: self.leader, after: base.zxid, last: end.zxid };
                    out.push(Output::Decision(truncated));
                }
                self.stage = Stage::Synchronizing;
                self.send_ack(local, out);
            }
            Plan::Snap => {
                let connection = self.connection.expect("the plan has arrived on it");
                let from = self.leader;
                self.stage = Stage::Receiving { base };
                if self.requested_snapshot.replace(base) != Some(base) {
                    out.push(Output::Peer(PeerOutput::ReceiveSnapshot { connection, from, base }));
                }
            }
        }
        None
    }

    /// Installs the received snapshot, which is verified and stored beside the current data.
    pub(super) fn install_snapshot(&mut self, base: SnapshotBase, local: &mut Local, out: &mut Vec<Output>) {
        // Ignores a snapshot that the leader's plan of this epoch does not name.
        if self.stage == (Stage::Receiving { base: base.position }) {
            self.stage = Stage::Installing;
            self.progress += 1;
            local.install(base, out);
        }
    }

    /// Handles the leader's report that the leader is established, and that this server has the epoch's first record.
    pub(super) fn on_up_to_date(
        &mut self,
        commit: Zxid,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        let epoch = self.epoch?;
        if self.stage != Stage::Synchronizing || local.durable < Zxid::new(epoch, 0) {
            return Some(Transition::Leave(LeaveCause::UnexpectedMessage));
        }
        self.stage = Stage::Broadcast;
        if !local.has_leader {
            let joined = Decision::JoinedLeader { leader: self.leader, epoch, leaderless_ms: local.leaderless_ms() };
            out.push(Output::Decision(joined));
        }
        local.has_leader = true;
        local.failure_detector.record_success();
        local.join_attempts.on_progress();
        local.commit = local.commit.max(commit);
        local.deliver(out);
        if self.leader_readmits && local.voting_status == VotingStatus::Amnesiac {
            local.readmit(out);
        }
        out.push(Output::Following { leader: self.leader, epoch });
        None
    }
}
