//! `Supervisor`: the process between `lock` or `elect` and the user's command. It ends the command's processes, which
//! `lock` cannot do after `kill -9`.
//!
//! On Linux the supervisor adopts orphans, so all processes of the command stay its descendants, in any process group.
//! Daemons, which have a session of their own, are left alone. If the command was asked to end, the supervisor waits
//! for all other processes: a start script ends at once, while its service still works. If a command under a lock exits
//! by itself, the supervisor stops them, because they would work beside the next holder.

use std::collections::HashMap;
use std::ffi::OsString;
use std::fs;
use std::io::{self, IsTerminal as _};
use std::os::unix::process::CommandExt as _;
use std::time::{Duration, Instant};

use rustix::io::Errno;
use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, kill_process_group, test_kill_process, wait};

use super::run_with_parent;
use crate::report::print_message;
use crate::signals::{self, Signals};

/// Tells the supervisor that the lock is lost: all processes get SIGTERM, and SIGKILL after the grace period.
pub(super) const STOP_ALL: Signal = Signal::ALARM;

/// Tells the supervisor that the holder of the lock is gone: all processes get SIGKILL.
pub(super) const KILL_ALL: Signal = Signal::VTALARM;

/// Tells the supervisor that the command may run for another lease. Harmless before the supervisor handles signals.
pub(super) const RENEW: Signal = Signal::URG;

/// Time after which the user is told why a command that has ended still counts as running.
const REPORT_AFTER: Duration = Duration::from_secs(10);

/// Time that the processes of a command get to follow it, or to become daemons: `setsid x &` returns before it acts.
const DETACH_TIME: Duration = Duration::from_secs(1);

/// Interval of checks whether stopped processes have ended. Only the end of a child causes a signal.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(super) struct Supervisor {
    command: Pid,
    /// Whether the command has its own process group, to which signals are then sent. If standard input is a terminal,
    /// the command stays in the group of `lock`: in its own group, it could not read from the terminal, and Ctrl-C
    /// would not reach it.
    has_group: bool,
    /// The command's exit code, once it has ended.
    code: Option<u8>,
    grace: Duration,
    /// For how long the command may run after a [`RENEW`], and until when it may now. This process keeps the time,
    /// because its parent may hang.
    lease: Option<(Duration, Instant)>,
    /// The last signal that has asked the command to end.
    asked_by: Option<Signal>,
    was_hung_up: bool,
    signals: Signals,
}

impl Supervisor {
    pub(super) fn start(command: &[OsString], grace: Duration, lease: Option<Duration>) -> io::Result<Supervisor> {
        let lease = lease.map(|lease| (lease, Instant::now() + lease));
        let signals = Signals::with(&[STOP_ALL, KILL_ALL, RENEW, Signal::CHILD])?;
        #[cfg(target_os = "linux")]
        rustix::process::set_child_subreaper(Some(getpid()))?;
        let has_group = !io::stdin().is_terminal();
        let mut run = run_with_parent::start_again()?;
        if has_group {
            run.process_group(0);
        } else if !cfg!(target_os = "linux") {
            print_message("quorate: on this system, a lost lock ends the command's children only with `< /dev/null`");
        }
        let command = Pid::from_child(&run.arg("--").args(command).spawn()?);
        Ok(Supervisor { command, has_group, code: None, grace, lease, asked_by: None, was_hung_up: false, signals })
    }

    /// Returns the command's exit code.
    pub(super) async fn run(mut self, is_under_lock: bool) -> u8 {
        let code = loop {
            let signal = self.next_signal().await;
            self.handle(signal).await;
            if let Some(code) = self.code {
                break code;
            }
        };
        // Many services reload at SIGHUP, so that counts only if it has ended the command.
        let hangup = (self.was_hung_up && code == signals::exit_code(Signal::HUP)).then_some(Signal::HUP);
        if let Some(signal) = self.asked_by.or(hangup) {
            self.wait_for_descendants(signal).await;
        } else if is_under_lock {
            self.stop_leftovers().await;
        }
        code
    }

