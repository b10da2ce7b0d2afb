//! `GuardedCommand`: the common part of `lock` and `elect`. A command runs while a session holds a lock or leadership.
//!
//! Invariant: when this program ends, the command and its processes end too (on Linux even after `kill -9`), and the
//! lock is released or expires with the session. Even then, other systems can receive late changes: from a machine that
//! was suspended, or from a daemon that the command has started. So the command gets a fencing token, which it sends
//! with its changes, and these systems can reject old tokens.

mod child_process;
mod hold;
mod lease;
mod run_with_parent;
mod supervisor;

use std::convert::Infallible;
use std::ffi::OsString;
use std::pin::pin;
use std::time::Duration;

use clap::Args;
use futures_util::FutureExt as _;
use futures_util::future::OptionFuture;
use quorate_client::recipes::Lock;
use quorate_client::{Client, Reason, Session, Znode};
use quorate_json::Timestamp;
use serde::Serialize;

pub(crate) use self::child_process::ChildProcess;
use self::hold::Hold;
pub(crate) use self::hold::Sharing;
use self::lease::Lease;
pub(crate) use self::run_with_parent::{CANNOT_START, NOT_FOUND, RunWithParent};
pub(crate) use self::supervisor::exit_code;
use crate::document::hex;
use crate::duration;
use crate::exit::Failure;
use crate::printer::Printer;
use crate::report::print_message;
use crate::signals::{self, Signals};
use crate::text::data_on_a_line;

/// Wait after which the holder is named. Shorter waits are not worth a message.
const HOLDER_DELAY: Duration = Duration::from_secs(1);

/// Interval of checks for another holder. A watch would wake all waiting clients at each release.
const HOLDER_INTERVAL: Duration = Duration::from_secs(10);

const GRACE: Duration = Duration::from_secs(10);

/// A holder outlasts an outage of about this time.
const OUTAGE: Duration = Duration::from_secs(10);

/// Description of the command's environment and exit code, for `--help`.
pub(crate) const COMMAND_HELP: &str = "\
Environment variables of the command:
  QUORATE_FENCING_TOKEN  a number greater than that of all earlier holders
  QUORATE_FENCING_PATH   the znode of this holder
Send the token with changes to other systems, so that these can reject the late
changes of an earlier holder. In the ensemble, check the znode in a multi:
    quorate multi \"check $QUORATE_FENCING_PATH\" \"set /report done\"

The exit code is that of the command: 128 plus the signal's number if a signal
ended it, 126 or 127 if it could not be started. Signals are forwarded to the
command. It has its own process group, unless standard input is a terminal: then
SIGINT, SIGQUIT and SIGHUP are not forwarded, because the terminal sends them to
the command, too.

On Linux, the processes that the command starts end when the lock is lost, also
after kill -9 of this process, and when the command exits. To keep one running,
start it with setsid. After SIGTERM, SIGINT or SIGQUIT, the lock is kept until
all of them have ended.";

/// Arguments that `lock` and `elect` share.
#[derive(Args, Debug)]
pub(crate) struct GuardedCommand {
    /// Require a command after `--`, so that an empty variable in a script is an error
    #[arg(long, requires = "command")]
    exec: bool,

    /// Command and its arguments; without one, hold until interrupted
    #[arg(last = true, value_name = "COMMAND")]
    command: Vec<OsString>,

    /// Maximum time to wait for the lock or for leadership [default: no limit]
    #[arg(short, long, value_name = "TIME", value_parser = duration::parse_or_zero)]
    wait: Option<Duration>,

    /// Do not wait: exit with code 7 if another client is ahead; the same as --wait 0s
    #[arg(long = "try", conflicts_with = "wait")]
    only_if_free: bool,

    /// Time until another client can take over when this process or its machine fails: 1s to 300s, and at least twice
    /// --grace [default: 25s, or 2.5 times a longer --grace; 10s without a command, or with --allow-overlap]
    #[arg(long, value_name = "TIME", value_parser = duration::parse)]
    session_timeout: Option<Duration>,

    /// Time between SIGTERM and SIGKILL [default: 10s, as far as the session timeout allows]
    #[arg(long, value_name = "TIME", value_parser = duration::parse)]
    grace: Option<Duration>,

    /// End the command before another client can take over: SIGTERM when no server has answered for about half of the
    /// session timeout, and SIGKILL shortly before its end. This is the default
    #[arg(long, requires = "command", overrides_with = "allow_overlap")]
    no_overlap: bool,

    /// Stop the command only when the lock is lost, so that it may run beside the next holder for the time of --grace
    #[arg(long, requires = "command", overrides_with = "no_overlap")]
    allow_overlap: bool,

    /// Description of the holder, which other clients can read [default: host name and process id]
    #[arg(long, value_name = "TEXT")]
    data: Option<String>,
}

/// How the lock or leadership ended.
pub(crate) enum Outcome {
    /// Released: the command has ended with this exit code, or there was no command. `is_interrupted` is set if a
    /// signal asked this program to stop.
    Done {
        code: u8,
        is_interrupted: bool,
    },
    Lost {
        reason: String,
        is_interrupted: bool,
    },
}

