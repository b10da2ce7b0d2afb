//! Tests of locks: exclusion, order and clean-up.

use std::time::Duration;

use futures_util::{FutureExt as _, StreamExt as _};

use super::{TIMEOUT, eventually, poll_times, session};
use crate::fake::{FakeEnsemble, Fault, WatchFault};
use crate::recipes::{Lock, ReentrantLock};
use crate::{ConnectionState, Reason, SessionState};

/// Returns the names of the znodes below `/lock`, in the order of the queue.
fn queue(fake: &FakeEnsemble) -> Vec<String> {
    let mut names = fake.state.lock().children("/lock");
    names.sort_unstable_by_key(|name| name.rsplit('-').next().map(str::to_owned));
    names
}

#[tokio::test(start_paused = true)]
async fn contenders_hold_the_lock_in_order_and_watch_their_predecessor() {
    let fake = FakeEnsemble::default();
    let sessions = [session(&fake).await, session(&fake).await, session(&fake).await];
    let [first, second, third] = sessions.each_ref().map(|session| Lock::new(session, "/lock").data("me"));
    let held = first.acquire().await.expect("no other contender");
    assert!(
        held.fence().path().starts_with("/lock/_c_") && held.fence().path().ends_with("-lock-0000000000"),
        "{}",
        held.fence().path()
    );
    let mut waiting = Box::pin(second.acquire());
    assert!(poll_times(150, &mut waiting).await.is_none());
    let mut last = Box::pin(third.acquire());
    assert!(poll_times(150, &mut last).await.is_none());
    assert_eq!(third.try_acquire().await.expect("no error").map(|guard| guard.token()), None);
    let contenders = first.contenders().await.expect("listed");
    assert_eq!(contenders.iter().map(|contender| contender.number).collect::<Vec<_>>(), [0, 1, 2]);
    assert!(contenders.iter().all(|contender| contender.data.as_deref() == Some(b"me")));
    let watched: Vec<_> = fake.state.lock().watches.iter().map(|(_, watch)| watch.path.clone()).collect();
    assert_eq!(watched, [0, 0, 1].map(|at| contenders[at].path.clone()), "the holder watches its own znode");
    let token = held.token();
    held.release().await.expect("released");
    let next = waiting.await.expect("acquired");
    assert!(next.token() > token);
    assert!(poll_times(150, &mut last).await.is_none());
    drop(next);
    drop(last.await.expect("acquired"));
}

