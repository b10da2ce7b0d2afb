//! `ChildProcess`: the command that runs while a lock or leadership is held. The child of this program is the
//! command's [supervisor].

use std::ffi::OsString;
use std::io::{self, IsTerminal as _};
use std::os::unix::process::ExitStatusExt as _;
use std::time::Duration;

use quorate_client::recipes::Fence;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Child;

use super::run_with_parent::{self, CANNOT_START};
use super::supervisor::{self, KILL_ALL, STOP_ALL};
use crate::exit::Failure;

/// A running command, which is killed when this value is dropped.
pub(crate) struct ChildProcess(Child);

impl ChildProcess {
    /// Starts the command. `path` is the full path of the fence, since the command does not know the chroot. `grace` is
    /// the time between SIGTERM and SIGKILL.
    pub(crate) fn start(
        command: &[OsString],
        fence: &Fence,
        path: &str,
        grace: Duration,
    ) -> Result<ChildProcess, Failure> {
        let started = run_with_parent::start_again().and_then(|mut run| {
            run.args(["--supervise", &grace.as_millis().to_string(), "--"]).args(command);
            run.env("QUORATE_FENCING_TOKEN", fence.token().to_string()).env("QUORATE_FENCING_PATH", path);
            let mut run = tokio::process::Command::from(run);
            // The supervisor has to survive a signal to the group of this program.
            if !io::stdin().is_terminal() {
                run.process_group(0);
            }
            run.spawn()
        });
        started.map(ChildProcess).map_err(|error| Failure::Ended {
            code: CANNOT_START,
            message: Some(format!("cannot start the command: {error}")),
        })
    }

    /// Waits until the command and the processes that it has left behind have ended. Returns the command's exit code.
    pub(crate) async fn wait(&mut self) -> Result<u8, Failure> {
        let status = self.0.wait().await.map_err(|error| Failure::io("cannot wait for the command", &error))?;
        Ok(supervisor::exit_code(status.code(), status.signal()))
    }

    /// Ends the command and its processes: with SIGTERM, and after the grace period with SIGKILL.
    pub(crate) async fn stop(&mut self) -> Result<(), Failure> {
        self.signal(STOP_ALL);
        self.wait().await.map(drop)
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

impl Drop for ChildProcess {
    fn drop(&mut self) {
        self.signal(KILL_ALL);
    }
}
