//! Batches: frames that are written and synced together, with one vectored write. A `BatchHeader` precedes them:
//!
//! ```text
//! magic u32 | crc32c of all that follows in the header u32 | crc32c(payload) u32 | payload bytes u32 | count u32 |
//! flags u32 | mark u64 | sequence u64 | durable_sequence u64 | prev zxid u64, chain u64 | last zxid u64,
//! chain u64 | commit u64 | digest_zxid u64 | digest u128 | unused u64                                (little-endian)
//! ```
//! Batches begin at multiples of [`ALIGN`]. The mark combines the segment's id and the log's salt, so that neither the
//! batches of another file nor bytes that a client stored are valid in this file.

use quorate_types::frame::{self, FRAME_BYTES_MAX, HEADER_BYTES as FRAME_HEADER_BYTES};
use quorate_types::{Frame, LogHints, LogPosition, Zxid, limits};

use super::segment::{DATA_OFFSET, SEQUENCE_MAX, Segment};
use crate::DiskFile;
use crate::bytes_le::{FieldReader, FieldWriter, crc32c, crc32c_parts};
use crate::error::{During, IoError};
use crate::salt::Mark;

/// The length of an encoded header.
pub(crate) const HEADER_BYTES: usize = 120;

/// The alignment of batches, so that a search for a batch need not try every byte.
pub(crate) const ALIGN: u64 = 8;

/// The maximum length of all frames of a batch together. The largest frame still fits.
pub(crate) const PAYLOAD_BYTES_MAX: usize = FRAME_BYTES_MAX;

const MAGIC: u32 = u32::from_le_bytes(*b"QBAT");
const FLAG_CLEAN: u32 = 1;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BatchHeader {
    pub(crate) mark: Mark,
    /// Increases with every batch and truncation of this log. Truncations and starts leave gaps.
    pub(crate) sequence: u64,
    /// The greatest sequence known to be durable when this batch was written; less than `sequence`.
    pub(crate) durable_sequence: u64,
    pub(crate) prev: LogPosition,
    /// Equals `prev` in a batch without frames.
    pub(crate) last: LogPosition,
    pub(crate) hints: LogHints,
    /// This batch ends the log of a process that has shut down cleanly.
    pub(crate) clean: bool,
    /// The number of frames.
    pub(crate) count: u32,
    pub(crate) payload_bytes: u32,
    pub(crate) payload_crc: u32,
}

impl BatchHeader {
    pub(crate) fn encode(&self) -> [u8; HEADER_BYTES] {
        let mut bytes = [0; HEADER_BYTES];
        FieldWriter::at(&mut bytes, 8)
            .u32(self.payload_crc)
            .u32(self.payload_bytes)
            .u32(self.count)
            .u32(if self.clean { FLAG_CLEAN } else { 0 })
            .u64(self.mark.0)
            .u64(self.sequence)
            .u64(self.durable_sequence)
            .u64(self.prev.zxid.0)
            .u64(self.prev.chain)
            .u64(self.last.zxid.0)
            .u64(self.last.chain)
            .u64(self.hints.commit.0)
            .u64(self.hints.digest_zxid.0)
            .u128(self.hints.digest);
        let crc = crc32c(&bytes[8..]);
        FieldWriter::at(&mut bytes, 0).u32(MAGIC).u32(crc);
        bytes
    }

    /// The header at the beginning of `bytes`; `None` if it is invalid, or has the mark of another segment.
    pub(crate) fn decode(bytes: &[u8], mark: Mark) -> Option<BatchHeader> {
        BatchHeader::decode_with_any_mark(bytes).filter(|header| header.mark == mark)
    }

