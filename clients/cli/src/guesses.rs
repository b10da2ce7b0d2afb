//! Tips for command lines that people guess because they know `etcdctl`, `consul kv`, `zkCli.sh` or the shell.
//!
//! A guess whose meaning is beyond doubt is an alias in the definition of its command, and simply works. For the other
//! guesses, this module rewrites the user's own line by the rules in [`rules`], until the definition accepts it. For
//! example, `kv get -recurse app/` becomes `get -recurse app/`, then `tree --data app/`, and then `tree --data /app`.
//!
//! Invariants: a tip is only printed, never run, and only for a line that has failed, so no rule can change a line that
//! works. A tip is a line that parses. It never deletes or replaces more than the user has asked for: in doubt, it is
//! the line that prints the help.

mod line;
mod paths;
mod rules;
mod secrets;
mod suggestions;

use std::fmt;

use clap::{Args as _, Subcommand as _};
use quorate_client::Reason;

use self::line::Line;
use self::paths::{Origin, absolute, correct_path, has_valid_path};
use self::rules::{CLIENT_OPTIONS, COMMANDS, ClientOptionRule, CommandRule, OPTIONS, OptionRule};
pub(crate) use self::suggestions::remove_misleading_suggestions;
use crate::command::Command;
use crate::exit::Failure;
use crate::global::Global;

/// Maximum number of rules that are applied to one line. A line that needs more is better written anew.
const STEPS_MAX: usize = 8;

/// A command line that does what the user has meant.
#[derive(Debug)]
pub(crate) struct Tip {
    /// What was wrong with the user's line, in one or more sentences.
    explanation: String,
    command_line: String,
}

impl fmt::Display for Tip {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}. Try:\n    {}", self.explanation, self.command_line)
    }
}

/// Returns a tip for words that `definition` has refused. They do not include the name of the program.
pub(crate) fn for_usage(definition: &clap::Command, words: Vec<String>) -> Option<Tip> {
    let mut line = Line::new(definition, words);
    if line.parses() {
        // The program has refused the line for a reason that the definition does not have.
        return None;
    }
    let takes_only_paths = line.has_command("mkdir") || line.has_command("touch");
    let mut problems = Vec::new();
    while problems.len() < STEPS_MAX
        && let Some(problem) = apply_rule(&mut line)
    {
        problems.push(problem);
    }
    if let Some(tip) = copy_as_pipe(&line) {
        return Some(tip);
    }
    if !line.parses() {
        problems.extend(place_arguments(&mut line));
    }
    if problems.is_empty() {
        return None;
    }
    problems.extend(correct_path(&mut line, Origin::OtherProduct));
    // A second path must not become the data of the first.
    let has_path_as_data = takes_only_paths && line.argument("data").is_some();
    if !line.parses() || !has_valid_path(&line) || has_path_as_data {
        // The rest of the line makes no sense, but its command is still the right one to read about.
        line = line.help();
    }
    tip(&problems, line)
}

/// Returns a tip for this process's own command line, which was valid, but has failed.
pub(crate) fn after_failure(failure: &Failure) -> Option<Tip> {
    let Failure::Client(error) = failure else { return None };
    let words: Option<Vec<String>> = std::env::args_os().skip(1).map(|word| word.into_string().ok()).collect();
    let definition = Global::augment_args(Command::augment_subcommands(clap::Command::new("quorate")));
    let mut line = Line::new(&definition, words?);
    let problem = match error.reason() {
        Reason::InvalidPath => correct_path(&mut line, Origin::ValidLine)?,
        Reason::NoNode | Reason::NoParent if !error.maybe_applied() => set_as_put(&mut line)?,
        _ => return None,
    };
    tip(&[problem], line)
}

/// Returns `None` if the line does not parse.
fn tip(problems: &[String], mut line: Line<'_>) -> Option<Tip> {
    // The user has agreed to the line as it was typed, and not to this one.
    if line.command()? == "deleteall" {
        line.remove_option(&["-y", "--yes"]);
    }
    if !line.parses() {
        return None;
    }
    secrets::hide_from_logs(&mut line);
    Some(Tip { explanation: problems.join(";\n  "), command_line: line.to_string() })
}

// Each of the following functions changes the line if its rule applies, and then returns what was wrong.

fn apply_rule(line: &mut Line<'_>) -> Option<String> {
    respell_client_option(line).or_else(|| replace_command(line)).or_else(|| replace_option(line))
}

fn respell_client_option(line: &mut Line<'_>) -> Option<String> {
    for ClientOptionRule { typed, value, instead } in CLIENT_OPTIONS {
        let Some((range, typed_value)) = line.find_option_with_value(typed) else { continue };
        if value.is_some_and(|value| value != typed_value) {
            continue;
        }
        // The address of a ZooKeeper client has the port of ZooKeeper's protocol.
        let addresses = typed_value.split(',').map(|address| match address.strip_suffix(":2181") {
            Some(host) => format!("{host}:7181"),
            None => address.to_owned(),
        });
        let new_value = addresses.collect::<Vec<_>>().join(",");
        let port = if new_value == typed_value { "" } else { ", with the port of the gRPC API" };
        line.replace(range, &[instead, &new_value]);
        return Some(format!("`{typed}` is called `{instead}` here{port}"));
    }
    None
}

