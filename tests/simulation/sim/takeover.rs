//! Takeovers of a model of ZooKeeper, and ways back, under the faults of the simulator. Clients create znodes through
//! the relays, and in Quorate itself.
//!
//! | invariant | |
//! | --- | --- |
//! | OneWriter | no relay is open once a phase is committed in which Quorate decides |
//! | AckedWrites | whichever system decides has every znode that either has acknowledged |
//! | ExactCopy | the state has ZooKeeper's digest after each of its txns; Quorate ends none of its sessions |
//! | Liveness | when faults stop, a takeover succeeds |

mod call;
mod runtime;
mod zookeeper;

use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind};

use quorate_simulation::report;
use quorate_storage::sim::Rng;
use quorate_tree::Tree;
use quorate_types::takeover::{Phase, Switch};
use quorate_types::{
    AclEntry, Caller, CreateMode, Epoch, NodeKind, Op, Path, Perms, Role, Takeover, TakeoverRequest, TakeoverStep,
    Update, WriteOp, Zxid,
};

use self::call::Call;
use self::runtime::Runtime;
use self::zookeeper::ZooKeeper;
use super::server::Id;
use super::world::{Event, World};
use super::{failure_summary, number_from_env};
use crate::seeds::run_all;

/// Default number of seeds, which `QUORATE_TEST_SCALE` multiplies.
const SEEDS: u64 = 150;

/// Duration of the faults.
const CHAOS_US: u64 = 12_000_000;

/// Time from which clients no longer write faster during a switch. With the smallest limits of the swarm, a server
/// that reads the leader's log from its disk is slower than such clients, and would never learn of the switch.
const CALM_FROM_US: u64 = CHAOS_US + 5_000_000;

/// Maximum time between two actions of the clients and the runtimes.
const STEP_US_MAX: u64 = 6_000;

/// Time limit for a takeover without faults.
const RECOVERY_US: u64 = 120_000_000;

/// Events that have to occur in a run of [`SEEDS`] seeds.
const REQUIRED_EVENTS: [&str; 8] = [
    "takeovers",
    "aborts and rehearsals",
    "returns",
    "returns given up",
    "old data started",
    "relayed writes",
    "own writes",
    "late confirmations",
];

struct Scenario {
    world: World,
    rng: Rng,
    zookeeper: ZooKeeper,
    /// Whether ZooKeeper runs, and whether it has the state that it should have.
    zookeeper_runs: bool,
    zookeeper_is_current: bool,
    runtimes: Vec<Runtime>,
    operator: Option<Call>,
    /// Writes to Quorate, each with its path.
    writes: Vec<(Call, String)>,
    paths: BTreeSet<String>,
    acknowledged: Vec<String>,
    /// The latest phase, and its beginning.
    phase: (Phase, Zxid),
    /// The beginning of the last attempt at a takeover that is over.
    past_closing: Option<Zxid>,
    has_late_confirmations: bool,
    late_confirmation: Option<Call>,
}

impl Scenario {
    fn new(seed: u64) -> Scenario {
        let world = World::with(seed, |mut swarm| {
            swarm.follows_zookeeper = true;
            swarm.clients.count = 0;
            swarm.client_links.cut_every_ms = 0;
            swarm.restores.every_ms = 0;
            swarm.administration.every_ms = 0;
            swarm.administration.newcomers = 0;
            swarm.has_tenants = false;
            swarm.has_small_disks = false;
            swarm.disk.capacity_bytes = u64::MAX;
            swarm
        });
        let mut rng = Rng::new(seed.rotate_left(12));
        Scenario {
            zookeeper: ZooKeeper::new(Epoch(1 + rng.below(50) as u32)),
            zookeeper_runs: true,
            zookeeper_is_current: true,
            runtimes: world.ids().iter().map(|_| Runtime::default()).collect(),
            operator: None,
            writes: Vec::new(),
            paths: ["/", "/zookeeper"].map(str::to_owned).into(),
            acknowledged: Vec::new(),
            phase: (Phase::Following, Zxid::ZERO),
            past_closing: None,
            has_late_confirmations: seed % 4 == 3,
            late_confirmation: None,
            world,
            rng,
        }
    }

    fn run(mut self) -> [u64; REQUIRED_EVENTS.len()] {
        self.world.schedule_faults();
        while self.world.now_us < CHAOS_US {
            self.step();
        }
        self.world.faults_stopped = true;
        self.world.heal();
        for id in self.world.ids() {
            let faults = self.world.swarm.faultless_disk();
            self.world.server(id).disk.set_faults(faults);
            self.world.schedule(0, None, Event::Start(id));
        }
        let has_taken_over = |scenario: &Scenario| scenario.phase.0 == Phase::Leading && scenario.operator.is_none();
        while !has_taken_over(&self) {
            assert!(
                self.world.now_us < CHAOS_US + RECOVERY_US,
                "Liveness: no takeover from {:?}",
                self.latest().map(Tree::takeover)
            );
            self.step();
        }
        REQUIRED_EVENTS.map(|event| self.world.count_of(event))
    }

