//! `SnapshotReceiver`: writes a snapshot from the leader beside the current data. Its state is loaded later, when the
//! replica has freed the present one: see [`quorate_replica::SnapshotOp::Load`].

use bytes::Bytes;
use quorate_storage::{Disk, SnapshotDir, SnapshotError, SnapshotFooter, SnapshotHeader, SnapshotInfo, SnapshotWriter};
use quorate_types::LogPosition;
use quorate_zab::SnapshotBase;

/// After an error, the receiver must not be used. The current data is unchanged.
pub struct SnapshotReceiver<D: Disk> {
    dir: SnapshotDir<D>,
    writer: SnapshotWriter<D>,
    base: SnapshotBase,
}

/// A complete, durable and verified snapshot. It becomes the current generation with
/// [`quorate_storage::Log::switch_generation`] and [`quorate_storage::Snapshots::adopt`], or is discarded.
pub struct ReceivedSnapshot {
    pub info: SnapshotInfo,
    /// Position, epochs and configurations of the snapshot, for agreement.
    pub base: SnapshotBase,
}

impl<D: Disk> SnapshotReceiver<D> {
    /// Creates the snapshot's file.
    pub fn begin(dir: &SnapshotDir<D>, header: SnapshotHeader) -> Result<SnapshotReceiver<D>, SnapshotError> {
        let writer = dir.begin_install(&header).inspect_err(|error| make_room(dir, error))?;
        let base = SnapshotBase { position: header.position, epochs: header.epochs, configs: header.config };
        Ok(SnapshotReceiver { dir: dir.clone(), writer, base })
    }

    pub(crate) fn position(&self) -> LogPosition {
        self.base.position
    }

    /// Length of the file so far.
    pub(crate) fn bytes(&self) -> u64 {
        self.writer.bytes()
    }

    /// See [`SnapshotWriter::checksum`].
    pub(crate) fn checksum(&self) -> u32 {
        self.writer.checksum()
    }

    /// Writes the next chunk.
    pub fn chunk(&mut self, chunk: &Bytes) -> Result<(), SnapshotError> {
        self.writer.write_chunk(chunk).inspect_err(|error| make_room(&self.dir, error))
    }

    /// Syncs and verifies the file. Calls `progress` repeatedly meanwhile.
    pub fn finish(
        self,
        footer: &SnapshotFooter,
        mut progress: impl FnMut(),
    ) -> Result<ReceivedSnapshot, SnapshotError> {
        let is_wanted = || {
            progress();
            true
        };
        let info = self.writer.finish(footer, is_wanted).inspect_err(|error| make_room(&self.dir, error))?;
        let info = info.expect("`is_wanted` is always true");
        Ok(ReceivedSnapshot { info, base: self.base })
    }
}

/// On a full disk, removes data that was set aside as damaged, so that the next attempt can succeed.
fn make_room<D: Disk>(dir: &SnapshotDir<D>, error: &SnapshotError) {
    if matches!(error, SnapshotError::Full(_)) {
        dir.remove_damaged_generations();
    }
}
