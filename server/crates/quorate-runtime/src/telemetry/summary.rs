//! `Summaries`: minima, maxima and percentiles for ZooKeeper's monitoring commands. Prometheus's histograms do not
//! have them.

use std::time::Duration;

use hdrhistogram::Histogram;

/// Count, sum, minimum and maximum of values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Summary {
    pub count: u64,
    pub sum: u64,
    /// 0 without values.
    pub min: u64,
    /// 0 without values.
    pub max: u64,
}

impl Summary {
    pub fn add(&mut self, value: u64) {
        self.merge(&Summary { count: 1, sum: value, min: value, max: value });
    }

    pub fn merge(&mut self, other: &Summary) {
        match (self.count, other.count) {
            (_, 0) => {}
            (0, _) => *self = *other,
            _ => {
                self.count += other.count;
                self.sum += other.sum;
                self.min = self.min.min(other.min);
                self.max = self.max.max(other.max);
            }
        }
    }

    /// Mean, rounded to four decimals; 0 without values.
    pub fn mean(&self) -> f64 {
        if self.count == 0 { 0.0 } else { (self.sum as f64 / self.count as f64 * 1e4).round() / 1e4 }
    }
}

/// With this precision, a histogram has 16 buckets for each power of two.
const SIGNIFICANT_DIGITS: u8 = 1;

/// A summary of values, with approximate percentiles.
#[derive(Clone, Debug, PartialEq)]
pub struct Distribution {
    pub summary: Summary,
    histogram: Histogram<u64>,
}

impl Default for Distribution {
    fn default() -> Distribution {
        let histogram = Histogram::new(SIGNIFICANT_DIGITS).expect("the precision is valid");
        Distribution { summary: Summary::default(), histogram }
    }
}

impl Distribution {
    pub fn add(&mut self, value: u64) {
        self.merge(&Summary { count: 1, sum: value, min: value, max: value });
    }

    /// Adds several values. For the percentiles, all values between the minimum and the maximum count as the mean of
    /// these values.
    pub fn merge(&mut self, values: &Summary) {
        self.summary.merge(values);
        let Summary { count, sum, min, max } = *values;
        if count > 0 {
            self.count(min, 1);
        }
        if count > 1 {
            self.count(max, 1);
        }
        if count > 2 {
            self.count((sum - min - max) / (count - 2), count - 2);
        }
    }

    /// Returns an approximate percentile; 0 without values. If all values were added one by one, it is at most a
    /// sixteenth too high. `part` is 0.99 for the 99th percentile.
    pub fn percentile(&self, part: f64) -> u64 {
        self.histogram.value_at_quantile(part).clamp(self.summary.min, self.summary.max)
    }

    fn count(&mut self, value: u64, count: u64) {
        self.histogram.record_n(value, count).expect("the histogram grows with its values");
    }
}

/// Values since the start of the server, or since the last reset.
#[derive(Clone, Debug, Default)]
pub struct Summaries {
    /// Time to write and sync a batch of the log, in milliseconds.
    pub sync_ms: Distribution,
    /// Number of records in a batch of the log.
    pub batch_records: Distribution,
    /// Size of a record of the log.
    pub record_bytes: Summary,
    pub last_record_bytes: u64,
    /// Time to write a snapshot, in milliseconds.
    pub snapshot_ms: Distribution,
    /// Time from the start of an election until the server leads, or is synchronized with a leader, in milliseconds.
    pub election_ms: Distribution,
    /// The same for elections that this server has won.
    pub won_election_ms: Distribution,
    /// Time from logging a txn until its commit, in milliseconds.
    pub commit_ms: Distribution,
    /// Time to load the data at the start of the server, in milliseconds.
    pub recovery_ms: Distribution,
}

impl Summaries {
    pub(super) fn add_log_batch(&mut self, record_bytes: &Summary, last_record_bytes: u64, took: Duration) {
        self.sync_ms.add(took.as_millis() as u64);
        self.batch_records.add(record_bytes.count);
        self.record_bytes.merge(record_bytes);
        self.last_record_bytes = last_record_bytes;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merges_summaries_in_any_order() {
        let summarize = |values: &[u64]| {
            let mut summary = Summary::default();
            values.iter().for_each(|value| summary.add(*value));
            summary
        };
        let all = summarize(&[7, 2, 4]);
        assert_eq!(all, Summary { count: 3, sum: 13, min: 2, max: 7 });
        assert_eq!((all.mean(), summarize(&[]).mean()), (4.3333, 0.0));
        let mut merged = summarize(&[]);
        for part in [summarize(&[2, 7]), summarize(&[]), summarize(&[4])] {
            merged.merge(&part);
        }
        assert_eq!(merged, all);
    }

    #[test]
    fn percentile_of_any_value_is_at_most_a_sixteenth_too_high() {
        for value in (0..5_000).chain([u64::MAX / 4]) {
            let mut values = Distribution::default();
            values.add(value);
            values.add(u64::MAX / 2);
            let found = values.percentile(0.5);
            assert!(found >= value && found - value <= value / 16, "{value}: {found}");
        }
    }

    #[test]
    fn percentiles_are_approximate() {
        let mut latencies = Distribution::default();
        assert_eq!(latencies.percentile(0.99), 0);
        (1..=1_000).for_each(|value| latencies.add(value));
        assert_eq!(latencies.summary, Summary { count: 1_000, sum: 500_500, min: 1, max: 1_000 });
        for (part, exact) in [(0.0, 1), (0.01, 10), (0.5, 500), (0.95, 950), (0.999, 999), (1.0, 1_000)] {
            let found = latencies.percentile(part);
            assert!(found >= exact && found <= exact + exact / 16, "{part}: {found}");
        }
    }

    #[test]
    fn summaries_count_as_their_ends_and_mean() {
        let mut latencies = Distribution::default();
        latencies.merge(&Summary::default());
        assert_eq!(latencies, Distribution::default());
        latencies.merge(&Summary { count: 1, sum: 9, min: 9, max: 9 });
        latencies.merge(&Summary { count: 2, sum: 3, min: 1, max: 2 });
        latencies.merge(&Summary { count: 7, sum: 40, min: 0, max: 15 });
        assert_eq!(latencies.summary, Summary { count: 10, sum: 52, min: 0, max: 15 });
        // 0 1 2 5 5 5 5 5 9 15
        assert_eq!([0.1, 0.3, 0.5, 0.8, 0.9, 1.0].map(|part| latencies.percentile(part)), [0, 2, 5, 5, 9, 15]);
    }
}