    fn step(&mut self) {
        self.world.advance_by(1 + self.rng.below(STEP_US_MAX));
        for id in self.world.ids() {
            let server = &self.world.servers[id.0];
            let runtime = &mut self.runtimes[id.0];
            if server.process.is_none() || server.incarnation != runtime.incarnation {
                *runtime = Runtime::new(server.incarnation);
            }
        }
        self.check();
        for id in self.world.running_ids() {
            if self.world.servers[id.0].paused_until_us <= self.world.now_us && self.rng.below(3) > 0 {
                self.run_runtime(id);
            }
        }
        self.write();
        self.operate();
        self.confirm_late();
        if self.zookeeper_runs && self.rng.below(30) == 0 {
            self.zookeeper.act(&mut self.rng);
            self.paths.extend(self.zookeeper.znodes.keys().filter(|path| path.starts_with("/member")).cloned());
        }
    }

    fn run_runtime(&mut self, id: Id) {
        let replica = &self.world.servers[id.0].process.as_ref().expect("the server runs").replica;
        let (Some(takeover), role) = (replica.tree().takeover().cloned(), replica.status().role) else { return };
        self.runtimes[id.0].keep_gate(&mut self.world, id, &takeover);
        if role == Role::Leading {
            let zookeeper = Some(&mut self.zookeeper).filter(|_| self.zookeeper_runs);
            self.runtimes[id.0].follow(&mut self.world, id, &takeover, zookeeper);
        }
    }

    /// A client writes at a random server.
    fn write(&mut self) {
        for (mut call, path) in std::mem::take(&mut self.writes) {
            match call.poll(&mut self.world) {
                None => self.writes.push((call, path)),
                Some(Ok(_)) => self.acknowledge(path, "own writes"),
                Some(Err(_)) => {}
            }
        }
        let id = self.random_server();
        // Around a switch, each moment counts.
        let interval = if self.phase.0 == Phase::Closing && self.world.now_us < CALM_FROM_US { 1 } else { 15 };
        if !self.world.is_running(id) || self.rng.below(interval) > 0 {
            return;
        }
        let path = format!("/write-{}", self.world.now_us);
        self.paths.insert(path.clone());
        if !self.runtimes[id.0].relays_are_open {
            let acl = vec![AclEntry { perms: Perms::ALL, scheme: "world".to_owned(), id: "anyone".to_owned() }];
            let mode = CreateMode::Persistent;
            let create =
                WriteOp::Create { path: Path::new(path.as_str()).unwrap(), data: None, acl, mode, parents: false };
            self.writes.push((Call::new(&mut self.world, id, Caller::anonymous(), [create.into()]), path));
        } else if self.zookeeper_runs {
            self.zookeeper.create(&path, NodeKind::Persistent);
            self.acknowledge(path, "relayed writes");
        }
    }

    fn acknowledge(&mut self, path: String, event: &str) {
        self.world.count(event);
        self.acknowledged.push(path);
    }

    /// The operator sends a random command, or starts or stops ZooKeeper.
    fn operate(&mut self) {
        self.operator.take_if(|call| call.poll(&mut self.world).is_some());
        let id = self.random_server();
        if self.operator.is_some() || !self.world.is_running(id) || self.rng.below(100) > 0 {
            return;
        }
        let is_final = self.world.faults_stopped;
        let request = match (self.phase.0, self.rng.below(4)) {
            (Phase::Leading, _) if is_final => return,
            (Phase::Leading, 0..2) => return self.zookeeper_runs = false,
            (Phase::Leading, _) => TakeoverRequest::Back,
            (Phase::Returning, 0) if !self.zookeeper_is_current => {
                self.zookeeper.epoch = self.zookeeper.epoch.next();
                self.zookeeper_runs = true;
                return self.world.count("old data started");
            }
            (Phase::Returning, 1..3) if !self.zookeeper_is_current => return self.start_with_export(),
            // Without reports of relays, all sessions seem to bypass them.
            (_, choice) => TakeoverRequest::Switch(Switch {
                rehearses: choice == 0 && !is_final,
                is_forced: true,
                abort_after_ms: if is_final { 20_000 } else { [0, 10, 40][self.rng.below(3) as usize] },
                ..Switch::default()
            }),
        };
        self.operator = Some(Call::new(&mut self.world, id, Caller::anonymous(), [Op::from(request)]));
    }

