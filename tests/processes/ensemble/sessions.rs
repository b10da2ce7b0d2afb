//! Sessions survive the loss of servers and leaders, and expire only if their clients are gone.

use std::time::{Duration, Instant};

use futures_util::future::{select_all, try_join_all};
use quorate_client::{Client, Consistency, CreateMode, Session, SessionState};
use quorate_simulation::report;
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{Ensemble, EnsembleOptions, WAIT_MAX, strict, wait};
use tokio::task::JoinSet;

use super::{RESUMPTION_MAX, client, start_impatient};
use crate::WRITE_PAUSE;

/// Timeout of the sessions that a test has to outlast.
const TIMEOUT: Duration = Duration::from_secs(6);

/// Duration of a pause: longer than the session timeout.
const PAUSE: Duration = Duration::from_millis(6_500);

/// Time after a pause. A server that counted the pause would expire the session within some tenths of a second.
const TIME_AFTER_PAUSE: Duration = Duration::from_secs(1);

/// Duration of a sync on a slow disk.
const SLOW_SYNC: Duration = Duration::from_millis(200);

/// Maximum time to move a session: some slow syncs.
const MOVED_AFTER_MAX: Duration = Duration::from_millis(1_400);

async fn exists(client: &Client, path: &str) -> bool {
    client.exists(path).consistency(Consistency::Linearizable).await.unwrap().stat.is_some()
}

#[tokio::test]
async fn session_and_its_ephemerals_survive_the_leader() {
    let mut ensemble = Ensemble::start();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let [other, reader_server] = ensemble.others(leader)[..] else { panic!("three servers") };
    let owner = client(&ensemble, &[leader, other, reader_server]);
    let session = owner.open_session(TIMEOUT).await.unwrap();
    let created = session.create("/alive", "mine").mode(CreateMode::Ephemeral).await.unwrap();
    ensemble.kill(leader);
    let reader = client(&ensemble, &[reader_server]);
    ensemble.leader().await;
    tokio::time::sleep(PAUSE + TIME_AFTER_PAUSE).await;
    check_alive(&session, created.stat.czxid).await;
    let second = session.create("/second", "").mode(CreateMode::Ephemeral).await.unwrap();
    assert_eq!(second.stat.ephemeral_owner, session.id());
    assert_eq!(session.ephemerals().await.unwrap().paths, ["/alive", "/second"]);
    ensemble.restart(leader);
    session.close().await.unwrap();
    assert!(!exists(&reader, "/alive").await && !exists(&reader, "/second").await);
    ensemble.wait_until_converged().await;
}

/// Half of the sessions are attached to their Channels, the others share one connection for their keep-alives.
#[tokio::test]
async fn many_sessions_at_a_follower_survive_a_paused_leader() {
    let (count, timeout) = if report::scale() > 1 { (10_000, Duration::from_secs(10)) } else { (100, TIMEOUT) };
    let ensemble = start_impatient();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let follower = ensemble.others(leader)[0];
    let shared = client(&ensemble, &[follower]);
    let mut attached = Vec::new();
    let mut kept_alive = JoinSet::new();
    for _ in 0..count / 100 {
        let owner = client(&ensemble, &[follower]);
        attached.extend(try_join_all((0..50).map(|_| owner.open_session(timeout))).await.unwrap());
        for session in try_join_all((0..50).map(|_| shared.open_raw(timeout))).await.unwrap() {
            let shared = shared.clone();
            kept_alive.spawn(async move {
                while shared.keep_alive_once(&session.credential).await.is_ok() {
                    tokio::time::sleep(timeout / 3).await;
                }
            });
        }
    }
    ensemble.server(leader).pause();
    tokio::select! {
        _ = kept_alive.join_next() => panic!("a keep-alive has failed"),
        (error, ..) = select_all(attached.iter().map(|session| Box::pin(session.lost()))) => panic!("{error}"),
        () = tokio::time::sleep(timeout + 2 * TIME_AFTER_PAUSE) => {}
    }
    assert_eq!(shared.sessions().await.unwrap().total, count);
}

#[tokio::test]
async fn operators_see_the_clients_of_all_servers_and_end_their_sessions() {
    let mut ensemble = Ensemble::start();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let [first, second] = ensemble.others(leader)[..] else { panic!("three servers") };
    let session = client(&ensemble, &[first]).open_session(WAIT_MAX).await.unwrap();
    session.create("/lock", "").mode(CreateMode::Ephemeral).await.unwrap();
    let operator = client(&ensemble, &[second]);
    ensemble.kill(leader);
    ensemble.leader_among(&[first, second]).await;
    ensemble.wait_until_serving(&[first, second]).await;
    let address = ensemble.server(first).address("zookeeper").parse().unwrap();
    let (mut zookeeper, _) = Connection::connect(address, &Connection::new_session(40_000)).await.unwrap();

    let all_known = async || {
        let listed = operator.sessions().await.ok()?.sessions;
        (listed.iter().filter(|session| session.client.is_some()).count() == 2).then_some(listed)
    };
    let mut listed = wait::until("the new leader knows both clients", all_known).await;
    listed.sort_by_key(|listed| listed.id != session.id());
    for (listed, (api, ephemerals)) in listed.iter().zip([("grpc", &["/lock"][..]), ("zookeeper", &[])]) {
        let client = listed.client.as_ref().unwrap();
        assert_eq!((client.api.as_str(), client.server_id), (api, first.into()));
        assert!(client.address.as_ref().unwrap().starts_with("127."), "{client:?}");
        assert!(listed.is_age_exact && listed.remaining.unwrap() <= listed.timeout, "{listed:?}");
        assert_eq!(listed.ephemerals, ephemerals);
        operator.end_session(listed.id).await.unwrap();
    }
    assert!(!exists(&operator, "/lock").await);
    assert_eq!(operator.sessions().await.unwrap().total, 0);
    while let Ok(Some(_)) = zookeeper.message().await {}
    wait::until("the owner learns it", async || session.state() == SessionState::Closed).await;
}

