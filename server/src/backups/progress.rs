//! `Progress`: shows how much of a backup is transferred, on standard error if that is a terminal.

use std::io::{self, IsTerminal as _, Write as _};
use std::time::{Duration, Instant};

/// Interval at which the progress is updated.
const UPDATE_INTERVAL: Duration = Duration::from_millis(200);

pub(super) struct Progress {
    bytes: u64,
    total_bytes: u64,
    updated: Option<Instant>,
    is_terminal: bool,
}

impl Progress {
    pub(super) fn new(total_bytes: u64) -> Progress {
        Progress { bytes: 0, total_bytes, updated: None, is_terminal: io::stderr().is_terminal() }
    }

    /// Adds transferred bytes.
    pub(super) fn add(&mut self, bytes: usize) {
        self.bytes += bytes as u64;
        let is_due = self.updated.is_none_or(|updated| updated.elapsed() >= UPDATE_INTERVAL);
        if self.is_terminal && (is_due || self.bytes == self.total_bytes) {
            self.updated = Some(Instant::now());
            let end = if self.bytes == self.total_bytes { "\n" } else { "" };
            let done = self.bytes / 1024;
            let total = self.total_bytes / 1024;
            // Progress is optional, so errors are ignored.
            let _ = write!(io::stderr(), "\r{done} of {total} KiB{end}");
        }
    }

    /// Whether the cursor is still in the line that shows the progress.
    fn has_open_line(&self) -> bool {
        self.updated.is_some() && self.bytes != self.total_bytes
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        if self.has_open_line() {
            // The transfer has failed: the error message begins on a line of its own.
            let _ = writeln!(io::stderr());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn complete_transfer_ends_the_line() {
        let mut progress = Progress::new(9);
        progress.is_terminal = true;
        assert!(!progress.has_open_line());
        progress.add(4);
        assert!(progress.has_open_line());
        progress.add(5);
        assert!(!progress.has_open_line());
    }
}
