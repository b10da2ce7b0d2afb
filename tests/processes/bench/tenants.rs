//! Fairness between tenants: the latency of one tenant while another tenant floods every server.
//!
//! The flood and all servers share this machine, so a flood delays the measured tenant even if the servers are fair. To
//! separate both effects, the flood alternates between the ensemble of the measured tenant and a second one. But a busy
//! server waits several milliseconds for a core, and an idle one does not. With few rounds, the ratios vary by a third.

use std::fs;
use std::time::{Duration, Instant};

use futures_util::StreamExt;
use futures_util::future::join_all;
use hdrhistogram::Histogram;
use quorate_client::{Client, Consistency, Watch, WatchEvent};
use quorate_tests::harness::Server;
use tokio::task::JoinSet;

use super::Plan;
use super::comparison::median;
use super::ensemble::{DirectEnsemble, THREE_VOTERS};
use super::flood::{self, Flood, FloodKind};
use super::load::payload;
use super::table::{Table, histogram};
use super::tokens::run_token_command;

/// The tenants of both ensembles.
const MEASURED: &str = "measured";
const FLOODING: &str = "flooding";

/// Callers without a token may read the status, because `DirectEnsemble` reads it without a token.
const AUTH_FILE: &str = r#"
anonymous = ["cluster:read"]

[issuer.local]
keys = "local.pub"
tenant_claim = "/tenant"
scopes = ["znode:read", "znode:write", "cluster:admin"]
"#;

/// The znode that the measured tenant gets, sets and watches.
const PATH: &str = "/a";

/// What the measured tenant waits for.
const REQUESTS: [&str; 3] = ["get", "set", "watch event"];

/// Time between two gets, and between two sets.
const INTERVAL: Duration = Duration::from_millis(4);

/// Time from the start of a flood until the measurement.
const WARM_UP: Duration = Duration::from_secs(1);

/// Time limit of a request. Long, because a failure ends the benchmark.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum p99 as a multiple of the p99 while the flood is at the second ensemble.
const RATIO_MAX: f64 = 2.0;

/// The latencies of one run in µs, for each of [`REQUESTS`].
type Latencies = [Histogram<u64>; 3];

/// The load of the measured tenant: gets and sets at a constant rate, and a watch through every server.
struct SteadyLoad {
    /// One for each server.
    clients: Vec<Client>,
}

/// Runs all floods. The table gets the median of the ratios of all rounds.
pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    let dir = plan.dir.join("tenants");
    fs::create_dir(&dir).unwrap();
    run_token_command(&dir, &["keygen", "local"]);
    let mint = |option: &str, value: &str| {
        let arguments = ["mint", "--key", "local.key", "--subject", "bench", "--ttl", "1d", option, value];
        run_token_command(&dir, &arguments)
    };
    let operator = mint("--scope", "cluster:admin");
    let [measured_token, flooding_token] = [MEASURED, FLOODING].map(|tenant| mint("--tenant", tenant));
    let auth_file = dir.join("auth.toml");
    fs::write(&auth_file, AUTH_FILE).unwrap();
    // Every request of a flood is slow, so the servers do not log slow requests.
    let arguments = ["--auth", auth_file.to_str().unwrap(), "--slow-request-ms", "0"];
    let start = async |name: &str| {
        let ensemble = DirectEnsemble::start(plan, name, THREE_VOTERS, &arguments).await;
        let operator = build_client(&ensemble.servers[0], &operator);
        // A tenant can be created only while all members run. `DirectEnsemble` has one member that never starts.
        operator.reconfigure().remove(ensemble.servers.len() as u32 + 1).await.unwrap();
        for tenant in [MEASURED, FLOODING] {
            operator.create_tenant(tenant).await.unwrap();
        }
        flood::create_znodes(&build_client(&ensemble.servers[0], &flooding_token)).await;
        ensemble
    };
    let measured = start("tenants-measured").await;
    let second = start("tenants-second").await;
    let load = SteadyLoad::start(&measured.servers, &measured_token).await;
    for kind in FloodKind::ALL {
        let mut same = Vec::new();
        let mut elsewhere = Vec::new();
        for round in 0..plan.rounds {
            let mut runs = [("measured", &measured, &mut same), ("second", &second, &mut elsewhere)];
            // The ensembles alternate in being flooded first.
            if round % 2 == 1 {
                runs.reverse();
            }
            for (name, ensemble, results) in runs {
                let flood = Flood::start(kind, &ensemble.servers, &flooding_token);
                tokio::time::sleep(WARM_UP).await;
                let latencies = load.run(plan.duration).await;
                let rate = flood.stop();
                println!("  {}, {name} ensemble, {rate:.0} MiB/s: {}", kind.describe(), describe(&latencies));
                results.push(latencies);
            }
        }
        for (index, request) in REQUESTS.iter().enumerate() {
            let [p50, p50_elsewhere, p50_ratio] = compare(&same, &elsewhere, index, 0.5);
            let [p99, p99_elsewhere, p99_ratio] = compare(&same, &elsewhere, index, 0.99);
            let name = format!("p99 of a {request} while another tenant floods the servers with {}", kind.describe());
            let note = format!(
                "p50 {p50:.2}, p99 {p99:.2} ms; flood elsewhere: {p50_elsewhere:.2}, {p99_elsewhere:.2} ms; ratio of \
                 the p50 {p50_ratio:.2}"
            );
            table.add_at_most(&name, RATIO_MAX, p99_ratio, "x with the flood elsewhere", &note);
        }
    }
}

