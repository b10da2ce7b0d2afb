//! [`crate::serve`], with TCP connections.

use std::net::SocketAddr;
use std::time::Duration;

use quorate_net::connections::listener::detect_vanished_hosts;
use quorate_net::flow::Direction;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use super::*;
use crate::Handshake;

/// A gateway that listens on a port of loopback.
struct TestGateway {
    address: SocketAddr,
    shutdown: CancellationToken,
    task: JoinHandle<()>,
}

impl TestGateway {
    async fn start(fake: &FakeServer, config: Config) -> TestGateway {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        detect_vanished_hosts(&listener, config.flow.read_timeout());
        let address = listener.local_addr().unwrap();
        let shutdown = config.shutdown.clone();
        let router = router(fake.builder(), config.clone());
        let task = tokio::spawn(async move { crate::serve(listener, router, &config).await });
        TestGateway { address, shutdown, task }
    }

    async fn connect(&self) -> Connection {
        Connection { stream: TcpStream::connect(self.address).await.unwrap(), text: String::new() }
    }

    /// Waits until the gateway accepts another connection and answers a request on it.
    async fn connect_when_free(&self) {
        let attempts = async {
            loop {
                let mut connection = self.connect().await;
                // A request to a connection that is closed at once may be lost.
                let _ = connection.stream.write_all(GET.as_bytes()).await;
                if connection.try_read_to("hello").await {
                    return;
                }
            }
        };
        // TCP needs at least 5 s to give up a connection that is not read.
        tokio::time::timeout(3 * TIME_LIMIT, attempts).await.expect("a connection becomes available");
    }

    /// Starts a write whose body is not sent yet.
    async fn start_upload(&self) -> Connection {
        let mut connection = self.connect().await;
        let header = "Host: localhost\r\nContent-Length: 5\r\nExpect: 100-continue\r\n\r\n";
        connection.write(format!("PUT /v1/znodes/a HTTP/1.1\r\n{header}")).await;
        connection.read_to("100 Continue\r\n\r\n").await;
        connection
    }
}

struct Connection {
    stream: TcpStream,
    /// The received text.
    text: String,
}

impl Connection {
    async fn write(&mut self, bytes: impl AsRef<[u8]>) {
        self.stream.write_all(bytes.as_ref()).await.unwrap();
    }

    /// Reads until the received text contains `text`.
    async fn read_to(&mut self, text: &str) {
        while !self.text.contains(text) {
            assert!(self.read().await, "the connection ended after {:?}", self.text);
        }
    }

    /// Reads until the received text contains `text`, or until the gateway closes the connection. Returns whether the
    /// text was received.
    async fn try_read_to(&mut self, text: &str) -> bool {
        let mut piece = [0; 4096];
        while !self.text.contains(text) {
            match self.stream.read(&mut piece).await {
                Ok(read @ 1..) => self.text.push_str(&String::from_utf8_lossy(&piece[..read])),
                Ok(0) | Err(_) => return false,
            }
        }
        true
    }

    /// Reads until the gateway closes the connection.
    async fn read_to_end(mut self) -> String {
        while self.read().await {}
        self.text
    }

    /// Reads once. Returns whether the connection is still open.
    async fn read(&mut self) -> bool {
        let mut piece = [0; 4096];
        let read = self.stream.read(&mut piece).await.unwrap();
        self.text.push_str(&String::from_utf8_lossy(&piece[..read]));
        read > 0
    }
}

/// Time limit for events that a test waits for.
const TIME_LIMIT: Duration = Duration::from_secs(10);

const GET: &str = "GET /v1/znodes/a HTTP/1.1\r\nHost: localhost\r\n\r\n";

#[tokio::test]
async fn invalid_http_gets_a_status() {
    let gateway = TestGateway::start(&znode_server(), Config::default()).await;
    for (request, status) in [
        ("GET /v1/znodes/a b HTTP/1.1\r\nHost: localhost\r\n\r\n".to_owned(), "400"),
        ("nonsense\r\n\r\n".to_owned(), "400"),
        (format!("GET /{} HTTP/1.1\r\n\r\n", "x".repeat(63 * 1024)), "414"),
        (format!("GET / HTTP/1.1\r\nX: {}\r\n\r\n", "x".repeat(40 * 1024)), "431"),
    ] {
        let mut connection = gateway.connect().await;
        connection.write(&request).await;
        connection.read_to("\r\n\r\n").await;
        assert!(connection.text.starts_with(&format!("HTTP/1.1 {status} ")), "{}", connection.text);
    }
}

