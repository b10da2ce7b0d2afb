//! `Scan`: reads the segments of a log during recovery, and decides which records belong to the log.
//!
//! An invalid batch is either the *torn tail* of a write that was never reported as done, or *corruption* of a batch
//! that was durable. It is corruption if there is proof that the batch was durable. Every later batch and segment is
//! such a proof: they are written only after all earlier batches were synced, and contain the last durable sequence.
//! But the batches at the beginning of a segment prove nothing if a starting server has copied them there, because
//! these batches are synced together. `Meta::durable_batch` is a proof, too: the only one for the last batch, and the
//! only one that survives the loss of the end of the log. Without a proof the batch counts as torn.

use std::cmp::Ordering;
use std::collections::VecDeque;

use quorate_types::{ClusterId, Epoch, LogHints, LogPosition, Zxid};

use super::LogIdentity;
use super::batch::{ALIGN, BatchHeader, HEADER_BYTES, PAYLOAD_BYTES_MAX};
use super::find::{ReadError, find_position};
use super::reader::{Batch, BatchReader, NoBatch, PieceReader};
use super::replace::cut_segments;
use super::segment::{DATA_OFFSET, Index, Segment, SegmentHeader};
use crate::bytes_le::is_zero;
use crate::error::{Corruption, During, IoError};
use crate::layout::{self, DataDir, Name};
use crate::read_only_log::newest_valid_snapshot;
use crate::{Disk, DiskFile};

/// Bytes per read: large enough for the device, small enough for the processor's cache.
const PIECE_BYTES: usize = 1024 * 1024;

/// The smallest unit that a device fails to read.
const SECTOR_BYTES: usize = 512;

/// A run of zeros this long ends the search for later batches: no batch is long enough to leave such a gap.
const BLANK_BYTES_MAX: u64 = PAYLOAD_BYTES_MAX as u64 + 2 * DATA_OFFSET;

/// Invalid bytes after the last valid batch of a segment.
#[derive(Debug)]
pub(crate) struct InvalidTail {
    pub(crate) file: String,
    pub(crate) offset: u64,
    pub(crate) reason: String,
    /// The checksums are valid and the content is not, which a crash cannot cause.
    is_corruption: bool,
}

/// The torn tail of a log: part of a write that was never reported as done.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TornTail {
    pub file: String,
    /// The offset in the file at which the torn tail begins.
    pub offset: u64,
    /// Why the bytes there are not valid.
    pub reason: String,
}

impl From<InvalidTail> for TornTail {
    fn from(InvalidTail { file, offset, reason, is_corruption: _ }: InvalidTail) -> Self {
        TornTail { file, offset, reason }
    }
}

/// The last counter of every epoch in a history.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EpochTable {
    pub(crate) entries: Vec<(Epoch, u32)>,
}

impl EpochTable {
    pub(crate) fn record(&mut self, zxid: Zxid) {
        match self.entries.last_mut() {
            Some((epoch, counter)) if *epoch == zxid.epoch() => *counter = zxid.counter(),
            _ => self.entries.push((zxid.epoch(), zxid.counter())),
        }
    }

    fn cut_after(&mut self, zxid: Zxid) {
        while self.entries.last().is_some_and(|(epoch, _)| *epoch > zxid.epoch()) {
            self.entries.pop();
        }
        if let Some((epoch, counter)) = self.entries.last_mut()
            && *epoch == zxid.epoch()
        {
            *counter = zxid.counter();
        }
    }
}

/// A batch that is not yet proven to be durable.
struct Unproven {
    sequence: u64,
    prev: LogPosition,
}

/// The content of the segments of one generation.
pub(crate) struct Scan<F> {
    /// The segments that belong to the log, in order.
    pub(crate) segments: Vec<Segment<F>>,
    /// Files that are not part of the log: spares, torn beginnings of segments, and replaced segments that were not
    /// removed yet.
    pub(crate) leftovers: Vec<Segment<F>>,
    pub(crate) last: LogPosition,
    pub(crate) next_sequence: u64,
    /// The last record that is proven to be durable.
    pub(crate) proven_to: LogPosition,
    pub(crate) epochs: EpochTable,
    pub(crate) hints: LogHints,
    /// The process that wrote the log has shut down cleanly.
    pub(crate) clean: bool,
    /// Invalid bytes after the last valid batch. After the scan, they are the torn tail.
    pub(crate) invalid_tail: Option<InvalidTail>,
    /// The greatest sequence that is proven to be durable.
    proven: u64,
    unproven: VecDeque<Unproven>,
    /// Segments with an unreadable header that nevertheless continue the log: id, and sequence of the first batch.
    without_header: Vec<(u64, u64)>,
}

