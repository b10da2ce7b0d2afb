//! Servers cut off from the majority: they acknowledge no writes, serve no linearizable reads, report the reason, and
//! catch up after the reconnection.

use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::future::{Either, select};
use quorate_client::{Client, Consistency, Error, Reason, Watch, WatchEvent};
use quorate_tests::harness::Ensemble;

use super::{WAIT_MAX, client, read};
use crate::cluster::WRITE_PAUSE;

/// Time for which clients use a network with cut links.
const ISOLATION_TIME: Duration = Duration::from_millis(1_500);

/// Maximum staleness of non-`LOCAL` reads.
const STALENESS: Duration = Duration::from_millis(quorate_replica::limits::STALENESS_MS);

/// Maximum time for a `LOCAL` read: less than a server waits for the leader before it refuses other reads.
const LOCAL_READ_MAX: Duration = Duration::from_secs(3);

/// Timeout of calls that an isolated server cannot answer.
const REQUEST_TIMEOUT: Duration = Duration::from_millis(300);

/// A client of one server, with a short timeout.
fn single_server_client(ensemble: &Ensemble, id: u8) -> Client {
    ensemble.client(&[id]).request_timeout(REQUEST_TIMEOUT).build()
}

#[track_caller]
fn assert_unavailable(error: &Error) {
    let reasons = [Reason::Unavailable, Reason::DeadlineExceeded, Reason::Timeout];
    assert!(reasons.contains(&error.reason()), "{error:?}");
}

async fn readiness(ensemble: &Ensemble, id: u8) -> (u16, String) {
    let response = ensemble.server(id).rest().get("/readyz").await.unwrap();
    (response.status.as_u16(), String::from_utf8_lossy(&response.body).into_owned())
}

#[tokio::test]
async fn isolated_leader_serves_no_writes_or_linearizable_reads() {
    let ensemble = Ensemble::start();
    let leader = ensemble.leader().await;
    let others = ensemble.others(leader);
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let majority = client(&ensemble, &others);
    majority.create("/value", "0").await.unwrap();
    assert_eq!(readiness(&ensemble, leader).await.0, 200);

    ensemble.network().isolate(leader);
    let began = Instant::now();
    let isolated = single_server_client(&ensemble, leader);
    let mut acknowledged = 0_u32;
    while began.elapsed() < ISOLATION_TIME {
        // Until the leader detects its isolation, writes time out.
        let refused = isolated.set("/value", "lost").await.unwrap_err();
        assert_unavailable(&refused);
        let written = majority.set("/value", (acknowledged + 1).to_string()).await;
        acknowledged += u32::from(written.is_ok());
        match read(&isolated, "/value").await {
            Err(error) => assert_unavailable(&error),
            Ok(value) => panic!("the isolated leader returns {value}, but {acknowledged} is acknowledged"),
        }
    }
    assert!(acknowledged > 0, "the majority accepts no write");
    let stale = isolated.get("/value").consistency(Consistency::Local).timeout(WAIT_MAX).await.unwrap();
    assert_eq!(stale.data.unwrap(), "0", "an unacknowledged write is visible");
    // After the leader has detected the dead connections, `/readyz` names the missing servers.
    let is_explained = async || {
        let (status, body) = readiness(&ensemble, leader).await;
        assert!(status == 503 && body.contains("UNAVAILABLE"), "{status} {body}");
        let is_named = |id: &u8| body.contains(&format!("server {id} ("));
        (body.contains("there is no quorum") && others.iter().all(is_named)).then_some(())
    };
    ensemble.wait_for("the missing servers to be named", is_explained).await;

    ensemble.network().heal();
    ensemble.wait_until_serving(&[leader]).await;
    ensemble.wait_until_converged().await;
    assert_eq!(readiness(&ensemble, leader).await.0, 200);
    for id in 1..=3 {
        assert_eq!(read(&client(&ensemble, &[id]), "/value").await.unwrap(), acknowledged.to_string());
    }
    // The missing txns were sent without a snapshot.
    assert!(!ensemble.server(leader).log().contains("snapshot received"));
}

