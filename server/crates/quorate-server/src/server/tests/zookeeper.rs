//! Tests of the ZooKeeper API of a whole server in this process.

mod audit;
mod buffering;
mod flow;
mod limits;
mod operators;
mod quorum;
mod sasl;
mod settings;
mod tenants;
mod tokens;

use std::net::SocketAddr;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use quorate_jute::{
    Acl, ConnectRequest, ConnectResponse, Create, Notification, OpCode, OpResult, Reader, ReplyHeader, Request,
    RequestHeader, Response, frame,
};
use quorate_types::Zxid;
use tempfile::TempDir;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use crate::config::{Settings, ZooKeeperSettings};
use crate::server::Server;

/// Longer than any step of the tests.
const TIMEOUT: Duration = Duration::from_secs(30);

struct TestServer {
    server: Server,
    address: SocketAddr,
    _dir: TempDir,
}

impl TestServer {
    async fn start(api: ZooKeeperSettings) -> TestServer {
        TestServer::start_with(Settings { zookeeper: api, ..Settings::default() }).await
    }

    async fn start_with(settings: Settings) -> TestServer {
        let dir = tempfile::tempdir().unwrap();
        let free = || Some("127.0.0.1:0".to_owned());
        let settings = Settings {
            data_dir: Some(dir.path().to_owned()),
            http: free(),
            grpc: free(),
            zookeeper: ZooKeeperSettings { zookeeper: free(), ..settings.zookeeper },
            ..settings
        };
        let server = Server::start(&settings.resolve(std::iter::empty()).unwrap()).await.unwrap();
        server.wait_until_serving(TIMEOUT).await;
        let address = server.zookeeper_address().unwrap();
        TestServer { server, address, _dir: dir }
    }

    async fn stop(self) {
        tokio::time::timeout(TIMEOUT, self.server.stop()).await.unwrap();
    }

    async fn connect(&self) -> Client {
        let mut client = Client::open(self.address).await;
        client.attach(0, &[0; 16], Zxid::ZERO).await.expect("a new session");
        client
    }
}

struct Client {
    stream: TcpStream,
    received: BytesMut,
    xid: i32,
    session: u64,
    password: [u8; 16],
}

impl Client {
    async fn open(address: SocketAddr) -> Client {
        let stream = TcpStream::connect(address).await.unwrap();
        Client { stream, received: BytesMut::new(), xid: 0, session: 0, password: [0; 16] }
    }

    /// Returns `None` if the server closes the connection without a response.
    async fn attach(&mut self, session_id: u64, password: &[u8], last_zxid_seen: Zxid) -> Option<ConnectResponse> {
        self.attach_with(ConnectRequest {
            protocol_version: 0,
            last_zxid_seen,
            timeout_ms: 10_000,
            session_id,
            password: Some(password),
            read_only: Some(false),
        })
        .await
    }

    async fn attach_with(&mut self, request: ConnectRequest<'_>) -> Option<ConnectResponse> {
        let mut out = BytesMut::new();
        frame::put(&mut out, |out| request.encode(out));
        self.stream.write_all(&out).await.unwrap();
        let response = ConnectResponse::decode(&self.message().await?).unwrap();
        self.session = response.session_id;
        self.password = response.password;
        Some(response)
    }

    /// Returns `None` at the end of the connection.
    async fn message(&mut self) -> Option<Bytes> {
        loop {
            if let Some(message) = frame::take(&mut self.received, usize::MAX).unwrap() {
                return Some(message);
            }
            let read = tokio::time::timeout(TIMEOUT, self.stream.read_buf(&mut self.received)).await.unwrap();
            if read.unwrap_or(0) == 0 {
                return None;
            }
        }
    }

    fn encode(&mut self, request: &Request<'_>, out: &mut BytesMut) {
        self.xid += 1;
        frame::put(out, |out| {
            RequestHeader { xid: self.xid, opcode: request.opcode().number() }.encode(out);
            request.encode(out);
        });
    }

