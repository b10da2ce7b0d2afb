//! The matrix: applications that hold a lock, in combinations of client, route, addresses, link, traffic and fault.
//!
//! A wrong timeout rarely shows under one circumstance. It takes two or three at once, such as a slow link, a proxy and
//! a server that hangs. So the long test covers all pairs of values, and random combinations. It judges only by what
//! the application sees:
//!
//! - The lock is kept, and waiters keep their places. A client that is frozen for its timeout loses its lock on time.
//! - Writes resume, keep their order, and take effect once.
//! - A cache is current, or says that it is stale.
//! - Every transfer finishes.
//! - A slow ensemble gets no more requests and connections than from the libraries of the last release.
//!
//! With `QUORATE_MATRIX_SERVERS=released` or `QUORATE_MATRIX_LIBRARIES=released`, the previous release takes the place
//! of the code under test. `QUORATE_MATRIX_ONLY` is a regular expression that chooses among the combinations, as they
//! are printed.

mod application;
mod caller;
mod combination;
mod connection;
mod idle_connection;
mod judge;
mod pairs;
mod run;
mod servers;
mod versions;

use std::collections::BTreeMap;
use std::time::Duration;

use quorate_simulation::report;
use quorate_storage::sim::Rng;
use quorate_tests::harness::strict;
use regex::Regex;

use self::caller::TRANSFER_BYTES;
use self::combination::{Addresses, Client, Combination, Failure, Fault, LIBRARIES, Link, Role, Route, Traffic};
use self::run::{Verdict, run};
use self::versions::Versions;

const SESSION_TIMEOUT: Duration = Duration::from_secs(10);

/// The most applications that share an ensemble.
const APPLICATIONS_MAX: usize = 18;

const RANDOM_COMBINATIONS: usize = 40;

const PLAIN: Combination = Combination::PLAIN;

/// A proxy passes some streams to a server that hangs, while others keep the connection busy.
const HIDDEN_SERVER: Combination = Combination {
    route: Route::Http2Proxy,
    addresses: Addresses::One,
    link: Link::OneMbit,
    traffic: Traffic::SteadyReads,
    fault: Fault::Server(Role::Follower, Failure::Frozen),
    ..PLAIN
};

/// A proxy keeps passing new streams to a server that has no leader.
const LEADERLESS_SERVER: Combination = Combination {
    link: Link::EightMbit,
    addresses: Addresses::Three,
    fault: Fault::Server(Role::Follower, Failure::CutOff),
    ..HIDDEN_SERVER
};

/// The server cannot read the pings of a client that is busy reading its replies.
const BUSY_CURATOR: Combination =
    Combination { client: Client::Curator, link: Link::OneMbit, traffic: Traffic::LargeState, ..PLAIN };

/// The reply to a keep-alive waits behind events for most of the session's timeout.
const QUEUED_KEEP_ALIVE: Combination =
    Combination { route: Route::TcpProxy, link: Link::OneMbit, traffic: Traffic::Burst, ..PLAIN };

/// The same with small events, behind a proxy at which a stall could also be the fault of one server.
const BACKLOG: Combination =
    Combination { route: Route::Http2Proxy, traffic: Traffic::SmallEvents, ..QUEUED_KEEP_ALIVE };

/// One value takes longer than the stall timeout.
const SLOW_READ: Combination =
    Combination { route: Route::TcpProxy, link: Link::OneMbit, traffic: Traffic::LargeReads, ..PLAIN };
const SLOW_WRITE: Combination = Combination { traffic: Traffic::LargeWrites, ..SLOW_READ };

/// A gateway knows only the address of a balancer.
fn gateway_behind_balancer() -> Vec<Combination> {
    let gateway = Combination { client: Client::Gateway, addresses: Addresses::One, ..PLAIN };
    let mut combinations = Vec::new();
    for failure in [Failure::Frozen, Failure::CutOff] {
        let fault = Fault::Server(Role::Follower, failure);
        combinations.push(Combination { route: Route::TcpProxy, fault, ..gateway });
        combinations.extend((0..3).map(|rotation| Combination {
            route: Route::Http2Proxy,
            fault,
            rotation,
            ..gateway
        }));
    }
    combinations
}

fn hidden_server() -> Vec<Combination> {
    (0..3).flat_map(|rotation| Combination { rotation, ..HIDDEN_SERVER }.with_each(&LIBRARIES)).collect()
}

fn slow_transfers() -> Vec<Combination> {
    let clients = [&LIBRARIES[..], &[Client::RustUnary]].concat();
    [SLOW_READ.with_each(&clients), SLOW_WRITE.with_each(&clients)].concat()
}

/// The combinations in which a release has failed.
fn fixed() -> Vec<Combination> {
    let queued = [QUEUED_KEEP_ALIVE.with_each(&LIBRARIES), BACKLOG.with_each(&LIBRARIES)].concat();
    [
        hidden_server(),
        LEADERLESS_SERVER.with_each(&LIBRARIES),
        vec![BUSY_CURATOR],
        queued,
        slow_transfers(),
        gateway_behind_balancer(),
    ]
    .concat()
}

