//! Disks that fail, hang or are full. While a quorum has good disks, the other servers do not delay writes for
//! long, and catch up after a repair.

use std::time::{Duration, Instant};

use quorate_client::recipes::Lock;
use quorate_client::{Client, Reason};
use quorate_simulation::report;
use quorate_tests::harness::{
    ContinuousWriter, Ensemble, EnsembleOptions, FileKinds, WAIT_MAX, longest_gap, outage, strict, wait,
};

use super::{client, read};

/// Exit code of a server whose storage device has failed (`EX_IOERR`).
const EXIT_IO_ERROR: i32 = 74;

/// Maximum time to replace a leader whose disk hangs: it hands over after about three seconds.
const REPLACED_AFTER_MAX: Duration = Duration::from_secs(5);

/// Small segments, so that a server soon needs more space on a full disk.
const SEGMENT_ARGUMENTS: [&str; 2] = ["--segment-bytes", "1MiB"];

/// Size and number of writes that fill a disk.
const DATA_BYTES: usize = 100_000;
const WRITES: u32 = 40;

async fn start_ensemble() -> (Ensemble, u8) {
    let arguments = SEGMENT_ARGUMENTS.map(str::to_owned).to_vec();
    let ensemble =
        Ensemble::start_with(EnsembleOptions { arguments, allows_faults: true, ..EnsembleOptions::default() });
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    (ensemble, leader)
}

/// Writes more than fits into the disk space that a server has reserved.
async fn write_more_than_reserved(writer: &Client) -> Result<(), quorate_client::Error> {
    for number in 0..WRITES {
        writer.set(format!("/much-{}", number % 10), vec![b'x'; DATA_BYTES]).upsert().await?;
    }
    Ok(())
}

#[tokio::test]
async fn leader_exits_when_its_log_fails_and_another_server_takes_over() {
    let (mut ensemble, first_leader) = start_ensemble().await;
    let writer = client(&ensemble, &[1, 2, 3]);
    writer.create("/value", "0").await.unwrap();
    for number in 1..=report::scale() {
        let leader = ensemble.leader().await;
        ensemble.server(leader).faults().fail_next_sync(FileKinds::LOG);
        writer.set("/value", number.to_string()).await.unwrap();
        let status = ensemble.wait_for_exit(leader);
        assert_eq!(status.code(), Some(EXIT_IO_ERROR), "{}", ensemble.server(leader).log());
        assert!(ensemble.server(leader).log().contains("storage device failed"));
        assert_eq!(read(&writer, "/value").await.unwrap(), number.to_string());
        ensemble.restart(leader);
        ensemble.wait_until_serving(&[1, 2, 3]).await;
    }
    assert!(ensemble.server(first_leader).faults().counts().failed > 0);
    ensemble.wait_until_converged().await;
}

#[tokio::test]
async fn strict_leader_with_a_hanging_disk_is_replaced() {
    let (ensemble, leader) = start_ensemble().await;
    let others = ensemble.others(leader);
    let start_writer = |id: &u8| ContinuousWriter::start(ensemble.server(*id).address("grpc"), &format!("/pulse-{id}"));
    let writers: Vec<ContinuousWriter> = others.iter().map(start_writer).collect();
    let from = Instant::now();
    ensemble.server(leader).faults().hang(FileKinds::ALL);
    ensemble.leader_among(&others).await;
    let replaced = from.elapsed();
    client(&ensemble, &others).set("/value", "meanwhile").upsert().await.unwrap();
    let to = Instant::now();
    strict::at_most("replacing a leader whose disk hangs", replaced, REPLACED_AFTER_MAX);
    let mut gap = Duration::ZERO;
    for writer in writers {
        gap = gap.max(longest_gap(&writer.stop().await, from, to));
    }
    assert!(ensemble.server(leader).faults().counts().hung > 0);
    ensemble.server(leader).faults().repair_disk();
    ensemble.wait_until_serving(&[leader]).await;
    ensemble.wait_until_converged().await;
    assert_eq!(read(&client(&ensemble, &[leader]), "/value").await.unwrap(), "meanwhile");
    report::note(&format!(
        "disks: a leader whose disk hangs is replaced after {} ms, {} ms without a write",
        replaced.as_millis(),
        gap.as_millis()
    ));
}

