//! `SnapshotDir`: access to the snapshots for threads that do not own [`super::Snapshots`], but send a snapshot to a
//! learner, or receive a snapshot from the leader.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use quorate_types::{ClusterId, Zxid};

use super::{
    FileSource, SnapshotCopy, SnapshotError, SnapshotHeader, SnapshotReader, SnapshotWriter, backup_writer, reserve,
};
use crate::error::During;
use crate::layout::{self, DataDir};
use crate::{Disk, DiskFile, damaged};

/// The last snapshot of a [`super::BackupWriter`], with its zxid.
type Backup<F> = Option<(Zxid, F)>;

/// The directories of the current generation and of the next one. Clones share the generation.
pub struct SnapshotDir<D: Disk> {
    dir: DataDir<D>,
    cluster_id: ClusterId,
    /// The current generation, which [`super::Snapshots::adopt`] changes.
    generation: Arc<AtomicU64>,
    flush_bytes: u64,
    backup: Arc<Mutex<Backup<D::File>>>,
}

impl<D: Disk> Clone for SnapshotDir<D> {
    fn clone(&self) -> Self {
        let Self { dir, cluster_id, generation, flush_bytes, backup } = self;
        SnapshotDir {
            dir: dir.clone(),
            cluster_id: *cluster_id,
            generation: Arc::clone(generation),
            flush_bytes: *flush_bytes,
            backup: Arc::clone(backup),
        }
    }
}

impl<D: Disk> SnapshotDir<D> {
    pub(crate) fn new(dir: DataDir<D>, cluster_id: ClusterId, generation: u64, flush_bytes: u64) -> SnapshotDir<D> {
        SnapshotDir {
            dir,
            cluster_id,
            generation: Arc::new(AtomicU64::new(generation)),
            flush_bytes,
            backup: Arc::default(),
        }
    }

    pub(super) fn data_dir(&self) -> &DataDir<D> {
        &self.dir
    }

    #[must_use]
    pub fn cluster_id(&self) -> ClusterId {
        self.cluster_id
    }

    pub(super) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    pub(super) fn set_generation(&self, generation: u64) {
        self.generation.store(generation, Ordering::Release);
    }

    /// Opens a snapshot of the current generation to read its chunks. An open snapshot can be read to its end, even if
    /// it is purged meanwhile.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub fn read(&self, zxid: Zxid) -> Result<SnapshotReader<D::File>, SnapshotError> {
        self.read_in(self.generation(), zxid)
    }

    /// As [`SnapshotDir::read`], also for a snapshot from the leader that is not adopted yet.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub fn read_in(&self, generation: u64, zxid: Zxid) -> Result<SnapshotReader<D::File>, SnapshotError> {
        let (file, path) = self.open(generation, zxid)?;
        let reader = SnapshotReader::open(file, path)?;
        reader.check_identity(self.cluster_id, zxid)?;
        Ok(reader)
    }

    /// Opens a snapshot for a backup: that of a [`super::BackupWriter`], or else one of the current generation. An open
    /// snapshot can be read to its end, even if it is purged meanwhile.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub fn copy(&self, zxid: Zxid) -> Result<SnapshotCopy<D::File>, SnapshotError> {
        self.copy_changed(zxid, |chunk| (chunk, 0))
    }

    /// As [`SnapshotDir::copy`], with another first chunk. `change` receives this chunk, and returns the chunk for the
    /// copy and the amount by which the digest of the state decreases.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub fn copy_changed(
        &self,
        zxid: Zxid,
        change: impl FnOnce(Bytes) -> (Bytes, u128),
    ) -> Result<SnapshotCopy<D::File>, SnapshotError> {
        let unnamed = self.backup().as_ref().filter(|(at, _)| *at == zxid).map(|(_, file)| file.try_clone());
        let (file, path) = match unnamed {
            Some(file) => (file.during("open", backup_writer::NAME)?, backup_writer::NAME.to_owned()),
            None => self.open(self.generation(), zxid)?,
        };
        SnapshotCopy::open(file, path, self.cluster_id, zxid, change)
    }

    pub(super) fn backup(&self) -> MutexGuard<'_, Backup<D::File>> {
        self.backup.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Closes the snapshot of the last [`super::BackupWriter`].
    pub fn drop_backup(&self) {
        *self.backup() = None;
    }

    pub(super) fn open(&self, generation: u64, zxid: Zxid) -> Result<(D::File, String), SnapshotError> {
        let path = layout::snapshot(generation, zxid);
        match self.dir.disk.open(&path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Err(SnapshotError::NotFound(zxid)),
            opened => Ok((opened.during("open", &path)?, path)),
        }
    }

    /// Removes the generations that this server has set aside as damaged, to free space. To be called only while the
    /// server follows a leader or leads: the leader then has every acknowledged record. Returns whether it has removed
    /// anything.
    pub fn remove_damaged_generations(&self) -> bool {
        let removed = damaged::remove(&self.dir, self.cluster_id);
        match &removed {
            Ok(true) => tracing::warn!("disk space low: damaged data removed"),
            Ok(false) => {}
            Err(error) => tracing::warn!(%error, "cannot remove damaged data"),
        }
        removed.unwrap_or(false)
    }

    /// Begins to write a snapshot of this server's own state.
    pub(super) fn begin(&self, header: &SnapshotHeader) -> Result<SnapshotWriter<D>, SnapshotError> {
        assert_eq!(header.cluster_id, self.cluster_id, "snapshot of another ensemble");
        SnapshotWriter::create(&self.dir, self.generation(), header, self.flush_bytes, FileSource::Reserve)
    }

    /// Begins to write a snapshot that comes from the leader, into the next generation. When it is complete,
    /// [`crate::Log::switch_generation`] and then [`super::Snapshots::adopt`] switch to this generation. This method
    /// must not be called again before `adopt` has returned or this snapshot was abandoned.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub fn begin_install(&self, header: &SnapshotHeader) -> Result<SnapshotWriter<D>, SnapshotError> {
        assert_eq!(header.cluster_id, self.cluster_id, "snapshot of another ensemble");
        let generation = self.generation() + 1;
        // The reserve was kept for a snapshot of the present state, which the received state will replace.
        reserve::release(&self.dir, self.generation())?;
        if self.dir.generations()?.contains(&generation) {
            self.dir.remove_generation(generation)?;
            self.dir.sync_dir("")?;
        }
        self.dir.create_generation(generation)?;
        SnapshotWriter::create(&self.dir, generation, header, self.flush_bytes, FileSource::New)
    }
}