#[tokio::test]
async fn oversized_chunked_body_gets_413() {
    let gateway = TestGateway::start(&znode_server(), Config { body_bytes_max: 100_000, ..Config::default() }).await;
    let mut connection = gateway.connect().await;
    connection.write("PUT /v1/znodes/a HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n").await;
    for _ in 0..64 {
        connection.write(format!("8000\r\n{}\r\n", "x".repeat(0x8000))).await;
    }
    connection.write("0\r\n\r\n").await;
    connection.read_to("\"code\":\"TOO_LARGE\"").await;
    assert!(connection.text.starts_with("HTTP/1.1 413 "), "{}", connection.text);
}

#[tokio::test]
async fn rejected_large_body_gets_response() {
    // More than the socket buffers hold.
    const BYTES: usize = 12_000_000;
    let config = Config::default();
    let gateway = TestGateway::start(&znode_server(), config).await;
    for (request, header, status) in [
        ("PUT /v1/znodes/a/../b", "", 400),
        ("PUT /nothing", "", 404),
        ("PUT /livez", "", 405),
        ("PUT /v1/znodes/a", "Content-Encoding: gzip\r\n", 415),
        ("PUT /v1/znodes/a", "Origin: https://evil.example\r\n", 403),
        ("PUT /v1/znodes/a", "", 413),
    ] {
        let mut connection = gateway.connect().await;
        let header = format!("{header}Host: localhost\r\nContent-Length: {BYTES}\r\n\r\n");
        connection.write(format!("{request} HTTP/1.1\r\n{header}")).await;
        connection.write(vec![b'x'; BYTES]).await;
        connection.read_to("\r\n\r\n").await;
        assert!(connection.text.starts_with(&format!("HTTP/1.1 {status} ")), "{request}: {}", connection.text);
    }
    // A client that waits for `100 Continue` gets the error instead.
    let mut connection = gateway.connect().await;
    let header = format!("Host: localhost\r\nContent-Length: {BYTES}\r\nExpect: 100-continue\r\n\r\n");
    connection.write(format!("PUT /nothing HTTP/1.1\r\n{header}")).await;
    connection.read_to("\r\n\r\n").await;
    assert!(connection.text.starts_with("HTTP/1.1 404 "), "{}", connection.text);
}

#[tokio::test]
async fn connection_is_reused() {
    let gateway = TestGateway::start(&znode_server(), Config::default()).await;
    let mut connection = gateway.connect().await;
    for _ in 0..3 {
        connection.write(GET).await;
        connection.read_to("\r\n\r\nhello").await;
        assert!(connection.text.starts_with("HTTP/1.1 200 OK\r\n"), "{}", connection.text);
        connection.text.clear();
    }
}

#[tokio::test]
async fn connection_without_request_is_closed() {
    let gateway =
        TestGateway::start(&znode_server(), Config { header_timeout: Duration::from_millis(30), ..Config::default() })
            .await;
    for beginning in ["", "G", "GET /livez HTTP/1.1\r\nHost: loc", "PRI * HT", "PRI * HTTP/2.0\r\n\r\nSM\r\n\r"] {
        let mut connection = gateway.connect().await;
        connection.write(beginning).await;
        let ended = tokio::time::timeout(TIME_LIMIT, connection.read_to_end()).await;
        let text = ended.unwrap_or_else(|_| panic!("still open after {beginning:?}"));
        assert!(!text.contains("200"), "{text}");
    }
}

#[tokio::test]
async fn idle_connection_has_its_own_time_limit() {
    let header_timeout = Duration::from_millis(500);
    let config = Config { header_timeout, ..Config::default() };
    let gateway = TestGateway::start(&znode_server(), config).await;
    let mut connection = gateway.connect().await;
    for _ in 0..2 {
        connection.write(GET).await;
        connection.read_to("\r\n\r\nhello").await;
        connection.text.clear();
        tokio::time::sleep(header_timeout + Duration::from_millis(100)).await;
    }
    let config = Config { idle_timeout: Duration::from_millis(500), ..Config::default() };
    let gateway = TestGateway::start(&znode_server(), config).await;
    let mut connection = gateway.connect().await;
    connection.write(GET).await;
    let text = tokio::time::timeout(TIME_LIMIT, connection.read_to_end()).await.expect("the connection is closed");
    assert!(text.ends_with("hello"), "{text}");
}

