//! Disaster recovery: a new ensemble restores a backup that was taken under load.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{TryStreamExt as _, stream};
use quorate_client::{Client, CreateMode, Reason, TreeNode};
use quorate_tests::harness::{Ensemble, EnsembleOptions, WAIT_MAX, outage, wait};
use quorate_tree::CONFIG;
use quorate_types::Path;

use super::client;
use super::restore::DURING_RESTORE;
use crate::WRITE_PAUSE;
use crate::disks::snapshots::decode_snapshot;

/// A backup in memory.
struct Backup {
    zxid: u64,
    digest: Bytes,
    pieces: Vec<Bytes>,
}

impl Backup {
    async fn take(client: &Client) -> Backup {
        let snapshot = client.snapshot().await.unwrap();
        let zxid = snapshot.zxid;
        let digest = snapshot.digest.clone();
        Backup { zxid, digest, pieces: snapshot.try_collect().await.unwrap() }
    }

    async fn restore(&self, client: &Client) {
        let restoring = client.restore(stream::iter(self.pieces.clone())).force_cluster();
        wait::on("the restore", restoring.send()).await.unwrap();
    }
}

/// Creates znodes until `stop` is set. Returns the czxid of each path.
async fn write_until_stopped(client: Client, top: &'static str, stop: Arc<AtomicBool>) -> BTreeMap<String, u64> {
    let mut created = BTreeMap::new();
    for number in 0.. {
        if stop.load(Ordering::Relaxed) {
            break;
        }
        let path = format!("{top}/{number}");
        // A concurrent restore may delete the parent.
        match client.create(&path, format!("{number}")).parents().await {
            Ok(reply) => drop(created.insert(path, reply.stat.czxid)),
            Err(error) => outage::expect(&error, &DURING_RESTORE),
        }
        tokio::time::sleep(WRITE_PAUSE).await;
    }
    created
}

async fn read_tree(client: &Client) -> BTreeMap<String, TreeNode> {
    client.sync().await.unwrap();
    let tree = client.stream_tree("/").with_data().with_acl().await.unwrap();
    tree.map_ok(|node| (node.path.clone(), node)).try_collect().await.unwrap()
}

/// There, every caller may take and restore backups, whatever the ACLs below the root are.
fn start_in_trusted_network() -> Ensemble {
    Ensemble::start_with(EnsembleOptions { arguments: vec!["--insecure".to_owned()], ..EnsembleOptions::default() })
}

#[tokio::test]
async fn new_ensemble_restores_a_backup_taken_under_load() {
    let before = start_in_trusted_network();
    before.wait_until_serving(&[1, 2, 3]).await;
    let writer = client(&before, &[1, 2, 3]);
    writer.create("/kinds/container", "c").mode(CreateMode::Container).parents().await.unwrap();
    writer.create("/kinds/hour", "t").mode(CreateMode::Ttl(Duration::from_secs(3600))).await.unwrap();
    writer.create("/kinds/readable", "r").acl("world:anyone:ra".parse().unwrap()).await.unwrap();
    let session = writer.open_session(WAIT_MAX).await.unwrap();
    session.create("/locks/held", "s").mode(CreateMode::Ephemeral).parents().await.unwrap();
    let stop = Arc::new(AtomicBool::new(false));
    let loading = tokio::spawn(write_until_stopped(client(&before, &[2, 3, 1]), "/load", Arc::clone(&stop)));
    let at_third = client(&before, &[3]);
    wait::until("the load", async || at_third.exists("/load/20").await.unwrap().stat.is_some()).await;
    let backup = Backup::take(&at_third).await;
    let after = writer.create("/after-the-backup", "").await.unwrap();
    assert!(after.zxid > backup.zxid);
    stop.store(true, Ordering::Relaxed);
    let created = loading.await.unwrap();
    let credential = session.credential().clone();
    drop((session, writer, at_third, before));

    // The old ensemble is deleted. The new ensemble already has clients that write.
    let new = start_in_trusted_network();
    let leader = new.leader().await;
    new.wait_until_serving(&[1, 2, 3]).await;
    let restorer = client(&new, &new.others(leader));
    restorer.create("/until-the-restore", "").await.unwrap();
    let stop = Arc::new(AtomicBool::new(false));
    let loading = tokio::spawn(write_until_stopped(client(&new, &[1, 2, 3]), "/new-load", Arc::clone(&stop)));
    backup.restore(&restorer).await;
    stop.store(true, Ordering::Relaxed);
    loading.await.unwrap();
    // 0 stands for the upper limit of a recursive delete, 10,000 znodes.
    restorer.delete("/new-load").recursive(0).await.map(drop).unwrap_or_else(|error| {
        assert_eq!(error.reason(), Reason::NoNode, "the znodes of the load cannot be deleted");
    });

    // The members differ from those in the backup, so the leader writes the new configuration.
    let state = decode_snapshot(&backup.pieces);
    let old_config = state.data(&Path::new(CONFIG).unwrap()).unwrap();
    wait::until("the configuration of the new ensemble", async || {
        let node = restorer.get(CONFIG).await.ok()?;
        (node.data != old_config).then_some(())
    })
    .await;
    new.wait_until_converged().await;

    // All other znodes have the data and stat that they had at the backup's zxid, apart from changes of their children.
    // Ephemerals were deleted with their sessions.
    let mut found = read_tree(&restorer).await;
    assert_eq!((state.applied().0, &state.digest().to_be_bytes()[..]), (backup.zxid, &backup.digest[..]));
    assert_eq!((state.session_count(), state.ephemeral_count()), (1, 1));
    assert_eq!(found.len(), state.znode_count() - state.ephemeral_count(), "{:?}", found.keys());
    let kept = created.iter().filter(|(_, czxid)| **czxid <= backup.zxid).count();
    assert!(kept > 20, "too few znodes were created before the backup");
    assert!(created.iter().all(|(path, czxid)| found.contains_key(path) == (*czxid <= backup.zxid)));
    found.remove(CONFIG);
    for (path, node) in &found {
        assert_eq!(state.data(&Path::new(path).unwrap()), Some(node.data.clone()), "{path}");
        let old = state.stat(path).unwrap_or_else(|| panic!("{path} was not in the backup"));
        let expected = (old.czxid.0, old.mzxid.0, old.ctime_ms, old.mtime_ms, old.version, old.aversion);
        let stat = &node.stat;
        let restored = (stat.czxid, stat.mzxid, stat.ctime_ms, stat.mtime_ms, stat.version, stat.aversion);
        assert_eq!(restored, expected, "{path}");
    }
    assert_eq!(found["/kinds/container"].mode, CreateMode::Container);
    assert_eq!(found["/kinds/hour"].mode, CreateMode::Ttl(Duration::from_secs(3600)));
    assert_eq!(found["/kinds/readable"].acl, Some("world:anyone:ra".parse().unwrap()));
    assert_eq!(found["/locks"].stat.num_children, 0, "an ephemeral of the old ensemble's session remains");
    let gone = restorer.keep_alive_once(&credential).await.unwrap_err();
    assert_eq!(gone.reason(), Reason::SessionExpired);
}
