//! `Results`: the results of an import, and their description for the user.

use quorate_client::{Error, Reason};
use serde::Serialize;

use crate::commands::export_document::ImportedZnode;
use crate::text::count_of;

/// Maximum number of znodes that an error message names.
const NAMED_MAX: usize = 5;

/// Numbers of znodes by their result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize)]
pub(super) struct Counts {
    pub(super) created: u64,
    pub(super) overwritten: u64,
    pub(super) skipped: u64,
    /// Ephemeral znodes, which are left out.
    pub(super) ephemeral: u64,
    pub(super) dry_run: bool,
}

/// Result for a znode.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Outcome {
    Created,
    /// The znode is an [unfinished parent](super::deferred_parents) of an interrupted import.
    Resumed,
    Overwritten,
    Skipped,
}

impl Counts {
    pub(super) fn count(&mut self, outcome: Outcome) {
        match outcome {
            Outcome::Created => self.created += 1,
            Outcome::Resumed | Outcome::Overwritten => self.overwritten += 1,
            Outcome::Skipped => self.skipped += 1,
        }
    }
}

/// Result of the create of a znode.
#[derive(Debug)]
pub(super) struct Attempt {
    pub(super) node: ImportedZnode,
    pub(super) outcome: Result<Outcome, Error>,
    /// Whether the znode is an [unfinished parent](super::deferred_parents).
    pub(super) is_unfinished: bool,
}

impl Attempt {
    /// Whether the znode was not created because its parent does not exist.
    pub(super) fn is_orphan(&self) -> bool {
        self.outcome.as_ref().is_err_and(|error| error.reason() == Reason::NoParent)
    }
}

/// Results of an import.
#[derive(Debug, Default)]
pub(super) struct Results {
    pub(super) counts: Counts,
    /// Number of znodes whose create or change failed, but may have taken effect.
    pub(super) unknown: u64,
    /// Error that stopped the import.
    pub(super) error: Option<Error>,
    /// Parents that still need their ACL and data.
    pub(super) unfinished: Vec<ImportedZnode>,
    /// Paths of parents that may lack their ACL and data, each with the error that prevented setting these.
    pub(super) unprotected: Vec<(String, Error)>,
}

impl Results {
    pub(super) fn add(&mut self, attempt: Attempt) {
        let Attempt { node, outcome, is_unfinished } = attempt;
        match outcome {
            Ok(outcome) => self.counts.count(outcome),
            Err(error) => {
                self.unknown += u64::from(error.maybe_applied());
                self.error.get_or_insert(error);
            }
        }
        self.unfinished.extend(is_unfinished.then_some(node));
    }

    pub(super) fn leaves_nothing_unfinished(&self) -> bool {
        self.unknown == 0 && self.unfinished.is_empty() && self.unprotected.is_empty()
    }

    pub(super) fn first_error(&self) -> Option<&Error> {
        self.error.as_ref().or_else(|| self.unprotected.first().map(|(_, error)| error))
    }
}

/// JSON output of a failed import.
#[derive(Serialize)]
pub(super) struct FailedImportDocument<'a> {
    #[serde(flatten)]
    counts: Counts,
    unknown: u64,
    /// Paths of [`Results::unprotected`] and [`Results::unfinished`].
    without_acl: Vec<&'a str>,
}

