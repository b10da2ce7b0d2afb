//! Restores during writes, server failures and disk losses.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use quorate_client::{Client, CreateMode, Reason, SessionState, WatchEvent};
use quorate_tests::harness::{Ensemble, EnsembleOptions, Server, WAIT_MAX, outage, wait};
use tokio::sync::oneshot;

use super::{client, read};
use crate::WRITE_PAUSE;

/// Number of znodes of 100 kB, so that a restore has several steps.
const LARGE_ZNODES: u32 = 20;

pub(crate) async fn take_backup(client: &Client) -> Vec<Bytes> {
    let snapshot = client.snapshot().await.unwrap();
    snapshot.map(Result::unwrap).collect().await
}

/// A restore replaces the stored results of writes, too, so the repetition of a write may be refused.
pub(super) const DURING_RESTORE: [Reason; 3] = [Reason::NodeExists, Reason::RequestIdForgotten, Reason::ZxidUnknown];

/// Writes until `stop` is set, and counts the successful writes in `write_count`.
async fn write_until_stopped(client: Client, stop: Arc<AtomicBool>, write_count: Arc<AtomicU64>) {
    let mut number = 0;
    while !stop.load(Ordering::Relaxed) {
        number += 1;
        let create = client.create(format!("/load/{number}"), "").parents();
        match create.await {
            Ok(_) => drop(write_count.fetch_add(1, Ordering::Relaxed)),
            Err(error) => outage::expect(&error, &DURING_RESTORE),
        }
        tokio::time::sleep(WRITE_PAUSE).await;
    }
}

async fn exists(client: &Client, path: &str) -> bool {
    client.sync().await.unwrap();
    client.exists(path).await.unwrap().stat.is_some()
}

#[tokio::test]
async fn restore_is_atomic_despite_server_failures() {
    let mut ensemble = Ensemble::start();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let writer = client(&ensemble, &ensemble.others(leader));
    for number in 0..LARGE_ZNODES {
        writer.create(format!("/old/{number}"), "x".repeat(100_000)).parents().await.unwrap();
    }
    let session = writer.open_session(2 * WAIT_MAX).await.unwrap();
    session.create("/old/lock", "").mode(CreateMode::Ephemeral).await.unwrap();
    let pieces = take_backup(&writer).await;
    writer.create("/since", "kept or gone").await.unwrap();

    let stop = Arc::new(AtomicBool::new(false));
    let write_count = Arc::new(AtomicU64::new(0));
    let loading =
        tokio::spawn(write_until_stopped(client(&ensemble, &[1, 2, 3]), Arc::clone(&stop), Arc::clone(&write_count)));

    // The leader is killed after half of the backup.
    let (first, rest) = pieces.split_at(pieces.len() / 2);
    let (half_sent_sender, half_sent_receiver) = oneshot::channel();
    let (resume, resumed) = oneshot::channel::<()>();
    let first = first.to_vec();
    let rest = rest.to_vec();
    let pause = stream::once(async move {
        half_sent_sender.send(()).unwrap();
        resumed.await.unwrap();
        Bytes::new()
    });
    let restoring = writer.restore(stream::iter(first).chain(pause).chain(stream::iter(rest)));
    let restoring = tokio::spawn(restoring.send());
    half_sent_receiver.await.unwrap();
    ensemble.kill(leader);
    let new_leader = ensemble.leader_among(&ensemble.others(leader)).await;
    // If a step was in progress, the restore has already failed and no longer reads from the stream.
    let _ = resume.send(());
    let failed = wait::on("the restore", restoring).await.unwrap().unwrap_err();
    assert_eq!(failed.reason(), Reason::Unavailable, "{failed}");
    ensemble.restart(leader);
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    for server in 1..=3 {
        assert!(
            exists(&client(&ensemble, &[server]), "/since").await,
            "server {server} lost a write although the restore failed"
        );
    }

    // Second attempt, through a follower, during other writes.
    let follower = ensemble.others(new_leader)[0];
    let restorer = client(&ensemble, &[follower]);
    let mut watch = restorer.watch("/since").start();
    assert!(matches!(watch.next().await, Some(Ok(WatchEvent::Created { .. }))));
    let restored = wait::on("the restore", restorer.restore(stream::iter(pieces.clone()))).await.unwrap();
    assert!(restored.zxid > restored.backup_zxid);
    let ended = wait::on("the end of the watch", async {
        loop {
            match watch.next().await {
                Some(Err(error)) => return error,
                Some(Ok(WatchEvent::Progress { .. } | WatchEvent::Created { .. })) => {}
                other => panic!("{other:?}"),
            }
        }
    });
    assert_eq!(ended.await.reason(), Reason::Compacted);
    wait::until("the session to expire", async || session.state() == SessionState::Expired).await;
    for server in 1..=3 {
        let client = client(&ensemble, &[server]);
        assert!(!exists(&client, "/since").await, "server {server} has a znode that is not in the backup");
        assert!(!exists(&client, "/old/lock").await, "server {server} keeps an ephemeral without a session");
        assert_eq!(read(&client, "/old/7").await.unwrap().len(), 100_000);
    }
    let before = write_count.load(Ordering::Relaxed);
    wait::until("a write after the restore", async || write_count.load(Ordering::Relaxed) > before).await;
    stop.store(true, Ordering::Relaxed);
    loading.await.unwrap();
    ensemble.wait_until_converged().await;

    // A server with an empty disk copies the restored state, and a restarted server keeps it.
    let wiped = ensemble.others(new_leader)[1];
    ensemble.wipe(wiped);
    ensemble.restart(wiped);
    ensemble.kill(follower);
    ensemble.restart(follower);
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    ensemble.wait_until_converged().await;
    assert!(!exists(&client(&ensemble, &[wiped]), "/since").await);
    assert_eq!(read(&client(&ensemble, &[wiped]), "/old/7").await.unwrap().len(), 100_000);
}

