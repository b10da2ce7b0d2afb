//! A server that needs the leader's data gets it although the leader's files are damaged, and without the memory for
//! two states.

use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use quorate_simulation::report;
use quorate_tests::harness::{Ensemble, EnsembleOptions, Server, quorate_command, strict, wait};

use super::{client, drop_follower, purge_log};

const ZNODE_BYTES: usize = 500_000;

/// Returns an ensemble with this many large znodes, its leader, and a follower.
async fn start(znodes: usize, arguments: &[&str]) -> (Ensemble, u8, u8) {
    let arguments = ["--segment-bytes", "4MiB"].iter().chain(arguments).map(ToString::to_string).collect();
    let ensemble = Ensemble::start_with(EnsembleOptions { arguments, ..EnsembleOptions::default() });
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let leader = ensemble.leader().await;
    let writer = client(&ensemble, &[leader]);
    for number in 0..znodes {
        writer.set(format!("/{number}"), vec![number as u8; ZNODE_BYTES]).upsert().await.unwrap();
    }
    ensemble.wait_until_converged().await;
    let follower = ensemble.others(leader)[0];
    (ensemble, leader, follower)
}

/// The server's files with this extension, oldest first.
fn files(server: &Server, extension: &str) -> Vec<PathBuf> {
    let entries = std::fs::read_dir(server.data_dir().join("gen-0000000001")).unwrap();
    let paths = entries.map(|entry| entry.unwrap().path());
    let mut files: Vec<_> = paths.filter(|path| path.extension().is_some_and(|own| own == extension)).collect();
    files.sort();
    files
}

fn damage(file: &Path) {
    std::fs::File::options().write(true).open(file).unwrap().write_all_at(b"damage", ZNODE_BYTES as u64).unwrap();
}

/// Lets an empty follower copy the leader's data, of which `count` files were damaged so far.
async fn copy_to(follower: u8, leader: u8, count: u64, ensemble: &mut Ensemble) {
    ensemble.wipe(follower);
    ensemble.restart(follower);
    ensemble.wait_until_converged().await;
    let rest = ensemble.server(leader).rest();
    assert_eq!(rest.metric("quorate_damaged_files_total").await, count);
    let offered = rest.metric("quorate_snapshots_sent_total").await;
    assert!(offered <= 5 * count, "{offered} snapshots were offered");
}

#[tokio::test]
async fn damaged_or_missing_snapshot_is_replaced_for_followers_and_backups() {
    let (mut ensemble, leader, follower) = start(3, &[]).await;
    let at_leader = client(&ensemble, &[leader]);
    purge_log(&at_leader).await;
    let newest = |ensemble: &Ensemble| files(ensemble.server(leader), "qsnap").pop().unwrap();
    damage(&newest(&ensemble));
    copy_to(follower, leader, 1, &mut ensemble).await;
    std::fs::remove_file(newest(&ensemble)).unwrap();
    copy_to(follower, leader, 2, &mut ensemble).await;

    let server = ensemble.server(leader);
    let dir = tempfile::tempdir().unwrap();
    let run = |arguments: &[&str]| {
        let mut command = quorate_command();
        command.current_dir(&dir).args(["--server", server.address("grpc")]).args(arguments).output().unwrap()
    };
    drop(at_leader.snapshot().await.unwrap());
    damage(&newest(&ensemble));
    let attempts = [run(&["backup", "first"]), run(&["backup", "second"])];
    assert!(attempts[1].status.success(), "{attempts:?}");
    let status = || String::from_utf8(run(&["status"]).stdout).unwrap();
    wait::until_blocking("the third file in the status", || status().contains("has found 3 files damaged or missing"));
}

#[tokio::test]
async fn leader_with_a_damaged_log_sends_a_snapshot() {
    // More than a leader keeps in memory.
    let (mut ensemble, leader, follower) = start(20, &[]).await;
    let is_full = |file: &PathBuf| file.metadata().unwrap().len() > 2 * ZNODE_BYTES as u64;
    let segment = files(ensemble.server(leader), "qlog").into_iter().find(is_full).unwrap();
    damage(&segment);
    copy_to(follower, leader, 1, &mut ensemble).await;
    assert!(ensemble.server(follower).log().contains("snapshot received"));
    wait::until("the damaged segment to be purged", async || !segment.exists()).await;
}

/// The most memory that the server has used since the last call.
fn take_peak_bytes(server: &Server) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.pid())).unwrap();
    std::fs::write(format!("/proc/{}/clear_refs", server.pid()), "5").unwrap();
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap();
    1024 * peak.trim_end_matches("kB").trim().parse::<u64>().unwrap()
}

#[tokio::test]
async fn strict_follower_frees_its_state_before_it_loads_a_snapshot() {
    let znodes = if report::scale() > 1 { 360 } else { 140 };
    let (ensemble, leader, follower) = start(znodes, &["--history-bytes", "1MiB"]).await;
    drop_follower(&ensemble, leader, follower).await;
    purge_log(&client(&ensemble, &[leader])).await;
    let server = ensemble.server(follower);
    take_peak_bytes(server);
    let before = server.stats().resident_bytes;
    ensemble.network().heal();
    ensemble.wait_until_converged().await;
    assert!(server.log().contains("snapshot received"), "the leader still had the missing txns");
    let [state, before, peak] =
        [(znodes * ZNODE_BYTES) as u64, before, take_peak_bytes(server)].map(|bytes| bytes >> 20);
    report::note(&format!("a follower with {state} MiB of znodes: {before} MiB, at most {peak} MiB for a snapshot"));
    // A second state would add its whole size. The buffers of the transfer add up to 20 MiB.
    strict::at_most("MiB while a snapshot is loaded", peak, before + state * 3 / 4);
}
