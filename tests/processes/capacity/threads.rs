//! API threads: connections are spread over them, and clients on different threads see one order.

use futures_util::future::join_all;
use quorate_client::{Access, Client, Reason, TenantLimits};
use quorate_jute::response::NOTIFICATION_XID;
use quorate_jute::{Reader, ReplyHeader, Request};
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{Gateway, RestClient, Server, ServerOptions, WAIT_MAX, quorate_command};

use crate::security::auth_files::AuthFiles;

const THREADS: usize = 4;

const OPERATOR: &str = "--subject operator --scope cluster:admin,znode:read,znode:write";

fn start(files: Option<&AuthFiles>) -> Server {
    let mut arguments = files.map(AuthFiles::server_arguments).unwrap_or_default();
    arguments.extend([format!("--threads={THREADS}"), "--zookeeper-connections-per-address=0".to_owned()]);
    Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
}

fn builder(server: &Server) -> quorate_client::Builder {
    Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX)
}

async fn connect(server: &Server) -> Connection {
    Connection::connect(server.address("zookeeper").parse().unwrap(), &Connection::new_session(30_000)).await.unwrap().0
}

/// Sends a request. Returns the header of the next message; `None` if the connection ends.
async fn call(connection: &mut Connection, request: &Request<'_>) -> Option<ReplyHeader> {
    connection.push(1, request);
    connection.flush().await.ok()?;
    next_header(connection).await
}

async fn next_header(connection: &mut Connection) -> Option<ReplyHeader> {
    Some(ReplyHeader::decode(&mut Reader::new(&connection.message().await.ok()??)).unwrap())
}

/// The times of the API threads in the metrics.
async fn busy_seconds(rest: &RestClient) -> Vec<f64> {
    let metrics = String::from_utf8(rest.get("/metrics").await.unwrap().body.to_vec()).unwrap();
    let times = metrics.lines().filter_map(|line| line.strip_prefix("quorate_thread_busy_seconds_total{thread=\"api-"));
    times.map(|line| line.split_once(' ').unwrap().1.parse().unwrap()).collect()
}

/// Asserts that each API thread works for some of many clients.
async fn assert_spread<C>(api: &str, rest: &RestClient, connect: impl AsyncFn() -> C, call: impl AsyncFn(&mut C)) {
    let mut clients = join_all((0..4 * THREADS).map(|_| connect())).await;
    let before = busy_seconds(rest).await;
    for _ in 0..100 {
        join_all(clients.iter_mut().map(|client| call(client))).await;
    }
    let added: Vec<f64> = busy_seconds(rest).await.iter().zip(before).map(|(after, before)| after - before).collect();
    assert!(added.len() == THREADS && added.iter().all(|seconds| *seconds > 0.000_5), "{api}: {added:?}");
}

#[tokio::test]
async fn each_api_uses_all_threads() {
    let server = start(None);
    let get = async |client: &mut Client| drop(client.get("/").await.unwrap());
    assert_spread("gRPC", &server.rest(), async || builder(&server).build(), get).await;
    let ping = async |connection: &mut Connection| assert!(call(connection, &Request::Ping).await.is_some());
    assert_spread("ZooKeeper", &server.rest(), async || connect(&server).await, ping).await;
    let get = async |rest: &mut RestClient| assert!(rest.get("/v1/znodes/").await.unwrap().status.is_success());
    assert_spread("HTTP", &server.rest(), async || server.rest(), get).await;
    let gateway = Gateway::start(&[server.address("grpc")], &[&format!("--threads={THREADS}")]);
    assert_spread("gateway", &gateway.rest(), async || gateway.rest(), get).await;
}

#[test]
fn too_many_threads_are_refused() {
    let output = quorate_command().args(["serve", "--check", "--threads=65"]).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("threads cannot be 65: the maximum is 64"), "{output:?}");
}

