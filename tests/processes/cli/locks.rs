//! `lock` and `elect`: a command runs only while its lock or leadership is held, also when processes are killed.

use std::os::unix::process::ExitStatusExt as _;
use std::time::{Duration, Instant};

use quorate_tests::harness::{Faults, Server, ServerOptions, is_running, server_binary, strict, wait};

use super::{Cli, CommandOutput, RunningCommand};

/// Timeout of sessions that expire during a test. With a shorter timeout, they could expire too early on a busy
/// machine.
const SESSION_TIMEOUT: &str = "6s";

/// The znodes of the clients that hold the lock or wait for it.
fn contenders(cli: &Cli, path: &str) -> Vec<String> {
    let listed = cli.run(&["ls", path]);
    // Exit code 3: the parent does not exist.
    assert!([0, 3].contains(&listed.code), "{listed:?}");
    listed.stdout.lines().map(str::to_owned).collect()
}

/// Deletes the znode of the lock's holder, which loses the lock.
pub(super) fn take_lock_away(cli: &Cli, path: &str) {
    cli.run_ok(&["delete", &format!("{path}/{}", contenders(cli, path)[0])]);
}

/// Waits until the command exits. Checks its exit code, and that its standard error contains `stderr`.
pub(super) fn check_exit(running: RunningCommand, code: i32, stderr: &str) -> CommandOutput {
    let output = running.wait();
    assert_eq!(output.code, code, "{output:?}");
    assert!(output.stderr.contains(stderr), "no {stderr:?}: {output:?}");
    output
}

#[test]
fn command_gets_a_fencing_token_and_its_lock_is_released() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let script = "echo $QUORATE_FENCING_TOKEN $QUORATE_FENCING_PATH; exit 41";
    let run = || cli.run(&["lock", "/locks/a", "--exec", "--", "sh", "-c", script]);
    let first = run();
    let second = run();
    assert_eq!((first.code, first.stderr.as_str()), (41, ""), "{first:?}");
    let token = |output: &CommandOutput| {
        let (token, path) = output.stdout.trim().split_once(' ').unwrap();
        assert!(path.starts_with("/locks/a/_c_") && path.contains("-lock-"), "{output:?}");
        token.parse::<u64>().unwrap()
    };
    assert!(token(&first) < token(&second), "the second token is not greater: {first:?} {second:?}");
    assert_eq!(contenders(&cli, "/locks/a"), [""; 0]);

    // The command gets its arguments and standard input unchanged, and its output is not changed either.
    let output = cli.run_with(&["lock", "/locks/a", "--exec", "--", "cat", "-", "--", "/dev/null"], b"input");
    assert_eq!((output.code, output.stdout.as_str()), (0, "input"), "{output:?}");
    let output = cli.run(&["lock", "/locks/a", "--exec", "--", "sh", "-c", "kill -9 $$"]);
    assert_eq!((output.code, output.stderr.as_str()), (128 + 9, ""), "{output:?}");
    let output = cli.run(&["lock", "/locks/a", "--exec", "--", "/nonexistent/program"]);
    assert_eq!((output.code, cli.run(&["lock", "/locks/a", "--exec", "--", "/"]).code), (127, 126), "{output:?}");
    assert!(output.stderr.starts_with("quorate: cannot run /nonexistent/program: "), "{output:?}");
    assert_eq!(contenders(&cli, "/locks/a"), [""; 0]);
}

#[test]
fn waiting_client_names_the_holder_whose_session_an_operator_can_end() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let mut holder = cli.start(&["lock", "/locks/a", "--data", "host-7"]);
    holder.next_line();
    let session = cli.json(&["sessions"]);
    let id = session["session_id"].as_str().unwrap();
    let named = format!("waiting for the lock /locks/a: held by \"host-7\", session {id}, requested at 20");
    let mut waiting = cli.start(&["lock", "/locks/a"]);
    waiting.wait_for_message(&named);
    waiting.wait_for_message(&format!("`quorate sessions {id} --end`"));
    waiting.terminate();
    check_exit(waiting, 128 + 15, "");

    assert!(cli.run_ok(&["sessions", id]).contains("\n/locks/a/_c_"));
    check_exit(cli.start(&["sessions", id, "--end"]), 2, "and deleting /locks/a/_c_");
    cli.run_ok(&["sessions", id, "--end", "--yes"]);
    check_exit(holder, 8, "the lock /locks/a was lost");
    assert_eq!(contenders(&cli, "/locks/a"), [""; 0]);
    check_exit(cli.start(&["sessions", id]), 1, "is not open");
}

