//! Tests of large messages: they wait for memory, are not copied, and a slow client delays only itself.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use http_body::Frame;
use http_body_util::{BodyExt as _, Full, StreamBody};
use hyper_util::rt::{TokioExecutor, TokioIo};
use quorate_net::flow::{Direction, Reservation};
use quorate_net::threads::ApiThreads;
use quorate_proto::rpc::framing;
use quorate_proto::v1;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_replica::Delivery;
use quorate_types::{Acl, NodeKind, Reply, Stat, TreeNode, Zxid};
use tokio::io::AsyncReadExt as _;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tonic::Status;
use tonic::body::Body;
use tower::Service as _;

use super::check_status;
use super::limits::response_headers;
use super::mock_driver::{Client, MockDriver, remote_connection, requests};
use crate::Config;

const GET: &str = "/quorate.v1.ZnodeService/Get";
const CREATE: &str = "/quorate.v1.ZnodeService/Create";
const SECOND: Duration = Duration::from_secs(1);

fn large() -> Bytes {
    vec![7; 900_000].into()
}

fn get() -> v1::GetRequest {
    v1::GetRequest { path: "/a".into(), options: None }
}

fn create() -> v1::CreateRequest {
    v1::CreateRequest { path: "/a".into(), data: Some(large()), ..Default::default() }
}

fn data(value: &Bytes) -> Reply {
    Reply::Data { data: Some(value.clone()), stat: Stat::default() }
}

fn created() -> Reply {
    Reply::Created { path: "/a".into(), stat: Stat::default() }
}

fn on_channel(operation: Operation) -> v1::ChannelRequest {
    let operations = vec![v1::ChannelOperation { id: 1, timeout_ms: 0, operation: Some(operation) }];
    v1::ChannelRequest { operations, ..Default::default() }
}

fn post(path: &str, content_type: &str, frame: Bytes) -> http::Request<Body> {
    http::Request::post(path).header("content-type", content_type).body(Body::new(Full::new(frame))).unwrap()
}

fn reserve_all(driver: &MockDriver, direction: Direction) -> Reservation {
    driver.flow().open(None, |_| {}).charge(direction, 1 << 30)
}

async fn answer(driver: &mut MockDriver, reply: Reply) {
    let (tag, _) = driver.call().await;
    driver.reply(tag, Zxid(6), Ok(reply));
}

async fn check_read(driver: &mut MockDriver, client: &Client, value: Bytes) {
    let mut znodes = ZnodeServiceClient::new(client.clone());
    let (response, ()) = tokio::join!(znodes.get(get()), answer(driver, data(&value)));
    assert!(response.unwrap().into_inner().data == Some(value));
}

#[tokio::test(start_paused = true)]
async fn low_bandwidth_upload_finishes() {
    let (mut driver, client) = MockDriver::remote().await;
    let chunks: Vec<_> = framing::encode(&create()).chunks(9_000).map(Bytes::copy_from_slice).collect();
    let frames = stream::iter(chunks).then(async |chunk| {
        sleep(SECOND).await;
        Ok::<_, Status>(Frame::data(chunk))
    });
    tokio::spawn(async move { answer(&mut driver, created()).await });
    assert_eq!(response_headers(client, CREATE, Body::new(StreamBody::new(frames))).await["grpc-status"], "0");
}

#[tokio::test(start_paused = true)]
async fn low_bandwidth_reader_gets_the_value_itself() {
    for content_type in ["application/grpc", "application/grpc-web"] {
        let (mut driver, mut client) = MockDriver::remote().await;
        let value = large();
        let call = client.call(post(GET, content_type, framing::encode(&get())));
        let mut body = tokio::join!(call, answer(&mut driver, data(&value))).0.unwrap().into_body();
        let mut bytes = 0;
        while let Some(frame) = body.frame().await {
            bytes += frame.unwrap().data_ref().map_or(0, Bytes::len);
            assert!(bytes > 700_000 || !value.is_unique(), "a copy is sent");
            sleep(SECOND).await;
        }
        assert!(bytes > value.len() && value.is_unique());
    }
}

