//! Leader latches and electors: one leader at a time.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use quorate_client::recipes::{LeaderElector, LeaderLatch, Leadership};
use quorate_client::{CreateMode, Reason};
use quorate_tests::harness::wait;

use super::{open_sessions, start_ensemble};

#[tokio::test]
async fn latch_passes_leadership_on_in_order() {
    let (mut ensemble, leader) = start_ensemble().await;
    let sessions = open_sessions(&ensemble, 3).await;
    // The first candidate's znode has a name in the format of kazoo, the ZooKeeper client for Python.
    sessions[0].create("/latch/9f__lock__", "kazoo").mode(CreateMode::PersistentSequential).parents().await.unwrap();
    let mut latches: Vec<LeaderLatch> = Vec::new();
    for (index, session) in sessions.iter().enumerate() {
        latches.push(LeaderLatch::start(session, "/latch", index.to_string()));
        let has_joined = async || latches[index].candidates().await.unwrap().len() == index + 2;
        wait::until("the candidate to join", has_joined).await;
    }
    let candidates = latches[2].candidates().await.unwrap();
    let names: Vec<_> = candidates.iter().map(|candidate| candidate.data.clone().unwrap()).collect();
    assert_eq!(names, ["kazoo", "0", "1", "2"]);
    assert!(latches.iter().all(|latch| !latch.is_leading()));
    sessions[0].delete(&candidates[0].path).await.unwrap();
    let first = latches[0].wait().await.unwrap();
    assert!(latches[0].is_leading() && !latches[1].is_leading());

    // The failure of the ensemble's leader does not affect the latch.
    ensemble.kill(leader);
    sessions[2].sync().await.unwrap();
    assert!(latches[0].is_leading());
    assert_eq!(latches[0].wait().await.unwrap().token(), first.token());

    // After its znode is deleted, the latch joins again, behind the other candidates.
    let mut leaderships = latches[0].leaderships();
    leaderships.borrow_and_update();
    sessions[2].delete(first.path()).await.unwrap();
    let second = latches[1].wait().await.unwrap();
    assert!(second.token() > first.token());
    leaderships.wait_for(|leadership| matches!(leadership, Leadership::Waiting)).await.unwrap();
    let has_rejoined = async || latches[0].candidates().await.unwrap().len() == 3;
    wait::until("the latch to join again", has_rejoined).await;

    latches.remove(1).close().await;
    let [_, latch_of_third] = &latches[..] else { panic!("two latches are left") };
    let third = latch_of_third.wait().await.unwrap();
    assert!(third.token() > second.token());
    let [_, _, session_of_third] = <[_; 3]>::try_from(sessions).unwrap();
    session_of_third.close().await.unwrap();
    assert!(!latch_of_third.is_leading());
    assert_eq!(latch_of_third.wait().await.unwrap_err().reason(), Reason::Closed);
}

#[tokio::test]
async fn elector_runs_one_task_at_a_time_and_drops_it_when_deposed() {
    let (ensemble, _) = start_ensemble().await;
    let sessions = open_sessions(&ensemble, 3).await;
    let newest = Arc::new(AtomicU64::new(0));
    let terms = sessions.iter().map(|session| {
        let newest = Arc::clone(&newest);
        async move {
            let elector = LeaderElector::new(session, "/elector");
            for _ in 0..5 {
                let newest = Arc::clone(&newest);
                let work = async move |token: u64| {
                    assert!(newest.swap(token, Ordering::SeqCst) < token);
                    tokio::time::sleep(Duration::from_millis(5)).await;
                    assert_eq!(newest.load(Ordering::SeqCst), token, "another client has led meanwhile");
                };
                elector.lead(|fence| work(fence.token())).await.unwrap();
            }
        }
    });
    wait::on("all rounds", futures_util::future::join_all(terms)).await;

    let elector = LeaderElector::new(&sessions[0], "/elector");
    let (sender, path) = tokio::sync::oneshot::channel();
    let leading = elector.lead(|fence| async move {
        sender.send(fence.path().to_owned()).unwrap();
        std::future::pending::<()>().await;
    });
    let deleting = async { sessions[1].delete(path.await.unwrap()).await.unwrap() };
    let (led, _) = tokio::join!(leading, deleting);
    assert_eq!(led.unwrap_err().reason(), Reason::NoNode);
}
