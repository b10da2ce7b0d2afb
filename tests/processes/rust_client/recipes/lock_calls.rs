//! The client's calls of `LockService`.

use std::time::{Duration, Instant};

use futures_util::StreamExt as _;
use futures_util::future::try_join_all;
use quorate_client::recipes::{Lock, RwLock};
use quorate_client::{CallOptions, Client, Error, Hold, LockMode, Reason, RequestId};
use quorate_tests::harness::{strict, wait};
use tokio::time::timeout;

use super::{TIMEOUT, start_ensemble, start_impatient_ensemble, start_server};

/// The longest wait of a call without a session.
const MINUTE: Duration = Duration::from_secs(60);

async fn wait_for_waiting(client: &Client, count: u32) {
    wait::until(&format!("{count} waiting contenders"), async || {
        client.lock_holders("/lock").await.unwrap().waiting == count
    })
    .await;
}

#[tokio::test]
async fn holds_work_without_a_session_and_with_a_foreign_one_below_a_chroot() {
    let (_server, outside) = start_server();
    let client = outside.chroot("/app").unwrap();
    assert_eq!(client.lock_holders("/lock").await.unwrap().leader(), None);
    let first = client.acquire_lock("/lock").data("a").session_timeout(TIMEOUT).await.unwrap();
    assert!(first.valid >= TIMEOUT && client.renew_lock(&first.hold).await.unwrap().valid >= TIMEOUT);
    assert_eq!(outside.get(format!("/app{}", first.znode)).await.unwrap().stat.mzxid, first.token);
    let leader = client.lock_holders("/lock").await.unwrap().leader().cloned().unwrap();
    assert_eq!((leader.path, leader.token, leader.data), (first.znode, first.token, Some("a".into())));

    let session = client.open_raw(TIMEOUT).await.unwrap().credential;
    let hold = Hold { path: "/lock".to_owned(), session: session.clone(), sequence: 7, owns_session: false };
    let request_id = Some(RequestId { client_id: Default::default(), sequence: 7, acknowledged_through: 0 });
    let timeout = Some(Duration::from_secs(2));
    let options = CallOptions { session: Some(session), request_id, timeout, ..CallOptions::default() };
    let acquire = client.acquire_lock("/lock").keep_place().options(options);
    // The wait is longer than the time limit.
    let error = acquire.clone().wait(Duration::from_millis(2_200)).await.unwrap_err();
    assert_eq!((error.reason_name(), error.path(), error.maybe_applied()), (Error::LOCK_HELD, Some("/lock"), false));
    client.release_lock(&first.hold).await.unwrap();
    assert_eq!(acquire.await.unwrap().hold, hold);
    client.release_lock(&hold).await.unwrap();
    assert_eq!(client.renew_lock(&hold).await.unwrap_err().reason_name(), Error::LOCK_LOST);
    assert_eq!(client.acquire_lock("/lock").wait(2 * MINUTE).await.unwrap_err().reason(), Reason::BadArguments);
}

#[tokio::test]
async fn session_leaves_the_queue_when_it_gives_up_or_is_cancelled() {
    let (_server, client) = start_server();
    let session = client.open_session(TIMEOUT).await.unwrap();
    let reading = RwLock::new(&session, "/lock").try_read().await.unwrap().unwrap();
    let error = session.acquire_lock("/lock").wait(Duration::from_millis(100)).await.unwrap_err();
    assert_eq!((error.reason_name(), client.lock_holders("/lock").await.unwrap().waiting), (Error::LOCK_HELD, 0));
    let acquire = session.acquire_lock("/lock").wait(Duration::MAX);
    for millis in 0..10 {
        timeout(Duration::from_millis(millis * millis), acquire.clone()).await.unwrap_err();
    }
    wait_for_waiting(&client, 0).await;

    // The place outlasts more writes than the servers remember.
    let waiting = tokio::spawn(acquire.clone().into_future());
    wait_for_waiting(&client, 1).await;
    try_join_all((0..300).map(|number| session.create(format!("/{number}"), "").send())).await.unwrap();
    reading.release().await.unwrap();
    assert_eq!(wait::on("the end of the call", waiting).await.unwrap().unwrap().hold.session, *session.credential());

    let waiting = tokio::spawn(acquire.into_future());
    wait_for_waiting(&client, 1).await;
    session.close().await.unwrap();
    wait::on("the end of the call", waiting).await.unwrap().unwrap_err();
}

#[tokio::test]
async fn strict_waiting_calls_leave_streams_for_other_calls() {
    // More than a server allows on one connection.
    const WAITING: u32 = 1_100;
    let (_server, client) = start_server();
    let writer = client.acquire_lock("/lock").session_timeout(TIMEOUT).await.unwrap();
    let read = client.acquire_lock("/lock").mode(LockMode::Read).wait(MINUTE);
    let began = Instant::now();
    let readers: Vec<_> = (0..WAITING).map(|_| tokio::spawn(read.clone().into_future())).collect();
    wait_for_waiting(&client, WAITING).await;
    client.renew_lock(&writer.hold).await.unwrap();
    client.unary().get("/lock").await.unwrap();
    readers.iter().for_each(|reader| reader.abort());
    wait_for_waiting(&client, 0).await;
    // Otherwise, the calls could have left because their waits ran out.
    strict::at_most("time until cancelled calls have left", began.elapsed(), MINUTE);
}

#[tokio::test]
async fn only_calls_that_are_safe_to_repeat_continue_when_their_server_dies() {
    let (mut ensemble, leader) = start_ensemble().await;
    let [dying, other] = ensemble.others(leader)[..] else { panic!("three servers") };
    let holder = ensemble.client(&[leader]).build().open_session(TIMEOUT).await.unwrap();
    let guard = Lock::new(&holder, "/lock").acquire().await.unwrap();
    let client = ensemble.client(&[dying, other]).build();
    let mut tokens = client.lock_holders("/lock").follow().map(|state| state.unwrap().leader().unwrap().token);
    assert_eq!(tokens.next().await, Some(guard.token()));
    let next_token = tokio::spawn(async move { tokens.next().await });
    let session = client.open_session(TIMEOUT).await.unwrap();
    let with_session = tokio::spawn(session.acquire_lock("/lock").wait(MINUTE).into_future());
    wait_for_waiting(&holder, 1).await;
    let without_session = tokio::spawn(client.acquire_lock("/lock").wait(MINUTE).into_future());
    wait_for_waiting(&holder, 2).await;
    ensemble.kill(dying);
    assert!(without_session.await.unwrap().unwrap_err().maybe_applied());
    assert_eq!(client.lock_holders("/lock").await.unwrap().waiting, 2);
    guard.release().await.unwrap();
    assert_eq!(next_token.await.unwrap(), Some(with_session.await.unwrap().unwrap().token));
}

#[tokio::test]
async fn follower_leaves_a_server_that_is_cut_off() {
    let (ensemble, leader) = start_impatient_ensemble().await;
    let cut_off = ensemble.others(leader)[0];
    let mut states = ensemble.client(&[cut_off, leader]).build().lock_holders("/lock").follow();
    assert_eq!(states.next().await.unwrap().unwrap().leader(), None);
    ensemble.network().isolate(cut_off);
    let acquired = ensemble.client(&[leader]).build().acquire_lock("/lock").session_timeout(TIMEOUT).await.unwrap();
    let state = wait::on("the new holder", states.next()).await.unwrap().unwrap();
    assert_eq!(state.leader().unwrap().token, acquired.token);
}
