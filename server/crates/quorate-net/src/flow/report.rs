//! `Report`: who waits for memory, who holds it, and who was evicted, for `quorate status` and the metrics.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::net::SocketAddr;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType::{Counter, Gauge};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use quorate_flow::{EvictionCause, Tenant, TenantUsage};
use tokio::time::Instant;

use super::{Flow, State};
use crate::memory::PROCESS;

/// The length of a report's two lists of clients: those that hold the most memory, and those that were evicted last.
/// That is enough for an operator to see a pattern.
const LISTED_MAX: usize = 5;

/// The state of the pool at one moment. Except for its size, the figures are sums over both directions.
#[derive(Clone, Debug)]
pub struct Report {
    /// The size of one budget. Both directions have the same.
    pub size_bytes: usize,
    /// For how long the oldest request for a reservation has waited.
    pub wait_ms: u64,
    pub refused: u64,
    /// The tenants that hold memory or wait for it.
    pub tenants: BTreeMap<Tenant, TenantUsage>,
    /// The clients that hold the most memory, each with its bytes, the largest first.
    pub holders: Vec<(Client, usize)>,
    pub evictions: Evictions,
}

#[derive(Clone, Debug)]
pub struct Client {
    pub address: Option<SocketAddr>,
    pub tenant: Tenant,
}

#[derive(Clone, Debug, Default)]
pub struct Evictions {
    /// The number of evictions since the process started, indexed by [`EvictionCause`].
    pub counts: [u64; EvictionCause::ALL.len()],
    /// The most recent evictions that a shortage has caused, the latest first. Dead clients are left out, because they
    /// are no sign of a shortage.
    pub latest: VecDeque<(Client, EvictionCause, Instant)>,
}

impl Evictions {
    pub(super) fn add(&mut self, client: Client, cause: EvictionCause) {
        self.counts[cause as usize] += 1;
        if cause != EvictionCause::Dead {
            self.latest.push_front((client, cause, Instant::now()));
            self.latest.truncate(LISTED_MAX);
        }
    }
}

impl Flow {
    pub fn report(&self) -> Report {
        let State { pool, evictions, .. } = &*self.0.state.lock();
        Report {
            size_bytes: pool.size_bytes(),
            wait_ms: pool.wait_ms(),
            refused: pool.refused(),
            tenants: pool.usage(),
            holders: pool.holders().take(LISTED_MAX).map(|(peer, bytes)| (peer.client(), bytes)).collect(),
            evictions: evictions.clone(),
        }
    }
}

impl Collector for Flow {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Report { size_bytes, wait_ms, refused, tenants, evictions, .. } = self.report();
        let gauge = |value: usize| ConstGauge::new(value as i64);

        let help = "Memory within which the process stays; 0 for no limit";
        gauge(PROCESS.limit()).encode(encoder.encode_descriptor("process_memory_limit_bytes", help, None, Gauge)?)?;
        let help = "Memory of the process for each purpose, by its own estimate";
        let mut family = encoder.encode_descriptor("process_memory_use_bytes", help, None, Gauge)?;
        for (name, bytes) in PROCESS.uses() {
            gauge(bytes as usize).encode(family.encode_family(&[("use", name)])?)?;
        }

        let help = "Memory for large messages, in each direction";
        gauge(size_bytes).encode(encoder.encode_descriptor("pool_size_bytes", help, None, Gauge)?)?;
        // Only sums are exported. The port for probes needs no credentials, so its metrics must not name tenants.
        let sum = |part: fn(&TenantUsage) -> usize| gauge(tenants.values().map(part).sum());
        let help = "Memory that large messages hold, in both directions";
        sum(|used| used.held_bytes).encode(encoder.encode_descriptor("pool_held_bytes", help, None, Gauge)?)?;
        let help = "Large messages that wait for memory";
        sum(|used| used.waiters).encode(encoder.encode_descriptor("pool_waiting", help, None, Gauge)?)?;
        let help = "Longest present wait for memory";
        let wait = ConstGauge::new(wait_ms as f64 / 1e3);
        wait.encode(encoder.encode_descriptor("pool_wait_seconds", help, None, Gauge)?)?;

        let help = "Large messages that have not got memory in time";
        ConstCounter::new(refused).encode(encoder.encode_descriptor("pool_refused", help, None, Counter)?)?;
        let help = "Connections and streams closed because their clients were too slow";
        let mut family = encoder.encode_descriptor("pool_closed", help, None, Counter)?;
        for (cause, count) in EvictionCause::ALL.into_iter().zip(evictions.counts) {
            ConstCounter::new(count).encode(family.encode_family(&[("cause", cause.name())])?)?;
        }
        Ok(())
    }
}
