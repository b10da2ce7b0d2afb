//! Barriers and double barriers.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use quorate_client::recipes::{Barrier, DoubleBarrier};
use quorate_client::{Acl, Perms};
use quorate_tests::harness::wait;

use super::{assert_waits, open_sessions, start_ensemble};

const ROUNDS: usize = 6;

#[tokio::test]
async fn double_barrier_synchronizes_enter_and_leave_in_every_round() {
    let (ensemble, _) = start_ensemble().await;
    let sessions = open_sessions(&ensemble, 3).await;
    let entered = AtomicUsize::new(0);
    let left = AtomicUsize::new(0);
    let barriers = sessions.iter().map(|session| DoubleBarrier::new(session, "/double", 3));
    let rounds = |(index, barrier): (usize, DoubleBarrier)| {
        let entered = &entered;
        let left = &left;
        async move {
            for round in 1..=ROUNDS {
                // In each round, another client is the last to enter.
                tokio::time::sleep(Duration::from_millis(((index + round) % 3 * 7) as u64)).await;
                entered.fetch_add(1, Ordering::SeqCst);
                let inside = barrier.enter().await.unwrap();
                assert!(entered.load(Ordering::SeqCst) >= 3 * round, "a client is inside before all three enter");
                left.fetch_add(1, Ordering::SeqCst);
                inside.leave().await.unwrap();
                assert!(left.load(Ordering::SeqCst) >= 3 * round, "a client is outside before all three leave");
            }
        }
    };
    let all = join_all(barriers.enumerate().map(rounds));
    wait::on("all rounds", all).await;
    // A session that ends inside does not block the other clients.
    let [first, second, third] = <[_; 3]>::try_from(sessions).unwrap();
    let barriers = [&first, &second, &third].map(|session| DoubleBarrier::new(session, "/double", 3));
    let (one, two, three) = tokio::join!(barriers[0].enter(), barriers[1].enter(), barriers[2].enter());
    let one = one.unwrap();
    let two = two.unwrap();
    let _three = three.unwrap();
    let mut leaving = Box::pin(async { tokio::join!(one.leave(), two.leave()) });
    // The znode of the third session is left, and `ready`.
    assert_waits(&mut leaving, &first, "/double", 2).await;
    third.close().await.unwrap();
    let (one, two) = leaving.await;
    one.and(two).unwrap();
}

#[tokio::test]
async fn barrier_blocks_until_it_is_lifted() {
    let (ensemble, _) = start_ensemble().await;
    // `raise` has no effect on a raised barrier, and `lift` none on a lifted barrier.
    let clients = [0, 1].map(|number| super::client(&ensemble, number));
    let barriers = clients.each_ref().map(|client| Barrier::new(client, "/gates/north"));
    barriers[1].wait().await.unwrap();
    barriers[0].raise().await.unwrap();
    barriers[0].raise().await.unwrap();
    let mut waiting = Box::pin(barriers[0].wait());
    assert_waits(&mut waiting, &clients[0], "/gates", 1).await;
    barriers[1].lift().await.unwrap();
    waiting.await.unwrap();
    barriers[1].lift().await.unwrap();
    // Clients also wait for a barrier that they may not read.
    clients[0].create("/gates/north", "").acl(Acl::world(Perms::WRITE)).await.unwrap();
    let mut waiting = Box::pin(barriers[0].wait());
    assert_waits(&mut waiting, &clients[0], "/gates", 1).await;
    barriers[1].lift().await.unwrap();
    waiting.await.unwrap();
}

#[tokio::test]
async fn leaving_a_double_barrier_ignores_clients_outside() {
    let (ensemble, _) = start_ensemble().await;
    let sessions = open_sessions(&ensemble, 4).await;
    let barriers = [0, 1, 2, 3].map(|index| DoubleBarrier::new(&sessions[index], "/double", 3));
    let (one, two, three) = tokio::join!(barriers[0].enter(), barriers[1].enter(), barriers[2].enter());
    let one = one.unwrap();
    let two = two.unwrap();
    let three = three.unwrap();
    let mut leaving = Box::pin(async { tokio::join!(one.leave(), two.leave()) });
    assert_waits(&mut leaving, &sessions[0], "/double", 2).await;
    let mut entering = Box::pin(barriers[3].enter());
    assert_waits(&mut entering, &sessions[3], "/double", 3).await;
    wait::on("the last to leave", three.leave()).await.unwrap();
    let (one, two) = leaving.await;
    one.and(two).unwrap();
    // The fourth client enters in the next round.
    let (one, two, three) = tokio::join!(barriers[0].enter(), barriers[1].enter(), entering);
    drop((one.unwrap(), two.unwrap(), three.unwrap()));
}
