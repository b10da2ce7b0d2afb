//! The sidecar in front of a service: it never runs beside its successor, also as process 1 of a container.

use std::fs;
use std::process::Command;
use std::time::{Duration, Instant};

use quorate_tests::harness::{
    Ensemble, EnsembleOptions, Server, remove_settings, send_signal, server_binary, strict, wait, wait_for_exit,
};
use tempfile::NamedTempFile;

use super::locks::{check_exit, take_lock_away};
use super::{Cli, RunningCommand};

/// Ends at once at SIGTERM, while its service needs 4 s. The service has a lock on the file `$0`.
const START_SCRIPT: &str = r#"exec 9> "$0"; flock 9
    sh -c 'trap "sleep 4; echo stopped; exit" TERM; echo started; while :; do sleep 0.1; done'; exit 1"#;

fn spawn(cli: &Cli, arguments: &[&str], is_process_1: bool) -> RunningCommand {
    if !is_process_1 {
        return cli.start(arguments);
    }
    let mut command = Command::new("unshare");
    remove_settings(&mut command);
    command.args((!rustix::process::geteuid().is_root()).then_some("--map-root-user"));
    command.args(["--pid", "--kill-child", "--mount-proc"]).arg(server_binary()).args(arguments);
    RunningCommand::start(command.env("QUORATE_SERVER", &cli.servers))
}

/// The ids of the children of a process, with zombies.
fn children(parent: u32) -> Vec<u32> {
    let stats =
        fs::read_dir("/proc").unwrap().filter_map(|entry| fs::read_to_string(entry.ok()?.path().join("stat")).ok());
    let is_child = |stat: &String| stat.rsplit(") ").next().unwrap().split(' ').nth(1) == Some(&parent.to_string());
    stats.filter(is_child).map(|stat| stat.split(' ').next().unwrap().parse().unwrap()).collect()
}

struct Succession {
    leader: RunningCommand,
    successor: RunningCommand,
    _file: NamedTempFile,
}

impl Succession {
    fn start(first: &Cli, second: &Cli, path: &str, options: &[&str], is_process_1: bool) -> Succession {
        let file = NamedTempFile::new().unwrap();
        let name = file.path().to_str().unwrap();
        let arguments = [&["elect", path], options, &["--exec", "--", "sh", "-c", START_SCRIPT, name]].concat();
        let mut leader = spawn(first, &arguments, is_process_1);
        assert_eq!(leader.next_line(), "started");
        let successor = second.start(&["elect", path, "--exec", "--", "flock", "--nonblock", name, "echo", "alone"]);
        wait::until_blocking("the successor", || second.run(&["ls", path]).stdout.lines().count() == 2);
        Succession { leader, successor, _file: file }
    }

    /// Returns what the service has printed.
    fn finish(mut self, code: i32, message: &str) -> String {
        assert_eq!(self.successor.next_line(), "alone");
        self.leader.signal("CONT");
        check_exit(self.leader, code, message).stdout
    }
}

#[test]
fn lock_is_kept_until_the_service_has_stopped() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let succession = Succession::start(&cli, &cli, "/l", &["--grace=1s"], false);
    succession.leader.terminate();
    assert_eq!(succession.finish(128 + 15, ""), "stopped\n");
}

#[test]
fn process_1_waits_for_the_service_and_reaps_orphans_and_ends_at_sigterm() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let succession = Succession::start(&cli, &cli, "/l", &[], true);
    send_signal(children(succession.leader.child.id())[0], "TERM");
    assert_eq!(succession.finish(128 + 15, ""), "stopped\n");

    let forking = ["watch", "/", "--exec", "--", "sh", "-c", "(sleep 0.5; echo) &"];
    for arguments in [&forking[..], &["watch", "/", "--initial"], &["elect", "/l", "--observe"]] {
        let mut running = spawn(&cli, arguments, true);
        running.next_line();
        let first = children(running.child.id())[0];
        wait::until_blocking("the end of orphans", || children(first).len() == 1);
        send_signal(first, "TERM");
        wait_for_exit(&mut running.child);
    }
}

#[test]
fn command_has_no_time_to_stop_if_the_lock_is_taken_away() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let script = "trap 'sleep 30; echo stopped; exit' TERM; echo started; while :; do sleep 0.1; done";
    let mut holder =
        cli.start(&["lock", "/l", "--grace=60s", "--session-timeout=300s", "--exec", "--", "sh", "-c", script]);
    assert_eq!(holder.next_line(), "started");
    take_lock_away(&cli, "/l");
    assert_eq!(check_exit(holder, 8, "was lost").stdout, "");
}

#[tokio::test]
#[ignore = "needs an idle machine: tests/run --long strict"]
async fn strict_no_overlap_outlasts_an_election_and_ends_the_service_of_a_lost_holder_in_time() {
    let ensemble = Ensemble::start_with(EnsembleOptions { is_impatient: true, ..EnsembleOptions::default() });
    ensemble.wait_until_converged().await;
    let leader = ensemble.leader().await;
    let at =
        |ids: &[u8]| Cli::at(&ids.iter().map(|id| ensemble.server(*id).address("grpc")).collect::<Vec<_>>().join(","));
    let alone = at(&[leader]);
    let others = at(&ensemble.others(leader));
    let start = |cli, path, timeout| Succession::start(cli, &others, path, &["--session-timeout", timeout], false);
    let all = at(&[1, 2, 3]);
    let healthy = ["/a", "/b", "/c"].map(|path| start(&all, path, "10s"));
    let patient = start(&alone, "/d", "12s");
    let hasty = start(&alone, "/e", "6s");
    let hanging = start(&all, "/f", "6s");
    hanging.leader.signal("STOP");
    ensemble.server(leader).pause();
    assert_eq!(hasty.finish(8, "confirmed the session in time"), "");
    assert_eq!(hanging.finish(8, "was lost"), "");
    assert_eq!(patient.finish(8, "confirmed the session in time"), "stopped\n");
    healthy.iter().for_each(|succession| succession.leader.terminate());
    assert_eq!(healthy.map(|succession| succession.finish(128 + 15, "")), ["stopped\n"; 3]);
}

#[test]
fn hanging_reload_is_ended() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let mut watching = cli.start(&["watch", "/a", "--exec-timeout=3s", "--exec", "--", "sh", "-c", "wc -l; sleep 600"]);
    assert_eq!(watching.next_line(), "0");
    cli.run_ok(&["create", "/a"]);
    assert_eq!(watching.next_line(), "1");
    watching.terminate();
    assert!(watching.wait().stderr.contains("has exceeded --exec-timeout"));
}

#[test]
fn strict_service_is_drained_before_its_signal() {
    let server = Server::start();
    let cli = Cli::of(&server);
    let running = cli.start(&["register", "/web/a", "--drain=3s", "--exec", "--", "sleep", "600"]);
    wait::until_blocking("the instance", || cli.run(&["stat", "/web/a"]).code == 0);
    let mut watching = cli.start(&["watch", "/web/a", "--initial", "--output=json"]);
    watching.next_line();
    let signalled = Instant::now();
    running.terminate();
    while !watching.next_line().to_lowercase().contains("deleted") {}
    strict::at_most("time until the withdrawal", signalled.elapsed(), Duration::from_secs(1));
    check_exit(running, 128 + 15, "");
    assert!(signalled.elapsed() >= Duration::from_secs(3));
}