#[tokio::test]
async fn strict_abandoned_session_expires_after_its_timeout() {
    let mut ensemble = Ensemble::start();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let [first, second] = ensemble.others(leader)[..] else { panic!("three servers") };
    let owner = client(&ensemble, &[first, second]);
    let session = owner.open_raw(TIMEOUT).await.unwrap();
    owner.create("/owned", "").mode(CreateMode::Ephemeral).session(session.credential.clone()).await.unwrap();
    // The last keep-alive, just before the leader is killed.
    let last_keep_alive = Instant::now();
    owner.keep_alive_once(&session.credential).await.unwrap();
    ensemble.kill(leader);
    let reader = client(&ensemble, &[second, first]);
    wait::until("the session to expire", async || !exists(&reader, "/owned").await).await;
    // A new leader restarts the timeout.
    strict::at_most("expiry after the loss of the leader", last_keep_alive.elapsed(), RESUMPTION_MAX + TIMEOUT);
    assert!(last_keep_alive.elapsed() >= TIMEOUT, "the session expired after {:?}", last_keep_alive.elapsed());
    let refused = owner.keep_alive_once(&session.credential).await.unwrap_err();
    assert_eq!(refused.reason(), quorate_client::Reason::SessionExpired);
}

/// Checks that a session is connected, and still has its ephemeral `/alive`.
async fn check_alive(session: &Session, czxid: u64) {
    // A request of the session waits until the session is connected again.
    let stat = session.exists("/alive").consistency(Consistency::Linearizable).await.unwrap().stat;
    assert_eq!(stat.map(|stat| stat.czxid), Some(czxid));
    wait::until("the session to be connected", async || session.state() == SessionState::Connected).await;
}

#[tokio::test]
async fn paused_leader_expires_no_live_session() {
    let ensemble = start_impatient();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let others = ensemble.others(leader);
    let owner = client(&ensemble, &others);
    let session = owner.open_session(TIMEOUT).await.unwrap();
    let created = session.create("/alive", "").mode(CreateMode::Ephemeral).await.unwrap();
    ensemble.server(leader).pause();
    let successor = ensemble.leader_among(&others).await;
    assert_ne!(successor, leader);
    tokio::time::sleep(PAUSE).await;
    // The resumed leader must not count the pause as inactivity of clients.
    ensemble.server(leader).resume();
    ensemble.wait_until_serving(&[leader]).await;
    tokio::time::sleep(TIME_AFTER_PAUSE).await;
    check_alive(&session, created.stat.czxid).await;
}

#[tokio::test]
async fn paused_ensemble_expires_no_session() {
    let ensemble = start_impatient();
    ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let owner = client(&ensemble, &[1, 2, 3]);
    let session = owner.open_session(TIMEOUT).await.unwrap();
    let created = session.create("/alive", "").mode(CreateMode::Ephemeral).await.unwrap();
    ensemble.ids().for_each(|id| ensemble.server(id).pause());
    tokio::time::sleep(PAUSE).await;
    ensemble.ids().for_each(|id| ensemble.server(id).resume());
    tokio::time::sleep(TIME_AFTER_PAUSE).await;
    check_alive(&session, created.stat.czxid).await;
}

#[tokio::test]
async fn strict_session_survives_the_removal_of_its_server() {
    let ensemble = Ensemble::start_with(EnsembleOptions { allows_faults: true, ..EnsembleOptions::default() });
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let removed = ensemble.others(leader)[0];
    let remaining = ensemble.others(removed);
    let owner = client(&ensemble, &[removed, remaining[0], remaining[1]]);
    let session = owner.open_session(WAIT_MAX).await.unwrap();
    let created = session.create("/mine", "").mode(CreateMode::Ephemeral).await.unwrap();
    // With a slow disk and a busy writer, the removed server always has writes to sync when the removal is committed.
    ensemble.server(removed).faults().slow_down(SLOW_SYNC, Duration::ZERO);
    let writer = client(&ensemble, &remaining);
    let writing = tokio::spawn(async move {
        loop {
            writer.set("/others", "busy").upsert().await.unwrap();
            tokio::time::sleep(WRITE_PAUSE).await;
        }
    });
    let reader = client(&ensemble, &remaining);
    reader.reconfigure().remove(removed.into()).await.unwrap();
    // The client may stay, because a removed server goes on without a vote once its disk has caught up.
    let began = Instant::now();
    let mut slowest = Duration::ZERO;
    while began.elapsed() < 2 * MOVED_AFTER_MAX {
        let sent = Instant::now();
        session.set("/mine", "still").await.unwrap();
        slowest = slowest.max(sent.elapsed());
        tokio::time::sleep(WRITE_PAUSE).await;
    }
    writing.abort();
    strict::at_most("a write while its session moves", slowest, MOVED_AFTER_MAX);
    let stat = reader.exists("/mine").consistency(Consistency::Linearizable).await.unwrap().stat;
    assert_eq!(stat.map(|stat| stat.czxid), Some(created.stat.czxid));
}
