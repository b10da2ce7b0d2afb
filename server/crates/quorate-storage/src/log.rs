//! `Log`: the history of txns on disk.
//!
//! The log is a sequence of preallocated segments, and a segment is a sequence of batches. A batch holds the frames of
//! one [`Log::append`], which is one write and one sync. No record is overwritten: a truncation begins a new segment
//! that replaces the records after its starting point (see `segment`). So does every start of the server, with a copy
//! of these records. A crash at any moment leaves either the old history or the new one.
//!
//! Invariant: `last` is durable, and every record from `start` to `last` continues the record before it.

pub(crate) mod batch;
mod extent;
mod find;
mod reader;
mod recover;
mod replace;
mod segment;
mod spare;

#[cfg(test)]
mod tests;

use quorate_types::{ClusterId, Epoch, Frame, LogHints, LogPosition, Zxid};
use thiserror::Error;

use self::batch::{BatchHeader, BatchWriter};
pub use self::extent::Extent;
pub(crate) use self::find::{ReadError, find_position, visit_after};
pub use self::recover::TornTail;
pub(crate) use self::recover::{EpochTable, Scan, segment_ids};
pub(crate) use self::segment::{DATA_OFFSET, Segment, SegmentHeader};
use crate::archive::Disposal;
use crate::error::{Corruption, During, IoError};
use crate::layout::{self, DataDir};
use crate::{Disk, DiskFile, MetaFile, Salt};

/// The default size of a segment.
pub const SEGMENT_BYTES: u64 = 64 * 1024 * 1024;

/// Minimum number of bytes per read of a segment: the distance between two entries of its index.
const READ_PIECE_BYTES_MIN: usize = 64 * 1024;

/// Maximum number of bytes per read of a segment: few enough for the processor's cache.
const READ_PIECE_BYTES_MAX: usize = 1024 * 1024;

/// The id of the segment with which a log begins.
pub(crate) const FIRST_SEGMENT_ID: u64 = 1;

/// The space that the log has for growing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Space {
    /// A spare segment is prepared.
    Ready,
    /// The spare is being prepared: call [`Log::prepare_spare`] again when there is nothing else to do.
    Unfinished,
    /// There is no space for a spare, or too many files are open. Records in flight still fit, but no new records
    /// should be accepted until a later call returns another value.
    Low,
}

/// Why an operation on the log failed.
#[derive(Debug, Error)]
pub enum LogError {
    /// The disk is full. The log is as it was, except that [`Log::append`] may have appended some of the records. The
    /// call may be repeated with the remaining records.
    #[error("the log cannot grow: {0}")]
    Full(#[source] IoError),
    /// Too many files are open. The log is as after [`LogError::Full`], and the call may be repeated in the same way.
    #[error("the log cannot open a file: {0}")]
    TooManyFiles(#[source] IoError),
    /// The log does not hold the record: it was purged, or never existed.
    #[error("zxid {0} is not in the log")]
    NotInLog(Zxid),
    /// Data was read that differs from what was written.
    #[error(transparent)]
    Corrupt(Corruption),
    /// The data directory or one of its files was deleted or replaced. The process has to end, because its writes are
    /// lost.
    #[error("{0} was deleted, moved or replaced while the server used it")]
    Missing(String),
    /// The file system failed. The process has to end: the kernel may have dropped written data, and reports that only
    /// once.
    #[error(transparent)]
    Io(#[from] IoError),
}

impl From<ReadError> for LogError {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Io(error) => LogError::retryable_or_fatal(error),
            ReadError::Corrupt(corruption) => LogError::Corrupt(corruption),
        }
    }
}

impl LogError {
    /// Converts the error of an operation that may be repeated if the disk is full, or if too many files are open.
    pub(crate) fn retryable_or_fatal(error: IoError) -> LogError {
        if error.is_full() {
            LogError::Full(error)
        } else if error.is_too_many_files() {
            LogError::TooManyFiles(error)
        } else {
            LogError::Io(error)
        }
    }

