//! Short sessions: each cycle opens a session, creates an ephemeral znode and closes the session. These are three
//! writes, and each of them waits for the disk before the next one starts.
//!
//! A client of Quorate uses one TCP connection for all its sessions. A client of ZooKeeper needs a connection for each
//! session.

use std::net::SocketAddr;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::join_all;
use quorate_client::{Client, CreateMode};
use quorate_proto::v1;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::channel_reply::Result as Reply;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_tests::harness::Server;
use quorate_tests::harness::zookeeper::Installation;

use super::Plan;
use super::comparison::Comparison;
use super::load::{Measurement, repeat};
use super::serial_channel::SerialChannel;
use super::table::Table;
use super::zookeeper::{self, Connection, Request};

const CLIENTS: usize = 16;

/// Target for the number of cycles per second, as a multiple of ZooKeeper's.
const RATE_TARGET: f64 = 3.0;

/// Session timeout, far longer than a cycle.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Returns the path of a client's ephemeral znode.
fn path(client: usize) -> String {
    format!("/e-{client}")
}

/// Measures cycles on one Channel per client. This is the cost of the gRPC API without that of the Rust client.
async fn measure_channels(server: &Server, duration: Duration) -> Measurement {
    let connections = join_all((0..CLIENTS).map(async |client| {
        let mut service = SessionServiceClient::new(server.grpc().await);
        (SerialChannel::open(&mut service, v1::ChannelRequest::default()).await, path(client))
    }));
    let cycles = repeat(duration, connections.await, async |(channel, path), _| {
        let open = v1::OpenRequest { timeout_ms: TIMEOUT.as_millis() as u32 };
        let opened = channel.call(Operation::Open(open)).await;
        let Reply::Open(session) = opened else { panic!("no session was opened: {opened:?}") };
        let session = Some(v1::SessionCredential { session_id: session.session_id, secret: session.secret });
        let create = v1::CreateRequest {
            path: path.clone(),
            mode: v1::CreateMode::Ephemeral.into(),
            options: Some(v1::RequestOptions { session: session.clone(), ..v1::RequestOptions::default() }),
            ..v1::CreateRequest::default()
        };
        let created = channel.call(Operation::Create(create)).await;
        assert!(matches!(created, Reply::Create(_)), "no znode was created: {created:?}");
        let closed = channel.call(Operation::Close(v1::CloseRequest { session })).await;
        assert!(matches!(closed, Reply::Close(_)), "the session was not closed: {closed:?}");
    });
    Measurement::measure(&[server.pid()], cycles).await
}

/// Measures cycles with the Rust client, which opens a Channel for each session.
async fn measure_rust_client(server: &Server, duration: Duration) -> Measurement {
    let clients =
        (0..CLIENTS).map(|client| (Client::builder().addresses([server.address("grpc")]).build(), path(client)));
    let cycles = repeat(duration, clients.collect(), async |(client, path), _| {
        let session = client.open_session(TIMEOUT).await.unwrap();
        session.create(path.as_str(), Bytes::new()).mode(CreateMode::Ephemeral).await.unwrap();
        session.close().await.unwrap();
    });
    Measurement::measure(&[server.pid()], cycles).await
}

/// Measures cycles on a ZooKeeper server.
async fn measure_zookeeper(address: SocketAddr, pid: u32, duration: Duration) -> Measurement {
    let cycles = repeat(duration, (0..CLIENTS).map(path).collect(), async |path, _| {
        let mut connection = Connection::open(address).await.unwrap();
        let create = Request::Create { path: path.clone(), data: Bytes::new(), is_ephemeral: true };
        connection.call(&create).await.unwrap();
        connection.call(&Request::Close).await.unwrap();
    });
    Measurement::measure(&[pid], cycles).await
}

/// Measures 16 clients, and compares the results with ZooKeeper's if ZooKeeper can be installed.
pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    let server = super::start(plan, "churn", &[]);
    let installation = match zookeeper::install() {
        Ok(installation) => installation,
        Err(reason) => {
            let measurement = measure_channels(&server, plan.duration).await;
            let cpu = measurement.cpu_per_operation();
            let note = format!("{cpu:.0} µs CPU per cycle; not compared with ZooKeeper: {reason}");
            let rate = format!("{:.0} /s", measurement.result.rate());
            return table.add_without_target("ephemeral churn, 16 clients", &rate, &note);
        }
    };
    let zookeeper = zookeeper::start(&installation, &plan.dir.join("churn-zookeeper")).await;
    println!("compared with {}:", installation.describe());
    let run_zookeeper = async |duration| measure_zookeeper(zookeeper.address(), zookeeper.pid(), duration).await;
    let run_channels = async |duration| measure_channels(&server, duration).await;
    let comparison = Comparison::measure("churn, Channel", plan, run_channels, run_zookeeper).await;
    add_row("ephemeral churn, 16 clients", &comparison, &installation, table);
    let run_rust_client = async |duration| measure_rust_client(&server, duration).await;
    let comparison = Comparison::measure("churn, Rust client", plan, run_rust_client, run_zookeeper).await;
    add_row("ephemeral churn with the Rust client, 16 clients", &comparison, &installation, table);
}

fn add_row(name: &str, comparison: &Comparison, installation: &Installation, table: &mut Table) {
    let name = format!("{name}, compared with {}", installation.describe());
    let note = format!("1/{:.1} of the CPU: {}", comparison.cpu_ratio(), comparison.describe());
    table.add_at_least(&name, RATE_TARGET, comparison.rate_ratio(), "x ZooKeeper's rate", &note);
}
