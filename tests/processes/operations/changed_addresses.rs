//! Changes of addresses: reconfigurations move servers to other ports while clients write. A removed server is added
//! again.

use std::collections::BTreeSet;
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use quorate_client::{Client, MemberAddress, MemberSpec, Membership, Reason};
use quorate_tests::harness::{Server, ServerOptions, WAIT_MAX, free_address, outage, wait};

use crate::WRITE_PAUSE;

/// The addresses of a server.
#[derive(Clone, Debug)]
struct Addresses {
    peer: String,
    grpc: String,
    zookeeper: String,
}

/// Finds free addresses for `COUNT` servers.
fn free_addresses<const COUNT: usize>() -> [Addresses; COUNT] {
    let address = || free_address().to_string();
    std::array::from_fn(|_| Addresses { peer: address(), grpc: address(), zookeeper: address() })
}

/// Three servers that keep their peer and ZooKeeper ports when they restart.
struct FixedPortEnsemble {
    servers: Vec<Server>,
}

impl FixedPortEnsemble {
    async fn start(free_addresses: &[Addresses; 3]) -> FixedPortEnsemble {
        let member = |(index, addresses): (usize, &Addresses)| {
            format!("{}={};zookeeper={}", index + 1, addresses.peer, addresses.zookeeper)
        };
        let members = free_addresses.iter().enumerate().map(member).collect::<Vec<_>>().join(",");
        let server = |(index, addresses): (usize, &Addresses)| {
            let id = (index + 1).to_string();
            let arguments =
                ["--server-id", &id, "--member", &members, "--zookeeper", &addresses.zookeeper, "--initialize"];
            let arguments = arguments.map(str::to_owned).to_vec();
            Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
        };
        let ensemble = FixedPortEnsemble { servers: free_addresses.iter().enumerate().map(server).collect() };
        for index in 0..3 {
            ensemble.wait_until_serving(index).await;
        }
        ensemble
    }

    /// Uses the gRPC port that the server opened at its start. A reconfiguration does not close this port, because the
    /// member addresses in the arguments do not include it.
    fn client(&self, index: usize) -> Client {
        Client::builder().addresses([self.servers[index].address("grpc")]).request_timeout(WAIT_MAX).build()
    }

    async fn wait_until_serving(&self, index: usize) {
        let client = self.client(index);
        wait::until("a server to serve", async || client.status().await.is_ok_and(|status| status.serving)).await;
    }

    /// Kills the leader, waits until another server accepts a write, and restarts the killed server with its original
    /// arguments.
    async fn replace_leader(&mut self) {
        let leader = self.client(0).members().await.unwrap().leader_id as usize - 1;
        self.servers[leader].kill();
        let other = self.client((leader + 1) % 3);
        wait::until("a new leader", async || other.set("/after", "").upsert().await).await;
        self.servers[leader].restart();
        self.wait_until_serving(leader).await;
    }
}

fn member_spec(id: usize, addresses: &Addresses) -> MemberSpec {
    let Addresses { peer, grpc, zookeeper } = addresses.clone();
    let address = MemberAddress { peer, grpc: Some(grpc), zookeeper: Some(zookeeper), ..MemberAddress::default() };
    MemberSpec { server_id: id as u32, membership: Membership::Participant, address: Some(address) }
}

/// Creates znodes until `stop` is set. Returns the names of those whose creation was acknowledged.
async fn write(client: Client, stop: Arc<AtomicBool>) -> BTreeSet<String> {
    let mut acknowledged = BTreeSet::new();
    let mut count = 0;
    while !stop.load(Ordering::Relaxed) {
        let name = format!("{count}");
        count += 1;
        match client.create(format!("/written/{name}"), "").await {
            Ok(_) => drop(acknowledged.insert(name)),
            Err(error) => outage::expect(&error, &[Reason::RequestIdForgotten]),
        }
        tokio::time::sleep(WRITE_PAUSE).await;
    }
    acknowledged
}

/// Returns the names of the znodes that [`write`] has created.
async fn list_written(client: &Client) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    let mut last = String::new();
    loop {
        let page = client.children("/written").after(&last).await.unwrap();
        last = page.children.last().map(|child| child.name.clone()).unwrap_or_default();
        found.extend(page.children.into_iter().map(|child| child.name));
        if !page.more {
            return found;
        }
    }
}

/// Sends the four-letter word `srvr`. Returns the response, or `None` if it cannot be read.
fn send_srvr(mut stream: TcpStream) -> Option<String> {
    stream.set_read_timeout(Some(WAIT_MAX)).unwrap();
    stream.write_all(b"srvr").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).ok().map(|_| response)
}

