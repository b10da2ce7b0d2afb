//! The format of a snapshot file.
//!
//! ```text
//! header: magic u64 | crc32c u32 | version u32 | cluster_id u64 | zxid u64 | chain u64 | epochs u32 | config bytes u32
//!         then (epoch u32, counter u32) for each epoch, then the config
//! chunk:  tag u32 | crc32c u32 | header_crc u32 | index u32 | bytes u32, then the content
//! footer: tag u32 | crc32c u32 | header_crc u32 | chunks u32 | content bytes u64 |
//!         crc32c of the chunks' checksums u32 | digest u128 | counts u64 x 4; the file ends here
//! ```
//! Each checksum covers all that follows it in its part. `header_crc` repeats the checksum of the header, so that
//! chunks of another file are not accepted.

use bytes::{BufMut, Bytes, BytesMut};
use quorate_types::{ClusterId, Epoch, LogPosition, Zxid};

use super::SnapshotHeader;
use crate::bytes_le::{FieldReader, FieldWriter, crc32c, crc32c_parts};

/// The size of the largest chunk, which a reader has to hold in memory.
pub const CHUNK_BYTES_MAX: usize = 8 * 1024 * 1024;

/// The size of the largest configuration.
pub const CONFIG_BYTES_MAX: usize = 1024 * 1024;

/// Maximum number of epochs in a header. Servers write at most half as many.
pub const EPOCHS_MAX: usize = 1024 * 1024;

/// The number of counts in a footer. The writer defines the meaning of all but one.
pub const COUNTS: usize = 4;

/// This count is 1 in an extra snapshot. Releases that do not know it ignore it.
const EXTRA_COUNT: usize = 2;

pub(crate) const HEADER_BYTES: usize = 48;
pub(crate) const CHUNK_HEADER_BYTES: usize = 20;
pub(crate) const FOOTER_BYTES: usize = 76;
const EPOCH_BYTES: usize = 8;
const MAGIC: u64 = u64::from_le_bytes(*b"QRTESNAP");
const VERSION: u32 = 1;
const CHUNK_TAG: u32 = u32::from_le_bytes(*b"CHNK");
const FOOTER_TAG: u32 = u32::from_le_bytes(*b"FOOT");

/// The part of a snapshot after its content.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SnapshotFooter {
    /// The digest of the state, to be compared with the loaded state.
    pub digest: u128,
    /// Defined by the writer, to be compared with the loaded state.
    pub counts: [u64; COUNTS],
}

impl SnapshotFooter {
    /// Whether the snapshot is [extra](super::SnapshotInfo::is_extra).
    pub(crate) fn is_extra(&self) -> bool {
        self.counts[EXTRA_COUNT] == 1
    }

    pub fn set_extra(&mut self, is_extra: bool) {
        self.counts[EXTRA_COUNT] = is_extra.into();
    }
}

/// The lengths in the fixed part of a header.
pub(crate) struct HeaderLengths {
    pub(crate) epochs: usize,
    pub(crate) config: usize,
}

impl HeaderLengths {
    pub(crate) fn body_bytes(&self) -> usize {
        self.epochs * EPOCH_BYTES + self.config
    }
}

/// The encoded header, and its checksum, which also identifies the snapshot.
pub(crate) fn encode_header(header: &SnapshotHeader) -> (Bytes, u32) {
    assert!(header.epochs.len() <= EPOCHS_MAX, "{} epochs", header.epochs.len());
    assert!(header.config.len() <= CONFIG_BYTES_MAX, "config of {} bytes", header.config.len());
    let mut bytes = BytesMut::zeroed(HEADER_BYTES);
    FieldWriter::at(&mut bytes, 12)
        .u32(VERSION)
        .u64(header.cluster_id.0)
        .u64(header.position.zxid.0)
        .u64(header.position.chain)
        .u32(header.epochs.len() as u32)
        .u32(header.config.len() as u32);
    for (epoch, counter) in &header.epochs {
        bytes.put_u32_le(epoch.0);
        bytes.put_u32_le(*counter);
    }
    bytes.put_slice(&header.config);
    let crc = crc32c(&bytes[12..]);
    FieldWriter::at(&mut bytes, 0).u64(MAGIC).u32(crc);
    (bytes.freeze(), crc)
}

/// The lengths in the fixed part of a header, if it is valid.
pub(crate) fn decode_lengths(bytes: &[u8]) -> Option<HeaderLengths> {
    let mut fields = FieldReader::from(bytes.get(..HEADER_BYTES)?);
    let magic = fields.u64();
    let _crc = fields.u32();
    let version = fields.u32();
    let [_cluster_id, _zxid, _chain] = [fields.u64(), fields.u64(), fields.u64()];
    let lengths = HeaderLengths { epochs: fields.u32() as usize, config: fields.u32() as usize };
    let is_valid =
        magic == MAGIC && version == VERSION && lengths.epochs <= EPOCHS_MAX && lengths.config <= CONFIG_BYTES_MAX;
    is_valid.then_some(lengths)
}

