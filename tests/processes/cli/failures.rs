//! Failures: stable exit codes for scripts, and messages with a remedy.

use std::net::TcpListener;
use std::process::Command;

use quorate_tests::harness::{Server, free_address, wait_for_exit};
use serde_json::{Value, json};

use super::{Cli, RunningCommand};

#[test]
fn failures_have_exit_codes_and_remedies() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "-p", "/app/below"]);
    let exists = "quorate: /app: the znode exists already\n  \
                  change it with `set`, or append a number to the name with `create -s`\n";
    cli.run_failing(&["create", "/app"], 4, exists);
    let orphan = "quorate: /no/parent: its parent /no does not exist\n  \
                  create the parent first, or use `create --parents`\n";
    cli.run_failing(&["create", "/no/parent"], 3, orphan);
    let parent = "quorate: /app: it still has children (1): delete them first, or the whole subtree\n  \
                  delete its descendants, too, with `deleteall`\n";
    cli.run_failing(&["delete", "/app"], 4, parent);
    for read in ["get", "ls", "stat", "getAcl", "tree", "export"] {
        let output = cli.run(&[read, "/nothing"]);
        assert_eq!((output.code, output.stdout.as_str()), (3, ""), "{read}: {output:?}");
        assert!(output.stderr.starts_with("quorate: /nothing: there is no such znode"), "{read}: {output:?}");
    }
    for path in ["relative", "/a//b", "/a/../b", "/trailing/"] {
        let output = cli.run(&["get", path]);
        assert_eq!((output.code, output.stderr.starts_with("quorate: ")), (2, true), "{path}: {output:?}");
    }
    let large = cli.run_with(&["set", "/app", "-"], &vec![b'x'; 1_048_488]);
    assert_eq!(large.code, 1, "{large:?}");
    assert!(large.stderr.contains("1048487"), "the limit is not in the message: {large:?}");
}

#[test]
fn json_output_has_json_errors() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let error = |arguments: &[&str], code: i32| {
        let output = cli.run(&[&["--output", "json"], arguments].concat());
        assert_eq!((output.code, output.stdout.as_str()), (code, ""), "{arguments:?}: {output:?}");
        serde_json::from_str::<Value>(&output.stderr).unwrap()["error"].clone()
    };
    let missing = error(&["delete", "/nothing"], 3);
    assert_eq!((&missing["reason"], &missing["path"]), (&json!("NO_NODE"), &json!("/nothing")));
    assert_eq!(missing["maybe_applied"], json!(false));
    assert_eq!(error(&["create", "/"], 4)["reason"], json!("NODE_EXISTS"));
    assert_eq!(error(&["set", "/"], 2)["reason"], json!("USAGE"));
    assert_eq!(error(&["import", "/nowhere"], 1)["reason"], json!("FAILED"));
}

#[test]
fn refused_connections_and_timeouts_have_different_exit_codes() {
    let unused = free_address();
    let output = Cli::at(&unused.to_string()).run(&["get", "/"]);
    assert_eq!(output.code, 6, "{output:?}");
    assert!(
        output.stderr.contains(
            "check the address of the gRPC API (default port: 7181), and set it with --server or QUORATE_SERVER"
        ),
        "{output:?}"
    );

    // This listener never accepts a connection.
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let output = Cli::at(&silent.local_addr().unwrap().to_string()).run(&["--timeout", "300ms", "get", "/"]);
    assert_eq!(output.code, 7, "{output:?}");
    assert!(output.stderr.contains("wait longer with --timeout"), "{output:?}");

    // The HTTP API responds at once with the port of the gRPC API, so the exit code is not that of a timeout.
    let server = Server::start();
    let output = Cli::at(server.address("http")).run(&["get", "/"]);
    let (_, port) = server.address("grpc").rsplit_once(':').unwrap();
    assert_eq!(output.code, 6, "{output:?}");
    assert!(output.stderr.contains(&format!("the gRPC API of this server has the port {port}")), "{output:?}");

    // One reachable server is enough.
    let both = format!("{unused},{}", server.address("grpc"));
    assert_eq!(Cli::at(&both).run_ok(&["ls"]), "zookeeper\n");
    // A command starts with a random server. If this server does not respond, the command tries the other server before
    // the timeout.
    let cli = Cli::at(&format!("{},{}", silent.local_addr().unwrap(), server.address("grpc")));
    let running = [(); 4].map(|()| cli.start(&["ls"]));
    for output in running.map(RunningCommand::wait) {
        assert_eq!((output.code, output.stdout.as_str()), (0, "zookeeper\n"), "{output:?}");
    }
    // `--server` replaces the address in `QUORATE_SERVER`.
    assert_eq!(Cli::at(&unused.to_string()).run_ok(&["--server", server.address("grpc"), "ls"]), "zookeeper\n");
}

#[test]
fn command_exits_at_its_timeout_while_the_token_file_blocks() {
    let server = Server::start();
    let dir = tempfile::tempdir().unwrap();
    let pipe = dir.path().join("token");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let arguments = ["--timeout", "300ms", "--token-file", pipe.to_str().unwrap(), "get", "/"];
    let mut command = Cli::of(&server).start(&arguments);
    wait_for_exit(&mut command.child);
    let output = command.wait();
    assert_eq!(output.code, 7, "{output:?}");
}
