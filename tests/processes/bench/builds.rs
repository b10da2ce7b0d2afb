//! Compares the build under test with another build of Quorate, such as a release: the servers' CPU time per operation,
//! for each API, and the latency of a write.

use std::cell::Cell;
use std::path::Path;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_proto::v1;
use quorate_proto::v1::znode_service_client::ZnodeServiceClient;
use quorate_tests::harness::Server;

use super::Plan;
use super::comparison::median;
use super::ensemble::{DirectEnsemble, EnsembleSize, THREE_VOTERS};
use super::latency::{BusyLoops, create_znode, time_sets};
use super::load::{Api, Concurrency, Measurement, Workload, payload, repeat};
use super::table::Table;
use super::zookeeper_api::UNLIMITED_CONNECTIONS;

/// Number of clients of [`ApiKind::Unary`] and [`ApiKind::Rest`], each with one operation at a time.
const CLIENTS: usize = 64;

/// The znode that these clients get and set.
const PATH: &str = "/bench/0";

/// Ratio of CPU times above which a workload is measured again with three times as many rounds. With nine rounds, noise
/// alone exceeds it for a few workloads.
const SUSPECT_RATIO: f64 = 1.05;

#[derive(Clone, Copy, Debug)]
pub(crate) enum ApiKind {
    Channel,
    Unary,
    Rest,
    ZooKeeper,
}

impl ApiKind {
    pub(crate) const ALL: [ApiKind; 4] = [ApiKind::Channel, ApiKind::Unary, ApiKind::Rest, ApiKind::ZooKeeper];
}

/// Compares the CPU time per operation with that of the program `against`, for each API and workload.
pub(crate) async fn measure_cpu(plan: &Plan, against: &Path, apis: &[ApiKind], table: &mut Table) {
    let mut logarithms = Vec::new();
    let runs = Cell::new(0);
    for servers in [1, 3] {
        let size = EnsembleSize { voters: servers, observers: 0 };
        let dir = format!("current-{servers}");
        let current = DirectEnsemble::start(plan, &dir, size, &UNLIMITED_CONNECTIONS).await;
        let dir = format!("other-{servers}");
        let other = DirectEnsemble::start_program(Some(against), plan, &dir, size, &UNLIMITED_CONNECTIONS).await;
        for ensemble in [&current, &other] {
            Api::Channel(&ensemble.servers).prepare().await;
        }
        for &api in apis {
            for workload in Workload::COMMON {
                let cost = async |ensemble: &DirectEnsemble| {
                    runs.set(runs.get() + 1);
                    run(api, &ensemble.servers, workload, runs.get(), plan.duration).await.cpu_per_operation()
                };
                let mut rounds = plan.rounds;
                let (mut ratio, mut cpu) = compare(rounds, [&current, &other], &cost).await;
                // The first ratio, because replacing only high ones would lower the mean.
                logarithms.push(ratio.ln());
                if ratio > SUSPECT_RATIO {
                    rounds *= 3;
                    (ratio, cpu) = compare(rounds, [&current, &other], &cost).await;
                }
                let name = format!("{api:?} {}, servers: {servers}", workload.describe());
                table.add_without_target(
                    &name,
                    &format!("{ratio:.3} x the other build's CPU/op"),
                    &format!("{cpu:.2} µs CPU/op, {rounds} rounds"),
                );
            }
        }
    }
    let mean = (logarithms.iter().sum::<f64>() / logarithms.len() as f64).exp();
    let note = format!("compared with {}", against.display());
    let measured = format!("{mean:.3} x the other build's CPU/op");
    table.add_without_target("geometric mean of all ratios", &measured, &note);
}

