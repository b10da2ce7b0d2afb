//! `DiskScrubber`: reads all files of a running server from the device, in small steps, to find damage early.
//!
//! **The problem.** A server rarely reads its log and its snapshot, except when it starts. A sector that has gone bad
//! months ago then shows at the worst moment, when the state in memory is gone. After a power failure, that can happen
//! on several servers at once.
//!
//! **The mechanism** is *disk scrubbing*, as in ZFS. It runs in the snapshot thread, so no batch of the log waits for
//! it.
//!
//! **The rule.** A *pass* verifies the checksums of every file. A segment or a snapshot that fails twice is
//! *condemned*: it is reported once, and not read again. The replica then writes a new snapshot from its memory, which
//! makes the file unnecessary.
//!
//! **An example.** With 100 MB of files, a pass takes about 200 steps of 512 KiB, one in each second. Suppose that the
//! second of three log segments has a bad checksum, also when it is read again. A log with a gap is useless, so all
//! three segments are condemned, and the next snapshot replaces them.
//!
//! **The rejected alternative** is to repair at the next start, by copying from the leader. Until then the ensemble
//! would have one copy less without knowing it, and a single server would have no leader to copy from.

use std::collections::VecDeque;
use std::io::ErrorKind;
use std::sync::Arc;

use quorate_replica::{Checked, Damage};
use quorate_storage::{Disk, Extent, Log, LogError, MetaFile, Recovered, SnapshotError, Snapshots};
use quorate_sync::Mutex;
use quorate_types::Zxid;

use super::LogWork;

/// The bytes that one step of the scrubber reads. That occupies the device for a few milliseconds, about once in a
/// second.
const STEP_BYTES: u64 = 512 * 1024;

/// The list of the log's segment files, which the log thread updates and the scrubber reads. It is behind a lock, which
/// neither thread holds during I/O.
#[derive(Default)]
pub(super) struct Segments {
    pub(super) extents: Vec<Extent>,
    /// Whether disk space for the log is short. A lack of file descriptors does not count.
    pub(super) lacks_space: bool,
    /// All segments up to this [position in the log](Extent::rank) are condemned: one of them is damaged, and a new
    /// snapshot has to replace them all.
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

    /// Condemns all present segments, if the error shows damage in one that is still trusted. Returns `true` in that
    /// case, so that the replica is told of each damage only once.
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

pub(super) struct DiskScrubber<D: Disk> {
    disk: D,
    meta: Arc<Mutex<MetaFile<D>>>,
    segments: Arc<Mutex<Segments>>,
    /// The files that the present pass has yet to verify. Files that are written meanwhile wait for the next pass, so
    /// that a pass ends under any load.
    files: VecDeque<File>,
    /// The offset up to which the first file of the queue is verified.
    offset: u64,
    /// Damage that was found, and that the next answer to the replica will report.
    found: Option<Damage>,
}

enum File {
    Meta,
    Snapshot(Zxid),
    Segment(Extent),
}

impl<D: Disk> DiskScrubber<D> {
    pub(super) fn new(disk: D, log: &LogWork<D>) -> DiskScrubber<D> {
        let meta = Arc::clone(&log.meta);
        let segments = Arc::clone(&log.segments);
        DiskScrubber { disk, meta, segments, files: VecDeque::new(), offset: 0, found: None }
    }

    pub(super) fn log_lacks_space(&self) -> bool {
        self.segments.lock().lacks_space
    }

    /// Condemns the damaged files that the server found at its start, and could do without. A new snapshot will replace
    /// them.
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

    /// Whether the server could restart from its files and reach its present state. This reads, at full speed, the file
    /// `meta`, the newest intact snapshot, and the log after that snapshot.
    pub(super) fn could_start(&self, snapshots: &Snapshots<D>) -> bool {
        let mut zxids = snapshots.list().map(|info| info.position.zxid);
        let at = zxids.rfind(|zxid| snapshots.check(*zxid, &mut 0, u64::MAX).is_ok()).unwrap_or(Zxid::ZERO);
        let extents = self.segments.lock().extents.clone();
        let Some(first) = extents.iter().rposition(|extent| extent.after() <= at) else { return false };
        extents[first..].iter().all(|extent| extent.check_after(&self.disk, at).unwrap_or(false))
            && MetaFile::looks_intact(&self.disk)
    }

    /// Verifies the next [`STEP_BYTES`] of the files, and begins a new pass if the last one is over. With a `suspect`,
    /// it verifies the whole snapshot with that zxid instead.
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
            if is_done {
                self.offset = 0;
            } else {
                self.files.push_front(file);
            }
        }
        Checked { bytes, ends_pass: self.files.is_empty(), damage: self.found.take() }
    }

    /// Verifies the file `meta`, and writes it again from memory if it is damaged. Returns whether the pass is done
    /// with this file, which is always so, because the file is small.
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
            // The segment was purged or replaced since this pass began, which is no damage. If the log thread still
            // needs the file, it will notice the loss by itself.
            Err(LogError::Io(error)) if error.source.kind() == ErrorKind::NotFound => {}
            Err(error) if error.damaged_file().is_none() => tracing::warn!(%error, "segment not checked in this pass"),
            Err(error) => self.found = report_log_damage(&self.segments, &error).then_some(Damage::Log),
        }
        true
    }
}

/// Condemns the log after a failed read, and logs an error. Returns `false`, and does neither, if the error shows no
/// new damage.
pub(super) fn report_log_damage(segments: &Mutex<Segments>, error: &LogError) -> bool {
    let is_new = segments.lock().condemn(error);
    if is_new {
        tracing::error!(%error, "log damaged: a new snapshot has to replace it. Check the disk");
    }
    is_new
}

/// Verifies a whole snapshot once more after a read of it has failed, and condemns it if it fails again. One failure
/// may have been a passing error of the device.
fn reread_snapshot<D: Disk>(zxid: Zxid, snapshots: &mut Snapshots<D>) -> Option<Damage> {
    match snapshots.check(zxid, &mut 0, u64::MAX).err()? {
        SnapshotError::Io(error) if error.is_too_many_files() => None,
        // A missing snapshot is no damage if a newer one exists: a purge or an operator has deleted it to free disk
        // space.
        SnapshotError::NotFound(_) if snapshots.list().any(|info| info.position.zxid > zxid) => None,
        error => snapshots.condemn(zxid).then(|| {
            tracing::error!(%error, "snapshot damaged or missing: a new one has to replace it. Check the disk");
            Damage::Snapshot
        }),
    }
}
