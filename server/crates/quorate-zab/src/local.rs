//! `Local`: the state of a server that does not depend on its role: log, promise, clock, and data about its peers.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use bytes::Bytes;
use quorate_types::{
    Epoch, Features, Frame, FrameKind, IncarnationId, LogPosition, Member, MemberRole, Members, Role, ServerId,
    TimelineId, Zxid,
};

use crate::ahead_of_disk::AheadOfDisk;
use crate::config::Config;
use crate::disk_queue::{DiskOp, DiskQueue};
use crate::failure_detector::FailureDetector;
use crate::fsync_latency::FsyncLatency;
use crate::history::History;
use crate::input::SnapshotBase;
use crate::join_attempts::JoinAttempts;
use crate::lineage::remember;
use crate::links::Links;
use crate::message::{ConnectionId, Digest, Message, Notification, Vote, VotingStatus};
use crate::output::{Output, PeerOutput, Promise};
use crate::peer_configs::PeerConfigs;
use crate::provenance::Provenance;
use crate::quorum::Configs;
use crate::support::Support;

/// The state that does not depend on the role.
///
/// Invariant, at every moment: `delivered <= min(commit, last)` and `durable <= last`.
#[derive(Clone, Debug)]
pub(crate) struct Local {
    pub(crate) config: Config,
    pub(crate) now_ms: u64,
    pub(crate) started_ms: u64,
    /// The end of the wait after the process was last frozen: see `forced_recovery`.
    pub(crate) freeze_grace_until_ms: u64,
    /// The last promise, durable or not.
    pub(crate) promise: Promise,
    pub(crate) voting_status: VotingStatus,
    /// See [`crate::DurableState::may_bootstrap`].
    pub(crate) may_bootstrap: bool,
    /// The senders of [`crate::Input::UnknownPeer`], until this server counts.
    pub(crate) unknown_peers: BTreeSet<ServerId>,
    pub(crate) history: History,
    /// The active configurations, which decide what a quorum is: see [`Local::configs_of`].
    pub(crate) configs: Configs,
    /// Newer configurations that peers have reported. Used only to find a leader.
    pub(crate) peer_configs: PeerConfigs,
    /// The last reported value of [`Local::known_servers`]. The first one is not reported: see [`crate::Zab::members`].
    pub(crate) reported_members: BTreeMap<ServerId, Member>,
    pub(crate) disk_queue: DiskQueue,
    /// How long this server's disk takes.
    pub(crate) fsync_latency: FsyncLatency,
    pub(crate) ahead_of_disk: AheadOfDisk,
    /// The last durable record.
    pub(crate) durable: Zxid,
    /// The last record known to be committed.
    pub(crate) commit: Zxid,
    /// The zxid before the first record that the log still holds.
    pub(crate) log_start: Zxid,
    /// The newest snapshot that can be sent to a learner.
    pub(crate) snapshot: Option<LogPosition>,
    /// The digest of this server's replicated state.
    pub(crate) digest: Digest,
    /// The logical clock of elections.
    pub(crate) round: u64,
    /// The time from which this server may again send several votes in quick succession.
    pub(crate) next_vote_burst_ms: u64,
    /// The last leader that failed before it had an epoch, the number of its failures in a row, and the time of the
    /// last failure.
    pub(crate) failures: Option<(ServerId, u32, u64)>,
    pub(crate) join_attempts: JoinAttempts,
    /// What this server announces about its history.
    pub(crate) provenance: Provenance,
    /// As in [`Provenance::timelines`], but also while this server is amnesiac.
    pub(crate) timelines: Vec<TimelineId>,
    /// The recoveries of which this process has heard while it served, or that another member has overruled. Its next
    /// marker records them.
    pub(crate) overruled: Vec<IncarnationId>,
    /// The newest record whose copy in memory was found damaged.
    pub(crate) damaged_record: Option<Zxid>,
    /// The replica knows an established leader: this server, or the server that it follows. Set when
    /// [`Output::Established`] or [`Output::Following`] is emitted.
    pub(crate) has_leader: bool,
    /// When this server last lost a leader under which it was serving.
    pub(crate) lost_leader_ms: Option<u64>,
    /// When this server last lost a leader. Only evidence for decisions.
    pub(crate) leaderless_since_ms: Option<u64>,
    /// How long the last leader, or its quorum, had been silent when this server lost it.
    pub(crate) last_silence_ms: u64,
    /// When this server last stepped down because a quorum did not answer.
    pub(crate) failed_as_leader_ms: Option<u64>,
    /// Until then, this server neither leads nor follows, because it has given way to faster links.
    pub(crate) abstains_until_ms: u64,
    /// A leader with a quorum has planned a synchronization in which this process took part.
    pub(crate) has_met_quorum: bool,
    pub(crate) links: Links,
    pub(crate) support: Support,
    pub(crate) failure_detector: FailureDetector,
}

