//! Deliberate errors in agreement, each of which the random walk has to find. `tests/mutations/run` runs them.

use std::panic::{AssertUnwindSafe, catch_unwind};

use quorate_types::mutation::run_mutations;

use crate::walk::{violated_invariant, walk};

/// Number of seeds within which each error has to be found.
const SEEDS_MAX: u64 = 20_000;

/// The name of each error, and its effect.
const MUTATIONS: &[(&str, &str)] = &[
    ("ack-before-disk", "a follower acknowledges records that are not durable"),
    ("apply-before-commit", "a server delivers its durable records, committed or not"),
    ("commit-by-new-alone", "in the joint phase, a quorum of the new configuration is enough to commit"),
    ("commit-by-old-alone", "in the joint phase, a quorum of the old configuration is enough to commit"),
    ("commit-old-epoch", "records of an older epoch are committed by counting, without a marker"),
    ("common-prefix-by-zxid", "the common prefix of two logs is found by zxid, not by epoch"),
    ("count-amnesiac", "an amnesiac server counts in quorums"),
    ("count-observers", "records on observers count towards a commit"),
    ("epoch-before-disk", "a leader asks for the promise of an epoch that it has not promised durably itself"),
    ("founded-by-majority", "an ensemble begins with a majority of blank disks"),
    ("lead-with-older-log", "a leader goes on although a voter in its quorum has later records"),
    ("marker-without-quorum", "a leader is established before a quorum has its marker"),
    ("new-quorum-leads", "in the joint phase, a quorum of the new configuration is enough to lead and to answer reads"),
    ("old-quorum-leads", "in the joint phase, a quorum of the old configuration is enough to lead and to answer reads"),
    ("promise-before-disk", "a promise is sent before it is durable"),
    ("promise-twice", "an epoch is promised to a second leader"),
    ("read-without-round", "a leader answers a read index without a round of pings"),
    ("readmit-early", "an amnesiac server counts again once it has caught up"),
    ("snap-below-common", "a snapshot replaces later records that both logs have in common"),
    ("votes-unpaced", "servers answer each change of a vote with one of their own, without any pause"),
];

/// Returns the invariant that the walk of a seed violates.
fn failure(seed: u64) -> Option<String> {
    catch_unwind(AssertUnwindSafe(|| walk(seed))).err().map(|panic| violated_invariant(&*panic))
}

#[test]
fn each_is_found() {
    let wanted = std::env::var("QUORATE_MUTATION").unwrap_or_default();
    // Thousands of panics are expected.
    std::panic::set_hook(Box::new(|_| ()));
    let mutations = MUTATIONS.iter().filter(|(name, _)| name.contains(&wanted));
    let first_failure = || (0..SEEDS_MAX).find_map(|seed| Some((seed, failure(seed)?)));
    let wrong = run_mutations(mutations, first_failure, failure, |line| println!("{line}"));
    drop(std::panic::take_hook());
    assert!(wrong.is_empty(), "not found, or not the cause of the failure: {wrong:?}");
}
