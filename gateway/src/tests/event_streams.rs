//! `/v1/watch`.

use std::time::Duration;

use serde_json::json;
use v1::watch_item::Item;

use super::*;

fn created(zxid: u64) -> Item {
    Item::Created(v1::WatchCreated { zxid, ..Default::default() })
}

fn events(zxid: u64, changes: &[(u32, v1::EventType, &str)]) -> Item {
    let event = |(index, kind, path): &(u32, v1::EventType, &str)| v1::Event {
        zxid,
        index: *index,
        r#type: (*kind).into(),
        path: (*path).to_owned(),
        stat: Some(STAT),
        data: Some(Bytes::from_static(b"hello")),
        previous_data: None,
    };
    Item::Events(v1::WatchEvents { events: changes.iter().map(event).collect() })
}

fn synced(zxid: u64) -> Item {
    Item::Synced(v1::WatchSynced { zxid })
}

fn canceled(reason: v1::ErrorReason) -> Item {
    let error = v1::Error { reason: reason.into(), message: "refused".to_owned(), ..Default::default() };
    Item::Canceled(v1::WatchCanceled { error: Some(error), resume_zxid: 0, compacted_zxid: Some(9) })
}

/// A server whose watch history begins after zxid 9.
fn server() -> FakeServer {
    use v1::EventType::{Changed, Created};
    FakeServer::with_watch_items(|sent| match sent.start_zxid {
        Some(from) if from < 9 => vec![canceled(v1::ErrorReason::Compacted)],
        Some(from) => vec![created(from), events(0x20, &[(0, Changed, &sent.path)])],
        None if sent.send_initial => {
            vec![
                created(0x10),
                events(0x10, &[(0, Created, &sent.path)]),
                synced(0x10),
                events(0x11, &[(2, Changed, &sent.path)]),
            ]
        }
        None => vec![created(0x10), events(0x11, &[(0, Changed, &sent.path)])],
    })
}

/// Reads the response to a watch.
struct Reader {
    status: StatusCode,
    headers: HeaderMap,
    body: Body,
    text: String,
}

impl Reader {
    async fn open(gateway: &Router, builder: Builder) -> Reader {
        let response = gateway.clone().oneshot(builder.body(Body::empty()).unwrap()).await.unwrap();
        let (parts, body) = response.into_parts();
        Reader { status: parts.status, headers: parts.headers, body, text: String::new() }
    }

    /// Waits for at least `count` events, and returns all that have arrived as `<name> <id>`, with `-` for no id.
    async fn next(&mut self, count: usize) -> Vec<String> {
        while self.text.matches("\ndata: ").count() < count {
            assert!(self.read().await, "the stream ended after {:?}", self.text);
        }
        let text = std::mem::take(&mut self.text);
        let blocks = text.split("\n\n").filter(|block| block.contains("event: "));
        let line = |block: &str, name: &str| block.lines().find_map(|line| Some(line.strip_prefix(name)?.to_owned()));
        blocks
            .map(|block| {
                format!("{} {}", line(block, "event: ").unwrap(), line(block, "id: ").unwrap_or("-".to_owned()))
            })
            .collect()
    }

    /// Reads one chunk. Returns false at the end.
    async fn read(&mut self) -> bool {
        match self.body.frame().await {
            Some(frame) => {
                self.text.push_str(std::str::from_utf8(&frame.unwrap().into_data().unwrap()).unwrap());
                true
            }
            None => false,
        }
    }
}

#[tokio::test]
async fn watch_streams_new_changes() {
    let fake = server();
    let mut reader = Reader::open(&gateway(&fake), request("GET", "/v1/watch?path=/a")).await;
    assert_eq!(reader.status, StatusCode::OK);
    assert_eq!(reader.headers["content-type"], "text/event-stream");
    assert_eq!(reader.headers["cache-control"], "no-store, no-transform");
    assert_eq!(reader.headers["quorate-zxid"], "0x5eed:0x10");
    assert_eq!(reader.next(2).await, ["bookmark 0x10", "changed 0x11.0"]);
    let sent = fake.take_watches().remove(0);
    assert_eq!((sent.path.as_str(), sent.kind()), ("/a", v1::WatchKind::Node));
    assert_eq!((sent.send_initial, sent.with_data, sent.start_zxid), (false, false, None));
}

