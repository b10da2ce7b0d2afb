//! The processes that the command of `lock` or `elect` starts do not run beside the next holder.

use std::process::Command;

use quorate_tests::harness::{
    Server, WAIT_MAX, is_running, remove_settings, send_signal, server_binary, wait, wait_for_exit,
};

use super::locks::{check_exit, take_lock_away};
use super::{Cli, RunningCommand};

/// Prints the ids of a child that ignores SIGTERM, of an orphan, and of a process in another process group.
const PROCESSES: &str = "sh -c 'trap \"\" TERM; echo $$; exec sleep 600' & \
                         (sleep 600 & echo $!); \
                         timeout 600 sh -c 'echo $$; exec sleep 600' &";

fn read_pids(mut next_line: impl FnMut() -> String) -> [u32; 3] {
    let pids = [(); 3].map(|()| next_line().trim().parse().unwrap());
    assert!(pids.iter().all(|pid| is_running(*pid)));
    pids
}

fn start(cli: &Cli, guard: [&str; 2], grace: &str, script: &str) -> RunningCommand {
    cli.start(&[&guard[..], &["--grace", grace, "--exec", "--", "sh", "-c", script]].concat())
}

#[test]
fn all_processes_end_when_the_holder_is_killed() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let script = format!("{PROCESSES} wait");
    let wait_for_end =
        |pids: [u32; 3]| wait::until_blocking("the end of the processes", || !pids.into_iter().any(is_running));
    for guard in [["lock", "/a"], ["elect", "/b"]] {
        let mut holder = start(&cli, guard, "100s", &script);
        let pids = read_pids(|| holder.next_line());
        holder.signal("KILL");
        wait_for_end(pids);
    }
    // At a terminal, the command has no process group of its own. The shell keeps the terminal from hanging up.
    let mut shell = Command::new("sh");
    remove_settings(&mut shell);
    let line = r#"sh -c 'echo $$; exec "$@"' - "$0" --server "$1" lock /c --exec -- sh -c "$2"; read -r line"#;
    shell.args(["-c", line]).arg(server_binary()).args([server.address("grpc"), &script]);
    let mut terminal = rexpect::session::spawn_command(shell, Some(WAIT_MAX.as_millis() as u64)).unwrap();
    let holder = terminal.read_line().unwrap().trim().parse().unwrap();
    let pids = read_pids(|| terminal.read_line().unwrap());
    send_signal(holder, "KILL");
    wait_for_end(pids);
}

/// Runs a script at a terminal, in which `"$@"` is a command that holds a lock, and presses Ctrl-C. Returns the output.
fn interrupt_script(script: &str) -> String {
    let server = Server::start();
    let mut shell = Command::new("env");
    remove_settings(&mut shell);
    shell.args(["--default-signal=INT", "bash", "-c", script, "-"]).arg(server_binary());
    shell.args(["--server", server.address("grpc"), "lock", "/a", "--exec", "--"]);
    shell.args(["sh", "-c", "echo ready; exec sleep 600"]);
    let mut terminal = rexpect::session::spawn_command(shell, Some(WAIT_MAX.as_millis() as u64)).unwrap();
    terminal.exp_string("ready").unwrap();
    terminal.send_control('c').unwrap();
    let shown = terminal.exp_eof().unwrap();
    assert_eq!(Cli::of(&server).run_ok(&["getEphemerals", "--all"]), "");
    shown
}

#[test]
fn ctrl_c_stops_the_script_around_a_lock() {
    let shown = interrupt_script(r#""$@"; echo next step"#);
    assert!(!shown.contains("next step"), "{shown}");
}

#[test]
fn process_1_exits_with_130_at_ctrl_c() {
    let shown = interrupt_script(r#"trap : INT; unshare --map-root-user --pid --fork --mount-proc "$@"; echo code $?"#);
    assert!(shown.contains("code 130"), "{shown}");
}

#[test]
fn all_processes_have_ended_when_the_loss_of_the_lock_is_reported() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let mut holder = start(&cli, ["lock", "/a"], "100ms", &format!("{PROCESSES} wait"));
    let pids = read_pids(|| holder.next_line());
    take_lock_away(&cli, "/a");
    assert_eq!(wait_for_exit(&mut holder.child).code(), Some(8));
    assert!(!pids.into_iter().any(is_running));
}

#[test]
fn processes_that_a_command_leaves_end_before_the_lock_is_released() {
    let server = Server::start();
    let cli = Cli::of(&server);
    for guard in [["lock", "/a"], ["elect", "/a"]] {
        let work = tempfile::NamedTempFile::new().unwrap();
        let script = format!("{PROCESSES} while [ -e {} ]; do sleep 0.02; done; exit 3", work.path().display());
        let mut holder = start(&cli, guard, "200ms", &script);
        let pids = read_pids(|| holder.next_line());
        drop(work);
        cli.start(&["lock", "/a"]).next_line();
        assert!(!pids.into_iter().any(is_running));
        check_exit(holder, 3, "which the command has left");
        take_lock_away(&cli, "/a");
    }
}

#[test]
fn command_that_exits_can_leave_a_daemon_running() {
    let server = Server::start();
    let script = "setsid sleep 600 >/dev/null 2>&1 & echo $!; exit 3";
    let mut holder = start(&Cli::of(&server), ["lock", "/a"], "200ms", script);
    let daemon = holder.next_line().parse().unwrap();
    check_exit(holder, 3, "");
    assert!(is_running(daemon));
    send_signal(daemon, "KILL");
}
