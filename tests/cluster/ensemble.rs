//! Ensembles of several servers: behaviour while some of them are killed, paused, or cut off from the others.

mod clocks;
mod disk_faults;
mod failover;
mod figures;
mod gateways;
mod libraries;
mod lost_disks;
mod namespaces;
mod new_ensemble;
mod one_holder;
mod partial_partitions;
mod partitions;
mod restore;
mod sessions;
mod slow_disks;
mod slow_links;
mod snapshots;
mod storm;
mod synchronization;
mod wiped_disks;

use std::sync::Arc;
use std::time::Duration;

use quorate_client::{Client, Consistency, Error};
use quorate_simulation::report;
use quorate_tests::harness::{Ensemble, EnsembleOptions, Wan};

/// Maximum time to wait for a condition.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(20);

/// Maximum time without writes after a failure on a LAN.
pub(super) const RESUMPTION_MAX: Duration = Duration::from_secs(3);

/// Whether tests of slow links and partitions try all their cases, and expect an idle machine.
pub(super) fn is_long_run() -> bool {
    report::scale() > 1
}

/// The time by which a busy machine may exceed a limit.
pub(crate) fn tolerance() -> Duration {
    Duration::from_secs(if is_long_run() { 0 } else { 10 })
}

/// Options for three servers on these hosts. Small segments of the log spare the disk, and are purged sooner.
fn options_on(wan: &Arc<Wan>) -> EnsembleOptions {
    let arguments = ["--segment-bytes", "1MiB"].map(str::to_owned).to_vec();
    EnsembleOptions { wan: Some(Arc::clone(wan)), arguments, ..EnsembleOptions::default() }
}

/// A client of these servers, which prefers the first server.
pub(super) fn client(ensemble: &Ensemble, servers: &[u8]) -> Client {
    ensemble.client(servers).build()
}

/// Reads the text of a znode with linearizable consistency.
pub(super) async fn read(client: &Client, path: &str) -> Result<String, Error> {
    let znode = client.get(path).consistency(Consistency::Linearizable).await?;
    Ok(String::from_utf8(znode.data.unwrap_or_default().to_vec()).unwrap())
}

/// Takes more snapshots than a server keeps, so that it purges the log before them.
async fn purge_log(client: &Client) {
    for _ in 0..4 {
        client.set("/purged", "").upsert().await.unwrap();
        drop(client.snapshot().await.unwrap());
    }
}
