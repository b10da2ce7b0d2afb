//! Client libraries and gateways with default settings: they soon leave servers that are cut off from the others, and
//! have time for a large write on thin links. The limits are those for an idle machine, so only `tests/run --long` runs
//! these tests.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use quorate_client::Client;
use quorate_simulation::report;
use quorate_tests::conformance::ClientProgram;
use quorate_tests::harness::{Ensemble, EnsembleOptions, Gateway, Link, Wan, enter_own_network, strict};
use serde_json::json;
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};

use super::{RESUMPTION_MAX, client, options_on};

const NAMES: [&str; 8] = ["rust", "rust session", "gateway", "go", "python", "python --asyncio", "typescript", "java"];

const PATH: &str = "/value";

enum Writer {
    Rust(Client),
    Session(quorate_client::Session),
    Gateway(Gateway),
    Program(ClientProgram),
}

impl Writer {
    /// Starts a writer that uses these servers in this order, and has written once.
    async fn start(name: &str, ensemble: &Ensemble, servers: &[u8]) -> Writer {
        client(ensemble, servers).create(PATH, "").await.unwrap();
        let addresses = addresses_in_order(ensemble, servers).await;
        let rust = Client::builder().addresses(&addresses).build();
        let mut writer = match name.split(' ').collect::<Vec<_>>()[..] {
            ["rust"] => Writer::Rust(rust),
            ["rust", _] => Writer::Session(rust.open_session(Duration::from_secs(30)).await.unwrap()),
            ["gateway"] => Writer::Gateway(Gateway::start(&[addresses.join(",").as_str()], &[])),
            ref words => Writer::Program(ClientProgram::start(words[0], &words[1..], &addresses.join(",")).await),
        };
        writer.time_write("first").await;
        writer
    }

    async fn time_write(&mut self, data: &str) -> Duration {
        let began = Instant::now();
        match self {
            Writer::Rust(client) => drop(client.set(PATH, data.to_owned()).await.unwrap()),
            Writer::Session(session) => drop(session.set(PATH, data.to_owned()).await.unwrap()),
            Writer::Gateway(gateway) => {
                let response = gateway.rest().put(&format!("/v1/znodes{PATH}"), data.to_owned()).await.unwrap();
                assert!(response.status.is_success(), "{response:?}");
            }
            Writer::Program(program) => drop(program.call("set", json!({"path": PATH, "data": data})).await.unwrap()),
        }
        began.elapsed()
    }
}

/// An address for each server. Clients shuffle their addresses, so an address gets its server when it is first used.
async fn addresses_in_order(ensemble: &Ensemble, servers: &[u8]) -> Vec<String> {
    let unused: Vec<String> = servers.iter().map(|id| ensemble.server(*id).address("grpc").to_owned()).collect();
    let unused = Arc::new(Mutex::new(unused));
    let mut addresses = Vec::new();
    for _ in servers {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let unused = Arc::clone(&unused);
        addresses.push(listener.local_addr().unwrap().to_string());
        tokio::spawn(async move {
            let mut server = None;
            while let Ok((mut near, _)) = listener.accept().await {
                let server = server.get_or_insert_with(|| unused.lock().unwrap().remove(0));
                let mut far = TcpStream::connect(&*server).await.unwrap();
                near.set_nodelay(true).and(far.set_nodelay(true)).unwrap();
                tokio::spawn(async move { copy_bidirectional(&mut near, &mut far).await });
            }
        });
    }
    addresses
}

#[tokio::test]
#[ignore = "needs an idle machine: tests/run --long networks"]
async fn strict_clients_find_the_majority_after_two_servers_without_a_leader() {
    let Some(name) = enter_own_network(NAMES.to_vec(), 1) else { return };
    let wan = Arc::new(Wan::new(5, Link::LAN));
    let ensemble = Ensemble::start_with(EnsembleOptions { voters: 5, ..options_on(&wan) });
    ensemble.wait_until_converged().await;
    let leader = ensemble.leader().await;
    let servers = [vec![leader], ensemble.others(leader)].concat();
    let mut writer = Writer::start(name, &ensemble, &servers).await;

    wan.set_links(|from, to| (servers[..2].contains(&from) == servers[..2].contains(&to)).then_some(Link::LAN));
    let took = writer.time_write("second").await;
    report::note(&format!("client `{name}`: a write {took:.1?} after its first two servers were cut off"));
    strict::at_most("a write after the partition", took, RESUMPTION_MAX);
}

#[tokio::test]
#[ignore = "needs an idle machine: tests/run --long networks"]
async fn large_write_succeeds_although_it_takes_longer_than_the_stall_timeout() {
    // A server closes the Channel of a session when its state is out of date, as it is after two such transfers.
    let names = NAMES.into_iter().filter(|name| *name != "rust session").collect();
    let Some(name) = enter_own_network(names, 2) else { return };
    let ensemble = Ensemble::start_with(options_on(&Arc::new(Wan::new(3, Link::new(1, 2)))));
    ensemble.wait_until_converged().await;
    let leader = ensemble.leader().await;
    let mut writer = Writer::start(name, &ensemble, &[vec![leader], ensemble.others(leader)].concat()).await;

    let took = writer.time_write(&"x".repeat(1_000_000)).await;
    report::note(&format!("client `{name}`: 1 MB in {took:.1?}, with 2 Mbit/s between the servers"));
    assert_eq!(client(&ensemble, &[leader]).get(PATH).await.unwrap().stat.version, 2, "it is applied once");
}