#[tokio::test(start_paused = true)]
async fn cancelled_acquire_leaves_no_znode() {
    let faults =
        [Fault::None, Fault::CutBefore, Fault::CutAfter, Fault::Refuse(quorate_proto::v1::ErrorReason::Unavailable)];
    for (is_free, fault) in [true, false].into_iter().flat_map(|free| faults.map(|fault| (free, fault))) {
        for polls in (0..60).chain((60..).step_by(20)) {
            let fake = FakeEnsemble::default();
            let holder = session(&fake).await;
            let waiter = session(&fake).await;
            let lock_of_holder = Lock::new(&holder, "/lock");
            let lock_of_waiter = Lock::new(&waiter, "/lock");
            let guard = if is_free { None } else { Some(lock_of_holder.acquire().await.expect("no other contender")) };
            fake.state.lock().faults.push_back(fault);
            let acquired = poll_times(polls, lock_of_waiter.acquire()).await;
            assert!(is_free || acquired.is_none());
            let is_finished = acquired.is_some() || (!is_free && polls > 150);
            drop(acquired);
            // The cancelled contender leaves the queue, so the lock can be acquired again.
            let next = async {
                drop(guard);
                lock_of_holder.acquire().await
            };
            let next = tokio::time::timeout(TIMEOUT, next).await;
            let next = next.unwrap_or_else(|_| panic!("not free after {polls} polls: {:?}", queue(&fake)));
            let next = next.expect("acquired");
            eventually("only the holder is in the queue", || queue(&fake).len() == 1).await;
            assert!(next.fence().path().ends_with(&queue(&fake)[0]));
            if is_finished {
                break;
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn cancelled_acquire_does_not_wait_for_an_unpolled_write() {
    let fake = FakeEnsemble::default();
    let session = session(&fake).await;
    session.create("/lock", "").await.expect("connected");
    let mut write = Box::pin(session.set("/a", "").send());
    assert!(write.as_mut().now_or_never().is_none());
    assert!(poll_times(1, Lock::new(&session, "/lock").acquire()).await.is_none());
    tokio::time::sleep(TIMEOUT).await;
    assert!(queue(&fake).is_empty(), "{:?}", queue(&fake));
    write.await.expect("set");
}

#[tokio::test(start_paused = true)]
async fn create_with_lost_reply_joins_the_queue_once() {
    for idempotent in [true, false] {
        let fake = FakeEnsemble::default();
        let client = fake.builder().idempotent_writes(idempotent).build();
        let session = client.open_session(TIMEOUT).await.expect("opened");
        session.create("/lock", "").await.expect("connected");
        fake.state.lock().faults.push_back(Fault::CutAfter);
        let guard = Lock::new(&session, "/lock").acquire().await.expect("acquired");
        assert_eq!(queue(&fake), [guard.fence().path().trim_start_matches("/lock/")]);
        let stat = session.children("/lock").with_stat().await.expect("listed").children[0].stat;
        assert_eq!(stat.map(|stat| stat.czxid), Some(guard.token()));
        guard.release().await.expect("released");
        assert!(queue(&fake).is_empty());
    }
}

#[tokio::test(start_paused = true)]
async fn delayed_create_does_not_block_the_queue() {
    for polls in 0..40 {
        let fake = FakeEnsemble::default();
        let session = session(&fake).await;
        session.create("/lock", "").await.expect("connected");
        let lock = Lock::new(&session, "/lock");
        fake.state.lock().faults.push_back(Fault::CutLate);
        drop(poll_times(polls, lock.acquire()).await);
        tokio::time::sleep(2 * TIMEOUT).await;
        assert!(queue(&fake).is_empty(), "after {polls} polls: {:?}", queue(&fake));
    }
}

#[tokio::test(start_paused = true)]
async fn lock_waits_for_contenders_of_other_libraries() {
    for name in ["a1b2__lock__0000000000", "a1b2__rlock__0000000000", "_c_x-lock-0000000000", "_c_x-latch-0000000000"] {
        let fake = FakeEnsemble::default();
        let session = session(&fake).await;
        let other = format!("/lock/{name}");
        fake.state.lock().set_all(&["/lock", &other, "/lock/unrelated", "/lock/lease-0000000000"], "");
        fake.state.lock().next_numbers.insert("/lock".to_owned(), 1);
        let lock = Lock::new(&session, "/lock");
        let mut waiting = Box::pin(lock.acquire());
        assert!(poll_times(150, &mut waiting).await.is_none(), "{name}");
        fake.state.lock().delete_all(&[other]);
        drop(waiting.await.expect("acquired"));
    }
}

#[tokio::test(start_paused = true)]
async fn guard_is_lost_before_its_session_expires() {
    let fake = FakeEnsemble::default();
    let session = session(&fake).await;
    let mut states = session.connection_states();
    assert_eq!(states.next().await, Some(ConnectionState::Connected));
    let guard = Lock::new(&session, "/lock").acquire().await.expect("no other contender");
    tokio::time::sleep(3 * TIMEOUT).await;
    assert!(guard.is_held() && guard.lost().now_or_never().is_none());
    fake.state.lock().down.extend([1, 2]);
    fake.cut_all();
    let began = tokio::time::Instant::now();
    assert_eq!(states.next().await, Some(ConnectionState::Suspended));
    assert!(guard.is_held(), "the session is alive");
    assert_eq!(guard.lost().await.reason(), Reason::SessionExpired);
    let after = began.elapsed();
    assert!(after <= TIMEOUT && after >= TIMEOUT / 2, "{after:?}");
    // Tokio's paused clock stands still after the loss. The session's clock adds the time during which the machine was
    // suspended, whose measurement varies by some microseconds. Without this wait, the session could seem alive again.
    tokio::time::sleep(Duration::from_millis(1)).await;
    assert!(!guard.is_held());
    assert_eq!(session.state(), SessionState::Suspended, "the session may be alive");
    assert_eq!(states.next().await, Some(ConnectionState::Lost));
    assert_eq!(Lock::new(&session, "/lock").acquire().await.expect_err("lost").reason(), Reason::SessionExpired);
    fake.state.lock().down.clear();
    assert_eq!(states.next().await, Some(ConnectionState::Reconnected));
    assert!(guard.is_held(), "the session had not expired");
    fake.state.lock().delete_all(&[guard.fence().path().to_owned()]);
    assert_eq!(guard.lost().await.reason(), Reason::NoNode);
    fake.state.lock().end_session(session.id());
    fake.cut_all();
    assert_eq!(states.next().await, Some(ConnectionState::Suspended));
    assert_eq!(states.next().await, Some(ConnectionState::Lost));
    assert_eq!(states.next().await, None);
}

#[tokio::test(start_paused = true)]
async fn deleting_the_znode_stops_work_under_the_guard() {
    let fake = FakeEnsemble::default();
    fake.state.lock().watch_faults.extend([(1, WatchFault::Cut), (2, WatchFault::Lag), (1, WatchFault::Unavailable)]);
    let session = session(&fake).await;
    let guard = Lock::new(&session, "/lock").acquire().await.expect("no other contender");
    assert_eq!(guard.run(async { 7 }).await, Ok(7));
    let path = guard.fence().path().to_owned();
    let deleting = async {
        tokio::time::sleep(Duration::from_secs(1)).await;
        fake.state.lock().delete_all(&[path]);
    };
    let (outcome, ()) = tokio::join!(guard.run(std::future::pending::<()>()), deleting);
    assert_eq!(outcome.expect_err("the guard is lost").reason(), Reason::NoNode);
}

#[tokio::test(start_paused = true)]
async fn closed_session_ends_waiting() {
    let fake = FakeEnsemble::default();
    let holder = session(&fake).await;
    let waiter = session(&fake).await;
    let _guard = Lock::new(&holder, "/lock").acquire().await.expect("no other contender");
    let lock = Lock::new(&waiter, "/lock");
    let mut waiting = Box::pin(lock.acquire());
    assert!(poll_times(150, &mut waiting).await.is_none());
    waiter.close().await.expect("closed");
    assert_eq!(waiting.await.expect_err("the session is closed").reason(), Reason::Closed);
    assert_eq!(queue(&fake).len(), 1);
}

#[tokio::test(start_paused = true)]
async fn holder_reacquires_a_reentrant_lock() {
    let fake = FakeEnsemble::default();
    let session = session(&fake).await;
    let holder = ReentrantLock::new(Lock::new(&session, "/lock"));
    let other_holder = ReentrantLock::new(Lock::new(&session, "/lock"));
    let (outer, inner) = tokio::join!(holder.acquire(), holder.acquire());
    let outer = outer.expect("acquired");
    let inner = inner.expect("acquired again");
    assert_eq!((outer.token(), queue(&fake).len()), (inner.token(), 1));
    let mut waiting = Box::pin(other_holder.acquire());
    assert!(poll_times(150, &mut waiting).await.is_none());
    drop(outer);
    assert!(poll_times(150, &mut waiting).await.is_none());
    inner.release().await.expect("released");
    drop(waiting.await.expect("acquired"));
}

#[tokio::test(start_paused = true)]
async fn rejected_release_is_retried() {
    let fake = FakeEnsemble::default();
    let session = session(&fake).await;
    let guard = Lock::new(&session, "/lock").acquire().await.expect("no other contender");
    let fill_disk = || fake.state.lock().faults.extend([Fault::Refuse(quorate_proto::v1::ErrorReason::DiskFull); 10]);
    fill_disk();
    assert_eq!(guard.release().await.expect_err("rejected").reason(), Reason::DiskFull);
    fill_disk();
    eventually("the lock is free", || queue(&fake).is_empty()).await;
}
