//! Many subscribers: they stay within the memory of their server, leave room for other work, come back without loading
//! their state again, and spread over the servers.

use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::try_join_all;
use http::Method;
use quorate_client::recipes::Lock;
use quorate_client::{Client, WatchKind};
use quorate_proto::v1;
use quorate_proto::v1::watch_service_client::WatchServiceClient;
use quorate_tests::harness::{
    Crowd, Ensemble, EnsembleOptions, EventStreams, RestClient, Server, ServerOptions, WAIT_MAX, fill_and_replace,
    strict, wait,
};
use tokio::net::TcpStream;
use tokio::time::sleep;

use crate::security::auth_files::AuthFiles;

const WATCH: &str = "/v1/watch?path=/app&recursive=true&data=true";

fn words(arguments: &str) -> Vec<String> {
    arguments.split(' ').map(str::to_owned).collect()
}

fn start(arguments: &str) -> Server {
    Server::start_with(ServerOptions { arguments: words(arguments), ..ServerOptions::default() })
}

fn client(server: &Server) -> Client {
    Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build()
}

fn streams(server: &Server) -> EventStreams {
    EventStreams { addresses: vec![server.address("http").to_owned()], target: WATCH.into(), ..EventStreams::default() }
}

/// Takes a lock over HTTP, and waits for it with the library's recipe.
async fn assert_locks_work(rest: &RestClient, client: &Client) {
    let held = rest.send(Method::POST, "/v1/locks/job?wait=1s&timeout_ms=300000", &[], "").await.unwrap();
    assert_eq!(held.status, 201, "{held:?}");
    let session = client.open_session(WAIT_MAX).await.unwrap();
    let lock = Lock::new(&session, "/job");
    let mut waiting = Box::pin(lock.acquire());
    let is_queued = async || rest.get("/v1/locks/job").await.unwrap().json()["waiting"] == 1;
    // The wait has to be polled meanwhile, because it may be opening the connection that the question needs.
    let holders = async {
        wait::until("a waiter", is_queued).await;
        client.lock_holders("/job").await.unwrap().holders
    };
    tokio::select! {
        _ = &mut waiting => panic!("the wait for a held lock has ended"),
        holders = holders => assert_eq!(holders.len(), 1),
    }
    let hold = held.json()["hold"].as_str().unwrap().to_owned();
    rest.send(Method::DELETE, "/v1/locks/job", &[("quorate-hold", &hold)], "").await.unwrap();
    let _guard = wait::on("the lock", waiting).await.unwrap();
}

#[tokio::test]
async fn strict_large_event_for_many_stays_within_the_memory() {
    let server = start("--process-memory-limit 192MiB");
    let client = client(&server);
    let mut crowd = Crowd::default();
    let mut unread = Vec::new();
    for _ in 0..20 {
        unread.push(server.rest().events(WATCH, None).await.unwrap());
    }
    crowd.add_watches(400, &client.watch("/app").with_data());
    crowd.until_started().await;
    client.create("/app", vec![b'x'; 1_000_000]).await.unwrap();
    assert_eq!(crowd.until_events(1).await.resets, 0);
    strict::at_most("peak of memory", server.stats().peak_bytes, 192 << 20);
    wait::until("the unread events in the figures", async || {
        let servers = server.rest().get("/v1/cluster/servers").await.unwrap().json();
        servers["servers"][0]["figures"]["memory_uses"]["subscribers"].as_u64() > Some(1 << 20)
    })
    .await;
}

#[tokio::test]
async fn strict_large_writes_of_many_stay_within_the_memory_of_a_full_server() {
    let server = start("--process-memory-limit 256MiB");
    assert!(fill_and_replace(&server).await > 200);
    strict::at_most("peak of memory without the code", server.stats().anonymous_peak_bytes(), 256 << 20);
}

#[tokio::test]
async fn quiet_subscriber_resumes_behind_ten_histories_and_after_a_restart() {
    let mut server = start("--history-bytes 256KiB --snapshot-bytes 1MiB --segment-bytes 1MiB");
    let client = client(&server);
    let mut stream = server.rest().events(WATCH, None).await.unwrap();
    stream.next().await.unwrap();
    client.create("/app/config", "").parents().await.unwrap();
    let [first, mut last] = [stream.next().await, stream.next().await].map(|event| event.unwrap().unwrap().id);
    try_join_all((0..40).map(|at| client.create(format!("/{at}"), vec![0; 100_000]).into_future())).await.unwrap();
    let resume = async |rest: RestClient, id: &str| rest.events(WATCH, Some(id)).await.unwrap().next().await;
    assert_eq!(resume(server.rest(), &first).await.unwrap().unwrap().event, "reset");
    assert_eq!(resume(server.rest(), &last).await.unwrap().unwrap().event, "bookmark");

    server.stop();
    while let Some(event) = stream.next().await.unwrap() {
        last = event.id;
    }
    assert!(last.starts_with(&format!("{:#x}-", client.newest_zxid())), "{last}");
    server.restart();
    assert_eq!(resume(server.rest(), &last).await.unwrap().unwrap().event, "bookmark");
}

