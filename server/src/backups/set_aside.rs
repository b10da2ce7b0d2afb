//! `quorate set-aside`: moves the data of a stopped server into a subdirectory, so that its next start has none.
//!
//! The data directory itself stays, because it may be a mount point. The subdirectory is a data directory, too.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};

use clap::Args;
use quorate_cli::{Failure, Printer};
use quorate_storage::layout::{self, Name};
use quorate_storage::{RealDisk, Replacement};
use serde::Serialize;

pub(super) const EXAMPLES: &str = "\
Examples:
  quorate set-aside /var/lib/quorate
  quorate log dump /var/lib/quorate/set-aside-1    look at the old data

For a stopped server whose data does not belong to its ensemble, as its log or
`quorate status` tells you. At its next start, the server copies the data of the
other servers. A standalone server starts with an empty tree.

The data moves to set-aside-* in the same directory, which may be a mount point.
Nothing deletes it, so remove it yourself when you no longer need it.";

#[derive(Args, Debug)]
pub(crate) struct SetAside {
    /// Data directory of a stopped server
    data_dir: PathBuf,
}

#[derive(Serialize)]
struct SetAsideDocument {
    data_dir: String,
    /// Null if the directory had no data.
    old_data: Option<String>,
}

impl SetAside {
    pub(super) fn run(self, printer: &mut Printer) -> Result<(), Failure> {
        let data_dir = self.data_dir.display().to_string();
        let moved_to = set_aside(&self.data_dir).map_err(|error| Failure::Other(format!("{data_dir}: {error}")))?;
        let document = SetAsideDocument { data_dir, old_data: moved_to.map(|path| path.display().to_string()) };
        match &document.old_data {
            _ if printer.is_json() => printer.json(&document),
            Some(old_data) => printer.line(&format!("old data moved to {old_data}: start the server again")),
            None => printer.line(&format!("{} has no data: nothing is changed", document.data_dir)),
        }
    }
}

/// Returns where the data is now; `None` if there was none.
fn set_aside(dir: &Path) -> anyhow::Result<Option<PathBuf>> {
    // Look before the lock, which creates a file: the path may be wrong.
    if names_of_data(dir)?.is_empty() {
        return Ok(None);
    }
    let _locked = Replacement::lock(RealDisk::open_offline(dir)?)?;
    let names = names_of_data(dir)?;
    for name in &names {
        if let Name::Generation(generation) = Name::parse(name) {
            remove_if_present(&dir.join(layout::reserve(generation)))?;
        }
    }
    let target = create_target(dir)?;
    for name in names {
        fs::rename(dir.join(&name), target.join(&name))?;
    }
    File::open(&target)?.sync_all()?;
    File::open(dir)?.sync_all()?;
    Ok(Some(target))
}

/// The generations come first. If they stayed behind without the meta record, a start would take them for damaged data,
/// which it may delete.
fn names_of_data(dir: &Path) -> io::Result<Vec<String>> {
    let mut names = Vec::new();
    for entry in fs::read_dir(dir)? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if matches!(Name::parse(&name), Name::Generation(_)) {
            names.push(name);
        }
    }
    names.extend(layout::RECORDS.into_iter().filter(|name| dir.join(name).exists()).map(str::to_owned));
    Ok(names)
}

fn remove_if_present(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed,
    }
}

fn create_target(dir: &Path) -> io::Result<PathBuf> {
    let mut candidates = (1..=u32::MAX).map(|number| dir.join(format!("{}{number}", layout::SET_ASIDE_PREFIX)));
    let target = candidates.find(|path| !path.exists()).ok_or(ErrorKind::AlreadyExists)?;
    fs::create_dir(&target)?;
    // If root runs the command, the server's user can still recover the old data. Only root may change the owner.
    let owner = fs::metadata(dir)?;
    let _ = std::os::unix::fs::chown(&target, Some(owner.uid()), Some(owner.gid()));
    Ok(target)
}