impl Local {
    pub(crate) fn me(&self) -> ServerId {
        self.config.server
    }

    /// Whether this server may try to lead. If the newest configuration in its log removes its vote, it may still lead
    /// until this configuration is committed: it may be the only server with all committed records.
    pub(crate) fn may_lead(&self) -> bool {
        let was_voter = || match self.history.delivered_configs() {
            Some(configs) => configs.is_voter(self.me()),
            None => self.config.founding.is_voter(self.me()),
        };
        self.voting_status == VotingStatus::Voter && (self.configs.is_voter(self.me()) || was_voter())
    }

    /// Whether this server may vote for another server. This server's own log need not name it as a voter: the log of
    /// the next leader may do so. Servers whose logs do not name it as a voter ignore its vote.
    pub(crate) fn may_vote(&self) -> bool {
        self.voting_status == VotingStatus::Voter
    }

    /// Whether this server has never promised or logged anything. `false` if its disk is known to have lost data.
    pub(crate) fn is_blank(&self) -> bool {
        let is_trusted = self.voting_status == VotingStatus::Voter || self.may_bootstrap;
        is_trusted && self.promise == Promise::default() && self.history.last() == Zxid::ZERO
    }

    /// Whether the link to `server` is up, and the server answers. A link that is cut, or leads to a paused process,
    /// is up for some time.
    pub(crate) fn reaches(&self, server: ServerId) -> bool {
        self.links.is_up(server) && self.answer_due_ms(server).is_none_or(|due_ms| self.now_ms < due_ms)
    }

    /// When `server` has to answer this server's notifications; `None` if it has.
    pub(crate) fn answer_due_ms(&self, server: ServerId) -> Option<u64> {
        Some(self.links.asked_ms(server)? + self.failure_detector.answer_timeout_ms(server))
    }

    /// For how long this server has had no leader; `None` if it has had none since its start.
    pub(crate) fn leaderless_ms(&self) -> Option<u64> {
        debug_assert!(!self.has_leader, "asked for the time without a leader while there is one");
        self.leaderless_since_ms.map(|since_ms| self.now_ms - since_ms)
    }

    /// Notes that this server followed `leader`, which failed before it had an epoch.
    pub(crate) fn record_failure(&mut self, leader: ServerId) {
        let (failed, times, _) = self.failures.unwrap_or((leader, 0, 0));
        let times = if failed == leader { times + 1 } else { 1 };
        self.failures = Some((leader, times, self.now_ms));
    }

    /// Whether `leader` has failed several times in a row, and recently. The server with the best vote may be unable to
    /// lead, and the other servers must not vote for it forever.
    pub(crate) fn has_failed(&self, leader: ServerId) -> bool {
        let Some((_, times, since_ms)) = self.failures.filter(|(failed, times, _)| *failed == leader && *times > 1)
        else {
            return false;
        };
        // The pauses vary. Otherwise the voters of the only candidate could miss each other forever.
        let limit_ms = self.config.timing.sync_limit_ms;
        let jitter_ms = u64::from(times - 2) * u64::from(self.me().0) * 137 % limit_ms;
        self.now_ms < since_ms + limit_ms + jitter_ms
    }

    /// Whether this server pauses before its next attempt to join `leader`.
    pub(crate) fn avoids(&self, leader: ServerId) -> bool {
        self.join_attempts.is_paused(leader, self.now_ms)
    }

    /// Whether this server must not help a leader to a quorum now, not even itself: see `forced_recovery`.
    pub(crate) fn withholds_vote(&self) -> bool {
        self.awaits_announcements() || self.waits_for_recovery()
    }

    /// Whether the log has a configuration, and `server` is not in [`Local::known_servers`]. Always `false` on an
    /// amnesiac server, whose log may be old. Votes of outsiders are ignored: a removed server may not know of its
    /// removal, and must not change the round of the voters.
    pub(crate) fn is_outsider(&self, server: ServerId) -> bool {
        let knows_members = self.voting_status == VotingStatus::Voter && self.history.configs().is_some();
        knows_members && !self.known_servers().contains_key(&server)
    }

