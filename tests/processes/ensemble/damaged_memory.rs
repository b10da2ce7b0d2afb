//! A bit of a value flips in the memory of a server. That server repairs itself within its process, and no server gives
//! up its files.

use std::io::{BufRead as _, BufReader};
use std::net::TcpStream;
use std::process::Stdio;
use std::time::{Duration, Instant};

use quorate_client::{Client, CreateMode};
use quorate_tests::harness::{
    Ensemble, RestClient, Server, WAIT_MAX, flip_bit, quorate_command, strict, wait, wait_for_exit,
};
use serde_json::Value;

use super::{client, client_of, read, wait_for_problem};
use crate::security::auth_files::AuthFiles;

const VALUE: &str = "a value that is easy to find in memory";

/// Maximum time until an idle server with 10 MB has found the damage.
const FOUND_MAX: Duration = Duration::from_secs(30);

async fn wait_for_repair(rest: &RestClient) {
    let is_repaired = async || {
        let metrics = rest.get("/metrics").await;
        metrics.is_ok_and(|metrics| String::from_utf8_lossy(&metrics.body).contains("quorate_state_repairs_total 1\n"))
    };
    wait::until("a repair", is_repaired).await;
    assert_eq!(rest.metric("quorate_events_total{cause=\"started_after_repair\"}").await, 1);
}

/// Damages one of these servers, and sets the damaged znode to `overwrite`, if there is one.
async fn check(servers: &[&Server], damaged: &Server, overwrite: Option<&'static str>) {
    let owner = client_of(damaged);
    owner.create("/key", VALUE).await.unwrap();
    let session = owner.open_session(WAIT_MAX).await.unwrap();
    session.create("/alive", "").mode(CreateMode::Ephemeral).await.unwrap();
    for server in servers {
        client_of(server).sync().await.unwrap();
    }
    flip_bit(&[damaged.pid()], VALUE);
    if let Some(value) = overwrite {
        owner.set("/key", value).await.unwrap();
    }
    wait_for_repair(&damaged.rest()).await;
    session.set("/alive", "still").await.unwrap();
    for server in servers {
        assert_eq!(read(&client_of(server), "/key").await.unwrap(), overwrite.unwrap_or(VALUE));
        wait_for_problem(server, "has replaced a wrong state 1 time").await;
        let repairs = server.rest().metric("quorate_state_repairs_total").await;
        assert_eq!(repairs, u64::from(server.pid() == damaged.pid()));
        assert!(!server.data_dir().join("damaged-0000000001").exists(), "{}", server.log());
    }
}

async fn check_member(is_leader: bool, overwrite: Option<&'static str>) {
    let ensemble = Ensemble::start();
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let leader = ensemble.leader().await;
    let damaged = if is_leader { leader } else { ensemble.others(leader)[0] };
    check(&[1, 2, 3].map(|id| ensemble.server(id)), ensemble.server(damaged), overwrite).await;
    ensemble.wait_until_converged().await;
}

#[tokio::test]
async fn leader_repairs_itself() {
    check_member(true, None).await;
    check_member(true, Some("overwritten")).await;
}

#[tokio::test]
async fn follower_repairs_itself() {
    check_member(false, None).await;
    check_member(false, Some("overwritten")).await;
}

#[tokio::test]
async fn single_server_repairs_itself() {
    for overwrite in [None, Some("overwritten")] {
        let mut server = Server::start();
        check(&[&server], &server, overwrite).await;
        server.stop();
    }
}

#[tokio::test]
async fn repair_keeps_the_auth_file_from_before_a_typo() {
    let files = AuthFiles::create();
    let server = files.start_server();
    let token = files.mint("--subject operator --scope super");
    let client = Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).token(token).build();
    client.create("/key", VALUE).await.unwrap();
    let auth_file = files.dir().join("auth.toml");
    let content = std::fs::read_to_string(&auth_file).unwrap();
    std::fs::write(&auth_file, "[typo").unwrap();
    flip_bit(&[server.pid()], VALUE);
    server.wait_for_log("will load it from the data directory").await;
    wait::until("the right value", async || read(&client, "/key").await.is_ok_and(|value| value == VALUE)).await;
    // The server still follows the file.
    std::fs::write(&auth_file, content.replace(", \"super\"", "")).unwrap();
    wait::until("the loss of a scope", async || read(&client, "/key").await.is_err()).await;
}