    async fn send(&mut self, requests: &[Request<'_>]) {
        let mut out = BytesMut::new();
        requests.iter().for_each(|request| self.encode(request, &mut out));
        self.stream.write_all(&out).await.unwrap();
    }

    /// Returns the next reply or notification as text, with ZooKeeper's numbers for errors (`KeeperException.Code`) and
    /// events (`Watcher.Event.EventType`). `opcode` is that of the request, and has no effect on a notification.
    async fn receive(&mut self, opcode: OpCode) -> String {
        let message = loop {
            let Some(message) = self.message().await else { return "closed".to_owned() };
            // The pings of this client have other xids than those that the server makes in its place.
            if !message.starts_with(&quorate_jute::response::PING_XID.to_be_bytes()) {
                break message;
            }
        };
        let mut reader = Reader::new(&message);
        let header = ReplyHeader::decode(&mut reader).unwrap();
        if header.xid == -1 {
            let Notification { kind, path } = Notification::decode(&mut reader).unwrap();
            return format!("event {kind} {}", path.to_str());
        }
        if header.error != 0 {
            assert!(reader.rest().is_empty(), "nothing follows an error");
            return format!("error {}", header.error);
        }
        let text = match Response::decode(opcode, &mut reader).unwrap() {
            Response::Stat(stat) => format!("version {} children {}", stat.version, stat.num_children),
            Response::Data(data, _) => format!("{:?}", data.map(String::from_utf8_lossy)),
            Response::Children(names, stat) => format!("{names:?} cversion {}", stat.cversion),
            Response::Created(path, _) => format!("{path:?}"),
            Response::Multi(results) => results.iter().map(describe).collect::<Vec<_>>().join(" "),
            other => format!("{other:?}"),
        };
        assert!(reader.rest().is_empty(), "nothing follows {text}");
        text
    }

    /// Sends a request, and returns the next reply or notification as text.
    async fn call(&mut self, request: Request<'_>) -> String {
        self.send(std::slice::from_ref(&request)).await;
        self.receive(request.opcode()).await
    }
}

fn describe(result: &OpResult<'_>) -> String {
    match result {
        OpResult::Changed(stat) => format!("version {}", stat.version),
        OpResult::Created(path, _) => format!("{path:?}"),
        OpResult::Data(data, _) => format!("{:?}", data.map(String::from_utf8_lossy)),
        other => format!("{other:?}"),
    }
}

const OPEN: Acl<'static> =
    Acl { perms: 31, scheme: quorate_jute::Text(Some(b"world")), id: quorate_jute::Text(Some(b"anyone")) };

/// `flags` is ZooKeeper's number of the mode: 0 persistent, 1 ephemeral, 2 persistent sequential, 3 ephemeral
/// sequential, 4 container.
fn create<'a>(path: &'a str, flags: i32) -> Request<'a> {
    let acl = Some(vec![OPEN]);
    Request::Create(Create { opcode: OpCode::Create, path: path.into(), data: Some(b"x"), acl, flags, ttl_ms: 0 })
}

fn get(path: &str, watch: bool) -> Request<'_> {
    Request::GetData { path: path.into(), watch }
}

fn set<'a>(path: &'a str, data: &'a [u8], version: i32) -> Request<'a> {
    Request::SetData { path: path.into(), data: Some(data), version }
}

#[tokio::test]
async fn client_can_create_read_watch_and_change_znodes() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut first_client = server.connect().await;
    let mut second_client = server.connect().await;
    assert_eq!(first_client.call(create("/a", 0)).await, "Path(\"/a\")");
    assert_eq!(first_client.call(create("/a", 0)).await, "error -110");
    assert_eq!(first_client.call(get("/a", true)).await, "Some(\"x\")");
    assert_eq!(
        first_client.call(Request::GetChildren { path: "/a".into(), watch: true, with_stat: true }).await,
        "[] cversion 0"
    );
    assert_eq!(second_client.call(create("/a/b-", 3)).await, "Path(\"/a/b-0000000000\")");
    assert_eq!(second_client.call(set("/a", b"y", 7)).await, "error -103");
    assert_eq!(second_client.call(set("/a", b"y", 0)).await, "version 1 children 1");
    assert_eq!(first_client.receive(OpCode::Ping).await, "event 4 /a");
    assert_eq!(first_client.receive(OpCode::Ping).await, "event 3 /a");
    assert_eq!(first_client.call(get("/a", false)).await, "Some(\"y\")");
    // The ephemeral znode is deleted with its session, before the reply.
    assert_eq!(second_client.call(Request::CloseSession).await, "Empty");
    assert_eq!(second_client.receive(OpCode::Ping).await, "closed");
    assert_eq!(
        first_client.call(Request::GetChildren { path: "/a".into(), watch: false, with_stat: true }).await,
        "[] cversion 2"
    );
    assert_eq!(first_client.call(Request::Exists { path: "/no".into(), watch: true }).await, "error -101");
    assert_eq!(first_client.call(create("/no", 0)).await, "event 1 /no");
    assert_eq!(first_client.receive(OpCode::Create).await, "Path(\"/no\")");
    server.stop().await;
}

