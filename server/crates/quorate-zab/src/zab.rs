//! `Zab`: the agreement protocol on one server. This file has the transitions between the roles; `election`,
//! `following` and `leading` have the behavior within each role.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use quorate_types::{LogPosition, Role, ServerId, Zxid};

use crate::ahead_of_disk::AheadOfDisk;
use crate::config::Config;
use crate::decision::{Decision, LeaveCause, StepDownCause};
use crate::disk_queue::DiskQueue;
use crate::election::Election;
use crate::failure_detector::FailureDetector;
use crate::following::Follower;
use crate::forced_recovery::Standing;
use crate::fsync_latency::FsyncLatency;
use crate::history::History;
use crate::input::{Input, Origin};
use crate::join_attempts::JoinAttempts;
use crate::leading::Leader;
use crate::links::{FollowerInfo, Links};
use crate::local::{LeaderView, Local};
use crate::message::{ConnectionId, Digest, Message, Notification, Refusal, VotingStatus};
use crate::output::{Halt, Output, Promise};
use crate::peer_configs::PeerConfigs;
use crate::provenance::Provenance;
use crate::support::Support;

/// The data that a server finds on its disk when it starts.
#[derive(Clone, Debug)]
pub struct DurableState {
    pub promise: Promise,
    pub voting_status: VotingStatus,
    /// Set if the server first started with an empty disk, and the operator had not declared it part of a new ensemble.
    /// Such a server is amnesiac, but may found an ensemble if the disks of all founding voters are empty: see
    /// `election/founders.rs`. Ignored if the server has promised or logged anything.
    pub may_bootstrap: bool,
    /// The log, and the part of it that the replicated state includes.
    pub history: History,
    /// The last record known to be committed.
    pub commit: Zxid,
    /// The zxid before the first record that the log still holds.
    pub log_start: Zxid,
    /// The newest snapshot that can be sent to a learner.
    pub snapshot: Option<LogPosition>,
}

/// The phase of the protocol that a server is in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// This server knows no leader.
    Election,
    /// A prospective leader gathers promises for its epoch.
    Discovery,
    /// The leader's whole history, and its marker, are being sent to a quorum.
    Synchronization,
    /// The leader proposes and commits.
    Broadcast,
}

/// The agreement protocol on one server.
///
/// [`Zab::step`] handles every input. After a batch of inputs, [`Zab::flush`] sends the records, commits and reads that
/// have accumulated.
#[derive(Clone, Debug)]
pub struct Zab {
    pub(crate) local: Local,
    pub(crate) state: State,
}

/// The role of a server, with the data of that role. A change of role discards the data of the previous one.
#[derive(Clone, Debug)]
pub(crate) enum State {
    Looking(Election),
    Following(Follower),
    /// The server leads, or tries to.
    Leading(Leader),
    /// The server has stopped taking part: see [`Output::Halt`].
    Halted,
}

/// A change to another role.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Transition {
    /// Look for the first leader of this process.
    Start,
    /// Leave the leader, and look for one.
    Leave(LeaveCause),
    /// Stop leading, and look for a leader.
    StepDown(StepDownCause),
    Lead,
    /// Lead only until this other server has copied the log: see `leading/log_recovery`.
    ServeLog(ServerId),
    Follow(ServerId),
    Halt(Halt),
}

