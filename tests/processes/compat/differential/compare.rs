//! `Comparison`: compares what clients observed on both servers, step by step, until the first unknown difference.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use super::known_differences::{self, KNOWN};
use super::observation::{Observation, Value};
use super::step::{Action, BASE, RawRequest, Step};

/// One difference between the two servers.
#[derive(Clone, Debug)]
pub(super) struct Difference<'a> {
    /// Name of the field that differs; empty if the observations have different kinds or clients, or one is missing.
    pub(super) field: String,
    /// The observation with ZooKeeper. `None` if only Quorate sent a message.
    pub(super) zookeeper: Option<&'a Observation>,
    /// The observation with Quorate. `None` if only ZooKeeper sent a message.
    pub(super) quorate: Option<&'a Observation>,
    /// The requests of the step, if it has sent several at once.
    pub(super) pipelined: &'a [RawRequest],
}

impl Difference<'_> {
    /// Describes the difference. Differences with the same cause usually have the same description.
    fn kind(&self) -> String {
        let [zookeeper, quorate] = [self.zookeeper, self.quorate].map(|observation| {
            // A value is part of the kind only if it is a number, such as an error code.
            let value = |observation: &Observation| {
                observation.text_of(&self.field).filter(|text| text.parse::<i32>().is_ok()).map(str::to_owned)
            };
            observation
                .map(|observation| format!("{} {}", observation.kind.name(), value(observation).unwrap_or_default()))
                .unwrap_or_default()
        });
        // The position within a multi, with which a field's name starts, is not part of the kind.
        format!("{}: {zookeeper} / {quorate}", self.field.trim_start_matches(|c: char| c.is_ascii_digit()))
    }
}

#[derive(Debug)]
pub(super) struct Comparison {
    /// Number of observations that were compared.
    pub(super) compared: usize,
    /// Opcode and error code of each of ZooKeeper's replies. The error code is 0 for a success.
    pub(super) outcomes: Vec<(i32, i32)>,
    /// Number of occurrences of each of [`KNOWN`].
    pub(super) known: [usize; KNOWN.len()],
    /// The index of the first step with an unknown difference, and the kind of that difference.
    pub(super) first_difference: Option<(usize, String)>,
}

/// Maps zxids of ZooKeeper to those of Quorate. The mapping has to keep equality and order.
#[derive(Default)]
struct ZxidMap(BTreeMap<u64, u64>);

impl ZxidMap {
    /// Adds a pair of zxids. Returns `false` if the pair contradicts earlier ones.
    fn add(&mut self, zookeeper: u64, quorate: u64) -> bool {
        if zookeeper == 0 || quorate == 0 {
            return zookeeper == quorate;
        }
        if let Some(paired) = self.0.get(&zookeeper) {
            return *paired == quorate;
        }
        let before = self.0.range(..zookeeper).next_back().is_none_or(|(_, before)| *before < quorate);
        let after = self.0.range(zookeeper..).next().is_none_or(|(_, after)| quorate < *after);
        before && after && self.0.insert(zookeeper, quorate).is_none()
    }
}

impl Comparison {
    /// `zookeeper` and `quorate` contain the observations in each of `steps`.
    pub(super) fn of(steps: &[Step], zookeeper: &[Vec<Observation>], quorate: &[Vec<Observation>]) -> Comparison {
        let mut zxids = ZxidMap::default();
        let mut comparison =
            Comparison { compared: 0, outcomes: Vec::new(), known: [0; KNOWN.len()], first_difference: None };
        for step in 0..steps.len() {
            let zookeeper = &zookeeper[step];
            let quorate = &quorate[step];
            for index in 0..zookeeper.len().max(quorate.len()) {
                let zookeeper = zookeeper.get(index);
                let quorate = quorate.get(index);
                comparison.compared += 1;
                comparison.outcomes.extend(zookeeper.and_then(Observation::outcome));
                let Some(field) = differing_field(zookeeper, quorate, &mut zxids) else { continue };
                let pipelined = match &steps[step].action {
                    Action::Send(requests) if requests.len() > 1 => &requests[..],
                    _ => &[],
                };
                let difference = Difference { field, zookeeper, quorate, pipelined };
                let Some(known) = known_differences::find(&difference) else {
                    comparison.first_difference = Some((step, difference.kind()));
                    return comparison;
                };
                comparison.known[known] += 1;
                if KNOWN[known].ends_comparison {
                    return comparison;
                }
            }
        }
        comparison
    }
}