#[tokio::test]
async fn watch_parameters_are_forwarded() {
    let fake = server();
    let gateway = gateway(&fake);
    let by_default = v1::WatchCreate { kind: v1::WatchKind::Node.into(), ..Default::default() };
    let recursive = v1::WatchKind::Recursive.into();
    let children = v1::WatchKind::Children.into();
    for (query, expected) in [
        ("path=/a&recursive=true", v1::WatchCreate { kind: recursive, ..by_default.clone() }),
        (
            "path=/&children=true&initial=true",
            v1::WatchCreate { kind: children, send_initial: true, ..by_default.clone() },
        ),
        ("path=/a%20b&data=true", v1::WatchCreate { with_data: true, ..by_default.clone() }),
        ("path=/a&from=0x11.3", v1::WatchCreate { start_zxid: Some(0x11), start_index: Some(3), ..by_default.clone() }),
        ("path=/a&from=0x11", v1::WatchCreate { start_zxid: Some(0x11), ..by_default.clone() }),
    ] {
        let reader = Reader::open(&gateway, request("GET", &format!("/v1/watch?{query}"))).await;
        assert_eq!(reader.status, StatusCode::OK, "{query}");
        let sent = fake.take_watches().remove(0);
        let parameters = |watch: &v1::WatchCreate| {
            (watch.kind(), watch.send_initial, watch.with_data, watch.start_zxid, watch.start_index)
        };
        assert_eq!(parameters(&sent), parameters(&expected), "{query}");
    }
}

#[tokio::test]
async fn initial_state_ends_with_bookmark() {
    let mut reader =
        Reader::open(&gateway(&server()), request("GET", "/v1/watch?path=/a&initial=true&data=true")).await;
    while !reader.text.contains("0x11.2") {
        assert!(reader.read().await);
    }
    assert!(reader.text.starts_with("retry: 1000\n\n"));
    let first = reader.text.lines().find_map(|line| line.strip_prefix("data: ")).unwrap();
    let first: Value = serde_json::from_str(first).unwrap();
    assert_eq!(
        (&first["initial"], &first["data"], &first["encoding"]),
        (&json!(true), &json!("hello"), &json!("utf8"))
    );
    assert_eq!(first.get("index"), None);
    assert_eq!(reader.next(3).await, ["created 0x0-ffffffffffffffff", "bookmark 0x10", "changed 0x11.2"]);
}

#[tokio::test]
async fn stream_resumes_after_last_event_id() {
    let fake = server();
    let resumed = request("GET", "/v1/watch?path=/a&initial=true&from=0x1").header("last-event-id", "0x11.2");
    let mut reader = Reader::open(&gateway(&fake), resumed).await;
    assert_eq!(reader.next(2).await, ["bookmark 0x11.2", "changed 0x20.0"]);
    let sent = fake.take_watches().remove(0);
    assert_eq!((sent.start_zxid, sent.start_index, sent.send_initial), (Some(0x11), Some(2), false));
}

#[tokio::test]
async fn lost_history_is_410_for_from_and_reset_for_last_event_id() {
    let gateway = gateway(&server());
    let lost = get(&gateway, "/v1/watch?path=/a&from=0x1").await;
    assert_eq!(lost.status_and_code(), (410, "COMPACTED".to_owned()));
    assert_eq!(lost.json()["zxid"], "0x9");
    let mut reader = Reader::open(&gateway, request("GET", "/v1/watch?path=/a").header("last-event-id", "0x1.0")).await;
    assert_eq!(reader.status, StatusCode::OK);
    assert_eq!(
        reader.next(4).await,
        ["reset 0x0-ffffffffffffffff", "created 0x0-ffffffffffffffff", "bookmark 0x10", "changed 0x11.2"]
    );
}

