//! The *archive*: purged segments and snapshots that stay on the disk for a time, so that users can read the past.
//!
//! **The problem.** A server needs its log only back to its oldest snapshot, which is minutes on a busy ensemble. A
//! user who notices a mistake the next morning needs more. But a longer log would be read at every start, checked by
//! the scrubber, and sent to learners instead of a snapshot.
//!
//! **The mechanism** is *log archiving*, as in PostgreSQL. A purge renames its files instead of removing them. Only
//! [`StoredLog`] reads them afterwards, so a damaged one harms nothing else. The name of a segment has its range of
//! zxids, and no other record of the archive exists.
//!
//! **The rule.** The archive gives way to everything else: [`Retention`] removes its oldest files, and it is cleared
//! when the log or a snapshot lacks space.

mod retention;

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::ops::ControlFlow;

use quorate_types::{Frame, LogPosition, Zxid};

use self::retention::bytes_of;
pub use self::retention::{Base, Retention};
use crate::error::{During, IoError};
use crate::layout::{self, DataDir, Name};
use crate::log::LogIdentity;
use crate::{Disk, Extent, LogError, SnapshotError, SnapshotReader};

/// What a purge does with its files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Disposal {
    Remove,
    Archive,
}

impl Disposal {
    /// Moves a file to the archive. Returns `false` if the caller has to remove it instead.
    pub(crate) fn archive<D: Disk>(self, dir: &DataDir<D>, path: &str, archived_path: &str) -> bool {
        self == Disposal::Archive && dir.disk.rename(path, archived_path).is_ok()
    }
}

/// Removes the whole archive. Returns `false` if it was empty.
pub(crate) fn clear<D: Disk>(dir: &DataDir<D>, generation: u64) -> Result<bool, IoError> {
    let mut has_removed = false;
    for name in dir.names(&layout::generation_dir(generation))? {
        if let Some(path) = path_in_archive(name, generation) {
            dir.remove_if_present(&path)?;
            has_removed = true;
        }
    }
    Ok(has_removed)
}

fn path_in_archive(name: Name, generation: u64) -> Option<String> {
    match name {
        Name::ArchivedSegment { id, after, last } => Some(layout::archived_segment(generation, id, after, last)),
        Name::ArchivedSnapshot(zxid) => Some(layout::archived_snapshot(generation, zxid)),
        _ => None,
    }
}

/// The log of a running server together with its archive, as listed at one moment. It keeps no file open, so it delays
/// no purge, and a read fails if a file is gone by then.
pub struct StoredLog<D: Disk> {
    dir: DataDir<D>,
    identity: LogIdentity,
    /// Oldest first, without a gap.
    extents: Vec<Extent>,
    names: Vec<Name>,
}

impl<D: Disk> StoredLog<D> {
    /// `log` has the [extents](crate::Log::extents) of the log, which may have been purged since.
    ///
    /// # Panics
    /// If `log` is empty.
    pub fn list(disk: D, log: &[Extent]) -> Result<StoredLog<D>, IoError> {
        let identity = log[0].identity;
        let dir = DataDir::unlocked(disk);
        let names = dir.names(&layout::generation_dir(identity.generation))?;
        let mut by_id: BTreeMap<u64, Extent> = log.iter().map(|extent| (extent.id, *extent)).collect();
        for name in &names {
            if let Name::ArchivedSegment { id, after, last } = *name {
                by_id.insert(id, Extent::archived(identity, id, after, last));
            }
        }
        let mut extents: Vec<Extent> = by_id.into_values().collect();
        let last_gap = extents.windows(2).rposition(|pair| pair[0].last != pair[1].after);
        extents.drain(..last_gap.map_or(0, |before| before + 1));
        Ok(StoredLog { dir, identity, extents, names })
    }

    /// The zxid before the first record.
    #[must_use]
    pub fn start(&self) -> Zxid {
        self.extents[0].after
    }

