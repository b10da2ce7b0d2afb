//! Ensembles of several servers: behaviour while some of them are killed, paused, or cut off from the others.

mod clocks;
mod disk_faults;
mod failover;
mod gateways;
mod lost_disks;
mod namespaces;
mod new_ensemble;
mod one_holder;
mod partitions;
mod restore;
mod sessions;
mod slow_disks;
mod snapshots;
mod storm;
mod synchronization;
mod wiped_disks;

use std::time::Duration;

use quorate_client::{Client, Consistency, Error};
use quorate_tests::harness::Ensemble;

/// Maximum time to wait for a condition.
pub(super) const WAIT_MAX: Duration = Duration::from_secs(20);

/// A client of these servers, which prefers the first server.
pub(super) fn client(ensemble: &Ensemble, servers: &[u8]) -> Client {
    ensemble.client(servers).build()
}

/// Reads the text of a znode with linearizable consistency.
pub(super) async fn read(client: &Client, path: &str) -> Result<String, Error> {
    let znode = client.get(path).consistency(Consistency::Linearizable).await?;
    Ok(String::from_utf8(znode.data.unwrap_or_default().to_vec()).unwrap())
}
