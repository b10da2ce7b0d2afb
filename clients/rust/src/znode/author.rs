//! `Author`: who has made a txn.

use std::fmt;

use quorate_proto::v1;

/// Who has made a txn. An identity has the form `scheme:id`, and contains no secret.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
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
    /// Name of the variant, in lower case.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Author::Verified(_) => "verified",
            Author::Unverified(_) => "unverified",
            Author::Anonymous => "anonymous",
            Author::Expiry => "expiry",
            Author::Server => "server",
        }
    }

    /// The identity of a caller, whether verified or not.
    #[must_use]
    pub fn identity(&self) -> Option<&str> {
        match self {
            Author::Verified(identity) | Author::Unverified(identity) => Some(identity),
            Author::Anonymous | Author::Expiry | Author::Server => None,
        }
    }

    /// `None` if the txn names no author, or one of a kind that only a newer server knows.
    pub(crate) fn from_wire(author: v1::Author) -> Option<Author> {
        match author.kind() {
            v1::AuthorKind::Unspecified => None,
            v1::AuthorKind::Verified => Some(Author::Verified(author.identity)),
            v1::AuthorKind::Unverified => Some(Author::Unverified(author.identity)),
            v1::AuthorKind::Anonymous => Some(Author::Anonymous),
            v1::AuthorKind::Expiry => Some(Author::Expiry),
            v1::AuthorKind::Server => Some(Author::Server),
        }
    }
}

/// Writes `"jwt:corp/alice"`, `"digest:bob" (unverified)`, or the kind. An identity is quoted and escaped, so that no
/// name can pass for the text around it.
impl fmt::Display for Author {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Author::Verified(identity) => write!(f, "{identity:?}"),
            Author::Unverified(identity) => write!(f, "{identity:?} (unverified)"),
            Author::Anonymous | Author::Expiry | Author::Server => f.write_str(self.kind()),
        }
    }
}
