//! A model of the agreement protocol (Zab), checked exhaustively within bounds.
//!
//! The model has three servers, a few txns, crashes, broken connections and wiped disks. Any server may try to lead at
//! any time. The checker visits every reachable state and checks the invariants in each. The model runs none of the
//! production code: it shows that the rules of the protocol are safe. The simulator shows that the code keeps them.
//!
//! | file | holds |
//! | --- | --- |
//! | `rules` | the safety rules of the protocol; each can be disabled |
//! | `discovery` | phase 1: propose an epoch, join, promise |
//! | `synchronization` | phase 2: the follower's log becomes a prefix of the leader's; log recovery |
//! | `broadcast` | phase 3: propose, append, sync; readmission of wiped servers |
//! | `faults` | broken connections, isolated leaders, leaders that step down, crashes, wiped disks |
//! | `properties` | the invariants, and events that the search has to reach |
//! | `ensemble` | the state of the model: all servers, and the history variables |
//! | `server` | the state of one server |
//! | `log` | the log of a server |
//! | `symmetry` | symmetry reduction: states that differ only in server ids are equal |
//! | `zab` | the actions of the model, as the checker needs them |
//! | `mutations` | disables each rule and expects a violation |
//!
//! # Steps, and why they are sufficient
//!
//! There is no network: sending and receiving a message is one step. This loses no outcome, because receiving a message
//! commutes with all steps that other servers take while the message is in flight. The loss of a message is modelled as
//! a connection that breaks before the message is sent (`cut`), or as a promise that is not received. Only the delay of
//! acknowledgements matters. The model assumes no delay, which is the worst case: the earlier a leader commits, the
//! more committed records can be lost. So a leader commits as soon as it may, and need not remember the
//! acknowledgements of followers whose connection has broken.
//!
//! A follower appends, syncs and acknowledges a record in one step. It also promises an epoch, syncs and responds in
//! one step. Nothing is sent before the sync, so a crash within the step equals a crash before it. A leader syncs in
//! steps of its own (`sync`): it sends records before they are durable, and a crash keeps any prefix of them. Some
//! rules require a sync before a message. If such a rule is disabled, the sync is a step of its own, too.
//!
//! A server that is down cannot be distinguished from a looking server that does nothing, so a crash includes the
//! restart. A server that has promised a later epoch than the leader's does not join that leader. Elections, pings,
//! timeouts, observers, reconfiguration and reads are not modelled.

mod broadcast;
mod discovery;
mod ensemble;
mod faults;
mod log;
mod mutations;
mod properties;
mod rules;
mod server;
mod symmetry;
mod synchronization;
mod zab;

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use quorate_simulation::report;
use stateright::{Checker, Expectation, Model};

use self::ensemble::Budget;
use self::rules::Rules;
use self::zab::{Bounds, Zab};
use crate::seeds::cores;

/// Bounds without `QUORATE_MODEL`.
const USUAL_BOUNDS: [Bounds; 3] = [
    Bounds { epochs: 3, budget: Budget { txns: 1, crashes: 1, cuts: 1, wipes: 0, log_recoveries: 1 } },
    Bounds { epochs: 3, budget: Budget { txns: 2, crashes: 1, cuts: 1, wipes: 0, log_recoveries: 0 } },
    Bounds { epochs: 2, budget: Budget { txns: 1, crashes: 1, cuts: 1, wipes: 1, log_recoveries: 0 } },
];

/// Bounds with `QUORATE_MODEL=large`.
const LARGE_BOUNDS: [Bounds; 6] = [
    Bounds { epochs: 4, budget: Budget { txns: 1, crashes: 2, cuts: 1, wipes: 0, log_recoveries: 1 } },
    Bounds { epochs: 3, budget: Budget { txns: 1, crashes: 1, cuts: 1, wipes: 1, log_recoveries: 2 } },
    Bounds { epochs: 3, budget: Budget { txns: 3, crashes: 2, cuts: 1, wipes: 0, log_recoveries: 0 } },
    Bounds { epochs: 3, budget: Budget { txns: 1, crashes: 1, cuts: 1, wipes: 1, log_recoveries: 0 } },
    Bounds { epochs: 4, budget: Budget { txns: 2, crashes: 2, cuts: 1, wipes: 0, log_recoveries: 0 } },
    Bounds { epochs: 3, budget: Budget { txns: 2, crashes: 2, cuts: 1, wipes: 1, log_recoveries: 0 } },
];

/// Time for each of the large bounds, which `QUORATE_TEST_SCALE` multiplies. The nearest states are visited first.
const LARGE_TIME: Duration = Duration::from_secs(20);

/// Visits all states within the bounds, or as many as time allows. Returns the `sometimes` properties that were
/// reached.
fn search(bounds: Bounds, time_max: Option<Duration>) -> BTreeSet<&'static str> {
    let began = Instant::now();
    report::progress(&format!("agreement: searching {bounds:?}"));
    let zab = Zab { rules: Rules::default(), bounds };
    let mut checker = zab.checker().threads(cores());
    if let Some(time_max) = time_max {
        checker = checker.timeout(time_max);
    }
    let checker = checker.spawn_bfs().join();
    let share = if time_max.is_some_and(|time_max| began.elapsed() >= time_max) { "the first" } else { "all" };
    let states = checker.unique_state_count();
    let depth = checker.max_depth() - 1;
    let seconds = began.elapsed().as_secs_f64();
    report::note(&format!("agreement: {bounds:?}: {share} {states} states, {depth} steps deep, in {seconds:.0} s"));
    let mut reached = BTreeSet::new();
    let found = checker.discoveries();
    for property in zab.properties() {
        let Some(path) = found.get(property.name) else { continue };
        if property.expectation == Expectation::Always {
            panic!("violated: {}\n{:#?}\n{:#?}", property.name, path.clone().into_actions(), path.last_state());
        }
        reached.insert(property.name);
    }
    reached
}

#[test]
fn invariants_hold_in_every_reachable_state() {
    let (bounds, time_max) = match std::env::var("QUORATE_MODEL").as_deref() {
        Err(_) => (&USUAL_BOUNDS[..], None),
        Ok("large") => (&LARGE_BOUNDS[..], Some(LARGE_TIME * report::scale() as u32)),
        Ok(other) => panic!("QUORATE_MODEL={other} is not `large`"),
    };
    let reached: BTreeSet<_> = bounds.iter().flat_map(|bounds| search(*bounds, time_max)).collect();
    let all = properties::all();
    let sometimes = all.iter().filter(|property| property.expectation == Expectation::Sometimes);
    // A search that never reaches these events proves little.
    for property in sometimes {
        assert!(reached.contains(property.name), "never reached: {}", property.name);
    }
}