impl Zab {
    /// # Panics
    /// If the log has an epoch that the server has not promised: promise and log then belong to different disks.
    #[must_use]
    pub fn new(config: Config, start: DurableState) -> Zab {
        let DurableState { promise, voting_status, may_bootstrap, mut history, commit, log_start, snapshot } = start;
        let last = history.last();
        assert!(promise.epoch >= last.epoch(), "promised {:?}, but logged {last:?}", promise.epoch);
        history.set_cache_limit(config.limits.cache_bytes);
        let mut local = Local {
            now_ms: 0,
            started_ms: 0,
            freeze_grace_until_ms: 0,
            promise,
            voting_status,
            may_bootstrap,
            unknown_peers: BTreeSet::new(),
            configs: Local::configs_of(&history, &config, voting_status),
            peer_configs: PeerConfigs::default(),
            reported_members: BTreeMap::new(),
            disk_queue: DiskQueue::new(),
            fsync_latency: FsyncLatency::default(),
            ahead_of_disk: AheadOfDisk::new(u64::MAX),
            durable: last,
            commit: commit.min(last).max(history.delivered()),
            log_start,
            snapshot,
            digest: Digest::default(),
            round: 0,
            next_vote_burst_ms: 0,
            has_leader: false,
            lost_leader_ms: None,
            leaderless_since_ms: None,
            last_silence_ms: 0,
            failed_as_leader_ms: None,
            abstains_until_ms: 0,
            has_met_quorum: false,
            failures: None,
            join_attempts: JoinAttempts::default(),
            provenance: Provenance::default(),
            timelines: Vec::new(),
            overruled: Vec::new(),
            damaged_record: None,
            links: Links::default(),
            support: Support::default(),
            failure_detector: FailureDetector::new(config.timing),
            history,
            config,
        };
        local.reported_members = local.known_servers();
        let state = State::Looking(Election::new(&local));
        Zab { local, state }
    }

    /// Delivers what is known to be committed, then looks for a leader.
    pub fn start(&mut self, now_ms: u64, out: &mut Vec<Output>) {
        self.local.now_ms = now_ms;
        self.local.started_ms = now_ms;
        self.local.deliver(out);
        self.local.update_provenance();
        self.apply_transition(Some(Transition::Start), out);
    }

    /// Handles one input, and appends the outputs to `out`. Records, commits and reads for other servers are sent by
    /// the next [`Zab::flush`].
    pub fn step(&mut self, now_ms: u64, input: Input, out: &mut Vec<Output>) {
        if matches!(self.state, State::Halted) {
            return;
        }
        let was_frozen = self.local.advance_clock(now_ms);
        if was_frozen {
            for server in self.local.links.listeners() {
                self.send_roll_call(server, out);
            }
        }
        let transition = self.handle(input, out);
        self.apply_transition(transition, out);
        if !matches!(self.state, State::Halted) {
            self.local.deliver(out);
            self.local.assert_invariant();
            self.announce_new_provenance(out);
        }
    }

    /// Ends a batch of steps: sends the records, commits and reads that have accumulated.
    pub fn flush(&mut self, out: &mut Vec<Output>) {
        let transition = match &mut self.state {
            State::Leading(leader) => leader.flush(&mut self.local, out),
            State::Following(follower) => {
                follower.flush(&self.local, out);
                None
            }
            State::Looking(_) | State::Halted => None,
        };
        self.apply_transition(transition, out);
    }

