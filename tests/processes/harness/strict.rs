//! Promises of time, rates and peaks of memory. They hold for the optimized program on a machine that does nothing
//! else, so `tests/run --long` checks them there, without a margin. Other runs of a test check only its outcomes.
//!
//! `--long` finds these tests by their names, which begin with `strict_`. Any other test fails if it uses this module,
//! because no tier would check its limits.

use std::fmt::Debug;

use quorate_simulation::report;

use super::own_network::test_name;

/// Is set in a run that checks limits.
pub(super) const VARIABLE: &str = "QUORATE_TEST_STRICT";

/// Whether this run checks limits.
///
/// # Panics
/// Outside the thread of a test whose name begins with `strict_`.
#[must_use]
pub fn is_on() -> bool {
    let test = test_name();
    assert!(test.contains("::strict_"), "{test} has a limit, so it has to be a test whose name begins with `strict_`");
    std::env::var_os(VARIABLE).is_some()
}

/// Checks an upper limit.
#[track_caller]
pub fn at_most<T: PartialOrd + Debug>(what: &str, measured: T, limit: T) {
    check(measured <= limit, &format!("{what}: {measured:.1?} (at most {limit:.1?})"));
}

/// Checks a lower limit.
#[track_caller]
pub fn at_least<T: PartialOrd + Debug>(what: &str, measured: T, limit: T) {
    check(measured >= limit, &format!("{what}: {measured:.1?} (at least {limit:.1?})"));
}

#[track_caller]
fn check(holds: bool, measurement: &str) {
    if is_on() {
        report::note(measurement);
        assert!(holds, "{measurement}");
    }
}