#[tokio::test]
async fn idle_http_2_connection_stays_open() {
    let gateway =
        TestGateway::start(&znode_server(), Config { header_timeout: Duration::from_millis(30), ..Config::default() })
            .await;
    let mut connection = gateway.connect().await;
    // The preface in two pieces, and an empty SETTINGS frame.
    for piece in [&b"PRI * HT"[..], b"TP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"] {
        connection.write(piece).await;
    }
    assert!(connection.read().await);
    let ended = async { while connection.read().await {} };
    assert!(tokio::time::timeout(Duration::from_millis(150), ended).await.is_err(), "the connection was closed");
}

#[tokio::test]
async fn http_2_connection_survives_late_ends_of_requests() {
    // h2 ignores late frames for up to 50 closed streams a second, and closes the connection after 1,024 more.
    const REQUESTS: u32 = 1_200;
    let gateway = TestGateway::start(&znode_server(), Config::default()).await;
    let mut connection = gateway.connect().await;
    // The preface, and an empty SETTINGS frame.
    let mut frames = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00".to_vec();
    // `GET http://localhost/livez` in HPACK (RFC 7541).
    let headers = b"\x82\x86\x04\x06/livez\x01\x09localhost";
    for stream in (1..2 * REQUESTS).step_by(2) {
        let stream = stream.to_be_bytes();
        // A HEADERS frame that does not end the request.
        frames.extend([&[0, 0, headers.len() as u8, 1, 4], &stream[..], headers].concat());
        connection.write(&frames).await;
        connection.read_to("ok\n").await;
        connection.text.clear();
        // An empty DATA frame that ends the request.
        frames = [&[0, 0, 0, 0, 1], &stream[..]].concat();
    }
}

#[tokio::test]
#[cfg(target_os = "linux")]
async fn connection_with_unread_small_responses_is_closed() {
    let config = Config { flow: impatient_flow(), connections_max: 1, ..Config::default() };
    let gateway = TestGateway::start(&znode_server_with("hello".repeat(2_000).into()), config).await;
    let mut unread = gateway.connect().await;
    let _ = unread.stream.write_all(GET.repeat(2_000).as_bytes()).await;
    gateway.connect_when_free().await;
}

