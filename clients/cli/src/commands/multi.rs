//! The command `multi`.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use clap::{Args, Parser as _};
use quorate_client::{Client, Error, MultiResult, Reason, Stat};
use quorate_json::StatDocument;
use serde::Serialize;

use crate::commands::change::{Change, ChangeLine};
use crate::document::hex;
use crate::exit::Failure;
use crate::input::MULTI_CHANGES_MAX;
use crate::likely_mistakes::LikelyMistakes;
use crate::printer::Printer;
use crate::report::usage_message;
use crate::text;

pub(crate) const EXAMPLES: &str = "\
Examples:
  quorate multi 'check /lock -v 3' 'set /a 1' 'create -s /b/c- 2' 'delete /d'
  quorate multi --file changes.txt      one on each line; # starts a comment
  quorate multi < changes.txt
  quorate multi 'check /a --absent' 'create /b'

All changes are made in one txn, or none. The message and the exit code are
those of the first change that fails. A change is written like the command of
the same name. `check` changes nothing; the multi fails if the check fails.";

/// The largest txn has 17 MiB, and its text may be longer, as in base64.
const FILE_BYTES_MAX: u64 = 64 << 20;

#[derive(Args, Debug)]
pub struct Multi {
    /// Changes, each in quotes [default: read from standard input]
    #[arg(value_name = "CHANGE")]
    changes: Vec<String>,

    /// File with one change on each line; `-` is standard input
    #[arg(short, long, value_name = "FILE", conflicts_with = "changes")]
    file: Option<PathBuf>,
}

/// The parsed changes.
pub(crate) struct Changes(Vec<Change>);

/// Output of `multi`.
#[derive(Serialize)]
struct MultiDocument<'a> {
    zxid: String,
    results: Vec<ResultDocument<'a>>,
}

#[derive(Serialize)]
struct ResultDocument<'a> {
    op: &'static str,
    path: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    stat: Option<StatDocument>,
}

impl Multi {
    pub(crate) async fn run(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let changes = self.read()?;
        if changes.needs_session() {
            let text = "creating ephemeral znodes needs a session: use `quorate shell`";
            return Err(Failure::Usage(text.to_owned()));
        }
        changes.apply(client, printer).await
    }

    /// Whether the changes come from standard input.
    pub(crate) fn reads_stdin(&self) -> bool {
        self.changes.is_empty() && self.file.as_deref().is_none_or(|file| file == Path::new("-"))
    }

    /// Reads and parses the changes. If one is invalid, none is made.
    pub(crate) fn read(self) -> Result<Changes, Failure> {
        let reads_stdin = self.reads_stdin();
        let lines = match self.file.as_deref() {
            Some(file) if !reads_stdin => {
                let name = file.display().to_string();
                let opened = File::open(file).map_err(|error| Failure::io(&format!("cannot read {name}"), &error))?;
                read_lines(opened, &name)?
            }
            _ if reads_stdin => read_lines(io::stdin().lock(), "standard input")?,
            _ => self.changes,
        };
        let changes: Vec<Change> = lines.iter().map(|line| parse(line)).collect::<Result<_, _>>()?;
        if changes.is_empty() {
            let text = "no changes are given: write them as arguments, or one on each line of --file or standard input";
            return Err(Failure::Usage(text.to_owned()));
        }
        if changes.iter().any(|change| matches!(change, Change::SetAcl(set) if set.is_recursive())) {
            return Err(Failure::Usage("`setAcl -R` makes many changes and cannot be part of a multi".to_owned()));
        }
        if reads_stdin && changes.iter().any(Change::reads_stdin) {
            return Err(Failure::Usage("`-` cannot be used here: the changes come from standard input".to_owned()));
        }
        if changes.iter().filter(|change| change.reads_stdin()).count() > 1 {
            let text = "only one change can use `-`: it reads standard input to the end";
            return Err(Failure::Usage(text.to_owned()));
        }
        Ok(Changes(changes))
    }
}

/// Returns the changes in a file, each from a line. `name` is the name of the file.
fn read_lines(input: impl Read, name: &str) -> Result<Vec<String>, Failure> {
    let too_large = |limit: String| {
        Error::new(Reason::TooLarge, format!("{name} has more than {limit}: divide it into several multis"))
    };
    let mut bytes = Vec::new();
    let read = input.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes);
    if read.map_err(|error| Failure::io(&format!("cannot read {name}"), &error))? as u64 > FILE_BYTES_MAX {
        return Err(too_large(quorate_text::size::format(FILE_BYTES_MAX)).into());
    }
    let text = quorate_text::to_string(&bytes[..]).map_err(|error| Failure::Usage(format!("{name}: {error}")))?;
    let lines = text.lines().map(str::trim).filter(|line| !line.is_empty() && !line.starts_with('#'));
    let lines: Vec<String> = lines.take(MULTI_CHANGES_MAX + 1).map(str::to_owned).collect();
    if lines.len() > MULTI_CHANGES_MAX {
        return Err(too_large(format!("{MULTI_CHANGES_MAX} changes")).into());
    }
    Ok(lines)
}

fn parse(line: &str) -> Result<Change, Failure> {
    let invalid = |problem: String| Failure::Usage(format!("`{}`: {problem}", text::shorten(line)));
    let words = shell_words::split(line).map_err(|error| invalid(error.to_string()))?;
    ChangeLine::try_parse_from(words).map(|line| line.change).map_err(|error| invalid(usage_message(&error)))
}

impl Changes {
    /// Whether a change creates an ephemeral znode.
    pub(crate) fn needs_session(&self) -> bool {
        self.0.iter().any(|change| matches!(change, Change::Create(create) if create.is_ephemeral()))
    }

