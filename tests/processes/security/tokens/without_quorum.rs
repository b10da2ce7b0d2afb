//! A server without a quorum refuses the same callers as a server with a leader.

use http::StatusCode;
use quorate_tests::harness::{Ensemble, EnsembleOptions, quorate_command};
use serde_json::json;

use super::access::Callers;
use super::{get, grpc, request_metrics, rest, wait_for_status};

#[tokio::test]
async fn server_without_a_quorum_checks_credentials() {
    let callers = Callers::without_leader();
    let arguments = callers.issuer.server_arguments();
    let mut ensemble = Ensemble::start_with(EnsembleOptions { arguments, ..EnsembleOptions::default() });
    wait_for_status(&ensemble.server(3).rest(), "/readyz", None, StatusCode::OK).await;
    ensemble.kill(1);
    ensemble.kill(2);
    let server = ensemble.server(3);
    wait_for_status(&server.rest(), "/readyz", None, StatusCode::SERVICE_UNAVAILABLE).await;
    grpc::check(&callers, server).await;
    rest::check(&callers, server).await;
    let operator = callers.issuer.token(&["cluster:read"]);
    let status = get(&server.rest(), "/v1/cluster", Some(&operator)).await;
    assert_eq!((status.status, &status.json()["serving"]), (StatusCode::OK, &json!(false)), "{status:?}");
    // A caller without the scope for the status also learns that there is no quorum.
    let token = callers.issuer.token(&["znode:read", "znode:write"]);
    let mut command = quorate_command();
    command.args(["--server", server.address("grpc"), "--timeout", "3s", "set", "/", "x"]).env("QUORATE_TOKEN", token);
    let output = command.output().unwrap();
    assert_eq!(output.status.code(), Some(6), "{output:?}");
    request_metrics(server, &callers.issuer).await;
}
