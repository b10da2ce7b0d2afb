//! Each client library accepts the certificates of `quorate init`, and works in a tenant with its token.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use quorate_client::{Client, Consistency, Tls};
use quorate_tests::harness::{WAIT_MAX, quorate_command, wait};
use serde_json::{Value, json};
use tokio::sync::mpsc;

use super::PROGRAMS;
use super::program::Program;

#[tokio::test]
async fn clients_of_all_languages_accept_the_certificates() {
    let dir = tempfile::tempdir().unwrap();
    let mut dev_cluster = quorate_command();
    dev_cluster.args(["dev-cluster", "--secure", "--servers", "1", "--base-port", "0", "--print-addresses", "json"]);
    dev_cluster.arg("--data-dir").arg(dir.path()).stdout(Stdio::piped());
    let mut dev_cluster = tokio::process::Command::from(dev_cluster).kill_on_drop(true).spawn().unwrap();
    let output = std::fs::File::from(dev_cluster.stdout.take().unwrap().into_owned_fd().unwrap());
    let servers: Value = serde_json::from_str(&BufReader::new(output).lines().next().unwrap().unwrap()).unwrap();
    let (_, port) = servers[0]["grpc"].as_str().unwrap().split_once(':').unwrap();

    let ca = dir.path().join("operator/ca.pem");
    let token_file = dir.path().join("token");
    let mut mint = quorate_command();
    mint.args(["token", "mint", "--key", "operator/local.key", "--subject", "alice", "--tenant", "shop"]);
    std::fs::write(&token_file, mint.current_dir(&dir).output().unwrap().stdout).unwrap();

    // A certificate has host names and IP addresses in different forms.
    let addresses = ["127.0.0.1", "localhost"].map(|host| format!("https://{host}:{port}"));
    for (round, address) in addresses.iter().enumerate() {
        let counter = format!("/counter-{round}");
        let client = Client::builder().addresses([address]).tls(Tls::new().ca_file(&ca)).token_file(&token_file);
        let client = client.request_timeout(WAIT_MAX).build();
        client.create(&counter, "0").await.unwrap();
        for (name, options) in PROGRAMS {
            let mut command =
                Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../../clients/{name}/contender")));
            command.args(options).arg(address).env("CA_FILE", &ca).env("TOKEN_FILE", &token_file);
            let (lines, mut incoming) = mpsc::unbounded_channel();
            let mut program = Program::spawn(0, command, lines);
            program.send(&json!({"op": "turns", "lock": "/lock", "counter": counter, "count": 1}));
            program.close_input();
            let (_, line) = wait::on("a turn", incoming.recv()).await.unwrap();
            assert!(line["token"].is_number(), "{name} {options:?} at {address}: {line}");
            program.wait_for_success();
        }
        let count = client.get(&counter).consistency(Consistency::Linearizable).await.unwrap().data.unwrap();
        assert_eq!(count, PROGRAMS.len().to_string());
    }
}
