//! `shell`: runs commands one after another, with one client and one session.
//!
//! | file | content |
//! | --- | --- |
//! | `line` | the parser of a line: the client commands, and those of the shell |
//! | `editor` | the thread that reads lines, from a terminal with history and completion, or from a pipe |
//! | `completion` | the candidates for completing a line |
//! | `state` | the shell's session and watches |

mod completion;
pub(crate) mod editor;
mod line;
mod state;

use std::process::ExitCode;

use quorate_client::Client;
use tokio::sync::watch;

use self::completion::completer;
use self::editor::{Editor, Input, default_history};
use self::line::{Line, ShellCommand};
use self::state::ShellState;
use crate::command::Command;
use crate::commands::shell::Shell;
use crate::exit::Failure;
use crate::global::{Global, OutputFormat};
use crate::printer::Printer;
use crate::report::{explain, print_message, report, report_usage};

/// Whether the shell continues after a line.
enum Flow {
    Continue,
    End,
}

/// Runs lines until the end of the input, or `quit`.
pub(crate) async fn run(arguments: Shell, global: &Global) -> ExitCode {
    let client = match global.client() {
        Ok(client) => client,
        Err(failure) => return report(&failure, global.output),
    };
    let servers = global.server.join(",");
    let history = arguments.history.or_else(default_history);
    let (client, current_client) = watch::channel(client);
    let (mut editor, messages) = match Editor::start(completer(current_client), history) {
        Ok(started) => started,
        Err(failure) => return report(&failure, global.output),
    };
    let is_interactive = editor.is_interactive();
    if is_interactive {
        let version = env!("CARGO_PKG_VERSION");
        print_message(format_args!("Quorate {version}: `help` lists commands, `quit` or Ctrl-D exits."));
    }
    let mut state = ShellState::new(client, messages);
    let mut code = ExitCode::SUCCESS;
    loop {
        let line = match editor.next(&format!("{servers}{}> ", state.prompt_suffix())).await {
            Input::Line(line) => line,
            Input::Interrupted => continue,
            Input::End => break,
            Input::Failed(failure) => {
                code = report(&failure, global.output);
                break;
            }
        };
        match execute_line(&line, &mut state, &editor, global.output).await {
            Ok(Flow::Continue) => {}
            Ok(Flow::End) => break,
            Err(_) if is_interactive => {}
            Err(failed) => {
                code = failed;
                if !arguments.keep_going {
                    break;
                }
            }
        }
    }
    state.end().await;
    editor.end();
    code
}

/// Runs a line. On failure, prints the message and returns the exit code.
async fn execute_line(
    text: &str,
    state: &mut ShellState,
    editor: &Editor,
    output: OutputFormat,
) -> Result<Flow, ExitCode> {
    let words = match shell_words::split(text) {
        Ok(words) => words,
        Err(error) => {
            return Err(report(
                &Failure::Usage(format!("{error}: close the quote, or put a backslash before it")),
                output,
            ));
        }
    };
    // `split` leaves out comments.
    if words.is_empty() {
        return Ok(Flow::Continue);
    }
    let Line { command, output: line_output } = match parse_or_help(words.clone()) {
        Ok(Some(line)) => line,
        Ok(None) => return Ok(Flow::Continue),
        Err(error) => return Err(report_usage(error, &Line::definition(), &words, output)),
    };
    let output = line_output.unwrap_or(output);
    let mut printer = Printer::stdout(output);
    let interrupted = interruption(&command);
    let execution = execute(command, state, editor, &mut printer);
    let result = if editor.is_interactive() {
        tokio::select! {
            result = execution => result,
            _ = tokio::signal::ctrl_c() => Err(interrupted),
        }
    } else {
        // Without a signal handler, Ctrl-C ends this program. A handler would remain after the command: Ctrl-C would
        // then have no effect while the shell waits for the next line.
        execution.await
    };
    // The buffered output is printed even if the command failed.
    let flushed = printer.flush();
    match result.and_then(|flow| flushed.map(|()| flow)) {
        Ok(flow) => Ok(flow),
        Err(failure) => Err(report(&explain(&state.client(), failure).await, output)),
    }
}

/// Returns the failure of a command that Ctrl-C has interrupted.
fn interruption(command: &ShellCommand) -> Failure {
    let only_reads = matches!(command, ShellCommand::Command(command) if command.only_reads());
    let text = if only_reads { "interrupted" } else { "interrupted: a change may have taken effect" };
    Failure::Other(text.to_owned())
}

/// Parses the words of a line. A request for help is no failure: prints the help on standard output, and returns
/// `None`.
fn parse_or_help(words: Vec<String>) -> Result<Option<Line>, clap::Error> {
    match Line::from_words(words) {
        Err(help) if !help.use_stderr() => {
            let _ = help.print();
            Ok(None)
        }
        parsed => parsed.map(Some),
    }
}

