//! The duties of process 1 of a container. It has to reap all orphans, and the kernel spares it the signals that it does
//! not handle. So process 1 does only that, and the command runs in its child as it does anywhere else.

use std::os::unix::process::CommandExt as _;
use std::process::{Command, ExitCode};

use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, wait};

use crate::guarded_command::exit_code;
use crate::signals::Signals;

/// Returns `None` if this process has to run the command itself.
pub(crate) async fn run_in_child() -> Option<ExitCode> {
    let program = getpid().is_init().then(std::env::current_exe)?.ok()?;
    let mut signals = Signals::with(&[Signal::CHILD]).ok()?;
    let mut arguments = std::env::args_os();
    let child = Pid::from_child(&Command::new(program).arg0(arguments.next()?).args(arguments).spawn().ok()?);
    loop {
        match signals.next().await {
            Signal::CHILD => {
                while let Ok(Some((pid, status))) = wait(WaitOptions::NOHANG) {
                    if pid == child {
                        return Some(exit_code(status.exit_status(), status.terminating_signal()).into());
                    }
                }
            }
            // An error means that the child has ended.
            signal => _ = kill_process(child, signal),
        }
    }
}
