//! Runs the seeds of a random test on all cores, and reports its progress.

use std::fmt::{self, Display};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Instant;

use quorate_simulation::report;

/// The run stops after this number of failed seeds.
const FAILURES_MAX: usize = 20;

/// A run reports its progress at most this many times.
const REPORTS_MAX: usize = 100;

/// How long a run has taken.
pub(crate) struct Effort {
    seconds: f64,
    processor_seconds: f64,
}

impl Display for Effort {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{:.0} s of {} cores ({:.0} processor s)", self.seconds, cores(), self.processor_seconds)
    }
}

pub(crate) fn cores() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from)
}

/// Returns the result of `run` for each seed, in the order of the seeds.
///
/// # Panics
/// With the errors of `run`, if a seed fails.
pub(crate) fn run_all<T: Send>(
    test: &str,
    seeds: impl IntoIterator<Item = u64>,
    run: impl Fn(u64) -> Result<T, String> + Sync,
) -> (Vec<T>, Effort) {
    let began = Instant::now();
    let seeds: Vec<u64> = seeds.into_iter().collect();
    let next = AtomicUsize::new(0);
    let failures = AtomicUsize::new(0);
    let work = || {
        let mut runs = Vec::new();
        let before = processor_seconds();
        while failures.load(Ordering::Relaxed) < FAILURES_MAX
            && let index = next.fetch_add(1, Ordering::Relaxed)
            && let Some(seed) = seeds.get(index)
        {
            let result = run(*seed);
            failures.fetch_add(usize::from(result.is_err()), Ordering::Relaxed);
            runs.push((index, result));
            if (index + 1).is_multiple_of(seeds.len().div_ceil(REPORTS_MAX)) {
                let failed = failures.load(Ordering::Relaxed);
                report::progress(&format!("{test}: {} of {} seeds, {failed} failed", index + 1, seeds.len()));
            }
        }
        (runs, processor_seconds() - before)
    };
    let by_thread: Vec<_> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..cores()).map(|_| scope.spawn(work)).collect();
        threads.into_iter().map(|thread| thread.join().expect("panics of seeds are caught")).collect()
    });
    let processor_seconds = by_thread.iter().map(|(_, seconds)| seconds).sum();
    let mut runs: Vec<_> = by_thread.into_iter().flat_map(|(runs, _)| runs).collect();
    runs.sort_by_key(|(index, _)| *index);

    let mut results = Vec::new();
    let mut failed = Vec::new();
    for (index, result) in runs {
        match result {
            Ok(result) => results.push(result),
            Err(failure) => failed.push(format!("seed {}: {failure}", seeds[index])),
        }
    }
    assert!(failed.is_empty(), "failed seeds:\n{}", failed.join("\n"));
    (results, Effort { seconds: began.elapsed().as_secs_f64(), processor_seconds })
}

/// Processor time of this thread in seconds, or elapsed time where the kernel does not report it.
fn processor_seconds() -> f64 {
    static BEGAN: LazyLock<Instant> = LazyLock::new(Instant::now);
    let on_processor = std::fs::read_to_string("/proc/thread-self/schedstat");
    let nanoseconds = on_processor.ok().and_then(|text| text.split(' ').next()?.parse::<f64>().ok());
    nanoseconds.map_or_else(|| BEGAN.elapsed().as_secs_f64(), |nanoseconds| nanoseconds / 1e9)
}

#[test]
fn results_are_in_the_order_of_their_seeds() {
    let (results, _) = run_all("order", (0..50).rev(), Ok);
    assert_eq!(results, Vec::from_iter((0..50).rev()));
}

#[test]
#[should_panic(expected = "failed seeds:\nseed 17: odd")]
fn one_failed_seed_fails_the_run() {
    run_all("failure", [4, 17, 8], |seed| if seed == 17 { Err("odd".to_owned()) } else { Ok(()) });
}
