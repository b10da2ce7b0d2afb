//! Access can be taken away after restarts, and servers can restart after access was taken away.

use std::fs;

use http::StatusCode;
use quorate_tests::harness::{Ensemble, EnsembleOptions, Server, quorate_command, wait};
use serde_json::json;

use super::issuer::Issuer;
use super::site::Site;
use super::wait_for_status;

#[tokio::test]
async fn first_revocation_works_while_a_server_is_down() {
    let issuer = Issuer::new(&["cluster:read"]);
    let arguments = issuer.server_arguments();
    let mut ensemble = Ensemble::start_with(EnsembleOptions { arguments, ..EnsembleOptions::default() });
    let leader = ensemble.leader().await;
    let followers = ensemble.others(leader);
    let remembers_features = |server: &Server| {
        fs::read_to_string(server.data_dir().join("peer-addresses.toml")).is_ok_and(|text| text.contains("features"))
    };
    for id in &followers {
        wait::until_blocking("the record of the features", || remembers_features(ensemble.server(*id)));
    }
    ensemble.wait_until_converged().await;
    (1..=3).for_each(|id| ensemble.kill(id));
    followers.iter().for_each(|id| ensemble.restart(*id));
    ensemble.wait_until_serving(&followers).await;

    let server = ensemble.server(followers[0]);
    let stolen = issuer.token_with(&json!({"sub": "victim"}));
    wait_for_status(&server.rest(), "/v1/znodes/", Some(&stolen), StatusCode::OK).await;
    let mut revoke = quorate_command();
    revoke.args(["--server", server.address("grpc"), "token", "revoke", "--subject", "test/victim"]);
    let output = revoke.env("QUORATE_TOKEN", issuer.token(&["cluster:admin"])).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    wait_for_status(&server.rest(), "/v1/znodes/", Some(&stolen), StatusCode::UNAUTHORIZED).await;
    assert!(remembers_features(server), "the features of the server that is down are forgotten");
}

#[tokio::test]
async fn server_starts_with_the_keys_that_are_left() {
    let mut site = Site::start("").await;
    let root = Site::root_claims();
    let is_accepted = async |site: &Site| site.client(&json!({})).get("/").await.is_ok();
    let has_problem = |site: &Site| site.run(&root, "quorate --output json status", 0).contains("test.pub: ");
    for (commands, is_key_left) in [
        (": > test.pub", false),
        ("rm test.pub", false),
        (r#"echo '{"keys": []}' > test.pub"#, false),
        ("sed 2d root.pub | cat - root.pub > test.pub", true),
        ("quorate token keygen new; cp new.key test.pub", false),
    ] {
        site.run(&root, commands, 0);
        site.server.kill();
        site.server.restart();
        site.root().get("/").await.unwrap();
        assert_eq!(is_accepted(&site).await, is_key_left, "{commands}");
        wait::until("the problem", async || has_problem(&site)).await;
        assert!(site.run(&root, "quorate serve --data-dir data --auth auth.toml --check", 78).contains("test.pub: "));
    }
    site.issuer.publish_key_of(&site.issuer);
    wait::until("the new key", async || is_accepted(&site).await && !has_problem(&site)).await;
}
