//! The runtime of a simulated server: starts and crashes, turns of the driver, and the work of the disk threads.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_proto::peer::v1::MemberAddress;
use quorate_replica::{
    AddressCheck, ClientInput, Config, Delivery, DiskInput, DiskOp, Effects, Input, MemberLines, Outbox, SnapshotOp,
    SpaceLevel, limits,
};
use quorate_server::runtime::durable::{RecoverError, Recovered, recover};
use quorate_storage::sim::{Crash, Faults};
use quorate_storage::{Completeness, Disk, OpenError, Options, Salt, SimDisk, Storage};
use quorate_types::{LocalOp, LogHints, Op, OutboxId, Request, Role, ServerId, Status, TimelineId, Zxid};
use quorate_zab::{Member, MemberRole, Members, PeerOutput};

use super::administrator::UNAVAILABLE_ADDRESS;
use super::clients::{Client, Connection};
use super::confirmations::Confirmations;
use super::server::{Id, Inbox, Process, SnapshotSlot};
use super::world::{CLUSTER, Event, World};

/// Idle time after which the log thread prepares space for later records.
const PREPARE_US: u64 = 1_000;

/// Interval at which the log thread checks a full disk for space.
pub(crate) const FULL_RETRY_US: u64 = 200_000;

/// Minimum delay between an input and the turn that handles it. The maximum is twice as long.
const WAKE_US: u64 = 40;

/// The member lines that clients read in `/zookeeper/config`.
pub(crate) fn member_lines(members: &Members) -> MemberLines {
    let address =
        |server: ServerId| MemberAddress { peer: format!("server-{server}:7182"), ..MemberAddress::default() };
    quorate_server::config::server_lines::format_members(members, |server, _| Some(address(server)))
}

impl World {
    /// Starts the process of a server. A failed start counts as a crash.
    pub(crate) fn start(&mut self, id: Id) {
        if self.is_running(id) || self.servers[id.0].is_retired {
            return;
        }
        self.server(id).incarnation += 1;
        let incarnation = self.servers[id.0].incarnation;
        let Recovered { recovery, log, snapshots, found } = match self.recover(id, self.servers[id.0].disk.clone()) {
            Ok(recovered) => recovered,
            Err(error) if error.is_damage() && self.servers[id.0].has_undetected_damage => {
                return self.discard_damaged_data(id);
            }
            Err(error) => return self.handle_failed_start(id, &format!("{error:?}")),
        };
        self.print(|| format!("{} starts at {:?}, torn tail: {:?}", id.server_id(), found.last.zxid, found.torn_tail));
        if found.torn_tail.is_some() {
            self.count("torn tails truncated");
        }
        if found.snapshot.is_some() {
            self.count("restarts from a snapshot");
        }
        self.server(id).completeness = found.meta.completeness;
        self.checker.history.on_restart(id, &found, recovery.tree().applied());
        let now = self.now_of(id);
        let replica = recovery.finish(now);
        self.server(id).process = Some(Process {
            replica,
            arrivals: Inbox::default(),
            is_turn_due: false,
            received_until_ms: now.monotonic_ms,
            log,
            log_queue: Vec::new(),
            log_batch: Vec::new(),
            is_log_due: false,
            hints: LogHints::default(),
            unsynced: VecDeque::new(),
            prepares_at_us: None,
            confirmations: Confirmations::default(),
            level: SpaceLevel::Ample,
            refuses_writes: false,
            snapshots,
            snapshot_queue: VecDeque::new(),
            is_snapshot_due: false,
            outboxes: BTreeMap::new(),
            ended: BTreeSet::new(),
            lagged: Vec::new(),
            snapshot_slot: SnapshotSlot::Free,
            offered: BTreeMap::new(),
            members: BTreeSet::new(),
            // Outbox ids are unique across restarts: a txn may still name an outbox of an earlier process.
            next_outbox: incarnation << 32,
        });
        self.hash_into_trace(found.last.zxid.0);
        let leads = false;
        self.checker.sessions.on_leader_change(id, leads, now.monotonic_ms);
        self.update_members(id);
        self.note_busy_log(id);
        self.ask_for_confirmation(id);
        self.tick(id);
        self.check_links_of(id);
    }

