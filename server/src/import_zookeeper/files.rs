//! `Files`: the snapshots and logs in the directories of a ZooKeeper server.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use quorate_cli::Failure;
use quorate_types::{Epoch, Zxid};

/// The subdirectory of `dataDir` and `dataLogDir` with the files (`FileTxnSnapLog`).
const VERSION_DIR: &str = "version-2";

/// The prefixes of the file names. The zxid follows.
const SNAPSHOT_PREFIX: &str = "snapshot.";
const LOG_PREFIX: &str = "log.";

#[derive(Debug)]
pub(super) struct Files {
    /// The directory with the snapshots.
    pub(super) dir: PathBuf,
    /// Newest first.
    pub(super) snapshots: Vec<DataFile>,
    /// Oldest first.
    pub(super) logs: Vec<DataFile>,
    /// The last epoch in which this server led or followed; 0 for a standalone server.
    pub(super) current_epoch: Epoch,
    /// The greatest epoch that this server accepted from a leader.
    pub(super) accepted_epoch: Epoch,
}

/// A snapshot or a log file.
#[derive(Clone, Debug)]
pub(super) struct DataFile {
    pub(super) path: PathBuf,
    pub(super) name: String,
    /// For a snapshot, the last txn that it certainly contains; for a log file, its first txn.
    pub(super) zxid: Zxid,
    pub(super) bytes: u64,
    pub(super) modified: Option<SystemTime>,
}

impl Files {
    /// Lists the files in `dataDir` and, if given, `dataLogDir`.
    pub(super) fn find(data_dir: &Path, log_dir: Option<&Path>) -> Result<Files, Failure> {
        let dir = existing_version_dir(data_dir, "dataDir")?;
        let logs = log_dir.map_or(Ok(dir.clone()), |log_dir| existing_version_dir(log_dir, "dataLogDir"))?;
        let mut files = Files {
            snapshots: data_files(&dir, SNAPSHOT_PREFIX)?,
            logs: data_files(&logs, LOG_PREFIX)?,
            current_epoch: read_epoch(&dir.join("currentEpoch"))?,
            accepted_epoch: read_epoch(&dir.join("acceptedEpoch"))?,
            dir,
        };
        files.snapshots.reverse();
        if files.snapshots.is_empty() && files.logs.is_empty() {
            let text = format!("{} has neither snapshots nor logs of ZooKeeper", files.dir.display());
            return Err(Failure::Other(text));
        }
        Ok(files)
    }
}

/// Returns the subdirectory of `dir` with the files, or `dir` itself if it is that subdirectory.
pub(super) fn version_dir(dir: &Path) -> PathBuf {
    if dir.ends_with(VERSION_DIR) { dir.to_owned() } else { dir.join(VERSION_DIR) }
}

fn existing_version_dir(dir: &Path, setting: &str) -> Result<PathBuf, Failure> {
    let version_dir = version_dir(dir);
    if version_dir.is_dir() {
        return Ok(version_dir);
    }
    let dir = dir.display();
    let text = format!("{dir} has no {VERSION_DIR}: name the directory of `{setting}` in ZooKeeper's zoo.cfg");
    Err(Failure::Other(text))
}

/// Returns the files with this prefix, sorted by zxid.
fn data_files(dir: &Path, prefix: &str) -> Result<Vec<DataFile>, Failure> {
    let mut files = Vec::new();
    let mut list = || -> io::Result<()> {
        for entry in fs::read_dir(dir)? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            // A compressed file has a second extension.
            let digits = name.strip_prefix(prefix).and_then(|rest| rest.split('.').next());
            if let Some(zxid) = digits.and_then(|digits| u64::from_str_radix(digits, 16).ok()).map(Zxid) {
                let metadata = entry.metadata()?;
                let path = entry.path();
                let bytes = metadata.len();
                let modified = metadata.modified().ok();
                files.push(DataFile { path, name, zxid, bytes, modified });
            }
        }
        Ok(())
    };
    list().map_err(|error| read_error(dir, &error))?;
    files.sort_by_key(|file| file.zxid);
    Ok(files)
}

/// Reads the number in a file; 0 if there is no such file.
fn read_epoch(path: &Path) -> Result<Epoch, Failure> {
    let text = match fs::read_to_string(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Epoch(0)),
        read => read.map_err(|error| read_error(path, &error))?,
    };
    let epoch = text.trim().parse().ok().map(Epoch).filter(|epoch| *epoch < Epoch::MAX);
    epoch.ok_or_else(|| Failure::Other(format!("{} must contain an epoch, but contains {text:?}", path.display())))
}

pub(super) fn read_error(path: &Path, error: &io::Error) -> Failure {
    Failure::Other(format!("cannot read {}: {error}", path.display()))
}
