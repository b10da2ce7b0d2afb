//! The maximum number of ephemerals per session. At the limit, further ephemerals are refused. All other requests work.

use std::time::Instant;

use quorate_proto::v1;
use quorate_proto::v1::multi_operation::Operation;
use quorate_proto::v1::multi_result::Result as MultiResult;
use quorate_proto::v1::{CreateMode, ErrorReason, EventType};
use quorate_simulation::report;
use quorate_tests::harness::Server;
use quorate_types::limits::{EPHEMERALS_PER_SESSION_MAX, MULTI_OPS_MAX};

use super::bad_input::check_serving;
use super::grpc_client::{GrpcClient, Watcher, reason, with_session};

#[tokio::test]
#[ignore = "needs minutes: tests/run --long loads"]
async fn ephemerals_beyond_the_limit_are_refused() {
    // A unit test of `quorate-tree` checks the limit in every run, without a server.
    let began = Instant::now();
    let mut server = Server::start();
    let mut client = GrpcClient::connect(&server).await;
    let session = client.open_session(300_000).await;
    client.create("/leases", CreateMode::Persistent).await;
    let mut remaining = EPHEMERALS_PER_SESSION_MAX as usize;
    while remaining > 0 {
        let count = remaining.min(MULTI_OPS_MAX);
        let response = create_ephemerals(&mut client, &session, count).await;
        assert!(response.committed, "refused, although {remaining} more are allowed: {:?}", first_error(&response));
        remaining -= count;
    }

    let refused = client.znodes.create(ephemeral(&session)).await.unwrap_err();
    assert_eq!((refused.code(), reason(&refused).as_str()), (tonic::Code::ResourceExhausted, "QUOTA_EXCEEDED"));
    // A multi that would exceed the limit creates nothing.
    client.delete("/leases/n-0000000000").await;
    let refused = create_ephemerals(&mut client, &session, 2).await;
    assert_eq!((refused.committed, first_error(&refused)), (false, Some(ErrorReason::QuotaExceeded)));
    // After the delete, one more ephemeral is allowed.
    let response = client.znodes.create(ephemeral(&session)).await.unwrap().into_inner();
    assert_eq!(response.stat.unwrap().ephemeral_owner, session.session_id);
    let other = client.open_session(300_000).await;
    client.znodes.create(ephemeral(&other)).await.expect("the limit is per session");
    check_serving(&server).await;

    // After a restart the limit still holds, and all ephemerals end with their session, in one txn.
    server.kill();
    server.restart();
    let mut client = GrpcClient::connect(&server).await;
    assert_eq!(reason(&client.znodes.create(ephemeral(&session)).await.unwrap_err()), "QUOTA_EXCEEDED");
    let mut watcher = Watcher::recursive(&server, "/leases/n-0000000001", None).await;
    client.sessions.close(v1::CloseRequest { session: Some(session.clone()) }).await.unwrap();
    assert_eq!(watcher.events().await, [(EventType::Deleted, "/leases/n-0000000001".to_owned())]);
    let remaining = client.children("/leases").await.len();
    assert_eq!(remaining, 1, "{remaining} ephemerals remain, instead of only that of the other session");
    check_serving(&server).await;
    report::note(&format!(
        "ephemerals: {EPHEMERALS_PER_SESSION_MAX} of one session, refused at the limit, kept by a restart and deleted \
         with their session in {} ms; server: {}",
        began.elapsed().as_millis(),
        server.stats()
    ));
}

fn ephemeral(session: &v1::SessionCredential) -> v1::CreateRequest {
    let path = "/leases/n-".to_owned();
    let mode = CreateMode::EphemeralSequential.into();
    v1::CreateRequest { path, mode, options: with_session(session), ..v1::CreateRequest::default() }
}

/// Creates `count` ephemerals in one txn.
async fn create_ephemerals(
    client: &mut GrpcClient,
    session: &v1::SessionCredential,
    count: usize,
) -> v1::MultiResponse {
    let create = v1::CreateRequest { options: None, ..ephemeral(session) };
    let operation = v1::MultiOperation { operation: Some(Operation::Create(create)) };
    let request = v1::MultiRequest { operations: vec![operation; count], options: with_session(session) };
    client.znodes.multi(request).await.unwrap().into_inner()
}

/// The error of the operation that made the multi fail.
fn first_error(response: &v1::MultiResponse) -> Option<ErrorReason> {
    let reasons = response.results.iter().filter_map(|result| match &result.result {
        Some(MultiResult::Error(error)) => Some(error.reason()),
        _ => None,
    });
    reasons.into_iter().find(|reason| *reason != ErrorReason::NotApplied)
}
