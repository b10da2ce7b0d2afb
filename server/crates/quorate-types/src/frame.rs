//! `Frame`: one record of the history. A record has the same bytes on every disk and every connection between servers.
//!
//! ```text
//! len u32 | kind u8 | zxid u64 | chain u64 | payload          (little-endian; len counts all that follows it)
//! ```
//! The chain hash covers the history up to and including the record. So two logs with a record of the same zxid and
//! chain hash are identical up to that record.

use bytes::{Buf, BufMut, Bytes, BytesMut};

use crate::Zxid;

/// Length of a frame without its payload.
pub const HEADER_BYTES: usize = 4 + 1 + 8 + 8;

pub const FRAME_BYTES_MAX: usize = HEADER_BYTES + crate::limits::HIGHEST_TXN_BYTES;

/// Frames up to this size share an allocation with the frames encoded before and after them.
const SMALL_BYTES_MAX: usize = 1024;

/// Size of a shared allocation, which is freed when none of its frames is in use.
const SHARED_BYTES: usize = 16 * 1024;

/// What a record means to the agreement protocol. The protocol reads all payloads except those of [`FrameKind::Txn`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub enum FrameKind {
    /// The first record of an epoch, `(e, 0)`: ZAB's NEWLEADER.
    Marker = 1,
    Txn = 2,
    /// The new configuration. Begins the joint phase of a reconfiguration, in which decisions need a quorum of the old
    /// and a quorum of the new configuration.
    Reconfig = 3,
    /// Ends the joint phase: after this record, decisions need only a quorum of the new configuration.
    ConfigFinal = 4,
}