    fn handle(&mut self, input: Input, out: &mut Vec<Output>) -> Option<Transition> {
        match input {
            Input::Tick => self.tick(out),
            Input::Synced(token) => self.on_synced(token, out),
            Input::LogRead { token, read } => {
                if let State::Leading(leader) = &mut self.state {
                    leader.on_log_read(token, read, &mut self.local, out);
                }
                None
            }
            Input::Purged(zxid) => {
                self.local.log_start = self.local.log_start.max(zxid);
                None
            }
            Input::SnapshotTaken(position) => {
                self.local.snapshot = Some(position);
                None
            }
            Input::RoundTrip { peer, ms } => {
                self.local.failure_detector.record_round_trip(peer, ms, self.local.now_ms);
                None
            }
            Input::Announced { peer, features } => {
                self.local.support.linked.insert(peer);
                self.local.on_announced(peer, features);
                None
            }
            Input::Recalled(remembered) => {
                self.local.support.remembered = Some(remembered);
                self.local.update_support();
                None
            }
            Input::LinkUp(peer) => self.on_link_change(peer, true, out),
            Input::LinkDown(peer) => {
                self.local.support.linked.remove(&peer);
                self.on_link_change(peer, false, out)
            }
            Input::Refusing { peer, is_refusing } => {
                self.local.links.set_refusing(peer, is_refusing);
                None
            }
            Input::UnknownPeer(peer) => {
                self.on_unknown_peer(peer, out);
                None
            }
            Input::Notified { from, notification } => {
                self.local.links.set_provenance(from, &notification.provenance);
                self.local.links.set_has_leader(from, notification.epoch.is_some());
                if self.local.record_roll_call(from, &notification.roll_call) {
                    self.send_roll_call(from, out);
                }
                match self.local.is_foreign(&notification.provenance) {
                    true => self.on_foreign_notification(from, notification, out),
                    false => {
                        self.local.adopt_overruled(&notification.provenance);
                        self.on_notification(from, notification, out)
                    }
                }
            }
            Input::Connected { connection, peer, origin, features } => {
                self.local.links.set_features(peer, features);
                self.local.on_announced(peer, features);
                self.on_connected(connection, peer, origin, out);
                None
            }
            Input::DialFailed { peer } => match &mut self.state {
                State::Following(follower) => follower.on_dial_failed(peer, &self.local),
                State::Looking(_) | State::Leading(_) | State::Halted => None,
            },
            Input::Disconnected(connection) => self.on_disconnected(connection, out),
            Input::Arriving(connection) => {
                match &mut self.state {
                    State::Following(follower) => follower.on_arriving(connection, &mut self.local, out),
                    State::Leading(leader) => leader.on_arriving(connection, &mut self.local),
                    State::Looking(_) | State::Halted => {}
                }
                None
            }
            Input::Message { connection, message } => self.on_message(connection, message, out),
            Input::SnapshotProgress(_) | Input::SnapshotReceived { .. } | Input::SnapshotFailed(_) => {
                self.on_snapshot_input(input, out)
            }
        }
    }

    fn tick(&mut self, out: &mut Vec<Output>) -> Option<Transition> {
        self.local.failure_detector.tick(self.local.now_ms);
        self.local.overrule_recoveries_if_serving();
        if let Some(until_ms) = self.local.now_ms.checked_sub(self.local.config.timing.learner_wait_ms) {
            for (connection, ..) in self.local.links.take_parked(until_ms) {
                self.refuse(connection, out);
            }
        }
        match &mut self.state {
            State::Looking(election) => election.tick(&mut self.local, out),
            State::Following(follower) => follower.tick(&mut self.local, out),
            State::Leading(leader) => leader.tick(&mut self.local, out),
            State::Halted => None,
        }
    }

    fn on_synced(&mut self, token: u64, out: &mut Vec<Output>) -> Option<Transition> {
        self.local.on_synced(token, out);
        match &mut self.state {
            State::Looking(election) => election.on_synced(&mut self.local, out),
            State::Following(follower) => {
                follower.on_synced(&mut self.local, out);
                None
            }
            State::Leading(leader) => {
                leader.on_synced(&mut self.local, out);
                None
            }
            State::Halted => None,
        }
    }

    fn on_link_change(&mut self, peer: ServerId, is_up: bool, out: &mut Vec<Output>) -> Option<Transition> {
        self.local.links.set_link(peer, is_up);
        if !is_up {
            self.local.join_attempts.on_link_down(peer);
        }
        let transition = match &mut self.state {
            State::Looking(election) => return election.on_link_change(peer, &mut self.local, out),
            State::Following(follower) if !is_up => follower.on_link_down(peer),
            State::Following(_) | State::Leading(_) | State::Halted => None,
        };
        // Tells the others which links are down. The peer has missed what was sent while its link was down.
        let asks = is_up && matches!(self.state, State::Leading(_));
        for server in self.local.links.listeners().filter(|server| !asks || *server != peer) {
            self.answer(server, out);
        }
        if let Some(view) = self.leader_view()
            && asks
        {
            // The peer may also lead, which its answer reports.
            self.local.notify(peer, &view, out);
        }
        transition
    }

