//! Pings and timeouts: when the leader drops a learner, and when the leader itself steps down.
//!
//! Timeouts depend on progress, not on the size of the task: a learner that receives a large snapshot is dropped when
//! no more bytes arrive, not when the transfer takes long.

use alloc::vec::Vec;
use quorate_types::{Role, ServerId};

use super::learner::{Learner, Stage as LearnerStage};
use super::{Leader, Stage};
use crate::decision::{DropCause, StepDownCause};
use crate::local::Local;
use crate::message::{ConnectionId, Message, Notification, VotingStatus};
use crate::output::Output;
use crate::zab::{Phase, Transition};

/// The number of new epochs that may begin in quick succession because learners need them. After that, one may begin in
/// each `epoch_interval_ms`.
const EPOCHS_AT_ONCE: u64 = 3;

impl Leader {
    pub(crate) fn tick(&mut self, local: &mut Local, out: &mut Vec<Output>) -> Option<Transition> {
        let failure = self.failure(local);
        if let Some(transition) = self.recover_log_if_behind(failure.is_some(), local, out) {
            return Some(transition);
        }
        if let Some(cause) = failure {
            self.record_failure(local);
            return Some(Transition::StepDown(cause));
        }
        if self.is_hopeless(local) {
            return Some(Transition::StepDown(self.quorum_elsewhere(local)));
        }
        if self.gives_way_to_faster_links(local) {
            return Some(Transition::StepDown(StepDownCause::SlowLinks));
        }
        self.drop_lost_learners(local, out);
        self.expire_transfer(local, out);
        self.hand_over_if_slow(local);
        if local.now_ms >= self.next_ping_ms {
            self.next_ping_ms = local.now_ms + local.config.timing.ping_ms;
            self.ping_all(local, out);
            self.lag_tracker.record_ping(self.ping, local.commit, local.now_ms);
        }
        if self.can_propose() && self.needs_new_epoch(local) && local.now_ms >= self.next_epoch_ms(local) {
            self.next_epoch_burst_ms =
                self.next_epoch_burst_ms.max(local.now_ms) + local.config.timing.epoch_interval_ms;
            self.begin_epoch(local, out);
        }
        if self.is_epoch_refused(local) {
            self.begin_epoch(local, out);
        }
        None
    }

    pub(crate) fn wake_ms(&self, local: &Local) -> u64 {
        let needs_new_epoch = self.can_propose() && self.needs_new_epoch(local);
        if needs_new_epoch { self.next_ping_ms.min(self.next_epoch_ms(local)) } else { self.next_ping_ms }
    }

    /// Handles the arrival of a part of a long message from a learner, behind which its answers to pings wait. This
    /// proves that our messages reach the learner, too, because the learner would otherwise have closed the connection.
    pub(crate) fn on_arriving(&mut self, connection: ConnectionId, local: &mut Local) {
        self.record_heartbeat(connection, true, true, local);
    }

    /// Records a heartbeat of a learner. `proves_delivery` says that the learner receives this leader's records and
    /// pings, and not only the first messages of a connection. Only such heartbeats keep an established leader in
    /// office. Otherwise, learners that connect again and again could keep a leader whose records never arrive.
    pub(super) fn record_heartbeat(
        &mut self,
        connection: ConnectionId,
        is_congested: bool,
        proves_delivery: bool,
        local: &mut Local,
    ) {
        let Some(learner) = self.learners.get_mut(&connection) else { return };
        let heartbeat =
            local.failure_detector.next_heartbeat(learner.server, learner.heartbeat, is_congested, local.now_ms);
        let before = core::mem::replace(&mut learner.heartbeat, heartbeat);
        if learner.voting_status == VotingStatus::Voter && (proves_delivery || self.stage != Stage::Broadcast) {
            self.heartbeats.insert(learner.server, heartbeat);
        }
        if proves_delivery && local.configs.is_voter(learner.server) {
            local.failure_detector.record_silence(learner.server, before.at_ms);
        }
    }

    pub(super) fn ping_all(&mut self, local: &Local, out: &mut Vec<Output>) {
        self.ping += 1;
        let seq = self.ping;
        let commit = local.commit;
        for (connection, learner) in &self.learners {
            // A learner that waits for the first epoch only notes that this server is alive, while its disk may take
            // long to promise the epoch.
            let waits_for_disk = self.stage == Stage::Promising;
            let epoch = learner.requested_epoch.or(waits_for_disk.then_some(self.epoch));
            if let Some(epoch) = epoch {
                let digest = local.digest;
                local.send(*connection, Message::Ping { epoch, seq, commit, digest }, out);
            }
        }
    }

