//! Partitioners: the parts are divided among the present clients.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use quorate_client::recipes::Partitioner;
use quorate_client::{Reason, Session};
use quorate_tests::harness::wait;

use super::{open_sessions, start_ensemble};

const PARTS: usize = 7;

/// The client that works on each part.
#[derive(Clone, Default)]
struct Assignments(Arc<Mutex<BTreeMap<String, usize>>>);

/// The work of a client on a part, which ends when this is dropped.
struct Work(Assignments, String);

impl Assignments {
    fn begin(&self, part: &str, client: usize) -> Work {
        let other = self.0.lock().unwrap().insert(part.to_owned(), client);
        assert_eq!(other, None, "client {client} starts {part} while another client works on it");
        Work(self.clone(), part.to_owned())
    }

    /// The number of parts that each client works on, or `None` while a part has no client.
    fn shares(&self) -> Option<Vec<usize>> {
        let working = self.0.lock().unwrap();
        let mut shares = BTreeMap::new();
        working.values().for_each(|client| *shares.entry(*client).or_insert(0) += 1);
        (working.len() == PARTS).then(|| shares.into_values().collect())
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        self.0.0.lock().unwrap().remove(&self.1);
    }
}

#[tokio::test]
async fn parts_are_divided_evenly_among_present_clients() {
    let (mut ensemble, leader) = start_ensemble().await;
    let sessions = open_sessions(&ensemble, 3).await;
    let working = Assignments::default();
    let start = |(client, session): (usize, &Session)| {
        let partitioner = Partitioner::new(session, "/parts", (0..PARTS).map(|part| part.to_string()));
        let working = working.clone();
        tokio::spawn(async move {
            let work = |part: String, _| {
                let work = working.begin(&part, client);
                async move {
                    let _work = work;
                    std::future::pending().await
                }
            };
            partitioner.run(work).await
        })
    };
    let mut tasks = Vec::new();
    for (client, expected) in [vec![7], vec![4, 3], vec![3, 2, 2]].into_iter().enumerate() {
        tasks.push(start((client, &sessions[client])));
        wait::until("equal shares", async || working.shares() == Some(expected.clone())).await;
    }
    ensemble.kill(leader);
    // One client closes its session, and another client drops its future.
    let [first, second, third] = <[_; 3]>::try_from(sessions).unwrap();
    first.close().await.unwrap();
    wait::until("shares of two clients", async || working.shares() == Some(vec![4, 3])).await;
    // The delete of the znode may be reported before the end of the session.
    let ended = tasks.remove(0).await.unwrap().reason();
    assert!(matches!(ended, Reason::Closed | Reason::NoNode), "{ended}");
    tasks.remove(0).abort();
    wait::until("one client to get all parts", async || working.shares() == Some(vec![7])).await;
    second.close().await.unwrap();
    third.close().await.unwrap();
    tasks.remove(0).await.unwrap();
    assert_eq!(working.shares(), None);
}
