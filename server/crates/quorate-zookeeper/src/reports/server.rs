//! Reports of `srvr` and `stat`: status and statistics of the server.

use std::fmt;

use quorate_runtime::telemetry::summary::Summary;
use serde::Serialize;

use super::connections::Connections;
use super::version::version;
use super::{DirectorySizes, Mode, Reports};
use crate::connection_registry::TlsLevel;

#[derive(Debug, Serialize)]
pub(crate) struct ServerReport {
    pub(super) version: &'static str,
    read_only: bool,
    pub(super) server_stats: ServerStats,
    pub(super) client_response: Sizes,
    /// Sizes of proposed txns; only for a leader.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) proposal_stats: Option<Sizes>,
    pub(super) node_count: u64,
}

/// Times are in milliseconds.
#[derive(Debug, Serialize)]
pub(super) struct ServerStats {
    pub(super) packets_sent: u64,
    pub(super) packets_received: u64,
    pub(super) data_dir_size: u64,
    pub(super) log_dir_size: u64,
    pub(super) last_processed_zxid: u64,
    pub(super) outstanding_requests: usize,
    pub(super) server_state: &'static str,
    pub(super) avg_latency: f64,
    pub(super) max_latency: u64,
    pub(super) min_latency: u64,
    pub(super) num_alive_client_connections: usize,
    pub(super) uptime: u64,
    /// Failed authentications.
    pub(super) auth_failed_count: u64,
    /// Connections without a client certificate, from other hosts and from this one.
    #[serde(rename = "non_mtlsremote_conn_count")]
    pub(super) non_mtls_remote_conn_count: usize,
    #[serde(rename = "non_mtlslocal_conn_count")]
    pub(super) non_mtls_local_conn_count: usize,
}

/// Sizes of messages in bytes; -1 if there were no messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub(super) struct Sizes {
    #[serde(rename = "last_buffer_size")]
    pub(super) last: i64,
    #[serde(rename = "min_buffer_size")]
    pub(super) min: i64,
    #[serde(rename = "max_buffer_size")]
    pub(super) max: i64,
}

/// A server with its connections.
#[derive(Debug, Serialize)]
pub(crate) struct Stats {
    #[serde(flatten)]
    pub(super) server: ServerReport,
    #[serde(flatten)]
    pub(super) clients: Connections,
}

impl ServerReport {
    pub(super) fn of(reports: &Reports<'_>) -> ServerReport {
        let Reports { api, status, mode } = reports;
        let stats = api.connections.stats();
        let records = api.connections.records();
        let latency_ms = stats.latency_ms();
        let DirectorySizes { datadir_size, logdir_size } = reports.directories();
        let without_certificate = |is_local: bool| {
            let is_counted = |peer: std::net::IpAddr| peer.to_canonical().is_loopback() == is_local;
            records.iter().filter(|record| record.tls_level != TlsLevel::Mutual && is_counted(record.peer.ip())).count()
        };
        let summaries = api.handles.metrics.summaries();
        ServerReport {
            version: version(),
            read_only: reports.is_read_only(),
            server_stats: ServerStats {
                packets_sent: stats.sent,
                packets_received: stats.received,
                data_dir_size: datadir_size,
                log_dir_size: logdir_size,
                last_processed_zxid: status.applied.0,
                outstanding_requests: records.iter().map(|record| record.state().outstanding).sum(),
                server_state: mode.name(),
                avg_latency: latency_ms.mean(),
                max_latency: latency_ms.max,
                min_latency: latency_ms.min,
                num_alive_client_connections: records.len(),
                uptime: api.handles.clock.uptime_ms(),
                auth_failed_count: stats.failed_auths,
                non_mtls_remote_conn_count: without_certificate(false),
                non_mtls_local_conn_count: without_certificate(true),
            },
            client_response: Sizes::new(&stats.reply_bytes, stats.last.map_or(0, |last| last.bytes)),
            proposal_stats: (*mode == Mode::Leader)
                .then(|| Sizes::new(&summaries.record_bytes, summaries.last_record_bytes)),
            // ZooKeeper counts the root twice, and operators compare the numbers after a migration.
            node_count: status.znodes + 1,
        }
    }

    /// Returns a report for callers without the scope `cluster:read`: only the version and the mode.
    pub(crate) fn summary(&self) -> String {
        format!("Zookeeper version: {}\nMode: {}\n", self.version, self.server_stats.server_state)
    }

