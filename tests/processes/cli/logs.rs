//! `log dump`: prints the log of a server, also while the server is running.

use quorate_tests::harness::Server;
use serde_json::json;

use super::{Cli, program, run_to_end};

#[test]
fn log_of_a_running_server_is_printed() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_lines(&["create -p /app/config 42", "set /app/config 430", "create /apple"]);
    let dir = server.data_dir().to_str().unwrap().to_owned();
    let dump = |options: &[&str]| {
        let output = run_to_end(program(&[&["log", "dump", &dir], options].concat()), b"");
        assert_eq!((output.code, output.stderr.lines().count()), (0, 1), "{output:?}");
        assert!(output.stderr.starts_with("-- founding 0x"), "{output:?}");
        output.stdout
    };

    let all = dump(&[]);
    // The first 59 columns have the zxid, the time and the session.
    let mut changes: Vec<&str> = all.lines().map(|line| line[59..].trim_start()).collect();
    // The first txn of an ensemble sets its timeline id, a random number.
    assert!(changes.remove(1).starts_with("txn    by server: name-timeline "), "{all}");
    let expected = [
        "marker epoch 1",
        "txn    by anonymous: create /app null; create /app/config 2 bytes",
        "txn    by anonymous: set /app/config version 1, 3 bytes",
        "txn    by anonymous: create /apple null",
    ];
    assert_eq!(changes, expected, "{all}");

    assert_eq!(dump(&["--path", "/app"]).lines().count(), 2);
    // `--path /` skips the marker and the timeline id, which change no znode.
    assert_eq!(
        dump(&["--from", "0x100000003"]),
        dump(&["--path", "/"]).lines().skip(1).fold(String::new(), |text, line| text + line + "\n")
    );
    assert_eq!(dump(&["--to", "0x100000001", "-n", "1"]).lines().count(), 1);
    let json: serde_json::Value =
        serde_json::from_str(&dump(&["--from", "0x100000003", "-n", "1", "--output", "json"])).unwrap();
    let set = json!([{"change": "set", "path": "/app/config", "detail": "version 1, 3 bytes"}]);
    assert_eq!((&json["zxid"], &json["kind"], &json["changes"]), (&json!("0x100000003"), &json!("txn"), &set));
    assert_eq!(cli.run_ok(&["get", "/app/config"]), "430", "the server does not serve after the dump");
}

#[test]
fn log_dump_refuses_directories_without_a_log_and_changes_nothing() {
    let home = tempfile::tempdir().unwrap();
    let missing = home.path().join("missing");
    let output = run_to_end(program(&["log", "dump", missing.to_str().unwrap()]), b"");
    assert_eq!(
        (output.code, output.stderr.contains("is not a directory"), missing.exists()),
        (1, true, false),
        "{output:?}"
    );
    let output = run_to_end(program(&["log", "dump", home.path().to_str().unwrap()]), b"");
    assert_eq!((output.code, output.stderr.contains("it has no meta record")), (1, true), "{output:?}");
    assert_eq!(std::fs::read_dir(home.path()).unwrap().count(), 0);
    // Only a decimal zxid may lack `0x`.
    let output = run_to_end(program(&["log", "dump", ".", "--from", "7f"]), b"");
    assert_eq!((output.code, output.stderr.contains("write it as 0x")), (2, true), "{output:?}");
}
