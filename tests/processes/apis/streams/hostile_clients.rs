//! Thousands of hostile clients of the ZooKeeper API, which never read responses, stop within a message, or send
//! nothing. Normal clients are not affected, and the server's memory is bounded.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use bytes::BytesMut;
use futures_util::future::join_all;
use quorate_jute::{Create, OpCode, Request, frame};
use quorate_tests::harness::zookeeper::{Connection, OPEN_ACL, create_flags};
use quorate_tests::harness::{Server, ServerOptions, strict, wait};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// The server's read timeout; short enough for a test.
const READ_TIMEOUT: Duration = Duration::from_secs(4);

/// The session timeout of the clients that never read. It is longer than TCP waits, so the server has to close them.
const SESSION_TIMEOUT_MS: i32 = 8_000;

/// Maximum response time of a normal client. The test runs on the same processors as the server.
const RESPONSE_TIME_MAX: Duration = Duration::from_secs(2);

/// Number of clients that never read.
const NEVER_READING_CLIENTS: usize = 20;

/// Number of requests of each client that never reads, and the size of a response. The responses exceed the buffers of
/// a connection many times.
const REQUESTS_PER_CLIENT: i32 = 400;
const DATA_BYTES: usize = 500_000;

/// Number of clients that stop within a message of 1 MB, and the number of bytes that they send of it.
const STOPPING_CLIENTS: usize = 2_000;
const STOPPED_AFTER_BYTES: usize = 50_000;

/// Number of clients that send nothing.
const SILENT_CLIENTS: usize = 2_000;

/// Maximum growth of the server's memory: an outbox for each client that never reads, and what has arrived of the
/// incomplete messages, with a margin.
const GROWTH_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// A server with a large znode, `/large`.
struct TestServer {
    process: Server,
    address: SocketAddr,
}

impl TestServer {
    /// Sessions last for 2 to 20 ticks.
    async fn start(tick_ms: &str) -> TestServer {
        let read_timeout = READ_TIMEOUT.as_millis().to_string();
        let arguments = ["--read-timeout-ms", &read_timeout, "--zookeeper-connections-per-address", "0"];
        let arguments = arguments.into_iter().chain(["--zookeeper-tick-ms", tick_ms]).map(str::to_owned).collect();
        let process = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
        let address = process.address("zookeeper").parse().unwrap();
        let mut client = connect(address).await;
        let path = "/large".into();
        let data = vec![7; DATA_BYTES];
        let acl = Some(vec![OPEN_ACL]);
        let flags = create_flags::PERSISTENT;
        let create = Create { opcode: OpCode::Create, path, data: Some(&data), acl, flags, ttl_ms: 0 };
        client.push(1, &Request::Create(create));
        client.flush().await.unwrap();
        client.message().await.unwrap().expect("the server responds");
        TestServer { process, address }
    }

    /// Sends requests as a normal client until `end` completes. Checks its response times, and the growth of the
    /// server's memory.
    async fn run_normal_client(&self, end: impl Future<Output = ()>) {
        let mut client = connect(self.address).await;
        let before = self.process.stats().resident_bytes;
        let mut slowest = Duration::ZERO;
        let mut peak_bytes = 0;
        let requests = async {
            loop {
                let sent = Instant::now();
                client.push(1, &Request::Exists { path: "/large".into(), watch: false });
                client.flush().await.unwrap();
                client.message().await.unwrap().expect("a normal client is served");
                slowest = slowest.max(sent.elapsed());
                peak_bytes = peak_bytes.max(self.process.stats().resident_bytes);
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
        };
        tokio::select! {
            () = requests => {}
            () = end => {}
        }
        strict::at_most("response time of a normal client", slowest, RESPONSE_TIME_MAX);
        strict::at_most("growth of memory", peak_bytes.saturating_sub(before), GROWTH_BYTES_MAX);
    }
}

async fn connect(address: SocketAddr) -> Connection {
    let (connection, response) = Connection::connect(address, &Connection::new_session(300_000)).await.unwrap();
    assert!(response.is_some_and(|response| response.session_id != 0), "a session is refused");
    connection
}

/// Reads until the server closes the connection.
async fn wait_for_close(mut stream: TcpStream) {
    let mut bytes = vec![0; 64 * 1024];
    let reading = async { while matches!(stream.read(&mut bytes).await, Ok(1..)) {} };
    wait::on("the end of a connection", reading).await;
}

#[tokio::test]
async fn strict_clients_that_never_read_are_disconnected_without_affecting_others() {
    let server = TestServer::start("2000").await;
    let mut requests = BytesMut::new();
    frame::put(&mut requests, |out| Connection::new_session(SESSION_TIMEOUT_MS).encode(out));
    for xid in 0..REQUESTS_PER_CLIENT {
        frame::put(&mut requests, |out| {
            let request = Request::GetData { path: "/large".into(), watch: false };
            quorate_jute::RequestHeader { xid, opcode: request.opcode().number() }.encode(out);
            request.encode(out);
        });
    }
    let never_reading = join_all((0..NEVER_READING_CLIENTS).map(async |_| {
        let mut stream = TcpStream::connect(server.address).await.unwrap();
        stream.write_all(&requests).await.unwrap();
        wait::on("the first response", stream.readable()).await.unwrap();
        stream
    }));
    let clients = async {
        let streams = never_reading.await;
        let rest = server.process.rest();
        wait::until("only the normal client", async || rest.metric("quorate_connections").await == 1).await;
        join_all(streams.into_iter().map(wait_for_close)).await;
    };
    server.run_normal_client(clients).await;
}

#[tokio::test]
async fn strict_incomplete_messages_and_silent_clients_do_not_affect_others() {
    let server = TestServer::start("2000").await;
    let mut connect_request = BytesMut::new();
    frame::put(&mut connect_request, |out| Connection::new_session(4_000).encode(out));
    let incomplete = [&connect_request[..], &1_000_000_u32.to_be_bytes(), &[0; STOPPED_AFTER_BYTES]].concat();
    let clients = async {
        let mut clients = Vec::new();
        for number in 0..STOPPING_CLIENTS + SILENT_CLIENTS {
            let mut stream = TcpStream::connect(server.address).await.unwrap();
            if number < STOPPING_CLIENTS {
                // The server may close the connection before everything is sent.
                let _ = stream.write_all(&incomplete).await;
            }
            clients.push(stream);
        }
        // The sessions expire, and connections without a session time out.
        join_all(clients.into_iter().map(wait_for_close)).await;
    };
    server.run_normal_client(clients).await;
    let log = server.process.log();
    assert!(!log.contains("panicked"), "{log}");
}
