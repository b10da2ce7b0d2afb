//! `Unchanged`: the znodes that keep their ACLs, and why.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

use crate::report::print_message;
use crate::text::count_of;

/// Maximum number of lines below a message: they fit on a screen.
const NAMED_MAX: usize = 20;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Cause {
    Reserved,
    Protected,
    Stricter,
    Ephemeral,
    Unreadable,
    Denied,
    LastAdministrator,
    Invalid,
    Conflict,
}

impl Cause {
    fn describe(self) -> &'static str {
        match self {
            Cause::Reserved => "of the servers or of tenants, with everything below",
            Cause::Protected => "with separate protection, and everything below",
            Cause::Stricter => "with a stricter ACL than the top, and everything below",
            Cause::Ephemeral => "of held locks or of other sessions, whose ACL you may not change",
            Cause::Unreadable => "that you may not read, with everything below",
            Cause::Denied => "whose ACL you may not change",
            Cause::LastAdministrator => "that would be left without an administrator; name one with --successor",
            Cause::Invalid => "whose ACL would be too long or have an invalid entry",
            Cause::Conflict => "whose ACL another client keeps changing",
        }
    }
}

#[derive(Default, Serialize)]
pub(crate) struct Unchanged(pub(crate) BTreeMap<Cause, BTreeSet<String>>);

impl Unchanged {
    pub(super) fn add(&mut self, cause: Cause, path: &str) {
        self.0.entry(cause).or_default().insert(path.to_owned());
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn has_any(&self, causes: &[Cause]) -> bool {
        causes.iter().any(|cause| self.0.contains_key(cause))
    }

    /// Whether a change has failed that should have been made. An unreadable znode may be protected by itself, and an
    /// ephemeral one goes away.
    pub(crate) fn has_failure(&self) -> bool {
        self.has_any(&[Cause::Denied, Cause::Invalid, Cause::Conflict])
    }

    pub(crate) fn print(&self) {
        for (cause, paths) in &self.0 {
            let znodes = count_of(paths.len() as u64, "znode");
            print_list(&format!("warning: not changed: {znodes} {}", cause.describe()), paths);
        }
    }
}

/// Prints a message with the first of these lines below it; nothing if there are none.
pub(crate) fn print_list(message: &str, lines: &BTreeSet<String>) {
    if !lines.is_empty() {
        print_message(format_args!("{message}:"));
    }
    for line in lines.iter().take(NAMED_MAX) {
        print_message(format_args!("  {}", crate::escape_line(line)));
    }
    if lines.len() > NAMED_MAX {
        print_message(format_args!("  and {} more", lines.len() - NAMED_MAX));
    }
}
