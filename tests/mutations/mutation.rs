//! Mutation testing: deliberate errors that tests enable one at a time, to check that the tests find them.
//!
//! `tests/mutations/run` adds this module to `quorate-types` in a patched copy of the repository. The patched code
//! calls [`mutated`] with the name of its error.

extern crate std;

use alloc::borrow::ToOwned;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::LazyLock;

use xxhash_rust::xxh3::xxh3_64;

/// Hash of the name of the enabled mutation; 0 if no mutation is enabled. A process begins with the one in the
/// environment variable `MUTATION`.
static ENABLED: LazyLock<AtomicU64> =
    LazyLock::new(|| AtomicU64::new(std::env::var("MUTATION").map_or(0, |name| xxh3_64(name.as_bytes()))));

/// Whether the code of the enabled mutation has run.
static REACHED: AtomicBool = AtomicBool::new(false);

/// Whether the mutation `name` is enabled.
#[must_use]
pub fn mutated(name: &str) -> bool {
    let enabled = ENABLED.load(Ordering::Relaxed);
    let is_enabled = enabled != 0 && enabled == xxh3_64(name.as_bytes());
    if is_enabled {
        REACHED.store(true, Ordering::Relaxed);
    }
    is_enabled
}

/// Enables each mutation (name and description) in turn, and checks that the tests find it: `first_failure` has to
/// return a seed that fails, and `failure` has to return `None` for the same seed without the mutation. Reports at
/// least one line for each mutation. Returns the names of the mutations that fail this check.
pub fn run_mutations<'a>(
    mutations: impl Iterator<Item = &'a (&'a str, &'a str)>,
    first_failure: impl Fn() -> Option<(u64, String)>,
    failure: impl Fn(u64) -> Option<String>,
    report: impl Fn(String),
) -> Vec<String> {
    let mut failed = Vec::new();
    for (name, description) in mutations {
        enable(Some(name));
        let found = first_failure();
        let is_reached = REACHED.load(Ordering::Relaxed);
        enable(None);
        let Some((seed, invariant)) = found else {
            let why = if is_reached { "" } else { ", because its code has not run" };
            report(format!("{name:<28} NOT FOUND{why}: {description}"));
            failed.push((*name).to_owned());
            continue;
        };
        report(format!("{name:<28} seed {seed:>5}  {invariant}"));
        if let Some(invariant) = failure(seed) {
            report(format!("{name:<28} seed {seed} also fails without the mutation: {invariant}"));
            failed.push((*name).to_owned());
        }
    }
    failed
}

/// Enables one mutation in the whole process, and disables all others.
fn enable(name: Option<&str>) {
    REACHED.store(false, Ordering::Relaxed);
    ENABLED.store(name.map_or(0, |name| xxh3_64(name.as_bytes())), Ordering::Relaxed);
}
