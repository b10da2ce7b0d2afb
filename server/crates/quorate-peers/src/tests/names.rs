//! Tests of host names, with a name server that is slow, fails, or changes its answers.

use std::io;

use quorate_sync::Condvar;

use super::*;
use crate::dial::{self, Purpose};

/// The addresses of names. The lookup of a name without addresses fails, and that of a missing name waits.
static ANSWERS: Mutex<BTreeMap<&str, Vec<SocketAddr>>> = Mutex::new(BTreeMap::new());
static ANSWERED: Condvar = Condvar::new();

fn look_up(name: &str) -> io::Result<Vec<SocketAddr>> {
    let mut answers = ANSWERS.lock();
    ANSWERED.wait_while(answers.for_condvar(), |answers| !answers.contains_key(name));
    Some(answers[name].clone()).filter(|addresses| !addresses.is_empty()).ok_or(io::Error::other("no name server"))
}

fn answer(name: &'static str, addresses: &[SocketAddr]) {
    ANSWERS.lock().insert(name, addresses.to_vec());
    ANSWERED.notify_all();
}

/// Starts server 1, which knows server 2 by `name`.
async fn dialer(name: &str, last_addresses: LastAddresses) -> TestServer {
    let timing = Timing { dial: Duration::from_millis(200), ..LONG_TIMEOUTS };
    let dialer = TestServer::start_with(1, Setup { timing, look_up, last_addresses, ..Setup::default() }).await;
    dialer.carry_out([PeerOutput::MembersChanged(members(&[(2, name.to_owned())]))]);
    dialer
}

#[tokio::test]
async fn last_address_serves_while_lookups_hang_or_fail_and_after_a_restart() {
    let name = "slow:1";
    let server = TestServer::start(2).await;
    let last_addresses = LastAddresses::default();
    let first = dialer(name, last_addresses.clone()).await;
    assert_eq!(first.sink.next().await, Input::LinkDown(server.id));
    answer(name, &[server.address]);
    assert_eq!(first.sink.next().await, Input::LinkUp(server.id));
    let shared = &first.peers.shared;
    shared.names.wait_for(name).await;
    let dial = async || while dial::dial(shared, server.id, Purpose::Session).await.is_err() {};

    ANSWERS.lock().remove(name);
    tokio::time::timeout(TIMEOUT, dial()).await.expect("no dial waits for the lookup");
    answer(name, &[]);
    shared.names.wait_for(name).await;
    assert_eq!(shared.names.error(name).as_deref(), Some("no name server"));
    tokio::time::timeout(TIMEOUT, dial()).await.expect("a failed lookup removes no address");

    first.peers.stop().await;
    dialer(name, last_addresses).await.sink.until_input(&Input::LinkUp(server.id)).await;
}

#[tokio::test]
async fn moved_server_is_found_while_its_former_address_is_silent() {
    let name = "moving:1";
    let server = TestServer::start(2).await;
    let former = TcpListener::bind("127.0.0.1:0").await.unwrap();
    answer(name, &[former.local_addr().unwrap()]);
    let first = dialer(name, LastAddresses::default()).await;
    // The dial at the former address outlasts the test.
    let route = first.peers.shared.route(server.id);
    route.set_round_trip(TIMEOUT);
    let _silent = former.accept().await.unwrap();
    answer(name, &[server.address]);
    first.sink.until_input(&Input::LinkUp(server.id)).await;
}

#[tokio::test]
async fn all_addresses_of_a_name_are_tried_again_while_one_is_silent() {
    let [restarting, silent] = [(); 2].map(|()| std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    answer("several:1", &[&silent, &restarting].map(|listener| listener.local_addr().unwrap()));
    let first = dialer("several:1", LastAddresses::default()).await;
    first.peers.shared.route(ServerId(2)).set_round_trip(TIMEOUT);
    restarting.set_nonblocking(true).unwrap();
    let restarting = TcpListener::from_std(restarting).unwrap();
    drop(restarting.accept().await.unwrap());
    let server = TestServer::start_on(restarting, 2, Setup::default());
    first.sink.until_input(&Input::LinkUp(server.id)).await;
}
