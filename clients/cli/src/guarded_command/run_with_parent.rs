//! `RunWithParent`: the hidden command through which `lock` and `elect` start the supervisor, and the supervisor starts
//! the user's command. On Linux, the kernel signals both when their parent ends, even if `kill -9` has ended it.

use std::ffi::OsString;
use std::io;
use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};
use std::time::Duration;

use clap::Args;
use rustix::process::{Pid, Signal, getpid, getppid};

use super::supervisor::{KILL_ALL, Supervisor};
use crate::report::print_message;

/// Exit code of a command that exists but cannot be started, as in shells.
pub(crate) const CANNOT_START: u8 = 126;

/// Exit code of a command that does not exist, as in shells.
pub(crate) const NOT_FOUND: u8 = 127;

#[derive(Args, Debug)]
pub struct RunWithParent {
    /// Process id of the parent
    #[arg(long)]
    parent: i32,

    /// Supervise the command, with this time between SIGTERM and SIGKILL, instead of becoming the command
    #[arg(long, value_name = "MILLISECONDS")]
    supervise: Option<u64>,

    /// Kill the command if the parent does not renew it within this time
    #[arg(long, value_name = "MILLISECONDS")]
    lease: Option<u64>,

    /// Stop the processes that the command leaves behind
    #[arg(long)]
    under_lock: bool,

    /// Command and its arguments
    #[arg(last = true, required = true)]
    command: Vec<OsString>,
}

/// Returns the start of a command line that runs [`RunWithParent`] as a child of this process.
pub(super) fn start_again() -> io::Result<Command> {
    // On Linux, this is the running program even if its file was replaced.
    let program = if cfg!(target_os = "linux") { "/proc/self/exe".into() } else { std::env::current_exe()? };
    let mut run = Command::new(program);
    run.args(["run-with-parent", "--parent", &getpid().to_string()]);
    Ok(run)
}

impl RunWithParent {
    pub(crate) async fn run(self) -> ExitCode {
        ExitCode::from(self.run_command().await.unwrap_or_else(|error| {
            print_message(format_args!("quorate: cannot start the command: {error}"));
            CANNOT_START
        }))
    }

    async fn run_command(self) -> io::Result<u8> {
        signal_when_parent_ends(if self.supervise.is_some() { KILL_ALL } else { Signal::KILL })?;
        // If the parent ended before the signal was set, the kernel sends none.
        if getppid().map(Pid::as_raw_pid) != Some(self.parent) {
            return Ok(CANNOT_START);
        }
        if let Some(grace_ms) = self.supervise {
            let grace = Duration::from_millis(grace_ms);
            let lease = self.lease.map(Duration::from_millis);
            return Ok(Supervisor::start(&self.command, grace, lease)?.run(self.under_lock).await);
        }
        let Some((program, arguments)) = self.command.split_first() else { return Ok(CANNOT_START) };
        let error = Command::new(program).args(arguments).exec();
        print_message(format_args!("quorate: cannot run {}: {error}", program.display()));
        Ok(if error.kind() == io::ErrorKind::NotFound { NOT_FOUND } else { CANNOT_START })
    }
}

#[cfg(target_os = "linux")]
fn signal_when_parent_ends(signal: Signal) -> io::Result<()> {
    Ok(rustix::process::set_parent_process_death_signal(Some(signal))?)
}

/// The thread ends with an `exec`, so this serves only the supervisor.
#[cfg(not(target_os = "linux"))]
fn signal_when_parent_ends(signal: Signal) -> io::Result<()> {
    let parent = getppid();
    std::thread::Builder::new().spawn(move || {
        while getppid() == parent {
            std::thread::sleep(Duration::from_millis(50));
        }
        rustix::process::kill_process(getpid(), signal)
    })?;
    Ok(())
}
