//! Tests of a server without a quorum.

use std::time::Instant;

use tokio::net::TcpSocket;

use super::*;

/// The peer ports of two voters. These sockets do not listen, but keep other tests off the ports.
fn reserve_ports() -> [TcpSocket; 2] {
    [(); 2].map(|()| {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_reuseaddr(true).unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        socket
    })
}

/// Starts two voters, and stops the second one.
async fn start_and_lose_quorum() -> (TestServer, [TcpSocket; 2]) {
    let ports = reserve_ports();
    let first = start_voter(1, &ports, true).await;
    let second = start_voter(2, &ports, true).await;
    let pause = || tokio::time::sleep(Duration::from_millis(20));
    while Client::open(first.address).await.attach(0, &[0; 16], Zxid::ZERO).await.is_none() {
        pause().await;
    }
    second.stop().await;
    while first.word("isro").await != "ro" {
        pause().await;
    }
    (first, ports)
}

async fn start_voter(id: u8, ports: &[TcpSocket; 2], serves_read_only: bool) -> TestServer {
    let dir = tempfile::tempdir().unwrap();
    let free = || Some("127.0.0.1:0".to_owned());
    let members = format!("1={},2={}", ports[0].local_addr().unwrap(), ports[1].local_addr().unwrap());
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
        server_id: Some(id),
        member: Some(members.parse().unwrap()),
        ..Settings::default()
    };
    let server = Server::start(&settings.resolve(std::iter::empty()).unwrap()).await.unwrap();
    let address = server.zookeeper_address().unwrap();
    TestServer { server, address, _dir: dir }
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
    let ports = reserve_ports();
    let server = start_voter(1, &ports, false).await;
    let began = Instant::now();
    assert_eq!(Client::open(server.address).await.attach(0, &[0; 16], Zxid::ZERO).await, None);
    assert!(began.elapsed() < Duration::from_millis(1_500), "closed after {:?}", began.elapsed());
    server.stop().await;
}

#[tokio::test]
async fn read_only_client_is_served_and_can_search_for_a_quorum() {
    let (server, _ports) = start_and_lose_quorum().await;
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
    let (server, _ports) = start_and_lose_quorum().await;
    let mut client = Client::open(server.address).await;
    let response = client.attach_with(read_only_request(1_000)).await.unwrap();
    assert_eq!((response.timeout_ms, response.read_only), (1_000, Some(true)));
    assert_eq!(client.receive(OpCode::Ping).await, "closed");
    server.stop().await;
}

#[tokio::test]
async fn member_without_data_refuses_read_only_clients() {
    let ports = reserve_ports();
    let server = start_voter(1, &ports, true).await;
    assert_eq!(Client::open(server.address).await.attach_with(read_only_request(10_000)).await, None);
    server.stop().await;
}