/// Compares the median latency of one client's writes with that of the program `against`, with three servers.
pub(crate) async fn measure_latency(plan: &Plan, against: &Path, table: &mut Table) {
    let current = DirectEnsemble::start(plan, "current-latency", THREE_VOTERS, &[]).await;
    let other = DirectEnsemble::start_program(Some(against), plan, "other-latency", THREE_VOTERS, &[]).await;
    for ensemble in [&current, &other] {
        create_znode(&ensemble.servers[0]).await;
    }
    let _busy_loops = BusyLoops::start();
    for (name, is_leader) in [("the leader", true), ("a follower", false)] {
        let p50 = async |ensemble: &DirectEnsemble| {
            let (leader, follower) = ensemble.leader_and_follower().await;
            time_sets(&ensemble.servers[if is_leader { leader } else { follower }], plan.duration).await as f64
        };
        let (ratio, p50) = compare(plan.rounds, [&current, &other], &p50).await;
        let name = format!("3 servers: write latency through {name}, 1 x 1");
        table.add_without_target(&name, &format!("{ratio:.3} x the other build's p50"), &format!("p50 {p50:.0} µs"));
    }
}

/// Measures both builds in each round. Returns the medians of the ratios, and of the results of the build under test.
async fn compare(
    rounds: u32,
    [current, other]: [&DirectEnsemble; 2],
    measure: &impl AsyncFn(&DirectEnsemble) -> f64,
) -> (f64, f64) {
    let mut ratios = Vec::new();
    let mut results = Vec::new();
    for round in 0..rounds {
        // The builds alternate in running first.
        let (of_current, of_other) = if round % 2 == 0 {
            (measure(current).await, measure(other).await)
        } else {
            let of_other = measure(other).await;
            (measure(current).await, of_other)
        };
        ratios.push(of_current / of_other);
        results.push(of_current);
    }
    (median(ratios), median(results))
}

/// Runs a workload for `duration`. `number` makes the paths of created znodes unique.
async fn run(api: ApiKind, servers: &[Server], workload: Workload, number: u32, duration: Duration) -> Measurement {
    let pids: Vec<u32> = servers.iter().map(Server::pid).collect();
    let created_path = |client: usize, id: u64| format!("/made/{number}-{client}-{id}");
    match api {
        ApiKind::Channel => Api::Channel(servers).run(workload, Concurrency::PIPELINED, duration).await,
        ApiKind::ZooKeeper => {
            let address = |server: &Server| server.address("zookeeper").parse().unwrap();
            let endpoints: Vec<_> = servers.iter().map(|server| (address(server), server.pid())).collect();
            Api::ZooKeeper(&endpoints).run(workload, Concurrency::PIPELINED, duration).await
        }
        ApiKind::Unary => {
            let connections = join_all((0..CLIENTS).map(|client| servers[client % servers.len()].grpc())).await;
            let clients = connections.into_iter().map(ZnodeServiceClient::new).enumerate().collect();
            let calls = repeat(duration, clients, async |(client, znodes), id| match workload {
                Workload::Get | Workload::GetLinearizable => {
                    znodes.get(v1::GetRequest { path: PATH.into(), options: None }).await.unwrap();
                }
                Workload::Set => {
                    let path = PATH.into();
                    let data = Some(payload());
                    znodes.set_data(v1::SetDataRequest { path, data, ..Default::default() }).await.unwrap();
                }
                Workload::Create => {
                    let path = format!("/unary{}", created_path(*client, id));
                    let data = Some(payload());
                    let request = v1::CreateRequest { path, data, create_parents: true, ..Default::default() };
                    znodes.create(request).await.unwrap();
                }
            });
            Measurement::measure(&pids, calls).await
        }
        ApiKind::Rest => {
            let client = |client: usize| {
                let root = format!("http://{}/v1/znodes", servers[client % servers.len()].address("http"));
                (client, root, reqwest::Client::builder().http1_only().build().unwrap())
            };
            let clients: Vec<_> = (0..CLIENTS).map(client).collect();
            let calls = repeat(duration, clients, async |(client, root, http), id| {
                let request = match workload {
                    Workload::Get | Workload::GetLinearizable => http.get(format!("{root}{PATH}")),
                    Workload::Set => http.put(format!("{root}{PATH}")).body(payload()),
                    Workload::Create => {
                        http.post(format!("{root}/rest{}?parents=true", created_path(*client, id))).body(payload())
                    }
                };
                let response = request.send().await.unwrap();
                assert!(response.status().is_success(), "{response:?}");
                response.bytes().await.unwrap();
            });
            Measurement::measure(&pids, calls).await
        }
    }
}