    /// The end of the lease counts as [`KILL_ALL`].
    async fn next_signal(&mut self) -> Signal {
        while let Some((lease, until)) = self.lease {
            match tokio::time::timeout_at(until.into(), self.signals.next()).await {
                Ok(RENEW) => self.lease = Some((lease, Instant::now() + lease)),
                Ok(signal) => return signal,
                Err(_) => {
                    self.lease = None;
                    return KILL_ALL;
                }
            }
        }
        self.signals.next().await
    }

    async fn handle(&mut self, signal: Signal) {
        match signal {
            STOP_ALL => return self.stop(self.grace).await,
            KILL_ALL => return self.stop(Duration::ZERO).await,
            Signal::CHILD | RENEW => {
                self.reap();
                return;
            }
            Signal::TERM | Signal::INT | Signal::QUIT => self.asked_by = Some(signal),
            _ => self.was_hung_up |= signal == Signal::HUP,
        }
        // Otherwise the terminal has sent it to the command, too.
        if self.has_group || !signals::is_of_terminal(signal) {
            self.signal_all(signal, &self.code.map_or_else(Vec::new, |_| descendants()));
        }
    }

    /// Waits for the processes that the command has left when it ended at `signal`.
    async fn wait_for_descendants(&mut self, signal: Signal) {
        let group = if self.has_group {
            Some(self.command.as_raw_pid())
        } else if signals::is_of_terminal(signal) {
            // In a PID namespace, a group that was formed outside has the id 0, which `getpgrp` cannot return.
            Process::read(getpid()).map(|own| own.group)
        } else {
            None
        };
        // The command would have had to tell the others. A shell lets its background processes ignore SIGINT.
        let mut unaware = descendants();
        unaware.retain(|process| Some(process.group) != group || process.ignores(signal));
        self.signal_all(Signal::TERM, &unaware);
        let mut report_at = Some(Instant::now() + REPORT_AFTER);
        while let Some(pid) = self.find_leftover() {
            if report_at.take_if(|at| *at <= Instant::now()).is_some() {
                let message = format!("quorate: the command has ended; waiting for its process {pid}");
                tokio::task::spawn_blocking(move || print_message(message));
            }
            if let Ok(signal) = tokio::time::timeout(10 * POLL_INTERVAL, self.next_signal()).await {
                self.handle(signal).await;
            }
        }
    }

    /// Stops the processes that the command has left when it exited by itself.
    async fn stop_leftovers(&mut self) {
        let exited_at = Instant::now();
        while let Some(pid) = self.find_leftover() {
            if self.is_told_to_kill().await {
                return self.stop(Duration::ZERO).await;
            }
            if exited_at.elapsed() >= DETACH_TIME {
                let advice = "`wait` for it, or start a daemon with `setsid`";
                let message = format!("quorate: stopping the process {pid}, which the command has left: {advice}");
                // A full pipe can block the message. The processes must end nevertheless.
                let printed = tokio::task::spawn_blocking(move || print_message(message));
                self.signal_all(Signal::TERM, &descendants());
                self.stop(self.grace).await;
                let _ = printed.await;
            }
        }
    }

    /// Returns a process of the command that still runs.
    fn find_leftover(&mut self) -> Option<Pid> {
        // A listing can miss a process whose parent exits meanwhile, so an empty one is repeated.
        let any = || descendants().pop().or_else(|| descendants().pop()).map(|process| process.pid);
        self.reap().then(any).flatten().or(self.has_unlisted().then_some(self.command))
    }

    /// Waits for a signal, or until it is time for the next check of the processes.
    async fn is_told_to_kill(&mut self) -> bool {
        tokio::time::timeout(POLL_INTERVAL, self.next_signal()).await == Ok(KILL_ALL)
    }

    /// Ends the command and its processes, and waits for their end.
    async fn stop(&mut self, mut grace: Duration) {
        let started = Instant::now();
        // A second SIGTERM makes some services skip their orderly end.
        if !grace.is_zero() && self.code.is_none() {
            self.signal_all(Signal::TERM, &descendants());
        }
        let mut was_empty = false;
        // A process can start others until it is killed.
        loop {
            let has_children = self.reap();
            let remaining = if has_children { descendants() } else { Vec::new() };
            // A listing is no snapshot: it misses a process whose parent starts it and exits meanwhile.
            let is_empty = self.code.is_some() && remaining.is_empty() && !self.has_unlisted();
            if is_empty && (was_empty || !has_children) {
                return;
            }
            was_empty = is_empty;
            if started.elapsed() >= grace {
                self.signal_all(Signal::KILL, &remaining);
            }
            if self.is_told_to_kill().await {
                grace = Duration::ZERO;
            }
        }
    }