    /// The members in a server's configuration file, which apply until the server's log names members. These are the
    /// founding members if the server's data are complete, otherwise the current members and the server itself.
    fn configured_members(&self, id: Id) -> Members {
        if self.servers[id.0].completeness == Completeness::Complete {
            return founding_members(self.swarm.voters, self.swarm.observers);
        }
        let mut members = self.checker.history.active_members();
        let member = || Member { role: MemberRole::Participant, address: bytes::Bytes::new() };
        members.servers.entry(id.server_id()).or_insert_with(member);
        Members { version: Zxid::ZERO, ..members }
    }

    /// Updates the servers that a server keeps links with.
    fn update_members(&mut self, id: Id) {
        if let Some(process) = &mut self.servers[id.0].process {
            process.members = process.replica.members().into_keys().map(Id::of).collect();
        }
    }

    /// Recovers the state with which a process of this server would start on this disk.
    pub(crate) fn recover(&self, id: Id, disk: SimDisk) -> Result<Recovered<SimDisk>, RecoverError> {
        let (swarm, founding) = (self.swarm.clone(), self.configured_members(id));
        let options = self.disk_options();
        let incarnation = self.servers[id.0].incarnation;
        let config = move |server, cluster| Config {
            founding,
            hash_seed: incarnation,
            history_bytes: swarm.history_bytes,
            snapshot_records: swarm.snapshot_records,
            counter_soft_max: swarm.counter_soft_max,
            timing: swarm.timing,
            agreement_limits: swarm.window,
            staleness_ms: swarm.staleness_ms(),
            follows_zookeeper: swarm.follows_zookeeper,
            ..Config::new(server, cluster, incarnation)
        };
        recover(disk, &options, config, |_, _| ())
    }

    pub(crate) fn disk_options(&self) -> Options {
        Options { segment_bytes: self.swarm.segment_bytes, snapshot_flush_bytes: 20_000, ..Options::default() }
    }

    /// The server sets its damaged data aside, and starts without data. It then copies the state of the leader.
    fn discard_damaged_data(&mut self, id: Id) {
        let disk = self.servers[id.0].disk.clone();
        let faults = disk.faults();
        disk.set_faults(Faults { capacity_bytes: faults.capacity_bytes, ..self.swarm.faultless_disk() });
        let salt = Salt(self.rngs.faults.next_u64());
        match Storage::start_over(disk.clone(), &self.disk_options(), CLUSTER, id.server_id(), salt) {
            Ok(storage) => drop(storage),
            Err(error @ OpenError::Full(_)) => return self.handle_failed_start(id, &format!("{error:?}")),
            Err(error) => panic!("a faultless disk fails: {error:?}"),
        }
        self.count("damaged data discarded");
        disk.set_faults(faults);
        self.server(id).has_undetected_damage = false;
        self.start(id);
    }

    fn handle_failed_start(&mut self, id: Id, error: &str) {
        self.print(|| format!("{} cannot start: {error}", id.server_id()));
        self.count("failed starts");
        assert!(!error.contains("Corrupt"), "NoCorruption: crashes were reported as corruption: {error}");
        // An operator repairs the disk and frees its space before the next start.
        self.crash(id);
        let faults = self.swarm.faultless_disk();
        let disk = &self.servers[id.0].disk;
        disk.set_faults(faults);
        // If the whole volume is not enough, the operator deletes the damaged data that the server has set aside.
        if self.faults_stopped && error.contains("Full") {
            for path in disk.paths().iter().filter(|path| path.starts_with("damaged-")) {
                disk.remove(path).expect("a faultless disk removes a file");
            }
        }
        self.schedule(500_000, None, Event::Start(id));
    }

    /// Kills the process, or cuts the power of the machine.
    pub(crate) fn crash(&mut self, id: Id) {
        let is_power_loss = self.rngs.faults.chance(self.swarm.crashes.power);
        self.crash_as(id, if is_power_loss { Crash::Power } else { Crash::Process });
    }

