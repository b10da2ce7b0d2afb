//! The checker that uses requests, answers and times, but no zxids. So it also finds errors of servers whose zxids are
//! wrong.
//!
//! Registers and counters are checked as single znodes: there must be an order of the requests that explains all
//! answers. Lists are checked by their elements: if an element was created before the list request, and no client has
//! started to delete it, it must be in the list. Each element in the list must belong to a create that had started.

use std::collections::{BTreeMap, HashMap, HashSet};

use bytes::Bytes;
use quorate_client::Reason;
use quorate_simulation::linearizability::{self, Action, Checked, Operation, Outcome};
use quorate_types::{LocalOp, Op, Precondition, ReadOp, Reply, Update, WriteOp};

use super::journal::{Answer, Entry};
use super::workloads::{COUNTER, LOCK, MEMBERS, QUEUE, REGISTER, SEQUENCE, parse_count};

/// Far more search steps than a run takes.
const STEPS_MAX: u64 = 50_000_000;

/// Checks that registers and counters are linearizable. `end` is a time after the last request.
///
/// # Panics
/// If no order explains the answers.
pub(super) fn check_znodes(entries: &[Entry], end: u64) -> Checked {
    let mut values = Values::default();
    let is_single_znode = |path: &str| path.starts_with(REGISTER) || path.starts_with(COUNTER);
    let mut operations = Vec::new();
    for entry in entries {
        let Some((path, action)) = action_of(&entry.op, &mut values) else { continue };
        // Reads with session consistency may be stale.
        let is_checked = is_single_znode(path) && (entry.is_write() || entry.is_linearizable);
        if !is_checked {
            continue;
        }
        let answer = match &entry.answer {
            Answer::Done { at, reply, .. } => {
                let outcome = outcome_of(reply, &mut values);
                linearizability::Answer::Seen { at: *at, outcome }
            }
            // This error is independent of the znode, and guarantees that the write had no effect.
            Answer::Refused { reason: Reason::DiskFull, .. } => continue,
            Answer::Refused { at, reason } => {
                linearizability::Answer::Seen { at: *at, outcome: outcome_of_refusal(*reason) }
            }
            Answer::Unknown => linearizability::Answer::Lost { until: Some(end) },
        };
        let path = path.to_owned();
        operations.push(Operation { client: entry.client, path, action, called: entry.called, answer });
    }
    linearizability::check(&operations, STEPS_MAX).unwrap_or_else(|why| panic!("not linearizable: {why}"))
}

/// A number for each distinct value of data.
#[derive(Default)]
struct Values(HashMap<Bytes, u64>);

impl Values {
    fn number_of(&mut self, data: &Option<Bytes>) -> u64 {
        let next = self.0.len() as u64;
        *self.0.entry(data.clone().unwrap_or_default()).or_insert(next)
    }
}

fn action_of<'a>(op: &'a Op, values: &mut Values) -> Option<(&'a str, Action)> {
    let version = |precondition: &Precondition| match precondition {
        Precondition::Version(version) => Some(*version),
        _ => None,
    };
    Some(match op {
        Op::Update(Update::Write(WriteOp::Create { path, data, .. })) => {
            (path.as_str(), Action::Create { value: values.number_of(data) })
        }
        Op::Update(Update::Write(WriteOp::SetData { path, data, precondition, .. })) => {
            (path.as_str(), Action::Set { value: values.number_of(data), version: version(precondition) })
        }
        Op::Update(Update::Write(WriteOp::Delete { path, precondition })) => {
            (path.as_str(), Action::Delete { version: version(precondition) })
        }
        Op::Local(LocalOp::Read { op: ReadOp::Get { path }, .. }) => (path.as_str(), Action::Get),
        _ => return None,
    })
}

fn outcome_of(reply: &Reply, values: &mut Values) -> Outcome {
    match reply {
        Reply::Created { stat, .. } | Reply::Changed { stat } => Outcome::Written { version: stat.version },
        Reply::Deleted => Outcome::Deleted,
        Reply::Data { data, stat } => Outcome::Found { value: values.number_of(data), version: stat.version },
        other => panic!("unexpected reply {other:?}"),
    }
}

fn outcome_of_refusal(reason: Reason) -> Outcome {
    match reason {
        Reason::NoNode => Outcome::Absent,
        Reason::NodeExists => Outcome::Exists,
        Reason::BadVersion => Outcome::BadVersion,
        other => panic!("unexpected error {other}"),
    }
}

