//! A panic in the work for one client costs that request or connection, and any other panic aborts the process. The
//! panics come from the fail points of `quorate_net::panics`, which only debug builds have.

use std::os::unix::process::ExitStatusExt as _;
use std::time::Duration;

use bytes::Bytes;
use futures_util::TryStreamExt as _;
use futures_util::future::join_all;
use http::{Method, Request, StatusCode};
use quorate_client::recipes::{Guard, Lock};
use quorate_client::{Client, Reason, Session};
use quorate_jute::Request as ZooKeeperRequest;
use quorate_proto::v1;
use quorate_proto::v1::channel_item::Item;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::channel_reply::Result as Outcome;
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{
    Gateway, RestClient, Server, ServerOptions, SseReader, WAIT_MAX, free_address, http2, wait,
};
use rustix::process::Signal;
use serde_json::json;
use tonic_types::StatusExt as _;

use super::grpc_client::GrpcClient;
use crate::security::auth_files::server_arguments;
use crate::security::tokens::issuer::Issuer;

const FAIL_POINTS: (&str, &str) = ("QUORATE_TEST_FAIL_POINTS", "1");

/// Without API threads, the clients share the thread of the driver.
const THREADS: [&str; 2] = ["0", "3"];

fn start_server(threads: &str, mut arguments: Vec<String>) -> Server {
    arguments.extend(["--threads".to_owned(), threads.to_owned()]);
    let environment = vec![(FAIL_POINTS.0.to_owned(), FAIL_POINTS.1.to_owned())];
    Server::start_with(ServerOptions { arguments, environment, ..ServerOptions::default() })
}

fn client_of(server: &Server) -> Client {
    Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build()
}

/// Data that trips a fail point, and is large enough to hold a reservation in the pool meanwhile.
fn large_value(fail_point: &str) -> Bytes {
    format!("{fail_point}{}", "x".repeat(500_000)).into()
}

/// Another client, with a lock and with a watch that does not resume by itself.
struct Bystander {
    session: Session,
    guard: Guard,
    rest: RestClient,
    events: SseReader,
}

impl Bystander {
    async fn arrive(server: &Server, rest: RestClient) -> Bystander {
        let session = client_of(server).open_session(Duration::from_secs(40)).await.unwrap();
        let guard = Lock::new(&session, "/lock").acquire().await.unwrap();
        session.create("/watched", "").await.unwrap();
        let events = rest.events("/v1/watch?path=/watched", None).await.unwrap();
        Bystander { session, guard, rest, events }
    }

    /// Checks that the lock is held, that the watch works, and that nothing is left of the requests that have panicked.
    async fn check(mut self) {
        let fenced = self.session.multi().add(self.guard.fence().check()).add(self.session.set("/watched", "new"));
        fenced.await.unwrap().into_result().unwrap();
        while wait::on("an event", self.events.next()).await.unwrap().expect("the watch goes on").event != "changed" {}
        drop(self.events);
        // The one active request is that for the metrics.
        for (name, idle) in [("pool_held_bytes", 0), ("pool_waiting", 0), ("gateway_requests_active", 1)] {
            wait::until(name, async || self.rest.metric(&format!("quorate_{name}")).await == idle).await;
        }
    }
}

/// A panic closes its connection while it unwinds, and is logged and counted after that.
async fn wait_for_panics(rest: &RestClient, count: u64) {
    wait::until("the panics", async || rest.metric("quorate_panics_total").await == count).await;
}

/// Checks that the log has these panics, and no other bug.
fn assert_logged(bugs: &[String], fail_points: &[&str]) {
    let is_of = |line: &str, name: &str| line.contains("panicked at") && line.contains(&format!("fail point {name}"));
    for name in fail_points {
        assert!(bugs.iter().any(|line| is_of(line, name) && line.contains("ERROR")), "no {name} in {bugs:#?}");
    }
    let is_expected =
        |line: &String| line.contains("request failed") || fail_points.iter().any(|name| is_of(line, name));
    assert!(bugs.iter().all(is_expected), "{bugs:#?}");
}

#[tokio::test]
async fn panic_in_a_grpc_handler_ends_only_its_call() {
    for threads in THREADS {
        let mut server = start_server(threads, Vec::new());
        let bystander = Bystander::arrive(&server, server.rest()).await;
        let mut grpc = GrpcClient::connect(&server).await;
        for (path, data) in [("/refused", large_value("panic-in-request")), ("/panic-in-reply", Bytes::new())] {
            let create = v1::CreateRequest { path: path.to_owned(), data: Some(data), ..Default::default() };
            let status = grpc.znodes.create(create).await.unwrap_err();
            assert_eq!(status.code(), tonic::Code::Internal, "{status}");
            assert_eq!(status.get_details_error_info().unwrap().metadata["maybe_applied"], "true");
        }
        grpc.set("/panic-in-reply", b"the write was applied".into()).await;
        assert_eq!(server.rest().metric("quorate_panics_total").await, 2);

        // The library sends its calls on a Channel.
        let client = client_of(&server);
        let error = client.create("/panic-in-reply-on-a-channel", "").await.unwrap_err();
        assert_eq!((error.reason(), error.maybe_applied()), (Reason::Internal, true), "{error:?}");
        client.get("/panic-in-reply-on-a-channel").await.unwrap();

        bystander.check().await;
        assert_logged(&server.take_bugs(), &["panic-in-request", "/panic-in-reply"]);
    }
}