    // ---- The log and the promises ----------------------------------------------------------------------------------

    /// Encodes the next record, and adds it to the log.
    pub(crate) fn extend(&mut self, kind: FrameKind, zxid: Zxid, payload: &[u8], out: &mut Vec<Output>) {
        let frame = self.history.extend(kind, zxid, payload);
        self.log(frame, out);
    }

    /// Adds a record from the leader to the log. Returns `false` if the record does not continue the log.
    pub(crate) fn append(&mut self, frame: Frame, out: &mut Vec<Output>) -> bool {
        let continues = self.history.try_append(frame.clone());
        if continues {
            self.log(frame, out);
        }
        continues
    }

    fn log(&mut self, frame: Frame, out: &mut Vec<Output>) {
        let zxid = frame.zxid();
        let promised = self.promise.epoch;
        assert!(zxid.epoch() <= promised, "PromiseTruth: logs {zxid:?}, but has promised only {promised:?}");
        let changes_configs = frame.kind() != FrameKind::Txn;
        let token = self.submit(DiskOp::Append(zxid));
        out.push(Output::Append { token, frame });
        if changes_configs {
            self.update_configs(out);
        }
    }

    /// Promises an epoch to a leader, unless this server has already done so.
    pub(crate) fn promise(&mut self, promise: Promise, out: &mut Vec<Output>) {
        if self.promise != promise {
            assert!(promise.epoch > self.promise.epoch, "PromiseUniqueness: {promise:?} follows {:?}", self.promise);
            self.promise = promise;
            let token = self.submit(DiskOp::Promise);
            out.push(Output::Promise { token, promise });
        }
    }

    /// Removes the records after `after` from the log.
    pub(crate) fn truncate(&mut self, after: Zxid, out: &mut Vec<Output>) {
        assert!(self.durable == self.history.last(), "truncated before all records were durable");
        self.history.truncate(after);
        self.durable = after;
        let token = self.submit(DiskOp::Truncation);
        out.push(Output::Truncate { token, after });
        self.update_configs(out);
    }

    /// Replaces the log by a received snapshot.
    pub(crate) fn install(&mut self, base: SnapshotBase, out: &mut Vec<Output>) {
        let position = base.position;
        // Not part of the fsync latency: most of the time goes into loading the state.
        let token = self.disk_queue.submit(DiskOp::Installation(Box::new(base)));
        out.push(Output::InstallSnapshot { token, base: position });
    }

    /// Saves on the disk that this server counts in quorums again. This takes effect when it is durable.
    pub(crate) fn readmit(&mut self, out: &mut Vec<Output>) {
        let token = self.submit(DiskOp::Readmission);
        out.push(Output::Readmit { token });
    }

    fn submit(&mut self, op: DiskOp) -> u64 {
        self.fsync_latency.begin(self.now_ms);
        self.disk_queue.submit(op)
    }

    /// Handles the disk's report that all operations up to `token` are durable.
    pub(crate) fn on_synced(&mut self, token: u64, out: &mut Vec<Output>) {
        while let Some(op) = self.disk_queue.complete(token) {
            match op {
                DiskOp::Append(zxid) => {
                    assert!(zxid > self.durable, "{zxid:?} became durable after {:?}", self.durable);
                    self.durable = zxid;
                }
                DiskOp::Promise | DiskOp::Truncation => {}
                DiskOp::Readmission => self.on_readmitted(out),
                DiskOp::Installation(base) => self.on_installed(&base, out),
            }
        }
        self.fsync_latency.end(self.now_ms, !self.disk_queue.is_idle());
    }

    fn on_readmitted(&mut self, out: &mut Vec<Output>) {
        self.voting_status = VotingStatus::Voter;
        self.unknown_peers.clear();
        self.configs = Local::configs_of(&self.history, &self.config, self.voting_status);
        self.report_members(out);
    }

    fn on_installed(&mut self, base: &SnapshotBase, out: &mut Vec<Output>) {
        let LogPosition { zxid, .. } = base.position;
        self.history = History::from_snapshot(base);
        self.history.set_cache_limit(self.config.limits.cache_bytes);
        self.durable = zxid;
        self.commit = self.commit.max(zxid);
        self.log_start = zxid;
        self.snapshot = Some(base.position);
        out.push(Output::Restored(base.position));
        if self.history.configs() != Some(&self.configs) {
            // In the records that the snapshot skips, a new member may have taken the id of a removed one.
            self.support.remembered = None;
        }
        self.update_configs(out);
    }

