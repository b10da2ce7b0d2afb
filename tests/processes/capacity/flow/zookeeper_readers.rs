//! ZooKeeper's clients that read slowly, pause or freeze: the timeout of their session decides.

use std::time::{Duration, Instant};

use quorate_client::Client;
use quorate_jute::request::PING_XID;
use quorate_jute::{Create, OpCode, Request};
use quorate_tests::harness::zookeeper::{Connection, OPEN_ACL, create_flags};
use quorate_tests::harness::{Server, ServerOptions, WAIT_MAX, strict, wait};
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::link::{Link, Socket};
use super::{LARGE_BYTES, sized, text};

/// More than a server accepts from one connection at a time, so that pings would wait behind them.
const REQUESTS: i32 = 20_000;

/// A server with the znode `/value`.
struct Stage {
    server: Server,
    client: Client,
    links: JoinSet<()>,
}

impl Stage {
    async fn new(arguments: &str, value_bytes: usize) -> Stage {
        let arguments = arguments.split_whitespace().map(str::to_owned).collect();
        let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
        let client = Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build();
        client.create("/value", text(value_bytes)).await.unwrap();
        Stage { server, client, links: JoinSet::new() }
    }

    /// Opens a session that owns the ephemeral znode at `path`.
    async fn connect(&mut self, link: Link, timeout: Duration, path: &str) -> Connection<Socket> {
        let socket = link.connect(self.server.address("zookeeper"), &mut self.links).await;
        let timeout_ms = timeout.as_millis() as i32;
        let (mut connection, granted) = Connection::begin(socket, &Connection::new_session(timeout_ms)).await.unwrap();
        assert_eq!(granted.unwrap().timeout_ms, timeout_ms);
        let create = Create {
            opcode: OpCode::Create,
            path: path.into(),
            data: None,
            acl: Some(vec![OPEN_ACL]),
            flags: create_flags::EPHEMERAL,
            ttl_ms: 0,
        };
        connection.push(1, &Request::Create(create));
        connection.flush().await.unwrap();
        connection.message().await.unwrap().unwrap();
        connection
    }

    async fn exists(&self, path: &str) -> bool {
        self.client.exists(path).await.unwrap().stat.is_some()
    }
}

fn push_reads(connection: &mut Connection<Socket>, count: i32) {
    for xid in 0..count {
        connection.push(xid, &Request::GetData { path: "/value".into(), watch: false });
    }
}

async fn ping(connection: &mut Connection<Socket>) {
    connection.push(PING_XID, &Request::Ping);
    connection.flush().await.unwrap();
}

/// Reads replies for this time.
async fn read_for(connection: &mut Connection<Socket>, duration: Duration) {
    let began = Instant::now();
    while began.elapsed() < duration {
        assert!(wait::on("a reply", connection.message()).await.unwrap().is_some());
    }
}

#[tokio::test]
async fn strict_client_may_pause_for_less_than_its_timeout() {
    let arguments = format!("--zookeeper-tick-ms 5000 --read-timeout-ms {}", sized(1_000, 30_000));
    let mut stage = Stage::new(&arguments, 500_000).await;
    let mut connection = stage.connect(Link::Fast, Duration::from_secs(90), "/owned").await;
    push_reads(&mut connection, 20);
    connection.flush().await.unwrap();
    // Longer than TCP waits for other clients.
    sleep(Duration::from_secs(sized(12, 70))).await;
    for _ in 0..20 {
        assert!(connection.message().await.unwrap().unwrap().len() > 500_000);
    }
}

#[tokio::test]
async fn strict_frozen_client_loses_its_session_after_one_timeout() {
    let timeout = Duration::from_secs(10);
    let mut stage = Stage::new("", 2_000).await;
    let mut frozen = stage.connect(Link::Fast, timeout, "/frozen").await;
    push_reads(&mut frozen, REQUESTS);
    frozen.flush().await.unwrap();
    let began = Instant::now();
    // This session is the clock, which a busy machine slows down like the server.
    let _silent = stage.connect(Link::Fast, timeout * 7 / 4, "/silent").await;
    wait::until("the end of the frozen session", async || !stage.exists("/frozen").await).await;
    assert!(stage.exists("/silent").await, "the frozen session has lasted for {:?}", began.elapsed());
    strict::at_most("life of a frozen session of 10 s", began.elapsed(), timeout * 12 / 10);
}

#[tokio::test]
async fn slow_reader_keeps_its_session_although_its_pings_wait_behind_its_requests() {
    let mut stage = Stage::new("", LARGE_BYTES).await;
    // One reply takes 22 s.
    let mut slow = stage.connect(Link::Thin(40_000), Duration::from_secs(8), "/slow").await;
    push_reads(&mut slow, 3_000);
    slow.flush().await.unwrap();
    assert!(wait::on("a reply", slow.message()).await.unwrap().unwrap().len() > LARGE_BYTES);
    assert!(stage.exists("/slow").await);
}

#[tokio::test]
async fn slow_reader_of_many_small_replies_keeps_its_session() {
    let mut stage = Stage::new("", 2_000).await;
    let mut slow = stage.connect(Link::Thin(125_000), Duration::from_secs(8), "/slow").await;
    push_reads(&mut slow, 3_000);
    slow.flush().await.unwrap();
    // These take 16 s.
    for _ in 0..1_000 {
        assert!(wait::on("a reply", slow.message()).await.unwrap().is_some());
    }
    assert!(stage.exists("/slow").await);
}

#[tokio::test]
async fn strict_client_that_stops_pinging_loses_its_session_although_a_proxy_takes_its_replies() {
    let timeout = Duration::from_secs(8);
    let mut stage = Stage::new("", 2_000).await;
    let mut client = stage.connect(Link::Thin(60_000), timeout, "/client").await;
    // The first 1,024 replies take 35 s.
    push_reads(&mut client, 3_000);
    client.flush().await.unwrap();
    for _ in 0..4 {
        read_for(&mut client, timeout / 3).await;
        ping(&mut client).await;
    }
    assert!(stage.exists("/client").await);

    let frozen_at = Instant::now();
    let _silent = stage.connect(Link::Fast, timeout * 7 / 4, "/silent").await;
    stage.links.spawn(async move { while let Ok(Some(_)) = client.message().await {} });
    wait::until("the end of the frozen session", async || !stage.exists("/client").await).await;
    assert!(stage.exists("/silent").await, "the frozen session has lasted for {:?}", frozen_at.elapsed());
    strict::at_most("life of a frozen session of 8 s", frozen_at.elapsed(), timeout * 12 / 10);
}

#[tokio::test]
async fn slow_reader_that_has_pinged_keeps_its_session_while_it_cannot_be_heard() {
    let timeout = Duration::from_secs(8);
    // kazoo sends nothing while it reads one reply. And no ping gets past more requests than the server reads ahead.
    let cases = [(LARGE_BYTES, 3_000), (2_000, 8_000)].map(async |(value_bytes, requests)| {
        let mut stage = Stage::new("", value_bytes).await;
        let mut slow = stage.connect(Link::Thin(60_000), timeout, "/slow").await;
        ping(&mut slow).await;
        slow.message().await.unwrap().unwrap();
        push_reads(&mut slow, requests);
        slow.flush().await.unwrap();
        read_for(&mut slow, timeout * 3 / 2).await;
        assert!(stage.exists("/slow").await, "{requests} requests");
    });
    futures_util::future::join_all(cases).await;
}
