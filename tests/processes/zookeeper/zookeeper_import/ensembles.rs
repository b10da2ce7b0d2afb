//! Ensembles whose servers start with imported data.

use std::path::Path;

use quorate_tests::harness::{Ensemble, EnsembleOptions, wait};

use super::files::ZooKeeperFiles;
use super::import;

/// Imports ZooKeeper's files for one server of an ensemble, without the last `missing` records of the log.
fn prepare(dir: &Path, server: u8, files: &ZooKeeperFiles, missing: usize) {
    let (log, offsets) = files.record_offsets();
    files.change(&log, |content| content.truncate(offsets[offsets.len() - 1 - missing]));
    let target = dir.join(format!("server-{server}"));
    import(files.home.path(), &target, &["--server-id", &server.to_string()]);
}

fn start_ensemble(dir: &Path) -> Ensemble {
    Ensemble::start_with(EnsembleOptions { dir: Some(dir.to_owned()), ..EnsembleOptions::default() })
}

async fn read(ensemble: &Ensemble, server: u8, path: &str) -> String {
    let znode = ensemble.client(&[server]).build().get(path).await.unwrap();
    String::from_utf8(znode.data.unwrap().to_vec()).unwrap()
}

#[tokio::test]
async fn servers_use_the_newest_state() {
    let home = tempfile::tempdir().unwrap();
    for (server, missing) in [(1, 5), (2, 0), (3, 1)] {
        prepare(home.path(), server, &ZooKeeperFiles::new(), missing);
    }
    let ensemble = start_ensemble(home.path());
    ensemble.wait_until_converged().await;
    for server in 1..=3 {
        assert_eq!(read(&ensemble, server, "/last").await, "2", "server {server}");
    }
}

#[tokio::test]
async fn server_without_imported_data_copies_the_state_and_votes() {
    let home = tempfile::tempdir().unwrap();
    for server in [1, 3] {
        prepare(home.path(), server, &ZooKeeperFiles::new(), 0);
    }
    let mut ensemble = start_ensemble(home.path());
    ensemble.wait_until_converged().await;
    ensemble.kill(3);
    ensemble.wait_until_serving(&[1, 2]).await;
    assert_eq!(read(&ensemble, 2, "/last").await, "2");
}

#[tokio::test]
async fn state_of_a_later_epoch_wins() {
    let home = tempfile::tempdir().unwrap();
    for server in 1..=3 {
        let files = ZooKeeperFiles::new();
        if server != 2 {
            files.create(0x3_0000_0001, "/later", b"");
        }
        prepare(home.path(), server, &files, 0);
    }
    let ensemble = start_ensemble(home.path());
    ensemble.wait_until_converged().await;
    assert_eq!(read(&ensemble, 2, "/later").await, "");
}

#[tokio::test]
async fn server_exits_if_its_data_differs_from_the_leaders_at_the_same_zxid() {
    let home = tempfile::tempdir().unwrap();
    for server in 1..=3 {
        let files = ZooKeeperFiles::new();
        // The same zxid with different data.
        let data: &[u8] = if server == 2 { b"only here" } else { b"this" };
        files.create(0x3_0000_0001, "/differs", data);
        prepare(home.path(), server, &files, 0);
    }
    let mut ensemble = start_ensemble(home.path());
    // At least one server has other data than the first leader, and exits.
    let ended = wait::until("the exit of a server", async || (1..=3).find(|server| !ensemble.is_alive(*server))).await;
    let log = ensemble.server(ended).log();
    assert!(log.contains("histories of this server and the leader differ"), "{log}");
    for server in 1..=3 {
        match ensemble.is_alive(server) {
            true => ensemble.kill(server),
            false => drop(ensemble.wait_for_exit(server)),
        }
    }
    ensemble.server(2).wipe();
    (1..=3).for_each(|server| ensemble.restart(server));
    ensemble.wait_until_converged().await;
    assert_eq!(read(&ensemble, 2, "/differs").await, "this");
}
