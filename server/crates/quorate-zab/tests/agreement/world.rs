//! `World`: servers, disks and network on one virtual clock. A seed alone decides what happens next.

use std::collections::BTreeMap;

use quorate_types::{Epoch, Role, ServerId, Zxid};
use quorate_zab::{
    Config, Configs, ConnectionId, Decision, Input, Limits, Members, Notification, Output, PeerOutput, Phase,
    SnapshotBase, Timing, Vote, VotingStatus, Zab,
};

use crate::disk::{DiskOp, SimDisk};
use crate::invariants;
use crate::network::Network;
use crate::oracle::Oracle;
use crate::rng::Rng;

#[derive(Clone, Debug)]
pub(crate) struct WorldConfig {
    pub(crate) founders: Vec<ServerId>,
    /// The founders that were declared part of a new ensemble. The other founders start amnesiac.
    pub(crate) declared_new: Vec<ServerId>,
    /// The members in the configuration file, which a server reads when it starts. If empty, amnesiac servers are
    /// configured with the current members, and all others with the founders.
    pub(crate) configured: Vec<ServerId>,
    /// Servers that are added later, with an empty disk.
    pub(crate) joiners: Vec<ServerId>,
    /// The servers that announce only the features of the previous release.
    pub(crate) previous_release: Vec<ServerId>,
    pub(crate) counter_soft_max: u32,
    pub(crate) limits: Limits,
    pub(crate) timing: Timing,
    /// The minimum and maximum delay of a message.
    pub(crate) latency_ms: (u64, u64),
    /// The minimum and maximum duration of a disk operation.
    pub(crate) disk_ms: (u64, u64),
    /// The minimum and maximum number of pieces that follow the first one when a snapshot is received.
    pub(crate) snapshot_pieces: (u64, u64),
    /// How often a notification arrives with forged content. Safety does not depend on elections, so this must not
    /// violate an invariant.
    pub(crate) forged_per_mille: u64,
    /// How often a server calls [`Zab::flush`] directly after a step. Otherwise it does so a little later.
    pub(crate) flush_per_mille: u64,
}

impl WorldConfig {
    /// A world without faults, with these servers.
    pub(crate) fn of(founders: &[u8]) -> WorldConfig {
        WorldConfig {
            founders: founders.iter().map(|id| ServerId(*id)).collect(),
            declared_new: founders.iter().map(|id| ServerId(*id)).collect(),
            configured: Vec::new(),
            joiners: Vec::new(),
            previous_release: Vec::new(),
            counter_soft_max: 1_000_000,
            limits: Limits::default(),
            timing: Timing {
                ping_ms: 20,
                sync_limit_ms: 200,
                timeout_extension_ms_max: 400,
                init_limit_ms: 600,
                slow_limit_ms: 200,
                hang_limit_ms: 1_500,
                start_wait_ms: 40,
                finalize_ms: 10,
                resend_ms: 30,
                resend_ms_max: 200,
                redial_ms: 10,
                learner_wait_ms: 50,
                epoch_interval_ms: 150,
            },
            latency_ms: (1, 3),
            disk_ms: (1, 3),
            snapshot_pieces: (0, 3),
            forged_per_mille: 0,
            flush_per_mille: 1000,
        }
    }
}

/// A server: its process, if it runs, and its disk.
pub(crate) struct Server {
    pub(crate) zab: Option<Zab>,
    pub(crate) disk: SimDisk,
    /// Increases whenever the process starts or ends.
    incarnation: u64,
    pub(crate) paused_until_ms: u64,
    /// What the server's clock shows at the virtual time 0.
    clock_offset_ms: u64,
    /// How fast the server's clock runs: 1000 is the right speed.
    pub(crate) clock_rate_per_mille: u64,
    wake_at_ms: u64,
    pub(crate) is_disk_busy: bool,
    /// Additional duration of each batch of disk operations.
    pub(crate) sync_ms: u64,
    /// Number of operations in the batch in progress.
    pub(crate) disk_batch: usize,
    pub(crate) is_disk_stalled: bool,
    is_flush_due: bool,
    /// A received snapshot that is not installed yet.
    pub(crate) received: Option<SnapshotBase>,
    /// The payloads that other servers' replicas have sent to this one.
    pub(crate) payloads: Vec<Vec<u8>>,
}

