//! Where a message or a request begins and ends is never in doubt, and no request keeps another from its answer.

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::join_all;
use http::{Method, StatusCode};
use quorate_proto::rpc::framing;
use quorate_proto::v1;
use quorate_tests::harness::{Ensemble, Server, ServerOptions, http2, strict, wait};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

/// A message that has waited this long for memory is refused.
const MEMORY_WAIT_MAX: Duration = Duration::from_secs(15);

#[tokio::test]
async fn strict_large_writes_that_wait_for_memory_leave_their_connection_usable() {
    let arguments = ["--process-memory-limit", "2GiB"].map(str::to_owned).to_vec();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let (requests, _) = http2::connect(server.address("grpc"), &h2::client::Builder::new()).await;
    // The znode is missing, so that the test does not wait for the disk.
    let data = Some(Bytes::from(vec![0; 1_000_000]));
    // All writes share one message. On a busy machine, a client that encodes 900 MB really stalls.
    let set = framing::encode(&v1::SetDataRequest { path: "/missing".to_owned(), data, ..Default::default() });
    let began = Instant::now();
    let writes = (0..900).map(async |_| {
        let head = http2::grpc_head("ZnodeService/SetData").body(()).unwrap();
        let (response, mut body) = requests.clone().send_request(head, false).unwrap();
        body.send_data(set.clone(), true).unwrap();
        let status = framing::status_in(response.await.unwrap().headers()).expect("an error");
        let is_read = status.code() == tonic::Code::NotFound;
        // A busy machine cannot read all writes in the time for which they may wait.
        let is_overdue = status.code() == tonic::Code::ResourceExhausted && began.elapsed() >= MEMORY_WAIT_MAX;
        assert!(is_read || is_overdue, "after {:?}: {status}", began.elapsed());
        is_read
    });
    let outcomes = wait::on("the writes", join_all(writes)).await;
    // If the waiting writes blocked the connection, those that have their memory would be evicted.
    assert!(!server.log().contains("stalled"), "{}", server.log());
    strict::at_most("writes that were not read", outcomes.iter().filter(|is_read| !**is_read).count(), 0);
}

#[tokio::test]
async fn deadline_within_a_message_resets_the_stream() {
    let server = Server::start();
    server.rest().put("/v1/znodes/large", vec![b'x'; 500_000]).await.unwrap();
    let (mut requests, _) = http2::connect(server.address("grpc"), &h2::client::Builder::new()).await;
    let get = framing::encode(&v1::GetRequest { path: "/large".to_owned(), ..Default::default() });
    // On a busy machine, the deadline can pass before the response begins.
    let (mut body, mut unreleased_bytes) = wait::until("the beginning of the value", async || {
        let head = http2::grpc_head("ZnodeService/Get").header("grpc-timeout", "1S").body(()).unwrap();
        let (response, mut body) = requests.send_request(head, false).unwrap();
        body.send_data(get.clone(), true).unwrap();
        let mut response = response.await.unwrap().into_body();
        let first_bytes = response.data().await?.ok()?.len();
        Some((response, first_bytes))
    })
    .await;
    tokio::time::sleep(Duration::from_millis(1_500)).await;
    let reset = loop {
        body.flow_control().release_capacity(unreleased_bytes).unwrap();
        match body.data().await.expect("the stream is reset before its end") {
            Ok(data) => unreleased_bytes = data.len(),
            Err(reset) => break reset,
        }
    };
    assert_eq!(reset.reason(), Some(h2::Reason::CANCEL));
}

#[tokio::test]
async fn unary_call_with_two_messages_is_refused() {
    let server = Server::start();
    let (mut requests, _) = http2::connect(server.address("grpc"), &h2::client::Builder::new()).await;
    let create = |path: &str| framing::encode(&v1::CreateRequest { path: path.to_owned(), ..Default::default() });
    let (response, mut body) =
        requests.send_request(http2::grpc_head("ZnodeService/Create").body(()).unwrap(), false).unwrap();
    body.send_data([create("/first"), create("/second")].concat().into(), true).unwrap();
    let status = quorate_proto::rpc::framing::status_in(response.await.unwrap().headers()).expect("an error");
    assert_eq!(status.code(), tonic::Code::InvalidArgument, "{status}");
    assert_eq!(server.rest().get("/v1/znodes/first").await.unwrap().status, StatusCode::NOT_FOUND);
}

#[tokio::test]
async fn response_says_so_if_an_unread_body_ends_its_connection() {
    let server = Server::start();
    let put = "PUT /v1/znodes/a HTTP/1.1\r\nhost: localhost\r\n";
    let web =
        "POST /quorate.v1.ZnodeService/SetData HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/grpc-web\r\n";
    for (api, request, closes) in [
        ("http", format!("{put}expect: 100-continue\r\ncontent-length: 90000000\r\n\r\n"), true),
        ("http", format!("{put}content-length: 90000000\r\n\r\nthe beginning"), true),
        ("grpc", format!("{web}content-length: 90000000\r\n\r\n\0\x05\0\0\0"), true),
        ("http", format!("{put}if-match: *\r\ncontent-length: 5\r\n\r\nwhole"), false),
        ("http", format!("{put}transfer-encoding: chunked\r\n\r\n5\r\nwhole\r\n0\r\n\r\n"), false),
    ] {
        let mut socket = TcpStream::connect(server.address(api)).await.unwrap();
        socket.write_all(request.as_bytes()).await.unwrap();
        let mut head = String::new();
        while !head.ends_with("\r\n\r\n") {
            head.push(wait::on("the response", socket.read_u8()).await.unwrap().into());
        }
        assert_eq!(head.contains("connection: close"), closes, "{request:?}: {head}");
    }
}

/// A follower lets a read wait for a zxid that it does not know yet.
#[tokio::test]
async fn http_read_that_waits_for_a_zxid_holds_up_no_other() {
    let ensemble = Ensemble::start();
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let rest = ensemble.server(ensemble.others(ensemble.leader().await)[0]).rest();
    let created = rest.put("/v1/znodes/a", "").await.unwrap();
    let (cluster_id, zxid) = created.header("quorate-zxid").split_once(":0x").unwrap();
    let later = format!("{cluster_id}:{:#x}", u64::from_str_radix(zxid, 16).unwrap() + 1_000);
    let headers = [("quorate-min-zxid", later.as_str())];
    // Each connection goes to one of the server's threads, which has Channels of its own.
    let waiting = (0..6).map(|_| Box::pin(rest.send(Method::GET, "/v1/znodes/a", &headers, "")));
    let others = async {
        for _ in 0..5 {
            for response in join_all((0..6).map(|_| rest.get("/v1/znodes/a"))).await {
                assert_eq!(response.unwrap().status, StatusCode::OK);
            }
        }
    };
    tokio::select! {
        (response, ..) = futures_util::future::select_all(waiting) => panic!("other reads have waited for {response:?}"),
        () = others => {}
    }
}
