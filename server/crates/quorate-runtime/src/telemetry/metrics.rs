//! `Metrics`: the Prometheus metrics of the server.
//!
//! A request finds its counters by index, without a lookup or a lock.

mod agreement;
pub mod callers;
mod drift;
mod state;
pub mod tenants;
mod volume;

use std::sync::OnceLock;
use std::sync::atomic::Ordering;
use std::time::Duration;

use prometheus_client::encoding::EncodeLabelSet;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::metrics::info::Info;
use prometheus_client::registry::{Registry, Unit};
use quorate_net::connections::listener::ConnectionCounts;
use quorate_net::internal_errors;
use quorate_net::panics::PanicCount;
use quorate_net::text_format::TextFormat;
use quorate_net::tls::FileStatuses;
use quorate_sync::Mutex;
use quorate_types::{Code, Op, Response, Status};
use quorate_zab::{Message, PeerOutput, Plan};

use self::agreement::AgreementMetrics;
use self::callers::CallerMetrics;
use self::drift::Drift;
pub use self::state::Queues;
use self::state::StateGauges;
use self::tenants::TenantMetrics;
use self::volume::VolumeMetrics;
use crate::telemetry::operations::{Access, OPS, access_of, op_index};
use crate::telemetry::process;
use crate::telemetry::summary::{Summaries, Summary};

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct OpLabel {
    op: &'static str,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, EncodeLabelSet)]
struct ResultLabel {
    result: &'static str,
}

/// Counts since the start of the server.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Totals {
    pub(crate) reads: u64,
    pub(crate) writes: u64,
    /// Measured commits, and their total duration.
    pub(crate) commits: u64,
    pub(crate) commit_micros: u64,
}

pub struct Metrics {
    registry: Mutex<Registry>,
    requests: [Counter; OPS.len()],
    /// Indexed by the number of the [`Code`]; 0 for successful requests.
    replies: Vec<Counter>,
    call_seconds: Histogram,
    log_batch_records: Histogram,
    log_batch_bytes: Histogram,
    log_sync_seconds: Histogram,
    turns: Counter,
    stalls: Counter,
    snapshots: Counter,
    snapshots_failed: Counter,
    pub damaged_files: Counter,
    snapshot_seconds: Histogram,
    /// Learners that were synchronized with txns of the log, while this server led.
    pub diffs_sent: Counter,
    /// Learners that were synchronized with a snapshot, while this server led.
    pub snapshots_sent: Counter,
    watches_lagged: Counter,
    outboxes_lost: Counter,
    pub connections: ConnectionCounts,
    quotas_exceeded: Gauge,
    pub agreement: AgreementMetrics,
    /// The count and the sum of the histogram of commits, which does not reveal them.
    commits: Counter,
    commit_micros: Counter,
    /// Registered on first use, because servers without an auth file do not have these metrics.
    callers: OnceLock<CallerMetrics>,
    /// For ZooKeeper's monitoring commands, which can reset them.
    summaries: Mutex<Summaries>,
    state: StateGauges,
    pub drift: Drift,
    pub files: FileStatuses,
    pub volume: VolumeMetrics,
    /// Unix time of the last backup that a client has reported.
    pub last_backup: Gauge,
    pub(crate) tenants: TenantMetrics,
}

impl Default for Metrics {
    fn default() -> Metrics {
        Metrics::new()
    }
}

