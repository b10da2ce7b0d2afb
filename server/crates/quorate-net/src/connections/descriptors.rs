//! `Descriptors`: divides the file descriptors of the process among the log, clients and other servers.
//!
//! Without a free descriptor the server cannot start a new log segment. So all APIs together refuse connections before
//! the process reaches its limit.

use std::sync::Arc;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::sync::Semaphore;

/// Descriptors for standard streams, listeners, the runtime, `meta`, snapshots in progress, outgoing connections to
/// other servers, and connections that are accepted only to be closed.
const RESERVED_FILES: u64 = 80;

/// Descriptors for the runtime of an API thread.
const THREAD_FILES: u64 = 4;

/// Maximum number of snapshot intervals that the log covers: two between the three snapshots that are kept, one until
/// the next snapshot begins, and one until that snapshot is complete.
const LOG_INTERVALS: u64 = 4;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Descriptors {
    /// Limit of the process (`ulimit -n`).
    pub limit: u64,
    /// Maximum client connections of all APIs together.
    pub clients: usize,
    /// Maximum connections from other servers.
    pub peers: usize,
    /// Connections that the port for probes gets beyond those in the reserved files.
    pub probes: usize,
}

impl Descriptors {
    /// Raises the limit of open files, and divides it.
    pub fn raise(segments_between_snapshots: u64, threads: usize) -> Descriptors {
        Descriptors::divide(raise_limit(), segments_between_snapshots, threads)
    }

    /// Divides the limit of open files.
    pub fn divide(limit: u64, segments_between_snapshots: u64, threads: usize) -> Descriptors {
        let peers = (limit / 8).min(1_024);
        let server_files = RESERVED_FILES + LOG_INTERVALS * segments_between_snapshots + THREAD_FILES * threads as u64;
        // With a very low limit, clients still get a quarter, so that operators can connect and see the problem.
        let clients = limit.saturating_sub(peers + server_files).max(limit / 4);
        tracing::info!(open_files_max = limit, connections_max = clients, "file descriptors");
        let count = |files| usize::try_from(files).unwrap_or(usize::MAX);
        // Other servers need far fewer than their share.
        let probes = peers.saturating_sub(128) / 4;
        Descriptors { limit, clients: count(clients), peers: count(peers - probes), probes: count(probes) }
    }

    /// Returns one permit for each client connection.
    #[must_use]
    pub fn client_permits(&self) -> Arc<Semaphore> {
        Arc::new(Semaphore::new(self.clients.min(Semaphore::MAX_PERMITS)))
    }
}

/// Raises the soft limit of open files to the hard limit. Returns the new limit.
pub fn raise_limit() -> u64 {
    let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
    // macOS reports no hard limit, but is only sure to grant its `OPEN_MAX`.
    let wanted = maximum.or(current.map(|current| current.max(10_240)));
    if current != wanted
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: wanted, maximum })
    {
        tracing::warn!(
            error = %error,
            "cannot raise the limit of open files, so fewer connections are accepted: set it with `ulimit -n`, or \
             `LimitNOFILE=` of the systemd unit"
        );
    }
    getrlimit(Resource::Nofile).current.unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_leave_descriptors_for_the_log_and_for_peers() {
        for (limit, segments_between_snapshots) in [(1_024, 4), (1_024, 64), (4_096, 256), (1 << 20, 4)] {
            let Descriptors { clients, peers, probes, .. } = Descriptors::divide(limit, segments_between_snapshots, 4);
            let taken = (clients + peers + probes) as u64 + LOG_INTERVALS * segments_between_snapshots + RESERVED_FILES;
            assert!(taken + 4 * THREAD_FILES <= limit, "{taken} of {limit}");
            assert!(clients as u64 >= limit / 2, "{clients} of {limit}");
        }
        assert_eq!(Descriptors::divide(64, 4, 0).clients, 16);
        assert_eq!(Descriptors::divide(u64::MAX, 4, 0).peers, 800);
    }
}
