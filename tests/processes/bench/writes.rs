//! Sets at three servers, through ZooKeeper's protocol: Quorate beside the floor and ZooKeeper, or another build.
//!
//! A lone client writes at the leader. Many clients are spread over all servers, except at the floor, whose followers
//! have none.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use futures_util::future::join_all;

use super::Plan;
use super::comparison::{Medians, SHORT_WARM_UP, warm_up};
use super::ensemble::{DirectEnsemble, THREE_VOTERS};
use super::load::{Api, Concurrency, Measurement, Workload};
use super::table::Table;
use super::write_floor::WriteFloor;
use super::zookeeper;
use super::zookeeper_api::{UNLIMITED_CONNECTIONS, endpoint};

const LOADS: [Concurrency; 3] = [Concurrency::SINGLE, Concurrency::SERIAL, Concurrency::PIPELINED];

/// Target for the p50 of a lone write, as a multiple of the floor's.
const LONE_LATENCY_MAX: f64 = 1.75;

/// The address and the process id of each server, the leader first.
struct Service(Vec<(SocketAddr, u32)>);

impl Service {
    async fn prepare(mut servers: Vec<(SocketAddr, u32)>, leader: usize) -> Service {
        servers.swap(0, leader);
        Api::ZooKeeper(&servers).prepare().await;
        Service(servers)
    }

    async fn of(ensemble: &DirectEnsemble) -> Service {
        let (leader, _) = ensemble.leader_and_follower().await;
        Service::prepare(ensemble.servers.iter().map(endpoint).collect(), leader).await
    }

    async fn write(&self, load: Concurrency, duration: Duration) -> Measurement {
        Api::ZooKeeper(&self.0).run(Workload::Set, load, duration).await
    }
}

pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    let installation = match zookeeper::install() {
        Ok(installation) => installation,
        Err(reason) => return table.add_without_target("replicated writes", "not measured", &reason),
    };
    let ensemble = DirectEnsemble::start(plan, "writes", THREE_VOTERS, &UNLIMITED_CONNECTIONS).await;
    let quorate = Service::of(&ensemble).await;
    let floor_processes = WriteFloor::start(&plan.dir);
    let floor = Service(floor_processes.pids().into_iter().map(|pid| (floor_processes.leader, pid)).collect());
    let zookeepers = zookeeper::start_three(&installation, &plan.dir.join("writes-zookeeper")).await;
    let leads = join_all(zookeepers.iter().map(|server| server.leads())).await;
    let endpoints = zookeepers.iter().map(|server| (server.address(), server.pid())).collect();
    let zookeeper = Service::prepare(endpoints, leads.iter().position(|leads| *leads).unwrap()).await;

    for load in LOADS {
        warm_up(&mut async |duration| zookeeper.write(load, duration).await).await;
        let runs = alternate([&quorate, &floor, &zookeeper], load, plan).await;
        let [quorate, floor, zookeeper] = runs.map(|runs| Medians::of(&runs));
        let name = format!("three servers, set, {}", load.describe());
        let ratios = format!(
            "{:.1} x the floor's CPU/op, 1/{:.1} of ZooKeeper's",
            quorate.cpu_us / floor.cpu_us,
            zookeeper.cpu_us / quorate.cpu_us
        );
        let note =
            format!("Quorate {}, floor {}, ZooKeeper {}", quorate.describe(), floor.describe(), zookeeper.describe());
        table.add_without_target(&name, &ratios, &note);
        if load == Concurrency::SINGLE {
            let ratio = quorate.p50_ms / floor.p50_ms;
            table.add_at_most(&format!("{name}: p50"), LONE_LATENCY_MAX, ratio, "x the floor's", "");
        }
    }
}

/// Compares the build under test with the program `against`.
pub(crate) async fn compare(plan: &Plan, against: &Path, table: &mut Table) {
    for load in LOADS {
        let mut ratios = [Vec::new(), Vec::new(), Vec::new()];
        for round in 0..plan.rounds {
            // Two ensembles of one build differ by some percent for as long as they run, so each round has new ones.
            let round_plan = Plan { rounds: 2, dir: plan.dir.join(format!("writes-{round}")), ..*plan };
            let start = async |program, name| {
                DirectEnsemble::start_program(program, &round_plan, name, THREE_VOTERS, &UNLIMITED_CONNECTIONS).await
            };
            let ensembles = [start(None, "current").await, start(Some(against), "other").await];
            let services = [&Service::of(&ensembles[0]).await, &Service::of(&ensembles[1]).await];
            let [current, other] = alternate(services, load, &round_plan).await.map(|runs| Medians::of(&runs));
            ratios[0].push(current.cpu_us / other.cpu_us);
            ratios[1].push(current.p50_ms / other.p50_ms);
            ratios[2].push(current.p99_ms / other.p99_ms);
            drop(ensembles);
            std::fs::remove_dir_all(round_plan.dir).unwrap();
        }
        for (metric, ratios) in ["CPU/op", "p50", "p99"].into_iter().zip(ratios) {
            let (mean, low, high) = geometric_mean_with_interval(&ratios);
            let name = format!("three servers, set, {}: {metric}", load.describe());
            let interval = format!("95 % interval {low:.3} to {high:.3}");
            table.add_without_target(&name, &format!("{mean:.3} x the other build's"), &interval);
        }
    }
}

/// Returns the runs of each service. Their order is reversed in every second round.
async fn alternate<const N: usize>(services: [&Service; N], load: Concurrency, plan: &Plan) -> [Vec<Measurement>; N] {
    for service in services {
        service.write(load, SHORT_WARM_UP).await;
    }
    let mut runs = [const { Vec::new() }; N];
    let mut order: Vec<usize> = (0..N).collect();
    for _ in 0..plan.rounds {
        for &index in &order {
            runs[index].push(services[index].write(load, plan.duration).await);
        }
        order.reverse();
    }
    runs
}

/// The interval is Student's, of the logarithms.
fn geometric_mean_with_interval(ratios: &[f64]) -> (f64, f64, f64) {
    let count = ratios.len() as f64;
    let mean = ratios.iter().map(|ratio| ratio.ln()).sum::<f64>() / count;
    let variance = ratios.iter().map(|ratio| (ratio.ln() - mean).powi(2)).sum::<f64>() / (count - 1.0);
    // The quantile for 97.5 %, within 3 % from three rounds on.
    let quantile = 1.96 + 2.4 / (count - 1.0) + 4.4 / (count - 1.0).powi(2);
    let margin = quantile * (variance / count).sqrt();
    (mean.exp(), (mean - margin).exp(), (mean + margin).exp())
}
