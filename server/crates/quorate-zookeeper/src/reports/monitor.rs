//! Report of `mntr`: metrics by ZooKeeper's names.

mod exposition;
mod uncounted;

use std::fmt;

use quorate_runtime::telemetry::metrics::Metrics;
use quorate_runtime::telemetry::process::{self, Usage};
use quorate_runtime::telemetry::summary::{Distribution, Summary};
use quorate_types::{Ensemble, MemberRole, Status};
use serde::{Serialize, Serializer};

use self::exposition::Exposition;
use super::ensemble::{LearnerCounts, find_leader};
use super::server::{ServerReport, ServerStats, Sizes};
use super::watches::WatchCounts;
use super::{Mode, Reports};
use crate::api::{Api, ApiState};
use crate::connection_registry::Latencies;

/// Prefixes of the names of percentiles, and the percentiles as fractions.
const PERCENTILES: &[(&str, f64)] = &[("p50_", 0.5), ("p95_", 0.95), ("p99_", 0.99), ("p999_", 0.999)];

#[derive(Debug, Default)]
pub(crate) struct Monitor {
    metrics: Vec<(&'static str, Metric)>,
    /// `None` on systems without `/proc`.
    process: Option<Usage>,
}

#[derive(Debug)]
enum Metric {
    Gauge(Value),
    Counter(u64),
    Summary(Distribution),
    /// A summary with percentiles.
    DetailedSummary(Distribution),
}

#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(untagged)]
enum Value {
    Integer(i64),
    Decimal(f64),
    Text(String),
}

impl Api {
    /// Returns the metrics with ZooKeeper's names, and those of the process, in Prometheus' text format. While the
    /// server serves no clients, the metrics of its state are missing.
    pub async fn zookeeper_metrics(&self) -> String {
        let monitor = match Reports::of(self.state()).await {
            Some(reports) => reports.monitor().await.ok(),
            None => None,
        };
        Exposition(&monitor.unwrap_or_else(|| Monitor::without_status(self.state()))).to_string()
    }
}

impl Monitor {
    pub(super) fn of(reports: &Reports<'_>, watches: &WatchCounts, ensemble: Option<&Ensemble>) -> Monitor {
        let Reports { api, status, mode } = reports;
        let mut monitor = Monitor::default();
        monitor.add_server(&reports.server(), status, watches);
        if let Some(ensemble) = ensemble {
            monitor.add_ensemble(*mode, status, ensemble, api);
        }
        // Only a leader counts txns, and only those of its epoch.
        let txns: [u64; 2] = match mode {
            Mode::Leader => [status.logged, status.committed].map(|zxid| zxid.counter().into()),
            _ => [0; 2],
        };
        monitor.add_activity(api, Some(*mode), txns);
        monitor
    }

    /// Returns the metrics of a server that serves no clients.
    fn without_status(api: &ApiState) -> Monitor {
        let mut monitor = Monitor::default();
        monitor.add_activity(api, None, [0; 2]);
        monitor
    }

    /// Returns the names and values in the response to `mntr`.
    fn lines(&self) -> Vec<(String, Value)> {
        let mut lines = Vec::new();
        for (name, metric) in &self.metrics {
            let mut add = |prefix: &str, value: Value| lines.push((format!("{prefix}{name}"), value));
            let (distribution, percentiles) = match metric {
                Metric::Gauge(value) => {
                    add("", value.clone());
                    continue;
                }
                Metric::Counter(count) => {
                    add("", (*count).into());
                    continue;
                }
                Metric::Summary(distribution) => (distribution, &PERCENTILES[..0]),
                Metric::DetailedSummary(distribution) => (distribution, PERCENTILES),
            };
            let Summary { count, sum, min, max } = distribution.summary;
            add("avg_", Value::Decimal(distribution.summary.mean()));
            for (prefix, value) in [("min_", min), ("max_", max), ("cnt_", count), ("sum_", sum)] {
                add(prefix, value.into());
            }
            for (prefix, part) in percentiles {
                add(prefix, distribution.percentile(*part).into());
            }
        }
        lines
    }

    fn add(&mut self, name: &'static str, value: impl Into<Value>) {
        self.metrics.push((name, Metric::Gauge(value.into())));
    }

    fn add_counter(&mut self, name: &'static str, count: u64) {
        self.metrics.push((name, Metric::Counter(count)));
    }