    /// The peer may have data. This server stops reporting itself as blank, so that the other founders wait, too.
    fn on_unknown_peer(&mut self, peer: ServerId, out: &mut Vec<Output>) {
        if self.local.voting_status == VotingStatus::Voter {
            return;
        }
        self.local.unknown_peers.insert(peer);
        if core::mem::take(&mut self.local.may_bootstrap) {
            for server in self.local.links.listeners() {
                self.send_roll_call(server, out);
            }
        }
    }

    fn on_notification(
        &mut self,
        from: ServerId,
        notification: Notification,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        if let Some(recovered_at) = self.local.provenance.lineage.recovered_at()
            && notification.provenance.lineage.incarnation_id.is_none()
            && self.local.yields_to(from, &notification)
        {
            // Each copy of a recovered history has its id, so this leader would replace the recovered data.
            return Some(Transition::Halt(Halt::Overruled { recovered_at }));
        }
        self.local.record_peer_config(from, &notification.members, out);
        let both_lead = notification.role == Role::Leading && matches!(self.state, State::Leading(_));
        let needs_answer = !notification.is_answer && (notification.role == Role::Looking || both_lead);
        if let Some(since_ms) = self.local.links.set_notification(from, notification.clone()) {
            self.local.failure_detector.record_silence(from, since_ms);
        }
        match &mut self.state {
            State::Looking(_) if self.local.has_other_history(&notification) => {
                return Some(Transition::Halt(Halt::OtherHistory { server: from }));
            }
            State::Looking(election) => return election.on_notification(from, &notification, &mut self.local, out),
            State::Following(_) | State::Leading(_) | State::Halted => {}
        }
        if needs_answer {
            self.answer(from, out);
        }
        match &mut self.state {
            State::Following(follower) => follower.on_notification(from, &notification),
            State::Leading(leader) if leader.is_hopeless(&self.local) => {
                Some(Transition::StepDown(leader.quorum_elsewhere(&self.local)))
            }
            State::Leading(_) if self.local.yields_to(from, &notification) => {
                Some(Transition::StepDown(StepDownCause::OtherLeader { leader: from }))
            }
            _ => None,
        }
    }

    fn on_foreign_notification(
        &mut self,
        from: ServerId,
        notification: Notification,
        out: &mut Vec<Output>,
    ) -> Option<Transition> {
        let is_looking = matches!(self.state, State::Looking(_));
        if let Standing::Halts(halt) = self.local.standing_after(from, &notification, is_looking) {
            return Some(Transition::Halt(halt));
        }
        self.local.overrule_recoveries_if_serving();
        let transition = self.on_notification(from, self.local.without_influence(notification), out);
        let for_recovery = match self.state {
            State::Leading(_) if self.local.waits_for_recovery() => {
                Some(Transition::StepDown(StepDownCause::ForcedRecovery))
            }
            // A server that defers may go on joining a leader that has a quorum without it.
            State::Following(_) if self.local.has_leader && self.local.defers_to().is_some() => {
                Some(Transition::Leave(LeaveCause::MemberRecovered))
            }
            State::Looking(_) | State::Following(_) | State::Leading(_) | State::Halted => None,
        };
        transition.or(for_recovery)
    }

    /// Foreign servers get no records, so they hear of a new provenance only by a notification.
    fn announce_new_provenance(&mut self, out: &mut Vec<Output>) {
        if self.local.update_provenance() {
            for server in self.local.foreign_members() {
                self.answer(server, out);
            }
        }
    }

    fn on_connected(&mut self, connection: ConnectionId, peer: ServerId, origin: Origin, out: &mut Vec<Output>) {
        self.local.links.add_connection(connection, peer, origin);
        match (&mut self.state, origin) {
            (State::Following(follower), Origin::Dialed) => {
                follower.on_connected(connection, peer, &mut self.local, out)
            }
            (_, Origin::Dialed) => self.local.close(connection, out),
            // The learner sends the first message.
            (_, Origin::Accepted) => {}
        }
    }

