//! The ZooKeeper API of Quorate compared with a real ZooKeeper: the same load generator measures them
//! alternately, first one server of each, then three. Also the memory of a connection with an idle session.
//!
//! With one operation at a time, half of the CPU time of a get is the kernel, which sends and receives single messages.

use std::net::SocketAddr;
use std::time::Duration;

use futures_util::future::join_all;
use quorate_tests::harness::Server;
use quorate_tests::harness::zookeeper::ZooKeeper;

use super::Plan;
use super::chart::Panel;
use super::comparison::Comparison;
use super::ensemble::{DirectEnsemble, THREE_VOTERS};
use super::load::{Api, Concurrency, Workload};
use super::table::Table;
use super::zookeeper::{self, Connection};

/// Arguments of a server: no limit of ZooKeeper connections per address, as in the configuration of the ZooKeeper
/// servers here.
pub(crate) const UNLIMITED_CONNECTIONS: [&str; 2] = ["--zookeeper-connections-per-address", "0"];

/// Targets in µs of CPU time per operation, for each of [`Workload::COMMON`]. Infinity means no target.
const ONE_SERVER_PIPELINED: [f64; 3] = [2.5, 5.0, 6.0];
const ONE_SERVER_SERIAL: [f64; 3] = [9.0, 14.0, f64::INFINITY];
const THREE_SERVERS_PIPELINED: [f64; 3] = [2.5, 16.0, 19.0];

/// Number of connections with idle sessions.
const IDLE_CONNECTIONS: usize = 10_000;

/// Target for the memory of a connection with an idle session, in KiB.
const IDLE_KIB: f64 = 4.0;

/// Idle time after which a server has released unused memory.
const SETTLE_TIME: Duration = Duration::from_secs(5);

/// Number of connections that are opened concurrently.
const CONCURRENT_CONNECTS: usize = 100;

/// Returns the panels for gets and sets at one server, with one operation at a time on each connection.
pub(crate) async fn measure(plan: &Plan, table: &mut Table) -> Vec<Panel> {
    let installation = match zookeeper::install() {
        Ok(installation) => installation,
        Err(reason) => {
            table.add_without_target("ZooKeeper API", "not measured", &reason);
            return Vec::new();
        }
    };
    println!("compared with {}:", installation.describe());
    let server = super::start(plan, "zookeeper-api", &UNLIMITED_CONNECTIONS);
    let zookeeper = zookeeper::start(&installation, &plan.dir.join("zookeeper-api-zookeeper")).await;
    let services = Services::prepare(&[&server], &[&zookeeper]).await;
    services.compare("one server", Concurrency::PIPELINED, ONE_SERVER_PIPELINED, plan, table).await;
    let serial = services.compare("one server", Concurrency::SERIAL, ONE_SERVER_SERIAL, plan, table).await;
    drop((server, zookeeper, services));

    let ensemble = DirectEnsemble::start(plan, "zookeeper-api-three", THREE_VOTERS, &UNLIMITED_CONNECTIONS).await;
    let zookeepers = zookeeper::start_three(&installation, &plan.dir.join("zookeeper-api-zookeepers")).await;
    let servers = Vec::from_iter(&ensemble.servers);
    let zookeepers = Vec::from_iter(&zookeepers);
    let services = Services::prepare(&servers, &zookeepers).await;
    services.compare("three servers", Concurrency::PIPELINED, THREE_SERVERS_PIPELINED, plan, table).await;
    services.compare("three servers", Concurrency::SINGLE, [f64::INFINITY; 3], plan, table).await;
    let panels = ["get", "set"].into_iter().zip(serial).map(|(name, Comparison { quorate, zookeeper, .. })| Panel {
        title: format!("{name} in ZooKeeper's protocol"),
        rival: "ZooKeeper",
        rates: [quorate.rate, zookeeper.rate],
    });
    panels.collect()
}

