//! Searches the segments of a log for records by zxid.

use quorate_types::{Frame, LogPosition, Zxid};

use super::reader::{BatchReader, NoBatch};
use super::segment::{DATA_OFFSET, IndexEntry, Segment};
use crate::DiskFile;
use crate::error::{Corruption, During, IoError};

#[derive(Debug)]
pub(crate) enum ReadError {
    Io(IoError),
    Corrupt(Corruption),
}

impl From<IoError> for ReadError {
    fn from(error: IoError) -> Self {
        ReadError::Io(error)
    }
}

/// The position after the record `zxid`; `None` if no segment holds it. Reads `piece_bytes` at a time.
pub(crate) fn find_position<F: DiskFile>(
    segments: &[Segment<F>],
    zxid: Zxid,
    piece_bytes: usize,
) -> Result<Option<LogPosition>, ReadError> {
    let Some(segment) = segments.iter().rev().find(|segment| segment.start.zxid <= zxid) else { return Ok(None) };
    let entry = entry_before(segment, zxid);
    let known = [segment.start, segment.last, entry.prev];
    if let Some(position) = known.into_iter().find(|position| position.zxid == zxid) {
        return Ok(Some(position));
    }
    let mut found = None;
    visit_segment(segment, entry, piece_bytes, &mut |frame| {
        if frame.zxid() == zxid {
            found = Some(LogPosition { zxid, chain: frame.chain() });
        }
        frame.zxid() < zxid
    })?;
    Ok(found)
}

/// Calls `visit` with each record after `after`, in order, until `visit` returns `false`. Reads `piece_bytes` at a
/// time. Returns `None` if no segment holds `after`.
pub(crate) fn visit_after<F: DiskFile>(
    segments: &[Segment<F>],
    after: Zxid,
    piece_bytes: usize,
    mut visit: impl FnMut(Frame) -> bool,
) -> Result<Option<()>, ReadError> {
    let holding = segments.partition_point(|segment| segment.start.zxid <= after);
    let Some(first) = holding.checked_sub(1) else { return Ok(None) };
    let mut found = false;
    for segment in &segments[first..] {
        let entry = entry_before(segment, after);
        found |= entry.prev.zxid == after;
        let wants_more = visit_segment(segment, entry, piece_bytes, &mut |frame| {
            if frame.zxid() <= after {
                found |= frame.zxid() == after;
                true
            } else {
                found && visit(frame)
            }
        })?;
        if !wants_more {
            break;
        }
    }
    Ok(found.then_some(()))
}

fn entry_before<F>(segment: &Segment<F>, zxid: Zxid) -> IndexEntry {
    segment.index.find(zxid).unwrap_or(IndexEntry { prev: segment.start, offset: DATA_OFFSET })
}

/// Calls `visit` with each record of a segment after `entry.prev`. Stops and returns `false` if `visit` returns
/// `false`.
fn visit_segment<F: DiskFile>(
    segment: &Segment<F>,
    entry: IndexEntry,
    piece_bytes: usize,
    visit: &mut impl FnMut(Frame) -> bool,
) -> Result<bool, ReadError> {
    let mut reader = BatchReader::new(segment, entry.offset, piece_bytes);
    let mut last = entry.prev;
    let mut wants_more = true;
    while wants_more && last.zxid < segment.last.zxid {
        let offset = reader.offset();
        let corrupt = |batch, reason| {
            ReadError::Corrupt(Corruption { file: segment.path.clone(), offset, batch, after: last.zxid, reason })
        };
        let batch = match reader.next().during("read", &segment.path)? {
            Ok(batch) => batch,
            Err(NoBatch::Payload { sequence }) => {
                return Err(corrupt(Some(sequence), "the records do not match their checksum".to_owned()));
            }
            Err(NoBatch::Blank | NoBatch::Header) => {
                return Err(corrupt(None, "no batch begins here".to_owned()));
            }
        };
        let header = batch.header.clone();
        if header.prev != last {
            let reason = format!("the batch continues another history, after zxid {}", header.prev.zxid);
            return Err(corrupt(Some(header.sequence), reason));
        }
        // After a truncation, the last batch may have records after `segment.last`.
        let visited =
            batch.visit(|frame| wants_more = wants_more && (frame.zxid() > segment.last.zxid || visit(frame)));
        visited.map_err(|reason| corrupt(Some(header.sequence), reason))?;
        last = header.last;
    }
    Ok(wants_more)
}
