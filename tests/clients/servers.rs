//! `Servers`: three servers that keep their addresses when they restart.

use std::time::Duration;

use quorate_client::Client;
use quorate_tests::harness::{Server, ServerOptions, free_address};
use tokio::time::{Instant, sleep};

/// Maximum time to wait for a leader.
const WAIT_MAX: Duration = Duration::from_secs(30);

pub(super) struct Servers {
    servers: Vec<Server>,
    /// Addresses of the gRPC API.
    addresses: Vec<String>,
}

impl Servers {
    /// Starts the servers, and waits until all of them serve.
    pub(super) async fn start() -> Servers {
        let addresses: Vec<String> = (0..3).map(|_| free_address().to_string()).collect();
        let members: Vec<String> = (1..=3).map(|id| format!("{id}={}", free_address())).collect();
        let start = |(index, address): (usize, &String)| {
            let id = (index + 1).to_string();
            let arguments = ["--server-id", &id, "--member", &members.join(","), "--grpc", address];
            let arguments = arguments.map(str::to_owned).to_vec();
            Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
        };
        let servers = Servers { servers: addresses.iter().enumerate().map(start).collect(), addresses };
        for index in 0..3 {
            servers.leader_of(index).await;
        }
        servers
    }

    pub(super) fn addresses(&self) -> &[String] {
        &self.addresses
    }

    /// Kills the leader, waits until another server leads, and starts the killed server again.
    pub(super) async fn replace_leader(&mut self) {
        let killed = self.leader_of(0).await;
        self.servers[killed].kill();
        let other = (killed + 1) % 3;
        while self.leader_of(other).await == killed {
            sleep(Duration::from_millis(10)).await;
        }
        self.servers[killed].restart();
        self.leader_of(killed).await;
    }

    /// Waits until a server serves. Returns the index of its leader.
    async fn leader_of(&self, index: usize) -> usize {
        let client = Client::builder().addresses([&self.addresses[index]]).build();
        let deadline = Instant::now() + WAIT_MAX;
        loop {
            if let Ok(status) = client.status().await
                && status.serving
            {
                return status.leader_id as usize - 1;
            }
            assert!(Instant::now() < deadline, "server {} does not serve in time", index + 1);
            sleep(Duration::from_millis(10)).await;
        }
    }
}
