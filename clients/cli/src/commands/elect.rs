//! The command `elect`.

use std::num::NonZeroUsize;
use std::time::Duration;

use clap::Args;
use futures_util::{StreamExt as _, TryStreamExt as _};
use quorate_client::{Client, Error, Holder, Reason};
use quorate_json::HoldersDocument;

use crate::exit::Failure;
use crate::guarded_command::{COMMAND_HELP, GuardedCommand, Outcome, Sharing};
use crate::outage;
use crate::printer::Printer;
use crate::report::print_message;
use crate::signals::Signals;
use crate::text::data_on_a_line;

const EXAMPLES: &str = "\
Examples:
  quorate elect /leaders/cron --exec -- ./scheduler
  quorate elect /leaders/cron --repeat --exec -- ./scheduler   whenever elected
  quorate elect /leaders/cron --data host-7                    until interrupted
  quorate elect /leaders/cron --observe                        print each leader
  quorate elect /leaders/cron --observe --count 1              who leads now?

Leadership lasts until the command ends; then another candidate leads. With
--repeat, this process becomes a candidate again after its command has exited,
after leadership was lost, and if its session expires while it waits.";

/// Pause before the next election, so that a command that fails immediately does not cause a busy loop.
const PAUSE: Duration = Duration::from_secs(1);

/// The option and the group of options that have no meaning for an observer.
const ONLY_FOR_CANDIDATES: [&str; 2] = ["repeat", "GuardedCommand"];

pub(crate) fn help() -> String {
    format!("{EXAMPLES}\n\n{COMMAND_HELP}")
}

#[derive(Args, Debug)]
pub struct Elect {
    /// Path of the election; created if missing
    path: String,

    /// Become a candidate again after the command has ended, leadership was lost or the session has expired, until
    /// interrupted
    #[arg(short, long, requires = "command")]
    repeat: bool,

    /// Do not take part: print the leader's token and data, now and after each change; an empty line for no leader
    #[arg(long, conflicts_with_all = ONLY_FOR_CANDIDATES)]
    pub(crate) observe: bool,

    /// With --observe: number of lines after which to exit
    #[arg(short = 'n', long, value_name = "LINES", requires = "observe", conflicts_with_all = ONLY_FOR_CANDIDATES)]
    count: Option<NonZeroUsize>,

    #[command(flatten)]
    guarded_command: GuardedCommand,
}

impl Elect {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        if self.observe {
            return self.print_leaders(client, printer).await;
        }
        let what = format!("the leadership of {}", self.path);
        let mut signals = Signals::new()?;
        loop {
            let outcome = self.lead_once(&what, client, &mut signals, printer).await;
            let reason = match outcome {
                Ok(Outcome::Done { code, is_interrupted: false }) if self.repeat => {
                    format!("the command ended with exit code {code}")
                }
                // The reason was already printed.
                Ok(Outcome::Lost { is_interrupted: false, .. }) if self.repeat => "leadership was lost".to_owned(),
                Err(Failure::Client(error)) if self.repeat && allows_next_election(&error) => error.to_string(),
                outcome => return outcome?.into_result(&what),
            };
            print_message(format_args!("quorate: {reason}; becoming a candidate again"));
            tokio::select! {
                () = tokio::time::sleep(PAUSE) => {}
                _ = signals.interrupted() => return Ok(()),
            }
        }
    }

    async fn print_leaders(&self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        if self.count.is_none() {
            // The stream reports a refusal itself.
            let _ = outage::wait_for_servers(client, &self.path).await;
        }
        let (states, health) = client.lock_holders(&self.path).follow_with_health();
        let mut states = states.take(self.count.map_or(usize::MAX, usize::from));
        let print = async {
            while let Some(state) = states.try_next().await? {
                if printer.is_json() {
                    printer.json(&HoldersDocument::from(&state))?;
                } else {
                    printer.line(&state.leader().map(leader_line).unwrap_or_default())?;
                }
                printer.flush()?;
            }
            Ok(())
        };
        outage::reporting(&self.path, health, print).await
    }

    /// Takes part in one election, with a session of its own.
    async fn lead_once(
        &self,
        what: &str,
        client: &Client,
        signals: &mut Signals,
        printer: &mut Printer,
    ) -> Result<Outcome, Failure> {
        let session = self.guarded_command.open_session(client).await?;
        let outcome = match self.guarded_command.acquire(what, &session, &self.path, Sharing::Exclusive, signals).await
        {
            Ok(guard) => self.guarded_command.run_while_held(what, guard, &session, signals, printer).await,
            Err(failure) => Err(failure),
        };
        self.guarded_command.release(session, what, &outcome).await;
        outcome
    }
}

/// A line for `read token data`, so ordinary text has no quotes.
fn leader_line(Holder { token, data, .. }: &Holder) -> String {
    let Some(data) = data else { return token.to_string() };
    match std::str::from_utf8(data) {
        Ok(text) if !text.contains(char::is_control) => format!("{token} {text}"),
        Ok(_) | Err(_) => format!("{token} {}", data_on_a_line(data)),
    }
}

/// Whether this program can become a candidate again after an election failed. While it waits for leadership, its
/// session can expire, an operator can end it, or another client can delete its znode.
fn allows_next_election(error: &Error) -> bool {
    matches!(error.reason(), Reason::SessionExpired | Reason::Closed | Reason::NoNode) || error.is_retryable()
}