#[test]
fn acl_of_the_root_protects_sessions_from_other_clients_in_a_trusted_network() {
    let server = Server::start_with(ServerOptions { arguments: vec!["--insecure".to_owned()], ..Default::default() });
    let cli = Cli::of(&server);
    let mut holder = cli.start(&["lock", "/a"]);
    holder.next_line();
    cli.run_ok(&["setAcl", "/", "world:anyone:cdrw"]);
    let session = cli.json(&["sessions"]);
    let end = cli.start(&["sessions", session["session_id"].as_str().unwrap(), "--end", "--yes"]);
    check_exit(end, 5, "needs all permissions on /");
    assert_eq!(contenders(&cli, "/a").len(), 1);
}

#[test]
fn repeating_candidate_returns_after_an_operator_has_ended_its_session() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let mut leader = cli.start(&["elect", "/leaders/a"]);
    leader.next_line();
    let _candidate = cli.start(&["elect", "/leaders/a", "--repeat", "--exec", "--", "true"]);
    wait::until_blocking("the candidate", || contenders(&cli, "/leaders/a").len() == 2);
    let before = contenders(&cli, "/leaders/a");
    let sessions = cli.json_lines(&["sessions"]);
    cli.run_ok(&["sessions", sessions[1]["session_id"].as_str().unwrap(), "--end", "--yes"]);
    wait::until_blocking("its return", || contenders(&cli, "/leaders/a").iter().any(|name| !before.contains(name)));
}

#[test]
fn limit_admits_that_many_holders_and_no_exclusive_one() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let lock = |options: &str| cli.start(&format!("lock /a {options}").split(' ').collect::<Vec<_>>());
    // Simultaneous attempts do not turn each other away.
    let mut holders = [(); 3].map(|()| lock("--limit 3 --try --data early"));
    for holder in &mut holders {
        assert!(holder.next_line().starts_with("/a/leases/"));
    }
    for (options, code, message) in [
        ("--limit 3 --try", 7, "the lock /a is not free"),
        ("--limit 3 --wait 100ms", 7, "timed out"),
        ("--limit 2 --try", 7, "is not free"),
        ("--limit 4 --no-overlap", 1, ""),
        ("--try", 7, "is not free"),
        ("--shared", 1, ""),
        ("--limit 3 --shared", 2, "cannot be used with"),
        ("--limit 0", 2, "--limit"),
    ] {
        check_exit(lock(&format!("{options} --exec -- false")), code, message);
    }
    let mut waiting = lock("--limit 3 --exec -- true");
    waiting.wait_for_message("held by \"early\"");
    holders[0].terminate();
    check_exit(waiting, 0, "");
    let mut exclusive = lock("--data alone");
    holders[1].terminate();
    holders[2].terminate();
    exclusive.next_line();
    check_exit(lock("--limit 3 --try"), 7, "is not free");
}

#[test]
fn command_with_a_limit_is_stopped_when_either_of_its_znodes_is_deleted() {
    let server = Server::start();
    let cli = Cli::of(&server);
    for (directory, option) in [("/a/leases", "--no-overlap"), ("/a/leases", "--try"), ("/a", "--no-overlap")] {
        let script = "echo started; exec sleep 600";
        let mut holder = cli.start(&["lock", "/a", "--limit", "2", option, "--exec", "--", "sh", "-c", script]);
        holder.next_line();
        take_lock_away(&cli, directory);
        check_exit(holder, 8, "the lock /a was lost");
    }
}

