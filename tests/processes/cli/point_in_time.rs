//! Point-in-time recovery: `restore --log` and `snapshot replay` rebuild an earlier state from a server's log.

use std::process::Command;

use quorate_tests::harness::{Server, ServerOptions, wait};

use super::{Cli, parse_zxid, program, run_to_end};

/// A server, and a directory for backups.
struct Fixture {
    server: Server,
    cli: Cli,
    dir: tempfile::TempDir,
}

impl Fixture {
    fn start(arguments: &[&str]) -> Fixture {
        let arguments = arguments.iter().map(|argument| (*argument).to_owned()).collect();
        let server = Server::start_with(ServerOptions { arguments, ..ServerOptions::default() });
        Fixture { cli: Cli::of(&server), server, dir: tempfile::tempdir().unwrap() }
    }

    /// The path of a file in the directory for backups.
    fn file(&self, name: &str) -> String {
        self.dir.path().join(name).to_str().unwrap().to_owned()
    }

    fn data_dir(&self) -> String {
        self.server.data_dir().to_str().unwrap().to_owned()
    }

    /// All znodes with their data and stats.
    fn tree(&self) -> String {
        // The first line has the zxid of the export.
        self.cli.run_ok(&["export", "/"]).lines().skip(1).map(|line| format!("{line}\n")).collect()
    }

    fn last_zxid(&self) -> u64 {
        parse_zxid(&self.cli.json(&["status"])["zxid"])
    }

    /// Runs a command without a server's address. It must fail with this message.
    #[track_caller]
    fn run_failing(&self, arguments: &[&str], message: &str) {
        let output = run_to_end(program(arguments), b"");
        assert_eq!(
            (output.code, output.stderr.as_str()),
            (1, format!("quorate: {message}\n").as_str()),
            "{arguments:?}"
        );
    }
}

#[test]
fn backup_and_log_restore_the_state_before_a_mistake() {
    let fixture = Fixture::start(&[]);
    let cli = &fixture.cli;
    let backup = fixture.file("backup");
    let log = fixture.data_dir();
    cli.run_ok(&["create", "-p", "/app/config", "1"]);
    cli.run_ok(&["backup", &backup]);
    cli.run_ok(&["set", "/app/config", "2"]);
    cli.run_ok(&["create", "-s", "/app/job-", "work"]);
    cli.run_ok(&["setAcl", "/app/config", "world:anyone:cdrwa"]);
    let before = fixture.tree();
    let expected = fixture.file("expected");
    let digest = cli.json(&["backup", &expected])["digest"].clone();
    let mistake = format!("{:#x}", fixture.last_zxid() + 1);
    cli.run_ok(&["deleteall", "/app", "--yes"]);
    cli.run_ok(&["create", "/later"]);

    let rebuilt = fixture.file("rebuilt");
    let replay = ["snapshot", "replay", &backup, "--log", &log, "--before", &mistake, "--out", &rebuilt];
    let replayed = cli.json(&replay);
    assert_eq!(replayed["digest"], digest, "the rebuilt state differs from the state before the mistake");
    assert_eq!(replayed["without"]["zxid"], mistake.as_str());
    assert_eq!(std::fs::read(&rebuilt).unwrap(), std::fs::read(&expected).unwrap(), "the rebuilt backup differs");
    fixture.run_failing(&replay, &format!("{rebuilt} exists; --force replaces it"));

    let restored = cli.json(&["restore", &backup, "--log", &log, "--before", &mistake, "--yes"]);
    assert_eq!((&restored["digest"], &restored["without"]), (&digest, &replayed["without"]));
    assert_eq!(fixture.tree(), before);

    // The restore can be undone in the same way.
    let restored_zxid = restored["restored_zxid"].as_str().unwrap();
    cli.run_ok(&["restore", "--log", &log, "--before", restored_zxid, "--yes"]);
    assert_eq!(cli.run_ok(&["ls", "/"]), "later\nzookeeper\n");
}

#[test]
fn interrupted_replay_leaves_no_file() {
    let fixture = Fixture::start(&[]);
    let log = fixture.data_dir();
    let pipe = fixture.file("pipe");
    let out = fixture.file("out");
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    // The replay waits for a backup in the pipe.
    let replay = fixture.cli.start(&["snapshot", "replay", &pipe, "--log", &log, "--out", &out]);
    let files = || std::fs::read_dir(fixture.dir.path()).unwrap().count();
    wait::until_blocking("the partial file", || files() == 2);
    replay.terminate();
    let output = replay.wait();
    assert_eq!((output.code, output.stderr.as_str()), (1, "quorate: interrupted: nothing was written\n"));
    assert_eq!(files(), 1, "a partial file remains");
}

