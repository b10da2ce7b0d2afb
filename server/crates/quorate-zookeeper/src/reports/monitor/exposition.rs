//! `Exposition`: the metrics for Prometheus, as ZooKeeper's `PrometheusMetricsProvider` writes them.

use std::fmt;

use quorate_net::text_format::TextFormat;
use quorate_runtime::telemetry::summary::Distribution;

use super::{Metric, Monitor, Value};

/// Quantiles of a summary.
const QUANTILES: &[f64] = &[0.5];

/// Quantiles of a summary with percentiles.
const DETAILED_QUANTILES: &[f64] = &[0.5, 0.9, 0.99];

/// The metrics in Prometheus' text format. The names of counters have no suffix.
pub(super) struct Exposition<'a>(pub(super) &'a Monitor);

impl fmt::Display for Exposition<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (name, metric) in &self.0.metrics {
            match metric {
                Metric::Gauge(Value::Text(_)) => {}
                Metric::Gauge(value) => write_value(f, name, "gauge", value)?,
                Metric::Counter(count) => write_value(f, name, "counter", count)?,
                Metric::Summary(distribution) => write_summary(f, name, distribution, QUANTILES)?,
                Metric::DetailedSummary(distribution) => write_summary(f, name, distribution, DETAILED_QUANTILES)?,
            }
        }
        match self.0.process {
            Some(usage) => f.write_str(&usage.standard_metrics(TextFormat::Prometheus)),
            None => Ok(()),
        }
    }
}

fn write_head(f: &mut fmt::Formatter<'_>, name: &str, metric_type: &str) -> fmt::Result {
    writeln!(f, "# HELP {name} {name}\n# TYPE {name} {metric_type}")
}

fn write_value(f: &mut fmt::Formatter<'_>, name: &str, metric_type: &str, value: &dyn fmt::Display) -> fmt::Result {
    write_head(f, name, metric_type)?;
    writeln!(f, "{name} {value}")
}

fn write_summary(
    f: &mut fmt::Formatter<'_>,
    name: &str,
    distribution: &Distribution,
    quantiles: &[f64],
) -> fmt::Result {
    write_head(f, name, "summary")?;
    let summary = distribution.summary;
    for quantile in quantiles {
        write!(f, "{name}{{quantile=\"{quantile}\"}} ")?;
        match summary.count {
            0 => writeln!(f, "NaN")?,
            _ => writeln!(f, "{}", distribution.percentile(*quantile))?,
        }
    }
    writeln!(f, "{name}_count {}\n{name}_sum {}", summary.count, summary.sum)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_metrics_like_the_provider() {
        let mut latency = Distribution::default();
        [1, 2, 3, 4].into_iter().for_each(|ms| latency.add(ms));
        let metrics = vec![
            ("server_state", Metric::Gauge(Value::Text("leader".to_owned()))),
            ("avg_latency", Metric::Gauge(Value::Decimal(0.5))),
            ("commit_count", Metric::Counter(7)),
            ("fsynctime", Metric::Summary(Distribution::default())),
            ("readlatency", Metric::DetailedSummary(latency)),
        ];
        let expected = "\
            # HELP avg_latency avg_latency\n# TYPE avg_latency gauge\navg_latency 0.5\n\
            # HELP commit_count commit_count\n# TYPE commit_count counter\ncommit_count 7\n\
            # HELP fsynctime fsynctime\n# TYPE fsynctime summary\nfsynctime{quantile=\"0.5\"} NaN\n\
            fsynctime_count 0\nfsynctime_sum 0\n\
            # HELP readlatency readlatency\n# TYPE readlatency summary\nreadlatency{quantile=\"0.5\"} 2\n\
            readlatency{quantile=\"0.9\"} 4\nreadlatency{quantile=\"0.99\"} 4\n\
            readlatency_count 4\nreadlatency_sum 10\n";
        assert_eq!(Exposition(&Monitor { metrics, process: None }).to_string(), expected);
    }
}