    pub(crate) fn crash_as(&mut self, id: Id, how: Crash) {
        self.count(if how == Crash::Power { "power losses" } else { "crashes" });
        self.count_fault(id, if how == Crash::Power { "power loss" } else { "crash" });
        self.print(|| format!("{} crashes", id.server_id()));
        let server = self.server(id);
        server.process = None;
        server.stop_at = None;
        server.paused_until_us = 0;
        server.disk = server.disk.crash(how);
        self.end_connections_of(id);
        self.disconnect_clients_of(id);
    }

    /// Whether the machine has stopped during a disk operation.
    pub(crate) fn is_stopped(&self, id: Id) -> bool {
        let server = &self.servers[id.0];
        server.stop_at.is_some_and(|at| server.disk.operations() >= at)
    }

    /// The server crashes because of a disk error, or because its machine has stopped. The server restarts later.
    pub(crate) fn crash_by_disk(&mut self, id: Id) {
        if !self.is_stopped(id) {
            self.count("disk errors");
        }
        self.crash(id);
        let in_us = self.rngs.faults.below(self.swarm.crashes.down_ms * 1000 + 1);
        self.schedule(in_us, None, Event::Start(id));
    }

    // ---- The driver ------------------------------------------------------------------------------------------------

    /// Schedules a turn, unless one is due.
    pub(crate) fn wake(&mut self, id: Id) {
        let Some(process) = &mut self.servers[id.0].process else { return };
        if !std::mem::replace(&mut process.is_turn_due, true) {
            let in_us = WAKE_US + self.rngs.process.below(WAKE_US);
            self.schedule(in_us, Some(id), Event::Turn(id));
        }
    }

    pub(crate) fn turn(&mut self, id: Id) {
        self.run_turn(id, false);
    }

    pub(crate) fn tick(&mut self, id: Id) {
        self.run_turn(id, true);
    }

    /// One turn: steps the replica with waiting inputs, flushes it, and carries out its effects. `has_tick`: the turn
    /// includes an [`Input::Tick`].
    fn run_turn(&mut self, id: Id, has_tick: bool) {
        let now = self.now_of(id);
        let is_partial = !self.faults_stopped && self.rngs.process.chance(self.swarm.partial_turns);
        let mut inputs_left = if is_partial { self.rngs.process.below(4) } else { u64::MAX };
        let Some(process) = &mut self.servers[id.0].process else { return };
        process.is_turn_due = false;
        let Process { replica, arrivals, lagged, outboxes, .. } = process;
        for (outbox, watch) in lagged.drain(..) {
            if outboxes.get_mut(&outbox).is_some_and(|queue| queue.finish_cancellation(watch)) {
                replica.step(Input::Client(ClientInput::Lagged { outbox, watch }), now);
            }
        }
        while inputs_left > 0
            && let Some(input) = arrivals.disk.pop_front()
        {
            inputs_left -= 1;
            replica.step(input, now);
        }
        self.step_peers(id, &mut inputs_left);
        self.step_clients(id, &mut inputs_left);
        let Some(process) = &mut self.servers[id.0].process else { return };
        if process.arrivals.clients.is_empty() {
            process.received_until_ms = now.monotonic_ms;
        }
        if has_tick {
            let received_until_ms = process.received_until_ms;
            process.replica.step(Input::Tick { received_until_ms }, now);
            self.checker.sessions.on_tick(id);
            let in_us = limits::TICK_MS * 1000 * 1_000_000 / self.servers[id.0].clock.rate;
            self.schedule(in_us, Some(id), Event::Tick(id));
        }
        let Some(process) = &mut self.servers[id.0].process else { return };
        if let Some(lines) = process.replica.config_to_publish(has_tick).map(member_lines) {
            process.replica.publish_config(Some(&lines), now);
        }
        if process.replica.lacks_timeline_id() {
            process.replica.propose_timeline_id(TimelineId(now.wall_ms as u64 | 1), now);
        }
        self.finish_turn(id);
    }