/// Maximum time to wait for the last message.
const MESSAGE_TIMEOUT: Duration = Duration::from_millis(500);

/// The holder's znode and its fencing token, as JSON.
#[derive(Serialize)]
struct GuardDocument<'a> {
    path: &'a str,
    token: String,
}

impl GuardedCommand {
    /// Whether a command has to end before the session can expire.
    fn has_lease(&self) -> bool {
        !self.command.is_empty() && !self.allow_overlap
    }

    pub(crate) async fn open_session(&self, client: &Client) -> Result<Session, Failure> {
        if !self.has_lease() {
            return Ok(client.open_session(self.session_timeout.unwrap_or(OUTAGE)).await?);
        }
        let grace = self.grace.unwrap_or_default();
        let timeout = self.session_timeout.unwrap_or_else(|| lease::timeout_for(grace.max(OUTAGE)));
        let session = client.open_eager_session(timeout).await?;
        // The servers may grant less than was asked for.
        let granted = session.timeout();
        if grace > granted / 2 {
            close_session(session).await;
            let advice = "lower --grace, add --allow-overlap, or raise --session-timeout, which the servers limit to \
                          their `session_timeout_ms_max`";
            let problem = format!("--grace {grace:?} is more than half of the session timeout, {granted:?}");
            return Err(Failure::Usage(format!("{problem}: {advice}")));
        }
        Ok(session)
    }

    /// Closes the session. Then says that a holder without a command has given up `what`.
    pub(crate) async fn release(&self, session: Session, what: &str, outcome: &Result<Outcome, Failure>) {
        let is_released = close_session(session).await;
        if is_released && self.command.is_empty() && matches!(outcome, Ok(Outcome::Done { .. })) {
            // On a thread, because the signals are still caught, and a blocked message would keep this program alive.
            let message = format!("interrupted: gave up {what}");
            let (printed, is_printed) = tokio::sync::oneshot::channel();
            std::thread::spawn(move || {
                print_message(message);
                printed.send(())
            });
            let _ = tokio::time::timeout(MESSAGE_TIMEOUT, is_printed).await;
        }
    }

    /// Data of the holder's znode.
    fn data(&self) -> String {
        self.data.clone().unwrap_or_else(|| {
            let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
            format!("{host}:{}", std::process::id())
        })
    }

    /// Waits for the lock or for leadership, until the time limit or a signal. `what` names the lock or the leadership
    /// in messages: "the lock /a". `session` waits for it at `path`.
    pub(crate) async fn acquire(
        &self,
        what: &str,
        session: &Session,
        path: &str,
        sharing: Sharing,
        signals: &mut Signals,
    ) -> Result<Hold, Failure> {
        let waits = !self.only_if_free && self.wait != Some(Duration::ZERO);
        let acquire = Box::pin(Hold::acquire(session, path, self.data(), sharing, waits));
        let in_time = async {
            let acquired = match self.wait {
                Some(wait) if waits => tokio::time::timeout(wait, acquire)
                    .await
                    .map_err(|_| Failure::WaitTimeout(format!("timed out after {wait:?} while waiting for {what}")))?,
                _ => acquire.await,
            };
            acquired?.ok_or_else(|| Failure::WaitTimeout(format!("{what} is not free")))
        };
        tokio::select! {
            guard = in_time => guard,
            never = name_holders(what, session, path) => match never {},
            signal = signals.interrupted() => {
                let message = format!("interrupted while waiting for {what}");
                Err(Failure::Ended { code: signals::exit_code(signal), message: Some(message) })
            }
        }
    }

    /// Runs the command while the guard is held; without a command, waits for a signal. `what` is as in
    /// [`GuardedCommand::acquire`].
    ///
    /// Then the guard is dropped, which releases it in the background: waiting for the release could take forever
    /// without a quorum. The caller closes the session next, which releases the guard as well.
    pub(crate) async fn run_while_held(
        &self,
        what: &str,
        guard: Hold,
        session: &Session,
        signals: &mut Signals,
        printer: &mut Printer,
    ) -> Result<Outcome, Failure> {
        match self.command.is_empty() {
            true => hold(what, &guard, signals, printer).await,
            false => self.run(what, &guard, session, signals).await,
        }
    }

