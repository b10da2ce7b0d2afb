//! The peak memory of a server under the loads that need the most.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use quorate_client::{Client, WatchKind};
use quorate_tests::harness::{Crowd, Ensemble, EnsembleOptions, EventStreams, Server, fill_and_replace};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;

use super::Plan;
use super::events::streams;
use super::table::Table;

const ZNODES: usize = 100;
const WAITERS: usize = 10_000;

pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    super::raise_descriptor_limit();
    let mut run = async |name: &str, mib: u32, threads: &str, load: &dyn Fn(&Server) -> Load<'_>| {
        let server = super::start(plan, name, &["--process-memory-limit", &format!("{mib}MiB"), "--threads", threads]);
        let began = Instant::now();
        let note = load(&server).await;
        let took = began.elapsed();
        let note = format!("{note}; {took:.1?}; {} MiB anonymous", server.stats().anonymous_peak_bytes() >> 20);
        table.add_at_most(name, mib.into(), (server.stats().peak_bytes >> 20) as f64, "MiB", &note);
    };
    run("400 initial states of 2 MB", 256, "0", &|server| Box::pin(load_states(server, 400, 0, None))).await;
    run("400, each read at 500 kB a second", 256, "0", &|it| Box::pin(load_states(it, 400, 0, Some(500_000)))).await;
    run("4,000 initial states of 2 MB", 512, "0", &|server| Box::pin(load_states(server, 4_000, 0, None))).await;
    run("4,000 over gRPC", 512, "0", &|server| Box::pin(load_states(server, 0, 4_000, None))).await;
    run("full of large values, with 16 threads", 1024, "16", &|server| Box::pin(fill(server))).await;
    run("10,000 requests wait for locks", 384, "0", &|server| Box::pin(wait_for_locks(server))).await;
    run("the same with less memory", 290, "0", &|server| Box::pin(wait_for_locks(server))).await;

    for mib in [256, 512] {
        measure_full_ensemble(plan, mib, table).await;
    }
}

/// Followers cannot refuse the changes during their snapshots.
async fn measure_full_ensemble(plan: &Plan, mib: u32, table: &mut Table) {
    let arguments = vec![format!("--process-memory-limit={mib}MiB")];
    let dir = tempfile::tempdir_in(&plan.dir).unwrap();
    let ensemble =
        Ensemble::start_with(EnsembleOptions { arguments, dir: Some(dir.path().into()), ..Default::default() });
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let values = fill(ensemble.server(ensemble.leader().await)).await;
    let peaks = [1, 2, 3].map(|id| (ensemble.server(id).stats().peak_bytes >> 20) as f64);
    let anonymous = [1, 2, 3].map(|id| ensemble.server(id).stats().anonymous_peak_bytes() >> 20);
    let highest = peaks.into_iter().fold(0.0, f64::max);
    let note = format!("{values}; {peaks:?}; {anonymous:?} anonymous");
    table.add_at_most("three servers full of large values", mib.into(), highest, "MiB", &note);
}

/// Returns a note.
type Load<'a> = futures_util::future::LocalBoxFuture<'a, String>;

async fn load_states(
    server: &Server,
    over_http: usize,
    over_grpc: usize,
    bytes_per_second_max: Option<usize>,
) -> String {
    let client = Client::builder().addresses([server.address("grpc")]).build();
    let create = |number| client.create(format!("/app/{number}"), "x".repeat(20_000)).parents().into_future();
    try_join_all((0..ZNODES).map(create)).await.unwrap();
    let mut crowd = Crowd::default();
    let http = streams(server.address("http"), "/v1/watch?path=/app&recursive=true&data=true&initial=true");
    crowd.add_streams(over_http, EventStreams { bytes_per_second_max, ..http });
    crowd.add_watches(over_grpc, &client.watch("/app").kind(WatchKind::Recursive).with_data().send_initial());
    crowd.until_started().await;
    let tally = crowd.until_events(ZNODES + 1).await;
    format!("{} resets, {} retries", tally.resets, tally.ended)
}

async fn fill(server: &Server) -> String {
    format!("{} values", fill_and_replace(server).await)
}

async fn wait_for_locks(server: &Server) -> String {
    const LOCKS: usize = 10;
    let client = Client::builder().addresses([server.address("grpc")]).build();
    let mut sockets = Vec::new();
    for number in 0..LOCKS + WAITERS {
        let target = format!("/v1/locks/locks/{}?wait=60s&timeout_ms=300000", number % LOCKS);
        let mut socket = TcpStream::connect(server.address("http")).await.unwrap();
        socket.write_all(format!("POST {target} HTTP/1.1\r\nhost: localhost\r\n\r\n").as_bytes()).await.unwrap();
        sockets.push(socket);
    }
    tokio::time::sleep(Duration::from_secs(10)).await;
    let holders = try_join_all((0..LOCKS).map(|lock| client.lock_holders(format!("/locks/{lock}")).into_future()));
    format!("{} wait", holders.await.unwrap().iter().map(|holders| holders.waiting).sum::<u32>())
}
