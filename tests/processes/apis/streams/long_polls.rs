//! Watches through HTTP without server-sent events: long polls miss no event between two requests, and
//! newline-delimited JSON has the same events.

use http::{Method, StatusCode};
use quorate_tests::harness::{RestClient, Server, ServerOptions, wait};
use serde_json::{Value, json};

/// Number of changes during the polls.
const CHANGES: usize = 300;

async fn put(rest: &RestClient, path: &str, data: usize) {
    let response = rest.put(&format!("/v1/znodes{path}"), data.to_string()).await.unwrap();
    assert!(response.status.is_success(), "{path}: {response:?}");
}

/// Polls once. Returns the data of each event, and the position from which the next poll continues.
async fn poll(rest: &RestClient, from: &str) -> (Vec<String>, String) {
    let response = rest.get(&format!("/v1/watch?path=/a&path=/b&data=true&wait=60s&from={from}")).await.unwrap();
    assert_eq!(
        (response.status, response.header("content-type")),
        (StatusCode::OK, "application/json"),
        "{response:?}"
    );
    let document = response.json();
    let data = |event: &Value| event["data"].as_str().expect("data").to_owned();
    let received = document["events"].as_array().expect("events").iter().map(data).collect();
    (received, document["next"].as_str().expect("a position").to_owned())
}

#[tokio::test]
async fn long_polls_get_every_event_once() {
    let server = Server::start();
    let rest = server.rest();
    put(&rest, "/a", 0).await;
    put(&rest, "/b", 0).await;
    let first = rest.get("/v1/watch?path=/a&path=/b&initial=true&wait=60s").await.unwrap().json();
    assert_eq!(first["events"].as_array().map(Vec::len), Some(2), "{first}");
    let mut next = first["next"].as_str().unwrap().to_owned();
    let writer = rest.clone();
    let writing = tokio::spawn(async move {
        for change in 1..=CHANGES {
            put(&writer, if change % 3 == 0 { "/b" } else { "/a" }, change).await;
        }
    });
    let mut received = Vec::new();
    let mut poll_count = 0;
    let polling = async {
        while received.len() < CHANGES {
            let (more, after) = poll(&rest, &next).await;
            received.extend(more);
            next = after;
            poll_count += 1;
        }
    };
    wait::on("all events", polling).await;
    writing.await.unwrap();
    let numbers = |wanted: fn(usize) -> bool| -> Vec<String> {
        (1..=CHANGES).filter(|change| wanted(*change)).map(|change| change.to_string()).collect()
    };
    // Events are in order within each watch, but not across the two watches while these catch up.
    let received_data = |wanted: fn(usize) -> bool| -> Vec<String> {
        received.iter().filter(|data| wanted(data.parse().unwrap())).cloned().collect()
    };
    assert_eq!(received_data(|n| n % 3 == 0), numbers(|n| n % 3 == 0));
    assert_eq!(received_data(|n| n % 3 != 0), numbers(|n| n % 3 != 0));
    assert!(poll_count > 1, "a single poll got all events");
    // Without further changes, the poll waits and returns no events.
    let idle = rest.get(&format!("/v1/watch?path=/a&path=/b&wait=100ms&from={next}")).await.unwrap().json();
    assert_eq!(idle["events"], json!([]));
}

#[tokio::test]
async fn polls_of_a_quiet_path_can_resume_after_many_other_writes() {
    let arguments = ["--history-bytes", "64KiB"].map(str::to_owned).to_vec();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let rest = server.rest();
    put(&rest, "/quiet", 0).await;
    let mut from = rest.get("/v1/watch?path=/quiet&wait=1ms").await.unwrap().json()["next"].clone();
    // In total, these writes exceed the size of the history.
    for _ in 0..20 {
        rest.put("/v1/znodes/busy", vec![7; 8 * 1024]).await.unwrap();
        let from_text = from.as_str().expect("a position");
        let response = rest.get(&format!("/v1/watch?path=/quiet&wait=50ms&from={from_text}")).await.unwrap();
        assert_eq!((response.status, &response.json()["events"]), (StatusCode::OK, &json!([])), "{response:?}");
        from = response.json()["next"].clone();
    }
}

#[tokio::test]
async fn poll_can_be_resumed_if_others_fill_the_history_while_it_waits() {
    let arguments = ["--history-bytes", "64KiB"].map(str::to_owned).to_vec();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let rest = server.rest();
    let resume = async |poll: &Value| {
        rest.get(&format!("/v1/watch?path=/quiet&wait=1ms&from={}", poll["next"].as_str().unwrap())).await.unwrap()
    };
    put(&rest, "/quiet", 0).await;
    let before = rest.get("/v1/watch?path=/quiet&wait=1ms").await.unwrap().json();
    put(&rest, "/quiet", 1).await;
    // The header of the response arrives when the watch has started.
    let url = format!("http://{}/v1/watch?path=/quiet&wait=6s", server.address("http"));
    let waiting = reqwest::Client::builder().no_proxy().build().unwrap().get(url).send().await.unwrap();
    for _ in 0..6 {
        rest.put("/v1/znodes/busy", vec![7; 32 * 1024]).await.unwrap();
    }
    let during = serde_json::from_slice(&waiting.bytes().await.unwrap()).unwrap();
    assert_eq!(resume(&during).await.status, StatusCode::OK);
    assert_eq!(resume(&before).await.status, StatusCode::GONE);

    let headers = [("last-event-id", before["next"].as_str().unwrap())];
    let reset = rest.send(Method::GET, "/v1/watch?path=/quiet&wait=60s", &headers, "").await.unwrap().json();
    assert_eq!((&reset["events"][0]["type"], &reset["events"][1]["path"]), (&json!("reset"), &json!("/quiet")));
}

#[tokio::test]
async fn ndjson_stream_has_the_initial_state_and_then_changes() {
    let server = Server::start();
    let rest = server.rest();
    put(&rest, "/a", 0).await;
    let url = format!("http://{}/v1/watch?path=/a&initial=true&data=true", server.address("http"));
    let request = reqwest::Client::builder().no_proxy().build().unwrap().get(url);
    // The header of the response arrives when the watch has started.
    let response = request.header("accept", "application/x-ndjson").send().await.unwrap();
    put(&rest, "/a", 1).await;
    // When a server stops, its streams end with a complete line.
    server.terminate();
    assert_eq!(response.headers()["content-type"], "application/x-ndjson");
    let text = wait::on("the end of the stream", response.text()).await.unwrap();
    let lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let received: Vec<Value> =
        lines.iter().filter(|line| line["path"] == "/a").map(|line| line["data"].clone()).collect();
    assert_eq!(received, ["0", "1"], "{text}");
    assert_eq!(lines.last().unwrap()["type"], "end", "{text}");
}
