//! Phase 3 of a learner: log the leader's records, acknowledge durable records, and deliver committed records.

use alloc::vec::Vec;
use quorate_types::{Frame, LogPosition, Zxid};

use super::{Follower, Stage};
use crate::decision::LeaveCause;
use crate::local::Local;
use crate::message::{Digest, Message};
use crate::output::{Halt, Output};
use crate::zab::Transition;

impl Follower {
    /// Logs records from the leader. `prev` is the record before them, and has to be the end of the log.
    pub(super) fn append(
        &mut self,
        prev: LogPosition,
        frames: Vec<Frame>,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        if !self.has_completed_plan() || prev.zxid != local.history.last() {
            return Some(Transition::Leave(LeaveCause::UnexpectedMessage));
        }
        if prev != local.history.last_position() {
            return Some(Transition::Halt(Halt::Diverged { common: prev.zxid }));
        }
        for frame in frames {
            if self.epoch.is_some_and(|epoch| frame.zxid().epoch() > epoch) || !local.append(frame, out) {
                return Some(Transition::Leave(LeaveCause::BadRecord { after: local.history.last() }));
            }
        }
        None
    }

    /// Adopts the leader's commit, if the log is already a prefix of the leader's history.
    pub(super) fn on_commit(
        &mut self,
        commit: Zxid,
        digest: Digest,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        // Before the plan is carried out, the log may hold records that the leader's history lacks. The commit does not
        // cover them. If some are already delivered, the digests may differ: [`Halt::Diverged`] then gives the reason.
        if self.has_completed_plan() {
            local.commit = local.commit.max(commit);
            local.deliver(out);
            if digest.zxid != Zxid::ZERO {
                out.push(Output::Digest(digest));
            }
        }
        None
    }

    /// Answers a ping. The answer proves that this server had promised no later epoch when the ping arrived.
    pub(super) fn on_ping(
        &mut self,
        seq: u64,
        commit: Zxid,
        digest: Digest,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        let transition = self.on_commit(commit, digest, local, out);
        self.pong(seq, local, out);
        transition
    }

    /// Acknowledges the last durable record, and reports the voting status, unless the last acknowledgement had both.
    pub(super) fn send_ack(&mut self, local: &Local, out: &mut Vec<Output>) {
        let ack = (local.durable, local.voting_status);
        if !self.has_completed_plan() || self.last_ack == Some(ack) {
            return;
        }
        self.last_ack = Some(ack);
        self.progress += 1;
        self.send(local, out, |epoch| Message::Ack { epoch, durable: ack.0, voting_status: ack.1 });
    }

    /// Whether the leader's plan was carried out, so that the log is a prefix of the leader's history.
    fn has_completed_plan(&self) -> bool {
        matches!(self.stage, Stage::Synchronizing | Stage::Broadcast)
    }
}
