//! A million znodes of 100 bytes: the rate at which they are created, their memory, the effect of a snapshot on writes,
//! and the duration of a restart after `kill -9`. Also the snapshot of ten million such znodes.
//!
//! Records after the snapshot cost a restart more than znodes in it: three times as much each, mostly for cache misses
//! and the first use of memory.

use std::cell::Cell;
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use quorate_proto::v1;
use quorate_proto::v1::cluster_service_client::ClusterServiceClient;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_tests::harness::Server;

use super::Plan;
use super::channel::{create, run_operations, set};
use super::ensemble::status;
use super::load::{distant_deadline, payload};
use super::table::{Table, histogram};

const ZNODES: u64 = 1_000_000;
const CLIENTS: u64 = 8;
const OUTSTANDING: u64 = 256;

/// Creates the znodes. Returns the number of znodes created per second.
pub(crate) async fn load(server: &Server) -> f64 {
    load_many(server, ZNODES).await
}

pub(crate) async fn load_many(server: &Server, znodes: u64) -> f64 {
    let began = Instant::now();
    let deadline = distant_deadline();
    let connections = join_all((0..CLIENTS).map(|_| server.grpc())).await;
    let znodes_each = znodes / CLIENTS;
    let clients = connections.into_iter().enumerate().map(|(client, connection)| {
        let data = payload();
        run_operations(connection, OUTSTANDING, deadline, move |id| {
            // A thousand znodes per parent.
            let path = || format!("/million/{client}-{}/{:06}", id / 1000, id % 1000);
            (id < znodes_each).then(|| create(path(), data.clone()))
        })
    });
    join_all(clients).await;
    znodes as f64 / began.elapsed().as_secs_f64()
}

/// Returns the zxid of the newest snapshot, and the number of records after the snapshot.
async fn newest_snapshot(server: &Server) -> (u64, u64) {
    let storage = status(server).await.storage.unwrap_or_default();
    (storage.snapshot_zxid, storage.logged_zxid - storage.snapshot_zxid)
}

/// Waits until a snapshot contains nearly all znodes.
pub(crate) async fn wait_for_snapshot_of_all(server: &Server) {
    // `SNAPSHOT_RECORDS` is a little less than half of the records, so the second snapshot starts near their end.
    while newest_snapshot(server).await.1 > ZNODES / 20 {
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Compares the p99 latency of writes with and without a snapshot being written.
async fn measure_writes_during_snapshot(server: &Server, table: &mut Table) {
    let (before, _) = newest_snapshot(server).await;
    let connection = server.grpc().await;
    let mut without = histogram();
    let mut during = histogram();
    // The server starts a snapshot after `SNAPSHOT_RECORDS` records. The loop ends when that snapshot is complete.
    let mut written = 0_u64;
    let mut is_complete = false;
    while !is_complete {
        let until = Instant::now() + Duration::from_millis(500);
        let data = payload();
        let window = run_operations(connection.clone(), 64, until, |id| {
            Some(set(format!("/million/0-0/{:06}", id % 1000), data.clone()))
        });
        let window = window.await;
        written += window.operations;
        let (newest, _) = newest_snapshot(server).await;
        // No snapshot is written during windows that end at least 100,000 writes before the threshold. Later windows
        // can overlap with the snapshot.
        if written < super::SNAPSHOT_RECORDS - 100_000 {
            without.add(window.latencies).unwrap();
        } else {
            during.add(window.latencies).unwrap();
        }
        is_complete = newest > before && written >= super::SNAPSHOT_RECORDS;
    }
    let without = without.value_at_quantile(0.99) as f64;
    let during = during.value_at_quantile(0.99) as f64;
    let note = format!("p99 {:.1} ms without, {:.1} ms with; {written} writes", without / 1000.0, during / 1000.0);
    table.add_at_most("write p99 while a snapshot of 1 M is written", 2.0, during / without, "x without", &note);
}

pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    let records = super::SNAPSHOT_RECORDS.to_string();
    let mut server = super::start(plan, "million", &["--snapshot-records", &records]);
    let empty = server.stats().resident_bytes;
    let rate = load(&server).await;
    table.add_at_least("bulk load of 1 M x 100 B by Channel", 100_000.0, rate, "/s", "");
    wait_for_snapshot_of_all(&server).await;
    // After this pause, the server has released the memory that the snapshot needed.
    tokio::time::sleep(Duration::from_secs(2)).await;
    let mib = |bytes: u64| bytes as f64 / (1 << 20) as f64;
    let note = format!("empty {:.1} MiB", mib(empty));
    table.add_at_most("1 M x 100 B, after load and snapshot", 250.0, mib(server.stats().resident_bytes), "MiB", &note);
    measure_restart(&mut server, "1 M: kill -9 to first read", table).await;
    measure_writes_during_snapshot(&server, table).await;
    measure_restart(&mut server, "1 M: kill -9 to first read, after these writes", table).await;
}

/// Measures the time from the kill of the server until it has restarted and answered a read.
async fn measure_restart(server: &mut Server, name: &str, table: &mut Table) {
    let (_, records) = newest_snapshot(server).await;
    server.kill();
    let began = Instant::now();
    server.restart();
    let mut client = ZnodeServiceClient::new(server.grpc().await);
    client.get(v1::GetRequest { path: "/million/0-0/000000".into(), options: None }).await.unwrap();
    let note = format!("{records} records after the snapshot");
    table.add_at_most(name, 1.0, began.elapsed().as_secs_f64(), "s", &note);
}

/// Measures how long a backup waits for a snapshot of ten million znodes, and the p99 latency of writes meanwhile.
pub(crate) async fn measure_large_snapshot(plan: &Plan, table: &mut Table) {
    // No snapshot begins by itself.
    let server = super::start(plan, "snapshot", &["--snapshot-records", "1000000000", "--snapshot-bytes", "100GiB"]);
    load_many(&server, 10 * ZNODES).await;
    let connection = server.grpc().await;
    let data = payload();
    let write = |id: u64| set(format!("/million/0-0/{:06}", id % 1000), data.clone());
    for outstanding in [64, 1] {
        let until = Instant::now() + plan.duration;
        let without = run_operations(connection.clone(), outstanding, until, |id| Some(write(id))).await;
        let began = Instant::now();
        let took = Cell::new(None);
        let snapshot = async {
            let mut client = ClusterServiceClient::new(server.grpc().await);
            let mut parts = client.snapshot(v1::SnapshotRequest::default()).await.unwrap().into_inner();
            let head = parts.message().await.unwrap().and_then(|response| response.part);
            took.set(Some(began.elapsed()));
            let Some(v1::snapshot_response::Part::Head(head)) = head else { panic!("no head: {head:?}") };
            head.bytes
        };
        let writes = |id| took.get().is_none().then(|| write(id));
        let writes = run_operations(connection.clone(), outstanding, distant_deadline(), writes);
        let (bytes, during) = tokio::join!(snapshot, writes);
        let seconds = took.get().unwrap().as_secs_f64();
        let note = format!("{} MiB", bytes >> 20);
        table.add_at_most(&format!("snapshot of 10 M, {outstanding} writes outstanding"), 40.0, seconds, "s", &note);
        let [without, during] = [without, during].map(|load| load.latencies.value_at_quantile(0.99) as f64 / 1000.0);
        let note = format!("p99 {without:.2} ms without, {during:.2} ms with");
        table.add_at_most("write p99 meanwhile", 2.0, during / without, "x without", &note);
    }
}
