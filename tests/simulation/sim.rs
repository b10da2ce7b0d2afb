//! The simulator: an ensemble of servers with its clients, network and disks, on a simulated clock. The seed of a run
//! determines all events.
//!
//! The replicas, their scheduler, the work of the disk threads and the storage are production code. The simulated disks
//! lose unsynced data, tear writes, fail and fill up. The simulated network has distances and rates, loses messages,
//! and is partitioned. A seed first draws the kinds and rates of its faults, then everything else. At the end all
//! faults stop, and the ensemble has to recover.
//!
//! | file | holds |
//! | --- | --- |
//! | `swarm` | the configuration that a seed draws first |
//! | `decisions` | what the servers have decided and why, which a failing seed prints |
//! | `world` | the clock, the event queue, and the trace |
//! | `server` | a machine with its disk, its clocks and its process |
//! | `driver` | the starts, the crashes and the disk threads of a server |
//! | `turn` | the turns of a server, as its own scheduler decides them |
//! | `api` | the connections of a server's clients |
//! | `confirmations` | the thread that records the last batch of an idle server as durable |
//! | `network` | the state of the network between servers |
//! | `peer_traffic` | messages between servers |
//! | `transfer` | snapshot transfers |
//! | `clients` | clients that write, read and watch |
//! | `connections` | how clients connect, leave, send requests and read deliveries |
//! | `anonymous_reader` | a client that reads in unary calls |
//! | `contender` | clients that compete for a lock by the rules of the client libraries |
//! | `administrator` | a client that changes the members and transfers leadership |
//! | `restorer` | a client that takes and restores backups |
//! | `backup` | the content of a backup |
//! | `client_links` | the network between clients and servers: latency, cuts, late requests |
//! | `faults` | fault injection |
//! | `flips` | bits that flip in the memory of a server, and its repair |
//! | `foreign_disks` | disks from another founding under the same name |
//! | `bad_servers` | scripted runs with these two faults |
//! | `offline` | what an operator does to the disk of a stopped server, such as `quorate recover` |
//! | `recoveries` | scripted runs in which a recovered server meets the old members |
//! | `coverage` | the number of faults for each role of a server |
//! | `slow_disks` | ensembles whose only fault are slow disks |
//! | `pipelines` | clients that send many requests without waiting |
//! | `progress` | ensembles on slow links and in partial partitions, which have to keep serving |
//! | `races` | scripted runs for moments that random faults hardly ever bring about |
//! | `takeover` | ensembles that take over a model of ZooKeeper, and give it back |
//! | `quiescence` | checks that the ensemble recovers when faults stop |
//! | `invariants` | the invariants, and where each is checked |
//! | `regression_seeds` | seeds that have found errors |
//! | `mutations` | deliberate errors, in builds of `tests/mutations/run` only |
//!
//! `QUORATE_SIM_SEED=n` runs seed `n` and prints its trace. `QUORATE_SIM_SEEDS=n` runs the regression seeds,
//! and then `n` seeds from `QUORATE_SIM_FIRST` (default 0) on.

mod administrator;
mod anonymous_reader;
mod api;
mod backup;
mod bad_servers;
mod client_links;
mod clients;
mod confirmations;
mod connections;
mod contender;
mod coverage;
mod decisions;
mod driver;
mod faults;
mod flips;
mod foreign_disks;
mod invariants;
#[cfg(quorate_mutations)]
mod mutations;
mod network;
mod offline;
mod peer_traffic;
mod pipelines;
mod progress;
mod quiescence;
mod races;
mod recoveries;
mod regression_seeds;
mod restorer;
mod resumption;
mod server;
mod slow_disks;
mod swarm;
mod takeover;
mod transfer;
mod turn;
mod world;

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind};

use quorate_simulation::report;

use self::world::{RunSummary, World};
use crate::seeds::run_all;

/// Default number of seeds, which `QUORATE_TEST_SCALE` multiplies.
const SEEDS: u64 = 500;

/// Seeds that are multiples of this number run twice, to check that both runs are equal.
const REPEAT_INTERVAL: u64 = 10;