#[tokio::test]
async fn event_source_gets_empty_stream_when_throttled() {
    let config = Config { subscribers: quorate_net::subscribers::Subscribers::new(1, None), ..Config::default() };
    let gateway = router(server().builder(), config);
    let reader = Reader::open(&gateway, request("GET", "/v1/watch?path=/a")).await;
    let reconnect = || request("GET", "/v1/watch?path=/a").header("last-event-id", "0x11.2");
    for sent in [request("GET", "/v1/watch?path=/a"), reconnect()] {
        let browser = send(&gateway, sent.header("accept", "text/event-stream"), "").await;
        assert_eq!((browser.status, browser.header("content-type")), (StatusCode::OK, "text/event-stream"));
        assert_eq!(browser.body, "retry: 1000\n\n: THROTTLED\n\n");
        assert_eq!((browser.header("cache-control"), browser.header("quorate-zxid").is_empty()), ("no-store", false));
    }
    // Other clients get the error. Browsers get it too if it is permanent.
    assert_eq!(send(&gateway, reconnect(), "").await.status_and_code(), (429, "THROTTLED".to_owned()));
    drop(reader);
    let gateway = super::gateway(&FakeServer::with_watch_items(|_| vec![canceled(v1::ErrorReason::NoAuth)]));
    let refused = send(&gateway, reconnect().header("accept", "text/event-stream"), "").await;
    assert_eq!(refused.status_and_code(), (403, "NO_AUTH".to_owned()));
}

#[tokio::test]
async fn watches_of_one_stream_resume_independently() {
    let fake = server();
    let gateway = gateway(&fake);
    let mut reader = Reader::open(&gateway, request("GET", "/v1/watch?path=/a&path=/b")).await;
    let mut events = reader.next(3).await;
    let last = events.pop().unwrap();
    assert_eq!(last, "changed 0x11.0,0x11.0");
    let resumed = request("GET", "/v1/watch?path=/a&path=/b").header("last-event-id", "0x11.0,0x12");
    fake.take_watches();
    let mut reader = Reader::open(&gateway, resumed).await;
    reader.next(3).await;
    let sent = fake.take_watches();
    let starts: Vec<_> = sent.iter().map(|sent| (sent.path.as_str(), sent.start_zxid, sent.start_index)).collect();
    assert_eq!(starts, [("/a", Some(0x11), Some(0)), ("/b", Some(0x12), None)]);
    let many = "path=/a&".repeat(33);
    assert_eq!(get(&gateway, &format!("/v1/watch?{many}")).await.status_and_code(), (400, "BAD_ARGUMENTS".to_owned()));
}

#[tokio::test]
async fn failed_watch_sets_response_status() {
    let fake = FakeServer::with_watch_items(|_| vec![canceled(v1::ErrorReason::NoAuth)]);
    let response = get(&gateway(&fake), "/v1/watch?path=/a").await;
    assert_eq!(response.status_and_code(), (403, "NO_AUTH".to_owned()));
    assert_eq!(response.json()["path"], "/a");
}

#[tokio::test]
async fn large_initial_state_is_sent_before_next_watch_starts() {
    let initial_state = [(0, v1::EventType::Created, "/a"); 500];
    let fake = FakeServer::with_watch_items(move |sent| match sent.path.as_str() {
        "/a" => vec![created(0x10), events(0x10, &initial_state)],
        // This watch does not start.
        _ => Vec::new(),
    });
    let sent = request("GET", "/v1/watch?path=/a&path=/b&initial=true");
    let mut reader = Reader::open(&gateway(&fake), sent).await;
    assert_eq!(reader.status, StatusCode::OK);
    while reader.text.matches("event: created\n").count() < initial_state.len() {
        assert!(reader.read().await);
    }
}

#[tokio::test]
async fn canceled_watch_ends_stream() {
    let fake = FakeServer::with_watch_items(|_| vec![created(0x10), canceled(v1::ErrorReason::NoAuth)]);
    let response = get(&gateway(&fake), "/v1/watch?path=/a").await;
    assert_eq!(response.status, StatusCode::OK);
    let text = String::from_utf8(response.body.to_vec()).unwrap();
    assert!(text.ends_with("\n\n: NO_AUTH\n\n"), "{text}");
}

#[tokio::test]
async fn idle_stream_sends_keep_alive() {
    let config = Config { keep_alive: Duration::from_millis(10), ..Config::default() };
    let gateway = router(FakeServer::with_watch_items(|_| vec![created(0x10)]).builder(), config);
    let mut reader = Reader::open(&gateway, request("GET", "/v1/watch?path=/a")).await;
    while reader.text.matches(": keep-alive\n\n").count() < 2 {
        assert!(reader.read().await);
    }
    assert!(reader.text.starts_with("retry: 1000\n\nevent: bookmark\nid: 0x10\n"), "{}", reader.text);
}

