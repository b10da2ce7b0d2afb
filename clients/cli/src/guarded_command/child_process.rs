//! `ChildProcess`: a command of the user, which ends with this program. The child of this program is the command's
//! [supervisor].

use std::ffi::OsString;
use std::io::{self, IsTerminal as _};
use std::os::unix::process::ExitStatusExt as _;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::{Child, ChildStdin, Command};

use super::run_with_parent::{self, CANNOT_START};
use super::supervisor::{self, KILL_ALL, STOP_ALL};
use crate::exit::Failure;

/// A running command, which is killed when this value is dropped.
pub(crate) struct ChildProcess(Child);

impl ChildProcess {
    /// Starts the command. `grace` is the time between SIGTERM and SIGKILL.
    pub(crate) fn start(command: &[OsString], grace: Duration) -> Result<ChildProcess, Failure> {
        ChildProcess::spawn(command, grace, separate_from_group)
    }

    /// Starts a command whose processes all end with it, with these further environment variables. With a `lease`, the
    /// command is killed unless it gets [`supervisor::RENEW`] within each such time.
    pub(super) fn start_under_lock(
        command: &[OsString],
        variables: &[(&str, &str)],
        grace: Duration,
        lease: Option<Duration>,
    ) -> Result<ChildProcess, Failure> {
        ChildProcess::spawn(command, grace, |run| {
            run.arg("--under-lock");
            run.args(lease.map(|lease| format!("--lease={}", lease.as_millis())));
            run.envs(variables.iter().copied());
            separate_from_group(run);
        })
    }

    /// Starts a command that does not read from the terminal.
    pub(crate) fn start_redirected(command: &[OsString], stdin: Stdio, stdout: Stdio) -> Result<ChildProcess, Failure> {
        ChildProcess::spawn(command, Duration::ZERO, |run| _ = run.stdin(stdin).stdout(stdout).process_group(0))
    }

    fn spawn(
        command: &[OsString],
        grace: Duration,
        set_up: impl FnOnce(&mut Command),
    ) -> Result<ChildProcess, Failure> {
        let started = run_with_parent::start_again().map(Command::from).and_then(|mut run| {
            set_up(&mut run);
            run.args(["--supervise", &grace.as_millis().to_string(), "--"]).args(command).spawn()
        });
        started.map(ChildProcess).map_err(|error| Failure::Ended {
            code: CANNOT_START,
            message: Some(format!("cannot start the command: {error}")),
        })
    }

    pub(crate) fn take_stdin(&mut self) -> Option<ChildStdin> {
        self.0.stdin.take()
    }

    /// Waits until the command has ended, and after a stop also its processes. Returns the command's exit code.
    pub(crate) async fn wait(&mut self) -> Result<u8, Failure> {
        let status = self.0.wait().await.map_err(|error| Failure::io("cannot wait for the command", &error))?;
        Ok(supervisor::exit_code(status.code(), status.signal()))
    }

    /// Ends the command and its processes: with SIGTERM, and after the grace period with SIGKILL.
    pub(crate) async fn stop(&mut self) -> Result<(), Failure> {
        self.signal(STOP_ALL);
        self.wait().await.map(drop)
    }

    /// Ends the command and its processes at once.
    pub(crate) fn kill(&self) {
        self.signal(KILL_ALL);
    }

    /// Sends a signal to the supervisor, which forwards those that this program handles.
    pub(crate) fn signal(&self, signal: Signal) {
        // There is no id once the process is reaped, so it cannot be that of another process.
        if let Some(pid) = self.0.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?)) {
            // An error means that the process has ended.
            let _ = kill_process(pid, signal);
        }
    }
}

/// The supervisor has to survive a signal to the group of this program.
fn separate_from_group(run: &mut Command) {
    if !io::stdin().is_terminal() {
        run.process_group(0);
    }
}

impl Drop for ChildProcess {
    fn drop(&mut self) {
        self.kill();
    }
}