#[tokio::test(start_paused = true)]
async fn stalled_stream_loses_its_connection_without_a_reset_and_only_in_a_shortage() {
    let (mut driver, mut client) = MockDriver::remote().await;
    let value = large();
    let call = client.call(post(GET, "application/grpc", framing::encode(&get())));
    let stalled = tokio::join!(call, answer(&mut driver, data(&value))).0.unwrap().into_body();
    sleep(600 * SECOND).await;
    assert!(!value.is_unique());
    let _all = reserve_all(&driver, Direction::Outbound);
    driver.flow().open(None, drop).reserve_transfer(value.len()).await.unwrap_err();
    let error = format!("{:?}", stalled.collect().await.unwrap_err());
    assert!(value.is_unique() && error.contains("BrokenPipe"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn relayed_stream_is_reset_alone_and_only_in_a_shortage() {
    let (mut driver, mut client) = MockDriver::remote().await;
    let value = large();
    let mut request = post(GET, "application/grpc", framing::encode(&get()));
    request.headers_mut().insert(&crate::network_call::RELAYED, 1.into());
    let stalled = tokio::join!(client.call(request), answer(&mut driver, data(&value))).0.unwrap().into_body();
    sleep(100 * SECOND).await;
    assert!(!value.is_unique());
    let all = reserve_all(&driver, Direction::Outbound);
    driver.flow().open(None, drop).reserve_transfer(value.len()).await.unwrap_err();
    drop(all);
    assert!(value.is_unique() && stalled.collect().await.is_err());
    check_read(&mut driver, &client, value).await;
}

#[tokio::test(start_paused = true)]
async fn socket_may_be_read_slowly_but_has_to_be_read() {
    let (mut driver, api) = MockDriver::new(Config::default());
    tokio::spawn(driver.flow().clone().run(ApiThreads::start(0).unwrap()));
    let [(near, mut inner), (mut outer, far)] = [1_024; 2].map(tokio::io::duplex);
    let value = large();
    let serving =
        tokio::spawn(async move { api.serve(far, remote_connection(), Vec::new(), CancellationToken::new()).await });
    let (mut client, connection) =
        hyper::client::conn::http2::handshake(TokioExecutor::new(), TokioIo::new(near)).await.unwrap();
    tokio::spawn(connection);
    let _call = client.send_request(post(&format!("http://test{GET}"), "application/grpc", framing::encode(&get())));
    tokio::select! {
    _ = tokio::io::copy_bidirectional(&mut inner, &mut outer) => unreachable!(),
    () = answer(&mut driver, data(&value)) => {}
    }
    // The client takes bytes from its socket, but never gets as far as a ping.
    for _ in 0..30 {
        sleep(20 * SECOND).await;
        outer.read_exact(&mut [0; 1_000]).await.unwrap();
    }
    sleep(25 * SECOND).await;
    assert!(!value.is_unique() && !serving.is_finished());
    sleep(20 * SECOND).await;
    // The server has given up, and sends only what ends the connection.
    let mut rest = Vec::new();
    timeout(SECOND, outer.read_to_end(&mut rest)).await.unwrap().unwrap();
    assert!(rest.len() < 100_000 && value.is_unique() && serving.is_finished());
}

#[tokio::test(start_paused = true)]
async fn read_waits_for_memory_without_its_reply() {
    let (mut driver, client) = MockDriver::remote().await;
    let value = large();
    let all = reserve_all(&driver, Direction::Outbound);
    let mut znodes = ZnodeServiceClient::new(client.clone());
    let reading = tokio::spawn(async move { znodes.get(get()).await });
    answer(&mut driver, data(&value)).await;
    sleep(10 * SECOND).await;
    assert!(value.is_unique() && !reading.is_finished());
    check_read(&mut driver, &client, vec![1; 8_000].into()).await;
    drop(all);
    answer(&mut driver, data(&value)).await;
    assert!(reading.await.unwrap().unwrap().into_inner().data == Some(value));
}

#[tokio::test(start_paused = true)]
async fn write_that_never_gets_memory_is_throttled() {
    let (driver, client) = MockDriver::remote().await;
    let _all = reserve_all(&driver, Direction::Inbound);
    let status = ZnodeServiceClient::new(client).create(create()).await.unwrap_err();
    check_status(&status, tonic::Code::ResourceExhausted, "THROTTLED");
}

#[tokio::test(start_paused = true)]
async fn replies_flow_while_a_write_waits_and_requests_while_a_reply_waits() {
    let (mut driver, client) = MockDriver::remote().await;
    let (requests, stream) = requests();
    let [inbound, outbound] = Direction::BOTH.map(|direction| reserve_all(&driver, direction));
    let mut responses = SessionServiceClient::new(client).channel(stream).await.unwrap().into_inner();
    let (outbox, _) = driver.opened().await;
    requests.send(on_channel(Operation::Get(get())));
    outbox.reply(driver.batch().await[0].0, Zxid(6), Ok(data(&large())));
    // Longer than one request for a reservation waits.
    assert!(timeout(20 * SECOND, responses.message()).await.is_err());
    requests.send(on_channel(Operation::Get(get())));
    let (second, _) = timeout(SECOND, driver.batch()).await.unwrap()[0];
    requests.send(on_channel(Operation::Create(create())));
    drop(outbound);
    responses.message().await.unwrap().unwrap();
    assert!(timeout(5 * SECOND, driver.batch()).await.is_err());
    outbox.reply(second, Zxid(6), Ok(data(&large())));
    responses.message().await.unwrap().unwrap();
    drop(inbound);
    let (write, _) = driver.batch().await[0];
    assert!(!driver.flow().report().holders.is_empty());
    outbox.reply(write, Zxid(7), Ok(created()));
    responses.message().await.unwrap().unwrap();
    assert!(driver.flow().report().holders.is_empty());
}

#[tokio::test(start_paused = true)]
async fn small_replies_do_not_add_up_to_one_that_waits() {
    let (mut driver, client) = MockDriver::remote().await;
    let (requests, stream) = requests();
    let _all = reserve_all(&driver, Direction::Outbound);
    let mut responses = SessionServiceClient::new(client).channel(stream).await.unwrap().into_inner();
    let (outbox, _) = driver.opened().await;
    let operations = (0..3).flat_map(|_| on_channel(Operation::Get(get())).operations).collect();
    requests.send(v1::ChannelRequest { operations, ..Default::default() });
    for (tag, _) in driver.batch().await {
        outbox.reply(tag, Zxid(6), Ok(data(&vec![1; 8_000].into())));
    }
    for _ in 0..3 {
        timeout(SECOND, responses.message()).await.unwrap().unwrap();
    }
}

#[tokio::test(start_paused = true)]
async fn relayed_tree_may_pause_for_as_long_as_a_low_bandwidth_client_needs() {
    let (mut driver, client) = MockDriver::remote().await;
    let mut request = tonic::Request::new(v1::StreamTreeRequest { path: "/a".into(), ..Default::default() });
    request.metadata_mut().insert("quorate-relayed", 1.into());
    let mut znodes = ZnodeServiceClient::new(client);
    let (responses, (outbox, _)) = tokio::join!(znodes.stream_tree(request), driver.opened());
    let mut responses = responses.unwrap().into_inner();
    let tag = driver.batch().await[0].0;
    let deliver = |value| {
        let stat = Stat::default();
        let kind = NodeKind::Ttl { ttl_ms: 5 };
        let nodes = vec![TreeNode { path: "/a".into(), stat, data: Some(value), acl: Acl::OPEN, kind }];
        outbox.deliver([Delivery::Tree { tag, zxid: Zxid(5), nodes }]);
    };
    deliver(large());
    responses.message().await.unwrap().unwrap();
    let value = large();
    deliver(value.clone());
    for (pause, is_reset) in [(100 * SECOND, false), (500 * SECOND, true)] {
        sleep(pause).await;
        let _all = reserve_all(&driver, Direction::Outbound);
        driver.flow().open(None, drop).reserve_transfer(value.len()).await.unwrap_err();
        assert_eq!(value.is_unique(), is_reset);
    }
}

#[tokio::test]
async fn unordered_channel_answers_writes_in_any_order_and_refuses_reads() {
    let (mut driver, client) = MockDriver::remote().await;
    let (requests, stream) = requests();
    let mut request = tonic::Request::new(stream);
    request.metadata_mut().insert("quorate-unordered", 1.into());
    let mut responses = SessionServiceClient::new(client).channel(request).await.unwrap().into_inner();
    let (outbox, _) = driver.opened().await;
    let write = Operation::Create(v1::CreateRequest { data: None, ..create() });
    let operations = (0..).zip([write.clone(), write, Operation::Get(get())].map(Some));
    let operations = operations.map(|(id, operation)| v1::ChannelOperation { id, timeout_ms: 0, operation }).collect();
    requests.send(v1::ChannelRequest { operations, ..Default::default() });
    let mut next_id = async || match responses.message().await.unwrap().unwrap().items.remove(0).item {
        Some(v1::channel_item::Item::Reply(reply)) => reply.id,
        other => panic!("{other:?}"),
    };
    let batch = driver.batch().await;
    assert_eq!(batch.len(), 2);
    assert_eq!(next_id().await, 2);
    for at in [1, 0] {
        outbox.reply(batch[at].0, Zxid(6), Ok(created()));
        assert_eq!(next_id().await, at as u64);
    }
}
