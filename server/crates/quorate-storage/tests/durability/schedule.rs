//! Random schedules: after every crash, the directory holds the data of all operations that were reported as done. The
//! only other data can be that of an operation that was interrupted, or that found no space.
//!
//! A failing test prints the command that repeats its seed. `SEEDS=100000` sets the number of seeds.

use super::run::{Run, Totals};

/// Enough for every kind of fault in every kind of operation. Takes a few seconds.
const SEEDS: u64 = 100;

#[test]
fn reported_operations_survive_random_schedules() {
    let number = |name| std::env::var(name).ok().map(|value| value.parse::<u64>().unwrap());
    let seeds = match number("SEED") {
        Some(seed) => seed..seed + 1,
        None => 0..number("SEEDS").unwrap_or(SEEDS),
    };
    let mut totals = Totals::default();
    for seed in seeds.clone() {
        let on_panic = RepeatCommand { seed };
        totals.add(&Run::new(seed).run());
        std::mem::forget(on_panic);
    }
    if seeds.end - seeds.start >= SEEDS {
        totals.check();
    }
}

/// When dropped, prints the command that repeats a seed.
struct RepeatCommand {
    seed: u64,
}

impl Drop for RepeatCommand {
    fn drop(&mut self) {
        eprintln!("repeat with: SEED={} cargo test -p quorate-storage reported_operations", self.seed);
    }
}
