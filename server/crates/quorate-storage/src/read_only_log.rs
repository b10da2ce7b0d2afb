//! `ReadOnlyLog`: the records of a data directory, read without a lock and without writing.
//!
//! A running server may write to the log at the same time. [`ReadOnlyLog::open`] then finds the records up to some
//! moment during the call, or fails if the server begins or removes a segment during the call.

use quorate_types::{Frame, LogPosition, Zxid};

use crate::error::{Corruption, IoError};
use crate::layout::{self, DataDir, Name};
use crate::log::{LogError, LogIdentity, ReadError, Scan, Segment, TornTail, find_position, visit_after};
use crate::meta::{self, Meta};
use crate::snapshot::{SnapshotDir, SnapshotError, SnapshotHeader, SnapshotReader};
use crate::storage::{OpenError, log_identity};
use crate::{Disk, lost_meta};

/// Bytes per read.
const PIECE_BYTES: usize = 1024 * 1024;

pub struct ReadOnlyLog<D: Disk> {
    dir: DataDir<D>,
    meta: Meta,
    segments: Vec<Segment<D::File>>,
    start: LogPosition,
    last: LogPosition,
    commit: Zxid,
    torn_tail: Option<TornTail>,
    damage: Option<Corruption>,
}

impl From<ReadError> for OpenError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Io(error) => OpenError::Io(error),
            ReadError::Corrupt(corruption) => OpenError::Corrupt(corruption),
        }
    }
}

impl<D: Disk> ReadOnlyLog<D> {
    /// Reads the whole log once, and verifies its checksums.
    ///
    /// # Errors
    /// [`OpenError::Corrupt`] if durable records are missing, as in [`crate::Storage::open`].
    pub fn open(disk: D) -> Result<ReadOnlyLog<D>, OpenError> {
        let dir = DataDir::unlocked(disk);
        let meta = meta::read_unlocked(&dir)?;
        let scan = Scan::run(&dir, log_identity(&meta), meta.durable_batch)?;
        Ok(ReadOnlyLog::new(dir, meta, (scan, None)))
    }

    /// Reads a log that may be damaged, and whose meta record may be missing. Returns its readable parts, in order:
    /// the records before the damage, and, if a valid snapshot is newer, the records after it. There is at least one
    /// part, and the last one leads to the newest state.
    ///
    /// # Errors
    /// [`OpenError::Corrupt`] if nothing can be read.
    pub fn open_damaged(disk: D) -> Result<Vec<ReadOnlyLog<D>>, OpenError> {
        let dir = DataDir::unlocked(disk);
        let meta = lost_meta::read_or_rebuild(&dir)?;
        let identity = log_identity(&meta);
        let (scan, damage) = Scan::run_until_damage(&dir, identity, meta.durable_batch)?;
        // Even without damage, a snapshot may be newer than the log: a disk that has lost its last writes leaves a log that
        // ends like one after a crash.
        let beginning = if scan.segments.is_empty() { Zxid::ZERO } else { scan.last.zxid };
        let later = ReadOnlyLog::open_after(&dir, &meta, identity, beginning)?;
        let mut parts = Vec::new();
        if !scan.segments.is_empty() {
            parts.push(ReadOnlyLog::new(dir, meta, (scan, damage.clone())));
        }
        parts.extend(later);
        match damage {
            Some(damage) if parts.is_empty() => Err(OpenError::Corrupt(damage)),
            _ => Ok(parts),
        }
    }

    /// The records after the newest valid snapshot, if it is newer than `damaged_after`.
    fn open_after(
        dir: &DataDir<D>,
        meta: &Meta,
        identity: LogIdentity,
        damaged_after: Zxid,
    ) -> Result<Option<ReadOnlyLog<D>>, OpenError> {
        let Some(at) = newest_valid_snapshot(dir, identity, damaged_after)? else { return Ok(None) };
        let mut log = ReadOnlyLog::new(dir.clone(), meta.clone(), Scan::run_after(dir, identity, 0, at)?);
        if !matches!(log.position(at.zxid), Ok(Some(found)) if found == at) {
            // The records there belong to another history.
            log.segments.clear();
            log.start = at;
            log.last = at;
        }
        Ok(Some(log))
    }

    fn new(dir: DataDir<D>, meta: Meta, (scan, damage): (Scan<D::File>, Option<Corruption>)) -> ReadOnlyLog<D> {
        let start = scan.segments.first().map_or(scan.last, |segment| segment.start);
        let commit = scan.hints.commit.min(scan.last.zxid);
        let torn_tail = if damage.is_none() { scan.invalid_tail.map(TornTail::from) } else { None };
        ReadOnlyLog { dir, meta, segments: scan.segments, start, last: scan.last, commit, torn_tail, damage }
    }