    /// The file, if a read has failed because the disk has damaged the records. Unlike after a failed write, the log
    /// can still be used, so the error is not fatal for a caller who can do without these records.
    #[must_use]
    pub fn damaged_file(&self) -> Option<&str> {
        match self {
            LogError::Corrupt(corruption) => Some(&corruption.file),
            LogError::Io(error) => error.is_device_error().then_some(&error.path),
            LogError::Full(_) | LogError::TooManyFiles(_) | LogError::NotInLog(_) | LogError::Missing(_) => None,
        }
    }

    #[must_use]
    pub fn is_fatal(&self) -> bool {
        match self {
            LogError::Full(_) | LogError::TooManyFiles(_) | LogError::NotInLog(_) => false,
            LogError::Corrupt(_) | LogError::Missing(_) | LogError::Io(_) => true,
        }
    }
}

/// The identity of a log within the data directory.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LogIdentity {
    pub(crate) cluster_id: ClusterId,
    pub(crate) generation: u64,
    pub(crate) salt: Salt,
}

/// The result of reading the log during recovery.
pub(crate) struct LogRecovered {
    pub(crate) epochs: Vec<(Epoch, u32)>,
    pub(crate) hints: LogHints,
    /// The previous process has shut down cleanly.
    pub(crate) clean: bool,
    pub(crate) damaged_history: Option<Corruption>,
    pub(crate) torn_tail: Option<TornTail>,
}

/// The history of txns on disk, owned by the thread that writes it.
pub struct Log<D: Disk> {
    dir: DataDir<D>,
    /// The directory of the segments. It stays open, so that segments can be removed without a free file descriptor:
    /// each removal frees one.
    opened_dir: D::Dir,
    identity: LogIdentity,
    segment_bytes: u64,
    /// In order, and never empty. New batches are written to the last segment.
    segments: Vec<Segment<D::File>>,
    /// Files that are no longer part of the log, in order. They remain while the disk is too full to remove a file.
    replaced: Vec<Segment<D::File>>,
    /// The ids of the files before the log that recovery has skipped because of damage, until the next purge.
    skipped: Vec<u64>,
    spare: Option<Segment<D::File>>,
    space: Space,
    /// Why `space` is [`Space::Low`].
    shortage: Option<LogError>,
    last: LogPosition,
    next_sequence: u64,
    next_segment_id: u64,
    hints: LogHints,
    writer: BatchWriter,
    /// A write found no space. It may have left a batch, or a part of it, after the last batch of the newest segment.
    has_failed_batch: bool,
    /// A write found no space. It may have left a header and a batch in the spare; see [`Log::empty_spare`].
    has_failed_spare: bool,
    /// A write or a sync has failed. The content of the disk is unknown, and no further operation is allowed.
    failed: bool,
}

impl<D: Disk> Log<D> {
    /// Durably creates the log of a new generation, which begins after `start`.
    pub(crate) fn create(dir: &DataDir<D>, identity: LogIdentity, start: LogPosition) -> Result<(), IoError> {
        let LogIdentity { cluster_id, generation, .. } = identity;
        let path = layout::segment(generation, FIRST_SEGMENT_ID);
        let header = SegmentHeader { cluster_id, segment_id: FIRST_SEGMENT_ID, first_sequence: 1, start }.encode();
        let mut file = dir.disk.create(&path).during("create", &path)?;
        file.write_at(&[&header], 0).during("write", &path)?;
        file.sync_data().during("sync", &path)?;
        dir.sync_dir(&layout::generation_dir(generation))
    }

