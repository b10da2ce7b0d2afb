//! Counts how far the inputs get. A fuzzer that never gets past the headers has tested nothing.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_sync::Mutex;

const REPORT_INTERVAL: Duration = Duration::from_secs(240);

/// How often each operation had each outcome.
pub type Hits = BTreeMap<String, BTreeMap<&'static str, u64>>;

static HITS: Mutex<Hits> = Mutex::new(BTreeMap::new());
static LAST_REPORT: Mutex<Option<Instant>> = Mutex::new(None);

pub(crate) fn count(operation: impl Into<String>, outcome: &'static str) {
    *HITS.lock().entry(operation.into()).or_default().entry(outcome).or_default() += 1;
}

pub(crate) fn count_response(operation: &str, has_succeeded: bool, has_token: bool) {
    let outcome = match (has_succeeded, has_token) {
        (true, true) => "succeeded with a token",
        (true, false) => "succeeded without a token",
        (false, _) => "other response",
    };
    count(operation, outcome);
}

#[must_use]
pub fn so_far() -> Hits {
    HITS.lock().clone()
}

pub fn report_at_intervals() {
    let mut last = LAST_REPORT.lock();
    if last.get_or_insert_with(Instant::now).elapsed() >= REPORT_INTERVAL {
        *last = None;
        for (operation, outcomes) in so_far() {
            eprintln!("{operation}: {outcomes:?}");
        }
    }
}
