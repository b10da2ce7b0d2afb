//! Snapshots: the whole state at one zxid as a stream of bytes, written and read in slices.
//!
//! ```text
//! stream  = record*                     split into chunks at any byte
//! record  = kind u8 | len u32 | body    little-endian
//! order   = Header, Timeline?, Takeover?, Session*, (Client, Result*)*, (Acl | Znode)*, End
//! ```
//! Znodes are in depth-first order, siblings sorted by name, each with its depth. So a decoder finds the parent of a
//! znode without a lookup, and appends the znode to the parent's list of children. ACLs are numbered in order of
//! appearance and precede the first znode that has them; 0 is the open ACL. The digest in the header is
//! [`Tree::digest`](crate::Tree::digest) of the whole state.

mod decoder;
mod encoder;
mod excerpt_decoder;
mod record;
mod timeline;

use core::fmt;

pub use decoder::SnapshotDecoder;
pub use encoder::SnapshotEncoder;
pub use excerpt_decoder::{ExcerptDecoder, time_and_timeline};
pub use timeline::strip_timeline;

/// Maximum length of a chunk: it has to fit into one write to the disk and one message to another server.
pub const CHUNK_BYTES_MAX: usize = 1024 * 1024;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SnapshotError {
    /// This version cannot read the format with this number.
    UnknownFormat(u32),
    /// This version cannot read records of this kind.
    UnknownRecord(u8),
    /// The snapshot does not end with a complete `End` record.
    Incomplete,
    /// States what is wrong with a record.
    Invalid(&'static str),
    /// The number of decoded items differs from the number that the snapshot states.
    WrongCount { what: &'static str, expected: u64, found: u64 },
    /// The digest of the decoded state differs from the digest in the header.
    WrongDigest { expected: u128, found: u128 },
}

impl SnapshotError {
    /// Whether a later release has written the snapshot, which is not damaged then.
    #[must_use]
    pub fn is_of_later_release(&self) -> bool {
        matches!(self, SnapshotError::UnknownFormat(_) | SnapshotError::UnknownRecord(_))
    }
}

impl fmt::Display for SnapshotError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SnapshotError::UnknownFormat(format) => {
                let expected = record::FORMAT;
                write!(f, "the snapshot has format {format}, expected {expected}: use a later version of Quorate")
            }
            SnapshotError::UnknownRecord(kind) => {
                write!(f, "a later release of Quorate has written it, with records of kind {kind}: use that release")
            }
            SnapshotError::Incomplete => f.write_str("the snapshot is incomplete"),
            SnapshotError::Invalid(what) => write!(f, "invalid snapshot: {what}"),
            SnapshotError::WrongCount { what, expected, found } => {
                write!(f, "invalid snapshot: expected {expected} {what}, found {found}")
            }
            SnapshotError::WrongDigest { expected, found } => {
                write!(f, "invalid snapshot: expected digest {expected:032x}, found {found:032x}")
            }
        }
    }
}

impl core::error::Error for SnapshotError {}

#[cfg(test)]
mod tests;
