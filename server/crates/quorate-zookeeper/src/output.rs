//! `Output`: a batch of encoded replies, with gaps for the large values and lists that they only refer to.

use bytes::{BufMut, Bytes, BytesMut};
use quorate_jute::frame::LENGTH_BYTES;
use quorate_jute::writer::Put;
use quorate_net::flow::CHUNK_BYTES;
use quorate_types::{Names, SHARED_VALUE_BYTES};

#[derive(Default)]
pub(super) struct Output {
    pub(super) encoded: BytesMut,
    /// Each with its offset in `encoded`.
    pub(super) gaps: Vec<(usize, Part)>,
}

/// Consecutive bytes for the client. Never empty.
pub(super) enum Part {
    Bytes(Bytes),
    Names(NamePieces),
}

/// The rest of a list of names, which is encoded as the client takes it.
pub(super) struct NamePieces {
    names: Names,
    /// The next byte: an index of [`Names::parts`], and an offset in that part.
    next: (usize, usize),
    left_bytes: usize,
}

impl Output {
    pub(super) fn is_empty(&self) -> bool {
        self.encoded.is_empty()
    }

    pub(super) fn clear(&mut self) {
        self.encoded.clear();
        self.gaps.clear();
    }

    /// Appends the message that `encode` writes, after its length. Returns the size of both.
    pub(super) fn put_frame(&mut self, encode: impl FnOnce(&mut Output)) -> usize {
        let begin = self.encoded.len();
        let first_gap = self.gaps.len();
        self.encoded.put_i32(0);
        encode(self);
        let gap_bytes: usize = self.gaps[first_gap..].iter().map(|(_, part)| part.len()).sum();
        let bytes = self.encoded.len() - begin + gap_bytes;
        (&mut self.encoded[begin..]).put_i32((bytes - LENGTH_BYTES) as i32);
        bytes
    }

    pub(super) fn put_value(&mut self, value: Option<Bytes>) {
        match value {
            Some(value) if value.len() >= SHARED_VALUE_BYTES => {
                self.encoded.put_count(Some(value.len()));
                self.gaps.push((self.encoded.len(), Part::Bytes(value)));
            }
            value => self.encoded.put_buffer(value.as_deref()),
        }
    }

    pub(super) fn put_names(&mut self, names: Names) {
        self.encoded.put_count(Some(names.len()));
        if names.bytes() <= CHUNK_BYTES {
            for name in names.iter() {
                self.encoded.put_text(name.into());
            }
            return;
        }
        let separators = names.len() - 1;
        let left_bytes = names.bytes() - separators + names.len() * LENGTH_BYTES;
        self.gaps.push((self.encoded.len(), Part::Names(NamePieces { names, next: (0, 0), left_bytes })));
    }
}

impl Part {
    pub(super) fn len(&self) -> usize {
        match self {
            Part::Bytes(bytes) => bytes.len(),
            Part::Names(names) => names.left_bytes,
        }
    }
}

impl NamePieces {
    /// Encodes at most [`CHUNK_BYTES`]. A chunk can end within a name, which may be much longer than that.
    pub(super) fn next_chunk(&mut self) -> Bytes {
        let mut chunk = BytesMut::with_capacity(CHUNK_BYTES);
        let (index, offset) = &mut self.next;
        'full: for part in self.names.parts().skip(*index).map(str::as_bytes) {
            for name in part[*offset..].split(|byte| *byte == b'/') {
                if chunk.len() + LENGTH_BYTES >= CHUNK_BYTES {
                    break 'full;
                }
                if matches!(part[..*offset], [] | [.., b'/']) {
                    chunk.put_count(Some(name.len()));
                }
                let taken = name.len().min(CHUNK_BYTES - chunk.len());
                chunk.extend_from_slice(&name[..taken]);
                *offset += taken;
                if taken < name.len() {
                    break 'full;
                }
                *offset += 1;
            }
            *index += 1;
            *offset = 0;
        }
        self.left_bytes -= chunk.len();
        chunk.freeze()
    }
}
