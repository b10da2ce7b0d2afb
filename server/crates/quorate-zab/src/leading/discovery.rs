//! Phase 1 of a leader: choose an epoch above every epoch that a quorum has promised, and get a quorum to promise it.
//! The servers of this quorum no longer follow an older leader. So the history that the leader synchronizes next is
//! final.
//!
//! An established leader repeats this phase on its open connections, without an election, to begin a *new epoch in
//! place*: when its counter runs out, when a learner needs a new epoch, or when the replica requests one. Records that
//! are not committed by then stay in the history, and are committed with the new marker. Any leader repeats this phase
//! if the connected servers can promise only a later epoch.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use quorate_types::{Epoch, FrameKind, Zxid};

use super::learner::{EpochAck, Stage as LearnerStage};
use super::{EPOCH_MAX, Leader, Stage};
use crate::local::Local;
use crate::message::{ConnectionId, Message};
use crate::output::{Output, Promise};
use crate::zab::Transition;

impl Leader {
    /// Begins a new epoch in place.
    pub(crate) fn begin_epoch(&mut self, local: &mut Local, out: &mut Vec<Output>) {
        self.promised_by_learner = None;
        self.reads.restart();
        for learner in self.learners.values_mut() {
            learner.restart_discovery(local.now_ms);
        }
        self.enter_stage(Stage::CollectingEpochs, local);
        self.choose_epoch(local, out);
    }

    /// Begins a new epoch in place that is greater than `epoch`.
    pub(crate) fn begin_epoch_above(&mut self, epoch: Epoch, local: &mut Local, out: &mut Vec<Output>) {
        assert!(epoch < EPOCH_MAX, "no epoch is greater than {epoch:?}");
        self.epoch_floor = self.epoch_floor.max(epoch);
        self.begin_epoch(local, out);
    }

    /// Chooses the epoch once a quorum of every active configuration has reported its promises.
    pub(super) fn choose_epoch(&mut self, local: &mut Local, out: &mut Vec<Output>) {
        if self.stage != Stage::CollectingEpochs || !(self.is_quorum(local, |_| true) || self.is_log_source()) {
            return;
        }
        let promised = self.learners.values().map(|learner| learner.accepted_epoch);
        let greatest = promised.chain([local.promise.epoch, self.epoch_floor]).max().unwrap_or_default();
        self.epoch = greatest.next();
        self.enter_stage(Stage::Promising, local);
        // The promise is durable before the epoch is proposed: after a crash, this server must not propose it again.
        local.promise(Promise { epoch: self.epoch, leader: Some(local.me()) }, out);
    }

    /// Counts this server's own promise, which is durable, and asks the learners for theirs.
    pub(super) fn request_promises(&mut self, local: &mut Local, out: &mut Vec<Output>) {
        let promised = BTreeSet::from([local.me()]);
        let ahead = BTreeMap::new();
        self.enter_stage(Stage::CollectingPromises { promised, ahead }, local);
        let connections: Vec<ConnectionId> = self.learners.keys().copied().collect();
        for connection in connections {
            self.request_promise(connection, local, out);
        }
        self.finish_discovery(local, out);
    }

    /// Asks a learner to promise the epoch.
    pub(super) fn request_promise(&mut self, connection: ConnectionId, local: &Local, out: &mut Vec<Output>) {
        if let Some(learner) = self.learners.get_mut(&connection) {
            learner.requested_epoch = Some(self.epoch);
            learner.awaited_epoch = Some(self.epoch);
            learner.last_progress_ms = local.now_ms;
            local.send(connection, Message::LeaderInfo { epoch: self.epoch }, out);
        }
    }

    /// Handles a learner's promise, which also reports the end of its log.
    pub(super) fn on_epoch_ack(
        &mut self,
        connection: ConnectionId,
        ack: EpochAck,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        let learner = self.learners.get_mut(&connection)?;
        learner.acked_epoch = learner.awaited_epoch.take();
        learner.accepted_epoch = self.epoch;
        learner.last_progress_ms = local.now_ms;
        let server = learner.server;
        let is_counted = ack.is_counted && learner.voting_status == crate::VotingStatus::Voter;
        let last = ack.last.zxid;
        learner.stage = LearnerStage::Promised(ack);
        self.record_heartbeat(connection, false, false, local);
        match &mut self.stage {
            Stage::CollectingPromises { promised, ahead } => {
                if is_counted && local.configs.is_voter(server) {
                    if last > local.history.last() {
                        ahead.insert(server, last);
                    } else {
                        promised.insert(server);
                    }
                }
                self.finish_discovery(local, out);
                return self
                    .begin_log_recovery(connection, local, out)
                    .or_else(|| self.recover_log_if_behind(false, local, out));
            }
            // `last` needs no check here: records that only the learner has were not committed, and never will be.
            Stage::Synchronizing | Stage::Broadcast => self.plan(connection, local, out),
            Stage::CollectingEpochs | Stage::Promising => {}
        }
        None
    }

    /// Logs the marker once a quorum of every active configuration has promised the epoch. Then the history is final:
    /// it contains every record that was committed in an older epoch, and no more will be.
    fn finish_discovery(&mut self, local: &mut Local, out: &mut Vec<Output>) {
        let Stage::CollectingPromises { promised, .. } = &self.stage else { return };
        if !local.configs.is_quorum(|server| promised.contains(&server)) {
            return;
        }
        let marker = Zxid::new(self.epoch, 0);
        let own = Promise { epoch: self.epoch, leader: Some(local.me()) };
        assert_eq!(local.promise, own, "ElectionSafety: begins an epoch without its own promise");
        self.marker = Some(marker);
        self.log_target = None;
        local.has_met_quorum = true;
        self.enter_stage(Stage::Synchronizing, local);
        let payload = local.marker_payload(self.missing_incarnation_id(local));
        local.extend(FrameKind::Marker, marker, &payload, out);
        let connections: Vec<ConnectionId> = self.learners.keys().copied().collect();
        for connection in connections {
            self.plan(connection, local, out);
        }
    }
}
