//! Tests of limits and timeouts.

use std::pin::Pin;
use std::task::{Context, Poll};

use bytes::Bytes;
use http::uri::PathAndQuery;
use http_body::Body as _;
use http_body_util::Full;
use prost::Message;
use quorate_net::connections::connection::Connection;
use quorate_proto::v1;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_proto::v1::watch_service_client::WatchServiceClient;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_replica::Delivery;
use quorate_types::{Reply, Stat, Zxid};
use tokio_util::sync::CancellationToken;
use tonic::body::Body;
use tonic_types::StatusExt;
use tower::Service;

use super::check_status;
use super::mock_driver::{self, Client, MockDriver, requests};
use crate::Config;

fn create(data: Bytes) -> v1::CreateRequest {
    v1::CreateRequest { path: "/a".into(), data: Some(data), ..Default::default() }
}

#[tokio::test]
async fn oversized_message_fails_only_its_call() {
    let (mut driver, api) = MockDriver::new(Config { message_bytes_max: 1_000, ..Config::default() });
    let mut znodes =
        ZnodeServiceClient::new(mock_driver::connect(&api, Connection::new(None, &CancellationToken::new())).await);
    let status = znodes.create(create(Bytes::from(vec![0; 2_000]))).await.unwrap_err();
    check_status(&status, tonic::Code::InvalidArgument, "TOO_LARGE");
    // The connection stays open.
    let replica = async {
        let (tag, _) = driver.call().await;
        driver.reply(tag, Zxid(6), Ok(Reply::Created { path: "/a".into(), stat: Stat::default() }));
    };
    let (response, ()) = tokio::join!(znodes.create(create(Bytes::new())), replica);
    assert!(response.is_ok());
}

#[tokio::test]
async fn malformed_message_is_a_client_error() {
    let (_driver, client) = MockDriver::connected().await;
    let mut grpc = tonic::client::Grpc::new(client);
    // The first field is a number in a WatchCancel, but a string in the expected GetRequest.
    let codec = tonic_prost::ProstCodec::<v1::WatchCancel, v1::GetResponse>::default();
    let path = PathAndQuery::from_static("/quorate.v1.ZnodeService/Get");
    let status = grpc.unary(tonic::Request::new(v1::WatchCancel { watch_id: 1 }), path, codec).await.unwrap_err();
    check_status(&status, tonic::Code::InvalidArgument, "BAD_ARGUMENTS");
}

#[tokio::test]
async fn truncated_message_is_a_client_error() {
    let (_driver, client) = MockDriver::connected().await;
    let set = v1::SetDataRequest { path: "/a".into(), ..Default::default() };
    let operation = Some(v1::channel_operation::Operation::SetData(set));
    let operations = vec![v1::ChannelOperation { id: 1, timeout_ms: 0, operation }];
    let write = v1::ChannelRequest { operations, ..Default::default() }.encode_to_vec();
    let complete = [&[0], &(write.len() as u32).to_be_bytes()[..], &write].concat();
    // Announces 9 bytes, and has one of them.
    let truncated: [u8; 6] = [0, 0, 0, 0, 9, 1];
    for (path, earlier, maybe_applied) in [
        ("/quorate.v1.ZnodeService/Get", &[][..], None),
        ("/quorate.v1.SessionService/Channel", &[][..], None),
        ("/quorate.v1.SessionService/Channel", &complete[..], Some("true")),
    ] {
        let body = Body::new(Full::from([earlier, &truncated].concat()));
        let headers = response_headers(client.clone(), path, body).await;
        let status = quorate_proto::rpc::framing::status_in(&headers).unwrap();
        check_status(&status, tonic::Code::InvalidArgument, "BAD_ARGUMENTS");
        let details = status.get_error_details();
        let found = details.error_info().unwrap().metadata.get("maybe_applied").map(String::as_str);
        assert_eq!(found, maybe_applied, "{path}: {status:?}");
    }
}

#[tokio::test]
async fn rejects_messages_with_too_many_elements() {
    let (_driver, client) = MockDriver::connected().await;
    let mut znodes = ZnodeServiceClient::new(client.clone());
    let many = v1::MultiReadRequest { operations: vec![v1::ReadOperation::default(); 2_000_000], options: None };
    check_status(&znodes.multi_read(many).await.unwrap_err(), tonic::Code::InvalidArgument, "TOO_LARGE");
    let watches = vec![v1::WatchCreate { path: "/a".into(), ..Default::default() }; 4_097];
    let subscribed = WatchServiceClient::new(client.clone()).subscribe(v1::SubscribeRequest { watches }).await;
    check_status(&subscribed.unwrap_err(), tonic::Code::InvalidArgument, "TOO_LARGE");
    for count in [4_097, 2_000_000] {
        let operations = vec![v1::ChannelOperation::default(); count];
        let messages = tokio_stream::once(v1::ChannelRequest { attach: None, operations, token: None });
        let responses = SessionServiceClient::new(client.clone()).channel(messages).await;
        let status = responses.unwrap().into_inner().message().await.unwrap_err();
        check_status(&status, tonic::Code::InvalidArgument, "TOO_LARGE");
    }
}

