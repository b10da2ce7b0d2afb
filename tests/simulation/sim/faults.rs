//! `Fault`: the kinds of faults, their schedule, and their injection.

use quorate_runtime::durable::RecoverError;
use quorate_storage::sim::{Faults, Rng};
use quorate_storage::{Completeness, OpenError, Salt, SimDisk, Storage};
use quorate_types::ServerId;
use quorate_zab::Configs;

use super::server::{Id, Server};
use super::world::{CLUSTER, Event, World};

/// Maximum error of a wall clock after a jump: two days.
const JUMP_MAX_MS: u64 = 2 * 86_400_000;

/// A capacity at which every disk is full.
const FULL_BYTES: u64 = 0;

/// A kind of fault. Most kinds affect a random server.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Fault {
    Crash,
    CrashAll,
    /// The server loses its disk.
    Wipe,
    Pause,
    /// The wall clock jumps.
    Jump,
    /// A connection between two servers breaks.
    Cut,
    /// All messages between a server and the other servers are blocked.
    Isolate,
    /// A partition into two groups of servers.
    Split,
    /// Messages from one server to another are blocked.
    OneWay,
    /// A partition of any shape replaces the present ones.
    Mesh,
    /// Large messages from and to a server are blocked.
    Hole,
    /// The end of all partitions.
    Heal,
    /// Messages from one server to another are delayed.
    Clog,
    /// The disk is full.
    Fill,
    /// Messages between a client and its server are delayed.
    CutClient,
    /// The leader is isolated until the other servers may have a new leader.
    Depose,
    /// Durable data are damaged.
    Damage,
    /// A bit of a value flips in memory.
    Flip,
    /// The server gets a disk from another incarnation.
    ForeignDisk,
    /// An operator runs `quorate recover` for the server.
    Recover,
    /// A bit flips in a record that the leader keeps for its learners.
    FlipRecord,
    /// The end of a [`Fault::Fill`].
    Drain(Id),
    /// The end of a [`Fault::Depose`].
    Rejoin(Id),
}

impl World {
    /// Mean interval between two faults of a kind; 0 if the kind is not scheduled.
    fn every_ms(&self, fault: Fault) -> u64 {
        let crashes = &self.swarm.crashes;
        let network = &self.swarm.network;
        let clocks = &self.swarm.clocks;
        match fault {
            Fault::Crash => crashes.crash_every_ms,
            Fault::CrashAll => crashes.all_every_ms,
            Fault::Wipe => crashes.wipe_every_ms,
            Fault::Pause => clocks.pause_every_ms,
            Fault::Jump => clocks.jump_every_ms,
            Fault::Cut => network.cut_every_ms,
            Fault::Isolate => network.isolate_every_ms,
            Fault::Split => network.split_every_ms,
            Fault::OneWay => network.one_way_every_ms,
            Fault::Mesh => network.mesh_every_ms,
            Fault::Hole => network.hole_every_ms,
            Fault::Heal => network.heal_every_ms,
            Fault::Clog => network.clog_every_ms,
            Fault::Fill => self.swarm.fill_every_ms,
            Fault::CutClient => self.swarm.client_links.cut_every_ms,
            Fault::Depose => self.swarm.depose_every_ms,
            Fault::Damage => self.swarm.damage_every_ms,
            Fault::Flip | Fault::FlipRecord => self.swarm.flip_every_ms,
            Fault::ForeignDisk | Fault::Recover => self.swarm.foreign_every_ms,
            Fault::Drain(_) | Fault::Rejoin(_) => 0,
        }
    }

    pub(crate) fn schedule_faults(&mut self) {
        for fault in [
            Fault::Crash,
            Fault::CrashAll,
            Fault::Wipe,
            Fault::Pause,
            Fault::Jump,
            Fault::Cut,
            Fault::Isolate,
            Fault::Split,
            Fault::OneWay,
            Fault::Heal,
            Fault::Clog,
            Fault::Fill,
            Fault::CutClient,
            Fault::Depose,
            Fault::Damage,
            Fault::Mesh,
            Fault::Hole,
            Fault::Flip,
            Fault::ForeignDisk,
            Fault::Recover,
            Fault::FlipRecord,
        ] {
            self.schedule_next(fault);
        }
    }