    fn step_peers(&mut self, id: Id, inputs_left: &mut u64) {
        let now = self.now_of(id);
        while *inputs_left > 0 {
            let Some(process) = &mut self.servers[id.0].process else { return };
            let Some((input, reported_touches)) = process.arrivals.peers.pop_front() else { return };
            *inputs_left -= 1;
            if let Input::Peer(quorate_zab::Input::Message { connection, .. }) = &input {
                let sender = self.network.ends(*connection).map(|(_, other)| (other.server, other.incarnation));
                if let Some(sender) = sender {
                    self.checker.sessions.on_message(id, sender, reported_touches, now.monotonic_ms);
                }
            }
            let (ended, received) = match &input {
                Input::Peer(quorate_zab::Input::Disconnected(connection)) => (Some(*connection), None),
                Input::SnapshotReceived { connection, .. } => (None, Some(*connection)),
                _ => (None, None),
            };
            process.replica.step(input, now);
            if let Some(connection) = ended {
                self.drop_transfers(id, connection);
            }
            if let Some(connection) = received {
                self.update_snapshot_slot(id, connection);
            }
        }
    }

    fn step_clients(&mut self, id: Id, inputs_left: &mut u64) {
        let now = self.now_of(id);
        let Some(process) = &mut self.servers[id.0].process else { return };
        if process.replica.is_busy() {
            return;
        }
        while *inputs_left > 0
            && let Some(input) = process.arrivals.clients.pop_front()
        {
            *inputs_left -= 1;
            if let Input::Client(ClientInput::Request { request, outbox, .. }) = &input
                && !process.has_ended(*outbox)
                && let Request { session: Some((session, _)), op, deadline_ms, .. } = request
                && *deadline_ms > now.monotonic_ms
            {
                let status = process.replica.status();
                let is_known = process.replica.tree().session(*session).is_some();
                let leads = status.role == Role::Leading && status.leader == id.server_id();
                // A follower does not report writes as session touches: a write extends its session when it arrives at
                // the leader, which is sooner than the next report.
                let is_touch = matches!(
                    op,
                    Op::Local(LocalOp::Read { .. }) | Op::Local(LocalOp::Touch) | Op::Local(LocalOp::Sync)
                );
                let is_reported = !leads && status.leader != ServerId::default() && is_touch;
                if is_known {
                    self.checker.sessions.touch(id, *session, leads, is_reported, now.monotonic_ms);
                }
            }
            process.replica.step(input, now);
        }
    }

    /// Flushes the replica and carries out the effects of the turn.
    fn finish_turn(&mut self, id: Id) {
        let now = self.now_of(id);
        let process = self.servers[id.0].process.as_mut().expect("only running servers have turns");
        process.replica.flush(now);
        let mut effects = std::mem::take(process.replica.effects_mut());
        let status = process.replica.status();
        let has_work = process.replica.has_work() || !process.lagged.is_empty();
        let is_behind = !process.arrivals.disk.is_empty() || !process.arrivals.peers.is_empty();
        let is_behind = is_behind || (!process.arrivals.clients.is_empty() && !process.replica.is_busy());
        process.hints = effects.hints;
        match (std::mem::replace(&mut process.refuses_writes, status.disk_full), status.disk_full) {
            (false, true) => self.clients.iter_mut().for_each(Client::expect_rejections),
            (true, false) => self.disk_emptied_us = Some(self.now_us),
            _ => {}
        }
        self.hash_into_trace(status.applied.0 ^ status.digest as u64);
        self.record_leader(id, &status);
        self.checker.on_turn(id, &status, &effects.disk, self.now_us);
        for op in &effects.disk {
            let leads = status.leader == id.server_id();
            self.checker.sessions.on_submit(id, op, leads, now.monotonic_ms);
        }
        if let Some(halted) = effects.halted {
            panic!("Divergence: {} halts with {halted:?}", id.server_id());
        }
        self.submit(id, &mut effects);
        for output in effects.peers.drain(..) {
            self.handle_peer_output(id, output);
        }
        for check in effects.addresses.drain(..) {
            self.check_address(id, check);
        }
        self.deliver(id, &mut effects);
        effects.clear();
        if let Some(process) = &mut self.servers[id.0].process {
            *process.replica.effects_mut() = effects;
        }
        if has_work || is_behind {
            self.wake(id);
        }
    }