impl<F: DiskFile> Scan<F> {
    /// Reads all segments of a generation.
    pub(crate) fn run<D: Disk<File = F>>(
        dir: &DataDir<D>,
        identity: LogIdentity,
        durable_batch: u64,
    ) -> Result<Scan<F>, ReadError> {
        let mut scan = Scan::new(durable_batch);
        for id in segment_ids(dir, identity.generation)? {
            scan.read_segment(open_segment(dir, identity, id)?, identity.cluster_id)?;
        }
        scan.check(identity.generation)?;
        Ok(scan.finish())
    }

    /// Reads a damaged log up to the damage. Also returns the damage; `None` if there is none.
    pub(crate) fn run_until_damage<D: Disk<File = F>>(
        dir: &DataDir<D>,
        identity: LogIdentity,
        durable_batch: u64,
    ) -> Result<(Scan<F>, Option<Corruption>), ReadError> {
        let ids = segment_ids(dir, identity.generation)?;
        Scan::new(durable_batch).read_until_damage(dir, identity, &ids)
    }

    /// Reads the part of a damaged log after `at`, up to the next damage. The first segment may begin before `at`.
    /// There is no segment if no header shows where that part begins.
    pub(crate) fn run_after<D: Disk<File = F>>(
        dir: &DataDir<D>,
        identity: LogIdentity,
        durable_batch: u64,
        at: LogPosition,
    ) -> Result<(Scan<F>, Option<Corruption>), ReadError> {
        let ids = segment_ids(dir, identity.generation)?;
        let mut scan = Scan::new(durable_batch);
        scan.last = at;
        // A later segment replaces the records of earlier ones after its start, so the last suitable one counts.
        for (index, id) in ids.iter().enumerate().rev() {
            let mut segment = open_segment(dir, identity, *id)?;
            let mut block = [0; DATA_OFFSET as usize];
            let read = segment.file.read_at(&mut block, 0).during("read", &segment.path)?;
            match SegmentHeader::decode(&block[..read]).map(|header| header.start.zxid.cmp(&at.zxid)) {
                None | Some(Ordering::Greater) => continue,
                Some(Ordering::Equal) => return scan.read_until_damage(dir, identity, &ids[index..]),
                Some(Ordering::Less) => {}
            }
            let Some(found) = segment.find_batch_after(at.zxid, |sequence| scan.prove(sequence))? else { break };
            (scan.last, scan.next_sequence, segment.end) = found;
            segment.start = scan.last;
            scan.read_batches(&mut segment, true)?;
            scan.segments.push(segment);
            return scan.read_until_damage(dir, identity, &ids[index + 1..]);
        }
        Ok((scan, None))
    }

    /// As [`Scan::run`], but the log begins at the newest valid snapshot if all damage lies before it. Also returns
    /// that damage.
    pub(crate) fn run_past_covered_damage<D: Disk<File = F>>(
        dir: &DataDir<D>,
        identity: LogIdentity,
        durable_batch: u64,
    ) -> Result<(Scan<F>, Option<Corruption>), ReadError> {
        let error = match Scan::run(dir, identity, durable_batch) {
            Ok(scan) => return Ok((scan, None)),
            Err(error) => error,
        };
        let damage = match &error {
            ReadError::Corrupt(damage) => damage.clone(),
            ReadError::Io(error) if error.is_device_error() => {
                let file = error.path.clone();
                let reason = error.source.to_string();
                Corruption { file, offset: 0, batch: None, after: Zxid::ZERO, reason }
            }
            ReadError::Io(_) => return Err(error),
        };
        if let Some(at) = newest_valid_snapshot(dir, identity, Zxid::ZERO)?
            && let (scan, None) = Scan::run_after(dir, identity, durable_batch, at)?
            && find_position(&scan.segments, at.zxid, PIECE_BYTES)? == Some(at)
        {
            return Ok((scan, Some(damage)));
        }
        Err(error)
    }

    /// The greatest zxid in any batch of a generation, whether or not the batch continues the log.
    pub(crate) fn greatest_zxid<D: Disk<File = F>>(dir: &DataDir<D>, identity: LogIdentity) -> Result<Zxid, ReadError> {
        let mut greatest = Zxid::ZERO;
        for id in segment_ids(dir, identity.generation)? {
            let segment = open_segment(dir, identity, id)?;
            segment.visit_headers(DATA_OFFSET, |_, header| greatest = greatest.max(header.last.zxid))?;
        }
        Ok(greatest)
    }