fn seed() -> u64 {
    let seed = std::env::var("QUORATE_SEED").map_or(1, |seed| seed.parse().unwrap());
    report::note(&format!("matrix: QUORATE_SEED={seed}"));
    seed
}

/// Runs the combinations, those with the same fault side by side.
async fn judge(combinations: Vec<Combination>, versions: &Versions, rng: &mut Rng) -> Vec<Verdict> {
    let only = Regex::new(&std::env::var("QUORATE_MATRIX_ONLY").unwrap_or_default()).unwrap();
    let mut by_fault = BTreeMap::<String, Vec<Combination>>::new();
    for combination in combinations.into_iter().filter(|it| only.is_match(&it.to_string())) {
        by_fault.entry(format!("{:?}", combination.fault)).or_default().push(combination);
    }
    let total: usize = by_fault.values().map(Vec::len).sum();
    let mut verdicts = Vec::<Verdict>::new();
    for combinations in by_fault.values() {
        let is_slow = combinations[0].fault == Fault::SlowEnsemble;
        let runs = if is_slow { combinations.len() } else { combinations.len().div_ceil(APPLICATIONS_MAX) };
        for together in combinations.chunks(combinations.len().div_ceil(runs)) {
            // The fault comes at any point between two keep-alives.
            let head_start = Duration::from_millis(1_000 + rng.below(SESSION_TIMEOUT.as_millis() as u64 / 3));
            let mut new = run(together, versions, head_start).await;
            for verdict in &mut new {
                check_bytes(verdict);
                check_load(verdict, versions, head_start).await;
                println!("matrix: {}: {:?}", verdict.combination, verdict.violations);
            }
            verdicts.extend(new);
            let failed = verdicts.iter().filter(|verdict| !verdict.violations.is_empty()).count();
            report::progress(&format!("matrix: {} of {total} combinations, {failed} failed", verdicts.len()));
        }
    }
    verdicts
}

/// Without a fault, no large value crosses the link twice. On a busy machine a server can really stall.
fn check_bytes(verdict: &mut Verdict) {
    let Combination { traffic, fault, .. } = verdict.combination;
    let has_transfers = matches!(traffic, Traffic::LargeReads | Traffic::LargeWrites);
    let bytes_max = caller::TRANSFERS * TRANSFER_BYTES + TRANSFER_BYTES / 2;
    if has_transfers && fault == Fault::None && verdict.bytes > bytes_max && strict::is_on() {
        verdict.violations.insert("a transfer was repeated".to_owned());
    }
}

/// Repeats a combination with a slow ensemble, with the libraries of the last release.
async fn check_load(verdict: &mut Verdict, versions: &Versions, head_start: Duration) {
    let Combination { client, fault, .. } = verdict.combination;
    if fault != Fault::SlowEnsemble || !client.uses_library() || versions.released_libraries {
        return;
    }
    let released = Versions { released_libraries: true, ..versions.clone() };
    let before = run(&[verdict.combination], &released, head_start).await[0].load;
    let now = verdict.load;
    report::note(&format!("matrix: {}: {now:?}, and {before:?} with the previous release", verdict.combination));
    // The libraries wait for random times.
    let is_more = |now: u64, before: u64| now > before + before / 10 + 2;
    if is_more(now.connections as u64, before.connections as u64) || is_more(now.requests, before.requests) {
        verdict.violations.insert("the slow ensemble gets more load".to_owned());
    }
}

async fn check(combinations: Vec<Combination>, rng: &mut Rng) {
    let versions = Versions::from_environment();
    let verdicts = judge(combinations, &versions, rng).await;
    let failed = verdicts.iter().filter(|verdict| !verdict.violations.is_empty());
    let failed: Vec<String> = failed.map(|it| format!("{}: {:?}", it.combination, it.violations)).collect();
    report::note(&format!(
        "matrix: {} of {} combinations pass, {versions:?}",
        verdicts.len() - failed.len(),
        verdicts.len()
    ));
    assert!(failed.is_empty(), "{failed:#?}");
}

#[tokio::test]
async fn strict_slow_link_carries_large_values_and_costs_no_lock() {
    let traffic = [SLOW_READ, SLOW_WRITE, QUEUED_KEEP_ALIVE].into_iter().cycle();
    let libraries = LIBRARIES.into_iter().rev().zip(traffic).map(|(client, it)| Combination { client, ..it });
    check(libraries.chain([BUSY_CURATOR]).collect(), &mut Rng::new(1)).await;
}

#[tokio::test]
async fn strict_slow_link_hides_no_server_that_hangs() {
    check(Combination { rotation: 1, ..HIDDEN_SERVER }.with_each(&LIBRARIES), &mut Rng::new(1)).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long matrix"]
async fn strict_all_pairs_and_random_combinations_pass() {
    let mut rng = Rng::new(seed());
    let pairs = pairs::all_pairs(&mut rng);
    let random = (0..RANDOM_COMBINATIONS).map(|_| pairs::random(&mut rng)).collect();
    check([fixed(), pairs, random].concat(), &mut rng).await;
}
