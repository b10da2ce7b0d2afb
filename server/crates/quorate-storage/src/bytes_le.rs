//! Checksums, zeros, and little-endian fields at fixed offsets of a header.

/// CRC-32C, in hardware where available.
pub(crate) fn crc32c(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}

/// CRC-32C of adjacent parts.
pub(crate) fn crc32c_parts<'a>(parts: impl Iterator<Item = &'a [u8]>) -> u32 {
    let mut digest = crc_fast::Digest::new(crc_fast::CrcAlgorithm::Crc32Iscsi);
    for part in parts {
        digest.update(part);
    }
    u32::try_from(digest.finalize()).expect("a 32-bit checksum")
}

pub(crate) fn is_zero(bytes: &[u8]) -> bool {
    // Much faster than a loop over the bytes. Each start checks the whole unused part of a segment.
    bytes.chunks(512).all(|chunk| chunk == &[0; 512][..chunk.len()])
}

/// Writes the fields of a header one after the other into a zeroed block.
pub(crate) struct FieldWriter<'a> {
    block: &'a mut [u8],
    /// Where the next field begins.
    offset: usize,
}

impl<'a> FieldWriter<'a> {
    pub(crate) fn at(block: &'a mut [u8], offset: usize) -> FieldWriter<'a> {
        FieldWriter { block, offset }
    }

    pub(crate) fn bytes(mut self, field: &[u8]) -> Self {
        self.block[self.offset..self.offset + field.len()].copy_from_slice(field);
        self.offset += field.len();
        self
    }

    pub(crate) fn u8(self, field: u8) -> Self {
        self.bytes(&[field])
    }

    pub(crate) fn u32(self, field: u32) -> Self {
        self.bytes(&field.to_le_bytes())
    }

    pub(crate) fn u64(self, field: u64) -> Self {
        self.bytes(&field.to_le_bytes())
    }

    pub(crate) fn u128(self, field: u128) -> Self {
        self.bytes(&field.to_le_bytes())
    }
}

/// Reads the fields of a header whose length was checked before.
pub(crate) struct FieldReader<'a> {
    rest: &'a [u8],
}

impl<'a> FieldReader<'a> {
    pub(crate) fn from(rest: &'a [u8]) -> FieldReader<'a> {
        FieldReader { rest }
    }

    fn array<const N: usize>(&mut self) -> [u8; N] {
        let (field, rest) = self.rest.split_first_chunk().expect("the caller has checked the length of the header");
        self.rest = rest;
        *field
    }

    pub(crate) fn u8(&mut self) -> u8 {
        u8::from_le_bytes(self.array())
    }

    pub(crate) fn u32(&mut self) -> u32 {
        u32::from_le_bytes(self.array())
    }

    pub(crate) fn u64(&mut self) -> u64 {
        u64::from_le_bytes(self.array())
    }

    pub(crate) fn u128(&mut self) -> u128 {
        u128::from_le_bytes(self.array())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crc32c_matches_reference_value() {
        assert_eq!(crc32c(b"123456789"), 0xe306_9283);
        assert_eq!(crc32c_parts([&b"1234"[..], b"", b"56789"].into_iter()), 0xe306_9283);
        assert_eq!(crc32c(b""), crc32c_parts(std::iter::empty()));
    }
}
