//! `Storage`: an open data directory, and its recovery when a server starts.

use quorate_types::{ClusterId, Epoch, LogPosition, ServerId, Zxid};
use thiserror::Error;

use crate::archive;
use crate::error::{Corruption, During, IoError};
use crate::layout::{self, DataDir, META, Name};
use crate::log::{self, EpochTable, Log, LogError, LogIdentity, TornTail};
use crate::meta::{Completeness, Meta, MetaError, MetaFile};
use crate::snapshot::{
    self, SnapshotError, SnapshotFooter, SnapshotHeader, SnapshotInfo, SnapshotOptions, Snapshots, reserve,
};
use crate::{Disk, Salt, damaged};

#[derive(Clone, Debug)]
pub struct Options {
    /// The size of a log segment.
    pub segment_bytes: u64,
    /// The number of verified snapshots that a purge keeps.
    pub snapshots_kept: usize,
    /// The number of bytes after which a snapshot that is being written is synced.
    pub snapshot_flush_bytes: u64,
    /// Whether a purge moves its files to the [`archive`], unless space is short.
    pub archives: bool,
}

impl Default for Options {
    fn default() -> Self {
        Options {
            segment_bytes: log::SEGMENT_BYTES,
            snapshots_kept: snapshot::KEPT_MIN,
            snapshot_flush_bytes: snapshot::FLUSH_BYTES,
            archives: false,
        }
    }
}

/// An open data directory. Its parts are independent: one thread owns the log and the meta record, another thread the
/// snapshots. The directory stays locked until all parts are dropped.
pub struct Storage<D: Disk> {
    pub log: Log<D>,
    pub meta: MetaFile<D>,
    pub snapshots: Snapshots<D>,
}

/// The content of the data directory after recovery.
#[derive(Clone, Debug)]
pub struct Recovered {
    pub meta: Meta,
    /// The newest snapshot that is complete and lies within the log.
    pub snapshot: Option<(SnapshotInfo, SnapshotHeader, SnapshotFooter)>,
    /// The position before the first record of the log.
    pub start: LogPosition,
    /// The position after the last record.
    pub last: LogPosition,
    /// The last counters of the epochs in the log and in the header of the snapshot.
    pub epochs: Vec<(Epoch, u32)>,
    /// The greatest zxid that the log or the snapshot proves to be committed.
    pub commit: Zxid,
    /// The digest of the state at a zxid, as reported by the leader; zero if unknown.
    pub digest: (Zxid, u128),
    /// The previous process has shut down cleanly.
    pub clean: bool,
    /// The invalid end of the log, which recovery has removed.
    pub torn_tail: Option<TornTail>,
    /// Damage in records that `snapshot` covers. The log begins after it.
    pub damaged_history: Option<Corruption>,
    /// Unusable snapshots. They are not needed, but an operator should check the disk.
    pub damaged_snapshots: Vec<Corruption>,
}

/// Why a data directory could not be opened.
#[derive(Debug, Error)]
pub enum OpenError {
    /// Another process uses the directory.
    #[error("the data directory is in use by another process: stop that process, or choose another directory")]
    Locked,
    /// The meta record is missing or unusable.
    #[error(transparent)]
    Meta(MetaError),
    /// Records are missing that were durable.
    #[error("{0}. A crash cannot cause this: records that this server acknowledged may be lost")]
    Corrupt(Corruption),
    /// Recovery has to write files, and the disk is full.
    #[error(
        "cannot open the data directory: {0}. Remove other files from the volume, or directories named damaged-* from \
         the data directory, or enlarge the volume"
    )]
    Full(#[source] IoError),
    #[error(transparent)]
    Io(IoError),
}

