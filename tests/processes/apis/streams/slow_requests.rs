//! Slow requests are logged with the API that received them, and fast requests are not logged.

use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use http::Method;
use quorate_client::{Access, Client};
use quorate_tests::harness::{Server, ServerOptions, WAIT_MAX, wait};
use serde_json::Value;

/// The threshold for slow requests.
const SLOW: Duration = Duration::from_millis(500);

/// Sync time of the disk during the slow requests.
const SLOW_SYNC: Duration = Duration::from_millis(600);

/// The log events about slow requests.
fn slow_requests(server: &Server) -> Vec<Value> {
    let lines = server.log();
    let events = lines.lines().filter_map(|line| Some(serde_json::from_str::<Value>(line).ok()?["fields"].clone()));
    events.filter(|fields| fields["message"] == "slow request").collect()
}

#[tokio::test]
async fn slow_requests_are_logged_with_their_api() {
    let arguments =
        ["--slow-request-ms", &SLOW.as_millis().to_string(), "--log-format", "json"].map(str::to_owned).to_vec();
    let server = Server::start_with(ServerOptions { arguments, allows_faults: true, ..ServerOptions::default() });
    let client =
        |access| Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).access(access).build();
    let channel = client(Access::Channel);
    let unary = client(Access::Unary);
    let rest = server.rest();
    let began = Instant::now();
    channel.create("/fast", "").await.unwrap();
    assert!(channel.get("/none").await.is_err());
    let were_fast = began.elapsed() < SLOW;

    server.faults().slow_down(SLOW_SYNC, Duration::ZERO);
    let id = [("x-request-id", "slow-one")];
    let put = rest.send(Method::PUT, "/v1/znodes/fast", &id, "3");
    let (first, second, third) = tokio::join!(channel.set("/fast", "1").send(), unary.set("/fast", "2").send(), put);
    assert!(first.is_ok() && second.is_ok() && third.unwrap().status.is_success());
    server.faults().repair_disk();

    let is_write = |fields: &Value| fields["op"] == "set_data" || fields["door"] == "http";
    let (logged, others) = wait::until("the slow writes in the log", async || {
        let (writes, others): (Vec<_>, Vec<_>) = slow_requests(&server).into_iter().partition(is_write);
        (writes.len() >= 4).then_some((writes, others))
    })
    .await;
    assert!(others.is_empty() || !were_fast, "fast requests are logged: {others:?}");
    // The log field `door` names the API.
    let of_api = |api: &str| logged.iter().filter(|fields| fields["door"] == api).collect::<Vec<_>>();
    // The gateway sends the HTTP request to the server over a Channel, so there are two Channel requests.
    let channels = of_api("channel");
    let calls = of_api("call");
    let requests = of_api("http");
    assert_eq!((channels.len(), calls.len(), requests.len()), (2, 1, 1), "{logged:?}");
    for fields in channels.iter().chain(&calls) {
        assert_eq!((&fields["op"], &fields["path_bytes"]), (&Value::from("set_data"), &Value::from("/fast".len())));
        assert_eq!(fields["result"], "OK");
    }
    assert_eq!((&requests[0]["resource"], &requests[0]["status"]), (&Value::from("znodes"), &Value::from(200)));
    assert!(requests[0]["request_id"].to_string().contains("slow-one"), "{requests:?}");
}

#[tokio::test]
async fn flood_of_slow_requests_leaves_a_few_lines_and_a_count() {
    const WRITES: usize = 500;
    let arguments =
        ["--slow-request-ms", &SLOW.as_millis().to_string(), "--log-format", "json"].map(str::to_owned).to_vec();
    let mut server = Server::start_with(ServerOptions { arguments, allows_faults: true, ..ServerOptions::default() });
    let client = Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build();
    client.sync().await.unwrap();
    server.faults().slow_down(SLOW_SYNC, Duration::ZERO);
    try_join_all((0..WRITES).map(|number| client.create(format!("/{number}"), "").send())).await.unwrap();
    server.faults().repair_disk();
    server.stop();

    let log = server.log();
    let events = log.lines().map(|line| serde_json::from_str::<Value>(line).unwrap()["fields"].clone());
    let summaries = events.filter(|it| it["message"] == "similar lines left out" && it["line"] == "slow request");
    let left_out: u64 = summaries.map(|fields| fields["count"].as_u64().unwrap()).sum();
    let logged = slow_requests(&server).len();
    assert!((10..WRITES / 10).contains(&logged), "{logged} lines");
    // The first request may have been slow as well.
    assert!((WRITES..=WRITES + 1).contains(&(logged + left_out as usize)), "{logged} lines, and {left_out} more");
}