impl FrameKind {
    fn from_byte(byte: u8) -> Option<FrameKind> {
        match byte {
            1 => Some(FrameKind::Marker),
            2 => Some(FrameKind::Txn),
            3 => Some(FrameKind::Reconfig),
            4 => Some(FrameKind::ConfigFinal),
            _ => None,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FrameError {
    /// The input ends before the frame does.
    Short,
    /// The length field is too small for a header, or the frame would exceed [`FRAME_BYTES_MAX`].
    BadLength(u32),
    UnknownKind(u8),
}

/// One record of the history. The leader encodes it once; followers store and forward the same bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    kind: FrameKind,
    zxid: Zxid,
    chain: u64,
    bytes: Bytes,
}

impl Frame {
    /// Encodes a record. `prev_chain` is the chain hash of the record before; 0 for the first record.
    ///
    /// # Panics
    /// If the payload exceeds [`crate::limits::HIGHEST_TXN_BYTES`]. The leader rejects requests that need a larger txn.
    #[must_use]
    pub fn encode(kind: FrameKind, zxid: Zxid, prev_chain: u64, payload: &[u8]) -> Frame {
        let bytes = BytesMut::with_capacity(HEADER_BYTES + payload.len());
        Frame::encode_to(bytes, kind, zxid, prev_chain, payload)
    }

    /// Like [`Frame::encode`], for many consecutive frames: small frames share the allocation `memory`. Pass an empty
    /// buffer with the first frame, and the same buffer with all later frames.
    ///
    /// # Panics
    /// As [`Frame::encode`].
    #[must_use]
    pub fn encode_next(memory: &mut BytesMut, kind: FrameKind, zxid: Zxid, prev_chain: u64, payload: &[u8]) -> Frame {
        let len = HEADER_BYTES + payload.len();
        if len > SMALL_BYTES_MAX {
            return Frame::encode(kind, zxid, prev_chain, payload);
        }
        if memory.capacity() < len {
            *memory = BytesMut::with_capacity(SHARED_BYTES);
        }
        let rest = memory.split_off(len);
        Frame::encode_to(core::mem::replace(memory, rest), kind, zxid, prev_chain, payload)
    }

    /// Encodes the record into `bytes`, which is empty and has enough capacity.
    fn encode_to(mut bytes: BytesMut, kind: FrameKind, zxid: Zxid, prev_chain: u64, payload: &[u8]) -> Frame {
        assert!(payload.len() <= crate::limits::HIGHEST_TXN_BYTES, "payload of {} bytes", payload.len());
        let chain = chain(prev_chain, kind, zxid, payload);
        bytes.put_u32_le((HEADER_BYTES - 4 + payload.len()) as u32);
        bytes.put_u8(kind as u8);
        bytes.put_u64_le(zxid.0);
        bytes.put_u64_le(chain);
        bytes.put_slice(payload);
        Frame { kind, zxid, chain, bytes: bytes.freeze() }
    }

    /// Splits the first frame off `input`, sharing its memory. Does not verify the chain hash: see
    /// [`Frame::continues`].
    ///
    /// # Errors
    /// [`FrameError`], with `input` unchanged.
    pub fn decode(input: &mut Bytes) -> Result<Frame, FrameError> {
        let Some(len) = input.get(..4) else { return Err(FrameError::Short) };
        let len = u32::from_le_bytes([len[0], len[1], len[2], len[3]]);
        let total = 4 + len as usize;
        if !(HEADER_BYTES..=FRAME_BYTES_MAX).contains(&total) {
            return Err(FrameError::BadLength(len));
        }
        if input.len() < total {
            return Err(FrameError::Short);
        }
        let kind = FrameKind::from_byte(input[4]).ok_or(FrameError::UnknownKind(input[4]))?;
        let bytes = input.split_to(total);
        let mut header = &bytes[5..HEADER_BYTES];
        let zxid = Zxid(header.get_u64_le());
        let chain = header.get_u64_le();
        Ok(Frame { kind, zxid, chain, bytes })
    }

    /// Whether this frame may follow the record `(prev, prev_chain)`: its zxid is the next one and its chain hash is
    /// valid.
    #[must_use]
    pub fn continues(&self, prev: Zxid, prev_chain: u64) -> bool {
        self.zxid.follows(prev) && self.chain == chain(prev_chain, self.kind, self.zxid, self.payload_slice())
    }

    /// Whether the encoded header still has the values with which this frame was made.
    #[must_use]
    pub fn has_intact_header(&self) -> bool {
        let mut header = &self.bytes[..HEADER_BYTES];
        header.get_u32_le() as usize == self.bytes.len() - 4
            && header.get_u8() == self.kind as u8
            && header.get_u64_le() == self.zxid.0
            && header.get_u64_le() == self.chain
    }

    /// For the simulator: flips a bit of the encoded record, as faulty memory does.
    pub fn flip(&mut self, bit: usize) {
        let mut bytes = self.bytes.to_vec();
        bytes[bit / 8 % self.bytes.len()] ^= 1 << (bit % 8);
        self.bytes = bytes.into();
    }

    #[must_use]
    pub fn kind(&self) -> FrameKind {
        self.kind
    }

    #[must_use]
    pub fn zxid(&self) -> Zxid {
        self.zxid
    }

    /// Hash of the history up to and including this record.
    #[must_use]
    pub fn chain(&self) -> u64 {
        self.chain
    }

    #[must_use]
    pub fn bytes(&self) -> &Bytes {
        &self.bytes
    }

    /// Shares the memory of the frame.
    #[must_use]
    pub fn payload(&self) -> Bytes {
        self.bytes.slice(HEADER_BYTES..)
    }

    fn payload_slice(&self) -> &[u8] {
        &self.bytes[HEADER_BYTES..]
    }
}

/// Hashes the payload with a seed that depends on all other arguments.
fn chain(prev_chain: u64, kind: FrameKind, zxid: Zxid, payload: &[u8]) -> u64 {
    let seed = prev_chain.rotate_left(23) ^ zxid.0.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ kind as u64;
    xxhash_rust::xxh3::xxh3_64_with_seed(payload, seed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Epoch;

    #[test]
    fn frames_roundtrip_and_continue_previous_frame() {
        let marker = Frame::encode(FrameKind::Marker, Zxid::new(Epoch(1), 0), 0, b"");
        let txn = Frame::encode(FrameKind::Txn, Zxid::new(Epoch(1), 1), marker.chain(), b"payload");
        let mut wire = Bytes::from([marker.bytes().as_ref(), txn.bytes().as_ref()].concat());
        assert_eq!(Frame::decode(&mut wire), Ok(marker.clone()));
        assert_eq!(Frame::decode(&mut wire), Ok(txn.clone()));
        assert_eq!(Frame::decode(&mut wire), Err(FrameError::Short));
        assert!(marker.continues(Zxid::ZERO, 0));
        assert!(txn.continues(marker.zxid(), marker.chain()));
        assert!(!txn.continues(marker.zxid(), marker.chain() ^ 1));
        assert_eq!(txn.payload(), &b"payload"[..]);
    }

    #[test]
    fn frames_in_shared_memory_equal_separately_encoded_ones() {
        let mut memory = BytesMut::new();
        let mut prev = 0;
        for counter in 0..200 {
            let payload = &[counter as u8; 2_200][..counter as usize * 11];
            let zxid = Zxid::new(Epoch(1), counter);
            let frame = Frame::encode_next(&mut memory, FrameKind::Txn, zxid, prev, payload);
            assert_eq!(frame, Frame::encode(FrameKind::Txn, zxid, prev, payload));
            prev = frame.chain();
        }
    }

    #[test]
    fn invalid_frames_are_rejected_and_not_consumed() {
        let check = |input: &[u8], expected| {
            let mut bytes = Bytes::copy_from_slice(input);
            assert_eq!(Frame::decode(&mut bytes), Err(expected));
            assert_eq!(bytes.len(), input.len());
        };
        check(&[1, 2], FrameError::Short);
        check(&[3, 0, 0, 0, 1, 1, 1], FrameError::BadLength(3));
        check(&[0xff, 0xff, 0xff, 0x7f], FrameError::BadLength(0x7fff_ffff));
        check(&[17, 0, 0, 0, 9, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0], FrameError::UnknownKind(9));
    }
}
