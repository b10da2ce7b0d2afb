//! `Extent`: the durable records of one segment, which another thread can read while the log is written.
//!
//! No durable record is overwritten, not even by a truncation, and no name of a segment is used twice. So an extent
//! stays valid for as long as its file exists.

use std::io::ErrorKind;
use std::ops::ControlFlow;

use quorate_types::{Frame, LogPosition, Zxid};

use super::reader::BatchReader;
use super::recover::{open_segment, open_segment_at};
use super::{DATA_OFFSET, Log, LogError, LogIdentity, READ_PIECE_BYTES_MIN, Segment, SegmentHeader};
use crate::error::{Corruption, During, IoError};
use crate::layout::{self, DataDir};
use crate::{Disk, DiskFile};

/// Bytes per read of [`Extent::visit`]: few enough not to delay a sync of the log on the same device.
const VISIT_PIECE_BYTES: usize = 256 * 1024;

#[derive(Clone, Copy, Debug)]
pub struct Extent {
    pub(crate) identity: LogIdentity,
    pub(crate) id: u64,
    /// The records up to this one are verified, or in earlier segments.
    pub(crate) after: Zxid,
    pub(crate) last: Zxid,
    /// Where the log goes on writing. The pages from there on stay cached, or an append would have to read them.
    appends_at: Option<u64>,
}

impl<D: Disk> Log<D> {
    /// The extents of all segments, oldest first.
    pub fn extents(&self) -> impl Iterator<Item = Extent> {
        self.segments.iter().enumerate().map(|(index, segment)| Extent {
            identity: self.identity,
            id: segment.id,
            after: segment.start.zxid,
            last: segment.last.zxid,
            appends_at: (index + 1 == self.segments.len()).then_some(segment.end),
        })
    }
}

impl Extent {
    pub(crate) fn archived(identity: LogIdentity, id: u64, after: Zxid, last: Zxid) -> Extent {
        Extent { identity, id, after, last, appends_at: None }
    }

    /// The path that the segment has once it is purged into the archive.
    pub(crate) fn archived_path(&self) -> String {
        layout::archived_segment(self.identity.generation, self.id, self.after, self.last)
    }

    /// Opens the segment, wherever it is now. It moves only from the log to the archive, so no move is missed.
    pub(crate) fn open<D: Disk>(&self, disk: &D) -> Result<Segment<D::File>, IoError> {
        match open_segment_at(disk, self.identity, self.id, self.path()) {
            Err(error) if error.source.kind() == ErrorKind::NotFound => {
                open_segment_at(disk, self.identity, self.id, self.archived_path())
            }
            opened => opened,
        }
    }

    /// Calls `visit` with the records after `position`, which it advances, until it breaks.
    pub(crate) fn visit<D: Disk, T>(
        &self,
        disk: &D,
        position: &mut LogPosition,
        mut visit: impl FnMut(Frame) -> ControlFlow<T>,
    ) -> Result<ControlFlow<T>, LogError> {
        let segment = self.open(disk)?;
        let mut reader = BatchReader::new(&segment, DATA_OFFSET, VISIT_PIECE_BYTES);
        let mut frames = Vec::new();
        while position.zxid < self.last {
            let after = position.zxid;
            let offset = reader.offset();
            let corrupt = |reason| {
                LogError::Corrupt(Corruption { file: segment.path.clone(), offset, batch: None, after, reason })
            };
            let Ok(batch) = reader.next().during("read", &segment.path)? else {
                return Err(corrupt("the batch differs from what was written".to_owned()));
            };
            batch.visit(|frame| frames.push(frame)).map_err(corrupt)?;
            // After a truncation, the last batch may have records after the end of the extent.
            for frame in frames.drain(..).filter(|frame| after < frame.zxid() && frame.zxid() <= self.last) {
                if !frame.continues(position.zxid, position.chain) {
                    return Err(corrupt("the batch continues another history".to_owned()));
                }
                *position = LogPosition { zxid: frame.zxid(), chain: frame.chain() };
                if let flow @ ControlFlow::Break(_) = visit(frame) {
                    return Ok(flow);
                }
            }
        }
        Ok(ControlFlow::Continue(()))
    }

    /// The generation and the id of the segment, which are greater for each later segment.
    #[must_use]
    pub fn rank(&self) -> (u64, u64) {
        (self.identity.generation, self.id)
    }

    #[must_use]
    pub fn path(&self) -> String {
        layout::segment(self.identity.generation, self.id)
    }

    /// The record before those that are still to be verified.
    #[must_use]
    pub fn after(&self) -> Zxid {
        self.after
    }

    #[must_use]
    pub fn last(&self) -> Zxid {
        self.last
    }

    /// Verifies what a start from the snapshot at `at` needs of this segment: the later records, and a header that can
    /// be decoded, without which the result is `false`.
    ///
    /// # Errors
    /// See [`Extent::check`].
    pub fn check_after<D: Disk>(mut self, disk: &D, at: Zxid) -> Result<bool, LogError> {
        let segment = open_segment(&DataDir::unlocked(disk.clone()), self.identity, self.id)?;
        segment.file.drop_cache(self.appends_at);
        let mut block = [0; DATA_OFFSET as usize];
        segment.file.read_at(&mut block, 0).during("read", &segment.path)?;
        if SegmentHeader::decode(&block).is_none() {
            return Ok(false);
        }
        let mut offset = DATA_OFFSET;
        if self.after <= at
            && let Some((prev, _, found)) = segment.find_batch_after(at, |_| ())?
        {
            self.after = prev.zxid;
            offset = found;
        }
        self.check(disk, &mut offset, u64::MAX)
    }

    /// Verifies about `bytes` of the segment on the device, and advances `offset`, which is 0 at first. Returns whether
    /// the end is reached. The file does not stay open, so that a purge frees its space at once.
    ///
    /// # Errors
    /// None is fatal, see [`LogError::damaged_file`]. Another call reads the same place from the device again.
    pub fn check<D: Disk>(&mut self, disk: &D, offset: &mut u64, bytes: u64) -> Result<bool, LogError> {
        let segment = open_segment(&DataDir::unlocked(disk.clone()), self.identity, self.id)?;
        let from = *offset;
        let appends_at = self.appends_at;
        let corrupt = |offset, after, what| {
            segment.file.drop_cache(appends_at);
            let reason = format!("the {what} differs from what was written");
            LogError::Corrupt(Corruption { file: segment.path.clone(), offset, batch: None, after, reason })
        };
        if from == 0 {
            segment.file.drop_cache(appends_at);
            let mut block = [0; DATA_OFFSET as usize];
            segment.file.read_at(&mut block, 0).during("read", &segment.path)?;
            if SegmentHeader::decode(&block).is_none_or(|header| header.encode() != block) {
                return Err(corrupt(0, self.after, "header"));
            }
            *offset = DATA_OFFSET;
        }
        let mut reader = BatchReader::new(&segment, *offset, READ_PIECE_BYTES_MIN);
        while self.after < self.last && *offset - from < bytes {
            match reader.next().during("read", &segment.path)? {
                Ok(batch) if batch.header.prev.zxid == self.after => self.after = batch.header.last.zxid,
                Ok(_) | Err(_) => return Err(corrupt(*offset, self.after, "batch")),
            }
            *offset = reader.offset();
        }
        Ok(self.after >= self.last)
    }
}