impl<'a> FailedImportDocument<'a> {
    pub(super) fn new(results: &'a Results) -> FailedImportDocument<'a> {
        let Results { counts, unknown, unprotected, .. } = results;
        let without_acl = unprotected
            .iter()
            .map(|(path, _)| path.as_str())
            .chain(results.unfinished.iter().map(|node| &*node.path))
            .collect();
        FailedImportDocument { counts: *counts, unknown: *unknown, without_acl }
    }
}

/// Whether the same import can be continued after an error with this reason.
fn is_resumable(reason: Reason) -> bool {
    matches!(
        reason,
        Reason::NodeExists
            | Reason::Unreachable
            | Reason::ConnectionLost
            | Reason::Unavailable
            | Reason::Timeout
            | Reason::DeadlineExceeded
            | Reason::Throttled
            | Reason::DiskFull
    )
}

pub(super) fn describe(counts: &Counts) -> String {
    let Counts { created, overwritten, skipped, ephemeral, dry_run } = *counts;
    let mut text = format!("{} {}", count_of(created, "znode"), if dry_run { "would be created" } else { "created" });
    for (count, what) in [(overwritten, "overwritten"), (skipped, "skipped"), (ephemeral, "ephemeral left out")] {
        if count > 0 {
            text.push_str(&format!(", {count} {what}"));
        }
    }
    text
}

/// Describes the results of a failed import, and how to continue. `overwrites` is set for `--existing overwrite`.
pub(super) fn describe_failure(results: &Results, overwrites: bool) -> String {
    let Results { counts, unknown, error, unprotected, .. } = results;
    // `--existing skip` would keep the old data of znodes that are not overwritten yet.
    let repeat = if overwrites { "repeat the command" } else { "repeat the command with --existing skip" };
    let mut text = describe(counts);
    if *unknown > 0 {
        text.push_str(&format!(", {unknown} with unknown result"));
    }
    if let Some(error) = error {
        text.insert_str(0, "stopped: ");
        if !results.unfinished.is_empty() || is_resumable(error.reason()) {
            text.push_str(&format!("; to continue, {repeat}"));
        }
    }
    if unprotected.is_empty() {
        return text;
    }
    let failed = count_of(unprotected.len() as u64, "znode");
    text.push_str(&format!("\nsetting the ACL and data failed for {failed}, whose ACL still admits you:"));
    for (path, error) in unprotected.iter().take(NAMED_MAX) {
        text.push_str(&format!("\n  {path}: {}", crate::escape_line(error.message())));
    }
    if unprotected.len() > NAMED_MAX {
        text.push_str(&format!("\n  and {} more", unprotected.len() - NAMED_MAX));
    }
    text.push_str(&format!("\nto set the ACL and data, {repeat}; to set only an ACL, use `setAcl`"));
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_names_some_znodes_without_acl_and_counts_the_others() {
        let denied = |number: u32| (format!("/{number}"), Error::new(Reason::InvalidAcl, "the ACL has no entry"));
        let counts = Counts { created: 9, ..Counts::default() };
        let mut results = Results { counts, unprotected: (1..=7).map(denied).collect(), ..Results::default() };
        let expected = "\
9 znodes created
setting the ACL and data failed for 7 znodes, whose ACL still admits you:
  /1: the ACL has no entry
  /2: the ACL has no entry
  /3: the ACL has no entry
  /4: the ACL has no entry
  /5: the ACL has no entry
  and 2 more
to set the ACL and data, repeat the command with --existing skip; to set only an ACL, use `setAcl`";
        assert_eq!(describe_failure(&results, false), expected);
        results.unprotected.truncate(1);
        let json = concat!(
            r#"{"created":9,"overwritten":0,"skipped":0,"ephemeral":0,"dry_run":false,"#,
            r#""unknown":0,"without_acl":["/1"]}"#
        );
        assert_eq!(serde_json::to_string(&FailedImportDocument::new(&results)).expect("json"), json);

        results.unprotected.clear();
        results.error = Some(Error::new(Reason::Timeout, "no reply"));
        results.unknown = 2;
        let expected = "stopped: 9 znodes created, 2 with unknown result; \
                        to continue, repeat the command with --existing skip";
        assert_eq!(describe_failure(&results, false), expected);
        let expected = "stopped: 9 znodes created, 2 with unknown result; to continue, repeat the command";
        assert_eq!(describe_failure(&results, true), expected);
    }

    #[test]
    fn counts_are_described() {
        let counts = Counts { created: 3, skipped: 1, ..Counts::default() };
        assert_eq!(describe(&counts), "3 znodes created, 1 skipped");
        assert_eq!(describe(&Counts { created: 1, ..Counts::default() }), "1 znode created");
        let json = r#"{"created":3,"overwritten":0,"skipped":1,"ephemeral":0,"dry_run":false}"#;
        assert_eq!(serde_json::to_string(&counts).expect("json"), json);
    }
}
