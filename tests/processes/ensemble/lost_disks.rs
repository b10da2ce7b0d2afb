//! Lost disks. With one lost disk, writes continue, and the server votes again after it has copied the state. If a
//! quorum has lost its data, all messages name the servers and the remedy, which restores everything.

use std::process::Output;
use std::time::{Duration, Instant};

use quorate_client::{Client, Consistency, Role};
use quorate_tests::harness::{ContinuousWriter, Ensemble, longest_gap, quorate_command, strict, wait};

use super::{client, read};

/// Number of znodes, and of their parents.
const ZNODES: u32 = 200;
const PARENTS: u32 = 7;

/// Maximum time from the start of a server with an empty disk until it votes. It takes some tenths of a second.
const READMITTED_MAX: Duration = Duration::from_secs(2);

/// Maximum delay of writes while a server is readmitted: no limit of silence has to pass.
const GAP_MAX: Duration = Duration::from_millis(500);

async fn fill(writer: &Client) {
    for number in 0..ZNODES {
        let path = format!("/kept/{}/{number}", number % PARENTS);
        writer.create(&path, "first").parents().await.unwrap();
        writer.set(&path, number.to_string()).await.unwrap();
    }
}

fn run_cli(arguments: &[&str]) -> Output {
    quorate_command().args(arguments).output().unwrap()
}

fn output_text(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

#[tokio::test]
async fn strict_server_with_a_new_disk_votes_after_copying_the_state() {
    let mut ensemble = Ensemble::start();
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    fill(&client(&ensemble, &[leader])).await;
    let [wiped, other] = ensemble.others(leader)[..] else { panic!("three servers") };
    let start_writer = |id: u8| ContinuousWriter::start(ensemble.server(id).address("grpc"), &format!("/pulse-{id}"));
    let writers = [leader, other].map(start_writer);
    ensemble.wipe(wiped);
    let from = Instant::now();
    ensemble.restart(wiped);
    ensemble.wait_until_serving(&[wiped]).await;
    let took = from.elapsed();
    strict::at_most("readmission of an empty server", took, READMITTED_MAX);
    let rest = ensemble.server(wiped).rest();
    wait::until("readiness", async || rest.get("/readyz").await.unwrap().status.is_success()).await;
    let mut gap = Duration::ZERO;
    for writer in writers {
        gap = gap.max(longest_gap(&writer.stop().await, from, from + took));
    }
    strict::at_most("time without writes during a readmission", gap, GAP_MAX);
    // A ready server has a vote: without the leader, both remaining servers are needed.
    ensemble.kill(leader);
    client(&ensemble, &[wiped, other]).set("/kept/0/0", "after").await.unwrap();
    assert_eq!(read(&client(&ensemble, &[wiped]), "/kept/1/1").await.unwrap(), "1");
}

/// Exports the znodes below `/kept` with data and stat.
fn export(ensemble: &Ensemble, id: u8) -> Vec<String> {
    let output = run_cli(&["--server", ensemble.server(id).address("grpc"), "export", "/kept"]);
    assert!(output.status.success(), "{}", output_text(&output));
    let lines: Vec<String> = String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect();
    // The first and the last line describe the export itself.
    let znodes = lines[1..lines.len() - 1].to_vec();
    assert!(znodes.len() > ZNODES as usize, "{lines:?}");
    znodes
}

#[tokio::test]
async fn loss_of_two_disks_is_reported_with_a_remedy_that_works() {
    let mut ensemble = Ensemble::start();
    let survivor = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    fill(&client(&ensemble, &[survivor])).await;
    ensemble.wait_until_converged().await;
    let before = export(&ensemble, survivor);
    let lost = ensemble.others(survivor);
    lost.iter().for_each(|id| ensemble.wipe(*id));
    lost.iter().for_each(|id| ensemble.restart(*id));

    let cause = format!("servers {} and {} may lack data", lost[0], lost[1]);
    for id in 1..=3 {
        let names_cause = async || {
            let response = ensemble.server(id).rest().get("/readyz").await.ok()?;
            let text = String::from_utf8_lossy(&response.body).into_owned();
            (response.status.as_u16() == 503 && text.contains(&cause) && text.contains("quorate recover")).then_some(())
        };
        wait::until("the server to name the lost disks", names_cause).await;
        let address = ensemble.server(id).address("grpc").to_owned();
        let status = output_text(&run_cli(&["--server", &address, "status"]));
        assert!(status.contains(&cause) && status.contains("amnesiac"), "{status}");
        let is_explained = || {
            let refused = output_text(&run_cli(&["--server", &address, "--timeout", "3s", "set", "/kept", "x"]));
            (refused.contains(&cause) && refused.contains("quorate recover")).then_some(()).ok_or(refused)
        };
        wait::until_blocking("a refusal that names the remedy", is_explained);
    }
    for id in 1..=3 {
        let status = ensemble.fetch_status(id).await;
        assert!(!status.serving && status.header.role == Role::Looking, "server {id} has a quorum: {status:?}");
    }
    // `LOCAL` reads still return the state of the remaining server.
    let local = client(&ensemble, &[survivor]).children("/kept").consistency(Consistency::Local).await.unwrap();
    assert_eq!(local.children.len() as u32, PARENTS);

    // The remedy: recover the data of the server that has it, and start the others with empty disks.
    (1..=3).for_each(|id| ensemble.stop(id));
    let data_dir = ensemble.server(survivor).data_dir();
    let recovered = run_cli(&["recover", data_dir.to_str().unwrap(), "--yes"]);
    assert!(recovered.status.success(), "{}", output_text(&recovered));
    lost.iter().for_each(|id| ensemble.wipe(*id));
    (1..=3).for_each(|id| ensemble.restart(id));
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    ensemble.wait_until_converged().await;
    for id in 1..=3 {
        assert_eq!(export(&ensemble, id), before, "server {id}");
    }
    client(&ensemble, &[survivor]).set("/kept/0/0", "continues").await.unwrap();
}