/// Returns [`Difference::field`], or `None` if the observations are equal.
fn differing_field(
    zookeeper: Option<&Observation>,
    quorate: Option<&Observation>,
    zxids: &mut ZxidMap,
) -> Option<String> {
    let (Some(zookeeper), Some(quorate)) = (zookeeper, quorate) else { return Some(String::new()) };
    if zookeeper.client != quorate.client || zookeeper.kind.name() != quorate.kind.name() {
        return Some(String::new());
    }
    let zookeeper = &zookeeper.fields;
    let quorate = &quorate.fields;
    for (expected, actual) in zookeeper.iter().zip(quorate) {
        let is_same = match (&expected.value, &actual.value) {
            (Value::Zxid(expected), Value::Zxid(actual)) => zxids.add(*expected, *actual),
            (expected, actual) => expected == actual,
        };
        if expected.name != actual.name || !is_same {
            return Some(expected.name.clone());
        }
    }
    let longer = if zookeeper.len() > quorate.len() { zookeeper } else { quorate };
    longer.get(zookeeper.len().min(quorate.len())).map(|field| field.name.clone())
}

/// Formats the steps up to and including the step `last`, with the observations on both servers.
pub(super) fn describe(
    steps: &[Step],
    zookeeper: &[Vec<Observation>],
    quorate: &[Vec<Observation>],
    last: usize,
) -> String {
    let ranks = [zookeeper, quorate].map(ranks);
    let mut text = String::new();
    for index in 0..=last {
        let Step { client, action } = &steps[index];
        writeln!(text, "{index:>4} client {client}: {action:?}").expect("infallible");
        let observations = [&zookeeper[index], &quorate[index]];
        let lines = [0, 1].map(|server| {
            observations[server]
                .iter()
                .map(|observation| format_line(observation, &ranks[server]))
                .collect::<Vec<String>>()
        });
        let common = lines[0].iter().zip(&lines[1]).take_while(|(zookeeper, quorate)| zookeeper == quorate).count();
        lines[0][..common].iter().for_each(|line| writeln!(text, "       both       {line}").expect("infallible"));
        for (name, lines) in ["ZooKeeper", "Quorate  "].iter().zip(&lines) {
            lines[common..].iter().for_each(|line| writeln!(text, "       {name}  {line}").expect("infallible"));
        }
    }
    text.replace(BASE, "~")
}

/// Returns the rank of each zxid above 0 that clients of one server have observed, from 1.
fn ranks(observations: &[Vec<Observation>]) -> BTreeMap<u64, usize> {
    let fields = observations.iter().flatten().flat_map(|observation| &observation.fields);
    let zxids: BTreeSet<u64> = fields
        .filter_map(|field| match field.value {
            Value::Zxid(zxid) => (zxid > 0).then_some(zxid),
            Value::Text(_) => None,
        })
        .collect();
    zxids.into_iter().zip(1..).collect()
}

/// Formats an observation, with the ranks of zxids instead of their values.
fn format_line(observation: &Observation, ranks: &BTreeMap<u64, usize>) -> String {
    let fields = observation.fields.iter().map(|field| match &field.value {
        Value::Zxid(0) => format!("{}=0", field.name),
        Value::Zxid(zxid) => format!("{}=z{}", field.name, ranks[zxid]),
        Value::Text(text) => format!("{}={text}", field.name),
    });
    let fields: Vec<String> = fields.collect();
    format!("client {}: {} {}", observation.client, observation.kind.name(), fields.join(" "))
}
