//! `TenantMetrics`: what each tenant uses, and its limits. Without tenants, there are no such metrics.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Unit;
use quorate_sync::Mutex;
use quorate_types::{TenantLimits, TenantName, TenantOverhead, TenantUsage};

use crate::inbox::tenant_traffic::{Cost, TrafficCounts};

/// Maximum number of tenants with metrics of their own: the first ones by name.
const LABELS_MAX: usize = 1_000;

/// Label for the sum of the other tenants. A tenant can have this name, and is then part of the sum.
const OTHERS: &str = "other";

/// The metrics of a tenant: name, help, whether they count bytes, and whether they are counters. [`values`] has the
/// same order.
const METRICS: [(&str, &str, bool, bool); 11] = [
    ("tenant_znodes", "Znodes of a tenant", false, false),
    ("tenant_znodes_limit", "Maximum number of znodes of a tenant", false, false),
    ("tenant_data", "Total data size of the znodes of a tenant", true, false),
    ("tenant_data_limit", "Maximum data size of the znodes of a tenant", true, false),
    ("tenant_overhead", "Estimated memory of a tenant besides the data of its znodes", true, false),
    ("tenant_overhead_limit", "Present maximum of the memory of a tenant besides its data", true, false),
    ("tenant_sessions", "Open sessions of a tenant", false, false),
    ("tenant_sessions_limit", "Maximum number of sessions of a tenant", false, false),
    ("tenant_requests", "Requests of a tenant that this server has processed", false, true),
    ("tenant_written", "Size of the writes of a tenant that this server has processed", true, true),
    ("tenant_throttled", "Requests of a tenant that a rate limit has delayed or refused at this server", false, true),
];

/// `None` for no limit.
type Values = [Option<u64>; METRICS.len()];

/// A tenant at the time of the last measurement.
#[derive(Clone, Debug)]
pub(crate) struct TenantSample {
    pub(crate) name: TenantName,
    pub(crate) usage: TenantUsage,
    pub(crate) overhead: TenantOverhead,
    pub(crate) limits: TenantLimits,
    pub(crate) traffic: TrafficCounts,
}

/// Clones share their state.
#[derive(Clone, Debug, Default)]
pub(crate) struct TenantMetrics(Arc<Mutex<Arc<Vec<TenantSample>>>>);

impl TenantMetrics {
    /// Replaces all samples. The new ones must be sorted by name.
    pub(crate) fn set(&self, samples: Vec<TenantSample>) {
        *self.0.lock() = Arc::new(samples);
    }
}

impl Collector for TenantMetrics {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        // The lock is not held while the samples are encoded, because the driver would have to wait for it.
        let samples = Arc::clone(&self.0.lock());
        if samples.is_empty() {
            return Ok(());
        }
        let by_label = sum_by_label(&samples);
        for (index, (name, help, counts_bytes, is_counter)) in METRICS.into_iter().enumerate() {
            let unit = counts_bytes.then_some(Unit::Bytes);
            let metric_type = if is_counter { MetricType::Counter } else { MetricType::Gauge };
            let mut family = encoder.encode_descriptor(name, help, unit.as_ref(), metric_type)?;
            for (label, values) in &by_label {
                let labels = [("tenant", *label)];
                match values[index] {
                    Some(value) if is_counter => ConstCounter::new(value).encode(family.encode_family(&labels)?)?,
                    Some(value) => ConstGauge::new(value).encode(family.encode_family(&labels)?)?,
                    None => {}
                }
            }
        }
        Ok(())
    }
}

/// Returns `metrics` without those of tenants, because their labels reveal the names of the tenants.
pub fn without_tenants(metrics: &str) -> String {
    metrics.split_inclusive('\n').filter(|line| !line.contains("quorate_tenant_")).collect()
}

