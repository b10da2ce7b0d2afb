//! `bench` reports its requests, and deletes its znodes.

use std::time::Duration;

use quorate_tests::harness::{Server, wait};
use serde_json::{Value, json};

use super::{Cli, RunningCommand};

/// Starts a long benchmark, and waits for its first write.
fn start_bench(cli: &Cli) -> RunningCommand {
    let one_caller = ["--connections", "1", "--callers", "1", "--znodes", "1"];
    let running = cli.start(&[&["bench", "write", "--duration", "600s", "--timeout", "5s"], &one_caller[..]].concat());
    wait::until_blocking("the first write", || {
        let znodes = cli.run_ok(&["getEphemerals", "--all"]);
        znodes.split_once(' ').is_some_and(|(znode, _)| cli.json(&["stat", znode])["stat"]["version"] != 0)
    });
    running
}

#[test]
fn bench_reports_its_requests_and_deletes_its_znodes() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let arguments = ["bench", "--duration", "500ms", "--connections", "2", "--callers", "3", "--value-size", "7"];
    let measured = cli.json(&arguments);
    assert_eq!((&measured["connections"], &measured["callers_per_connection"]), (&json!(2), &json!(3)));
    assert_eq!((&measured["value_bytes"], &measured["errors"]), (&json!(7), &json!({})));
    let [reads, writes] = &measured["results"].as_array().unwrap()[..] else { panic!("{measured}") };
    let number = |value: &Value| value.as_f64().unwrap();
    for (kind, name) in [(reads, "read"), (writes, "write")] {
        assert_eq!((&kind["what"], &kind["errors"]), (&json!(name), &json!(0)));
        assert!(number(&kind["p50_us"]) > 0.0 && number(&kind["p50_us"]) <= number(&kind["max_us"]), "{measured}");
        let calls = number(&kind["per_second"]) * number(&measured["seconds"]);
        assert!((calls - number(&kind["calls"])).abs() < 1.0, "{measured}");
    }
    assert!(number(&reads["calls"]) > 2.0 * number(&writes["calls"]), "too few reads: {measured}");
    assert!(number(&measured["client_cpu"]) > 0.0 && number(&measured["client_cpu_per_call_us"]) > 0.0);
    let shown = cli.run_ok(&["bench", "read", "-d", "200ms", "-n", "1"]);
    assert!(shown.starts_with(" what  calls "), "{shown}");
    let settings = "\n\n4 connections, 16 callers on each, 1 znode of 100 bytes, ";
    assert!(shown.contains(settings) && shown.contains(" µs of CPU time in the client\nthis program used "), "{shown}");
    assert_eq!(cli.run_ok(&["ls"]), "zookeeper\n");
    assert_eq!(cli.run_ok(&["getEphemerals", "--all"]), "");
}

#[test]
fn interrupted_bench_reports_its_results_and_deletes_its_znodes() {
    let mut server = Server::start();
    let cli = Cli::of(&server);
    let running = start_bench(&cli);
    running.terminate();
    let output = running.wait();
    assert_eq!((output.code, output.stderr.as_str()), (0, ""), "{output:?}");
    assert!(output.stdout.contains(" write "), "{output:?}");
    assert_eq!(cli.run_ok(&["ls"]), "zookeeper\n");

    // Failed requests are counted, and the exit code is not 0.
    let running = start_bench(&cli);
    server.kill();
    let outage = Duration::from_secs(2);
    std::thread::sleep(outage);
    running.terminate();
    let output = running.wait();
    assert!(output.code != 0 && output.stdout.contains(" x UNREACHABLE"), "{output:?}");
}
