//! Execution of commands.

use std::process::ExitCode;

use quorate_client::Client;

use crate::command::Command;
use crate::exit::Failure;
use crate::global::{Freshness, Global, OutputFormat};
use crate::printer::Printer;
use crate::report::{explain, print_message, report};
use crate::{guesses, init, shell};

/// Runs a command, prints its results or its failure, and returns the exit code.
pub async fn run(command: Command, mut global: Global) -> ExitCode {
    if matches!(
        command,
        Command::Watch(_) | Command::AddWatch(_) | Command::Elect(_) | Command::Lock(_) | Command::Register(_)
    ) && let Some(code) = init::run_in_child().await
    {
        return code;
    }
    global.keeps_trying = match &command {
        Command::Watch(watch) => watch.exec,
        Command::Elect(elect) => elect.observe,
        command => matches!(command, Command::Register(_)),
    };
    match command {
        Command::Watch(mut watch) => {
            watch.may_be_old = global.consistency == Some(Freshness::Local);
            read_with(global, async |client, printer| watch.run(client, printer).await).await
        }
        command @ (Command::Get(_)
        | Command::Ls(_)
        | Command::Stat(_)
        | Command::Tree(_)
        | Command::GetAcl(_)
        | Command::Du(_)
        | Command::Search(_)
        | Command::History(_)
        | Command::ListQuota(_)
        | Command::GetAllChildrenNumber(_)) => {
            read_with(global, async |client, printer| command.run(client, printer).await).await
        }
        Command::Create(create) => {
            run_with(global, async |client, printer| create.run_alone(client, printer).await).await
        }
        Command::Shell(shell) => shell::run(shell, &global).await,
        Command::RunWithParent(command) => command.run().await,
        Command::Bench(bench) => {
            let options = global.clone();
            run_with(global, async |client, printer| bench.run(&options, client, printer).await).await
        }
        Command::Members(members) => {
            let options = global.clone();
            run_with(global, async |client, printer| members.run_at_any(&options, client, printer).await).await
        }
        Command::Export(export) => {
            read_with(global, async |client, printer| export.until_interrupted(export.run(client, printer)).await).await
        }
        command => run_with(global, async |client, printer| command.run(client, printer).await).await,
    }
}

/// Runs a command that only shows znodes, with the consistency that the user has chosen.
async fn read_with(
    mut global: Global,
    command: impl AsyncFnOnce(&Client, &mut Printer) -> Result<(), Failure>,
) -> ExitCode {
    let consistency = global.consistency.take();
    run_with(global, async |client, printer| {
        let chosen = consistency.map(|consistency| client.with_consistency(consistency.into()));
        command(chosen.as_ref().unwrap_or(client), printer).await
    })
    .await
}

/// Does the same as [`run`], also for commands that are not in [`Command`]. `command` makes the calls and prints the
/// results.
pub async fn run_with(
    global: Global,
    command: impl AsyncFnOnce(&Client, &mut Printer) -> Result<(), Failure>,
) -> ExitCode {
    let mut printer = Printer::stdout(global.output);
    let client = match global.client() {
        Ok(client) => client,
        Err(failure) => return report(&failure, global.output),
    };
    let outcome = command(&client, &mut printer).await.and_then(|()| printer.flush());
    let Err(failure) = outcome else { return ExitCode::SUCCESS };
    let failure = explain(&client, failure).await;
    // The buffered output is printed even if the command failed. Only the first failure is reported.
    let _ = printer.flush();
    let code = report(&failure, global.output);
    if global.output == OutputFormat::Text
        && let Some(tip) = guesses::after_failure(&failure)
    {
        print_message(format_args!("  {tip}"));
    }
    code
}
