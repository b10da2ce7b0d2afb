//! `Author`: who has made a txn, as the log and the history record it.

use alloc::string::String;
use alloc::vec::Vec;

use bytes::BufMut;

use crate::codec::{self, DecodeError, Reader};

// Kinds of an encoded author.
const VERIFIED: u8 = 1;
const UNVERIFIED: u8 = 2;
const ANONYMOUS: u8 = 3;
const EXPIRY: u8 = 4;
const SERVER: u8 = 5;

/// An identity has the form `scheme:id`, and contains neither a secret nor the hash of one.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Author {
    /// A caller whose token, certificate or SASL login has proved this identity.
    Verified(String),
    /// A caller who has chosen this identity along with a password, as any client can.
    Unverified(String),
    /// A caller without credentials.
    Anonymous,
    /// The leader has ended a session that had expired, or has deleted expired containers and TTL znodes.
    Expiry,
    /// Any other work of the servers, such as deleting the znodes of a deleted tenant.
    Server,
}

impl Author {
    #[must_use]
    pub fn identity(&self) -> Option<&str> {
        match self {
            Author::Verified(identity) | Author::Unverified(identity) => Some(identity),
            Author::Anonymous | Author::Expiry | Author::Server => None,
        }
    }

    pub(crate) fn encoded_len(&self) -> usize {
        1 + self.identity().map_or(0, |identity| 4 + identity.len())
    }

    pub(crate) fn encode(&self, out: &mut Vec<u8>) {
        out.put_u8(match self {
            Author::Verified(_) => VERIFIED,
            Author::Unverified(_) => UNVERIFIED,
            Author::Anonymous => ANONYMOUS,
            Author::Expiry => EXPIRY,
            Author::Server => SERVER,
        });
        if let Some(identity) = self.identity() {
            codec::put_text(out, identity);
        }
    }

    pub(crate) fn decode(reader: &mut Reader) -> Result<Author, DecodeError> {
        match reader.u8()? {
            VERIFIED => reader.text().map(Author::Verified),
            UNVERIFIED => reader.text().map(Author::Unverified),
            ANONYMOUS => Ok(Author::Anonymous),
            EXPIRY => Ok(Author::Expiry),
            SERVER => Ok(Author::Server),
            _ => Err(DecodeError::Invalid("kind of author")),
        }
    }
}