    /// Checks whether a server can listen on a new address, and reports the result to its replica.
    fn check_address(&mut self, id: Id, AddressCheck { number, server, address }: AddressCheck) {
        let is_unavailable = address == UNAVAILABLE_ADDRESS;
        self.count(if is_unavailable { "addresses refused" } else { "addresses accepted" });
        let refusal = is_unavailable.then(|| "the address is in use".to_owned());
        if let Some(process) = &mut self.servers[id.0].process {
            process.arrivals.push_peer_event(Input::AddressChecked { number, server, refusal });
            self.wake(id);
        }
    }

    /// Records a change of the leader that a server follows.
    fn record_leader(&mut self, id: Id, status: &Status) {
        let leads = status.role == Role::Leading && status.leader == id.server_id();
        let led_by = status.leader;
        if leads {
            self.checker.administration.on_lead(led_by);
        }
        if self.servers[id.0].led_by != led_by {
            self.servers[id.0].led_by = led_by;
            let now_ms = self.now_of(id).monotonic_ms;
            self.checker.sessions.on_leader_change(id, leads, now_ms);
            self.count(match (leads, led_by == ServerId::default()) {
                (true, _) => "leaders established",
                (false, true) => "leaders lost",
                (false, false) => "leaders followed",
            });
            self.print(|| format!("{} is led by {led_by:?}", id.server_id()));
        }
    }

    fn deliver(&mut self, id: Id, effects: &mut Effects) {
        let incarnation = self.servers[id.0].incarnation;
        let process = self.servers[id.0].process.as_mut().expect("only running servers have turns");
        let mut lost = Vec::new();
        let mut readers: Vec<OutboxId> = Vec::new();
        for (outbox, delivery) in effects.outbox.drain(..) {
            let Some(queue) = process.outboxes.get_mut(&outbox) else { continue };
            if let Delivery::Close(error) = &delivery {
                process.ended.insert(outbox);
                if self.is_printed {
                    println!("{:>10.3} {} closes {outbox:?}: {error}", self.now_us as f64 / 1000.0, id.server_id());
                }
            }
            let from = Connection { server: id, incarnation, outbox };
            self.anonymous_reader.receive(from, &delivery, self.now_us, &mut self.checker);
            queue.push(delivery);
            process.lagged.extend(queue.take_lagged().into_iter().map(|watch| (outbox, watch)));
            if queue.is_lost() {
                lost.push(outbox);
            }
            if readers.last() != Some(&outbox) {
                readers.push(outbox);
            }
        }
        for outbox in lost {
            process.arrivals.clients.push_back(Input::Client(ClientInput::Closed { outbox }));
        }
        for outbox in readers {
            self.schedule_read(id, outbox);
        }
    }

    // ---- The disk threads ------------------------------------------------------------------------------------------

    fn submit(&mut self, id: Id, effects: &mut Effects) {
        let process = self.servers[id.0].process.as_mut().expect("only running servers have turns");
        process.log_queue.append(&mut effects.disk);
        process.snapshot_queue.extend(effects.snapshot.drain(..));
        self.schedule_log_work(id);
        self.schedule_snapshot_work(id);
    }

    /// The log thread takes all queued operations, if it is idle.
    fn schedule_log_work(&mut self, id: Id) {
        let Some(process) = &mut self.servers[id.0].process else { return };
        if process.is_log_due || process.log_queue.is_empty() {
            return;
        }
        process.is_log_due = true;
        std::mem::swap(&mut process.log_queue, &mut process.log_batch);
        let disk_us = if self.faults_stopped { self.swarm.disk_us } else { self.servers[id.0].disk_us };
        let in_us = self.sync_us(id) + 20 + self.rngs.disk.below(disk_us);
        self.schedule(in_us, Some(id), Event::LogWork(id));
    }

