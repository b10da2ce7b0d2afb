//! `FileCheck`: reads all files of a running server from the device, in steps, to find damage while the state in memory
//! can still replace them. The snapshot thread does that, so no batch of the log waits for it.
//!
//! Invariant: damage is reported only after two readings have failed, and only once.

use std::collections::VecDeque;
use std::io::ErrorKind;
use std::sync::Arc;

use parking_lot::Mutex;
use quorate_replica::{Checked, Damage};
use quorate_storage::{Disk, Extent, Log, LogError, MetaFile, Recovered, SnapshotError, Snapshots};
use quorate_types::Zxid;

use super::LogWork;

/// Bytes that one step reads: a few milliseconds of the device, about once a second.
const STEP_BYTES: u64 = 512 * 1024;

/// The segments of the log, as the log thread and the check share them. Neither holds the lock during I/O.
#[derive(Default)]
pub(super) struct Segments {
    extents: Vec<Extent>,
    /// The segments up to this [rank](Extent::rank) are to be replaced by a snapshot.
    condemned_to: Option<(u64, u64)>,
}

impl Segments {
    pub(super) fn update<D: Disk>(&mut self, log: &Log<D>) {
        self.extents.clear();
        self.extents.extend(log.extents());
    }

    pub(super) fn are_all_condemned(&self) -> bool {
        self.extents.last().map(Extent::rank) <= self.condemned_to
    }

    /// Handles damage. Returns whether it is news, which the replica has to get.
    fn condemn(&mut self, error: &LogError) -> bool {
        let is_new = error.damaged_file().is_some_and(|file| self.trusted().any(|extent| extent.path() == file));
        if is_new {
            self.condemn_all();
        }
        is_new
    }

    fn condemn_all(&mut self) {
        self.condemned_to = self.extents.last().map(Extent::rank);
    }

    fn trusted(&self) -> impl Iterator<Item = Extent> {
        self.extents.iter().copied().filter(|extent| Some(extent.rank()) > self.condemned_to)
    }
}

pub(super) struct FileCheck<D: Disk> {
    disk: D,
    meta: Arc<Mutex<MetaFile<D>>>,
    segments: Arc<Mutex<Segments>>,
    /// The rest of this pass. What is written meanwhile waits for the next one, so that a pass ends under any load.
    files: VecDeque<File>,
    /// How far the first of them is verified.
    offset: u64,
    /// The damage that the next step reports.
    found: Option<Damage>,
}

enum File {
    Meta,
    Snapshot(Zxid),
    Segment(Extent),
}

impl<D: Disk> FileCheck<D> {
    pub(super) fn new(disk: D, log: &LogWork<D>) -> FileCheck<D> {
        let (meta, segments) = (Arc::clone(&log.meta), Arc::clone(&log.segments));
        FileCheck { disk, meta, segments, files: VecDeque::new(), offset: 0, found: None }
    }

    /// Has the files replaced in which recovery has skipped damage.
    pub(super) fn condemn_skipped(&mut self, recovered: &Recovered, snapshots: &mut Snapshots<D>) {
        if !recovered.damaged_snapshots.is_empty() {
            snapshots.condemn_damaged();
            self.found = Some(Damage::Snapshot);
        }
        if recovered.damaged_history.is_some() {
            self.segments.lock().condemn_all();
            self.found = Some(Damage::Log);
        }
    }

    /// Whether `meta`, the newest usable snapshot and the log after it lead to the present state.
    pub(super) fn could_start(&self, snapshots: &Snapshots<D>) -> bool {
        let mut zxids = snapshots.list().map(|info| info.position.zxid);
        let at = zxids.rfind(|zxid| snapshots.check(*zxid, &mut 0, u64::MAX).is_ok()).unwrap_or(Zxid::ZERO);
        let extents = self.segments.lock().extents.clone();
        let Some(first) = extents.iter().rposition(|extent| extent.after() <= at) else { return false };
        extents[first..].iter().all(|extent| extent.check_after(&self.disk, at).unwrap_or(false))
            && MetaFile::looks_intact(&self.disk)
    }

