//! `Exclusions`: what a run neither writes nor prunes.
//!
//! Paths are those of files, relative to the top of the source, and begin with a slash.

use std::collections::{BTreeSet, HashSet};
use std::path::Path;

use super::directory::at;
use super::patterns::Patterns;
use crate::acl_rewrite::print_list;
use crate::exit::Failure;
use crate::exposure::lineage_of;

#[derive(Default)]
pub(super) struct Exclusions {
    options: Patterns,
    git: Patterns,
    follows_git: bool,
    /// What was left out of the source. A znode does not always show whether it stands for a directory.
    skipped: HashSet<String>,
    /// Directories that are not covered, so that the entries in them need no look at their ancestors.
    included: HashSet<String>,
    /// What was left out only because git ignores it.
    ignored: BTreeSet<String>,
}

impl Exclusions {
    pub(super) fn new(patterns: &[String], follows_git: bool) -> Result<Exclusions, Failure> {
        let options = Patterns::of_options(patterns).map_err(|error| Failure::Usage(format!("--exclude: {error}")))?;
        Ok(Exclusions { options, follows_git, ..Exclusions::default() })
    }

    /// Reads the rules of git for a directory.
    pub(super) fn enter(&mut self, top: &Path, path: &str) -> Result<(), String> {
        if !self.follows_git {
            return Ok(());
        }
        self.git.enter(top, path)?;
        if path == "/" && self.git.covers_top() {
            return Err(at(top, "git ignores this directory: add --no-gitignore to apply it"));
        }
        Ok(())
    }

    /// Decides about an entry of the source.
    pub(super) fn skips(&mut self, path: &str, is_directory: bool) -> bool {
        if self.covers(path, is_directory) {
            if self.git.matches(path, is_directory) && !self.options.matches(path, is_directory) {
                self.ignored.insert(path[1..].to_owned());
            }
            self.skipped.insert(path.to_owned());
            return true;
        }
        let ancestors: Vec<String> = self.undecided_ancestors(path).map(str::to_owned).collect();
        self.included.extend(ancestors);
        false
    }

    /// Whether the path is excluded, or a directory between it and the top.
    pub(super) fn covers(&self, path: &str, is_directory: bool) -> bool {
        self.matches(path, is_directory) || self.undecided_ancestors(path).any(|ancestor| self.matches(ancestor, true))
    }

    fn undecided_ancestors<'a>(&self, path: &'a str) -> impl Iterator<Item = &'a str> {
        lineage_of(path).skip(1).take_while(|ancestor| !self.included.contains(*ancestor))
    }

    /// Whether the path itself is excluded.
    pub(super) fn matches(&self, path: &str, is_directory: bool) -> bool {
        path != "/"
            && (self.skipped.contains(path)
                || self.options.matches(path, is_directory)
                || self.git.matches(path, is_directory))
    }

    pub(super) fn print_ignored(&self) {
        print_list("left out, because git ignores them; --no-gitignore applies them", &self.ignored);
    }
}