    /// The log thread writes a batch.
    pub(crate) fn run_log_work(&mut self, id: Id) {
        self.note_busy_log(id);
        let Some(process) = &mut self.servers[id.0].process else { return };
        process.is_log_due = false;
        let ops = process.log_batch.clone();
        let done = process.log.carry_out(&mut process.log_batch, &process.hints);
        let done = match done {
            Ok(done) if !self.is_stopped(id) => done,
            Ok(_) | Err(_) => return self.crash_by_disk(id),
        };
        // Operations that found no space stay pending, and are reported later.
        let synced = done.inputs.iter().filter_map(synced_token).max();
        self.mark_durable(id, ops, synced);
        self.report(id, done.inputs, done.unfinished);
    }

    fn note_busy_log(&mut self, id: Id) {
        if let Some(Process { confirmations, .. }) = &mut self.servers[id.0].process {
            confirmations.busy_at_us = confirmations.busy_at_us.max(self.now_us);
        }
    }

    fn mark_durable(&mut self, id: Id, ops: Vec<DiskOp>, synced: Option<u64>) {
        let server = &mut self.servers[id.0];
        let Some(process) = &mut server.process else { return };
        process.unsynced.extend(ops);
        while let Some(op) = process.unsynced.front()
            && op.token().is_none_or(|token| synced.is_some_and(|synced| token <= synced))
            && let Some(op) = process.unsynced.pop_front()
        {
            if matches!(op, DiskOp::Readmit { .. }) {
                server.completeness = Completeness::Complete;
            }
            self.checker.history.on_durable(id, &op, server.completeness);
        }
    }

    /// Passes the results of the log thread to the replica, and schedules the next work of the log thread.
    fn report(&mut self, id: Id, inputs: Vec<DiskInput>, unfinished: bool) {
        let Some(process) = &mut self.servers[id.0].process else { return };
        let (mut has_filled, mut has_emptied) = (false, false);
        for input in &inputs {
            if let DiskInput::Space(level) = input {
                let was_full = std::mem::replace(&mut process.level, *level) >= SpaceLevel::Low;
                has_filled |= !was_full && *level >= SpaceLevel::Low;
                has_emptied |= was_full && *level < SpaceLevel::Low;
            }
        }
        if !inputs.is_empty() {
            process.arrivals.disk.extend(inputs.into_iter().map(Input::Disk));
            self.wake(id);
        }
        if has_filled {
            self.clients.iter_mut().for_each(Client::expect_rejections);
        }
        if has_emptied {
            self.disk_emptied_us = Some(self.now_us);
        }
        if has_filled && self.swarm.has_small_disks {
            self.count("small disks full");
        }
        if has_emptied && self.swarm.has_small_disks {
            self.count("small disks with space again");
        }
        self.schedule_log_work(id);
        let Some(process) = &mut self.servers[id.0].process else { return };
        let idle_us = if process.log.is_low() { FULL_RETRY_US } else { PREPARE_US };
        process.prepares_at_us = (unfinished && !process.is_log_due).then_some(self.now_us + idle_us);
        if process.prepares_at_us.is_some() {
            self.schedule(idle_us, Some(id), Event::IdleLogWork(id));
        }
        self.ask_for_confirmation(id);
    }

    /// Does the work that is due without a batch: confirmations, and the preparation of space.
    pub(crate) fn run_idle_log_work(&mut self, id: Id) {
        self.finish_confirmation(id);
        self.ask_for_confirmation(id);
        let Some(process) = &self.servers[id.0].process else { return };
        if process.is_log_due || process.prepares_at_us.is_none_or(|at_us| at_us > self.now_us) {
            return;
        }
        if !process.unsynced.is_empty() {
            self.note_busy_log(id);
        }
        let Some(process) = &mut self.servers[id.0].process else { return };
        let done = match process.log.idle(&process.hints) {
            Ok(done) if !self.is_stopped(id) => done,
            Ok(_) | Err(_) => return self.crash_by_disk(id),
        };
        let synced = done.inputs.iter().filter_map(synced_token).max();
        self.mark_durable(id, Vec::new(), synced);
        self.report(id, done.inputs, done.unfinished);
    }