    /// Carries out [`quorate_replica::SnapshotOp::Check`].
    pub(super) fn step(&mut self, suspect: Option<Zxid>, snapshots: &mut Snapshots<D>) -> Checked {
        if let Some(zxid) = suspect {
            return Checked { damage: reread_snapshot(zxid, snapshots), ..Checked::default() };
        }
        if self.files.is_empty() {
            self.files.push_back(File::Meta);
            self.files.extend(self.segments.lock().trusted().map(File::Segment));
            self.files.extend(snapshots.list().map(|info| File::Snapshot(info.position.zxid)));
        }
        let mut bytes = 0;
        while bytes < STEP_BYTES
            && self.found.is_none()
            && let Some(mut file) = self.files.pop_front()
        {
            let from = self.offset;
            let is_done = match &mut file {
                File::Meta => self.check_meta(),
                File::Snapshot(zxid) => self.check_snapshot(*zxid, STEP_BYTES - bytes, snapshots),
                File::Segment(extent) => self.check_segment(extent, STEP_BYTES - bytes),
            };
            bytes += self.offset - from;
            match is_done {
                true => self.offset = 0,
                false => self.files.push_front(file),
            }
        }
        Checked { bytes, ends_pass: self.files.is_empty(), damage: self.found.take() }
    }

    /// Returns whether this pass is done with the file, like the next two methods.
    fn check_meta(&mut self) -> bool {
        let mended = if MetaFile::looks_intact(&self.disk) { Ok(false) } else { self.meta.lock().mend() };
        match mended {
            Ok(false) => {}
            Ok(true) => {
                tracing::error!("the file `meta` was damaged, and is written again. Check the disk");
                self.found = Some(Damage::Meta);
            }
            Err(error) => tracing::error!(%error, "the file `meta` is damaged, and cannot be written. Check the disk"),
        }
        true
    }

    fn check_snapshot(&mut self, zxid: Zxid, bytes: u64, snapshots: &mut Snapshots<D>) -> bool {
        let checked = snapshots.check(zxid, &mut self.offset, bytes);
        if checked.is_err() && snapshots.list().any(|info| info.position.zxid == zxid) {
            self.found = reread_snapshot(zxid, snapshots);
        }
        checked.unwrap_or(true)
    }

    fn check_segment(&mut self, extent: &mut Extent, bytes: u64) -> bool {
        let mut read = || extent.check(&self.disk, &mut self.offset, bytes);
        match read().or_else(|_| read()) {
            Ok(is_done) => return is_done,
            // It was purged or replaced. The log thread notices if it still needs the file.
            Err(LogError::Io(error)) if error.source.kind() == ErrorKind::NotFound => {}
            Err(error) if error.damaged_file().is_none() => tracing::warn!(%error, "segment not checked in this pass"),
            Err(error) => self.found = report_log_damage(&self.segments, &error).then_some(Damage::Log),
        }
        true
    }
}

/// Logs damage, and returns `true`, unless it is known.
pub(super) fn report_log_damage(segments: &Mutex<Segments>, error: &LogError) -> bool {
    let is_new = segments.lock().condemn(error);
    if is_new {
        tracing::error!(%error, "log damaged: a new snapshot has to replace it. Check the disk");
    }
    is_new
}

/// Reads a whole snapshot after a failed read.
fn reread_snapshot<D: Disk>(zxid: Zxid, snapshots: &mut Snapshots<D>) -> Option<Damage> {
    match snapshots.check(zxid, &mut 0, u64::MAX).err()? {
        SnapshotError::Io(error) if error.is_too_many_files() => None,
        // A purge or an operator has made room.
        SnapshotError::NotFound(_) if snapshots.list().any(|info| info.position.zxid > zxid) => None,
        error => snapshots.condemn(zxid).then(|| {
            tracing::error!(%error, "snapshot damaged or missing: a new one has to replace it. Check the disk");
            Damage::Snapshot
        }),
    }
}