    /// Whether the data of a change comes from standard input.
    pub(crate) fn reads_stdin(&self) -> bool {
        self.0.iter().any(Change::reads_stdin)
    }

    /// Sends all changes as one multi: all of them are applied, or none.
    pub(crate) async fn apply(self, client: &Client, printer: &mut Printer) -> Result<(), Failure> {
        let requested: Vec<RequestedChange> = self.0.iter().map(RequestedChange::of).collect();
        let mut mistakes = LikelyMistakes::default();
        for change in &self.0 {
            change.add_mistakes_to(&mut mistakes);
            if let Change::SetAcl(set) = change {
                set.check_protection(client).await?;
            }
        }
        let mut multi = client.multi();
        for (index, change) in self.0.into_iter().enumerate() {
            let with_number = |failure| match failure {
                Failure::Usage(text) => Failure::Usage(format!("change {}: {text}", index + 1)),
                other => other,
            };
            multi = change.add_to(multi, client).map_err(with_number)?;
        }
        let mut reply = multi.outcomes().await?;
        let failed = reply.first_failure().map(|index| (index, reply.results.swap_remove(index)));
        if let Some((index, Err(error))) = failed {
            return Err(Failure::Change { number: index + 1, total: requested.len(), error });
        }
        let results: Vec<MultiResult> = reply.results.into_iter().collect::<Result<_, _>>()?;
        mistakes.warn(client).await;
        if printer.is_json() {
            let results = requested.iter().zip(&results).map(|(requested, result)| ResultDocument {
                op: requested.op,
                path: requested.path_in(result),
                stat: stat(result).map(StatDocument::from),
            });
            return printer.json(&MultiDocument { zxid: hex(reply.zxid), results: results.collect() });
        }
        requested.iter().zip(&results).try_for_each(|(requested, result)| requested.print(result, printer))
    }
}

/// A requested change, kept to print its result.
struct RequestedChange {
    op: &'static str,
    path: String,
    wants_stat: bool,
}

impl RequestedChange {
    fn of(change: &Change) -> RequestedChange {
        RequestedChange { op: change.name(), path: change.path().to_owned(), wants_stat: change.wants_stat() }
    }

    /// Returns the path of the changed znode: for a sequential create, with the digits that the ensemble appended.
    fn path_in<'a>(&'a self, result: &'a MultiResult) -> &'a str {
        match result {
            MultiResult::Created(created) => &created.path,
            _ => &self.path,
        }
    }

    fn print(&self, result: &MultiResult, printer: &mut Printer) -> Result<(), Failure> {
        let op = self.op;
        let path = self.path_in(result);
        printer.line(&match result {
            MultiResult::Updated(updated) => format!("{op} {path} version={}", updated.stat.version),
            MultiResult::AclSet(updated) => format!("{op} {path} aversion={}", updated.stat.aversion),
            MultiResult::Created(_) | MultiResult::Deleted(_) | MultiResult::Checked => format!("{op} {path}"),
        })?;
        match stat(result) {
            Some(stat) if self.wants_stat => printer.bytes(text::stat_block(stat).as_bytes()),
            _ => Ok(()),
        }
    }
}

/// Returns the metadata after the change.
fn stat(result: &MultiResult) -> Option<&Stat> {
    match result {
        MultiResult::Created(created) => Some(&created.stat),
        MultiResult::Updated(updated) | MultiResult::AclSet(updated) => Some(&updated.stat),
        MultiResult::Deleted(_) | MultiResult::Checked => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(changes: &[&str]) -> Result<Changes, Failure> {
        Multi { changes: changes.iter().map(|change| (*change).to_owned()).collect(), file: None }.read()
    }

    #[test]
    fn changes_are_parsed_as_commands() {
        let changes = read(&["create -s /a/b- 'two words' world:anyone:r", "set /a x -v 3", "delete /b", "check /c"]);
        let changes = changes.expect("valid");
        let requested: Vec<RequestedChange> = changes.0.iter().map(RequestedChange::of).collect();
        let named: Vec<_> = requested.iter().map(|requested| (requested.op, &*requested.path)).collect();
        assert_eq!(named, [("create", "/a/b-"), ("set", "/a"), ("delete", "/b"), ("check", "/c")]);
        assert!(!changes.needs_session());
        assert!(read(&["check /a", "create -e /b"]).expect("valid").needs_session());
    }

    #[test]
    fn invalid_changes_are_rejected() {
        let check = |change: &str, part: &str| {
            let failure = read(&["check /a", change]).err().expect("invalid");
            assert_eq!(failure.code(), 2);
            assert!(failure.to_string().contains(part), "{failure}");
        };
        check("frobnicate /a", "`frobnicate /a`: unrecognized subcommand 'frobnicate'");
        check("delete", "`delete`: the following required arguments were not provided: <PATH>");
        check("", "a subcommand is missing");
        check("set /a 'x", "missing closing quote");
        check("check /a -v 1 --absent", "cannot be used with");
        check("get /a", "unrecognized");
    }

    #[test]
    fn only_one_change_reads_standard_input() {
        assert!(read(&["create /a -", "set /b 1"]).is_ok());
        let failure = read(&["create /a -", "set /b -"]).err().expect("invalid");
        assert_eq!((failure.code(), failure.to_string().starts_with("only one change can use `-`")), (2, true));
    }

    #[test]
    fn file_has_a_change_on_each_line() {
        let lines = read_lines(&b"\xef\xbb\xbf# all\n\n  create /a\nset /a x # y\r\n"[..], "changes.txt");
        assert_eq!(lines.expect("text"), ["create /a", "set /a x # y"]);
        let error = read_lines(&b"create /a\nset /a \xe4"[..], "changes.txt").expect_err("not UTF-8").to_string();
        assert!(error.starts_with("changes.txt: line 2 "), "{error}");
    }
}
