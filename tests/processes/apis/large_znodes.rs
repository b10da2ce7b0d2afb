//! With a raised `zookeeper_message_bytes` (`jute.maxbuffer`), the gRPC and HTTP APIs also accept longer data.

use quorate_client::Client;
use quorate_jute::{Reader, ReplyHeader, Request};
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{Gateway, Server, ServerOptions, WAIT_MAX};

/// More than the body limit of a gateway whose servers have the usual limits.
const DATA_BYTES: usize = 3_000_000;

#[tokio::test]
async fn grpc_and_http_accept_longer_data() {
    let arguments = ["--zookeeper-message-bytes", "4MiB"].map(str::to_owned).to_vec();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let gateway = Gateway::start(&[server.address("grpc")], &[]);
    let client = Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build();
    let data = |letter: u8| vec![letter; DATA_BYTES];

    client.set("/client", data(b'a')).upsert().await.unwrap();
    for (path, rest, letter) in [("server", server.rest(), b'b'), ("gateway", gateway.rest(), b'c')] {
        let written = rest.put(&format!("/v1/znodes/{path}"), data(letter)).await.unwrap();
        assert!(written.status.is_success(), "{path}: {written:?}");
    }

    for (path, letter) in [("client", b'a'), ("server", b'b'), ("gateway", b'c')] {
        let expected = data(letter);
        assert!(client.get(format!("/{path}")).await.unwrap().data.unwrap() == expected, "{path}");
        for rest in [server.rest(), gateway.rest()] {
            assert!(rest.get(&format!("/v1/znodes/{path}")).await.unwrap().body == expected, "{path}");
        }
    }
}

/// ZooKeeper's protocol has only a code for it.
#[tokio::test]
async fn log_names_the_limit_that_a_request_exceeds() {
    let arguments = vec!["-Djute.maxbuffer=67108864".to_owned()];
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let address = server.address("zookeeper").parse().unwrap();
    let (mut connection, _) = Connection::connect(address, &Connection::new_session(40_000)).await.unwrap();
    let data = vec![0; 12 << 20];
    connection.push(1, &Request::Multi(vec![Request::SetData { path: "/".into(), data: Some(&data), version: -1 }; 4]));
    connection.flush().await.unwrap();
    let reply = connection.message().await.unwrap().unwrap();
    assert_eq!(ReplyHeader::decode(&mut Reader::new(&reply)).unwrap().error, -8);
    server.wait_for_log("request exceeds a limit").await;
}
