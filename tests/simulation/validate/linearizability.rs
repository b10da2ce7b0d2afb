//! Tests of the linearizability checker: histories with a known verdict, and random histories, which a naive checker
//! checks, too.

use proptest::prelude::*;
use proptest::test_runner::Config;
use quorate_simulation::linearizability::{Action, Answer, Operation, Outcome, Verdict, Znode, check, check_znode};

const STEPS_MAX: u64 = 100_000;

/// Maximum number of operations in a random history. The naive checker tries every order.
const RANDOM_MAX: usize = 6;

fn operation(called: u64, action: Action, answer: Answer) -> Operation {
    Operation { client: called as usize, path: "/a".to_owned(), action, called, answer }
}

fn answered(called: u64, at: u64, action: Action, outcome: Outcome) -> Operation {
    operation(called, action, Answer::Seen { at, outcome })
}

fn unanswered(called: u64, until: Option<u64>, action: Action) -> Operation {
    operation(called, action, Answer::Lost { until })
}

fn create(value: u64) -> Action {
    Action::Create { value }
}

fn set(value: u64) -> Action {
    Action::Set { value, version: None }
}

fn set_if(value: u64, version: i32) -> Action {
    Action::Set { value, version: Some(version) }
}

const GET: Action = Action::Get;
const DELETE: Action = Action::Delete { version: None };

fn written(version: i32) -> Outcome {
    Outcome::Written { version }
}

fn found(value: u64, version: i32) -> Outcome {
    Outcome::Found { value, version }
}

fn verdict(history: &[Operation]) -> Verdict {
    check_znode(&history.iter().collect::<Vec<_>>(), STEPS_MAX)
}

#[track_caller]
fn assert_linearizable(history: &[Operation]) {
    assert!(matches!(verdict(history), Verdict::Linearizable { .. }), "{:?} of {history:#?}", verdict(history));
}

#[track_caller]
fn assert_not_linearizable(history: &[Operation], explained: usize) {
    assert_eq!(verdict(history), Verdict::NotLinearizable { explained }, "{history:#?}");
}

#[test]
fn sequential_history_is_linearizable_if_every_answer_is_right() {
    let history = [
        answered(0, 1, GET, Outcome::Absent),
        answered(2, 3, create(7), written(0)),
        answered(4, 5, create(8), Outcome::Exists),
        answered(6, 7, set(9), written(1)),
        answered(8, 9, set_if(10, 0), Outcome::BadVersion),
        answered(10, 11, GET, found(9, 1)),
        answered(12, 13, DELETE, Outcome::Deleted),
        answered(14, 15, DELETE, Outcome::Absent),
    ];
    assert_linearizable(&history);
    assert_linearizable(&[]);
    for wrong in 0..history.len() {
        let mut history = history.clone();
        history[wrong] = Operation {
            answer: Answer::Seen { at: 2 * wrong as u64 + 1, outcome: found(99, 9) },
            ..history[wrong].clone()
        };
        assert_not_linearizable(&history, wrong);
    }
}

#[test]
fn stale_read_is_not_linearizable() {
    let start = [answered(0, 1, create(7), written(0)), answered(2, 3, set(8), written(1))];
    assert_not_linearizable(&[&start[..], &[answered(4, 5, GET, found(7, 0))]].concat(), 2);
    // While the write is in progress, both answers are right.
    assert_linearizable(&[start[0].clone(), answered(2, 5, set(8), written(1)), answered(3, 4, GET, found(7, 0))]);
    assert_linearizable(&[start[0].clone(), answered(2, 5, set(8), written(1)), answered(3, 4, GET, found(8, 1))]);
}

#[test]
fn later_read_does_not_return_an_older_value() {
    let write = answered(2, 9, set(8), written(1));
    let reads = |first, second| {
        [answered(0, 1, create(7), written(0)), write.clone(), answered(3, 4, GET, first), answered(5, 6, GET, second)]
    };
    assert_linearizable(&reads(found(7, 0), found(8, 1)));
    assert_not_linearizable(&reads(found(8, 1), found(7, 0)), 3);
}

