//! What the checks of memory and files cost an idle server, and how long a reader waits meanwhile.

use std::time::{Duration, Instant};

use quorate_client::Client;
use quorate_tests::harness::Server;

use super::table::{Table, histogram};
use super::{Plan, million};

/// A server checks its memory in one go, and then pauses so that it reads this much on average. So a measurement has to
/// last for a whole round.
const CHECKED_BYTES_PER_SECOND: f64 = 500_000.0;

/// Time after the start of a server by which its first check has ended.
const FIRST_CHECK: Duration = Duration::from_secs(10);

pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    for (name, znodes) in [("10 MB", 56_000), ("1 M znodes", 1_000_000)] {
        let mut server = super::start(plan, &format!("checks-{znodes}"), &[]);
        million::load_many(&server, znodes).await;
        let client = Client::builder().addresses([server.address("grpc")]).build();
        let bytes = client.snapshot().await.unwrap().bytes;
        server.stop();
        server.restart();
        measure_reads(&client, name, table).await;
        measure_cpu(&server, bytes, name, table).await;
    }
}

async fn measure_reads(client: &Client, name: &str, table: &mut Table) {
    client.sync().await.unwrap();
    let (began, mut latencies) = (Instant::now(), histogram());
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
    let (seconds, before) = (bytes as f64 / CHECKED_BYTES_PER_SECOND, server.stats().cpu_micros);
    tokio::time::sleep(Duration::from_secs_f64(seconds)).await;
    let percent = (server.stats().cpu_micros - before) as f64 / 1e4 / seconds;
    let note = format!("a snapshot has {:.1} MB; measured for {seconds:.0} s", bytes as f64 / 1e6);
    table.add_at_most(&format!("{name}: idle server with its checks"), 1.0, percent, "% of a core", &note);
}
