//! Disks whose syncs take long for a long time: cheap network disks, a busy array. Writes continue at the pace of the
//! disks of a quorum, and no server is replaced or loses its leader, unless another leader would be faster.

use std::time::{Duration, Instant};

use futures_util::future::join_all;
use quorate_client::recipes::Lock;
use quorate_simulation::report;
use quorate_tests::harness::{Ensemble, EnsembleOptions, WAIT_MAX, strict, wait};

use super::client;
use crate::WRITE_PAUSE;

/// Duration of a sync.
const SYNC: Duration = Duration::from_millis(1_500);

/// More durations, if `QUORATE_TEST_SCALE` is larger than 1.
const MORE_SYNCS: [Duration; 2] = [Duration::from_millis(500), Duration::from_secs(4)];

/// Duration of a case, in syncs.
const SYNCS: u32 = 8;

/// Writes through these servers for the duration of a case. No write may fail. Returns the duration of the slowest.
async fn slowest_write(ensemble: &Ensemble, servers: &[u8], sync: Duration) -> Duration {
    let until = Instant::now() + SYNCS * sync;
    let write = async |server: u8| {
        let client = client(ensemble, &[server]);
        let mut slowest = Duration::ZERO;
        while Instant::now() < until {
            let began = Instant::now();
            client.set(format!("/pulse-{server}"), "").upsert().await.unwrap();
            slowest = slowest.max(began.elapsed());
            tokio::time::sleep(WRITE_PAUSE).await;
        }
        slowest
    };
    join_all(servers.iter().copied().map(write)).await.into_iter().max().unwrap()
}

/// Slows down the disks of `slow` for some time. Returns the duration of the slowest write.
async fn write_while_slow(ensemble: &Ensemble, slow: &[u8], sync: Duration) -> Duration {
    let leader = ensemble.leader().await;
    let holder = client(ensemble, &[1, 2, 3]).open_session(WAIT_MAX).await.unwrap();
    let lock = Lock::new(&holder, "/lock").acquire().await.unwrap();
    let epoch = ensemble.fetch_status(leader).await.header.epoch;
    slow.iter().for_each(|id| ensemble.server(*id).faults().slow_down(sync, Duration::ZERO));
    let slowest = slowest_write(ensemble, &[1, 2, 3], sync).await;
    let status = ensemble.fetch_status(leader).await;
    assert_eq!((status.leader_id, status.header.epoch), (leader.into(), epoch), "{slow:?} need {sync:?}");
    assert!(lock.is_held(), "{slow:?} need {sync:?}: the lock is lost");
    slow.iter().for_each(|id| ensemble.server(*id).faults().repair_disk());
    lock.release().await.unwrap();
    for id in slow {
        ensemble.server(*id).wait_for_log("slow disk").await;
    }
    slowest
}

/// In a strict run, a sync outlasts the limit of silence.
async fn start() -> Ensemble {
    let options = EnsembleOptions { allows_faults: true, is_impatient: strict::is_on(), ..EnsembleOptions::default() };
    let ensemble = Ensemble::start_with(options);
    ensemble.wait_until_converged().await;
    ensemble
}

fn syncs() -> Vec<Duration> {
    if report::scale() > 1 { [SYNC].into_iter().chain(MORE_SYNCS).collect() } else { vec![SYNC] }
}

#[tokio::test]
async fn strict_one_slow_follower_delays_no_client() {
    for sync in syncs() {
        let ensemble = start().await;
        let slow = ensemble.others(ensemble.leader().await)[0];
        let slowest = write_while_slow(&ensemble, &[slow], sync).await;
        strict::at_most("a write beside a slow follower", slowest, sync / 2);
    }
}

#[tokio::test]
async fn strict_writes_take_as_long_as_the_disks_of_a_quorum() {
    for sync in syncs() {
        let ensemble = start().await;
        let leader = ensemble.leader().await;
        for slow in [&[leader, ensemble.others(leader)[0]][..], &[1, 2, 3]] {
            // A write may arrive just after the beginning of a sync, and then waits for the next one.
            let syncs = write_while_slow(&ensemble, slow, sync).await.div_duration_f64(sync).round();
            strict::at_most("syncs that a write waits for", syncs, 2.0);
        }
    }
}

#[tokio::test]
async fn strict_leader_with_the_only_slow_disk_hands_over_once() {
    for sync in syncs() {
        let ensemble = start().await;
        let leader = ensemble.leader().await;
        let others = ensemble.others(leader);
        let epoch = ensemble.fetch_status(leader).await.header.epoch;
        ensemble.server(leader).faults().slow_down(sync, Duration::ZERO);
        let writer = client(&ensemble, &others);
        let began = Instant::now();
        let mut slowest = Duration::ZERO;
        let successor = async || {
            let sent = Instant::now();
            writer.set("/value", "").upsert().await.unwrap();
            slowest = slowest.max(sent.elapsed());
            ensemble.current_leader(&others).await
        };
        wait::until("the handover", successor).await;
        strict::at_most("a write during the handover", slowest, Duration::from_secs(5));
        // About three seconds after the first slow sync.
        strict::at_most("the handover", began.elapsed(), sync + Duration::from_secs(4));
        strict::at_most("a write after the handover", slowest_write(&ensemble, &others, sync).await, sync / 2);
        let status = ensemble.fetch_status(others[0]).await;
        assert!(others.iter().any(|id| u32::from(*id) == status.leader_id), "{leader} leads with a slow disk");
        assert_eq!(status.header.epoch, epoch + 1, "there was more than one handover");
        ensemble.server(leader).faults().repair_disk();
        ensemble.wait_until_serving(&[leader]).await;
    }
}
