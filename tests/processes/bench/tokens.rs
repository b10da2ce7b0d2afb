//! The cost of tokens: the server's CPU time per operation if clients send tokens, compared with a server without an
//! auth file. Also what it costs to record the holders of the tokens as authors.

use std::fs;
use std::path::Path;

use futures_util::future::join_all;
use quorate_client::{Access, Client};
use quorate_tests::harness::{Server, quorate_command};

use super::Plan;
use super::comparison::median;
use super::load::{Measurement, payload, repeat};
use super::table::Table;

/// Number of clients of unary gRPC and REST, each with one operation at a time.
const CLIENTS: usize = 64;

/// Number of clients with a Channel.
const CHANNEL_CLIENTS: usize = 16;

/// Number of outstanding operations on each Channel.
const OUTSTANDING: usize = 32;

/// The znode that all clients get and set.
pub(crate) const PATH: &str = "/a";

#[derive(Clone, Copy, Debug)]
enum ApiKind {
    Unary,
    Rest,
    Channel,
}

/// A server, and the token of its clients.
struct Target {
    server: Server,
    /// `None` for a server without an auth file.
    token: Option<String>,
}

/// Runs `quorate token` in `dir`. Returns its standard output.
pub(crate) fn run_token_command(dir: &Path, arguments: &[&str]) -> String {
    let output = quorate_command().current_dir(dir).arg("token").args(arguments).output().unwrap();
    assert!(output.status.success(), "{arguments:?}: {output:?}");
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// Returns the path of a new auth file in `dir`, and a token that it accepts.
pub(crate) fn create_issuer(dir: &Path) -> (String, String) {
    run_token_command(dir, &["keygen", "local"]);
    let token = run_token_command(dir, &["mint", "--key", "local.key", "--subject", "bench", "--ttl", "1d"]);
    let auth_file = dir.join("auth.toml");
    fs::write(&auth_file, "[issuer.local]\nkeys = \"local.pub\"\n").unwrap();
    (auth_file.display().to_string(), token)
}

/// Measures two servers alternately, one with tokens and one without. The table gets the median of the ratios of all
/// rounds.
pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    let (auth_file, token) = create_issuer(&plan.dir);
    let with_tokens = super::start(plan, "with-tokens", &["--auth", &auth_file]);
    let with_tokens = Target { server: with_tokens, token: Some(token) };
    let without_tokens = Target { server: super::start(plan, "without-tokens", &[]), token: None };
    for target in [&with_tokens, &without_tokens] {
        target.client(Access::Unary).create(PATH, payload()).await.unwrap();
    }
    for (api, ratio_max) in [(ApiKind::Unary, 1.3), (ApiKind::Rest, 1.3), (ApiKind::Channel, 1.05)] {
        for is_write in [false, true] {
            let name = format!("{api:?} {} with tokens", if is_write { "set" } else { "get" });
            let (ratio, note) = compare(plan, [&with_tokens, &without_tokens], api, is_write).await;
            table.add_at_most(&name, ratio_max, ratio, "x the CPU/op without", &note);
        }
    }
}

/// Measures two servers with tokens alternately, of which one records authors.
pub(crate) async fn measure_authors(plan: &Plan, table: &mut Table) {
    let dir = tempfile::tempdir_in(&plan.dir).unwrap();
    let (auth_file, token) = create_issuer(dir.path());
    let with_authors = super::start(plan, "with-authors", &["--auth", &auth_file]);
    let without_authors = super::start(plan, "without-authors", &["--auth", &auth_file, "--record-authors=false"]);
    let targets = [with_authors, without_authors].map(|server| Target { server, token: Some(token.clone()) });
    for target in &targets {
        target.client(Access::Unary).create(PATH, payload()).await.unwrap();
    }
    for api in [ApiKind::Unary, ApiKind::Rest, ApiKind::Channel] {
        let is_write = true;
        let (ratio, note) = compare(plan, targets.each_ref(), api, is_write).await;
        table.add_at_most(&format!("{api:?} set with authors"), 1.05, ratio, "x the CPU/op without", &note);
    }
}

/// Returns the median ratio of the CPU time per operation with a feature to that without it, and a note for the table.
async fn compare(plan: &Plan, [with, without]: [&Target; 2], api: ApiKind, is_write: bool) -> (f64, String) {
    let mut ratios = Vec::new();
    let mut costs = Vec::new();
    for round in 0..plan.rounds {
        // The servers alternate in running first.
        let is_with_first = round % 2 == 0;
        let order = if is_with_first { [with, without] } else { [without, with] };
        let mut measured = [0.0; 2];
        for (cost, target) in measured.iter_mut().zip(order) {
            *cost = target.run(plan, api, is_write).await.cpu_per_operation();
        }
        let [with, without] = if is_with_first { measured } else { [measured[1], measured[0]] };
        ratios.push(with / without);
        costs.push(without);
    }
    (median(ratios), format!("{:.2} µs CPU/op without", median(costs)))
}

impl Target {
    fn client(&self, access: Access) -> Client {
        let builder = Client::builder().addresses([self.server.address("grpc")]).access(access);
        match &self.token {
            Some(token) => builder.token(token.as_str()).build(),
            None => builder.build(),
        }
    }

    /// Measures gets or sets through an API.
    async fn run(&self, plan: &Plan, api: ApiKind, is_write: bool) -> Measurement {
        let pids = [self.server.pid()];
        let clients: Vec<Client> = match api {
            ApiKind::Rest => return self.run_rest(plan, is_write).await,
            ApiKind::Unary => (0..CLIENTS).map(|_| self.client(Access::Unary)).collect(),
            ApiKind::Channel => {
                let clients = (0..CHANNEL_CLIENTS).map(|_| self.client(Access::Channel));
                clients.flat_map(|client| vec![client; OUTSTANDING]).collect()
            }
        };
        // Connections and Channels are opened before the measurement.
        join_all(clients.iter().map(|client| call(client, is_write))).await;
        let calls = repeat(plan.duration, clients, async |client, _| call(client, is_write).await);
        Measurement::measure(&pids, calls).await
    }

    async fn run_rest(&self, plan: &Plan, is_write: bool) -> Measurement {
        let url = format!("http://{}/v1/znodes{PATH}", self.server.address("http"));
        let authorization = self.token.as_ref().map(|token| format!("Bearer {token}"));
        let clients = (0..CLIENTS).map(|_| reqwest::Client::builder().http1_only().build().unwrap()).collect();
        let calls = repeat(plan.duration, clients, async |client, _| {
            let request = if is_write { client.put(&url).body(payload()) } else { client.get(&url) };
            let request = match &authorization {
                Some(authorization) => request.header("authorization", authorization),
                None => request,
            };
            let response = request.send().await.unwrap();
            assert!(response.status().is_success(), "{response:?}");
            response.bytes().await.unwrap();
        });
        Measurement::measure(&[self.server.pid()], calls).await
    }
}

pub(crate) async fn call(client: &Client, is_write: bool) {
    if is_write {
        client.set(PATH, payload()).await.unwrap();
    } else {
        client.get(PATH).await.unwrap();
    }
}
