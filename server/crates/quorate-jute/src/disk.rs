//! Codecs for the files in ZooKeeper's data directory: snapshots of its state, and the log of its txns.
//!
//! | module | holds |
//! | --- | --- |
//! | [`snapshot`] | sessions, ACLs and znodes, as a stream |
//! | [`log`] | a sequence of txns |
//! | [`txn`] | the changes of a txn |
//! | [`snapshot_encoder`] | writes a snapshot |
//! | `input_buffer` | bytes that were read and are not decoded yet |
//!
//! A snapshot can have gigabytes, so both decoders take a file in pieces and return one record at a time, which borrows
//! from the decoder's buffer. The buffer grows with the pieces that the caller pushes, not with the lengths that the
//! file states. The buffer never exceeds [`RECORD_BYTES_MAX`] by more than one piece.

mod input_buffer;
pub mod log;
pub mod snapshot;
pub mod snapshot_encoder;
pub mod txn;

use core::fmt;

pub use self::log::LogDecoder;
pub use self::snapshot::{SnapshotDecoder, SnapshotPart, StoredZnode};
pub use self::snapshot_encoder::SnapshotEncoder;
pub use self::txn::{Created, LogRecord, Txn};
use crate::{DecodeError, Reader};

/// The length of the longest accepted record: 128 times the default of ZooKeeper's `jute.maxbuffer`, and more than any
/// plausible value of this setting.
pub const RECORD_BYTES_MAX: usize = 128 * 1024 * 1024;

/// The format version of snapshots and logs, which has never changed.
const VERSION: i32 = 2;

/// Why a file is invalid, and where.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The position of the damage, in bytes from the beginning of the uncompressed file.
    pub offset: u64,
    pub kind: DamageKind,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DamageKind {
    /// The file has the wrong magic number or version.
    Header,
    /// The content does not match its checksum.
    Checksum,
    /// The byte after a record of a log is not the end mark.
    EndMark,
    /// A record cannot be decoded.
    Record(DecodeError),
    /// A record is longer than [`RECORD_BYTES_MAX`].
    TooLong,
    /// The file ends too early.
    Incomplete,
}

impl fmt::Display for Damage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let offset = self.offset;
        match self.kind {
            DamageKind::Header => f.write_str("the header has the wrong magic number or version"),
            DamageKind::Checksum => write!(f, "at byte {offset}: the content does not match its checksum"),
            DamageKind::EndMark => write!(f, "at byte {offset}: the record has no valid end mark"),
            DamageKind::Record(error) => write!(f, "at byte {offset}: {error}"),
            DamageKind::TooLong => write!(f, "at byte {offset}: the record is longer than {RECORD_BYTES_MAX} bytes"),
            DamageKind::Incomplete => write!(f, "the file is incomplete after byte {offset}"),
        }
    }
}

impl core::error::Error for Damage {}

/// A checksum over all znodes (`DigestCalculator`), by which two copies of the state can be compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TreeDigest {
    /// The algorithm: 2 since ZooKeeper 3.6.
    pub version: i32,
    pub value: u64,
}

/// Decodes the header of a file. Returns whether the header has this magic number and the known version.
fn decode_header(reader: &mut Reader<'_>, magic: [u8; 4]) -> Result<bool, DecodeError> {
    let found = (reader.i32()?, reader.i32()?);
    let _database = reader.i64()?;
    Ok(found == (i32::from_be_bytes(magic), VERSION))
}

#[cfg(test)]
mod tests;
