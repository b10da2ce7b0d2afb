//! Thousands of idle streams use little memory, and end with their connections.

use std::time::Instant;

use futures_util::future::join_all;
use quorate_proto::v1;
use quorate_proto::v1::watch_item::Item;
use quorate_proto::v1::watch_service_client::WatchServiceClient;
use quorate_simulation::report;
use quorate_tests::harness::{Server, strict, wait};

use crate::apis::bad_input::check_serving;

/// Number of streams on each connection.
const STREAMS_PER_CONNECTION: usize = 100;

/// Maximum resident memory of the server for an idle stream with one watch.
const STREAM_BYTES_MAX: u64 = 32 * 1024;

fn connection_count() -> usize {
    if strict::is_on() { 100 } else { 30 }
}

#[tokio::test]
async fn strict_idle_streams_use_little_memory_and_get_events_at_once() {
    let server = Server::start();
    check_serving(&server).await;
    let before = server.stats();
    let mut streams = Vec::new();
    for _ in 0..connection_count() {
        let client = WatchServiceClient::new(server.grpc().await);
        let opening = (0..STREAMS_PER_CONNECTION).map(|_| open(client.clone()));
        streams.extend(join_all(opening).await);
    }
    let during = server.stats();
    let stream_count = streams.len();
    let stream_bytes = during.resident_bytes.saturating_sub(before.resident_bytes) / stream_count as u64;
    strict::at_most("bytes of an idle stream", stream_bytes, STREAM_BYTES_MAX);

    // All streams get an event.
    let changed = Instant::now();
    server.rest().put("/v1/znodes/idle", "now").await.unwrap();
    let paths = wait::on("the events", join_all(streams.iter_mut().map(next_event))).await;
    let took = changed.elapsed();
    assert!(paths.iter().all(|path| path == "/idle"));
    let cpu = (server.stats().cpu_micros - during.cpu_micros) / stream_count as u64;
    drop(streams);
    // A few other connections and files may be open.
    wait::until("the end of the connections", async || server.stats().descriptors <= before.descriptors + 4).await;
    let after = server.stats();
    check_serving(&server).await;
    report::note(&format!(
        "idle: {stream_count} watch streams on {} connections at {stream_bytes} bytes each, all notified within {} ms \
         at {cpu} µs CPU each; before: {before}; during: {during}; after: {after}",
        connection_count(),
        took.as_millis()
    ));
}

type Stream = tonic::Streaming<v1::SubscribeResponse>;

/// Opens a stream with a watch, and waits until the watch has begun.
async fn open(mut client: WatchServiceClient<tonic::transport::Channel>) -> Stream {
    let watch = v1::WatchCreate { watch_id: 1, path: "/idle".to_owned(), ..v1::WatchCreate::default() };
    let mut stream = client.subscribe(v1::SubscribeRequest { watches: vec![watch] }).await.unwrap().into_inner();
    let first = stream.message().await.unwrap().expect("the watch has begun");
    assert!(matches!(first.items[0].item, Some(Item::Created(_))), "{first:?}");
    stream
}

async fn next_event(stream: &mut Stream) -> String {
    loop {
        let response = stream.message().await.unwrap().expect("the stream is open");
        for item in response.items {
            if let Some(Item::Events(events)) = item.item {
                return events.events[0].path.clone();
            }
        }
    }
}
