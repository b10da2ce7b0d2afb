//! Tests of sessions: keep-alive, fail-over and end.

use std::time::Duration;

use futures_util::future::join_all;
use futures_util::{FutureExt as _, StreamExt as _};
use quorate_fixtures::captured_log::CapturedLog;
use quorate_proto::v1;
use v1::channel_operation::Operation;

use crate::fake::{FakeEnsemble, Fault};
use crate::session::clock::SIMULATED_SUSPENSION;
use crate::{Access, ConnectionState, Reason, SessionState};

const TIMEOUT: Duration = Duration::from_secs(3);

fn count_keep_alives(fake: &FakeEnsemble) -> usize {
    let state = fake.state.lock();
    let operations = state.messages.iter().flat_map(|(_, message)| &message.operations);
    operations.filter(|operation| matches!(operation.operation, Some(Operation::KeepAlive(_)))).count()
}

#[tokio::test(start_paused = true)]
async fn session_keeps_itself_alive_until_it_is_closed() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    let session = client.open_session(TIMEOUT).await.expect("opened");
    assert_eq!((session.id(), session.timeout(), session.state()), (1, TIMEOUT, SessionState::Connected));
    tokio::time::sleep(10 * TIMEOUT).await;
    let keep_alives = count_keep_alives(&fake);
    assert!((30..=32).contains(&keep_alives), "{keep_alives} in 30 s, expected one each second");
    let mut states = session.states();
    session.close().await.expect("closed");
    assert!(fake.state.lock().sessions.is_empty());
    assert_eq!(*states.borrow_and_update(), SessionState::Closed);
}

#[tokio::test(start_paused = true)]
async fn keep_alive_follows_soon_after_a_suspension_of_the_machine() {
    let fake = FakeEnsemble::default();
    let _session = fake.client().open_session(TIMEOUT).await.expect("opened");
    tokio::time::sleep(TIMEOUT / 30).await;
    let before = count_keep_alives(&fake);
    SIMULATED_SUSPENSION.set(TIMEOUT / 2);
    tokio::time::sleep(TIMEOUT / 10).await;
    assert_eq!(count_keep_alives(&fake), before + 1);
}

#[tokio::test(start_paused = true)]
async fn idle_session_has_one_timer_for_all_checks_of_its_clock() {
    let fake = FakeEnsemble::default();
    let _session = fake.client().open_session(TIMEOUT).await.expect("opened");
    let metrics = tokio::runtime::Handle::current().metrics();
    let before = metrics.worker_park_count(0);
    tokio::time::sleep(10 * TIMEOUT).await;
    let parks = metrics.worker_park_count(0) - before;
    // A paused runtime parks twice for each timer. Each timeout has 12 checks, and the timers of 3 keep-alives.
    assert!(parks < 500, "{parks} in ten timeouts");
}

#[tokio::test(start_paused = true)]
async fn waiting_calls_do_not_delay_keep_alives() {
    let fake = FakeEnsemble::default();
    let session = fake.builder().outstanding_max(1).build().open_session(TIMEOUT).await.expect("opened");
    session.set("/a", "").await.expect("connected");
    // The second call waits while the first is in flight. Neither is polled for a while.
    let mut calls = std::pin::pin!(join_all([session.set("/a", "").send(), session.set("/a", "").send()]));
    assert!(calls.as_mut().now_or_never().is_none());
    tokio::time::sleep(2 * TIMEOUT).await;
    assert!(session.lost().now_or_never().is_none(), "the session is alive");
    assert!(calls.await.into_iter().all(|call| call.is_ok()));
}

#[tokio::test(start_paused = true)]
async fn unpolled_calls_do_not_block_later_calls() {
    let fake = FakeEnsemble::default();
    let client = fake.builder().outstanding_max(2).build();
    let session = client.open_session(TIMEOUT).await.expect("opened");
    for client in [&client, &*session] {
        client.set("/a", "").await.expect("connected");
        fake.state.lock().history.clear();
        let mut unpolled = std::pin::pin!(join_all((0..5).map(|n| client.set(format!("/{n}"), "").send())));
        assert!(unpolled.as_mut().now_or_never().is_none());
        client.set("/last", "").await.expect("sent after the other calls");
        let paths: Vec<_> = fake.state.lock().history.iter().map(|event| event.path.clone()).collect();
        assert_eq!(paths, ["/0", "/1", "/2", "/3", "/4", "/last"]);
        assert!(unpolled.await.into_iter().all(|call| call.is_ok()));
    }
}

