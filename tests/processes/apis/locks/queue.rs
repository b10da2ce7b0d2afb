//! Who holds a lock, in which order, and what observers see.

use quorate_client::CreateMode;
use quorate_proto::v1::{self, AcquireRequest, LockMode};
use quorate_tests::harness::{Server, ServerOptions};

use super::{Caller, LOCK, attempt, failure, one_call};

#[tokio::test]
async fn readers_share_the_lock_and_do_not_overtake_a_writer() {
    let server = Server::start();
    let caller = Caller::at(&server);
    let with_mode = |mode: LockMode| AcquireRequest { mode: mode.into(), ..one_call() };
    let first = caller.acquire(with_mode(LockMode::Read)).await.unwrap();
    let second = caller.acquire(with_mode(LockMode::Read)).await.unwrap();
    let writer = caller.enqueue(with_mode(LockMode::Write), 3).await;
    assert_eq!(failure(caller.acquire(with_mode(LockMode::Read)).await), "LOCK_HELD");
    let last = caller.enqueue(with_mode(LockMode::Read), 4).await;
    let seen = caller.holders().await.unwrap();
    assert_eq!(seen.holders.iter().map(|holder| holder.token).collect::<Vec<_>>(), [first.token, second.token]);
    assert_eq!(seen.waiting, 2);

    caller.release(&second.hold.unwrap()).await.unwrap();
    caller.release(&first.hold.unwrap()).await.unwrap();
    let writer = writer.await.unwrap().unwrap();
    assert_eq!(caller.holders().await.unwrap().holders[0].mode(), LockMode::Write);
    caller.release(&writer.hold.unwrap()).await.unwrap();
    let last = last.await.unwrap().unwrap();
    assert!(second.token < writer.token && writer.token < last.token);
    assert!(last.header.unwrap().zxid > writer.header.unwrap().zxid, "the reader has waited for the release");
}

#[tokio::test]
async fn contenders_of_other_libraries_are_waited_for() {
    let server = Server::start();
    let caller = Caller::at(&server);
    for marker in ["lock-", "latch-", "__WRIT__", "__lock__", "__READ__", "__rlock__"] {
        let foreign = caller.client.create(format!("{LOCK}/x{marker}"), "").mode(CreateMode::PersistentSequential);
        let foreign = foreign.parents().await.unwrap();
        assert_eq!(failure(caller.acquire(one_call()).await), "LOCK_HELD", "{marker}");
        caller.client.delete(foreign.path).await.unwrap();
    }
}

#[tokio::test]
async fn observer_sees_each_leader_with_its_data() {
    let server = Server::start();
    let caller = Caller::at(&server);
    let candidate = |name: &'static str| AcquireRequest { data: Some(name.into()), ..one_call() };
    let mut stream = caller.observe().await.unwrap();
    let mut next =
        async || stream.message().await.unwrap().unwrap().holders.pop().map(|it| (it.data.unwrap(), it.token));
    assert_eq!(next().await, None);
    let first = caller.acquire(candidate("a")).await.unwrap();
    assert_eq!(next().await, Some(("a".into(), first.token)));
    let second = caller.enqueue(candidate("b"), 2).await;
    caller.release(&first.hold.unwrap()).await.unwrap();
    let second = second.await.unwrap().unwrap();
    assert_eq!(next().await, Some(("b".into(), second.token)));
    caller.release(&second.hold.unwrap()).await.unwrap();
    assert_eq!(next().await, None);
}

#[tokio::test]
async fn call_keeps_its_session_alive_while_it_waits() {
    let server = Server::start();
    let caller = Caller::at(&server);
    let first = caller.take().await;
    let sent = std::time::Instant::now();
    let waiting = caller.enqueue(AcquireRequest { timeout_ms: 5_000, ..one_call() }, 2).await;
    let beyond_timeout = std::time::Duration::from_secs(7);
    tokio::time::sleep(beyond_timeout).await;
    caller.release(&first).await.unwrap();
    let held = waiting.await.unwrap().unwrap();
    assert!((7_000..=sent.elapsed().as_millis() + 5_000).contains(&held.valid_ms.into()), "{held:?}");
    let touch = v1::TouchRequest { session: held.hold.unwrap().session };
    assert_eq!(caller.sessions().touch(touch).await.unwrap().get_ref().timeout_ms, 5_000);
}

#[tokio::test]
async fn refused_calls_say_why_and_leave_nothing_behind() {
    let arguments = ["--session-timeout-ms-max", "3600000"].map(str::to_owned).into();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let caller = Caller::at(&server);
    let hold = caller.new_hold().await;
    caller.client.create("/color", "blue").await.unwrap();
    let without_id = Some(v1::RequestOptions { session: hold.session.clone(), ..Default::default() });
    let before = caller.client.status().await.unwrap();
    for (request, text) in [
        (AcquireRequest { wait_ms: 60_001, ..one_call() }, "wait_ms: must be at most 60000"),
        (AcquireRequest { timeout_ms: 3_600_001, ..one_call() }, "timeout_ms: must be at most 3600000"),
        (AcquireRequest { path: "/color".into(), ..one_call() }, "this znode has a value"),
        (AcquireRequest { path: format!("/{}", "x".repeat(4_090)), ..one_call() }, "path: too long"),
        (AcquireRequest { data: Some(vec![0; 65_537].into()), ..one_call() }, "data: 65537 bytes"),
        (AcquireRequest { path: "/x".repeat(65), ..one_call() }, "at most 64 levels"),
        (AcquireRequest { mode: 9, ..one_call() }, "mode: 9 is unknown"),
        (AcquireRequest { keep_place: true, ..one_call() }, "keep_place: needs a session"),
        (AcquireRequest { options: without_id, ..attempt(&hold) }, "request_id: required with a session"),
    ] {
        let status = caller.acquire(request).await.unwrap_err();
        assert!(status.code() == tonic::Code::InvalidArgument && status.message().contains(text), "{text}: {status:?}");
        let after = caller.client.status().await.unwrap();
        assert_eq!((after.znodes, after.sessions), (before.znodes, before.sessions), "{text}");
    }
    assert!(
        caller.acquire(AcquireRequest { timeout_ms: 3_600_000, ..one_call() }).await.unwrap().valid_ms >= 3_600_000
    );
    let min_zxid = Some(v1::ZxidBound { cluster_id: caller.client.last_header().unwrap().cluster_id, zxid: 1 });
    let options = Some(v1::RequestOptions { min_zxid, timeline_id: Some(7), ..Default::default() });
    assert_eq!(failure(caller.acquire(AcquireRequest { options, ..one_call() }).await), "ZXID_UNKNOWN");
    for request in [one_call(), attempt(&hold)] {
        assert_eq!(failure(caller.acquire(AcquireRequest { wait_ms: 50, ..request }).await), "LOCK_HELD");
        assert_eq!(caller.queue().await.len(), 1);
    }
}
