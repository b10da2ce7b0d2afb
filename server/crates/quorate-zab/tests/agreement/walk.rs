//! The random walk: a phase with the faults that the seed has drawn, then a phase without faults, in which all servers
//! have to converge.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use quorate_types::{ServerId, Zxid};

use crate::faults::{self, Faults};
use crate::rng::Rng;
use crate::world::World;

/// The number of seeds, unless `QUORATE_ZAB_SEEDS` is set. They take a few seconds.
const SEEDS: u64 = 300;

/// Seeds that have found bugs. They run first.
///
/// - 904: an amnesiac server had copied an old part of the history, in which the present leader was an observer, so it
///   sent that leader no notifications.
/// - 2045: one of two voters voted for a removed server, which the other ignored, because it knew of the commit.
/// - 5673: an amnesiac server never asked the leader that all others followed, because it knew it from no configuration.
/// - 12285: a server that knew a configuration that was never committed sent no notifications to other servers.
/// - 13776: during a joint phase, a voter of the old configuration did not vote, because its log had neither the old
///   configuration nor the new one.
/// - 14657: the only candidate needed three votes at once, but the voters gave up and returned at equal intervals.
const PAST_SEEDS: &[u64] = &[904, 2045, 5673, 12285, 13776, 14657];

/// The time between two steps.
const STEP_MS: u64 = 5;

/// How long the servers may take to converge once all faults have ended. This includes the wait for a new epoch, which
/// a learner needs if it is amnesiac or has promised a later epoch.
const CONVERGENCE_MS: u64 = 6_000;

#[test]
fn random_walk_keeps_invariants() {
    let number = |name| std::env::var(name).ok().and_then(|value| value.parse().ok());
    let seeds = number("QUORATE_ZAB_SEEDS").unwrap_or(SEEDS);
    let first = number("QUORATE_ZAB_FIRST_SEED").unwrap_or(0);
    let mut event_counts: BTreeMap<&'static str, u64> = BTreeMap::new();
    let mut failed = BTreeMap::<String, Vec<u64>>::new();
    let mut simulated_ms = 0;
    for seed in PAST_SEEDS.iter().copied().chain(first..first + seeds) {
        match catch_unwind(AssertUnwindSafe(|| walk(seed))) {
            Ok(world) => {
                simulated_ms += world.now_ms;
                for (what, count) in &world.oracle.event_counts {
                    *event_counts.entry(what).or_default() += count;
                }
            }
            Err(panic) => {
                println!("seed {seed} failed");
                failed.entry(violated_invariant(&*panic)).or_default().push(seed);
            }
        }
    }
    println!("{seeds} seeds, {} simulated seconds, {event_counts:?}", simulated_ms / 1000);
    assert!(failed.is_empty(), "{failed:?}; to repeat one: QUORATE_ZAB_FIRST_SEED=<seed> QUORATE_ZAB_SEEDS=1");
}

#[test]
fn walk_is_deterministic() {
    let run = |seed| {
        let world = walk(seed);
        (world.now_ms, world.oracle.event_counts, world.oracle.committed.last().map(|committed| committed.position))
    };
    for seed in [1, 2] {
        assert_eq!(run(seed), run(seed));
    }
}

pub(crate) fn walk(seed: u64) -> World {
    let mut rng = Rng::new(seed);
    let mut config = faults::draw_world(&mut rng);
    // Uses a separate generator, so that seeds recorded earlier keep their runs.
    let mut setup_rng = Rng::new(!seed);
    let all_declared = setup_rng.chance(600);
    let some_declared = setup_rng.chance(400);
    config.declared_new.retain(|_| all_declared || some_declared && setup_rng.chance(500));
    let mut drawn = Faults::draw(&mut rng);
    drawn.cut_off_old = if setup_rng.chance(300) { 700 } else { 0 };
    drawn.star = if setup_rng.chance(300) { 15 } else { 0 };
    let mut world = World::new(rng.next(), config);
    for id in world.ids() {
        // Some clocks are too fast or too slow.
        world.server(id).clock_rate_per_mille = rng.pick(&[1000, 1000, 990, 1010]);
        world.start(id);
    }
    let faults_end_ms = rng.range(500, 4_000);
    while world.now_ms < faults_end_ms {
        world.run(STEP_MS);
        drawn.inject(&mut world);
    }
    check_convergence(&mut world);
    world
}

