//! `Pieces`: bytes to be sent, in few pieces. Large byte strings are shared, not copied.

use std::collections::VecDeque;
use std::io::IoSlice;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::{Buf, Bytes, BytesMut};

/// Minimum size of a shared piece. Copying fewer bytes costs less than one more piece in a write.
const SHARED_BYTES_MIN: usize = 16 * 1024;

/// Number of bytes of a call that are queued, but not written to the socket.
#[derive(Clone, Debug, Default)]
pub(crate) struct Unsent(Arc<AtomicUsize>);

impl Unsent {
    pub(crate) fn bytes(&self) -> usize {
        self.0.load(Ordering::Relaxed)
    }
}

#[derive(Debug, Default)]
pub(crate) struct PiecesMut {
    pieces: VecDeque<Bytes>,
    pieces_bytes: usize,
    /// The bytes after `pieces`.
    open: BytesMut,
}

impl PiecesMut {
    pub(crate) fn len(&self) -> usize {
        self.pieces_bytes + self.open.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the buffer for small fields.
    pub(super) fn buffer(&mut self) -> &mut BytesMut {
        &mut self.open
    }

    /// Appends bytes. Copies them if they are few, otherwise shares them.
    pub(crate) fn put(&mut self, bytes: &Bytes) {
        if bytes.len() < SHARED_BYTES_MIN {
            self.open.extend_from_slice(bytes);
        } else {
            self.close_piece();
            self.push(bytes.clone());
        }
    }

    /// Takes all bytes, and counts them in `unsent` until they are sent.
    pub(crate) fn take(&mut self, unsent: &Unsent) -> Pieces {
        self.close_piece();
        let bytes = std::mem::take(&mut self.pieces_bytes);
        unsent.0.fetch_add(bytes, Ordering::Relaxed);
        Pieces { pieces: std::mem::take(&mut self.pieces), bytes, unsent: unsent.clone() }
    }

    fn close_piece(&mut self) {
        if !self.open.is_empty() {
            let piece = self.open.split().freeze();
            self.push(piece);
        }
    }

    fn push(&mut self, piece: Bytes) {
        self.pieces_bytes += piece.len();
        self.pieces.push_back(piece);
    }
}

/// Bytes to be sent. No piece is empty.
#[derive(Debug)]
pub(crate) struct Pieces {
    pieces: VecDeque<Bytes>,
    /// Total size of the pieces.
    bytes: usize,
    unsent: Unsent,
}

impl Buf for Pieces {
    fn remaining(&self) -> usize {
        self.bytes
    }

    fn chunk(&self) -> &[u8] {
        self.pieces.front().map_or(&[], |piece| piece)
    }

    fn chunks_vectored<'a>(&'a self, into: &mut [IoSlice<'a>]) -> usize {
        let slices = into.iter_mut().zip(&self.pieces);
        slices.map(|(slice, piece)| *slice = IoSlice::new(piece)).count()
    }

    fn advance(&mut self, mut count: usize) {
        assert!(count <= self.bytes, "{count} bytes of {}", self.bytes);
        self.bytes -= count;
        self.unsent.0.fetch_sub(count, Ordering::Relaxed);
        while let Some(piece) = self.pieces.front_mut() {
            if count < piece.len() {
                piece.advance(count);
                return;
            }
            count -= piece.len();
            self.pieces.pop_front();
        }
    }
}

impl Drop for Pieces {
    fn drop(&mut self) {
        self.unsent.0.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pieces_share_large_parts_and_count_unsent_bytes() {
        let unsent = Unsent::default();
        let large = Bytes::from(vec![7; SHARED_BYTES_MIN]);
        let mut buffer = PiecesMut::default();
        buffer.put(&Bytes::from_static(b"abc"));
        buffer.put(&large);
        buffer.put(&Bytes::from_static(b"de"));
        buffer.put(&Bytes::from_static(b"f"));
        assert_eq!(buffer.len(), SHARED_BYTES_MIN + 6);
        let mut pieces = buffer.take(&unsent);
        assert!(buffer.is_empty());
        assert_eq!(unsent.bytes(), SHARED_BYTES_MIN + 6);

        let mut slices = [IoSlice::new(&[]); 8];
        assert_eq!(pieces.chunks_vectored(&mut slices), 3);
        assert_eq!(slices[1].as_ptr(), large.as_ptr(), "the large piece was copied");
        let mut first = [0; 5];
        pieces.copy_to_slice(&mut first);
        assert_eq!(&first, b"abc\x07\x07");
        pieces.advance(SHARED_BYTES_MIN - 2);
        assert_eq!((pieces.chunk(), unsent.bytes()), (&b"def"[..], 3));
        drop(pieces);
        assert_eq!(unsent.bytes(), 0);
    }
}