#[tokio::test]
async fn follower_with_a_hanging_disk_does_not_delay_writes() {
    let (ensemble, leader) = start_ensemble().await;
    let slow = ensemble.others(leader)[0];
    // Its calls time out before the leader gives up on a hanging disk, after 30 s.
    let writer = ensemble.client(&ensemble.others(slow)).request_timeout(Duration::from_secs(25)).build();
    writer.create("/value", "0").await.unwrap();
    let epoch = ensemble.fetch_status(leader).await.header.epoch;
    ensemble.wait_until_converged().await;
    ensemble.server(slow).faults().hang(FileKinds::LOG);
    for number in 0..100 {
        writer.set("/value", number.to_string()).await.unwrap();
    }
    wait::until("the disk to hang", async || ensemble.server(slow).faults().counts().hung > 0).await;
    writer.set("/value", "last").await.unwrap();
    let status = ensemble.fetch_status(leader).await;
    assert_eq!((status.leader_id, status.header.epoch), (leader.into(), epoch), "the leader was deposed");
    ensemble.server(slow).faults().repair_disk();
    ensemble.wait_until_serving(&[slow]).await;
    ensemble.wait_until_converged().await;
    assert_eq!(read(&client(&ensemble, &[slow]), "/value").await.unwrap(), "last");
}

#[tokio::test]
async fn ensemble_writes_while_one_disk_is_full() {
    let (ensemble, leader) = start_ensemble().await;
    for full in [ensemble.others(leader)[0], leader] {
        let writer = client(&ensemble, &ensemble.others(full));
        ensemble.server(full).faults().fill(FileKinds::ALL);
        let began = Instant::now();
        // A leader with a full disk refuses writes at first, and then transfers the leadership to a server with free
        // space.
        let check = |refused: &quorate_client::Error| assert_eq!((refused.reason(), full), (Reason::DiskFull, leader));
        wait::until("writes to succeed", async || write_more_than_reserved(&writer).await.inspect_err(check)).await;
        let took = began.elapsed();
        wait::until("the full disk in the status", async || ensemble.fetch_status(full).await.disk_full).await;
        assert!(ensemble.server(full).faults().counts().refused > 0);
        ensemble.server(full).faults().repair_disk();
        ensemble.wait_until_serving(&[1, 2, 3]).await;
        ensemble.wait_until_converged().await;
        let role = if full == leader { "leader" } else { "follower" };
        report::note(&format!(
            "disks: {WRITES} large writes while the {role}'s disk is full took {} ms",
            took.as_millis()
        ));
    }
}

#[tokio::test]
async fn ensemble_with_full_disks_serves_reads_and_recovers() {
    let (ensemble, leader) = start_ensemble().await;
    let writer = client(&ensemble, &[leader]);
    writer.create("/value", "kept").await.unwrap();
    let sessions = [writer.open_session(2 * WAIT_MAX).await.unwrap(), writer.open_session(2 * WAIT_MAX).await.unwrap()];
    let [first, second] = sessions.each_ref().map(|session| Lock::new(session, "/lock"));
    let held = first.acquire().await.unwrap();
    let mut waiting = Box::pin(second.acquire());
    let is_waiting = async || {
        let lock = writer.exists("/lock").await.ok()?.stat?;
        (lock.num_children == 2).then_some(())
    };
    tokio::select! {
        _ = &mut waiting => panic!("two clients hold the lock"),
        () = wait::until("the second client to wait for the lock", is_waiting) => {}
    }
    ensemble.ids().for_each(|id| ensemble.server(id).faults().fill(FileKinds::ALL));
    let refused = wait::until("a refusal", async || write_more_than_reserved(&writer).await.err()).await;
    assert_eq!(refused.reason(), Reason::DiskFull, "{refused:?}");
    // If the logs have no space for a delete, the client repeats the release in the background.
    let released = held.release().await;
    assert!(released.is_ok() || released.is_err_and(|error| error.reason() == Reason::DiskFull));
    for id in 1..=3 {
        assert_eq!(read(&client(&ensemble, &[id]), "/value").await.unwrap(), "kept");
    }
    ensemble.ids().for_each(|id| ensemble.server(id).faults().repair_disk());
    let write = async || writer.set("/value", "again").await.inspect_err(|it| outage::expect(it, &[Reason::DiskFull]));
    wait::until("writes to succeed", write).await;
    drop(wait::on("the lock", waiting).await.unwrap());
    ensemble.wait_until_converged().await;
}