#[tokio::test]
async fn backup_of_another_ensemble_needs_force_cluster() {
    let servers = [(); 2].map(|()| Server::start());
    let connect =
        |server: &Server| Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build();
    let [source, target] = servers.each_ref().map(connect);
    source.create("/theirs", "x").await.unwrap();
    let pieces = take_backup(&source).await;
    target.create("/ours", "x").await.unwrap();
    let refused = target.restore(stream::iter(pieces.clone())).await.unwrap_err();
    assert_eq!(refused.reason(), Reason::BadArguments);
    assert!(refused.message().contains("force_cluster"), "{refused}");
    let mut damaged = pieces.concat();
    let middle = damaged.len() / 2;
    damaged[middle] ^= 1;
    let damaged = target.restore(stream::iter([Bytes::from(damaged)])).force_cluster().await.unwrap_err();
    assert_eq!(damaged.reason(), Reason::BadArguments);
    let cut_off = target.restore(stream::iter([pieces[0].slice(..pieces[0].len() / 2)]));
    assert_eq!(cut_off.force_cluster().await.unwrap_err().reason(), Reason::BadArguments);
    assert!(exists(&target, "/ours").await);
    let cluster_id = target.last_header().unwrap().cluster_id;
    target.restore(stream::iter(pieces)).force_cluster().await.unwrap();
    assert!(exists(&target, "/theirs").await && !exists(&target, "/ours").await);
    assert_eq!(target.last_header().unwrap().cluster_id, cluster_id, "the restore changed the cluster id");
}

#[tokio::test]
async fn backup_with_another_label_needs_force_cluster() {
    let start = |label: &str| {
        let arguments = vec![format!("--backup-label={label}")];
        Ensemble::start_with(EnsembleOptions { arguments, ..EnsembleOptions::default() })
    };
    let ensembles = ["a", "b", ""].map(start);
    let [a, b, unlabelled] = ensembles.each_ref().map(|ensemble| client(ensemble, &[1, 2, 3]));
    a.create("/of-a", "x").await.unwrap();
    let pieces = take_backup(&a).await;
    let refused = b.restore(stream::iter(pieces.clone())).await.unwrap_err();
    assert!(refused.message().contains("another backup_label"), "{refused}");
    assert!(!exists(&b, "/of-a").await);
    a.restore(stream::iter(pieces.clone())).await.unwrap();
    // Without data, the founding ids do not count either.
    unlabelled.restore(stream::iter(pieces.clone())).await.unwrap();
    a.delete("/of-a").await.unwrap();
    a.restore(stream::iter(take_backup(&unlabelled).await)).await.unwrap();
    b.restore(stream::iter(pieces)).force_cluster().await.unwrap();
    assert!(exists(&b, "/of-a").await);
}
