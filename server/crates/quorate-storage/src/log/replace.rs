//! Replaces the end of a log: a new segment replaces all records of earlier segments after its start.

use quorate_types::{Frame, LogPosition};

use super::segment::{DATA_OFFSET, Segment};
use super::{Log, LogError, batch};
use crate::error::{During, IoError};
use crate::log::batch::{BatchHeader, batch_bytes};
use crate::{Disk, DiskFile};

/// Ends the segments at `start`. Moves the segments that hold only later records to `replaced`.
pub(crate) fn cut_segments<F>(segments: &mut Vec<Segment<F>>, start: LogPosition, replaced: &mut Vec<Segment<F>>) {
    let kept = segments.partition_point(|segment| segment.start.zxid < start.zxid);
    replaced.extend(segments.drain(kept..));
    if let Some(newest) = segments.last_mut() {
        newest.last = start;
    }
}

impl<D: Disk> Log<D> {
    /// Begins a segment after `start` with a copy of `tail`, and removes the segments that the new one replaces.
    ///
    /// The segment replaces the old copies of its records once it has a header. The records may have been acknowledged,
    /// so the header is written only after the new copies are durable.
    pub(super) fn start_segment_after(
        &mut self,
        start: LogPosition,
        first_sequence: u64,
        tail: &[Frame],
    ) -> Result<(), LogError> {
        assert!(!self.failed, "log used after a failed write");
        self.empty_spare()?;
        let batches = batches_of(tail);
        let bytes = batches.iter().map(|batch| batch_bytes(batch.iter().map(|frame| frame.bytes().len()).sum()));
        let mut segment = self.take_segment(DATA_OFFSET + bytes.sum::<u64>())?;
        segment.start = start;
        segment.last = start;
        let sequence = first_sequence + batches.len() as u64;
        if let Err(error) = self.fill_replacement(&mut segment, first_sequence, &batches) {
            return Err(self.put_back(segment, error));
        }
        cut_segments(&mut self.segments, start, &mut self.replaced);
        self.replaced.sort_unstable_by_key(|segment| segment.id);
        self.has_failed_batch = false;
        self.last = segment.last;
        self.next_sequence = sequence;
        self.segments.push(segment);
        match self.remove_replaced() {
            Err(error) if error.is_fatal() => {
                self.failed = true;
                Err(error)
            }
            // The replacement is complete. If the disk is too full, the files are removed later.
            Ok(()) | Err(_) => Ok(()),
        }
    }

    fn fill_replacement(
        &mut self,
        segment: &mut Segment<D::File>,
        first_sequence: u64,
        batches: &[&[Frame]],
    ) -> Result<(), IoError> {
        for (sequence, frames) in (first_sequence..).zip(batches) {
            // `durable_sequence` is 0, because the batches are synced only after all of them are written.
            let header = batch::batch_header(segment.last, frames, &self.hints);
            let batch = BatchHeader { sequence, durable_sequence: 0, ..header };
            self.writer.write(segment, batch, frames, batch::NO_HEADER)?;
        }
        segment.file.sync_data().during("sync", &segment.path)?;
        let block = self.header_of(segment, first_sequence);
        segment.file.write_at(&[&block], 0).during("write", &segment.path)?;
        segment.file.sync_data().during("sync", &segment.path)
    }

    /// Removes the replaced segments, newest first. Each removal is durable before the next, so that a loss of power
    /// leaves no gap between segments.
    pub(super) fn remove_replaced(&mut self) -> Result<(), LogError> {
        while let Some(newest) = self.replaced.last() {
            self.sync_dir().map_err(LogError::retryable_or_fatal)?;
            self.dir.remove(&newest.path).map_err(LogError::retryable_or_fatal)?;
            self.replaced.pop();
        }
        Ok(())
    }
}

fn batches_of(mut frames: &[Frame]) -> Vec<&[Frame]> {
    let mut batches = Vec::new();
    while !frames.is_empty() {
        let (batch, rest) = frames.split_at(batch::batch_len(frames));
        batches.push(batch);
        frames = rest;
    }
    batches
}
