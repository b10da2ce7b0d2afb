//! Servers with lost or damaged disks copy the state, and vote only afterwards.

use std::fs;
use std::path::Path;

use quorate_client::Role;
use quorate_tests::harness::{Ensemble, wait};

use super::{RESUMPTION_MAX, client, read, start_impatient};

const ZNODES: u32 = 50;

async fn fill(ensemble: &Ensemble, servers: &[u8]) {
    let writer = client(ensemble, servers);
    for number in 0..ZNODES {
        writer.create(format!("/copied/{number}"), number.to_string()).parents().await.unwrap();
    }
}

#[tokio::test]
async fn wiped_server_votes_only_after_copying_the_state() {
    let mut ensemble = start_impatient();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let [wiped, stopped] = ensemble.others(leader)[..] else { panic!("three servers") };
    // Only the leader and the server that is wiped next have these znodes.
    ensemble.kill(stopped);
    fill(&ensemble, &[leader, wiped]).await;
    ensemble.wipe(wiped);
    ensemble.restart(wiped);
    // Two of three servers run, but the wiped server has no vote.
    for id in [leader, wiped] {
        let has_no_leader = async || ensemble.fetch_status(id).await.header.role == Role::Looking;
        wait::until("the loss of the quorum", has_no_leader).await;
    }
    client(&ensemble, &[leader]).set("/copied/1", "no quorum").timeout(RESUMPTION_MAX).await.unwrap_err();
    for id in [leader, wiped] {
        assert!(!ensemble.fetch_status(id).await.serving, "server {id} serves");
    }
    ensemble.restart(stopped);
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    ensemble.wait_until_converged().await;
    assert_eq!(read(&client(&ensemble, &[wiped]), "/copied/0").await.unwrap(), "0");
    // The wiped server has a vote again: together with the previously stopped server, it is a quorum.
    client(&ensemble, &[wiped]).set("/copied/0", "before").await.unwrap();
    ensemble.wait_until_converged().await;
    ensemble.kill(leader);
    client(&ensemble, &[wiped, stopped]).set("/copied/0", "after").await.unwrap();
    let listed = client(&ensemble, &[wiped]).children("/copied").await.unwrap();
    assert_eq!(listed.children.len() as u32, ZNODES);
    ensemble.restart(leader);
    ensemble.wait_until_converged().await;
}

#[tokio::test]
async fn server_moves_a_damaged_log_aside_and_copies_the_state() {
    let mut ensemble = Ensemble::start();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    fill(&ensemble, &[leader]).await;
    ensemble.wait_until_converged().await;
    let damaged = ensemble.others(leader)[0];
    ensemble.kill(damaged);
    let data_dir = ensemble.server(damaged).data_dir();
    damage(&data_dir.join("gen-0000000001"), b"/copied/7");
    ensemble.restart(damaged);
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    ensemble.wait_until_converged().await;
    assert!(data_dir.join("damaged-0000000001").is_dir(), "the damaged log is not kept");
    assert_eq!(read(&client(&ensemble, &[damaged]), "/copied/7").await.unwrap(), "7");
}

/// Changes the byte after each occurrence of `text` in the first MiB of each file of a directory.
fn damage(dir: &Path, text: &[u8]) {
    let mut damaged = 0;
    for file in fs::read_dir(dir).unwrap() {
        let path = file.unwrap().path();
        let mut bytes = fs::read(&path).unwrap();
        let written = &bytes[..bytes.len().min(1 << 20)];
        let found = written.windows(text.len()).enumerate().filter(|(_, window)| *window == text);
        let offsets: Vec<usize> = found.map(|(offset, _)| offset + text.len()).collect();
        for offset in &offsets {
            bytes[*offset] ^= 1;
        }
        damaged += offsets.len();
        fs::write(&path, bytes).unwrap();
    }
    assert!(damaged > 0, "`text` is not in the files");
}
