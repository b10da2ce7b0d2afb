//! Tips for command lines that people guess because they know `etcdctl`, `consul kv`, `zkCli.sh` or the shell.
//!
//! A guess whose meaning is beyond doubt is an alias in the definition of its command, and simply works. For the other
//! guesses, this module rewrites the user's own line by the rules in [`rules`], until the definition accepts it. For
//! example, `kv get -recurse app/` becomes `get -recurse app/`, then `tree --data app/`, and then `tree --data /app`.
//!
//! Invariants: a tip is only printed, never run, and only for a line that has failed, so no rule can change a line that
//! works. A tip is a line that parses. It never deletes or replaces more than the user has asked for.

mod line;
mod rules;
mod suggestions;

use std::fmt;
use std::io::{self, IsTerminal as _};

use clap::{Args as _, Subcommand as _};
use quorate_client::Reason;

use self::line::Line;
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
    let mut problems = Vec::new();
    let mut help = None;
    for _ in 0..STEPS_MAX {
        if let Some(problem) = respell_client_option(&mut line) {
            problems.push(problem);
        } else if let Some(tip) = copy_as_pipe(&line) {
            return Some(tip);
        } else if let Some(problem) = replace_command(&mut line) {
            problems.push(problem);
            // If the rest of the line makes no sense, the command is still the right one to read about.
            help = Some(line.help()).filter(Line::parses).map(|help| tip(&problems, &help));
        } else if let Some(problem) = replace_option(&mut line).or_else(|| insert_separator(&mut line)) {
            problems.push(problem);
        } else {
            break;
        }
        if line.parses() {
            problems.extend(correct_path(&mut line));
            return Some(tip(&problems, &line));
        }
    }
    help
}

/// Returns a tip for this process's own command line, which was valid, but has failed.
pub(crate) fn after_failure(failure: &Failure) -> Option<Tip> {
    let Failure::Client(error) = failure else { return None };
    let words: Option<Vec<String>> = std::env::args_os().skip(1).map(|word| word.into_string().ok()).collect();
    let definition = Global::augment_args(Command::augment_subcommands(clap::Command::new("quorate")));
    let mut line = Line::new(&definition, words?);
    let problem = match error.reason() {
        Reason::InvalidPath => correct_path(&mut line)?,
        Reason::NoNode | Reason::NoParent if !error.maybe_applied() => set_as_put(&mut line)?,
        _ => return None,
    };
    line.parses().then(|| tip(&[problem], &line))
}

fn tip(problems: &[String], line: &Line<'_>) -> Tip {
    Tip { explanation: problems.join(";\n  "), command_line: line.to_string() }
}

// Each of the following functions changes the line if its rule applies, and then returns what was wrong.

fn respell_client_option(line: &mut Line<'_>) -> Option<String> {
    for ClientOptionRule { typed, value, instead } in CLIENT_OPTIONS {
        let Some((range, typed_value)) = line.find_option_with_value(typed) else { continue };
        if value.is_some_and(|value| value != typed_value) {
            continue;
        }
        // The address of a ZooKeeper client has the port of ZooKeeper's protocol.
        let new_value = typed_value.replace(":2181", ":7181");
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

/// Adds the `--` that a program to run, or data that begins with a hyphen, needs before it.
fn insert_separator(line: &mut Line<'_>) -> Option<String> {
    match line.command()?.as_str() {
        "lock" | "elect" | "register" => separate_program(line, &["--"]),
        "watch" => separate_program(line, &["--exec", "--"]),
        "create" | "set" | "put" => separate_data(line),
        _ => None,
    }
}

fn separate_program(line: &mut Line<'_>, separator: &[&str]) -> Option<String> {
    let problem = format!("a command to run follows `{}`", separator.join(" "));
    let places = match line.separator_index() {
        Some(index) => vec![index..index + 1],
        None => {
            // A second path is more likely meant as a znode than as a program.
            let is_program = |index: &usize| !line.word(*index).starts_with(['-', '/']);
            line.argument_indexes().filter(is_program).map(|index| index..index).collect()
        }
    };
    let mut candidates = places.into_iter().map(|place| line.with_replaced(place, separator));
    *line = candidates.find(Line::parses)?;
    Some(problem)
}

fn separate_data(line: &mut Line<'_>) -> Option<String> {
    if line.separator_index().is_some() {
        return None;
    }
    let path_index = line.argument_indexes().find(|index| !line.word(*index).starts_with('-'))?;
    for index in line.argument_indexes().filter(|index| *index > path_index) {
        let word = line.word(index).to_owned();
        // Such a word is a wrong option rather than data.
        let is_long_option = word.strip_prefix("--").is_some_and(|name| name.starts_with(char::is_alphabetic));
        if !word.starts_with('-') || is_long_option {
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
    // A correct script can fail in this way. Its data may be a secret, which must not end up in the script's log.
    if !io::stderr().is_terminal()
        && let Some(index) = line.index_of_argument("data")
        && line.word(index) != "-"
    {
        line.replace(index..index + 1, &["DATA"]);
    }
    Some("`put` creates a znode and its parents if they are missing".to_owned())
}

/// Turns a key of etcd or Consul, such as `app/`, into a path.
fn correct_path(line: &mut Line<'_>) -> Option<String> {
    let index = line.index_of_argument("path")?;
    let typed = line.word(index);
    let path = match line.command()?.as_str() {
        // The empty prefix means all keys. An empty variable in a script looks the same, so only reads get this tip.
        "tree" | "ls" | "watch" if typed.is_empty() => "/".to_owned(),
        // The name of a sequential znode may consist of its digits alone.
        "create" if typed.ends_with('/') && line.has_flag("sequential") => format!("{}/", absolute(typed)?),
        _ => absolute(typed)?,
    };
    if path == typed {
        return None;
    }
    let problem =
        if typed.starts_with('/') { "the path has a slash too many" } else { "the path lacks its first slash" };
    line.replace(index..index + 1, &[&path]);
    Some(problem.to_owned())
}

/// Returns the path with a single slash before each name; `None` for the root, and for a path that has `.` or `..`.
fn absolute(key: &str) -> Option<String> {
    let names: Vec<&str> = key.split('/').filter(|name| !name.is_empty()).collect();
    let is_plain = !names.is_empty() && !names.iter().any(|name| [".", ".."].contains(name));
    is_plain.then(|| format!("/{}", names.join("/")))
}
