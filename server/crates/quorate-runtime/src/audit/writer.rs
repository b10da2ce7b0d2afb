//! `Writer`: writes the lines of the audit log.
//!
//! A volume that is full or read-only does not stop the server. When lines can be written again, the first one counts
//! the lost lines.

use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use prometheus_client::metrics::counter::Counter;
use quorate_types::ServerId;

use super::event::Event;
use super::queue::Queue;

pub(super) struct Writer {
    queue: Arc<Queue>,
    server: ServerId,
    /// `None` for the log of the server.
    file: Option<AuditFile>,
}

pub(super) struct AuditFile {
    path: PathBuf,
    open: Option<File>,
    /// The last write has failed.
    is_failing: bool,
    /// Number of events lost since the last successful write.
    missing: u64,
    /// Counts all events that could not be written.
    lost: Counter,
}

impl Writer {
    /// `file` is `-` for the log of the server.
    pub(super) fn new(queue: Arc<Queue>, file: &Path, server: ServerId, lost: Counter) -> Writer {
        let file = (file != Path::new("-")).then(|| AuditFile::new(file, lost));
        Writer { queue, server, file }
    }

    /// Writes events until the queue is closed.
    pub(super) fn run(mut self) {
        // Reports an unusable file when the server starts.
        self.write(&[]);
        let mut events = Vec::new();
        while self.queue.take(&mut events) {
            self.write(&events);
            events.clear();
            self.queue.finish();
        }
    }

    fn write(&mut self, events: &[Event]) {
        match &mut self.file {
            Some(file) => file.write(events, self.server),
            None => {
                for event in events {
                    event.line(self.server).log();
                }
            }
        }
    }
}

impl AuditFile {
    pub(super) fn new(path: &Path, lost: Counter) -> AuditFile {
        AuditFile { path: path.to_owned(), open: None, is_failing: false, missing: 0, lost }
    }

    /// Writes a line for each event, or counts the events as lost.
    pub(super) fn write(&mut self, events: &[Event], server: ServerId) {
        let gap = (self.missing > 0).then(|| Event::gap(self.missing));
        let mut text = Vec::new();
        for event in gap.iter().chain(events) {
            event.line(server).append_to(&mut text);
        }
        match self.append(&text) {
            Ok(()) => {
                self.missing = 0;
                if std::mem::take(&mut self.is_failing) {
                    tracing::info!(file = %self.path.display(), "audit log can be written again");
                }
            }
            Err(error) => {
                // The queue has already counted the events of its gaps.
                let (gaps, others): (Vec<&Event>, Vec<&Event>) = events.iter().partition(|event| event.is_gap());
                let lost = others.iter().map(|event| 1 + event.omitted).sum::<u64>();
                self.lost.inc_by(lost);
                self.missing += lost + gaps.iter().map(|gap| gap.omitted).sum::<u64>();
                if !std::mem::replace(&mut self.is_failing, true) {
                    tracing::error!(
                        file = %self.path.display(), %error,
                        "cannot write the audit log: requests are served without it; free space, or correct audit_log"
                    );
                }
            }
        }
    }

    /// Appends the text. Creates the file if it was moved away.
    fn append(&mut self, text: &[u8]) -> io::Result<()> {
        if self.is_moved() {
            self.open = None;
        }
        let file = match &mut self.open {
            Some(file) => file,
            none => none.insert(OpenOptions::new().create(true).append(true).mode(0o600).open(&self.path)?),
        };
        let bytes_before = file.metadata()?.len();
        file.write_all(text).inspect_err(|_| {
            // Removes an incomplete line.
            let _ = file.set_len(bytes_before);
        })
    }

    /// Whether the path names another file than the open one, or none.
    fn is_moved(&self) -> bool {
        let id = |metadata: io::Result<Metadata>| metadata.ok().map(|metadata| (metadata.dev(), metadata.ino()));
        self.open.as_ref().is_some_and(|file| id(file.metadata()) != id(fs::metadata(&self.path)))
    }
}