fn connect(address: &str) -> std::io::Result<TcpStream> {
    TcpStream::connect(address.parse::<SocketAddr>().unwrap())
}

#[tokio::test]
async fn ensemble_survives_failover_and_restart_after_port_changes_under_load() {
    let [first, second, third] = [free_addresses::<3>(), free_addresses::<3>(), free_addresses::<3>()];
    let mut ensemble = FixedPortEnsemble::start(&first).await;
    ensemble.client(0).create("/written", "").await.unwrap();
    let stop = Arc::new(AtomicBool::new(false));
    let initial_grpc = ensemble.servers.iter().map(|server| server.address("grpc").to_owned());
    let later_grpc = second.iter().chain(&third).map(|addresses| addresses.grpc.clone());
    let writer = Client::builder().addresses(initial_grpc.chain(later_grpc)).request_timeout(WAIT_MAX).build();
    let writing = tokio::spawn(write(writer, Arc::clone(&stop)));

    // The servers move to other ports one at a time.
    for (index, addresses) in second.iter().enumerate() {
        let old_connection = connect(&first[index].zookeeper).unwrap();
        ensemble.client((index + 1) % 3).reconfigure().add(member_spec(index + 1, addresses)).await.unwrap();
        wait::until("the old client port to close", async || connect(&first[index].zookeeper).is_err()).await;
        let new_connection = wait::until("the new client port", async || connect(&addresses.zookeeper)).await;
        for stream in [old_connection, new_connection] {
            assert!(send_srvr(stream).unwrap().contains("Mode: "));
        }
    }
    ensemble.replace_leader().await;

    // All servers move at once.
    let all = third.iter().enumerate().map(|(index, addresses)| member_spec(index + 1, addresses));
    all.fold(ensemble.client(0).reconfigure(), |change, member| change.add(member)).await.unwrap();
    ensemble.replace_leader().await;
    stop.store(true, Ordering::Relaxed);
    let acknowledged = writing.await.unwrap();

    // The restarted servers use the addresses in their logs, not the outdated addresses in their arguments.
    for server in &mut ensemble.servers {
        server.kill();
    }
    for server in &mut ensemble.servers {
        server.restart();
    }
    for (index, addresses) in third.iter().enumerate() {
        ensemble.wait_until_serving(index).await;
        let client = Client::builder().addresses([addresses.grpc.clone()]).request_timeout(WAIT_MAX).build();
        client.sync().await.unwrap();
        let found = list_written(&client).await;
        assert!(!acknowledged.is_empty() && acknowledged.is_subset(&found), "acknowledged writes are lost");
        assert!(send_srvr(connect(&addresses.zookeeper).unwrap()).unwrap().contains("Mode: "));
    }
}

#[tokio::test]
async fn error_for_a_port_in_use_names_the_server_and_the_address() {
    let ensemble = FixedPortEnsemble::start(&free_addresses()).await;
    let in_use = TcpListener::bind("127.0.0.1:0").unwrap();
    let [free] = free_addresses();
    let addresses = Addresses { peer: in_use.local_addr().unwrap().to_string(), ..free };
    for id in 1..=3 {
        let refused = ensemble.client(0).reconfigure().add(member_spec(id, &addresses)).await.unwrap_err();
        assert_eq!(refused.reason(), Reason::ServersNotReady);
        let text = refused.to_string();
        assert!(text.contains(&format!("server {id} ")) && text.contains(&addresses.peer), "{text}");
    }
    assert_eq!(ensemble.client(0).members().await.unwrap().version, 0);
}

#[tokio::test]
async fn removed_server_still_serves_and_votes_after_it_is_added_again() {
    let free_addresses = free_addresses();
    let mut ensemble = FixedPortEnsemble::start(&free_addresses).await;
    let client = ensemble.client(2);
    assert_eq!(client.reconfigure().remove(3).await.unwrap().members.len(), 2);
    client.create("/written", "by a client of the removed server").await.unwrap();
    assert_eq!(client.members().await.unwrap().quorum, 2);
    ensemble.servers[2].kill();
    ensemble.servers[2].restart();
    ensemble.wait_until_serving(2).await;

    wait::until("server 3 to be added", async || {
        let added = ensemble.client(0).reconfigure().add(member_spec(3, &free_addresses[2])).await;
        added.inspect_err(|error| assert_eq!(error.reason(), Reason::ServersNotReady, "{error}"))
    })
    .await;
    ensemble.servers[0].kill();
    wait::until("the vote of server 3", async || ensemble.client(2).set("/written", "by two of three").await).await;
}
