//! `Reader`: decodes the primitives of a record (`org.apache.jute.BinaryInputArchive`).

use alloc::vec::Vec;
use core::fmt;

use crate::Text;

/// The undecoded rest of a record.
#[derive(Clone, Debug)]
pub struct Reader<'a> {
    rest: &'a [u8],
}

/// Why a record cannot be decoded.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DecodeError {
    /// The record ends too early, or a length exceeds it.
    Truncated,
    /// A length is negative. Only -1 is valid, for null, and only where null is allowed.
    Length(i32),
    /// The number of an operation that is unknown, or not allowed in a multi or in the log.
    Operation(i32),
}

impl<'a> Reader<'a> {
    #[must_use]
    pub fn new(record: &'a [u8]) -> Reader<'a> {
        Reader { rest: record }
    }

    /// The undecoded bytes. ZooKeeper ignores those after the last field of a message.
    #[must_use]
    pub fn rest(&self) -> &'a [u8] {
        self.rest
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], DecodeError> {
        let (array, rest) = self.rest.split_first_chunk().ok_or(DecodeError::Truncated)?;
        self.rest = rest;
        Ok(*array)
    }

    pub fn u8(&mut self) -> Result<u8, DecodeError> {
        self.array().map(|[byte]| byte)
    }

    /// Any byte except 0 is true.
    pub fn bool(&mut self) -> Result<bool, DecodeError> {
        self.u8().map(|byte| byte != 0)
    }

    pub fn i32(&mut self) -> Result<i32, DecodeError> {
        self.array().map(i32::from_be_bytes)
    }

    pub fn i64(&mut self) -> Result<i64, DecodeError> {
        self.array().map(i64::from_be_bytes)
    }

    /// Reads a Java `long` that is unsigned in Quorate, such as a zxid.
    pub fn u64(&mut self) -> Result<u64, DecodeError> {
        self.array().map(u64::from_be_bytes)
    }

    /// Reads a length, then that many bytes. `None` is null, which differs from empty.
    pub fn buffer(&mut self) -> Result<Option<&'a [u8]>, DecodeError> {
        let Some(length) = self.length()? else { return Ok(None) };
        let (buffer, rest) = self.rest.split_at_checked(length).ok_or(DecodeError::Truncated)?;
        self.rest = rest;
        Ok(Some(buffer))
    }

    pub fn text(&mut self) -> Result<Text<'a>, DecodeError> {
        self.buffer().map(Text)
    }

    /// Reads a count, then that many elements. `None` is null. `bytes_min` is the minimum length of an element: a count
    /// that the rest of the record cannot hold is rejected before memory is allocated for the elements.
    pub fn vec<T>(
        &mut self,
        bytes_min: usize,
        mut element: impl FnMut(&mut Reader<'a>) -> Result<T, DecodeError>,
    ) -> Result<Option<Vec<T>>, DecodeError> {
        let Some(count) = self.length()? else { return Ok(None) };
        if count > self.rest.len() / bytes_min {
            return Err(DecodeError::Truncated);
        }
        (0..count).map(|_| element(self)).collect::<Result<Vec<T>, _>>().map(Some)
    }

    fn length(&mut self) -> Result<Option<usize>, DecodeError> {
        match self.i32()? {
            -1 => Ok(None),
            length => usize::try_from(length).map(Some).map_err(|_| DecodeError::Length(length)),
        }
    }
}

impl fmt::Display for DecodeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DecodeError::Truncated => f.write_str("the record ends too early"),
            DecodeError::Length(length) => write!(f, "invalid length {length}"),
            DecodeError::Operation(number) => write!(f, "operation {number} is unknown or not allowed here"),
        }
    }
}

impl core::error::Error for DecodeError {}
