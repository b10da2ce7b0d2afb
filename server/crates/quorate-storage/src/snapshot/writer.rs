//! `SnapshotWriter`: writes a snapshot under a temporary name, verifies it, and renames it.

use bytes::Bytes;
use quorate_types::{LogPosition, Zxid};

use super::{
    SnapshotError, SnapshotFooter, SnapshotFramer, SnapshotHeader, SnapshotInfo, SnapshotReader, file_len, reserve,
};
use crate::error::{Corruption, During, IoError};
use crate::layout::{self, DataDir};
use crate::{Disk, DiskFile};

/// The device gets a snapshot in portions of this size, between which the syncs of the log have their turn.
const PORTION_BYTES: u64 = 128 * 1024;

/// The origin of the file that a snapshot is written to.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FileSource {
    /// The file is created.
    New,
    /// The file is the renamed reserve, if there is one. It becomes the reserve if the snapshot is abandoned.
    Reserve,
}

/// Writes one snapshot. Dropping the writer before [`SnapshotWriter::finish`] discards the snapshot.
pub struct SnapshotWriter<D: Disk> {
    dir: DataDir<D>,
    generation: u64,
    position: LogPosition,
    file: D::File,
    path: String,
    source: FileSource,
    /// The file has its final name.
    finished: bool,
    /// The number of bytes that were written.
    len: u64,
    /// The number of bytes that were synced.
    synced: u64,
    flush_bytes: u64,
    framer: SnapshotFramer,
}

impl<D: Disk> SnapshotWriter<D> {
    pub(crate) fn create(
        dir: &DataDir<D>,
        generation: u64,
        header: &SnapshotHeader,
        flush_bytes: u64,
        source: FileSource,
    ) -> Result<SnapshotWriter<D>, SnapshotError> {
        let path = layout::snapshot_tmp(generation, header.position.zxid);
        match dir.disk.remove(&path) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(error).during("remove", &path)?,
            _ => {}
        }
        let reserve = match source {
            FileSource::Reserve => reserve::take(dir, generation, &path)?,
            FileSource::New => None,
        };
        let file = match reserve {
            Some(file) => file,
            None => dir.disk.create(&path).during("create", &path)?,
        };
        let (framer, block) = SnapshotFramer::begin(header);
        let mut writer = SnapshotWriter {
            dir: dir.clone(),
            generation,
            position: header.position,
            file,
            path,
            source,
            finished: false,
            len: 0,
            synced: 0,
            flush_bytes,
            framer,
        };
        writer.write(&[&block])?;
        Ok(writer)
    }

    #[must_use]
    pub fn zxid(&self) -> Zxid {
        self.position.zxid
    }

    /// Length of the file so far.
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.len
    }

    /// The checksum of the chunks so far. After the last one, it is the [`SnapshotReader::checksum`].
    #[must_use]
    pub fn checksum(&self) -> u32 {
        self.framer.totals().crc
    }

    /// Appends a chunk. Some calls wait for a sync, so that the last sync is short.
    ///
    /// # Errors
    /// The snapshot cannot be completed: drop the writer.
    pub fn write_chunk(&mut self, content: &Bytes) -> Result<(), SnapshotError> {
        let before = self.framer.chunk_header(content);
        let portions = self.len / PORTION_BYTES;
        self.write(&[&before, content])?;
        if self.len / PORTION_BYTES > portions {
            self.file.drop_cache(None);
        }
        if self.len - self.synced >= self.flush_bytes {
            self.sync()?;
        }
        Ok(())
    }

    /// Completes the snapshot: syncs it, reads it back from the device, and only then gives it its final name, durably.
    /// Reading a large state back takes long, so `is_wanted` is called after each chunk. If it returns `false`, the
    /// snapshot is abandoned and the result is `None`.
    ///
    /// # Errors
    /// The snapshot is discarded. If only the last sync has failed, the next start may find the snapshot.
    pub fn finish(
        mut self,
        footer: &SnapshotFooter,
        is_wanted: impl FnMut() -> bool,
    ) -> Result<Option<SnapshotInfo>, SnapshotError> {
        self.write(&[&self.framer.end(footer)])?;
        if self.source == FileSource::Reserve {
            self.file.set_len(self.len).during("shorten", &self.path)?;
        }
        self.sync()?;
        if !self.verify(footer, is_wanted)? {
            return Ok(None);
        }
        let path = layout::snapshot(self.generation, self.position.zxid);
        self.dir.disk.rename(&self.path, &path).during("rename", &self.path)?;
        self.finished = true;
        self.dir.sync_dir(&layout::generation_dir(self.generation))?;
        let position = self.position;
        let generation = self.generation;
        let file_bytes = self.len;
        Ok(Some(SnapshotInfo { position, generation, file_bytes, verified: true, is_extra: footer.is_extra() }))
    }

    /// Reads the file back. Returns `false` if the snapshot is not wanted any more.
    fn verify(&mut self, footer: &SnapshotFooter, mut is_wanted: impl FnMut() -> bool) -> Result<bool, SnapshotError> {
        self.file.drop_cache(None);
        let file = self.dir.disk.open(&self.path).during("open", &self.path)?;
        let len = file_len(&file, &self.path)?;
        let mut reader = SnapshotReader::open(file, self.path.clone())?;
        let has_same_header = reader.totals().header_crc == self.framer.totals().header_crc && len == self.len;
        while has_same_header && reader.next_chunk()?.is_some() {
            if !is_wanted() {
                return Ok(false);
            }
        }
        if !has_same_header || reader.read_to_end()? != *footer {
            return Err(SnapshotError::Corrupt(Corruption {
                file: self.path.clone(),
                offset: 0,
                batch: None,
                after: self.position.zxid,
                reason: "the file that was read back differs from the written snapshot".to_owned(),
            }));
        }
        Ok(true)
    }

    fn write(&mut self, parts: &[&[u8]]) -> Result<(), IoError> {
        let offset = self.len;
        self.file.write_at(parts, offset).during("write", &self.path)?;
        self.len += parts.iter().map(|part| part.len() as u64).sum::<u64>();
        Ok(())
    }

    fn sync(&mut self) -> Result<(), IoError> {
        self.synced = self.len;
        self.file.sync_data().during("sync", &self.path)
    }
}

impl<D: Disk> Drop for SnapshotWriter<D> {
    fn drop(&mut self) {
        if self.finished {
            return;
        }
        // Best effort: if this fails, the next start does the same.
        let _ = match self.source {
            FileSource::Reserve => reserve::put_back(&self.dir, self.generation, &self.path),
            FileSource::New => self.dir.remove(&self.path),
        };
    }
}
