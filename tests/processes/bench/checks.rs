//! What the checks of memory and files cost an idle server, and how long a reader waits meanwhile.

use std::time::{Duration, Instant};

use futures_util::{StreamExt as _, stream};
use quorate_client::{Client, RequestId};
use quorate_tests::harness::Server;

use super::table::{Table, histogram};
use super::{Plan, million};

/// A server checks its memory in one go, and then pauses so that it reads this much on average.
const CHECKED_BYTES_PER_SECOND: f64 = 500_000.0;

/// Time after the start of a server by which its first check has ended.
const FIRST_CHECK: Duration = Duration::from_secs(10);

/// For the rest of a round, a server only reads its files at a steady pace. This much of it is measured.
const STEADY_SECONDS_MAX: f64 = 20.0;

const OUTSTANDING: usize = 200;

pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    for (name, znodes, results) in
        [("10 MB", 56_000, 0), ("1 M znodes", 1_000_000, 0), ("100,000 results, 10,000 sessions", 8_000, 100_000)]
    {
        let mut server = super::start(plan, &format!("checks-{znodes}"), &[]);
        million::load_many(&server, znodes).await;
        let client = Client::builder().addresses([server.address("grpc")]).build();
        add_clients(&client, results).await;
        let bytes = client.snapshot().await.unwrap().bytes;
        server.stop();
        server.restart();
        measure_reads(&client, name, table).await;
        server.stop();
        server.restart();
        client.sync().await.unwrap();
        measure_cpu(&server, bytes, name, table).await;
    }
}

/// The beginning of a check takes time for each page of clients, so each result gets a client of its own.
async fn add_clients(client: &Client, results: u128) {
    let add = |number: u128| async move {
        let id = RequestId { client_id: number.to_le_bytes().to_vec().into(), sequence: 1, acknowledged_through: 0 };
        client.set("/million", "").request_id(id).await.unwrap();
        if number.is_multiple_of(10) {
            client.open_raw(Duration::from_secs(300)).await.unwrap();
        }
    };
    stream::iter(1..=results).for_each_concurrent(OUTSTANDING, add).await;
}

async fn measure_reads(client: &Client, name: &str, table: &mut Table) {
    client.sync().await.unwrap();
    let began = Instant::now();
    let mut latencies = histogram();
    while began.elapsed() < FIRST_CHECK {
        let sent = Instant::now();
        client.get("/million/0-0/000000").await.unwrap();
        latencies.saturating_record(sent.elapsed().as_micros() as u64);
    }
    let [median, high, longest] = [0.5, 0.999, 1.0].map(|quantile| latencies.value_at_quantile(quantile) as f64 / 1e3);
    let note = format!("p50 {median:.2} ms, p99.9 {high:.2} ms");
    table.add_without_target(&format!("{name}: longest read during a check"), &format!("{longest:.2} ms"), &note);
}

async fn measure_cpu(server: &Server, bytes: u64, name: &str, table: &mut Table) {
    let used_micros = async |duration| {
        let before = server.stats().cpu_micros;
        tokio::time::sleep(duration).await;
        (server.stats().cpu_micros - before) as f64
    };
    let round = bytes as f64 / CHECKED_BYTES_PER_SECOND;
    let rest = round - FIRST_CHECK.as_secs_f64();
    let steady = rest.min(STEADY_SECONDS_MAX);
    let micros = used_micros(FIRST_CHECK).await + used_micros(Duration::from_secs_f64(steady)).await * rest / steady;
    let percent = micros / 1e4 / round;
    let note =
        format!("{:.1} MB; a round of {round:.0} s, {:.0} s of it extrapolated", bytes as f64 / 1e6, rest - steady);
    table.add_at_most(&format!("{name}: idle server with its checks"), 1.0, percent, "% of a core", &note);
}
