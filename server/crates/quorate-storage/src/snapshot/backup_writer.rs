//! `BackupWriter`: writes a snapshot that only backups read, to a file without a name.
//!
//! No start and no learner can find that file, and a crash leaves nothing behind. It is neither synced nor read back,
//! because each download verifies the chunks that it sends.

use bytes::Bytes;
use quorate_types::Zxid;

use super::{SnapshotDir, SnapshotError, SnapshotFooter, SnapshotFramer, SnapshotHeader};
use crate::error::During;
use crate::{Disk, DiskFile};

/// Stands for the path of the file in errors.
pub(super) const NAME: &str = "a temporary file for a backup";

pub struct BackupWriter<D: Disk> {
    dir: SnapshotDir<D>,
    zxid: Zxid,
    file: D::File,
    len: u64,
    framer: SnapshotFramer,
}

impl<D: Disk> BackupWriter<D> {
    /// Begins a snapshot of about `bytes`.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub fn begin(dir: &SnapshotDir<D>, header: &SnapshotHeader, bytes: u64) -> Result<BackupWriter<D>, SnapshotError> {
        let file = dir.data_dir().disk.create_unnamed(bytes).during("create", NAME)?;
        let (framer, block) = SnapshotFramer::begin(header);
        let mut writer = BackupWriter { dir: dir.clone(), zxid: header.position.zxid, file, len: 0, framer };
        writer.write(&[&block])?;
        Ok(writer)
    }

    /// # Errors
    /// The snapshot cannot be completed: drop the writer.
    pub fn write_chunk(&mut self, content: &Bytes) -> Result<(), SnapshotError> {
        let before = self.framer.chunk_header(content);
        self.write(&[&before, content])
    }

    /// Completes the snapshot, and returns its zxid. [`SnapshotDir::copy`] finds it until the next one is complete, or
    /// until [`SnapshotDir::drop_backup`].
    ///
    /// # Errors
    /// The snapshot is discarded.
    pub fn finish(mut self, footer: &SnapshotFooter) -> Result<Zxid, SnapshotError> {
        self.write(&[&self.framer.end(footer)])?;
        *self.dir.backup() = Some((self.zxid, self.file));
        Ok(self.zxid)
    }

    fn write(&mut self, parts: &[&[u8]]) -> Result<(), SnapshotError> {
        self.file.write_at(parts, self.len).during("write", NAME)?;
        self.len += parts.iter().map(|part| part.len() as u64).sum::<u64>();
        Ok(())
    }
}