#[tokio::test]
async fn subscribers_leave_room_for_locks_and_backups() {
    for (limit, admitted) in [("--subscribers-max 20", 20), ("--connections-max 30", 22)] {
        let server = start(limit);
        let mut crowd = Crowd::default();
        crowd.add_streams(28, streams(&server));
        crowd.until(|tally| tally.started == admitted && tally.ended >= 6).await;
        assert_locks_work(&server.rest(), &client(&server)).await;
        assert_eq!(server.rest().get("/v1/cluster/snapshot").await.unwrap().status, 200);
    }
}

#[tokio::test]
async fn subscribers_of_a_tenant_leave_room_for_its_other_work() {
    let files = AuthFiles::create();
    let server = start(&format!("--auth {}", files.dir().join("auth.toml").display()));
    let operator = server.rest().with_token(&files.mint("--subject operator --scope cluster:admin"));
    let created = operator.send(Method::POST, "/v1/tenants", &[], r#"{"name":"shop","limits":{"streams":5}}"#).await;
    assert_eq!(created.unwrap().status, 201);
    let token = files.mint("--subject app --tenant shop");
    let mut crowd = Crowd::default();
    let rest = server.rest().with_token(&token);
    let client = client(&server).with_token(&token);
    crowd.add_streams(5, EventStreams { token: Some(token), ..streams(&server) });
    crowd.until_started().await;
    assert_eq!(rest.get(WATCH).await.unwrap().status, 507);
    let for_browser = rest.send(Method::GET, WATCH, &[("accept", "text/event-stream")], "").await.unwrap();
    assert_eq!(for_browser.status, 200, "a browser would give up");
    assert_locks_work(&rest, &client).await;
}

#[tokio::test]
async fn proxies_that_keep_their_connections_leave_room_for_probes() {
    let server = start("--health 127.0.0.1:0");
    let mut kept = Vec::new();
    for _ in 0..300 {
        let socket = TcpStream::connect(server.address("health")).await.unwrap();
        let (mut proxy, connection) = h2::client::handshake(socket).await.unwrap();
        tokio::spawn(connection);
        let request = http::Request::get("http://localhost/livez").body(()).unwrap();
        assert_eq!(proxy.send_request(request, true).unwrap().0.await.unwrap().status(), 200);
        kept.push(proxy);
    }
    assert_eq!(RestClient::new(server.address("health")).get("/livez").await.unwrap().status, 200);
}

#[tokio::test]
async fn aged_subscribers_spread_and_lose_nothing() {
    let arguments = words("--watch-age-max-ms 1000");
    let ensemble = Ensemble::start_with(EnsembleOptions { arguments, ..EnsembleOptions::default() });
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let client = ensemble.client(&[1, 2, 3]).in_order().build();
    let mut crowd = Crowd::default();
    crowd.add_watches(10, &client.watch("/app").kind(WatchKind::Recursive));
    crowd.add_streams(10, streams(ensemble.server(1)));
    crowd.add_streams(10, EventStreams { sharing: Some(10), ..streams(ensemble.server(1)) });
    crowd.until_started().await;
    let mut changes = 1;
    let reached_third = async || {
        client.create(format!("/app/{changes}"), "").parents().await.unwrap();
        changes += 1;
        ensemble.server(3).rest().metric("quorate_watches").await > 0
    };
    wait::until("watches at the third server", reached_third).await;
    let tally = crowd.until(|tally| tally.ended >= 20 && tally.events >= 30 * changes).await;
    assert_eq!((tally.events, tally.resets), (30 * changes, 0));
}

#[tokio::test]
async fn aged_watch_ends_after_a_bookmark_unless_a_lock_needs_its_connection() {
    let server = start("--watch-age-max-ms 1000");
    let mut service = WatchServiceClient::new(server.grpc().await);
    let mut watch = async |path: &str| {
        let create = v1::WatchCreate { path: path.to_owned(), progress_interval_ms: 200, ..Default::default() };
        let request = v1::WatchRequest { action: Some(v1::watch_request::Action::Create(create)) };
        service.watch(tokio_stream::once(request)).await.unwrap().into_inner()
    };
    let for_lock = watch("/job/lock-0000000001").await;
    let subscription = watch("/app").await;
    let messages = tokio::spawn(subscription.collect::<Vec<_>>());
    // Longer than the maximum age.
    sleep(Duration::from_millis(1_500)).await;
    assert!(!messages.is_finished());
    let zxid = client(&server).create("/other", "").await.unwrap().zxid;
    drop(for_lock);
    let [.., Ok(last), Err(end)] = &wait::on("the end of the watch", messages).await.unwrap()[..] else {
        panic!("the stream ends with a status")
    };
    assert_eq!(last.items.last().unwrap().item, Some(v1::watch_item::Item::Progress(v1::WatchProgress { zxid })));
    assert_eq!(end.code(), tonic::Code::Unavailable);
}
