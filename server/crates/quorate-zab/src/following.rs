//! `Follower`: a server that follows a leader, with a vote (follower) or without (observer, joiner).
//!
//! | file | holds |
//! | --- | --- |
//! | `discovery` | the promise of an epoch |
//! | `synchronization` | how the log becomes a prefix of the leader's history |
//! | `broadcast` | records, commits and acknowledgements |
//! | `supervision` | signs of life, and when this server gives up on its leader |

mod broadcast;
mod discovery;
mod supervision;
mod synchronization;

use alloc::boxed::Box;
use alloc::vec::Vec;
use quorate_types::{Epoch, LogPosition, Role, ServerId, Zxid};

use crate::decision::{Decision, LeaveCause};
use crate::failure_detector::Heartbeat;
use crate::input::SnapshotBase;
use crate::local::{LeaderView, Local};
use crate::message::{ConnectionId, Message, Refusal, Vote};
use crate::output::{Halt, Output, PeerOutput};
use crate::zab::{Phase, Transition};

#[derive(Clone, Debug)]
pub(crate) struct Follower {
    leader: ServerId,
    /// The connection to the leader.
    connection: Option<ConnectionId>,
    stage: Stage,
    /// The leader's epoch. `None` until the leader asks for the promise of an epoch that is not below this server's own
    /// promise. Later messages of the leader have to name this epoch.
    epoch: Option<Epoch>,
    /// The last epoch for which this server has sent [`Message::AckEpoch`].
    acked_epoch: Option<Epoch>,
    /// The content of the last [`Message::Ack`].
    last_ack: Option<(Zxid, crate::VotingStatus)>,
    /// If this server is amnesiac, it counts in quorums again after this synchronization: see [`Message::SyncPlan`].
    leader_readmits: bool,
    /// The base of the last requested snapshot, until the snapshot is received or its transfer fails. The transfer
    /// continues when a new epoch begins.
    requested_snapshot: Option<LogPosition>,
    /// Increases with every step of the synchronization. Sent in [`Message::Pong`].
    progress: u64,
    /// When bytes of the leader last arrived, or when this server began to follow the leader.
    heartbeat: Heartbeat,
    last_pong_ms: u64,
    /// The leader's last notification says that it leads. One that has just won may still say that it looks.
    has_led: bool,
    redial_at_ms: Option<u64>,
    /// Ids of reads for which the next [`Message::ReadIndex`] will ask.
    pending_reads: Vec<u64>,
    /// The end of the log when this attempt to follow began.
    began_at: Zxid,
}

/// The step that a learner has reached.
#[derive(Clone, Debug, PartialEq)]
enum Stage {
    /// Connects to the leader.
    Dialing,
    /// Has sent [`Message::FollowerInfo`], and waits for an epoch that it can promise.
    AwaitingEpoch,
    /// Waits until its promise and its whole log are durable. For `is_counted`, see [`Message::AckEpoch`].
    Promising { is_counted: bool },
    /// Has sent its promise, and waits for the leader's plan.
    Promised,
    /// Receives the snapshot taken at `base`.
    Receiving { base: LogPosition },
    /// Replaces its log by the snapshot.
    Installing,
    /// Receives the leader's history, and waits for [`Message::UpToDate`].
    Synchronizing,
    /// Has received [`Message::UpToDate`].
    Broadcast,
}

impl Follower {
    /// Connects to `leader`.
    pub(crate) fn new(leader: ServerId, local: &Local, out: &mut Vec<Output>) -> Follower {
        out.push(Output::Peer(PeerOutput::Dial { to: leader }));
        Follower {
            leader,
            connection: None,
            stage: Stage::Dialing,
            epoch: None,
            acked_epoch: None,
            last_ack: None,
            leader_readmits: false,
            requested_snapshot: None,
            progress: 0,
            heartbeat: Heartbeat::at(local.now_ms),
            last_pong_ms: local.now_ms,
            has_led: local.links.notification(leader).is_some_and(|last| last.role == Role::Leading),
            redial_at_ms: None,
            pending_reads: Vec::new(),
            began_at: local.history.last(),
        }
    }