#[tokio::test]
async fn shutdown_ends_event_stream() {
    let config = Config::default();
    let shutdown = config.shutdown.clone();
    let gateway = router(server().builder(), config);
    let mut reader = Reader::open(&gateway, request("GET", "/v1/watch?path=/a")).await;
    reader.next(2).await;
    shutdown.cancel();
    assert!(!reader.read().await, "{}", reader.text);
}

/// Returns the metric of open event streams.
async fn open_streams(gateway: &Router) -> String {
    let text = String::from_utf8(get(gateway, "/metrics").await.body.to_vec()).unwrap();
    text.lines().find_map(|line| Some(line.strip_prefix("quorate_gateway_event_streams ")?.to_owned())).unwrap()
}

#[tokio::test(start_paused = true)]
async fn unread_streams_end_for_a_refused_one_without_affecting_others() {
    let fake = server();
    let subscribers = quorate_net::subscribers::Subscribers::new(3, None);
    let keep_alive = Duration::from_millis(100);
    let config = Config { flow: impatient_flow(), subscribers, keep_alive, ..Config::default() };
    let gateway = router(fake.builder(), config);
    let mut active = Reader::open(&gateway, request("GET", "/v1/watch?path=/a")).await;
    let mut never_read = Reader::open(&gateway, request("GET", "/v1/watch?path=/b")).await;
    let mut read_once = Reader::open(&gateway, request("GET", "/v1/watch?path=/c")).await;
    read_once.next(2).await;
    // Longer than the time after which a reader counts as stalled.
    let waiting = async { while active.read().await {} };
    tokio::time::timeout(Duration::from_secs(10), waiting).await.expect_err("the stream stays open");
    assert_eq!(open_streams(&gateway).await, "3");
    assert_eq!(get(&gateway, "/v1/watch?path=/d").await.status_and_code(), (429, "THROTTLED".to_owned()));
    // The gateway also cancels the watches on the server.
    let released = async {
        while (open_streams(&gateway).await != "1" || fake.open_watch_streams() != 1) && active.read().await {}
    };
    tokio::time::timeout(Duration::from_secs(10), released).await.expect("the watches are canceled");
    active.text.clear();
    while active.text.matches(": keep-alive\n\n").count() < 8 {
        assert!(active.read().await, "{}", active.text);
    }
    for idle in [&mut never_read, &mut read_once] {
        assert!(idle.body.frame().await.unwrap().is_err());
    }
}

#[tokio::test]
async fn open_streams_are_limited_and_counted() {
    let config = Config { subscribers: quorate_net::subscribers::Subscribers::new(1, None), ..Config::default() };
    let router = crate::router_for_each_thread(server().builder(), config, |metrics| metrics);
    let gateway = router();
    let of_other_thread = router();
    let reader = Reader::open(&of_other_thread, request("GET", "/v1/watch?path=/a")).await;
    assert_eq!(get(&gateway, "/v1/watch?path=/a").await.status_and_code(), (429, "THROTTLED".to_owned()));
    assert_eq!(open_streams(&gateway).await, "1");
    drop(reader);
    assert_eq!(open_streams(&gateway).await, "0");
    let reader = Reader::open(&gateway, request("GET", "/v1/watch?path=/a")).await;
    assert_eq!(reader.status, StatusCode::OK);
}

#[tokio::test]
async fn json_lines_have_same_events() {
    let gateway = gateway(&server());
    let sent = request("GET", "/v1/watch?path=/a&initial=true").header("accept", "application/x-ndjson");
    let mut reader = Reader::open(&gateway, sent).await;
    assert_eq!(reader.headers["content-type"], "application/x-ndjson");
    while reader.text.lines().count() < 3 {
        assert!(reader.read().await);
    }
    let lines: Vec<Value> = reader.text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    let shown: Vec<Value> = lines.iter().map(|line| json!([line["type"], line["id"], line["zxid"]])).collect();
    assert_eq!(
        shown,
        [
            json!(["created", "0x0-ffffffffffffffff", "0x10"]),
            json!(["bookmark", "0x10", "0x10"]),
            json!(["changed", "0x11.2", "0x11"])
        ]
    );
}

