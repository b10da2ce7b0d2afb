//! Space that is reserved for the next snapshot: on a full disk, the log can be purged only after a new snapshot.
//!
//! The reserve is a preallocated file. To write a snapshot, the file is renamed, overwritten, and shortened at the end.
//! So the log cannot take the space in between.

use std::io::ErrorKind;

use super::file_len;
use crate::error::{During, IoError};
use crate::layout::{self, DataDir, Name};
use crate::{Disk, DiskFile};

/// Extends the reserve to `bytes`, as far as `left_bytes` remain free on the disk, or shortens it to `bytes` if it is
/// more than twice as long. Returns its length.
pub(super) fn resize<D: Disk>(dir: &DataDir<D>, generation: u64, bytes: u64, left_bytes: u64) -> Result<u64, IoError> {
    let path = layout::reserve(generation);
    let mut file = match dir.disk.open(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => dir.disk.create(&path).during("create", &path)?,
        opened => opened.during("open", &path)?,
    };
    let len = file_len(&file, &path)?;
    let free_bytes = dir.disk.free_bytes().during("measure the free space for", &path)?;
    let possible_bytes = bytes.min(len.saturating_add(free_bytes.saturating_sub(left_bytes)));
    if len / 2 > bytes {
        file.set_len(bytes).during("shorten", &path)?;
        return Ok(bytes);
    }
    if possible_bytes <= len {
        return Ok(len);
    }
    match file.allocate(possible_bytes).during("reserve space for", &path) {
        Ok(()) => Ok(possible_bytes),
        Err(error) if error.is_full() => {
            file.set_len(len).during("shorten", &path)?;
            Ok(len)
        }
        Err(error) => Err(error),
    }
}

/// Releases `by_bytes` of the reserve.
pub(super) fn shorten<D: Disk>(dir: &DataDir<D>, generation: u64, by_bytes: u64) -> Result<(), IoError> {
    let path = layout::reserve(generation);
    let mut file = match dir.disk.open(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        opened => opened.during("open", &path)?,
    };
    let len = file_len(&file, &path)?;
    file.set_len(len.saturating_sub(by_bytes)).during("shorten", &path)
}

/// Renames the reserve to `path`, and returns it as the file of a snapshot; `None` if there is no reserve.
pub(super) fn take<D: Disk>(dir: &DataDir<D>, generation: u64, path: &str) -> Result<Option<D::File>, IoError> {
    let reserve = layout::reserve(generation);
    match dir.disk.rename(&reserve, path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        renamed => renamed.during("rename", &reserve)?,
    }
    // Without the sync, a loss of power could bring back the name of the reserve beside the name of the finished
    // snapshot. Both would lead to one file, and the next snapshot would overwrite it.
    let synced = dir.sync_dir(&layout::generation_dir(generation));
    let opened = synced.and_then(|()| dir.disk.open(path).during("open", path));
    if opened.is_err() {
        // Best effort: if this fails, the next start does the same.
        let _ = put_back(dir, generation, path);
    }
    opened.map(Some)
}

/// Turns the file of an abandoned snapshot into the reserve: the next attempt needs as much space.
pub(super) fn put_back<D: Disk>(dir: &DataDir<D>, generation: u64, path: &str) -> Result<(), IoError> {
    dir.disk.rename(path, &layout::reserve(generation)).during("rename", path)
}

/// Turns the file of a snapshot that the last process did not finish into the reserve.
pub(crate) fn recover<D: Disk>(dir: &DataDir<D>, generation: u64) -> Result<(), IoError> {
    let generation_dir = layout::generation_dir(generation);
    let names = dir.disk.list(&generation_dir).during("list", &generation_dir)?;
    let mut has_reserve = names.iter().any(|name| Name::parse(name) == Name::Reserve);
    // Another unfinished file, such as `ages.tmp`, is too short to take the place of the reserve.
    let is_snapshot = |name: &&String| name.starts_with("snap-") && Name::parse(name) == Name::Unfinished;
    for name in names.iter().filter(is_snapshot) {
        let path = format!("{generation_dir}/{name}");
        if std::mem::replace(&mut has_reserve, true) {
            dir.remove(&path)?;
        } else {
            dir.disk.rename(&path, &layout::reserve(generation)).during("rename", &path)?;
        }
    }
    Ok(())
}

/// Removes the reserve, to free its space. Returns whether it existed.
pub(crate) fn release<D: Disk>(dir: &DataDir<D>, generation: u64) -> Result<bool, IoError> {
    let path = layout::reserve(generation);
    match dir.disk.remove(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        removed => removed.during("remove", &path).map(|()| true),
    }
}
