//! Requests to stop: the signals SIGINT and SIGTERM, and the end of standard input or of the parent process.
//!
//! SIGHUP does not end the process: administrators and service managers send it so that a process reads its files
//! again, which needs no signal here. A closed terminal ends the process, unless it was started with SIGHUP ignored.

use std::io;
use std::io::{IsTerminal as _, Read as _};
use std::time::Duration;

use quorate_cli::ignores_hangup;
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::oneshot;

/// Receives the SIGINT and SIGTERM that arrive after its creation.
pub(crate) struct Signals {
    interrupt: Signal,
    terminate: Signal,
    hangup: Signal,
    /// The process was started in a terminal, and ends when this terminal is closed.
    ends_with_terminal: bool,
    /// Number of the last received signal.
    last: i32,
}

impl Signals {
    pub(crate) fn new() -> io::Result<Signals> {
        // Before SIGHUP gets a handler: afterwards, it no longer counts as ignored.
        let ends_with_terminal = is_in_terminal() && !ignores_hangup();
        Ok(Signals {
            interrupt: signal(SignalKind::interrupt())?,
            terminate: signal(SignalKind::terminate())?,
            hangup: signal(SignalKind::hangup())?,
            ends_with_terminal,
            last: 0,
        })
    }

    /// Waits for the next signal that stops the process, and returns its name.
    pub(crate) async fn next(&mut self) -> &'static str {
        loop {
            let (kind, name) = tokio::select! {
                _ = self.interrupt.recv() => (SignalKind::interrupt(), "SIGINT"),
                _ = self.terminate.recv() => (SignalKind::terminate(), "SIGTERM"),
                _ = self.hangup.recv() => (SignalKind::hangup(), "SIGHUP"),
            };
            self.last = kind.as_raw_value();
            if kind != SignalKind::hangup() {
                return name;
            }
            if self.ends_with_terminal && !is_in_terminal() {
                // At once, because writing to a closed terminal fails.
                std::process::exit(self.exit_code());
            }
            tracing::info!("SIGHUP ignored: changed files are used without it");
        }
    }

    /// The exit code with which shells report a process that the last signal has killed.
    pub(crate) fn exit_code(&self) -> i32 {
        128 + self.last
    }
}

/// Whether a standard stream is a terminal that is open.
fn is_in_terminal() -> bool {
    io::stdin().is_terminal() || io::stdout().is_terminal() || io::stderr().is_terminal()
}

/// Makes SIGINT and SIGTERM end the process at once until the returned sender is dropped, even while the runtime is
/// blocked.
pub(crate) fn exit_on_signal() -> io::Result<oneshot::Sender<()>> {
    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    // A blocked runtime receives no signals, so another one does.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build()?;
    let (sender, dropped) = oneshot::channel::<()>();
    std::thread::spawn(move || {
        runtime.block_on(async {
            let signal = tokio::select! {
                biased;
                _ = dropped => return,
                _ = interrupt.recv() => "SIGINT",
                _ = terminate.recv() => "SIGTERM",
            };
            tracing::info!(signal, "stopped during the start");
            std::process::exit(0);
        });
    });
    Ok(sender)
}

/// Waits until the process has another parent. Linux can signal that, but also does so when a thread of the parent ends.
pub(crate) async fn parent_ended(parent: u32) {
    const CHECK_INTERVAL: Duration = Duration::from_millis(100);
    while std::os::unix::process::parent_id() == parent {
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// Waits until standard input is closed.
pub(crate) async fn stdin_ended() {
    let (sender, ended) = oneshot::channel();
    // A thread of the runtime's pool would delay the runtime's shutdown until standard input is closed.
    std::thread::spawn(move || {
        let mut ignored = [0; 64];
        while io::stdin().read(&mut ignored).is_ok_and(|read| read > 0) {}
        let _ = sender.send(());
    });
    let _ = ended.await;
}