    /// The identity and the promises of the server.
    #[must_use]
    pub fn meta(&self) -> &Meta {
        &self.meta
    }

    /// The position before the first record.
    #[must_use]
    pub fn start(&self) -> LogPosition {
        self.start
    }

    /// The position after the last record.
    #[must_use]
    pub fn last(&self) -> LogPosition {
        self.last
    }

    /// The last record that is known to be committed. Later records may exist on this server only. A standalone server
    /// has committed them, too.
    #[must_use]
    pub fn commit(&self) -> Zxid {
        self.commit
    }

    /// The position after a record; `None` if the log does not hold it.
    ///
    /// # Errors
    /// Data that was read before is missing or has changed.
    pub fn position(&self, zxid: Zxid) -> Result<Option<LogPosition>, LogError> {
        if zxid == self.last.zxid {
            return Ok(Some(self.last));
        }
        Ok(find_position(&self.segments, zxid, PIECE_BYTES)?)
    }

    /// The zxids and paths of the finished snapshots beside the log, newest first. The files are not verified.
    pub fn snapshots(&self) -> Result<Vec<(Zxid, String)>, IoError> {
        snapshots_of(&self.dir, self.meta.generation)
    }

    /// The header of the newest snapshot beside the log whose header can be read.
    #[must_use]
    pub fn newest_snapshot_header(&self) -> Option<SnapshotHeader> {
        let dir = SnapshotDir::new(self.dir.clone(), self.meta.cluster_id, self.meta.generation, 0);
        let reader = self.snapshots().ok()?.into_iter().find_map(|(zxid, _)| dir.read(zxid).ok())?;
        Some(reader.header().clone())
    }

    /// The damage that ends the log. Only [`ReadOnlyLog::open_damaged`] returns such a log.
    #[must_use]
    pub fn damage(&self) -> Option<&Corruption> {
        self.damage.as_ref()
    }

    /// The greatest zxid of all records, including those that cannot be reached because of the damage.
    ///
    /// # Errors
    /// The device cannot be read.
    pub fn greatest_zxid(&self) -> Result<Zxid, LogError> {
        Ok(Scan::greatest_zxid(&self.dir, log_identity(&self.meta))?.max(self.last.zxid))
    }

    /// The invalid end of the log, which the next start removes: part of a write that was interrupted, or that is still
    /// in progress.
    #[must_use]
    pub fn torn_tail(&self) -> Option<&TornTail> {
        self.torn_tail.as_ref()
    }

    /// Calls `visit` with each record whose zxid is at least `from`, in order, until `visit` returns `false`.
    ///
    /// # Errors
    /// Data that was read before is missing or has changed.
    pub fn visit(&self, from: Zxid, mut visit: impl FnMut(Frame) -> bool) -> Result<(), LogError> {
        let holding = self.segments.iter().rev().find(|segment| segment.start.zxid < from);
        let start = holding.or(self.segments.first()).map_or(Zxid::ZERO, |segment| segment.start.zxid);
        visit_after(&self.segments, start, PIECE_BYTES, |frame| frame.zxid() < from || visit(frame))?;
        Ok(())
    }

    /// The number of bytes that the log occupies on the disk, and the number of its files.
    #[must_use]
    pub fn size(&self) -> (u64, usize) {
        (self.segments.iter().map(|segment| segment.allocated).sum(), self.segments.len())
    }
}

fn snapshots_of<D: Disk>(dir: &DataDir<D>, generation: u64) -> Result<Vec<(Zxid, String)>, IoError> {
    let names = dir.names(&layout::generation_dir(generation))?;
    let snapshot = |name| if let Name::Snapshot(zxid) = name { Some(zxid) } else { None };
    let mut zxids: Vec<Zxid> = names.into_iter().filter_map(snapshot).collect();
    zxids.sort_unstable_by(|a, b| b.cmp(a));
    Ok(zxids.into_iter().map(|zxid| (zxid, layout::snapshot(generation, zxid))).collect())
}

