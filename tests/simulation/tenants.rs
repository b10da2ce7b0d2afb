//! Isolation: clients see nothing of tenants other than their own.
//!
//! A seed determines a history of two tenants, of clients without a tenant, and of operators, who also create and
//! delete a third tenant. The history runs through a real replica. Then it runs again for each group of clients without
//! the others, and the group has to receive the same. Clients of a tenant also try to leave it: by paths, by the
//! sessions of the other tenant, and by operations for operators.
//!
//! | file | holds |
//! | --- | --- |
//! | `history` | the turns that a seed draws, and who takes part in a run |
//! | `group` | the clients of one tenant |
//! | `client` | one client |
//! | `requests` | the random requests of a client |
//! | `operator` | changes of one tenant |
//! | `standalone` | the server |
//! | `view` | what a group receives, and the comparison of two runs |
//!
//! `QUORATE_SIM_SEED=n` runs seed `n` and prints what each group sends and receives. `QUORATE_SIM_SEEDS=n` runs `n`
//! seeds, the first of which is `QUORATE_SIM_FIRST` (default 0).

mod client;
mod group;
mod history;
mod operator;
mod requests;
mod standalone;
mod view;

use std::collections::BTreeMap;
use std::panic::catch_unwind;

use quorate_simulation::report;

use self::history::{GROUPS, Participants};
use crate::seeds::run_all;
use crate::sim::{failure_summary, number_from_env};

/// Default number of seeds, which `QUORATE_TEST_SCALE` multiplies.
const SEEDS: u64 = 400;

/// Deliveries that have to occur in a run of [`SEEDS`] seeds or more: without them, the test would show too little.
const REQUIRED_DELIVERIES: &[&str] = &[
    "replies",
    "items with events",
    "events of ZooKeeper watches",
    "parts of trees",
    "ended sessions",
    "AUTH_FAILED",
    "BAD_VERSION",
    "NODE_EXISTS",
    "NO_AUTH",
    "QUOTA_EXCEEDED",
    "SESSION_EXPIRED",
];

/// Number of deliveries of each kind.
type Counts = BTreeMap<&'static str, u64>;

/// Runs the history of a seed with all clients, and then for each group alone. The error is the first difference.
fn compare_runs(seed: u64, is_printed: bool) -> Result<Counts, String> {
    let mut counts = Counts::new();
    let together = history::run(seed, &Participants::ALL, is_printed);
    for (group, view) in together.iter().enumerate() {
        let alone = &history::run(seed, &Participants::only(group), false)[group];
        view.compare(alone).map_err(|difference| {
            let clients = match group + 1 < GROUPS {
                true => format!("clients of the tenant {}", history::tenant_of(group)),
                false => "clients without a tenant".to_owned(),
            };
            format!("Isolation: {clients} see what others do\n{difference}")
        })?;
        for (kind, count) in view.counts() {
            *counts.entry(*kind).or_default() += count;
        }
    }
    Ok(counts)
}

/// Runs a seed. The error also describes a failed assertion of the server.
fn run(seed: u64) -> Result<Counts, String> {
    let is_printed = false;
    catch_unwind(|| compare_runs(seed, is_printed)).unwrap_or_else(|panic| Err(failure_summary(&*panic)))
}

/// The first line of the failure of a seed, if it fails.
#[cfg(quorate_mutations)]
pub(crate) fn failure(seed: u64) -> Option<String> {
    run(seed).err().map(|failure| failure.lines().next().unwrap_or_default().to_owned())
}

#[test]
fn clients_see_nothing_of_other_tenants() {
    if let Some(seed) = number_from_env("QUORATE_SIM_SEED") {
        let is_printed = true;
        match compare_runs(seed, is_printed) {
            Ok(counts) => println!("{counts:#?}"),
            Err(difference) => panic!("{difference}"),
        }
        return;
    }
    let seeds = number_from_env("QUORATE_SIM_SEEDS").unwrap_or(SEEDS * report::scale() as u64);
    let first = number_from_env("QUORATE_SIM_FIRST").unwrap_or(0);
    let (runs, _) = run_all("tenants", first..first + seeds, |seed| {
        let repeat = format!("QUORATE_SIM_SEED={seed} cargo test -p quorate-simulation -- tenants:: --nocapture");
        run(seed).map_err(|failure| format!("repeat it with\n  {repeat}\n{failure}"))
    });
    let mut counts = Counts::new();
    for (kind, count) in runs.into_iter().flatten() {
        *counts.entry(kind).or_default() += count;
    }
    report::note(&format!("tenants: {seeds} histories, deliveries: {counts:?}"));
    for kind in REQUIRED_DELIVERIES {
        assert!(seeds < SEEDS || counts.contains_key(kind), "{kind}: never in {seeds} seeds");
    }
}
