//! Bursts: clients give the leader of three servers much work at once. No election may happen, and another client may
//! not wait for long.
//!
//! Each burst has an ensemble of its own. The preparation of a burst is not measured.

mod stage;

use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use bytes::Bytes;
use clap::ValueEnum;
use futures_util::future::join_all;
use futures_util::{StreamExt as _, stream};
use quorate_jute::Request;
use quorate_proto::v1;
use quorate_proto::v1::channel_operation::Operation;
use quorate_tests::harness::zookeeper::Connection;
use quorate_tests::harness::{Server, quorate_command};
use tokio::net::TcpStream;

use self::stage::Stage;
use super::channel::{self, run_operations};
use super::ensemble::status;
use super::load::{distant_deadline, payload};
use super::table::Table;
use super::{Plan, zookeeper};

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Burst {
    /// The clients of 3,000 sessions with 100 ephemeral znodes each die.
    Ephemerals,
    /// 98,560 sessions expire.
    Sessions,
    /// 10 of ZooKeeper's clients list a million children.
    Children,
    /// 5,000 TLS handshakes at once, at each API.
    Handshakes,
    /// Connections with 800,000 watches end.
    Watches,
    /// The longest list of watches that a report shows.
    Report,
    /// Exports of 100,000 znodes over HTTP.
    Export,
    /// 10 million znodes are loaded, and deleted during a snapshot. Takes minutes, and 12 GiB of memory.
    TenMillion,
}

/// Runs the bursts, by default all but the largest. Runs each also on the program `against`.
pub(crate) async fn measure(plan: &Plan, bursts: &[Burst], against: Option<&Path>, table: &mut Table) {
    super::raise_descriptor_limit();
    let is_selected =
        |burst: &&Burst| if bursts.is_empty() { **burst != Burst::TenMillion } else { bursts.contains(burst) };
    for burst in Burst::value_variants().iter().filter(is_selected) {
        for program in [None].into_iter().chain(against.map(Some)) {
            let stage = Stage::start(plan, program, *burst == Burst::Handshakes).await;
            match burst {
                Burst::Ephemerals => expire_ephemerals(&stage, table).await,
                Burst::Sessions => expire_sessions(&stage, table).await,
                Burst::Children => list_children(&stage, table).await,
                Burst::Handshakes => shake_hands(&stage, table).await,
                Burst::Watches => end_watches(&stage, table).await,
                Burst::Report => report_watches(&stage, table).await,
                Burst::Export => export(&stage, table).await,
                Burst::TenMillion => load_and_delete(&stage, table).await,
            }
        }
    }
}

async fn expire_ephemerals(stage: &Stage, table: &mut Table) {
    let address = stage.leader().await.address("zookeeper").parse().unwrap();
    let open = async |session: u32| {
        let mut connection = zookeeper::Connection::open(address).await.unwrap();
        for number in 0..100 {
            let path = format!("/{session}-{number}");
            let data = payload();
            connection.push(&zookeeper::Request::Create { path, data, is_ephemeral: true });
        }
        connection.flush().await.unwrap();
        let mut created = 0;
        while created < 100 {
            created += connection.receive_replies().await.unwrap();
        }
        connection
    };
    let mut connections: Vec<_> = stream::iter(0..3_000).map(open).buffer_unordered(16).collect().await;
    // All sessions were last heard at the same time.
    let get = zookeeper::Request::Get { path: "/".into() };
    join_all(connections.iter_mut().map(async |connection| connection.call(&get).await.unwrap())).await;
    let die = async {
        drop(connections);
        stage.wait_until(|status| status.ephemerals == 0).await;
    };
    stage.measure("the clients of 3,000 sessions of 30 s with 100 ephemeral znodes each die", die, table).await;
}

async fn expire_sessions(stage: &Stage, table: &mut Table) {
    let end = Instant::now() + Duration::from_secs(10);
    let open = |number| {
        let timeout_ms = end.saturating_duration_since(Instant::now()).as_millis().max(1) as u32;
        (number < 98_560).then_some(Operation::Open(v1::OpenRequest { timeout_ms }))
    };
    run_operations(stage.leader().await.grpc().await, 1_024, distant_deadline(), open).await;
    stage.measure("98,560 sessions expire", stage.wait_until(|status| status.sessions == 0), table).await;
}

async fn list_children(stage: &Stage, table: &mut Table) {
    let leader = stage.leader().await;
    load(leader, 1_000_000, Bytes::new(), |number| format!("/list/{number:07}")).await;
    let mut connections = join_all((0..10).map(|_| connect(leader))).await;
    let list = async |connection: &mut Connection| {
        connection.push(1, &Request::GetChildren { path: "/list".into(), watch: false, with_stat: false });
        connection.flush().await.unwrap();
        // An election closes the connection.
        let reply = connection.message().await.ok().flatten();
        assert!(reply.is_none_or(|reply| reply.len() > 11_000_000), "the list was refused");
    };
    let lists = join_all(connections.iter_mut().map(list));
    stage.measure("10 of ZooKeeper's clients list a million children", lists, table).await;
}

