//! Ensembles on this machine: the total CPU time of all servers per operation, write latency compared with the disk,
//! and the time that a restarted or a new server needs to catch up.
//!
//! All servers share one disk. So a follower that catches up delays the writes of the others while it fills segments of
//! its log; with `--dir /dev/shm` it does not. A new observer gets no snapshot, because the log still has all txns.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use quorate_proto::v1;
use quorate_proto::v1::cluster_service_client::ClusterServiceClient;
use quorate_tests::harness::{Server, ServerOptions, free_address};

use super::Plan;
use super::channel::{create, run_operations, set};
use super::latency::compare_latency_with_disk;
use super::load::{Api, Concurrency, LoadResult, Workload, distant_deadline, payload};
use super::million;
use super::table::Table;

/// Time limit until all servers serve.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// Number of txns that a stopped follower misses.
const MISSED_TXNS: u64 = 100_000;

/// Number of servers in each role.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EnsembleSize {
    pub(crate) voters: usize,
    pub(crate) observers: usize,
}

pub(crate) const THREE_VOTERS: EnsembleSize = EnsembleSize { voters: 3, observers: 0 };

/// An ensemble whose servers connect to each other directly. In the test harness's `Ensemble`, they connect through
/// proxies.
pub(crate) struct DirectEnsemble {
    /// The server at index `i` has the id `i + 1`.
    pub(crate) servers: Vec<Server>,
    /// Arguments of every server.
    arguments: Vec<String>,
    voters: usize,
    dir: PathBuf,
    /// The program of every server. `None` is the build under test.
    program: Option<PathBuf>,
}

impl DirectEnsemble {
    /// Starts servers of the build under test, and waits until all of them serve.
    pub(crate) async fn start(plan: &Plan, name: &str, size: EnsembleSize, arguments: &[&str]) -> DirectEnsemble {
        DirectEnsemble::start_program(None, plan, name, size, arguments).await
    }

    /// Starts servers of `program`, or of the build under test if it is `None`, and waits until all of them serve.
    pub(crate) async fn start_program(
        program: Option<&Path>,
        plan: &Plan,
        name: &str,
        size: EnsembleSize,
        arguments: &[&str],
    ) -> DirectEnsemble {
        let ensemble = DirectEnsemble::spawn(program, plan, name, size, arguments);
        ensemble.wait_until_serving().await;
        ensemble
    }

    /// As [`DirectEnsemble::start_program`], without waiting.
    pub(crate) fn spawn(
        program: Option<&Path>,
        plan: &Plan,
        name: &str,
        EnsembleSize { voters, observers }: EnsembleSize,
        arguments: &[&str],
    ) -> DirectEnsemble {
        let member = |id: usize| {
            let role = if id <= voters { "" } else { ":observer" };
            format!("{id}={}{role}", free_address())
        };
        // One more address than servers, for a server that joins later.
        let members: Vec<String> = (1..=voters + observers + 1).map(member).collect();
        let mut all_arguments = vec!["--member".to_owned(), members.join(",")];
        all_arguments.extend(arguments.iter().map(ToString::to_string));
        let mut ensemble = DirectEnsemble {
            servers: Vec::new(),
            arguments: all_arguments,
            voters,
            dir: plan.dir.join(name),
            program: program.map(Path::to_owned),
        };
        for _ in 0..voters + observers {
            ensemble.add(&["--initialize"]);
        }
        ensemble
    }

    /// Starts the server with the next id. `arguments` are only for this server.
    fn add(&mut self, arguments: &[&str]) {
        let id = (self.servers.len() + 1).to_string();
        let mut all_arguments = vec!["--server-id".to_owned(), id.clone()];
        all_arguments.extend(self.arguments.iter().cloned());
        all_arguments.extend(arguments.iter().map(ToString::to_string));
        self.servers.push(Server::start_with(ServerOptions {
            program: self.program.clone(),
            data_dir: Some(self.dir.join(id)),
            arguments: all_arguments,
            ..ServerOptions::default()
        }));
    }