#[tokio::test(start_paused = true)]
async fn session_is_alive_after_a_slow_open() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    fake.state.lock().down.extend([1, 2]);
    let start_servers = async {
        tokio::time::sleep(2 * TIMEOUT).await;
        fake.state.lock().down.clear();
    };
    let (session, ()) = tokio::join!(client.open_session(TIMEOUT), start_servers);
    let mut states = session.expect("opened").connection_states();
    assert_eq!(states.next().await, Some(ConnectionState::Connected));
}

#[tokio::test(start_paused = true)]
async fn dropped_session_is_closed() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    let session = client.open_session(TIMEOUT).await.expect("opened");
    let as_client = (*session).clone();
    let mut states = session.states();
    drop(session);
    states.wait_for(|state| *state == SessionState::Closed).await.expect("the end is reported");
    assert!(fake.state.lock().sessions.is_empty());
    assert_eq!(as_client.get("/a").await.expect_err("the session has ended").reason(), Reason::Closed);
}

#[tokio::test(start_paused = true)]
async fn session_keeps_its_order_across_connections() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    let session = client.open_session(TIMEOUT).await.expect("opened");
    session.set("/first", "").await.expect("connected");
    fake.state.lock().faults.extend([Fault::CutAfter, Fault::CutBefore, Fault::CutAfter]);
    let writes = join_all((0..50).map(|n| session.set(format!("/{n:02}"), "").send())).await;
    for write in writes {
        write.expect("every write took effect");
    }
    let state = fake.state.lock();
    let paths: Vec<_> = state.history.iter().map(|event| event.path.clone()).collect();
    let expected: Vec<_> = ["/first".to_owned()].into_iter().chain((0..50).map(|n| format!("/{n:02}"))).collect();
    assert_eq!(paths, expected, "once, and in the order of the calls");
    let attached = state.messages.iter().filter(|(_, message)| message.attach.is_some());
    assert!(attached.clone().count() >= 2, "the session attached to a new stream");
    assert!(attached.into_iter().all(|(_, message)| message.attach.as_ref().is_some_and(|s| s.session_id == 1)));
    let request_id = |operation: &v1::ChannelOperation| match &operation.operation {
        Some(Operation::SetData(request)) => request.options.as_ref().and_then(|options| options.request_id.clone()),
        _ => None,
    };
    let ids = state.messages.iter().flat_map(|(_, message)| &message.operations).filter_map(request_id);
    assert!(ids.into_iter().all(|id| id.client_id.is_empty()), "the session id replaces the client id");
}

