//! Any server reports the figures and the problems of all servers, to the command line and to the HTTP API alike.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use quorate_tests::harness::{Ensemble, EnsembleOptions, Gateway, RestClient, Server, quorate_command, strict, wait};
use serde_json::{Value, json};

use super::{client, start_impatient};

fn run(server: &Server, arguments: &[&str]) -> String {
    let output = quorate_command().args(["--server", server.address("grpc")]).args(arguments).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

async fn get(rest: &RestClient, target: &str) -> Value {
    let response = rest.get(target).await.unwrap();
    assert!(response.status.is_success(), "{response:?}");
    response.json()
}

/// Waits until the reasons of the absences are these; "" for a server that reports.
async fn wait_for_absences(rest: &RestClient, expected: [&str; 3]) -> Value {
    let poll = async || {
        let all = get(rest, "/v1/cluster/servers").await;
        let reason = |at: usize| all["servers"][at]["absence"]["reason"].as_str().unwrap_or_default();
        ([0, 1, 2].map(reason) == expected).then(|| all.clone())
    };
    wait::until(&format!("the absences {expected:?}"), poll).await
}

#[tokio::test]
async fn full_and_busy_server_is_named_by_another_one() {
    let own_arguments = BTreeMap::from([(3, ["--memory-limit", "8MiB"].map(str::to_owned).to_vec())]);
    let ensemble = Ensemble::start_with(EnsembleOptions { own_arguments, ..EnsembleOptions::default() });
    ensemble.wait_until_converged().await;
    let gateway = Gateway::start(&[ensemble.server(1).address("grpc")], &[]);
    let first = client(&ensemble, &[1]);
    let third = ensemble.server(3).rest();
    first.transfer_leadership().to(1).await.unwrap();
    for number in 0..9 {
        first.create(format!("/{number}"), vec![b'x'; 1_000_000]).await.unwrap();
    }
    for _ in 0..50 {
        third.get("/v1/stats/0").await.unwrap();
    }
    let poll = async || {
        let all = get(&gateway.rest(), "/v1/cluster/servers").await;
        third.get("/v1/stats/0").await.unwrap();
        (all["problems"][0]["severity"] == "critical" && all["problems"][1].is_null()).then_some(all)
    };
    let all = wait::until("the memory of server 3 to be the only problem", poll).await;
    let problem = &all["problems"][0];
    let figures = |id: usize| &all["servers"][id - 1]["figures"];
    assert_eq!((&problem["server_id"], &problem["page"]), (&json!(3), &json!("reference/limits.md#memory")), "{all}");
    assert_eq!(figures(3)["memory_limit_bytes"], 8 << 20);
    assert!(figures(3)["reads_per_second"].as_f64() > Some(0.0) && figures(2)["reads_per_second"] == 0.0, "{all}");
    assert!(figures(2)["process_memory_bytes"].as_u64() > Some(9_000_000), "{all}");
    assert!(figures(2)["disk_available_bytes"].as_u64() > Some(0), "{all}");
    let status = run(ensemble.server(1), &["status"]);
    assert!(status.lines().next().unwrap().ends_with(problem["text"].as_str().unwrap()), "{status}");
    assert!(status.contains("% of limit)"), "{status}");

    // HTTP clients without a token are told apart by their addresses, also behind a separate gateway.
    gateway.rest().get("/v1/stats/1").await.unwrap();
    let load = get(&gateway.rest(), "/v1/cluster/load").await;
    let name = |at: usize| ["server_id", "api", "address"].map(|field| load["clients"][at][field].clone());
    assert_eq!(name(0), [json!(3), json!("http"), json!("127.0.0.1")], "{load}");
    assert_eq!(name(2), [json!(1), json!("http"), json!("127.0.0.1 via 127.0.0.1")], "{load}");
    let top = run(ensemble.server(2), &["top"]);
    assert!(top.lines().nth(3).is_some_and(|line| line.starts_with(" /0 ") && line.ends_with(" and 1 more")), "{top}");
}

#[tokio::test]
async fn strict_absent_servers_are_explained_without_a_wait_and_without_a_leader() {
    let mut ensemble = start_impatient();
    ensemble.leader().await;
    let rest = ensemble.server(1).rest();
    wait_for_absences(&rest, ["", "", ""]).await;
    ensemble.kill(3);
    wait_for_absences(&rest, ["", "", "down"]).await;
    ensemble.server(2).pause();
    wait_for_absences(&rest, ["", "cut_off", "down"]).await;
    let poll = async || Some(get(&rest, "/v1/cluster/servers").await).filter(|all| all["leader_id"].is_null());
    let all = wait::until("the leader to be lost", poll).await;
    assert!(all["problems"][0]["text"].as_str().unwrap().contains("there is no quorum"), "{all}");
    // A query that gets no answer takes 3 s.
    let began = Instant::now();
    for _ in 0..3 {
        assert_eq!(get(&rest, "/v1/cluster/load").await["absent"][1]["reason"], "down");
        assert!(get(&rest, "/v1/cluster/servers").await["servers"][0]["figures"].is_object());
    }
    strict::at_most("six queries about absent servers", began.elapsed(), Duration::from_secs(3));
    ensemble.server(2).resume();

    let poll = async || {
        let history = get(&rest, "/v1/cluster/servers?history_ms=3600000").await["servers"][1]["history"].take();
        history[0].is_object().then_some(history)
    };
    assert!(wait::until("the first sample of server 2", poll).await[0]["znodes"].as_u64() > Some(0));
    assert_eq!(get(&rest, "/v1/cluster/servers").await["servers"][1]["history"], json!([]));
}
