//! `Patterns`: the rules of `--exclude`, or those by which git ignores the files of a checkout.
//!
//! Paths are relative to the top of the source, and begin with a slash.

use std::collections::HashMap;
use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};

use ignore::gitignore::{Gitignore, GitignoreBuilder};

use super::directory::{GIT, at};
use super::git_settings::GitSettings;

#[derive(Default)]
pub(super) struct Patterns {
    /// The directory of the source.
    top: PathBuf,
    root: Directory,
}

/// The rules form a tree, so that one walk along a path finds those of all its directories.
#[derive(Default)]
struct Directory {
    rules: Option<Rules>,
    children: HashMap<OsString, Directory>,
}

struct Rules {
    globs: Gitignore,
    /// The rules of the directories above do not reach into a checkout.
    is_checkout: bool,
    /// The setting of the checkout that the directory is in.
    ignores_case: bool,
}

impl Patterns {
    pub(super) fn of_options(patterns: &[String]) -> Result<Patterns, ignore::Error> {
        let mut builder = GitignoreBuilder::new(".");
        for pattern in patterns {
            // Only files have comments.
            add(&mut builder, &format!("{}{pattern}", if pattern.starts_with('#') { "\\" } else { "" }))?;
        }
        let rules = Rules { globs: builder.build()?, is_checkout: false, ignores_case: false };
        Ok(Patterns { top: PathBuf::new(), root: Directory { rules: Some(rules), children: HashMap::new() } })
    }

    /// Adds the rules that git has for a directory of the source. Its parent must have been entered.
    pub(super) fn enter(&mut self, top: &Path, path: &str) -> Result<(), String> {
        top.clone_into(&mut self.top);
        let above = (path == "/").then(|| top.ancestors().position(|it| it.join(GIT).exists())).flatten();
        let directory = top.join(&path[1..]);
        let upwards: Vec<&Path> = directory.ancestors().take(1 + above.unwrap_or(0)).collect();
        upwards.into_iter().rev().try_for_each(|directory| self.load(directory))
    }

    fn load(&mut self, directory: &Path) -> Result<(), String> {
        let git = directory.join(GIT);
        let is_checkout = git.exists();
        let GitSettings { excludes_file, ignores_case } = if is_checkout {
            GitSettings::of(directory)
        } else {
            let above = self.rules_above(directory).pop();
            GitSettings { excludes_file: None, ignores_case: above.is_some_and(|(rules, _)| rules.ignores_case) }
        };
        let mut builder = GitignoreBuilder::new(".");
        builder.case_insensitive(ignores_case).map_err(|error| at(directory, error))?;
        // In a submodule or a further work tree, files name the real directory.
        let named = |file: &Path| {
            Some(file.with_file_name(fs::read_to_string(file).ok()?.trim_start_matches("gitdir: ").trim_end()))
        };
        let own = named(&git).unwrap_or_else(|| git.clone());
        let shared = named(&own.join("commondir")).unwrap_or(own);
        // A later pattern overrules an earlier one.
        let files = [excludes_file, Some(shared.join("info/exclude")), Some(directory.join(".gitignore"))];
        for file in files.iter().flatten().filter(|file| file.is_file()) {
            let bytes = fs::read(file).map_err(|error| at(file, error))?;
            for line in String::from_utf8_lossy(&bytes).trim_start_matches('\u{feff}').lines() {
                // For git, an invalid pattern matches nothing.
                let _ = add(&mut builder, line);
            }
        }
        let globs = builder.build().map_err(|error| at(directory, error))?;
        let place =
            directory.iter().fold(&mut self.root, |parent, name| parent.children.entry(name.into()).or_default());
        place.rules = Some(Rules { globs, is_checkout, ignores_case });
        Ok(())
    }

    /// Whether the path itself matches.
    pub(super) fn matches(&self, path: &str, is_directory: bool) -> bool {
        self.matches_file(&self.top.join(&path[1..]), is_directory)
    }

    /// Whether the top itself matches, or a directory above it.
    pub(super) fn covers_top(&self) -> bool {
        self.top.ancestors().any(|directory| self.matches_file(directory, true))
    }

    fn matches_file(&self, file: &Path, is_directory: bool) -> bool {
        for (rules, relative) in self.rules_above(file).into_iter().rev() {
            let found = rules.globs.matched(relative, is_directory);
            if !found.is_none() || rules.is_checkout {
                return found.is_ignore();
            }
        }
        false
    }

    /// Returns the rules of the directories above a file, the nearest last. Each comes with the file's path from there.
    fn rules_above<'a>(&self, file: &'a Path) -> Vec<(&Rules, &'a Path)> {
        let mut found = Vec::new();
        let mut directory = Some(&self.root);
        let mut names = file.iter();
        while let Some(Directory { rules, children }) = directory {
            let relative = names.as_path();
            let Some(name) = names.next() else { break };
            found.extend(rules.as_ref().map(|rules| (rules, relative)));
            directory = children.get(name);
        }
        found
    }
}

/// Braces are plain characters for git, but not for the library.
fn add(builder: &mut GitignoreBuilder, pattern: &str) -> Result<(), ignore::Error> {
    let pattern = pattern.replace("\\{", "{").replace("\\}", "}").replace('{', "\\{").replace('}', "\\}");
    builder.add_line(None, &pattern).map(drop)
}
