//! Failover: when the leader is killed, no acknowledged write is lost, and each watch event is received once.

use futures_util::StreamExt as _;
use quorate_client::{EventKind, Watch, WatchEvent, WatchKind};
use quorate_simulation::report;
use quorate_tests::harness::{Ensemble, wait};

use super::client;

const WRITES_BEFORE: u32 = 20;
const WRITES_AFTER: u32 = 20;

/// The zxid, kind and path of a change.
type Change = (u64, EventKind, String);

/// Reads `count` changes from a watch.
async fn read_changes(watch: &mut Watch, count: usize) -> Vec<Change> {
    let mut received = Vec::new();
    while received.len() < count {
        let event = wait::on(&format!("the change after {received:?}"), watch.next()).await;
        if let WatchEvent::Events(events) = event.expect("the watch continues").unwrap() {
            received.extend(events.into_iter().map(|event| (event.zxid, event.kind, event.path)));
        }
    }
    received
}

#[tokio::test]
async fn killed_leader_loses_no_write_and_repeats_no_event() {
    let mut ensemble = Ensemble::start();
    let leader = ensemble.leader().await;
    let [reader_server, watcher_server] = ensemble.others(leader)[..] else { panic!("three servers") };
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    // The writer is connected to the leader, and the watch to a server that is killed later.
    let writer = client(&ensemble, &[leader, reader_server, watcher_server]);
    let reader = client(&ensemble, &[reader_server]);
    let watcher = client(&ensemble, &[watcher_server, reader_server]);
    let base = writer.create("/kept", "").await.unwrap();
    let mut watch = watcher.watch("/kept").kind(WatchKind::Recursive).from(base.zxid, None).start();

    let mut expected: Vec<Change> = Vec::new();
    for number in 0..WRITES_BEFORE {
        let path = format!("/kept/{number}");
        let created = writer.create(&path, number.to_string()).await.unwrap();
        expected.push((created.zxid, EventKind::Created, path.clone()));
        // A read with a minimum zxid sees the write on another server.
        let bound = writer.last_header().unwrap().bound();
        assert!(bound.zxid >= created.zxid);
        let seen = reader.get(&path).min_zxid(bound).await.unwrap();
        assert_eq!((seen.data.unwrap(), seen.stat.czxid), (number.to_string().into(), created.zxid));
    }
    assert_eq!(read_changes(&mut watch, expected.len()).await, expected);

    ensemble.kill(leader);
    for number in 0..WRITES_AFTER {
        let path = format!("/kept/{number}");
        let updated = writer.set(&path, "again").await.unwrap();
        expected.push((updated.zxid, EventKind::Changed, path));
    }
    let successor = ensemble.leader().await;
    assert_ne!(successor, leader);
    // The old leader restarts. Then the watch's server is killed.
    ensemble.restart(leader);
    ensemble.wait_until_serving(&[leader]).await;
    ensemble.kill(watcher_server);
    let deleted = writer.delete("/kept/0").await.unwrap();
    expected.push((deleted.zxid, EventKind::Deleted, "/kept/0".to_owned()));
    assert_eq!(read_changes(&mut watch, (WRITES_AFTER + 1) as usize).await, expected[WRITES_BEFORE as usize..]);

    ensemble.restart(watcher_server);
    let zxid = ensemble.wait_until_converged().await;
    assert!(zxid >= deleted.zxid);
    for server in 1..=3 {
        let children = client(&ensemble, &[server]).children("/kept").await.unwrap();
        assert_eq!(children.children.len() as u32, WRITES_BEFORE - 1, "server {server}");
    }
    report::note(&format!(
        "failover: {} writes kept, and each watched once, despite the loss of the leader and of the watch's server",
        expected.len()
    ));
}
