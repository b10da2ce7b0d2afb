//! `Table`: measured values with their targets.

use hdrhistogram::Histogram;

use super::load::Measurement;

struct Row {
    name: String,
    target: String,
    measured: String,
    note: String,
}

/// All results. Each is printed when it is added, and again in the table at the end.
#[derive(Default)]
pub(crate) struct Table {
    rows: Vec<Row>,
}

impl Table {
    /// Adds a value that should be at most `target`.
    pub(crate) fn add_at_most(&mut self, name: &str, target: f64, measured: f64, unit: &str, note: &str) {
        let verdict = if measured <= target { "" } else { " (missed)" };
        self.push(name, &format!("<= {target} {unit}"), &format!("{measured:.2} {unit}{verdict}"), note);
    }

    /// Adds the CPU time per operation, which should be at most `target` µs.
    pub(crate) fn add_cpu_at_most(&mut self, name: &str, target: f64, measurement: &Measurement) {
        self.add_at_most(name, target, measurement.cpu_per_operation(), "µs CPU/op", &measurement.describe());
    }

    /// Adds a value that should be at least `target`.
    pub(crate) fn add_at_least(&mut self, name: &str, target: f64, measured: f64, unit: &str, note: &str) {
        let verdict = if measured >= target { "" } else { " (missed)" };
        self.push(name, &format!(">= {target} {unit}"), &format!("{} {unit}{verdict}", rounded(measured)), note);
    }

    /// Adds a value without a target.
    pub(crate) fn add_without_target(&mut self, name: &str, measured: &str, note: &str) {
        self.push(name, "", measured, note);
    }

    fn push(&mut self, name: &str, target: &str, measured: &str, note: &str) {
        println!("{name}: {measured} {target} {note}");
        self.rows.push(Row { name: name.into(), target: target.into(), measured: measured.into(), note: note.into() });
    }

    /// Formats the results as a Markdown table.
    pub(crate) fn markdown(&self) -> String {
        let mut text = String::from("| measurement | target | measured | notes |\n| --- | --- | --- | --- |\n");
        for Row { name, target, measured, note } in &self.rows {
            text.push_str(&format!("| {name} | {target} | {measured} | {note} |\n"));
        }
        text
    }
}

/// Formats a number below 100 with two decimals, and others as integers.
fn rounded(number: f64) -> String {
    let decimals = if number < 100.0 { 2 } else { 0 };
    format!("{number:.decimals$}")
}

/// Returns an empty histogram for latencies in µs, up to a minute.
pub(crate) fn histogram() -> Histogram<u64> {
    Histogram::new_with_bounds(1, 60_000_000, 3).unwrap()
}
