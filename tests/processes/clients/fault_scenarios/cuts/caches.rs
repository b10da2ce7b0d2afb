//! The caches of all libraries, as lists of instances. All moments of a round are tried side by side.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use quorate_tests::harness::wait;
use serde_json::json;

use super::Change::{self, *};
use super::cutter::Cutter;
use super::{Example, Stage};
use crate::clients::fault_scenarios::beliefs::Belief;
use crate::clients::fault_scenarios::front::Mode;

/// What a cache shows after each message: the start, three znodes, the end of the state, and a txn.
const SHOWN: [&str; 6] = ["", "", "", "", "2", "4"];

/// The libraries' default timeout, which also limits the start of a cache.
const START_TIMEOUT: Duration = Duration::from_secs(10);

async fn check(stage: &mut Stage, round: usize, changes: &[Change], server: u8) {
    let directory = format!("/app/{round}");
    let mut examples = BTreeMap::new();
    stage.beliefs.all.clear();
    for change in changes {
        for (count, shown) in (1..).zip(SHOWN) {
            let path = format!("{directory}{change:?}-{count}");
            for (source, owner) in Stage::PROGRAMS.into_iter().chain(["rust"]).enumerate() {
                stage.beliefs.all.push(Belief {
                    owner,
                    source,
                    kind: "discovery",
                    path: path.clone(),
                    ..Belief::default()
                });
            }
            examples.insert(path.clone(), (Example::create(&stage.operator, path, *change).await, shown));
        }
    }
    stage.catch_up(Stage::SERVER).await;
    let [first, second] = [Stage::SERVER, server].map(|id| stage.ensemble.server(id).address("grpc").to_owned());
    let cutter = Arc::new(Cutter { server: first, directory, ..Cutter::default() });
    let streams = stage.beliefs.all.len();
    stage.set_front(Mode::Cut(Arc::clone(&cutter)));
    let deadline = Instant::now() + START_TIMEOUT;
    stage.start_consumers();
    wait::until("the starts", async || cutter.started.load(Ordering::Relaxed) >= streams).await;
    for (example, _) in examples.values() {
        example.grow(&stage.operator).await;
    }
    wait::until("the cuts", async || cutter.cut.load(Ordering::Relaxed) >= streams).await;
    stage.beliefs.wait("only whole states", |it| it.shows == examples[&it.path].1).await;
    if matches!(changes, [RoleMore | RoleLess]) {
        // Libraries are in no hurry to replace a token that works.
        stage.replace_key();
    }
    for (example, _) in examples.values() {
        example.change(stage).await;
    }
    stage.catch_up(server).await;
    stage.set_front(Mode::PassTo(second));
    // On a busy machine, the time for a start can run out. After the cut, the error is that of the last attempt.
    let has_timed_out = |it: &Belief| {
        let is_transient = matches!(&*it.reason, "TIMEOUT" | "DEADLINE_EXCEEDED" | "CONNECTION_LOST" | "UNREACHABLE");
        it.has_ended && is_transient && it.reported_at >= Some(deadline)
    };
    let is_right = |it: &Belief| match &examples[&it.path] {
        (_, "") if has_timed_out(it) => true,
        (Example { change: LockedOut, .. }, "") => it.has_ended || !it.is_current && it.shows == "3",
        (Example { change: LockedOut, .. }, shown) => !it.is_current && it.shows == *shown,
        (example, _) => it.is_current && it.shows == example.readable().len().to_string(),
    };
    stage.beliefs.wait("the right copies", is_right).await;
}

#[tokio::test]
async fn caches_are_right_after_a_cut_at_any_message() {
    let mut stage = Stage::start(0).await;
    stage.hand_out(json!({"roles": ["reader"]}));
    stage.start_programs().await;
    let of_tree = &[Deletion, GainedChild, LostChild, LockedOut][..];
    for (round, (changes, server)) in
        [(of_tree, 1), (of_tree, 2), (&[RoleMore], 1), (&[RoleLess], 2)].into_iter().enumerate()
    {
        check(&mut stage, round, changes, server).await;
    }
}
