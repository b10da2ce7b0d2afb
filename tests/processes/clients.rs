//! Client libraries of all languages on one ensemble: they take turns on one lock and follow the writes to one znode,
//! while their programs are paused for longer than the session timeout, and the leader is killed twice. The clients
//! reach the servers directly, or through a proxy that passes each stream to another server.
//!
//! The programs are `clients/NAME/contender`, which `docs/developing/client-libraries.md` describes. The Rust client runs in the process
//! of the test.

mod contender {
    pub(super) mod consumer;
}
mod cut_downloads;
mod fault_scenarios;
mod first_reads;
mod program;
mod reports;
mod rust_proxies;
mod secure_cluster;
mod shared_lock;
mod slow_clients;
mod vectors;

use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use quorate_client::recipes::Lock;
use quorate_client::{Client, Consistency, WatchEvent};
use quorate_simulation::report;
use quorate_tests::harness::{Ensemble, Proxy, WAIT_MAX, strict};
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};
use tokio::time::sleep;

use program::Program;
use reports::{ClientReport, Reports};

/// The directory and the options of each program.
const PROGRAMS: [(&str, &[&str]); 5] =
    [("python", &[]), ("python", &["--asyncio"]), ("go", &[]), ("typescript", &[]), ("java", &[])];

/// Title of the Rust client in the reports.
const RUST: &str = "rust";

/// Number of times that each client acquires the lock.
const TURNS: usize = 20;

/// Number of writes that each client follows.
const WRITES: usize = 2_000;

/// Time between two writes, so that the writes continue during all faults.
const WRITE_INTERVAL: Duration = Duration::from_millis(5);

/// Time for which a client holds the lock before it changes the counter.
const HOLD_TIME: Duration = Duration::from_millis(50);

/// Duration of a pause after which the sessions of the paused programs, of 5 s, have expired.
const PAUSE: Duration = Duration::from_secs(8);

#[tokio::test]
async fn strict_clients_of_all_languages_share_a_lock_and_follow_all_writes() {
    check(None).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long strict"]
async fn strict_clients_of_all_languages_work_through_nginx() {
    check(Some("nginx-defaults")).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long strict"]
async fn strict_clients_of_all_languages_work_through_envoy() {
    check(Some("envoy")).await;
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long strict"]
async fn strict_clients_of_all_languages_work_through_a_proxy_that_buffers_channels() {
    check(Some("envoy-buffering")).await;
}

async fn check(proxy_kind: Option<&str>) {
    let mut ensemble = Ensemble::start();
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let servers = [1, 2, 3].map(|id| ensemble.server(id).address("grpc").to_owned());
    let proxy = proxy_kind.map(|kind| Proxy::start(kind, &servers));
    let addresses = proxy.as_ref().map_or_else(|| servers.to_vec(), |proxy| vec![proxy.address().into()]);
    let client = Client::builder().addresses(&addresses).request_timeout(WAIT_MAX).build();
    client.create("/counter", "0").await.unwrap();
    client.create("/followed", "0").await.unwrap();
    let (lines, incoming) = mpsc::unbounded_channel();
    let mut reports = Reports::new(incoming);
    let mut programs = Vec::new();
    for (name, options) in PROGRAMS {
        let title = [&[name][..], options].concat().join(" ");
        programs.push(Program::start(reports.add(title), name, options, &addresses, lines.clone()));
    }
    let rust = reports.add(RUST.to_owned());
    let write_line = |line: Value| lines.send((rust, line)).unwrap();

    let (start_turns, turns_start) = oneshot::channel();
    let run_rust_client = async {
        let turns_and_writes = async {
            turns_start.await.unwrap();
            tokio::join!(take_turns(&client, write_line), write(&client));
        };
        tokio::join!(follow(&client, write_line), turns_and_writes);
    };
    let run_programs = async {
        for program in &mut programs {
            program.send(&json!({"op": "follow", "path": "/followed", "count": WRITES + 1}));
        }
        // Programs that start slowly would otherwise miss the faults.
        reports.wait_until("every client to follow the znode", |client| !client.events.is_empty()).await;
        for program in &mut programs {
            program.send(&json!({"op": "turns", "lock": "/lock", "counter": "/counter", "count": TURNS}));
            program.close_input();
        }
        start_turns.send(()).unwrap();
        reports.wait_until("every client to get the lock", |client| !client.turns.is_empty()).await;
        programs.iter().for_each(|program| program.signal(Signal::STOP));
        sleep(PAUSE).await;
        programs.iter().for_each(|program| program.signal(Signal::CONT));
        let has_new_session = |client: &ClientReport| client.title == RUST || client.has_recovered;
        reports.wait_until("every program to lose its session and to get the lock again", has_new_session).await;
        let failure_count = reports.failures().len();
        for _ in 0..2 {
            let leader = ensemble.leader().await;
            ensemble.kill(leader);
            ensemble.leader_among(&ensemble.others(leader)).await;
            ensemble.restart(leader);
            ensemble.wait_until_serving(&[leader]).await;
        }
        let is_done = |client: &ClientReport| client.turns.len() == TURNS && client.events.len() == WRITES + 1;
        reports.wait_until("all turns and events", is_done).await;
        let failures = reports.failures();
        // On a busy machine, an election may outlast the programs' sessions.
        assert!(!strict::is_on() || failures.len() == failure_count, "turns fail when a leader is lost: {failures:?}");
    };
    tokio::join!(run_rust_client, run_programs);

    programs.iter_mut().for_each(Program::wait_for_success);
    reports.check_events();
    reports.check_turns(read_counter(&client).await);
    report::note(&format!("clients, proxy {}: {reports}", proxy_kind.unwrap_or("none")));
}

async fn read_counter(client: &Client) -> u64 {
    let counter = client.get("/counter").consistency(Consistency::Linearizable).await.unwrap();
    text(counter.data).parse().unwrap()
}

fn text(data: Option<Bytes>) -> String {
    String::from_utf8(data.unwrap().to_vec()).unwrap()
}

async fn write(client: &Client) {
    for value in 1..=WRITES {
        client.set("/followed", value.to_string()).await.unwrap();
        sleep(WRITE_INTERVAL).await;
    }
}

/// Does the same as the operation `follow` of the programs, with the Rust client.
async fn follow(client: &Client, write_line: impl Fn(Value)) {
    let mut watch = client.watch("/followed").send_initial().with_data().start();
    let mut count = 0;
    while count <= WRITES {
        let WatchEvent::Events(events) = watch.next().await.unwrap().unwrap() else { continue };
        for event in events {
            let kind = event.kind.as_str();
            let data = text(event.data);
            write_line(json!({"event": kind, "path": event.path, "zxid": event.zxid, "data": data}));
            count += 1;
        }
    }
}

/// Does the same as the operation `turns` of the programs, with the Rust client. This process is not paused, so no turn
/// may fail.
async fn take_turns(client: &Client, write_line: impl Fn(Value)) {
    let session = client.open_session(WAIT_MAX).await.unwrap();
    let lock = Lock::new(&session, "/lock");
    for turn in 1..=TURNS {
        let guard = lock.acquire().await.unwrap();
        // The session reads at least the state in which it got the lock.
        let value: u64 = text(session.get("/counter").await.unwrap().data).parse().unwrap();
        sleep(HOLD_TIME).await;
        let set = session.set("/counter", (value + 1).to_string());
        session.multi().add(guard.fence().check()).add(set).await.unwrap().into_result().unwrap();
        write_line(json!({"turn": turn, "token": guard.token(), "value": value + 1}));
        guard.release().await.unwrap();
    }
    session.close().await.unwrap();
}
