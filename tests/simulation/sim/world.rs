//! `World`: servers, disks, network and clients on one simulated clock. A seed determines all events.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BinaryHeap};

use quorate_storage::sim::Rng;
use quorate_storage::{Completeness, Salt, SimDisk, Storage};
use quorate_types::{ClusterId, Now, OutboxId, ServerId, Status, Zxid};
use quorate_zab::{ConnectionId, Notification};

use super::administrator::Administrator;
use super::anonymous_reader::AnonymousReader;
use super::client_links::LateRequest;
use super::clients::Client;
use super::contender::Contender;
use super::decisions::Decisions;
use super::driver::founding_members;
use super::faults::Fault;
use super::invariants::{Checker, tenants};
use super::network::Network;
use super::restorer::Restorer;
use super::server::{Clock, Id, Server};
use super::swarm::Swarm;
use super::transfer::Transfer;

pub(crate) const CLUSTER: ClusterId = ClusterId(0xc1);

/// Simulated time at the start of a run.
const START_US: u64 = 1_000_000;

/// Maximum average number of events per server or client within a simulated second. More events indicate an endless
/// loop.
const EVENTS_PER_SECOND_MAX: u64 = 10_000;

/// The result of a run, for the report and for the comparison of two runs of a seed.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct RunSummary {
    pub(crate) simulated_ms: u64,
    /// Hash of the turns and disk work of all servers, with their times, and of the resulting states.
    pub(crate) trace: u64,
    /// Zxid of the last committed record.
    pub(crate) last: Zxid,
    pub(crate) counts: BTreeMap<String, u64>,
}

/// A future event. `World::dispatch` calls its handler.
pub(crate) enum Event {
    Start(Id),
    Turn(Id),
    Timer(Id),
    LogWork(Id),
    IdleLogWork(Id),
    SnapshotWork(Id),
    Arrive(ConnectionId),
    Arriving { connection: ConnectionId, until_us: u64 },
    Notified { from: Id, to: Id, notification: Box<Notification> },
    Dial { from: Id, to: Id },
    DialFailed { from: Id, to: Id },
    CheckLink { from: Id, to: Id },
    Transfer(Box<Transfer>),
    RunClient(usize),
    ReadClientDeliveries(usize),
    DeliverRequest(usize),
    LateRequest(Box<LateRequest>),
    Administer,
    ReadAdministratorDeliveries,
    Restore,
    ReadRestorerDeliveries,
    AnonymousRead,
    RunContender(usize),
    ClientDisconnected(Id, OutboxId),
    Fault(Fault),
}

/// An event with its time. Events with the same time occur in the order in which they were scheduled.
struct Scheduled {
    at_us: u64,
    number: u64,
    /// Incarnation of the process that the event belongs to. `None` if the event does not depend on a process.
    incarnation: Option<u64>,
    event: Event,
}

impl PartialEq for Scheduled {
    fn eq(&self, other: &Scheduled) -> bool {
        self.number == other.number
    }
}

impl Eq for Scheduled {}

impl PartialOrd for Scheduled {
    fn partial_cmp(&self, other: &Scheduled) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for Scheduled {
    fn cmp(&self, other: &Scheduled) -> std::cmp::Ordering {
        (self.at_us, self.number).cmp(&(other.at_us, other.number))
    }
}

/// One random generator for each part of the simulation, so that additional draws in one part do not change the others.
pub(crate) struct Rngs {
    pub(crate) network: Rng,
    pub(crate) disk: Rng,
    pub(crate) process: Rng,
    pub(crate) faults: Rng,
}

pub(crate) struct World {
    /// The trace is printed.
    pub(crate) is_printed: bool,
    pub(crate) now_us: u64,
    pub(crate) swarm: Swarm,
    pub(crate) rngs: Rngs,
    pub(crate) servers: Vec<Server>,
    pub(crate) network: Network,
    pub(crate) clients: Vec<Client>,
    pub(crate) administrator: Administrator,
    pub(crate) restorer: Restorer,
    pub(crate) anonymous_reader: AnonymousReader,
    pub(crate) contenders: Vec<Contender>,
    pub(crate) checker: Checker,
    pub(crate) faults_stopped: bool,
    /// Clients send no new requests, except to restart their watches.
    pub(crate) clients_paused: bool,
    /// When a disk last had space again after it was full.
    pub(crate) disk_emptied_us: Option<u64>,
    events: BinaryHeap<Reverse<Scheduled>>,
    events_so_far: u64,
    /// Start of the current second of simulated time, and the number of events before it.
    second: (u64, u64),
    trace: u64,
    pub(crate) decisions: Decisions,
    counts: BTreeMap<String, u64>,
}

impl World {
    pub(crate) fn new(seed: u64) -> World {
        World::with(seed, |swarm| swarm.with_bad_servers(seed))
    }