#[tokio::test]
async fn replies_have_the_order_of_requests() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut client = server.connect().await;
    let auth = Request::Auth { kind: 0, scheme: "digest".into(), credentials: Some(b"a:b") };
    // For an invalid path, `SetData` has the error -8 (`BadArguments`), and a read -101 (`NoNode`).
    let requests =
        [create("/a", 0), auth, Request::WhoAmI, get("/a", false), set("a", b"", 0), Request::Ping, get("b", false)];
    client.send(&requests).await;
    let mut replies = Vec::new();
    for request in &requests {
        replies.push(client.receive(request.opcode()).await);
    }
    let who = "Identities([(\"ip\", \"127.0.0.1\"), (\"digest\", \"a\")])";
    assert_eq!(replies, ["Path(\"/a\")", "Empty", who, "Some(\"x\")", "error -8", "Empty", "error -101"]);
    server.stop().await;
}

#[tokio::test]
async fn multi_succeeds_or_names_failed_operation() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut client = server.connect().await;
    let check = |path: &'static str, version| Request::Check { path: path.into(), version };
    let valid = vec![create("/m", 0), create("/m/s-", 2), set("/m", b"z", 0), check("/m", 1)];
    assert_eq!(client.call(Request::Multi(valid)).await, "Path(\"/m\") Path(\"/m/s-0000000000\") version 1 Checked");
    let failed = vec![create("/n", 0), check("/m", 9), create("/o", 0)];
    assert_eq!(client.call(Request::Multi(failed)).await, "Error(0) Error(-103) Error(-2)");
    let refused = vec![create("/n", 0), create("n", 0)];
    assert_eq!(client.call(Request::Multi(refused)).await, "Error(0) Error(-8)");
    assert_eq!(client.call(Request::Exists { path: "/n".into(), watch: false }).await, "error -101");
    assert_eq!(client.call(Request::Multi(Vec::new())).await, "");
    let read = vec![get("/m", false), get("/n", false), get("n", false)];
    assert_eq!(client.call(Request::MultiRead(read)).await, "Some(\"z\") Error(-101) Error(-101)");
    server.stop().await;
}

#[tokio::test]
async fn session_moves_only_with_its_password() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut first = server.connect().await;
    assert_eq!(first.call(create("/e", 1)).await, "Path(\"/e\")");
    let mut other = Client::open(server.address).await;
    let refused = other.attach(first.session, &[7; 16], Zxid::ZERO).await.unwrap();
    assert_eq!(refused, ConnectResponse::expired(Some(false)));
    assert_eq!(other.receive(OpCode::Ping).await, "closed");
    assert_eq!(first.call(Request::Ping).await, "Empty");

    let mut second = Client::open(server.address).await;
    let granted = second.attach(first.session, &first.password, Zxid(1)).await.unwrap();
    assert_eq!((granted.session_id, granted.timeout_ms), (first.session, 10_000));
    assert_eq!(first.receive(OpCode::Ping).await, "closed");
    assert_eq!(second.call(get("/e", false)).await, "Some(\"x\")");
    server.stop().await;
}

#[tokio::test]
async fn identities_at_the_time_of_an_event_decide_who_gets_it() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let auth = || Request::Auth { kind: 0, scheme: "digest".into(), credentials: Some(b"a:b") };
    let mut owner = server.connect().await;
    let mut other = server.connect().await;
    let mut creator = server.connect().await;
    for client in [&mut owner, &mut other] {
        assert_eq!(client.call(Request::Exists { path: "/n".into(), watch: true }).await, "error -101");
    }
    for client in [&mut owner, &mut creator] {
        assert_eq!(client.call(auth()).await, "Empty");
    }
    let acl = Some(vec![Acl { perms: 31, scheme: "auth".into(), id: "".into() }]);
    let private = Create { opcode: OpCode::Create, path: "/n".into(), data: None, acl, flags: 0, ttl_ms: 0 };
    assert_eq!(creator.call(Request::Create(private)).await, "Path(\"/n\")");
    assert_eq!(owner.call(Request::Ping).await, "event 1 /n");
    assert_eq!(other.call(Request::Ping).await, "Empty");
    server.stop().await;
}

