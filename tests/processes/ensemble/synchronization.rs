//! Synchronization of a server that was down for a long time: the leader sends the missing txns, or a snapshot if it no
//! longer has them.

use std::time::Instant;

use futures_util::future::try_join_all;
use quorate_client::{Client, Consistency};
use quorate_simulation::report;
use quorate_tests::harness::{Ensemble, EnsembleOptions, wait};

use super::{client, drop_follower};

/// Number of txns that a stopped server misses: more than a leader sends without an acknowledgement.
const MISSED_TXNS: u32 = 10_000;

/// More snapshots than a server keeps.
const SNAPSHOTS: usize = 6;

/// Number of concurrent writes, each to another znode.
const BATCH: u32 = 500;

/// Sizes of the data in a txn.
const SMALL_BYTES: usize = 100;
const LARGE_BYTES: usize = 8_000;

async fn write(writer: &Client, count: u32, bytes: usize) {
    let data = vec![b'x'; bytes];
    for _ in 0..count / BATCH {
        let set = |number: u32| writer.set(format!("/missed-{number}"), data.clone()).upsert().send();
        try_join_all((0..BATCH).map(set)).await.unwrap();
    }
}

#[tokio::test]
async fn restarted_follower_receives_missed_txns_before_it_serves() {
    // ZOOKEEPER-3023, ZOOKEEPER-3500: a ZooKeeper server served clients while it had hundreds of thousands of txns to
    // apply.
    let mut ensemble = Ensemble::start();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let lagging = ensemble.others(leader)[0];
    let writer = client(&ensemble, &ensemble.others(lagging));
    writer.create("/latest", "old").await.unwrap();
    ensemble.wait_until_converged().await;
    ensemble.kill(lagging);
    let missed = MISSED_TXNS * report::scale() as u32;
    write(&writer, missed, SMALL_BYTES).await;
    writer.set("/latest", "new").await.unwrap();
    let began = Instant::now();
    ensemble.restart(lagging);
    // The server has "old" on its disk. A new client for each read has no zxid that would exclude this state.
    let znode = wait::until("a read", async || client(&ensemble, &[lagging]).get("/latest").await).await;
    assert_eq!(znode.data.unwrap(), "new");
    ensemble.wait_until_converged().await;
    let took = began.elapsed();
    assert!(
        !ensemble.server(lagging).log().contains("snapshot received"),
        "a snapshot was sent instead of the missing txns"
    );
    report::note(&format!(
        "synchronization: a follower restarted and received {missed} missed txns in {} ms",
        took.as_millis()
    ));
}

#[tokio::test]
async fn follower_receives_a_snapshot_when_its_txns_are_purged() {
    let arguments = ["--segment-bytes", "1MiB", "--snapshot-bytes", "1MiB"].map(str::to_owned).to_vec();
    let mut ensemble = Ensemble::start_with(EnsembleOptions { arguments, ..EnsembleOptions::default() });
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let lagging = ensemble.others(leader)[0];
    drop_follower(&ensemble, leader, lagging).await;
    let writer = client(&ensemble, &ensemble.others(lagging));
    // More txns than a leader keeps in memory. On disk, servers keep the newest few snapshots, and the log since the
    // oldest of these. Snapshots are written in the background, so writes continue until there are enough.
    write(&writer, 4 * BATCH, LARGE_BYTES).await;
    let snapshots = |id| ensemble.server(id).log().matches("snapshot written and verified").count();
    for count in 1..=SNAPSHOTS {
        let has_enough = async || {
            let has_enough = ensemble.others(lagging).into_iter().all(|id| snapshots(id) >= count);
            if !has_enough {
                write(&writer, BATCH, LARGE_BYTES).await;
            }
            has_enough
        };
        wait::until("the next snapshot", has_enough).await;
    }
    ensemble.network().heal();
    ensemble.wait_until_serving(&[lagging]).await;
    ensemble.wait_until_converged().await;
    assert!(ensemble.server(lagging).log().contains("snapshot received"), "the leader still had the missing txns");
    // The received state is also on disk.
    ensemble.kill(lagging);
    ensemble.restart(lagging);
    ensemble.wait_until_converged().await;
    let local = client(&ensemble, &[lagging]).children("/").consistency(Consistency::Local).await.unwrap();
    assert_eq!(local.children.iter().filter(|child| child.name.starts_with("missed-")).count(), BATCH as usize);
}