#[derive(Clone, Debug)]
pub(crate) enum Event {
    /// Some disk operations of a server are completed.
    Disk(ServerId),
    /// The next message of a connection, or the end of the connection, arrives at a server.
    Arrive(ConnectionId, ServerId),
    Notified {
        from: ServerId,
        to: ServerId,
        notification: Notification,
    },
    /// A tick is due.
    Wake(ServerId),
    Flush(ServerId),
    Dial {
        from: ServerId,
        to: ServerId,
    },
    CheckLink {
        from: ServerId,
        to: ServerId,
    },
    /// A read of the log is completed.
    Read {
        server: ServerId,
        token: u64,
        after: Zxid,
        bytes_max: usize,
    },
    /// A piece of a snapshot arrives. After it, `pieces` more follow.
    Snapshot {
        connection: ConnectionId,
        from: ServerId,
        to: ServerId,
        zxid: Zxid,
        pieces: u64,
    },
}

pub(crate) struct World {
    pub(crate) now_ms: u64,
    pub(crate) rng: Rng,
    pub(crate) config: WorldConfig,
    pub(crate) servers: BTreeMap<ServerId, Server>,
    pub(crate) network: Network,
    pub(crate) oracle: Oracle,
    /// The key is the time and a sequence number. The value begins with the incarnation of the server that the event is
    /// for; `u64::MAX` means any.
    events: BTreeMap<(u64, u64), (u64, Event)>,
    scheduled_events: u64,
    pub(crate) is_tracing: bool,
    /// The decisions of all servers, each with its time.
    pub(crate) decisions: Vec<(u64, ServerId, Decision)>,
}

impl World {
    pub(crate) fn new(seed: u64, config: WorldConfig) -> World {
        let mut rng = Rng::new(seed);
        let server = |voting_status, rng: &mut Rng| Server {
            zab: None,
            disk: SimDisk::new(voting_status),
            incarnation: 0,
            paused_until_ms: 0,
            clock_offset_ms: rng.range(0, 100_000),
            clock_rate_per_mille: 1000,
            wake_at_ms: u64::MAX,
            is_disk_busy: false,
            is_disk_stalled: false,
            sync_ms: 0,
            disk_batch: 0,
            is_flush_due: false,
            received: None,
            payloads: Vec::new(),
        };
        let voting_status =
            |id| if config.declared_new.contains(id) { VotingStatus::Voter } else { VotingStatus::Amnesiac };
        let founders = config.founders.iter().map(|id| (*id, voting_status(id)));
        let joiners = config.joiners.iter().map(|id| (*id, VotingStatus::Amnesiac));
        let servers =
            founders.chain(joiners).map(|(id, voting_status)| (id, server(voting_status, &mut rng))).collect();
        World {
            now_ms: 0,
            rng,
            config,
            servers,
            network: Network::default(),
            oracle: Oracle::default(),
            events: BTreeMap::new(),
            scheduled_events: 0,
            is_tracing: std::env::var_os("QUORATE_ZAB_TRACE").is_some(),
            decisions: Vec::new(),
        }
    }

    pub(crate) fn ids(&self) -> Vec<ServerId> {
        self.servers.keys().copied().collect()
    }

    pub(crate) fn server(&mut self, id: ServerId) -> &mut Server {
        self.servers.get_mut(&id).unwrap()
    }

    pub(crate) fn zab(&self, id: ServerId) -> Option<&Zab> {
        self.servers[&id].zab.as_ref()
    }

    pub(crate) fn founding(&self) -> Members {
        Members::founding(self.config.founders.iter().copied())
    }

    // ---- Time ------------------------------------------------------------------------------------------------------