    fn schedule_next(&mut self, fault: Fault) {
        let every_us = self.every_ms(fault) * 1000;
        if every_us > 0 {
            let in_us = self.rngs.faults.below(2 * every_us);
            self.schedule(in_us, None, Event::Fault(fault));
        }
    }

    pub(crate) fn random_server(&mut self) -> Id {
        Id(self.rngs.faults.below(self.servers.len() as u64) as usize)
    }

    pub(crate) fn inject(&mut self, fault: Fault) {
        if self.faults_stopped {
            return;
        }
        let id = self.random_server();
        match fault {
            Fault::Crash => self.crash_running(id),
            Fault::CrashAll => self.ids().into_iter().for_each(|id| self.crash_and_restart(id)),
            Fault::Wipe => self.wipe_if_allowed(id),
            Fault::Pause => {
                self.count_fault(id, "pause");
                let until_us = self.now_us + self.rngs.faults.below(self.swarm.clocks.pause_ms * 1000 + 1);
                self.server(id).pause(until_us);
            }
            Fault::Jump => {
                self.count_fault(id, "wall clock jumps");
                // Half of the jumps correct the clock, as an operator would.
                let wrong_max_ms = if self.rngs.faults.coin() { 0 } else { JUMP_MAX_MS >> self.rngs.faults.below(20) };
                let wall_error_ms = self.rngs.faults.below(2 * wrong_max_ms + 1) as i64 - wrong_max_ms as i64;
                self.server(id).clock.wall_error_ms = wall_error_ms;
            }
            Fault::Cut => self.cut_random_connection(),
            Fault::Isolate | Fault::Split | Fault::OneWay => self.partition(fault, id),
            Fault::Mesh => {
                self.count_fault(id, "mesh");
                self.cut_mesh(id);
            }
            Fault::Hole => {
                self.count_fault(id, "hole");
                self.network.holes.insert(id);
            }
            Fault::Heal => self.heal(),
            Fault::Clog => self.clog_random_link(id),
            Fault::Fill => {
                self.count_fault(id, "full disk");
                self.set_capacity(id, FULL_BYTES);
                let in_us = 100_000 + self.rngs.faults.below(4_000_000);
                self.schedule(in_us, None, Event::Fault(Fault::Drain(id)));
            }
            Fault::CutClient => self.cut_client_link(),
            Fault::Depose => self.depose(),
            Fault::Damage => self.damage_if_allowed(id),
            Fault::Flip => self.flip_if_allowed(id),
            Fault::ForeignDisk => self.swap_disk_if_allowed(id),
            Fault::Recover => self.run_recover_if_allowed(id),
            Fault::FlipRecord => {
                let age = self.rngs.faults.below(8) as usize;
                self.flip_record(self.leader().unwrap_or(id), age);
            }
            Fault::Rejoin(id) => {
                self.network.unblock(id);
                self.check_all_links();
            }
            Fault::Drain(id) => self.set_capacity(id, self.swarm.disk.capacity_bytes),
        }
        self.schedule_next(fault);
    }

    pub(crate) fn set_capacity(&mut self, id: Id, capacity_bytes: u64) {
        let disk = &self.servers[id.0].disk;
        disk.set_faults(Faults { capacity_bytes, ..disk.faults() });
    }

    fn crash_running(&mut self, id: Id) {
        if !self.is_running(id) {
            return;
        }
        if self.rngs.faults.chance(self.swarm.crashes.inside) {
            let stop_at = self.servers[id.0].disk.operations() + self.rngs.faults.below(30);
            self.servers[id.0].disk.stop_at(stop_at);
            self.server(id).stop_at = Some(stop_at);
        } else {
            self.crash_and_restart(id);
        }
    }

    pub(crate) fn crash_and_restart(&mut self, id: Id) {
        if self.is_running(id) {
            self.crash(id);
            let in_us = self.rngs.faults.below(self.swarm.crashes.down_ms * 1000 + 1);
            self.schedule(in_us, None, Event::Start(id));
        }
    }

