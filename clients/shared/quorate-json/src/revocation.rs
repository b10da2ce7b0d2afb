//! Revoked tokens.

use quorate_client::proto;
use serde::Serialize;
use utoipa::ToSchema;

use crate::Timestamp;

/// Refused tokens: those that match all fields that are not null.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Revocation)]
pub struct RevocationDocument {
    /// The tenant of the tokens; null for any.
    #[schema(required, example = "shop")]
    pub tenant: Option<String>,
    /// The subject of the tokens, as `issuer/subject`; null for any.
    #[schema(required, example = "corp/alice")]
    pub subject: Option<String>,
    /// The tokens were issued until this time.
    #[schema(value_type = String, format = DateTime, example = "2026-11-21T09:08:35.000Z")]
    pub issued_until: Timestamp,
}

impl From<proto::Revocation> for RevocationDocument {
    fn from(revocation: proto::Revocation) -> RevocationDocument {
        let if_set = |text: String| Some(text).filter(|text| !text.is_empty());
        RevocationDocument {
            tenant: if_set(revocation.tenant),
            subject: if_set(revocation.subject),
            issued_until: Timestamp(revocation.issued_until_ms),
        }
    }
}
