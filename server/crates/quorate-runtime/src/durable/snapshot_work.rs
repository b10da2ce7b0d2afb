//! `SnapshotWork`: writes, checks, purges, loads and adopts snapshots.

use quorate_replica::{DiskInput, LoadedState, SnapshotOp};
use quorate_storage::{
    BackupWriter, Corruption, Disk, Disposal, SnapshotDir, SnapshotError, SnapshotFooter, SnapshotHeader, SnapshotInfo,
    SnapshotReader, SnapshotWriter, Snapshots, layout,
};
use quorate_tree::SnapshotDecoder;
use quorate_types::{ClusterId, Zxid};
use quorate_zab::SnapshotBase;

use super::disk_scrubber::DiskScrubber;

/// Bytes of a snapshot that are loaded between two reports of progress: some milliseconds of work.
const LOAD_STEP_BYTES: usize = 4 * 1024 * 1024;

/// The state of the snapshot thread.
pub struct SnapshotWork<D: Disk> {
    snapshots: Snapshots<D>,
    scrubber: DiskScrubber<D>,
    cluster: ClusterId,
    writer: Option<Writer<D>>,
    /// Disk space is short, so snapshots are written without pauses, and only the newest one is kept.
    is_urgent: bool,
    /// Whether the last reservation has found too little space.
    lacks_space: bool,
    /// See [`SnapshotOp::Hurry`].
    is_hurried: bool,
    /// Snapshot that was received from the leader, for [`SnapshotOp::Adopt`].
    received: Option<SnapshotInfo>,
    /// The progress of [`SnapshotOp::Load`].
    loading: Option<(SnapshotReader<D::File>, SnapshotDecoder)>,
    /// For the hash tables of a loaded state.
    hash_seed: u64,
}

enum Writer<D: Disk> {
    Snapshot(SnapshotWriter<D>),
    Backup(BackupWriter<D>),
}

impl<D: Disk> SnapshotWork<D> {
    pub(super) fn new(
        snapshots: Snapshots<D>,
        scrubber: DiskScrubber<D>,
        cluster: ClusterId,
        hash_seed: u64,
    ) -> SnapshotWork<D> {
        SnapshotWork {
            snapshots,
            scrubber,
            cluster,
            writer: None,
            is_urgent: false,
            lacks_space: false,
            is_hurried: false,
            received: None,
            loading: None,
            hash_seed,
        }
    }

    /// Whether disk space or memory is short, so that the current snapshot must be written without pauses.
    #[must_use]
    pub fn must_hurry(&self) -> bool {
        self.is_urgent || self.is_hurried
    }

    /// Reserves space for the next snapshot, see [`Snapshots::reserve`]. Returns the reserved bytes, which may be fewer
    /// than `bytes`, or `None` after an error.
    fn reserve(&mut self, bytes: u64, keeps_log_space: bool) -> Option<u64> {
        let reserved = self.snapshots.reserve(bytes, keeps_log_space);
        self.lacks_space = reserved.as_ref().is_ok_and(|reserved| *reserved < bytes);
        reserved.map_err(|error| tracing::warn!(%error, "cannot reserve space for the next snapshot")).ok()
    }

    /// Removes old snapshots. Returns the zxid of the oldest remaining snapshot: the log needs no records before it.
    /// Returns `None` if there are fewer valid snapshots than must be kept, or after an error.
    fn purge(&mut self) -> Option<Zxid> {
        // A snapshot is also urgent for a repair, or if too many files are open. The archive stays then.
        let lacks_space = self.lacks_space || self.scrubber.log_lacks_space();
        let purged = match self.is_urgent {
            true => self.snapshots.purge_all_but_newest(if lacks_space { Disposal::Remove } else { Disposal::Archive }),
            false => self.snapshots.purge(),
        };
        purged.unwrap_or_else(|error| {
            tracing::warn!(%error, "cannot remove older snapshots; trying again after the next one");
            None
        })
    }

    fn header(&self, SnapshotBase { position, epochs, configs }: SnapshotBase) -> SnapshotHeader {
        SnapshotHeader { cluster_id: self.cluster, position, epochs, config: configs }
    }

    /// Loads the next part of the snapshot from the leader.
    fn load(&mut self) -> Result<DiskInput, SnapshotError> {
        let info = self.received.as_ref().expect("the replica loads only a snapshot that was received");
        let generation = info.generation;
        let zxid = info.position.zxid;
        let invalid = |reason: String| {
            let file = layout::snapshot(generation, zxid);
            SnapshotError::Corrupt(Corruption { file, offset: 0, batch: None, after: zxid, reason })
        };
        let (mut reader, mut decoder) = match self.loading.take() {
            Some(loading) => loading,
            None => (self.dir().read_in(generation, zxid)?, SnapshotDecoder::new(self.hash_seed)),
        };
        let mut bytes = 0;
        while let Some(chunk) = reader.next_chunk()? {
            decoder.push(&chunk).map_err(|error| invalid(error.to_string()))?;
            bytes += chunk.len();
            if bytes >= LOAD_STEP_BYTES {
                self.loading = Some((reader, decoder));
                return Ok(DiskInput::SnapshotLoading);
            }
        }
        let tree = decoder.finish().map_err(|error| invalid(error.to_string()))?;
        if (tree.digest(), tree.applied()) != (reader.read_to_end()?.digest, zxid) {
            return Err(invalid("the content does not match its digest and zxid".to_owned()));
        }
        Ok(DiskInput::SnapshotLoaded(LoadedState(Box::new(tree))))
    }