#[test]
fn exclusive_lock_has_one_holder_and_shared_lock_has_several() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let dir = tempfile::tempdir().unwrap();
    // `mkdir` fails if another command is running.
    let script = format!("mkdir {0}/in && sleep 0.05 && rmdir {0}/in", dir.path().display());
    let start = || cli.start(&["lock", "/locks/a", "--exec", "--", "sh", "-c", &script]);
    let exclusive: Vec<RunningCommand> = (0..6).map(|_| start()).collect();
    exclusive.into_iter().for_each(|running| drop(check_exit(running, 0, "")));

    let mut shared = cli.start(&["lock", "/locks/a", "--shared"]);
    let znode = shared.next_line();
    assert!(znode.contains("__READ__"), "{znode}");
    // A second shared holder does not wait.
    assert_eq!(cli.json(&["lock", "/locks/a", "-s", "--exec", "--", "echo", "{}"]), serde_json::json!({}));
    let timed_out = cli.run(&["lock", "/locks/a", "--wait", "200ms", "--exec", "--", "true"]);
    let expected = "quorate: timed out after 200ms while waiting for the lock /locks/a\n";
    assert_eq!((timed_out.code, timed_out.stderr.as_str()), (7, expected), "{timed_out:?}");
    assert_eq!(contenders(&cli, "/locks/a").len(), 1, "the znode of a timed out client remains");

    let waiting = cli.start(&["lock", "/locks/a", "--exec", "--", "true"]);
    wait::until_blocking("a second contender", || contenders(&cli, "/locks/a").len() == 2);
    waiting.terminate();
    check_exit(waiting, 128 + 15, "interrupted while waiting for the lock /locks/a");
    shared.terminate();
    check_exit(shared, 0, "holding the lock /locks/a until interrupted\ninterrupted: gave up the lock /locks/a\n");
    assert_eq!(contenders(&cli, "/locks/a"), [""; 0]);
}

#[test]
fn signals_are_forwarded_to_the_command_and_its_children() {
    let server = Server::start();
    let cli = Cli::of(&server);
    for (signal, name) in [("USR1", "usr1"), ("HUP", "hup"), ("TERM", "term"), ("INT", "int")] {
        let script = format!("trap 'echo {name}; exit 9' {signal}; echo ready; while :; do sleep 0.02; done");
        let mut running = cli.start(&["lock", "/locks/a", "--exec", "--", "sh", "-c", &script]);
        assert_eq!(running.next_line(), "ready");
        running.signal(signal);
        let output = check_exit(running, 9, "");
        assert_eq!(output.stdout, format!("{name}\n"));
    }
    // The signal also ends `sleep`, a child of the command that would keep the output open.
    let mut running = cli.start(&["lock", "/locks/a", "--exec", "--", "sh", "-c", "echo ready; sleep 600; echo on"]);
    assert_eq!(running.next_line(), "ready");
    running.terminate();
    check_exit(running, 128 + 15, "");
}

/// A shell stops its script after Ctrl-C only if the command has died of SIGINT.
#[test]
fn interrupted_command_releases_its_lock_and_dies_of_the_signal() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let interrupt = |mut running: RunningCommand| {
        running.signal("INT");
        assert_eq!(running.child.wait().unwrap().signal(), Some(2));
    };
    let script = ["--exec", "--", "env", "--default-signal=INT", "sh", "-c", "echo ready; exec sleep 600"];
    for command in ["lock", "elect", "register", "watch"] {
        let mut running = cli.start(&[&[command, "/a"][..], &script].concat());
        assert_eq!(running.next_line(), "ready");
        if command == "lock" {
            let mut waiting = cli.start(&["lock", "/a"]);
            waiting.wait_for_message("waiting for the lock");
            interrupt(waiting);
        }
        interrupt(running);
        assert_eq!(cli.run_ok(&["getEphemerals", "--all"]), "");
        cli.run(&["delete", "/a"]);
    }
    cli.run_failing(&["lock", "/a", "--exec", "--", "sh", "-c", "exit 130"], 130, "");
}

#[test]
fn command_is_stopped_when_its_lock_is_lost() {
    let mut server = Server::start();
    let cli = Cli::of(&server);
    let start = |timeout: &str, grace: &str, script: &str| {
        let mut running = cli.start(&[
            "lock",
            "/locks/a",
            "--session-timeout",
            timeout,
            "--grace",
            grace,
            "--allow-overlap",
            "--exec",
            "--",
            "sh",
            "-c",
            script,
        ]);
        assert_eq!(running.next_line(), "ready");
        running
    };
    // The znode of the lock is deleted.
    let running =
        start("300s", "120s", "trap 'echo cleaned up; exit 3' TERM; echo ready; while :; do sleep 0.02; done");
    take_lock_away(&cli, "/locks/a");
    let output = check_exit(running, 8, "quorate: lost the lock /locks/a: stopping the command\n");
    assert_eq!(output.stdout, "cleaned up\n");
    assert!(output.stderr.contains("quorate: the lock /locks/a was lost: the guard's znode was deleted"), "{output:?}");

    // The server is killed, and the command ignores SIGTERM.
    let running = start(SESSION_TIMEOUT, "300ms", "trap '' TERM; echo ready; while :; do sleep 0.02; done");
    server.kill();
    check_exit(running, 8, "quorate: lost the lock /locks/a: stopping the command\n");
}