    /// The snapshots from which the log continues, oldest first.
    #[must_use]
    pub fn snapshots(&self) -> Vec<Zxid> {
        let zxid_of = |name: &Name| match *name {
            Name::Snapshot(zxid) | Name::ArchivedSnapshot(zxid) => Some(zxid),
            _ => None,
        };
        let mut zxids: Vec<Zxid> = self.names.iter().filter_map(zxid_of).filter(|zxid| *zxid >= self.start()).collect();
        zxids.sort_unstable();
        zxids.dedup();
        zxids
    }

    /// Opens a snapshot, wherever it is now.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub fn read_snapshot(&self, zxid: Zxid) -> Result<SnapshotReader<D::File>, SnapshotError> {
        let LogIdentity { cluster_id, generation, .. } = self.identity;
        for path in [layout::snapshot(generation, zxid), layout::archived_snapshot(generation, zxid)] {
            let file = match self.dir.disk.open(&path) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                opened => opened.during("open", &path)?,
            };
            let reader = SnapshotReader::open(file, path)?;
            reader.check_identity(cluster_id, zxid)?;
            return Ok(reader);
        }
        Err(SnapshotError::NotFound(zxid))
    }

    /// Calls `visit` with each record after `position`, and with the percentage of the files that is read, until it
    /// breaks.
    ///
    /// # Errors
    /// A file is gone, damaged or unreadable. That is not fatal.
    pub fn visit<T>(
        &self,
        mut position: LogPosition,
        mut visit: impl FnMut(Frame, u32) -> ControlFlow<T>,
    ) -> Result<ControlFlow<T>, LogError> {
        let later = &self.extents[self.extents.partition_point(|extent| extent.last <= position.zxid)..];
        for (index, extent) in later.iter().enumerate() {
            let percent = (100 * index / later.len()) as u32;
            let flow = extent.visit(&self.dir.disk, &mut position, |frame| visit(frame, percent))?;
            if flow.is_break() {
                return Ok(flow);
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Removes the files that `retention` does not keep. `bases` are the readable [snapshots](StoredLog::snapshots),
    /// after the empty state if the log still begins there. Returns the oldest base that stays, and the
    /// size of the archive.
    pub fn prune(&self, bases: &[Base], retention: &Retention, now_ms: i64) -> Result<(Option<Base>, u64), IoError> {
        let is_archived =
            |base: &&Base| base.zxid == Zxid::ZERO || self.names.contains(&Name::ArchivedSnapshot(base.zxid));
        let archived: Vec<Base> = bases.iter().take_while(is_archived).copied().collect();
        let live = bases.get(archived.len());
        let mut segments = Vec::new();
        for &Extent { id, after, last, .. } in &self.extents {
            if self.names.contains(&Name::ArchivedSegment { id, after, last }) {
                segments.push((last, Extent::archived(self.identity, id, after, last).open(&self.dir.disk)?.allocated));
            }
        }
        let free_bytes = self.dir.disk.free_bytes().during("measure", "")?;
        let end_ms = live.map_or(now_ms, |base| base.time_ms);
        let kept = retention.select(&archived, &segments, end_ms, free_bytes, now_ms);
        let is_needed = |name: &Name| match *name {
            Name::ArchivedSegment { last, .. } => kept.first().is_some_and(|oldest| oldest.zxid < last),
            Name::ArchivedSnapshot(zxid) => kept.iter().any(|base| base.zxid == zxid),
            _ => true,
        };
        for name in self.names.iter().filter(|name| !is_needed(name)) {
            if let Some(path) = path_in_archive(*name, self.identity.generation) {
                self.dir.remove_if_present(&path)?;
            }
        }
        // The empty state needs no file, so it stays for as long as the first segment is in the log.
        let empty = archived.first().filter(|base| base.zxid == Zxid::ZERO && segments.is_empty());
        Ok((empty.or(kept.first()).or(live).copied(), bytes_of(&kept, &segments)))
    }
}
