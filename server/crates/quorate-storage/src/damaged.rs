//! Generations that are set aside for an operator.
//!
//! A server with damaged data can start over: it begins an empty generation, and copies the data of other servers. The
//! damaged generations are kept until the copy needs their space. A generation that an operator has replaced, see
//! [`crate::Replacement`], is never removed, because no other server may have its data.
//!
//! An ordinary start removes every generation except the current one. To prevent this, [`mark`] marks the new
//! generation before the meta record names it. If a start finds the mark, it sets the other generations aside.

use quorate_types::ClusterId;

use crate::error::{During, IoError};
use crate::layout::{self, DataDir, META, Name};
use crate::log::{DATA_OFFSET, SegmentHeader};
use crate::snapshot::reserve;
use crate::{Disk, DiskFile};

/// The content of the mark if an operator has replaced the other generations. Without content, they are damaged.
const REPLACED: &[u8] = b"replaced";

/// Marks a new generation with which a server starts over. The mark is durable after the next sync of the generation's
/// directory.
pub(crate) fn mark<D: Disk>(dir: &DataDir<D>, generation: u64) -> Result<(), IoError> {
    let path = layout::start_over(generation);
    dir.disk.create(&path).map(drop).during("create", &path)
}

/// Marks a new generation with which an operator replaces the others. Durable like [`mark`].
pub(crate) fn mark_replacement<D: Disk>(dir: &DataDir<D>, generation: u64) -> Result<(), IoError> {
    let path = layout::start_over(generation);
    let mut file = dir.disk.create(&path).during("create", &path)?;
    file.write_at(&[REPLACED], 0).and_then(|()| file.sync_data()).during("write", &path)
}

pub(crate) fn is_marked<D: Disk>(dir: &DataDir<D>, generation: u64) -> Result<bool, IoError> {
    let generation_dir = layout::generation_dir(generation);
    let names = dir.disk.list(&generation_dir).during("list", &generation_dir)?;
    Ok(names.iter().any(|name| name == layout::START_OVER))
}

/// Copies the meta record into the directory of a generation that will be replaced, durably.
pub(crate) fn keep_meta<D: Disk>(dir: &DataDir<D>, generation: u64) -> Result<(), IoError> {
    let file = match dir.disk.open(META) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => return Ok(()),
        opened => opened.during("open", META)?,
    };
    let mut content = vec![0; file.len().during("read the length of", META)? as usize];
    file.read_at(&mut content, 0).during("read", META)?;
    let generation_dir = layout::generation_dir(generation);
    let path = format!("{generation_dir}/{META}");
    // An earlier attempt may have left a copy.
    match dir.disk.remove(&path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error).during("remove", &path)?,
        _ => {}
    }
    let mut copy = dir.disk.create(&path).during("create", &path)?;
    copy.write_at(&[&content], 0).and_then(|()| copy.sync_data()).during("write", &path)?;
    dir.sync_dir(&generation_dir)
}

/// Sets the other generations aside if the current one is marked.
pub(crate) fn set_aside_if_marked<D: Disk>(dir: &DataDir<D>, current: u64) -> Result<(), IoError> {
    if is_marked(dir, current)? {
        let mark = layout::start_over(current);
        let mark_bytes = dir.disk.open(&mark).and_then(|file| file.len()).during("read the length of", &mark)?;
        set_aside(dir, current, if mark_bytes > 0 { layout::replaced_dir } else { layout::damaged_dir })?;
        // The removal of the mark is durable before the next generation exists. Otherwise a later start could set aside
        // a generation that is not damaged.
        dir.remove(&mark)?;
        dir.sync_dir(&layout::generation_dir(current))?;
    }
    Ok(())
}

/// Renames every generation except the current one.
fn set_aside<D: Disk>(dir: &DataDir<D>, current: u64, new_name: fn(u64) -> String) -> Result<(), IoError> {
    for generation in dir.generations()? {
        if generation != current {
            let from = layout::generation_dir(generation);
            let to = new_name(generation);
            // The removal of the reserve is durable before the rename. Otherwise the damaged generation could keep the
            // reserve, and the reserved space would be lost.
            reserve::release(dir, generation)?;
            dir.sync_dir(&from)?;
            dir.disk.rename(&from, &to).during("rename", &from)?;
        }
    }
    dir.sync_dir("")
}

/// Removes the damaged generations of this ensemble. Returns whether there were any. Generations of another ensemble
/// stay, because no leader of this ensemble has their data.
pub(crate) fn remove<D: Disk>(dir: &DataDir<D>, cluster_id: ClusterId) -> Result<bool, IoError> {
    let mut has_removed = false;
    for name in dir.names("")? {
        let Name::Damaged(generation) = name else { continue };
        let damaged_dir = layout::damaged_dir(generation);
        if !belongs_to_other(dir, &damaged_dir, cluster_id)? {
            dir.remove_dir_with_files(&damaged_dir)?;
            has_removed = true;
        }
    }
    Ok(has_removed)
}

/// Whether a log segment names another ensemble.
fn belongs_to_other<D: Disk>(dir: &DataDir<D>, damaged_dir: &str, cluster_id: ClusterId) -> Result<bool, IoError> {
    for name in dir.disk.list(damaged_dir).during("list", damaged_dir)? {
        if !matches!(Name::parse(&name), Name::Segment(_)) {
            continue;
        }
        let path = format!("{damaged_dir}/{name}");
        let mut block = [0; DATA_OFFSET as usize];
        let read = dir.disk.open(&path).and_then(|file| file.read_at(&mut block, 0)).during("read", &path)?;
        if SegmentHeader::decode(&block[..read]).is_some_and(|header| header.cluster_id != cluster_id) {
            return Ok(true);
        }
    }
    Ok(false)
}
