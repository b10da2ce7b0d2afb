//! Servers cut off from the majority: they acknowledge no writes, serve no linearizable reads, report the reason, and
//! catch up after the reconnection.

use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::future::{Either, select};
use quorate_client::{Client, Consistency, Error, Reason, Watch, WatchEvent};
use quorate_tests::harness::{Ensemble, WAIT_MAX, strict, wait};

use super::{client, read, start_impatient};
use crate::WRITE_PAUSE;

/// Time for which clients use a network with cut links.
const ISOLATION_TIME: Duration = Duration::from_millis(1_500);

/// Maximum staleness of non-`LOCAL` reads.
const STALENESS: Duration = Duration::from_millis(quorate_replica::limits::STALENESS_MS);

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
    let ensemble = start_impatient();
    let leader = ensemble.leader().await;
    let others = ensemble.others(leader);
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let majority = client(&ensemble, &others);
    majority.create("/value", "0").await.unwrap();
    ensemble.wait_until_converged().await;
    wait::until("readiness", async || readiness(&ensemble, leader).await.0 == 200).await;

    ensemble.network().isolate(leader);
    let began = Instant::now();
    let isolated = single_server_client(&ensemble, leader);
    let mut acknowledged = 0_u32;
    while began.elapsed() < ISOLATION_TIME {
        // Until the leader detects its isolation, writes time out.
        let refused = isolated.set("/value", "lost").await.unwrap_err();
        assert_unavailable(&refused);
        acknowledged += 1;
        majority.set("/value", acknowledged.to_string()).await.unwrap();
        match read(&isolated, "/value").await {
            Err(error) => assert_unavailable(&error),
            Ok(value) => panic!("the isolated leader returns {value}, but {acknowledged} is acknowledged"),
        }
    }
    let stale = isolated.get("/value").consistency(Consistency::Local).timeout(WAIT_MAX).await.unwrap();
    assert_eq!(stale.data.unwrap(), "0", "an unacknowledged write is visible");
    // After the leader has detected the dead connections, `/readyz` names the missing servers.
    let is_explained = async || {
        let (status, body) = readiness(&ensemble, leader).await;
        let is_named = |id: &u8| body.contains(&format!("server {id} ("));
        let is_unavailable = status == 503 && body.contains("UNAVAILABLE");
        is_unavailable && body.contains("there is no quorum") && others.iter().all(is_named)
    };
    wait::until("the missing servers to be named", is_explained).await;

    ensemble.network().heal();
    ensemble.wait_until_serving(&[leader]).await;
    ensemble.wait_until_converged().await;
    wait::until("readiness", async || readiness(&ensemble, leader).await.0 == 200).await;
    for id in 1..=3 {
        assert_eq!(read(&client(&ensemble, &[id]), "/value").await.unwrap(), acknowledged.to_string());
    }
    // The missing txns were sent without a snapshot.
    assert!(!ensemble.server(leader).log().contains("snapshot received"));
}

#[tokio::test]
async fn strict_follower_with_a_one_way_connection_does_not_disturb_the_leader() {
    let ensemble = start_impatient();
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
        while began.elapsed() < ISOLATION_TIME {
            majority.set("/value", format!("{round}-{written}")).await.unwrap();
            written += 1;
            tokio::time::sleep(WRITE_PAUSE).await;
        }
        strict::at_least("writes beside a one-way connection", written, 20);
        ensemble.network().heal();
        ensemble.wait_until_serving(&[follower]).await;
        ensemble.wait_until_converged().await;
        let elections = ensemble.fetch_status(leader).await.header.epoch - epoch;
        strict::at_most("elections because of a one-way connection", elections, 0);
    }
}

#[tokio::test]
async fn strict_clients_of_an_isolated_server_move_to_another_server() {
    let ensemble = start_impatient();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let follower = ensemble.others(leader)[0];
    let majority = client(&ensemble, &ensemble.others(follower));
    majority.create("/value", "0").await.unwrap();
    ensemble.wait_until_converged().await;
    // The client prefers the follower, and knows the other servers.
    let order = [&[follower][..], &ensemble.others(follower)].concat();
    let mut watch = ensemble.client(&order).build().watch("/value").with_data().start();
    let created = watch.next().await;
    assert!(matches!(created, Some(Ok(WatchEvent::Created { .. }))), "{created:?}");
    majority.set("/value", "1").await.unwrap();
    assert_eq!(next_value(&mut watch).await, "1");
    ensemble.wait_until_converged().await;

    ensemble.network().isolate(follower);
    let began = Instant::now();
    majority.set("/value", "2").await.unwrap();
    let isolated = single_server_client(&ensemble, follower);
    let mut served_for = Duration::ZERO;
    let refusal = async || {
        let sent_after = began.elapsed();
        isolated.get("/value").await.inspect(|_| served_for = sent_after).err()
    };
    assert_unavailable(&wait::until("reads to be refused", refusal).await);
    strict::at_most("stale state is served for", served_for, STALENESS);
    strict::at_least("reads are refused after", began.elapsed(), STALENESS / 2);
    tokio::time::sleep(STALENESS.saturating_sub(began.elapsed())).await;
    assert_unavailable(&isolated.get("/value").await.unwrap_err());
    assert_eq!(next_value(&mut watch).await, "2", "the watch has missed a change");
    // A read that waits for the leader must not delay it.
    let linearizable = isolated.get("/value").consistency(Consistency::Linearizable).timeout(WAIT_MAX);
    let local = isolated.get("/value").consistency(Consistency::Local).timeout(WAIT_MAX);
    let sent = Instant::now();
    let first = select(linearizable.into_future(), local.into_future()).await;
    let Either::Right((local, _)) = first else { panic!("an isolated server has answered a linearizable read") };
    strict::at_most("a `LOCAL` read", sent.elapsed(), REQUEST_TIMEOUT);
    assert_eq!(
        local.unwrap().data.unwrap(),
        "1",
        "a `LOCAL` read returns a state that the isolated server cannot have"
    );

    ensemble.network().heal();
    ensemble.wait_until_converged().await;
    assert_eq!(isolated.get("/value").timeout(WAIT_MAX).await.unwrap().data.unwrap(), "2");
}

/// Waits for the next change. Returns the new data of the znode.
async fn next_value(watch: &mut Watch) -> String {
    loop {
        let event = wait::on("an event", watch.next()).await;
        if let WatchEvent::Events(events) = event.expect("the watch continues").unwrap() {
            let data = events[0].data.clone();
            return String::from_utf8(data.unwrap_or_default().to_vec()).unwrap();
        }
    }
}
