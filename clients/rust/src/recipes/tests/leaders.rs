//! Tests of elections and other long-running recipes during faults.

use std::sync::Arc;

use tokio::time::{Instant, timeout};

use super::{TIMEOUT, eventually, poll_times, session};
use crate::Reason;
use crate::fake::{FakeEnsemble, Fault};
use crate::recipes::{
    DoubleBarrier, LeaderElector, LeaderLatch, Leadership, PersistentEphemeral, Presence, RwLock, Semaphore,
};

/// Breaks all connections, and rejects new ones.
fn disconnect(fake: &FakeEnsemble) {
    fake.state.lock().down.extend([1, 2]);
    fake.cut_all();
}

#[tokio::test(start_paused = true)]
async fn disconnected_latch_stops_leading_and_leads_again() {
    let fake = FakeEnsemble::default();
    let session = session(&fake).await;
    let latch = LeaderLatch::start(&session, "/latch", "me");
    let first = latch.wait().await.expect("no other contender");
    assert!(latch.is_leading());
    assert_eq!(latch.candidates().await.expect("listed").len(), 1);
    disconnect(&fake);
    let began = Instant::now();
    let mut leaderships = latch.leaderships();
    leaderships.wait_for(|leadership| matches!(leadership, Leadership::Waiting)).await.expect("the latch continues");
    assert!(began.elapsed() <= TIMEOUT && !latch.is_leading());
    tokio::time::sleep(TIMEOUT).await;
    fake.state.lock().down.clear();
    let second = latch.wait().await.expect("no other contender");
    assert!(second.token() > first.token() && latch.is_leading());
    eventually("the old znode is deleted", || fake.state.lock().children("/latch").len() == 1).await;
    latch.close().await;
    assert!(fake.state.lock().children("/latch").is_empty());
}

#[tokio::test(start_paused = true)]
async fn latch_ends_with_its_session() {
    let fake = FakeEnsemble::default();
    let session = session(&fake).await;
    let latch = LeaderLatch::start(&session, "/latch", "me");
    latch.wait().await.expect("no other contender");
    fake.state.lock().end_session(session.id());
    let mut leaderships = latch.leaderships();
    leaderships.wait_for(|leadership| matches!(leadership, Leadership::Ended(_))).await.expect("the end is reported");
    assert_eq!(latch.wait().await.expect_err("the session has ended").reason(), Reason::SessionExpired);
    latch.close().await;
}

#[tokio::test(start_paused = true)]
async fn disconnected_leader_drops_its_work_in_time() {
    let fake = FakeEnsemble::default();
    let session = session(&fake).await;
    let elector = LeaderElector::new(&session, "/elector");
    assert_eq!(elector.lead(|fence| async move { fence.token() > 0 }).await, Ok(true));
    let marker = Arc::new(());
    let started = Arc::new(tokio::sync::Notify::new());
    let marker_of_work = Arc::clone(&marker);
    let work_started = Arc::clone(&started);
    let leading = elector.lead(|_| async move {
        let _marker = marker_of_work;
        work_started.notify_one();
        std::future::pending::<()>().await;
    });
    let disconnecting = async {
        started.notified().await;
        disconnect(&fake);
        Instant::now()
    };
    let (led, began) = tokio::join!(leading, disconnecting);
    assert_eq!(led.expect_err("lost").reason(), Reason::SessionExpired);
    assert!(began.elapsed() <= TIMEOUT);
    assert_eq!(Arc::strong_count(&marker), 1, "the work was dropped");
}

#[tokio::test(start_paused = true)]
async fn cancelled_recipes_leave_no_znodes() {
    for polls in (0..40).chain([60, 80, 100, 120]) {
        let fake = FakeEnsemble::default();
        let session = session(&fake).await;
        let other = super::session(&fake).await;
        let lock = RwLock::new(&other, "/rw");
        let held = lock.write().await.expect("no other contender");
        assert!(poll_times(polls, RwLock::new(&session, "/rw").read()).await.is_none());
        assert!(poll_times(polls, DoubleBarrier::new(&session, "/double", 2).enter()).await.is_none());
        drop(poll_times(polls, Semaphore::new(&session, "/semaphore", 1).acquire()).await);
        eventually("no znode is left", || {
            let state = fake.state.lock();
            let left = ["/double", "/semaphore/locks", "/semaphore/leases"].map(|path| state.children(path).len());
            state.children("/rw").len() == 1 && left == [0, 0, 0]
        })
        .await;
        held.release().await.expect("released");
    }
}

#[tokio::test(start_paused = true)]
async fn background_recipes_survive_a_full_disk_and_a_lost_session() {
    let fake = FakeEnsemble::default();
    let session = session(&fake).await;
    fake.state.lock().faults.extend([Fault::Refuse(quorate_proto::v1::ErrorReason::DiskFull); 20]);
    let latch = LeaderLatch::start(&session, "/latch", "me");
    let member = PersistentEphemeral::start(&session, "/group/me", "", TIMEOUT);
    latch.wait().await.expect("no other contender");
    member.present().await.expect("no other contender");
    session.close().await.expect("closed");
    let owner = fake.state.lock().znodes["/group/me"].1.ephemeral_owner;
    fake.state.lock().end_session(owner);
    eventually("the znode is created again", || fake.state.lock().znodes.contains_key("/group/me")).await;
}

#[tokio::test(start_paused = true)]
async fn ephemeral_znode_waits_until_an_unreadable_one_is_deleted() {
    let fake = FakeEnsemble::default();
    fake.state.lock().set_all(&["/group", "/group/me"], "of another owner");
    fake.state.lock().unreadable.insert("/group/me".to_owned());
    let member = PersistentEphemeral::start(&fake.client(), "/group/me", "", TIMEOUT);
    assert!(timeout(TIMEOUT, member.present()).await.is_err(), "the recipe waits");
    fake.state.lock().unreadable.clear();
    fake.state.lock().delete_all(&["/group/me".to_owned()]);
    member.present().await.expect("the path is free");
}

#[tokio::test(start_paused = true)]
async fn dropped_recipes_report_their_end() {
    let fake = FakeEnsemble::default();
    let session = session(&fake).await;
    let latch = LeaderLatch::start(&session, "/latch", "me");
    let member = PersistentEphemeral::start(&session, "/group/me", "", TIMEOUT);
    latch.wait().await.expect("no other contender");
    member.present().await.expect("no other contender");
    let mut leaderships = latch.leaderships();
    let mut presences = member.presences();
    drop((latch, member));
    leaderships.wait_for(|leadership| matches!(leadership, Leadership::Ended(_))).await.expect("the end is reported");
    presences.wait_for(|presence| matches!(presence, Presence::Ended(_))).await.expect("the end is reported");
}