#[tokio::test]
async fn stalled_http_2_stream_is_reset_alone_in_a_shortage() {
    let config = Config { flow: impatient_flow(), ..Config::default() };
    let flow = config.flow.clone();
    tokio::spawn(async move {
        while flow.report().holders.is_empty() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        let _all = flow.open(None, drop).charge(Direction::Outbound, flow.size_bytes());
        flow.open(None, drop).reserve_transfer(500_000).await
    });
    let gateway = TestGateway::start(&znode_server_with(vec![b'x'; 500_000].into()), config).await;
    let mut connection = gateway.connect().await;
    // The preface, and a SETTINGS frame with a window of 256 bytes for each stream.
    connection.write(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\x06\x04\0\0\0\0\0\0\x04\0\0\x01\0").await;
    let reset_of_first_stream = "\0\0\x04\x03\0\0\0\0\x01";
    for (stream, path, expected) in [(1, "/v1/znodes/a", reset_of_first_stream), (3, "/livez", "ok\n")] {
        let headers = [&[0x82, 0x86, 4, path.len() as u8], path.as_bytes(), b"\x01\x09localhost"].concat();
        connection.write([&[0, 0, headers.len() as u8, 1, 5, 0, 0, 0, stream], &headers[..]].concat()).await;
        tokio::time::timeout(TIME_LIMIT, connection.read_to(expected)).await.expect(path);
    }
}

#[tokio::test]
#[cfg(target_os = "linux")]
async fn unread_connection_is_closed() {
    // More than the buffers of both ends hold.
    let requests = "GET /openapi.json HTTP/1.1\r\nHost: localhost\r\n\r\n".repeat(2_000);
    let config = Config { flow: impatient_flow(), connections_max: 1, ..Config::default() };
    let gateway = TestGateway::start(&znode_server(), config).await;
    let mut unread = gateway.connect().await;
    // The gateway may close the connection earlier.
    let _ = unread.stream.write_all(requests.as_bytes()).await;
    gateway.connect_when_free().await;
}

#[tokio::test]
async fn handshake_does_not_block_other_connections() {
    let one_byte = Handshake::new(async |mut stream: TcpStream| stream.read_exact(&mut [0]).await.map(|_| stream));
    let gateway = TestGateway::start(&znode_server(), Config { handshake: Some(one_byte), ..Config::default() }).await;
    let silent = gateway.connect().await;
    let mut active = gateway.connect().await;
    active.write(format!("!{GET}")).await;
    active.read_to("\r\n\r\nhello").await;
    gateway.shutdown.cancel();
    assert_eq!(tokio::time::timeout(TIME_LIMIT, silent.read_to_end()).await.as_deref(), Ok(""));
    drop(active);
    tokio::time::timeout(TIME_LIMIT, gateway.task).await.expect("the shutdown does not wait").unwrap();
}

#[tokio::test]
async fn connections_above_limit_are_closed() {
    let config = Config { connections_max: 1, ..Config::default() };
    let gateway = TestGateway::start(&znode_server(), config).await;
    let mut first = gateway.connect().await;
    first.write(GET).await;
    first.read_to("hello").await;
    let second = gateway.connect().await;
    assert_eq!(tokio::time::timeout(TIME_LIMIT, second.read_to_end()).await.expect("the connection is closed"), "");
    first.text.clear();
    first.write("GET /metrics HTTP/1.1\r\nHost: localhost\r\n\r\n").await;
    first.read_to("quorate_gateway_connections_refused_total 1\n").await;
    drop(first);
    gateway.connect_when_free().await;
}

#[tokio::test]
async fn connections_of_one_address_are_limited() {
    let config = Config { connections_per_address_max: Some(1), ..Config::default() };
    let gateway = TestGateway::start(&znode_server(), config).await;
    let mut first = gateway.connect().await;
    first.write(GET).await;
    first.read_to("hello").await;
    let second = gateway.connect().await;
    assert_eq!(tokio::time::timeout(TIME_LIMIT, second.read_to_end()).await.expect("the connection is closed"), "");
    // Other systems have only one address on loopback.
    if cfg!(target_os = "linux") {
        let socket = TcpSocket::new_v4().unwrap();
        socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
        let mut other = Connection { stream: socket.connect(gateway.address).await.unwrap(), text: String::new() };
        other.write(GET).await;
        other.read_to("hello").await;
    }
    drop(first);
    gateway.connect_when_free().await;
}

#[tokio::test]
async fn shutdown_drains_requests_and_ends_streams() {
    let fake = FakeServer::with_watch_items(|_| {
        vec![v1::watch_item::Item::Created(v1::WatchCreated { zxid: 0x10, ..Default::default() })]
    });
    let gateway = TestGateway::start(&fake, Config::default()).await;
    let mut events = gateway.connect().await;
    events.write("GET /v1/watch?path=/a HTTP/1.1\r\nHost: localhost\r\n\r\n").await;
    events.read_to("event: bookmark").await;
    let mut upload = gateway.start_upload().await;
    let mut idle = gateway.connect().await;
    idle.write("GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n").await;
    idle.read_to("ok\n").await;

    gateway.shutdown.cancel();
    // The empty chunk at the end of a complete body.
    assert!(events.read_to_end().await.ends_with("0\r\n\r\n"));
    idle.read_to_end().await;
    upload.write("hello").await;
    // The fake server rejects every write. The gateway still returns this result.
    assert!(upload.read_to_end().await.contains("\"code\":\"INTERNAL\""));
    gateway.task.await.unwrap();
    assert!(TcpStream::connect(gateway.address).await.is_err());
}

#[tokio::test]
async fn shutdown_has_a_time_limit() {
    let config = Config { drain_timeout: Duration::from_millis(30), ..Config::default() };
    let gateway = TestGateway::start(&znode_server(), config).await;
    let _upload = gateway.start_upload().await;
    gateway.shutdown.cancel();
    gateway.task.await.unwrap();
}