    /// Reads the log, and makes its last records durable before they are used. After a failed sync, the page cache may
    /// have pages that are not on the device, although they count as written. So records that may not be durable are
    /// written again. For `durable_batch`, see [`crate::Meta::durable_batch`].
    pub(crate) fn open(
        dir: &DataDir<D>,
        identity: LogIdentity,
        segment_bytes: u64,
        durable_batch: u64,
    ) -> Result<(Log<D>, LogRecovered), LogError> {
        let path = layout::generation_dir(identity.generation);
        let opened_dir = dir.disk.open_dir(&path).during("open", &path).map_err(LogError::retryable_or_fatal)?;
        let (scan, damaged_history) = Scan::run_past_covered_damage(dir, identity, durable_batch)?;
        let mut skipped = Vec::new();
        if damaged_history.is_some() {
            skipped = segment_ids(dir, identity.generation)?;
            skipped.retain(|id| *id < scan.segments[0].id);
        }
        let ids = scan.segments.iter().chain(&scan.leftovers).map(|segment| segment.id);
        let mut log = Log {
            dir: dir.clone(),
            opened_dir,
            identity,
            segment_bytes,
            next_segment_id: ids.max().expect("a scan without segments fails") + 1,
            segments: scan.segments,
            replaced: scan.leftovers,
            skipped,
            spare: None,
            space: Space::Unfinished,
            shortage: None,
            last: scan.last,
            next_sequence: scan.next_sequence,
            hints: scan.hints,
            writer: BatchWriter::default(),
            has_failed_batch: false,
            has_failed_spare: false,
            failed: false,
        };
        log.trim().map_err(LogError::retryable_or_fatal)?;
        let tail = log.read(scan.proven_to.zxid, usize::MAX)?;
        if let Err(error) = log.start_segment_after(scan.proven_to, log.next_sequence, &tail) {
            // Without this, each start on a full disk would leave another file.
            if let Some(spare) = log.spare.take() {
                dir.remove(&spare.path).map_err(LogError::retryable_or_fatal)?;
            }
            return Err(error);
        }
        let recovered = LogRecovered {
            epochs: scan.epochs.entries,
            hints: scan.hints,
            clean: scan.clean,
            damaged_history,
            torn_tail: scan.invalid_tail.map(TornTail::from),
        };
        Ok((log, recovered))
    }

    /// Whether the segment at `path` ends after its header, as [`Log::create`] leaves it.
    pub(crate) fn is_unused(dir: &DataDir<D>, path: &str) -> Result<bool, IoError> {
        let file = dir.disk.open(path).during("open", path)?;
        Ok(file.len().during("read the length of", path)? <= DATA_OFFSET)
    }

    pub(crate) fn dir(&self) -> &DataDir<D> {
        &self.dir
    }

    /// Makes every creation and removal of a segment durable.
    fn sync_dir(&self) -> Result<(), IoError> {
        let path = layout::generation_dir(self.identity.generation);
        self.dir.disk.sync_opened_dir(&self.opened_dir).during("sync", &path)
    }

    #[must_use]
    pub fn segment_bytes(&self) -> u64 {
        self.segment_bytes
    }

    /// The position before the first record that the log still holds.
    #[must_use]
    pub fn start(&self) -> LogPosition {
        self.segments[0].start
    }

    /// The start of a segment about `bytes` before `zxid`, assuming full segments; the start of the log if the log has
    /// fewer bytes before `zxid`.
    #[must_use]
    pub fn start_before(&self, zxid: Zxid, bytes: u64) -> LogPosition {
        let before = self.segments.partition_point(|segment| segment.start.zxid < zxid);
        let whole_segments = bytes.div_ceil(self.segment_bytes) as usize;
        self.segments[before.saturating_sub(1 + whole_segments)].start
    }

    /// The position after the last record, which is durable.
    #[must_use]
    pub fn last(&self) -> LogPosition {
        self.last
    }

    /// The sequence of the last batch, for [`crate::Meta::durable_batch`]. All batches up to this one are durable.
    #[must_use]
    pub fn durable_batch(&self) -> u64 {
        self.next_sequence - 1
    }

    /// The generation that the log belongs to. The sequences of batches begin anew in each generation.
    #[must_use]
    pub fn generation(&self) -> u64 {
        self.identity.generation
    }

    /// The result of the last [`Log::prepare_spare`]; [`Space::Unfinished`] if a ready spare was used since.
    #[must_use]
    pub fn space(&self) -> Space {
        self.space
    }

    /// Why the last [`Log::prepare_spare`] has returned [`Space::Low`]: [`LogError::Full`] or
    /// [`LogError::TooManyFiles`]. `None` after another result.
    #[must_use]
    pub fn shortage(&self) -> Option<&LogError> {
        self.shortage.as_ref()
    }