#[tokio::test(start_paused = true)]
async fn disconnected_session_is_suspended_until_reconnect() {
    for has_expired in [false, true] {
        let fake = FakeEnsemble::default();
        let client = fake.client();
        let session = client.open_session(TIMEOUT).await.expect("opened");
        session.set("/a", "").await.expect("connected");
        let mut states = session.states();
        {
            let mut state = fake.state.lock();
            state.down.extend([1, 2]);
            state.faults.push_back(Fault::CutBefore);
        }
        states.wait_for(|state| *state == SessionState::Suspended).await.expect("the connection broke");
        if has_expired {
            fake.state.lock().sessions.clear();
        }
        fake.state.lock().down.clear();
        let next_state = *states.wait_for(|state| *state != SessionState::Suspended).await.expect("the state changes");
        assert_eq!(next_state, if has_expired { SessionState::Expired } else { SessionState::Connected });
        let write = session.set("/a", "").await;
        match has_expired {
            false => assert_eq!(write.expect("the session is alive").stat.version, 1),
            true => assert_eq!(write.expect_err("the session has ended").reason(), Reason::SessionExpired),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn caller_keeps_a_raw_session_alive() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let client = fake.builder().access(access).build();
        let raw = client.open_raw(TIMEOUT).await.expect("opened");
        assert_eq!(raw.timeout, TIMEOUT);
        client.keep_alive_once(&raw.credential).await.expect("the session is alive");
        client.close_raw(&raw.credential).await.expect("closed");
        let error = client.keep_alive_once(&raw.credential).await.expect_err("the session has ended");
        assert_eq!(error.reason(), Reason::SessionExpired);
        assert_eq!(client.close_raw(&raw.credential).await.expect_err("expired").reason(), Reason::SessionExpired);
        assert_eq!(format!("{:?}", raw.credential), "SessionCredential(0x1)", "the secret is not shown");
    }
}

#[tokio::test(start_paused = true)]
async fn close_succeeds_when_its_reply_is_lost() {
    for access in [Access::Channel, Access::Unary] {
        let fake = FakeEnsemble::default();
        let client = fake.builder().access(access).build();
        let raw = client.open_raw(TIMEOUT).await.expect("opened");
        fake.state.lock().faults.push_back(Fault::CutAfter);
        client.close_raw(&raw.credential).await.expect("the second attempt finds the session closed");
        let session = client.open_session(TIMEOUT).await.expect("opened");
        session.set("/a", "").await.expect("connected");
        fake.state.lock().faults.push_back(Fault::CutAfter);
        session.close().await.expect("the new stream finds the session closed");
        assert!(fake.state.lock().sessions.is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn session_write_is_not_repeated_after_later_writes() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    let session = client.open_session(TIMEOUT).await.expect("opened");
    session.set("/first", "").await.expect("connected");
    fake.state.lock().faults.push_back(Fault::Refuse(v1::ErrorReason::Unavailable));
    session.set("/alone", "").await.expect("sent again, since there is no later write");
    fake.state.lock().faults.push_back(Fault::Refuse(v1::ErrorReason::Unavailable));
    // The server refuses the message with all three writes. Only the last of them has no later write.
    let outcomes = join_all((0..3).map(|n| session.set(format!("/{n}"), "").send())).await;
    let reasons: Vec<_> = outcomes.into_iter().map(|outcome| outcome.map_err(|error| error.reason()).err()).collect();
    assert_eq!(reasons, [Some(Reason::Unavailable), Some(Reason::Unavailable), None]);
    let paths: Vec<_> = fake.state.lock().history.iter().map(|event| event.path.clone()).collect();
    assert_eq!(paths, ["/first", "/alone", "/2"]);
}

#[tokio::test(start_paused = true)]
async fn session_write_is_repeated_until_there_is_a_leader() {
    let fake = FakeEnsemble::default();
    let session = fake.client().open_session(TIMEOUT).await.expect("opened");
    session.set("/a", "0").await.expect("connected");
    fake.state.lock().looking.extend([1, 2]);
    let electing = async {
        // The session sends a keep-alive request in this time. It does not count as a call after the write.
        tokio::time::sleep(TIMEOUT / 2).await;
        fake.state.lock().looking.clear();
    };
    let (write, ()) = tokio::join!(session.set("/a", "1").send(), electing);
    assert_eq!(write.expect("sent again").stat.version, 1);
}

#[tokio::test(start_paused = true)]
async fn session_survives_a_frozen_server() {
    let fake = FakeEnsemble::default();
    let session = fake.client().open_session(TIMEOUT).await.expect("opened");
    session.set("/a", "").await.expect("connected to server 1");
    let mut states = session.connection_states();
    assert_eq!(states.next().await, Some(ConnectionState::Connected));
    fake.state.lock().frozen.insert(1);
    assert_eq!(states.next().await, Some(ConnectionState::Suspended));
    assert_eq!(states.next().await, Some(ConnectionState::Reconnected), "the session was not lost");
    assert!(tokio::time::timeout(5 * TIMEOUT, states.next()).await.is_err(), "the state does not change again");
    session.set("/a", "").await.expect("server 2 replies");
    assert_eq!(session.last_header().map(|header| header.server_id), Some(2));
}

#[tokio::test(start_paused = true)]
async fn server_that_cannot_confirm_a_keep_alive_is_left_at_once() {
    let fake = FakeEnsemble::default();
    let session = fake.client().open_session(TIMEOUT).await.expect("opened");
    fake.state.lock().faults.push_back(Fault::Refuse(v1::ErrorReason::Unavailable));
    tokio::time::sleep(TIMEOUT / 10).await;
    assert_eq!(session.last_header().map(|header| header.server_id), Some(2));
}

#[tokio::test(start_paused = true)]
async fn failed_keep_alives_are_repeated_promptly() {
    let fake = FakeEnsemble::default();
    let session = fake.client().open_session(TIMEOUT).await.expect("opened");
    fake.state.lock().faults.extend([Fault::Refuse(v1::ErrorReason::DeadlineExceeded); 3]);
    assert!(tokio::time::timeout(2 * TIMEOUT, session.lost()).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn timeout_counts_from_the_sending_of_the_last_confirmed_keep_alive() {
    let fake = FakeEnsemble::default();
    let session = fake.client().open_session(TIMEOUT).await.expect("opened");
    let opened_at = tokio::time::Instant::now();
    tokio::time::sleep(TIMEOUT / 6).await;
    fake.state.lock().faults.extend([Fault::Slow(TIMEOUT / 4), Fault::None]);
    fake.state.lock().faults.extend([Fault::Refuse(v1::ErrorReason::Internal); 100]);
    // The write gets its reply after the slow keep-alive, which is the last confirmed one.
    tokio::time::sleep(TIMEOUT / 3).await;
    session.set("/a", "").await.expect("set");
    session.lost().await;
    let late = opened_at.elapsed().abs_diff(TIMEOUT / 3 + TIMEOUT);
    assert!(late < TIMEOUT / 30, "{late:?}");
}

#[tokio::test(start_paused = true)]
async fn client_of_a_closed_session_can_use_other_sessions() {
    let fake = FakeEnsemble::default();
    let session = fake.client().open_session(TIMEOUT).await.expect("opened");
    let as_client = (*session).clone();
    let mut states = session.connection_states();
    session.close().await.expect("closed");
    while states.next().await.is_some() {}
    assert_eq!(states.next().await, None);
    let next = as_client.open_session(TIMEOUT).await.expect("opened");
    next.set("/a", "").await.expect("set");
    as_client.keep_alive_once(next.credential()).await.expect("the session is alive");
    as_client.close_raw(next.credential()).await.expect("closed");
    assert!(fake.state.lock().sessions.is_empty());
}

#[tokio::test(start_paused = true)]
async fn many_sessions_use_several_connections() {
    let fake = FakeEnsemble::default();
    let client = fake.client();
    let sessions = join_all((0..100).map(|_| client.open_session(Duration::from_secs(60)))).await;
    for session in &sessions {
        session.as_ref().expect("opened").set("/a", "").await.expect("set");
    }
    assert_eq!(fake.state.lock().connections, 2);
}

#[tokio::test(start_paused = true)]
async fn loss_says_that_no_server_answered() {
    let fake = FakeEnsemble::default();
    let session = fake.client().open_session(TIMEOUT).await.expect("opened");
    fake.state.lock().faults.extend([Fault::Silence; 100]);
    let expected = format!("the session may have expired: no server answered for {}.0 s", TIMEOUT.as_secs());
    assert_eq!(session.lost().await.message(), expected);
    tokio::time::sleep(TIMEOUT).await;
    assert_eq!(session.lost().await.message(), expected, "the cause is that of the moment of the loss");
}

#[tokio::test(start_paused = true)]
async fn loss_says_that_a_server_refused() {
    for reason in [v1::ErrorReason::Unavailable, v1::ErrorReason::NoAuth] {
        let fake = FakeEnsemble::default();
        let session = fake.client().open_session(TIMEOUT).await.expect("opened");
        fake.state.lock().faults.extend([Fault::Refuse(reason); 1_000]);
        let lost = session.lost().await;
        assert!(lost.message().contains("a server refused its keep-alives for "), "{reason:?}: {lost}");
    }
}

#[tokio::test(start_paused = true)]
async fn loss_says_that_the_process_did_not_run() {
    let log = CapturedLog::start();
    let fake = FakeEnsemble::default();
    let session = fake.client().open_session(TIMEOUT).await.expect("opened");
    tokio::time::sleep(TIMEOUT / 2).await;
    SIMULATED_SUSPENSION.set(SIMULATED_SUSPENSION.get() + 2 * TIMEOUT);
    let lost = session.lost().await;
    assert!(lost.message().contains("this process did not run for "), "{lost}");
    // Neither the pause nor its verdict outlasts the next confirmation.
    tokio::time::sleep(TIMEOUT).await;
    assert!(session.remaining() > Duration::ZERO);
    fake.state.lock().faults.extend([Fault::Silence; 100]);
    let lost = session.lost().await;
    assert!(lost.message().contains("no server answered for "), "{lost}");
    tokio::time::sleep(TIMEOUT).await;
    assert_eq!(["lost: this process did not run", "lost: no server answered"].map(|text| log.count(text)), [1, 1]);
}

#[tokio::test(start_paused = true)]
async fn end_is_logged_unless_the_owner_closes_the_session() {
    let log = CapturedLog::start();
    let fake = FakeEnsemble::default();
    fake.client().open_session(TIMEOUT).await.expect("opened").close().await.expect("closed");
    let session = fake.client().open_session(TIMEOUT).await.expect("opened");
    fake.state.lock().sessions.clear();
    let lost = session.lost().await;
    tokio::time::sleep(2 * TIMEOUT).await;
    assert_eq!(session.lost().await.message(), lost.message(), "the silence after the end is no cause");
    assert_eq!(["session lost", "lost: a server reported that it has ended"].map(|text| log.count(text)), [1, 1]);
}
