//! `Tally`: the counts and latencies of a benchmark.

use std::collections::BTreeMap;
use std::time::Duration;

use comfy_table::{Table, presets};
use hdrhistogram::Histogram;
use quorate_client::Reason;
use serde::Serialize;

use crate::exit::Failure;
use crate::printer::Printer;
use crate::text::count_of;

/// Maximum latency: one hour.
const LATENCY_MAX_US: u64 = 3_600_000_000;

/// CPU usage, as a share of one processor, from which this program may be the bottleneck.
const CPU_BOTTLENECK: f64 = 0.9;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum CallKind {
    Read,
    Write,
}

/// Counts and latencies of calls, and counts of errors.
#[derive(Default)]
pub(super) struct Tally {
    kinds: BTreeMap<CallKind, Calls>,
    errors: BTreeMap<&'static str, u64>,
}

/// The calls of one kind.
struct Calls {
    /// Latencies of successful calls, in microseconds.
    latencies: Histogram<u64>,
    errors: u64,
}

impl Default for Calls {
    fn default() -> Calls {
        let latencies = Histogram::new_with_bounds(1, LATENCY_MAX_US, 3).expect("these bounds are valid");
        Calls { latencies, errors: 0 }
    }
}

impl Tally {
    pub(super) fn record(&mut self, kind: CallKind, latency: Duration, error: Option<Reason>) {
        let calls = self.kinds.entry(kind).or_default();
        match error {
            None => calls.latencies.saturating_record(u64::try_from(latency.as_micros()).unwrap_or(LATENCY_MAX_US)),
            Some(reason) => {
                calls.errors += 1;
                *self.errors.entry(reason.as_str()).or_default() += 1;
            }
        }
    }

    /// Returns the numbers of successful and of failed calls.
    pub(super) fn counts(&self) -> (u64, u64) {
        self.kinds
            .values()
            .fold((0, 0), |(succeeded, failed), calls| (succeeded + calls.latencies.len(), failed + calls.errors))
    }
}

/// The result of a benchmark.
pub(super) struct Measurement {
    pub(super) tally: Tally,
    pub(super) elapsed: Duration,
    /// CPU time of this program, relative to the elapsed time.
    pub(super) cpu_usage: f64,
    pub(super) connections: u16,
    /// Number of callers on each connection.
    pub(super) callers: u16,
    pub(super) value_bytes: u32,
    pub(super) znodes: u32,
}

#[derive(Serialize)]
struct MeasurementDocument<'a> {
    seconds: f64,
    connections: u16,
    callers_per_connection: u16,
    value_bytes: u32,
    znodes: u32,
    client_cpu: f64,
    client_cpu_per_call_us: Option<f64>,
    results: Vec<CallsDocument>,
    errors: &'a BTreeMap<&'static str, u64>,
}

#[derive(Serialize)]
struct CallsDocument {
    what: &'static str,
    calls: u64,
    errors: u64,
    per_second: f64,
    p50_us: u64,
    p90_us: u64,
    p99_us: u64,
    p999_us: u64,
    max_us: u64,
}

impl Measurement {
    pub(super) fn print(&self, printer: &mut Printer) -> Result<(), Failure> {
        let results = self.results();
        if printer.is_json() {
            return printer.json(&MeasurementDocument {
                seconds: self.elapsed.as_secs_f64(),
                connections: self.connections,
                callers_per_connection: self.callers,
                value_bytes: self.value_bytes,
                znodes: self.znodes,
                client_cpu: self.cpu_usage,
                client_cpu_per_call_us: self.cpu_per_call_us(),
                results,
                errors: &self.tally.errors,
            });
        }
        // The table pads its last column.
        table(&results).lines().try_for_each(|line| printer.line(line.trim_end()))?;
        printer.line("")?;
        let connections = count_of(self.connections.into(), "connection");
        let callers = count_of(self.callers.into(), "caller");
        let znodes = count_of(self.znodes.into(), "znode");
        let value_bytes = self.value_bytes;
        let seconds = self.elapsed.as_secs_f64();
        printer.line(&format!("{connections}, {callers} on each, {znodes} of {value_bytes} bytes, {seconds:.1} s"))?;
        for (reason, count) in &self.tally.errors {
            printer.line(&format!("{count} x {reason}"))?;
        }
        if let Some(micros) = self.cpu_per_call_us() {
            printer.line(&format!("a call took {micros:.1} µs of CPU time in the client"))?;
        }
        let percent = self.cpu_usage * 100.0;
        if self.cpu_usage >= CPU_BOTTLENECK {
            let warning = "it may be the bottleneck, not the ensemble";
            return printer.line(&format!("this program used {percent:.0} % of one processor: {warning}"));
        }
        printer.line(&format!("this program used {percent:.0} % of one processor"))
    }

