//! Load generator for all APIs: concurrent clients, each with a fixed number of operations outstanding.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::join_all;
use hdrhistogram::Histogram;
use quorate_tests::harness::{ProcessStats, Server};
use tonic::transport;

use super::channel;
use super::table::histogram;
use super::zookeeper::{self, Connection};

/// Size of a znode's data.
const PAYLOAD_BYTES: usize = 100;

/// Number of znodes that the clients get and set.
const ZNODES: u64 = 1_000;

/// Parent of the znodes that [`Workload::Create`] creates.
const CREATED: &str = "/made";

/// Time limit of loads that end after a number of operations. All of them end long before.
const COUNTED_LOAD_TIMEOUT: Duration = Duration::from_secs(3600);

/// Number of clients, and of outstanding operations per client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Concurrency {
    pub(crate) clients: u64,
    pub(crate) outstanding: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Workload {
    Get,
    GetLinearizable,
    Set,
    Create,
}

#[derive(Clone, Debug)]
pub(crate) enum Operation {
    Get(String),
    GetLinearizable(String),
    Set(String),
    Create(String),
    Delete(String),
}

/// The result of a load.
pub(crate) struct LoadResult {
    pub(crate) operations: u64,
    pub(crate) seconds: f64,
    pub(crate) latencies: Histogram<u64>,
}

/// The result of a load, with the CPU time of the servers during the load.
pub(crate) struct Measurement {
    pub(crate) result: LoadResult,
    cpu_micros: u64,
}

/// The API under load, with the servers that offer it.
#[derive(Clone, Copy)]
pub(crate) enum Api<'a> {
    /// gRPC, one `SessionService.Channel` per client. Clients are distributed over the servers.
    Channel(&'a [Server]),
    /// ZooKeeper's protocol, one session per client. Clients are distributed over the servers, which are pairs of
    /// address and process id.
    ZooKeeper(&'a [(SocketAddr, u32)]),
}

enum ClientConnection {
    Channel(transport::Channel),
    ZooKeeper(Connection),
}

pub(crate) fn payload() -> Bytes {
    Bytes::from(vec![b'x'; PAYLOAD_BYTES])
}

impl Concurrency {
    pub(crate) const PIPELINED: Concurrency = Concurrency { clients: 16, outstanding: 32 };

    /// Many clients that wait for each reply before the next operation.
    pub(crate) const SERIAL: Concurrency = Concurrency { clients: 64, outstanding: 1 };

    pub(crate) const SINGLE: Concurrency = Concurrency { clients: 1, outstanding: 1 };

    pub(crate) fn describe(self) -> String {
        format!("{} x {}", self.clients, self.outstanding)
    }
}

impl Workload {
    /// The workloads that ZooKeeper supports as well.
    pub(crate) const COMMON: [Workload; 3] = [Workload::Get, Workload::Set, Workload::Create];

    pub(crate) fn describe(self) -> &'static str {
        match self {
            Workload::Get => "get",
            Workload::GetLinearizable => "linearizable get",
            Workload::Set => "set",
            Workload::Create => "create",
        }
    }

    /// Returns operation number `id` of a client.
    fn operation(self, client: u64, id: u64) -> Operation {
        // Each client starts at a different znode.
        let existing = || format!("/bench/{}", (client * 7919 + id) % ZNODES);
        match self {
            Workload::Get => Operation::Get(existing()),
            Workload::GetLinearizable => Operation::GetLinearizable(existing()),
            Workload::Set => Operation::Set(existing()),
            Workload::Create => Operation::Create(created_path(client, id)),
        }
    }
}

fn created_path(client: u64, id: u64) -> String {
    format!("{CREATED}/{client}-{id}")
}

impl LoadResult {
    /// Combines the results of concurrent clients.
    pub(crate) fn sum(all: impl IntoIterator<Item = LoadResult>) -> LoadResult {
        let mut sum = LoadResult { operations: 0, seconds: 0.0, latencies: histogram() };
        for result in all {
            sum.operations += result.operations;
            sum.seconds = sum.seconds.max(result.seconds);
            sum.latencies.add(result.latencies).unwrap();
        }
        sum
    }

    /// Operations per second.
    pub(crate) fn rate(&self) -> f64 {
        self.operations as f64 / self.seconds
    }
}

impl Measurement {
    /// Runs a load, and measures the CPU time of the servers' processes during it.
    pub(crate) async fn measure(pids: &[u32], load: impl Future<Output = LoadResult>) -> Measurement {
        let used = || pids.iter().map(|pid| ProcessStats::of(*pid).cpu_micros).sum::<u64>();
        let before = used();
        let result = load.await;
        Measurement { result, cpu_micros: used() - before }
    }

    /// CPU time of the servers per operation, in µs.
    pub(crate) fn cpu_per_operation(&self) -> f64 {
        self.cpu_micros as f64 / self.result.operations as f64
    }

    /// Formats throughput and latency.
    pub(crate) fn describe(&self) -> String {
        let LoadResult { latencies, .. } = &self.result;
        let quantile_ms = |quantile| latencies.value_at_quantile(quantile) as f64 / 1000.0;
        let rate = self.result.rate() / 1000.0;
        format!("{rate:.1} k/s, p50 {:.2} ms, p99 {:.2} ms", quantile_ms(0.5), quantile_ms(0.99))
    }
}

