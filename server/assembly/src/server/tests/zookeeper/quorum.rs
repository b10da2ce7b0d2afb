//! Tests of a server without a quorum.

use std::net::TcpListener;
use std::time::Instant;

use super::*;

/// Starts the first of two voters. The second one never responds: the returned listener has its port.
async fn start_without_quorum(serves_read_only: bool) -> (TestServer, TcpListener) {
    let (dir, other) = (tempfile::tempdir().unwrap(), TcpListener::bind("127.0.0.1:0").unwrap());
    let free = || Some("127.0.0.1:0".to_owned());
    let members = format!("1=127.0.0.1:0,2={}", other.local_addr().unwrap());
    let settings = Settings {
        data_dir: Some(dir.path().to_owned()),
        http: free(),
        grpc: free(),
        zookeeper: ZooKeeperSettings {
            zookeeper: free(),
            zookeeper_read_only: Some(serves_read_only),
            zookeeper_session_timeout_ms_min: Some(1_000),
            ..ZooKeeperSettings::default()
        },
        server_id: Some(1),
        member: Some(members.parse().unwrap()),
        ..Settings::default()
    };
    let server = Server::start(&settings.resolve(std::iter::empty()).unwrap()).await.unwrap();
    let address = server.zookeeper_address().unwrap();
    (TestServer { server, address, _dir: dir }, other)
}

/// The request of a client that accepts a read-only server.
fn read_only_request(timeout_ms: i32) -> ConnectRequest<'static> {
    ConnectRequest {
        protocol_version: 0,
        last_zxid_seen: Zxid::ZERO,
        timeout_ms,
        session_id: 0,
        password: Some(&[0; 16]),
        read_only: Some(true),
    }
}

#[tokio::test]
async fn server_without_a_quorum_closes_connections_at_once() {
    let (server, _other) = start_without_quorum(false).await;
    let began = Instant::now();
    assert_eq!(Client::open(server.address).await.attach(0, &[0; 16], Zxid::ZERO).await, None);
    assert!(began.elapsed() < Duration::from_millis(1_500), "closed after {:?}", began.elapsed());
    server.stop().await;
}

#[tokio::test]
async fn read_only_client_is_served_and_can_search_for_a_quorum() {
    let (server, _other) = start_without_quorum(true).await;
    assert_eq!(server.word("isro").await, "ro");
    assert!(server.word("ruok").await.contains("whitelist"));
    let mut client = Client::open(server.address).await;
    assert_eq!(client.attach_with(read_only_request(10_000)).await.unwrap().read_only, Some(true));
    assert_eq!(client.call(get("/", false)).await, "Some(\"\")");
    assert_eq!(client.call(create("/a", 0)).await, "error -119");
    assert_eq!(Client::open(server.address).await.attach(0, &[0; 16], Zxid::ZERO).await, None);
    server.stop().await;
}

#[tokio::test]
async fn silent_read_only_client_is_disconnected() {
    let (server, _other) = start_without_quorum(true).await;
    let mut client = Client::open(server.address).await;
    let response = client.attach_with(read_only_request(1_000)).await.unwrap();
    assert_eq!((response.timeout_ms, response.read_only), (1_000, Some(true)));
    assert_eq!(client.receive(OpCode::Ping).await, "closed");
    server.stop().await;
}
