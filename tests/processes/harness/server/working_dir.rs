//! `WorkingDir`: the working directory of a server or gateway, with everything that the process prints.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::LazyLock;
use std::thread;

use regex::Regex;
use serde_json::Value;
use tempfile::TempDir;

use super::secrets::find_secret;
use crate::harness::wait;

/// Number of log lines that are shown when a test has failed.
const LOG_LINES_MAX: usize = 40;

/// A line of the log that no fault of a test can excuse: a panic, or an internal error.
static BUG: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r#"panicked at|ERROR.*(internal error|code"?[=:]"?INTERNAL)"#).expect("the expression is valid")
});

/// A temporary directory with the log and the standard output of a process.
pub(crate) struct WorkingDir {
    dir: TempDir,
    /// Number of lines at the beginning of the log whose bugs the test has [taken](WorkingDir::take_bugs).
    excused_lines: usize,
}

impl WorkingDir {
    pub(crate) fn new() -> WorkingDir {
        let dir = tempfile::Builder::new().prefix("quorate-test-").tempdir().expect("a temporary directory");
        WorkingDir { dir, excused_lines: 0 }
    }

    pub(crate) fn path(&self) -> &Path {
        self.dir.path()
    }

    /// The log so far.
    pub(crate) fn log(&self) -> String {
        fs::read_to_string(self.path().join("log")).unwrap_or_default()
    }

    /// Returns the lines that show a bug, since the last call. They no longer fail the test.
    pub(crate) fn take_bugs(&mut self) -> Vec<String> {
        let log = self.log();
        let new_lines = log.lines().skip(self.excused_lines);
        self.excused_lines = log.lines().count();
        new_lines.filter(|line| BUG.is_match(line)).map(str::to_owned).collect()
    }

    /// Starts a program that prints its addresses as JSON. Returns the process and the addresses.
    ///
    /// # Panics
    /// If the program prints no addresses in time.
    pub(crate) fn start(&self, command: &mut Command) -> (Child, Value) {
        let output = |name: &str| {
            let path = self.path().join(name);
            File::options().create(true).append(true).open(path).expect("the file can be created")
        };
        let stdout = output("stdout");
        // Earlier processes in this directory have printed their addresses, too.
        let earlier_bytes = stdout.metadata().expect("the file exists").len() as usize;
        command.current_dir(self.path()).stdin(Stdio::null()).stdout(stdout).stderr(output("log"));
        let mut child = command.spawn().expect("the program runs");
        let addresses = wait::until_blocking("the addresses of a new process", || {
            let exit = child.try_wait().expect("the process is our child");
            let printed = fs::read_to_string(self.path().join("stdout")).expect("the program prints text");
            let Some((line, _)) = printed[earlier_bytes..].split_once('\n') else {
                assert!(exit.is_none(), "the process does not start ({exit:?}): {}", self.log());
                return Err(self.log());
            };
            Ok(serde_json::from_str(line).unwrap_or_else(|error| panic!("{error} in {line:?}")))
        });
        (child, addresses)
    }

    /// Searches the output of an ended process for signs of bugs, and for secrets. If the test has failed, prints the
    /// end of the log instead.
    ///
    /// # Panics
    /// If the process has panicked or logged an internal error, or if its output contains a secret.
    pub(crate) fn check_output(&self, process: &str) {
        if thread::panicking() {
            let log = self.log();
            let lines: Vec<&str> = log.lines().collect();
            eprintln!("end of the log of {process}:");
            lines[lines.len().saturating_sub(LOG_LINES_MAX)..].iter().for_each(|line| eprintln!("  {line}"));
            return;
        }
        let log = self.log();
        // The message of a panic is in the line after its place.
        let from_bug: Vec<&str> =
            log.lines().skip(self.excused_lines).skip_while(|line| !BUG.is_match(line)).take(2).collect();
        assert!(from_bug.is_empty(), "{process} has shown a bug:\n{}", from_bug.join("\n"));
        // Subdirectories are not searched, because the data directory stores the secrets of sessions.
        for entry in fs::read_dir(self.path()).expect("the directory exists") {
            let path = entry.expect("the directory can be read").path();
            if path.is_file()
                && let Some(line) = find_secret(&fs::read(&path).expect("the file can be read"))
            {
                panic!("{process} has written a secret to {}:{line}", path.display());
            }
        }
    }
}
