//! The command `elect`.

use std::time::Duration;

use clap::Args;
use quorate_client::recipes::Lock;
use quorate_client::{Client, Error, Reason};

use crate::exit::Failure;
use crate::guarded_command::{self, COMMAND_HELP, GuardedCommand, Outcome};
use crate::printer::Printer;
use crate::report::print_message;
use crate::signals::Signals;

const EXAMPLES: &str = "\
Examples:
  quorate elect /leaders/cron --exec -- ./scheduler
  quorate elect /leaders/cron --repeat --exec -- ./scheduler   whenever elected
  quorate elect /leaders/cron --data host-7                    until interrupted

Leadership lasts until the command ends; then another candidate leads. With
--repeat, this program becomes a candidate again after its command has ended,
after leadership was lost, and if its session expires while it waits.";

/// Pause before the next election, so that a command that fails immediately does not cause a busy loop.
const PAUSE: Duration = Duration::from_secs(1);

pub(crate) fn help() -> String {
    format!("{EXAMPLES}\n\n{COMMAND_HELP}")
}

#[derive(Args, Debug)]
pub struct Elect {
    /// Path of the election; created if missing
    path: String,

    /// Become a candidate again after the command has ended, leadership was lost or the session has expired, until
    /// interrupted
    #[arg(short, long, requires = "exec")]
    repeat: bool,

    #[command(flatten)]
    guarded_command: GuardedCommand,
}

impl Elect {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let what = format!("the leadership of {}", self.path);
        let mut signals = Signals::new()?;
        loop {
            let outcome = self.lead_once(&what, client, &mut signals, printer).await;
            let reason = match outcome {
                Ok(Outcome::Done { code, is_interrupted: false }) if self.repeat => {
                    format!("the command ended with exit code {code}")
                }
                // The reason was already printed.
                Ok(Outcome::Lost(_)) if self.repeat => "leadership was lost".to_owned(),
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

    /// Takes part in one election, with a session of its own.
    async fn lead_once(
        &self,
        what: &str,
        client: &Client,
        signals: &mut Signals,
        printer: &mut Printer,
    ) -> Result<Outcome, Failure> {
        let session = client.open_session(self.guarded_command.session_timeout).await?;
        // Leadership is a lock here, as in Curator's `LeaderSelector`.
        let candidate = Lock::new(&session, &self.path).data(self.guarded_command.data());
        let outcome = match self.guarded_command.acquire(what, &session, &self.path, candidate.acquire(), signals).await
        {
            Ok(guard) => self.guarded_command.run_while_held(what, guard, client, signals, printer).await,
            Err(failure) => Err(failure),
        };
        guarded_command::close_session(session).await;
        outcome
    }
}

/// Whether this program can become a candidate again after an election failed. While it waits for leadership, its
/// session can expire, an operator can end it, or another client can delete its znode.
fn allows_next_election(error: &Error) -> bool {
    matches!(error.reason(), Reason::SessionExpired | Reason::Closed | Reason::NoNode) || error.is_retryable()
}
