//! `Line`: the parser of the shell's lines.

use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand, ValueEnum};

use crate::command::Command;
use crate::global::OutputFormat;

/// A line of the shell.
#[derive(Parser, Debug)]
#[command(no_binary_name = true, name = "", disable_version_flag = true, about = None, long_about = None)]
pub(crate) struct Line {
    #[command(subcommand)]
    pub(crate) command: ShellCommand,

    /// Output format of this command
    #[arg(long, global = true, value_enum)]
    pub(crate) output: Option<OutputFormat>,
}

/// Client commands that are not available in `quorate shell`.
const UNAVAILABLE: [&str; 5] = ["lock", "elect", "register", "bench", "shell"];

/// Without a path, this is zkCli's command, which lists the lines of the shell.
const HISTORY: &str = "history";
const HISTORY_ABOUT: &str = "List the past changes of a znode; without a path, the lines of this shell";

impl Line {
    /// Returns the definition of all commands, for help and completion.
    pub(crate) fn definition() -> clap::Command {
        let line = Line::command().mut_subcommand(HISTORY, |history| history.about(HISTORY_ABOUT));
        UNAVAILABLE.into_iter().fold(line, |line, name| line.mut_subcommand(name, |command| command.hide(true)))
    }

    /// Parses the words of a line.
    ///
    /// # Errors
    /// Invalid arguments, or a request for help.
    pub(crate) fn from_words(words: Vec<String>) -> Result<Line, clap::Error> {
        if words == [HISTORY] {
            return Ok(Line { command: ShellCommand::History, output: None });
        }
        Line::from_arg_matches(&Line::definition().try_get_matches_from(words)?)
    }
}

/// A command of the shell.
#[derive(Subcommand, Debug)]
pub(crate) enum ShellCommand {
    #[command(flatten)]
    Command(Box<Command>),
    /// Prove an identity for the following commands: `digest NAME:PASSWORD` or `jwt TOKEN`
    Addauth { scheme: AuthScheme, credentials: String },
    /// Turn the output of watches on or off, or print the setting
    Printwatches { state: Option<Switch> },
    /// `history` without a path.
    #[command(skip)]
    History,
    /// Repeat the line with this number in `history`
    Redo { number: usize },
    /// End the shell and its session
    #[command(visible_aliases = ["exit", "close"])]
    Quit,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum AuthScheme {
    Digest,
    Jwt,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Switch {
    On,
    Off,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::commands::add_watch::Mode;

    fn parse(line: &str) -> Result<ShellCommand, clap::Error> {
        Line::from_words(shell_words::split(line).expect("quotes are closed")).map(|line| line.command)
    }

    #[test]
    fn definition_is_consistent() {
        Line::definition().debug_assert();
    }

    #[test]
    fn commands_need_no_program_name() {
        assert!(matches!(parse("create -e /a 'two words'"), Ok(ShellCommand::Command(_))));
        assert!(matches!(parse("ls"), Ok(ShellCommand::Command(_))));
        let mode = |line: &str| match parse(line) {
            Ok(ShellCommand::Command(command)) => match *command {
                Command::AddWatch(watch) => watch.mode,
                other => panic!("{other:?}"),
            },
            other => panic!("{other:?}"),
        };
        assert_eq!(mode("addWatch -m PERSISTENT /a"), Mode::Persistent);
        assert_eq!(mode("addWatch /a"), Mode::PersistentRecursive);
        assert!(matches!(parse("printwatches off"), Ok(ShellCommand::Printwatches { state: Some(Switch::Off) })));
        let is_digest = |command| matches!(command, Ok(ShellCommand::Addauth { scheme: AuthScheme::Digest, .. }));
        assert!(is_digest(parse("addauth digest me:secret")));
        assert!(matches!(parse("history"), Ok(ShellCommand::History)));
        assert!(matches!(parse("history /a"), Ok(ShellCommand::Command(_))));
        assert!(matches!(parse("redo 3"), Ok(ShellCommand::Redo { number: 3 })));
        assert!(matches!(parse("exit"), Ok(ShellCommand::Quit)));
        assert!(parse("frobnicate").is_err());
        assert!(parse("get /a --server elsewhere:1").is_err(), "the servers are those of the shell");
    }
}