/// Decodes a header that has exactly these bytes. Returns it with its checksum.
pub(crate) fn decode_header(bytes: &Bytes) -> Option<(SnapshotHeader, u32)> {
    let lengths = decode_lengths(bytes)?;
    let crc = FieldReader::from(&bytes[8..]).u32();
    if bytes.len() != HEADER_BYTES + lengths.body_bytes() || crc != crc32c(&bytes[12..]) {
        return None;
    }
    let mut fields = FieldReader::from(&bytes[16..]);
    let cluster_id = ClusterId(fields.u64());
    let position = LogPosition { zxid: Zxid(fields.u64()), chain: fields.u64() };
    let mut fields = FieldReader::from(&bytes[HEADER_BYTES..]);
    let epochs = (0..lengths.epochs).map(|_| (Epoch(fields.u32()), fields.u32())).collect();
    let config = bytes.slice(bytes.len() - lengths.config..);
    Some((SnapshotHeader { cluster_id, position, epochs, config }, crc))
}

/// The header of a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ChunkHeader {
    /// The checksum of the rest of the chunk, including its content.
    pub(crate) crc: u32,
    /// The checksum of the snapshot's header.
    pub(crate) header_crc: u32,
    pub(crate) index: u32,
    pub(crate) bytes: u32,
}

/// The kind of the next part of a snapshot.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Tag {
    Chunk,
    Footer,
    Unknown,
}

impl Tag {
    pub(crate) fn of(bytes: &[u8]) -> Tag {
        match bytes.first_chunk().map(|tag| u32::from_le_bytes(*tag)) {
            Some(CHUNK_TAG) => Tag::Chunk,
            Some(FOOTER_TAG) => Tag::Footer,
            _ => Tag::Unknown,
        }
    }
}

impl ChunkHeader {
    /// Returns the encoded header of a chunk, and the checksum of header and content.
    pub(crate) fn encode(header_crc: u32, index: u32, content: &[u8]) -> ([u8; CHUNK_HEADER_BYTES], u32) {
        assert!(content.len() <= CHUNK_BYTES_MAX, "chunk of {} bytes", content.len());
        let mut bytes = [0; CHUNK_HEADER_BYTES];
        FieldWriter::at(&mut bytes, 8).u32(header_crc).u32(index).u32(content.len() as u32);
        let crc = crc32c_parts([&bytes[8..], content].into_iter());
        FieldWriter::at(&mut bytes, 0).u32(CHUNK_TAG).u32(crc);
        (bytes, crc)
    }

    pub(crate) fn decode(bytes: &[u8]) -> Option<ChunkHeader> {
        let mut fields = FieldReader::from(bytes.get(..CHUNK_HEADER_BYTES)?);
        let tag = fields.u32();
        let header =
            ChunkHeader { crc: fields.u32(), header_crc: fields.u32(), index: fields.u32(), bytes: fields.u32() };
        (tag == CHUNK_TAG && header.bytes as usize <= CHUNK_BYTES_MAX).then_some(header)
    }

    pub(crate) fn matches_checksum(&self, content: &[u8]) -> bool {
        let (_, crc) = ChunkHeader::encode(self.header_crc, self.index, content);
        crc == self.crc
    }
}

/// The totals of the chunks, which the footer repeats.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Totals {
    /// The checksum of the snapshot's header.
    pub(crate) header_crc: u32,
    /// The number of chunks.
    pub(crate) chunks: u32,
    pub(crate) bytes: u64,
    /// The checksum of the chunks' checksums.
    pub(crate) crc: u32,
}

impl Totals {
    pub(crate) fn add(&mut self, content: &[u8], crc: u32) {
        self.chunks = self.chunks.checked_add(1).expect("four billion chunks are more than a file can hold");
        self.bytes += content.len() as u64;
        self.crc = crc32c_parts([&self.crc.to_le_bytes()[..], &crc.to_le_bytes()].into_iter());
    }
}

pub(crate) fn encode_footer(totals: &Totals, footer: &SnapshotFooter) -> [u8; FOOTER_BYTES] {
    let mut bytes = [0; FOOTER_BYTES];
    let fields = FieldWriter::at(&mut bytes, 8)
        .u32(totals.header_crc)
        .u32(totals.chunks)
        .u64(totals.bytes)
        .u32(totals.crc)
        .u128(footer.digest);
    footer.counts.iter().fold(fields, |fields, count| fields.u64(*count));
    let crc = crc32c(&bytes[8..]);
    FieldWriter::at(&mut bytes, 0).u32(FOOTER_TAG).u32(crc);
    bytes
}

pub(crate) fn decode_footer(bytes: &[u8]) -> Option<(Totals, SnapshotFooter)> {
    let bytes = bytes.get(..FOOTER_BYTES)?;
    let mut fields = FieldReader::from(bytes);
    if fields.u32() != FOOTER_TAG || fields.u32() != crc32c(&bytes[8..]) {
        return None;
    }
    let totals = Totals { header_crc: fields.u32(), chunks: fields.u32(), bytes: fields.u64(), crc: fields.u32() };
    let digest = fields.u128();
    Some((totals, SnapshotFooter { digest, counts: std::array::from_fn(|_| fields.u64()) }))
}
