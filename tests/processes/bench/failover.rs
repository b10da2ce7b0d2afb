//! The time without writes when the leader of three servers fails, in each of four ways.
//!
//! One client per remaining server writes without pause, and immediately repeats failed writes. The result is the
//! longest time in which one of these clients received no acknowledgement. The part until a server notices the failure
//! is also reported, because it depends on settings. The rest depends on the election.
//!
//! Each attempt has new servers, because servers that have lost a living leader are more patient for some time.

use std::path::Path;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use quorate_proto::v1;
use quorate_proto::v1::cluster_service_client::ClusterServiceClient;
use quorate_tests::harness::{ContinuousWriter, Ensemble, EnsembleOptions, longest_gap};
use tokio::task::JoinHandle;
use tonic::transport;

use super::Plan;
use super::comparison::median;
use super::table::Table;

/// Number of attempts for each kind of failure.
const ATTEMPTS: u32 = 20;

/// Duration of writes before the failure.
const TIME_BEFORE_FAILURE: Duration = Duration::from_millis(400);

/// Duration of writes after the remaining servers have a new leader.
const TIME_AFTER_ELECTION: Duration = Duration::from_millis(100);

/// Size of the segments of the log. A new server fills two of them, which delays the syncs of the other servers,
/// because all of them share one disk here. With this size, that has ended before the failure.
const SEGMENT_BYTES: &str = "4MiB";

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
    /// Time until the first server no longer followed the old leader.
    detection: Duration,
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

    /// The name of a row in the table.
    fn row(self, which: &str) -> String {
        format!("{}, time without writes, {which} of {ATTEMPTS}", self.describe())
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
}

/// Measures all kinds of failures.
pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    for failure in LeaderFailure::ALL {
        let mut gaps = Vec::new();
        let mut detections = Vec::new();
        for _ in 0..ATTEMPTS {
            let Attempt { gap, detection } = fail_leader(failure, plan, None).await;
            gaps.push(milliseconds(gap));
            detections.push(milliseconds(detection));
        }
        let worst_gap = worst(&gaps);
        let worst_detection = worst(&detections);
        let noticed = format!("noticed after {:.0} ms, at most {worst_detection:.0} ms", median(detections));
        let (target, worst_target) = failure.targets();
        table.add_at_most(&failure.row("median"), target, median(gaps), "ms", &noticed);
        table.add_at_most(&failure.row("worst"), worst_target, worst_gap, "ms", "");
    }
}

/// Compares a killed and a paused leader with those of the program `against`. The build under test may take 1.2 times
/// as long, or 10 ms longer.
pub(crate) async fn compare(plan: &Plan, against: &Path, table: &mut Table) {
    for failure in [LeaderFailure::Killed, LeaderFailure::Paused] {
        let mut current = Vec::new();
        let mut other = Vec::new();
        for _ in 0..ATTEMPTS {
            current.push(milliseconds(fail_leader(failure, plan, None).await.gap));
            other.push(milliseconds(fail_leader(failure, plan, Some(against)).await.gap));
        }
        let worst_gaps = format!("worst {:.0} ms, the other build's {:.0} ms", worst(&current), worst(&other));
        let other = median(other);
        let target = (1.2 * other).max(other + 10.0);
        let note = format!("the other build: {other:.2} ms; {worst_gaps}");
        table.add_at_most(&failure.row("median"), target.floor(), median(current), "ms", &note);
    }
}

/// Starts servers of `program`, or of the build under test if it is `None`, and lets their leader fail.
async fn fail_leader(failure: LeaderFailure, plan: &Plan, program: Option<&Path>) -> Attempt {
    let dir = tempfile::tempdir_in(&plan.dir).unwrap();
    let mut ensemble = Ensemble::start_with(EnsembleOptions {
        dir: Some(dir.path().to_owned()),
        program: program.map(Path::to_owned),
        arguments: vec!["--segment-bytes".to_owned(), SEGMENT_BYTES.to_owned()],
        ..EnsembleOptions::default()
    });
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let leader = ensemble.leader().await;
    let mut writers = Vec::new();
    let mut polls = Vec::new();
    for id in ensemble.others(leader) {
        writers.push(ContinuousWriter::start(ensemble.server(id).address("grpc"), &format!("/pulse-{id}")));
        polls.push(poll_until_new_leader(ClusterServiceClient::new(ensemble.server(id).grpc().await), leader));
    }
    tokio::time::sleep(TIME_BEFORE_FAILURE).await;
    let from = Instant::now();
    failure.inject(&mut ensemble, leader);
    let detected = try_join_all(polls).await.unwrap().into_iter().min().unwrap();
    tokio::time::sleep(TIME_AFTER_ELECTION).await;

    let mut gap = Duration::ZERO;
    for writer in writers {
        // The writer first finishes its present write, so a gap is not cut short.
        let acknowledged = writer.stop().await;
        gap = gap.max(longest_gap(&acknowledged, from, Instant::now()));
    }
    println!("  {}, {}: {gap:.1?}", failure.describe(), if program.is_some() { "other build" } else { "this build" });
    Attempt { gap, detection: detected - from }
}

/// Starts a task that polls a server until it serves with another leader. The task returns when the server first did
/// not follow `leader`.
fn poll_until_new_leader(mut server: ClusterServiceClient<transport::Channel>, leader: u8) -> JoinHandle<Instant> {
    tokio::spawn(async move {
        let mut detected = None;
        loop {
            let status = server.status(v1::StatusRequest {}).await.unwrap().into_inner();
            if status.leader_id != u32::from(leader) {
                let detected = *detected.get_or_insert_with(Instant::now);
                if status.serving {
                    return detected;
                }
            }
            // The polls must not slow down the election.
            tokio::time::sleep(if detected.is_some() { 10 * POLL_INTERVAL } else { POLL_INTERVAL }).await;
        }
    })
}

fn worst(values: &[f64]) -> f64 {
    values.iter().copied().fold(0.0, f64::max)
}

fn milliseconds(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1_000.0
}
