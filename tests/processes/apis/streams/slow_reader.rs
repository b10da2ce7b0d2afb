//! Clients that do not read their watches use a bounded amount of the server's memory, and do not affect other clients.

use std::time::{Duration, Instant};

use bytes::Bytes;
use quorate_proto::v1;
use quorate_proto::v1::watch_item::Item;
use quorate_proto::v1::watch_service_client::WatchServiceClient;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_simulation::report;
use quorate_tests::harness::{Server, ServerOptions, SseEvent, SseReader, strict, wait};

use crate::apis::bad_input::check_serving;

/// Number and size of the writes. Their events exceed the memory limit of a watch many times.
const WRITES: usize = 400;
const DATA_BYTES: usize = 500_000;

/// The HTTP target of the event streams that are not read.
const UNREAD_TARGET: &str = "/v1/watch?path=/slow&data=true";

/// The server's read timeout, short enough for a test.
const READ_TIMEOUT: Duration = Duration::from_secs(6);

/// Maximum growth of the server's memory: its history, an outbox, a watch and requests in progress, with a margin.
const GROWTH_BYTES_MAX: u64 = 192 * 1024 * 1024;

#[tokio::test]
async fn strict_unread_watch_is_canceled_without_affecting_others() {
    let server = Server::start();
    let mut znodes = ZnodeServiceClient::new(server.grpc().await);
    let path = "/slow".to_owned();
    znodes.create(v1::CreateRequest { path: path.clone(), ..v1::CreateRequest::default() }).await.unwrap();
    let before = server.stats();

    let watch = v1::WatchCreate { watch_id: 1, path: path.clone(), with_data: true, ..v1::WatchCreate::default() };
    let request = v1::SubscribeRequest { watches: vec![watch] };
    let mut ignored =
        WatchServiceClient::new(server.grpc().await).subscribe(request.clone()).await.unwrap().into_inner();
    let ignored_events = server.rest().events(UNREAD_TARGET, None).await.unwrap();
    let mut reader = WatchServiceClient::new(server.grpc().await).subscribe(request).await.unwrap().into_inner();
    let reader = tokio::spawn(async move {
        let mut received = 0;
        while received < WRITES {
            let response = reader.message().await.unwrap().expect("the reader's watch stays open");
            for item in response.items {
                match item.item.unwrap() {
                    Item::Events(events) => received += events.events.len(),
                    Item::Canceled(canceled) => panic!("the reader's watch is canceled: {canceled:?}"),
                    Item::Created(_) | Item::Synced(_) | Item::Progress(_) => {}
                }
            }
        }
    });

    let began = Instant::now();
    let mut slowest = Duration::ZERO;
    let mut newest = 0;
    for _ in 0..WRITES {
        let data = Some(vec![7; DATA_BYTES].into());
        let sent = Instant::now();
        let request = v1::SetDataRequest { path: path.clone(), data, ..v1::SetDataRequest::default() };
        newest = znodes.set_data(request).await.unwrap().into_inner().stat.unwrap().mzxid;
        slowest = slowest.max(sent.elapsed());
    }
    let took = began.elapsed();
    let during = server.stats();
    reader.await.unwrap();
    let grown = during.resident_bytes.saturating_sub(before.resident_bytes);
    strict::at_most("growth of memory", grown, GROWTH_BYTES_MAX);

    let canceled = read_until_end(&mut ignored).await;
    let received = catch_up(&server, ignored_events, newest).await;
    check_serving(&server).await;
    report::note(&format!(
        "slow reader: {} MB of events for an unread watch ({canceled}), {received} events by HTTP afterwards, in \
         {} ms, slowest write {} ms; before: {before}; during: {during}; after: {}",
        WRITES * DATA_BYTES / 1_000_000,
        took.as_millis(),
        slowest.as_millis(),
        server.stats()
    ));
}

/// Reads an event stream until the change `newest`. When the stream ends, reconnects as a browser does. Events may be
/// skipped, but there are no duplicates, and the order is right. Returns the number of events.
async fn catch_up(server: &Server, mut stream: SseReader, newest: u64) -> usize {
    let mut received = 0;
    let mut last = 0;
    let mut id = String::new();
    while last < newest {
        let Ok(Some(event)) = stream.next().await else {
            stream = server.rest().events(UNREAD_TARGET, Some(&id)).await.unwrap();
            continue;
        };
        if !event.id.is_empty() {
            id.clone_from(&event.id);
        }
        let zxid = || zxid_of(&event);
        match &*event.event {
            "changed" => assert!(zxid() > last, "{event:?} after {last:#x}"),
            // Part of a repeated initial state, or a bookmark.
            "created" | "bookmark" => assert!(zxid() >= last, "{event:?} after {last:#x}"),
            "reset" => continue,
            _ => panic!("{event:?}"),
        }
        last = zxid();
        received += 1;
    }
    received
}

