//! `Leader`: a server that leads, or tries to.
//!
//! | file | holds |
//! | --- | --- |
//! | `learner` | the state of each learner |
//! | `discovery` | the choice of a new epoch, and its promise by a quorum |
//! | `synchronization` | the plan that makes each learner's log a prefix of the leader's |
//! | `broadcast` | proposals, acknowledgements and commits |
//! | `supervision` | pings, timeouts of learners, and the reasons for which the leader steps down |
//! | `read_index` | the zxid that a linearizable read has to wait for |
//! | `reconfig` | changes of the ensemble |
//! | `slow_disk` | when a leader gives way to a server with a faster disk |
//! | `slow_link` | when a leader gives way to servers with faster links |
//! | `transfer` | transfers of leadership |
//! | `log_recovery` | how a leader whose log is behind gets a later one |
//! | `lag` | how long a learner has lacked a committed record, and the round trip times of pings |
//! | `view` | the status of each learner |

mod broadcast;
mod discovery;
mod lag;
pub(crate) mod learner;
mod log_recovery;
mod read_index;
pub(crate) mod reconfig;
mod slow_disk;
mod slow_link;
mod supervision;
mod synchronization;
pub(crate) mod transfer;
mod view;

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use quorate_types::{Epoch, Role, ServerId, Zxid};

use self::lag::LagTracker;
use self::learner::{EpochAck, Learner};
use self::read_index::PendingReads;
use self::slow_disk::SlowDisk;
use self::transfer::Transfer;
use crate::decision::{Decision, DropCause, StepDownCause};
use crate::failure_detector::Heartbeat;
use crate::links::FollowerInfo;
use crate::local::{LeaderView, Local};
use crate::message::{ConnectionId, Message, Refusal, VotingStatus};
use crate::output::Output;
use crate::zab::{Phase, Transition};

#[derive(Clone, Debug)]
pub(crate) struct Leader {
    stage: Stage,
    /// The epoch that this server leads or proposes to lead; `Epoch(0)` before it has chosen one. Keeps its value until
    /// a later epoch is chosen.
    epoch: Epoch,
    /// The last marker that this leader has logged. Acknowledgements are counted only for this marker and later
    /// records.
    marker: Option<Zxid>,
    learners: BTreeMap<ConnectionId, Learner>,
    /// When the present stage began.
    since_ms: u64,
    /// The time from which several new epochs may again begin in quick succession, if learners need them: see
    /// `next_epoch_ms`.
    next_epoch_burst_ms: u64,
    /// The last proof that a voter receives this leader's messages. Outlasts the voter's connection.
    heartbeats: BTreeMap<ServerId, Heartbeat>,
    /// The server that has made this one the leader only to copy its log: see `log_recovery`. It is `None` again once
    /// this server has a quorum of its own.
    log_target: Option<ServerId>,
    /// The greatest epoch that a learner has promised, if that is later than this leader's epoch. The learner cannot
    /// follow before a new epoch begins.
    promised_by_learner: Option<Epoch>,
    /// The next epoch must be greater than this one, even if no server has promised it.
    epoch_floor: Epoch,
    /// The sequence number of the last ping.
    ping: u64,
    next_ping_ms: u64,
    lag_tracker: LagTracker,
    reads: PendingReads,
    transfer: Option<Transfer>,
    slow_disk: SlowDisk,
    /// When each follower has last reported that it has faster links to a quorum than to this server.
    faster_links_ms: BTreeMap<ServerId, u64>,
}

/// The leader disconnects learners that report a promise of this epoch or a later one: only a faulty server reports
/// that, and no greater epoch would be left for the leader.
pub(crate) const EPOCH_MAX: Epoch = Epoch(Epoch::MAX.0 - 1);

/// The progress of a leader in its epoch.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Stage {
    /// Waits until a quorum has reported its promised epochs.
    CollectingEpochs,
    /// Waits until its own promise is durable.
    Promising,
    /// Waits until a quorum has promised the epoch. The promises of voters that are `ahead` do not count: their logs
    /// end later than this server's, at these zxids, and the records that this server lacks may be committed.
    CollectingPromises { promised: BTreeSet<ServerId>, ahead: BTreeMap<ServerId, Zxid> },
    /// Waits until a quorum has its marker.
    Synchronizing,
    /// The leader is established.
    Broadcast,
}

