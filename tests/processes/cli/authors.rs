//! The authors of transactions, in `history`, its HTTP API and `log dump`.

use std::time::Duration;

use quorate_client::{CallOptions, CreateMode, Membership};
use quorate_tests::harness::{Ensemble, EnsembleOptions, Server, ServerOptions, wait};
use serde_json::json;

use super::terminal::{Terminal, check, client_of};
use crate::security::auth_files::AuthFiles;

const SETTING: &str = "--record-authors";

/// The authors of the changes of `/a`, oldest first.
fn authors(it: &Terminal) -> Vec<String> {
    let history = it.ok("history -R /a");
    Vec::from_iter(history.lines().rev().filter_map(|line| Some(line.split_once(" author=")?.1.to_owned())))
}

#[tokio::test]
async fn all_servers_name_the_same_authors_also_after_a_restart() {
    let arguments = vec![SETTING.to_owned()];
    let mut ensemble = Ensemble::start_with(EnsembleOptions { arguments, ..EnsembleOptions::default() });
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let leader = ensemble.leader().await;
    let follower = ensemble.server(ensemble.others(leader)[0]);
    let it = Terminal::of(follower);
    std::fs::write(it.dir.path().join("password"), "ann:sesame").unwrap();
    it.all_ok(&["create /a", "set /a x --password-file password", "create -t 1ms /a/lease"]);
    let client = client_of(follower);
    wait::until("the lease to expire", async || client.exists("/a/lease").await.unwrap().stat.is_none()).await;
    let session = client.open_raw(Duration::from_secs(4)).await.unwrap().credential;
    let options = CallOptions { session: Some(session), ..CallOptions::default() };
    client.create("/a/member", "").mode(CreateMode::Ephemeral).options(options).await.unwrap();
    wait::until("the session to expire", async || client.exists("/a/member").await.unwrap().stat.is_none()).await;

    let expected = ["anonymous", r#""digest:ann" (unverified)"#, "anonymous", "expiry", "anonymous", "expiry"];
    for id in 1..=3 {
        assert_eq!(authors(&Terminal::of(ensemble.server(id))), expected, "server {id}");
    }
    for id in 1..=3 {
        ensemble.kill(id);
    }
    for id in 1..=3 {
        ensemble.restart(id);
    }
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    for id in 1..=3 {
        let it = Terminal::of(ensemble.server(id));
        assert_eq!(authors(&it), expected, "server {id}");
        let dump = it.ok("log dump data --path /a");
        assert!(dump.contains(r#"by "digest:ann" (unverified): set /a"#), "{dump}");
        assert!(dump.contains("by expiry: delete /a/lease"), "{dump}");
    }
    let history = ensemble.server(1).rest().get("/v1/history/a").await.unwrap().json();
    assert_eq!(history["changes"][0]["author"], json!({ "kind": "unverified", "identity": "digest:ann" }));
}

#[tokio::test]
async fn new_member_that_has_not_started_does_not_interrupt_the_authors() {
    let arguments = vec![SETTING.to_owned()];
    let ensemble = Ensemble::start_with(EnsembleOptions { arguments, spares: 1, ..EnsembleOptions::default() });
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let it = Terminal::of(ensemble.server(1));
    it.ok("create /a");
    let client = client_of(ensemble.server(1));
    client.reconfigure().add(ensemble.spec(4, Membership::Observer)).await.unwrap();
    // The leader checks the support among its periodic tasks, which also let this znode expire.
    it.ok("create -t 1ms /a/lease");
    wait::until("the lease to expire", async || client.exists("/a/lease").await.unwrap().stat.is_none()).await;
    assert_eq!(authors(&it), ["anonymous", "anonymous", "expiry"]);
}

#[test]
fn log_has_the_subject_of_a_token_and_not_the_token() {
    let files = AuthFiles::create();
    let arguments = [files.server_arguments(), vec![SETTING.to_owned()]].concat();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let ann = Terminal::with_token(&server, &files, "ann --scope super");
    ann.all_ok(&["create /a", "set /a x"]);
    assert_eq!(authors(&ann), [r#""jwt:local/ann""#; 2]);
    let dump = ann.ok("log dump data --output json");
    assert!(dump.contains("local/ann") && !dump.contains(&ann.token), "{dump}");
}

#[test]
fn history_says_when_authors_are_off() {
    let arguments = vec![format!("{SETTING}=false")];
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let it = Terminal::of(&server);
    it.ok("create /a");
    assert!(!check(it.run("history /a"), 0, "`record_authors`").contains("author"));
    assert!(!it.ok("log dump data").contains(" by "));
}

#[test]
fn token_inspect_at_a_terminal_takes_the_own_token_or_asks_for_one() {
    let server = Server::start();
    let ann = Terminal::with_token(&server, &AuthFiles::create(), "ann");
    let shown = ann.show("token inspect", "");
    assert!(shown.contains(r#""sub": "ann""#), "{shown}");
    let bob = Terminal::with_token(&server, &AuthFiles::create(), "bob");
    let shown = bob.show("token inspect", &ann.token);
    assert!(shown.contains(r#""sub": "ann""#), "{shown}");
    let shown = bob.show("token inspect", &format!("\n{}", ann.token));
    assert!(shown.contains(r#""sub": "ann""#), "{shown}");
    let shown = Terminal::of(&server).show("token inspect", &format!("\n{}", ann.token));
    assert!(shown.contains("Paste a token") && shown.contains(r#""sub": "ann""#), "{shown}");
}
