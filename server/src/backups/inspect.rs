//! `quorate snapshot inspect`: verifies a snapshot file, and shows what it contains.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use clap::Args;
use quorate_cli::{Failure, Printer};
use quorate_tree::Tree;

use super::SnapshotDocument;
use super::snapshot_verifier::{SnapshotVerifier, VerifiedSnapshot};

pub(super) const EXAMPLES: &str = "\
Examples:
  quorate snapshot inspect all.snapshot
  quorate snapshot inspect - < all.snapshot
  quorate snapshot inspect all.snapshot --output json | jq -r .zxid

No server is needed. The error for a corrupt file shows where the corruption is.";

const CHUNK_BYTES: usize = 256 * 1024;

#[derive(Args, Debug)]
pub(crate) struct Inspect {
    /// Backup, or snapshot from a server's data directory; `-` for standard input
    file: PathBuf,
}

impl Inspect {
    pub(super) fn run(self, printer: &mut Printer) -> Result<(), Failure> {
        let (verified, _) = read(&self.file)?;
        SnapshotDocument::new(&self.file.display().to_string(), &verified).print(printer)
    }
}

/// Reads and verifies a file. Also returns the state that it contains.
pub(super) fn read(file: &Path) -> Result<(VerifiedSnapshot, Tree), Failure> {
    let failed = |error: io::Error| Failure::Other(format!("cannot read {}: {error}", file.display()));
    let invalid = |error| Failure::Other(format!("{}: {error}", file.display()));
    let mut input: Box<dyn Read> = match file.as_os_str() == "-" {
        true => Box::new(io::stdin().lock()),
        false => Box::new(File::open(file).map_err(failed)?),
    };
    let mut verifier = SnapshotVerifier::new()?;
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        match input.read(&mut chunk).map_err(failed)? {
            0 => return verifier.finish().map_err(invalid),
            read => verifier.push(&chunk[..read]).map_err(invalid)?,
        }
    }
}
