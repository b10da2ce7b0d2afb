//! Finds the data directory, which may differ from the configured one.
//!
//! A server with an empty data directory starts with an empty tree. That would hide existing data if the directory is
//! empty only because the configuration changed, or because a volume is not mounted. So the server records where its
//! data is, and looks for these records when the directory is empty:
//!
//! | record | written | detects |
//! | --- | --- | --- |
//! | `quorate-data-dir` in `dataDir` and `dataLogDir` | if the data is elsewhere | a changed or removed `dataLogDir` or `quorate.data_dir` |
//! | `.NAME.quorate-data-dir` beside NAME, which is the data directory, `dataDir` or `dataLogDir` | if the data is on a volume mounted at NAME | a volume that is not mounted |
//! | `location` in the data directory | always | a renamed directory |
//!
//! Each record holds one absolute path. A record that cannot be written is skipped. A volume mounted above the data
//! directory has no record: if it is not mounted, `/etc/fstab` shows that.

use std::fs::{self};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use quorate_storage::layout::{META, SET_ASIDE_PREFIX};
use quorate_storage::replace_record;
use thiserror::Error;

use super::shell::move_command;

/// Name of the data directory below `dataDir` or `dataLogDir`.
pub(super) const DATA_DIR: &str = "quorate";

/// Name of the record in the directories of a `zoo.cfg`, and beside mount points.
pub(super) const POINTER: &str = "quorate-data-dir";

/// Name of the record in the data directory.
const LOCATION: &str = "location";

/// Maximum number of directories searched for a renamed data directory.
const SIBLINGS_MAX: usize = 1_000;

/// Where the data may be, according to the configuration.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct DataDirSearch<'a> {
    /// The configured data directory.
    pub(super) configured: PathBuf,
    /// `configured` is derived from `dataDir` or `dataLogDir`. If these settings change, the server continues to use
    /// the data in the previous directory.
    pub(super) is_derived: bool,
    /// `dataDir` and `dataLogDir`.
    pub(super) zoo_cfg_dirs: &'a [PathBuf],
    /// Directory of the configuration file, if `configured` is a relative path: an earlier start may have had this
    /// working directory.
    pub(super) file_dir: Option<&'a Path>,
    /// The volume that should have `configured`, if it is not mounted: see [`super::volumes`].
    pub(super) missing_volume: Option<PathBuf>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Location {
    pub(super) data_dir: PathBuf,
    /// Previous location of the data, if `data_dir` is empty although this member had data. Such a member does not
    /// count as a new server, and copies the data of the other servers.
    pub(super) lost: Option<PathBuf>,
    pub(super) warning: Option<String>,
}

/// Reasons why the server cannot tell which directory has its data.
#[derive(Debug, Error)]
pub enum LocationError {
    /// The configured directory is empty, and another one has data.
    #[error(
        "the data directory {configured} is empty, but {found} has data. Move it as the server's user ({}), or set \
         the data directory to {found}; to start with an empty tree, start once with --initialize",
        move_command(found, configured)
    )]
    Elsewhere { configured: PathBuf, found: PathBuf },
    /// Two directories have data, and the last start did not use the configured one.
    #[error(
        "the configured data directory {configured} has data, and so has {last_used}, which the server used last. \
         Run `quorate set-aside` for the outdated directory, and restart"
    )]
    Both { configured: PathBuf, last_used: PathBuf },
    /// The data was in another directory, which is missing or empty.
    #[error(
        "the data directory {configured} is empty, but the data was in {expected} before. If a volume is not mounted, \
         mount it. If the data is lost, restore a backup, or start once with --initialize for an empty tree"
    )]
    Missing { configured: PathBuf, expected: PathBuf },
    /// The data may be on a volume that is not mounted yet. Members do not copy it from the other servers: once the
    /// volume is mounted, its old data would replace the copy, and lack acknowledged writes.
    #[error("the data directory {configured} is empty, and its volume {volume} is not mounted: mount it. {remedy}")]
    Unmounted {
        configured: PathBuf,
        volume: PathBuf,
        /// What to do if the volume is lost.
        remedy: String,
    },
}

