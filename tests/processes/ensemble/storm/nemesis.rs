//! `Nemesis`: injects random faults into an ensemble, and finally repairs all of them.

use std::collections::BTreeMap;
use std::thread;
use std::time::{Duration, Instant};

use quorate_tests::harness::{Ensemble, FileKinds};
use tokio::runtime::Handle;

use super::membership;
use crate::random::Random;

/// Range of the duration of a fault.
const HOLD_MS: (u64, u64) = (50, 2_000);

/// Range of the minimum time from the start of one fault to the start of the next.
const PAUSE_MS: (u64, u64) = (50, 700);

/// Range of the delay of slow network links.
const DELAY_MS: (u64, u64) = (2, 80);

/// Range of the additional duration of each sync on slow disks.
const SYNC_MS: (u64, u64) = (5, 400);

/// Range of the offset of wrong wall clocks, in either direction.
const WALL_MS: (u64, u64) = (1_000, 26 * 3_600_000);

/// Range of the time by which all clocks jump when the suspended host of a virtual machine is resumed.
const SUSPENDED_MS: (u64, u64) = (1_000, 600_000);

/// Exit code of a server whose storage device has failed (`EX_IOERR`).
const EXIT_IO_ERROR: i32 = 74;

/// Interval at which faults are checked for their end.
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// A fault, with the data for its repair.
#[derive(Clone, Debug)]
enum Fault {
    /// These servers are stopped, and are restarted by the repair.
    Stopped(Vec<u8>),
    /// These processes are paused, and are resumed by the repair.
    Paused(Vec<u8>),
    /// This process is paused like on a virtual machine whose host is suspended. All its clocks jump by the duration
    /// when it is resumed.
    Suspended(u8, Duration),
    /// The disk of this server is slow, hangs or is full.
    Disk(u8),
    /// The next sync of this server's log fails, if there is one. The number is the server's count of failed syncs
    /// before the fault.
    Failing(u8, u64),
    /// The wall clock of this server is wrong.
    Clock(u8),
    /// Network links, each from one server to another: cut if there is no delay.
    Links(Vec<(u8, u8, Option<Duration>)>),
}

/// Number of faults and changes by name.
pub(super) type Counts = BTreeMap<&'static str, u32>;

pub(super) struct Nemesis {
    ensemble: Ensemble,
    random: Random,
    /// Maximum number of concurrent faults.
    faults_max: usize,
    /// The only server whose disk may be wiped. If two servers lost their disks, acknowledged writes could be lost.
    wipeable: u8,
    /// Minimum number of voters.
    voters_min: usize,
    /// Current faults, each with the time of its repair.
    active: Vec<(Instant, Fault)>,
    counts: Counts,
}

impl Nemesis {
    pub(super) fn new(ensemble: Ensemble, mut random: Random, faults_max: usize) -> Nemesis {
        let wipeable = random.between(1, ensemble.ids().count() as u64 + 1) as u8;
        let voters_min = ensemble.initial_voter_count();
        Nemesis { ensemble, random, faults_max, wipeable, voters_min, active: Vec::new(), counts: BTreeMap::new() }
    }

    /// Injects faults for `duration`, on a thread that may block. Returns the repaired ensemble, and the number of
    /// faults.
    pub(super) fn run(mut self, duration: Duration, runtime: &Handle) -> (Ensemble, Counts) {
        let until = Instant::now() + duration;
        let mut pause_until = Instant::now();
        while Instant::now() < until {
            self.repair(Instant::now());
            self.check_running();
            if self.active.len() < self.faults_max && Instant::now() >= pause_until {
                if self.random.between(0, 6) == 0 {
                    self.change_members(runtime);
                } else {
                    self.inject_fault(runtime);
                }
                pause_until = Instant::now() + self.random_duration(PAUSE_MS);
            }
            thread::sleep(POLL_INTERVAL);
        }
        let last_end = self.active.iter().map(|(end, _)| *end).max();
        self.repair(last_end.unwrap_or(until));
        self.check_running();
        (self.ensemble, self.counts)
    }

    fn random_duration(&mut self, (low, high): (u64, u64)) -> Duration {
        Duration::from_millis(self.random.between(low, high))
    }

