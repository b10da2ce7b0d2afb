//! `Snapshots`: the snapshots on the disk. Each is the exact state of the replicated data at one zxid, as a stream of
//! opaque chunks.
//!
//! A snapshot is valid once it has its final name. Before the file gets this name, it is synced, read back from the
//! device and verified. After the rename, the directory is synced. An incomplete snapshot has a temporary name, and the
//! next start removes it or makes it the reserve (see `reserve`). A failed snapshot is never fatal: the log holds all
//! records, and a later attempt may succeed.
//!
//! Invariant: a purge removes a snapshot, or a segment of the log, only after `kept_min` newer snapshots were verified.
//! While the disk is short of space, one newer snapshot is enough.

mod ages;
mod backup_writer;
mod copy;
mod dir;
mod format;
mod framer;
mod parser;
mod reader;
pub(crate) mod reserve;
mod writer;

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use quorate_types::{ClusterId, Epoch, LogPosition, Zxid};
use thiserror::Error;

pub use self::backup_writer::BackupWriter;
pub use self::copy::SnapshotCopy;
pub use self::dir::SnapshotDir;
pub use self::format::{CHUNK_BYTES_MAX, CONFIG_BYTES_MAX, COUNTS, EPOCHS_MAX, SnapshotFooter};
pub use self::framer::SnapshotFramer;
pub use self::parser::{Damage, SnapshotParser, SnapshotPart};
pub use self::reader::SnapshotReader;
pub(crate) use self::writer::FileSource;
pub use self::writer::SnapshotWriter;
use crate::archive::{self, Disposal};
use crate::error::{Corruption, During, IoError};
use crate::layout::{self, DataDir, Name};
use crate::{Disk, DiskFile};

/// The default number of verified snapshots that a purge keeps.
pub const KEPT_MIN: usize = 3;

/// The default number of bytes after which a snapshot that is being written is synced. Few enough for short syncs,
/// since the log uses the same device.
pub const FLUSH_BYTES: u64 = 8 * 1024 * 1024;

/// The number of bytes that the reserve gives to the log at a time.
const YIELDED_BYTES: u64 = 1024 * 1024;

/// The part of a snapshot before its content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotHeader {
    pub cluster_id: ClusterId,
    /// The last record that the state contains.
    pub position: LogPosition,
    /// The last counters of the epochs up to `position`. The oldest epochs of a long history may be missing.
    pub epochs: Vec<(Epoch, u32)>,
    /// The configuration of the ensemble at `position`, opaque here.
    pub config: Bytes,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SnapshotInfo {
    pub position: LogPosition,
    pub generation: u64,
    pub file_bytes: u64,
    /// Whether this process has read and verified the whole file.
    pub verified: bool,
    /// An extra snapshot is only a base for reading the past, and must not cost any of that past. So it does not take
    /// the place of an older one, unless space is short. Known once the snapshot is verified.
    pub is_extra: bool,
}

/// Why an operation on a snapshot failed. None of these errors is fatal.
#[derive(Debug, Error)]
pub enum SnapshotError {
    /// The disk is full. The incomplete snapshot is discarded.
    #[error("the snapshot cannot be written: {0}")]
    Full(#[source] IoError),
    #[error("there is no snapshot at zxid {0}")]
    NotFound(Zxid),
    /// The content differs from what was written.
    #[error(transparent)]
    Corrupt(Corruption),
    #[error(transparent)]
    Io(IoError),
}

impl From<IoError> for SnapshotError {
    fn from(error: IoError) -> Self {
        if error.is_full() { SnapshotError::Full(error) } else { SnapshotError::Io(error) }
    }
}

/// The snapshots of the current generation (see [`layout`]), owned by the thread that writes them.
pub struct Snapshots<D: Disk> {
    dir: SnapshotDir<D>,
    kept_min: usize,
    /// The size of a log segment.
    segment_bytes: u64,
    /// See [`crate::Options::archives`].
    archives: bool,
    infos: BTreeMap<Zxid, SnapshotInfo>,
    /// Invalid or unreadable files with a snapshot's name.
    damaged: Vec<Corruption>,
    /// See [`Snapshots::condemn`].
    condemned: BTreeSet<Zxid>,
    /// The newest snapshot whose header the device could not read, until [`Snapshots::take_unreadable`].
    unreadable: Option<(Zxid, IoError)>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct SnapshotOptions {
    pub(crate) kept_min: usize,
    pub(crate) flush_bytes: u64,
    pub(crate) segment_bytes: u64,
    pub(crate) archives: bool,
}

impl<D: Disk> Snapshots<D> {
    /// Lists the snapshots of a generation, and removes incomplete ones.
    pub(crate) fn open(
        dir: &DataDir<D>,
        cluster_id: ClusterId,
        generation: u64,
        options: SnapshotOptions,
    ) -> Result<Snapshots<D>, IoError> {
        let SnapshotOptions { kept_min, flush_bytes, segment_bytes, archives } = options;
        let dir = SnapshotDir::new(dir.clone(), cluster_id, generation, flush_bytes);
        let infos = BTreeMap::new();
        let damaged = Vec::new();
        let condemned = BTreeSet::new();
        let unreadable = None;
        let mut snapshots = Snapshots { dir, kept_min, segment_bytes, archives, infos, damaged, condemned, unreadable };
        snapshots.load()?;
        Ok(snapshots)
    }