#[tokio::test]
async fn long_poll_returns_first_events() {
    let fake = server();
    let gateway = gateway(&fake);
    let first = get(&gateway, "/v1/watch?path=/a&wait=1m").await;
    assert_eq!((first.status, first.header("content-type")), (StatusCode::OK, "application/json"));
    let document = first.json();
    assert_eq!((&document["next"], &document["events"][0]["id"]), (&json!("0x11.0"), &json!("0x11.0")));
    assert_eq!(document["events"].as_array().unwrap().len(), 1);
    fake.take_watches();
    let next = request("GET", "/v1/watch?path=/a&from=0x11.0").header("accept", "application/json");
    assert_eq!(send(&gateway, next, "").await.json()["next"], "0x20.0");
    assert_eq!((fake.take_watches()[0].start_zxid, open_streams(&gateway).await), (Some(0x11), "0".to_owned()));
    // As for event streams, lost history is an error for `from`, and a reset for `last-event-id`.
    assert_eq!(
        get(&gateway, "/v1/watch?path=/a&from=0x1&wait=1s").await.status_and_code(),
        (410, "COMPACTED".to_owned())
    );
    let resumed = request("GET", "/v1/watch?path=/a&wait=1s").header("last-event-id", "0x1.0");
    let document = send(&gateway, resumed, "").await.json();
    let kinds: Vec<&Value> = document["events"].as_array().unwrap().iter().map(|event| &event["type"]).collect();
    assert_eq!((&kinds[..2], &document["next"]), (&[&json!("reset"), &json!("created")][..], &json!("0x11.2")));
}

#[tokio::test]
async fn long_poll_times_out() {
    let fake = FakeServer::with_watch_items(|sent| {
        let started = [created(0x10)].into_iter();
        started.chain(sent.send_initial.then(|| synced(0x12))).collect()
    });
    let config = Config { keep_alive: Duration::from_millis(10), ..Config::default() };
    let gateway = router(fake.builder(), config);
    let waited = get(&gateway, "/v1/watch?path=/a&wait=50ms").await;
    assert_eq!(waited.json(), json!({"events": [], "next": "0x10"}));
    let mut waiting = Reader::open(&gateway, request("GET", "/v1/watch?path=/a&wait=1m")).await;
    while !waiting.text.starts_with("{\"events\":[ ") {
        assert!(waiting.read().await, "no keep-alive whitespace in {:?}", waiting.text);
    }
    // An empty initial state is a complete response.
    assert_eq!(
        get(&gateway, "/v1/watch?path=/a&initial=true&wait=1m").await.json(),
        json!({"events": [], "next": "0x12"})
    );
    for wait in ["1", "s", "1h", "-1s", "61s", "2m", "18446744073709551615m"] {
        let refused = get(&gateway, &format!("/v1/watch?path=/a&wait={wait}")).await;
        assert_eq!(refused.status_and_code(), (400, "BAD_ARGUMENTS".to_owned()), "{wait}");
    }
}

#[tokio::test]
async fn shutdown_ends_long_poll() {
    let config = Config::default();
    let shutdown = config.shutdown.clone();
    let gateway = router(FakeServer::with_watch_items(|_| vec![created(0x10)]).builder(), config);
    let mut reader = Reader::open(&gateway, request("GET", "/v1/watch?path=/a&wait=1m")).await;
    assert!(reader.read().await);
    shutdown.cancel();
    while reader.read().await {}
    assert_eq!(serde_json::from_str::<Value>(&reader.text).unwrap(), json!({"events": [], "next": "0x10"}));
}

#[tokio::test]
async fn accept_selects_watch_format() {
    let gateway = gateway(&server());
    let check = async |accept: &str, expected: &str| {
        let reader = Reader::open(&gateway, request("GET", "/v1/watch?path=/a").header("accept", accept)).await;
        assert_eq!(reader.headers["content-type"], expected, "{accept}");
    };
    check("", "text/event-stream").await;
    check("*/*", "text/event-stream").await;
    check("text/html, */*;q=0.8", "text/event-stream").await;
    check("application/json", "application/json").await;
    check("application/x-ndjson, application/json;q=0.5", "application/x-ndjson").await;
    check("text/event-stream, application/json", "text/event-stream").await;
}
