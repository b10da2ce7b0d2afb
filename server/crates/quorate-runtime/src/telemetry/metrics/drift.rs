//! `Drift`: the servers that show a difference between this server's settings and its ensemble.

use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use quorate_sync::Mutex;
use quorate_types::ServerId;

#[derive(Default)]
pub struct Drift {
    unlisted_voters: Servers,
    foreign_outsiders: Servers,
}

/// A list for `quorate status`, and its length for Prometheus.
#[derive(Default)]
struct Servers {
    ids: Mutex<Vec<ServerId>>,
    count: Gauge,
}

impl Servers {
    /// Returns whether there are servers now, and they are others than before.
    fn set(&self, ids: &[ServerId]) -> bool {
        self.count.set(ids.len() as i64);
        let before = std::mem::replace(&mut *self.ids.lock(), ids.to_vec());
        !ids.is_empty() && before != ids
    }
}

impl Drift {
    pub(super) fn register(registry: &mut Registry) -> Drift {
        let drift = Drift::default();
        let help = "Voters that are missing in this server's settings";
        registry.register("unlisted_voters", help, drift.unlisted_voters.count.clone());
        let help = "Servers of another founding that try to connect, and are no members";
        registry.register("foreign_outsiders", help, drift.foreign_outsiders.count.clone());
        drift
    }

    pub fn set_unlisted_voters(&self, servers: &[ServerId]) {
        if self.unlisted_voters.set(servers) {
            let servers = join(servers);
            tracing::warn!(%servers, "voters are missing in the settings: add them, or a disk loss can split the ensemble");
        }
    }

    pub(crate) fn unlisted_voters(&self) -> Vec<ServerId> {
        self.unlisted_voters.ids.lock().clone()
    }

    pub(crate) fn set_foreign_outsiders(&self, servers: &[ServerId]) {
        if self.foreign_outsiders.set(servers) {
            let servers = join(servers);
            tracing::error!(%servers, "servers of a second ensemble with this name are running: see `quorate status`");
        }
    }

    pub(crate) fn foreign_outsiders(&self) -> Vec<ServerId> {
        self.foreign_outsiders.ids.lock().clone()
    }
}

fn join(servers: &[ServerId]) -> String {
    servers.iter().map(ServerId::to_string).collect::<Vec<String>>().join(",")
}