    /// Handles all events that are due in the next `ms`.
    pub(crate) fn run(&mut self, ms: u64) {
        let until_ms = self.now_ms + ms;
        let before = self.scheduled_events;
        while let Some(entry) = self.events.first_entry()
            && entry.key().0 <= until_ms
        {
            let ((at_ms, _), (incarnation, event)) = entry.remove_entry();
            self.now_ms = self.now_ms.max(at_ms);
            self.handle_event(incarnation, event);
        }
        self.now_ms = until_ms;
        let events = self.scheduled_events - before;
        assert!(events <= 2_000 + 2_000 * ms, "BoundedWork: {events} events in {ms} ms");
    }

    /// Runs until `is_done` returns `true`, for at most `ms`. Returns `false` if that did not happen in time.
    pub(crate) fn run_until(&mut self, ms: u64, is_done: impl Fn(&World) -> bool) -> bool {
        let until_ms = self.now_ms + ms;
        while !is_done(self) {
            if self.now_ms >= until_ms {
                return false;
            }
            self.run(1);
        }
        true
    }

    /// Schedules an event. With an `owner`, the event is dropped if the process of this server has ended by then.
    pub(crate) fn schedule(&mut self, in_ms: u64, owner: Option<ServerId>, event: Event) {
        let incarnation = owner.map_or(u64::MAX, |id| self.servers[&id].incarnation);
        self.scheduled_events += 1;
        self.events.insert((self.now_ms + in_ms, self.scheduled_events), (incarnation, event));
    }

    /// Returns a random number in a range that includes both ends.
    pub(crate) fn random_in(&mut self, (low, high): (u64, u64)) -> u64 {
        self.rng.range(low, high)
    }

    fn handle_event(&mut self, incarnation: u64, event: Event) {
        let owner = match &event {
            Event::Disk(id) | Event::Wake(id) | Event::Flush(id) | Event::Arrive(_, id) => *id,
            Event::Notified { to, .. } | Event::Snapshot { to, .. } => *to,
            Event::Dial { from, .. } | Event::CheckLink { from, .. } => *from,
            Event::Read { server, .. } => *server,
        };
        let server = &self.servers[&owner];
        if server.zab.is_none() || incarnation != u64::MAX && incarnation != server.incarnation {
            return;
        }
        if server.paused_until_ms > self.now_ms {
            let in_ms = server.paused_until_ms - self.now_ms;
            let owner = (incarnation != u64::MAX).then_some(owner);
            return self.schedule(in_ms, owner, event);
        }
        match event {
            Event::Disk(id) => self.complete_disk_ops(id),
            Event::Arrive(connection, to) => self.deliver_next(connection, to),
            Event::Notified { from, to, notification } => {
                if self.network.passes(from, to) {
                    let notification = self.maybe_forge(notification);
                    self.step(to, Input::Notified { from, notification });
                }
            }
            Event::Wake(id) => {
                self.server(id).wake_at_ms = u64::MAX;
                self.step(id, Input::Tick);
            }
            Event::Flush(id) => self.flush(id),
            Event::Dial { from, to } => self.dial(from, to),
            Event::CheckLink { from, to } => self.check_link(from, to),
            Event::Read { server, token, after, bytes_max } => {
                let read = self.servers[&server].disk.read(after, bytes_max);
                self.step(server, Input::LogRead { token, read });
            }
            Event::Snapshot { connection, from, to, zxid, pieces } => {
                self.transfer_snapshot(connection, from, to, zxid, pieces)
            }
        }
    }

    /// Forges some notifications: a forged one votes for another server, or reports it as the leader.
    fn maybe_forge(&mut self, notification: Notification) -> Notification {
        if !self.rng.chance(self.config.forged_per_mille) {
            return notification;
        }
        // All forged notifications within 60 ms name the same server.
        let ids = self.ids();
        let leader = ids[(self.now_ms / 60) as usize % ids.len()];
        let vote = Some(Vote { last: Zxid(1 << 62), leader });
        let role = self.rng.pick(&[Role::Looking, Role::Looking, Role::Following, Role::Leading]);
        Notification { role, vote, ..notification }
    }