fn build_client(server: &Server, token: &str) -> Client {
    Client::builder().addresses([server.address("grpc")]).token(token).request_timeout(REQUEST_TIMEOUT).build()
}

/// Returns medians over all rounds: the latencies with the flood at the same ensemble and elsewhere, in ms, and their
/// ratio.
fn compare(same: &[Latencies], elsewhere: &[Latencies], request: usize, quantile: f64) -> [f64; 3] {
    let latencies =
        |runs: &[Latencies]| -> Vec<f64> { runs.iter().map(|run| milliseconds_at(&run[request], quantile)).collect() };
    let same = latencies(same);
    let elsewhere = latencies(elsewhere);
    let ratios = same.iter().zip(&elsewhere).map(|(same, elsewhere)| same / elsewhere).collect();
    [median(same), median(elsewhere), median(ratios)]
}

fn milliseconds_at(latencies: &Histogram<u64>, quantile: f64) -> f64 {
    latencies.value_at_quantile(quantile) as f64 / 1000.0
}

/// Formats the latencies of one run.
fn describe(latencies: &Latencies) -> String {
    let requests = REQUESTS.iter().zip(latencies).map(|(request, latencies)| {
        let [p50, p99] = [0.5, 0.99].map(|quantile| milliseconds_at(latencies, quantile));
        format!("{request} p50 {p50:.2}, p99 {p99:.2} ms")
    });
    requests.collect::<Vec<String>>().join("; ")
}

impl SteadyLoad {
    /// Creates the znode, and opens the connections.
    async fn start(servers: &[Server], token: &str) -> SteadyLoad {
        let clients: Vec<Client> = servers.iter().map(|server| build_client(server, token)).collect();
        clients[0].create(PATH, payload()).await.unwrap();
        // A linearizable read waits until the server has the new znode.
        for client in &clients {
            client.get(PATH).consistency(Consistency::Linearizable).await.unwrap();
        }
        // The first write of a client opens its Channel for writes.
        let began = Instant::now();
        join_all(clients.iter().map(|client| time_calls(client.clone(), began))).await;
        SteadyLoad { clients }
    }

    /// Sends a get and a set every [`INTERVAL`], even if earlier ones have no reply yet.
    async fn run(&self, duration: Duration) -> Latencies {
        let began = Instant::now();
        let count = (duration.as_secs_f64() / INTERVAL.as_secs_f64()) as usize;
        let mut watches = JoinSet::new();
        for client in &self.clients {
            let mut watch = client.watch(PATH).with_data().start();
            let first = watch.next().await;
            assert!(matches!(first, Some(Ok(WatchEvent::Created { .. }))), "the watch did not start: {first:?}");
            watches.spawn(time_events(watch, began, count as u64));
        }
        let mut calls = JoinSet::new();
        let mut ticks = tokio::time::interval(INTERVAL);
        for client in self.clients.iter().cycle().take(count) {
            ticks.tick().await;
            calls.spawn(time_calls(client.clone(), began));
        }
        let mut gets = histogram();
        let mut sets = histogram();
        let mut events = histogram();
        for (get, set) in calls.join_all().await {
            gets.saturating_record(get);
            sets.saturating_record(set);
        }
        for latencies in watches.join_all().await {
            events.add(latencies).unwrap();
        }
        [gets, sets, events]
    }
}

/// Gets and sets the znode at the same time. Returns both latencies in µs. The new data is the time of the set in µs
/// since `began`.
async fn time_calls(client: Client, began: Instant) -> (u64, u64) {
    let sent = micros_since(began);
    let get = async {
        client.get(PATH).await.unwrap();
        micros_since(began) - sent
    };
    let set = async {
        client.set(PATH, &sent.to_be_bytes()).await.unwrap();
        micros_since(began) - sent
    };
    tokio::join!(get, set)
}

/// Reads `count` events of the sets in [`time_calls`]. Returns the time from each set to its event.
async fn time_events(mut watch: Watch, began: Instant, count: u64) -> Histogram<u64> {
    let mut latencies = histogram();
    while latencies.len() < count {
        let item = watch.next().await.expect("the watch continues").unwrap();
        let WatchEvent::Events(events) = item else { continue };
        for event in events {
            let sent = event.data.as_deref().unwrap().try_into().unwrap();
            latencies.saturating_record(micros_since(began) - u64::from_be_bytes(sent));
        }
    }
    latencies
}

fn micros_since(began: Instant) -> u64 {
    began.elapsed().as_micros() as u64
}
