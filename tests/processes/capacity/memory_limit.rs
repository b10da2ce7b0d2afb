//! The memory limit: writes that need more memory are refused before the system kills the process.

use http::Method;
use quorate_tests::harness::{Ensemble, EnsembleOptions, RestClient, Server, ServerOptions, wait};

const DATA_BYTES: usize = 100_000;

/// A limit with enough memory for some dozens of znodes.
const LIMIT: [&str; 2] = ["--memory-limit", "8MiB"];

/// Creates znodes until the server refuses one. Returns the number of created znodes, and the error message.
async fn fill(rest: &RestClient) -> (usize, String) {
    for number in 0.. {
        let response = rest.put(&format!("/v1/znodes/{number}"), vec![b'x'; DATA_BYTES]).await.unwrap();
        if !response.status.is_success() {
            assert_eq!((response.status.as_u16(), response.reason().as_str()), (507, "QUOTA_EXCEEDED"), "{response:?}");
            return (number, response.json()["detail"].to_string());
        }
        // More znodes than fit into the limit may be created, since the server measures its usage only at intervals.
        assert!(number < 400, "no write is refused");
    }
    unreachable!("the range is infinite")
}

#[tokio::test]
async fn memory_limit_refuses_writes_until_znodes_are_deleted() {
    let arguments = LIMIT.map(str::to_owned).to_vec();
    let mut server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let rest = server.rest();
    let (created, detail) = fill(&rest).await;
    assert!(created > 50, "only {created} znodes were created");
    assert!(detail.contains("memory_limit is 8 MiB") && detail.contains("delete znodes"), "{detail}");

    // A restarted server loads the same state, and accepts requests that need no more memory.
    server.kill();
    server.restart();
    let rest = server.rest();
    assert!(rest.get("/v1/znodes/0").await.unwrap().status.is_success());
    let replaced = rest.put("/v1/znodes/0", vec![b'y'; DATA_BYTES]).await.unwrap();
    assert!(replaced.status.is_success(), "a write that needs no more memory is refused: {replaced:?}");
    let session = rest.send(Method::POST, "/v1/sessions", &[], "").await.unwrap();
    assert!(session.status.is_success(), "{session:?}");
    for number in 0..created / 2 {
        let deleted = rest.send(Method::DELETE, &format!("/v1/znodes/{number}"), &[], "").await.unwrap();
        assert!(deleted.status.is_success(), "{deleted:?}");
    }
    // The server refuses new znodes until its next measurement.
    let is_accepted = async || rest.put("/v1/znodes/0", vec![b'x'; DATA_BYTES]).await.unwrap().status.is_success();
    wait::until("room for a new znode", is_accepted).await;
    let (created_again, _) = fill(&rest).await;
    assert!(created_again > created / 4, "{created} znodes fit at first, only {created_again} after the deletes");
}

#[tokio::test]
async fn followers_forward_the_memory_limit_error() {
    let arguments = LIMIT.map(str::to_owned).to_vec();
    let ensemble = Ensemble::start_with(EnsembleOptions { arguments, ..EnsembleOptions::default() });
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let follower = ensemble.others(leader)[0];
    let (created, detail) = fill(&ensemble.server(follower).rest()).await;
    assert!(created > 50 && detail.contains("memory_limit"), "{detail}");
}