impl DataDirSearch<'_> {
    /// Finds the data. With `initialize`, an empty directory counts as new. With `is_member`, other servers have copies
    /// of lost data, so lost data is no error; data on a volume that is not mounted is not lost.
    pub(super) fn locate(&self, initialize: bool, is_member: bool) -> Result<Location, LocationError> {
        let configured = &self.configured;
        let found_in = |data_dir: &Path| Location { data_dir: data_dir.to_owned(), lost: None, warning: None };
        let last_used = self.zoo_cfg_dirs.iter().find_map(|dir| read(&dir.join(POINTER)));
        if holds_data(configured) {
            return match last_used.filter(|last_used| !is_same(last_used, configured) && holds_data(last_used)) {
                Some(last_used) => Err(LocationError::Both { configured: configured.clone(), last_used }),
                None => Ok(Location { warning: self.hidden_data_warning(), ..found_in(configured) }),
            };
        }
        if initialize {
            return Ok(found_in(configured));
        }
        if let Some(found) = self.candidates(last_used.as_deref()).find(|found| holds_data(found)) {
            if !self.is_derived {
                return Err(LocationError::Elsewhere { configured: configured.clone(), found });
            }
            let warning = format!(
                "the data stays in {found}, although the configuration names {configured}; to move it, stop the server \
                 and run, as the server's user, {}",
                move_command(&found, configured),
                found = found.display(),
                configured = configured.display()
            );
            return Ok(Location { warning: Some(warning), ..found_in(&found) });
        }
        if let Some((volume, records)) = self.find_unmounted() {
            let remedy = match is_member {
                true => format!("If the volume no longer exists, delete {}", records.join(" and ")),
                false => {
                    "If the data is lost, restore a backup, or start once with --initialize for an empty tree".into()
                }
            };
            return Err(LocationError::Unmounted { configured: configured.clone(), volume, remedy });
        }
        let expected = last_used.or_else(|| find_renamed(configured));
        match expected {
            Some(found) if !is_member && holds_data(&found) => {
                Err(LocationError::Elsewhere { configured: configured.clone(), found })
            }
            Some(expected) if !is_member && was_set_aside(&expected) => Ok(found_in(configured)),
            Some(expected) if !is_member => Err(LocationError::Missing { configured: configured.clone(), expected }),
            lost => Ok(Location { lost, ..found_in(configured) }),
        }
    }

    /// Returns other directories that may have the data.
    fn candidates(&self, last_used: Option<&Path>) -> impl Iterator<Item = PathBuf> {
        let zoo_cfg_dirs = self.zoo_cfg_dirs.iter().map(|dir| dir.join(DATA_DIR));
        let beside_file = self.file_dir.map(|dir| dir.join(&self.configured));
        last_used.map(Path::to_owned).into_iter().chain(zoo_cfg_dirs).chain(beside_file)
    }

    /// Returns a warning if the data is below the mount point of a volume that is not mounted.
    fn hidden_data_warning(&self) -> Option<String> {
        let volume = self.missing_volume.as_ref()?.display();
        Some(format!(
            "the volume {volume} is not mounted: once it is, it hides the data that this server uses now. Move the data, \
             or delete the volume's line in /etc/fstab"
        ))
    }

    /// Returns the mount point of a volume that had the data or should have it, and is not mounted. Also returns the
    /// places where volumes are named.
    fn find_unmounted(&self) -> Option<(PathBuf, Vec<String>)> {
        let in_fstab = self.missing_volume.clone().map(|volume| (volume, "its line in /etc/fstab".to_owned()));
        let dirs = self.zoo_cfg_dirs.iter().chain([&self.configured]).filter(|dir| !is_mount_point(dir));
        let recorded = dirs.filter_map(|dir| {
            let record = record_beside(dir)?;
            read(&record).map(|_| (dir.clone(), record.display().to_string()))
        });
        let (volumes, mut records): (Vec<_>, Vec<_>) = in_fstab.into_iter().chain(recorded).unzip();
        records.dedup();
        Some((volumes.into_iter().next()?, records))
    }
}

/// Records where the data is, for later starts.
pub fn record_location(data_dir: &Path, zoo_cfg_dirs: &[PathBuf]) {
    let Ok(location) = std::path::absolute(data_dir) else { return };
    // The path of each record, and whether the record is needed.
    let mut records = vec![(data_dir.join(LOCATION), true)];
    for dir in zoo_cfg_dirs {
        let has_data_dir = std::path::absolute(dir).is_ok_and(|dir| dir.join(DATA_DIR) == location);
        records.push((dir.join(POINTER), !has_data_dir));
    }
    for dir in zoo_cfg_dirs.iter().map(PathBuf::as_path).chain([data_dir]) {
        let is_volume = is_mount_point(dir) && is_same_or_below(&location, dir);
        records.extend(record_beside(dir).map(|path| (path, is_volume)));
    }
    for (path, is_needed) in records {
        let result = match (is_needed, read(&path)) {
            (true, Some(known)) if known == location => Ok(()),
            (true, _) => write(&path, &location),
            (false, None) => Ok(()),
            (false, Some(_)) => fs::remove_file(&path),
        };
        if let Err(error) = result {
            tracing::debug!(path = %path.display(), %error, "cannot record the data directory");
        }
    }
}

fn holds_data(dir: &Path) -> bool {
    dir.join(META).exists()
}