    fn new(durable_batch: u64) -> Scan<F> {
        Scan {
            segments: Vec::new(),
            leftovers: Vec::new(),
            last: LogPosition::default(),
            next_sequence: 1,
            proven_to: LogPosition::default(),
            epochs: EpochTable::default(),
            hints: LogHints::default(),
            clean: false,
            invalid_tail: None,
            proven: durable_batch,
            unproven: VecDeque::new(),
            without_header: Vec::new(),
        }
    }

    fn read_until_damage<D: Disk<File = F>>(
        mut self,
        dir: &DataDir<D>,
        identity: LogIdentity,
        ids: &[u64],
    ) -> Result<(Scan<F>, Option<Corruption>), ReadError> {
        let mut read_all = || {
            for id in ids {
                self.read_segment(open_segment(dir, identity, *id)?, identity.cluster_id)?;
            }
            self.check(identity.generation)
        };
        let damage = match read_all() {
            Ok(()) => None,
            Err(ReadError::Corrupt(damage)) => Some(damage),
            Err(error) => return Err(error),
        };
        Ok((self.finish(), damage))
    }

    fn read_segment(&mut self, mut segment: Segment<F>, cluster_id: ClusterId) -> Result<(), ReadError> {
        let mut block = [0; DATA_OFFSET as usize];
        let read = segment.file.read_at(&mut block, 0).during("read", &segment.path)?;
        let header = SegmentHeader::decode(&block[..read]);
        match &header {
            Some(header) => {
                if (header.segment_id, header.cluster_id) != (segment.id, cluster_id) {
                    let SegmentHeader { segment_id, cluster_id, .. } = header;
                    let reason = format!("the file has the header of segment {segment_id} of ensemble {cluster_id}");
                    return Err(self.corrupt(&segment.path, 0, reason));
                }
                self.begin_at(header, &segment.path)?;
            }
            None if self.segments.is_empty() => {
                let reason = "the header of the oldest segment is not readable".to_owned();
                return Err(self.corrupt(&segment.path, 0, reason));
            }
            None => {}
        }
        segment.start = self.last;
        segment.last = self.last;
        let first_sequence = self.next_sequence;
        let continues_log = self.invalid_tail.is_none();
        if continues_log {
            self.read_batches(&mut segment, header.is_some())?;
        }
        let proven_before = self.proven;
        self.search_for_proof(&segment)?;
        if continues_log && self.proven > proven_before && self.proven >= self.next_sequence {
            // The search has found proof of a batch that was not read. Either the batch is damaged, or a running server
            // wrote it after the first attempt to read it. In the second case, this attempt succeeds.
            self.read_batches(&mut segment, header.is_some())?;
        }
        if header.is_some() {
            self.segments.push(segment);
        } else if segment.last.zxid > segment.start.zxid {
            self.without_header.push((segment.id, first_sequence));
            self.segments.push(segment);
        } else {
            // A spare has only zeros here. Other bytes are the torn header of a segment.
            self.clean &= is_zero(&block[..read]);
            self.leftovers.push(segment);
        }
        Ok(())
    }

    /// Continues the log at the start position of a segment. If earlier segments have records after this position, the
    /// segment replaces these records.
    fn begin_at(&mut self, header: &SegmentHeader, path: &str) -> Result<(), ReadError> {
        let start = header.start;
        if self.segments.is_empty() {
            self.last = start;
        } else if start.zxid > self.last.zxid {
            return Err(match self.invalid_tail.take() {
                Some(tail) => self.corrupt(&tail.file, tail.offset, tail.reason),
                None => {
                    let reason = format!("records are missing: the segment begins after zxid {}", start.zxid);
                    self.corrupt(path, 0, reason)
                }
            });
        } else if header.first_sequence < self.next_sequence {
            let found = header.first_sequence;
            let next = self.next_sequence;
            let reason = format!("the segment begins with batch {found}, expected batch {next} or a later one");
            return Err(self.corrupt(path, 0, reason));
        }
        if start != self.last {
            self.cut_after(start, path)?;
        }
        self.invalid_tail = None;
        self.next_sequence = header.first_sequence;
        self.proven = self.proven.max(header.first_sequence - 1);
        self.unproven.clear();
        self.clean = false;
        Ok(())
    }

