//! Locks, read-write locks and semaphores while the leader is killed.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use futures_util::future::join_all;
use quorate_client::recipes::{Lock, RwLock, Semaphore};
use quorate_client::{Client, Consistency, Reason};
use quorate_tests::harness::{Server, wait};
use tokio::sync::Mutex;

use super::{TIMEOUT, assert_waits, open_sessions, start_ensemble, wait_for_children};

/// Number of times that each client acquires the lock.
const ROUNDS: usize = 12;

/// Time for which a lock is held.
const HOLD_TIME: Duration = Duration::from_millis(5);

/// The number of current holders; -1 for a writer.
#[derive(Clone, Default)]
struct Holders(Arc<AtomicI64>);

impl Holders {
    async fn hold_exclusively(&self) {
        assert_eq!(self.0.fetch_sub(1, Ordering::SeqCst), 0, "another client holds the lock");
        tokio::time::sleep(HOLD_TIME).await;
        assert_eq!(self.0.fetch_add(1, Ordering::SeqCst), -1, "another client has held the lock");
    }

    async fn hold_shared(&self, holders_max: i64) {
        let holders = self.0.fetch_add(1, Ordering::SeqCst) + 1;
        assert!((1..=holders_max).contains(&holders), "{holders} hold the lock");
        tokio::time::sleep(HOLD_TIME).await;
        self.0.fetch_sub(1, Ordering::SeqCst);
    }
}

#[tokio::test]
async fn lock_has_one_holder_at_a_time_with_increasing_tokens() {
    let (mut ensemble, leader) = start_ensemble().await;
    let sessions = open_sessions(&ensemble, 4).await;
    sessions[0].create("/guarded", "0").await.unwrap();
    let holders = Holders::default();
    let tokens = Mutex::new(Vec::new());
    let rounds = |session| {
        let holders = &holders;
        let tokens = &tokens;
        async move {
            let lock = Lock::new(session, "/lock");
            for _ in 0..ROUNDS {
                let guard = lock.acquire().await.unwrap();
                tokens.lock().await.push(guard.token());
                holders.hold_exclusively().await;
                // Without the lock, another client could write between this read and the write.
                let znode = session.get("/guarded").await.unwrap();
                let count: usize = String::from_utf8(znode.data.unwrap().to_vec()).unwrap().parse().unwrap();
                let set = session.set("/guarded", (count + 1).to_string());
                session.multi().add(guard.fence().check()).add(set).await.unwrap().into_result().unwrap();
                // If the count is odd, dropping the guard releases the lock.
                if count.is_multiple_of(2) {
                    guard.release().await.unwrap();
                }
            }
        }
    };
    let killing = async {
        wait::until("some rounds", async || tokens.lock().await.len() >= ROUNDS).await;
        ensemble.kill(leader);
    };
    let all = async { tokio::join!(join_all(sessions.iter().map(rounds)), killing) };
    wait::on("all rounds", all).await;
    let count = sessions[1].get("/guarded").consistency(Consistency::Linearizable).await.unwrap().data.unwrap();
    assert_eq!(count.as_ref(), (4 * ROUNDS).to_string().as_bytes());
    let tokens = tokens.into_inner();
    assert!(tokens.windows(2).all(|pair| pair[0] < pair[1]), "{tokens:?}");
    // An abandoned wait leaves no znode behind.
    let held = Lock::new(&sessions[0], "/lock").acquire().await.unwrap();
    let wanted = Lock::new(&sessions[1], "/lock");
    for timeout_ms in 0..20 {
        let waited = tokio::time::timeout(Duration::from_millis(timeout_ms), wanted.acquire()).await;
        assert!(waited.is_err(), "two clients hold the lock");
    }
    wait_for_children(&sessions[1], "/lock", 1).await;
    held.release().await.unwrap();
    wait::until("the lock to be free", async || wanted.try_acquire().await.unwrap().is_some()).await;
}

#[tokio::test]
async fn fence_of_an_earlier_holder_refuses_changes() {
    let server = Server::start();
    let client = Client::builder().addresses([server.address("grpc")]).build();
    let session = client.open_session(TIMEOUT).await.unwrap();
    let fence = Lock::new(&session, "/lock").acquire().await.unwrap().fence();
    let _next = Lock::new(&session, "/lock").acquire().await.unwrap();
    let late = client.multi().add(fence.check()).add(client.create("/late", ""));
    assert_eq!(late.clone().await.unwrap_err().reason(), Reason::NoNode);
    assert_eq!(late.outcomes().await.unwrap().first_failure(), Some(0));
}

#[tokio::test]
async fn readers_share_a_lock_that_writers_hold_exclusively() {
    let (mut ensemble, leader) = start_ensemble().await;
    let sessions = open_sessions(&ensemble, 5).await;
    let holders = Holders::default();
    let locks = sessions.iter().map(|session| RwLock::new(session, "/rw"));
    let rounds = |(index, lock): (usize, RwLock)| {
        let holders = &holders;
        async move {
            for _ in 0..ROUNDS {
                if index < 2 {
                    let guard = lock.write().await.unwrap();
                    holders.hold_exclusively().await;
                    drop(guard);
                } else {
                    let guard = lock.read().await.unwrap();
                    holders.hold_shared(3).await;
                    drop(guard);
                }
            }
        }
    };
    let killing = async {
        tokio::time::sleep(10 * HOLD_TIME).await;
        ensemble.kill(leader);
    };
    let all = async { tokio::join!(join_all(locks.enumerate().map(rounds)), killing) };
    wait::on("all rounds", all).await;
    // Readers hold the lock together. Readers that arrive after a waiting writer wait for the writer.
    let [first, second, third] = [0, 1, 2].map(|index| RwLock::new(&sessions[index], "/rw"));
    let (one, two) = tokio::join!(first.read(), second.read());
    let mut writing = Box::pin(third.write());
    assert_waits(&mut writing, &sessions[2], "/rw", 3).await;
    let mut late = Box::pin(first.read());
    assert_waits(&mut late, &sessions[0], "/rw", 4).await;
    drop((one.unwrap(), two.unwrap()));
    let written = writing.await.unwrap();
    assert_waits(&mut late, &sessions[0], "/rw", 2).await;
    written.release().await.unwrap();
    late.await.unwrap().release().await.unwrap();
}

#[tokio::test]
async fn semaphore_limits_the_number_of_permits() {
    let (mut ensemble, leader) = start_ensemble().await;
    let sessions = open_sessions(&ensemble, 5).await;
    let holders = Holders::default();
    let rounds = |session| {
        let holders = &holders;
        async move {
            let semaphore = Semaphore::new(session, "/semaphore", 2);
            for _ in 0..ROUNDS {
                let permit = semaphore.acquire().await.unwrap();
                holders.hold_shared(2).await;
                drop(permit);
            }
        }
    };
    let killing = async {
        tokio::time::sleep(10 * HOLD_TIME).await;
        ensemble.kill(leader);
    };
    let all = async { tokio::join!(join_all(sessions.iter().map(rounds)), killing) };
    wait::on("all rounds", all).await;
    let semaphore = Semaphore::new(&sessions[0], "/semaphore", 2);
    let (one, two) = tokio::join!(semaphore.acquire(), semaphore.acquire());
    assert_waits(semaphore.acquire(), &sessions[0], "/semaphore/leases", 3).await;
    drop(one.unwrap());
    semaphore.acquire().await.unwrap().release().await.unwrap();
    two.unwrap().release().await.unwrap();
}