#[tokio::test]
async fn event_precedes_the_reply_that_shows_its_change() {
    let server = start(None);
    let writer = builder(&server).build();
    writer.create("/a", "").await.unwrap();
    let mut readers = join_all((0..2 * THREADS).map(|_| connect(&server))).await;
    let [watch, get] = [true, false].map(|watch| Request::GetData { path: "/a".into(), watch });
    for _ in 0..200 {
        let watched = join_all(readers.iter_mut().map(|reader| call(reader, &watch))).await;
        let reads = readers.iter_mut().zip(watched).map(async |(reader, watched)| {
            while let header = call(reader, &get).await.unwrap()
                && header.xid != NOTIFICATION_XID
            {
                assert_eq!(header.zxid, watched.unwrap().zxid, "a reply shows the change before its event");
            }
            next_header(reader).await.unwrap();
        });
        tokio::join!(join_all(reads), writer.set("/a", "").into_future()).1.unwrap();
    }
}

/// The server wakes connections in batches after a revocation, so the last ones get a request before that.
#[tokio::test]
async fn no_request_begins_after_its_token_is_revoked() {
    let files = AuthFiles::create();
    let server = start(Some(&files));
    let token = files.mint("--subject alice --scope super");
    let operator = builder(&server).token(files.mint(OPERATOR)).build();
    operator.create("/a", "").await.unwrap();
    let login = Request::Auth { kind: 0, scheme: "jwt".into(), credentials: Some(token.as_bytes()) };
    let mut connections = Vec::new();
    for _ in 0..400 {
        let mut connection = connect(&server).await;
        assert_eq!(call(&mut connection, &login).await.unwrap().error, 0);
        connections.push(connection);
    }
    let client = builder(&server).token(token.as_str()).build();
    let version = client.set("/a", "").await.unwrap().stat.version;

    operator.revoke_tokens().subject("local/alice").await.unwrap();
    let set = Request::SetData { path: "/a".into(), data: None, version: -1 };
    let sets = join_all(connections.iter_mut().rev().take(THREADS).map(|connection| call(connection, &set)));
    let (replies, refused) = tokio::join!(sets, client.set("/a", "").into_future());
    assert!(replies.iter().all(Option::is_none), "{replies:?}");
    assert_eq!(refused.unwrap_err().reason(), Reason::AuthFailed);
    assert_eq!(operator.set("/a", "").await.unwrap().stat.version, version + 1);
}

#[tokio::test]
async fn threads_of_a_gateway_do_not_use_up_the_streams_of_a_tenant() {
    let files = AuthFiles::create();
    let server = start(Some(&files));
    let mut limits = TenantLimits::default();
    limits.streams = Some(2);
    builder(&server).token(files.mint(OPERATOR)).build().create_tenant("shop").limits(limits).await.unwrap();
    let gateway = Gateway::start(&[server.address("grpc")], &["--tokens", &format!("--threads={THREADS}")]);
    let token = files.mint("--subject alice --tenant shop");
    for rest in [server.rest(), gateway.rest()] {
        let clients: Vec<_> = (0..2 * THREADS).map(|_| rest.with_token(&token)).collect();
        for client in &clients {
            for response in [client.put("/v1/znodes/a", "").await.unwrap(), client.get("/v1/znodes/a").await.unwrap()] {
                assert!(response.status.is_success(), "{response:?}");
            }
        }
    }
}

#[tokio::test]
async fn stopping_server_tells_the_clients_of_all_threads_the_truth() {
    let mut server = start(None);
    let write_until_stopped = async |number: usize| {
        let access = [Access::Unary, Access::Channel][number / THREADS % 2];
        let client = builder(&server).access(access).fail_fast(true).idempotent_writes(false).build();
        for count in 0.. {
            if (number, count) == (0, 50) {
                server.terminate();
            }
            if let Err(error) = client.create(format!("/{number}-{count}"), "").await {
                return (count, error);
            }
        }
        unreachable!("the server stops");
    };
    let ends = join_all((0..4 * THREADS).map(write_until_stopped)).await;
    server.wait_for_success();
    assert!(!server.log().contains("closing unfinished connections"), "a task was not woken");
    server.restart();
    let client = builder(&server).build();
    for (number, (count, error)) in ends.into_iter().enumerate() {
        let exists = async |count| client.get(format!("/{number}-{count}")).await.is_ok();
        assert!(!join_all((0..count).map(exists)).await.contains(&false), "a write of {number} is lost");
        assert!(!exists(count).await, "{number}-{count} was applied, and got {error}");
    }
}
