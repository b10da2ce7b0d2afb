//! What happens to holders and waiting callers when servers, sessions, znodes or callers go away.

use futures_util::{StreamExt as _, stream};
use quorate_proto::v1;
use quorate_tests::harness::{Ensemble, EnsembleOptions, FileKinds, Server, ServerOptions, wait};

use super::{Caller, LOCK, attempt, failure, keeping_place, one_call};

/// Returns the leader and a follower.
async fn start_ensemble(options: EnsembleOptions) -> (Ensemble, u8, u8) {
    let ensemble = Ensemble::start_with(options);
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let leader = ensemble.leader().await;
    let follower = ensemble.others(leader)[0];
    (ensemble, leader, follower)
}

#[tokio::test]
async fn holds_and_places_outlast_the_leader_and_the_server_of_a_caller() {
    let (mut ensemble, leader, follower) = start_ensemble(EnsembleOptions::default()).await;
    let [at_leader, caller] = [leader, follower].map(|id| Caller::at(ensemble.server(id)));
    let first = at_leader.take().await;
    let second = at_leader.new_hold().await;
    let broken = at_leader.enqueue(attempt(&second), 2).await;
    let third = caller.enqueue(one_call(), 3).await;
    let queue = caller.queue().await;
    ensemble.kill(leader);
    broken.await.unwrap().unwrap_err();
    ensemble.leader_among(&ensemble.others(leader)).await;
    assert_eq!(caller.queue().await, queue);
    caller.renew(&first).await.unwrap();
    caller.release(&first).await.unwrap();
    caller.acquire(attempt(&second)).await.unwrap();
    caller.release(&second).await.unwrap();
    third.await.unwrap().unwrap();
}

#[tokio::test]
async fn server_that_is_cut_off_confirms_nothing_and_cleans_up_when_it_is_back() {
    let (ensemble, leader, follower) =
        start_ensemble(EnsembleOptions { is_impatient: true, ..EnsembleOptions::default() }).await;
    let [cut_off, other] = [leader, follower].map(|id| Caller::at(ensemble.server(id)));
    let first = cut_off.take().await;
    let second = cut_off.new_hold().await;
    let waiting = [cut_off.enqueue(attempt(&second), 2).await, cut_off.enqueue(one_call(), 3).await];
    let mut observed = cut_off.observe().await.unwrap();
    observed.message().await.unwrap();
    ensemble.network().isolate(leader);
    assert_eq!(failure(cut_off.renew(&first).await), "UNAVAILABLE");
    assert_eq!(failure(observed.message().await), "UNAVAILABLE");
    for call in waiting {
        assert_eq!(failure(call.await.unwrap()), "UNAVAILABLE");
    }
    ensemble.network().heal();
    other.wait_for_length(2).await;
}

#[tokio::test]
async fn server_that_stops_closes_the_sessions_that_only_it_knows() {
    let (mut ensemble, leader, follower) = start_ensemble(EnsembleOptions::default()).await;
    let [stopping, other] = [leader, follower].map(|id| Caller::at(ensemble.server(id)));
    let first = stopping.take().await;
    let second = stopping.new_hold().await;
    let waiting = [stopping.enqueue(one_call(), 2).await, stopping.enqueue(attempt(&second), 3).await];
    ensemble.server(leader).terminate();
    for call in waiting {
        assert_eq!(failure(call.await.unwrap()), "UNAVAILABLE");
    }
    assert!(ensemble.wait_for_exit(leader).success());
    other.wait_for_length(2).await;
    other.release(&first).await.unwrap();
    other.acquire(attempt(&second)).await.unwrap();
}

#[tokio::test]
async fn end_of_a_session_ends_its_wait_and_its_hold() {
    let server = Server::start();
    let caller = Caller::at(&server);
    let first = caller.take().await;
    let second = caller.new_hold().await;
    let waiting = caller.enqueue(attempt(&second), 2).await;
    caller.sessions().close(v1::CloseRequest { session: second.session.clone() }).await.unwrap();
    assert_eq!(failure(waiting.await.unwrap()), "SESSION_EXPIRED");
    caller.sessions().close(v1::CloseRequest { session: first.session.clone() }).await.unwrap();
    assert_eq!(failure(caller.renew(&first).await), "SESSION_EXPIRED");
    assert_eq!(caller.queue().await, [""; 0]);
    caller.release(&second).await.unwrap();
}

#[tokio::test]
async fn attempt_whose_znode_was_deleted_is_lost() {
    let server = Server::start();
    let caller = Caller::at(&server);
    let [first, second] = [caller.new_hold().await, caller.new_hold().await];
    let held = caller.acquire(attempt(&first)).await.unwrap();
    let waiting = caller.enqueue(attempt(&second), 2).await;
    caller.client.delete(format!("{LOCK}/{}", caller.queue().await[1])).await.unwrap();
    assert_eq!(failure(waiting.await.unwrap()), "LOCK_LOST");
    caller.client.delete(held.check.unwrap().path).await.unwrap();
    assert_eq!(failure(caller.renew(&first).await), "LOCK_LOST");
    assert_eq!(failure(caller.acquire(attempt(&first)).await), "LOCK_LOST");
    assert_eq!(caller.queue().await, [""; 0]);
}

