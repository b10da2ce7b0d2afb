//! The metrics in the dashboard and the alert rules exist in servers and gateways.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;

use http::Method;
use quorate_client::Client;
use quorate_tests::harness::{Ensemble, Gateway, RestClient, WAIT_MAX, wait};

use crate::security::auth_files::AuthFiles;

/// This metric exists only with TLS. The tests in `tls` check it.
const CERTIFICATE_EXPIRY: &str = "quorate_certificate_expiry_timestamp_seconds";

/// Only the leader has this metric.
const LEARNER_LAG: &str = "quorate_learner_lag_seconds";

/// Names of metrics, with the names of their labels.
type Metrics = BTreeMap<String, BTreeSet<String>>;

/// The metrics in PromQL expressions, with the labels that select them.
fn used_metrics(expressions: &str) -> Vec<(String, BTreeSet<String>)> {
    let is_name = |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || letter == '_';
    let starts = expressions.match_indices("quorate_").map(|(offset, _)| offset);
    let metric_at = |offset: usize| {
        let rest = &expressions[offset..];
        let end = rest.find(|letter| !is_name(letter)).unwrap_or(rest.len());
        let selector =
            rest[end..].strip_prefix('{').and_then(|rest| rest.split_once('}')).map_or("", |(inner, _)| inner);
        let label = |part: &str| part.split(['=', '!']).next().unwrap_or_default().trim().to_owned();
        // Prometheus adds the labels `job` and `instance`.
        let is_our_label = |label: &String| !label.is_empty() && label != "job" && label != "instance";
        (rest[..end].to_owned(), selector.split(',').map(label).filter(is_our_label).collect())
    };
    starts.map(metric_at).collect()
}

/// The metrics of a server or a gateway.
async fn exposed_metrics(rest: &RestClient, headers: &[(&str, &str)]) -> Metrics {
    let response = rest.send(Method::GET, "/metrics", headers, "").await.unwrap();
    assert!(response.status.is_success(), "{response:?}");
    let text = String::from_utf8(response.body.to_vec()).unwrap();
    assert!(text.ends_with("# EOF\n"), "{text}");
    let mut metrics = Metrics::new();
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let (name, rest) = line.split_at(line.find(['{', ' ']).expect("a sample has a value"));
        let labels = rest.strip_prefix('{').and_then(|rest| rest.split_once('}')).map_or("", |(labels, _)| labels);
        let names = labels.split(',').filter_map(|label| Some(label.split_once('=')?.0.to_owned()));
        metrics.entry(name.to_owned()).or_default().extend(names);
    }
    metrics
}

/// The metrics of a server with a tenant, and a long-lived token in use. The server measures its tenants once a second.
async fn metrics_with_tenant() -> Metrics {
    let files = AuthFiles::create();
    let auth_file = files.dir().join("auth.toml");
    let rules = fs::read_to_string(&auth_file).unwrap();
    fs::write(auth_file, rules.replace("[issuer.local]\n", "[issuer.local]\nlifetime_max = \"30d\"\n")).unwrap();
    let server = files.start_server();
    let token = files.mint("--subject operator --scope cluster:read,cluster:admin --ttl 30d");
    let client =
        Client::builder().addresses([server.address("grpc")]).request_timeout(WAIT_MAX).token(token.as_str()).build();
    client.create_tenant("shop").await.unwrap();
    let rest = server.rest();
    let authorization = format!("Bearer {token}");
    wait::until("metrics of the tenant", async || {
        let metrics = exposed_metrics(&rest, &[("authorization", &authorization)]).await;
        metrics.contains_key("quorate_tenant_znodes").then_some(metrics)
    })
    .await
}

#[tokio::test]
async fn dashboard_and_alerts_use_existing_metrics() {
    let dir = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../observability");
    let read = |name: &str| fs::read_to_string(dir.join(name)).unwrap();
    let dashboard: serde_json::Value = serde_json::from_str(&read("dashboard.json")).unwrap();
    let targets = dashboard["panels"].as_array().unwrap().iter().filter_map(|panel| panel["targets"].as_array());
    let expressions: Vec<&str> = targets.flatten().map(|target| target["expr"].as_str().unwrap()).collect();
    let used = [used_metrics(&expressions.join("\n")), used_metrics(&read("rules.yaml"))];
    assert!(used.iter().all(|used| used.len() > 20), "{used:?}");

    let ensemble = Ensemble::start();
    let client = ensemble.client(&[1]).request_timeout(WAIT_MAX).build();
    client.create("/counted", "once").await.unwrap();
    let gateway = Gateway::start(&[ensemble.server(1).address("grpc")], &[]);
    let rest = gateway.rest();
    assert!(rest.get("/v1/znodes/counted").await.unwrap().status.is_success());
    let gateway_metrics = exposed_metrics(&rest, &[]).await;
    let tenant_metrics = metrics_with_tenant().await;
    let leader_metrics = wait::until("the lags at the leader", async || {
        let metrics = exposed_metrics(&ensemble.server(ensemble.leader().await).rest(), &[]).await;
        metrics.contains_key(LEARNER_LAG).then_some(metrics)
    })
    .await;
    for id in ensemble.ids() {
        let server_metrics = exposed_metrics(&ensemble.server(id).rest(), &[]).await;
        for (name, labels) in used.iter().flatten().filter(|(name, _)| name != CERTIFICATE_EXPIRY) {
            let expected_sources = match name {
                name if name.starts_with("quorate_tenant_") => vec![&tenant_metrics],
                name if name == LEARNER_LAG => vec![&leader_metrics],
                // Only that server has an auth file.
                name if name == "quorate_unusable_files" || name.starts_with("quorate_token") => vec![&tenant_metrics],
                // A separate gateway has the same metrics as the gateway in a server.
                name if name.starts_with("quorate_gateway_") => vec![&server_metrics, &gateway_metrics],
                _ => vec![&server_metrics],
            };
            for source in expected_sources {
                let existing = source.get(name).unwrap_or_else(|| panic!("{name} does not exist"));
                assert!(labels.is_subset(existing), "{name} has the labels {existing:?}, not {labels:?}");
            }
        }
    }
}

#[test]
fn metrics_are_found_in_expressions() {
    let found = used_metrics(r#"rate(quorate_a_total{job="j", op!="x", le=~"1"}[5m]) > on (job) quorate_b"#);
    let labels = ["le".to_owned(), "op".to_owned()];
    assert_eq!(found, [("quorate_a_total".to_owned(), labels.into()), ("quorate_b".to_owned(), BTreeSet::new())]);
}
