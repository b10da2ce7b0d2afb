//! Phase 1 of a learner: accept the leader's epoch, and report the end of the log.

use alloc::vec::Vec;
use quorate_types::Epoch;

use super::{Follower, Stage};
use crate::decision::LeaveCause;
use crate::local::Local;
use crate::message::{Message, VotingStatus};
use crate::output::{Output, Promise};
use crate::zab::Transition;

impl Follower {
    /// Promises the epoch that the leader asks for. An established leader may ask for a later epoch on the same
    /// connection.
    pub(super) fn on_leader_info(
        &mut self,
        epoch: Epoch,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        if self.stage == Stage::Dialing || self.epoch.is_some_and(|current| epoch <= current) {
            return Some(Transition::Leave(LeaveCause::UnexpectedMessage));
        }
        if epoch < local.promise.epoch {
            // This server has already promised a later epoch, so it cannot follow in this earlier one.
            if let Some(connection) = self.connection {
                local.send(connection, Message::NeedEpoch { at_least: local.promise.epoch }, out);
            }
            self.stage = Stage::AwaitingEpoch;
            return None;
        }
        let promise = Promise { epoch, leader: Some(self.leader) };
        // An epoch is promised to one leader only. Otherwise two leaders could each find a quorum for it.
        let is_counted = epoch > local.promise.epoch || local.promise == promise;
        if is_counted {
            local.promise(promise, out);
        }
        self.epoch = Some(epoch);
        self.last_ack = None;
        self.leader_readmits = false;
        self.stage = Stage::Promising { is_counted };
        self.ack_epoch_if_durable(is_counted, local, out);
        None
    }

    /// Sends [`Message::AckEpoch`] if the promise and the whole log are durable.
    pub(super) fn ack_epoch_if_durable(&mut self, is_counted: bool, local: &Local, out: &mut Vec<Output>) {
        if !local.disk_queue.is_idle() {
            return;
        }
        assert_eq!(local.durable, local.history.last(), "the disk queue is empty, but the log is not durable");
        self.stage = Stage::Promised;
        self.acked_epoch = self.epoch;
        self.progress += 1;
        let is_counted = is_counted && local.voting_status == VotingStatus::Voter;
        self.send(local, out, |epoch| Message::AckEpoch {
            epoch,
            is_counted,
            last: local.history.last_position(),
            delivered: local.history.delivered(),
            epochs: local.history.recent_epochs(),
        });
    }
}
