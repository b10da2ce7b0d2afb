//! `Segment`: one preallocated file of the log. The header of a segment names its start, a position in the history.
//!
//! The first block holds the header twice. If a segment starts *before* the end of the preceding segments, it replaces
//! their records after its start. This is how the log is truncated, and how a tail that may not be durable is written
//! again.
//!
//! Each batch has a mark that depends on the id of its segment, so that batches of another file are not valid in this
//! one. This requires that no two segments of a log ever have the same id: a new id is greater than all on the disk,
//! and the segment with the greatest id is removed only after a segment with a greater id is durable.

use quorate_types::{ClusterId, LogPosition, Zxid};

use crate::bytes_le::{FieldReader, FieldWriter, crc32c};
use crate::salt::Mark;

/// The offset of the first batch.
pub(crate) const DATA_OFFSET: u64 = 4096;

/// Minimum distance in bytes between two entries of a segment's index. A read skips at most this distance and one
/// batch.
const INDEX_STEP_BYTES: u64 = 64 * 1024;

/// The greatest accepted sequence of a batch. No log reaches it, and later sequences do not overflow.
pub(crate) const SEQUENCE_MAX: u64 = u64::MAX / 2;

const HEADER_COPY_OFFSETS: [usize; 2] = [0, 2048];
const HEADER_BYTES: usize = 64;

/// The length of the magic number and the checksum, which covers all that follows it in the header.
const PREFIX_BYTES: usize = 8 + 4;

const MAGIC: u64 = u64::from_le_bytes(*b"QRTE-LOG");
const VERSION: u32 = 1;

/// The content of the first block of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SegmentHeader {
    pub(crate) cluster_id: ClusterId,
    pub(crate) segment_id: u64,
    /// The sequence of this segment's first batch. All earlier batches are durable or replaced.
    pub(crate) first_sequence: u64,
    /// The position before this segment's first record.
    pub(crate) start: LogPosition,
}

impl SegmentHeader {
    pub(crate) fn encode(&self) -> [u8; DATA_OFFSET as usize] {
        let mut block = [0; DATA_OFFSET as usize];
        for offset in HEADER_COPY_OFFSETS {
            let copy = &mut block[offset..offset + HEADER_BYTES];
            FieldWriter::at(copy, PREFIX_BYTES)
                .u32(VERSION)
                .u64(self.cluster_id.0)
                .u64(self.segment_id)
                .u64(self.first_sequence)
                .u64(self.start.zxid.0)
                .u64(self.start.chain);
            let crc = crc32c(&copy[PREFIX_BYTES..]);
            FieldWriter::at(copy, 0).u64(MAGIC).u32(crc);
        }
        block
    }

    /// The header of the first block, from either valid copy.
    pub(crate) fn decode(block: &[u8]) -> Option<SegmentHeader> {
        HEADER_COPY_OFFSETS.iter().find_map(|&offset| {
            let copy = block.get(offset..offset + HEADER_BYTES)?;
            let mut fields = FieldReader::from(copy);
            if fields.u64() != MAGIC || fields.u32() != crc32c(&copy[PREFIX_BYTES..]) || fields.u32() != VERSION {
                return None;
            }
            let header = SegmentHeader {
                cluster_id: ClusterId(fields.u64()),
                segment_id: fields.u64(),
                first_sequence: fields.u64(),
                start: LogPosition { zxid: Zxid(fields.u64()), chain: fields.u64() },
            };
            // Half of the range is left for later batches, because a log that can be opened has to accept writes.
            (1..=SEQUENCE_MAX / 2).contains(&header.first_sequence).then_some(header)
        })
    }
}

/// The beginning of a batch, for reads that start in the middle of a segment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IndexEntry {
    pub(crate) prev: LogPosition,
    pub(crate) offset: u64,
}

#[derive(Debug, Default)]
pub(crate) struct Index {
    entries: Vec<IndexEntry>,
}

impl Index {
    /// Adds a batch, unless the last entry is close enough before it.
    pub(crate) fn add(&mut self, prev: LogPosition, offset: u64) {
        if self.entries.last().is_none_or(|entry| offset >= entry.offset + INDEX_STEP_BYTES) {
            self.entries.push(IndexEntry { prev, offset });
        }
    }

    /// Removes the entries of batches that begin at `offset` or later.
    pub(crate) fn cut(&mut self, offset: u64) {
        let kept = self.entries.partition_point(|entry| entry.offset < offset);
        self.entries.truncate(kept);
    }

    /// The entry from which a read has to start to find all records after `zxid`.
    pub(crate) fn find(&self, zxid: Zxid) -> Option<IndexEntry> {
        let after = self.entries.partition_point(|entry| entry.prev.zxid <= zxid);
        self.entries[..after].last().copied()
    }
}

/// One file of the log.
pub(crate) struct Segment<F> {
    pub(crate) id: u64,
    /// The mark of the segment's batches.
    pub(crate) mark: Mark,
    pub(crate) path: String,
    pub(crate) file: F,
    /// The position before the first record in this file.
    pub(crate) start: LogPosition,
    /// The position after the last record that belongs to the log. Later records in the file were truncated.
    pub(crate) last: LogPosition,
    /// The end of the batch with `last`, where a new batch is written if this is the newest segment.
    pub(crate) end: u64,
    /// The number of bytes that are reserved on the device.
    pub(crate) allocated: u64,
    /// The space from `end` to this offset was filled with zeros. There is no such space if `end` is greater.
    pub(crate) filled: u64,
    pub(crate) index: Index,
}

impl<F> Segment<F> {
    /// The number of bytes that a batch may still occupy.
    pub(crate) fn available(&self) -> u64 {
        self.allocated.saturating_sub(self.end)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn header() -> SegmentHeader {
        SegmentHeader {
            cluster_id: ClusterId(9),
            segment_id: 4,
            first_sequence: 77,
            start: LogPosition { zxid: Zxid(0x2_0000_0005), chain: 1 },
        }
    }

    #[test]
    fn one_copy_of_the_header_is_enough() {
        assert_eq!(SegmentHeader::decode(&header().encode()), Some(header()));
        for bit in 0..HEADER_BYTES * 8 {
            for offset in HEADER_COPY_OFFSETS {
                let mut block = header().encode();
                block[offset + bit / 8] ^= 1 << (bit % 8);
                assert_eq!(SegmentHeader::decode(&block), Some(header()), "bit {bit} of the copy at {offset}");
            }
        }
        let mut block = header().encode();
        HEADER_COPY_OFFSETS.iter().for_each(|offset| block[offset + 30] ^= 1);
        assert_eq!(SegmentHeader::decode(&block), None);
        assert_eq!(SegmentHeader::decode(&block[..10]), None);
    }

    #[test]
    fn index_finds_batch_at_or_before_record() {
        let mut index = Index::default();
        let position = |zxid| LogPosition { zxid: Zxid(zxid), chain: 0 };
        assert!(index.find(Zxid(5)).is_none());
        for batch in 0..10u64 {
            index.add(position(batch * 10), DATA_OFFSET + batch * INDEX_STEP_BYTES / 2);
        }
        assert!(index.find(Zxid(0)).is_some_and(|entry| entry.offset == DATA_OFFSET));
        assert!(index.find(Zxid(19)).is_some_and(|entry| entry.prev.zxid == Zxid(0)));
        assert!(index.find(Zxid(20)).is_some_and(|entry| entry.prev.zxid == Zxid(20)));
        assert!(index.find(Zxid(1000)).is_some_and(|entry| entry.prev.zxid == Zxid(80)));
    }
}