/// A request body that never completes.
struct IncompleteBody(Option<Bytes>);

impl IncompleteBody {
    /// Starts a message of `announced` bytes, and sends `sent` of them.
    fn new(announced: u32, sent: usize) -> IncompleteBody {
        IncompleteBody(Some([&[0], &announced.to_be_bytes()[..], &vec![0; sent]].concat().into()))
    }
}

impl http_body::Body for IncompleteBody {
    type Data = Bytes;
    type Error = tonic::Status;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
    ) -> Poll<Option<Result<http_body::Frame<Bytes>, tonic::Status>>> {
        match self.0.take().filter(|bytes| !bytes.is_empty()) {
            Some(bytes) => Poll::Ready(Some(Ok(http_body::Frame::data(bytes)))),
            None => Poll::Pending,
        }
    }
}

/// Returns the headers and the trailers of the response to a call.
pub(super) async fn response_headers(mut client: Client, path: &str, body: Body) -> http::HeaderMap {
    let request = http::Request::post(path).header("content-type", "application/grpc").body(body);
    let mut response = client.call(request.unwrap()).await.unwrap();
    let mut headers = response.headers().clone();
    while let Some(frame) = std::future::poll_fn(|cx| Pin::new(response.body_mut()).poll_frame(cx)).await {
        if let Ok(trailers) = frame.unwrap().into_trailers() {
            headers.extend(trailers);
        };
    }
    headers
}

