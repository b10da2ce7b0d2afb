//! `ForeignDisk`: a server whose disk is left over from another incarnation under the same name. The disk comes from a
//! simulated ensemble of its own. After a recovery, the servers of the side that the checks do not follow are foreign,
//! too.
//!
//! ForeignApart: such a server keeps its history, and neither leads nor follows. The checks of the ensemble's history
//! do not know it, so they fail if it counts in a quorum, or if another server takes a record from it.

use quorate_replica::DiskOp;
use quorate_storage::sim::Crash;
use quorate_storage::{Completeness, SimDisk};
use quorate_types::{Role, ServerId, Status, Zxid};
use quorate_zab::Halt;

use super::quiescence::LIMIT_MS;
use super::server::Id;
use super::world::{Event, World};

/// Time after which a service manager starts a halted server again.
const RESTART_US: u64 = 1_000_000;

pub(crate) struct ForeignDisk {
    /// The last durable record of its history.
    last: Zxid,
    origin: Origin,
}

#[derive(Clone, Copy, Debug)]
enum Origin {
    Leftover { was_single: bool },
    Recovered,
    OldMember,
}

impl ForeignDisk {
    pub(crate) fn recovered(last: Zxid) -> ForeignDisk {
        ForeignDisk { last, origin: Origin::Recovered }
    }

    pub(crate) fn old_member(last: Zxid) -> ForeignDisk {
        ForeignDisk { last, origin: Origin::OldMember }
    }

    pub(crate) fn check_turn(&self, status: &Status, disk: &[DiskOp]) {
        // An ensemble of one leads itself until it hears of the others.
        let is_single = matches!(self.origin, Origin::Leftover { was_single: true } | Origin::Recovered);
        let changes_history = |op: &DiskOp| match op {
            DiskOp::Append { .. } => !is_single,
            _ => matches!(op, DiskOp::Truncate { .. } | DiskOp::Install { .. }),
        };
        let is_kept = status.logged >= self.last && !disk.iter().any(changes_history);
        assert!(is_kept, "ForeignApart: a foreign server changes its history: {status:?}");
        let is_apart = status.leader == ServerId::default() || is_single && status.role == Role::Leading;
        assert!(is_apart, "ForeignApart: a foreign server has a leader: {status:?}");
    }
}

impl World {
    pub(crate) fn is_foreign(&self, id: Id) -> bool {
        self.servers[id.0].foreign_disk.is_some()
    }

    /// Whether the checks of the ensemble's history know what this server does.
    pub(crate) fn is_checked(&self, id: Id) -> bool {
        self.checker.knows_history && !self.is_foreign(id)
    }

    /// A server without a history has no ensemble yet, and may join either. So all others need one.
    fn may_become_foreign(&self, id: Id) -> bool {
        let has_history = |other: Id| {
            let disk = self.servers[other.0].disk.fork().crash(Crash::Power);
            self.recover(other, disk).is_ok_and(|recovered| recovered.recovery.tree().applied() > Zxid::ZERO)
        };
        self.may_lose_data(id) && self.ids().into_iter().all(has_history)
    }

    /// An amnesiac server announces no incarnation, so it may also join a foreign server that leads itself.
    fn may_lead_itself(&self, id: Id) -> bool {
        let is_complete = |other: Id| self.servers[other.0].completeness == Completeness::Complete;
        self.ids().into_iter().filter(|other| *other != id).all(is_complete)
    }

    /// The operator does not look whether the other servers serve, are down, or are cut off.
    pub(crate) fn run_recover_if_allowed(&mut self, id: Id) {
        if self.may_become_foreign(id) && self.may_lead_itself(id) && self.servers[id.0].flipped.is_none() {
            self.count_fault(id, "recovered");
            self.crash_and_restart(id);
            self.run_recover(id);
        }
    }

    pub(crate) fn swap_disk_if_allowed(&mut self, id: Id) {
        if self.may_become_foreign(id) {
            self.count_fault(id, "foreign disk");
            self.crash_and_restart(id);
            let was_single = id == Id(0) && self.rngs.faults.coin() && self.may_lead_itself(id);
            self.give_foreign_disk(id, was_single);
        }
    }

    /// Only the first server can have been single, because a disk names its server.
    pub(crate) fn give_foreign_disk(&mut self, id: Id, was_single: bool) {
        let (disk, last) = self.leftover_disk(id, was_single);
        self.count(if last > self.checker.history.last() { "foreign disks ahead" } else { "foreign disks behind" });
        self.make_foreign(id, disk, ForeignDisk { last, origin: Origin::Leftover { was_single } });
    }

    pub(crate) fn make_foreign(&mut self, id: Id, disk: SimDisk, foreign: ForeignDisk) {
        disk.set_faults(self.swarm.disk.clone());
        let server = self.server(id);
        server.disk = disk;
        server.completeness = Completeness::Incomplete;
        server.has_undetected_damage = false;
        server.foreign_disk = Some(foreign);
        server.was_foreign = true;
        server.led_by = ServerId::default();
        self.checker.history.on_wipe(id);
    }

    /// Runs another ensemble, through one epoch or many, and mostly until the server has dropped the start of its log.
    fn leftover_disk(&mut self, id: Id, was_single: bool) -> (SimDisk, Zxid) {
        let rng = &mut self.rngs.faults;
        let seed = rng.next_u64();
        let has_many_epochs = rng.coin();
        let keeps_start = rng.below(4) == 0;
        let (voters, observers) = if was_single { (1, 0) } else { (self.swarm.voters, self.swarm.observers) };
        let mut other = World::serving(seed, voters, |swarm| {
            swarm.observers = observers;
            swarm.hash_salt = seed;
            swarm.disk = self.swarm.faultless_disk();
            swarm.segment_bytes = 64 << 10;
            swarm.snapshot_records = 20;
            swarm.clients.value_bytes = 15_000;
            swarm.clients.kept_bytes = 5_000;
            swarm.clients.think_us = 100_000;
            swarm.clients.first_client_interval = 1;
            if has_many_epochs {
                swarm.counter_soft_max = 7;
            }
        });
        let oldest_segment =
            |world: &World| world.servers[id.0].disk.paths().into_iter().find(|path| path.ends_with(".qlog"));
        let first = oldest_segment(&other);
        other.wait_for("a purge of the log", LIMIT_MS, |other| keeps_start || oldest_segment(other) != first);
        (other.servers[id.0].disk.crash(Crash::Process), other.status_of(id).durable)
    }

    /// The server is started again and again, until an operator sets its data aside.
    pub(crate) fn on_foreign_halted(&mut self, id: Id, halt: Halt) {
        let origin = self.servers[id.0].foreign_disk.as_ref().expect("the server is foreign").origin;
        self.count(match (origin, halt) {
            (Origin::Leftover { .. }, Halt::OtherIncarnation | Halt::OtherHistory { .. }) => "foreign servers halted",
            (Origin::Recovered, Halt::Overruled { .. }) => "recoveries overruled",
            (Origin::OldMember, Halt::Superseded { .. }) => "old members halted",
            _ => panic!("Divergence: {origin:?} {id:?} halts with {halt:?}"),
        });
        self.end_process(id, Crash::Process);
        if self.faults_stopped || self.swarm.foreign_every_ms > 0 && self.rngs.faults.below(4) == 0 {
            self.give_empty_disk(id, Completeness::New);
        }
        self.schedule(RESTART_US, None, Event::Start(id));
    }
}