    fn load(&mut self) -> Result<(), IoError> {
        let data_dir = self.dir.data_dir().clone();
        let dir = layout::generation_dir(self.generation());
        // Makes the last rename durable, before older snapshots are purged because of the renamed snapshot.
        data_dir.sync_dir(&dir)?;
        for name in data_dir.disk.list(&dir).during("list", &dir)? {
            match Name::parse(&name) {
                Name::Unfinished => data_dir.remove(&format!("{dir}/{name}"))?,
                Name::Snapshot(zxid) => self.load_one(zxid)?,
                Name::Generation(_)
                | Name::Damaged(_)
                | Name::Replaced(_)
                | Name::Segment(_)
                | Name::ArchivedSegment { .. }
                | Name::ArchivedSnapshot(_)
                | Name::Reserve
                | Name::Other => {}
            }
        }
        Ok(())
    }

    fn load_one(&mut self, zxid: Zxid) -> Result<(), IoError> {
        match self.dir.read(zxid) {
            Ok(reader) => {
                let info = SnapshotInfo {
                    position: reader.header().position,
                    generation: self.generation(),
                    file_bytes: reader.file_bytes(),
                    verified: false,
                    is_extra: false,
                };
                self.infos.insert(zxid, info);
                Ok(())
            }
            Err(SnapshotError::Corrupt(corruption)) => {
                self.damaged.push(corruption);
                Ok(())
            }
            Err(SnapshotError::NotFound(_)) => Ok(()),
            Err(SnapshotError::Io(error)) if error.is_device_error() => {
                self.ignore_unreadable(zxid, &error);
                if self.unreadable.as_ref().is_none_or(|(newest, _)| *newest < zxid) {
                    self.unreadable = Some((zxid, error));
                }
                Ok(())
            }
            Err(SnapshotError::Io(error) | SnapshotError::Full(error)) => Err(error),
        }
    }

    /// Treats a snapshot that the device cannot read like a damaged one.
    pub(crate) fn ignore_unreadable(&mut self, zxid: Zxid, error: &IoError) {
        self.ignore(zxid, format!("cannot {} the file: {}", error.operation, error.source));
    }

    pub(crate) fn ignore(&mut self, zxid: Zxid, reason: String) {
        let file = layout::snapshot(self.generation(), zxid);
        self.damaged.push(Corruption { file, offset: 0, batch: None, after: Zxid::ZERO, reason });
        self.infos.remove(&zxid);
    }

    /// Returns the newest snapshot whose header the device could not read, and the error.
    pub(crate) fn take_unreadable(&mut self) -> Option<(Zxid, IoError)> {
        self.unreadable.take()
    }

    pub(crate) fn generation(&self) -> u64 {
        self.dir.generation()
    }

    /// Access for the threads that send and receive snapshots.
    pub fn dir(&self) -> &SnapshotDir<D> {
        &self.dir
    }

    /// The finished snapshots, oldest first. Snapshots that are not marked as verified may be damaged.
    pub fn list(&self) -> impl DoubleEndedIterator<Item = &SnapshotInfo> + ExactSizeIterator {
        self.infos.values()
    }

    /// Invalid or unreadable files with a snapshot's name, to be reported to the operator.
    #[must_use]
    pub fn damaged(&self) -> &[Corruption] {
        &self.damaged
    }

    /// Opens a snapshot to read its chunks. Each chunk is verified as it is read.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub fn read(&self, zxid: Zxid) -> Result<SnapshotReader<D::File>, SnapshotError> {
        if !self.infos.contains_key(&zxid) {
            return Err(SnapshotError::NotFound(zxid));
        }
        self.dir.read(zxid)
    }