#[tokio::test]
async fn caller_that_vanishes_keeps_its_place_only_with_a_session_of_its_own() {
    let server = Server::start();
    let caller = Caller::at(&server);
    caller.take().await;
    let second = caller.new_hold().await;
    let began = std::time::Instant::now();
    caller.enqueue(attempt(&second), 2).await.abort();
    caller.enqueue(one_call(), 3).await.abort();
    caller.wait_for_length(2).await;
    wait::until("the end of the session and the watches", async || {
        let status = caller.client.status().await.unwrap();
        (status.sessions, status.watches) == (2, 0)
    })
    .await;
    // Otherwise, the calls could have ended because their waits ran out.
    assert!(began.elapsed().as_millis() < u128::from(super::LONGEST_WAIT_MS));
    assert_eq!(failure(caller.acquire(keeping_place(&second)).await), "LOCK_HELD");
    caller.release(&second).await.unwrap();
    assert_eq!(caller.queue().await.len(), 1);
}

#[tokio::test]
async fn restore_ends_all_holds_and_tokens_keep_growing() {
    let server = Server::start();
    let caller = Caller::at(&server);
    let before = caller.acquire(one_call()).await.unwrap();
    let backup: Vec<_> = caller.client.snapshot().await.unwrap().map(Result::unwrap).collect().await;
    let waiting = caller.enqueue(one_call(), 2).await;
    caller.client.restore(stream::iter(backup)).await.unwrap();
    assert_eq!(failure(waiting.await.unwrap()), "SESSION_EXPIRED");
    assert_eq!(failure(caller.renew(&before.hold.unwrap()).await), "SESSION_EXPIRED");
    let after = caller.acquire(one_call()).await.unwrap();
    assert!(after.token > before.token);
    assert_ne!(after.header.unwrap().timeline_id, before.header.unwrap().timeline_id);
}

#[tokio::test]
async fn full_disk_refuses_only_new_contenders_and_a_crash_keeps_the_holder() {
    let mut server = Server::start_with(ServerOptions { allows_faults: true, ..ServerOptions::default() });
    let caller = Caller::at(&server);
    let [first, second, third] = [caller.take().await, caller.new_hold().await, caller.new_hold().await];
    assert_eq!(failure(caller.acquire(keeping_place(&second)).await), "LOCK_HELD");
    server.faults().fill(FileKinds::LOG);
    // The log has reserved some space.
    let mut writes = 0..2_000;
    while caller.client.set("/filler", vec![0; 100_000]).upsert().await.is_ok() {
        assert!(writes.next().is_some(), "the disk does not fill up");
    }
    assert_eq!(failure(caller.acquire(attempt(&third)).await), "DISK_FULL");
    assert_eq!(failure(caller.acquire(keeping_place(&second)).await), "LOCK_HELD");
    caller.renew(&first).await.unwrap();
    caller.release(&first).await.unwrap();
    let held = caller.acquire(attempt(&second)).await.unwrap();

    server.kill();
    server.faults().repair_disk();
    server.restart();
    assert_eq!(Caller::at(&server).acquire(attempt(&second)).await.unwrap().token, held.token);
}

#[tokio::test]
async fn observer_that_does_not_read_delays_no_contender_and_skips_to_the_present() {
    const HOLDS: usize = 60;
    let server = Server::start();
    let caller = Caller::at(&server);
    let endpoint = tonic::transport::Channel::from_shared(format!("http://{}", server.address("grpc"))).unwrap();
    let stalled = Caller { connection: endpoint.initial_stream_window_size(65_535).connect_lazy(), ..caller.clone() };
    let mut unread = stalled.observe().await.unwrap();
    let mut read = caller.observe().await.unwrap();
    let messages_before = async |stream: &mut tonic::Streaming<v1::ObserveResponse>, token| {
        let mut count = 0;
        while stream.message().await.unwrap().unwrap().holders.iter().all(|holder| holder.token != token) {
            count += 1;
        }
        count
    };
    for _ in 0..HOLDS {
        let request = v1::AcquireRequest { data: Some(vec![0; 65_536].into()), ..one_call() };
        let held = caller.acquire(request).await.unwrap();
        messages_before(&mut read, held.token).await;
        caller.release(&held.hold.unwrap()).await.unwrap();
    }
    let buffered = messages_before(&mut unread, caller.acquire(one_call()).await.unwrap().token).await;
    assert!(buffered < HOLDS / 2, "{buffered} messages have piled up");
}
