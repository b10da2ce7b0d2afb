//! Progress, NoElection: healthy servers that can reach each other keep serving. Each seed has one lasting condition of
//! the network and no other fault, so that the bounds can be those of the manual.

use std::panic::catch_unwind;

use quorate_replica::Input;
use quorate_simulation::report;
use quorate_storage::sim::Rng;

use super::server::Id;
use super::swarm::Swarm;
use super::world::World;
use super::{failure_summary, number_from_env};
use crate::seeds::run_all;

/// Number of seeds, which `QUORATE_TEST_SCALE` multiplies.
const SEEDS: u64 = 100;

/// Time within which writes resume on a local network.
const RESUME_MS: u64 = 3_000;

/// Between distant servers, it may also take this many times the way from one to another.
const RESUME_TRIPS: u64 = 20;

/// Number of times that the leader fails in one run. Only a few elections in a hundred have an unlucky timing.
const FAILOVERS: usize = 10;

/// Time for which a leader then has to stay.
const STABLE_US: u64 = 5_000_000;

/// Interval at which a client tries each server again.
const PROBE_MS: u64 = 200;

impl World {
    /// An ensemble with a leader, and one client for each server.
    pub(crate) fn serving(seed: u64, voters: usize, change: impl FnOnce(&mut Swarm)) -> World {
        let mut world = World::with(seed, |swarm| {
            let mut swarm = swarm.without_faults();
            swarm.voters = voters;
            swarm.has_tenants = false;
            swarm.chaos_ms = 60_000;
            swarm.network.is_like_tcp = true;
            swarm.clients.count = voters;
            swarm.clients.think_us = 300_000;
            swarm.clients.timeout_ms = 30_000;
            swarm.sync_us = 0;
            change(&mut swarm);
            swarm
        });
        if number_from_env("QUORATE_PROGRESS_SEED").is_some() {
            world = world.with_printed_trace();
        }
        assert!(world.advance_until(10_000, World::has_formed), "Progress: no ensemble forms: {:#?}", world.states());
        world.advance_by(1_000_000);
        world
    }

    fn has_formed(&mut self) -> bool {
        self.servers.iter().all(|server| server.led_by.0 != 0)
    }

    /// Checks that a client which tries all servers gets a new write acknowledged within `ms`.
    pub(crate) fn expect_write(&mut self, ms: u64) {
        self.clients_paused = true;
        (0..self.clients.len()).for_each(|index| self.disconnect_client(index));
        let before = self.checker.writes.acknowledged;
        let is_written = (0..ms / PROBE_MS).any(|_| {
            for id in self.running_ids() {
                if self.clients[id.0].outstanding() == 0 || self.servers[id.0].led_by.0 == 0 {
                    self.probe(id.0, Some(id));
                }
            }
            self.advance_until(PROBE_MS, |world| world.checker.writes.acknowledged > before)
        });
        assert!(is_written, "Progress: no write within {ms} ms: {:#?}", self.states());
        self.clients_paused = false;
    }

    pub(crate) fn expect_no_election(&mut self, during: impl FnOnce(&mut World)) {
        let before = (self.count_of("leaders established"), self.leader());
        during(self);
        let after = (self.count_of("leaders established"), self.leader());
        assert_eq!(before, after, "NoElection: the leader has changed: {:#?}", self.states());
    }

    /// No message between servers arrives for `still_us`. Then the network is well for `well_us`.
    fn stand_still(&mut self, still_us: u64, well_us: u64) {
        for from in self.ids() {
            self.ids().into_iter().for_each(|to| self.network.clog(from, to, self.now_us + still_us));
        }
        self.advance_by(still_us + well_us);
    }

    fn reaches_quorum(&self, id: Id) -> bool {
        let reached = self.running_ids().into_iter().filter(|other| self.network.passes_both_ways(id, *other));
        self.is_running(id) && 2 * reached.count() > self.servers.len()
    }
}