    /// The world of a seed, with a changed configuration.
    pub(crate) fn with(seed: u64, change: impl FnOnce(Swarm) -> Swarm) -> World {
        let mut rng = Rng::new(seed);
        let mut later = Rng::new(!seed);
        let mut latest = Rng::new(seed.rotate_left(56));
        let swarm = Swarm::draw(&mut rng, &mut later, &mut latest);
        let swarm = swarm.with_scarce_space(&mut Rng::new(seed.rotate_left(24)));
        let swarm = swarm.with_tenants(&mut Rng::new(seed.rotate_left(4))).with_operators(seed).with_protection(seed);
        let swarm = swarm.with_wide_network(&mut Rng::new(seed.rotate_left(16) ^ 0x44));
        let swarm = change(swarm.with_slow_syncs(&mut Rng::new(seed.rotate_left(40))));
        let mut new_rng = || Rng::new(rng.next_u64());
        let rngs = Rngs { network: new_rng(), disk: new_rng(), process: new_rng(), faults: new_rng() };
        // If an operator has declared the ensemble new, even an empty disk is complete. The declaration is drawn from a
        // generator of its own, so that regression seeds still repeat.
        let is_declared_new = Rng::new(seed.rotate_left(32)).below(4) > 0;
        let completeness = if is_declared_new { Completeness::Complete } else { Completeness::New };
        let servers =
            (0..swarm.servers()).map(|id| make_server(Id(id), completeness, &swarm, &mut new_rng())).collect();
        let mut attaches = || !later.chance(swarm.client_links.unattached);
        let tenant_of = |id| tenants::tenant_of(id).filter(|_| swarm.has_tenants);
        let new_client = |id| Client::new(id, new_rng(), attaches(), tenant_of(id), swarm.has_operators);
        let clients = (0..swarm.clients.count as u64).map(new_client).collect();
        let slow_disk = Id(later.below(swarm.servers() as u64) as usize);
        // A restore ends sessions before their time, and so does the way back to ZooKeeper.
        let has_contenders = swarm.restores.every_ms == 0 && !swarm.follows_zookeeper && seed % 3 == 1;
        let new_contender = |index| Contender::new(Rng::new(seed.rotate_left(12) ^ index), index == 1);
        let contenders = (0..if has_contenders { 2 } else { 0 }).map(new_contender).collect();
        let mut world = World {
            is_printed: false,
            now_us: START_US,
            rngs,
            servers,
            network: Network::default(),
            clients,
            administrator: Administrator::new(Rng::new(later.next_u64())),
            restorer: Restorer::new(latest),
            anonymous_reader: AnonymousReader::new(Rng::new(seed.rotate_left(48))),
            contenders,
            checker: Checker::new(
                founding_members(swarm.voters, swarm.observers),
                swarm.servers(),
                swarm.staleness_ms(),
                swarm.clocks.drift.into(),
            ),
            faults_stopped: false,
            clients_paused: false,
            disk_emptied_us: None,
            events: BinaryHeap::new(),
            events_so_far: 0,
            second: (0, 0),
            trace: 0,
            decisions: Decisions::default(),
            counts: BTreeMap::new(),
            swarm,
        };
        world.checker.checks_txns = !world.swarm.follows_zookeeper;
        if world.swarm.slow_disk_us > 0 {
            world.server(slow_disk).disk_us = world.swarm.slow_disk_us;
        }
        for id in world.ids() {
            let in_us = world.rngs.process.below(200_000);
            world.schedule(in_us, None, Event::Start(id));
        }
        for client in 0..world.clients.len() {
            world.schedule(300_000, None, Event::RunClient(client));
        }
        for contender in 0..world.contenders.len() {
            world.schedule(300_000, None, Event::RunContender(contender));
        }
        world.schedule_administration();
        world.schedule_restore();
        world.schedule_anonymous_read();
        world
    }

    pub(crate) fn with_printed_trace(self) -> World {
        World { is_printed: true, ..self }
    }

