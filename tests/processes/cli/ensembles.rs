//! Commands for ensembles, such as `members` and `reconfig`, and commands while servers do not respond.

use quorate_tests::harness::{Ensemble, EnsembleOptions, ServerOptions, free_address, wait};

use super::*;

#[test]
fn command_passes_a_server_that_hangs() {
    let hanging = Server::start();
    let working = Server::start();
    hanging.pause();
    // The order is random, so the address of the hanging server comes first in 3 of 4 commands.
    let cli = Cli::at(&[&hanging, &hanging, &hanging, &working].map(|server| server.address("grpc")).join(","));
    // No time limit ends an attempt.
    for command in [(); 6].map(|()| cli.start(&["--timeout", "600m", "get", "/"])) {
        assert_eq!(command.wait().code, 0);
    }
    hanging.resume();
}

#[test]
fn standalone_server_is_an_ensemble_of_one() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let shown = cli.run(&["--output", "json", "members"]);
    let members: Value = serde_json::from_str(&shown.stdout).unwrap_or_else(|error| panic!("{error}: {shown:?}"));
    assert_eq!((&members["leader_id"], &members["quorum"], &members["version"]), (&1.into(), &1.into(), &"0x0".into()));
    let [member] = &members["members"].as_array().unwrap()[..] else { panic!("{members}") };
    assert_eq!((&member["server_id"], &member["role"], &member["lag_ms"]), (&1.into(), &"leading".into(), &0.into()));
    let text = cli.run(&["members"]);
    assert!(text.stdout.contains("server 1 leads; a quorum is 1 voter; configuration 0x0"), "{text:?}");

    assert_eq!(cli.run_ok(&["config"]), "1=participant\n# version=0x0\n");
    let member = serde_json::json!({"server_id": 1, "membership": "participant", "addresses": null});
    assert_eq!(cli.json(&["config"]), serde_json::json!({"version": "0x0", "members": [member]}));
    let version = env!("CARGO_PKG_VERSION");
    assert_eq!(cli.run_ok(&["version"]), format!("client {version}\nserver {version} (server 1)\n"));
    // Without a server, the command still prints its own version.
    let without_server = Cli::at(&free_address().to_string()).run(&["version"]);
    assert_eq!((without_server.code, without_server.stdout), (6, format!("client {version}\n")));

    // Requests whose result is the current state succeed, and change nothing.
    let unchanged = cli.run(&["reconfig", "--add", "1=participant", "--remove", "9"]);
    assert_eq!((unchanged.code, unchanged.stdout.as_str()), (0, "configuration 0x0\n1=participant\n"), "{unchanged:?}");
    let transferred = cli.run(&["transfer-leadership", "1"]);
    assert_eq!((transferred.code, transferred.stdout.as_str()), (0, "server 1 leads\n"), "{transferred:?}");
}

#[test]
fn refused_changes_have_a_reason_and_an_exit_code() {
    let server = Server::start();
    let cli = Cli::of(&server);
    for (line, code, message) in [
        ("reconfig --remove 1", 2, "the new configuration has no voter"),
        ("reconfig --add 2=127.0.0.1:1", 4, "this server runs alone"),
        ("reconfig --add 2=127.0.0.1:1:observer", 4, "this server runs alone"),
        ("reconfig -add 2=observer", 3, "the ensemble has no server 2"),
        ("reconfig -remove 1 -v 7", 4, "expected version 0x7 of the configuration, found 0x0"),
        ("reconfig", 2, "no changes are given"),
        ("reconfig -frobnicate", 2, "unknown option"),
        ("reconfig --file /nonexistent/members", 1, "/nonexistent/members"),
        ("transfer-leadership", 4, "no other voter"),
        ("transfer-leadership 2", 3, "the ensemble has no server 2"),
    ] {
        let output = cli.run(&line.split(' ').collect::<Vec<_>>());
        assert_eq!(output.code, code, "{line}: {output:?}");
        assert!(output.stderr.contains(message) && output.stdout.is_empty(), "{line}: {output:?}");
    }
}

#[test]
fn unenforced_hard_limits_are_reported() {
    let arguments = ["--enforce-quotas", "false"].map(str::to_owned).into();
    let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
    let cli = Cli::of(&server);
    cli.run_lines(&["create /app", "setquota -N 9 /app"]);
    let text = cli.run_ok(&["listquota", "/app"]);
    assert!(text.contains("\n  hard limits are not enforced: set enforce_quotas "), "{text}");
    assert_eq!(cli.json(&["listquota", "/app"])["hard_limits_enforced"], false);
}

#[tokio::test]
async fn missing_quorum_is_reported() {
    let ensemble = Ensemble::start_with(EnsembleOptions { is_impatient: true, ..EnsembleOptions::default() });
    ensemble.wait_until_serving(&[1, 2, 3]).await;
    let leader = ensemble.leader().await;
    for other in ensemble.others(leader) {
        ensemble.server(other).pause();
    }
    let cli = Cli::at(ensemble.server(leader).address("grpc"));
    wait::until("the loss of the quorum", async || ensemble.status(leader).await.is_some_and(|status| !status.serving))
        .await;
    let output = cli.run(&["--timeout", "3s", "set", "/", "x"]);
    assert_eq!(output.code, 6, "{output:?}");
    // The text is from the response of the server, or from its status if the request has timed out.
    let texts =
        ["the ensemble has no quorum\n", "this server has no leader at the moment and no connection to server "];
    assert!(texts.iter().any(|text| output.stderr.starts_with(&format!("quorate: {text}"))), "{output:?}");
}
