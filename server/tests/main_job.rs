//! The main job, with the real program: a server answers the conformance vectors, and an ensemble keeps every
//! acknowledged write when its leader fails. `tests/run` has all other tests of real processes.
#![cfg(target_os = "linux")]
#![allow(clippy::unwrap_used)]

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;

use quorate_client::{Client, Consistency, Reason};
use quorate_tests::conformance;
use quorate_tests::harness::{
    Ensemble, EnsembleOptions, Failure, PlainClient, WAIT_MAX, outage, use_built_binary, wait,
};
use quorate_types::{Acl, CreateMode, Path, Update, WriteOp};
use tokio::task::JoinHandle;

/// Number of times that the leader is killed, and that it falls silent.
const ROUNDS: usize = 4;

/// Number of writers for each API and server. The more writes are under way, the more of them a failover hits.
const WRITERS: usize = 4;

/// Number of writes that each writer makes between two failovers, at least.
const WRITES: usize = 5;

/// Small, so that a slow machine also has several pages of children.
const PAGE: u32 = 1_000;

/// Pause of a writer whose server is down.
const RETRY_PAUSE: Duration = Duration::from_millis(50);

#[tokio::test]
async fn all_vectors_pass_over_unary_calls() {
    check_vectors("unary").await;
}

#[tokio::test]
async fn all_vectors_pass_over_a_channel() {
    check_vectors("channel").await;
}

#[tokio::test]
async fn all_vectors_pass_over_http() {
    check_vectors("rest").await;
}

async fn check_vectors(api: &'static str) {
    use_built_binary(env!("CARGO_BIN_EXE_quorate"));
    conformance::check(api).await;
}

#[tokio::test]
async fn writers_of_each_api_lose_nothing_when_the_leader_is_killed_or_falls_silent() {
    use_built_binary(env!("CARGO_BIN_EXE_quorate"));
    let mut ensemble = Ensemble::start_with(EnsembleOptions { is_impatient: true, ..EnsembleOptions::default() });
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let stop = Arc::new(AtomicBool::new(false));
    let mut writers = Vec::new();
    for id in 1..=3 {
        let address = |api| vec![ensemble.server(id).address(api).to_owned()];
        let grpc = ensemble.client(&[id]).request_timeout(WAIT_MAX).build();
        for _ in 0..WRITERS {
            let http = Api::Plain(PlainClient::http(address("http"), WAIT_MAX));
            let zookeeper = Api::Plain(PlainClient::zookeeper(address("zookeeper"), WAIT_MAX));
            for api in [Api::Grpc(grpc.clone()), http, zookeeper] {
                writers.push(Writer::start(writers.len(), api, Arc::clone(&stop)));
            }
        }
    }

    wait_for_writes(&writers).await;
    for _ in 0..ROUNDS {
        let leader = ensemble.leader().await;
        ensemble.kill(leader);
        ensemble.leader_among(&ensemble.others(leader)).await;
        ensemble.restart(leader);
        wait_for_writes(&writers).await;

        let leader = ensemble.leader().await;
        ensemble.server(leader).pause();
        ensemble.leader_among(&ensemble.others(leader)).await;
        ensemble.server(leader).resume();
        wait_for_writes(&writers).await;
    }
    stop.store(true, Ordering::Relaxed);
    let mut acknowledged = BTreeSet::new();
    for writer in writers {
        acknowledged.extend(writer.task.await.unwrap());
    }

    for id in 1..=3 {
        let client = ensemble.client(&[id]).request_timeout(WAIT_MAX).build();
        let stored = paths_below_root(&client).await;
        let lost: Vec<&String> = acknowledged.difference(&stored).collect();
        assert!(lost.is_empty(), "server {id} lacks acknowledged znodes: {lost:?}");
    }
}

async fn paths_below_root(client: &Client) -> BTreeSet<String> {
    let mut paths = BTreeSet::new();
    let mut after = String::new();
    loop {
        let listing = client.children("/").after(&after).limit(PAGE).consistency(Consistency::Linearizable);
        let page = listing.await.unwrap();
        for child in page.children {
            paths.insert(format!("/{}", child.name));
            after = child.name;
        }
        if !page.more {
            return paths;
        }
    }
}

/// Waits until each writer has made further writes, or has failed.
async fn wait_for_writes(writers: &[Writer]) {
    let count_of = |writer: &Writer| writer.acknowledged_count.load(Ordering::Relaxed);
    let targets: Vec<usize> = writers.iter().map(|writer| count_of(writer) + WRITES).collect();
    for (writer, target) in writers.iter().zip(targets) {
        wait::until("further writes", async || count_of(writer) >= target || writer.task.is_finished()).await;
    }
}

/// Creates one znode after the other.
struct Writer {
    acknowledged_count: Arc<AtomicUsize>,
    /// Returns the paths whose creation was acknowledged.
    task: JoinHandle<Vec<String>>,
}

enum Api {
    Grpc(Client),
    Plain(PlainClient),
}

impl Writer {
    fn start(writer: usize, mut api: Api, stop: Arc<AtomicBool>) -> Writer {
        let acknowledged_count = Arc::new(AtomicUsize::new(0));
        let count = Arc::clone(&acknowledged_count);
        let task = tokio::spawn(async move {
            let mut acknowledged = Vec::new();
            for number in (0..).take_while(|_| !stop.load(Ordering::Relaxed)) {
                let path = format!("/{writer}-{number}");
                if api.create(&path).await {
                    acknowledged.push(path);
                    count.fetch_add(1, Ordering::Relaxed);
                } else {
                    tokio::time::sleep(RETRY_PAUSE).await;
                }
            }
            acknowledged
        });
        Writer { acknowledged_count, task }
    }
}

impl Api {
    /// Returns whether the write was acknowledged. Panics at an error that a failover does not explain.
    async fn create(&mut self, path: &str) -> bool {
        match self {
            Api::Grpc(client) => {
                let created = client.create(path, "").await;
                created.inspect_err(|error| outage::expect(error, &[Reason::RequestIdForgotten])).is_ok()
            }
            Api::Plain(client) => {
                let path = Path::new(path).unwrap();
                let acl = Acl::OPEN.entries();
                let create = WriteOp::Create { path, data: None, acl, mode: CreateMode::Persistent, parents: false };
                match client.send(&Update::Write(create).into()).await {
                    Ok(_) => true,
                    Err(Failure::Unsent | Failure::Outage) => false,
                    Err(Failure::Refused(reason)) => panic!("the creation of a new znode is refused with {reason}"),
                }
            }
        }
    }
}
