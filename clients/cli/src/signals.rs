//! `Signals`: the signals that this program receives.

use std::fs;
use std::future::poll_fn;
use std::io;
use std::process::ExitCode;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock};
use std::task::Poll;

use rustix::process::Signal;
use tokio::signal::unix::{Signal as Stream, SignalKind, signal};

use crate::exit::Failure;

/// Receives signals such as SIGINT and SIGTERM, which then do not end this program by themselves. With `nohup`, SIGHUP
/// stays ignored.
pub struct Signals(Vec<(Signal, Stream)>);

const HANDLED: [Signal; 6] = [Signal::TERM, Signal::INT, Signal::HUP, Signal::QUIT, Signal::USR1, Signal::USR2];

/// Whether this process has caught SIGINT.
static IS_INTERRUPTED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);

impl Signals {
    /// Begins to handle the signals.
    ///
    /// # Errors
    /// The system refuses the handlers.
    pub fn new() -> Result<Signals, Failure> {
        Signals::with(&[]).map_err(|error| Failure::io("cannot handle signals", &error))
    }

    /// Begins to handle the usual signals and these further ones.
    pub(crate) fn with(further: &[Signal]) -> io::Result<Signals> {
        // The signal of a terminal can end a child, and thus the command, before the stream has been read.
        signal_hook::flag::register(Signal::INT.as_raw(), Arc::clone(&IS_INTERRUPTED))?;
        // A handler would cancel `nohup`, for this program and for the commands that it starts.
        let ignores_hangup = ignores_hangup();
        let handled = HANDLED.into_iter().filter(|handled| *handled != Signal::HUP || !ignores_hangup);
        let stream = |handled: Signal| Ok((handled, signal(SignalKind::from_raw(handled.as_raw()))?));
        handled.chain(further.iter().copied()).map(stream).collect::<io::Result<_>>().map(Signals)
    }

    /// Waits for the next signal.
    pub(crate) async fn next(&mut self) -> Signal {
        poll_fn(|context| {
            let mut received = self
                .0
                .iter_mut()
                .filter_map(|(signal, stream)| stream.poll_recv(context).is_ready().then_some(*signal));
            received.next().map_or(Poll::Pending, Poll::Ready)
        })
        .await
    }

    /// Waits for the next signal that asks this program to end.
    pub async fn interrupted(&mut self) -> Signal {
        loop {
            let signal = self.next().await;
            if asks_to_end(signal) {
                return signal;
            }
        }
    }
}

/// For a command that has caught SIGINT without [`Signals`].
pub(crate) fn record_interrupt() {
    IS_INTERRUPTED.store(true, Ordering::Relaxed);
}

/// Dies of SIGINT if this process has caught that signal, and `code` says that it ends because of it.
///
/// A shell shows the code 130 either way. But after Ctrl-C, bash stops a script only if its command has died of the
/// signal. Process 1 cannot die of it, and keeps its exit code.
pub fn die_if_interrupted(code: ExitCode) {
    let ends_by_interrupt = IS_INTERRUPTED.load(Ordering::Relaxed) && code == ExitCode::from(exit_code(Signal::INT));
    if ends_by_interrupt && !rustix::process::getpid().is_init() {
        // After an error, the exit code has to do.
        let _ = signal_hook::low_level::emulate_default_handler(Signal::INT.as_raw());
    }
}

/// Whether this process ignores SIGHUP, for example because `nohup` has started it. Always false after a handler was set.
pub fn ignores_hangup() -> bool {
    if !cfg!(target_os = "linux") {
        // A child inherits that.
        return std::process::Command::new("/bin/sh")
            .args(["-c", "kill -HUP $$"])
            .status()
            .is_ok_and(|it| it.success());
    }
    is_ignored(Signal::HUP, &fs::read_to_string("/proc/self/status").unwrap_or_default())
}

/// Whether a process with this `/proc/PID/status` ignores the signal.
pub(crate) fn is_ignored(signal: Signal, status: &str) -> bool {
    let ignored = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
    // The lowest bit stands for signal 1, SIGHUP.
    ignored
        .and_then(|bits| u64::from_str_radix(bits.trim(), 16).ok())
        .is_some_and(|bits| (bits >> (signal.as_raw() - 1)) & 1 == 1)
}

/// Whether a signal asks this program to end.
pub(crate) fn asks_to_end(signal: Signal) -> bool {
    ![Signal::USR1, Signal::USR2].contains(&signal)
}

/// Whether a terminal sends this signal, which then reaches the whole process group.
pub(crate) fn is_of_terminal(signal: Signal) -> bool {
    [Signal::INT, Signal::QUIT, Signal::HUP].contains(&signal)
}

/// Exit code of a process that a signal has ended, as in shells.
pub(crate) fn exit_code(signal: Signal) -> u8 {
    // Signal numbers are below 128.
    u8::try_from(128 + signal.as_raw()).unwrap_or(u8::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nohup_is_recognized() {
        assert!(is_ignored(Signal::HUP, "Name:\tquorate\nSigIgn:\t0000000000001001\n"));
        assert!(
            !is_ignored(Signal::HUP, "Name:\tquorate\nSigIgn:\t0000000000001000\n") && !is_ignored(Signal::HUP, "")
        );
    }
}
