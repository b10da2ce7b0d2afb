//! Writes with an unknown outcome: each API reports that they may have been applied, so clients must not repeat them
//! automatically. A write that was certainly not applied can be repeated.

use http::Method;
use quorate_jute::Request;
use quorate_proto::v1;
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{Ensemble, EnsembleOptions, Server, wait};
use tonic_types::StatusExt as _;
use v1::znode_service_client::ZnodeServiceClient;

/// Creates a znode through gRPC. Returns `maybe_applied` from the error, and whether there is a retry hint.
async fn create_by_grpc(server: &Server) -> (String, bool) {
    let request = v1::CreateRequest {
        path: "/job-".to_owned(),
        mode: v1::CreateMode::PersistentSequential.into(),
        ..Default::default()
    };
    let mut znodes = ZnodeServiceClient::new(server.grpc().await);
    let refused = wait::on("a refusal", znodes.create(request)).await.unwrap_err();
    assert_eq!(refused.code(), tonic::Code::Unavailable, "{refused:?}");
    let details = refused.get_error_details();
    (details.error_info().unwrap().metadata["maybe_applied"].clone(), details.retry_info().is_some())
}

/// Creates a znode through HTTP. Returns `maybe_applied` from the error, and whether there is a retry hint.
async fn create_by_http(server: &Server, headers: &[(&str, &str)]) -> (bool, bool) {
    let rest = server.rest();
    let refused = rest.send(Method::POST, "/v1/znodes/job-?mode=sequential", headers, "").await.unwrap();
    assert_eq!(refused.status, 503, "{refused:?}");
    let problem = refused.json();
    let has_hint = !refused.header("retry-after").is_empty();
    assert_eq!(problem.get("retry_after_ms").is_some(), has_hint, "{problem}");
    (problem["maybe_applied"] == true, has_hint)
}

/// Sends a write as a ZooKeeper client. Checks that the server closes the connection, so the client reports a
/// connection loss.
async fn set_by_zookeeper(client: &mut Connection) {
    client.push(1, &Request::SetData { path: "/zookeeper/quota".into(), data: None, version: -1 });
    client.flush().await.unwrap();
    let closed = wait::on("the end of the connection", client.message()).await;
    assert!(matches!(closed, Ok(None) | Err(_)), "{closed:?}");
}

#[tokio::test]
async fn only_repeatable_writes_get_a_retry_hint() {
    // The leader gives up after the writes have arrived, and before their deadlines.
    let arguments = ["--sync-limit-ms", "4000"].map(str::to_owned).to_vec();
    let ensemble = Ensemble::start_with(EnsembleOptions { arguments, ..EnsembleOptions::default() });
    let servers: Vec<u8> = ensemble.ids().collect();
    ensemble.wait_until_serving(&servers).await;
    let leader = ensemble.leader().await;
    let server = ensemble.server(leader);
    let address = server.address("zookeeper").parse().unwrap();
    let (mut zookeeper, accepted) = Connection::connect(address, &Connection::new_session(40_000)).await.unwrap();
    assert!(accepted.is_some());

    // The leader has not detected the loss of its followers, and proposes writes that no follower acknowledges.
    ensemble.others(leader).into_iter().for_each(|id| ensemble.server(id).pause());
    let key = [("idempotency-key", "5f0c8a52")];
    let (by_grpc, by_http, with_key, ()) = tokio::join!(
        create_by_grpc(server),
        create_by_http(server, &[]),
        create_by_http(server, &key),
        set_by_zookeeper(&mut zookeeper),
    );
    assert_eq!(by_grpc, ("true".to_owned(), false));
    assert_eq!(by_http, (true, false));
    // A write with an idempotency key is applied at most once, so it can be repeated.
    assert_eq!(with_key, (true, true));

    // The server has detected that it has no quorum. It no longer leads, and proposes nothing.
    let (by_grpc, by_http) = tokio::join!(create_by_grpc(server), create_by_http(server, &[]));
    assert_eq!(by_grpc, ("false".to_owned(), true));
    assert_eq!(by_http, (false, true));
    ensemble.others(leader).into_iter().for_each(|id| ensemble.server(id).resume());
}