    /// Appends records and makes them durable, with one write and one sync unless they exceed the size of a batch.
    ///
    /// # Errors
    /// [`LogError::Full`] and [`LogError::TooManyFiles`] leave the log as it was. If the records exceed one batch, a
    /// prefix of them may be appended; see [`Log::last`]. Other errors are fatal.
    ///
    /// # Panics
    /// If a record does not continue the record before it, or after a fatal error.
    pub fn append(&mut self, frames: &[Frame], hints: &LogHints) -> Result<(), LogError> {
        let mut rest = frames;
        while !rest.is_empty() {
            let (batch, later) = rest.split_at(batch::batch_len(rest));
            self.append_batch(batch, batch::batch_header(self.last, batch, hints))?;
            rest = later;
        }
        Ok(())
    }

    /// Continues in a new segment, so that a snapshot of all records so far lets a purge remove the present one.
    ///
    /// # Errors
    /// See [`Log::append`].
    pub fn end_segment(&mut self) -> Result<(), LogError> {
        // A failed batch may be on the disk with the next sequence number, so this number is skipped.
        self.start_segment_after(self.last, self.next_sequence + 1, &[])
    }

    /// Marks the end of the log at a clean shutdown, so that the next start has nothing to repair.
    ///
    /// # Errors
    /// See [`Log::append`].
    pub fn close(mut self) -> Result<(), LogError> {
        let header = BatchHeader { clean: true, ..batch::batch_header(self.last, &[], &self.hints) };
        self.append_batch(&[], header)
    }

    /// The records after `after`, at most `bytes_max` bytes of them, but at least one record unless `after` is the
    /// last. The returned frames share memory.
    ///
    /// # Errors
    /// [`LogError::NotInLog`] if the log does not hold `after`. Other errors are fatal.
    pub fn read(&self, after: Zxid, bytes_max: usize) -> Result<Vec<Frame>, LogError> {
        let mut frames = Vec::new();
        let mut bytes = 0;
        if after == self.last.zxid {
            return Ok(frames);
        }
        let piece_bytes = bytes_max.clamp(READ_PIECE_BYTES_MIN, READ_PIECE_BYTES_MAX);
        let found = visit_after(&self.segments, after, piece_bytes, |frame| {
            if !frames.is_empty() && bytes + frame.bytes().len() > bytes_max {
                return false;
            }
            bytes += frame.bytes().len();
            frames.push(frame);
            bytes < bytes_max
        })?;
        found.map(|_| frames).ok_or(LogError::NotInLog(after))
    }

    /// The position after the record `zxid`; `None` if the log does not hold this record.
    ///
    /// # Errors
    /// All are fatal.
    pub fn position(&self, zxid: Zxid) -> Result<Option<LogPosition>, LogError> {
        if zxid == self.last.zxid {
            return Ok(Some(self.last));
        }
        Ok(find_position(&self.segments, zxid, READ_PIECE_BYTES_MIN)?)
    }

    /// Removes all records after `zxid`, durably.
    ///
    /// # Errors
    /// [`LogError::NotInLog`], [`LogError::Full`] and [`LogError::TooManyFiles`] leave the log as it was. Other errors
    /// are fatal.
    ///
    /// # Panics
    /// After a fatal error.
    pub fn truncate_after(&mut self, zxid: Zxid) -> Result<(), LogError> {
        let start = self.position(zxid)?.ok_or(LogError::NotInLog(zxid))?;
        if start == self.last {
            return Ok(());
        }
        // Skips a sequence number. So the next `Meta::durable_batch` is greater than all sequences in the old segments,
        // and proves a loss if the new segment is missing.
        let first_sequence = self.next_sequence + 1;
        self.start_segment_after(start, first_sequence, &[])?;
        self.hints = self.hints.cut_after(zxid);
        Ok(())
    }