#[tokio::test]
async fn leader_sends_a_damaged_txn_from_its_log() {
    let mut ensemble = Ensemble::start();
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let leader = ensemble.leader().await;
    let absent = ensemble.others(leader)[0];
    ensemble.stop(absent);
    let writer = client(&ensemble, &[leader]);
    writer.create("/key", VALUE).await.unwrap();
    // The value is then neither in the tree nor in the last page of the log.
    writer.set("/key", "x".repeat(10_000)).await.unwrap();
    flip_bit(&[ensemble.server(leader).pid()], VALUE);
    ensemble.restart(absent);
    ensemble.wait_until_converged().await;
    ensemble.server(leader).wait_for_log("a txn in memory is damaged").await;
    wait_for_problem(ensemble.server(absent), "damaged in its memory, and sends it from its log").await;
}

#[tokio::test]
async fn damaged_majority_serves_and_reports_a_remedy_that_works() {
    let mut ensemble = Ensemble::start();
    client(&ensemble, &[3]).create("/key", VALUE).await.unwrap();
    ensemble.wait_until_converged().await;
    flip_bit(&[1, 2].map(|id| ensemble.server(id).pid()), VALUE);
    for id in [1, 2] {
        wait_for_problem(ensemble.server(3), &format!("the memory of server {id} is damaged")).await;
        client(&ensemble, &[id]).set("/other", "").upsert().await.unwrap();
        assert_eq!(ensemble.server(id).rest().metric("quorate_state_unsound").await, 1);
    }
    ensemble.stop(1);
    ensemble.restart(1);
    wait_for_repair(&ensemble.server(2).rest()).await;
    for id in 1..=3 {
        assert_eq!(read(&client(&ensemble, &[id]), "/key").await.unwrap(), VALUE);
    }
}

#[tokio::test]
async fn temporary_server_keeps_its_data_and_the_ports_that_it_chose() {
    let mut serve = quorate_command();
    serve.args(["serve", "--temporary", "--stop-with-stdin", "--health", "127.0.0.1:0", "--print-addresses", "json"]);
    let mut server = serve.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(server.stdout.take().unwrap()).lines();
    let addresses: Value = serde_json::from_str(&lines.next().unwrap().unwrap()).unwrap();
    let address = |api: &str| addresses[api].as_str().unwrap();
    let client = Client::builder().addresses([address("grpc")]).request_timeout(WAIT_MAX).build();
    client.create("/key", VALUE).await.unwrap();
    flip_bit(&[server.id()], VALUE);
    for api in ["health", "http"] {
        wait_for_repair(&RestClient::new(address(api))).await;
    }
    assert_eq!(read(&client, "/key").await.unwrap(), VALUE);
    TcpStream::connect(address("zookeeper")).unwrap();
    drop(server.stdin.take());
    assert!(wait_for_exit(&mut server).success());
    assert!(lines.next().is_none(), "the addresses were printed again");
}

#[tokio::test]
async fn strict_idle_server_finds_a_flipped_bit_in_ten_megabytes() {
    let server = Server::start();
    let client = client_of(&server);
    client.create("/key", VALUE).await.unwrap();
    for number in 0..100 {
        client.create(format!("/{number}"), "x".repeat(100_000)).await.unwrap();
    }
    if strict::is_on() {
        // The worst moment is just after the first check.
        tokio::time::sleep(Duration::from_secs(5)).await;
    }
    // Until the next tick, the gauge can lack the last megabyte, which is a tenth of this state.
    let memory_bytes = async || server.rest().metric("quorate_state_memory_bytes").await;
    wait::until("a measurement of all values", async || memory_bytes().await >= 10_000_000).await;
    let before = memory_bytes().await;
    flip_bit(&[server.pid()], VALUE);
    let flipped = Instant::now();
    wait_for_repair(&server.rest()).await;
    strict::at_most("time until a flipped bit is repaired", flipped.elapsed(), FOUND_MAX);
    assert_eq!(read(&client, "/key").await.unwrap(), VALUE);
    let after = memory_bytes().await;
    assert!(after.abs_diff(before) < before / 10, "{before} bytes before the repair, and {after} after it");
}
