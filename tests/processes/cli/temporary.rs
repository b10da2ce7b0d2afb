//! `quorate serve --temporary` obeys its test, and leaves nothing behind, however that ends.

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

use quorate_tests::harness::{send_signal, server_binary, wait};
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use serde_json::Value;

use super::{Cli, RunningCommand, program, run_to_end};

#[test]
fn nothing_stays_after_a_killed_test() {
    let dir = tempfile::tempdir().unwrap();
    fs::create_dir_all(dir.path().join("quorate-temporary-abandoned/data")).unwrap();
    let wait_for_entries = |count: usize| {
        wait::until_blocking(&format!("{count} entries"), || fs::read_dir(&dir).unwrap().count() == count)
    };
    let mut test = Command::new("sh");
    test.args(["-c", r#""$0" serve --temporary --print-addresses json; exit"#]).arg(server_binary()).process_group(0);
    test.env("TMPDIR", dir.path()).env("QUORATE_DATA_DIR", dir.path().join("lasting")).env("QUORATE_CONFIG", "missing");
    let tests = [(); 3].map(|()| RunningCommand::start(test.current_dir(&dir)));
    let tests = tests.map(|mut test| (serde_json::from_str::<Value>(&test.next_line()).unwrap(), test));
    for (left, (addresses, mut test)) in (0..3).rev().zip(tests) {
        Cli::at(addresses["grpc"].as_str().unwrap()).run_ok(&["create", "/a"]);
        wait_for_entries(left + 1);
        let kill = if left == 2 { kill_process } else { kill_process_group };
        kill(Pid::from_child(&test.child), if left == 1 { Signal::TERM } else { Signal::KILL }).unwrap();
        assert_eq!(test.next_line(), "", "the server has ended");
        wait_for_entries(left);
    }
    let refused = run_to_end(program(&["serve", "--temporary", "--data-dir", "data"]), b"");
    assert!(refused.code == 2 && refused.stderr.contains("cannot be used with"), "{refused:?}");
}

/// The libraries' helpers for tests rely on it to end all sessions.
#[test]
fn every_caller_is_an_operator() {
    let mut server = RunningCommand::start(&mut program(&["serve", "--temporary", "--print-addresses", "json"]));
    let addresses: Value = serde_json::from_str(&server.next_line()).unwrap();
    for command in [&["create", "/private", "x", "ip:192.0.2.1:cdrwa"][..], &["sessions"]] {
        let output = run_to_end(program(&[&["--server", addresses["grpc"].as_str().unwrap()], command].concat()), b"");
        assert_eq!(output.code, 0, "{output:?}");
    }
}

/// Otherwise that thread could report their removal as an error.
#[test]
fn log_thread_ends_before_the_files_are_removed() {
    let mut server = RunningCommand::start(&mut program(&["serve", "--temporary", "--print-addresses", "json"]));
    server.next_line();
    let pid = server.child.id();
    let remover = fs::read_to_string(format!("/proc/{pid}/task/{pid}/children")).unwrap().trim().parse().unwrap();
    let has_log_thread = || {
        let mut threads = fs::read_dir(format!("/proc/{pid}/task")).unwrap().flatten();
        threads.any(|thread| fs::read(thread.path().join("comm")).is_ok_and(|name| name == b"log\n"))
    };
    wait::until_blocking("the log's thread", has_log_thread);
    send_signal(remover, "STOP");
    send_signal(pid, "TERM");
    wait::until_blocking("the end of the log's thread", || !has_log_thread());
    send_signal(remover, "CONT");
    let stopped = server.wait();
    assert!(stopped.code == 0 && !stopped.stderr.contains("ERROR"), "{stopped:?}");
}