#[test]
fn session_timeout_has_room_for_the_grace() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let binary = server_binary().display().to_string();
    let lock = |options: &str| {
        let sessions = ["--", &binary, "sessions", "--output=json"];
        cli.run(&Vec::from_iter(["lock", "/a"].into_iter().chain(options.split_whitespace()).chain(sessions)))
    };
    for (options, timeout_ms) in [
        ("", 25_000),
        ("--grace 1s", 25_000),
        ("--grace 40s", 100_000),
        ("--grace 30s --session-timeout 60s --no-overlap", 60_000),
        ("--session-timeout 15s", 15_000),
        ("--grace 200s --allow-overlap", 10_000),
    ] {
        let output = lock(options);
        assert!(output.stdout.contains(&format!(r#""timeout_ms":{timeout_ms},"#)), "{options}: {output:?}");
    }
    for options in ["--grace 31s --session-timeout 60s", "--grace 200s"] {
        let output = lock(options);
        assert_eq!((output.code, output.stderr.contains("more than half")), (2, true), "{options}: {output:?}");
    }
}

#[test]
fn command_of_a_holder_that_hangs_is_dead_before_the_next_one_starts() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let script = "trap '' TERM; echo $$; exec sleep 600";
    let mut holder = cli.start(&["lock", "/a", "--session-timeout", SESSION_TIMEOUT, "--", "sh", "-c", script]);
    let pid = holder.next_line().parse().unwrap();
    holder.signal("STOP");
    cli.start(&["lock", "/a"]).next_line();
    assert!(!is_running(pid));
    holder.signal("CONT");
    check_exit(holder, 8, "was lost");
}

#[test]
fn command_can_clean_up_after_its_lock_is_lost_while_standard_error_is_closed() {
    let server = Server::start();
    let cli = Cli::of(&server);
    // A message of `sh` on the closed pipe would end `sh` before the trap runs.
    let script = "exec 2>/dev/null; trap 'echo cleaned up; exit 3' TERM; echo ready; while :; do sleep 0.02; done";
    let mut holder = cli.start(&["lock", "/locks/a", "--allow-overlap", "--exec", "--", "sh", "-c", script]);
    assert_eq!(holder.next_line(), "ready");
    holder.child.stderr = None;
    take_lock_away(&cli, "/locks/a");
    let output = check_exit(holder, 8, "");
    assert_eq!(output.stdout, "cleaned up\n");
}

#[test]
fn command_is_stopped_when_its_lock_is_lost_while_standard_error_is_blocked() {
    let server = Server::start();
    let cli = Cli::of(&server);
    // `yes` fills the pipe, from which this test does not read.
    let mut holder = cli.start(&["lock", "/locks/a", "--exec", "--", "sh", "-c", "yes >&2 & echo $$; wait"]);
    let pid = holder.next_line().parse().unwrap();
    take_lock_away(&cli, "/locks/a");
    wait::until_blocking("the end of the command", || !is_running(pid));
}

#[test]
fn strict_command_is_stopped_when_its_session_expired_during_a_suspension() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let dir = tempfile::tempdir().unwrap();
    for guard in [["lock", "/locks/a"], ["elect", "/leaders/a"]] {
        let faults = Faults::new(dir.path().join(guard[0]));
        let arguments = ["--session-timeout", "300s", "--exec", "--", "sh", "-c", "echo ready; exec sleep 600"];
        let mut command = cli.command(&[&guard[..], &arguments].concat());
        let mut holder = RunningCommand::start(command.envs(faults.environment()));
        assert_eq!(holder.next_line(), "ready");
        let resumed = Instant::now();
        faults.suspend(Duration::from_secs(301));
        holder.wait_for_message(": stopping the command");
        // The client looks at the clock every 100 ms, and must not need a second look.
        strict::at_most("time to notice a suspension", resumed.elapsed(), Duration::from_millis(199));
        check_exit(holder, 8, "");
    }
}