fn sum_by_label(samples: &[TenantSample]) -> BTreeMap<&str, Values> {
    let mut by_label: BTreeMap<&str, Values> = BTreeMap::new();
    for (index, sample) in samples.iter().enumerate() {
        let label = if index < LABELS_MAX { sample.name.as_str() } else { OTHERS };
        let values = values(sample);
        let sums = by_label.entry(label).or_insert([Some(0); METRICS.len()]);
        for (sum, value) in sums.iter_mut().zip(values) {
            *sum = sum.zip(value).map(|(sum, value)| sum.saturating_add(value));
        }
    }
    by_label
}

fn values(sample: &TenantSample) -> Values {
    let TenantUsage { znodes, bytes, sessions } = sample.usage;
    let TrafficCounts { served: Cost { requests, written_bytes }, throttled } = sample.traffic;
    let limits = &sample.limits;
    [
        Some(znodes),
        limits.znodes,
        Some(bytes),
        limits.bytes,
        Some(sample.overhead.bytes),
        sample.overhead.limit,
        Some(sessions),
        limits.sessions,
        Some(requests),
        Some(written_bytes),
        Some(throttled),
    ]
}

#[cfg(test)]
mod tests {
    use quorate_net::text_format::TextFormat;

    use super::*;
    use crate::telemetry::metrics::{Metrics, Queues};

    fn sample(name: &str) -> TenantSample {
        TenantSample {
            name: TenantName::new(name).unwrap(),
            usage: TenantUsage { znodes: 3, bytes: 40, sessions: 1 },
            overhead: TenantOverhead { bytes: 500, limit: Some(600) },
            limits: TenantLimits { sessions: None, ..TenantLimits::default() },
            traffic: TrafficCounts { served: Cost { requests: 7, written_bytes: 90 }, throttled: 2 },
        }
    }

    fn encode(metrics: &Metrics) -> String {
        metrics.encode(None, Queues::default(), TextFormat::OpenMetrics).unwrap()
    }

    #[test]
    fn only_servers_with_tenants_have_metrics_of_tenants() {
        let metrics = Metrics::default();
        assert!(!encode(&metrics).contains("tenant_"));
        metrics.tenants.set(vec![sample("shop")]);
        let text = encode(&metrics);
        for line in [
            "quorate_tenant_znodes{tenant=\"shop\"} 3",
            "quorate_tenant_znodes_limit{tenant=\"shop\"} 100000",
            "quorate_tenant_data_bytes{tenant=\"shop\"} 40",
            "quorate_tenant_data_limit_bytes{tenant=\"shop\"} 104857600",
            "quorate_tenant_overhead_bytes{tenant=\"shop\"} 500",
            "quorate_tenant_overhead_limit_bytes{tenant=\"shop\"} 600",
            "quorate_tenant_sessions{tenant=\"shop\"} 1",
            "quorate_tenant_requests_total{tenant=\"shop\"} 7",
            "quorate_tenant_written_bytes_total{tenant=\"shop\"} 90",
            "quorate_tenant_throttled_total{tenant=\"shop\"} 2",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is missing in\n{text}");
        }
        assert!(!text.contains("quorate_tenant_sessions_limit{"), "there is no limit");
        assert!(text.ends_with("# EOF\n") && text.matches("# EOF").count() == 1);
        let others = without_tenants(&text);
        assert!(!others.contains("shop") && !others.contains("tenant_"), "{others}");
        assert!(others.contains("\nquorate_serving 0\n") && others.ends_with("# EOF\n"), "{others}");
        metrics.tenants.set(Vec::new());
        assert!(!encode(&metrics).contains("tenant_"));
    }

    #[test]
    fn further_tenants_are_added_up() {
        let metrics = Metrics::default();
        let names = (0..LABELS_MAX + 2).map(|number| format!("{number:04}")).chain([OTHERS.to_owned()]);
        metrics.tenants.set(names.map(|name| sample(&name)).collect());
        let text = encode(&metrics);
        let znodes: Vec<&str> = text.lines().filter(|line| line.starts_with("quorate_tenant_znodes{")).collect();
        assert_eq!(znodes.len(), LABELS_MAX + 1);
        assert_eq!(znodes.last(), Some(&"quorate_tenant_znodes{tenant=\"other\"} 9"));
    }
}
