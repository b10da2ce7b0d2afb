//! The time without writes when the leader of three servers fails, in each of four ways.
//!
//! One client per remaining server writes without pause, and immediately repeats failed writes. The result is the
//! longest time in which one of these clients received no acknowledgement. The part until a server notices the failure
//! is also reported, because it depends on settings. The rest depends on the election.

use std::time::{Duration, Instant};

use quorate_proto::v1;
use quorate_proto::v1::cluster_service_client::ClusterServiceClient;
use quorate_tests::harness::{ContinuousWriter, Ensemble, EnsembleOptions, longest_gap};
use tokio::task::JoinHandle;
use tonic::transport;

use super::Plan;
use super::table::Table;

/// Number of attempts for each kind of failure.
const ATTEMPTS: u32 = 20;

/// Duration of writes before the failure.
const TIME_BEFORE_FAILURE: Duration = Duration::from_millis(400);

/// Duration of writes after the failure: longer than any expected gap.
const TIME_AFTER_FAILURE: Duration = Duration::from_millis(2_500);

/// Pause after the restart of a server. The server then fills a spare segment of its log, which delays the syncs of the
/// other servers, because all of them share one disk here.
const SETTLE_TIME: Duration = Duration::from_secs(4);

/// Interval at which each server is asked for its leader.
const POLL_INTERVAL: Duration = Duration::from_millis(2);

#[derive(Clone, Copy, Debug)]
enum LeaderFailure {
    Killed,
    Paused,
    Partitioned,
    Stopped,
}

/// The result of one attempt.
struct Attempt {
    /// Longest time without an acknowledged write.
    gap: Duration,
    /// Time until the first server no longer followed the old leader. `None` if the polls did not see that.
    detection: Option<Duration>,
}

impl LeaderFailure {
    const ALL: [LeaderFailure; 4] =
        [LeaderFailure::Killed, LeaderFailure::Paused, LeaderFailure::Partitioned, LeaderFailure::Stopped];

    fn describe(self) -> &'static str {
        match self {
            LeaderFailure::Killed => "leader killed",
            LeaderFailure::Paused => "leader paused",
            LeaderFailure::Partitioned => "leader partitioned",
            LeaderFailure::Stopped => "leader stopped gracefully",
        }
    }

    /// Returns the targets for the median and the maximum gap, in ms.
    fn targets(self) -> (f64, f64) {
        match self {
            LeaderFailure::Killed => (150.0, 400.0),
            LeaderFailure::Paused | LeaderFailure::Partitioned => (900.0, 1_500.0),
            LeaderFailure::Stopped => (50.0, 50.0),
        }
    }

    fn inject(self, ensemble: &mut Ensemble, leader: u8) {
        match self {
            LeaderFailure::Killed => ensemble.kill(leader),
            LeaderFailure::Paused => ensemble.server(leader).pause(),
            LeaderFailure::Partitioned => ensemble.network().isolate(leader),
            LeaderFailure::Stopped => ensemble.server(leader).terminate(),
        }
    }

    async fn repair(self, ensemble: &mut Ensemble, leader: u8) {
        match self {
            LeaderFailure::Killed => ensemble.restart(leader),
            LeaderFailure::Paused => return ensemble.server(leader).resume(),
            LeaderFailure::Partitioned => return ensemble.network().heal(),
            LeaderFailure::Stopped => {
                // Waits until the process, which has received SIGTERM already, has exited.
                ensemble.stop(leader);
                ensemble.restart(leader);
            }
        }
        tokio::time::sleep(SETTLE_TIME).await;
    }
}

/// Measures all kinds of failures on one ensemble.
pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    let dir = Some(plan.dir.join("failover"));
    let mut ensemble = Ensemble::start_with(EnsembleOptions { dir, ..EnsembleOptions::default() });
    for failure in LeaderFailure::ALL {
        let mut attempts = Vec::new();
        for number in 1..=ATTEMPTS {
            let attempt = fail_leader(failure, &mut ensemble).await;
            println!("  {}, {number} of {ATTEMPTS}: {:.0} ms", failure.describe(), milliseconds(attempt.gap));
            attempts.push(attempt);
        }
        let mut gaps: Vec<f64> = attempts.iter().map(|attempt| milliseconds(attempt.gap)).collect();
        let mut detections: Vec<f64> =
            attempts.iter().filter_map(|attempt| attempt.detection).map(milliseconds).collect();
        gaps.sort_by(f64::total_cmp);
        detections.sort_by(f64::total_cmp);
        let noticed = match (median(&detections), detections.last()) {
            (Some(median), Some(worst)) => format!("noticed after {median:.0} ms, at most {worst:.0} ms"),
            _ => String::new(),
        };
        let (target, worst_target) = failure.targets();
        let name = |which: &str| format!("{}, time without writes, {which} of {ATTEMPTS}", failure.describe());
        table.add_at_most(&name("median"), target, median(&gaps).unwrap_or_default(), "ms", &noticed);
        table.add_at_most(&name("worst"), worst_target, gaps.last().copied().unwrap_or_default(), "ms", "");
    }
}

async fn fail_leader(failure: LeaderFailure, ensemble: &mut Ensemble) -> Attempt {
    let leader = ensemble.leader().await;
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let others = ensemble.others(leader);
    let address = |id: u8| ensemble.server(id).address("grpc").to_owned();
    let writers: Vec<ContinuousWriter> =
        others.iter().map(|id| ContinuousWriter::start(&address(*id), &format!("/pulse-{id}"))).collect();
    let mut polls = Vec::new();
    for id in &others {
        let channel = ensemble.server(*id).grpc().await;
        polls.push(poll_until_leader_changes(ClusterServiceClient::new(channel), leader));
    }
    tokio::time::sleep(TIME_BEFORE_FAILURE).await;
    let from = Instant::now();
    failure.inject(ensemble, leader);
    tokio::time::sleep(TIME_AFTER_FAILURE).await;
    let to = Instant::now();

    let mut gap = Duration::ZERO;
    for writer in writers {
        gap = gap.max(longest_gap(&writer.stop().await, from, to));
    }
    let mut detected = None;
    for poll in polls {
        poll.abort();
        if let Ok(at) = poll.await {
            detected = Some(detected.map_or(at, |earlier: Instant| earlier.min(at)));
        }
    }
    failure.repair(ensemble, leader).await;
    Attempt { gap, detection: detected.map(|at| at - from) }
}

/// Starts a task that polls a server until it no longer follows `leader`. The task returns the time of the last poll.
fn poll_until_leader_changes(mut server: ClusterServiceClient<transport::Channel>, leader: u8) -> JoinHandle<Instant> {
    tokio::spawn(async move {
        loop {
            if let Ok(status) = server.status(v1::StatusRequest {}).await
                && status.get_ref().leader_id != u32::from(leader)
            {
                return Instant::now();
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    })
}

fn median(sorted: &[f64]) -> Option<f64> {
    sorted.get(sorted.len() / 2).copied()
}

fn milliseconds(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1_000.0
}