/// Checks that no two acknowledged increments of a counter had the same result. Returns the number of increments.
///
/// # Panics
/// If an increment was lost.
pub(super) fn check_counters(entries: &[Entry]) -> u64 {
    let mut counts = HashSet::new();
    for entry in entries {
        if let (Op::Update(Update::Write(WriteOp::SetData { path, data: Some(data), .. })), Answer::Done { .. }) =
            (&entry.op, &entry.answer)
            && path.as_str().starts_with(COUNTER)
        {
            assert!(counts.insert((path.as_str(), parse_count(data))), "an increment is lost: {entry:?}");
        }
    }
    counts.len() as u64
}

/// The known times of an element of a list.
#[derive(Debug, Default)]
struct Element {
    /// Start of the create request; 0 if the journal has no create request for this element.
    create_started: u64,
    /// End of the create request: the element exists.
    created: Option<u64>,
    /// Start of the first delete request.
    delete_started: Option<u64>,
    /// End of the delete request: the element no longer exists.
    deleted: Option<u64>,
}

/// Checks the returned lists, and that no job was taken twice. Returns the number of lists and of taken jobs.
///
/// # Panics
/// If an element was missing, unknown, or taken twice.
pub(super) fn check_lists(entries: &[Entry]) -> (u64, u64) {
    let mut elements = BTreeMap::<(&str, &str), Element>::new();
    let mut taken = 0;
    // Parents of sequential znodes with unknown names, whose creates had no answer.
    let mut with_unknown_names = HashSet::<&str>::new();
    let mut checked = 0;
    let changes_a_list = |entry: &&Entry| match &entry.op {
        Op::Update(Update::Write(op)) => [MEMBERS, SEQUENCE, QUEUE].contains(&split(op.path().as_str()).0),
        _ => false,
    };
    for entry in entries.iter().filter(changes_a_list) {
        match (&entry.op, &entry.answer) {
            (
                Op::Update(Update::Write(WriteOp::Create { .. })),
                Answer::Done { at, reply: Reply::Created { path, .. }, .. },
            ) => {
                let element = elements.entry(split(path)).or_default();
                assert_eq!(element.created, None, "created twice: {entry:?}");
                element.create_started = entry.called;
                element.created = Some(*at);
            }
            (Op::Update(Update::Write(WriteOp::Create { path, .. })), Answer::Unknown)
                if path.as_str().starts_with(MEMBERS) =>
            {
                elements.entry(split(path.as_str())).or_default().create_started = entry.called;
            }
            (Op::Update(Update::Write(WriteOp::Create { path, .. })), Answer::Unknown) => {
                with_unknown_names.insert(split(path.as_str()).0);
            }
            (
                Op::Update(Update::Write(WriteOp::Delete { path, .. })),
                answer @ (Answer::Done { .. } | Answer::Unknown),
            ) => {
                let element = elements.entry(split(path.as_str())).or_default();
                element.delete_started = Some(element.delete_started.map_or(entry.called, |at| at.min(entry.called)));
                // Clients delete no elements of lists except jobs.
                if let Answer::Done { at, .. } = answer {
                    assert_eq!(element.deleted, None, "taken twice: {entry:?}");
                    element.deleted = Some(*at);
                    taken += 1;
                }
            }
            _ => {}
        }
    }
    for parent in [MEMBERS, QUEUE] {
        checked += check_lists_of(parent, entries, &elements, with_unknown_names.contains(parent));
    }
    check_sequence(entries);
    (checked, taken)
}

