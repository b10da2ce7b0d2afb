//! Queues while the leader is killed: no entry is lost or delivered twice.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use quorate_client::recipes::{LockingQueue, Queue};
use quorate_client::{Acl, Consistency, CreateMode, Perms, Reason};
use quorate_tests::harness::{WAIT_MAX, wait};
use tokio::sync::watch;

use super::{TIMEOUT, client, open_sessions, start_ensemble, start_server};

const PRODUCERS: usize = 2;
/// Number of entries from each producer.
const ENTRIES: usize = 80;
const TAKERS: usize = 3;

/// The entries taken by all clients.
struct Taken {
    entries: watch::Sender<Vec<String>>,
    expected: usize,
}

impl Taken {
    fn expecting(expected: usize) -> Taken {
        Taken { entries: watch::Sender::default(), expected }
    }

    fn add(&self, entry: Bytes) {
        self.entries.send_modify(|entries| entries.push(String::from_utf8(entry.to_vec()).unwrap()));
    }

    async fn wait_for_count(&self, count: usize) {
        self.entries.subscribe().wait_for(|entries| entries.len() >= count).await.unwrap();
    }

    /// Waits for `take`, which takes an entry. Returns `None` once all entries are taken. `take` is not canceled
    /// earlier, because that could lose an entry.
    async fn next_unless_done<T>(&self, take: impl Future<Output = T>) -> Option<T> {
        tokio::select! {
            taken = take => Some(taken),
            () = self.wait_for_count(self.expected) => None,
        }
    }

    fn count(&self) -> usize {
        self.entries.borrow().len()
    }

    fn distinct(&self) -> BTreeSet<String> {
        self.entries.borrow().iter().cloned().collect()
    }
}

#[tokio::test]
async fn every_entry_is_taken_once() {
    let (mut ensemble, leader) = start_ensemble().await;
    let queue = |number: usize| Queue::new(&client(&ensemble, number), "/queue");
    let producers: Vec<_> = (0..PRODUCERS).map(queue).collect();
    let takers: Vec<_> = (PRODUCERS..PRODUCERS + TAKERS).map(queue).collect();
    let taken = Taken::expecting(PRODUCERS * ENTRIES);
    let put = |(index, queue): (usize, Queue)| async move {
        for entry in 0..ENTRIES {
            queue.put(format!("{index}-{entry:03}")).await.unwrap();
        }
    };
    let take = |queue: Queue| {
        let taken = &taken;
        async move {
            while let Some(entry) = taken.next_unless_done(queue.take()).await {
                taken.add(entry.unwrap());
            }
        }
    };
    let killing = async {
        taken.wait_for_count(ENTRIES / 2).await;
        ensemble.kill(leader);
    };
    let all = async {
        tokio::join!(
            join_all(producers.into_iter().enumerate().map(put)),
            join_all(takers.into_iter().map(take)),
            killing
        )
    };
    wait::on("all entries", all).await;
    let expected: BTreeSet<_> =
        (0..PRODUCERS).flat_map(|index| (0..ENTRIES).map(move |entry| format!("{index}-{entry:03}"))).collect();
    let missing: Vec<_> = expected.difference(&taken.distinct()).cloned().collect();
    assert!(missing.is_empty(), "missing: {missing:?}");
    assert_eq!(taken.count(), expected.len(), "an entry was delivered twice");
}

#[tokio::test]
async fn entries_are_taken_by_priority_then_by_age() {
    let (_server, client) = start_server();
    let queue = Queue::new(&client, "/deep/down/queue");
    for (data, priority) in [("c", 100), ("e", 999), ("a", 0), ("d", 100), ("b", 7)] {
        queue.put_with_priority(data, priority).await.unwrap();
    }
    assert!(queue.put_with_priority("", 1_000).await.is_err());
    assert_eq!(queue.count().await.unwrap(), 5);
    for expected in ["a", "b", "c", "d", "e"] {
        assert_eq!(queue.take().await.unwrap(), expected);
    }
    let (taken, put) = tokio::join!(queue.take(), queue.put("late"));
    put.unwrap();
    assert_eq!(taken.unwrap(), "late");
}

