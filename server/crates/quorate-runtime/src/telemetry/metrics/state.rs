//! `StateGauges`: the gauges that are updated for each scrape.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::UNIX_EPOCH;

use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Registry, Unit};
use quorate_types::Status;

use crate::telemetry::process::{self, Usage};

#[derive(Default)]
pub(super) struct StateGauges {
    serving: Gauge,
    disk_full: Gauge,
    sync_seconds: Gauge<f64, AtomicU64>,
    epoch: Gauge<u64, AtomicU64>,
    applied: Gauge<u64, AtomicU64>,
    durable: Gauge<u64, AtomicU64>,
    snapshot: Gauge<u64, AtomicU64>,
    history: Gauge<u64, AtomicU64>,
    voters: Gauge<u64, AtomicU64>,
    foreign_members: Gauge<u64, AtomicU64>,
    failed_joins: Gauge<u64, AtomicU64>,
    files_unrepaired: Gauge<u64, AtomicU64>,
    unsound: Gauge<u64, AtomicU64>,
    differs: Gauge<u64, AtomicU64>,
    repairs: Counter,
    znodes: Gauge<u64, AtomicU64>,
    data_bytes: Gauge<u64, AtomicU64>,
    memory_bytes: Gauge<u64, AtomicU64>,
    memory_limit: Gauge<u64, AtomicU64>,
    ephemerals: Gauge<u64, AtomicU64>,
    sessions: Gauge<u64, AtomicU64>,
    watches: Gauge<u64, AtomicU64>,
    outboxes: Gauge<u64, AtomicU64>,
    inbox_operations: Gauge<u64, AtomicU64>,
    inbox_peers: Gauge<u64, AtomicU64>,
    calls: Gauge<u64, AtomicU64>,
    time: Gauge,
    resident_bytes: Gauge<u64, AtomicU64>,
    cpu_seconds: Gauge<f64, AtomicU64>,
    open_files: Gauge<u64, AtomicU64>,
    open_files_max: Gauge<u64, AtomicU64>,
}

/// Numbers of requests and messages that wait for the replica.
#[derive(Clone, Copy, Debug, Default)]
pub struct Queues {
    pub(crate) inbox_operations: usize,
    pub(crate) inbox_peers: usize,
    /// Unary calls that have not been answered yet.
    pub calls: usize,
}

impl StateGauges {
    pub(super) fn register(registry: &mut Registry) -> StateGauges {
        let gauges = StateGauges::default();
        registry.register("serving", "Whether the server serves writes", gauges.serving.clone());
        registry.register(
            "disk_full",
            "Whether writes are rejected because the disk is full or too many files are open",
            gauges.disk_full.clone(),
        );
        let help = "Duration of the last sync of the log, or of the present one if that already takes longer";
        registry.register_with_unit("disk_sync", help, Unit::Seconds, gauges.sync_seconds.clone());
        for (name, help, gauge) in [
            ("epoch", "Epoch of the current leader", &gauges.epoch),
            ("applied_zxid", "Last applied zxid", &gauges.applied),
            ("durable_zxid", "Last zxid that is durable on this server", &gauges.durable),
            ("snapshot_zxid", "Zxid of the newest snapshot", &gauges.snapshot),
            ("history_zxid", "Oldest zxid from which a watch can resume", &gauges.history),
            ("voters", "Voters in the current configuration", &gauges.voters),
            ("foreign_members", "Members last seen with data from another founding", &gauges.foreign_members),
            ("failed_joins", "Attempts to join the leader that have failed in a row", &gauges.failed_joins),
            ("files_unrepaired", "Whether damaged files are not replaced yet", &gauges.files_unrepaired),
            ("state_unsound", "Whether the state in memory is damaged", &gauges.unsound),
            ("state_differs", "Whether the digest of the state is not the leader's", &gauges.differs),
            ("znodes", "Znodes", &gauges.znodes),
            ("ephemerals", "Ephemeral znodes", &gauges.ephemerals),
            ("sessions", "Open sessions", &gauges.sessions),
            ("watches", "Watches of this server's clients", &gauges.watches),
            ("outboxes", "Open client streams", &gauges.outboxes),
            ("inbox_operations", "Operations that wait for the event loop", &gauges.inbox_operations),
            ("inbox_peers", "Messages of other servers that wait for the event loop", &gauges.inbox_peers),
            ("calls", "Pending unary calls", &gauges.calls),
        ] {
            registry.register(name, help, gauge.clone());
        }
        registry.register("state_repairs", "Wrong states that this process has replaced", gauges.repairs.clone());
        registry.register_with_unit("data", "Total data size of the znodes", Unit::Bytes, gauges.data_bytes.clone());
        let help = "Memory of the replicated state";
        registry.register_with_unit("state_memory", help, Unit::Bytes, gauges.memory_bytes.clone());
        let help =
            "Memory limit of the replicated state. At the limit, writes that need memory are rejected. 0: no limit";
        registry.register_with_unit("state_memory_limit", help, Unit::Bytes, gauges.memory_limit.clone());
        registry.register_with_unit("time", "Wall clock of this server", Unit::Seconds, gauges.time.clone());
        let process = registry.sub_registry_with_prefix("process");
        process.register_with_unit("resident_memory", "Resident memory", Unit::Bytes, gauges.resident_bytes.clone());
        process.register_with_unit("cpu", "User and system CPU time", Unit::Seconds, gauges.cpu_seconds.clone());
        process.register("open_fds", "Open file descriptors", gauges.open_files.clone());
        process.register("max_fds", "Limit of open file descriptors", gauges.open_files_max.clone());
        gauges
    }

    pub(super) fn set_status(&self, status: &Status) {
        self.serving.set(i64::from(status.serving));
        self.disk_full.set(i64::from(status.disk_full));
        self.sync_seconds.set(status.sync_ms as f64 / 1000.0);
        self.epoch.set(u64::from(status.epoch.0));
        self.applied.set(status.applied.0);
        self.durable.set(status.durable.0);
        self.snapshot.set(status.snapshot.0);
        self.history.set(status.history.0);
        self.voters.set(status.voters);
        self.foreign_members.set(status.foreign_members.len() as u64);
        self.failed_joins.set(status.failed_joins.map_or(0, |failed| failed.attempts.into()));
        self.files_unrepaired.set(status.has_unrepaired_files.into());
        self.unsound.set(status.is_corrupt.into());
        self.differs.set(status.differs_since.is_some().into());
        self.repairs.inner().store(status.repairs.into(), Ordering::Relaxed);
        self.znodes.set(status.znodes);
        self.data_bytes.set(status.data_bytes);
        self.memory_bytes.set(status.memory_bytes);
        self.memory_limit.set(status.memory_limit);
        self.ephemerals.set(status.ephemerals);
        self.sessions.set(status.sessions);
        self.watches.set(status.watches);
        self.outboxes.set(status.outboxes);
    }

    pub(super) fn set_queues(&self, queues: Queues) {
        self.inbox_operations.set(queues.inbox_operations as u64);
        self.inbox_peers.set(queues.inbox_peers as u64);
        self.calls.set(queues.calls as u64);
    }

    pub(super) fn set_time(&self) {
        self.time.set(UNIX_EPOCH.elapsed().unwrap_or_default().as_secs() as i64);
    }

    pub(super) fn set_usage(&self, usage: &Usage) {
        self.resident_bytes.set(usage.resident_bytes);
        self.cpu_seconds.set(usage.cpu_seconds);
        self.open_files.set(usage.open_files);
        self.open_files_max.set(process::open_files_max().unwrap_or(u64::MAX));
    }
}