impl<'a> Api<'a> {
    fn pids(self) -> Vec<u32> {
        match self {
            Api::Channel(servers) => servers.iter().map(Server::pid).collect(),
            Api::ZooKeeper(servers) => servers.iter().map(|(_, pid)| *pid).collect(),
        }
    }

    /// Creates the znodes that the workloads need.
    pub(crate) async fn prepare(self) {
        let roots = ["/bench".to_owned(), CREATED.to_owned()].into_iter();
        let mut paths = roots.chain((0..ZNODES).map(|id| format!("/bench/{id}")));
        self.connect(0).await.run(1, distant_deadline(), move |_| paths.next().map(Operation::Create)).await;
        if let Api::Channel(servers) = self {
            // A linearizable read waits until the server has the new znodes.
            for client in 0..servers.len() as u64 {
                let next = |id: u64| (id == 0).then(|| Operation::GetLinearizable("/bench/0".to_owned()));
                self.connect(client).await.run(1, distant_deadline(), next).await;
            }
        }
    }

    /// Opens connections, then runs a workload on them for `duration`. Deletes the created znodes afterwards, so that
    /// every measurement starts with the same tree.
    pub(crate) async fn run(self, workload: Workload, concurrency: Concurrency, duration: Duration) -> Measurement {
        self.run_from(0, workload, concurrency, duration).await
    }

    /// Does the same, with the first client at the server with this number.
    pub(crate) async fn run_from(
        self,
        first_server: u64,
        workload: Workload,
        concurrency: Concurrency,
        duration: Duration,
    ) -> Measurement {
        let connections = join_all((0..concurrency.clients).map(|client| self.connect(first_server + client))).await;
        let mut counts = Vec::new();
        let load = async {
            let until = Instant::now() + duration;
            // Each client is a task of its own. In one task, the first clients would run as long as they receive
            // replies, and the others would wait.
            let clients = (0..).zip(connections).map(|(client, connection)| {
                tokio::spawn(
                    connection.run(concurrency.outstanding, until, move |id| Some(workload.operation(client, id))),
                )
            });
            let results: Vec<LoadResult> =
                join_all(clients).await.into_iter().map(|result| result.expect("a client does not panic")).collect();
            counts.extend(results.iter().map(|result| result.operations));
            LoadResult::sum(results)
        };
        let measurement = Measurement::measure(&self.pids(), load).await;
        if workload == Workload::Create {
            self.delete_created(&counts).await;
        }
        measurement
    }

    /// Deletes the znodes that [`Workload::Create`] has created. `counts` has the number of created znodes of each
    /// client.
    async fn delete_created(self, counts: &[u64]) {
        let Concurrency { outstanding, .. } = Concurrency::PIPELINED;
        let clients = (0..).zip(counts).map(async |(client, count)| {
            let next = move |id| (id < *count).then(|| Operation::Delete(created_path(client, id)));
            self.connect(client).await.run(outstanding, distant_deadline(), next).await
        });
        join_all(clients).await;
    }

    async fn connect(self, client: u64) -> ClientConnection {
        match self {
            Api::Channel(servers) => ClientConnection::Channel(servers[client as usize % servers.len()].grpc().await),
            Api::ZooKeeper(servers) => {
                let (address, _) = servers[client as usize % servers.len()];
                ClientConnection::ZooKeeper(Connection::open(address).await.unwrap())
            }
        }
    }
}

impl ClientConnection {
    /// Runs operations, `outstanding` at a time. `next` returns the operation with the given number, from 0. Ends at
    /// `until`, or when `next` returns `None`.
    async fn run(self, outstanding: u64, until: Instant, mut next: impl FnMut(u64) -> Option<Operation>) -> LoadResult {
        let data = payload();
        match self {
            ClientConnection::Channel(connection) => {
                let next = |id| next(id).map(|operation| channel::to_proto(operation, &data));
                channel::run_operations(connection, outstanding, until, next).await
            }
            ClientConnection::ZooKeeper(connection) => {
                let next = |id| next(id).map(|operation| zookeeper::Request::new(operation, &data));
                zookeeper::run_requests(connection, outstanding, until, next).await
            }
        }
    }
}

/// Repeats `call` in each of `clients` for `duration`, one call at a time per client. The second argument of `call` is
/// the number of the call, from 0.
pub(crate) async fn repeat<C>(duration: Duration, clients: Vec<C>, call: impl AsyncFn(&mut C, u64)) -> LoadResult {
    let until = Instant::now() + duration;
    let runs = clients.into_iter().map(async |mut client| {
        let mut result = LoadResult { operations: 0, seconds: 0.0, latencies: histogram() };
        let began = Instant::now();
        while Instant::now() < until {
            let sent = Instant::now();
            call(&mut client, result.operations).await;
            result.latencies.saturating_record(sent.elapsed().as_micros() as u64);
            result.operations += 1;
        }
        result.seconds = began.elapsed().as_secs_f64();
        result
    });
    LoadResult::sum(join_all(runs).await)
}

/// Returns the deadline of a load that ends after a number of operations.
pub(crate) fn distant_deadline() -> Instant {
    Instant::now() + COUNTED_LOAD_TIMEOUT
}