impl Metrics {
    fn new() -> Metrics {
        let files = FileStatuses::default();
        let tenants = TenantMetrics::default();
        let mut registry = Registry::with_prefix("quorate");
        registry.register_collector(Box::new(files.clone()));
        registry.register_collector(Box::new(tenants.clone()));
        registry.register_collector(Box::new(PanicCount));
        let last_backup = Gauge::default();
        let help = "Time of the last verified backup from this server; 0 for none";
        registry.register_with_unit("backup_timestamp", help, Unit::Seconds, last_backup.clone());
        let requests: Family<OpLabel, Counter> = Family::default();
        registry.register("requests", "Processed requests by operation", requests.clone());
        let replies: Family<ResultLabel, Counter> = Family::default();
        registry.register("replies", "Replies by result", replies.clone());
        let results = std::iter::once("OK").chain(Code::ALL.iter().map(|code| code.reason()));
        let counter = |registry: &mut Registry, name: &str, help: &str| {
            let counter = Counter::default();
            registry.register(name, help, counter.clone());
            counter
        };
        let build = [("version", env!("CARGO_PKG_VERSION")), ("commit", super::commit())];
        registry.register("build", "Version and commit of the server", Info::new(build));
        let connections = Gauge::default();
        registry.register("connections", "Open client connections", connections.clone());
        let quotas_exceeded = Gauge::default();
        let help = "Znodes whose soft or hard quota is exceeded";
        registry.register("quotas_exceeded", help, quotas_exceeded.clone());
        Metrics {
            requests: OPS.map(|(op, _)| requests.get_or_create(&OpLabel { op }).clone()),
            replies: results.map(|result| replies.get_or_create(&ResultLabel { result }).clone()).collect(),
            call_seconds: histogram_of_seconds(&mut registry, "call_duration", "Duration of unary calls", 50e-6),
            log_batch_records: histogram(
                &mut registry,
                "log_batch_records",
                "Records in a batch of the log",
                None,
                1.0,
            ),
            log_batch_bytes: histogram(
                &mut registry,
                "log_batch",
                "Size of a batch of the log",
                Some(Unit::Bytes),
                128.0,
            ),
            log_sync_seconds: histogram_of_seconds(
                &mut registry,
                "log_sync_duration",
                "Time to write and sync a batch of the log",
                50e-6,
            ),
            turns: counter(&mut registry, "driver_turns", "Turns of the event loop"),
            stalls: counter(&mut registry, "driver_stalls", "Turns of the event loop that took over 20 ms"),
            snapshots: counter(&mut registry, "snapshots", "Snapshots written"),
            snapshots_failed: counter(&mut registry, "snapshots_failed", "Snapshots that could not be written"),
            damaged_files: counter(&mut registry, "damaged_files", "Snapshots and logs found damaged or missing"),
            snapshot_seconds: histogram_of_seconds(
                &mut registry,
                "snapshot_duration",
                "Time to write a snapshot",
                1e-3,
            ),
            diffs_sent: counter(&mut registry, "diffs_sent", "Servers to which this leader has sent missing txns"),
            snapshots_sent: counter(
                &mut registry,
                "snapshots_sent",
                "Servers to which this leader has sent a snapshot, because its log lacks txns that they need",
            ),
            watches_lagged: counter(
                &mut registry,
                "watches_lagged",
                "Watches canceled because they were read too slowly",
            ),
            outboxes_lost: counter(&mut registry, "outboxes_lost", "Streams closed because they were read too slowly"),
            connections: ConnectionCounts {
                open: connections,
                refused: counter(&mut registry, "connections_refused", "New connections refused because of a limit"),
            },
            quotas_exceeded,
            agreement: AgreementMetrics::register(&mut registry),
            commits: Counter::default(),
            commit_micros: Counter::default(),
            callers: OnceLock::new(),
            summaries: Mutex::default(),
            state: StateGauges::register(&mut registry),
            drift: Drift::register(&mut registry),
            volume: VolumeMetrics::register(&mut registry),
            last_backup,
            files,
            tenants,
            registry: Mutex::new(registry),
        }
    }

    /// Counts a processed request. Only the driver may call this.
    pub(crate) fn count_request(&self, op: &Op) {
        add_unshared(&self.requests[op_index(op)], 1);
    }

    /// Counts a reply. Only the driver may call this.
    pub(crate) fn count_reply(&self, response: &Response) {
        let index = response.as_ref().err().map_or(0, |error| error.code() as usize);
        add_unshared(&self.replies[index], 1);
    }

    pub(crate) fn observe_call(&self, took: Duration) {
        self.call_seconds.observe(took.as_secs_f64());
    }

    /// Observes a batch that was written to the log: the sizes of its records, and the size of the last one.
    pub(crate) fn observe_log_batch(&self, record_bytes: &Summary, last_record_bytes: u64, took: Duration) {
        self.log_batch_records.observe(record_bytes.count as f64);
        self.log_batch_bytes.observe(record_bytes.sum as f64);
        self.log_sync_seconds.observe(took.as_secs_f64());
        self.summaries.lock().add_log_batch(record_bytes, last_record_bytes, took);
    }

    pub(crate) fn count_turn(&self, is_stall: bool) {
        self.turns.inc();
        if is_stall {
            self.stalls.inc();
        }
    }

    pub(crate) fn snapshot_written(&self, took: Duration) {
        self.snapshots.inc();
        self.snapshot_seconds.observe(took.as_secs_f64());
        self.summaries.lock().snapshot_ms.add(took.as_millis() as u64);
    }

    pub(crate) fn snapshot_failed(&self) {
        self.snapshots_failed.inc();
    }