#[tokio::test]
async fn panic_in_an_operation_leaves_its_channel_open() {
    let mut server = start_server("3", Vec::new());
    let mut grpc = GrpcClient::connect(&server).await;
    let mut send = async |operations: Vec<Operation>| {
        let numbered = |(operation, id)| v1::ChannelOperation { id, operation: Some(operation), timeout_ms: 0 };
        let operations = operations.into_iter().zip(1..).map(numbered).collect();
        let request = v1::ChannelRequest { operations, ..Default::default() };
        let responses = grpc.sessions.channel(tokio_stream::once(request)).await?.into_inner();
        wait::on("the end of the Channel", responses.map_ok(|response| response.items).try_concat()).await
    };
    let create = |path: &str, data: &'static str| {
        Operation::Create(v1::CreateRequest { path: path.to_owned(), data: Some(data.into()), ..Default::default() })
    };
    let operations = vec![create("/a", "panic-in-request"), create("/panic-in-reply", ""), create("/b", "")];
    let outcomes = send(operations).await.unwrap().into_iter().map(|item| match item.item {
        Some(Item::Reply(v1::ChannelReply { result: Some(Outcome::Error(error)), .. })) => Err(error.reason()),
        Some(Item::Reply(reply)) => Ok(reply.id),
        other => panic!("{other:?}"),
    });
    let failed = Err(v1::ErrorReason::Internal);
    assert_eq!(outcomes.collect::<Vec<_>>(), [failed, failed, Ok(3)]);

    // A watch has state in the handler, so its panic ends the stream.
    let watch = Operation::Watch(v1::WatchCreate { path: "/panic-in-watch".to_owned(), ..Default::default() });
    assert_eq!(send(vec![watch]).await.unwrap_err().code(), tonic::Code::Internal);
    assert_logged(&server.take_bugs(), &["panic-in-request", "/panic-in-reply", "/panic-in-watch"]);
}

#[tokio::test]
async fn panic_in_a_rest_request_fails_no_other_request() {
    for threads in THREADS {
        let mut server = start_server(threads, Vec::new());
        let bystander = Bystander::arrive(&server, server.rest()).await;
        panic_over_http(&server.rest(), server.address("http")).await;
        // Both requests to the middleware have to be logged before the log is taken.
        wait::until("the log", async || server.log().matches("fail point /panic-in-middleware").count() == 2).await;
        bystander.check().await;
        let fail_points = ["panic-in-request", "/panic-in-reply", "panic-in-route", "/panic-in-middleware"];
        assert_logged(&server.take_bugs(), &fail_points);
    }
}

#[tokio::test]
async fn panic_in_a_separate_gateway_fails_no_other_request() {
    for threads in THREADS {
        let mut server = start_server(threads, Vec::new());
        let mut gateway = Gateway::start_with(&[server.address("grpc")], &["--threads", threads], &[FAIL_POINTS]);
        let bystander = Bystander::arrive(&server, gateway.rest()).await;
        panic_over_http(&gateway.rest(), gateway.address()).await;
        wait_for_panics(&gateway.rest(), 3).await;
        assert_eq!(server.rest().metric("quorate_panics_total").await, 2, "the gateway has repeated a request");
        bystander.check().await;
        assert_logged(&gateway.take_bugs(), &["panic-in-route", "/panic-in-middleware"]);
        assert_logged(&server.take_bugs(), &["panic-in-request", "/panic-in-reply"]);
    }
}

async fn panic_over_http(rest: &RestClient, address: &str) {
    for (path, body) in [
        ("/refused", large_value("panic-in-route")),
        ("/refused", "panic-in-request".into()),
        ("/panic-in-reply", Bytes::new()),
    ] {
        // These share a Channel with the request that panics, and each has to be applied exactly once.
        let create_sequential = async |_| {
            let target = "/v1/znodes/others/n-?mode=sequential&parents=true";
            assert_eq!(rest.send(Method::POST, target, &[], "").await.unwrap().status, StatusCode::CREATED);
        };
        let target = format!("/v1/znodes{path}");
        let panicking = rest.send(Method::POST, &target, &[], body);
        let (response, _) = tokio::join!(panicking, join_all((0..20).map(create_sequential)));
        let problem = response.unwrap().json();
        assert_eq!([&problem["code"], &problem["maybe_applied"]], [&json!("INTERNAL"), &json!(true)], "{problem}");
    }
    assert_eq!(rest.get("/v1/children/others").await.unwrap().json()["children"].as_array().unwrap().len(), 60);
    assert_eq!(rest.get("/v1/znodes/panic-in-reply").await.unwrap().status, StatusCode::OK);

    // Outside of a route, a panic costs an HTTP/1 connection or an HTTP/2 stream.
    assert!(rest.get("/panic-in-middleware").await.is_err());
    let (mut requests, _connection) = http2::connect(address, &h2::client::Builder::new()).await;
    let head = Request::get("http://localhost/panic-in-middleware").body(()).unwrap();
    assert!(wait::on("the end of the stream", requests.send_request(head, true).unwrap().0).await.is_err());
}