    fn add_server(&mut self, server: &ServerReport, status: &Status, watches: &WatchCounts) {
        let stats: &ServerStats = &server.server_stats;
        self.add("version", server.version);
        self.add("server_state", stats.server_state);
        self.add("avg_latency", Value::Decimal(stats.avg_latency));
        self.add("max_latency", stats.max_latency);
        self.add("min_latency", stats.min_latency);
        self.add("packets_received", stats.packets_received);
        self.add("packets_sent", stats.packets_sent);
        self.add("num_alive_connections", stats.num_alive_client_connections as u64);
        self.add("outstanding_requests", stats.outstanding_requests as u64);
        self.add("uptime", stats.uptime);
        self.add("znode_count", server.node_count);
        self.add("watch_count", watches.num_total_watches);
        self.add("ephemerals_count", status.ephemerals);
        self.add("approximate_data_size", status.data_bytes);
        self.add("global_sessions", status.sessions);
        // All sessions are global, and connections are not dropped at random.
        self.add("local_sessions", 0_u64);
        self.add("connection_drop_probability", Value::Decimal(0.0));
        let response_sizes = ["last_client_response_size", "max_client_response_size", "min_client_response_size"];
        self.add_sizes(response_sizes, server.client_response);
        self.add("auth_failed_count", stats.auth_failed_count);
        self.add("non_mtls_remote_conn_count", stats.non_mtls_remote_conn_count as u64);
        self.add("non_mtls_local_conn_count", stats.non_mtls_local_conn_count as u64);
        if let Some(proposals) = server.proposal_stats {
            self.add_sizes(["last_proposal_size", "max_proposal_size", "min_proposal_size"], proposals);
        }
    }

    fn add_ensemble(&mut self, mode: Mode, status: &Status, ensemble: &Ensemble, api: &ApiState) {
        let voters = ensemble.members.iter().filter(|member| member.role == Some(MemberRole::Participant));
        self.add("quorum_size", voters.count() as u64);
        let state = match mode {
            Mode::Leader | Mode::Standalone => "leading - broadcast",
            Mode::Follower => "following - broadcast",
            Mode::Observer => "observing - broadcast",
            Mode::ReadOnly => "looking - election",
        };
        self.add("peer_state", state);
        if mode == Mode::Observer {
            let (leader, _) = find_leader(status.leader, ensemble, &api.server_info);
            self.add("observer_master_id", leader.0);
        }
        if mode != Mode::Leader {
            return;
        }
        let learners = LearnerCounts::of(ensemble);
        self.add("learners", learners.all as u64);
        self.add("synced_followers", learners.synced_followers as u64);
        self.add("synced_non_voting_followers", learners.synced_nonmembers as u64);
        self.add("synced_observers", learners.synced_observers as u64);
        // A sync waits for the read index, like every linearizable read, and not in a queue of its own.
        self.add("pending_syncs", 0_u64);
        if let Some(uptime) = api.handles.metrics.agreement.leadership_duration() {
            self.add("leader_uptime", uptime.as_millis() as u64);
        }
    }

    /// Adds the resources of the process, and what the server has done. `mode` is `None` if the server serves no
    /// clients. `txns` are the numbers of proposed and of committed txns.
    fn add_activity(&mut self, api: &ApiState, mode: Option<Mode>, txns: [u64; 2]) {
        self.process = process::usage();
        if let Some(usage) = self.process {
            self.add("open_file_descriptor_count", usage.open_files);
        }
        if let Some(max) = process::open_files_max() {
            self.add("max_file_descriptor_count", max);
        }
        let handshakes = api.server_info.tls.as_ref().map_or(0, |(_, tls)| tls.pending_handshakes());
        self.add("outstanding_tls_handshake", handshakes as u64);
        let [proposals, commits] = txns;
        self.add_counter("proposal_count", proposals);
        self.add_counter("commit_count", commits);
        self.add_clients(api);
        self.add_agreement(&api.handles.metrics, mode);
        for name in uncounted::COUNTERS.split_whitespace() {
            self.add_counter(name, 0);
        }
        for name in uncounted::SUMMARIES.split_whitespace() {
            self.add_summary(name, Distribution::default());
        }
        for name in uncounted::DETAILED_SUMMARIES.split_whitespace() {
            self.add_detailed_summary(name, Distribution::default());
        }
    }

