//! A flipped bit in the log costs no write if a snapshot covers it, or if the server still runs.

use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use quorate_client::{Client, Consistency};
use quorate_tests::harness::{Ensemble, EnsembleOptions, Server, ServerOptions, WAIT_MAX, strict, wait};

use super::recovery::files;

const PATHS: [&str; 3] = ["/first", "/second", "/third"];

fn arguments() -> Vec<String> {
    ["--segment-bytes", "4MiB"].map(str::to_owned).to_vec()
}

fn client(server: &Server) -> Client {
    Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).build()
}

async fn create(server: &Server, paths: &[&str]) {
    for path in paths {
        client(server).create(*path, "value").await.unwrap();
    }
}

async fn check_paths(server: &Server) {
    for path in PATHS {
        client(server).get(path).consistency(Consistency::Linearizable).await.unwrap();
    }
    assert!(!server.log().contains("setting its data aside"), "{}", server.log());
}

/// Flips a bit of the record that creates the first znode. Returns its segment; `None` if it is not written yet.
fn flip(server: &Server) -> Option<PathBuf> {
    let is_segment = |file: &PathBuf| file.extension().is_some_and(|name| name == "qlog");
    files(&server.data_dir()).into_iter().filter(is_segment).find_map(|segment| {
        let content = std::fs::read(&segment).unwrap();
        let at = content.windows(PATHS[0].len()).position(|bytes| bytes == PATHS[0].as_bytes())?;
        std::fs::File::options().write(true).open(&segment).unwrap().write_all_at(&[b'/' ^ 1], at as u64).unwrap();
        Some(segment)
    })
}

async fn wait_for_repair(server: &Server, segment: PathBuf) {
    let count = async || server.rest().metric("quorate_damaged_files_total").await;
    wait::until("the damage in the metric", async || count().await > 0).await;
    wait::until("the damaged segment to be purged", async || !segment.exists()).await;
    assert_eq!(count().await, 1);
}

async fn start_ensemble() -> Ensemble {
    let ensemble = Ensemble::start_with(EnsembleOptions { arguments: arguments(), ..EnsembleOptions::default() });
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    ensemble
}

#[tokio::test]
async fn single_server_starts_with_damage_that_a_snapshot_covers() {
    let mut server = Server::start_with(ServerOptions { arguments: arguments(), ..ServerOptions::default() });
    create(&server, &PATHS[..2]).await;
    drop(client(&server).snapshot().await.unwrap());
    create(&server, &PATHS[2..]).await;
    server.kill();
    let segment = flip(&server).unwrap();
    server.restart();
    check_paths(&server).await;
    wait_for_repair(&server, segment).await;
}

#[tokio::test]
async fn two_members_with_covered_damage_vote_and_send_a_snapshot() {
    let mut ensemble = start_ensemble().await;
    ensemble.stop(3);
    create(ensemble.server(1), &PATHS).await;
    for id in [1, 2] {
        check_paths(ensemble.server(id)).await;
        drop(client(ensemble.server(id)).snapshot().await.unwrap());
    }
    for id in [1, 2] {
        ensemble.kill(id);
        flip(ensemble.server(id)).unwrap();
    }
    for id in 1..=3 {
        ensemble.restart(id);
    }
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    for id in 1..=3 {
        check_paths(ensemble.server(id)).await;
    }
    ensemble.server(3).wait_for_log("snapshot received").await;
}

#[tokio::test]
async fn strict_single_server_repairs_ten_megabytes_of_log() {
    let mut server = Server::start_with(ServerOptions { arguments: arguments(), ..ServerOptions::default() });
    for _ in 0..20 {
        client(&server).set("/large", vec![b'x'; 500_000]).upsert().await.unwrap();
    }
    create(&server, &PATHS).await;
    let segment = flip(&server).unwrap();
    let flipped = Instant::now();
    server.wait_for_log("log damaged").await;
    strict::at_most("finding a flipped bit", flipped.elapsed(), Duration::from_secs(30));
    wait_for_repair(&server, segment).await;
    server.kill();
    server.restart();
    check_paths(&server).await;
}

#[tokio::test]
async fn all_members_repair_their_logs_at_once() {
    let mut ensemble = start_ensemble().await;
    create(ensemble.server(1), &PATHS).await;
    let mut segments = Vec::new();
    for id in 1..=3 {
        segments.push(wait::until("the record", async || flip(ensemble.server(id))).await);
    }
    for (id, segment) in (1..).zip(segments) {
        wait_for_repair(ensemble.server(id), segment).await;
    }
    (1..=3).for_each(|id| ensemble.kill(id));
    (1..=3).for_each(|id| ensemble.restart(id));
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    for id in 1..=3 {
        check_paths(ensemble.server(id)).await;
    }
}