/// Whether an operator has run `quorate set-aside` for this directory, which is then not empty by mistake.
pub(super) fn was_set_aside(dir: &Path) -> bool {
    let mut entries = fs::read_dir(dir).into_iter().flatten().flatten();
    entries.any(|entry| entry.file_name().as_bytes().starts_with(SET_ASIDE_PREFIX.as_bytes()))
}

fn is_same_or_below(path: &Path, dir: &Path) -> bool {
    std::path::absolute(dir).is_ok_and(|dir| path.starts_with(dir))
}

fn is_same(one: &Path, other: &Path) -> bool {
    let canonical = |path: &Path| path.canonicalize().or_else(|_| std::path::absolute(path)).ok();
    canonical(one) == canonical(other)
}

/// Returns the sibling directory that had the path `configured` before it was renamed.
fn find_renamed(configured: &Path) -> Option<PathBuf> {
    let location = std::path::absolute(configured).ok()?;
    let siblings = fs::read_dir(location.parent()?).ok()?.flatten().take(SIBLINGS_MAX).map(|entry| entry.path());
    let mut siblings = siblings.filter(|sibling| *sibling != location && holds_data(sibling));
    siblings.find(|sibling| read(&sibling.join(LOCATION)).as_ref() == Some(&location))
}

/// Returns the path in a record.
fn read(path: &Path) -> Option<PathBuf> {
    let text = fs::read(path).ok()?;
    let line = text.strip_suffix(b"\n")?;
    let location = PathBuf::from(std::ffi::OsStr::from_bytes(line));
    location.is_absolute().then_some(location)
}

fn write(path: &Path, location: &Path) -> io::Result<()> {
    replace_record(path, &[location.as_os_str().as_bytes(), b"\n"].concat())
}

/// Returns the path of the record beside a mount point. This record stays readable when the volume is not mounted.
fn record_beside(dir: &Path) -> Option<PathBuf> {
    let dir = std::path::absolute(dir).ok()?;
    let mut name = std::ffi::OsString::from(".");
    name.push(dir.file_name()?);
    name.push(".");
    name.push(POINTER);
    Some(dir.parent()?.join(name))
}

fn is_mount_point(dir: &Path) -> bool {
    let device = |path: &Path| fs::metadata(path).map(|metadata| metadata.dev()).ok();
    let parent = std::path::absolute(dir).ok().and_then(|dir| dir.parent().map(Path::to_owned));
    parent.is_some_and(|parent| device(dir).is_some_and(|own| device(&parent).is_some_and(|other| own != other)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn previous_record_stays_if_a_sync_fails() {
        let dir = tempfile::tempdir().unwrap();
        let record = dir.path().join(LOCATION);
        write(&record, Path::new("/first")).unwrap();
        // The sync of a device without storage fails.
        std::os::unix::fs::symlink("/dev/null", record.with_added_extension("tmp")).unwrap();
        write(&record, Path::new("/second")).unwrap_err();
        assert_eq!(read(&record).as_deref(), Some(Path::new("/first")));
    }

    #[test]
    fn empty_directory_on_a_missing_volume_is_not_new() {
        let locate = |initialize, is_member| {
            let configured = PathBuf::from("/no-such-volume/data");
            let missing_volume = Some("/no-such-volume".into());
            DataDirSearch { configured, is_derived: false, zoo_cfg_dirs: &[], file_dir: None, missing_volume }
                .locate(initialize, is_member)
        };
        for (is_member, remedy) in [(false, "--initialize"), (true, "/etc/fstab")] {
            let error = locate(false, is_member).unwrap_err().to_string();
            assert!(error.contains("/no-such-volume is not mounted") && error.contains(remedy), "{error}");
        }
        assert_eq!(locate(true, false).unwrap().lost, None);
    }

    #[test]
    fn member_does_not_replace_the_data_of_an_unmounted_volume() {
        let dir = tempfile::tempdir().unwrap();
        let configured = dir.path().join("data");
        let record = record_beside(&configured).unwrap();
        write(&record, &configured).unwrap();
        let search =
            DataDirSearch { configured, is_derived: false, zoo_cfg_dirs: &[], file_dir: None, missing_volume: None };
        let error = search.locate(false, true).unwrap_err().to_string();
        assert!(error.contains(record.to_str().unwrap()), "{error}");
        fs::remove_file(record).unwrap();
        assert_eq!(search.locate(false, true).unwrap().lost, None);
    }

    #[test]
    fn record_beside_a_volume_replaces_no_other_file() {
        let dir = tempfile::tempdir().unwrap();
        let other = dir.path().join(".data.tmp");
        fs::write(&other, "other").unwrap();
        write(&record_beside(&dir.path().join("data")).unwrap(), Path::new("/volume")).unwrap();
        assert_eq!(fs::read_to_string(&other).unwrap(), "other");
    }
}