    fn cut_after(&mut self, start: LogPosition, path: &str) -> Result<(), ReadError> {
        match find_position(&self.segments, start.zxid, PIECE_BYTES)? {
            Some(found) if found == start => {}
            _ => {
                let reason =
                    format!("the segment begins after zxid {} of a history that is not in this log", start.zxid);
                return Err(self.corrupt(path, 0, reason));
            }
        }
        cut_segments(&mut self.segments, start, &mut self.leftovers);
        self.last = start;
        self.epochs.cut_after(start.zxid);
        self.hints = self.hints.cut_after(start.zxid);
        Ok(())
    }

    /// Adds the batches of a segment from `segment.end` up to the first invalid one.
    ///
    /// A start of the server copies the last records to a new segment, and then writes the segment's header. If the
    /// start was interrupted before that, the first batch does not continue the log. This is no damage.
    fn read_batches(&mut self, segment: &mut Segment<F>, has_header: bool) -> Result<(), ReadError> {
        let mut index = std::mem::take(&mut segment.index);
        let mut reader = BatchReader::new(segment, segment.end, PIECE_BYTES);
        let invalid = loop {
            match reader.next().during("read", &segment.path)? {
                Ok(batch) => {
                    let prev = batch.header.prev;
                    let offset = batch.offset;
                    match self.add_batch(batch) {
                        Ok(()) => index.add(prev, offset),
                        Err(reason) => break Some((offset, reason, has_header || offset > DATA_OFFSET)),
                    }
                }
                Err(NoBatch::Blank) => break None,
                Err(NoBatch::Header) => break Some((reader.offset(), "no batch begins here".to_owned(), false)),
                Err(NoBatch::Payload { sequence }) => {
                    let reason = format!("the records of batch {sequence} do not match their checksum");
                    break Some((reader.offset(), reason, false));
                }
            }
        };
        segment.end = invalid.as_ref().map_or(reader.offset(), |(offset, ..)| *offset);
        segment.last = self.last;
        segment.index = index;
        self.invalid_tail = invalid.map(|(offset, reason, is_corruption)| {
            let file = segment.path.clone();
            InvalidTail { file, offset, reason, is_corruption }
        });
        Ok(())
    }

    fn add_batch(&mut self, batch: Batch) -> Result<(), String> {
        let header = batch.header.clone();
        if (header.sequence, header.prev) != (self.next_sequence, self.last) {
            let prev = header.prev.zxid;
            let last = self.last.zxid;
            let next = self.next_sequence;
            return Err(format!(
                "found batch {} after zxid {prev}, expected batch {next} after zxid {last}",
                header.sequence
            ));
        }
        let epochs = &mut self.epochs;
        batch.visit(|frame| epochs.record(frame.zxid()))?;
        self.last = header.last;
        self.next_sequence = header.sequence + 1;
        self.hints = header.hints;
        self.clean = header.clean;
        self.unproven.push_back(Unproven { sequence: header.sequence, prev: header.prev });
        self.prove(header.durable_sequence);
        Ok(())
    }

    fn prove(&mut self, sequence: u64) {
        self.proven = self.proven.max(sequence);
        while self.unproven.front().is_some_and(|batch| batch.sequence <= self.proven) {
            self.unproven.pop_front();
        }
    }

    /// Searches the bytes after the last valid batch for a later batch, which proves that earlier batches were durable.
    fn search_for_proof(&mut self, segment: &Segment<F>) -> Result<(), ReadError> {
        segment.visit_headers(segment.end, |_, header| self.prove(header.durable_sequence))
    }

    /// Checks that nothing is missing at the end of the log.
    fn check(&self, generation: u64) -> Result<(), ReadError> {
        let Some(newest) = self.segments.last() else {
            let reason = "the directory contains no segment of the log".to_owned();
            return Err(self.corrupt(&layout::generation_dir(generation), 0, reason));
        };
        if self.proven >= self.next_sequence {
            let (file, offset, reason) = match &self.invalid_tail {
                Some(tail) => (tail.file.clone(), tail.offset, tail.reason.clone()),
                None => (newest.path.clone(), newest.end, "the log ends too early".to_owned()),
            };
            let reason = format!("{reason}, although batch {} was durable", self.proven);
            return Err(self.corrupt(&file, offset, reason));
        }
        if let Some(InvalidTail { file, offset, reason, is_corruption: true }) = &self.invalid_tail {
            return Err(self.corrupt(file, *offset, reason.clone()));
        }
        let proven = self.proven;
        let has_lost_header = |segment: &&Segment<F>| {
            self.without_header.iter().any(|(id, first_sequence)| *id == segment.id && *first_sequence <= proven)
        };
        if let Some(segment) = self.segments.iter().find(has_lost_header) {
            return Err(self.corrupt(&segment.path, 0, "the header of the segment is not readable".to_owned()));
        }
        Ok(())
    }