    /// Counts the learners whose synchronization begins with these outputs.
    pub(crate) fn count_synchronizations(&self, outputs: &[PeerOutput]) {
        for output in outputs {
            let PeerOutput::Send { message: Message::SyncPlan { plan, .. }, .. } = output else { continue };
            match plan {
                Plan::Diff | Plan::Trunc => self.diffs_sent.inc(),
                Plan::Snap => self.snapshots_sent.inc(),
            };
        }
    }

    /// Counts canceled watches. Only the driver may call this.
    pub(crate) fn watches_lagged(&self, count: usize) {
        add_unshared(&self.watches_lagged, count as u64);
    }

    pub(crate) fn outbox_lost(&self) {
        self.outboxes_lost.inc();
    }

    pub(crate) fn set_quotas_exceeded(&self, count: usize) {
        self.quotas_exceeded.set(count as i64);
    }

    pub(crate) fn quotas_exceeded(&self) -> u64 {
        self.quotas_exceeded.get().unsigned_abs()
    }

    pub(crate) fn totals(&self) -> Totals {
        let of = |access| (0..OPS.len()).filter(move |index| access_of(*index) == Some(access));
        let [reads, writes] =
            [Access::Read, Access::Write].map(|access| of(access).map(|op| self.requests[op].get()).sum());
        Totals { reads, writes, commits: self.commits.get(), commit_micros: self.commit_micros.get() }
    }

    /// Observes an election that has ended, and lasted `took`.
    pub(crate) fn election_ended(&self, took: Duration, is_won: bool) {
        self.agreement.election_ended(took);
        let mut summaries = self.summaries.lock();
        summaries.election_ms.add(took.as_millis() as u64);
        if is_won {
            summaries.won_election_ms.add(took.as_millis() as u64);
        }
    }

    /// Observes the time from logging a txn until its commit.
    pub(crate) fn observe_commit(&self, took: Duration) {
        self.agreement.observe_commit(took);
        add_unshared(&self.commits, 1);
        add_unshared(&self.commit_micros, took.as_micros() as u64);
        self.summaries.lock().commit_ms.add(took.as_millis() as u64);
    }

    /// Observes the time to load the data at the start of the server.
    pub fn recovery_ended(&self, took_ms: u64) {
        self.summaries.lock().recovery_ms.add(took_ms);
    }

    /// Returns the summaries since the start of the server, or since their last reset.
    pub fn summaries(&self) -> Summaries {
        self.summaries.lock().clone()
    }

    /// Resets the summaries, but not the Prometheus metrics.
    pub fn reset_summaries(&self) {
        *self.summaries.lock() = Summaries::default();
    }

    /// Returns the metrics of callers, and registers them on first use. Must only be called on a server with an auth
    /// file.
    pub fn callers(&self) -> &CallerMetrics {
        self.callers.get_or_init(|| CallerMetrics::register(&mut self.registry.lock()))
    }

    /// Adds metrics of other parts of the process.
    pub fn register(&self, register: impl FnOnce(&mut Registry)) {
        register(&mut self.registry.lock());
    }

    /// Encodes all metrics. Without a status, the gauges of the state keep their last values.
    pub fn encode(
        &self,
        status: Option<&Status>,
        queues: Queues,
        format: TextFormat,
    ) -> Result<String, std::fmt::Error> {
        if let Some(status) = status {
            self.state.set_status(status);
        }
        self.state.set_queues(queues);
        self.state.set_time();
        // The replica returns no `INTERNAL`. The APIs do, in place of a reply that they cannot use.
        self.replies[Code::Internal as usize].inner().store(internal_errors::count(), Ordering::Relaxed);
        let mut text = String::with_capacity(16 * 1024);
        if let Some(usage) = process::usage() {
            self.state.set_usage(&usage);
            text.push_str(&usage.standard_metrics(format));
        }
        format.encode(&self.registry.lock(), &mut text)?;
        Ok(text)
    }
}

/// Adds to a counter that only the driver changes. This is faster than an atomic addition, which waits for all earlier
/// stores of the CPU.
fn add_unshared(counter: &Counter, count: u64) {
    let value = counter.inner();
    value.store(value.load(Ordering::Relaxed) + count, Ordering::Relaxed);
}

fn histogram_of_seconds(registry: &mut Registry, name: &str, help: &str, first_bound: f64) -> Histogram {
    histogram(registry, name, help, Some(Unit::Seconds), first_bound)
}

