//! Large bodies and the pool. The clock is paused, so a wait ends only when nothing else can happen.

use std::convert::Infallible;
use std::io::Read as _;
use std::pin::pin;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{FutureExt as _, StreamExt as _, stream};
use quorate_net::flow::Direction;
use quorate_net::threads::ApiThreads;
use tokio::time::{sleep, timeout};
use v1::watch_item::Item;
use xxhash_rust::xxh3::xxh3_64;

use super::*;

const BYTES: usize = 500_000;
const SECOND: Duration = Duration::from_secs(1);

/// Data that cannot be compressed.
fn data() -> Bytes {
    (0..BYTES / 8).flat_map(|index| xxh3_64(&index.to_le_bytes()).to_le_bytes()).collect()
}

/// Other clients leave room for one large message in each direction, and the headroom.
fn tight() -> Config {
    const SIZE_BYTES: usize = 16 * 1024 * 1024;
    let flow = Flow::with_size(SIZE_BYTES, Config::DEAD_AFTER);
    let taken = Direction::BOTH.map(|direction| flow.open(None, |_| {}).charge(direction, SIZE_BYTES / 8 * 7 - 1));
    tokio::spawn(flow.clone().run(ApiThreads::start(0).unwrap()).map(|()| drop(taken)));
    Config { flow, ..Config::default() }
}

fn znode(method: &str) -> Builder {
    request(method, "/v1/znodes/a")
}

async fn open(gateway: &Router, request: Builder) -> Body {
    gateway.clone().oneshot(request.body(Body::empty()).unwrap()).await.unwrap().into_body()
}

#[tokio::test(start_paused = true)]
async fn many_fast_reads_take_turns() {
    let data = data();
    let gateway = router(znode_server_with(data.clone()).builder(), tight());
    // One after the other, because the fake server would put all replies into one message.
    let read = async |index| {
        sleep(Duration::from_millis(index)).await;
        let body = open(&gateway, znode("GET")).await;
        sleep(Duration::from_millis(10)).await;
        assert!(read_body(body).await.unwrap() == data);
    };
    join_all((0..500).map(read)).await;
}

