//! Ensembles of several servers: behaviour while some of them are killed, paused, or cut off from the others.

mod clocks;
mod damaged_memory;
mod disk_faults;
mod events;
mod failover;
mod figures;
mod foreign_disks;
mod gateways;
mod libraries;
mod lost_disks;
mod namespaces;
mod new_ensemble;
mod one_holder;
mod partial_partitions;
mod partitions;
mod recoveries;
pub(crate) mod restore;
mod sessions;
mod slow_disks;
mod slow_links;
mod snapshots;
mod storm;
mod synchronization;
mod wiped_disks;

use std::sync::Arc;
use std::time::Duration;

use quorate_client::{Client, Consistency, Error, MemberState};
use quorate_tests::harness::{Ensemble, EnsembleOptions, Server, WAIT_MAX, Wan, wait};

/// Maximum time without writes after a failure on a LAN.
pub(super) const RESUMPTION_MAX: Duration = Duration::from_secs(3);

/// Starts three voters for a test whose subject is silence. A busy machine may cause elections among them.
fn start_impatient() -> Ensemble {
    Ensemble::start_with(EnsembleOptions { is_impatient: true, ..EnsembleOptions::default() })
}

/// Options for three impatient servers on these hosts. Small segments of the log spare the disk, and are purged sooner.
fn options_on(wan: &Arc<Wan>) -> EnsembleOptions {
    let arguments = ["--segment-bytes", "1MiB"].map(str::to_owned).to_vec();
    EnsembleOptions { wan: Some(Arc::clone(wan)), arguments, is_impatient: true, ..EnsembleOptions::default() }
}

/// A client of these servers, which prefers the first server.
pub(super) fn client(ensemble: &Ensemble, servers: &[u8]) -> Client {
    ensemble.client(servers).request_timeout(WAIT_MAX).build()
}

pub(super) fn client_of(server: &Server) -> Client {
    Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build()
}

/// The problems of the ensemble according to this server, as JSON.
async fn problems(server: &Server) -> String {
    server.rest().get("/v1/cluster/servers").await.unwrap().json()["problems"].to_string()
}

async fn wait_for_problem(server: &Server, text: &str) {
    let is_reported = async || {
        let problems = problems(server).await;
        problems.contains(text).then_some(()).ok_or(problems)
    };
    wait::until(&format!("the problem {text:?}"), is_reported).await;
}

/// Reads the text of a znode with linearizable consistency.
pub(super) async fn read(client: &Client, path: &str) -> Result<String, Error> {
    let znode = client.get(path).consistency(Consistency::Linearizable).await?;
    Ok(String::from_utf8(znode.data.unwrap_or_default().to_vec()).unwrap())
}

/// Cuts a follower off, and waits until the leader has dropped it. Until then, the leader keeps the txns that it lacks.
async fn drop_follower(ensemble: &Ensemble, leader: u8, follower: u8) {
    ensemble.network().isolate(follower);
    ensemble.network().reset(leader, follower);
    let is_dropped = async || {
        let mut members = ensemble.fetch_status(leader).await.members.into_iter();
        members.any(|member| member.server_id == u32::from(follower) && member.state == MemberState::Unreachable)
    };
    wait::until("the leader to drop the follower", is_dropped).await;
}

/// Takes more snapshots than a server keeps, so that it purges the log before them.
pub(crate) async fn purge_log(client: &Client) {
    for _ in 0..4 {
        client.set("/purged", "").upsert().await.unwrap();
        drop(client.snapshot().await.unwrap());
    }
}