    /// Delivers the committed records, in order. They are durable at a quorum, which need not include this server: a
    /// slow disk does not delay the clients of its server.
    pub(crate) fn deliver(&mut self, out: &mut Vec<Output>) {
        let through = self.commit.min(self.durable);
        let has_undelivered_config = self.history.last_config_zxid() > self.history.delivered();
        while let Some(frame) = self.history.deliver(through) {
            out.push(Output::Deliver(frame));
        }
        self.ahead_of_disk.shorten(self.durable, self.history.delivered());
        while self.ahead_of_disk.has_room()
            && let Some(frame) = self.history.deliver(self.commit)
        {
            self.ahead_of_disk.add(frame.bytes().len());
            out.push(Output::Deliver(frame));
        }
        if has_undelivered_config {
            self.report_members(out);
        }
    }

    pub(crate) fn assert_invariant(&self) {
        let Local { commit, durable, .. } = *self;
        let delivered = self.history.delivered();
        let last = self.history.last();
        assert!(delivered <= commit.min(last), "AppliedBound: {delivered:?} is beyond {commit:?} or {last:?}");
        assert!(durable <= last, "AckTruth: {durable:?} is durable, but the log ends at {last:?}");
    }

    /// The version of the newest configuration known to be committed.
    pub(crate) fn committed_version(&self) -> Zxid {
        self.history.delivered_configs().and_then(Configs::newest).map_or(Zxid::ZERO, |members| members.version)
    }

    // ---- Members ---------------------------------------------------------------------------------------------------

    /// The configurations that are active at the end of the log. If the log has none, a voter uses the founding
    /// configuration, and an amnesiac server has no configuration.
    pub(crate) fn configs_of(history: &History, config: &Config, voting_status: VotingStatus) -> Configs {
        let is_founder = voting_status == VotingStatus::Voter && config.founding.voters().next().is_some();
        match history.configs() {
            Some(configs) => configs.clone(),
            None if is_founder => Configs::of(config.founding.clone()),
            None => Configs::default(),
        }
    }

    fn update_configs(&mut self, out: &mut Vec<Output>) {
        self.configs = Local::configs_of(&self.history, &self.config, self.voting_status);
        let version = self.newest_version();
        self.peer_configs.remove_through(version);
        self.report_members(out);
        self.update_support();
    }

    pub(crate) fn on_announced(&mut self, server: ServerId, features: Features) {
        self.support.announce(server, features);
        self.update_support();
    }

    pub(crate) fn update_support(&mut self) {
        self.support.update(self.config.server, self.history.configs());
    }

    /// Reports the servers to keep links with, if they differ from the last report.
    fn report_members(&mut self, out: &mut Vec<Output>) {
        let members = self.known_servers();
        if members != self.reported_members {
            self.reported_members.clone_from(&members);
            // The transport closes the other links without a report.
            self.support.linked.retain(|server| members.contains_key(server));
            out.push(Output::Peer(PeerOutput::MembersChanged(members)));
        }
    }

    /// The version of the newest active configuration.
    fn newest_version(&self) -> Zxid {
        self.configs.newest().map_or(Zxid::ZERO, |members| members.version)
    }

    pub(crate) fn record_peer_config(&mut self, from: ServerId, members: &Members, out: &mut Vec<Output>) {
        let version = self.newest_version();
        self.peer_configs.update(from, members, version);
        self.report_members(out);
    }

    /// The servers to keep links with: the members that the log names, and those that peers have reported. A removed
    /// voter is included until its removal is committed, because it may lead until then (see [`Local::may_lead`]).
    /// Includes the configured servers if the log names no members, during an expansion, and while this server is
    /// amnesiac: the log of an amnesiac server may be older than all current members.
    pub(crate) fn known_servers(&self) -> BTreeMap<ServerId, Member> {
        let recent = self.history.recent_configs();
        let mut servers: BTreeMap<ServerId, Member> =
            recent.chain([&self.configs]).flat_map(Configs::servers).collect();
        if servers.is_empty() || self.voting_status == VotingStatus::Amnesiac || self.expansion().is_some() {
            for (server, member) in &self.config.founding.servers {
                servers.entry(*server).or_insert_with(|| member.clone());
            }
        }
        servers.extend(self.peer_configs.servers());
        servers
    }