    /// Repairs the faults that end at `now` or before.
    fn repair(&mut self, now: Instant) {
        let (expired, active) = std::mem::take(&mut self.active).into_iter().partition(|(until, _)| *until <= now);
        self.active = active;
        for (_, fault) in expired {
            match fault {
                Fault::Stopped(servers) => servers.into_iter().for_each(|id| self.ensemble.restart(id)),
                Fault::Paused(servers) => servers.into_iter().for_each(|id| self.ensemble.server(id).resume()),
                Fault::Suspended(server, duration) => {
                    self.ensemble.server(server).faults().jump_ahead(duration);
                    self.ensemble.server(server).resume();
                }
                Fault::Disk(server) => self.ensemble.server(server).faults().repair_disk(),
                Fault::Failing(server, failed_before) => self.repair_failing_disk(server, failed_before),
                // Servers with this fault count as healthy, so the server may have been removed.
                Fault::Clock(server) if !self.ensemble.ids().any(|id| id == server) => {}
                Fault::Clock(server) => self.ensemble.server(server).faults().set_wall_clock(0),
                Fault::Links(_) => self.apply_link_faults(),
            }
        }
    }

    /// A server exits if a sync of its log fails.
    fn repair_failing_disk(&mut self, server: u8, failed_before: u64) {
        let faults = self.ensemble.server(server).faults();
        faults.repair_disk();
        // A failing sync may be in progress, and not counted yet.
        thread::sleep(POLL_INTERVAL);
        if faults.counts().failed == failed_before {
            return;
        }
        let status = self.ensemble.wait_for_exit(server);
        assert_eq!(status.code(), Some(EXIT_IO_ERROR), "server {server}: {}", self.ensemble.server(server).log());
        self.count("exits after disk failures");
        self.ensemble.restart(server);
    }

    /// Applies the active link faults to the network.
    fn apply_link_faults(&self) {
        let network = self.ensemble.network();
        network.heal();
        for (_, fault) in &self.active {
            let Fault::Links(links) = fault else { continue };
            for (from, to, delay) in links {
                match delay {
                    Some(delay) => network.slow_down(*from, *to, *delay),
                    None => network.cut(*from, *to),
                }
            }
        }
    }

    /// The servers without a fault of their process or disk.
    fn healthy(&self) -> Vec<u8> {
        let is_faulty = |id: u8| {
            self.active.iter().any(|(_, fault)| match fault {
                Fault::Stopped(servers) | Fault::Paused(servers) => servers.contains(&id),
                Fault::Suspended(server, _) | Fault::Disk(server) | Fault::Failing(server, _) => *server == id,
                Fault::Clock(..) | Fault::Links(_) => false,
            })
        };
        self.ensemble.ids().filter(|id| !is_faulty(*id)).collect()
    }

    /// Chooses a server: in half of the cases the leader, if there is one.
    fn choose_victim(&mut self, among: &[u8], runtime: &Handle) -> Option<u8> {
        let any = *among.get(self.random.between(0, among.len().max(1) as u64) as usize)?;
        if self.random.between(0, 2) == 0 {
            return Some(any);
        }
        let leader = runtime.block_on(self.ensemble.current_leader(among));
        Some(leader.unwrap_or(any))
    }

    fn inject_fault(&mut self, runtime: &Handle) {
        let healthy = self.healthy();
        let Some(victim) = self.choose_victim(&healthy, runtime) else { return };
        let (name, fault) = match self.random.between(0, 30) {
            0..13 => self.inject_process_fault(victim, healthy),
            13..22 => self.inject_network_fault(victim),
            _ => self.inject_machine_fault(victim),
        };
        self.count(name);
        println!("storm: {name} {fault:?}");
        let hold = self.random_duration(HOLD_MS);
        // Disk faults last longer, so that servers exceed their limit for a hanging disk.
        let hold = if matches!(fault, Fault::Disk(_)) { 2 * hold } else { hold };
        self.active.push((Instant::now() + hold, fault));
        self.apply_link_faults();
    }

    /// Checks that servers exit only because of faults. That also holds for a server whose removal has timed out but
    /// taken effect.
    fn check_running(&mut self) {
        for id in self.healthy() {
            assert!(self.ensemble.is_alive(id), "server {id} has exited: {}", self.ensemble.server(id).log());
        }
    }