    pub(crate) fn on_connected(
        &mut self,
        connection: ConnectionId,
        peer: ServerId,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) {
        if peer != self.leader || self.connection.is_some() {
            return local.close(connection, out);
        }
        self.connection = Some(connection);
        self.stage = Stage::AwaitingEpoch;
        let info = Message::FollowerInfo {
            accepted_epoch: local.promise.epoch,
            config_version: local.committed_version(),
            voting_status: local.voting_status,
            provenance: Box::new(local.provenance.clone()),
        };
        local.send(connection, info, out);
    }

    pub(crate) fn on_dial_failed(&mut self, peer: ServerId, local: &Local) -> Option<Transition> {
        if peer != self.leader || self.stage != Stage::Dialing {
            return None;
        }
        if !local.links.is_up(peer) {
            return Some(Transition::Leave(LeaveCause::LeaderUnreachable));
        }
        self.redial_at_ms = Some(local.now_ms + local.config.timing.redial_ms);
        None
    }

    pub(crate) fn on_disconnected(&mut self, connection: ConnectionId) -> Option<Transition> {
        if self.connection != Some(connection) {
            return None;
        }
        Some(Transition::Leave(LeaveCause::LeaderDisconnected))
    }

    pub(crate) fn on_link_down(&self, peer: ServerId) -> Option<Transition> {
        (peer == self.leader && self.stage == Stage::Dialing)
            .then_some(Transition::Leave(LeaveCause::LeaderUnreachable))
    }

    pub(crate) fn on_message(
        &mut self,
        connection: ConnectionId,
        message: Message,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        if self.connection != Some(connection) {
            return None;
        }
        self.record_heartbeat(false, local);
        match message {
            Message::LeaderInfo { epoch } => return self.on_leader_info(epoch, local, out),
            Message::Refused(refusal) => return Some(on_refused(refusal)),
            _ => {}
        }
        if self.stage == Stage::AwaitingEpoch {
            // This server cannot follow in the leader's epoch, and waits for the next one.
            return None;
        }
        if message.epoch() != self.epoch {
            return Some(Transition::Leave(LeaveCause::UnexpectedMessage));
        }
        if matches!(message, Message::Append { .. } | Message::ToLearner { .. }) {
            self.pong_if_overdue(local, out);
        }
        match message {
            Message::SyncPlan { plan, base, readmits, .. } => self.on_plan(plan, base, readmits, local, out),
            Message::Append { prev, frames, commit, digest, .. } => {
                let transition = self.append(prev, frames, local, out);
                transition.or_else(|| self.on_commit(commit, digest, local, out))
            }
            Message::Commit { commit, digest, .. } => self.on_commit(commit, digest, local, out),
            Message::Ping { seq, commit, digest, .. } => self.on_ping(seq, commit, digest, local, out),
            Message::UpToDate { commit, .. } => self.on_up_to_date(commit, local, out),
            Message::ReadIndexOk { ids, zxid, .. } => {
                out.extend(ids.into_iter().map(|id| Output::ReadIndex { id, zxid }));
                None
            }
            Message::Handoff { target, .. } => Some(self.on_handoff(target, local, out)),
            Message::ToLearner { payload, .. } => {
                out.push(Output::FromLeader(payload));
                None
            }
            Message::LeaderInfo { .. } | Message::Refused(_) => None,
            Message::FollowerInfo { .. }
            | Message::AckEpoch { .. }
            | Message::NeedEpoch { .. }
            | Message::Ack { .. }
            | Message::Pong { .. }
            | Message::ReadIndex { .. }
            | Message::ToLeader { .. } => Some(Transition::Leave(LeaveCause::UnexpectedMessage)),
        }
    }

    fn on_handoff(&self, target: ServerId, local: &mut Local, out: &mut Vec<Output>) -> Transition {
        out.push(Output::Decision(self.left_leader(LeaveCause::LeaderHandedOver { target }, local)));
        if target != local.me() {
            return Transition::Follow(target);
        }
        // All servers now follow this server, so their earlier notifications are out of date.
        local.links.clear_notifications();
        if self.stage == Stage::Promised { Transition::ServeLog(self.leader) } else { Transition::Lead }
    }

    pub(crate) fn on_synced(&mut self, local: &mut Local, out: &mut Vec<Output>) {
        if let Stage::Promising { is_counted } = self.stage {
            self.ack_epoch_if_durable(is_counted, local, out);
        }
        if self.stage == Stage::Installing && local.disk_queue.is_idle() {
            self.stage = Stage::Synchronizing;
        }
        self.send_ack(local, out);
    }