    /// The header at the beginning of `bytes`, whose mark is not known. Only for the place of a segment's first batch:
    /// anywhere else, a client may have stored these bytes.
    pub(crate) fn decode_with_any_mark(bytes: &[u8]) -> Option<BatchHeader> {
        let bytes = bytes.get(..HEADER_BYTES)?;
        let mut fields = FieldReader::from(bytes);
        if fields.u32() != MAGIC || fields.u32() != crc32c(&bytes[8..]) {
            return None;
        }
        let payload_crc = fields.u32();
        let payload_bytes = fields.u32();
        let count = fields.u32();
        let flags = fields.u32();
        let header = BatchHeader {
            mark: Mark(fields.u64()),
            sequence: fields.u64(),
            durable_sequence: fields.u64(),
            prev: LogPosition { zxid: Zxid(fields.u64()), chain: fields.u64() },
            last: LogPosition { zxid: Zxid(fields.u64()), chain: fields.u64() },
            hints: LogHints { commit: Zxid(fields.u64()), digest_zxid: Zxid(fields.u64()), digest: fields.u128() },
            clean: flags & FLAG_CLEAN != 0,
            count,
            payload_bytes,
            payload_crc,
        };
        let is_valid = header.durable_sequence < header.sequence
            && header.sequence <= SEQUENCE_MAX
            && payload_bytes as usize <= PAYLOAD_BYTES_MAX
            && count as usize <= payload_bytes as usize / FRAME_HEADER_BYTES
            && (count == 0) == (payload_bytes == 0);
        is_valid.then_some(header)
    }

    /// The distance from the beginning of this batch to the offset at which the next batch may begin.
    pub(crate) fn total_bytes(&self) -> u64 {
        batch_bytes(self.payload_bytes as usize)
    }
}

/// The number of bytes that a batch with this payload occupies in a segment.
pub(crate) fn batch_bytes(payload_bytes: usize) -> u64 {
    ((HEADER_BYTES + payload_bytes) as u64).next_multiple_of(ALIGN)
}

/// Frames of a greater average size are written without copying. Smaller frames are first copied into one buffer, which
/// costs less than a long list of parts.
const FRAME_BYTES_UNCOPIED: usize = 4096;

/// The size of the buffer that is kept between two batches, enough for an ordinary batch.
const SCRATCH_BYTES_KEPT: usize = 1024 * 1024;

/// Maximum total length of frames that are combined in one batch.
const COMBINED_BYTES_MAX: usize = 2 * (frame::HEADER_BYTES + limits::TXN_BYTES_MAX);

/// For a batch that is written without the header of its segment, because the header was written before or follows.
pub(crate) const NO_HEADER: Option<&[u8; DATA_OFFSET as usize]> = None;

/// The number of frames to write in one batch: at least one, since a batch has space for the largest frame.
pub(crate) fn batch_len(frames: &[Frame]) -> usize {
    let mut bytes = 0;
    let fits = |frame: &&Frame| {
        bytes += frame.bytes().len();
        bytes <= COMBINED_BYTES_MAX
    };
    frames.iter().take_while(fits).count().max(1).min(frames.len())
}

/// The header of a batch with these frames after `prev`. The caller sets the sequences, and [`BatchWriter::write`] the
/// mark and the checksum.
///
/// # Panics
/// If a frame does not continue the record before it.
pub(crate) fn batch_header(prev: LogPosition, frames: &[Frame], hints: &LogHints) -> BatchHeader {
    let mut last = prev;
    let mut payload_bytes = 0;
    for frame in frames {
        let zxid = frame.zxid();
        assert!(frame.continues(last.zxid, last.chain), "{zxid:?} does not continue the log after {last:?}");
        last = LogPosition { zxid, chain: frame.chain() };
        payload_bytes += frame.bytes().len() as u32;
    }
    BatchHeader {
        mark: Mark::default(),
        sequence: 0,
        durable_sequence: 0,
        prev,
        last,
        hints: *hints,
        clean: false,
        count: frames.len() as u32,
        payload_bytes,
        payload_crc: 0,
    }
}

/// Writes batches, and reuses the memory into which small frames are copied.
#[derive(Default)]
pub(crate) struct BatchWriter {
    scratch: Vec<u8>,
}

impl BatchWriter {
    /// Writes and syncs a batch. After an error, the end of the segment is unchanged.
    pub(crate) fn write_durably<F: DiskFile>(
        &mut self,
        segment: &mut Segment<F>,
        batch: BatchHeader,
        frames: &[Frame],
        header: Option<&[u8; DATA_OFFSET as usize]>,
    ) -> Result<(), IoError> {
        let last = segment.last;
        let end = segment.end;
        let written = self
            .write(segment, batch, frames, header)
            .and_then(|()| segment.file.sync_data().during("sync", &segment.path));
        if written.is_err() {
            segment.last = last;
            segment.end = end;
            segment.index.cut(end);
            // The bytes that the failed write has left are zeroed later, unless another batch overwrites them first.
            segment.filled = segment.filled.min(end);
        }
        written
    }

