//! The Rust client behind real proxies: it uses Channels where they pass, and otherwise unary calls, in the same order.

use futures_util::future::try_join_all;
use quorate_client::{Client, CreateMode, Reason, SessionState};
use quorate_tests::harness::{Proxy, Server, WAIT_MAX};

const WRITES: u64 = 50;

#[tokio::test]
async fn uses_channels_where_they_pass() {
    check("nginx", true).await;
    check("envoy", true).await;
}

#[tokio::test]
async fn makes_unary_calls_if_a_proxy_rejects_channels() {
    check("nginx-unary", false).await;
}

#[tokio::test]
async fn makes_unary_calls_if_a_proxy_buffers_channels() {
    check("envoy-buffering", false).await;
}

#[tokio::test]
async fn unary_calls_continue_if_a_proxy_also_chooses_a_dead_server() {
    let [mut dead, live] = [Server::start(), Server::start()];
    dead.kill();
    let proxy = Proxy::start("envoy-no-retries", &[live.address("grpc"), dead.address("grpc")]);
    let client = Client::builder().addresses([proxy.address()]).build();
    let session = client.open_session(WAIT_MAX).await.unwrap();
    let create = |_| session.create("/j-", "").mode(CreateMode::EphemeralSequential).into_future();
    let created = try_join_all((0..WRITES).map(create)).await.unwrap();
    let paths: Vec<String> = created.into_iter().map(|created| created.path).collect();
    assert!(paths.is_sorted_by(|earlier, later| earlier < later), "{paths:?}");
    let read = try_join_all((0..WRITES).map(|_| client.get("/").into_future())).await.unwrap();
    let counts: Vec<u64> = read.iter().map(|root| root.stat.num_children.into()).collect();
    assert_eq!(counts, [WRITES + 1; WRITES as usize], "each write is applied once");
    assert_eq!(session.state(), SessionState::Connected);
}

async fn check(kind: &str, passes_channels: bool) {
    let server = Server::start();
    let proxy = Proxy::start(kind, &[server.address("grpc")]);
    let client = Client::builder().addresses([proxy.address()]).build();
    client.create("/jobs", "").await.unwrap();
    assert_eq!(client.get("/missing").await.unwrap_err().reason(), Reason::NoNode);

    let session = client.open_session(WAIT_MAX).await.unwrap();
    let create = |_| session.create("/jobs/j-", "").mode(CreateMode::EphemeralSequential).into_future();
    // The read starts before any write has its reply.
    let (created, listed) = tokio::join!(biased; try_join_all((0..WRITES).map(create)), session.get("/jobs"));
    let paths: Vec<String> = created.unwrap().into_iter().map(|created| created.path).collect();
    assert_eq!(paths, (0..WRITES).map(|number| format!("/jobs/j-{number:010}")).collect::<Vec<_>>(), "{kind}");
    assert_eq!(u64::from(listed.unwrap().stat.num_children), WRITES, "{kind}");
    assert_eq!(client.get(&paths[0]).await.unwrap().stat.ephemeral_owner, session.id());
    assert_eq!(session.state(), SessionState::Connected);

    client.close_raw(session.credential()).await.unwrap();
    assert!(session.get("/jobs").await.is_err());
    assert!(session.state().is_final(), "{kind}: {:?}", session.state());
    let unary_count = server.rest().metric("quorate_call_duration_seconds_count").await;
    assert_eq!(unary_count < WRITES, passes_channels, "{kind}: {unary_count} unary calls");
}