/// Events that have to occur in twice [`SEEDS`] seeds, as `tests/run` has: a fault that never occurred is untested.
const REQUIRED_EVENTS: &[&str] = &[
    "crash x leading",
    "crash x following",
    "power loss x leading",
    "power loss x following",
    "disk errors",
    "full disk x leading",
    "small disks full",
    "small disks with space again",
    "damaged data removed to free space",
    "torn tails truncated",
    "snapshots",
    "restarts from a snapshot",
    "snapshots installed",
    "disk lost x following",
    "isolated x leading",
    "one way x leading",
    "pause x leading",
    "clients left without notice",
    "client links cut",
    "late requests",
    "deposed x leading",
    "damaged data discarded",
    "members changed",
    "new servers that vote",
    "removed servers that keep running",
    "addresses accepted",
    "addresses refused",
    "leadership transferred",
    "restores finished",
    "restores dropped",
    "backups of another ensemble restored",
    "clients with a tenant",
    "last batches damaged",
    "crashes during a confirmation",
    "locks acquired",
    "slow syncs",
    "parts of messages",
    "hole x leading",
    "handoffs for log recovery",
    "flip x leading",
    "flip x following",
    "unsound x leading",
    "outvoted x leading",
    "outvoted x following",
    "foreign disk x leading",
    "foreign disk x following",
    "foreign disks ahead",
    "foreign disks behind",
    "foreign servers halted",
    "recovered x leading",
    "recovered x following",
    "recoveries overruled",
    "recoveries undone by the operator",
    "flipped record x leading",
    "checks of all files",
    "trees of the past",
    "full_disk",
    "closed_by_owner",
    "ended_by_operator",
    "expired_disconnected",
    "expired_silent",
    "expired_unrenewed",
    "expired_server_lost",
    "expired_unheard",
    "backup_restored",
    "transfer_leadership",
    "reconfigure",
    "restore",
];

fn repeat_command(seed: u64) -> String {
    format!("QUORATE_SIM_SEED={seed} cargo test -p quorate-simulation -- sim:: --nocapture")
}

/// Runs a seed. The error is the beginning of its failure message.
fn run(seed: u64) -> Result<RunSummary, String> {
    let run = || {
        let first = World::new(seed).run();
        if seed.is_multiple_of(REPEAT_INTERVAL) {
            assert_eq!(World::new(seed).run(), first, "Deterministic: two runs of seed {seed} differ");
        }
        first
    };
    catch_unwind(AssertUnwindSafe(run)).map_err(|panic| {
        eprintln!("seed {seed} failed; repeat it with\n  {}", repeat_command(seed));
        failure_summary(&*panic)
    })
}

/// The beginning of a failure message, which names the violated invariant. `NoPanic` stands for assertions of the
/// servers themselves.
pub(crate) fn failure_summary(panic: &(dyn std::any::Any + Send)) -> String {
    let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
    let text = text.unwrap_or("?").lines().next().unwrap_or_default();
    // `assert_eq` and `assert_ne` print this text before the message.
    let text = text.trim_start_matches("assertion `left ").trim_start_matches("== right` failed: ");
    let text = text.trim_start_matches("!= right` failed: ");
    let is_name = |name: &str| name.starts_with(|letter: char| letter.is_ascii_uppercase()) && !name.contains(' ');
    let has_name = text.split_once(": ").is_some_and(|(name, _)| is_name(name));
    let text = if has_name { text.to_owned() } else { format!("NoPanic: {text}") };
    text.chars().take(110).collect()
}

pub(crate) fn number_from_env(variable: &str) -> Option<u64> {
    std::env::var(variable).ok().map(|text| text.parse().unwrap_or_else(|_| panic!("{variable} is not a number")))
}

#[test]
fn ensemble_survives_random_faults() {
    if let Some(seed) = number_from_env("QUORATE_SIM_SEED") {
        println!("{:#?}", World::new(seed).with_printed_trace().run());
        return;
    }
    let seeds = number_from_env("QUORATE_SIM_SEEDS").unwrap_or(SEEDS * report::scale() as u64);
    let first = number_from_env("QUORATE_SIM_FIRST").unwrap_or(0);
    let all = regression_seeds::SEEDS.iter().map(|(seed, _)| *seed).chain(first..first + seeds);
    let (summaries, effort) = run_all("simulator", all, run);
    let mut counts: BTreeMap<String, u64> = BTreeMap::new();
    let simulated_ms: u64 = summaries.iter().map(|summary| summary.simulated_ms).sum();
    let traces = summaries.iter().fold(0_u64, |hash, summary| hash.rotate_left(1) ^ summary.trace);
    for (name, count) in summaries.into_iter().flat_map(|summary| summary.counts) {
        *counts.entry(name).or_default() += count;
    }
    report::note(&format!("simulator: {seeds} seeds, {} simulated s in {effort}", simulated_ms / 1000));
    report::note(&format!("simulator: {counts:?}"));
    // A change that is meant to keep the behaviour of the replica keeps this hash.
    report::note(&format!("simulator: the hash of all traces is {traces:016x}"));
    for name in REQUIRED_EVENTS {
        assert!(seeds < SEEDS || counts.get(*name).is_some_and(|count| *count > 0), "{name}: never in {seeds} seeds");
    }
}
