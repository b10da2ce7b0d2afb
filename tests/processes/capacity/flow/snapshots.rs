//! A snapshot of a full server has little memory for old versions. Large writes wait for it, and locks do not.

use std::cell::Cell;
use std::pin::pin;
use std::process::Stdio;
use std::time::Duration;

use quorate_tests::harness::{Ensemble, EnsembleOptions, FileKinds, Server, quorate_command, wait};

use super::link::Link;
use super::peer::Api;
use super::stage::{Stage, all, arguments, check_memory};
use super::{LARGE_BYTES, sized, text};

/// A write that takes this long is taken to wait for the snapshot.
const WAITING: Duration = Duration::from_secs(1);

/// Starts one voter, or three of which one is down. Returns the leader, and the server for backups: a follower that every
/// write needs, if there is one.
async fn start(voters: u8, mib: u64, allows_faults: bool) -> (Ensemble, [u8; 2]) {
    let options = EnsembleOptions { voters, arguments: arguments(mib, ""), allows_faults, ..Default::default() };
    let mut ensemble = Ensemble::start_with(options);
    ensemble.wait_until_converged().await;
    let leader = ensemble.leader().await;
    let others = ensemble.others(leader);
    others.iter().skip(1).for_each(|id| ensemble.kill(*id));
    (ensemble, [leader, others.first().copied().unwrap_or(leader)])
}

async fn back_up(server: &Server) {
    // In a process of its own, so that the download does not delay the other clients of the test.
    let mut backup = tokio::process::Command::from(quorate_command());
    backup.args(["--server", server.address("grpc"), "--timeout", "120s", "backup", "-"]).stdout(Stdio::null());
    let backup = backup.stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let output = wait::on("the backup", backup.wait_with_output()).await.unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test]
async fn strict_backup_of_a_full_server_disconnects_no_writer_and_delays_no_other_client() {
    for (voters, mib, bytes) in [(1, sized(128, 256), 500_000), (3, sized(128, 1_024), LARGE_BYTES)] {
        let name = format!("large writes during a backup, voters: {voters}");
        let (ensemble, ids) = start(voters, mib, false).await;
        let [leader, source] = ids.map(|id| ensemble.server(id));
        let stage = Stage::new(leader, None).await;
        let paths = stage.fill(95, bytes).await;
        let value = text(bytes);
        let is_saved = Cell::new(false);
        let mut writer = stage.peers(1, &[Api::ZooKeeper], Link::Fast).await;
        let writes = all(&mut writer, async |peer| {
            // From the end, which the snapshot reaches last.
            for path in paths.iter().rev().cycle().take_while(|_| !is_saved.get()) {
                peer.write(path, &value).await?;
            }
            Ok(())
        });
        let backup = async {
            back_up(source).await;
            is_saved.set(true);
        };
        stage.beside_healthy(&name, async { tokio::join!(writes, backup) }).await;
        [leader, source].iter().take(voters.into()).for_each(|server| check_memory(&name, server.pid(), mib));
    }
}

#[tokio::test]
async fn lock_passes_a_large_write_that_waits_for_a_snapshot() {
    for voters in [1, 3] {
        let (ensemble, ids) = start(voters, 128, true).await;
        let [leader, source] = ids.map(|id| ensemble.server(id));
        let stage = Stage::new(leader, None).await;
        let paths = stage.fill(60, LARGE_BYTES).await;
        let value = text(LARGE_BYTES);
        let mut writer = stage.peers(1, &[Api::ZooKeeper], Link::Fast).await.remove(0);
        source.faults().hang(FileKinds::SNAPSHOTS);
        let writes = async {
            wait::until("the snapshot", async || source.faults().counts().hung > 0).await;
            for path in paths.iter().rev() {
                let mut write = pin!(writer.write(path, &value));
                let Ok(result) = tokio::time::timeout(WAITING, &mut write).await else {
                    stage.pass_lock().await;
                    source.faults().repair_disk();
                    return wait::on("the write", write).await.unwrap();
                };
                result.unwrap();
            }
            panic!("the snapshot keeps the old versions of all znodes");
        };
        tokio::join!(writes, back_up(source));
    }
}

#[tokio::test]
async fn http_write_passes_a_small_one_that_waits_for_a_snapshot() {
    for api in [Api::Http1, Api::Gateway] {
        // With one thread, both clients share a Channel.
        let arguments = arguments(128, "--threads 0");
        let options = EnsembleOptions { voters: 1, arguments, allows_faults: true, ..Default::default() };
        let ensemble = Ensemble::start_with(options);
        let server = ensemble.server(ensemble.leader().await);
        let value = text(100);
        let stage = Stage::new(server, None).await;
        let paths = stage.fill(60, LARGE_BYTES).await;
        let mut peers = stage.peers(2, &[api], Link::Fast).await;
        let [first, second] = &mut peers[..] else { unreachable!() };
        server.faults().hang(FileKinds::SNAPSHOTS);
        let writes = async {
            wait::until("the snapshot", async || server.faults().counts().hung > 0).await;
            let mzxid = async |path: &str| stage.client.get(path).await.unwrap().stat.mzxid;
            for path in paths.iter().rev() {
                let mut write = pin!(first.write(path, &value));
                if let Ok(result) = tokio::time::timeout(WAITING / 2, &mut write).await {
                    result.unwrap();
                    continue;
                }
                second.write("/large", &value).await.unwrap();
                write.await.unwrap();
                if mzxid("/large").await < mzxid(path).await {
                    return server.faults().repair_disk();
                }
            }
            panic!("no write over {api:?} has passed a waiting one");
        };
        tokio::join!(writes, back_up(server));
    }
}
