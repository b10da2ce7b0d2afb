//! `SnapshotReader`: reads the chunks of a snapshot, and verifies each one before it is returned.

use bytes::{Bytes, BytesMut};
use quorate_types::{ClusterId, Zxid};

use super::format::{
    CHUNK_HEADER_BYTES, ChunkHeader, FOOTER_BYTES, HEADER_BYTES, Tag, Totals, decode_footer, decode_header,
    decode_lengths,
};
use super::{SnapshotError, SnapshotFooter, SnapshotHeader, file_len};
use crate::DiskFile;
use crate::error::{Corruption, During};

/// Reads one snapshot. Every returned chunk is valid. The snapshot is complete if [`SnapshotReader::next_chunk`]
/// returns `None`.
pub struct SnapshotReader<F> {
    file: F,
    path: String,
    file_bytes: u64,
    header: SnapshotHeader,
    offset: u64,
    totals: Totals,
    /// `totals` lacks the first chunks.
    has_skipped: bool,
    footer: Option<SnapshotFooter>,
}

impl<F: DiskFile> SnapshotReader<F> {
    pub(crate) fn open(file: F, path: String) -> Result<SnapshotReader<F>, SnapshotError> {
        let file_bytes = file_len(&file, &path)?;
        let damaged = || corrupt(&path, 0, Zxid::ZERO, "the header is not readable");
        let fixed_part = read_exactly(&file, &path, 0, HEADER_BYTES)?;
        let lengths = decode_lengths(&fixed_part).ok_or_else(damaged)?;
        let header_bytes = read_exactly(&file, &path, 0, HEADER_BYTES + lengths.body_bytes())?;
        let (header, header_crc) = decode_header(&header_bytes).ok_or_else(damaged)?;
        let offset = header_bytes.len() as u64;
        let totals = Totals { header_crc, ..Totals::default() };
        Ok(SnapshotReader { file, path, file_bytes, header, offset, totals, has_skipped: false, footer: None })
    }

    pub(crate) fn check_identity(&self, cluster_id: ClusterId, zxid: Zxid) -> Result<(), SnapshotError> {
        let found_id = self.header.cluster_id;
        let found_zxid = self.header.position.zxid;
        if (found_id, found_zxid) == (cluster_id, zxid) {
            return Ok(());
        }
        let reason = format!(
            "the header has ensemble {found_id} and zxid {found_zxid}, expected ensemble {cluster_id} and zxid {zxid}"
        );
        Err(corrupt(&self.path, 0, Zxid::ZERO, reason))
    }

    /// The footer, before the content was compared with it.
    pub(crate) fn read_footer_ahead(&self) -> Result<(Totals, SnapshotFooter), SnapshotError> {
        let offset = self.file_bytes.saturating_sub(FOOTER_BYTES as u64);
        let footer = decode_footer(&read_exactly(&self.file, &self.path, offset, FOOTER_BYTES)?);
        footer.ok_or_else(|| self.corrupt("the footer is not readable"))
    }

    /// The checksum of all chunks, according to the footer. It identifies the file.
    ///
    /// # Errors
    /// [`SnapshotError::Corrupt`] if the footer differs from what was written.
    pub fn checksum(&self) -> Result<u32, SnapshotError> {
        Ok(self.read_footer_ahead()?.0.crc)
    }

    /// Continues at an offset of the file, for a copy that has the bytes before it. Only that copy can be compared with
    /// [`SnapshotReader::checksum`] then. Returns `false` if neither a chunk nor the footer begins at the offset.
    ///
    /// # Errors
    /// The file cannot be read.
    pub fn skip_to(&mut self, offset: u64) -> Result<bool, SnapshotError> {
        if self.file_bytes.checked_sub(offset) != Some(FOOTER_BYTES as u64) {
            let beginning = read_up_to(&self.file, &self.path, offset.min(self.file_bytes), CHUNK_HEADER_BYTES)?;
            match ChunkHeader::decode(&beginning) {
                Some(chunk) if chunk.header_crc == self.totals.header_crc => self.totals.chunks = chunk.index,
                Some(_) | None => return Ok(false),
            }
        }
        self.offset = offset;
        self.has_skipped = true;
        Ok(true)
    }