#[tokio::test]
async fn follower_with_a_one_way_connection_does_not_disturb_the_leader() {
    let ensemble = Ensemble::start();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let follower = ensemble.others(leader)[0];
    let majority = client(&ensemble, &ensemble.others(follower));
    majority.create("/value", "0").await.unwrap();
    let cuts: [fn(&Ensemble, u8, u8); 2] = [
        |ensemble, one, other| ensemble.network().cut(one, other),
        |ensemble, one, other| ensemble.network().cut(other, one),
    ];
    for (round, cut) in cuts.into_iter().enumerate() {
        let epoch = ensemble.fetch_status(leader).await.header.epoch;
        ensemble.others(follower).into_iter().for_each(|other| cut(&ensemble, follower, other));
        let began = Instant::now();
        let mut written = 0;
        // A busy machine may need longer for these writes.
        while began.elapsed() < ISOLATION_TIME || written <= 20 {
            majority.set("/value", format!("{round}-{written}")).await.unwrap();
            written += 1;
            tokio::time::sleep(WRITE_PAUSE).await;
        }
        assert!(began.elapsed() < 5 * ISOLATION_TIME, "only {written} writes in {:?}", began.elapsed());
        ensemble.network().heal();
        ensemble.wait_until_serving(&[follower]).await;
        ensemble.wait_until_converged().await;
        let status = ensemble.fetch_status(leader).await;
        assert_eq!((status.leader_id, status.header.epoch), (leader.into(), epoch), "the leader was deposed");
    }
}

#[tokio::test]
async fn clients_of_an_isolated_server_move_to_another_server() {
    let ensemble = Ensemble::start();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let follower = ensemble.others(leader)[0];
    let majority = client(&ensemble, &ensemble.others(follower));
    majority.create("/value", "0").await.unwrap();
    ensemble.wait_until_converged().await;
    // The client prefers the follower, and knows the other servers.
    let order = [&[follower][..], &ensemble.others(follower)].concat();
    let mut watch = client(&ensemble, &order).watch("/value").with_data().start();
    let created = watch.next().await;
    assert!(matches!(created, Some(Ok(WatchEvent::Created { .. }))), "{created:?}");
    majority.set("/value", "1").await.unwrap();
    assert_eq!(next_value(&mut watch).await, "1");

    ensemble.network().isolate(follower);
    let began = Instant::now();
    majority.set("/value", "2").await.unwrap();
    let isolated = single_server_client(&ensemble, follower);
    let refused = loop {
        match isolated.get("/value").await {
            Ok(_) => assert!(began.elapsed() < 2 * STALENESS, "stale state is served"),
            Err(error) => break error,
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    };
    assert_unavailable(&refused);
    assert!(began.elapsed() > STALENESS / 2, "reads are refused long before the maximum staleness");
    assert_eq!(next_value(&mut watch).await, "2", "the watch has missed a change");
    // A read that waits for the leader must not delay it.
    let linearizable = isolated.get("/value").consistency(Consistency::Linearizable).timeout(WAIT_MAX);
    let local = isolated.get("/value").consistency(Consistency::Local).timeout(LOCAL_READ_MAX);
    let first = select(linearizable.into_future(), local.into_future()).await;
    let Either::Right((local, _)) = first else { panic!("an isolated server has answered a linearizable read") };
    assert_eq!(
        local.unwrap().data.unwrap(),
        "1",
        "a `LOCAL` read returns a state that the isolated server cannot have"
    );

    ensemble.network().heal();
    ensemble.wait_until_serving(&[follower]).await;
    assert_eq!(isolated.get("/value").timeout(WAIT_MAX).await.unwrap().data.unwrap(), "2");
}

/// Waits for the next change. Returns the new data of the znode.
async fn next_value(watch: &mut Watch) -> String {
    loop {
        let event = tokio::time::timeout(WAIT_MAX, watch.next()).await.expect("an event arrives in time");
        if let WatchEvent::Events(events) = event.expect("the watch continues").unwrap() {
            let data = events[0].data.clone();
            return String::from_utf8(data.unwrap_or_default().to_vec()).unwrap();
        }
    }
}
