//! `Assembler`: splits received data into messages.
//!
//! Usually a message arrives in one HTTP/2 frame, and is returned without a copy. Otherwise its parts are joined.

use bytes::{Buf, Bytes, BytesMut};
use thiserror::Error;

/// Length of the prefix of every gRPC message: a compression flag, and the length of the message.
pub(super) const PREFIX_BYTES: usize = 5;

#[derive(Debug, Error, PartialEq)]
pub(crate) enum AssembleError {
    /// The announced length is above the limit.
    #[error("message of {bytes} bytes, more than the maximum of {bytes_max}")]
    TooLarge { bytes: usize, bytes_max: usize },
    /// The compression flag is set, which no server does.
    #[error("invalid compression flag {0:#04x}")]
    Compressed(u8),
}

#[derive(Debug)]
pub(crate) struct Assembler {
    /// The last received data, without the messages that were returned.
    arrived: Bytes,
    /// The start of an incomplete message. `arrived` is then empty.
    partial: BytesMut,
    /// A joined message. It comes before the messages in `arrived`.
    whole: Option<Bytes>,
    bytes_max: usize,
}

impl Assembler {
    /// `bytes_max` is the maximum size of a message.
    pub(crate) fn new(bytes_max: usize) -> Assembler {
        Assembler { arrived: Bytes::new(), partial: BytesMut::new(), whole: None, bytes_max }
    }

    pub(crate) fn set_bytes_max(&mut self, bytes_max: usize) {
        self.bytes_max = bytes_max;
    }

    /// Whether a message is incomplete.
    pub(crate) fn is_in_message(&self) -> bool {
        !self.partial.is_empty()
    }

    /// Adds received data. Must be called only after [`Assembler::next`] has returned `None`.
    pub(crate) fn push(&mut self, mut data: Bytes) -> Result<(), AssembleError> {
        assert!(self.arrived.is_empty() && self.whole.is_none(), "unread messages are left");
        if !self.partial.is_empty() {
            self.fill_partial(&mut data, PREFIX_BYTES);
            if let Some(bytes) = self.message_length(&self.partial)? {
                self.partial.reserve(PREFIX_BYTES + bytes - self.partial.len());
                self.fill_partial(&mut data, PREFIX_BYTES + bytes);
                if self.partial.len() == PREFIX_BYTES + bytes {
                    let mut whole = self.partial.split().freeze();
                    whole.advance(PREFIX_BYTES);
                    self.whole = Some(whole);
                }
            }
        }
        self.arrived = data;
        Ok(())
    }

    /// Returns the next complete message.
    pub(crate) fn next(&mut self) -> Result<Option<Bytes>, AssembleError> {
        if let Some(whole) = self.whole.take() {
            return Ok(Some(whole));
        }
        match self.message_length(&self.arrived)? {
            Some(bytes) if self.arrived.len() >= PREFIX_BYTES + bytes => {
                self.arrived.advance(PREFIX_BYTES);
                Ok(Some(self.arrived.split_to(bytes)))
            }
            _ => {
                self.partial.extend_from_slice(&self.arrived);
                self.arrived.clear();
                Ok(None)
            }
        }
    }

    /// Moves bytes from `data` to `partial` until `partial` has `wanted` bytes.
    fn fill_partial(&mut self, data: &mut Bytes, wanted: usize) {
        let missing = wanted.saturating_sub(self.partial.len()).min(data.len());
        self.partial.extend_from_slice(&data.split_to(missing));
    }

    /// Returns the announced length of the first message in `bytes`, or `None` if its prefix is incomplete.
    fn message_length(&self, bytes: &[u8]) -> Result<Option<usize>, AssembleError> {
        let Some((&[compressed, a, b, c, d], _)) = bytes.split_first_chunk::<PREFIX_BYTES>() else { return Ok(None) };
        let (bytes, bytes_max) = (u32::from_be_bytes([a, b, c, d]) as usize, self.bytes_max);
        match compressed {
            0 if bytes <= bytes_max => Ok(Some(bytes)),
            0 => Err(AssembleError::TooLarge { bytes, bytes_max }),
            other => Err(AssembleError::Compressed(other)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::BufMut;

    fn encode(messages: &[&[u8]]) -> Bytes {
        let mut bytes = BytesMut::new();
        for message in messages {
            bytes.put_u8(0);
            bytes.put_u32(message.len() as u32);
            bytes.put_slice(message);
        }
        bytes.freeze()
    }

    #[test]
    fn splits_messages_at_any_chunk_size() {
        let messages: [&[u8]; 5] = [b"one", b"", b"three", &[4; 300], b"5"];
        let stream = encode(&messages);
        for cut in 1..stream.len() {
            let mut assembler = Assembler::new(1_000);
            let mut found: Vec<Bytes> = vec![];
            for data in stream.chunks(cut) {
                assembler.push(Bytes::copy_from_slice(data)).unwrap();
                while let Some(message) = assembler.next().unwrap() {
                    found.push(message);
                }
            }
            assert_eq!(found, messages, "cut every {cut} bytes");
            assert!(!assembler.is_in_message());
        }
    }

    #[test]
    fn whole_message_is_not_copied() {
        let stream = encode(&[b"first", b"second"]);
        let mut assembler = Assembler::new(100);
        assembler.push(stream.clone()).unwrap();
        assert_eq!(assembler.next().unwrap().unwrap().as_ptr(), stream[5..].as_ptr());
        assert_eq!(assembler.next().unwrap().unwrap().as_ptr(), stream[15..].as_ptr());
    }

    #[test]
    fn rejects_oversized_and_compressed_messages_early() {
        let check = |prefix: &[u8], expected: AssembleError| {
            let mut assembler = Assembler::new(100);
            assembler.push(Bytes::copy_from_slice(prefix)).unwrap();
            assert_eq!(assembler.next(), Err(expected));
            let mut cut = Assembler::new(100);
            cut.push(Bytes::copy_from_slice(&prefix[..3])).unwrap();
            assert_eq!(cut.next(), Ok(None));
            assert!(cut.is_in_message());
            assert!(cut.push(Bytes::copy_from_slice(&prefix[3..])).is_err());
        };
        check(&[0, 0, 0, 0, 101], AssembleError::TooLarge { bytes: 101, bytes_max: 100 });
        check(&[0, 255, 255, 255, 255], AssembleError::TooLarge { bytes: u32::MAX as usize, bytes_max: 100 });
        check(&[1, 0, 0, 0, 1], AssembleError::Compressed(1));
    }
}