    // ---- Servers ---------------------------------------------------------------------------------------------------

    /// Starts the process of a server with the data on its disk.
    pub(crate) fn start(&mut self, id: ServerId) {
        assert!(self.servers[&id].zab.is_none(), "{id:?} runs already");
        let founding = self.configured_members(id);
        let config = Config {
            counter_soft_max: self.config.counter_soft_max,
            timing: self.config.timing,
            limits: self.config.limits,
            ..Config::new(id, founding)
        };
        let zab = Zab::new(config, self.servers[&id].disk.durable_state());
        invariants::reset_server(&mut self.oracle, id, &zab, &self.servers[&id].disk);
        let server = self.server(id);
        server.zab = Some(zab);
        server.incarnation += 1;
        server.is_disk_busy = false;
        server.is_flush_due = false;
        server.wake_at_ms = u64::MAX;
        let mut out = Vec::new();
        let now_ms = self.clock(id);
        self.server(id).zab.as_mut().unwrap().start(now_ms, &mut out);
        self.trace(id, "starts");
        self.carry_out(id, out);
        for other in self.ids().into_iter().filter(|other| *other != id) {
            self.check_links(id, other);
        }
    }

    /// The members with which a server is configured when it starts: see [`WorldConfig::configured`].
    fn configured_members(&self, id: ServerId) -> Members {
        if !self.config.configured.is_empty() {
            return Members::founding(self.config.configured.iter().copied());
        }
        let Server { disk, .. } = &self.servers[&id];
        let newest = self.servers.values().max_by_key(|server| server.disk.last().zxid).unwrap();
        match disk.voting_status {
            VotingStatus::Voter => self.founding(),
            VotingStatus::Amnesiac => {
                let founding = Configs::of(self.founding());
                newest.disk.configs(&founding).newest().unwrap().clone()
            }
        }
    }

    /// Ends the process of a server. Its disk completes a random number of the operations in flight.
    pub(crate) fn crash(&mut self, id: ServerId) {
        let in_flight = self.servers[&id].disk.in_flight.len() as u64;
        let log_kept = self.rng.range(0, in_flight) as usize;
        let meta_kept = self.rng.range(0, in_flight) as usize;
        self.crash_keeping(id, log_kept, meta_kept);
    }

    /// Ends the process of a server. Its disk completes the given numbers of operations: see [`SimDisk::crash`].
    pub(crate) fn crash_keeping(&mut self, id: ServerId, log_kept: usize, meta_kept: usize) {
        let Some(zab) = self.server(id).zab.take() else { return };
        self.trace(id, "crashes");
        let server = self.server(id);
        server.is_disk_stalled = false;
        server.disk.crash(log_kept, meta_kept, zab.commit());
        server.incarnation += 1;
        for connection in self.network.connections_of(id) {
            self.cut(connection);
            if let Some((own_end, _)) = self.network.endpoints(connection, id) {
                own_end.is_open = false;
            }
        }
        self.network.links_up.retain(|(from, _)| *from != id);
        for other in self.ids().into_iter().filter(|other| *other != id) {
            self.check_links(id, other);
        }
        invariants::record_survivors(self, id);
    }

    /// Replaces the disk of a stopped server by an empty one.
    pub(crate) fn wipe(&mut self, id: ServerId) {
        assert!(self.servers[&id].zab.is_none(), "{id:?} still runs");
        self.server(id).disk = SimDisk::new(VotingStatus::Amnesiac);
        self.oracle.promised.retain(|(server, _), _| *server != id);
        self.oracle.history(id).clear();
        self.oracle.count_event("disk lost");
        invariants::check_committed_never_lost(self);
    }

    /// The time that the clock of a server shows.
    pub(crate) fn clock(&self, id: ServerId) -> u64 {
        let Server { clock_offset_ms, clock_rate_per_mille, .. } = self.servers[&id];
        clock_offset_ms + self.now_ms * clock_rate_per_mille / 1000
    }

