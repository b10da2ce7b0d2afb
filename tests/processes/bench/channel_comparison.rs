//! Get, set and create over the streaming RPC `Channel`, compared with a real ZooKeeper that gets the same load through
//! its own protocol.

use super::comparison::Comparison;
use super::load::{Api, Concurrency, Workload};
use super::table::Table;
use super::{Plan, zookeeper};

/// Compares all workloads that ZooKeeper supports, pipelined and serial. If ZooKeeper cannot be installed, only adds
/// the reason to the table.
pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    let installation = match zookeeper::install() {
        Ok(installation) => installation,
        Err(reason) => return table.add_without_target("Channel compared with ZooKeeper", "not measured", &reason),
    };
    let quorate_servers = [super::start(plan, "comparisons", &[])];
    let zookeeper_server = zookeeper::start(&installation, &plan.dir.join("comparisons-zookeeper")).await;
    let zookeeper_endpoints = [(zookeeper_server.address(), zookeeper_server.pid())];
    let channel = Api::Channel(&quorate_servers);
    let zookeeper = Api::ZooKeeper(&zookeeper_endpoints);
    channel.prepare().await;
    zookeeper.prepare().await;
    println!("compared with {}:", installation.describe());
    for concurrency in [Concurrency::PIPELINED, Concurrency::SERIAL] {
        for workload in Workload::COMMON {
            let name = format!("{}, {}", workload.describe(), concurrency.describe());
            let comparison = Comparison::measure(
                &name,
                plan,
                async |duration| channel.run(workload, concurrency, duration).await,
                async |duration| zookeeper.run(workload, concurrency, duration).await,
            );
            let comparison = comparison.await;
            let measured =
                format!("1/{:.1} of the CPU/op, {:.1} x the rate", comparison.cpu_ratio(), comparison.rate_ratio());
            let name = format!("Channel {name}, compared with {}", installation.describe());
            table.add_without_target(&name, &measured, &comparison.describe());
        }
    }
}