#[tokio::test]
async fn taken_entry_returns_to_the_queue_unless_completed() {
    const ENTRIES: usize = 20;
    let (mut ensemble, leader) = start_ensemble().await;
    let sessions = open_sessions(&ensemble, 3).await;
    let [first, second, third] = [0, 1, 2].map(|index| LockingQueue::new(&sessions[index], "/locking"));
    for entry in 0..ENTRIES {
        first.put(format!("{entry:02}")).await.unwrap();
    }
    let given_back = first.take().await.unwrap();
    let dropped = first.take().await.unwrap();
    assert_eq!((given_back.data().as_ref(), dropped.data().as_ref()), (b"00".as_slice(), b"01".as_slice()));
    let token = given_back.token();
    given_back.give_back().await.unwrap();
    let taken_again = second.take().await.unwrap();
    assert_eq!(taken_again.data(), "00");
    assert!(taken_again.token() > token);
    drop(dropped);
    taken_again.complete().await.unwrap();

    // All clients take entries. One client has several entries when its session ends.
    let unfinished = join_all((0..5).map(|_| third.take())).await;
    // One entry is completed already.
    let left = ENTRIES - 1;
    let completed = Taken::expecting(left);
    let work = |queue: LockingQueue| {
        let completed = &completed;
        async move {
            while let Some(taken) = completed.next_unless_done(queue.take()).await {
                let taken = taken.unwrap();
                let data = taken.data().clone();
                taken.complete().await.unwrap();
                completed.add(data);
            }
        }
    };
    let [one, two, session_of_third] = <[_; 3]>::try_from(sessions).unwrap();
    let failing = async {
        completed.wait_for_count(5).await;
        ensemble.kill(leader);
        session_of_third.close().await.unwrap();
    };
    let all = async { tokio::join!(work(first), work(second), failing) };
    wait::on("all entries", all).await;
    assert_eq!((completed.count(), completed.distinct().len()), (left, left), "an entry was lost or completed twice");
    for entry in unfinished {
        assert!(entry.unwrap().complete().await.is_err(), "an entry was completed after the end of its session");
    }
    for session in [one, two] {
        session.close().await.unwrap();
    }
}

#[tokio::test]
async fn entry_without_read_permission_stays() {
    let (_server, client) = start_server();
    let session = &client.open_session(TIMEOUT).await.unwrap();
    let queue = Queue::new(session, "/locking/entries");
    let locking = LockingQueue::new(session, "/locking");
    session.create("/locking/entries", "").parents().await.unwrap();
    let hidden = session.create("/locking/entries/entry-000-", "").mode(CreateMode::PersistentSequential);
    hidden.acl(Acl::world(Perms::WRITE)).await.unwrap();
    assert_eq!(queue.take().await.unwrap_err().reason(), Reason::NoAuth);
    assert_eq!(locking.take().await.unwrap_err().reason(), Reason::NoAuth);
    assert_eq!(queue.count().await.unwrap(), 1);
}

#[tokio::test]
async fn entry_taken_in_a_timed_out_request_is_delivered() {
    const REQUEST_TIMEOUT: Duration = Duration::from_millis(200);
    const ENTRIES: usize = 10;
    let (ensemble, leader) = start_ensemble().await;
    let client = ensemble.client(&ensemble.others(leader)).request_timeout(REQUEST_TIMEOUT).build();
    let session = wait::until("a session", async || client.open_session(TIMEOUT).await).await;
    let other = ensemble.client(&ensemble.others(leader)).request_timeout(WAIT_MAX).build();
    let queue = LockingQueue::new(&session, "/locking");
    for entry in 0..ENTRIES {
        Queue::new(&other, "/locking/entries").put(entry.to_string()).await.unwrap();
    }
    let taking = async {
        let mut taken = Vec::new();
        for _ in 0..ENTRIES {
            taken.push(wait::on("an entry", queue.take()).await.unwrap());
        }
        taken
    };
    let delaying = async {
        loop {
            ensemble.server(leader).pause();
            tokio::time::sleep(2 * REQUEST_TIMEOUT).await;
            ensemble.server(leader).resume();
            // Even on a slow machine, the leader handles some requests before the next pause. So each pause interrupts
            // the takes at another point.
            for _ in 0..3 {
                other.exists("/locking").consistency(Consistency::Linearizable).await.unwrap();
            }
            tokio::time::sleep(REQUEST_TIMEOUT / 10).await;
        }
    };
    let taken = tokio::select! {
        taken = taking => taken,
        () = delaying => unreachable!("the delays continue"),
    };
    ensemble.server(leader).resume();
    let distinct: BTreeSet<_> = taken.iter().map(|taken| taken.data().clone()).collect();
    assert_eq!(distinct.len(), ENTRIES);
}