    async fn wait_until_serving(&self) {
        let began = Instant::now();
        while !join_all(self.servers.iter().map(status)).await.iter().all(|status| status.serving) {
            assert!(began.elapsed() < START_TIMEOUT, "not all servers serve after {START_TIMEOUT:?}");
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Returns the indices of the leader and of a follower.
    pub(crate) async fn leader_and_follower(&self) -> (usize, usize) {
        let leader = status(&self.servers[0]).await.leader_id as usize - 1;
        (leader, (0..self.voters).find(|index| *index != leader).unwrap())
    }
}

pub(crate) async fn status(server: &Server) -> v1::StatusResponse {
    ClusterServiceClient::new(server.grpc().await).status(v1::StatusRequest {}).await.unwrap().into_inner()
}

fn zxid(status: &v1::StatusResponse) -> u64 {
    status.header.as_ref().map_or(0, |header| header.zxid)
}

/// Waits until `server` serves and has reached the current zxid of `leader`. Returns the duration in seconds.
async fn wait_until_caught_up(server: &Server, leader: &Server) -> f64 {
    let began = Instant::now();
    let target = zxid(&status(leader).await);
    loop {
        let status = status(server).await;
        if status.serving && zxid(&status) >= target {
            return began.elapsed().as_secs_f64();
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    let costs_of_three = measure_operations(plan, table, THREE_VOTERS, [2.5, 5.0, 16.0, 19.0]).await;
    for size in [EnsembleSize { voters: 5, observers: 0 }, EnsembleSize { voters: 3, observers: 2 }] {
        // The cost may at most grow in proportion to the number of servers.
        let targets = costs_of_three.map(|cost| cost * (size.voters + size.observers) as f64 / 3.0);
        measure_operations(plan, table, size, targets).await;
    }
    measure_write_latency(plan, table).await;
    measure_restarted_follower(plan, table).await;
    measure_new_observer(plan, table).await;
}

/// Measures get, linearizable get, set and create over Channels to all servers. `targets` and the results are the CPU
/// time per operation, in µs.
async fn measure_operations(plan: &Plan, table: &mut Table, size: EnsembleSize, targets: [f64; 4]) -> [f64; 4] {
    let EnsembleSize { voters, observers } = size;
    let dir = format!("ensemble-{voters}-{observers}");
    let ensemble = DirectEnsemble::start(plan, &dir, size, &[]).await;
    let api = Api::Channel(&ensemble.servers);
    api.prepare().await;
    let workloads = [Workload::Get, Workload::GetLinearizable, Workload::Set, Workload::Create];
    let mut costs = [0.0; 4];
    for ((cost, target), workload) in costs.iter_mut().zip(targets).zip(workloads) {
        let measurement = api.run(workload, Concurrency::PIPELINED, plan.duration).await;
        let servers = if observers == 0 { format!("{voters}") } else { format!("{voters} + {observers}") };
        let name = format!("{servers} servers: Channel {}, {}", workload.describe(), Concurrency::PIPELINED.describe());
        *cost = measurement.cpu_per_operation();
        table.add_cpu_at_most(&name, (target * 10.0).round() / 10.0, &measurement);
    }
    costs
}

/// Measures one client, one write at a time, through the leader and through a follower.
async fn measure_write_latency(plan: &Plan, table: &mut Table) {
    let ensemble = DirectEnsemble::start(plan, "ensemble-latency", THREE_VOTERS, &[]).await;
    let (leader, follower) = ensemble.leader_and_follower().await;
    for (name, index) in [("the leader", leader), ("a follower", follower)] {
        let (ratio, note) = compare_latency_with_disk(&ensemble.servers[index], plan).await;
        table.add_at_most(&format!("3 servers: write latency through {name}, 1 x 1"), 2.5, ratio, "x fdatasync", &note);
    }
}

/// Measures how long a killed follower needs to catch up with many txns, and the latency of writes meanwhile.
async fn measure_restarted_follower(plan: &Plan, table: &mut Table) {
    let mut ensemble = DirectEnsemble::start(plan, "ensemble-returning", THREE_VOTERS, &[]).await;
    let (leader, follower) = ensemble.leader_and_follower().await;
    ensemble.servers[follower].kill();
    let connection = ensemble.servers[leader].grpc().await;
    let next = |id| match id {
        0 => Some(create("/a".into(), payload())),
        id => (id <= MISSED_TXNS).then(|| set("/a".into(), payload())),
    };
    run_operations(connection.clone(), 256, distant_deadline(), next).await;
    let window = Duration::from_secs(2);
    let write =
        async |until| run_operations(connection.clone(), 16, until, |_| Some(set("/a".into(), payload()))).await;
    let before = write(Instant::now() + window).await;
    ensemble.servers[follower].restart();
    let (seconds, during) = tokio::join!(
        wait_until_caught_up(&ensemble.servers[follower], &ensemble.servers[leader]),
        write(Instant::now() + window)
    );
    let note = "from the time at which its listeners opened, during other writes";
    table.add_at_most("follower catches up with 100 k missed txns", 1.0, seconds, "s", note);
    let p99 = |result: &LoadResult| result.latencies.value_at_quantile(0.99) as f64;
    let before = p99(&before);
    let during = p99(&during);
    let note = format!("p99 {:.1} ms before, {:.1} ms while the follower catches up", before / 1000.0, during / 1000.0);
    table.add_at_most("write p99 while the follower catches up", 2.0, during / before, "x before", &note);
}

/// Measures how long a new server needs to copy a million znodes.
async fn measure_new_observer(plan: &Plan, table: &mut Table) {
    let records = super::SNAPSHOT_RECORDS.to_string();
    let arguments = ["--snapshot-records", &records];
    let mut ensemble = DirectEnsemble::start(plan, "ensemble-joining", THREE_VOTERS, &arguments).await;
    let (leader, _) = ensemble.leader_and_follower().await;
    million::load(&ensemble.servers[leader]).await;
    million::wait_for_snapshot_of_all(&ensemble.servers[leader]).await;
    let began = Instant::now();
    ensemble.add(&[]);
    wait_until_caught_up(&ensemble.servers[3], &ensemble.servers[leader]).await;
    let seconds = began.elapsed().as_secs_f64();
    table.add_at_most("new observer copies 1 M znodes", 3.0, seconds, "s", "from the start of its process");
}