async fn execute(
    command: ShellCommand,
    state: &mut ShellState,
    editor: &Editor,
    printer: &mut Printer,
) -> Result<Flow, Failure> {
    match command {
        ShellCommand::Command(command) => run_command(*command, state, editor, printer).await?,
        ShellCommand::Addauth { scheme, credentials } => state.authenticate(scheme, &credentials)?,
        ShellCommand::Printwatches { state: switch } => {
            state.set_printing(switch);
            printer.line(&format!("printwatches is {}", if state.is_printing() { "on" } else { "off" }))?;
        }
        ShellCommand::History => {
            let lines = editor.lines();
            lines.iter().try_for_each(|(number, line)| printer.line(&format!("{number:>4}  {line}")))?;
        }
        ShellCommand::Redo { number } => {
            let Some(line) = editor.line(number) else {
                return Err(Failure::Usage(format!("there is no line {number}: see `history`")));
            };
            printer.line(&line)?;
            printer.flush()?;
            let words = shell_words::split(&line).map_err(|error| Failure::Usage(error.to_string()))?;
            let parsed = parse_or_help(words).map_err(|error| Failure::Usage(error.to_string()))?;
            let Some(Line { command, output }) = parsed else { return Ok(Flow::Continue) };
            if matches!(command, ShellCommand::Redo { .. }) {
                return Err(Failure::Usage("`redo` cannot repeat a `redo`".to_owned()));
            }
            let Some(output) = output else { return Box::pin(execute(command, state, editor, printer)).await };
            let mut printer = Printer::stdout(output);
            let flow = Box::pin(execute(command, state, editor, &mut printer)).await?;
            printer.flush()?;
            return Ok(flow);
        }
        ShellCommand::Quit => return Ok(Flow::End),
    }
    Ok(Flow::Continue)
}

/// Runs a client command. Its watches run in the background, and its ephemeral znodes belong to the shell's session.
async fn run_command(
    command: Command,
    state: &mut ShellState,
    editor: &Editor,
    printer: &mut Printer,
) -> Result<(), Failure> {
    let client: Client = state.client();
    if command.reads_stdin() {
        return Err(Failure::Usage(
            "the shell reads standard input: pass the data or the changes as arguments, or use a file".to_owned(),
        ));
    }
    let (watch_scope, zxid) = match command {
        Command::Create(create) if create.is_ephemeral() => {
            return create.run_on(state.session().await?, printer).await;
        }
        Command::Deleteall(delete) => {
            return delete.run(&client, printer, async |what| editor.confirm(what).await).await;
        }
        Command::Protect(protect) => {
            return protect.run(&client, printer, async |what| editor.confirm(what).await).await;
        }
        Command::Undo(undo) => {
            return undo.run(&client, printer, async |what| editor.confirm(what).await).await;
        }
        Command::Sessions(sessions) => {
            return sessions.run(&client, printer, async |what| editor.confirm(what).await).await;
        }
        Command::Tenant(tenant) => {
            return tenant.run(&client, printer, async |what, name| editor.confirm_name(what, name).await).await;
        }
        Command::Multi(multi) => {
            let changes = multi.read()?;
            if changes.reads_stdin() {
                return Err(Failure::Usage("`-` cannot be used here: the shell reads standard input".to_owned()));
            }
            if changes.needs_session() {
                return changes.apply(state.session().await?, printer).await;
            }
            return changes.apply(&client, printer).await;
        }
        Command::GetEphemerals(get) => return get.run(&client, Some(state.session_id()), printer).await,
        Command::AddWatch(watch) => {
            state.watch(watch.path, watch.mode.kind());
            return Ok(());
        }
        Command::RemoveWatches(watches) => return state.remove_watches(&watches.path, watches.filter),
        Command::Get(get) => (get.watch_scope().map(to_owned_scope), get.show(&client, printer).await?),
        Command::Stat(stat) => (stat.watch_scope().map(to_owned_scope), stat.show(&client, printer).await?),
        Command::Ls(list) => (list.watch_scope().map(to_owned_scope), list.show(&client, printer).await?),
        Command::Config(config) => {
            let (client, _) = client.outside_chroot("/");
            let zxid = config.show(&client, printer).await?;
            if let Some((path, kind)) = config.watch_scope() {
                state.watch_once(&client, path.to_owned(), kind, zxid);
            }
            return Ok(());
        }
        Command::Watch(watch) if watch.exec => {
            return Err(Failure::Usage("`quorate shell` runs no programs: use `quorate watch --exec`".to_owned()));
        }
        Command::Lock(_)
        | Command::Elect(_)
        | Command::Register(_)
        | Command::Bench(_)
        | Command::Shell(_)
        | Command::RunWithParent(_) => {
            let text = "`quorate shell` does not have this command: run it as `quorate COMMAND`";
            return Err(Failure::Usage(text.to_owned()));
        }
        other => return other.run(&client, printer).await,
    };
    if let Some((path, kind)) = watch_scope {
        state.watch_once(&client, path, kind, zxid);
    }
    Ok(())
}

fn to_owned_scope<K>((path, kind): (&str, K)) -> (String, K) {
    (path.to_owned(), kind)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn help_is_no_failure() {
        assert!(matches!(parse_or_help(vec!["help".to_owned()]), Ok(None)));
        assert!(parse_or_help(vec!["frobnicate".to_owned()]).is_err());
    }

    #[test]
    fn interrupted_read_cannot_have_taken_effect() {
        let message = |line: &str| match parse_or_help(line.split(' ').map(str::to_owned).collect()) {
            Ok(Some(line)) => interruption(&line.command).to_string(),
            _ => panic!("{line}"),
        };
        assert_eq!(message("watch /a"), "interrupted");
        assert_eq!(message("delete /a"), "interrupted: a change may have taken effect");
    }
}
