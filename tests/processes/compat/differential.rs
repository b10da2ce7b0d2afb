//! Differential testing: sends the same random sequences of requests to a real ZooKeeper and to Quorate. Clients must
//! observe the same with both, except for intended differences.
//!
//! | file | holds |
//! | --- | --- |
//! | `step` | the steps of a sequence |
//! | `generator` | generates a sequence from a seed |
//! | `run` | runs a sequence on one server |
//! | `observation` | the messages that clients receive, split into fields |
//! | `compare` | compares the observations on two servers |
//! | `pair` | runs a sequence on both servers, and shrinks a sequence for which they differ |
//! | `known_differences` | intended differences |
//!
//! `QUORATE_COMPAT_SEED=n` runs and prints only the sequence of seed n, `QUORATE_COMPAT_SEEDS=n` runs n sequences.
//! `QUORATE_COMPAT_SUBJECT=zookeeper` compares ZooKeeper with itself: each difference is then an error of the test.

mod compare;
mod generator;
mod known_differences;
mod observation;
mod pair;
mod run;
mod step;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use futures_util::future::join_all;
use quorate_jute::OpCode;
use quorate_simulation::report;

use self::compare::Comparison;
use self::generator::Generator;
use self::known_differences::KNOWN;
use self::pair::Pair;
use self::step::{Action, RawRequest, Step};
use super::servers::Servers;

/// Default number of sequences. `QUORATE_TEST_SCALE` multiplies it.
const SEQUENCES: u64 = 1_000;

/// Maximum number of sequences that run at a time.
const CONCURRENCY: usize = 16;

/// Maximum number of kinds of differences for which a sequence is shrunk and printed.
const KINDS_MAX: usize = 30;

/// Operations that never succeed in a sequence: a check is valid only within a multi, sequences contain no pings, and
/// both servers reject reconfigurations. All others must succeed at least once in [`SEQUENCES`] sequences.
const NEVER_SUCCEEDING: &[OpCode] = &[OpCode::Check, OpCode::Ping, OpCode::Reconfig];

/// Values of `KeeperException.Code`. Each must occur at least once in [`SEQUENCES`] sequences.
const ERRORS: &[i32] = &[-5, -6, -8, -101, -102, -103, -108, -110, -111, -114, -115, -121, -123, -125];

/// Totals over several sequences.
#[derive(Default)]
struct Totals {
    steps: usize,
    /// Number of observations that were compared.
    compared: usize,
    /// Number of occurrences of each of [`KNOWN`].
    known: [usize; KNOWN.len()],
    /// Pairs of opcode and error code in replies. The error code is 0 for a success.
    outcomes: BTreeSet<(i32, i32)>,
    /// For each failed sequence: the kind of its difference, its seed, and the steps up to the difference.
    failed: Vec<(String, u64, Vec<Step>)>,
}

impl Totals {
    fn add(&mut self, other: Totals) {
        self.steps += other.steps;
        self.compared += other.compared;
        self.known.iter_mut().zip(other.known).for_each(|(sum, count)| *sum += count);
        self.outcomes.extend(other.outcomes);
        self.failed.extend(other.failed);
    }

    /// A missing outcome means that the generator no longer covers a case.
    fn assert_all_outcomes_occurred(&self) {
        for opcode in OpCode::ALL.iter().filter(|opcode| !NEVER_SUCCEEDING.contains(opcode)) {
            assert!(self.outcomes.contains(&(opcode.number(), 0)), "{opcode:?} never succeeded");
        }
        for error in ERRORS {
            assert!(self.outcomes.iter().any(|(_, seen)| seen == error), "no request failed with error {error}");
        }
    }
}

/// Only one in thousands of random sequences has such a request.
#[tokio::test]
async fn truncated_credentials_are_treated_as_by_zookeeper() {
    let servers = Servers::start().await;
    let pair = Pair::new(servers.zookeeper(), servers.quorate());
    for opcode in [OpCode::Auth, OpCode::Sasl] {
        let request = RawRequest { opcode: opcode.number(), body: vec![0, 0, 0, 6].into() };
        let (comparison, description) = pair.describe(&[Step { client: 0, action: Action::Send(vec![request]) }]).await;
        assert_eq!(comparison.first_difference, None, "{description}");
    }
}

#[tokio::test]
async fn random_requests_behave_as_with_zookeeper() {
    let number_from_env = |name| std::env::var(name).ok().map(|text| text.parse::<u64>().unwrap());
    let servers = Servers::start().await;
    let pair = Pair::new(servers.zookeeper(), servers.quorate());
    if let Some(seed) = number_from_env("QUORATE_COMPAT_SEED") {
        let (comparison, description) = pair.describe(&Generator::sequence(seed)).await;
        println!("{description}");
        assert_eq!(comparison.first_difference, None, "the servers differ");
        return;
    }
    let seeds = number_from_env("QUORATE_COMPAT_SEEDS").unwrap_or(SEQUENCES * report::scale() as u64);
    let began = Instant::now();
    let next = AtomicU64::new(0);
    let workers = join_all((0..CONCURRENCY).map(async |_| {
        let mut totals = Totals::default();
        loop {
            let seed = next.fetch_add(1, Ordering::Relaxed);
            if seed >= seeds {
                return totals;
            }
            let steps = Generator::sequence(seed);
            let Comparison { compared, outcomes, known, first_difference } = pair.compare(&steps).await;
            let failed = first_difference.map(|(index, kind)| (kind, seed, steps[..=index].to_vec()));
            let steps = steps.len();
            let outcomes = outcomes.into_iter().collect();
            totals.add(Totals { steps, compared, known, outcomes, failed: failed.into_iter().collect() });
        }
    }));
    let mut totals = Totals::default();
    workers.await.into_iter().for_each(|worker| totals.add(worker));
    // A difference ends the comparison of its sequence, so outcomes may be missing after one.
    if seeds >= SEQUENCES && totals.failed.is_empty() {
        totals.assert_all_outcomes_occurred();
    }
    let Totals { steps, compared, known, outcomes: _, failed } = totals;
    let seconds = began.elapsed().as_secs();
    report::note(&format!(
        "compared with ZooKeeper: {seeds} sequences, {steps} steps, {compared} observations compared, in {seconds} s"
    ));
    for (known, count) in KNOWN.iter().zip(known) {
        report::note(&format!("  {count} x intended difference: {}", known.reason));
    }
    // Of each kind of difference, shrinks only the shortest sequence.
    let mut kinds: BTreeMap<&str, Vec<(u64, &[Step])>> = BTreeMap::new();
    for (kind, seed, steps) in &failed {
        kinds.entry(kind).or_default().push((*seed, steps));
    }
    for (kind, sequences) in &kinds {
        println!("{} x {kind}", sequences.len());
    }
    for (kind, sequences) in kinds.iter().take(KINDS_MAX) {
        let (seed, steps) = sequences.iter().min_by_key(|(_, steps)| steps.len()).unwrap();
        let shrunk = pair.shrink(steps, kind).await;
        println!("{kind}: QUORATE_COMPAT_SEED={seed}, shrunk from {} steps:\n{shrunk}", steps.len());
    }
    assert!(failed.is_empty(), "the servers differ in {} sequences", failed.len());
}