    /// Whether a server may lose its data: at most one voter at a time, and only while the other voters are a quorum,
    /// because the ensemble could not recover from more losses.
    pub(crate) fn may_lose_data(&self, id: Id) -> bool {
        let will_lose_data = |server: &Server| {
            server.foreign_disk.is_some() || server.flipped.as_ref().is_some_and(|flipped| flipped.is_in_digest)
        };
        if self.servers.iter().any(will_lose_data) {
            return false;
        }
        let live = self.checker.history.live_configs();
        let is_complete = |server: ServerId| self.servers[Id::of(server).0].completeness == Completeness::Complete;
        let is_enough = |configs: &Configs| {
            let is_final = configs.pending().is_none();
            is_final && configs.voters().all(is_complete) && configs.is_quorum(|server| server != id.server_id())
        };
        let is_voter = live.iter().any(|configs| configs.is_voter(id.server_id()));
        self.is_running(id) && (!is_voter || live.iter().all(|configs| is_enough(configs)))
    }

    /// Damages durable data, which the server detects at its next start. Unless the server is idle, damage may look
    /// like a torn write: such damage is only tried on a copy of the disk.
    fn damage_if_allowed(&mut self, id: Id) {
        if !self.may_lose_data(id) {
            return;
        }
        let is_idle = self.is_idle(id);
        let hits_end = is_idle && self.rngs.faults.coin();
        if hits_end {
            self.count("last batches damaged");
        }
        let damage = if hits_end { damage_end_of_log } else { damage };
        self.crash_and_restart(id);
        let seed = self.rngs.faults.next_u64();
        let copy = self.servers[id.0].disk.fork();
        copy.set_faults(self.swarm.faultless_disk());
        damage(&copy, seed);
        match self.recover(id, copy).map(|recovered| recovered.found) {
            Ok(found) if !is_idle && !self.checker.history.is_intact(id, &found, self.servers[id.0].completeness) => {
                return self.count("damage like a torn write");
            }
            Ok(_) => self.count_fault(id, "damage without harm"),
            // The start fails before it shows what the damage does.
            Err(RecoverError::Open(OpenError::Full(_))) => return self.count("damage on a full disk"),
            Err(error) => {
                assert!(error.is_damage(), "NoCorruption: damage is reported as another error: {error:?}");
                self.count_fault(id, "data damaged");
                self.server(id).completeness = Completeness::Incomplete;
                self.server(id).has_undetected_damage = true;
                self.checker.history.on_wipe(id);
            }
        }
        damage(&self.servers[id.0].disk, seed);
        self.server(id).was_damaged = true;
    }

    fn wipe_if_allowed(&mut self, id: Id) {
        if !self.may_lose_data(id) {
            return;
        }
        self.count_fault(id, "disk lost");
        self.crash_and_restart(id);
        self.give_empty_disk(id, Completeness::New);
    }

    pub(crate) fn give_empty_disk(&mut self, id: Id, completeness: Completeness) {
        let disk = SimDisk::new(self.rngs.faults.next_u64(), self.swarm.faultless_disk());
        let salt = Salt(self.rngs.faults.next_u64());
        Storage::initialize(disk.clone(), CLUSTER, id.server_id(), completeness, salt)
            .expect("an empty disk can be initialized");
        if !self.faults_stopped {
            disk.set_faults(self.swarm.disk.clone());
        }
        let server = self.server(id);
        server.disk = disk;
        server.completeness = completeness;
        server.has_undetected_damage = false;
        server.foreign_disk = None;
        self.checker.history.on_wipe(id);
    }

    fn cut_random_connection(&mut self) {
        let numbers: Vec<u64> = self.network.connections.keys().copied().collect();
        if !numbers.is_empty() {
            let number = numbers[self.rngs.faults.below(numbers.len() as u64) as usize];
            self.count("peer connections cut");
            self.cut(number);
        }
    }

    fn partition(&mut self, fault: Fault, id: Id) {
        let others: Vec<Id> = self.ids().into_iter().filter(|other| *other != id).collect();
        match fault {
            Fault::OneWay if !others.is_empty() => {
                self.count_fault(id, "one way");
                let other = others[self.rngs.faults.below(others.len() as u64) as usize];
                self.network.block(id, other);
            }
            Fault::Split => {
                self.count_fault(id, "split");
                let sides: Vec<bool> = self.ids().iter().map(|_| self.rngs.faults.coin()).collect();
                for a in self.ids() {
                    for b in self.ids().into_iter().filter(|b| sides[a.0] != sides[b.0]) {
                        self.network.block(a, b);
                    }
                }
            }
            _ => {
                self.count_fault(id, "isolated");
                self.isolate(id);
            }
        }
        self.check_all_links();
    }