    /// Directory of the snapshots, for transfers between servers.
    #[must_use]
    pub fn dir(&self) -> &SnapshotDir<D> {
        self.snapshots.dir()
    }

    /// Announces a snapshot that was received from the leader. Must be called before the replica processes the
    /// snapshot. No other snapshot may be received until this one is adopted, or until the replica has processed it
    /// without an [`quorate_replica::DiskOp::Install`].
    pub fn set_received(&mut self, info: SnapshotInfo) {
        self.received = Some(info);
    }

    /// Executes one operation, and returns the report for the replica. Long operations are aborted without a report
    /// when `is_wanted` returns `false`.
    ///
    /// # Errors
    /// The snapshot has failed, which must be reported as [`DiskInput::SnapshotFailed`]. Fatal only for
    /// [`SnapshotOp::Load`].
    pub fn carry_out(
        &mut self,
        op: SnapshotOp,
        is_wanted: impl Fn() -> bool,
    ) -> Result<Option<DiskInput>, SnapshotError> {
        match op {
            SnapshotOp::Begin { base, is_urgent } => {
                self.writer = None;
                self.is_urgent = is_urgent;
                self.is_hurried = false;
                self.writer = Some(Writer::Snapshot(self.snapshots.begin(&self.header(base))?));
                Ok(None)
            }
            SnapshotOp::BeginBackup { base, bytes } => {
                self.writer = None;
                self.is_hurried = false;
                self.writer = Some(Writer::Backup(BackupWriter::begin(self.dir(), &self.header(base), bytes)?));
                Ok(None)
            }
            SnapshotOp::DropBackup => {
                self.dir().drop_backup();
                Ok(None)
            }
            SnapshotOp::Chunk(chunk) => {
                let written = match &mut self.writer {
                    Some(Writer::Snapshot(writer)) => writer.write_chunk(&chunk),
                    Some(Writer::Backup(writer)) => writer.write_chunk(&chunk),
                    None => return Ok(None),
                };
                if let Err(error) = written {
                    self.writer = None;
                    return Err(error);
                }
                Ok(Some(DiskInput::SnapshotReady))
            }
            SnapshotOp::Finish { digest, znodes, is_extra } => {
                let mut footer = SnapshotFooter { digest, ..SnapshotFooter::default() };
                footer.counts[0] = znodes;
                footer.set_extra(is_extra);
                let writer = match self.writer.take() {
                    Some(Writer::Snapshot(writer)) => writer,
                    Some(Writer::Backup(writer)) => return Ok(Some(DiskInput::BackupWritten(writer.finish(&footer)?))),
                    None => return Ok(None),
                };
                let Some(info) = writer.finish(&footer, is_wanted)? else { return Ok(None) };
                let position = info.position;
                let file_bytes = info.file_bytes;
                self.snapshots.add(info);
                // If old snapshots cannot be removed, the next snapshot tries again.
                let mut oldest_kept = self.purge();
                // The snapshot has used the reserved space. Reserve as much for the next one, before the log fills the
                // disk.
                let keeps_log_space = false;
                if self.reserve(file_bytes, keeps_log_space).is_some_and(|bytes| bytes < file_bytes) {
                    self.is_urgent = true;
                    oldest_kept = oldest_kept.max(self.purge());
                    self.reserve(file_bytes, keeps_log_space);
                }
                Ok(Some(DiskInput::SnapshotWritten { position, oldest_kept }))
            }
            SnapshotOp::Hurry => {
                self.is_hurried = true;
                Ok(None)
            }
            SnapshotOp::Abandon => {
                tracing::error!("snapshot discarded: the state in memory does not have its digest. Check the memory");
                self.writer = None;
                Ok(None)
            }
            SnapshotOp::SaveAges(ages) => {
                if let Err(error) = self.snapshots.write_ages(&ages) {
                    tracing::warn!(%error, "ages of txns not saved: TTL znodes may be deleted late after a restart");
                }
                Ok(None)
            }
            SnapshotOp::Thin => {
                self.is_urgent = true;
                Ok(Some(DiskInput::SnapshotsThinned { oldest_kept: self.purge() }))
            }
            SnapshotOp::YieldReserve => {
                if let Err(error) = self.snapshots.yield_reserve() {
                    tracing::warn!(%error, "cannot release disk space reserved for snapshots");
                }
                Ok(None)
            }
            SnapshotOp::Reserve { bytes, keeps_log_space, has_leader } => {
                let mut reserved = self.reserve(bytes, keeps_log_space);
                let is_short = keeps_log_space || reserved.is_some_and(|reserved| reserved < bytes);
                if is_short && has_leader && self.dir().remove_damaged_generations() {
                    reserved = self.reserve(bytes, keeps_log_space);
                }
                Ok(reserved.map(|bytes| DiskInput::SnapshotSpace { bytes }))
            }
            SnapshotOp::Check { suspect } => {
                Ok(Some(DiskInput::Checked(self.scrubber.step(suspect, &mut self.snapshots))))
            }
            SnapshotOp::CheckStart => Ok(self.scrubber.could_start(&self.snapshots).then_some(DiskInput::CouldStart)),
            SnapshotOp::Load => self.load().map(Some),
            SnapshotOp::Adopt { zxid } => {
                self.writer = None;
                let info = self.received.take().filter(|info| info.position.zxid == zxid);
                let info = info.unwrap_or_else(|| panic!("the snapshot at {zxid} was not received"));
                if let Err(error) = self.snapshots.adopt(info) {
                    tracing::warn!(error = %error, "cannot remove data replaced by a received snapshot");
                }
                Ok(None)
            }
        }
    }
}

#[cfg(test)]
mod tests;
