//! `WhoAmIDocument`: what the servers know of a caller.

use std::time::{SystemTime, UNIX_EPOCH};

use quorate_client::{Caller, Identity};
use serde::Serialize;
use utoipa::ToSchema;

use crate::Timestamp;

/// What a server knows of its caller.
#[derive(Serialize, ToSchema)]
#[schema(as = WhoAmI)]
pub struct WhoAmIDocument<'a> {
    /// All known identities. Without a token, there are none if the gateway runs inside the server or passes tokens on.
    identities: Vec<IdentityDocument<'a>>,
    /// The caller's tenant. Missing if it has none.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = "shop")]
    pub tenant: Option<&'a str>,
    /// The kinds of requests that the caller may make, as far as ACLs permit them. Missing if the gateway ignores
    /// tokens.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<String>>, nullable = false, example = json!(["znode:read", "znode:write"]))]
    pub scopes: Option<&'a [String]>,
    /// Time at which the caller's token expires. Missing without a token.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, nullable = false, format = DateTime, example = "2026-11-21T10:08:35.000Z")]
    pub token_expires: Option<Timestamp>,
    /// `token_expires` in milliseconds since the Unix epoch.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false, example = 1_795_255_715_000_i64)]
    token_expires_ms: Option<i64>,
    /// The issuers in the servers' auth file, as ACL entries name them. Missing without a token, or if the servers are too
    /// old to tell.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<String>>, nullable = false, example = json!(["corp"]))]
    issuers: Option<&'a [String]>,
}

/// An identity, as in an ACL entry.
#[derive(Serialize, ToSchema)]
#[schema(as = Identity)]
pub struct IdentityDocument<'a> {
    /// The scheme of `id`, as in an ACL entry.
    #[schema(example = "x509")]
    scheme: &'a str,
    /// For `ip`, the address; for `x509`, the subject of the client certificate in the form of RFC 2253; for `jwt`,
    /// `issuer/subject` of the token; for `role`, `issuer/role` of the token.
    #[schema(example = "CN=gateway,O=Example")]
    id: &'a str,
}

impl<'a> WhoAmIDocument<'a> {
    /// Describes `caller`, with these scopes.
    pub fn new(caller: &'a Caller, scopes: Option<&'a [String]>) -> WhoAmIDocument<'a> {
        let identities = caller.identities().iter().map(|Identity { scheme, id }| IdentityDocument { scheme, id });
        let token_expires_ms = caller.token_expires().map(milliseconds);
        WhoAmIDocument {
            identities: identities.collect(),
            tenant: caller.tenant(),
            scopes,
            token_expires: token_expires_ms.map(Timestamp),
            token_expires_ms,
            issuers: token_expires_ms.and(caller.issuers()),
        }
    }
}

/// Returns the milliseconds from the Unix epoch to `time`.
fn milliseconds(time: SystemTime) -> i64 {
    let elapsed = time.duration_since(UNIX_EPOCH).unwrap_or_default();
    i64::try_from(elapsed.as_millis()).unwrap_or(i64::MAX)
}
