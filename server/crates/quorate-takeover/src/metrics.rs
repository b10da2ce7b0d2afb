//! `TakeoverMetrics`: the phase of a takeover, and what this server does in it.

use std::sync::atomic::AtomicU64;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Unit;
use quorate_runtime::telemetry::metrics::Metrics;

/// Clones share their values.
#[derive(Clone, Default)]
pub(super) struct TakeoverMetrics {
    pub(super) phase: Gauge,
    pub(super) lag: Gauge<f64, AtomicU64>,
    pub(super) relays: Gauge,
    pub(super) late_writes: Counter,
}

impl TakeoverMetrics {
    pub(super) fn register(all: &Metrics) -> TakeoverMetrics {
        let metrics = TakeoverMetrics::default();
        let TakeoverMetrics { phase, lag, relays, late_writes } = metrics.clone();
        all.register(|registry| {
            let help =
                "Phase of taking over ZooKeeper: 0 none, 1 following, 2 closing, 3 leading, 4 returning, 5 ended";
            registry.register("takeover_phase", help, phase);
            let help = "On the leader: age of ZooKeeper's oldest txn that is not applied, or time without a connection";
            registry.register_with_unit("takeover_lag", help, Unit::Seconds, lag);
            registry.register("takeover_relays", "Connections that are relayed to ZooKeeper", relays);
            registry.register(
                "takeover_late_writes",
                "Writes that ZooKeeper has committed after the takeover",
                late_writes,
            );
        });
        metrics
    }
}