    /// A confirmation of closed relays arrives after its attempt. Its server may have opened them again since.
    fn confirm_late(&mut self) {
        let Some(closing) = self.past_closing.filter(|_| self.has_late_confirmations) else { return };
        self.late_confirmation.take_if(|call| call.poll(&mut self.world).is_some());
        let server = self.random_server().server_id();
        let receiver = self.random_server();
        if self.late_confirmation.is_none() && self.world.is_running(receiver) && self.rng.below(10) == 0 {
            let confirmation = Update::Takeover(TakeoverStep::CloseRelays { server, closing });
            self.late_confirmation =
                Some(Call::new(&mut self.world, receiver, Caller::server(), [confirmation.into()]));
            self.world.count("late confirmations");
        }
    }

    fn start_with_export(&mut self) {
        let is_returning = |tree: &&Tree| tree.takeover().is_some_and(|takeover| takeover.since == self.phase.1);
        let Some(tree) = self.latest().filter(is_returning) else { return };
        self.zookeeper = ZooKeeper::from_export(tree, self.paths.iter().cloned(), self.phase.1);
        self.zookeeper_runs = true;
        self.zookeeper_is_current = true;
    }

    fn random_server(&mut self) -> Id {
        Id(self.rng.below(self.runtimes.len() as u64) as usize)
    }

    // ---- Invariants -------------------------------------------------------------------------------------------------

    /// The latest state of a running server.
    fn latest(&self) -> Option<&Tree> {
        let trees = self.world.servers.iter().flat_map(|server| &server.process).map(|process| process.replica.tree());
        trees.max_by_key(|tree| tree.applied())
    }

    fn check(&mut self) {
        if let Some(Takeover { phase, since, .. }) = self.latest().and_then(Tree::takeover).cloned()
            && since > self.phase.1
        {
            self.on_phase(phase, since);
        }
        let relaying = self.runtimes.iter().position(|runtime| runtime.relays_are_open);
        assert!(
            self.phase.0.follows() || relaying.is_none(),
            "OneWriter: server {relaying:?} relays in {:?}",
            self.phase
        );
        for process in self.world.servers.iter().flat_map(|server| &server.process) {
            let takeover = process.replica.tree().takeover();
            assert!(!takeover.is_some_and(Takeover::differs), "ExactCopy: {takeover:?}");
        }
    }

    fn on_phase(&mut self, phase: Phase, since: Zxid) {
        let (before, began) = std::mem::replace(&mut self.phase, (phase, since));
        if before == Phase::Closing {
            self.past_closing = Some(began);
        }
        match (before, phase) {
            (Phase::Following | Phase::Closing, Phase::Leading) => self.world.count("takeovers"),
            (Phase::Closing, Phase::Following) => self.world.count("aborts and rehearsals"),
            (Phase::Returning, Phase::Following) => self.world.count("returns"),
            (Phase::Returning, Phase::Leading) => self.world.count("returns given up"),
            _ => {}
        }
        if phase.follows() {
            assert!(self.zookeeper_is_current, "AckedWrites: a ZooKeeper with old data is followed from {since:?}");
            let missing = self.acknowledged.iter().find(|path| !self.zookeeper.znodes.contains_key(*path));
            return assert_eq!(missing, None, "AckedWrites: ZooKeeper lacks it at {since:?}");
        }
        self.zookeeper_is_current = false;
        let tree = self.latest().expect("a server has shown the phase");
        let missing = self.acknowledged.iter().find(|path| tree.stat(path).is_none());
        assert_eq!(missing, None, "AckedWrites: Quorate lacks it in {phase:?} at {since:?}");
    }
}

/// The failure of a seed, if it fails.
#[cfg(quorate_mutations)]
pub(super) fn failure(seed: u64) -> Option<String> {
    run(seed).err()
}

fn run(seed: u64) -> Result<[u64; REQUIRED_EVENTS.len()], String> {
    catch_unwind(AssertUnwindSafe(|| Scenario::new(seed).run())).map_err(|panic| failure_summary(&*panic))
}

#[test]
fn takeovers_survive_random_faults() {
    if let Some(seed) = number_from_env("QUORATE_SIM_SEED") {
        let scenario = Scenario::new(seed);
        Scenario { world: scenario.world.with_printed_trace(), ..scenario }.run();
        return;
    }
    let seeds = number_from_env("QUORATE_SIM_SEEDS").unwrap_or(SEEDS * report::scale() as u64);
    let (runs, effort) = run_all("simulated takeovers", 0..seeds, run);
    let mut counts = BTreeMap::<&str, u64>::new();
    for counted in runs {
        for (event, count) in REQUIRED_EVENTS.iter().zip(counted) {
            *counts.entry(event).or_default() += count;
        }
    }
    report::note(&format!("simulated takeovers: {seeds} seeds in {effort}, {counts:?}"));
    assert!(seeds < SEEDS || counts.values().all(|count| *count > 0), "an event has never occurred: {counts:?}");
}