    pub(crate) fn step(&mut self, id: ServerId, input: Input) {
        let now_ms = self.clock(id);
        if self.is_tracing && !matches!(input, Input::Tick) {
            self.trace(id, &format!("<- {input:?}"));
        }
        self.with(id, |zab, out| zab.step(now_ms, input, out));
        if self.rng.chance(self.config.flush_per_mille) {
            self.flush(id);
        } else if !self.servers[&id].is_flush_due {
            self.server(id).is_flush_due = true;
            let in_ms = self.rng.range(0, 3);
            self.schedule(in_ms, Some(id), Event::Flush(id));
        }
        self.schedule_wake(id);
    }

    pub(crate) fn flush(&mut self, id: ServerId) {
        self.server(id).is_flush_due = false;
        self.with(id, |zab, out| zab.flush(out));
    }

    /// Calls `act` with a server, and carries out the outputs. Returns `None` if the server does not run.
    pub(crate) fn with<T>(&mut self, id: ServerId, act: impl FnOnce(&mut Zab, &mut Vec<Output>) -> T) -> Option<T> {
        let mut out = Vec::new();
        let zab = self.server(id).zab.as_mut()?;
        let was_leading = zab.role() == Role::Leading;
        let result = act(zab, &mut out);
        if was_leading {
            invariants::check_commit_truth(self, id);
        }
        self.carry_out(id, out);
        Some(result)
    }

    fn schedule_wake(&mut self, id: ServerId) {
        let Some(zab) = self.zab(id) else { return };
        let Server { clock_offset_ms, clock_rate_per_mille, .. } = self.servers[&id];
        let due_ms = zab.wake_ms();
        if due_ms == u64::MAX {
            return;
        }
        let at_ms = (due_ms.saturating_sub(clock_offset_ms) * 1000).div_ceil(clock_rate_per_mille).max(self.now_ms + 1);
        if at_ms < self.servers[&id].wake_at_ms {
            self.server(id).wake_at_ms = at_ms;
            self.schedule(at_ms - self.now_ms, Some(id), Event::Wake(id));
        }
    }

    fn carry_out(&mut self, id: ServerId, outputs: Vec<Output>) {
        for output in outputs {
            if self.is_tracing && !matches!(output, Output::Append { .. } | Output::Deliver(_)) {
                self.trace(id, &format!("-> {output:?}"));
            }
            self.carry_out_one(id, output);
        }
        invariants::check_applied_bound(self, id);
    }

    fn carry_out_one(&mut self, id: ServerId, output: Output) {
        match output {
            Output::Append { token, frame } => {
                invariants::check_append(self, id, &frame);
                self.submit(id, token, DiskOp::Append(frame));
            }
            Output::Promise { token, promise } => self.submit(id, token, DiskOp::Promise(promise)),
            Output::Truncate { token, after } => {
                invariants::check_truncation(&mut self.oracle, id, after);
                self.submit(id, token, DiskOp::Truncate(after));
            }
            Output::Readmit { token } => self.submit(id, token, DiskOp::Readmit),
            Output::InstallSnapshot { token, base } => {
                let received = self.server(id).received.take().filter(|received| received.position == base);
                self.submit(id, token, DiskOp::Install(received.expect("an installed snapshot was received before")));
            }
            Output::ReadLog { token, after, bytes_max } => {
                let in_ms = self.random_in(self.config.disk_ms);
                self.schedule(in_ms, Some(id), Event::Read { server: id, token, after, bytes_max });
            }
            Output::Deliver(frame) => invariants::check_delivery(&mut self.oracle, id, &frame),
            Output::Restored(position) => invariants::check_restore(&mut self.oracle, id, position),
            Output::Established(epoch) => invariants::check_established(self, id, epoch),
            Output::Following { .. } => self.oracle.count_event("following"),
            Output::Looking => self.oracle.count_event("leader lost"),
            Output::ReadIndex { id: read, zxid } => invariants::check_read_fresh(&mut self.oracle, read, zxid),
            Output::FromLearner { connection, payload, .. } => {
                self.server(id).payloads.push(payload.to_vec());
                self.with(id, |zab, out| zab.send_to_learner(connection, payload, out));
            }
            Output::FromLeader(payload) => self.server(id).payloads.push(payload.to_vec()),
            Output::Digest(_) => {}
            Output::Decision(decision) => self.decisions.push((self.now_ms, id, decision)),
            Output::Peer(output) => self.carry_out_peer(id, output),
            Output::Halt(halt) => panic!("Divergence: {id:?} stopped with {halt:?}"),
        }
    }

