//! Clients that send thousands of small HTTP/2 frames without waiting keep their connections. grpc-go sends each
//! message in a frame of its own.

use bytes::{Buf, Bytes, BytesMut};
use h2::client::{ResponseFuture, SendRequest};
use h2::{Ping, PingPong, SendStream};
use prost::Message;
use quorate_proto::v1;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_proto::v1::watch_item::Item;
use quorate_tests::harness::{Server, wait};
use tokio::net::TcpStream;

/// The limit of watches on one stream.
const MESSAGES: usize = 10_000;

struct FrameClient {
    requests: SendRequest<Bytes>,
    pings: PingPong,
}

impl FrameClient {
    async fn connect(address: &str) -> FrameClient {
        let socket = TcpStream::connect(address).await.unwrap();
        // This client has the same limit of small frames, which follows from its window.
        let mut builder = h2::client::Builder::new();
        let (requests, mut connection) =
            builder.initial_connection_window_size(1 << 30).handshake(socket).await.unwrap();
        let mut client = FrameClient { requests, pings: connection.ping_pong().unwrap() };
        tokio::spawn(connection);
        // Afterwards the client knows the windows of the server.
        client.ping().await;
        client
    }

    async fn ping(&mut self) {
        self.pings.ping(Ping::opaque()).await.expect("the connection is open");
    }

    fn begin(&mut self, method: &str, path: &str, content_type: &str) -> (ResponseFuture, SendStream<Bytes>) {
        let request = http::Request::builder().method(method).uri(format!("http://localhost{path}"));
        self.requests.send_request(request.header("content-type", content_type).body(()).unwrap(), false).unwrap()
    }
}

/// Lets the task of the connection write what it can.
async fn flush() {
    for _ in 0..100 {
        tokio::task::yield_now().await;
    }
}

/// Sends frames that the server finds all at once.
async fn send_at_once(server: &Server, stream: &mut SendStream<Bytes>, frames: impl Iterator<Item = Bytes>) {
    server.pause();
    frames.for_each(|frame| stream.send_data(frame, false).unwrap());
    flush().await;
    server.resume();
}

/// Sends [`MESSAGES`] requests on one stream, and waits until `count` has found as many answers in the responses.
async fn check_stream<Q: Message, R: Message + Default>(
    server: &Server,
    method: &str,
    request: impl Fn(u64) -> Q,
    count: impl Fn(R) -> usize,
) {
    let mut client = FrameClient::connect(server.address("grpc")).await;
    let (response, mut requests) = client.begin("POST", &format!("/quorate.v1.{method}"), "application/grpc");
    let frame = |number| {
        let message = request(number).encode_to_vec();
        [&[0][..], &(message.len() as u32).to_be_bytes(), &message].concat().into()
    };
    send_at_once(server, &mut requests, (1..=MESSAGES as u64).map(frame)).await;
    let mut body = response.await.unwrap_or_else(|error| panic!("{method}: {error}")).into_body();
    let mut received = BytesMut::new();
    let mut answers = 0;
    while answers < MESSAGES {
        let data = wait::on(method, body.data()).await.expect("the stream is open");
        let data = data.unwrap_or_else(|error| panic!("{method}: {error}"));
        body.flow_control().release_capacity(data.len()).unwrap();
        received.extend_from_slice(&data);
        while let Some(length) = received.get(1..5).map(|mut length| length.get_u32() as usize)
            && received.len() >= 5 + length
        {
            answers += count(R::decode(&received.split_to(5 + length)[5..]).unwrap());
        }
    }
}

#[tokio::test]
async fn streams_take_ten_thousand_messages_at_once() {
    let server = Server::start();
    let watch = |watch_id| {
        let create = v1::WatchCreate { watch_id, path: format!("/{watch_id}"), ..Default::default() };
        v1::WatchRequest { action: Some(v1::watch_request::Action::Create(create)) }
    };
    let created = |response: v1::WatchResponse| {
        let items = response.items.iter().filter(|item| matches!(item.item, Some(Item::Created(_))));
        items.map(|item| item.watch_ids.len()).sum()
    };
    check_stream(&server, "WatchService/Watch", watch, created).await;

    let get = |id| {
        let operation = Some(Operation::Get(v1::GetRequest { path: "/".into(), options: None }));
        let operations = vec![v1::ChannelOperation { id, timeout_ms: 0, operation }];
        v1::ChannelRequest { operations, ..Default::default() }
    };
    check_stream(&server, "SessionService/Channel", get, |response: v1::ChannelResponse| response.items.len()).await;

    let opened = SessionServiceClient::new(server.grpc().await).open(v1::OpenRequest { timeout_ms: 300_000 }).await;
    let v1::OpenResponse { session_id, secret, .. } = opened.unwrap().into_inner();
    let keep_alive = |number| {
        let session = (number == 1).then(|| v1::SessionCredential { session_id, secret: secret.clone() });
        v1::KeepAliveRequest { session, token: None }
    };
    check_stream(&server, "SessionService/KeepAlive", keep_alive, |_: v1::KeepAliveResponse| 1).await;
}

#[tokio::test]
async fn body_may_arrive_in_frames_of_one_byte() {
    let server = Server::start();
    let mut client = FrameClient::connect(server.address("http")).await;
    let (response, mut body) = client.begin("PUT", "/v1/znodes/a", "application/octet-stream");
    send_at_once(&server, &mut body, std::iter::repeat_n(Bytes::from_static(b"x"), MESSAGES)).await;
    body.send_data(Bytes::new(), true).unwrap();
    assert_eq!(response.await.unwrap().status(), 201);
    assert_eq!(server.rest().get("/v1/znodes/a").await.unwrap().body.len(), MESSAGES);
}

#[tokio::test]
async fn calls_may_be_canceled_before_the_server_has_seen_them() {
    let server = Server::start();
    for api in ["grpc", "http"] {
        let mut client = FrameClient::connect(server.address(api)).await;
        server.pause();
        let calls: Vec<_> = (0..200).map(|_| client.begin("POST", "/any", "application/grpc")).collect();
        flush().await;
        drop(calls);
        flush().await;
        server.resume();
        client.ping().await;
        client.begin("POST", "/any", "application/grpc").0.await.expect(api);
    }
}