    /// Checks that the data directory, the segments and the meta record are still where the next start will look for
    /// them. Writes a deleted meta record again, and returns whether that was necessary. Without `meta`, checks only
    /// the other files.
    ///
    /// # Errors
    /// [`LogError::Missing`]. All are fatal, except that a full disk delays the new meta record.
    pub fn check_files(&self, meta: Option<&mut MetaFile<D>>) -> Result<bool, LogError> {
        if !self.dir.disk.is_in_place().during("find", "the data directory")? {
            return Err(LogError::Missing("the data directory".to_owned()));
        }
        for Segment { path, file, .. } in &self.segments {
            if !self.dir.disk.is_file_in_place(path, file).during("find", path)? {
                return Err(LogError::Missing(path.clone()));
            }
        }
        meta.map_or(Ok(false), |meta| meta.restore_if_deleted(&self.dir))
    }

    /// Removes the segments that hold no record after `oldest_snapshot`, the oldest snapshot that is kept.
    ///
    /// # Errors
    /// After [`LogError::Full`], some of these segments remain, because some file systems need space for a removal.
    /// Other errors are fatal.
    pub fn purge(&mut self, oldest_snapshot: Zxid, disposal: Disposal) -> Result<(), LogError> {
        // While replaced segments are on the disk, the segments before them must stay: the next start looks there for
        // the record after which the replacement begins.
        self.remove_replaced()?;
        while let Some(id) = self.skipped.first() {
            let path = layout::segment(self.identity.generation, *id);
            self.dir.remove_if_present(&path).map_err(LogError::retryable_or_fatal)?;
            self.skipped.remove(0);
        }
        while self.segments.get(1).is_some_and(|second| second.start.zxid <= oldest_snapshot) {
            // Each removal is durable before the next, so that a loss of power leaves no gap between segments.
            self.sync_dir().map_err(LogError::retryable_or_fatal)?;
            let Segment { id, path, start, last, .. } = &self.segments[0];
            let archived = layout::archived_segment(self.identity.generation, *id, start.zxid, last.zxid);
            if !disposal.archive(&self.dir, path, &archived) {
                self.dir.remove(path).map_err(LogError::retryable_or_fatal)?;
            }
            self.segments.remove(0);
        }
        Ok(())
    }

    /// Writes a batch durably. On file systems that copy on write, and on thin volumes, reserved space may be missing.
    /// The log then stays as it was, and the next call overwrites the bytes that the failed write has left. `header` is
    /// the result of [`batch::batch_header`], and gets its sequences here.
    fn append_batch(&mut self, frames: &[Frame], header: BatchHeader) -> Result<(), LogError> {
        assert!(!self.failed, "log used after a failed write");
        self.empty_spare()?;
        let fits = |log: &Log<D>| log.segments.last().is_some_and(|newest| newest.available() >= header.total_bytes());
        if self.has_failed_batch && !fits(self) {
            self.end_segment()?;
        }
        let sequence = self.next_sequence;
        let fits = fits(self);
        let hints = header.hints;
        let batch = BatchHeader { sequence, durable_sequence: sequence - 1, ..header };
        if fits {
            let segment = self.segments.last_mut().expect("a log has a segment");
            if let Err(error) = self.writer.write_durably(segment, batch, frames, batch::NO_HEADER) {
                self.has_failed_batch = true;
                self.failed = !error.is_full();
                return Err(if self.failed { error.into() } else { LogError::Full(error) });
            }
        } else {
            let mut segment = self.take_segment(DATA_OFFSET + batch.total_bytes())?;
            segment.start = self.last;
            segment.last = self.last;
            // The header of the segment is written with its first batch, so a change of segment costs no extra sync.
            let block = self.header_of(&segment, sequence);
            if let Err(error) = self.writer.write_durably(&mut segment, batch, frames, Some(&block)) {
                return Err(self.put_back(segment, error));
            }
            self.segments.push(segment);
        }
        self.has_failed_batch = false;
        self.last = self.segments.last().expect("a log has a segment").last;
        self.next_sequence += 1;
        self.hints = hints;
        Ok(())
    }

    fn header_of(&self, segment: &Segment<D::File>, first_sequence: u64) -> [u8; DATA_OFFSET as usize] {
        let cluster_id = self.identity.cluster_id;
        SegmentHeader { cluster_id, segment_id: segment.id, first_sequence, start: segment.start }.encode()
    }
}