    fn finish(mut self) -> Scan<F> {
        self.proven_to = self.unproven.front().map_or(self.last, |batch| batch.prev);
        self.clean &= self.invalid_tail.is_none();
        self
    }

    fn corrupt(&self, file: &str, offset: u64, reason: String) -> ReadError {
        let batch = Some(self.next_sequence);
        ReadError::Corrupt(Corruption { file: file.to_owned(), offset, batch, after: self.last.zxid, reason })
    }
}

/// The ids of a generation's segments, in order.
pub(crate) fn segment_ids<D: Disk>(dir: &DataDir<D>, generation: u64) -> Result<Vec<u64>, IoError> {
    let names = dir.names(&layout::generation_dir(generation))?.into_iter();
    let mut ids: Vec<u64> =
        names.filter_map(|name| if let Name::Segment(id) = name { Some(id) } else { None }).collect();
    ids.sort_unstable();
    Ok(ids)
}

pub(super) fn open_segment<D: Disk>(
    dir: &DataDir<D>,
    identity: LogIdentity,
    id: u64,
) -> Result<Segment<D::File>, IoError> {
    open_segment_at(&dir.disk, identity, id, layout::segment(identity.generation, id))
}

pub(super) fn open_segment_at<D: Disk>(
    disk: &D,
    identity: LogIdentity,
    id: u64,
    path: String,
) -> Result<Segment<D::File>, IoError> {
    let file = disk.open(&path).during("open", &path)?;
    let allocated = file.len().during("read the length of", &path)?;
    let start = LogPosition::default();
    let index = Index::default();
    let mark = identity.salt.mark(id);
    let last = start;
    let end = DATA_OFFSET;
    let filled = 0;
    Ok(Segment { id, mark, path, file, start, last, end, allocated, filled, index })
}

impl<F: DiskFile> Segment<F> {
    /// Finds the batch with the record after `at`, despite damage before it. Returns the position before the batch, its
    /// sequence and its offset. Calls `prove` with sequences that were durable.
    pub(super) fn find_batch_after(
        &self,
        at: Zxid,
        mut prove: impl FnMut(u64),
    ) -> Result<Option<(LogPosition, u64, u64)>, ReadError> {
        let mut found: Option<(u64, BatchHeader)> = None;
        let mut visit = |offset, header: BatchHeader| {
            prove(header.durable_sequence);
            let is_later = found.as_ref().is_none_or(|(_, found)| found.sequence < header.sequence);
            if is_later && (header.prev.zxid..=header.last.zxid).contains(&at) {
                found = Some((offset, header));
            }
        };
        let mut from = DATA_OFFSET;
        let mut not_found = Ok(None);
        while let Err(error) = self.visit_headers(from, &mut visit) {
            let is_unreadable = |offset: &u64| self.file.read_at(&mut [0; SECTOR_BYTES], *offset).is_err();
            let Some(sector) = (from..self.allocated).step_by(SECTOR_BYTES).find(is_unreadable) else {
                return Err(error);
            };
            from = sector + SECTOR_BYTES as u64;
            not_found = Err(error);
        }
        let Some((offset, batch)) = found else { return not_found };
        Ok(Some(match batch.last.zxid == at {
            true => (batch.last, batch.sequence + 1, offset + batch.total_bytes()),
            false => (batch.prev, batch.sequence, offset),
        }))
    }

    /// Calls `visit` with the offset and the header of every batch from `offset` on, whether or not the batches
    /// continue the log.
    pub(crate) fn visit_headers(&self, offset: u64, mut visit: impl FnMut(u64, BatchHeader)) -> Result<(), ReadError> {
        let mut pieces = PieceReader::new(&self.file, self.allocated, PIECE_BYTES);
        let mut offset = offset.max(DATA_OFFSET);
        let mut blank_bytes = 0;
        loop {
            let piece = pieces.get(offset, PIECE_BYTES).during("read", &self.path)?;
            if is_zero(&piece) {
                blank_bytes += piece.len() as u64;
            } else {
                blank_bytes = 0;
                for at in (0..piece.len()).step_by(ALIGN as usize) {
                    if let Some(header) = BatchHeader::decode(&piece[at..], self.mark) {
                        visit(offset + at as u64, header);
                    }
                }
            }
            if piece.len() < PIECE_BYTES || blank_bytes > BLANK_BYTES_MAX {
                return Ok(());
            }
            // The pieces overlap, so that a header across their boundary is found.
            offset += (PIECE_BYTES - HEADER_BYTES.next_multiple_of(ALIGN as usize)) as u64;
        }
    }
}
