//! Transfers of leadership: for a rolling restart, or because the leader leaves the ensemble, or has a slow disk.
//!
//! The leader stops proposing until all records are committed, and durable on the target. Then all servers enter
//! discovery with the target as leader. Discovery repeats all checks, so a failed transfer costs at most an election.

use alloc::vec::Vec;
use core::cmp::Reverse;

use quorate_types::ServerId;

use super::learner::Learner;
use super::{Leader, Stage};
use crate::decision::{Decision, HandoverCause};
use crate::local::Local;
use crate::message::Message;
use crate::output::Output;
use crate::zab::Transition;

/// Differences between disks below this are ignored when a target is chosen, in milliseconds.
const PACE_UNIT_MS: u64 = 100;

/// A transfer that waits for its target.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Transfer {
    target: ServerId,
    cause: HandoverCause,
    /// When the transfer is canceled.
    expires_ms: u64,
}

/// Why a transfer of leadership was rejected.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotTransferred {
    /// This server does not lead.
    NotLeading,
    /// This server leads, but is between two epochs, not yet established, or already transferring leadership.
    Later,
    /// The requested target is not an up-to-date voter. Without a requested target: no other voter is up to date.
    NoTarget,
}

impl Leader {
    /// Begins a transfer to the voter that can take over soonest, among those for which `is_wanted` holds. Returns the
    /// target.
    pub(crate) fn transfer(
        &mut self,
        is_wanted: impl Fn(ServerId) -> bool,
        cause: HandoverCause,
        local: &Local,
    ) -> Result<ServerId, NotTransferred> {
        if !self.can_propose() {
            return Err(NotTransferred::Later);
        }
        let is_able = |learner: &&Learner| is_wanted(learner.server) && self.can_take_over(learner, local);
        let able = self.learners.values().filter(is_able);
        let suitability = |learner: &&Learner| {
            let sync_ms = learner.fsync_latency.ms(local.now_ms);
            (Reverse(sync_ms / PACE_UNIT_MS), learner.matched, learner.server)
        };
        let best = able.max_by_key(suitability).ok_or(NotTransferred::NoTarget)?;
        // The records in flight may need the rest of one sync, and another one.
        let wait_ms = local.failure_detector.timeout_ms(best.server) + 2 * best.fsync_latency.ms(local.now_ms);
        let target = best.server;
        let expires_ms = local.now_ms + wait_ms;
        self.transfer = Some(Transfer { target, cause, expires_ms });
        Ok(target)
    }

    /// Whether a learner could lead, even after the end of a reconfiguration that is in progress.
    fn can_take_over(&self, learner: &Learner, local: &Local) -> bool {
        let votes = local.configs.newest().is_some_and(|members| members.is_voter(learner.server));
        votes && learner.is_up_to_date && self.intact_learner(learner.server).is_some()
    }

    /// Completes the transfer once the target has every record. Cancels it if the target can no longer take over.
    pub(super) fn complete_transfer(&mut self, local: &Local, out: &mut Vec<Output>) -> Option<Transition> {
        let Transfer { target, cause, .. } = self.transfer?;
        let Some(learner) = self.intact_learner(target).filter(|learner| self.can_take_over(learner, local)) else {
            self.cancel_transfer(out);
            return None;
        };
        let last = local.history.last();
        if self.stage != Stage::Broadcast || learner.matched != last || local.commit != last {
            return None;
        }
        Some(self.hand_off(target, cause, local, out))
    }

    /// Tells all learners to follow `target`.
    pub(super) fn hand_off(
        &self,
        target: ServerId,
        cause: HandoverCause,
        local: &Local,
        out: &mut Vec<Output>,
    ) -> Transition {
        debug_assert!(self.connection_with(target).is_some(), "handed over to {target:?}, which is not connected");
        out.push(Output::Decision(Decision::HandedOver { target, cause }));
        for connection in self.learners.keys() {
            self.send(*connection, local, out, |epoch| Message::Handoff { epoch, target });
        }
        Transition::Follow(target)
    }

    /// Cancels a transfer that has taken too long.
    pub(super) fn expire_transfer(&mut self, local: &Local, out: &mut Vec<Output>) {
        if self.transfer.is_some_and(|transfer| local.now_ms >= transfer.expires_ms) {
            self.cancel_transfer(out);
        }
    }

    fn cancel_transfer(&mut self, out: &mut Vec<Output>) {
        if let Some(Transfer { target, cause, .. }) = self.transfer.take() {
            out.push(Output::Decision(Decision::CanceledHandover { target, cause }));
        }
    }
}