    /// Why this leader has waited too long for a quorum, and has to step down so that another server can lead.
    fn failure(&self, local: &Local) -> Option<StepDownCause> {
        let timing = local.config.timing;
        let is_over = |limit_ms| local.failure_detector.has_passed(self.since_ms + limit_ms);
        let attempt_ms = || local.failure_detector.attempt_timeout_ms(local.configs.voters());
        let no_quorum = |missing| StepDownCause::NoQuorum { missing, waited_ms: local.now_ms - self.since_ms };
        match (&self.stage, self.log_target) {
            (Stage::CollectingEpochs, _) => is_over(attempt_ms())
                .then(|| no_quorum(other_voters(local, |server| self.intact_learner(server).is_none()))),
            (Stage::Promising, _) => {
                let busy_ms = local.fsync_latency.busy_ms(local.now_ms);
                (busy_ms >= timing.hang_limit_ms).then_some(StepDownCause::DiskHung { busy_ms })
            }
            (Stage::CollectingPromises { .. }, Some(target)) => {
                (!self.is_log_source()).then_some(StepDownCause::LogCopyEnded { target })
            }
            (Stage::CollectingPromises { promised, ahead }, None) => {
                // Voters that answer are waited for: their disks may be slow.
                let answers = |server| !ahead.contains_key(&server) && self.hears_from(server, local);
                let is_promising = |learner: &Learner| learner.awaited_epoch.is_some() && answers(learner.server);
                let is_answered = self.hears_from_quorum(local) && self.learners.values().any(is_promising);
                is_over(if is_answered { timing.hang_limit_ms } else { attempt_ms() })
                    .then(|| no_quorum(other_voters(local, |server| !promised.contains(&server))))
            }
            (Stage::Synchronizing, _) => {
                let progress_of_voter = |learner: &Learner| {
                    (learner.voting_status == VotingStatus::Voter).then_some(learner.last_progress_ms)
                };
                let last_progress_ms =
                    self.learners.values().filter_map(progress_of_voter).chain([self.since_ms]).max().unwrap_or(0);
                if local.now_ms >= last_progress_ms + timing.hang_limit_ms {
                    return Some(StepDownCause::SynchronizationStalled { stalled_ms: local.now_ms - last_progress_ms });
                }
                self.silent_quorum(local)
            }
            (Stage::Broadcast, _) => self.silent_quorum(local),
        }
    }

    fn silent_quorum(&self, local: &Local) -> Option<StepDownCause> {
        if self.hears_from_quorum(local) {
            return None;
        }
        let unheard = other_voters(local, |server| !self.hears_from(server, local));
        Some(StepDownCause::QuorumSilent { unheard, silence_ms: self.silence_ms(local) })
    }

    fn record_failure(&self, local: &mut Local) {
        local.failed_as_leader_ms = Some(local.now_ms);
        if self.phase() == Phase::Discovery {
            return local.failure_detector.record_failed_attempt();
        }
        for learner in self.learners.values().filter(|learner| local.configs.is_voter(learner.server)) {
            local.links.set_given_up(learner.server, learner.heartbeat.at_ms);
        }
    }

    /// Whether a quorum has answered recently. Otherwise another leader may have replaced this one.
    fn hears_from_quorum(&self, local: &Local) -> bool {
        local.configs.is_quorum(|server| self.hears_from(server, local))
    }

    fn hears_from(&self, server: ServerId, local: &Local) -> bool {
        server == local.me()
            || self.heartbeats.get(&server).is_some_and(|last| !local.failure_detector.is_suspected(server, *last))
    }

    /// For how long no quorum has answered.
    pub(crate) fn silence_ms(&self, local: &Local) -> u64 {
        let heartbeat_ms = |server| match server == local.me() {
            true => local.now_ms,
            false => self.heartbeats.get(&server).map_or(0, |last| last.at_ms),
        };
        let is_reached = |at_ms: &u64| local.configs.is_quorum(|server| heartbeat_ms(server) >= *at_ms);
        local
            .failure_detector
            .silence_ms(local.configs.voters().map(heartbeat_ms).filter(is_reached).max().unwrap_or(0))
    }

    /// Whether this server waits for the promises of a quorum that will not come.
    pub(crate) fn is_hopeless(&self, local: &Local) -> bool {
        let needs_quorum = self.phase() == Phase::Discovery && self.log_target.is_none();
        needs_quorum && !local.configs.is_quorum(|server| self.may_join(server, local))
    }

    pub(crate) fn quorum_elsewhere(&self, local: &Local) -> StepDownCause {
        debug_assert!(self.is_hopeless(local), "a quorum may still join");
        StepDownCause::QuorumElsewhere { missing: other_voters(local, |server| !self.may_join(server, local)) }
    }