fn zxid_of(event: &SseEvent) -> u64 {
    let document = event.json();
    let text = document["zxid"].as_str().unwrap_or_else(|| panic!("{event:?} has no zxid"));
    u64::from_str_radix(text.trim_start_matches("0x"), 16).unwrap()
}

/// Without a shortage, only TCP ends a stream: the one whose socket is not read. The other streams go on.
#[tokio::test]
async fn strict_unread_event_streams_do_not_affect_others() {
    let arguments = vec!["--read-timeout-ms".to_owned(), READ_TIMEOUT.as_millis().to_string()];
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let rest = server.rest();
    assert_eq!(rest.put("/v1/znodes/slow", "").await.unwrap().status, 201);
    let mut reader = rest.events("/v1/watch?path=/slow", None).await.unwrap();
    // An HTTP/1 reader stops reading its connection. An HTTP/2 reader blocks one stream of an open connection.
    let ignored = rest.events(UNREAD_TARGET, None).await.unwrap();
    let _blocked = open_blocked_stream(&server, UNREAD_TARGET).await;
    assert_eq!(rest.metric("quorate_gateway_event_streams").await, 3);

    let began = Instant::now();
    let mut newest = 0;
    let mut slowest = Duration::ZERO;
    wait::until("the end of the unread socket", async || {
        let written = rest.put("/v1/znodes/slow", vec![7; DATA_BYTES]).await.unwrap();
        assert_eq!(written.status, 200);
        newest = u64::from_str_radix(written.header("quorate-stat-mzxid").trim_start_matches("0x"), 16).unwrap();
        // Every change arrives at once: the reader's stream is not interrupted.
        let changed = Instant::now();
        loop {
            let event = reader.next().await.unwrap().expect("the reader's stream is open");
            if event.event == "changed" {
                assert_eq!(zxid_of(&event), newest);
                break;
            }
        }
        slowest = slowest.max(changed.elapsed());
        // The writes are paced, and outlast the read timeout of the gateway's own connection.
        tokio::time::sleep(READ_TIMEOUT / 60).await;
        began.elapsed() >= 2 * READ_TIMEOUT && rest.metric("quorate_gateway_event_streams").await == 2
    })
    .await;
    strict::at_most("delay of an event", slowest, READ_TIMEOUT / 2);
    assert_eq!(rest.metric("quorate_outboxes_lost_total").await, 0, "the server has closed a stream of the gateway");
    assert_eq!(rest.metric(r#"quorate_pool_closed_total{cause="dead"}"#).await, 0);
    catch_up(&server, ignored, newest).await;
    check_serving(&server).await;
}

/// Opens an event stream over HTTP/2 with a flow-control window of 0, so the server can send no data. The client
/// does not close the stream until the result is dropped.
async fn open_blocked_stream(server: &Server, target: &str) -> (h2::client::SendRequest<Bytes>, h2::RecvStream) {
    let socket = tokio::net::TcpStream::connect(server.address("http")).await.unwrap();
    let (mut client, connection) = h2::client::Builder::new().initial_window_size(0).handshake(socket).await.unwrap();
    // This task responds to HTTP/2 pings.
    tokio::spawn(connection);
    let request = http::Request::get(format!("http://{}{target}", server.address("http"))).body(()).unwrap();
    let has_no_body = true;
    let (response, _) = client.send_request(request, has_no_body).unwrap();
    let response = response.await.unwrap();
    assert_eq!(response.status(), 200);
    (client, response.into_body())
}

/// Reads a watch to its end: the events already sent, and then the cancellation. Returns a summary.
async fn read_until_end(stream: &mut tonic::Streaming<v1::SubscribeResponse>) -> String {
    let mut events = 0;
    let mut last = 0;
    loop {
        let response = match wait::on("the end of the watch", stream.message()).await {
            Ok(Some(response)) => response,
            end => {
                assert!(events < WRITES, "all events were kept for a client that did not read");
                return format!("dropped after {events} events: {end:?}");
            }
        };
        for item in response.items {
            match item.item.unwrap() {
                Item::Events(received) => {
                    assert!(received.events[0].zxid > last, "duplicate or out of order");
                    last = received.events[0].zxid;
                    events += received.events.len();
                }
                Item::Canceled(canceled) => {
                    let reason = canceled.error.as_ref().map(|error| error.reason());
                    assert_eq!(reason, Some(v1::ErrorReason::Lagged), "{canceled:?}");
                    assert!(canceled.resume_zxid >= last, "{canceled:?} after {last}");
                    return format!("canceled as LAGGED after {events} events");
                }
                Item::Created(_) | Item::Synced(_) | Item::Progress(_) => {}
            }
        }
    }
}
