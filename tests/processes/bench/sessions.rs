//! The memory and the CPU time of idle sessions.

use std::cell::Cell;
use std::path::Path;
use std::time::Duration;

use futures_util::StreamExt as _;
use futures_util::future::join_all;
use futures_util::stream::FuturesUnordered;
use quorate_client::Client;
use quorate_proto::v1;
use quorate_proto::v1::channel_operation::Operation;
use quorate_proto::v1::channel_reply::Result as Reply;
use quorate_proto::v1::session_service_client::SessionServiceClient;
use quorate_tests::harness::Server;
use quorate_tests::harness::zookeeper::Connection;
use tokio::time::{interval, sleep};

use super::Plan;
use super::builds::ApiKind;
use super::ensemble::{DirectEnsemble, THREE_VOTERS};
use super::serial_channel::SerialChannel;
use super::table::Table;
use super::zookeeper_api::UNLIMITED_CONNECTIONS;

const SESSIONS: u32 = 10_000;

/// The default timeout of sessions, and the interval of their keep-alives.
const TIMEOUT: Duration = Duration::from_secs(30);
const INTERVAL: Duration = Duration::from_secs(10);

/// Measures 10,000 sessions, each attached to a Channel of its own, 100 Channels per connection.
pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    const CONNECTIONS: u64 = 100;
    const SESSIONS_EACH: u64 = 100;
    let server = super::start(plan, "sessions", &[]);
    let before = server.stats().resident_bytes;
    let mut channels = Vec::new();
    for _ in 0..CONNECTIONS {
        let client = SessionServiceClient::new(server.grpc().await);
        let opened = join_all((0..SESSIONS_EACH).map(async |_| {
            let mut client = client.clone();
            let session = client.open(v1::OpenRequest { timeout_ms: 300_000 }).await.unwrap().into_inner();
            let credential = v1::SessionCredential { session_id: session.session_id, secret: session.secret };
            // The reply shows that the session is attached.
            let keep_alive = Operation::KeepAlive(v1::KeepAliveRequest { session: None, token: None });
            let operations = vec![v1::ChannelOperation { id: 1, timeout_ms: 0, operation: Some(keep_alive) }];
            let first = v1::ChannelRequest { attach: Some(credential), operations, token: None };
            let mut channel = SerialChannel::open(&mut client, first).await;
            let reply = channel.next_reply().await;
            assert!(matches!(reply, Reply::KeepAlive(_)), "the session was not attached: {reply:?}");
            channel
        }));
        channels.extend(opened.await);
    }
    let kib_each = (server.stats().resident_bytes - before) as f64 / (CONNECTIONS * SESSIONS_EACH) as f64 / 1024.0;
    table.add_at_most("10,000 idle sessions on 100 connections", 8.0, kib_each, "KiB resident each", "");
}

/// Compares the CPU time of three servers with idle sessions with that of the program `against`.
pub(crate) async fn compare_cpu(plan: &Plan, against: &Path, table: &mut Table) {
    super::raise_descriptor_limit();
    for api in [ApiKind::Channel, ApiKind::Rest, ApiKind::ZooKeeper] {
        let cpu = async |program, name| {
            let dir = format!("{name}-sessions-{api:?}");
            let ensemble = DirectEnsemble::start_program(program, plan, &dir, THREE_VOTERS, &UNLIMITED_CONNECTIONS);
            measure_cpu(api, &ensemble.await.servers).await
        };
        let current = cpu(None, "current").await;
        let other = cpu(Some(against), "other").await;
        let name = format!("{api:?}: 10,000 idle sessions, servers: 3");
        let note = format!("{current:.1} % of a core");
        table.add_at_most(&name, 1.5, current / other, "x the other build's CPU", &note);
    }
}

/// Opens the sessions evenly over one interval of keep-alives, and over the servers. Returns the servers' CPU time
/// during a later interval, in percent of a core.
async fn measure_cpu(api: ApiKind, servers: &[Server]) -> f64 {
    let server_of = |number: u32| &servers[number as usize % servers.len()];
    // A multiple of the number of servers, so that a session has the same server for all APIs.
    let clients: Vec<Client> =
        (0..99).map(|number| Client::builder().addresses([server_of(number).address("grpc")]).build()).collect();
    let http = reqwest::Client::builder().http1_only().build().unwrap();
    let opened = Cell::new(0);
    let keep_session = async |number: u32| {
        sleep(INTERVAL * number / SESSIONS).await;
        let server = server_of(number);
        let client = &clients[number as usize % 99];
        let mut ticks = interval(INTERVAL);
        match api {
            ApiKind::Channel => {
                let session = client.open_session(TIMEOUT).await.unwrap();
                opened.set(opened.get() + 1);
                panic!("{}", session.lost().await);
            }
            ApiKind::Rest | ApiKind::Unary => {
                let session = client.open_raw(TIMEOUT).await.unwrap().credential;
                opened.set(opened.get() + 1);
                let url = format!("http://{}/v1/sessions/{:#x}/keepalive", server.address("http"), session.session_id);
                let secret = base64::Engine::encode(&base64::prelude::BASE64_URL_SAFE_NO_PAD, &session.secret);
                loop {
                    ticks.tick().await;
                    let response = http.post(&url).header("quorate-session-secret", &secret).send().await.unwrap();
                    response.error_for_status().unwrap().bytes().await.unwrap();
                }
            }
            ApiKind::ZooKeeper => {
                let new_session = Connection::new_session(TIMEOUT.as_millis() as i32);
                let address = server.address("zookeeper").parse().unwrap();
                let (mut connection, _) = Connection::connect(address, &new_session).await.unwrap();
                opened.set(opened.get() + 1);
                loop {
                    ticks.tick().await;
                    connection.push(-2, &quorate_jute::Request::Ping);
                    connection.flush().await.unwrap();
                    connection.message().await.unwrap().unwrap();
                }
            }
        }
    };
    let used_micros = || servers.iter().map(|server| server.stats().cpu_micros).sum::<u64>();
    let measure = async {
        while opened.get() < SESSIONS {
            sleep(Duration::from_secs(1)).await;
        }
        let before = used_micros();
        sleep(INTERVAL).await;
        (used_micros() - before) as f64 / INTERVAL.as_micros() as f64 * 100.0
    };
    let mut sessions: FuturesUnordered<_> = (0..SESSIONS).map(keep_session).collect();
    tokio::select! {
        _ = sessions.next() => unreachable!("sessions are kept forever"),
        percent = measure => percent,
    }
}
