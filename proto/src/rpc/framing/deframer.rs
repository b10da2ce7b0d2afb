//! `Deframer`: splits received bytes into gRPC messages, for calls of clients and for calls between servers.
//!
//! Usually a message arrives in one HTTP/2 frame, and is returned without a copy. Otherwise its parts are joined in
//! memory of its own, so a deframer that waits for a message has none.

use std::fmt;

use bytes::{Buf as _, Bytes, BytesMut};

use super::PREFIX_BYTES;

/// The prefix of a message announces something that the receiver does not accept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PrefixError {
    TooLarge {
        bytes: usize,
        bytes_max: usize,
    },
    /// With the value of the flag.
    Compressed(u8),
}

#[derive(Debug)]
pub struct Deframer {
    bytes_max: usize,
    /// What has arrived, and is in no message yet.
    rest: Bytes,
    /// The beginning of a prefix or a message that arrives in several pieces.
    partial: BytesMut,
    /// Of the message whose prefix was read.
    length: Option<usize>,
}

impl Deframer {
    /// `bytes_max` is the maximum length of a message.
    pub fn new(bytes_max: usize) -> Deframer {
        Deframer { bytes_max, rest: Bytes::new(), partial: BytesMut::new(), length: None }
    }

    /// Sets the limit for the messages whose prefix was not read yet.
    pub fn set_bytes_max(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
    }

    /// Adds received bytes, after [`Deframer::next_message`] or [`Deframer::next_length`] has returned `None`.
    pub fn push(&mut self, data: Bytes) {
        assert!(self.rest.is_empty(), "{} unread bytes are left", self.rest.len());
        self.rest = data;
    }

    /// Returns the next message, or `None` if it is incomplete.
    pub fn next_message(&mut self) -> Result<Option<Bytes>, PrefixError> {
        let Some(length) = self.next_length()? else { return Ok(None) };
        let message = self.take(length);
        if message.is_some() {
            self.length = None;
        }
        Ok(message)
    }

    /// Returns the length of the next message without taking memory for it, or `None` if its prefix is incomplete.
    pub fn next_length(&mut self) -> Result<Option<usize>, PrefixError> {
        if self.length.is_none()
            && let Some(mut prefix) = self.take(PREFIX_BYTES)
        {
            let compression_flag = prefix.get_u8();
            if compression_flag != 0 {
                return Err(PrefixError::Compressed(compression_flag));
            }
            self.length = Some(check_length(prefix.get_u32() as usize, self.bytes_max)?);
        }
        Ok(self.length)
    }

    /// What was read of the next message and its prefix.
    pub fn begun_bytes(&self) -> usize {
        self.length.map_or(0, |_| PREFIX_BYTES) + self.partial.len()
    }

    /// Returns the next `count` bytes if they have arrived. They are copied only if they came in several pieces.
    fn take(&mut self, count: usize) -> Option<Bytes> {
        let missing = count - self.partial.len();
        let piece =
            if missing < self.rest.len() { self.rest.split_to(missing) } else { std::mem::take(&mut self.rest) };
        if piece.len() == count {
            return Some(piece);
        }
        if !piece.is_empty() {
            self.partial.reserve(missing);
            self.partial.extend_from_slice(&piece);
        }
        (self.partial.len() == count).then(|| std::mem::take(&mut self.partial).freeze())
    }
}

/// Returns the length of a message if it is within the limit.
pub fn check_length(bytes: usize, bytes_max: usize) -> Result<usize, PrefixError> {
    if bytes > bytes_max { Err(PrefixError::TooLarge { bytes, bytes_max }) } else { Ok(bytes) }
}

impl fmt::Display for PrefixError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            PrefixError::TooLarge { bytes, bytes_max } => {
                write!(f, "message of {bytes} bytes, more than the maximum of {bytes_max}")
            }
            PrefixError::Compressed(flag) => write!(f, "invalid compression flag {flag:#04x}"),
        }
    }
}

impl std::error::Error for PrefixError {}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rpc::framing::encode;

    #[test]
    fn messages_are_the_same_in_pieces_of_any_size() {
        let frames = ["", "a", "", "a longer message", "b"].map(|text| encode(&text.to_owned()));
        let all = frames.concat();
        let expected = frames.map(|frame| frame.slice(PREFIX_BYTES..));
        for piece_bytes in 1..=all.len() {
            let mut deframer = Deframer::new(100);
            let mut found = Vec::new();
            for piece in all.chunks(piece_bytes) {
                deframer.push(Bytes::copy_from_slice(piece));
                while let Some(message) = deframer.next_message().unwrap() {
                    found.push(message);
                }
            }
            assert_eq!(found, expected, "pieces of {piece_bytes}");
            assert_eq!((deframer.begun_bytes(), deframer.partial.capacity()), (0, 0));
        }
    }

    #[test]
    fn whole_message_is_not_copied() {
        let data = Bytes::from_static(b"\0\0\0\0\x05first\0\0\0\0\x06second");
        let mut deframer = Deframer::new(100);
        deframer.push(data.clone());
        assert_eq!(deframer.next_message().unwrap().unwrap().as_ptr(), data[5..].as_ptr());
        assert_eq!(deframer.next_message().unwrap().unwrap().as_ptr(), data[15..].as_ptr());
    }

    #[test]
    fn large_or_compressed_message_is_refused_by_its_prefix() {
        for (prefix, expected) in [
            ([0, 0, 0, 0, 101], PrefixError::TooLarge { bytes: 101, bytes_max: 100 }),
            ([0, 255, 255, 255, 255], PrefixError::TooLarge { bytes: u32::MAX as usize, bytes_max: 100 }),
            ([1, 0, 0, 0, 1], PrefixError::Compressed(1)),
        ] {
            for cut in 0..PREFIX_BYTES {
                let mut deframer = Deframer::new(100);
                deframer.push(Bytes::copy_from_slice(&prefix[..cut]));
                assert_eq!((deframer.next_message(), deframer.begun_bytes()), (Ok(None), cut));
                deframer.push(Bytes::copy_from_slice(&prefix[cut..]));
                assert_eq!(deframer.next_message(), Err(expected));
            }
        }
    }
}