/// The position of the newest snapshot after `after` whose checksums hold.
pub(crate) fn newest_valid_snapshot<D: Disk>(
    dir: &DataDir<D>,
    identity: LogIdentity,
    after: Zxid,
) -> Result<Option<LogPosition>, IoError> {
    let snapshots = SnapshotDir::new(dir.clone(), identity.cluster_id, identity.generation, 0);
    for (zxid, _) in snapshots_of(dir, identity.generation)? {
        if zxid <= after {
            break;
        }
        let verified = snapshots.read(zxid).and_then(|reader| {
            let position = reader.header().position;
            SnapshotReader::read_to_end(reader).map(|_| position)
        });
        match verified {
            Ok(position) => return Ok(Some(position)),
            Err(SnapshotError::Corrupt(_) | SnapshotError::NotFound(_)) => {}
            Err(SnapshotError::Io(error)) if error.is_device_error() => {}
            Err(SnapshotError::Io(error) | SnapshotError::Full(error)) => return Err(error),
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sim::{Faults, SimDisk};
    use crate::storage::{Options, Storage};
    use crate::{Completeness, Salt, SnapshotFooter, SnapshotHeader};
    use quorate_types::{ClusterId, Epoch, FrameKind, LogHints, ServerId};

    fn seen(history: &ReadOnlyLog<SimDisk>, from: u32) -> Vec<u32> {
        let mut counters = Vec::new();
        history
            .visit(Zxid::new(Epoch(1), from), |frame| {
                counters.push(frame.zxid().counter());
                true
            })
            .unwrap();
        counters
    }

    #[test]
    fn log_of_running_server_can_be_read() {
        let disk = SimDisk::new(7, Faults::default());
        let cluster = ClusterId(3);
        let server = ServerId(1);
        Storage::initialize(disk.clone(), cluster, server, Completeness::Complete, Salt(9)).unwrap();
        let options = Options { segment_bytes: 64 * 1024, ..Options::default() };
        let (mut storage, _) = Storage::open(disk.clone(), &options).unwrap();
        let mut at = LogPosition::default();
        for counter in 0..100u32 {
            let payload = vec![counter as u8; 5_000];
            let frame = Frame::encode(FrameKind::Txn, Zxid::new(Epoch(1), counter), at.chain, &payload);
            at = LogPosition { zxid: frame.zxid(), chain: frame.chain() };
            storage.log.append(&[frame], &LogHints::default()).unwrap();
        }
        storage.log.truncate_after(Zxid::new(Epoch(1), 89)).unwrap();
        let history = ReadOnlyLog::open(disk.clone()).unwrap();
        assert!(history.size().1 > 3, "{:?}", history.size());
        assert_eq!(
            (history.meta().cluster_id, history.start(), history.torn_tail()),
            (cluster, LogPosition::default(), None)
        );
        assert_eq!(history.last().zxid, Zxid::new(Epoch(1), 89));
        assert_eq!(history.position(history.last().zxid).unwrap(), Some(storage.log.last()));
        let middle = Zxid::new(Epoch(1), 40);
        assert_eq!(history.position(middle).unwrap(), storage.log.position(middle).unwrap());
        assert_eq!(history.position(Zxid::new(Epoch(1), 90)).unwrap(), None);
        assert_eq!(seen(&history, 0), (0..90).collect::<Vec<_>>());
        assert_eq!(seen(&history, 50), (50..90).collect::<Vec<_>>());
        assert_eq!(seen(&history, 90), Vec::<u32>::new());
        let mut visited = 0;
        history
            .visit(Zxid::ZERO, |_| {
                visited += 1;
                visited < 3
            })
            .unwrap();
        assert_eq!(visited, 3);
        // The server continues undisturbed, and a log that is opened again has its new records.
        let frame = Frame::encode(FrameKind::Txn, Zxid::new(Epoch(1), 90), storage.log.last().chain, b"");
        storage.log.append(&[frame], &LogHints::default()).unwrap();
        assert_eq!(seen(&ReadOnlyLog::open(disk).unwrap(), 89), [89, 90]);
    }

    #[test]
    fn records_written_during_open_are_no_damage() {
        /// Few enough for one segment, and enough for many calls of `open` meanwhile.
        const RECORDS: u32 = 10_000;
        let disk = SimDisk::new(7, Faults::default());
        Storage::initialize(disk.clone(), ClusterId(3), ServerId(1), Completeness::Complete, Salt(9)).unwrap();
        let options = Options { segment_bytes: 4 * 1024 * 1024, ..Options::default() };
        let (mut storage, _) = Storage::open(disk.clone(), &options).unwrap();
        let writer = std::thread::spawn(move || {
            for counter in 0..RECORDS {
                let chain = storage.log.last().chain;
                let frame = Frame::encode(FrameKind::Txn, Zxid::new(Epoch(1), counter), chain, b"payload");
                storage.log.append(&[frame], &LogHints::default()).unwrap();
            }
        });
        while !writer.is_finished() {
            ReadOnlyLog::open(disk.clone()).unwrap();
        }
        writer.join().unwrap();
        assert_eq!(ReadOnlyLog::open(disk).unwrap().last().zxid, Zxid::new(Epoch(1), RECORDS - 1));
    }

    /// A log with ten records, one per batch, and a snapshot after the record `snapshot_at`.
    fn with_snapshot(snapshot_at: u32) -> SimDisk {
        let disk = SimDisk::new(7, Faults::default());
        let cluster_id = ClusterId(3);
        Storage::initialize(disk.clone(), cluster_id, ServerId(1), Completeness::Complete, Salt(9)).unwrap();
        let (mut storage, _) = Storage::open(disk.clone(), &Options::default()).unwrap();
        for counter in 0..10 {
            let kind = if counter == 0 { FrameKind::Marker } else { FrameKind::Txn };
            let frame =
                Frame::encode(kind, Zxid::new(Epoch(1), counter), storage.log.last().chain, &[counter as u8; 40]);
            storage.log.append(&[frame], &LogHints::default()).unwrap();
            if counter == snapshot_at {
                let position = storage.log.last();
                let epochs = vec![(Epoch(1), counter)];
                let header = SnapshotHeader { cluster_id, position, epochs, config: bytes::Bytes::new() };
                let writer = storage.snapshots.begin(&header).unwrap();
                writer.finish(&SnapshotFooter::default(), || true).unwrap().unwrap();
            }
        }
        storage.log.close().unwrap();
        disk
    }

    #[test]
    fn snapshot_that_is_newer_than_the_log_leads_to_the_newest_state() {
        let disk = with_snapshot(9);
        for path in disk.paths().iter().filter(|path| path.ends_with(".qlog")) {
            disk.tamper(path, |content| {
                if let Some(at) = content.windows(40).position(|window| window == [6; 40]) {
                    content[at + 40..].fill(0);
                }
            });
        }
        assert_eq!(ReadOnlyLog::open(disk.clone()).unwrap().last().zxid, Zxid::new(Epoch(1), 6));
        let parts = ReadOnlyLog::open_damaged(disk).unwrap();
        let ends: Vec<u32> = parts.iter().map(|part| part.last().zxid.counter()).collect();
        assert_eq!((ends, parts[0].damage()), (vec![6, 9], None));
    }

    #[test]
    fn log_is_found_if_the_meta_record_names_a_missing_generation() {
        let disk = with_snapshot(4);
        let mut meta = crate::meta::MetaFile::open(&DataDir::unlocked(disk.clone())).unwrap();
        let later = Meta { generation: meta.get().generation + 1, ..meta.get().clone() };
        meta.write(&later).unwrap();
        let parts = ReadOnlyLog::open_damaged(disk).unwrap();
        assert_eq!(parts.last().unwrap().last().zxid, Zxid::new(Epoch(1), 9));
    }

    /// Changes one byte of the record with this counter.
    fn damage(disk: &SimDisk, counter: u8) {
        for path in disk.paths().iter().filter(|path| path.ends_with(".qlog")) {
            disk.tamper(path, |content| {
                if let Some(at) = content.windows(40).position(|window| window == [counter; 40]) {
                    content[at] ^= 1;
                }
            });
        }
    }

    /// The counters in each readable part.
    fn parts(disk: &SimDisk) -> Vec<Vec<u32>> {
        ReadOnlyLog::open_damaged(disk.clone()).unwrap().iter().map(|part| seen(part, 0)).collect()
    }

    #[test]
    fn damaged_log_is_readable_before_the_damage_and_after_a_snapshot() {
        let disk = with_snapshot(6);
        assert_eq!(parts(&disk), [Vec::from_iter(0..10)]);
        damage(&disk, 4);
        assert!(matches!(ReadOnlyLog::open(disk.clone()), Err(OpenError::Corrupt(_))));
        assert_eq!(parts(&disk), [vec![0, 1, 2, 3], vec![7, 8, 9]]);
        let opened = ReadOnlyLog::open_damaged(disk.clone()).unwrap();
        assert_eq!(opened[0].damage().map(|damage| damage.after), Some(Zxid::new(Epoch(1), 3)));
        assert_eq!((opened[1].damage(), opened[1].start().zxid), (None, Zxid::new(Epoch(1), 6)));
        assert_eq!(opened[0].greatest_zxid().unwrap(), Zxid::new(Epoch(1), 9));
        damage(&disk, 8);
        assert_eq!(parts(&disk), [vec![0, 1, 2, 3], vec![7]]);

        let disk = with_snapshot(2);
        damage(&disk, 4);
        assert_eq!(parts(&disk), [vec![0, 1, 2, 3]], "the snapshot is older than the damage");
        let disk = with_snapshot(9);
        damage(&disk, 4);
        assert_eq!(parts(&disk), [vec![0, 1, 2, 3], vec![]]);
    }

    #[test]
    fn log_is_readable_without_its_meta_record() {
        let disk = with_snapshot(6);
        disk.remove("meta").unwrap();
        assert!(matches!(ReadOnlyLog::open(disk.clone()), Err(OpenError::Meta(_))));
        assert_eq!(parts(&disk), [Vec::from_iter(0..10)]);
        let log = ReadOnlyLog::open_damaged(disk).unwrap().remove(0);
        assert_eq!((log.meta().cluster_id, log.meta().salt), (ClusterId(3), Salt(9)));
    }
}