    /// Fails if any call failed.
    pub(super) fn check_errors(&self) -> Result<(), Failure> {
        match self.tally.counts() {
            (_, 0) => Ok(()),
            (succeeded, failed) => Err(Failure::Other(format!("{failed} of {} calls failed", succeeded + failed))),
        }
    }

    /// CPU time of this program for each call, failed ones included; `None` if no call has ended.
    fn cpu_per_call_us(&self) -> Option<f64> {
        let (succeeded, failed) = self.tally.counts();
        let calls = succeeded + failed;
        (calls > 0).then(|| self.cpu_usage * self.elapsed.as_secs_f64() * 1e6 / calls as f64)
    }

    fn results(&self) -> Vec<CallsDocument> {
        let result = |(kind, calls): (&CallKind, &Calls)| {
            let latency_at = |quantile| calls.latencies.value_at_quantile(quantile);
            CallsDocument {
                what: match kind {
                    CallKind::Read => "read",
                    CallKind::Write => "write",
                },
                calls: calls.latencies.len(),
                errors: calls.errors,
                per_second: calls.latencies.len() as f64 / self.elapsed.as_secs_f64(),
                p50_us: latency_at(0.5),
                p90_us: latency_at(0.9),
                p99_us: latency_at(0.99),
                p999_us: latency_at(0.999),
                max_us: calls.latencies.max(),
            }
        };
        self.tally.kinds.iter().map(result).collect()
    }
}

fn table(results: &[CallsDocument]) -> Table {
    let mut table = Table::new();
    let header = ["what", "calls", "errors", "per second", "p50", "p90", "p99", "p99.9", "max"];
    table.load_style(presets::NOTHING).set_header(header);
    for result in results {
        let CallsDocument { what, calls, errors, per_second, p50_us, p90_us, p99_us, p999_us, max_us } = result;
        let latencies = [p50_us, p90_us, p99_us, p999_us, max_us].map(|latency| format_latency(*latency));
        let counts = [(*what).to_owned(), calls.to_string(), errors.to_string(), format!("{per_second:.0}")];
        table.add_row(counts.into_iter().chain(latencies));
    }
    table
}

/// Formats a latency in milliseconds, with about three digits.
fn format_latency(micros: u64) -> String {
    let milliseconds = micros as f64 / 1000.0;
    match micros {
        0..10_000 => format!("{milliseconds:.2} ms"),
        10_000..100_000 => format!("{milliseconds:.1} ms"),
        _ => format!("{milliseconds:.0} ms"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calls_and_errors_are_counted_by_kind() {
        let mut tally = Tally::default();
        for milliseconds in 1..=100 {
            tally.record(CallKind::Read, Duration::from_millis(milliseconds), None);
        }
        tally.record(CallKind::Write, Duration::from_micros(1234), None);
        // The time until an error is not a latency.
        tally.record(CallKind::Write, Duration::from_micros(1), Some(Reason::Throttled));
        let elapsed = Duration::from_secs(2);
        let measurement =
            Measurement { tally, elapsed, cpu_usage: 0.5, connections: 1, callers: 1, value_bytes: 1, znodes: 1 };
        let results = measurement.results();
        assert_eq!((results[0].what, results[0].calls, results[0].errors), ("read", 100, 0));
        assert!((results[0].per_second - 50.0).abs() < 1e-9);
        assert!((49_900..=50_100).contains(&results[0].p50_us) && (98_900..=99_200).contains(&results[0].p99_us));
        assert_eq!((results[1].what, results[1].calls, results[1].errors, results[1].max_us), ("write", 1, 1, 1234));
        let shown = table(&results).to_string();
        assert!(shown.contains("50.0 ms") && shown.contains("1.23 ms") && shown.contains("100 ms"), "{shown}");
        assert_eq!(measurement.check_errors().expect_err("one call failed").to_string(), "1 of 102 calls failed");
        assert_eq!(measurement.cpu_per_call_us().map(f64::round), Some(9_804.0), "1 s for 102 calls");
        assert_eq!(measurement.tally.errors.get("THROTTLED"), Some(&1));
    }
}
