//! The commands for programs without a client: `lock --try`, `elect --observe`, `watch --exec` and `register`.

use std::fs;
use std::io::{BufRead as _, BufReader};

use quorate_client::Client;
use quorate_client::recipes::Services;
use quorate_tests::harness::{Server, ServerOptions, is_running, server_binary, wait};
use serde_json::{Value, json};

use super::locks::check_exit;
use super::{Cli, RunningCommand};

const INSTANCE: &str = "/services/web/a";

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// Starts a server with a short history.
fn start_with_short_history() -> Server {
    let arguments = ["--history-bytes", "16KiB"].map(str::to_owned).to_vec();
    Server::start_with(ServerOptions { arguments, ..ServerOptions::default() })
}

/// Starts `quorate` with a script as its command. In the script, `$0` is `quorate`.
fn start_script(cli: &Cli, arguments: &[&str], script: &str) -> RunningCommand {
    RunningCommand::start(cli.command(arguments).args(["--exec", "--", "sh", "-c", script]).arg(server_binary()))
}

fn is_registered(cli: &Cli) -> bool {
    let output = cli.run(&["stat", INSTANCE]);
    assert!([0, 3].contains(&output.code), "{output:?}");
    output.code == 0
}

#[test]
fn try_takes_only_a_free_lock() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let mut holders = ["lock /r -s --try", "lock /w --try"].map(|line| cli.start(&words(line)));
    assert!(holders.iter_mut().all(|holder| holder.next_line().contains("/_c_")));
    for free in ["lock /a --wait 0s", "lock /r -s --try", "elect /a --try"] {
        assert_eq!(cli.run_ok(&words(&format!("{free} --exec -- echo ran"))), "ran\n");
    }
    for (path, options) in [("/r", "--try"), ("/w", "--wait 0s"), ("/w", "-s --try")] {
        let line = format!("lock {path} {options} --exec -- echo ran");
        cli.run_failing(&words(&line), 7, &format!("quorate: the lock {path} is not free\n"));
        assert_eq!(cli.run_ok(&["ls", path]).lines().count(), 1);
    }
    let script = "$0 delete $QUORATE_FENCING_PATH; sleep 60";
    check_exit(start_script(&cli, &words("lock /a -s --try --chroot /app"), script), 8, "was lost");
}