/// Why a data directory could not be initialized.
#[derive(Debug, Error)]
pub enum InitializeError {
    /// Another process uses the directory.
    #[error("the data directory is in use by another process: stop that process, or choose another directory")]
    Locked,
    /// The directory holds the data of a server.
    #[error("the data directory is not empty: it contains {0}. Choose an empty directory")]
    NotEmpty(String),
    #[error(transparent)]
    Io(#[from] IoError),
}

impl<D: Disk> Storage<D> {
    /// Prepares an empty directory. `salt` has to be random: see [`Salt`]. A directory whose initialization was
    /// interrupted still counts as empty.
    ///
    /// # Errors
    /// [`InitializeError::NotEmpty`] protects the data of a server whose meta record is lost.
    pub fn initialize(
        disk: D,
        cluster_id: ClusterId,
        server_id: ServerId,
        completeness: Completeness,
        salt: Salt,
    ) -> Result<(), InitializeError> {
        let (dir, generation) = prepare(disk)?;
        let meta = first_meta(cluster_id, server_id, salt, completeness, generation);
        Log::create(&dir, log_identity(&meta), LogPosition::default())?;
        MetaFile::create(&dir, meta)?;
        Ok(())
    }

    /// Opens the data directory of a server. Everything that is returned is durable.
    ///
    /// # Errors
    /// [`OpenError::Corrupt`] or [`OpenError::Meta`] if durable data is missing.
    pub fn open(disk: D, options: &Options) -> Result<(Storage<D>, Recovered), OpenError> {
        let dir = lock(disk)?.ok_or(OpenError::Locked)?;
        let meta = match MetaFile::open(&dir) {
            Err(MetaError::Io(error)) if error.is_full() && release_reserves(&dir)? => MetaFile::open(&dir)?,
            opened => opened?,
        };
        Storage::open_current(dir, meta, options)
    }

    /// Begins an empty history on a damaged disk, so that the server can copy the data of the other servers. The meta
    /// record then has [`Completeness::Incomplete`]. The accepted epoch and the salt are kept if the old meta record is
    /// readable; otherwise the epoch is 0, and `salt` is used. The damaged files are set aside until their space is
    /// needed, see [`snapshot::SnapshotDir::remove_damaged_generations`].
    ///
    /// # Errors
    /// See [`Storage::open`].
    ///
    /// # Panics
    /// If the directory belongs to another server.
    pub fn start_over(
        disk: D,
        options: &Options,
        cluster_id: ClusterId,
        server_id: ServerId,
        salt: Salt,
    ) -> Result<(Storage<D>, Recovered), OpenError> {
        let dir = lock(disk)?.ok_or(OpenError::Locked)?;
        // On a full disk, the new log has no other space.
        release_reserves(&dir)?;
        let old = match MetaFile::open(&dir) {
            Ok(meta) => Some(meta),
            Err(MetaError::Missing | MetaError::Damaged) => None,
            Err(error @ (MetaError::Format(_) | MetaError::Io(_))) => return Err(error.into()),
        };
        let known = old.as_ref().map_or(0, |meta| meta.get().generation);
        let generation = greatest_generation(&dir)?.max(known) + 1;
        dir.create_generation(generation)?;
        damaged::mark(&dir, generation)?;
        let meta = match old {
            Some(mut meta) => {
                let record = meta.get().clone();
                assert_eq!(
                    (record.cluster_id, record.server_id),
                    (cluster_id, server_id),
                    "the data directory belongs to another server"
                );
                let record = Meta { completeness: Completeness::Incomplete, generation, durable_batch: 0, ..record };
                Log::create(&dir, log_identity(&record), LogPosition::default())?;
                meta.write(&record)?;
                meta
            }
            None => {
                let record = first_meta(cluster_id, server_id, salt, Completeness::Incomplete, generation);
                Log::create(&dir, log_identity(&record), LogPosition::default())?;
                MetaFile::create(&dir, record)?
            }
        };
        Storage::open_current(dir, meta, options)
    }

    /// Replaces the snapshot in `found`, whose content is invalid, by an older one from which the log leads to the same
    /// state, or by none if the log is complete.
    ///
    /// # Errors
    /// [`OpenError::Corrupt`] if the log does not reach back that far.
    pub fn skip_snapshot(&mut self, found: &mut Recovered, zxid: Zxid, reason: String) -> Result<(), OpenError> {
        self.snapshots.ignore(zxid, reason);
        found.snapshot = newest_snapshot_in_log(&mut self.snapshots, &self.log)?;
        found.damaged_snapshots = self.snapshots.damaged().to_vec();
        Ok(())
    }

