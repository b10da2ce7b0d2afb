//! The command `lock`.

use std::num::NonZeroUsize;

use clap::Args;
use quorate_client::Client;

use crate::exit::Failure;
use crate::guarded_command::{COMMAND_HELP, GuardedCommand, Sharing};
use crate::printer::Printer;
use crate::signals::Signals;

const EXAMPLES: &str = "\
Examples:
  quorate lock /locks/deploy --exec -- make deploy
  quorate lock /locks/report --wait 1s --exec -- ./report   give up after 1 s
  quorate lock /locks/report --try --exec -- ./report       only if it is free
  quorate lock /locks/data -s --exec -- ./read              shared with readers
  quorate lock /locks/hosts --limit 3 --exec -- ./restart   three at a time
  quorate lock /locks/deploy                                until interrupted";

pub(crate) fn help() -> String {
    format!("{EXAMPLES}\n\n{COMMAND_HELP}")
}

#[derive(Args, Debug)]
pub struct Lock {
    /// Path of the lock; created if missing
    path: String,

    /// Share the lock with other holders that use this flag
    #[arg(short, long)]
    shared: bool,

    /// Share the lock among at most N holders; give all of them the same N
    #[arg(long, value_name = "N", conflicts_with = "shared")]
    limit: Option<NonZeroUsize>,

    #[command(flatten)]
    guarded_command: GuardedCommand,
}

impl Lock {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let Lock { path, shared, limit, guarded_command: command } = self;
        let sharing = limit.map_or(if shared { Sharing::Shared } else { Sharing::Exclusive }, Sharing::Limited);
        let what = format!("the lock {path}");
        let mut signals = Signals::new()?;
        let session = command.open_session(client).await?;
        let outcome = match command.acquire(&what, &session, &path, sharing, &mut signals).await {
            Ok(guard) => command.run_while_held(&what, guard, &session, &mut signals, printer).await,
            Err(failure) => Err(failure),
        };
        command.release(session, &what, &outcome).await;
        outcome?.into_result(&what)
    }
}