#[test]
fn observer_prints_each_leader_once() {
    let mut server = Server::start();
    let cli = Cli::of(&server);
    let mut observer = cli.start(&words("elect /e --observe"));
    assert_eq!(observer.next_line(), "");
    let token_of = |leader: &mut RunningCommand| words(&leader.next_line())[1].to_owned();
    let mut first = cli.start(&words("elect /e --data a:1 --session-timeout 300s"));
    let token = token_of(&mut first);
    assert_eq!(observer.next_line(), format!("{token} a:1"));
    server.kill();
    server.restart();
    let mut second = cli.start(&words("elect /e --data two\nlines"));
    let ask = || cli.json(&words("elect /e --observe -n 1"));
    wait::until_blocking("the candidate", || ask()["waiting"] == 1);
    assert_eq!(ask()["holders"][0]["token"], token);
    cli.run_ok(&["delete", ask()["holders"][0]["path"].as_str().unwrap()]);
    assert_eq!(observer.next_line(), format!(r#"{} "two\nlines""#, token_of(&mut second)));
    second.terminate();
    assert_eq!(observer.next_line(), "");
}

/// Reads the input that a run has printed, up to an empty line. Returns the data by path.
fn next_state(watching: &mut RunningCommand) -> Value {
    let lines = std::iter::repeat_with(|| watching.next_line()).take_while(|line| !line.is_empty());
    let znodes = lines.map(|line| serde_json::from_str::<Value>(&line).unwrap());
    znodes.map(|znode| (znode["path"].as_str().unwrap().to_owned(), znode["data"].clone())).collect()
}

#[test]
fn command_runs_with_combined_changes_also_after_a_compaction() {
    let mut server = start_with_short_history();
    let cli = Cli::of(&server);
    let script = "cat; echo; until $0 stat /go >/dev/null 2>&1; do sleep 0.1; done; exit 3";
    let mut watching = start_script(&cli, &words("watch -R /app"), script);
    assert_eq!(next_state(&mut watching), json!({}));
    cli.run_lines(&["create /app 0", "create /app/a 1", "set /app/a 2", "create /app/b 3"]);
    cli.run_ok(&["create", "/go"]);
    assert_eq!(next_state(&mut watching), json!({"/app": "0", "/app/a": "2", "/app/b": "3"}));
    (0..2).for_each(|_| watching.wait_for_message("exit code 3"));
    // The same data again is no change.
    cli.run_ok(&words("set /app/a 2"));
    let position = cli.json(&["sync"]);
    watching.signal("STOP");
    server.kill();
    server.restart();
    let filler = format!("set /go {}", "x".repeat(8_000));
    cli.run_lines(&["delete /app/b", &filler, &filler, &filler, &filler]);
    check_exit(cli.start(&["watch", "/app/b", "--from", position["zxid"].as_str().unwrap()]), 1, "use --initial");
    watching.signal("CONT");
    assert_eq!(next_state(&mut watching), json!({"/app": "0", "/app/a": "2"}));
    watching.wait_for_message("exit code 3");
    watching.terminate();
    assert_eq!(check_exit(watching, 0, "").stdout, "");
}

#[test]
fn failed_command_is_repeated_until_it_succeeds() {
    let mut server = Server::start();
    let cli = Cli::of(&server);
    let dir = tempfile::tempdir().unwrap();
    cli.run_ok(&words("create /app 1"));
    let line = format!("watch /app --exec-retry 10ms --state-file {}/state", dir.path().display());
    let fails_once = format!("! mkdir {}/failed 2>/dev/null; code=$?; cat; echo; exit $code", dir.path().display());
    let mut watching = start_script(&cli, &words(&line), &fails_once);
    (0..2).for_each(|_| assert_eq!(next_state(&mut watching), json!({"/app": "1"})));
    cli.run_ok(&words("set /app 2"));
    assert_eq!(next_state(&mut watching), json!({"/app": "2"}));
    server.kill();
    fs::remove_dir(dir.path().join("failed")).unwrap();
    let mut from_file = start_script(&cli, &words(&line), &fails_once);
    (0..2).for_each(|_| assert_eq!(next_state(&mut from_file), json!({"/app": "2"})));
}

#[test]
fn watching_command_gets_signals_and_need_not_read_its_input() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_lines(&[&format!("create /app {}", "x".repeat(500_000)), "create /app/child"]);
    let mut reading = start_script(&cli, &words("watch /app"), "cat; echo end");
    assert_eq!(serde_json::from_str::<Value>(&reading.next_line()).unwrap(), cli.json(&words("get /app")));
    assert_eq!(reading.next_line(), "end");
    for script in ["echo ran; exec sleep 60", "exec <&-; echo ran; exec sleep 60"] {
        let mut watching = start_script(&cli, &words("watch /app"), script);
        assert_eq!(watching.next_line(), "ran");
        watching.terminate();
        check_exit(watching, 128 + 15, "");
    }
    check_exit(cli.start(&words("watch /app --exec -- /nonexistent/program")), 127, "cannot run");
}

#[test]
fn state_file_overwrites_nothing_else_and_need_not_be_writable() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let dir = tempfile::tempdir().unwrap();
    cli.run_ok(&words("create /app 1"));
    let file = dir.path().join("state");
    let start = || start_script(&cli, &["watch", "/app", "--state-file", file.to_str().unwrap()], "cat; echo");
    for other in [&b"port = 80\n"[..], br#"{"path": "/apple"}"#, br#"{"path": "/app", "da"#, b"\xff\0"] {
        fs::write(&file, other).unwrap();
        assert_eq!(check_exit(start(), 2, "is not a state of /app").stdout, "");
        assert_eq!(fs::read(&file).unwrap(), other);
    }
    fs::write(&file, "").unwrap();
    let mut watching = start();
    assert_eq!(next_state(&mut watching), json!({"/app": "1"}));
    let saved = fs::read(&file).unwrap();
    // This also keeps root from writing.
    fs::create_dir(file.with_extension("partial")).unwrap();
    cli.run_ok(&words("set /app 2"));
    assert_eq!(next_state(&mut watching), json!({"/app": "2"}));
    watching.wait_for_message("cannot save the state");
    assert_eq!(fs::read(&file).unwrap(), saved);
}