    fn carry_out_peer(&mut self, id: ServerId, output: PeerOutput) {
        match output {
            PeerOutput::MembersChanged(_) => {}
            PeerOutput::Notify { to, notification } => {
                if self.network.links_up.contains(&(id, to)) && self.network.passes(id, to) {
                    let in_ms = self.random_in(self.config.latency_ms);
                    // The notification is dropped if the receiving process ends first.
                    self.schedule(in_ms, Some(to), Event::Notified { from: id, to, notification: *notification });
                }
            }
            PeerOutput::Dial { to } => {
                let in_ms = self.random_in(self.config.latency_ms);
                self.schedule(in_ms, Some(id), Event::Dial { from: id, to });
            }
            PeerOutput::Send { connection, message } => {
                invariants::check_message(self, id, connection, &message);
                self.send(id, connection, message);
            }
            PeerOutput::Close { connection } => self.close(id, connection),
            PeerOutput::SendSnapshot { .. } => self.oracle.count_event("snapshot sent"),
            PeerOutput::ReceiveSnapshot { connection, from, base } => {
                self.oracle.count_event("snapshot requested");
                let pieces = self.random_in(self.config.snapshot_pieces);
                self.schedule(2, None, Event::Snapshot { connection, from, to: id, zxid: base.zxid, pieces });
            }
        }
    }

    // ---- Queries ---------------------------------------------------------------------------------------------------

    /// The established leader of the latest epoch.
    pub(crate) fn leader(&self) -> Option<ServerId> {
        let leads = |zab: &Zab| zab.role() == Role::Leading && zab.phase() == Phase::Broadcast;
        let leaders = self.servers.iter().filter_map(|(id, server)| Some((*id, server.zab.as_ref()?)));
        leaders.filter(|(_, zab)| leads(zab)).max_by_key(|(_, zab)| zab.epoch()).map(|(id, _)| id)
    }

    /// Proposes a txn at a server. Returns `None` if the server cannot propose now.
    pub(crate) fn propose(&mut self, id: ServerId, payload: &[u8]) -> Option<Zxid> {
        let zxid = self.with(id, |zab, out| {
            let zxid = zab.next_zxid(out).ok()?;
            zab.propose(zxid, payload, out);
            Some(zxid)
        })??;
        self.flush(id);
        self.schedule_wake(id);
        Some(zxid)
    }

    /// Requests a linearizable read.
    pub(crate) fn read(&mut self, id: ServerId) {
        self.oracle.read_count += 1;
        let read = self.oracle.read_count;
        let acknowledged = self.oracle.acknowledged;
        if self.with(id, |zab, _| zab.read_index(read)).is_some_and(|result| result.is_ok()) {
            self.oracle.reads.insert(read, acknowledged);
            self.flush(id);
        }
    }

    /// Whether all running servers, members or not, follow one established leader and have delivered all its records.
    pub(crate) fn is_settled(&self) -> bool {
        let Some(leader) = self.leader() else { return false };
        let last = self.zab(leader).unwrap().history().last();
        let epoch: Epoch = last.epoch();
        self.servers.values().filter_map(|server| server.zab.as_ref()).all(|zab| {
            zab.phase() == Phase::Broadcast
                && zab.leader() == Some(leader)
                && zab.epoch() == epoch
                && zab.history().delivered() == last
        })
    }

    pub(crate) fn trace(&self, id: ServerId, what: &str) {
        if self.is_tracing {
            println!("{:>6} {:>2} {what}", self.now_ms, id.0);
        }
    }
}
