//! Log recovery between servers: a prospective leader whose log is behind first copies a later one.
//!
//! **The problem.** The election usually picks the server with the latest log. But in a partial partition, the only
//! server that reaches a quorum may be behind. It must not lead with that log, which may lack committed records. And no
//! other server can lead.
//!
//! **The mechanism** is the *log recovery* of the ZAB paper and of Viewstamped Replication, in which a new leader
//! fetches the best history of its quorum. The server that is behind is the *target*, and the one with the latest log
//! the *source*.
//!
//! **The rule.** The target hands the leadership to the source, and follows it. The source synchronizes the target like
//! any learner, by records or by a snapshot, but without waiting for a quorum. Then it hands the leadership back. So
//! log recovery needs no messages of its own, and commits nothing.
//!
//! The target may have to truncate its log. That is safe without a quorum, because the log of the source ends later:
//! its last epoch began with every record that an earlier leader has committed, or could still commit.
//!
//! **An example.** Of five servers, server 1 reaches servers 2 and 3, which reach no one else. The log of server 1 ends
//! at zxid 4:10, and that of server 2 at 4:12. Server 1 wins the election, learns of the later log from the promise of
//! server 2, and copies the records 4:11 and 4:12. Then it begins discovery anew, and leads.
//!
//! **The rejected alternative** is the rule of Raft and ZooKeeper, by which only a server with the latest log of its
//! quorum can lead. It is simpler, but leaves this ensemble without a leader until the partition heals.

use alloc::vec::Vec;
use quorate_types::Zxid;

use super::learner::Stage as LearnerStage;
use super::{Leader, Stage};
use crate::decision::{Decision, HandoverCause, StepDownCause};
use crate::local::Local;
use crate::message::{ConnectionId, Message};
use crate::output::Output;
use crate::zab::Transition;

// ---- On the target -------------------------------------------------------------------------------------------------

impl Leader {
    /// Begins to recover the latest log, if this leader gets a quorum of promises only together with voters whose logs
    /// end later than its own. `has_waited` says that the time for further promises is over.
    pub(super) fn recover_log_if_behind(
        &self,
        has_waited: bool,
        local: &Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        let Stage::CollectingPromises { promised, ahead } = &self.stage else { return None };
        let (&source, _) = ahead.iter().max_by_key(|(_, last)| **last)?;
        if self.log_target.is_some() {
            // This server was made the leader only so that another one can copy its log. It must not go on to fetch a
            // log itself.
            return None;
        }
        let may_promise = |server| !ahead.contains_key(&server) && self.may_join(server, local);
        if !has_waited && local.configs.is_quorum(may_promise) {
            // The voters that are not ahead may still form a quorum by themselves, and then no log has to be copied.
            return None;
        }
        if !local.configs.is_quorum(|server| promised.contains(&server) || ahead.contains_key(&server)) {
            return None;
        }

        let Some(connection) = self.connection_with(source) else {
            return Some(Transition::StepDown(StepDownCause::LogBehind { voter: source }));
        };
        self.send(connection, local, out, |epoch| Message::Handoff { epoch, target: source });
        out.push(Output::Decision(Decision::HandedOver { target: source, cause: HandoverCause::LogNeeded }));
        Some(Transition::Follow(source))
    }
}

// ---- On the source -------------------------------------------------------------------------------------------------

impl Leader {
    /// Begins to send this server's log, if the learner on `connection` is the server that has asked for that log, and
    /// has promised the epoch.
    pub(super) fn begin_log_recovery(
        &mut self,
        connection: ConnectionId,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        let learner = self.learners.get(&connection)?;
        if Some(learner.server) != self.log_target {
            return None;
        }
        let LearnerStage::Promised(ack) = &learner.stage else { return None };
        // The learner has asked for our log because its own was behind. But it may have followed another leader since
        // then. Its log may now end later than ours, or it may have delivered records that ours lacks. Copying our log
        // would then destroy records, so we give up.
        let common = local.history.common_prefix(&ack.epochs).unwrap_or(Zxid::ZERO);
        if ack.last.zxid > local.history.last() || common < ack.delivered {
            return Some(Transition::StepDown(StepDownCause::LogCopyEnded { target: learner.server }));
        }
        self.plan(connection, local, out);
        None
    }

    /// Hands the leadership back to the server that has asked for this server's log, once it has acknowledged all of
    /// it.
    pub(super) fn complete_log_recovery(&self, local: &Local, out: &mut Vec<Output>) -> Option<Transition> {
        let target = self.log_target?;
        let learner = self.learners.get(&self.connection_with(target)?)?;
        let is_streaming = matches!(learner.stage, LearnerStage::Streaming { .. });
        if is_streaming && learner.matched == local.history.last() {
            return Some(self.hand_off(target, HandoverCause::LogCopied, local, out));
        }
        None
    }

    /// Whether another server has asked for this server's log, and is connected. This server then goes on leading
    /// without a quorum, for as long as the copying makes progress.
    pub(super) fn is_log_source(&self) -> bool {
        self.log_target.is_some_and(|target| self.connection_with(target).is_some())
    }
}
