//! Frames: each message is preceded by its length, four bytes in big-endian order.

use core::fmt;

use bytes::{Buf, BufMut, Bytes, BytesMut};

pub const LENGTH_BYTES: usize = 4;

/// The length of the longest message that ZooKeeper accepts by default (`jute.maxbuffer`).
pub const BYTES_MAX: usize = 0xf_ffff;

/// An invalid length of a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BadLength(pub i32);

impl fmt::Display for BadLength {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid message length {}", self.0)
    }
}

impl core::error::Error for BadLength {}

/// The length of the message at the beginning of `received`, if the length has arrived.
///
/// # Errors
/// [`BadLength`] if the length is negative or exceeds `bytes_max`.
pub fn length(received: &[u8], bytes_max: usize) -> Result<Option<usize>, BadLength> {
    let Some(length) = received.first_chunk().copied().map(i32::from_be_bytes) else { return Ok(None) };
    usize::try_from(length).ok().filter(|length| *length <= bytes_max).map(Some).ok_or(BadLength(length))
}

/// Removes the next message from the received bytes, once all of it has arrived.
///
/// # Errors
/// [`BadLength`]: the following bytes cannot be decoded either.
pub fn take(received: &mut BytesMut, bytes_max: usize) -> Result<Option<Bytes>, BadLength> {
    let Some(length) = length(received, bytes_max)? else { return Ok(None) };
    if received.len() - LENGTH_BYTES < length {
        return Ok(None);
    }
    received.advance(LENGTH_BYTES);
    Ok(Some(received.split_to(length).freeze()))
}

/// Appends the message that `encode` writes, after its length.
pub fn put(out: &mut BytesMut, encode: impl FnOnce(&mut BytesMut)) {
    let begin = out.len();
    out.put_i32(0);
    encode(out);
    let length = (out.len() - begin - LENGTH_BYTES) as i32;
    out[begin..begin + LENGTH_BYTES].copy_from_slice(&length.to_be_bytes());
}