    /// The servers to ask for a leader: the voters, as far as this server knows. While no voter can be reached, all
    /// known servers: the voters that an old log names may be gone, and its observers may be voters now.
    pub(crate) fn servers_to_ask(&self) -> Vec<ServerId> {
        // An amnesiac server asks all servers: its log may be old, and name the present leader as an observer.
        let may_vote = |server: &ServerId, member: &Member| {
            let is_named = member.role == MemberRole::Participant || self.configs.is_voter(*server);
            is_named || self.peer_configs.is_voter(*server) || self.voting_status == VotingStatus::Amnesiac
        };
        let mut servers = self.known_servers();
        servers.remove(&self.me());
        let can_ask_voters =
            servers.iter().any(|(server, member)| may_vote(server, member) && self.links.is_up(*server));
        servers.retain(|server, member| !can_ask_voters || may_vote(server, member));
        servers.into_keys().collect()
    }

    // ---- Messages --------------------------------------------------------------------------------------------------

    /// This server's vote for itself.
    pub(crate) fn own_vote(&self) -> Vote {
        Vote { last: self.durable, leader: self.me() }
    }

    /// Sends a notification with this server's vote or leader, which the receiver answers.
    pub(crate) fn notify(&mut self, to: ServerId, view: &LeaderView, out: &mut Vec<Output>) {
        if view.role == Role::Looking {
            self.links.set_asked(to, self.now_ms);
        }
        let notification = self.notification(to, view);
        out.push(Output::Peer(PeerOutput::Notify { to, notification: Box::new(notification) }));
    }

    /// Sends this server's vote or leader in a notification that needs no answer.
    pub(crate) fn answer(&self, to: ServerId, view: &LeaderView, out: &mut Vec<Output>) {
        let notification = Notification { is_answer: true, ..self.notification(to, view) };
        out.push(Output::Peer(PeerOutput::Notify { to, notification: Box::new(notification) }));
    }

    fn notification(&self, to: ServerId, view: &LeaderView) -> Notification {
        let members = self.members_to_report(to);
        let LeaderView { role, vote, epoch } = *view;
        let is_blank = role == Role::Looking && self.is_blank();
        let round = self.round;
        let may_vote = self.may_vote();
        let unreachable = self.unreachable();
        let provenance = Box::new(self.provenance.clone());
        Notification {
            role,
            round,
            vote,
            epoch,
            members,
            is_blank,
            is_answer: false,
            may_vote,
            unreachable,
            provenance,
            roll_call: self.roll_call_for(to),
        }
    }

    /// See [`Notification::members`].
    fn members_to_report(&self, to: ServerId) -> Members {
        if let Some(members) = self.configs.newest().or(self.peer_configs.newest()) {
            return members.clone();
        }
        // The settings may be older than the receiver. If they do not name it, it must not conclude that this empty
        // server has another history.
        let mut members = self.config.founding.clone();
        members.servers.entry(to).or_insert(Member { role: MemberRole::Observer, address: Bytes::new() });
        members
    }

    /// The known servers to which this server's links are down.
    pub(crate) fn unreachable(&self) -> Vec<ServerId> {
        let is_unreachable = |server: &ServerId| *server != self.me() && !self.links.is_up(*server);
        self.reported_members.keys().copied().filter(is_unreachable).collect()
    }

    /// Sends a message if the connection is still open.
    pub(crate) fn send(&self, connection: ConnectionId, message: Message, out: &mut Vec<Output>) {
        if self.links.is_open(connection) {
            out.push(Output::Peer(PeerOutput::Send { connection, message }));
        }
    }

    pub(crate) fn close(&mut self, connection: ConnectionId, out: &mut Vec<Output>) {
        if self.links.remove_connection(connection) {
            out.push(Output::Peer(PeerOutput::Close { connection }));
        }
    }

    /// The payload of this leader's marker: the leader's id in the first byte, then the active configurations.
    pub(crate) fn marker_payload(&self, incarnation_id: Option<IncarnationId>) -> Bytes {
        let mut lineage = self.configs.lineage().clone();
        lineage.incarnation_id = lineage.incarnation_id.or(incarnation_id);
        for recovery in &self.overruled {
            remember(&mut lineage.overruled, *recovery);
        }
        [&[self.me().0][..], &self.configs.clone().with_lineage(lineage).encode()].concat().into()
    }
}

/// The fields of a [`Notification`] that depend on the sender's role.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaderView {
    pub(crate) role: Role,
    pub(crate) vote: Option<Vote>,
    pub(crate) epoch: Option<Epoch>,
}