#[test]
fn data_directory_restores_earlier_states_without_a_backup() {
    let mut fixture = Fixture::start(&[]);
    fixture.cli.run_ok(&["create", "/a", "1"]);
    let before = fixture.tree();
    let zxid_before = fixture.last_zxid();
    // A backup also leaves a snapshot in the data directory.
    fixture.cli.run_ok(&["backup", &fixture.file("unused")]);
    let created = fixture.cli.json(&["create", "/b"]);
    fixture.cli.run_ok(&["delete", "/a"]);
    let copy = fixture.file("copy");
    fixture.server.stop();
    assert!(Command::new("cp").args(["-r", &fixture.data_dir(), &copy]).status().unwrap().success());

    fixture.server.restart();
    fixture.cli = Cli::of(&fixture.server);
    let to = format!("{zxid_before:#x}");
    fixture.cli.run_ok(&["restore", "--log", &copy, "--to", &to, "--yes"]);
    assert_eq!(fixture.tree(), before);
    let time = created["stat"]["ctime"].as_str().unwrap();
    let restored = fixture.cli.json(&["restore", "--log", &copy, "--to-time", time, "--yes"]);
    assert_eq!(restored["with"]["changes"][0]["path"], "/b");
    assert_eq!(restored["without"]["changes"][0]["path"], "/a");
    assert_eq!(fixture.cli.run_ok(&["ls", "/"]), "a\nb\nzookeeper\n");
    // The log reaches back to the empty tree.
    let restored = fixture.cli.json(&["restore", "--log", &copy, "--to", "0x0", "--yes"]);
    assert_eq!(restored["from"], "an empty tree");
    assert_eq!(fixture.cli.run_ok(&["ls", "/"]), "zookeeper\n");
}

#[test]
fn states_that_the_log_cannot_rebuild_are_refused() {
    let fixture = Fixture::start(&["--segment-bytes", "1MiB", "--snapshot-bytes", "1MiB"]);
    let cli = &fixture.cli;
    let old = fixture.file("old");
    let log = fixture.data_dir();
    let out = fixture.file("out");
    cli.run_ok(&["create", "/a"]);
    cli.run_ok(&["backup", &old]);
    let replay = |options: &[&str], message: &str| {
        fixture.run_failing(&[&["snapshot", "replay", "--log", &log, "--out", &out], options].concat(), message);
    };
    replay(
        &["--to", "0x100000009"],
        &format!("{log}: the log ends with 0x100000002; another server's log may reach 0x100000009"),
    );
    let missing = |zxid| format!("txn {zxid} is not in the log: see `quorate log dump`");
    replay(&["--before", "0x1"], &missing("0x1"));
    replay(&["--to", "0x5"], &missing("0x5"));
    let other = Server::start();
    let other_log = other.data_dir().to_str().unwrap().to_owned();
    fixture.run_failing(
        &["snapshot", "replay", &old, "--log", &other_log, "--out", &out],
        &format!("{old} and the log in {other_log} belong to different ensembles"),
    );

    // The server purges the start of its log when it has newer snapshots. The old backup ends with 0x100000002.
    let large = "x".repeat(900_000);
    wait::until_blocking("a purge of the log", || {
        assert_eq!(cli.run_with(&["create", "-s", "/large-", "-"], large.as_bytes()).code, 0);
        parse_zxid(&cli.json(&["log", "dump", &log, "-n", "1"])["zxid"]) > 0x1_0000_0003
    });
    let output = run_to_end(program(&["snapshot", "replay", &old, "--log", &log, "--out", &out]), b"");
    let gap =
        format!("there is a gap between {old}, which ends with 0x100000002, and the log in {log}, which begins after");
    assert!(output.code == 1 && output.stderr.contains(&gap), "{output:?}");
    let output = run_to_end(program(&["snapshot", "replay", "--log", &log, "--out", &out, "--to", "0x100000001"]), b"");
    let reach = format!("quorate: {log} reaches back to 0x");
    assert!(output.code == 1 && output.stderr.starts_with(&reach), "{output:?}");
    assert!(!std::fs::exists(&out).unwrap(), "a failed replay has written a file");
    // The server's own snapshots and log rebuild its current state.
    assert_eq!(
        cli.json(&["snapshot", "replay", "--log", &log, "--out", &out])["digest"],
        cli.json(&["status"])["digest"]
    );
}
