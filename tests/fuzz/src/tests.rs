//! Runs each target with its seeds, and with seeded random input. `QUORATE_TEST_SCALE` multiplies the inputs, and
//! `PROPTEST_RNG_SEED` chooses others.

use std::cell::RefCell;
use std::sync::Once;

use fastrand::Rng;

use crate::deployment::stop_deployment;
use crate::targets::connection::stop_instance;
use crate::{TARGETS, hits};

thread_local! {
    static INPUT: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Tokio would catch the panic of a server's task, and the test would go on.
fn abort_on_panic() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| {
            print(info);
            INPUT.with_borrow(|input| eprintln!("the input: {}", input.escape_ascii()));
            std::process::abort();
        }));
    });
}

fn number_in(variable: &str) -> u64 {
    std::env::var(variable).map_or(1, |text| text.parse().unwrap())
}

/// Runs the seeds, and then `count` inputs that `make_input` derives from them.
fn check(name: &str, count: u64, make_input: fn(&[u8], &mut Rng) -> Vec<u8>) {
    abort_on_panic();
    let target = TARGETS.iter().find(|target| target.name == name).unwrap();
    let seeds = (target.seeds)();
    let mut random = Rng::with_seed(number_in("PROPTEST_RNG_SEED"));
    let derived = seeds.iter().cycle().map(|seed| make_input(seed, &mut random));
    for input in seeds.iter().cloned().chain(derived.take((count * number_in("QUORATE_TEST_SCALE")) as usize)) {
        INPUT.set(input.clone());
        (target.run)(&input);
    }
    INPUT.take();
    // The end of the thread would leave the data of the servers behind.
    stop_deployment();
    stop_instance();
    for (operation, outcomes) in hits::so_far() {
        println!("{operation}: {outcomes:?}");
    }
}

/// The seed of an API chooses the operation and the caller. Random choices follow, between zeros for ordinary ones.
fn extend(seed: &[u8], random: &mut Rng) -> Vec<u8> {
    let density = random.f32();
    let choices = std::iter::repeat_with(|| if random.f32() < density { random.u8(..) } else { 0 });
    seed.iter().copied().chain(choices.take(256)).collect()
}

fn mutate(seed: &[u8], random: &mut Rng) -> Vec<u8> {
    let mut input = seed.to_vec();
    for _ in 0..random.usize(1..4) {
        let place = random.usize(..input.len());
        input[place] = random.choice([0, 1, 0x7f, 0xff, random.clone().u8(..)]).unwrap();
    }
    input
}

fn assert_hit(operation: &str, outcome: &str) {
    let hits = hits::so_far();
    assert!(hits.get(operation).is_some_and(|outcomes| outcomes.contains_key(outcome)), "no {operation}: {outcome}");
}

/// Checks that the requests get past the checks of their envelopes and their callers.
fn assert_most_operations_succeed(is_of_api: fn(&str) -> bool) {
    let mut hits = hits::so_far();
    hits.retain(|operation, _| is_of_api(operation));
    for outcome in ["succeeded with a token", "succeeded without a token"] {
        let count = hits.values().filter(|outcomes| outcomes.contains_key(outcome)).count();
        assert!(count * 2 > hits.len(), "only {count} of {} operations have {outcome}", hits.len());
    }
}

#[test]
fn no_grpc_call_causes_a_panic() {
    check("grpc", 4_000, extend);
    assert_most_operations_succeed(|operation| operation.starts_with("/quorate.v1."));
}

#[test]
fn no_http_request_causes_a_panic() {
    check("http", 4_000, extend);
    assert_most_operations_succeed(|operation| operation.contains(" /v1/"));
}

#[test]
fn no_zookeeper_message_causes_a_panic() {
    check("codec", 1_000, mutate);
    check("connection", 200, mutate);
    assert_hit("Multi", "decoded");
    assert_hit("Create", "succeeded");
}

#[test]
fn no_token_causes_a_panic() {
    check("tokens", 500, mutate);
    assert_hit("token", "accepted");
}

#[test]
fn no_message_of_a_peer_causes_a_panic() {
    check("peers", 1_000, extend);
    for operation in ["message of a leader", "message of a learner", "notification", "txn"] {
        assert_hit(operation, "decoded");
    }
}

#[test]
fn no_backup_causes_a_panic() {
    check("backups", 100, mutate);
    assert_hit("backup", "restored");
}

#[test]
fn no_export_causes_a_panic() {
    check("exports", 100, mutate);
    assert_hit("import --dry-run --existing overwrite", "succeeded");
}