async fn shake_hands(stage: &Stage, table: &mut Table) {
    for api in ["grpc", "http", "zookeeper_tls"] {
        let address = stage.leader().await.address(api);
        // One by one, so that the queue of the listener does not overflow.
        let connect = async |_| TcpStream::connect(address).await.unwrap();
        let streams: Vec<_> = stream::iter(0..5_000).then(connect).collect().await;
        // On a busy machine, the last handshakes can exceed the server's time limit.
        let report = |error: &std::io::Error| println!("  a handshake has failed: {error}");
        let shake = async |stream| stage.certificate().shake_hands(stream).await.inspect_err(report);
        let handshakes = join_all(streams.into_iter().map(shake));
        stage.measure(&format!("5,000 TLS handshakes at once: {api}"), handshakes, table).await;
    }
}

/// Returns a connection with `thousands` of watches on paths that begin with `prefix`.
async fn watch(server: &Server, prefix: String, thousands: u32) -> Connection {
    let mut connection = connect(server).await;
    for thousand in 0..thousands {
        for number in 0..1_000 {
            let path = format!("{prefix}-{thousand}-{number}");
            connection.push(1, &Request::Exists { path: path.as_str().into(), watch: true });
        }
        connection.flush().await.unwrap();
        for _ in 0..1_000 {
            connection.message().await.unwrap().expect("the connection is open");
        }
    }
    connection
}

async fn report_watches(stage: &Stage, table: &mut Table) {
    let leader = stage.leader().await;
    let _connection = watch(leader, format!("/{}", "a".repeat(1_000)), 20).await;
    let report = async { assert!(download(leader, "/commands/watches_by_path", "identity").await > 20_000_000) };
    stage.measure("a report lists 20,000 watches with paths of 1,000 bytes", report, table).await;
}

async fn end_watches(stage: &Stage, table: &mut Table) {
    let leader = stage.leader().await;
    let connections = join_all((0..8).map(|client| watch(leader, format!("/watched/{client}"), 100))).await;
    let end = async {
        drop(connections);
        stage.wait_until(|status| status.watches == 0).await;
    };
    stage.measure("connections with 800,000 watches end", end, table).await;
}

async fn export(stage: &Stage, table: &mut Table) {
    load(stage.leader().await, 100_000, payload(), |number| format!("/export/{number}")).await;
    // curl, then a browser with the console.
    for encoding in ["identity", "gzip"] {
        let leader = stage.leader().await;
        let exports = join_all((0..4).map(|_| download(leader, "/v1/tree/export?with=data", encoding)));
        stage.measure(&format!("4 exports of 100,000 znodes over HTTP: {encoding}"), exports, table).await;
    }
}

async fn load_and_delete(stage: &Stage, table: &mut Table) {
    let path = |number| format!("/large/{}/{}", number / 1_000, number % 1_000);
    stage.measure("10 million znodes are loaded", load(stage.leader().await, 10_000_000, payload(), path), table).await;
    let leader = stage.leader().await;
    let command = |arguments: &[&str]| {
        let mut command: Command = quorate_command();
        command.args(["--server", leader.address("grpc")]).args(arguments).stdout(Stdio::null());
        tokio::process::Command::from(command).kill_on_drop(true).spawn().unwrap()
    };
    let delete = async {
        // The leader writes a snapshot for the backup.
        let _backup = command(&["backup", "-"]);
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert!(command(&["deleteall", "--yes", "/large"]).wait().await.unwrap().success());
    };
    stage.measure("`deleteall` of 10 million znodes during a snapshot", delete, table).await;
}

/// Creates `count` znodes, in hundreds that each have one parent. The first of a hundred creates the parent, which a
/// multi cannot, and a multi creates the others.
async fn load(server: &Server, count: u64, data: Bytes, path: impl Fn(u64) -> String) {
    let create = |number| {
        let create = v1::CreateRequest { path: path(number), data: Some(data.clone()), ..Default::default() };
        v1::MultiOperation { operation: Some(v1::multi_operation::Operation::Create(create)) }
    };
    let next = |number: u64| match (number / 2 * 100, number % 2) {
        (first, _) if first >= count => None,
        (first, 0) => Some(channel::create(path(first), data.clone())),
        (first, _) => {
            let operations = (first + 1..first + 100).map(create).collect();
            Some(Operation::Multi(v1::MultiRequest { operations, options: None }))
        }
    };
    run_operations(server.grpc().await, 16, distant_deadline(), next).await;
    assert!(status(server).await.state.unwrap_or_default().znodes > count, "a multi has failed");
}

async fn connect(server: &Server) -> Connection {
    let address = server.address("zookeeper").parse().unwrap();
    Connection::connect(address, &Connection::new_session(30_000)).await.unwrap().0
}

/// Reads a response as fast as possible. Returns its length.
async fn download(server: &Server, target: &str, encoding: &str) -> usize {
    let request = reqwest::Client::new().get(format!("http://{}{target}", server.address("http")));
    let mut response = request.header("accept-encoding", encoding).send().await.unwrap().error_for_status().unwrap();
    let mut bytes = 0;
    // An election can interrupt the response.
    while let Ok(Some(chunk)) = response.chunk().await {
        bytes += chunk.len();
    }
    bytes
}
