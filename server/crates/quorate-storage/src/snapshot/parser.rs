//! `SnapshotParser`: parses a snapshot file that arrives in pieces of any size, from a connection, a pipe or a copy of
//! the file. Every part is verified before it is returned, as by [`super::SnapshotReader`] for files of the data
//! directory.

use bytes::{Buf, Bytes, BytesMut};

use super::format::{
    CHUNK_HEADER_BYTES, ChunkHeader, FOOTER_BYTES, HEADER_BYTES, Tag, Totals, decode_footer, decode_header,
    decode_lengths,
};
use super::{SnapshotFooter, SnapshotHeader};

/// A part of a snapshot, in the order of the file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SnapshotPart {
    /// Comes first.
    Header(SnapshotHeader),
    Chunk(Bytes),
    /// Comes last: the snapshot is complete.
    Footer(SnapshotFooter),
}

/// Why a file is not a valid snapshot.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("damaged at offset {offset}: {reason}")]
pub struct Damage {
    /// The offset in the file at which the damage was noticed.
    pub offset: u64,
    pub reason: &'static str,
}

/// Takes pieces of a file, and returns the parts of a snapshot.
#[derive(Debug, Default)]
pub struct SnapshotParser {
    /// The bytes that were pushed and not yet returned: never more than a part and a piece.
    bytes: BytesMut,
    /// The offset of `bytes` in the file.
    offset: u64,
    totals: Totals,
    state: State,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum State {
    #[default]
    Header,
    Content,
    /// The footer was returned: the file ends there.
    End,
}

impl SnapshotParser {
    /// Adds the next piece of the file. Then [`SnapshotParser::next`] has to be called until it returns `None`.
    pub fn push(&mut self, piece: &[u8]) {
        self.bytes.extend_from_slice(piece);
    }

    /// Returns the next part, if all of it was pushed.
    ///
    /// # Errors
    /// [`Damage`]; the parser cannot continue.
    #[expect(clippy::should_implement_trait, reason = "`None` is not the end: it means that more bytes are needed")]
    pub fn next(&mut self) -> Result<Option<SnapshotPart>, Damage> {
        match self.state {
            State::Header => self.parse_header(),
            State::Content => match Tag::of(&self.bytes) {
                // The tag itself is not complete yet.
                _ if self.bytes.len() < 4 => Ok(None),
                Tag::Chunk => self.parse_chunk(),
                Tag::Footer => self.parse_footer(),
                Tag::Unknown => Err(self.damage("neither a chunk nor the footer begins here")),
            },
            State::End if self.bytes.is_empty() => Ok(None),
            State::End => Err(self.damage("unexpected data after the end")),
        }
    }

    /// Checks that the snapshot is complete, after the last piece.
    ///
    /// # Errors
    /// [`Damage`] if it is not.
    pub fn finish(&self) -> Result<(), Damage> {
        match self.state {
            State::End if self.bytes.is_empty() => Ok(()),
            State::End => Err(self.damage("unexpected data after the end")),
            State::Header | State::Content => {
                let offset = self.offset + self.bytes.len() as u64;
                Err(Damage { offset, reason: "unexpected end of data" })
            }
        }
    }

    /// The offset in the file after the last part that was returned.
    #[must_use]
    pub fn offset(&self) -> u64 {
        self.offset
    }

    fn parse_header(&mut self) -> Result<Option<SnapshotPart>, Damage> {
        if self.bytes.len() < HEADER_BYTES {
            return Ok(None);
        }
        let lengths =
            decode_lengths(&self.bytes).ok_or_else(|| self.damage("no snapshot of a known format begins here"))?;
        let len = HEADER_BYTES + lengths.body_bytes();
        if self.bytes.len() < len {
            return Ok(None);
        }
        let damage = self.damage("the header does not match its checksum");
        let (header, header_crc) = decode_header(&self.take(len)).ok_or(damage)?;
        self.totals.header_crc = header_crc;
        self.state = State::Content;
        Ok(Some(SnapshotPart::Header(header)))
    }

    fn parse_chunk(&mut self) -> Result<Option<SnapshotPart>, Damage> {
        if self.bytes.len() < CHUNK_HEADER_BYTES {
            return Ok(None);
        }
        let header = ChunkHeader::decode(&self.bytes)
            .filter(|header| (header.header_crc, header.index) == (self.totals.header_crc, self.totals.chunks))
            .ok_or_else(|| self.damage("the chunk is out of order, or belongs to another snapshot"))?;
        if self.bytes.len() < CHUNK_HEADER_BYTES + header.bytes as usize {
            return Ok(None);
        }
        let damage = self.damage("the chunk does not match its checksum");
        let content = self.take(CHUNK_HEADER_BYTES + header.bytes as usize).split_off(CHUNK_HEADER_BYTES);
        if !header.matches_checksum(&content) {
            return Err(damage);
        }
        self.totals.add(&content, header.crc);
        Ok(Some(SnapshotPart::Chunk(content)))
    }

    fn parse_footer(&mut self) -> Result<Option<SnapshotPart>, Damage> {
        if self.bytes.len() < FOOTER_BYTES {
            return Ok(None);
        }
        let (totals, footer) =
            decode_footer(&self.bytes).ok_or_else(|| self.damage("the footer does not match its checksum"))?;
        if totals != self.totals {
            return Err(self.damage("the footer does not match the content"));
        }
        self.take(FOOTER_BYTES);
        self.state = State::End;
        Ok(Some(SnapshotPart::Footer(footer)))
    }

    fn take(&mut self, len: usize) -> Bytes {
        self.offset += len as u64;
        if self.bytes.len() == len {
            return self.bytes.split().freeze();
        }
        // A copy, so that the returned part keeps no more memory than it needs.
        let taken = Bytes::copy_from_slice(&self.bytes[..len]);
        self.bytes.advance(len);
        taken
    }

    fn damage(&self, reason: &'static str) -> Damage {
        Damage { offset: self.offset, reason }
    }
}
