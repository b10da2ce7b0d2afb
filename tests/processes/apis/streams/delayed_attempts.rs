//! The first attempt at a write waits in a paused server, and another server refuses the second one. The first attempt
//! can still take effect, so no client may be told that the write was not applied.

use std::time::Duration;

use http::Method;
use quorate_client::recipes::Barrier;
use quorate_client::{Consistency, CreateMode, Reason};
use quorate_tests::harness::{Ensemble, Server};

/// With two addresses, a client leaves a silent server after half of this time.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(6);

#[tokio::test]
async fn refusal_after_a_stalled_attempt_is_in_doubt() {
    let ensemble = Ensemble::start();
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let leader = ensemble.leader().await;
    let follower = ensemble.others(leader)[0];
    let connect = async || {
        let client = ensemble.client(&[follower, leader]).request_timeout(REQUEST_TIMEOUT).build();
        client.set("/leader", "").upsert().await.unwrap();
        client
    };
    let plain = connect().await;
    let multi = connect().await;
    let raising = connect().await;
    let session = connect().await.open_session(Duration::from_secs(30)).await.unwrap();
    session.sync().await.unwrap();
    let other = ensemble.client(&[leader]).build();
    let barrier = Barrier::new(&raising, "/barrier");
    let raised_at = other.create("/barrier", "").await.unwrap().zxid;

    ensemble.server(follower).pause();
    let (created, ephemeral, changed, raised) = tokio::join!(
        plain.create("/leader", "").send(),
        session.create("/leader", "").mode(CreateMode::Ephemeral).send(),
        multi.multi().add(multi.create("/leader", "")).send(),
        barrier.raise(),
    );
    for error in [created.unwrap_err(), ephemeral.unwrap_err(), changed.unwrap_err()] {
        assert_eq!((error.reason(), error.maybe_applied()), (Reason::NodeExists, true), "{error}");
    }
    assert!(!plain.create("/leader", "").await.unwrap_err().maybe_applied(), "a single attempt leaves no doubt");

    // The barrier has ended its doubt with a txn, so the delayed attempt does not raise it again.
    raised.unwrap();
    assert!(other.exists("/").await.unwrap().stat.unwrap().pzxid > raised_at, "no txn has ended the doubt");
    other.delete("/barrier").await.unwrap();
    ensemble.server(follower).resume();
    let resumed = ensemble.client(&[follower]).build();
    resumed.set("/later", "").upsert().await.unwrap();
    assert_eq!(resumed.exists("/barrier").consistency(Consistency::Linearizable).await.unwrap().stat, None);
}

#[tokio::test]
async fn repetition_of_a_refused_write_is_decided_anew() {
    let server = Server::start();
    let rest = server.rest();
    let create = async || rest.send(Method::POST, "/v1/znodes/a", &[("idempotency-key", "k1")], "").await.unwrap();
    let delete = async || rest.send(Method::DELETE, "/v1/znodes/a", &[], "").await.unwrap().status.is_success();
    rest.put("/v1/znodes/a", "").await.unwrap();
    assert_eq!(create().await.status, 409);
    assert!(delete().await);
    assert_eq!(create().await.status, 201);
    // The success is stored.
    assert!(delete().await);
    assert_eq!(create().await.status, 201);
    assert!(!delete().await, "the write was applied twice");
}