    fn on_disconnected(&mut self, connection: ConnectionId, out: &mut Vec<Output>) -> Option<Transition> {
        if !self.local.links.remove_connection(connection) {
            return None;
        }
        match &mut self.state {
            State::Following(follower) => follower.on_disconnected(connection),
            State::Leading(leader) => {
                leader.on_disconnected(connection, &mut self.local, out);
                None
            }
            State::Looking(_) | State::Halted => None,
        }
    }

    fn on_message(&mut self, connection: ConnectionId, message: Message, out: &mut Vec<Output>) -> Option<Transition> {
        let (peer, origin) = self.local.links.peer_and_origin(connection)?;
        match (message, origin) {
            (Message::FollowerInfo { accepted_epoch, config_version, voting_status, provenance }, Origin::Accepted) => {
                self.local.links.set_provenance(peer, &provenance);
                let info = FollowerInfo { accepted_epoch, config_version, voting_status, provenance: *provenance };
                match &mut self.state {
                    State::Leading(leader) => leader.add_learner(connection, peer, &info, &mut self.local, out),
                    State::Looking(_) | State::Following(_) | State::Halted => {
                        self.local.links.park(connection, info, self.local.now_ms);
                        None
                    }
                }
            }
            (message, Origin::Accepted) => match &mut self.state {
                State::Leading(leader) => leader.on_message(connection, message, &mut self.local, out),
                State::Looking(_) | State::Following(_) | State::Halted => None,
            },
            (message, Origin::Dialed) => match &mut self.state {
                State::Following(follower) => follower.on_message(connection, message, &mut self.local, out),
                State::Looking(_) | State::Leading(_) | State::Halted => None,
            },
        }
    }

    fn on_snapshot_input(&mut self, input: Input, out: &mut Vec<Output>) -> Option<Transition> {
        match (&mut self.state, input) {
            (State::Following(follower), Input::SnapshotProgress(connection)) => {
                follower.on_snapshot_progress(connection);
                None
            }
            (State::Following(follower), Input::SnapshotReceived { connection, base }) => {
                follower.on_snapshot_received(connection, base, &mut self.local, out);
                None
            }
            (State::Following(follower), Input::SnapshotFailed(connection)) => follower.on_snapshot_failed(connection),
            (State::Leading(leader), Input::SnapshotFailed(connection)) => {
                leader.on_snapshot_failed(connection, &mut self.local, out);
                None
            }
            _ => None,
        }
    }

    /// Refuses a learner that has waited, because this server still does not lead.
    fn refuse(&mut self, connection: ConnectionId, out: &mut Vec<Output>) {
        let hint = self.leader().filter(|leader| *leader != self.local.me());
        self.local.send(connection, Message::Refused(Refusal::NotLeading { hint }), out);
        self.local.close(connection, out);
    }

    // ---- Transitions between roles ---------------------------------------------------------------------------------

    fn apply_transition(&mut self, transition: Option<Transition>, out: &mut Vec<Output>) {
        let mut next = transition.map(|transition| self.refine_halt(transition));
        while let Some(transition) = next {
            self.report_cause(&transition, out);
            self.leave_role(&transition, out);
            next = match transition {
                Transition::Start | Transition::Leave(_) | Transition::StepDown(_) => self.look(out),
                Transition::Lead => self.lead(None, out),
                Transition::ServeLog(log_target) => self.lead(Some(log_target), out),
                Transition::Follow(leader) => self.follow(leader, out),
                Transition::Halt(halt) => {
                    out.push(Output::Halt(halt));
                    None
                }
            };
        }
    }

    /// Replaces [`Halt::Diverged`] by the more specific [`Halt::OtherHistory`] if this server ran as an ensemble of
    /// one.
    fn refine_halt(&self, transition: Transition) -> Transition {
        match (transition, &self.state) {
            (Transition::Halt(Halt::Diverged { .. }), State::Following(follower))
                if self.local.expansion().is_some() =>
            {
                Transition::Halt(Halt::OtherHistory { server: follower.leader() })
            }
            (transition, _) => transition,
        }
    }