fn replace_command(line: &mut Line<'_>) -> Option<String> {
    let CommandRule { typed, instead, note } = COMMANDS.iter().find(|rule| line.has_command(rule.typed))?;
    line.replace_command(typed.split(' ').count(), &Vec::from_iter(instead.split_whitespace()));
    Some(with_note(format!("there is no command `{typed}`"), note))
}

fn replace_option(line: &mut Line<'_>) -> Option<String> {
    let command = line.command()?;
    for OptionRule { commands, typed, instead, note } in OPTIONS {
        if !commands.contains(&command.as_str()) {
            continue;
        }
        let Some(option) = line.remove_option(typed) else { continue };
        if !instead.is_empty() {
            line.replace_command(1, &Vec::from_iter(instead.split(' ')));
        }
        return Some(with_note(format!("`{command}` has no option `{option}`"), note));
    }
    None
}

fn with_note(problem: String, note: &str) -> String {
    if note.is_empty() { problem } else { format!("{problem}: {note}") }
}

/// Answers `cp` and `mv`. The tip for `mv` only copies: if the target is below the source, or the copy is not whole, a
/// deletion in the same line would lose data.
fn copy_as_pipe(line: &Line<'_>) -> Option<Tip> {
    let explanation = match line.command()?.as_str() {
        "cp" | "copy" => "there is no command that copies a subtree, but an export can be imported elsewhere",
        "mv" | "move" | "rename" => "znodes cannot be moved: copy the subtree, check the copy, and delete the original",
        _ => return None,
    };
    let (client_options, arguments) = line.client_options_and_arguments();
    let [source, target] = match &arguments[..] {
        [source, target] => [source, target].map(|path| absolute(path).unwrap_or_else(|| path.clone())),
        _ => ["/SOURCE", "/TARGET"].map(str::to_owned),
    };
    let command = |words: &[&str]| {
        let words = ["quorate"].iter().chain(words).copied().chain(client_options.iter().map(String::as_str));
        shell_words::join(words)
    };
    let command_line = format!("{} | {}", command(&["export", &source]), command(&["import", "-", "--to", &target]));
    Some(Tip { explanation: explanation.to_owned(), command_line })
}

/// Adds the `--` or the option that an argument needs before it.
fn place_arguments(line: &mut Line<'_>) -> Option<String> {
    match line.command()?.as_str() {
        "lock" | "register" => separate_program(line, &["--"]),
        // Without `--`, a second argument is the end of a range of etcd's keys.
        "watch" if line.separator_index().is_some() => separate_program(line, &["--exec", "--"]),
        "elect" => name_last_argument(line, "--data", "the data of a candidate"),
        "create" | "put" => separate_data(line),
        "set" => separate_data(line).or_else(|| name_last_argument(line, "-v", "the expected version")),
        "delete" => name_last_argument(line, "-v", "the expected version"),
        _ => None,
    }
}

fn name_last_argument(line: &mut Line<'_>, option: &str, meaning: &str) -> Option<String> {
    let index = line.argument_indexes().last()?;
    *line = Some(line.with_replaced(index..index, &[option])).filter(Line::parses)?;
    Some(format!("{meaning} follows `{option}`"))
}

fn separate_program(line: &mut Line<'_>, separator: &[&str]) -> Option<String> {
    let problem = format!("a command to run follows `{}`", separator.join(" "));
    let candidates = match line.separator_index() {
        Some(index) => vec![line.with_replaced(index..index + 1, separator)],
        None => {
            // A second path is more likely meant as a znode than as a program.
            let programs = line.argument_indexes().filter(|index| !line.word(*index).starts_with(['-', '/']));
            programs.map(|index| line.with_replaced(index..index, separator)).collect()
        }
    };
    *line = candidates.into_iter().find(Line::parses)?;
    Some(problem)
}

fn separate_data(line: &mut Line<'_>) -> Option<String> {
    if line.separator_index().is_some() {
        return None;
    }
    let path_index = line.argument_indexes().find(|index| !line.word(*index).starts_with('-'))?;
    for index in line.argument_indexes().filter(|index| *index > path_index) {
        let word = line.word(index).to_owned();
        // Such words are wrong or incomplete options rather than data.
        let is_long_option = word.strip_prefix("--").is_some_and(|name| name.starts_with(char::is_alphabetic));
        let is_short_option = word.len() == 2;
        if !word.starts_with('-') || is_long_option || is_short_option {
            continue;
        }
        let in_place = line.with_replaced(index..index, &["--"]);
        let at_end = line.with_replaced(index..index + 1, &[]).with_appended(&["--", &word]);
        let has_word_as_data = |candidate: &Line<'_>| candidate.argument("data").as_ref() == Some(&word);
        if let Some(separated) = [in_place, at_end].into_iter().find(has_word_as_data) {
            *line = separated;
            return Some("data that begins with a hyphen is taken for options, unless it follows `--`".to_owned());
        }
    }
    None
}

fn set_as_put(line: &mut Line<'_>) -> Option<String> {
    if line.command()? != "set" {
        return None;
    }
    line.remove_option(&["-u", "--upsert"]);
    line.replace_command(1, &["put"]);
    Some("`put` creates a znode and its parents if they are missing".to_owned())
}