    pub(crate) fn run(mut self) -> RunSummary {
        if self.is_printed {
            println!("{:#?}", self.swarm);
        }
        self.schedule_faults();
        self.advance_by(self.swarm.chaos_ms * 1000);
        self.check_recovery();
        let mut counts = std::mem::take(&mut self.counts);
        let mut add = |name: &str, count: u64| *counts.entry(name.to_owned()).or_default() += count;
        add("acknowledged", self.checker.writes.acknowledged);
        add("refused", self.checker.writes.refused);
        add("unknown", self.checker.writes.unknown);
        add("reads checked", self.checker.reads.checked);
        add("anonymous reads checked", self.checker.timeliness.checked);
        add("expired sessions", self.checker.sessions.expired);
        add("locks acquired", self.checker.promises.acquired);
        add("members changed", self.checker.administration.changed);
        add("leadership transferred", self.checker.administration.transferred);
        let (restored, foreign) = self.checker.restores.counts();
        add("restores finished", restored);
        add("backups of another ensemble restored", foreign);
        add("restores dropped", self.checker.restores.dropped);
        add("resumed watches", self.clients.iter().map(|client| client.watch.resumed).sum());
        add("compacted watches", self.clients.iter().map(|client| client.watch.compacted).sum());
        add("clients with a tenant", self.clients.iter().filter(|client| client.has_tenant()).count() as u64);
        add("slow syncs", u64::from(self.swarm.sync_us > 0));
        add("events", self.events_so_far);
        RunSummary {
            simulated_ms: (self.now_us - START_US) / 1000,
            trace: self.trace,
            last: self.checker.history.last(),
            counts,
        }
    }

    pub(crate) fn ids(&self) -> Vec<Id> {
        (0..self.servers.len()).map(Id).collect()
    }

    pub(crate) fn server(&mut self, id: Id) -> &mut Server {
        &mut self.servers[id.0]
    }

    /// The servers that run as a part of this ensemble, which a foreign one does not.
    pub(crate) fn running_ids(&self) -> Vec<Id> {
        self.ids().into_iter().filter(|id| self.is_running(*id) && self.is_checked(*id)).collect()
    }

    pub(crate) fn is_running(&self, id: Id) -> bool {
        self.servers[id.0].process.is_some()
    }

    pub(crate) fn status_of(&self, id: Id) -> Status {
        self.servers[id.0].process.as_ref().expect("the server runs").replica.status()
    }

    pub(crate) fn now_of(&self, id: Id) -> Now {
        self.servers[id.0].clock.now(self.now_us)
    }

    // ---- Time ------------------------------------------------------------------------------------------------------

    /// Schedules an event. If there is an `owner`, the event belongs to the current process of this server.
    pub(crate) fn schedule(&mut self, in_us: u64, owner: Option<Id>, event: Event) {
        let incarnation = owner.map(|id| self.servers[id.0].incarnation);
        self.schedule_at(self.now_us + in_us, incarnation, event);
    }

    pub(crate) fn schedule_at(&mut self, at_us: u64, incarnation: Option<u64>, event: Event) {
        self.events_so_far += 1;
        self.events.push(Reverse(Scheduled { at_us, number: self.events_so_far, incarnation, event }));
    }

    /// Runs all events of the next `us` microseconds.
    pub(crate) fn advance_by(&mut self, us: u64) {
        let until_us = self.now_us + us;
        while self.events.peek().is_some_and(|Reverse(next)| next.at_us <= until_us)
            && let Some(Reverse(Scheduled { at_us, incarnation, event, .. })) = self.events.pop()
        {
            self.now_us = self.now_us.max(at_us);
            self.dispatch(incarnation, event);
            self.check_event_rate();
        }
        self.now_us = until_us;
    }

    /// BoundedWork: events do not cause each other in an endless loop.
    fn check_event_rate(&mut self) {
        if self.now_us >= self.second.0 + 1_000_000 {
            self.second = (self.now_us, self.events_so_far);
        }
        let events = self.events_so_far - self.second.1;
        let participants = (self.servers.len() + self.clients.len()) as u64;
        assert!(events <= participants * EVENTS_PER_SECOND_MAX, "BoundedWork: {events} events within a second");
    }

    /// Runs events until `done`, for at most `ms` milliseconds. Returns whether `done` was reached.
    pub(crate) fn advance_until(&mut self, ms: u64, mut done: impl FnMut(&mut World) -> bool) -> bool {
        let until_us = self.now_us + ms * 1000;
        while !done(self) {
            if self.now_us >= until_us {
                return false;
            }
            self.advance_by(20_000);
        }
        true
    }

