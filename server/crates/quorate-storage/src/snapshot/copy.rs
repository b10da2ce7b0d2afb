//! `SnapshotCopy`: returns the bytes of a snapshot file, to copy it elsewhere.

use bytes::{Bytes, BytesMut};
use quorate_types::{ClusterId, Zxid};

use super::{SnapshotError, SnapshotFooter, SnapshotFramer, SnapshotHeader, SnapshotReader};
use crate::DiskFile;

/// Maximum length of a piece.
const PIECE_BYTES: usize = 256 * 1024;

/// Returns a snapshot file in pieces. Each chunk is verified before a part of it is returned. The file is complete and
/// valid if [`SnapshotCopy::next_piece`] returns `None`.
pub struct SnapshotCopy<F> {
    reader: SnapshotReader<F>,
    framer: SnapshotFramer,
    footer: SnapshotFooter,
    file_bytes: u64,
    /// Bytes that were not returned yet: at most one chunk and one piece.
    buffer: BytesMut,
    has_ended: bool,
}

impl<F: DiskFile> SnapshotCopy<F> {
    /// `change` receives the first chunk, and returns the chunk for the copy and the amount by which the digest of the
    /// state decreases.
    pub(crate) fn open(
        file: F,
        path: String,
        cluster_id: ClusterId,
        zxid: Zxid,
        change: impl FnOnce(Bytes) -> (Bytes, u128),
    ) -> Result<SnapshotCopy<F>, SnapshotError> {
        let mut reader = SnapshotReader::open(file, path)?;
        reader.check_identity(cluster_id, zxid)?;
        let (_, mut footer) = reader.read_footer_ahead()?;
        let mut file_bytes = reader.file_bytes();
        let (mut framer, beginning) = SnapshotFramer::begin(reader.header());
        let mut buffer = BytesMut::from(beginning);
        if let Some(chunk) = reader.next_chunk()? {
            let before = chunk.len();
            let (chunk, removed_digest) = change(chunk);
            file_bytes = file_bytes - before as u64 + chunk.len() as u64;
            footer.digest = footer.digest.wrapping_sub(removed_digest);
            add_chunk(&mut buffer, &mut framer, &chunk);
        }
        Ok(SnapshotCopy { reader, framer, footer, file_bytes, buffer, has_ended: false })
    }

    #[must_use]
    pub fn header(&self) -> &SnapshotHeader {
        self.reader.header()
    }

    #[must_use]
    pub fn footer(&self) -> &SnapshotFooter {
        &self.footer
    }

    /// The counts for the footer of the copy.
    pub fn counts_mut(&mut self) -> &mut [u64] {
        &mut self.footer.counts
    }

    /// Length of the copy.
    #[must_use]
    pub fn file_bytes(&self) -> u64 {
        self.file_bytes
    }

    /// Returns the next piece; `None` after the last piece.
    ///
    /// # Errors
    /// [`SnapshotError::Corrupt`] if the file differs from what was written.
    pub fn next_piece(&mut self) -> Result<Option<Bytes>, SnapshotError> {
        while self.buffer.len() < PIECE_BYTES && !self.has_ended {
            match self.reader.next_chunk()? {
                Some(chunk) => add_chunk(&mut self.buffer, &mut self.framer, &chunk),
                None => {
                    self.buffer.extend_from_slice(&self.framer.end(&self.footer));
                    self.has_ended = true;
                }
            }
        }
        let piece = self.buffer.split_to(self.buffer.len().min(PIECE_BYTES));
        Ok((!piece.is_empty()).then(|| piece.freeze()))
    }
}

fn add_chunk(buffer: &mut BytesMut, framer: &mut SnapshotFramer, chunk: &Bytes) {
    buffer.extend_from_slice(&framer.chunk_header(chunk));
    buffer.extend_from_slice(chunk);
}