    /// Whether `server` counts and is connected, or may still connect: it is reachable, and has not chosen another
    /// leader.
    ///
    /// The vote of a server that still looks is no such choice. It may have crossed our announcement, which makes the
    /// server follow us. If we stepped down for that vote, the server would look again when it hears of it, and two
    /// distant servers could go on like that for good.
    pub(super) fn may_join(&self, server: ServerId, local: &Local) -> bool {
        let wants_other = |notification: &Notification| {
            let has_chosen = match notification.role {
                Role::Following | Role::Leading => true,
                Role::Looking | Role::Observing => false,
            };
            has_chosen && notification.vote.is_some_and(|vote| vote.leader != local.me())
        };
        server == local.me()
            || self.intact_learner(server).is_some()
            || local.reaches(server) && !local.links.notification(server).is_some_and(wants_other)
    }

    fn drop_lost_learners(&mut self, local: &mut Local, out: &mut Vec<Output>) {
        let lost =
            self.learners.iter().filter_map(|(connection, learner)| Some((*connection, self.loss_of(learner, local)?)));
        for (connection, cause) in lost.collect::<Vec<_>>() {
            self.drop_learner(connection, cause, local, out);
        }
    }

    fn loss_of(&self, learner: &Learner, local: &Local) -> Option<DropCause> {
        let timing = local.config.timing;
        let detector = &local.failure_detector;
        let is_silent = detector.is_suspected(learner.server, learner.heartbeat);
        let stuck_ms = local.now_ms.saturating_sub(learner.last_progress_ms);
        let is_stuck = stuck_ms >= timing.hang_limit_ms;
        let is_lost = match learner.stage {
            // Waits for this server's own promise.
            LearnerStage::Discovery if self.stage == Stage::Promising => false,
            LearnerStage::Discovery => is_stuck || is_silent && stuck_ms >= timing.init_limit_ms,
            LearnerStage::Promised(_) | LearnerStage::Planning { .. } => is_silent,
            LearnerStage::Snapshot { .. } => is_silent || is_stuck,
            LearnerStage::Streaming { .. } => is_silent || learner.has_unacked() && is_stuck,
        };
        if !is_lost {
            return None;
        }
        if !is_silent {
            return Some(DropCause::LearnerStuck { stuck_ms });
        }
        let heard_ms = learner.heartbeat.at_ms;
        let timeout_ms = detector.deadline_ms(learner.server, learner.heartbeat) - heard_ms;
        Some(DropCause::LearnerSilent { silence_ms: detector.silence_ms(heard_ms), timeout_ms })
    }

    /// Whether a quorum is connected, but too few of its voters can promise the present epoch. The others connected
    /// after this epoch was chosen, and had promised it to another leader or had promised a later epoch.
    fn is_epoch_refused(&self, local: &Local) -> bool {
        let Stage::CollectingPromises { promised, ahead } = &self.stage else { return false };
        let may_promise = |learner: &Learner| learner.awaited_epoch.is_some() && learner.accepted_epoch <= self.epoch;
        let has_promised = |server| promised.contains(&server) || ahead.contains_key(&server);
        let counts = |server| has_promised(server) || self.intact_learner(server).is_some_and(may_promise);
        self.is_quorum(local, |_| true) && !local.configs.is_quorum(counts)
    }

    /// Whether a learner needs a later epoch. This is the case if the learner has already promised a later epoch, or if
    /// it is amnesiac and connected too late for the marker of the present epoch to readmit it. A history also needs
    /// one to get its incarnation id, and to overrule a recovery. Returns `false` without an up-to-date quorum, because
    /// then a new epoch could fail.
    fn needs_new_epoch(&self, local: &Local) -> bool {
        let awaits_readmission = |learner: &Learner| {
            learner.voting_status == VotingStatus::Amnesiac && learner.is_up_to_date && !learner.joined_early
        };
        let is_wanted = self.promised_by_learner.is_some_and(|epoch| epoch > self.epoch)
            || self.learners.values().any(awaits_readmission)
            || local.has_recovery_to_overrule()
            || self.missing_incarnation_id(local).is_some();
        is_wanted && self.is_quorum(local, |learner| learner.is_up_to_date)
    }

    /// When the next epoch may begin because a learner needs it: at once, unless several such epochs have begun
    /// recently. A server that loses its disk again and again must not keep the ensemble busy.
    ///
    /// Each such epoch delays `next_epoch_burst_ms` by one interval. Once the clock reaches `next_epoch_burst_ms`,
    /// [`EPOCHS_AT_ONCE`] epochs may begin in quick succession again.
    fn next_epoch_ms(&self, local: &Local) -> u64 {
        self.next_epoch_burst_ms.saturating_sub((EPOCHS_AT_ONCE - 1) * local.config.timing.epoch_interval_ms)
    }
}

/// The voters besides this server for which `is_wanted` holds.
fn other_voters(local: &Local, is_wanted: impl Fn(ServerId) -> bool) -> Vec<ServerId> {
    local.configs.voters().filter(|server| *server != local.me() && is_wanted(*server)).collect()
}