    fn dispatch(&mut self, incarnation: Option<u64>, event: Event) {
        let owner = match &event {
            Event::Turn(id)
            | Event::Timer(id)
            | Event::LogWork(id)
            | Event::IdleLogWork(id)
            | Event::SnapshotWork(id) => Some(*id),
            _ => None,
        };
        if let Some(id) = owner {
            let server = &self.servers[id.0];
            if server.process.is_none() || incarnation.is_some_and(|incarnation| incarnation != server.incarnation) {
                return;
            }
            if server.paused_until_us > self.now_us {
                return self.schedule_at(server.paused_until_us, incarnation, event);
            }
            self.hash_into_trace(id.0 as u64);
        }
        match event {
            Event::Start(id) => self.start(id),
            Event::Turn(id) => self.turn(id),
            Event::Timer(id) => self.on_timer(id),
            Event::LogWork(id) => self.run_log_work(id),
            Event::IdleLogWork(id) => self.run_idle_log_work(id),
            Event::SnapshotWork(id) => self.run_snapshot_work(id),
            Event::Arrive(connection) => self.arrive(connection),
            Event::Arriving { connection, until_us } => self.arrive_in_part(connection, until_us),
            Event::Notified { from, to, notification } => {
                self.receive_notification(from, to, incarnation, *notification)
            }
            Event::Dial { from, to } => self.finish_dial(from, to, incarnation),
            Event::DialFailed { from, to } => self.fail_dial(from, to, incarnation),
            Event::CheckLink { from, to } => self.check_link(from, to),
            Event::Transfer(transfer) => self.transfer(*transfer),
            Event::RunClient(client) => self.run_client(client),
            Event::ReadClientDeliveries(client) => self.read_client_deliveries(client),
            Event::DeliverRequest(client) => self.deliver_request(client),
            Event::LateRequest(late) => self.deliver_late_request(*late),
            Event::Administer => self.administer(),
            Event::ReadAdministratorDeliveries => self.read_administrator_deliveries(),
            Event::Restore => self.restore(),
            Event::ReadRestorerDeliveries => self.read_restorer_deliveries(),
            Event::AnonymousRead => self.run_anonymous_reader(),
            Event::RunContender(contender) => self.run_contender(contender),
            Event::ClientDisconnected(id, outbox) => self.detect_disconnect(id, incarnation, outbox),
            Event::Fault(fault) => self.inject(fault),
        }
    }

    // ---- The trace -------------------------------------------------------------------------------------------------

    /// Adds a value to the hash of the trace.
    pub(crate) fn hash_into_trace(&mut self, value: u64) {
        let mixed = (self.trace ^ value ^ self.now_us.rotate_left(20)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.trace = mixed ^ (mixed >> 29);
    }

    /// How often an event was counted.
    pub(crate) fn count_of(&self, event: &str) -> u64 {
        self.counts.get(event).copied().unwrap_or_default()
    }

    pub(crate) fn count(&mut self, event: &str) {
        match self.counts.get_mut(event) {
            Some(count) => *count += 1,
            None => drop(self.counts.insert(event.to_owned(), 1)),
        }
        self.print(|| event.to_owned());
    }

    /// Prints a line with the simulated time in ms, if the trace is printed.
    pub(crate) fn print(&self, line: impl FnOnce() -> String) {
        if self.is_printed {
            println!("{:>10.3} {}", self.now_us as f64 / 1000.0, line());
        }
    }
}

/// Creates a server with an empty disk. Founding members get `completeness`, which is `Complete` if an operator has
/// declared the ensemble new, and otherwise `New`.
fn make_server(id: Id, completeness: Completeness, swarm: &Swarm, rng: &mut Rng) -> Server {
    let disk = SimDisk::new(rng.next_u64(), swarm.faultless_disk());
    let salt = Salt(rng.next_u64());
    let completeness = if id.0 < swarm.founders() { completeness } else { Completeness::New };
    Storage::initialize(disk.clone(), CLUSTER, id.server_id(), completeness, salt)
        .expect("a new disk can be initialized");
    disk.set_faults(swarm.disk.clone());
    let drift = u64::from(swarm.clocks.drift);
    let clock = Clock {
        offset_ms: 1_000 + rng.below(1_000_000),
        rate: 1_000_000 - drift + rng.below(2 * drift + 1),
        wall_error_ms: rng.below(Clock::WALL_ERROR_MAX_MS) as i64,
    };
    Server {
        id,
        disk,
        clock,
        incarnation: 0,
        process: None,
        paused_until_us: 0,
        stop_at: None,
        disk_us: swarm.disk_us,
        sync_us: if id.0 < swarm.slow_servers { swarm.sync_us } else { 0 },
        completeness,
        has_undetected_damage: false,
        was_damaged: false,
        flipped: None,
        was_flipped: false,
        flipped_records: Vec::new(),
        repairs: 0,
        foreign_disk: None,
        was_foreign: false,
        is_retired: false,
        led_by: ServerId::default(),
    }
}
