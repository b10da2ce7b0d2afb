//! `Etcd`: a real etcd server, and the calls that the comparisons make at it.

use std::path::Path;
use std::process::Stdio;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use bytes::Bytes;
use futures_util::future::join_all;
use prost::Message;
use quorate_tests::harness::free_address;
use tokio::process::{Child, Command};
use tonic::transport::Channel;

use super::load::{LoadResult, Operation};
use super::table::histogram;

/// A server. Dropping it kills the process.
pub(crate) struct Etcd {
    process: Child,
    pub(crate) address: String,
}

/// etcd's `PutRequest`; without a value, its `DeleteRangeRequest`.
#[derive(Message)]
struct Put {
    #[prost(string, tag = "1")]
    key: String,
    #[prost(bytes = "bytes", tag = "2")]
    value: Bytes,
}

/// etcd's `RangeRequest`.
#[derive(Message)]
struct Range {
    #[prost(string, tag = "1")]
    key: String,
    /// Lets a server answer from its own state, as those of Quorate and ZooKeeper do.
    #[prost(bool, tag = "7")]
    serializable: bool,
}

impl Etcd {
    pub(crate) async fn start(program: &Path, dir: &Path) -> Etcd {
        Etcd::start_cluster(program, dir, 1).await.remove(0)
    }

    /// Returns when all members serve.
    pub(crate) async fn start_cluster(program: &Path, dir: &Path, count: usize) -> Vec<Etcd> {
        let peers: Vec<_> = (0..count).map(|_| format!("http://{}", free_address())).collect();
        let members: Vec<_> = peers.iter().enumerate().map(|(number, peer)| format!("m{number}={peer}")).collect();
        let start = |(number, peer): (usize, &String)| {
            let (name, address) = (format!("m{number}"), free_address().to_string());
            let (mut command, url) = (Command::new(program), format!("http://{address}"));
            command.args(["--name", &name, "--initial-cluster", &members.join(",")]);
            command.args(["--listen-client-urls", &url, "--advertise-client-urls", &url]);
            command.args(["--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer]);
            command.arg("--data-dir").arg(dir.join(name)).stderr(Stdio::null()).kill_on_drop(true);
            Etcd { process: command.spawn().unwrap(), address }
        };
        let mut servers: Vec<_> = peers.iter().enumerate().map(start).collect();
        for server in &mut servers {
            while tokio::net::TcpStream::connect(&server.address).await.is_err() {
                assert_eq!(server.process.try_wait().unwrap(), None, "{} has ended", program.display());
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            // The port is open before there is a leader.
            execute(&server.connect().await, Operation::GetLinearizable("/".into()), Bytes::new()).await;
        }
        servers
    }

    pub(crate) fn pid(&self) -> u32 {
        self.process.id().unwrap()
    }

    pub(crate) async fn connect(&self) -> Channel {
        Channel::from_shared(format!("http://{}", self.address)).unwrap().connect().await.unwrap()
    }
}

pub(crate) async fn call<R: Message + Default + 'static>(
    connection: &Channel,
    path: &'static str,
    request: impl Message + 'static,
) -> R {
    let (mut grpc, codec) = (tonic::client::Grpc::new(connection.clone()), tonic_prost::ProstCodec::default());
    grpc.ready().await.unwrap();
    let path = http::uri::PathAndQuery::from_static(path);
    grpc.unary(tonic::Request::new(request), path, codec).await.unwrap().into_inner()
}

async fn execute(connection: &Channel, operation: Operation, value: Bytes) {
    let range = |key, serializable| call(connection, "/etcdserverpb.KV/Range", Range { key, serializable });
    match operation {
        Operation::Get(key) => range(key, true).await,
        Operation::GetLinearizable(key) => range(key, false).await,
        Operation::Set(key) | Operation::Create(key) => {
            call(connection, "/etcdserverpb.KV/Put", Put { key, value }).await
        }
        Operation::Delete(key) => {
            call(connection, "/etcdserverpb.KV/DeleteRange", Put { key, value: Bytes::new() }).await
        }
    }
}

/// Runs operations, `outstanding` at a time. `next` returns the operation with the given number, from 0. Ends at
/// `until`, or when `next` returns `None`.
pub(crate) async fn run_operations(
    connection: Channel,
    outstanding: u64,
    until: Instant,
    value: &Bytes,
    next: impl FnMut(u64) -> Option<Operation>,
) -> LoadResult {
    let (began, operations) = (Instant::now(), Mutex::new((0..).map_while(next)));
    let take = || operations.lock().unwrap().next();
    let callers = (0..outstanding).map(|_| async {
        let mut latencies = Vec::new();
        while let Some(operation) = take().filter(|_| Instant::now() < until) {
            let sent = Instant::now();
            execute(&connection, operation, value.clone()).await;
            latencies.push(sent.elapsed().as_micros() as u64);
        }
        latencies
    });
    let mut latencies = histogram();
    join_all(callers).await.into_iter().flatten().for_each(|micros| latencies.saturating_record(micros));
    LoadResult { operations: latencies.len(), seconds: began.elapsed().as_secs_f64(), latencies }
}