    /// Reads a whole snapshot and verifies its checksums. A damaged snapshot is no longer listed.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub fn verify(&mut self, zxid: Zxid) -> Result<SnapshotFooter, SnapshotError> {
        let read = self.read(zxid).and_then(SnapshotReader::read_to_end);
        match (&read, self.infos.get_mut(&zxid)) {
            (Ok(footer), Some(info)) => {
                info.verified = true;
                info.is_extra = footer.is_extra();
            }
            (Err(SnapshotError::Corrupt(corruption)), _) => {
                self.damaged.push(corruption.clone());
                self.infos.remove(&zxid);
            }
            _ => {}
        }
        read
    }

    /// Verifies about `bytes` of a snapshot on the device, and advances `offset`, which is 0 at first. Returns whether
    /// the end is reached. The file does not stay open, so that a purge frees its space at once.
    ///
    /// # Errors
    /// See [`SnapshotError`]. `offset` may also be that of an earlier file with this name.
    pub fn check(&self, zxid: Zxid, offset: &mut u64, bytes: u64) -> Result<bool, SnapshotError> {
        let from = *offset;
        if from == 0 {
            self.dir.open(self.generation(), zxid)?.0.drop_cache(None);
        }
        let mut reader = self.read(zxid)?;
        if from > 0 && !reader.skip_to(from)? {
            return Err(reader.corrupt("a later chunk is not readable"));
        }
        while reader.next_chunk()?.is_some() && reader.offset() - from < bytes {}
        *offset = reader.offset();
        Ok(reader.footer().is_some())
    }

    /// Stops counting a damaged snapshot among those that are kept. A purge removes its file once there is a newer
    /// snapshot. Returns whether the damage is news.
    pub fn condemn(&mut self, zxid: Zxid) -> bool {
        self.infos.remove(&zxid);
        self.condemned.insert(zxid)
    }

    /// [Condemns](Snapshots::condemn) the files in [`Snapshots::damaged`].
    pub fn condemn_damaged(&mut self) {
        for damage in &self.damaged {
            if let Some(Name::Snapshot(zxid)) = damage.file.rsplit('/').next().map(Name::parse) {
                self.condemned.insert(zxid);
            }
        }
    }