#[tokio::test]
async fn panic_in_a_zookeeper_request_closes_only_its_connection() {
    for threads in THREADS {
        let mut server = start_server(threads, Vec::new());
        let bystander = Bystander::arrive(&server, server.rest()).await;
        let address = server.address("zookeeper").parse().unwrap();
        let (mut connection, _) = Connection::connect(address, &Connection::new_session(40_000)).await.unwrap();
        let data = large_value("panic-in-request");
        connection.push(1, &ZooKeeperRequest::SetData { path: "/watched".into(), data: Some(&data), version: -1 });
        connection.flush().await.unwrap();
        assert_eq!(wait::on("the end of the connection", connection.message()).await.unwrap(), None);

        let (_, granted) = Connection::connect(address, &Connection::new_session(40_000)).await.unwrap();
        assert!(granted.is_some());
        wait_for_panics(&server.rest(), 1).await;
        bystander.check().await;
        wait::until("all permits", async || server.rest().metric("quorate_connections").await == 0).await;
        assert_logged(&server.take_bugs(), &["panic-in-request"]);
    }
}

#[tokio::test]
async fn panic_over_a_token_is_contained_in_each_api_and_cannot_flood_the_log() {
    const TOKEN: &str = "panic-in-token";
    const REPETITIONS: usize = 100;
    let issuer = Issuer::new(&["znode:read", "znode:write", "cluster:read"]);
    for threads in THREADS {
        let mut server = start_server(threads, server_arguments(&issuer.auth_file()));
        let bystander = Bystander::arrive(&server, server.rest()).await;

        let client = Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).token(TOKEN);
        assert_eq!(client.build().get("/").await.unwrap_err().reason(), Reason::Internal);
        let address = server.address("zookeeper").parse().unwrap();
        let (mut connection, _) = Connection::connect(address, &Connection::new_session(40_000)).await.unwrap();
        connection
            .push(-4, &ZooKeeperRequest::Auth { kind: 0, scheme: "jwt".into(), credentials: Some(TOKEN.as_bytes()) });
        connection.flush().await.unwrap();
        assert_eq!(wait::on("the end of the connection", connection.message()).await.unwrap(), None);
        // The gateway of a server has the token verified in the task of a Channel.
        let rest = server.rest().with_token(TOKEN);
        for response in join_all((0..REPETITIONS).map(|_| rest.get("/v1/znodes/"))).await {
            assert_eq!(response.unwrap().reason(), "INTERNAL");
        }

        assert!(server.rest().metric("quorate_panics_total").await > REPETITIONS as u64);
        bystander.check().await;
        let bugs = server.take_bugs();
        assert_logged(&bugs, &[TOKEN]);
        assert!(bugs.iter().filter(|line| line.contains("panicked at")).count() < REPETITIONS / 2, "{bugs:#?}");
    }
}

#[tokio::test]
async fn panic_in_the_driver_aborts_the_server() {
    for threads in THREADS {
        let mut server = start_server(threads, Vec::new());
        // A contained panic leaves nothing behind on its thread.
        assert!(server.rest().get("/panic-in-middleware").await.is_err());
        wait_for_panics(&server.rest(), 1).await;
        assert_logged(&server.take_bugs(), &["/panic-in-middleware"]);
        assert!(server.rest().put("/v1/znodes/panic-in-driver", "").await.is_err());
        assert_aborted(&mut server, "/panic-in-driver");
    }
}

#[tokio::test]
async fn panic_in_the_task_of_a_peer_aborts_the_server() {
    let peer = free_address().to_string();
    let arguments = ["--server-id", "1", "--member", &format!("1={peer},2={}", free_address())].map(str::to_owned);
    let mut server = start_server("0", arguments.into());
    let (mut requests, _connection) = http2::connect(&peer, &h2::client::Builder::new()).await;
    let head = Request::post("http://localhost/panic-in-peer").header("content-type", "application/grpc");
    let _stream = requests.send_request(head.body(()).unwrap(), false).unwrap();
    wait::until("the end of the server", async || !server.is_alive()).await;
    assert_aborted(&mut server, "/panic-in-peer");
}

fn assert_aborted(server: &mut Server, fail_point: &str) {
    assert_eq!(server.wait_for_exit().signal(), Some(Signal::ABORT.as_raw()));
    assert!(server.log().contains(&format!("\nfail point {fail_point}\n")), "{}", server.log());
    assert_eq!(server.take_bugs().len(), 1);
}

#[tokio::test]
#[should_panic(expected = "has shown a bug")]
async fn contained_panic_fails_a_test_that_does_not_expect_it() {
    let server = start_server("3", Vec::new());
    assert_eq!(server.rest().put("/v1/znodes/a", "panic-in-route").await.unwrap().reason(), "INTERNAL");
}
