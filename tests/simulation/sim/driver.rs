//! The runtime of a simulated server: starts and crashes, and the work of the disk threads.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use quorate_proto::peer::v1::MemberAddress;
use quorate_replica::{Checked, Config, DiskInput, DiskOp, Effects, Halted, SnapshotOp, SpaceLevel};
use quorate_runtime::durable::{RecoverError, Recovered, recover};
use quorate_runtime::scheduler::Scheduler;
use quorate_storage::sim::{Crash, Faults};
use quorate_storage::{Completeness, Disk, OpenError, Options, Salt, SimDisk, Storage};
use quorate_types::{LogHints, OutboxId, ServerId, Zxid};
use quorate_zab::{Member, MemberRole, Members};

use super::api::Api;
use super::clients::Client;
use super::confirmations::Confirmations;
use super::server::{Id, Inbox, Process, Server, SnapshotSlot};
use super::world::{CLUSTER, Event, World};

/// Idle time after which the log thread prepares space for later records.
const PREPARE_US: u64 = 1_000;

/// Interval at which the log thread checks a full disk for space.
pub(crate) const FULL_RETRY_US: u64 = 200_000;

/// The member lines that clients read in `/zookeeper/config`.
pub(crate) fn member_lines(members: &Members) -> String {
    let address =
        |server: ServerId| MemberAddress { peer: format!("server-{server}:7182"), ..MemberAddress::default() };
    quorate_peers::server_lines::format_members(members, |server, _| Some(address(server)))
}

impl World {
    /// Starts the process of a server. A failed start counts as a crash.
    pub(crate) fn start(&mut self, id: Id) {
        if self.is_running(id) || self.servers[id.0].is_retired {
            return;
        }
        self.server(id).incarnation += 1;
        let incarnation = self.servers[id.0].incarnation;
        let Recovered { recovery, log, snapshots, reader, found } =
            match self.recover(id, self.servers[id.0].disk.clone()) {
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
        if self.is_checked(id) {
            self.server(id).completeness = found.meta.completeness;
            self.checker.history.on_restart(id, &found, recovery.tree().applied());
        }
        self.server(id).flipped.take_if(|flipped| !flipped.survives_in(recovery.tree()));
        let now = self.now_of(id);
        let mut replica = recovery.finish(now);
        // Outbox ids are unique across restarts: a txn may still name an outbox of an earlier process.
        let calls = OutboxId(incarnation << 32);
        self.server(id).process = Some(Process {
            reader,
            scheduler: Scheduler::new(calls, &mut replica, now),
            replica,
            arrivals: Inbox::default(),
            api: Api::default(),
            calls,
            is_turn_due: false,
            timer_us: 0,
            busy_until_us: 0,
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
            ended: BTreeSet::new(),
            snapshot_slot: SnapshotSlot::Free,
            offered: BTreeMap::new(),
            members: BTreeSet::new(),
            next_outbox: calls.0,
        });
        self.hash_into_trace(found.last.zxid.0);
        let leads = false;
        self.checker.sessions.on_leader_change(id, leads, now.monotonic_ms);
        self.update_members(id);
        self.note_busy_log(id);
        self.ask_for_confirmation(id);
        self.turn(id);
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
    pub(crate) fn update_members(&mut self, id: Id) {
        if let Some(process) = &mut self.servers[id.0].process {
            process.members = process.replica.members().into_keys().map(Id::of).collect();
        }
    }

    /// Recovers the state with which a process of this server would start on this disk.
    pub(crate) fn recover(&self, id: Id, disk: SimDisk) -> Result<Recovered<SimDisk>, RecoverError> {
        let swarm = self.swarm.clone();
        let founding = self.configured_members(id);
        let options = self.disk_options();
        let Server { incarnation, repairs, .. } = self.servers[id.0];
        let config = move |server, cluster| Config {
            write_budget_bytes: swarm.write_budget_bytes.unwrap_or(Config::new(server, cluster, 0).write_budget_bytes),
            founding,
            hash_seed: incarnation ^ swarm.hash_salt.rotate_left(id.0 as u32),
            check_pause_ms: swarm.check_pause_ms,
            repairs,
            history_bytes: swarm.history_bytes,
            // The servers differ in this setting, so each new leader may change the format of txns.
            record_authors: (swarm.hash_salt >> id.0) & 1 == 1,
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
    pub(crate) fn discard_damaged_data(&mut self, id: Id) {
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
        self.server(id).repairs = 0;
        self.end_process(id, how);
    }

    /// Does what the program does when its replica halts.
    pub(crate) fn on_halted(&mut self, id: Id, halted: Halted) {
        self.print(|| format!("{} halts with {halted:?}", id.server_id()));
        let is_in_digest = self.servers[id.0].flipped.as_ref().map(|flipped| flipped.is_in_digest);
        match halted {
            Halted::Corrupt if is_in_digest == Some(false) => self.repair_from_files(id),
            Halted::Outvoted if is_in_digest == Some(true) => self.repair_from_others(id),
            Halted::Agreement(halt) if self.is_foreign(id) => self.on_foreign_halted(id, halt),
            _ => panic!("Divergence: {} halts with {halted:?}", id.server_id()),
        }
    }

    pub(crate) fn end_process(&mut self, id: Id, how: Crash) {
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

    // ---- The disk threads ------------------------------------------------------------------------------------------

    pub(crate) fn submit(&mut self, id: Id, effects: &mut Effects) {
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
        if !self.is_checked(id) {
            return;
        }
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
    pub(crate) fn report(&mut self, id: Id, inputs: Vec<DiskInput>, unfinished: bool) {
        let Some(process) = &mut self.servers[id.0].process else { return };
        let mut has_filled = false;
        let mut has_emptied = false;
        for input in &inputs {
            if let DiskInput::Space(level) = input {
                let was_full = std::mem::replace(&mut process.level, *level) >= SpaceLevel::Low;
                has_filled |= !was_full && *level >= SpaceLevel::Low;
                has_emptied |= was_full && *level < SpaceLevel::Low;
            }
        }
        if !inputs.is_empty() {
            process.arrivals.disk.extend(inputs);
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
        match &input {
            Some(DiskInput::SnapshotWritten { position, .. }) => {
                self.count("snapshots");
                self.check_snapshot(id, position.zxid);
            }
            Some(DiskInput::BackupWritten(zxid)) => {
                self.count("snapshots for backups only");
                self.check_snapshot(id, *zxid);
            }
            Some(DiskInput::SnapshotFailed) => self.count("failed snapshots"),
            Some(DiskInput::Checked(Checked { damage: Some(damage), .. })) => {
                assert!(self.servers[id.0].was_damaged, "AlarmTruth: {id:?} takes its sound {damage:?} for damaged");
                self.count("damaged files found");
            }
            Some(DiskInput::Checked(Checked { ends_pass: true, .. })) => self.count("checks of all files"),
            _ => {}
        }
        if let (Some(input), Some(process)) = (input, &mut self.servers[id.0].process) {
            process.arrivals.disk.push_back(input);
            self.wake(id);
        }
        self.schedule_snapshot_work(id);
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