/// Registers a histogram with 16 buckets. The upper bound of each bucket is twice that of the previous one.
fn histogram(registry: &mut Registry, name: &str, help: &str, unit: Option<Unit>, first_bound: f64) -> Histogram {
    let histogram = Histogram::new(exponential_buckets(first_bound, 2.0, 16));
    match unit {
        Some(unit) => registry.register_with_unit(name, help, unit, histogram.clone()),
        None => registry.register(name, help, histogram.clone()),
    }
    histogram
}

#[cfg(test)]
mod tests {
    use quorate_types::{Epoch, Error, LocalOp, LogPosition, Path, ReadOp, Reply};
    use quorate_zab::ConnectionId;

    use super::callers::Proof;
    use super::*;

    #[test]
    fn encodes_recorded_metrics() {
        let metrics = Metrics::new();
        metrics.count_request(&LocalOp::Read { op: ReadOp::Get { path: Path::root() }, watch: false }.into());
        metrics.count_reply(&Ok(Reply::Synced));
        metrics.count_reply(&Err(Error::new(Code::NoNode, "")));
        internal_errors::unexpected_reply();
        let mut sizes = Summary::default();
        [100, 150, 50].into_iter().for_each(|bytes| sizes.add(bytes));
        metrics.observe_log_batch(&sizes, 50, Duration::from_millis(1));
        let status = Status { znodes: 42, serving: true, ..Status::default() };
        let text = metrics.encode(Some(&status), Queues::default(), TextFormat::OpenMetrics).unwrap();
        for line in [
            "quorate_requests_total{op=\"get\"} 1",
            "quorate_requests_total{op=\"status\"} 0",
            "quorate_replies_total{result=\"OK\"} 1",
            "quorate_replies_total{result=\"NO_NODE\"} 1",
            "quorate_replies_total{result=\"INTERNAL\"} 1",
            "quorate_log_batch_records_count 1",
            "quorate_log_batch_bytes_sum 300.0",
            "quorate_znodes 42",
            "quorate_serving 1",
            #[cfg(target_os = "linux")]
            "# TYPE process_cpu_seconds counter",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is missing in\n{text}");
        }
        let Summaries { record_bytes, last_record_bytes, .. } = metrics.summaries();
        assert_eq!((record_bytes, last_record_bytes), (sizes, 50));
        metrics.reset_summaries();
        assert_eq!(metrics.summaries().record_bytes, Summary::default());
    }

    #[test]
    fn counts_synchronized_learners_by_plan() {
        let metrics = Metrics::new();
        let output = |plan| {
            let message = Message::SyncPlan { epoch: Epoch(1), plan, base: LogPosition::default(), readmits: false };
            PeerOutput::Send { connection: ConnectionId(1), message }
        };
        let close = PeerOutput::Close { connection: ConnectionId(1) };
        metrics.count_synchronizations(&[output(Plan::Diff), close, output(Plan::Snap), output(Plan::Trunc)]);
        assert_eq!((metrics.diffs_sent.get(), metrics.snapshots_sent.get()), (2, 1));
    }

    #[test]
    fn caller_metrics_are_registered_on_first_use() {
        let metrics = Metrics::new();
        let encoded = || metrics.encode(None, Queues::default(), TextFormat::OpenMetrics).unwrap();
        assert!(!encoded().contains("quorate_caller"));
        metrics.callers().count_call(Proof::Certificate);
        metrics.callers().stream_opened(Proof::Token);
        metrics.callers().count_refused("expired");
        let text = encoded();
        for line in [
            "quorate_callers_total{proof=\"none\"} 0",
            "quorate_callers_total{proof=\"certificate\"} 1",
            "quorate_caller_streams{proof=\"token\"} 1",
            "quorate_credentials_refused_total{reason=\"expired\"} 1",
        ] {
            assert!(text.lines().any(|found| found == line), "{line} is missing in\n{text}");
        }
    }

    #[test]
    fn state_gauges_keep_last_values_without_status() {
        let metrics = Metrics::new();
        let status = Status { znodes: 42, serving: true, ..Status::default() };
        let queues = Queues { inbox_operations: 7, ..Queues::default() };
        metrics.encode(Some(&status), Queues::default(), TextFormat::OpenMetrics).unwrap();
        let text = metrics.encode(None, queues, TextFormat::OpenMetrics).unwrap();
        for line in ["quorate_znodes 42", "quorate_serving 1", "quorate_inbox_operations 7"] {
            assert!(text.lines().any(|found| found == line), "{line} is missing in\n{text}");
        }
    }
}
