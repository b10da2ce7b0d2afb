//! `Handles`: what the runtime offers to the other parts of a server.
//!
//! The two APIs and the driver use all of them. Any other part gets only those that it needs.

use std::sync::Arc;

use quorate_net::flow::Flow;
use quorate_replica::outbox::OutboxLimits;
use quorate_types::{ClusterId, ServerId};

use crate::audit::AuditLog;
use crate::clock::Clock;
use crate::disk_history::DiskHistory;
use crate::events::Events;
use crate::inbox::Inbox;
use crate::inbox::tenant_traffic::Traffic;
use crate::monitor::Monitor;
use crate::published::Published;
use crate::telemetry::metrics::Metrics;
use crate::telemetry::stage_times::StageTimes;

pub struct Handles {
    /// Takes requests to the replica.
    pub inbox: Inbox,
    /// Has the status of the replica.
    pub published: Arc<Published>,
    pub clock: Clock,
    /// Limits the streams and rates of tenants.
    pub traffic: Traffic,
    /// Has the memory for the large messages of all APIs.
    pub flow: Flow,
    pub metrics: Arc<Metrics>,
    pub events: Events,
    pub monitor: Monitor,
    pub disk_history: DiskHistory,
    pub stage_times: Arc<StageTimes>,
    pub audit: Option<AuditLog>,
    /// Requests that take this long are logged.
    pub slow_ms: u64,
}

/// What [`Handles`] are made from.
pub struct Options {
    pub cluster: ClusterId,
    pub server: ServerId,
    /// A random number, so that the ids of outboxes differ from those of earlier processes.
    pub boot_id: u64,
    /// Number of API threads.
    pub threads: usize,
    pub clock: Clock,
    pub outbox_limits: OutboxLimits,
    pub flow: Flow,
    pub metrics: Arc<Metrics>,
    pub audit: Option<AuditLog>,
    pub slow_ms: u64,
}

impl Handles {
    pub fn new(options: Options) -> Arc<Handles> {
        let published = Arc::new(Published::new(options.cluster, options.server));
        let inbox = Inbox::new(&options, Arc::clone(&published));
        let Options { clock, flow, metrics, audit, slow_ms, .. } = options;
        let traffic = Traffic::new(published.registry(), flow.clone());
        Arc::new(Handles {
            inbox,
            published,
            clock,
            traffic,
            flow,
            events: Events::new(&metrics),
            metrics,
            monitor: Monitor::default(),
            disk_history: DiskHistory::default(),
            stage_times: Arc::default(),
            audit,
            slow_ms,
        })
    }
}
