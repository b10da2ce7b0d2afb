//! `Report`: who waits for the pool, who holds it, and who was closed, for `quorate status` and the metrics.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::net::SocketAddr;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType::{Counter, Gauge};
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use quorate_flow::{Cause, Tenant, TenantUse};
use tokio::time::Instant;

use super::{Flow, State};
use crate::memory::PROCESS;

/// Clients in each list of a report: enough to see what they have in common.
const LISTED_MAX: usize = 5;

/// Its figures are sums of both directions.
#[derive(Clone, Debug)]
pub struct Report {
    /// Of each direction.
    pub size_bytes: usize,
    /// For how long the oldest claim has waited.
    pub wait_ms: u64,
    pub refused: u64,
    /// Only those that hold or wait.
    pub tenants: BTreeMap<Tenant, TenantUse>,
    /// With their room, the largest first.
    pub holders: Vec<(Client, usize)>,
    pub closings: Closings,
}

#[derive(Clone, Debug)]
pub struct Client {
    pub address: Option<SocketAddr>,
    pub tenant: Tenant,
}

#[derive(Clone, Debug, Default)]
pub struct Closings {
    /// By [`Cause`].
    pub counts: [u64; Cause::ALL.len()],
    /// Only those that a shortage has caused, the latest first.
    pub latest: VecDeque<(Client, Cause, Instant)>,
}

impl Closings {
    pub(super) fn add(&mut self, client: Client, cause: Cause) {
        self.counts[cause as usize] += 1;
        if cause != Cause::Dead {
            self.latest.push_front((client, cause, Instant::now()));
            self.latest.truncate(LISTED_MAX);
        }
    }
}

impl Flow {
    pub fn report(&self) -> Report {
        let State { pool, closings, .. } = &*self.0.state.lock();
        Report {
            size_bytes: pool.size_bytes(),
            wait_ms: pool.wait_ms(),
            refused: pool.refused(),
            tenants: pool.uses(),
            holders: pool.holders().take(LISTED_MAX).map(|(peer, bytes)| (peer.client(), bytes)).collect(),
            closings: closings.clone(),
        }
    }
}

impl Collector for Flow {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let Report { size_bytes, wait_ms, refused, tenants, closings, .. } = self.report();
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
        // The port for probes must not reveal the names of tenants.
        let sum = |part: fn(&TenantUse) -> usize| gauge(tenants.values().map(part).sum());
        let help = "Memory that large messages hold, in both directions";
        sum(|used| used.held_bytes).encode(encoder.encode_descriptor("pool_held_bytes", help, None, Gauge)?)?;
        let help = "Large messages that wait for memory";
        sum(|used| used.waiters).encode(encoder.encode_descriptor("pool_waiting", help, None, Gauge)?)?;
        let (help, wait) = ("Longest present wait for memory", ConstGauge::new(wait_ms as f64 / 1e3));
        wait.encode(encoder.encode_descriptor("pool_wait_seconds", help, None, Gauge)?)?;

        let help = "Large messages that have not got memory in time";
        ConstCounter::new(refused).encode(encoder.encode_descriptor("pool_refused", help, None, Counter)?)?;
        let help = "Connections and streams closed because their clients were too slow";
        let mut family = encoder.encode_descriptor("pool_closed", help, None, Counter)?;
        Cause::ALL.into_iter().zip(closings.counts).try_for_each(|(cause, count)| {
            ConstCounter::new(count).encode(family.encode_family(&[("cause", cause.name())])?)
        })
    }
}