    pub(crate) fn isolate(&mut self, id: Id) {
        for other in self.ids().into_iter().filter(|other| *other != id) {
            self.network.block_both_ways(id, other);
        }
    }

    /// Cuts a random share of the links. Often all links of `centre` remain, so that it may be the only server that
    /// reaches a quorum.
    pub(crate) fn cut_mesh(&mut self, centre: Id) {
        self.network.heal();
        let cut_quarters = 1 + self.rngs.faults.below(4);
        let spares_centre = self.rngs.faults.coin();
        for b in self.ids() {
            for a in (0..b.0).map(Id) {
                if self.rngs.faults.below(4) < cut_quarters && !(spares_centre && (a == centre || b == centre)) {
                    self.network.block_both_ways(a, b);
                }
            }
        }
        self.check_all_links();
    }

    pub(crate) fn heal(&mut self) {
        if !self.network.is_whole() {
            self.network.heal();
            self.check_all_links();
        }
    }

    /// Isolates a server, mostly the leader, from the other servers, but not from its clients. Sometimes also pauses
    /// the server, so that the other servers may have a new leader when the paused server continues.
    fn depose(&mut self) {
        let leader = self.servers.iter().find(|server| server.led_by == server.id.server_id()).map(|server| server.id);
        let id = if self.rngs.faults.below(4) > 0 { leader.unwrap_or(Id(0)) } else { self.random_server() };
        self.count_fault(id, "deposed");
        self.isolate(id);
        self.check_all_links();
        let limit_us = self.swarm.timing.sync_limit_ms * 1000;
        let pause_us = [0, limit_us, 2 * limit_us][self.rngs.faults.below(3) as usize];
        let until_us = self.now_us + pause_us;
        self.server(id).pause(until_us);
        let in_us = limit_us + self.rngs.faults.below(2 * limit_us);
        self.schedule(in_us, None, Event::Fault(Fault::Rejoin(id)));
    }

    fn clog_random_link(&mut self, id: Id) {
        let other = self.random_server();
        self.count_fault(id, "clogged");
        let until_us = self.now_us + self.rngs.faults.below(self.swarm.network.clog_ms * 1000);
        self.network.clog(id, other, until_us);
    }
}

/// Flips a bit near the end of the newest segment with batches, clears its last sector, or cuts its end off.
fn damage_end_of_log(disk: &SimDisk, seed: u64) {
    /// The length of the header of a segment, and that of a few short batches.
    const HEADER_BYTES: usize = 4096;
    const END_BYTES: u64 = 400;
    let mut rng = Rng::new(seed);
    let sector = disk.faults().sector_bytes;
    let mut is_damaged = false;
    for path in disk.paths().iter().rev().filter(|path| path.starts_with("gen-") && path.ends_with(".qlog")) {
        disk.tamper(path, |content| {
            let last = content.iter().rposition(|byte| *byte != 0);
            let Some(last) = last.filter(|last| *last >= HEADER_BYTES) else { return };
            let at = last - rng.below(END_BYTES) as usize;
            match rng.below(3) {
                0 => content[at] ^= 1 << rng.below(8),
                1 => content[last / sector * sector..=last].fill(0),
                _ => content.truncate(at),
            }
            is_damaged = true;
        });
        if is_damaged {
            return;
        }
    }
}

/// Flips a bit of a random file, copies a sector over another sector, or clears a sector.
fn damage(disk: &SimDisk, seed: u64) {
    let mut rng = Rng::new(seed);
    let sector = disk.faults().sector_bytes;
    let paths = disk.paths();
    let path = &paths[rng.below(paths.len() as u64) as usize];
    disk.tamper(path, |content| {
        let used = content.iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1);
        let sectors = (used / sector) as u64;
        match rng.below(3) {
            1 if sectors > 1 => {
                let [from, to] = [0; 2].map(|_| rng.below(sectors) as usize * sector);
                content.copy_within(from..from + sector, to);
            }
            2 if sectors > 1 => {
                let offset = rng.below(sectors) as usize * sector;
                content[offset..offset + sector].fill(0);
            }
            _ if used > 0 => content[rng.below(used as u64) as usize] ^= 1 << rng.below(8),
            _ => {}
        }
    });
}