    /// Writes a batch after the last batch of the segment, together with the segment's header if `header` is given.
    pub(crate) fn write<F: DiskFile>(
        &mut self,
        segment: &mut Segment<F>,
        mut batch: BatchHeader,
        frames: &[Frame],
        header: Option<&[u8; DATA_OFFSET as usize]>,
    ) -> Result<(), IoError> {
        batch.mark = segment.mark;
        let offset = segment.end;
        assert!(offset >= DATA_OFFSET && (header.is_none() || offset == DATA_OFFSET), "segment ends at {offset}");
        let copied = batch.payload_bytes as usize <= frames.len() * FRAME_BYTES_UNCOPIED;
        let mut parts: Vec<&[u8]> = Vec::with_capacity(if copied { 2 } else { 2 + frames.len() });
        parts.extend(header.map(|block| &block[..]));
        let head;
        if copied {
            self.scratch.clear();
            self.scratch.resize(HEADER_BYTES, 0);
            for frame in frames {
                self.scratch.extend_from_slice(frame.bytes());
            }
            batch.payload_crc = crc32c(&self.scratch[HEADER_BYTES..]);
            self.scratch[..HEADER_BYTES].copy_from_slice(&batch.encode());
            parts.push(&self.scratch);
        } else {
            batch.payload_crc = crc32c_parts(frames.iter().map(|frame| frame.bytes().as_ref()));
            head = batch.encode();
            parts.push(&head);
            parts.extend(frames.iter().map(|frame| frame.bytes().as_ref()));
        }
        let file_offset = if header.is_some() { 0 } else { offset };
        segment.file.write_at(&parts, file_offset).during("write", &segment.path)?;
        segment.index.add(batch.prev, offset);
        segment.last = batch.last;
        segment.end = offset + batch.total_bytes();
        self.scratch.shrink_to(SCRATCH_BYTES_KEPT);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Salt;

    fn header() -> BatchHeader {
        BatchHeader {
            mark: Salt(77).mark(3),
            sequence: 18,
            durable_sequence: 17,
            prev: LogPosition { zxid: Zxid(0x1_0000_0001), chain: 5 },
            last: LogPosition { zxid: Zxid(0x1_0000_0002), chain: 6 },
            hints: LogHints { commit: Zxid(0x1_0000_0001), digest_zxid: Zxid(0x1_0000_0000), digest: u128::MAX - 1 },
            clean: true,
            count: 1,
            payload_bytes: 30,
            payload_crc: 0xdead_beef,
        }
    }

    #[test]
    fn header_round_trips() {
        assert_eq!(BatchHeader::decode(&header().encode(), Salt(77).mark(3)), Some(header()));
        assert_eq!(header().total_bytes(), 152);
    }

    #[test]
    fn foreign_or_changed_header_is_rejected() {
        assert_eq!(BatchHeader::decode(&header().encode(), Salt(77).mark(4)), None);
        assert_eq!(BatchHeader::decode(&header().encode(), Salt(78).mark(3)), None);
        for bit in 0..HEADER_BYTES * 8 {
            let mut bytes = header().encode();
            bytes[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(BatchHeader::decode(&bytes, Salt(77).mark(3)), None, "bit {bit}");
        }
        assert_eq!(BatchHeader::decode(&header().encode()[..HEADER_BYTES - 1], Salt(77).mark(3)), None);
    }

    #[test]
    fn header_with_invalid_fields_is_rejected() {
        let check = |header: BatchHeader| {
            assert_eq!(BatchHeader::decode(&header.encode(), Salt(77).mark(3)), None, "{header:?}")
        };
        check(BatchHeader { payload_bytes: PAYLOAD_BYTES_MAX as u32 + 1, ..header() });
        check(BatchHeader { count: 0, ..header() });
        check(BatchHeader { count: 2, ..header() });
        check(BatchHeader { durable_sequence: 18, ..header() });
        check(BatchHeader { sequence: u64::MAX, ..header() });
    }
}
