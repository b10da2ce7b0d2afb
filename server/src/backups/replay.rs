//! `quorate snapshot replay`: makes a backup of an earlier state.

use std::fs::File;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use clap::Args;
use quorate_cli::{Failure, Printer};
use serde::Serialize;

use super::partial_file::PartialFile;
use super::point_in_time::{PointInTimeState, ReplayLimit, ReplaySummary};
use super::snapshot_verifier::VerifiedSnapshot;
use super::{SnapshotDocument, inspect};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorate snapshot replay --log ./quorate-data --before 0x100000010 --out then.snapshot
  quorate snapshot replay all.snapshot --log ./quorate-data --to 0x10000000f --out then.snapshot
  quorate snapshot replay --log ./quorate-data --to-time 2026-11-21T09:08:35Z --out then.snapshot

No server is needed. With the same options, `quorate export` reads a subtree of
the old state, and `quorate restore` restores that state as a whole.";

#[derive(Args, Debug)]
pub(crate) struct Replay {
    /// Backup to start from [default: the newest suitable snapshot of the server]
    file: Option<PathBuf>,

    /// Data directory of a server, or a copy, whose log is replayed
    #[arg(long, value_name = "DIR")]
    log: PathBuf,

    #[command(flatten)]
    until: ReplayLimit,

    /// New backup file
    #[arg(long, value_name = "NEW")]
    out: PathBuf,

    /// Overwrite the file NEW if it exists
    #[arg(short, long)]
    force: bool,
}

/// The result as JSON.
#[derive(Serialize)]
struct ReplayDocument<'a> {
    #[serde(flatten)]
    snapshot: SnapshotDocument<'a>,
    #[serde(flatten)]
    summary: &'a ReplaySummary,
}

impl Replay {
    pub(super) async fn run(self, printer: &mut Printer) -> Result<(), Failure> {
        let out = self.out.clone();
        let force = self.force;
        let name = out.display().to_string();
        let (summary, verified) = PartialFile::write(&out, force, async |partial| {
            let path = partial.path.clone();
            // On another thread, so that this one can handle signals.
            let written = tokio::task::spawn_blocking(move || self.write_state(&path)).await;
            written.unwrap_or_else(|error| Err(Failure::Other(format!("the replay has failed: {error}"))))
        })
        .await?;
        let snapshot = SnapshotDocument::new(&name, &verified);
        if printer.is_json() {
            return printer.json(&ReplayDocument { snapshot, summary: &summary });
        }
        summary.lines().iter().chain(&snapshot.lines()).try_for_each(|line| printer.line(line))
    }

    /// Writes the earlier state to an existing file, and reads the file back.
    fn write_state(&self, path: &Path) -> Result<(ReplaySummary, VerifiedSnapshot), Failure> {
        let state = PointInTimeState::rebuild(self.file.as_deref(), &self.log, &self.until)?;
        let (summary, mut chunks) = state.into_chunks();
        let opened = File::options().write(true).open(path);
        opened
            .and_then(|mut file| chunks.try_for_each(|chunk| file.write_all(&chunk)))
            .map_err(|error| Failure::io(&format!("cannot write {}", self.out.display()), &error))?;
        let (verified, _) = inspect::read(path)?;
        Ok((summary, verified))
    }
}