#[tokio::test]
async fn session_expires_if_the_ensemble_has_lost_what_its_client_has_seen() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut client = server.connect().await;
    let mut other = server.connect().await;
    assert_eq!(client.call(create("/e", 1)).await, "Path(\"/e\")");
    // Only the right password ends the session, and with it the ephemeral.
    for (session, password, ephemeral) in [
        (0, client.password, "version 0 children 0"),
        (0x0100_0000_0000_0007, client.password, "version 0 children 0"),
        (client.session, [7; 16], "version 0 children 0"),
        (client.session, client.password, "error -101"),
    ] {
        let mut ahead = Client::open(server.address).await;
        let response = ahead.attach(session, &password, Zxid(1 << 40)).await;
        assert_eq!(response, Some(ConnectResponse::expired(Some(false))), "{session:x}");
        assert_eq!(other.call(Request::Exists { path: "/e".into(), watch: false }).await, ephemeral, "{session:x}");
    }
    // Java's numbers are signed: this zxid is -1, and precedes all others.
    let mut negative = Client::open(server.address).await;
    let response = negative.attach(other.session, &other.password, Zxid(u64::MAX)).await.unwrap();
    assert_eq!(response.session_id, other.session);
    server.stop().await;
}

#[tokio::test]
async fn watch_restored_with_a_negative_zxid_reports_the_last_change() {
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut client = server.connect().await;
    assert_eq!(client.call(create("/a", 0)).await, "Path(\"/a\")");
    let relative_zxid = Zxid(-1_i64 as u64);
    let data = vec!["/a".into()];
    let watches = quorate_jute::request::SetWatches { relative_zxid, data, ..Default::default() };
    assert_eq!(client.call(Request::SetWatches(watches)).await, "event 3 /a");
    assert_eq!(client.receive(OpCode::SetWatches).await, "Empty");
    server.stop().await;
}

#[tokio::test]
async fn any_number_of_requests_may_wait_for_replies() {
    const REQUESTS: usize = 12_000;
    let server = TestServer::start(ZooKeeperSettings::default()).await;
    let mut client = server.connect().await;
    client.send(&vec![create("/a-", 2); REQUESTS]).await;
    for number in 0..REQUESTS {
        assert_eq!(client.receive(OpCode::Create).await, format!("Path(\"/a-{number:010}\")"));
    }
    server.stop().await;
}

#[tokio::test]
async fn invalid_requests_end_only_their_connection() {
    let server = TestServer::start(ZooKeeperSettings {
        zookeeper_connections_per_address: Some(4),
        ..ZooKeeperSettings::default()
    })
    .await;
    let mut unaffected = server.connect().await;
    let mut unknown = server.connect().await;
    let mut out = BytesMut::new();
    frame::put(&mut out, |out| RequestHeader { xid: 9, opcode: 20 }.encode(out));
    unknown.stream.write_all(&out).await.unwrap();
    assert_eq!(unknown.receive(OpCode::Ping).await, "error -6");
    assert_eq!(unknown.receive(OpCode::Ping).await, "closed");

    let mut malformed = server.connect().await;
    let mut out = BytesMut::new();
    frame::put(&mut out, |out| {
        RequestHeader { xid: 9, opcode: OpCode::GetData.number() }.encode(out);
        out.extend_from_slice(&[0x7f; 4]);
    });
    malformed.stream.write_all(&out).await.unwrap();
    assert_eq!(malformed.receive(OpCode::Ping).await, "error -5");
    assert_eq!(malformed.call(Request::Ping).await, "Empty");
    malformed.stream.write_all(&[0x7f, 0, 0, 0]).await.unwrap();
    assert_eq!(malformed.receive(OpCode::Ping).await, "closed");
    // If the server closed the connection with unread bytes, the client would get an error instead of the end.
    let too_long = [&[0x7f, 0, 0, 0][..], &[0; 500_000]].concat();
    for mut client in [server.connect().await, Client::open(server.address).await] {
        client.stream.write_all(&too_long).await.unwrap();
        assert_eq!(client.stream.read(&mut [0; 9]).await.unwrap(), 0);
    }

    let mut refused = server.connect().await;
    let auth = Request::Auth { kind: 0, scheme: "nonsense".into(), credentials: None };
    assert_eq!(refused.call(auth).await, "error -115");
    assert_eq!(refused.receive(OpCode::Ping).await, "closed");
    assert_eq!(unaffected.call(Request::Ping).await, "Empty");
    let _others = [server.connect().await, server.connect().await, server.connect().await];
    assert_eq!(Client::open(server.address).await.attach(0, &[0; 16], Zxid::ZERO).await, None, "at the limit");
    server.stop().await;
}
