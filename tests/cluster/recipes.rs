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

use quorate_client::{Client, Session};
use quorate_tests::harness::{Ensemble, Server};

/// Session timeout. Only faults that are meant to end a session last longer.
const TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum time to wait for a condition.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// Starts three servers, and waits until they serve. Returns the ensemble, and the id of its leader.
async fn start_ensemble() -> (Ensemble, u8) {
    let ensemble = Ensemble::start();
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let leader = ensemble.leader().await;
    (ensemble, leader)
}

/// Starts one server, for recipes whose behaviour does not depend on other servers. Returns the server and a client.
fn start_server() -> (Server, Client) {
    let server = Server::start();
    let client = Client::builder().addresses([server.address("grpc")]).build();
    (server, client)
}

/// A client of all three servers. Clients with consecutive numbers prefer different servers.
fn client(ensemble: &Ensemble, number: usize) -> Client {
    let mut servers = [1, 2, 3];
    servers.rotate_left(number % 3);
    ensemble.client(&servers).build()
}

/// Opens sessions of separate clients, which prefer the three servers in turn.
async fn open_sessions(ensemble: &Ensemble, count: usize) -> Vec<Session> {
    let mut sessions = Vec::new();
    for number in 0..count {
        sessions.push(client(ensemble, number).open_session(TIMEOUT).await.unwrap());
    }
    sessions
}
