//! `SnapshotFramer`: encodes a snapshot file, to be written anywhere.

use bytes::Bytes;

use super::format::{CHUNK_HEADER_BYTES, ChunkHeader, FOOTER_BYTES, Totals, encode_footer, encode_header};
use super::{SnapshotFooter, SnapshotHeader};

/// Returns the bytes around the content of a snapshot. [`super::SnapshotParser`] decodes the result.
#[derive(Debug)]
pub struct SnapshotFramer {
    totals: Totals,
}

impl SnapshotFramer {
    /// Begins a file, and returns its first bytes.
    ///
    /// # Panics
    /// If the header exceeds [`super::EPOCHS_MAX`] or [`super::CONFIG_BYTES_MAX`].
    #[must_use]
    pub fn begin(header: &SnapshotHeader) -> (SnapshotFramer, Bytes) {
        let (block, header_crc) = encode_header(header);
        (SnapshotFramer { totals: Totals { header_crc, ..Totals::default() } }, block)
    }

    /// The bytes before the next chunk of the content.
    ///
    /// # Panics
    /// If the chunk is longer than [`super::CHUNK_BYTES_MAX`].
    pub fn chunk_header(&mut self, content: &[u8]) -> [u8; CHUNK_HEADER_BYTES] {
        let (header, crc) = ChunkHeader::encode(self.totals.header_crc, self.totals.chunks, content);
        self.totals.add(content, crc);
        header
    }

    /// The last bytes of the file.
    #[must_use]
    pub fn end(&self, footer: &SnapshotFooter) -> [u8; FOOTER_BYTES] {
        encode_footer(&self.totals, footer)
    }

    pub(super) fn totals(&self) -> &Totals {
        &self.totals
    }
}
