//! The client's recipes on real servers: their guarantees hold while servers and leaders are killed and clients are
//! paused.

mod balanced_channels;
mod barriers;
mod candidates;
mod elections;
mod lock_calls;
mod locks;
mod partitioners;
mod paused_clients;
mod paused_servers;
mod queues;
mod shared;

use std::time::Duration;

use quorate_client::{Client, Consistency, Session};
use quorate_tests::harness::{Ensemble, EnsembleOptions, Server, WAIT_MAX, wait};

/// Session timeout. It is longer than [`WAIT_MAX`], so no wait ends because a session has expired.
const TIMEOUT: Duration = Duration::from_secs(300);

/// Starts three servers, and waits until they serve. Returns the ensemble, and the id of its leader.
async fn start_ensemble() -> (Ensemble, u8) {
    with_leader(Ensemble::start()).await
}

/// [`start_ensemble`] for tests in which servers have to notice silence.
async fn start_impatient_ensemble() -> (Ensemble, u8) {
    with_leader(Ensemble::start_with(EnsembleOptions { is_impatient: true, ..EnsembleOptions::default() })).await
}

async fn with_leader(ensemble: Ensemble) -> (Ensemble, u8) {
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let leader = ensemble.leader().await;
    (ensemble, leader)
}

/// Starts one server, for recipes whose behaviour does not depend on other servers. Returns the server and a client.
fn start_server() -> (Server, Client) {
    let server = Server::start();
    let client = Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build();
    (server, client)
}

/// A client of all three servers. Clients with consecutive numbers prefer different servers.
fn client(ensemble: &Ensemble, number: usize) -> Client {
    let mut servers = [1, 2, 3];
    servers.rotate_left(number % 3);
    ensemble.client(&servers).request_timeout(WAIT_MAX).build()
}

/// Opens sessions of separate clients, which prefer the three servers in turn.
async fn open_sessions(ensemble: &Ensemble, count: usize) -> Vec<Session> {
    let mut sessions = Vec::new();
    for number in 0..count {
        sessions.push(client(ensemble, number).open_session(TIMEOUT).await.unwrap());
    }
    sessions
}

async fn wait_for_children(client: &Client, path: &str, count: u32) {
    wait::until(&format!("{count} children of {path}"), async || {
        let stat = client.exists(path).consistency(Consistency::Linearizable).await.unwrap().stat;
        stat.is_some_and(|stat| stat.num_children == count)
    })
    .await;
}

/// Checks that a call of `client` still waits after it has taken its place, which leaves `path` with `count` children,
/// and after more round trips than any recipe needs to decide.
async fn assert_waits(call: impl Future, client: &Client, path: &str, count: u32) {
    let later = async {
        wait_for_children(client, path, count).await;
        for _ in 0..20 {
            client.sync().await.unwrap();
        }
    };
    tokio::select! {
        _ = call => panic!("the call does not wait at {path} with {count} children"),
        () = later => {}
    }
}
