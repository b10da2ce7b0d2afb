//! Output of messages and failures.

use std::ffi::OsStr;
use std::fmt::Display;
use std::io::{self, Write as _};
use std::process::ExitCode;
use std::time::Duration;

use clap::error::ErrorKind;
use quorate_client::{Client, Reason};

use crate::exit::Failure;
use crate::global::OutputFormat;
use crate::guesses::{self, Tip};
use crate::text::escape_lines;

/// Time limit of the status request.
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);

/// Replaces a timeout by [`Failure::NoQuorum`] if a server reports that it cannot accept writes. Servers answer status
/// requests without a quorum.
pub(crate) async fn explain(client: &Client, failure: Failure) -> Failure {
    match failure {
        Failure::Client(error) if matches!(error.reason(), Reason::Timeout | Reason::DeadlineExceeded) => {
            match client.status().timeout(STATUS_TIMEOUT).send_with_details().await {
                Ok((status, details)) if !status.serving => {
                    Failure::NoQuorum { missing: status.missing_servers_with(&details), error }
                }
                // The caller lacks the scope that the status request needs. The health check needs none.
                Err(refused) if refused.reason() == Reason::NoAuth && is_unready(client).await => {
                    Failure::NoQuorum { missing: None, error }
                }
                _ => Failure::Client(error),
            }
        }
        other => other,
    }
}

/// Whether the health check reports that the server cannot accept writes.
async fn is_unready(client: &Client) -> bool {
    matches!(tokio::time::timeout(STATUS_TIMEOUT, client.is_serving()).await, Ok(Ok(false)))
}

/// Prints a message on standard error, with control characters escaped. Line breaks stay, so pass what another user
/// wrote through [`crate::escape_line`]. Paths have no control characters.
pub fn print_message(message: impl Display) {
    print_unchanged(&escape_lines(message.to_string()));
}

/// Standard error may be closed: then `eprintln!` would panic.
fn print_unchanged(message: &str) {
    let _ = writeln!(io::stderr(), "{message}");
}

/// Prints a failure on standard error and returns its exit code.
pub fn report(failure: &Failure, output: OutputFormat) -> ExitCode {
    match (failure, output) {
        (Failure::BrokenPipe | Failure::Ended { message: None, .. }, _) => {}
        (_, OutputFormat::Json) => print_unchanged(&failure.to_json()),
        (_, OutputFormat::Text) => print_message(format_args!("quorate: {failure}")),
    }
    ExitCode::from(failure.code())
}

/// Prints an error in the arguments, or the help that they request, and returns the exit code. `arguments` do not
/// include the name of the program. `default` is the output format if they do not have `--output json`.
pub fn report_usage(
    mut error: clap::Error,
    definition: &clap::Command,
    arguments: &[impl AsRef<OsStr>],
    default: OutputFormat,
) -> ExitCode {
    if error.use_stderr() {
        if default == OutputFormat::Json || has_json_option(arguments) {
            return report(&Failure::Usage(usage_message(&error)), OutputFormat::Json);
        }
        if let Some(tip) = find_tip(definition, arguments) {
            return report(&Failure::Usage(tip.to_string()), OutputFormat::Text);
        }
        guesses::remove_misleading_suggestions(&mut error);
    }
    let _ = error.print();
    ExitCode::from(error.exit_code() as u8)
}

fn find_tip(definition: &clap::Command, arguments: &[impl AsRef<OsStr>]) -> Option<Tip> {
    let words = arguments.iter().map(|argument| argument.as_ref().to_str().map(str::to_owned));
    guesses::for_usage(definition, words.collect::<Option<_>>()?)
}

/// Whether the arguments have `--output json`. clap stops at the first invalid argument, which can precede this option.
fn has_json_option(arguments: &[impl AsRef<OsStr>]) -> bool {
    // Arguments after `--` are data, or options of another program.
    let options = arguments.iter().map(|argument| argument.as_ref()).take_while(|argument| *argument != "--");
    let options: Vec<&OsStr> = options.collect();
    options.contains(&OsStr::new("--output=json")) || options.windows(2).any(|pair| pair == ["--output", "json"])
}

/// Returns the first paragraph of clap's text as one line. The other paragraphs are advice and the usage.
pub(crate) fn usage_message(error: &clap::Error) -> String {
    if error.kind() == ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand {
        // The text is the help of the command.
        return "a subcommand is missing: see --help".to_owned();
    }
    let text = error.to_string();
    let message = text.split("\n\n").next().unwrap_or_default();
    let lines = message.strip_prefix("error: ").unwrap_or(message).lines().map(str::trim);
    lines.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use clap::Subcommand as _;

    use super::*;
    use crate::command::Command;

    #[test]
    fn usage_errors_have_a_message_of_one_line() {
        let check = |arguments: &[&str], expected: &str| {
            let program = Command::augment_subcommands(clap::Command::new("quorate"));
            let error = program.try_get_matches_from(arguments).expect_err(expected);
            assert_eq!(usage_message(&error), expected);
        };
        check(&["quorate", "foo"], "unrecognized subcommand 'foo'");
        check(&["quorate", "get"], "the following required arguments were not provided: <PATH>");
        check(&["quorate", "tenant"], "a subcommand is missing: see --help");
    }

    #[test]
    fn json_is_chosen_anywhere_before_the_data() {
        for line in ["quorate --output json foo", "quorate foo --output=json", "quorate get --output json -- /a"] {
            assert!(has_json_option(&line.split(' ').collect::<Vec<_>>()), "{line}");
        }
        for line in ["quorate foo", "quorate --output text foo json", "quorate set /a -- --output json"] {
            assert!(!has_json_option(&line.split(' ').collect::<Vec<_>>()), "{line}");
        }
    }
}