#[test]
fn conflicting_writes_do_not_both_succeed() {
    let start = answered(0, 1, create(7), written(0));
    // Two creates, two compare-and-sets, or two deletes at the same time.
    assert_not_linearizable(&[answered(0, 5, create(1), written(0)), answered(1, 6, create(2), written(0))], 1);
    assert_not_linearizable(
        &[start.clone(), answered(2, 5, set_if(1, 0), written(1)), answered(3, 6, set_if(2, 0), written(1))],
        2,
    );
    assert_not_linearizable(
        &[start.clone(), answered(2, 5, DELETE, Outcome::Deleted), answered(3, 6, DELETE, Outcome::Deleted)],
        2,
    );
    assert_linearizable(&[
        start.clone(),
        answered(2, 5, DELETE, Outcome::Deleted),
        answered(3, 6, DELETE, Outcome::Absent),
    ]);
    assert_linearizable(&[
        start,
        answered(2, 5, set_if(1, 0), written(1)),
        answered(3, 6, set_if(2, 0), Outcome::BadVersion),
    ]);
}

#[test]
fn unanswered_write_takes_effect_at_most_once() {
    let start = [answered(0, 1, create(7), written(0)), unanswered(2, None, set(8))];
    let then = |reads: &[Operation]| [&start[..], reads].concat();
    assert_linearizable(&then(&[answered(3, 4, GET, found(7, 0)), answered(5, 6, GET, found(7, 0))]));
    assert_linearizable(&then(&[answered(3, 4, GET, found(7, 0)), answered(5, 6, GET, found(8, 1))]));
    assert_linearizable(&then(&[answered(3, 4, set(9), written(2)), answered(5, 6, GET, found(9, 2))]));
    assert_not_linearizable(&then(&[answered(3, 4, GET, found(8, 1)), answered(5, 6, GET, found(7, 0))]), 2);
    assert_not_linearizable(&then(&[answered(3, 4, set(9), written(2)), answered(5, 6, GET, found(8, 3))]), 2);
    // A write cannot take effect before it is sent.
    assert_not_linearizable(&[start[0].clone(), answered(2, 3, GET, found(8, 1)), unanswered(4, None, set(8))], 1);
}

#[test]
fn unanswered_write_does_not_outlive_its_server() {
    let start = [answered(0, 1, create(7), written(0)), unanswered(2, Some(5), set(8))];
    let then = |reads: &[Operation]| [&start[..], reads].concat();
    assert_linearizable(&then(&[answered(6, 7, GET, found(7, 0)), answered(8, 9, GET, found(7, 0))]));
    assert_linearizable(&then(&[answered(6, 7, GET, found(8, 1)), answered(8, 9, GET, found(8, 1))]));
    assert_not_linearizable(&then(&[answered(6, 7, GET, found(7, 0)), answered(8, 9, GET, found(8, 1))]), 2);
}

#[test]
fn violation_names_its_znode() {
    let other = |operation: Operation| Operation { path: "/b".to_owned(), ..operation };
    let mut history = vec![
        answered(0, 1, create(7), written(0)),
        other(answered(2, 3, create(8), written(0))),
        answered(4, 5, GET, found(7, 0)),
        other(unanswered(6, None, DELETE)),
    ];
    let checked = check(&history, STEPS_MAX).unwrap();
    assert_eq!((checked.paths, checked.operations, checked.lost), (2, 4, 1));
    history.push(other(answered(8, 9, GET, found(7, 0))));
    let difference = check(&history, STEPS_MAX).unwrap_err();
    assert!(difference.starts_with("/b: NotLinearizable") && difference.contains("client 8: Get"), "{difference}");
}

#[test]
fn search_stops_at_its_step_limit() {
    // No order explains the answers, because one of the creates has to succeed. The search needs more than 10 steps to
    // find this.
    let mut history: Vec<Operation> =
        (0..20).map(|client| answered(client, 100 + client, create(client), Outcome::Exists)).collect();
    history.push(answered(50, 101, GET, Outcome::Absent));
    assert_eq!(check_znode(&history.iter().collect::<Vec<_>>(), 10), Verdict::Undecided);
}