#[tokio::test(start_paused = true)]
async fn only_large_reads_wait_for_a_stalled_reader() {
    let exposition = Some(crate::Exposition::new(|_| std::future::ready(Ok("x".repeat(BYTES)))));
    let gateway = router(znode_server_with(data()).builder(), Config { exposition, ..tight() });
    let stalled = open(&gateway, znode("GET")).await;
    assert_eq!(http_body::Body::size_hint(&stalled).exact(), Some(BYTES as u64));
    let written = send(&gateway, znode("PUT").header("prefer", "return=representation"), data()).await;
    assert_eq!((written.body.len(), get(&gateway, "/metrics").await.body.len()), (BYTES, BYTES));
    let mut read = pin!(get(&gateway, "/v1/znodes/a"));
    assert!(timeout(SECOND, &mut read).await.is_err());
    assert!(read.await.body == data() && read_body(stalled).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn multi_read_is_refused_if_it_gets_no_memory_in_time() {
    let fake = FakeServer::with_replies(|_| {
        let found = v1::GetResponse { data: Some(data()), stat: Some(STAT), header: None };
        let results = vec![v1::MultiResult { result: Some(v1::multi_result::Result::Get(found)) }];
        Reply::MultiRead(v1::MultiReadResponse { results, header: None })
    });
    let config = tight();
    let _reservation = config.flow.open(None, |_| {}).charge(Direction::Outbound, BYTES);
    let multi = r#"{"operations":[{"op":"get","path":"/a"}]}"#;
    let refused = send(&router(fake.builder(), config), request("POST", "/v1/multi"), multi).await;
    assert_eq!(refused.status_and_code(), (429, "THROTTLED".to_owned()));
}

#[tokio::test(start_paused = true)]
async fn tenant_does_not_wait_for_the_readers_of_another() {
    let fake = znode_server_with(data()).requiring_tokens();
    let gateway = router(fake.builder(), Config { passes_tokens: true, ..tight() });
    let read = |tenant| znode("GET").header("authorization", "Bearer alice").header("quorate-tenant", tenant);
    let _stalled = open(&gateway, read("shop")).await;
    assert!(timeout(SECOND, send(&gateway, read("shop"), "")).await.is_err());
    assert!(timeout(SECOND, send(&gateway, read("bank"), "")).await.unwrap().body == data());
}

#[tokio::test(start_paused = true)]
async fn low_bandwidth_upload_waits_for_a_stalled_one_and_finishes() {
    let fake = znode_server();
    let gateway = router(fake.builder(), tight());
    let put = |body| send(&gateway, znode("PUT").header("content-length", BYTES), body);
    let mut stalled = pin!(put(Body::from_stream(stream::pending::<Result<Bytes, Infallible>>())));
    assert!(timeout(SECOND, &mut stalled).await.is_err());
    assert_eq!(send(&gateway, znode("PUT"), "small").await.status, 200);
    let chunks: Vec<_> = data().chunks(10_000).map(Bytes::copy_from_slice).collect();
    let thin = stream::iter(chunks).then(async |chunk| {
        sleep(SECOND).await;
        Ok::<_, Infallible>(chunk)
    });
    let (stalled, thin) = tokio::join!(timeout(Config::DEAD_AFTER / 2, stalled), put(Body::from_stream(thin)));
    assert_eq!((stalled.unwrap().status.as_u16(), thin.status.as_u16()), (408, 200));
    assert_eq!(thin.header("quorate-zxid"), "0x5eed:0x100000007");
    assert!(matches!(fake.take_operations().pop(), Some(Operation::SetData(set)) if set.data == Some(data())));
}

/// Reads the events with these values, a chunk each second. Returns the stream after the last of them.
async fn read_events(config: Config, values: Vec<Bytes>) -> (FakeServer, Body) {
    let mut missing_bytes = values.iter().map(Bytes::len).sum::<usize>() / 3 * 4;
    let fake = FakeServer::with_watch_items(move |_| {
        let events = values.iter().zip(2..).map(|(value, zxid)| {
            let r#type = v1::EventType::Changed.into();
            let path = "/a".to_owned();
            v1::Event { zxid, r#type, path, stat: Some(STAT), data: Some(value.clone()), ..Default::default() }
        });
        let created = v1::WatchCreated { zxid: 1, ..Default::default() };
        vec![Item::Created(created), Item::Events(v1::WatchEvents { events: events.collect() })]
    });
    let mut body = open(&router(fake.builder(), config), request("GET", "/v1/watch?path=/a&data=true")).await;
    while missing_bytes > 0 {
        let frame = timeout(SECOND, body.frame()).await.unwrap().unwrap().unwrap();
        missing_bytes = missing_bytes.saturating_sub(frame.into_data().unwrap().len());
        sleep(SECOND).await;
    }
    (fake, body)
}

#[tokio::test(start_paused = true)]
async fn low_bandwidth_reader_keeps_its_source() {
    let (fake, _body) = read_events(tight(), vec![data()]).await;
    assert_eq!(fake.open_watch_streams(), 1);
}

#[tokio::test(start_paused = true)]
async fn small_events_do_not_add_up_to_one_that_waits() {
    let config = tight();
    let _reservation = config.flow.open(None, drop).charge(Direction::Outbound, BYTES);
    let _stream = read_events(config, vec![data().slice(..8_000); 3]).await;
}

#[tokio::test(start_paused = true)]
async fn only_the_first_reader_of_a_value_reserves_memory_for_it() {
    let fake = FakeServer::with_replies(|operation| {
        let Operation::Get(get) = operation else { unreachable!() };
        Reply::Get(v1::GetResponse { data: Some(get.path.repeat(BYTES / 2).into()), stat: Some(STAT), header: None })
    });
    let flow = Flow::with_size(2 * BYTES, Config::DEAD_AFTER);
    let gateway = router(fake.builder(), Config { flow, ..Config::default() });
    let mut bodies = Vec::new();
    for path in ["/v1/znodes/a", "/v1/znodes/a", "/v1/znodes/a", "/v1/znodes/b"] {
        bodies.push(timeout(SECOND, open(&gateway, request("GET", path))).await.unwrap());
    }
    let mut read = pin!(get(&gateway, "/v1/znodes/c"));
    assert!(timeout(SECOND, &mut read).await.is_err());
    bodies.pop();
    assert_eq!(timeout(SECOND, read).await.unwrap().body.len(), BYTES);
}

#[tokio::test]
async fn bodies_that_share_a_compressor_stay_apart() {
    let gateway = gateway(&znode_server_with(data()));
    let envelope = || znode("GET").header("accept", crate::representation::ENVELOPE);
    let whole = send(&gateway, envelope(), "").await;
    assert_eq!(whole.header("content-length"), whole.body.len().to_string());
    let mut interrupted = open(&gateway, envelope().header("accept-encoding", "gzip")).await;
    let first = interrupted.frame().await.unwrap().unwrap().into_data().unwrap().to_vec();
    let other = send(&gateway, envelope().header("accept-encoding", "gzip"), "").await.body.to_vec();
    for compressed in [other, [&first[..], &read_body(interrupted).await.unwrap()].concat()] {
        let mut text = Vec::new();
        flate2::read::GzDecoder::new(&compressed[..]).read_to_end(&mut text).unwrap();
        assert!(text == whole.body);
    }
}
