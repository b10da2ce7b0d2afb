//! The commands with which a new user gets a server that requires tokens, as typed in a shell.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::process::Stdio;

use http::StatusCode;
use quorate_tests::harness::{RestClient, Server};
use serde_json::Value;

use super::{get, shell};

#[tokio::test]
async fn quick_start_leads_to_a_server_that_requires_tokens() {
    let home = tempfile::tempdir().unwrap();
    let dir = home.path();
    let created = shell(dir, "quorate token keygen local").output().unwrap();
    assert!(created.status.success(), "{created:?}");
    fs::write(dir.join("auth.toml"), "[issuer.local]\nkeys = \"local.pub\"\n").unwrap();

    let mut serve = shell(dir, "quorate serve --auth auth.toml");
    // Other tests may use the default ports.
    serve.envs(["QUORATE_HTTP", "QUORATE_GRPC", "QUORATE_ZOOKEEPER"].map(|address| (address, "127.0.0.1:0")));
    // The server also stops if this test fails.
    serve.envs([("QUORATE_PRINT_ADDRESSES", "json"), ("QUORATE_STOP_WITH_STDIN", "true")]);
    serve.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(File::create(dir.join("log")).unwrap());
    let mut server = serve.spawn().unwrap();
    let log = || fs::read_to_string(dir.join("log")).unwrap();
    let mut printed = BufReader::new(server.stdout.take().unwrap());
    let mut addresses = String::new();
    printed.read_line(&mut addresses).unwrap();
    let addresses: Value = serde_json::from_str(&addresses).unwrap_or_else(|_| panic!("no addresses: {}", log()));
    let [http, grpc] = ["http", "grpc"].map(|api| addresses[api].as_str().unwrap());

    let lines = format!(
        "export QUORATE_TOKEN=$(quorate token mint --key local.key --subject me)
         quorate protect /me
         quorate create /me/greeting hello
         curl -H \"Authorization: Bearer $QUORATE_TOKEN\" http://{http}/v1/znodes/me/greeting"
    );
    let used = shell(dir, &lines).env("QUORATE_SERVER", grpc).output().unwrap();
    assert_eq!(String::from_utf8_lossy(&used.stdout), "/me is protected\n/me/greeting\nhello", "{used:?}");
    let without_token = get(&RestClient::new(http), "/v1/znodes/me/greeting", None).await;
    assert_eq!(without_token.status, StatusCode::UNAUTHORIZED);

    drop(server.stdin.take());
    assert!(server.wait().unwrap().success(), "{}", log());
    assert_eq!(Server::find_secret(log()), None);
}