#[tokio::test(start_paused = true)]
async fn message_that_stops_arriving_ends_its_call_without_effect() {
    let (_driver, client) = MockDriver::remote().await;
    for (path, body) in [
        ("/quorate.v1.ZnodeService/SetData", IncompleteBody::new(1_000, 10)),
        ("/quorate.v1.ZnodeService/SetData", IncompleteBody::new(900_000, 100_000)),
        ("/quorate.v1.ZnodeService/SetData", IncompleteBody(None)),
        ("/quorate.v1.WatchService/Subscribe", IncompleteBody::new(1_000, 10)),
        ("/quorate.v1.SessionService/Channel", IncompleteBody::new(1_000, 10)),
    ] {
        let started = tokio::time::Instant::now();
        let headers = response_headers(client.clone(), path, Body::new(body)).await;
        let status = quorate_proto::rpc::framing::status_in(&headers).unwrap();
        check_status(&status, tonic::Code::DeadlineExceeded, "DEADLINE_EXCEEDED");
        assert_eq!(status.get_error_details().error_info().unwrap().metadata["maybe_applied"], "false", "{path}");
        assert!((30..=31).contains(&started.elapsed().as_secs()), "{path}: {:?}", started.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn streams_may_be_silent_between_messages() {
    let (mut driver, client) = MockDriver::remote().await;
    let (requests, stream) = requests();
    let mut sessions = SessionServiceClient::new(client);
    let (responses, (outbox, _)) = tokio::join!(sessions.channel(stream), driver.opened());
    let mut responses = responses.unwrap().into_inner();
    for id in 0..3 {
        tokio::time::sleep(std::time::Duration::from_secs(60)).await;
        let operation = Some(v1::channel_operation::Operation::Sync(v1::SyncRequest { options: None }));
        let operations = vec![v1::ChannelOperation { id, timeout_ms: 0, operation }];
        requests.send(v1::ChannelRequest { attach: None, operations, token: None });
        outbox.reply(driver.batch().await[0].0, Zxid(5), Ok(Reply::Synced));
        assert_eq!(responses.message().await.unwrap().unwrap().items.len(), 1);
    }
}

#[tokio::test]
async fn requests_of_other_protocols_get_an_http_error() {
    let (_driver, mut client) = MockDriver::connected().await;
    let mut check = async |request: http::request::Builder, expected: u16| {
        let request = request.uri("/quorate.v1.ZnodeService/Get").body(Body::empty()).unwrap();
        assert_eq!(client.call(request).await.unwrap().status(), expected);
    };
    check(http::Request::get("/"), 405).await;
    check(http::Request::post("/").header("content-type", "application/json"), 415).await;
    for accepted in ["application/grpc", "application/grpc+proto", "application/grpc;charset=utf-8"] {
        check(http::Request::post("/").header("content-type", accepted), 200).await;
    }
    for other in ["application/grpc+json", "application/grpcfoo", "application/grpc-web+json"] {
        check(http::Request::post("/").header("content-type", other), 415).await;
    }
}

#[tokio::test]
async fn rejects_compressed_messages() {
    let (_driver, client) = MockDriver::connected().await;
    let mut request = tonic::Request::new(v1::GetRequest { path: "/a".into(), options: None });
    request.metadata_mut().insert("grpc-encoding", "gzip".parse().unwrap());
    let status = ZnodeServiceClient::new(client).get(request).await.unwrap_err();
    check_status(&status, tonic::Code::Unimplemented, "UNIMPLEMENTED");
    assert_eq!(status.metadata().get("grpc-accept-encoding").unwrap(), "identity");
}

#[tokio::test]
async fn rejects_oversized_headers() {
    let (_driver, api) = MockDriver::new(Config { header_list_bytes_max: 1_000, ..Config::default() });
    let mut znodes =
        ZnodeServiceClient::new(mock_driver::connect(&api, Connection::new(None, &CancellationToken::new())).await);
    let mut request = tonic::Request::new(v1::GetRequest { path: "/a".into(), options: None });
    request.metadata_mut().insert("x-long", "x".repeat(2_000).parse().unwrap());
    assert!(znodes.get(request).await.is_err());
}

#[tokio::test]
async fn unread_deliveries_stay_in_the_outbox() {
    const COUNT: u64 = 40;
    let (mut driver, client) = MockDriver::connected().await;
    let (requests, stream) = requests();
    let mut sessions = SessionServiceClient::new(client);
    let (responses, (outbox, _)) = tokio::join!(sessions.channel(stream), driver.opened());
    let operation = v1::channel_operation::Operation::Get(v1::GetRequest { path: "/a".into(), options: None });
    let operations: Vec<_> =
        (0..COUNT).map(|id| v1::ChannelOperation { id, timeout_ms: 0, operation: Some(operation.clone()) }).collect();
    requests.send(v1::ChannelRequest { attach: None, operations, token: None });
    let batch = driver.batch().await;
    let data = Some(Bytes::from(vec![0; 50_000]));
    for (tag, _) in &batch {
        let response = Ok(Reply::Data { data: data.clone(), stat: Stat::default() });
        outbox.deliver([Delivery::Reply { tag: *tag, zxid: Zxid(5), response }]);
    }
    for _ in 0..1_000 {
        tokio::task::yield_now().await;
    }
    // Windows and buffers hold some hundred KiB of the 2 MB. The rest waits in the outbox, which has a limit.
    assert!(outbox.is_full());

    let mut responses = responses.unwrap().into_inner();
    let mut ids = Vec::new();
    while ids.len() < COUNT as usize {
        for item in responses.message().await.unwrap().unwrap().items {
            let Some(v1::channel_item::Item::Reply(reply)) = item.item else { panic!("{item:?}") };
            ids.push(reply.id);
        }
    }
    assert!(ids.iter().copied().eq(0..COUNT));
}

#[tokio::test]
async fn aborted_connection_ends_at_once() {
    let (mut driver, api) = MockDriver::new(Config::default());
    let connection = Connection::new(None, &CancellationToken::new());
    let client = mock_driver::connect(&api, connection.clone()).await;
    let (_requests, stream) = requests::<v1::ChannelRequest>();
    let mut sessions = SessionServiceClient::new(client);
    let (responses, (outbox, _)) = tokio::join!(sessions.channel(stream), driver.opened());
    connection.abort();
    assert!(responses.unwrap().into_inner().message().await.is_err());
    assert_eq!(driver.closed().await, outbox.id());
}

#[tokio::test(start_paused = true)]
async fn stream_gets_a_grace_time_when_the_server_stops() {
    let config = Config { shutdown_grace: std::time::Duration::from_secs(5), ..Config::default() };
    let (mut driver, api) = MockDriver::new(config);
    let shutdown = CancellationToken::new();
    let connection = Connection::new(None, &CancellationToken::new());
    let client = mock_driver::connect_until(&api, connection, Vec::new(), shutdown.clone()).await;
    let started = tokio::time::Instant::now();
    let (_requests, stream) = requests::<v1::ChannelRequest>();
    let mut sessions = SessionServiceClient::new(client);
    let (responses, (outbox, _)) = tokio::join!(sessions.channel(stream), driver.opened());
    shutdown.cancel();
    assert!(responses.unwrap().into_inner().message().await.is_err());
    assert_eq!(started.elapsed().as_secs(), 5);
    assert_eq!(driver.closed().await, outbox.id());
}

#[tokio::test(start_paused = true)]
async fn silent_client_is_disconnected() {
    let (_driver, api) = MockDriver::new(Config::default());
    let (near, far) = tokio::io::duplex(1_024);
    let started = tokio::time::Instant::now();
    let connection = Connection::new(None, &CancellationToken::new());
    let served = api.serve(far, connection, Vec::new(), CancellationToken::new()).await;
    assert!(served.is_ok() && started.elapsed().as_secs() == 10, "{served:?} {:?}", started.elapsed());
    drop(near);
}