    /// Sends a signal once to the command and to each of these processes.
    fn signal_all(&self, signal: Signal, processes: &[Process]) {
        self.signal_command(signal);
        for process in processes {
            let id = if self.has_group { process.group } else { process.pid.as_raw_pid() };
            if self.code.is_some() || id != self.command.as_raw_pid() {
                // An error means that the process has ended.
                let _ = kill_process(process.pid, signal);
            }
        }
    }

    fn signal_command(&self, signal: Signal) {
        // Until the command is reaped, its id is not reused. An error means that it has ended.
        if self.code.is_none() || self.has_unlisted() {
            let send = if self.has_group { kill_process_group } else { kill_process };
            let _ = send(self.command, signal);
        }
    }

    /// Other systems neither list descendants nor let a process adopt them. There, the command's group stands for them.
    /// Its id is not reused while it has members.
    fn has_unlisted(&self) -> bool {
        !cfg!(target_os = "linux") && self.has_group && rustix::process::test_kill_process_group(self.command).is_ok()
    }

    /// Reaps the children that have ended. Returns whether others remain.
    fn reap(&mut self) -> bool {
        loop {
            match wait(WaitOptions::NOHANG) {
                Ok(Some((pid, status))) if pid == self.command => {
                    self.code = Some(exit_code(status.exit_status(), status.terminating_signal()));
                }
                Ok(Some(_)) | Err(Errno::INTR) => {}
                Ok(None) => return true,
                Err(_) => return false,
            }
        }
    }
}

/// Exit code of a process that has exited with `code` or was ended by `signal`, as in shells.
pub(crate) fn exit_code(code: Option<i32>, signal: Option<i32>) -> u8 {
    code.or(signal.map(|signal| 128 + signal)).and_then(|code| u8::try_from(code).ok()).unwrap_or(u8::MAX)
}

struct Process {
    pid: Pid,
    parent: i32,
    group: i32,
    session: i32,
    is_zombie: bool,
}

impl Process {
    fn ignores(&self, signal: Signal) -> bool {
        signals::is_ignored(signal, &fs::read_to_string(format!("/proc/{}/status", self.pid)).unwrap_or_default())
    }

    /// Returns `None` if the process has ended.
    fn read(pid: Pid) -> Option<Process> {
        let stat = fs::read(format!("/proc/{pid}/stat")).ok()?;
        let stat = String::from_utf8_lossy(&stat);
        // The name before these fields is in parentheses, and can have any characters.
        let mut fields = stat.rsplit(')').next()?.split_whitespace();
        let is_zombie = fields.next()? == "Z";
        let mut number = || fields.next()?.parse().ok();
        Some(Process { pid, parent: number()?, group: number()?, session: number()?, is_zombie })
    }
}

/// Returns the running descendants of this process that are in its session, and that it may send signals to. Without
/// `/proc`, none is found.
fn descendants() -> Vec<Process> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = entries.filter_map(|entry| Pid::from_raw(entry.file_name().to_str()?.parse().ok()?));
    let mut children: HashMap<i32, Vec<Process>> = HashMap::new();
    for process in pids.filter_map(Process::read) {
        children.entry(process.parent).or_default().push(process);
    }
    let mut found = Vec::new();
    let mut parents = vec![getpid()];
    while let Some(parent) = parents.pop() {
        let children = children.remove(&parent.as_raw_pid()).unwrap_or_default();
        parents.extend(children.iter().map(|child| child.pid));
        found.extend(children);
    }
    let session = Process::read(getpid()).map(|own| own.session);
    found.retain(|process| {
        Some(process.session) == session && !process.is_zombie && test_kill_process(process.pid).is_ok()
    });
    found
}