#[tokio::test]
async fn service_is_registered_while_it_is_healthy() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let dir = tempfile::tempdir().unwrap();
    let health = dir.path().join("healthy");
    let check = format!("echo hidden; test -e {}", health.display());
    let script = "trap 'echo reloaded' USR1; trap '$0 ls /services/web 2>/dev/null; exit 9' TERM; echo up; \
                  while :; do sleep 0.1; done";
    let arguments = ["register", INSTANCE, "--data", "a:80", "--check", &check, "--check-interval", "100ms"];
    let mut service = start_script(&cli, &arguments, script);
    assert_eq!(service.next_line(), "up");
    for _ in 0..2 {
        let _ = fs::remove_file(&health);
        service.wait_for_message("is not registered: the check ended with exit code 1");
        assert!(!is_registered(&cli));
        fs::write(&health, "").unwrap();
        service.wait_for_message("quorate: registered");
    }
    service.signal("USR1");
    assert_eq!(service.next_line(), "reloaded");
    let client = Client::builder().addresses([server.address("grpc")]).build();
    let instances = Services::new(&client, "/services").follow("web");
    instances.ready().await.unwrap();
    let instance = instances.round_robin().unwrap();
    assert_eq!(instance.data, Some("a:80".into()));
    client.end_session(instance.stat.ephemeral_owner).await.unwrap();
    service.wait_for_message("quorate: registered");
    assert!(is_registered(&cli));
    service.terminate();
    assert_eq!(check_exit(service, 9, "").stdout, "", "the command gets the signal after the withdrawal");
}

#[test]
fn instance_returns_after_an_outage_and_after_its_session_has_expired() {
    let mut server = Server::start();
    let cli = Cli::of(&server);
    server.kill();
    let mut sidecar = cli.start(&["register", INSTANCE, "--session-timeout", "2s"]);
    sidecar.wait_for_message("cannot register");
    server.restart();
    sidecar.wait_for_message("quorate: registered");
    sidecar.signal("STOP");
    wait::until_blocking("the expiry", || !is_registered(&cli));
    sidecar.signal("CONT");
    wait::until_blocking("the return", || is_registered(&cli));
    sidecar.terminate();
    check_exit(sidecar, 0, "");
    assert!(!is_registered(&cli));
}

#[test]
fn instance_ends_with_its_command_and_the_command_with_a_refusal() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let script = format!("until $0 stat {INSTANCE}; do sleep 0.1; done; exit 41");
    check_exit(start_script(&cli, &["register", INSTANCE], &script), 41, "");
    assert!(!is_registered(&cli));
    cli.run_ok(&words("create /closed x world:anyone:r"));
    check_exit(cli.start(&words("register /closed --exec -- sleep 600")), 2, "is not ephemeral");
    check_exit(cli.start(&words("register /closed/a --exec -- sleep 600")), 5, "CREATE");
}

#[test]
fn check_that_hangs_is_killed() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let check = "sleep 600 & echo $! >&2; wait";
    let mut sidecar = cli.start(&["register", INSTANCE, "--check", check, "--check-timeout", "500ms"]);
    let mut lines = BufReader::new(sidecar.child.stderr.take().unwrap()).lines();
    let pid = lines.find_map(|line| line.unwrap().parse().ok()).unwrap();
    wait::until_blocking("the end of the check", || !is_running(pid));
    assert!(!is_registered(&cli) && sidecar.child.try_wait().unwrap().is_none());
}

#[test]
fn options_that_would_have_no_effect_are_refused() {
    let server = Server::start();
    let cli = Cli::of(&server);
    for line in [
        "lock /a --try --wait 1s",
        "elect /a --observe --data me",
        "elect /a --observe --exec -- true",
        "elect /a --count 1",
        "elect /a --count 1 --try",
        "elect /a --count 1 --repeat",
        "watch /a --from 0x1 --exec -- true",
        "watch /a --data -- true",
        "register /a --check-interval 1s",
    ] {
        check_exit(cli.start(&words(line)), 2, "Usage:");
    }
    for line in ["watch /a --exec -- true", "register /a"] {
        assert_eq!(cli.run_with(&["shell"], line.as_bytes()).code, 2, "{line}");
    }
}
