//! The author of a txn.

use quorate_client::Author;
use serde::Serialize;
use utoipa::ToSchema;

/// Who has made a txn.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[schema(as = Author)]
pub struct AuthorDocument {
    /// `verified`: a token, a certificate or a SASL login has proved the identity. `unverified`: the caller has chosen
    /// it along with a password, as any client can. `anonymous`: the caller had no credentials. `expiry`: a session or
    /// a znode has expired. `server`: other work of the servers.
    #[schema(example = "verified")]
    kind: &'static str,
    /// For `verified` and `unverified`: the identity, as `SCHEME:ID`.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = "jwt:corp/alice")]
    identity: Option<String>,
}

impl From<&Author> for AuthorDocument {
    fn from(author: &Author) -> AuthorDocument {
        AuthorDocument { kind: author.kind(), identity: author.identity().map(str::to_owned) }
    }
}