    fn open_current(
        dir: DataDir<D>,
        meta: MetaFile<D>,
        options: &Options,
    ) -> Result<(Storage<D>, Recovered), OpenError> {
        let Meta { generation, cluster_id, durable_batch, .. } = *meta.get();
        if !dir.generations()?.contains(&generation) {
            // The meta record may be outdated, and another generation may have the data. So none is removed.
            let file = layout::generation_dir(generation);
            let reason = "the directory is missing".to_owned();
            return Err(OpenError::Corrupt(Corruption { file, offset: 0, batch: None, after: Zxid::ZERO, reason }));
        }
        damaged::set_aside_if_marked(&dir, generation)?;
        dir.remove_other_generations(generation)?;
        reserve::recover(&dir, generation)?;
        let open_log = || Log::open(&dir, log_identity(meta.get()), options.segment_bytes, durable_batch);
        let (log, found) = loop {
            match open_log() {
                Err(LogError::Full(_)) if release_space(&dir, meta.get())? => {}
                opened => break opened?,
            }
        };
        let snapshot_options = SnapshotOptions {
            kept_min: options.snapshots_kept,
            flush_bytes: options.snapshot_flush_bytes,
            segment_bytes: options.segment_bytes,
            archives: options.archives,
        };
        let mut snapshots = Snapshots::open(&dir, cluster_id, generation, snapshot_options)?;
        let snapshot = newest_snapshot_in_log(&mut snapshots, &log)?;
        let snapshot_zxid = snapshot.as_ref().map_or(Zxid::ZERO, |(info, ..)| info.position.zxid);
        let mut epochs = snapshot
            .as_ref()
            .map_or(EpochTable::default(), |(_, header, _)| EpochTable { entries: header.epochs.clone() });
        for (epoch, counter) in found.epochs {
            let zxid = Zxid::new(epoch, counter);
            if zxid > snapshot_zxid {
                epochs.record(zxid);
            }
        }
        let recovered = Recovered {
            meta: meta.get().clone(),
            snapshot,
            start: log.start(),
            last: log.last(),
            epochs: epochs.entries,
            commit: found.hints.commit.min(log.last().zxid).max(snapshot_zxid),
            digest: (found.hints.digest_zxid, found.hints.digest),
            clean: found.clean,
            torn_tail: found.torn_tail,
            damaged_history: found.damaged_history,
            damaged_snapshots: snapshots.damaged().to_vec(),
        };
        Ok((Storage { log, meta, snapshots }, recovered))
    }
}

impl<D: Disk> Log<D> {
    /// Switches to the generation that begins with an installed snapshot: creates an empty log after the snapshot, and
    /// writes the generation's number to the meta record. After a crash, the meta record names either the old or the
    /// new generation, and the named generation is complete. [`Snapshots::adopt`] switches the snapshots.
    ///
    /// # Errors
    /// [`LogError::Full`] and [`LogError::TooManyFiles`] leave everything as it was. Other errors are fatal.
    pub fn switch_generation(&mut self, meta: &mut MetaFile<D>, installed: &SnapshotInfo) -> Result<(), LogError> {
        let SnapshotInfo { generation, position, .. } = *installed;
        let identity = LogIdentity { generation, ..log_identity(meta.get()) };
        assert_eq!(generation, meta.get().generation + 1, "{installed:?} does not belong to the next generation");
        let dir = self.dir().clone();
        remove_segments(&dir, generation).map_err(LogError::retryable_or_fatal)?;
        Log::create(&dir, identity, position).map_err(LogError::retryable_or_fatal)?;
        let (log, _) = Log::open(&dir, identity, self.segment_bytes(), 0)?;
        // Here even a full disk is fatal: the meta record on the disk may already name the new generation, and a second
        // attempt would remove the segments of this generation.
        meta.write(&Meta { generation, durable_batch: 0, ..meta.get().clone() })?;
        *self = log;
        Ok(())
    }
}

impl From<IoError> for OpenError {
    fn from(error: IoError) -> Self {
        if error.is_full() { OpenError::Full(error) } else { OpenError::Io(error) }
    }
}

impl From<MetaError> for OpenError {
    fn from(error: MetaError) -> Self {
        match error {
            MetaError::Io(error) => error.into(),
            MetaError::Missing | MetaError::Damaged | MetaError::Format(_) => OpenError::Meta(error),
        }
    }
}

impl From<LogError> for OpenError {
    fn from(error: LogError) -> Self {
        match error {
            LogError::Io(error) | LogError::Full(error) | LogError::TooManyFiles(error) => error.into(),
            LogError::Corrupt(corruption) => OpenError::Corrupt(corruption),
            LogError::Missing(path) => unreachable!("only a running server checks whether {path} is missing"),
            LogError::NotInLog(zxid) => unreachable!("recovery reads only records that it has found, not {zxid}"),
        }
    }
}

pub(crate) fn log_identity(meta: &Meta) -> LogIdentity {
    LogIdentity { cluster_id: meta.cluster_id, generation: meta.generation, salt: meta.salt }
}

/// Removes the segments that a failed attempt to switch to this generation has left.
fn remove_segments<D: Disk>(dir: &DataDir<D>, generation: u64) -> Result<(), IoError> {
    for name in dir.names(&layout::generation_dir(generation))? {
        if let Name::Segment(id) = name {
            dir.remove(&layout::segment(generation, id))?;
        }
    }
    Ok(())
}

/// Locks a directory without data, and creates its first generation.
pub(crate) fn prepare<D: Disk>(disk: D) -> Result<(DataDir<D>, u64), InitializeError> {
    let dir = lock(disk)?.ok_or(InitializeError::Locked)?;
    if dir.disk.list("").during("list", "")?.iter().any(|name| name == META) {
        return Err(InitializeError::NotEmpty(META.to_owned()));
    }
    for generation in dir.generations()? {
        if let Some(file) = existing_data(&dir, generation)? {
            return Err(InitializeError::NotEmpty(file));
        }
        dir.remove_generation(generation)?;
    }
    dir.sync_dir("")?;
    // Damaged generations may be left. If the new one had the number of one of them, it could not be set aside later.
    let generation = greatest_generation(&dir)? + 1;
    dir.create_generation(generation)?;
    Ok((dir, generation))
}

/// The greatest number of a generation, set aside or not; 0 if there is none.
pub(crate) fn greatest_generation<D: Disk>(dir: &DataDir<D>) -> Result<u64, IoError> {
    let numbers = dir.names("")?.into_iter().filter_map(|name| match name {
        Name::Generation(generation) | Name::Damaged(generation) | Name::Replaced(generation) => Some(generation),
        Name::Segment(_)
        | Name::Snapshot(_)
        | Name::ArchivedSegment { .. }
        | Name::ArchivedSnapshot(_)
        | Name::Reserve
        | Name::Unfinished
        | Name::Other => None,
    });
    Ok(numbers.max().unwrap_or(0))
}

pub(crate) fn first_meta(
    cluster_id: ClusterId,
    server_id: ServerId,
    salt: Salt,
    completeness: Completeness,
    generation: u64,
) -> Meta {
    Meta {
        cluster_id,
        server_id,
        accepted_epoch: Epoch(0),
        accepted_leader: None,
        completeness,
        generation,
        durable_batch: 0,
        copied_from: None,
        salt,
    }
}

/// Locks the directory. Returns `None` if it is locked already.
pub(crate) fn lock<D: Disk>(disk: D) -> Result<Option<DataDir<D>>, IoError> {
    match DataDir::lock(disk) {
        Err(error) if error.source.kind() == std::io::ErrorKind::WouldBlock => Ok(None),
        locked => locked.map(Some),
    }
}

/// Removes files to free the little space that recovery needs. Returns `false` if there was nothing to remove.
fn release_space<D: Disk>(dir: &DataDir<D>, meta: &Meta) -> Result<bool, IoError> {
    // A server with complete data has replaced the content of its damaged generations with a copy from other servers.
    let is_complete = meta.completeness == Completeness::Complete;
    Ok(archive::clear(dir, meta.generation)?
        || reserve::release(dir, meta.generation)?
        || is_complete && damaged::remove(dir, meta.cluster_id)?)
}

pub(crate) fn release_reserves<D: Disk>(dir: &DataDir<D>) -> Result<bool, IoError> {
    let mut released = false;
    for generation in dir.generations()? {
        released |= reserve::release(dir, generation)?;
    }
    Ok(released)
}

/// The path of a file with data of a server; `None` if there is none, as after an interrupted initialization.
fn existing_data<D: Disk>(dir: &DataDir<D>, generation: u64) -> Result<Option<String>, IoError> {
    let generation_dir = layout::generation_dir(generation);
    for name in dir.disk.list(&generation_dir).during("list", &generation_dir)? {
        let path = format!("{generation_dir}/{name}");
        let is_data = match Name::parse(&name) {
            Name::Reserve | Name::Unfinished => false,
            Name::Segment(log::FIRST_SEGMENT_ID) => !Log::is_unused(dir, &path)?,
            _ => true,
        };
        if is_data {
            return Ok(Some(path));
        }
    }
    Ok(None)
}

/// Finds the newest snapshot that is complete and lies within the log.
///
/// A snapshot beyond the end of the log is an error. A snapshot contains only records that were durable in the log, so
/// the log has lost its end, and perhaps records that were acknowledged after the snapshot.
///
/// A snapshot that the device cannot read is ignored if an older snapshot and the log lead to the same state.
/// Otherwise, the error of the device is returned: perhaps the next start can read the snapshot.
fn newest_snapshot_in_log<D: Disk>(
    snapshots: &mut Snapshots<D>,
    log: &Log<D>,
) -> Result<Option<(SnapshotInfo, SnapshotHeader, SnapshotFooter)>, OpenError> {
    let mut device_error = match snapshots.take_unreadable() {
        Some((zxid, error)) if zxid > log.last().zxid => return Err(error.into()),
        unreadable => unreadable.map(|(_, error)| error),
    };
    let newest_first: Vec<SnapshotInfo> = snapshots.list().rev().cloned().collect();
    for info in newest_first {
        let position = info.position;
        let footer = match snapshots.verify(position.zxid) {
            Ok(footer) => Some(footer),
            Err(SnapshotError::Corrupt(_) | SnapshotError::NotFound(_)) => continue,
            Err(SnapshotError::Io(error)) if error.is_device_error() => {
                snapshots.ignore_unreadable(position.zxid, &error);
                device_error = Some(error);
                None
            }
            Err(SnapshotError::Io(error) | SnapshotError::Full(error)) => return Err(error.into()),
        };
        let lost = |reason: String| {
            let file = layout::snapshot(info.generation, position.zxid);
            OpenError::Corrupt(Corruption { file, offset: 0, batch: None, after: log.last().zxid, reason })
        };
        if position.zxid < log.start().zxid {
            // This snapshot and all older ones end before the log begins: the records in between are missing.
            break;
        }
        match log.position(position.zxid)? {
            Some(found) if found == position => {}
            Some(_) => return Err(lost("the log and this snapshot have different histories".to_owned())),
            None => return Err(lost("the last record of this snapshot is not in the log".to_owned())),
        }
        let Some(footer) = footer else { continue };
        let header = match snapshots.read(position.zxid) {
            Ok(reader) => reader.header().clone(),
            Err(SnapshotError::Io(error) | SnapshotError::Full(error)) => return Err(error.into()),
            Err(SnapshotError::Corrupt(corruption)) => return Err(OpenError::Corrupt(corruption)),
            Err(SnapshotError::NotFound(_)) => continue,
        };
        return Ok(Some((SnapshotInfo { verified: true, is_extra: footer.is_extra(), ..info }, header, footer)));
    }
    if log.start().zxid == Zxid::ZERO {
        return Ok(None);
    }
    if let Some(error) = device_error {
        return Err(error.into());
    }
    Err(OpenError::Corrupt(Corruption {
        file: layout::generation_dir(snapshots.generation()),
        offset: 0,
        batch: None,
        after: Zxid::ZERO,
        reason: format!("the log begins after zxid {}, and no valid snapshot reaches this zxid", log.start().zxid),
    }))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use quorate_types::{Frame, FrameKind, LogHints};

    use super::*;
    use crate::SnapshotWriter;
    use crate::sim::{Faults, SimDisk};

    const CLUSTER: ClusterId = ClusterId(3);

    fn open(disk: &SimDisk) -> Result<(Storage<SimDisk>, Recovered), OpenError> {
        Storage::open(disk.clone(), &Options { segment_bytes: 64 * 1024, ..Options::default() })
    }

    fn initialized(disk: &SimDisk) -> Storage<SimDisk> {
        Storage::initialize(disk.clone(), CLUSTER, ServerId(1), Completeness::Complete, Salt(1)).unwrap();
        open(disk).unwrap().0
    }

    /// Appends a record, and returns the header of a snapshot after it.
    fn append(storage: &mut Storage<SimDisk>) -> SnapshotHeader {
        let last = storage.log.last();
        let is_first = last.zxid == Zxid::ZERO;
        let kind = if is_first { FrameKind::Marker } else { FrameKind::Txn };
        let zxid = if is_first { Zxid::new(Epoch(1), 0) } else { last.zxid.next() };
        storage.log.append(&[Frame::encode(kind, zxid, last.chain, b"payload")], &LogHints::default()).unwrap();
        let epochs = vec![(zxid.epoch(), zxid.counter())];
        SnapshotHeader { cluster_id: CLUSTER, position: storage.log.last(), epochs, config: Bytes::new() }
    }

    fn write(mut writer: SnapshotWriter<SimDisk>) -> SnapshotInfo {
        writer.write_chunk(&Bytes::from(vec![7; 5_000])).unwrap();
        writer.finish(&SnapshotFooter::default(), || true).unwrap().unwrap()
    }

    /// Opens copies of the disk on which the first or the last sector of this snapshot is unreadable.
    fn open_without(disk: &SimDisk, snapshot: &SnapshotInfo) -> [Result<Recovered, OpenError>; 2] {
        [0, snapshot.file_bytes - 1].map(|offset| {
            let disk = disk.fork();
            disk.make_unreadable(&layout::snapshot(snapshot.generation, snapshot.position.zxid), offset);
            open(&disk).map(|(_, recovered)| recovered)
        })
    }

    #[test]
    fn older_snapshot_and_log_replace_unreadable_one() {
        let disk = SimDisk::new(1, Faults::default());
        let mut storage = initialized(&disk);
        let [older, newest] = [(); 2].map(|()| {
            let header = append(&mut storage);
            write(storage.snapshots.begin(&header).unwrap())
        });
        append(&mut storage);
        let last = storage.log.last();
        drop(storage);
        for recovered in open_without(&disk, &newest).map(Result::unwrap) {
            let found = recovered.snapshot.map(|(info, ..)| info.position);
            assert_eq!((found, recovered.last), (Some(older.position), last));
            assert_eq!(recovered.damaged_snapshots.len(), 1);
        }
    }

    #[test]
    fn unreadable_snapshot_that_the_log_cannot_replace_is_an_error() {
        let disk = SimDisk::new(1, Faults::default());
        let mut storage = initialized(&disk);
        let header = append(&mut storage);
        let installed = write(storage.snapshots.begin_install(&header).unwrap());
        storage.log.switch_generation(&mut storage.meta, &installed).unwrap();
        storage.snapshots.adopt(installed.clone()).unwrap();
        drop(storage);
        for opened in open_without(&disk, &installed) {
            let error = opened.unwrap_err();
            assert!(matches!(error, OpenError::Io(_)), "{error}");
        }
    }

    #[test]
    fn log_that_ends_before_an_unreadable_snapshot_is_an_error() {
        let disk = SimDisk::new(1, Faults::default());
        let mut storage = initialized(&disk);
        let before = append(&mut storage).position;
        let header = append(&mut storage);
        let snapshot = write(storage.snapshots.begin(&header).unwrap());
        storage.log.truncate_after(before.zxid).unwrap();
        drop(storage);
        assert!(open_without(&disk, &snapshot).iter().all(Result::is_err));
    }
}
