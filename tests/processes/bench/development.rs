//! What the author of a service waits for: a server for a test, and `quorate apply`.

use std::fs;
use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};
use std::time::Instant;

use quorate_client::Client;
use quorate_tests::harness::quorate_command;
use serde_json::Value;

use super::Plan;
use super::comparison::median;
use super::table::Table;

pub(crate) async fn measure(plan: &Plan, table: &mut Table) {
    let dir = tempfile::tempdir_in(&plan.dir).unwrap();
    let mut times = Vec::new();
    let mut megabytes = 0.0_f64;
    for _ in 0..9 {
        let mut serve = quorate_command();
        let began = Instant::now();
        serve
            .args(["serve", "--temporary", "--stop-with-stdin", "--print-addresses", "json"])
            .env("TMPDIR", dir.path());
        let mut server = serve.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let line = BufReader::new(server.stdout.as_mut().unwrap()).lines().next().unwrap().unwrap();
        let addresses: Value = serde_json::from_str(&line).unwrap();
        Client::builder().addresses(addresses["grpc"].as_str()).build().create("/a", "").await.unwrap();
        times.push(began.elapsed().as_secs_f64() * 1e3);
        // The server reserves some of its space in the background.
        tokio::time::sleep(plan.duration / 9).await;
        let usage = String::from_utf8(Command::new("du").arg("-sk").arg(dir.path()).output().unwrap().stdout).unwrap();
        megabytes = megabytes.max(usage.split('\t').next().unwrap().parse::<f64>().unwrap() * 1024e-6);
        server.wait().unwrap();
    }
    table.add_at_most("temporary server: until the first write", 100.0, median(times), "ms", "");
    table.add_at_most("temporary server: disk", 5.0, megabytes, "MB", "");

    for number in 0..10_000 {
        let parent = dir.path().join((number / 100).to_string());
        fs::create_dir_all(&parent).and_then(|()| fs::write(parent.join(number.to_string()), [b'x'; 100])).unwrap();
    }
    let server = super::start(plan, "apply", &[]);
    let mut apply = quorate_command();
    apply
        .args(["apply", "--to", "/app", "--prune", "--allow-steps", "--server", server.address("grpc")])
        .arg(dir.path());
    let [first, others @ ..] = [(); 6].map(|()| {
        let began = Instant::now();
        assert!(apply.output().unwrap().status.success());
        began.elapsed().as_secs_f64()
    });
    let note = format!("{first:.2} s the first time");
    table.add_at_most("apply of 10,000 unchanged files", 2.0, median(others.into()), "s", &note);
}