/// A partition of any shape, in which some servers are down, and some have logs that are behind.
fn partial_partition(seed: u64, rng: &mut Rng) -> World {
    let mut world = World::serving(seed, [3, 5, 5, 7][rng.below(4) as usize], |_| ());
    let centre = world.random_server();
    let other = world.random_server();
    let stopped: Vec<Id> = [centre, other].into_iter().filter(|_| rng.coin()).collect();
    stopped.iter().for_each(|id| world.crash(*id));
    world.advance_by(1_000_000);
    world.cut_mesh(centre);
    // Otherwise a server that is behind may catch up from the old leader before that one steps down.
    world.advance_by(rng.below(2) * 1_000_000);
    stopped.iter().filter(|id| **id == centre || rng.coin()).for_each(|id| world.start(*id));
    if world.ids().into_iter().any(|id| world.reaches_quorum(id)) {
        world.expect_write(RESUME_MS);
        world.expect_no_election(|world| world.advance_by(STABLE_US));
        let leader = world.leader().expect("the leader has stayed");
        for id in world.running_ids().into_iter().filter(|id| world.network.passes_both_ways(*id, leader)) {
            assert_eq!(world.servers[id.0].led_by, leader.server_id(), "Progress: {id:?} does not follow its leader");
        }
    }
    world
}

/// Large packets vanish at the leader, while its votes arrive.
fn hole_at_leader(seed: u64, rng: &mut Rng) -> World {
    let mut world = World::serving(seed, [3, 5][rng.below(2) as usize], |swarm| {
        swarm.clients.value_bytes = 5_000;
        // Without it, the followers wait no longer than their leader does, and connect again in time.
        swarm.timing.timeout_extension_ms_max *= rng.below(2);
    });
    let leader = world.leader().expect("the ensemble has formed");
    world.network.holes.insert(leader);
    let is_stuck = |world: &mut World| {
        let mut ends = world.network.connections.values().flat_map(|connection| &connection.ends);
        ends.any(|end| end.record_bytes > 2_000)
    };
    if world.advance_until(10_000, is_stuck) {
        world.expect_write(RESUME_MS);
        assert_ne!(world.leader(), Some(leader), "Progress: a leader whose records vanish is not passed over");
        world.expect_no_election(|world| world.advance_by(STABLE_US));
    }
    world
}

/// Links on which one write takes several times the limit of silence, and a follower that has to catch up on them.
fn slow_links(seed: u64, rng: &mut Rng) -> World {
    let distance_us = [0, 75_000, 200_000, 400_000][rng.below(4) as usize];
    let mut world = World::serving(seed, 3, |swarm| swarm.network.distance_us = distance_us);
    world.swarm.network.bytes_per_second = [5_000, 50_000][rng.below(2) as usize];
    world.swarm.clients.value_bytes = 15_000;
    world.swarm.clients.outstanding = 1;
    let leader = world.leader().expect("the ensemble has formed");
    let follower = Id((leader.0 + 1) % 3);
    world.expect_no_election(|world| {
        let lost = world.count_of("leaders lost");
        world.advance_by(10_000_000);
        assert_eq!(world.count_of("leaders lost"), lost, "NoElection: a follower has left its leader");
        world.crash(follower);
        world.advance_by(5_000_000);
        world.start(follower);
        world.clients_paused = true;
        let wanted = world.checker.history.last();
        let mut applied = None;
        let has_caught_up = world.advance_until(600_000, |world| {
            applied = world.servers[follower.0].process.as_ref().map(|process| process.replica.tree().applied());
            applied >= Some(wanted)
        });
        assert!(has_caught_up, "Progress: a follower has only {applied:?} of {wanted:?}");
    });
    world
}

/// The leader of distant servers fails again and again. The notifications of each election cross on their way, so a
/// server often acts on a vote that its sender has already changed.
fn distant_failovers(seed: u64, rng: &mut Rng) -> World {
    let distance_ms = [20, 75, 200][rng.below(3) as usize];
    let voters = [3, 3, 5][rng.below(3) as usize];
    let mut world = World::serving(seed, voters, |swarm| swarm.network.distance_us = 1000 * distance_ms);
    for _ in 0..FAILOVERS {
        let leader = world.leader().expect("the ensemble has a leader");
        world.crash(leader);
        world.expect_write(RESUME_MS + RESUME_TRIPS * distance_ms);
        world.start(leader);
        assert!(world.advance_until(10_000, World::has_formed), "Progress: {leader:?} does not join again");
    }
    world
}

/// The whole network stands still again and again. Only the first times cause an election.
fn standstills(seed: u64, rng: &mut Rng) -> World {
    let mut world = World::serving(seed, 3, |_| ());
    let still_us = 600_000 + rng.below(500_000);
    let stand_still = |world: &mut World, times| (0..times).for_each(|_| world.stand_still(still_us, 3_000_000));
    stand_still(&mut world, 3);
    world.expect_no_election(|world| stand_still(world, 4));
    world.expect_write(PROBE_MS);
    world
}