    /// Begins to write a snapshot of this server's own state.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub fn begin(&self, header: &SnapshotHeader) -> Result<SnapshotWriter<D>, SnapshotError> {
        self.dir.begin(header)
    }

    /// Begins to write a snapshot that comes from the leader: see [`SnapshotDir::begin_install`].
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub fn begin_install(&self, header: &SnapshotHeader) -> Result<SnapshotWriter<D>, SnapshotError> {
        self.dir.begin_install(header)
    }

    /// Saves the ages of txns, by which the lifetimes of TTL znodes and containers are measured. The ages belong to the
    /// current generation, and replace those that were saved before.
    ///
    /// # Errors
    /// After an error, either the old or the new ages are saved.
    pub fn write_ages(&self, ages: &[u8]) -> Result<(), IoError> {
        self.dir.write_ages(ages)
    }

    /// The saved ages of txns, if the file exists and is valid.
    pub fn read_ages(&self) -> Result<Option<Vec<u8>>, IoError> {
        self.dir.read_ages()
    }

    /// Adds a snapshot that its writer has finished.
    pub fn add(&mut self, info: SnapshotInfo) {
        assert_eq!(info.generation, self.generation(), "{info:?} belongs to another generation");
        self.condemned.remove(&info.position.zxid);
        self.infos.insert(info.position.zxid, info);
    }

    /// Switches to the generation of an installed snapshot, after [`crate::Log::switch_generation`], and removes the
    /// other generations.
    ///
    /// # Errors
    /// The old files could not be removed; the next start will try again.
    pub fn adopt(&mut self, info: SnapshotInfo) -> Result<(), IoError> {
        assert!(info.generation > self.generation(), "{info:?} does not follow generation {}", self.generation());
        self.dir.set_generation(info.generation);
        self.infos.clear();
        self.condemned.clear();
        self.damaged.clear();
        self.add(info);
        self.dir.data_dir().remove_other_generations(self.generation())
    }

    /// Keeps the newest [`crate::Options::snapshots_kept`] verified snapshots, and up to as many
    /// [extra](SnapshotInfo::is_extra) ones among them. Removes the others, and verifies snapshots where necessary.
    /// Returns the oldest snapshot that is kept, for [`crate::Log::purge`], or `None` if fewer snapshots are valid.
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub fn purge(&mut self) -> Result<Option<Zxid>, SnapshotError> {
        let disposal = if self.archives { Disposal::Archive } else { Disposal::Remove };
        self.purge_except(self.kept_min, self.kept_min, disposal)
    }

    /// Purges all snapshots except the newest verified one. With [`Disposal::Remove`], the whole archive goes too. See
    /// [`Snapshots::purge`].
    ///
    /// # Errors
    /// See [`SnapshotError`].
    pub fn purge_all_but_newest(&mut self, disposal: Disposal) -> Result<Option<Zxid>, SnapshotError> {
        if self.archives && disposal == Disposal::Remove {
            archive::clear(self.dir.data_dir(), self.generation())?;
        }
        self.purge_except(1, 0, if self.archives { disposal } else { Disposal::Remove })
    }

    /// Reserves `bytes` for the next snapshot, or as much as possible, and returns how much is reserved. With
    /// `keeps_log_space`, up to 1 MiB stays free for a short segment of the log, which has no spare one. A full disk is
    /// not an error.
    pub fn reserve(&self, bytes: u64, keeps_log_space: bool) -> Result<u64, IoError> {
        let left_bytes = if keeps_log_space { self.segment_bytes.min(YIELDED_BYTES) } else { 0 };
        reserve::resize(self.dir.data_dir(), self.generation(), bytes, left_bytes)
    }

    /// Releases 1 MiB of the reserve, so that the log of a full disk has space for deletes of znodes. Most of a large
    /// reserve is left for the next snapshot.
    pub fn yield_reserve(&self) -> Result<(), IoError> {
        reserve::shorten(self.dir.data_dir(), self.generation(), YIELDED_BYTES)
    }

    fn remove(&mut self, zxid: Zxid, disposal: Disposal) -> Result<(), IoError> {
        let path = layout::snapshot(self.generation(), zxid);
        let dir = self.dir.data_dir();
        if !disposal.archive(dir, &path, &layout::archived_snapshot(self.generation(), zxid)) {
            dir.remove_if_present(&path)?;
        }
        self.infos.remove(&zxid);
        self.condemned.remove(&zxid);
        Ok(())
    }

    /// Whether a snapshot is extra, and leaves room for the reserve of the next one, which may be larger.
    fn is_affordable_extra(&self, zxid: Zxid) -> bool {
        let SnapshotInfo { is_extra, file_bytes, .. } = self.infos[&zxid];
        is_extra && self.dir.data_dir().disk.free_bytes().is_ok_and(|free_bytes| free_bytes >= 2 * file_bytes)
    }

    /// With an `extras_max` of 0, extra snapshots count like the others.
    fn purge_except(
        &mut self,
        kept: usize,
        extras_max: usize,
        disposal: Disposal,
    ) -> Result<Option<Zxid>, SnapshotError> {
        let mut verified = 0;
        let mut extras = 0;
        let mut oldest_kept = None;
        let newest_first: Vec<Zxid> = self.infos.keys().rev().copied().collect();
        for zxid in newest_first {
            if oldest_kept.is_some() {
                self.remove(zxid, disposal)?;
                continue;
            }
            let is_verified = self.infos.get(&zxid).is_some_and(|info| info.verified);
            match if is_verified { self.read(zxid).map(drop) } else { self.verify(zxid).map(drop) } {
                Ok(()) if extras_max > 0 && self.is_affordable_extra(zxid) => {
                    extras += 1;
                    if extras > extras_max {
                        self.remove(zxid, Disposal::Remove)?;
                    }
                }
                Ok(()) => verified += 1,
                // A damaged snapshot does not count, and stays on the disk for an operator.
                Err(SnapshotError::Corrupt(_)) => {}
                // An operator has deleted the file.
                Err(SnapshotError::NotFound(_)) => {
                    self.infos.remove(&zxid);
                }
                Err(error) => return Err(error),
            }
            if verified == kept {
                oldest_kept = Some(zxid);
            }
        }
        while let Some(&zxid) = self.condemned.first()
            && self.infos.range(zxid..).any(|(_, newer)| newer.verified)
        {
            self.remove(zxid, Disposal::Remove)?;
        }
        self.dir.data_dir().sync_dir(&layout::generation_dir(self.generation()))?;
        Ok(oldest_kept)
    }
}

pub(crate) fn file_len<F: DiskFile>(file: &F, path: &str) -> Result<u64, IoError> {
    file.len().during("read the length of", path)
}

#[cfg(test)]
mod tests;