    /// The offset of the next chunk in the file.
    pub(crate) fn offset(&self) -> u64 {
        self.offset
    }

    pub(crate) fn totals(&self) -> &Totals {
        &self.totals
    }

    #[must_use]
    pub fn header(&self) -> &SnapshotHeader {
        &self.header
    }

    #[must_use]
    pub fn file_bytes(&self) -> u64 {
        self.file_bytes
    }

    /// `None` until [`SnapshotReader::next_chunk`] has returned `None`.
    #[must_use]
    pub fn footer(&self) -> Option<&SnapshotFooter> {
        self.footer.as_ref()
    }

    /// Returns the next chunk; `None` after the last chunk.
    ///
    /// # Errors
    /// [`SnapshotError::Corrupt`] if the file differs from what was written.
    pub fn next_chunk(&mut self) -> Result<Option<Bytes>, SnapshotError> {
        if self.footer.is_some() {
            return Ok(None);
        }
        let beginning = read_up_to(&self.file, &self.path, self.offset, FOOTER_BYTES)?;
        match Tag::of(&beginning) {
            Tag::Chunk => self.read_chunk(&beginning).map(Some),
            Tag::Footer => self.read_footer(&beginning).map(|()| None),
            Tag::Unknown => Err(self.corrupt("neither a chunk nor the footer begins here")),
        }
    }

    /// Reads and verifies the rest of the file.
    ///
    /// # Errors
    /// [`SnapshotError::Corrupt`] if the file differs from what was written.
    pub fn read_to_end(mut self) -> Result<SnapshotFooter, SnapshotError> {
        while self.next_chunk()?.is_some() {}
        Ok(self.footer.expect("the footer was read before the end was reported"))
    }

    /// Reads the chunk that begins with these bytes.
    fn read_chunk(&mut self, beginning: &[u8]) -> Result<Bytes, SnapshotError> {
        let header = ChunkHeader::decode(beginning)
            .filter(|header| (header.header_crc, header.index) == (self.totals.header_crc, self.totals.chunks))
            .ok_or_else(|| self.corrupt("the chunk is out of order, or belongs to another snapshot"))?;
        let content =
            read_up_to(&self.file, &self.path, self.offset + CHUNK_HEADER_BYTES as u64, header.bytes as usize)?;
        if content.len() != header.bytes as usize || !header.matches_checksum(&content) {
            return Err(self.corrupt("the chunk does not match its checksum"));
        }
        self.offset += (CHUNK_HEADER_BYTES + content.len()) as u64;
        self.totals.add(&content, header.crc);
        Ok(content)
    }

    fn read_footer(&mut self, bytes: &[u8]) -> Result<(), SnapshotError> {
        let Some((totals, footer)) = decode_footer(bytes) else {
            return Err(self.corrupt("the footer does not match its checksum"));
        };
        if totals != self.totals && !self.has_skipped || self.offset + FOOTER_BYTES as u64 != self.file_bytes {
            return Err(self.corrupt("the footer does not match the content"));
        }
        self.footer = Some(footer);
        Ok(())
    }

    pub(super) fn corrupt(&self, reason: &str) -> SnapshotError {
        corrupt(&self.path, self.offset, self.header.position.zxid, reason)
    }
}

fn corrupt(path: &str, offset: u64, after: Zxid, reason: impl Into<String>) -> SnapshotError {
    SnapshotError::Corrupt(Corruption { file: path.to_owned(), offset, batch: None, after, reason: reason.into() })
}

fn read_up_to<F: DiskFile>(file: &F, path: &str, offset: u64, len: usize) -> Result<Bytes, SnapshotError> {
    let mut bytes = BytesMut::zeroed(len);
    let read = file.read_at(&mut bytes, offset).during("read", path)?;
    bytes.truncate(read);
    Ok(bytes.freeze())
}

fn read_exactly<F: DiskFile>(file: &F, path: &str, offset: u64, len: usize) -> Result<Bytes, SnapshotError> {
    let bytes = read_up_to(file, path, offset, len)?;
    if bytes.len() == len { Ok(bytes) } else { Err(corrupt(path, offset, Zxid::ZERO, "the file is too short")) }
}