/// The leader falls silent after any history of standstills and pauses.
fn silence_after_stalls(seed: u64, rng: &mut Rng) -> World {
    let mut world = World::serving(seed, [3, 5][rng.below(2) as usize], |_| ());
    for _ in 0..rng.below(8) {
        let stall_us = 300_000 + rng.below(2_700_000);
        let well_us = 100_000 + rng.below(1_000_000);
        if rng.below(3) > 0 {
            world.stand_still(stall_us, well_us);
        } else {
            let id = world.random_server();
            world.server(id).paused_until_us = world.now_us + stall_us;
            world.advance_by(stall_us + well_us);
        }
    }
    world.expect_write(RESUME_MS);
    world.advance_by(100_000);
    let leader = world.leader().expect("a write has succeeded");
    world.isolate(leader);
    world.expect_write(2_000);
    world
}

/// The leader stays in office through a standstill that is longer than the timeout of sessions at its followers.
fn silent_quorum(seed: u64, rng: &mut Rng) -> World {
    let mut world = World::serving(seed, 3, |swarm| {
        swarm.timing.sync_limit_ms = 8_000;
        swarm.clients.timeout_ms = 3_000;
        swarm.clients.first_client_interval = 1;
        swarm.clients.moves = Default::default();
    });
    let expired = world.checker.sessions.expired;
    world.expect_no_election(|world| world.stand_still(5_000_000 + rng.below(2_000_000), 0));
    assert_eq!(world.checker.sessions.expired, expired, "NoEarlyExpiry: a leader without a quorum expires a session");
    world
}

/// The followers find that they are better connected with each other than with their leader.
fn low_bandwidth_leader(seed: u64, rng: &mut Rng) -> World {
    let mut world = World::serving(seed, [3, 5][rng.below(2) as usize], |_| ());
    let leader = world.leader().expect("the ensemble has formed");
    let followers: Vec<Id> = world.ids().into_iter().filter(|id| *id != leader).collect();
    let report = |world: &mut World, id: Id| {
        let faster = followers.iter().filter(|other| **other != id).map(|other| other.server_id()).collect();
        world.server(id).process.as_mut().expect("all run").arrivals.push_peer_event(Input::FasterLinks(faster));
        world.wake(id);
        world.advance_by(300_000);
    };
    let (minority, others) = followers.split_at(followers.len() / 2);
    world.expect_no_election(|world| minority.iter().for_each(|id| report(world, *id)));
    report(&mut world, others[0]);
    world.expect_write(RESUME_MS);
    assert_ne!(world.leader(), Some(leader), "Progress: a leader with thin links is not passed over");
    world.expect_no_election(|world| world.advance_by(STABLE_US));
    world
}

fn run(seed: u64) -> World {
    let condition = match seed % 10 {
        0 => hole_at_leader,
        1 => slow_links,
        2 => standstills,
        3 => silence_after_stalls,
        4 if seed % 20 == 4 => silent_quorum,
        4 => low_bandwidth_leader,
        5 => distant_failovers,
        _ => partial_partition,
    };
    let mut world = condition(seed, &mut Rng::new(!seed.rotate_left(8)));
    world.check_recovery();
    world
}

/// The failure of a seed, if it fails.
#[cfg(quorate_mutations)]
pub(super) fn failure(seed: u64) -> Option<String> {
    catch_unwind(|| run(seed)).err().map(|panic| failure_summary(&*panic))
}

#[test]
fn servers_that_reach_each_other_keep_serving() {
    let seeds = number_from_env("QUORATE_PROGRESS_SEEDS").unwrap_or(SEEDS * report::scale() as u64);
    let seeds = number_from_env("QUORATE_PROGRESS_SEED").map_or(0..seeds, |seed| seed..seed + 1);
    let (recoveries, _) = run_all("progress", seeds.clone(), |seed| {
        catch_unwind(|| run(seed).count_of("handoffs for log recovery"))
            .map_err(|panic| format!("{}; repeat it with QUORATE_PROGRESS_SEED={seed}", failure_summary(&*panic)))
    });
    let log_recoveries = recoveries.iter().filter(|count| **count > 0).count();
    report::note(&format!("progress: seeds {seeds:?}, {log_recoveries} of them with a log recovery"));
    assert!(seeds.count() < 2 * SEEDS as usize || log_recoveries > 0, "no seed has needed a log recovery");
}