/// Ends all faults. Then a leader has to be established, all servers have to follow it and to deliver its proposals,
/// and it has to keep leading.
fn check_convergence(world: &mut World) {
    world.network.heal();
    world.config.latency_ms = (0, 2);
    world.config.disk_ms = (0, 2);
    world.config.forged_per_mille = 0;
    for id in world.ids() {
        world.server(id).paused_until_ms = 0;
        if world.zab(id).is_none() {
            world.start(id);
        }
    }
    faults::check_all_links(world);
    let settled = world.run_until(CONVERGENCE_MS, World::is_settled);
    assert!(settled, "Liveness: the servers do not converge: {:?}", state(world));
    // A transfer, a new epoch or the cut of a connection may still be in progress.
    world.run(500);
    assert!(world.run_until(2_000, World::is_settled), "Liveness: the servers do not converge: {:?}", state(world));
    let leader = world.leader().unwrap();
    let mut last = Zxid::ZERO;
    for _ in 0..3 {
        last = propose_probe(world);
        world.run(20);
    }
    assert!(world.run_until(2_000, World::is_settled), "Liveness: the probes are not delivered: {:?}", state(world));
    assert!(world.oracle.acknowledged >= last, "Liveness: a probe was lost");
    // Even without faults, a new epoch may begin: when the counter reaches a low maximum, or to readmit an amnesiac
    // server.
    if world.config.counter_soft_max > 100 {
        let are_all_voters =
            world.servers.values().all(|server| server.disk.voting_status == quorate_zab::VotingStatus::Voter);
        let epoch = world.zab(leader).unwrap().epoch();
        world.run(1_000);
        let is_stable = world.leader() == Some(leader) && world.zab(leader).unwrap().epoch() == epoch;
        assert!(is_stable || !are_all_voters, "Stability: leadership changed without faults: {:?}", state(world));
    }
}

/// Proposes a txn as soon as there is a leader that accepts it. A leader accepts none while it begins a new epoch or
/// transfers leadership.
fn propose_probe(world: &mut World) -> Zxid {
    let until_ms = world.now_ms + 2_000;
    loop {
        if let Some(zxid) = world.leader().and_then(|leader| world.propose(leader, b"probe")) {
            return zxid;
        }
        assert!(world.now_ms < until_ms, "Liveness: no leader accepts a probe: {:?}", state(world));
        world.run(1);
    }
}

/// The state of each server, for the message of a failed assertion.
fn state(world: &World) -> Vec<String> {
    let describe = |(id, server): (&ServerId, &crate::world::Server)| match &server.zab {
        Some(zab) => format!(
            "{}: {:?} {:?} of {:?}, epoch {}, promised {:?}, log {:?}, delivered {:?}, {:?}",
            id.0,
            zab.role(),
            zab.phase(),
            zab.leader().map(|leader| leader.0),
            zab.epoch().0,
            zab.promise_and_voting_status(),
            zab.history().last(),
            zab.history().delivered(),
            zab.history().configs().map(|configs| configs.voters().map(|voter| voter.0).collect::<Vec<_>>()),
        ),
        None => format!("{}: down", id.0),
    };
    world.servers.iter().map(describe).collect()
}

/// Returns the name of the invariant that the message of a panic begins with.
pub(crate) fn violated_invariant(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
    let text = text.unwrap_or("?");
    let text = text.strip_prefix("assertion `left == right` failed: ").unwrap_or(text);
    let name = text.split(':').next().unwrap_or("?");
    let is_named = !name.contains(' ') && name.len() < 40;
    if is_named { name.to_owned() } else { text.chars().take(100).collect() }
}