    fn report_cause(&self, transition: &Transition, out: &mut Vec<Output>) {
        let decision = match (transition, &self.state) {
            (Transition::Leave(cause), State::Following(follower)) => follower.left_leader(*cause, &self.local),
            (Transition::Leave(cause), _) => return debug_assert!(false, "{cause:?} on a server that does not follow"),
            (Transition::StepDown(cause), state) => {
                debug_assert!(!matches!(state, State::Following(_)), "{cause:?} on a server that follows");
                Decision::SteppedDown { was_established: self.local.has_leader, cause: cause.clone() }
            }
            // A handover is reported where it is sent or received.
            _ => return,
        };
        out.push(Output::Decision(decision));
    }

    fn leave_role(&mut self, transition: &Transition, out: &mut Vec<Output>) {
        self.local.last_silence_ms = self.silence_ms();
        match core::mem::replace(&mut self.state, State::Halted) {
            State::Following(follower) => {
                if follower.leader_has_no_epoch() {
                    self.local.record_failure(follower.leader());
                }
                follower.record_attempt(transition, &mut self.local);
                follower.close_connection(&mut self.local, out);
            }
            State::Leading(leader) => leader.close_connections(&mut self.local, out),
            State::Looking(_) => {
                // The notification of the new role may replace a question that the link has not sent yet.
                let reached: Vec<ServerId> =
                    self.local.links.listeners().filter(|peer| self.local.reaches(*peer)).collect();
                for peer in reached {
                    self.local.links.clear_asked(peer);
                }
            }
            State::Halted => {}
        }
        // Discards a commit beyond the end of this log: the next leader reports it again.
        self.local.commit = self.local.commit.min(self.local.history.last());
        if self.local.is_serving() {
            self.local.lost_leader_ms = Some(self.local.now_ms);
        }
        if core::mem::take(&mut self.local.has_leader) {
            self.local.leaderless_since_ms = Some(self.local.now_ms);
            out.push(Output::Looking);
        }
    }

    fn look(&mut self, out: &mut Vec<Output>) -> Option<Transition> {
        let mut election = Election::new(&self.local);
        let transition = election.begin_if_drained(&mut self.local, out);
        self.state = State::Looking(election);
        transition
    }

    fn lead(&mut self, log_target: Option<ServerId>, out: &mut Vec<Output>) -> Option<Transition> {
        if !self.local.may_lead() {
            return Some(Transition::StepDown(StepDownCause::NoVoter));
        }
        let (leader, transition) = Leader::new(log_target, &mut self.local, out);
        self.state = State::Leading(leader);
        self.announce(out);
        transition
    }

    fn follow(&mut self, leader: ServerId, out: &mut Vec<Output>) -> Option<Transition> {
        self.state = State::Following(Follower::new(leader, &self.local, out));
        self.announce(out);
        None
    }

    /// Reports this server's leader to all others. They may look for a leader, or hope to lead this server.
    fn announce(&self, out: &mut Vec<Output>) {
        for server in self.local.links.listeners() {
            self.answer(server, out);
        }
    }

    /// Sends this server's challenge, or its echo of the other one's. An election that has yet to begin sends both with
    /// its first vote.
    fn send_roll_call(&self, server: ServerId, out: &mut Vec<Output>) {
        if !matches!(&self.state, State::Looking(election) if election.is_draining()) {
            self.answer(server, out);
        }
    }

    fn answer(&self, server: ServerId, out: &mut Vec<Output>) {
        if let Some(view) = self.leader_view() {
            self.local.answer(server, &view, out);
        }
    }

    pub(crate) fn leader_view(&self) -> Option<LeaderView> {
        match &self.state {
            State::Looking(election) => Some(election.leader_view()),
            State::Following(follower) => Some(follower.leader_view(&self.local)),
            State::Leading(leader) => Some(leader.leader_view(&self.local)),
            State::Halted => None,
        }
    }
}

#[cfg(test)]
mod tests;