#[test]
fn long_history_needs_few_steps_per_operation() {
    const CLIENTS: u64 = 8;
    let mut history = Vec::new();
    let mut znode = Znode::default();
    for number in 0..4_000 {
        let action = match number % 5 {
            0 => create(number),
            1 | 2 => GET,
            3 => set(number),
            _ => set_if(number, (number % 3) as i32),
        };
        let (after, outcome) = znode.after(action);
        // Each operation takes effect halfway between its call and its return. Up to `CLIENTS` operations overlap.
        let moment = 2 * CLIENTS * number;
        let called = moment.saturating_sub(CLIENTS * CLIENTS);
        let at = moment + CLIENTS * CLIENTS - 1;
        history.push(match number % 97 {
            96 => unanswered(called, Some(at), action),
            _ => answered(called, at, action, outcome),
        });
        znode = after;
    }
    let Verdict::Linearizable { steps } = verdict(&history) else { panic!("{:?}", verdict(&history)) };
    assert!(steps < 20 * history.len() as u64, "{steps} steps for {} operations", history.len());
}

fn any_action() -> impl Strategy<Value = Action> {
    let version = prop_oneof![Just(None), (0..2_i32).prop_map(Some)];
    prop_oneof![
        (0..3_u64).prop_map(|value| Action::Create { value }),
        ((0..3_u64), version.clone()).prop_map(|(value, version)| Action::Set { value, version }),
        version.prop_map(|version| Action::Delete { version }),
        Just(Action::Get),
    ]
}

fn any_outcome() -> impl Strategy<Value = Outcome> {
    prop_oneof![
        (0..3_i32).prop_map(|version| Outcome::Written { version }),
        Just(Outcome::Deleted),
        ((0..3_u64), (0..3_i32)).prop_map(|(value, version)| Outcome::Found { value, version }),
        Just(Outcome::Absent),
        Just(Outcome::Exists),
        Just(Outcome::BadVersion),
    ]
}

/// A history with the answers of a sequential execution, except that some are random and some are missing.
fn any_history() -> impl Strategy<Value = Vec<Operation>> {
    let one = (any_action(), 0..6_u64, 0..6_u64, 0..8_u8, any_outcome());
    proptest::collection::vec(one, 1..=RANDOM_MAX).prop_map(|actions| {
        let mut znode = Znode::default();
        let operation =
            |(number, (action, before, after, variant, random_outcome)): (usize, (Action, u64, u64, u8, Outcome))| {
                let (next, outcome) = znode.after(action);
                // All moments differ: modulo `2 * RANDOM_MAX`, a call is `2 * number` and a return `2 * number + 1`.
                let moment = |at: u64| at * 2 * RANDOM_MAX as u64 + 2 * number as u64;
                let called = moment(10 + 2 * number as u64 - before);
                let at = moment(10 + 2 * number as u64 + after) + 1;
                // The operations of variant 3 never take effect.
                if variant != 3 {
                    znode = next;
                }
                match variant {
                    0 => answered(called, at, action, random_outcome),
                    1 => unanswered(called, None, action),
                    2 | 3 => unanswered(called, Some(at), action),
                    _ => answered(called, at, action, outcome),
                }
            };
        actions.into_iter().enumerate().map(operation).collect()
    })
}

/// A naive checker that tries every order.
fn is_linearizable(remaining: &[Operation], znode: Znode) -> bool {
    if remaining.iter().all(|operation| !operation.answer.is_answered()) {
        return true;
    }
    remaining.iter().enumerate().any(|(number, first)| {
        let must_precede =
            |operation: &Operation| operation.answer.is_answered() && operation.answer.end() < Some(first.called);
        if remaining.iter().any(must_precede) {
            return false;
        }
        // An unanswered operation that ended before `first` began never happened.
        let is_over = |operation: &Operation| operation.answer.end().is_some_and(|end| end < first.called);
        let rest: Vec<Operation> = remaining
            .iter()
            .enumerate()
            .filter(|(index, other)| *index != number && !is_over(other))
            .map(|(_, other)| other.clone())
            .collect();
        let (after, expected) = znode.after(first.action);
        let is_explained = !matches!(first.answer, Answer::Seen { outcome, .. } if outcome != expected);
        is_explained && is_linearizable(&rest, after)
    })
}

proptest! {
    #![proptest_config(Config { cases: 4_000, failure_persistence: None, ..Config::default() })]

    #[test]
    fn search_agrees_with_trying_every_order(history in any_history()) {
        let expected = is_linearizable(&history, Znode::default());
        let verdict = verdict(&history);
        prop_assert_eq!(matches!(verdict, Verdict::Linearizable { .. }), expected, "{:?}", verdict);
        prop_assert_ne!(verdict, Verdict::Undecided);
    }
}