    pub(crate) fn on_snapshot_progress(&mut self, connection: ConnectionId) {
        if self.connection == Some(connection) {
            self.progress += 1;
        }
    }

    pub(crate) fn on_snapshot_received(
        &mut self,
        connection: ConnectionId,
        base: SnapshotBase,
        local: &mut Local,
        out: &mut Vec<Output>,
    ) {
        if self.connection == Some(connection) {
            self.requested_snapshot.take_if(|requested| *requested == base.position);
            self.install_snapshot(base, local, out);
        }
    }

    pub(crate) fn on_snapshot_failed(&mut self, connection: ConnectionId) -> Option<Transition> {
        if self.connection != Some(connection) {
            return None;
        }
        self.requested_snapshot = None;
        if !matches!(self.stage, Stage::Receiving { .. }) {
            return None;
        }
        Some(Transition::Leave(LeaveCause::SnapshotNotReceived))
    }

    pub(crate) fn left_leader(&self, cause: LeaveCause, local: &Local) -> Decision {
        Decision::LeftLeader { leader: self.leader, had_joined: local.has_leader, cause }
    }

    /// Notes how this attempt to follow has ended. On a poor link, a server may need many attempts that each add
    /// records.
    pub(crate) fn record_attempt(&self, end: &Transition, local: &mut Local) {
        if local.history.last() > self.began_at {
            local.join_attempts.on_progress();
        }
        if let Transition::Leave(cause) = end
            && let Some(failure) = cause.join_failure()
        {
            local.join_attempts.on_failure(self.leader, failure, local.now_ms);
        }
    }

    /// Sends the reads that have accumulated since the last call.
    pub(crate) fn flush(&mut self, local: &Local, out: &mut Vec<Output>) {
        if self.stage != Stage::Broadcast || self.pending_reads.is_empty() {
            return;
        }
        let ids = core::mem::take(&mut self.pending_reads);
        self.send(local, out, |epoch| Message::ReadIndex { epoch, ids });
    }

    pub(crate) fn read_index(&mut self, id: u64) {
        self.pending_reads.push(id);
    }

    pub(crate) fn send_to_leader(&self, payload: bytes::Bytes, local: &Local, out: &mut Vec<Output>) {
        if let (Some(connection), Some(epoch)) = (self.connection, self.acked_epoch) {
            local.send(connection, Message::ToLeader { epoch, payload }, out);
        }
    }

    fn send(&self, local: &Local, out: &mut Vec<Output>, message: impl FnOnce(Epoch) -> Message) {
        if let (Some(connection), Some(epoch)) = (self.connection, self.epoch) {
            local.send(connection, message(epoch), out);
        }
    }

    /// Whether the leader has had no epoch in which this server can follow.
    pub(crate) fn leader_has_no_epoch(&self) -> bool {
        self.epoch.is_none()
    }

    pub(crate) fn leader(&self) -> ServerId {
        self.leader
    }

    pub(crate) fn phase(&self) -> Phase {
        match self.stage {
            Stage::Dialing | Stage::AwaitingEpoch | Stage::Promising { .. } | Stage::Promised => Phase::Discovery,
            Stage::Receiving { .. } | Stage::Installing | Stage::Synchronizing => Phase::Synchronization,
            Stage::Broadcast => Phase::Broadcast,
        }
    }

    pub(crate) fn leader_view(&self, local: &Local) -> LeaderView {
        let role = if local.configs.is_voter(local.me()) { Role::Following } else { Role::Observing };
        let vote = Vote { leader: self.leader, ..local.own_vote() };
        LeaderView { role, vote: Some(vote), epoch: self.epoch }
    }

    pub(crate) fn close_connection(self, local: &mut Local, out: &mut Vec<Output>) {
        if let Some(connection) = self.connection {
            local.close(connection, out);
        }
    }
}

fn on_refused(refusal: Refusal) -> Transition {
    match refusal {
        Refusal::NotLeading { .. } => Transition::Leave(LeaveCause::NotLeading),
        Refusal::Diverged { common } => Transition::Halt(Halt::Diverged { common }),
    }
}