    pub(crate) fn sync_us(&self, id: Id) -> u64 {
        if self.faults_stopped { 0 } else { self.servers[id.0].sync_us }
    }

    fn schedule_snapshot_work(&mut self, id: Id) {
        let Some(process) = &mut self.servers[id.0].process else { return };
        if process.is_snapshot_due || process.snapshot_queue.is_empty() {
            return;
        }
        process.is_snapshot_due = true;
        let syncs = matches!(process.snapshot_queue.front(), Some(SnapshotOp::Finish { .. }));
        let sync_us = if syncs { self.sync_us(id) } else { 0 };
        let in_us = sync_us + 20 + self.rngs.disk.below(self.swarm.snapshot_us);
        self.schedule(in_us, Some(id), Event::SnapshotWork(id));
    }

    /// The snapshot thread carries out one operation.
    pub(crate) fn run_snapshot_work(&mut self, id: Id) {
        let Some(process) = &mut self.servers[id.0].process else { return };
        process.is_snapshot_due = false;
        let Some(op) = process.snapshot_queue.pop_front() else { return };
        let adopts = matches!(op, SnapshotOp::Adopt { .. });
        let may_remove = matches!(op, SnapshotOp::Reserve { has_leader: true, .. });
        let had_set_aside_data = self.swarm.has_small_disks && may_remove && self.servers[id.0].has_set_aside_data();
        let Some(process) = &mut self.servers[id.0].process else { return };
        let done = process.snapshots.carry_out(op, || true);
        if had_set_aside_data && !self.servers[id.0].has_set_aside_data() {
            self.count("damaged data removed to free space");
        }
        if self.is_stopped(id) {
            return self.crash_by_disk(id);
        }
        let Some(process) = &mut self.servers[id.0].process else { return };
        if adopts {
            process.snapshot_slot = SnapshotSlot::Free;
        }
        let input = match done {
            Ok(input) => input,
            Err(_) => Some(DiskInput::SnapshotFailed),
        };
        let event = match &input {
            Some(DiskInput::SnapshotWritten { .. }) => Some("snapshots"),
            Some(DiskInput::SnapshotFailed) => Some("failed snapshots"),
            _ => None,
        };
        if let Some(input) = input {
            process.arrivals.disk.push_back(Input::Disk(input));
            self.wake(id);
        }
        if let Some(event) = event {
            self.count(event);
        }
        self.schedule_snapshot_work(id);
    }

    /// Carries out an effect that concerns other servers.
    fn handle_peer_output(&mut self, id: Id, output: PeerOutput) {
        match output {
            PeerOutput::Notify { to, notification } => self.notify(id, Id::of(to), notification),
            PeerOutput::Dial { to } => self.dial(id, Id::of(to)),
            PeerOutput::Send { connection, message } => self.send(id, connection, message),
            PeerOutput::Close { connection } => self.close(id, connection),
            PeerOutput::SendSnapshot { connection, zxid, .. } => {
                if let Some(process) = &mut self.servers[id.0].process {
                    process.offered.insert(connection, zxid);
                }
            }
            PeerOutput::ReceiveSnapshot { connection, from, base } => self.fetch(id, connection, Id::of(from), base),
            PeerOutput::MembersChanged(_) => {
                self.update_members(id);
                self.check_links_of(id);
            }
        }
    }

    pub(crate) fn outbox(&mut self, id: Id, outbox: OutboxId) -> Option<&mut Outbox> {
        self.servers[id.0].process.as_mut()?.outboxes.get_mut(&outbox)
    }
}

fn synced_token(input: &DiskInput) -> Option<u64> {
    if let DiskInput::Synced { token, .. } = input { Some(*token) } else { None }
}

pub(crate) fn founding_members(voters: usize, observers: usize) -> Members {
    let mut members = Members::founding((0..voters).map(|id| Id(id).server_id()));
    for id in voters..voters + observers {
        let observer = Member { role: MemberRole::Observer, address: bytes::Bytes::new() };
        members.servers.insert(Id(id).server_id(), observer);
    }
    members
}
