//! Tests of clients that read slowly, and of requests that wait for memory.

use quorate_jute::response::PING_XID;
use quorate_net::flow::{Direction, Reservation};

use super::*;

static VALUE: [u8; 900_000] = [b'x'; 900_000];

/// Large enough to need a reservation, and small enough for the buffers of a socket.
const WAITING_BYTES: usize = 30_000;

/// The size of a direction of the pool, in a process without a limit of memory.
const POOL_BYTES: usize = 256 << 20;

impl TestServer {
    fn reserve(&self, bytes: usize) -> Reservation {
        self.server.handles().flow.open(None, |_| {}).charge(Direction::Inbound, bytes)
    }

    /// Leaves room for one request at a time. An eighth of the pool is for other tenants.
    fn reserve_most(&self) -> Reservation {
        self.reserve(POOL_BYTES / 8 * 7 - 1)
    }

    /// Connects a client with the shortest timeout, which owns an ephemeral znode.
    async fn connect_owner(&self, path: &str) -> Client {
        let mut client = Client::open(self.address).await;
        let response = client.attach_with(ConnectRequest {
            protocol_version: 0,
            last_zxid_seen: Zxid::ZERO,
            timeout_ms: 0,
            session_id: 0,
            password: Some(&[0; 16]),
            read_only: Some(false),
        });
        response.await.expect("a new session");
        assert_eq!(client.call(create(path, 1)).await, format!("Path({path:?})"));
        client
    }

    /// Waits until a new session with the shortest timeout has expired.
    async fn wait_for_one_timeout(&self) {
        assert_eq!(self.connect_owner("/silent").await.receive(OpCode::Ping).await, "closed");
    }
}

#[tokio::test]
async fn client_whose_request_waits_gets_events_and_pings_and_keeps_its_session() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut client = server.connect_owner("/a").await;
    let mut other = server.connect().await;
    let reservation = server.reserve(POOL_BYTES);
    client.send(&[get("/a", true), set("/a", &VALUE[..WAITING_BYTES], -1), Request::Ping]).await;
    assert_eq!(client.receive(OpCode::GetData).await, "Some(\"x\")");
    assert_eq!(other.call(set("/a", &VALUE[..8_000], -1)).await, "version 1 children 0");
    assert_eq!(client.receive(OpCode::Ping).await, "event 3 /a");
    server.wait_for_one_timeout().await;
    assert!(client.message().await.unwrap().starts_with(&PING_XID.to_be_bytes()));
    drop(reservation);
    assert_eq!(client.receive(OpCode::SetData).await, "version 2 children 0");
    assert_eq!(client.receive(OpCode::Ping).await, "Empty");
    server.stop().await;
}

#[tokio::test]
async fn waiting_request_does_not_keep_a_session_for_ever() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut client = server.connect_owner("/a").await;
    let _reservation = server.reserve(POOL_BYTES);
    let reply = tokio::time::timeout(TIMEOUT, client.call(set("/a", &VALUE[..WAITING_BYTES], -1)));
    assert_eq!(reply.await.unwrap(), "closed");
    assert_eq!(server.connect().await.call(get("/a", false)).await, "error -101");
    server.stop().await;
}

#[tokio::test]
async fn writers_take_turns_and_only_a_stalled_one_is_closed() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut stalled = server.connect().await;
    let _reservation = server.reserve_most();
    let mut out = BytesMut::new();
    stalled.encode(&create("/a", 0), &mut out);
    stalled.encode(&set("/a", &VALUE, -1), &mut out);
    stalled.stream.write_all(&out[..1_000]).await.unwrap();
    assert_eq!(stalled.receive(OpCode::Create).await, "Path(\"/a\")");
    let write = async || server.connect().await.call(set("/a", &VALUE, -1)).await;
    let resume = async {
        assert_eq!(stalled.receive(OpCode::SetData).await, "closed");
        let resumed = Client::open(server.address).await.attach(stalled.session, &stalled.password, Zxid::ZERO).await;
        assert_eq!(resumed.unwrap().session_id, stalled.session, "it was not closed for the end of its session");
    };
    let (replies, ()) = tokio::join!(futures_util::future::join_all((0..20).map(|_| write())), resume);
    assert!(replies.iter().all(|reply| reply.starts_with("version")), "{replies:?}");
    server.stop().await;
}

#[tokio::test]
async fn requests_are_read_while_a_reply_waits_for_its_client() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut client = server.connect().await;
    let mut other = server.connect().await;
    client.call(create("/a", 0)).await;
    client.call(set("/a", &VALUE, -1)).await;
    assert_eq!(other.call(Request::Exists { path: "/b".into(), watch: true }).await, "error -101");
    client.send(&[get("/a", false)]).await;
    client.stream.peek(&mut [0]).await.unwrap();
    client.send(&[create("/b", 0)]).await;
    assert_eq!(other.receive(OpCode::Ping).await, "event 1 /b");
    assert_eq!(client.receive(OpCode::GetData).await.matches('x').count(), VALUE.len());
    assert_eq!(client.receive(OpCode::Create).await, "Path(\"/b\")");
    server.stop().await;
}

#[tokio::test]
async fn client_that_does_not_read_cannot_keep_the_reservation_of_its_request() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut stalled = server.connect().await;
    let _reservation = server.reserve_most();
    stalled.call(create("/a", 0)).await;
    stalled.call(set("/a", &VALUE, -1)).await;
    stalled.send(&[vec![get("/a", false); 8], vec![set("/a", &VALUE[..WAITING_BYTES], -1)]].concat()).await;
    stalled.stream.peek(&mut [0]).await.unwrap();
    assert!(server.connect().await.call(set("/a", &VALUE, -1)).await.starts_with("version"));
    server.stop().await;
}