impl Leader {
    /// Starts to lead, with the learners that have waited for this server to lead.
    pub(crate) fn new(
        log_target: Option<ServerId>,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> (Leader, Option<Transition>) {
        let mut leader = Leader {
            stage: Stage::CollectingEpochs,
            epoch: Epoch(0),
            marker: None,
            learners: BTreeMap::new(),
            since_ms: local.now_ms,
            next_epoch_burst_ms: local.now_ms,
            heartbeats: BTreeMap::new(),
            log_target,
            promised_by_learner: None,
            epoch_floor: Epoch(0),
            ping: Message::UNASKED,
            next_ping_ms: local.now_ms,
            lag_tracker: LagTracker::default(),
            reads: PendingReads::default(),
            transfer: None,
            slow_disk: SlowDisk::default(),
            faster_links_ms: BTreeMap::new(),
        };
        let mut transition = None;
        for (connection, server, info) in local.links.take_parked(u64::MAX) {
            if transition.is_none() {
                transition = leader.add_learner(connection, server, &info, local, out);
            } else {
                local.close(connection, out);
            }
        }
        if transition.is_none() {
            leader.choose_epoch(local, out);
        }
        (leader, transition)
    }

    /// Handles the first message of a learner.
    pub(crate) fn add_learner(
        &mut self,
        connection: ConnectionId,
        server: ServerId,
        info: &FollowerInfo,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        if self.learners.contains_key(&connection) {
            // The learner has sent its first message twice, which only a faulty server does.
            self.drop_learner(connection, DropCause::InvalidMessage, local, out);
            return None;
        }
        if info.accepted_epoch >= EPOCH_MAX || local.is_foreign(&info.provenance) {
            local.close(connection, out);
            return None;
        }
        let joined_early = !matches!(self.stage, Stage::Synchronizing | Stage::Broadcast);
        let own_version = local.configs.newest().map_or(Zxid::ZERO, |members| members.version);
        let may_be_log_source = info.voting_status == VotingStatus::Voter;
        if joined_early && local.configs.is_voter(server) && info.config_version > own_version && !may_be_log_source {
            // The learner knows a committed configuration that this log does not hold, so another server has to lead.
            local.close(connection, out);
            return Some(Transition::StepDown(StepDownCause::LogBehind { voter: server }));
        }
        if let Some(earlier_connection) = self.connection_with(server) {
            self.drop_learner(earlier_connection, DropCause::LearnerReconnected, local, out);
        }
        let learner = Learner::new(server, info, joined_early, local.now_ms);
        if !joined_early && info.accepted_epoch > self.epoch {
            self.promised_by_learner = self.promised_by_learner.max(Some(info.accepted_epoch));
        }
        self.learners.insert(connection, learner);
        match self.stage {
            Stage::CollectingEpochs => self.choose_epoch(local, out),
            Stage::Promising => {}
            Stage::CollectingPromises { .. } | Stage::Synchronizing | Stage::Broadcast => {
                self.request_promise(connection, local, out)
            }
        }
        None
    }

    pub(crate) fn on_message(
        &mut self,
        connection: ConnectionId,
        message: Message,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        let learner = self.learners.get_mut(&connection)?;
        if !learner.accepts(&message) {
            self.drop_learner(connection, DropCause::InvalidMessage, local, out);
            return None;
        }
        match message {
            Message::NeedEpoch { at_least } if at_least >= EPOCH_MAX => {
                self.drop_learner(connection, DropCause::InvalidMessage, local, out);
                None
            }
            Message::NeedEpoch { at_least } => {
                learner.accepted_epoch = learner.accepted_epoch.max(at_least);
                self.promised_by_learner = self.promised_by_learner.max(Some(at_least));
                None
            }
            // This is a promise of an earlier epoch. Until the promise of the present epoch follows, the learner's
            // messages name the earlier epoch.
            Message::AckEpoch { epoch, .. } if learner.awaited_epoch != Some(epoch) => {
                learner.acked_epoch = Some(epoch);
                None
            }
            Message::AckEpoch { is_counted, last, delivered, epochs, .. } => {
                self.on_epoch_ack(connection, EpochAck { is_counted, last, delivered, epochs }, local, out)
            }
            Message::Ack { durable, voting_status, .. } => {
                self.on_ack(connection, durable, voting_status, local, out);
                None
            }
            Message::Pong { epoch, seq, progress, .. } => {
                if Some(epoch) == learner.requested_epoch {
                    learner.latency_ms = self.lag_tracker.round_trip_ms(seq, local.now_ms).or(learner.latency_ms);
                    learner.record_pong(seq, progress, local.now_ms);
                    let is_unasked = seq == Message::UNASKED;
                    let proves_delivery = learner.plan_ping.is_some_and(|ping| seq > ping);
                    self.record_heartbeat(connection, is_unasked, is_unasked || proves_delivery, local);
                    self.confirm_reads(local, out);
                }
                None
            }
            Message::ReadIndex { ids, .. } => {
                self.reads.add(connection, ids);
                None
            }
            Message::ToLeader { payload, .. } => {
                let server = learner.server;
                out.push(Output::FromLearner { connection, server, payload });
                None
            }
            Message::FollowerInfo { .. }
            | Message::LeaderInfo { .. }
            | Message::SyncPlan { .. }
            | Message::Append { .. }
            | Message::Commit { .. }
            | Message::UpToDate { .. }
            | Message::Ping { .. }
            | Message::ReadIndexOk { .. }
            | Message::Handoff { .. }
            | Message::Refused(_)
            | Message::ToLearner { .. } => {
                self.drop_learner(connection, DropCause::InvalidMessage, local, out);
                None
            }
        }
    }

    pub(crate) fn on_disconnected(&mut self, connection: ConnectionId, local: &mut Local, out: &mut Vec<Output>) {
        debug_assert!(!local.links.is_open(connection), "{connection:?} is still open");
        self.drop_learner(connection, DropCause::LearnerDisconnected, local, out);
    }

    pub(crate) fn on_synced(&mut self, local: &mut Local, out: &mut Vec<Output>) {
        if self.stage == Stage::Promising && !local.disk_queue.has_promise() {
            self.request_promises(local, out);
        }
        self.advance_commit(local, out);
    }

    /// Sends the records, commits and reads that have accumulated since the last call.
    pub(crate) fn flush(&mut self, local: &mut Local, out: &mut Vec<Output>) -> Option<Transition> {
        self.start_read_round(local, out);
        self.send_all(local, out);
        self.transfer_if_removed(local);
        self.complete_transfer(local, out).or_else(|| self.complete_log_recovery(local, out))
    }

    pub(crate) fn send_to_learner(
        &self,
        connection: ConnectionId,
        payload: bytes::Bytes,
        local: &Local,
        out: &mut Vec<Output>,
    ) {
        self.send(connection, local, out, |epoch| Message::ToLearner { epoch, payload });
    }

    fn send(
        &self,
        connection: ConnectionId,
        local: &Local,
        out: &mut Vec<Output>,
        message: impl FnOnce(Epoch) -> Message,
    ) {
        if let Some(epoch) = self.learners.get(&connection).and_then(|learner| learner.requested_epoch) {
            local.send(connection, message(epoch), out);
        }
    }

    /// Ends the connection with a learner, which may connect again.
    fn drop_learner(&mut self, connection: ConnectionId, cause: DropCause, local: &mut Local, out: &mut Vec<Output>) {
        if let Some(learner) = self.learners.remove(&connection) {
            out.push(Output::Decision(Decision::DroppedLearner { learner: learner.server, cause }));
        }
        self.reads.remove_learner(connection);
        local.close(connection, out);
    }

    fn refuse_diverged(&mut self, connection: ConnectionId, common: Zxid, local: &mut Local, out: &mut Vec<Output>) {
        local.send(connection, Message::Refused(Refusal::Diverged { common }), out);
        self.drop_learner(connection, DropCause::Diverged { common }, local, out);
    }

    /// The learner with the id `server`, unless its disk has lost data ([`crate::VotingStatus::Amnesiac`]). It may have
    /// no vote in the configuration.
    fn intact_learner(&self, server: ServerId) -> Option<&Learner> {
        let counts =
            |learner: &&Learner| learner.server == server && learner.voting_status == crate::VotingStatus::Voter;
        self.learners.values().find(counts)
    }

    /// Whether this leader, and the learners that count and for which `belongs` holds, are a quorum.
    fn is_quorum(&self, local: &Local, belongs: impl Fn(&Learner) -> bool) -> bool {
        local.configs.is_quorum(|server| server == local.me() || self.intact_learner(server).is_some_and(&belongs))
    }

    fn enter_stage(&mut self, stage: Stage, local: &Local) {
        self.stage = stage;
        self.since_ms = local.now_ms;
    }

    /// Whether this leader is established and not transferring leadership.
    pub(crate) fn can_propose(&self) -> bool {
        self.stage == Stage::Broadcast && self.transfer.is_none()
    }

    pub(crate) fn phase(&self) -> Phase {
        match self.stage {
            Stage::CollectingEpochs | Stage::Promising | Stage::CollectingPromises { .. } => Phase::Discovery,
            Stage::Synchronizing => Phase::Synchronization,
            Stage::Broadcast => Phase::Broadcast,
        }
    }

    pub(crate) fn leader_view(&self, local: &Local) -> LeaderView {
        let epoch = (self.epoch != Epoch(0)).then_some(self.epoch);
        LeaderView { role: Role::Leading, vote: Some(local.own_vote()), epoch }
    }

    /// The oldest zxid after which a learner still needs records of the log; `None` if no learner needs any.
    pub(crate) fn oldest_needed(&self) -> Option<Zxid> {
        let needed_after = |learner: &Learner| match &learner.stage {
            learner::Stage::Planning { common, .. } => Some(*common),
            learner::Stage::Snapshot { base } => Some(base.zxid),
            learner::Stage::Streaming { .. } => Some(learner.sent.zxid),
            learner::Stage::Discovery | learner::Stage::Promised(_) => None,
        };
        self.learners.values().filter_map(needed_after).min()
    }

    pub(crate) fn close_connections(self, local: &mut Local, out: &mut Vec<Output>) {
        for connection in self.learners.into_keys() {
            local.close(connection, out);
        }
    }
}