    fn add_clients(&mut self, api: &ApiState) {
        let stats = api.connections.stats();
        let counts = api.connections.counts();
        self.add_counter("connection_request_count", counts.attached);
        self.add_counter("connection_drop_count", counts.closed);
        self.add_counter("connection_rejected", counts.rejected);
        self.add_counter("bytes_received_count", stats.received_bytes);
        self.add_counter("response_bytes", stats.reply_bytes.sum);
        self.add_counter("watch_bytes", stats.notification_bytes);
        let Latencies { reads_ms, updates_ms } = api.connections.latencies();
        self.add_detailed_summary("readlatency", reads_ms);
        self.add_detailed_summary("updatelatency", updates_ms);
    }

    fn add_agreement(&mut self, metrics: &Metrics, mode: Option<Mode>) {
        let summaries = metrics.summaries();
        self.add_counter("looking_count", metrics.agreement.elections());
        self.add_counter("diff_count", metrics.diffs_sent.get());
        self.add_counter("snap_count", metrics.snapshots_sent.get());
        self.add_summary("election_time", summaries.election_ms.clone());
        self.add_summary("unavailable_time", summaries.election_ms);
        self.add_summary("leader_unavailable_time", summaries.won_election_ms);
        self.add_summary("fsynctime", summaries.sync_ms);
        self.add_summary("sync_processor_batch_size", summaries.batch_records);
        self.add_summary("snapshottime", summaries.snapshot_ms);
        self.add_summary("dbinittime", summaries.recovery_ms);
        // Only leaders have values of `quorum_ack_latency`, and only learners have values of `proposal_latency`.
        let commits_if = |is_measured| if is_measured { summaries.commit_ms.clone() } else { Distribution::default() };
        self.add_detailed_summary("quorum_ack_latency", commits_if(mode == Some(Mode::Leader)));
        let follows = matches!(mode, Some(Mode::Follower | Mode::Observer));
        self.add_detailed_summary("proposal_latency", commits_if(follows));
        self.add_detailed_summary("propagation_latency", summaries.commit_ms);
    }

    fn add_sizes(&mut self, [last_name, max_name, min_name]: [&'static str; 3], Sizes { last, min, max }: Sizes) {
        for (name, size) in [(last_name, last), (max_name, max), (min_name, min)] {
            self.add(name, Value::Integer(size));
        }
    }

    fn add_summary(&mut self, name: &'static str, distribution: Distribution) {
        self.metrics.push((name, Metric::Summary(distribution)));
    }

    fn add_detailed_summary(&mut self, name: &'static str, distribution: Distribution) {
        self.metrics.push((name, Metric::DetailedSummary(distribution)));
    }
}

impl From<u64> for Value {
    fn from(value: u64) -> Value {
        Value::Integer(i64::try_from(value).unwrap_or(i64::MAX))
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Value {
        Value::Text(text.to_owned())
    }
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Integer(value) => write!(f, "{value}"),
            Value::Decimal(value) => write!(f, "{value:?}"),
            Value::Text(text) => f.write_str(text),
        }
    }
}

impl fmt::Display for Monitor {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lines().iter().try_for_each(|(name, value)| writeln!(f, "zk_{name}\t{value}"))
    }
}

impl Serialize for Monitor {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.lines())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn summaries_have_five_lines_and_percentiles() {
        let mut latency = Distribution::default();
        [1, 2].into_iter().for_each(|ms| latency.add(ms));
        let metrics = vec![
            ("looking_count", Metric::Counter(3)),
            ("fsynctime", Metric::Summary(latency.clone())),
            ("readlatency", Metric::DetailedSummary(latency)),
        ];
        let summary = |name: &str| {
            format!("zk_avg_{name}\t1.5\nzk_min_{name}\t1\nzk_max_{name}\t2\nzk_cnt_{name}\t2\nzk_sum_{name}\t3\n")
        };
        let percentiles = "zk_p50_readlatency\t1\nzk_p95_readlatency\t2\nzk_p99_readlatency\t2\n\
                           zk_p999_readlatency\t2\n";
        let expected = format!("zk_looking_count\t3\n{}{}{percentiles}", summary("fsynctime"), summary("readlatency"));
        assert_eq!(Monitor { metrics, process: None }.to_string(), expected);
    }
}
