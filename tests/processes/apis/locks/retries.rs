//! Calls that are repeated, or whose copies arrive late.

use std::time::Duration;

use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_proto::v1::{self, AcquireRequest, Hold};
use quorate_tests::harness::{Ensemble, Server, wait};

use super::{Caller, attempt, failure, keeping_place, one_call};

#[tokio::test]
async fn repeated_acquire_finds_its_place_and_token_at_any_server_and_after_many_writes() {
    let ensemble = Ensemble::start();
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let callers = [1, 2, 3].map(|id| Caller::at(ensemble.server(id)));
    let [first, second] = [callers[0].new_hold().await, callers[0].new_hold().await];
    let held = callers[0].acquire(attempt(&first)).await.unwrap();
    let repeat_all = async || {
        for caller in &callers {
            let again = caller.acquire(attempt(&first)).await.unwrap();
            assert_eq!((again.token, &again.check, again.hold.as_ref()), (held.token, &held.check, Some(&first)));
            assert_eq!(failure(caller.acquire(keeping_place(&second)).await), "LOCK_HELD");
        }
        callers[0].queue().await
    };
    let queue = repeat_all().await;
    let mut znodes = ZnodeServiceClient::new(callers[0].connection.clone());
    for sequence in 2..300 {
        let options = attempt(&Hold { sequence, ..first.clone() }).options;
        znodes.set_data(v1::SetDataRequest { path: "/locks".into(), options, ..Default::default() }).await.unwrap();
    }
    // A new contender would be refused now.
    callers[0].client.set(super::LOCK, "value").await.unwrap();
    assert_eq!((queue.len(), repeat_all().await), (2, queue));
    callers[1].release(&first).await.unwrap();
    callers[2].acquire(attempt(&second)).await.unwrap();
}

#[tokio::test]
async fn other_sequence_of_a_session_is_another_contender() {
    let server = Server::start();
    let caller = Caller::at(&server);
    let first = caller.new_hold().await;
    let second = Hold { sequence: 2, ..first.clone() };
    caller.acquire(AcquireRequest { mode: v1::LockMode::Read.into(), ..attempt(&first) }).await.unwrap();
    assert_eq!(failure(caller.acquire(keeping_place(&second)).await), "LOCK_HELD");
    assert_eq!(failure(caller.renew(&second).await), "LOCK_HELD");
    // A reader must not pass for an exclusive holder.
    assert_eq!(failure(caller.acquire(attempt(&first)).await), "REQUEST_ID_REUSED");
}

#[tokio::test]
async fn acquire_after_its_release_does_not_join() {
    let server = Server::start();
    let caller = Caller::at(&server);
    // In the first case, the directory and its parent do not exist.
    for (is_overtaken, has_directory) in [(true, false), (false, true), (true, true)] {
        let hold = caller.new_hold().await;
        if !is_overtaken {
            caller.acquire(attempt(&hold)).await.unwrap();
        }
        caller.release(&hold).await.unwrap();
        assert_eq!(failure(caller.acquire(attempt(&hold)).await), "LOCK_LOST");
        assert_eq!(caller.queue().await, [""; 0]);
        assert_eq!(caller.client.exists("/locks").await.unwrap().stat.is_some(), has_directory);
    }
}

#[tokio::test]
async fn copy_of_release_does_not_end_a_later_hold() {
    let server = Server::start();
    let caller = Caller::at(&server);
    let without_session = caller.take().await;
    caller.release(&without_session).await.unwrap();
    let first = caller.new_hold().await;
    caller.acquire(attempt(&first)).await.unwrap();
    caller.release(&first).await.unwrap();
    let second = Hold { sequence: 2, ..first.clone() };
    caller.acquire(attempt(&second)).await.unwrap();
    for earlier in [without_session, first] {
        caller.release(&earlier).await.unwrap();
        caller.renew(&second).await.unwrap();
    }
}

#[tokio::test]
async fn copy_that_gives_up_does_not_take_the_lock_away() {
    let ensemble = Ensemble::start();
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let leader = ensemble.leader().await;
    let follower = ensemble.others(leader)[0];
    let [quick, slow] = [leader, follower].map(|id| Caller::at(ensemble.server(id)));
    let blocker = quick.take().await;
    let hold = quick.new_hold().await;
    let giving_up = slow.acquire(AcquireRequest { wait_ms: 2_000, ..attempt(&hold) });
    let holding = async {
        wait::until("the wait", async || slow.client.status().await.unwrap().watches > 0).await;
        ensemble.network().slow_down(leader, follower, Duration::from_millis(2_200));
        quick.release(&blocker).await.unwrap();
        quick.acquire(attempt(&hold)).await.unwrap()
    };
    let (given_up, held) = tokio::join!(giving_up, holding);
    quick.renew(&hold).await.unwrap();
    match given_up {
        Ok(copy) => assert_eq!(copy.token, held.token),
        // The follower may find itself too far behind.
        failed => assert_eq!(failure(failed), "UNAVAILABLE"),
    }
}

#[tokio::test]
async fn retry_without_a_session_waits_for_the_timeout_of_the_orphan() {
    let server = Server::start();
    let caller = Caller::at(&server);
    let orphan = caller.acquire(AcquireRequest { timeout_ms: 3_000, ..one_call() }).await.unwrap();
    let retry = caller.acquire(AcquireRequest { wait_ms: super::LONGEST_WAIT_MS, ..one_call() }).await.unwrap();
    assert!(retry.token > orphan.token);
    assert_eq!(failure(caller.renew(&orphan.hold.unwrap()).await), "SESSION_EXPIRED");
}
