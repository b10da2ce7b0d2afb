//! Streaming watches: many on few connections, one on each of many connections, and many that resume from a past zxid.
//!
//! With many connections, most of the CPU time is one `writev` for each, and half of that is the receiving side of
//! loopback.

use std::time::Instant;

use futures_util::future::join_all;
use quorate_proto::v1;
use quorate_proto::v1::watch_item::Item;
use quorate_proto::v1::watch_service_client::WatchServiceClient;
use quorate_tests::harness::Server;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Streaming;

use super::Plan;
use super::channel::{create, run_operations, set};
use super::load::{distant_deadline, payload};
use super::table::Table;

/// Returns the request that starts a watch.
fn watch_request(id: u64, path: &str) -> v1::WatchRequest {
    let create = v1::WatchCreate { watch_id: id, path: path.into(), ..v1::WatchCreate::default() };
    v1::WatchRequest { action: Some(v1::watch_request::Action::Create(create)) }
}

/// Sends `requests` on a new stream. The stream stays open until the returned sender is dropped.
async fn open_stream(
    server: &Server,
    requests: impl IntoIterator<Item = v1::WatchRequest>,
) -> (mpsc::Sender<v1::WatchRequest>, Streaming<v1::WatchResponse>) {
    let requests: Vec<_> = requests.into_iter().collect();
    let (sender, receiver) = mpsc::channel(requests.len().max(1));
    for request in requests {
        sender.try_send(request).unwrap();
    }
    let mut client = WatchServiceClient::new(server.grpc().await).max_decoding_message_size(64 << 20);
    let stream = client.watch(ReceiverStream::new(receiver)).await.unwrap().into_inner();
    (sender, stream)
}

/// Returns the number of notifications and of started watches in a response. A notification is one event for one watch.
fn count_items(response: &v1::WatchResponse) -> (u64, u64) {
    let mut notifications = 0;
    let mut started = 0;
    for item in &response.items {
        match &item.item {
            Some(Item::Events(events)) => notifications += (item.watch_ids.len() * events.events.len()) as u64,
            Some(Item::Created(_)) => started += item.watch_ids.len() as u64,
            Some(Item::Progress(_) | Item::Synced(_)) => {}
            other => panic!("unexpected item: {other:?}"),
        }
    }
    (notifications, started)
}

async fn wait_until_started(stream: &mut Streaming<v1::WatchResponse>, watches: u64) {
    let mut started = 0;
    while started < watches {
        started += count_items(&stream.message().await.unwrap().unwrap()).1;
    }
}

/// Reads a stream until it has delivered at least `expected` notifications. Returns the number of delivered ones.
async fn read_notifications(stream: &mut Streaming<v1::WatchResponse>, expected: u64) -> u64 {
    let mut received = 0;
    while received < expected {
        received += count_items(&stream.message().await.unwrap().unwrap()).0;
    }
    received
}

async fn create_znode(server: &Server, path: &str) {
    let next = |id: u64| (id == 0).then(|| create(path.into(), payload()));
    run_operations(server.grpc().await, 1, distant_deadline(), next).await;
}

/// Makes `changes` writes to `path`, `outstanding` at a time, and reads every stream until its watches have reported
/// all changes. Returns the server's CPU time per notification, in µs, and the number of notifications per second.
async fn measure_notifications(
    server: &Server,
    path: &str,
    changes: u64,
    outstanding: u64,
    streams: Vec<(mpsc::Sender<v1::WatchRequest>, Streaming<v1::WatchResponse>)>,
    watches_each: u64,
) -> (f64, f64) {
    let before = server.stats().cpu_micros;
    let began = Instant::now();
    let mut readers = JoinSet::new();
    for (sender, mut stream) in streams {
        readers.spawn(async move {
            let received = read_notifications(&mut stream, changes * watches_each).await;
            drop(sender);
            received
        });
    }
    let deadline = distant_deadline();
    let data = payload();
    let next = |id| (id < changes).then(|| set(path.into(), data.clone()));
    run_operations(server.grpc().await, outstanding, deadline, next).await;
    let total: u64 = readers.join_all().await.into_iter().sum();
    let cpu = (server.stats().cpu_micros - before) as f64 / total as f64;
    (cpu, total as f64 / began.elapsed().as_secs_f64())
}

