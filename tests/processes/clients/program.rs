//! `Program`: a process that uses one of the client libraries.

use std::io::{BufRead as _, BufReader, Write as _};
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::thread;

use quorate_tests::harness::wait_for_exit;
use rustix::process::{Pid, Signal, kill_process_group};
use serde_json::Value;
use tokio::sync::mpsc::UnboundedSender;

use super::reports::Line;

/// A program, in a process group of its own, because it may start other processes. Killed when dropped.
pub(super) struct Program {
    /// The program with its arguments, for messages.
    title: String,
    process: Child,
    input: Option<ChildStdin>,
}

impl Program {
    /// Starts `clients/NAME/contender`. Sends each line of its output to `lines`, then null. `index` is that of the
    /// client in [`super::Reports`].
    pub(super) fn start(
        index: usize,
        name: &str,
        options: &[&str],
        addresses: &[String],
        lines: UnboundedSender<Line>,
    ) -> Program {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../clients").join(name).join("contender");
        let mut command = Command::new(path);
        command.args(options).arg(addresses.join(","));
        Program::spawn(index, command, lines)
    }

    /// As [`Program::start`], for any program that writes such lines.
    pub(super) fn spawn(index: usize, mut command: Command, lines: UnboundedSender<Line>) -> Program {
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).process_group(0);
        let title = format!("{command:?}");
        let mut process = command.spawn().unwrap_or_else(|error| panic!("cannot start {title}: {error}"));
        let input = process.stdin.take();
        let output = BufReader::new(process.stdout.take().unwrap());
        thread::spawn(move || {
            for line in output.lines().map_while(Result::ok) {
                let line = serde_json::from_str(&line).unwrap_or(Value::String(line));
                // Fails if the test has ended.
                let _ = lines.send((index, line));
            }
            let _ = lines.send((index, Value::Null));
        });
        Program { title, process, input }
    }

    pub(super) fn send(&mut self, operation: &Value) {
        writeln!(self.input.as_mut().expect("the input is open"), "{operation}").unwrap();
    }

    /// Ends the input. The program then exits after its last operation.
    pub(super) fn close_input(&mut self) {
        self.input = None;
    }

    pub(super) fn signal(&self, signal: Signal) {
        kill_process_group(Pid::from_child(&self.process), signal).unwrap();
    }

    pub(super) fn wait_for_success(&mut self) {
        let status = wait_for_exit(&mut self.process);
        assert!(status.success(), "{} ended with {status}", self.title);
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        // The processes may have ended.
        let _ = kill_process_group(Pid::from_child(&self.process), Signal::KILL);
        let _ = self.process.wait();
    }
}