    /// Changes the membership. Faulty servers are not removed, since `repair` still needs them.
    fn change_members(&mut self, runtime: &Handle) {
        let healthy = self.healthy();
        let changing = membership::change(&mut self.ensemble, self.voters_min, &healthy, &mut self.random);
        if let Some(name) = runtime.block_on(changing) {
            println!("storm: {name}");
            self.count(name);
        }
    }

    fn count(&mut self, name: &'static str) {
        *self.counts.entry(name).or_default() += 1;
    }

    fn inject_process_fault(&mut self, victim: u8, healthy: Vec<u8>) -> (&'static str, Fault) {
        match self.random.between(0, 13) {
            0..4 => {
                self.ensemble.kill(victim);
                ("killed", Fault::Stopped(vec![victim]))
            }
            4 => {
                healthy.iter().for_each(|id| self.ensemble.kill(*id));
                ("all killed", Fault::Stopped(healthy))
            }
            5..7 => {
                self.ensemble.stop(victim);
                ("stopped", Fault::Stopped(vec![victim]))
            }
            7..11 => {
                self.ensemble.server(victim).pause();
                ("paused", Fault::Paused(vec![victim]))
            }
            11 if healthy.contains(&self.wipeable) => {
                self.ensemble.wipe(self.wipeable);
                ("wiped", Fault::Stopped(vec![self.wipeable]))
            }
            _ => {
                healthy.iter().for_each(|id| self.ensemble.server(*id).pause());
                ("all paused", Fault::Paused(healthy))
            }
        }
    }

    fn inject_network_fault(&mut self, victim: u8) -> (&'static str, Fault) {
        let all: Vec<u8> = self.ensemble.ids().collect();
        let others = self.ensemble.others(victim);
        let both = |one: u8, other: u8, delay| [(one, other, delay), (other, one, delay)];
        match self.random.between(0, 9) {
            0..3 => ("isolated", Fault::Links(others.iter().flat_map(|other| both(victim, *other, None)).collect())),
            3 => ("inbound links cut", Fault::Links(others.iter().map(|other| (*other, victim, None)).collect())),
            4 => ("outbound links cut", Fault::Links(others.iter().map(|other| (victim, *other, None)).collect())),
            5..7 => {
                let (one, other): (Vec<u8>, Vec<u8>) = all.iter().partition(|_| self.random.between(0, 2) == 0);
                let links = one.iter().flat_map(|a| other.iter().flat_map(move |b| both(*a, *b, None)));
                ("partitioned", Fault::Links(links.collect()))
            }
            7 => {
                let delay = Some(self.random_duration(DELAY_MS));
                ("slow links", Fault::Links(others.iter().flat_map(|other| both(victim, *other, delay)).collect()))
            }
            _ => {
                others.iter().for_each(|other| self.ensemble.network().reset(victim, *other));
                ("connections reset", Fault::Links(Vec::new()))
            }
        }
    }

    /// Injects a fault of the server's disk or clocks.
    fn inject_machine_fault(&mut self, victim: u8) -> (&'static str, Fault) {
        let sync = self.random_duration(SYNC_MS);
        let duration = self.random_duration(SUSPENDED_MS);
        let offset_ms = self.random.between(WALL_MS.0, WALL_MS.1) as i64;
        let offset_ms = if self.random.between(0, 2) == 0 { offset_ms } else { -offset_ms };
        let server = self.ensemble.server(victim);
        let faults = server.faults();
        match self.random.between(0, 8) {
            0..2 => {
                faults.slow_down(sync, sync / 20);
                ("slow disks", Fault::Disk(victim))
            }
            2..4 => {
                faults.hang(FileKinds::ALL);
                ("hung disks", Fault::Disk(victim))
            }
            4 => {
                faults.fill(FileKinds::ALL);
                ("full disks", Fault::Disk(victim))
            }
            5 => {
                let failed_before = faults.counts().failed;
                faults.fail_next_sync(FileKinds::LOG);
                ("failing disks", Fault::Failing(victim, failed_before))
            }
            6 => {
                faults.set_wall_clock(offset_ms);
                ("wrong clocks", Fault::Clock(victim))
            }
            _ => {
                server.pause();
                ("suspended", Fault::Suspended(victim, duration))
            }
        }
    }
}