    fn write_head(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "Zookeeper version: {}", self.version)?;
        if self.read_only {
            writeln!(f, "READ-ONLY mode; serving only read-only clients")?;
        }
        Ok(())
    }

    fn write_statistics(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let stats = &self.server_stats;
        writeln!(f, "Latency min/avg/max: {}/{:?}/{}", stats.min_latency, stats.avg_latency, stats.max_latency)?;
        writeln!(f, "Received: {}", stats.packets_received)?;
        writeln!(f, "Sent: {}", stats.packets_sent)?;
        writeln!(f, "Connections: {}", stats.num_alive_client_connections)?;
        writeln!(f, "Outstanding: {}", stats.outstanding_requests)?;
        writeln!(f, "Zxid: {:#x}", stats.last_processed_zxid)?;
        writeln!(f, "Mode: {}", stats.server_state)?;
        writeln!(f, "Node count: {}", self.node_count)?;
        match self.proposal_stats {
            Some(Sizes { last, min, max }) => writeln!(f, "Proposal sizes last/min/max: {last}/{min}/{max}"),
            None => Ok(()),
        }
    }
}

impl Sizes {
    fn new(all: &Summary, last: u64) -> Sizes {
        match all.count {
            0 => Sizes { last: -1, min: -1, max: -1 },
            _ => Sizes { last: last as i64, min: all.min as i64, max: all.max as i64 },
        }
    }
}

impl fmt::Display for ServerReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.write_head(f)?;
        self.write_statistics(f)
    }
}

impl fmt::Display for Stats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.server.write_head(f)?;
        writeln!(f, "Clients:")?;
        write!(f, "{}", self.clients)?;
        self.server.write_statistics(f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::reports::connections;

    const VERSION: &str = "3.9.5-293c895a8d966a3ecb92872be4a1daf87d725da2, built on 2026-02-11 20:18 UTC";

    /// A report that was recorded from a leader of ZooKeeper 3.9.5.
    fn recorded() -> ServerReport {
        let server_stats = ServerStats {
            packets_sent: 18,
            packets_received: 18,
            data_dir_size: 67109498,
            log_dir_size: 67109498,
            last_processed_zxid: 0x100000013,
            outstanding_requests: 0,
            server_state: "leader",
            avg_latency: 4.9286,
            max_latency: 33,
            min_latency: 0,
            num_alive_client_connections: 3,
            uptime: 14749,
            auth_failed_count: 0,
            non_mtls_remote_conn_count: 0,
            non_mtls_local_conn_count: 0,
        };
        let sizes = |last, min, max| Sizes { last, min, max };
        ServerReport {
            version: VERSION,
            read_only: false,
            server_stats,
            client_response: sizes(16, 16, 224),
            proposal_stats: Some(sizes(103, 48, 103)),
            node_count: 18,
        }
    }

    const STATISTICS: &str = "Latency min/avg/max: 0/4.9286/33\nReceived: 18\nSent: 18\nConnections: 3\n\
                              Outstanding: 0\nZxid: 0x100000013\nMode: leader\nNode count: 18\n\
                              Proposal sizes last/min/max: 103/48/103\n";

    #[test]
    fn formats_server_like_zookeeper() {
        assert_eq!(recorded().to_string(), format!("Zookeeper version: {VERSION}\n{STATISTICS}"));
        assert_eq!(recorded().summary(), format!("Zookeeper version: {VERSION}\nMode: leader\n"));
        let server = ServerReport { read_only: true, ..recorded() };
        let expected =
            format!("Zookeeper version: {VERSION}\nREAD-ONLY mode; serving only read-only clients\n{STATISTICS}");
        assert_eq!(server.to_string(), expected);
        let stats = Stats { server: recorded(), clients: connections::recorded().without_sessions() };
        let clients = " /127.0.0.1:57556[1](queued=0,recved=7,sent=7)\n \
                       /127.0.0.1:50904[1](queued=0,recved=0,sent=0)\n \
                       /127.0.0.1:57566[0](queued=0,recved=1,sent=0)\n";
        let expected = format!("Zookeeper version: {VERSION}\nClients:\n{clients}\n{STATISTICS}");
        assert_eq!(stats.to_string(), expected);
    }

    #[test]
    fn json_has_names_of_zookeeper() {
        let json =
            serde_json::to_value(Stats { server: recorded(), clients: connections::recorded().without_sessions() })
                .unwrap();
        let names = |value: &serde_json::Value| value.as_object().unwrap().keys().cloned().collect::<Vec<_>>();
        let expected = [
            "client_response",
            "connections",
            "node_count",
            "proposal_stats",
            "read_only",
            "secure_connections",
            "server_stats",
            "version",
        ];
        assert_eq!(names(&json), expected);
        assert_eq!(
            names(&json["connections"][0]),
            ["interest_ops", "outstanding_requests", "packets_received", "packets_sent", "remote_socket_address"]
        );
        let sizes = serde_json::json!({ "last_buffer_size": 103, "min_buffer_size": 48, "max_buffer_size": 103 });
        assert_eq!(json["proposal_stats"], sizes);
        assert_eq!(json["server_stats"]["avg_latency"], 4.9286);
        assert_eq!(json["server_stats"]["non_mtlslocal_conn_count"], 0);
    }

    #[test]
    fn sizes_are_negative_without_replies() {
        assert_eq!(Sizes::new(&Summary::default(), 0), Sizes { last: -1, min: -1, max: -1 });
    }
}