/// Measures 10,000 watches on 100 connections.
pub(crate) async fn measure_fan_out(plan: &Plan, table: &mut Table) {
    const CONNECTIONS: u64 = 100;
    const WATCHES_EACH: u64 = 100;
    const CHANGES: u64 = 500;
    const OUTSTANDING: u64 = 4;
    let server = super::start(plan, "fanout", &[]);
    create_znode(&server, "/a").await;
    let streams = join_all((0..CONNECTIONS).map(async |_| {
        let (sender, mut stream) = open_stream(&server, (1..=WATCHES_EACH).map(|id| watch_request(id, "/a"))).await;
        wait_until_started(&mut stream, WATCHES_EACH).await;
        (sender, stream)
    }));
    let streams = streams.await;
    let (cpu, rate) = measure_notifications(&server, "/a", CHANGES, OUTSTANDING, streams, WATCHES_EACH).await;
    let note = format!("{:.0} k notifications/s", rate / 1000.0);
    table.add_at_most("fan-out, 10,000 watches on 100 connections", 1.2, cpu, "µs CPU/notification", &note);
}

/// Measures 10,000 connections with one watch each.
pub(crate) async fn measure_connections(plan: &Plan, table: &mut Table) {
    const CONNECTIONS: u64 = 10_000;
    const CHANGES: u64 = 20;
    const OUTSTANDING: u64 = 1;
    const WATCHES_EACH: u64 = 1;
    super::raise_descriptor_limit();
    let server = super::start(plan, "connections", &[]);
    create_znode(&server, "/a").await;
    let before = server.stats().resident_bytes;
    let mut streams = Vec::new();
    while (streams.len() as u64) < CONNECTIONS {
        let more = join_all((0..100).map(async |_| {
            let (sender, mut stream) = open_stream(&server, [watch_request(1, "/a")]).await;
            wait_until_started(&mut stream, WATCHES_EACH).await;
            (sender, stream)
        }));
        streams.extend(more.await);
    }
    let kib_each = (server.stats().resident_bytes - before) as f64 / CONNECTIONS as f64 / 1024.0;
    table.add_at_most("10,000 connections with one watch each", 32.0, kib_each, "KiB resident each", "");
    let (cpu, rate) = measure_notifications(&server, "/a", CHANGES, OUTSTANDING, streams, WATCHES_EACH).await;
    let note = format!("{:.0} k notifications/s", rate / 1000.0);
    table.add_at_most("10,000 connections: one change reported to all", 10.0, cpu, "µs CPU/notification", &note);
}

/// Measures 1,000 watches that resume 100,000 changes in the past, ten on each connection.
pub(crate) async fn measure_resumption(plan: &Plan, table: &mut Table) {
    const WATCHES: u64 = 1_000;
    const WATCHES_EACH: u64 = 10;
    const CHANGES: u64 = 100_000;
    let history = (128_u64 << 20).to_string();
    let server = super::start(plan, "resume", &["--history-bytes", &history]);
    create_znode(&server, "/a").await;
    let deadline = distant_deadline();
    let data = payload();
    run_operations(server.grpc().await, 256, deadline, |id| (id < CHANGES).then(|| set("/a".into(), data.clone())))
        .await;
    // The first item of a new watch has the current zxid.
    let mut client = WatchServiceClient::new(server.grpc().await);
    let create = v1::WatchCreate { watch_id: 1, path: "/a".into(), ..v1::WatchCreate::default() };
    let mut stream = client.subscribe(v1::SubscribeRequest { watches: vec![create] }).await.unwrap().into_inner();
    let item = stream.message().await.unwrap().unwrap().items.remove(0).item;
    let Some(Item::Created(created)) = item else { panic!("the watch did not start: {item:?}") };
    let start = created.zxid - CHANGES;
    let cpu_before = server.stats().cpu_micros;
    let memory_before = server.stats().resident_bytes;
    let began = Instant::now();
    let mut readers = JoinSet::new();
    let mut peak_memory = memory_before;
    for _ in 0..WATCHES / WATCHES_EACH {
        let requests = (1..=WATCHES_EACH).map(|id| {
            let create = v1::WatchCreate {
                watch_id: id,
                path: "/a".into(),
                start_zxid: Some(start),
                ..v1::WatchCreate::default()
            };
            v1::WatchRequest { action: Some(v1::watch_request::Action::Create(create)) }
        });
        let (sender, mut stream) = open_stream(&server, requests).await;
        readers.spawn(async move {
            let received = read_notifications(&mut stream, CHANGES * WATCHES_EACH).await;
            drop(sender);
            received
        });
    }
    let mut total = 0;
    while let Some(received) = readers.join_next().await {
        peak_memory = peak_memory.max(server.stats().resident_bytes);
        total += received.unwrap();
    }
    assert_eq!(total, WATCHES * CHANGES, "the watches reported more events than changes");
    let cpu = (server.stats().cpu_micros - cpu_before) as f64 / total as f64;
    let note = format!(
        "all {total} events received, {:.0} s, memory {:.0} -> {:.0} MiB at most",
        began.elapsed().as_secs_f64(),
        memory_before as f64 / (1 << 20) as f64,
        peak_memory as f64 / (1 << 20) as f64
    );
    table.add_without_target("1,000 watches resumed 100,000 changes back", &format!("{cpu:.2} µs CPU/event"), &note);
}
