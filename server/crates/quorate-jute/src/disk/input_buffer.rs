//! `InputBuffer`: the bytes of a file that were read and are not decoded yet, and the checksum of all decoded bytes.

use alloc::vec::Vec;

use simd_adler32::Adler32;

use super::{Damage, DamageKind, RECORD_BYTES_MAX};
use crate::{DecodeError, Reader};

pub(super) struct InputBuffer {
    bytes: Vec<u8>,
    /// The number of decoded bytes in `bytes`, which the next [`InputBuffer::push`] removes.
    decoded: usize,
    /// The offset of `bytes` in the file.
    begin: u64,
    /// The checksum of all bytes of the file before the first undecoded one.
    checksum: Adler32,
}

impl InputBuffer {
    pub(super) fn new() -> InputBuffer {
        InputBuffer { bytes: Vec::new(), decoded: 0, begin: 0, checksum: Adler32::new() }
    }

    pub(super) fn push(&mut self, piece: &[u8]) {
        self.bytes.drain(..self.decoded);
        self.begin += self.decoded as u64;
        self.decoded = 0;
        self.bytes.extend_from_slice(piece);
    }

    /// The bytes that are not decoded yet.
    pub(super) fn rest(&self) -> &[u8] {
        &self.bytes[self.decoded..]
    }

    /// The offset of the next undecoded byte in the file.
    pub(super) fn offset(&self) -> u64 {
        self.begin + self.decoded as u64
    }

    /// The checksum of all bytes before [`InputBuffer::offset`].
    pub(super) fn checksum(&self) -> u32 {
        self.checksum.finish()
    }

    /// Decodes the next value without consuming it; `None` until all of it has arrived.
    pub(super) fn peek<'a, T>(
        &'a self,
        decode: impl FnOnce(&mut Reader<'a>) -> Result<T, DecodeError>,
    ) -> Result<Option<T>, Damage> {
        read(self.rest(), self.offset(), decode).map(|read| read.map(|(value, _)| value))
    }

    /// Decodes the next value; `None` until all of it has arrived.
    pub(super) fn take<'a, T>(
        &'a mut self,
        decode: impl FnOnce(&mut Reader<'a>) -> Result<T, DecodeError>,
    ) -> Result<Option<T>, Damage> {
        let offset = self.offset();
        let InputBuffer { bytes, decoded, checksum, .. } = self;
        let rest = &bytes[*decoded..];
        let Some((value, length)) = read(rest, offset, decode)? else { return Ok(None) };
        checksum.write(&rest[..length]);
        *decoded += length;
        Ok(Some(value))
    }

    pub(super) fn damage(&self, kind: DamageKind) -> Damage {
        Damage { offset: self.offset(), kind }
    }
}

/// Decodes the value at the beginning of `bytes`. Returns it with its length.
fn read<'a, T>(
    bytes: &'a [u8],
    offset: u64,
    decode: impl FnOnce(&mut Reader<'a>) -> Result<T, DecodeError>,
) -> Result<Option<(T, usize)>, Damage> {
    let mut reader = Reader::new(bytes);
    match decode(&mut reader) {
        Ok(value) => Ok(Some((value, bytes.len() - reader.rest().len()))),
        Err(DecodeError::Truncated) if bytes.len() <= RECORD_BYTES_MAX => Ok(None),
        Err(DecodeError::Truncated) => Err(Damage { offset, kind: DamageKind::TooLong }),
        Err(error) => Err(Damage { offset, kind: DamageKind::Record(error) }),
    }
}