#[test]
fn command_of_a_killed_holder_ends_before_the_next_command_starts() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let start = |script| cli.start(&["lock", "/locks/a", "--session-timeout=300s", "--exec", "--", "sh", "-c", script]);
    let mut holder = start("echo $$; exec sleep 600");
    let pid = holder.next_line().parse().unwrap();
    let session = cli.json(&["sessions"]);
    let next = start("echo next");
    wait::until_blocking("a second contender", || contenders(&cli, "/locks/a").len() == 2);
    assert!(is_running(pid));
    holder.signal("KILL");
    wait::until_blocking("the end of the command", || !is_running(pid));
    assert_eq!(contenders(&cli, "/locks/a").len(), 2, "the session ended before the command");
    cli.run_ok(&["sessions", session["session_id"].as_str().unwrap(), "--end", "--yes"]);
    let output = check_exit(next, 0, "");
    assert_eq!(output.stdout, "next\n");
    wait::until_blocking("the lock to be free", || contenders(&cli, "/locks/a").is_empty());
}

#[test]
fn elect_runs_one_leader_at_a_time_and_repeats() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let arguments = ["elect", "/leaders/a", "--data"];
    let start = |name: &str, options: &[&str], script: &str| {
        cli.start(&[&arguments[..], &[name], options, &["--exec", "--", "sh", "-c", script]].concat())
    };
    let mut first = start(
        "first",
        &["--session-timeout", SESSION_TIMEOUT, "--allow-overlap"],
        "echo first leads; while :; do sleep 0.02; done",
    );
    assert_eq!(first.next_line(), "first leads");
    let leader = &contenders(&cli, "/leaders/a")[0];
    assert_eq!(cli.run_ok(&["get", &format!("/leaders/a/{leader}")]), "first");
    let dir = tempfile::tempdir().unwrap();
    let killed = dir.path().join("killed");
    let script = format!("test -e {} && echo second leads || echo two leaders; exit 3", killed.display());
    let mut second = start("second", &["--repeat"], &script);
    second.wait_for_message(r#"held by "first""#);
    std::fs::write(&killed, "").unwrap();
    first.signal("KILL");
    // The command of the second candidate fails at once. With `--repeat`, the candidate then stands for election again.
    assert_eq!(second.next_line(), "second leads");
    assert_eq!(second.next_line(), "second leads");
    second.terminate();
    let output = second.wait();
    // SIGTERM arrives between two commands (0), just as a command ends (3), or while a command runs (128 + 15).
    assert!([0, 3, 128 + 15].contains(&output.code), "{output:?}");
    let repeated = "quorate: the command ended with exit code 3; becoming a candidate again\n";
    assert!(output.stderr.contains(repeated), "{output:?}");
    wait::until_blocking("no candidate", || contenders(&cli, "/leaders/a").is_empty());
    // Without `--repeat`, `elect` exits after the command.
    check_exit(start("third", &[], "exit 4"), 4, "");
}

#[test]
fn waiting_candidate_whose_session_expired_becomes_a_candidate_again() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let mut leader = cli.start(&["elect", "/leaders/a"]);
    leader.next_line();
    let dir = tempfile::tempdir().unwrap();
    let faults = Faults::new(dir.path().join("candidate"));
    let arguments = ["elect", "/leaders/a", "--session-timeout", "300s", "--repeat", "--exec", "--", "sh", "-c"];
    let mut command = cli.command(&[&arguments[..], &["echo leads; exec sleep 600"]].concat());
    let mut candidate = RunningCommand::start(command.envs(faults.environment()));
    wait::until_blocking("a second candidate", || contenders(&cli, "/leaders/a").len() == 2);
    let before = contenders(&cli, "/leaders/a");
    faults.suspend(Duration::from_secs(301));
    wait::until_blocking("another znode of the candidate", || {
        let present = contenders(&cli, "/leaders/a");
        present.len() == 2 && present != before
    });
    leader.terminate();
    check_exit(leader, 0, "");
    assert_eq!(candidate.next_line(), "leads");
    candidate.terminate();
    check_exit(candidate, 128 + 15, "; becoming a candidate again\n");
}

#[test]
fn fenced_multi_fails_after_the_lock_has_passed_to_another_holder() {
    let server = Server::start();
    let cli = Cli::of(&server);
    cli.run_ok(&["create", "/report", "first"]);
    let hold = || {
        let mut holder = cli.start(&["lock", "/a"]);
        let check = format!("check {}", holder.next_line().split_once(' ').unwrap().0);
        (holder, check)
    };
    let (_first, outdated) = hold();
    take_lock_away(&cli, "/a");
    let (_second, current) = hold();
    cli.run_ok(&["multi", &current, "set /report second"]);
    assert_eq!(cli.run(&["multi", &outdated, "set /report late"]).code, 3);
    assert_eq!(cli.run_ok(&["get", "/report"]), "second");
}