/// Returns the address of a server's ZooKeeper API, and the server's process id.
pub(crate) fn endpoint(server: &Server) -> (SocketAddr, u32) {
    (server.address("zookeeper").parse().unwrap(), server.pid())
}

/// Equally many servers of each service.
struct Services {
    quorate: Vec<(SocketAddr, u32)>,
    zookeeper: Vec<(SocketAddr, u32)>,
}

impl Services {
    async fn prepare(quorate: &[&Server], zookeeper: &[&ZooKeeper]) -> Services {
        let quorate: Vec<_> = quorate.iter().map(|server| endpoint(server)).collect();
        let zookeeper: Vec<_> = zookeeper.iter().map(|server| (server.address(), server.pid())).collect();
        for api in [Api::ZooKeeper(&quorate), Api::ZooKeeper(&zookeeper)] {
            api.prepare().await;
        }
        Services { quorate, zookeeper }
    }

    /// Returns a comparison for each of [`Workload::COMMON`].
    async fn compare(
        &self,
        servers: &str,
        concurrency: Concurrency,
        targets: [f64; 3],
        plan: &Plan,
        table: &mut Table,
    ) -> Vec<Comparison> {
        let mut comparisons = Vec::new();
        for (workload, target) in Workload::COMMON.into_iter().zip(targets) {
            let name = format!("{servers}, {}, {}", workload.describe(), concurrency.describe());
            // A single client is faster at the leader. So it takes the servers in turn, and the median is a follower's.
            let load = |api| {
                let mut runs = 0;
                move |duration| {
                    runs += 1;
                    Api::run_from(api, runs, workload, concurrency, duration)
                }
            };
            let [quorate, zookeeper] = [&self.quorate, &self.zookeeper].map(|servers| load(Api::ZooKeeper(servers)));
            let comparison = Comparison::measure(&name, plan, quorate, zookeeper).await;
            let ratios = format!(
                "1/{:.1} of ZooKeeper's CPU, {:.1} x its rate, {:.2} x its p99: {}",
                comparison.cpu_ratio(),
                comparison.rate_ratio(),
                comparison.quorate.p99_ms / comparison.zookeeper.p99_ms,
                comparison.describe()
            );
            let cpu_us = comparison.quorate.cpu_us;
            match target.is_finite() {
                true => table.add_at_most(&name, target, cpu_us, "µs CPU/op", &ratios),
                false => table.add_without_target(&name, &format!("{cpu_us:.2} µs CPU/op"), &ratios),
            }
            comparisons.push(comparison);
        }
        comparisons
    }
}

/// Measures the memory of connections with idle sessions.
pub(crate) async fn measure_idle(plan: &Plan, table: &mut Table) {
    super::raise_descriptor_limit();
    let server = super::start(plan, "zookeeper-api-idle", &UNLIMITED_CONNECTIONS);
    let (address, _) = endpoint(&server);
    // The first connections allocate memory that all connections share, so they are not counted.
    let mut connections = join_all((0..CONCURRENT_CONNECTS).map(|_| Connection::open(address))).await;
    tokio::time::sleep(SETTLE_TIME).await;
    let before = server.stats().resident_bytes;
    for _ in 0..IDLE_CONNECTIONS / CONCURRENT_CONNECTS {
        connections.extend(join_all((0..CONCURRENT_CONNECTS).map(|_| Connection::open(address))).await);
    }
    tokio::time::sleep(SETTLE_TIME).await;
    let opened = connections.iter().filter(|connection| connection.is_ok()).count();
    assert_eq!(opened, IDLE_CONNECTIONS + CONCURRENT_CONNECTS, "some connections failed");
    let kib_each = (server.stats().resident_bytes - before) as f64 / IDLE_CONNECTIONS as f64 / 1024.0;
    table.add_at_most("10,000 ZooKeeper connections with idle sessions", IDLE_KIB, kib_each, "KiB resident each", "");
}
