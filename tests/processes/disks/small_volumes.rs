//! Small volumes: logs and snapshots never fill them, however often the state is rewritten.

use std::path::Path;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use quorate_client::Client;
use quorate_simulation::report;
use quorate_tests::harness::{
    Ensemble, EnsembleOptions, Server, ServerOptions, SmallDisk, WAIT_MAX, quorate_command, wait,
};

const MIB: u64 = 1024 * 1024;

/// Size of the state, which is rewritten repeatedly, and the number of znodes that share it.
const STATE_BYTES: u64 = 4 * MIB;
const ZNODES: usize = 40;

/// Exit code if the settings or the volume cannot work (`EX_CONFIG`).
const EXIT_CONFIG: i32 = 78;

fn volume_sizes_mib() -> &'static [u64] {
    if report::scale() >= 10 { &[64, 300, 1024] } else { &[64] }
}

/// The total size of the writes, as a multiple of the size of the volume.
fn written_volumes() -> u64 {
    if report::scale() >= 10 { 20 } else { 5 }
}

fn used_bytes(volume: &Path) -> u64 {
    let stat = rustix::fs::statvfs(volume).unwrap();
    (stat.f_blocks - stat.f_bfree) * stat.f_frsize
}

/// Rewrites the state until `total_bytes` are written. No write may fail. Returns the duration, and the peak of the
/// used space on one of the volumes.
async fn rewrite(client: &Client, total_bytes: u64, volumes: &[&Path]) -> (Duration, u64) {
    let began = Instant::now();
    let mut peak_bytes = 0;
    for round in 0..total_bytes / STATE_BYTES {
        let data = vec![round as u8; STATE_BYTES as usize / ZNODES];
        let writes = (0..ZNODES).map(|number| client.set(format!("/{number}"), data.clone()).upsert().send());
        try_join_all(writes).await.unwrap_or_else(|error| panic!("refused in round {round}: {error:?}"));
        peak_bytes = volumes.iter().map(|volume| used_bytes(volume)).fold(peak_bytes, u64::max);
    }
    (began.elapsed(), peak_bytes)
}

/// Waits until less than three quarters of the volume are in use.
async fn wait_for_free_space(volume: &Path, volume_mib: u64) {
    wait::until("free space", async || used_bytes(volume) <= volume_mib * MIB / 4 * 3).await;
}

fn note(volumes: usize, volume_mib: u64, (took, peak_bytes): (Duration, u64)) {
    report::note(&format!(
        "small volumes: {volumes} of {volume_mib} MiB, {} times the size of one written in {:.1} s, at most {} MiB in \
         use",
        written_volumes(),
        took.as_secs_f64(),
        peak_bytes / MIB
    ));
}

#[tokio::test]
async fn one_server_rewrites_its_state_without_filling_its_volume() {
    for &volume_mib in volume_sizes_mib() {
        let disk = SmallDisk::mount(volume_mib * MIB);
        let data_dir = Some(disk.path().join("data"));
        let mut server = Server::start_with(ServerOptions { data_dir, ..ServerOptions::default() });
        let client =
            |server: &Server| Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build();
        note(1, volume_mib, rewrite(&client(&server), written_volumes() * volume_mib * MIB, &[disk.path()]).await);
        wait_for_free_space(disk.path(), volume_mib).await;
        server.kill();
        server.restart();
        rewrite(&client(&server), STATE_BYTES, &[]).await;
    }
}

#[tokio::test]
#[ignore = "needs minutes: tests/run --long loads"]
async fn three_servers_rewrite_their_state_without_filling_their_volumes() {
    for &volume_mib in volume_sizes_mib() {
        let disks = [(); 3].map(|()| SmallDisk::mount(volume_mib * MIB));
        let home = tempfile::tempdir().unwrap();
        for (id, disk) in (1..).zip(&disks) {
            std::os::unix::fs::symlink(disk.path(), home.path().join(format!("server-{id}"))).unwrap();
        }
        let dir = Some(home.path().to_owned());
        let ensemble = Ensemble::start_with(EnsembleOptions { dir, ..EnsembleOptions::default() });
        let client = ensemble.client(&[1, 2, 3]).request_timeout(WAIT_MAX).build();
        let volumes = [0, 1, 2].map(|index| disks[index].path());
        note(3, volume_mib, rewrite(&client, written_volumes() * volume_mib * MIB, &volumes).await);
        for volume in volumes {
            wait_for_free_space(volume, volume_mib).await;
        }
        ensemble.wait_until_converged().await;
    }
}

#[tokio::test]
async fn server_frees_space_when_its_settings_do_not_fit_the_volume() {
    let disk = SmallDisk::mount(64 * MIB);
    let data_dir = Some(disk.path().join("data"));
    let rare_snapshots = ["--segment-bytes", "8MiB", "--snapshot-bytes", "100GiB", "--snapshot-records", "1000000000"];
    let arguments = rare_snapshots.map(str::to_owned).to_vec();
    let mut server = Server::start_with(ServerOptions { data_dir, arguments, ..ServerOptions::default() });
    assert!(server.log().contains("snapshot_bytes = 100GiB does not fit the volume"), "{}", server.log());
    let total_bytes = 200 * MIB * report::scale() as u64;
    let mut refused = 0;
    let mut written = 0;
    while written < total_bytes {
        let client = Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build();
        let data = vec![(written / STATE_BYTES) as u8; STATE_BYTES as usize / ZNODES];
        for number in 0..ZNODES {
            let write =
                async || client.set(format!("/{number}"), data.clone()).upsert().await.inspect_err(|_| refused += 1);
            wait::until("space for a write", write).await;
        }
        written += STATE_BYTES;
        if written == 100 * MIB {
            server.kill();
            server.restart();
        }
    }
    assert!(server.log().contains("snapshot written"), "{}", server.log());
    report::note(&format!(
        "small volumes: with unsuitable settings, {refused} writes refused while {} MiB were written to 64 MiB",
        total_bytes / MIB
    ));
}

#[test]
fn volume_below_the_minimum_is_refused() {
    let disk = SmallDisk::mount(8 * MIB);
    let data_dir = disk.path().join("data");
    let listeners = ["--http", "--grpc", "--zookeeper"].into_iter().flat_map(|option| [option, "127.0.0.1:0"]);
    let output = quorate_command().arg("serve").arg("--data-dir").arg(data_dir).args(listeners).output().unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(EXIT_CONFIG), "{error}");
    assert!(error.contains("holds 8MiB, but a server needs at least 16MiB"), "{error}");
}