    async fn run(
        &self,
        what: &str,
        guard: &Hold,
        session: &Session,
        signals: &mut Signals,
    ) -> Result<Outcome, Failure> {
        let fence = guard.fence();
        // The command does not know the chroot.
        let (_, path) = session.outside_chroot(fence.path());
        let token = fence.token().to_string();
        let variables = [("QUORATE_FENCING_TOKEN", &*token), ("QUORATE_FENCING_PATH", &*path)];
        let mut lost = pin!(guard.lost().map(|error| error.message().to_owned()));
        let mut lease = tokio::select! {
            biased;
            lease = OptionFuture::from(self.has_lease().then(|| Lease::begin(session, self.grace))) => lease,
            reason = &mut lost => return Ok(Outcome::Lost { reason, is_interrupted: false }),
        };
        let grace = self.grace.unwrap_or(GRACE);
        let mut child =
            ChildProcess::start_under_lock(&self.command, &variables, grace, lease.as_ref().map(Lease::duration))?;
        let mut is_interrupted = false;
        let reason = loop {
            tokio::select! {
                biased;
                Some(is_renewed) = OptionFuture::from(lease.as_mut().map(Lease::renew)) => match is_renewed {
                    true => child.signal(supervisor::RENEW),
                    false => {
                        let why = session.explain_silence();
                        break format!("no server has confirmed the session in time: {why}");
                    }
                },
                code = child.wait() => return Ok(Outcome::Done { code: code?, is_interrupted }),
                signal = signals.next() => {
                    is_interrupted |= signals::asks_to_end(signal);
                    child.signal(signal);
                }
                reason = &mut lost => break reason,
            }
        };
        // A full pipe or a paused terminal can block the message. The command must end nevertheless.
        let message = format!("quorate: lost {what}: stopping the command");
        let printed = tokio::task::spawn_blocking(move || print_message(message));
        tokio::select! {
            stopped = child.stop() => stopped?,
            // Another client may have the lock already.
            false = guard.lost().map(|_| guard.is_held()), if self.has_lease() => child.kill(),
        }
        child.wait().await?;
        let _ = printed.await;
        Ok(Outcome::Lost { reason, is_interrupted })
    }
}

/// Returns the znode of the oldest holder. Permits come first: with a limit, even those who wait have the shared lock.
/// The wait itself reports errors.
async fn first_holder(session: &Session, path: &str) -> Option<String> {
    let leases = format!("{path}/leases");
    let permits = session.children(&leases).await.map(|page| page.children).unwrap_or_default();
    if let Some(oldest) = permits.iter().min_by_key(|permit| permit.name.rsplit('-').next()) {
        return Some(format!("{leases}/{}", oldest.name));
    }
    Some(Lock::new(session, path).contenders().await.ok()?.into_iter().next()?.path)
}

/// Prints who holds the lock at `path`, and each later holder.
async fn name_holders(what: &str, session: &Session, path: &str) -> Infallible {
    let mut named = None;
    tokio::time::sleep(HOLDER_DELAY).await;
    loop {
        if let Some(holder) = first_holder(session, path).await.filter(|holder| named.as_ref() != Some(holder))
            && let Ok(Znode { stat, data, .. }) = session.get(&holder).await
            && stat.ephemeral_owner != session.id()
        {
            let who = data.as_ref().map_or_else(String::new, |data| format!("{}, ", data_on_a_line(data)));
            let id = hex(stat.ephemeral_owner);
            let since = Timestamp(stat.ctime_ms);
            print_message(format_args!("quorate: waiting for {what}: held by {who}session {id}, requested at {since}"));
            print_message(format_args!("  if that client hangs, `quorate sessions {id} --end` takes it away"));
            named = Some(holder);
        }
        tokio::time::sleep(HOLDER_INTERVAL).await;
    }
}

/// Prints the guard, and holds it until a signal asks this program to end, or until the guard is lost.
async fn hold(what: &str, guard: &Hold, signals: &mut Signals, printer: &mut Printer) -> Result<Outcome, Failure> {
    let path = guard.fence().path().to_owned();
    let token = guard.fence().token();
    if printer.is_json() {
        printer.json(&GuardDocument { path: &path, token: hex(token) })?;
    } else {
        printer.line(&format!("{path} {token}"))?;
    }
    printer.flush()?;
    print_message(format_args!("holding {what} until interrupted"));
    tokio::select! {
        _ = signals.interrupted() => Ok(Outcome::Done { code: 0, is_interrupted: true }),
        error = guard.lost() => Ok(Outcome::Lost { reason: error.message().to_owned(), is_interrupted: false }),
    }
}

impl Outcome {
    /// Returns the result of `lock` or `elect`.
    pub(crate) fn into_result(self, what: &str) -> Result<(), Failure> {
        match self {
            Outcome::Done { code: 0, .. } => Ok(()),
            Outcome::Done { code, .. } => Err(Failure::Ended { code, message: None }),
            Outcome::Lost { reason, .. } => Err(Failure::Lost(format!("{what} was lost: {reason}"))),
        }
    }
}

/// Makes the exit code of the user's command that of this program.
pub(crate) fn result_of(code: u8) -> Result<(), Failure> {
    if code == 0 { Ok(()) } else { Err(Failure::Ended { code, message: None }) }
}

/// Closes the session, which releases its lock or leadership. Returns `false` if the session may live on.
pub(crate) async fn close_session(session: Session) -> bool {
    if session.state().is_final() {
        return true;
    }
    // An operator may have ended it just now.
    if let Err(error) = session.close().await
        && error.reason() != Reason::Closed
    {
        print_message(format_args!("quorate: cannot close the session, it will expire: {error}"));
        return false;
    }
    true
}