/// Checks the lists of the children of `parent`. If `has_unknown_names` is true, lists may have names that no create
/// has returned.
fn check_lists_of(
    parent: &str,
    entries: &[Entry],
    elements: &BTreeMap<(&str, &str), Element>,
    has_unknown_names: bool,
) -> u64 {
    let mut lists: Vec<_> = entries.iter().filter_map(list_answer).filter(|(listed, ..)| *listed == parent).collect();
    lists.sort_by_key(|(_, _, entry, _)| entry.called);
    let children = elements.range((parent, "")..).take_while(|((parent_of, _), _)| *parent_of == parent);
    // Elements that a later list must still have. If a delete has started before a list request, that list and later
    // lists need not have the element.
    let mut required: Vec<(&str, &Element)> = children.map(|((_, name), element)| (*name, element)).collect();
    required.sort_by_key(|(_, element)| element.create_started);
    for (_, names, entry, at) in &lists {
        for name in names {
            match elements.get(&(parent, *name)) {
                Some(element) if element.create_started > 0 => {
                    assert!(element.create_started < *at, "{name} is listed before its create: {entry:?}");
                    let is_deleted = element.deleted.is_some_and(|deleted| deleted < entry.called);
                    assert!(!is_deleted, "{name} is listed after its delete: {entry:?}");
                }
                _ => assert!(has_unknown_names, "{name} is unknown: {entry:?}"),
            }
        }
        required
            .retain(|(_, element)| element.delete_started.is_none_or(|delete_started| delete_started > entry.called));
        for (name, element) in required.iter().take_while(|(_, element)| element.create_started < entry.called) {
            let exists = element.created.is_some_and(|created| created < entry.called);
            let stays = element.delete_started.is_none_or(|delete_started| delete_started > *at);
            assert!(!exists || !stays || names.contains(name), "{name} is missing: {entry:?}");
        }
    }
    lists.len() as u64
}

/// Checks that sequence numbers increase: a create that starts after the end of another create gets a greater number.
fn check_sequence(entries: &[Entry]) {
    let mut numbered: Vec<(u64, u64, &str)> = Vec::new();
    for entry in entries {
        if let Answer::Done { at, reply: Reply::Created { path, .. }, .. } = &entry.answer
            && path.starts_with(SEQUENCE)
        {
            numbered.push((entry.called, *at, split(path).1));
        }
    }
    check_increasing(numbered);
}

/// Checks that fencing tokens increase, and that no change succeeds with the token of an earlier holder. Returns how
/// often the lock was acquired.
///
/// # Panics
/// If a token is too small.
pub(super) fn check_fencing(entries: &[Entry]) -> u64 {
    let mut taken: Vec<(u64, u64, u64)> = Vec::new();
    for entry in entries {
        if let Answer::Done { at, reply: Reply::Created { path, stat }, .. } = &entry.answer
            && path == LOCK
        {
            taken.push((entry.called, *at, stat.czxid.0));
        }
    }
    let count = taken.len() as u64;
    check_increasing(taken.clone());
    // A change with an older token must fail after another client has acquired the lock.
    taken.sort_by_key(|(_, answered, _)| *answered);
    for entry in entries {
        if let (Op::Update(Update::Multi(ops)), Answer::Done { reply: Reply::Multi(results), .. }) =
            (&entry.op, &entry.answer)
            && results.iter().all(Result::is_ok)
            && let Some(WriteOp::Check { precondition: Precondition::Mzxid(token), .. }) = ops.first()
        {
            let before = taken.iter().take_while(|(_, answered, _)| *answered < entry.called);
            let newest = before.map(|(_, _, token)| *token).max().unwrap_or(0);
            assert!(
                newest <= token.0,
                "a change succeeded with the token {token}, but {newest:#x} is newer: {entry:?}"
            );
        }
    }
    count
}

/// Checks requests, given as `(called, answered, number)`: if one request ended before another request started, the
/// later request has the greater number.
fn check_increasing<N: Ord + Copy + std::fmt::Debug>(mut all: Vec<(u64, u64, N)>) {
    let mut ends: Vec<(u64, N)> = all.iter().map(|(_, at, number)| (*at, *number)).collect();
    ends.sort();
    all.sort();
    let mut ends = ends.into_iter().peekable();
    let mut greatest = None;
    for (called, at, number) in all {
        while let Some((_, earlier)) = ends.next_if(|(ended, _)| *ended < called) {
            greatest = greatest.max(Some(earlier));
        }
        assert!(
            greatest < Some(number),
            "{number:?}, requested at {called} and returned at {at}, is not greater than {greatest:?}"
        );
    }
}

/// The parent, names, entry and time of an answered list request.
fn list_answer(entry: &Entry) -> Option<(&str, HashSet<&str>, &Entry, u64)> {
    match (&entry.op, &entry.answer) {
        (
            Op::Local(LocalOp::Read { op: ReadOp::Children { path, .. }, .. }),
            Answer::Done { at, reply: Reply::Children { children, more, .. }, .. },
        ) if entry.is_linearizable => {
            assert!(!more, "a list of more than one page: {path:?}");
            let names = children.iter().map(|child| child.name.as_str()).collect();
            Some((path.as_str(), names, entry, *at))
        }
        _ => None,
    }
}

/// Splits a path into parent and name.
fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').expect("a path has a slash")
}
