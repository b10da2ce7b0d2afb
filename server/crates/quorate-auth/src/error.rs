//! Errors of the auth file and of tokens.

use std::fmt;
use std::path::{Path, PathBuf};

use quorate_net::tls::TlsError;
use quorate_types::{Code, TenantName};
use thiserror::Error;

/// The auth file, or a file that it names, cannot be used.
#[derive(Debug, Error)]
pub enum AuthFileError {
    #[error("cannot use {}: {reason}", path.display())]
    Unusable {
        path: PathBuf,
        /// What is wrong, and how to correct it.
        reason: String,
    },
    /// A CA certificate cannot be used.
    #[error(transparent)]
    Ca(#[from] TlsError),
}

impl AuthFileError {
    pub(super) fn new(path: &Path, reason: impl fmt::Display) -> AuthFileError {
        AuthFileError::Unusable { path: path.to_owned(), reason: reason.to_string() }
    }
}

/// Why a caller is refused because of a token or a tenant. The texts are for the caller and for the log, and contain no
/// token.
#[derive(Clone, Debug, Error)]
pub enum TokenError {
    #[error("the token has expired: get a new one")]
    Expired,
    #[error("the token is invalid: {0}")]
    Invalid(String),
    /// The connection has used up its [`VerificationBudget`](super::VerificationBudget).
    #[error("this connection sends too many new tokens: retry after a second")]
    Throttled,
    /// The keys of this issuer were not fetched yet.
    #[error("the keys of issuer {0} are not available yet: retry later")]
    KeysUnavailable(String),
    /// With the token's `ISSUER/SUBJECT`.
    #[error("the token was revoked: get a new one")]
    Revoked(String),
    #[error("there is no tenant {0}: an operator creates it with `quorate tenant create {0}`")]
    UnknownTenant(TenantName),
    /// The caller has these names, but no tenant has one of them.
    #[error("there is no tenant for you: an operator creates one of these with `quorate tenant create`: {}", join(.0))]
    UnknownTenants(Vec<TenantName>),
    /// The auth file puts the caller into no tenant, but the token names this one. The text is the issuer's name.
    #[error(
        "the token is for tenant {0}, which the auth file ignores: an operator sets `tenant_claim = \"/tenant\"` for \
         issuer {1}, or `tenant = \"\"` in a grant to callers that belong to no tenant"
    )]
    TenantIgnored(TenantName, String),
    #[error("tenant {0} is suspended: an operator resumes it with `quorate tenant resume {0}`")]
    TenantSuspended(TenantName),
    #[error(
        "you are in several tenants ({}): choose one with `--tenant`, or with the header `quorate-tenant`; ZooKeeper's \
         clients need a token for one tenant",
        join(.0)
    )]
    TenantNotChosen(Vec<TenantName>),
    /// The chosen tenant is not one of the caller's, which are these.
    #[error("the header `quorate-tenant` names a tenant that you are not in: leave it out, or get another token")]
    OtherTenant(Vec<TenantName>),
    /// Another server may have created the tenant.
    #[error("this server cannot find out whether there is a tenant {0}, because it has no quorum: retry later")]
    TenantUncertain(TenantName),
}

impl TokenError {
    /// Returns the code of the error for the sender of the token.
    pub fn code(&self) -> Code {
        match self {
            TokenError::Expired | TokenError::Invalid(_) | TokenError::Revoked(_) => Code::AuthFailed,
            TokenError::Throttled => Code::Throttled,
            TokenError::KeysUnavailable(_) | TokenError::TenantUncertain(_) => Code::Unavailable,
            TokenError::UnknownTenant(_)
            | TokenError::UnknownTenants(_)
            | TokenError::TenantIgnored(..)
            | TokenError::TenantSuspended(_)
            | TokenError::OtherTenant(_) => Code::NoAuth,
            TokenError::TenantNotChosen(_) => Code::BadArguments,
        }
    }

    /// Returns the `name` of the error, by which programs distinguish errors with the same code. For example, a refused
    /// token has the same code as a wrong secret of a session, and a suspended tenant as a missing permission.
    pub fn name(&self) -> Option<&'static str> {
        match self {
            TokenError::Expired => Some("TOKEN_EXPIRED"),
            TokenError::Invalid(_) | TokenError::Revoked(_) => Some("TOKEN_REFUSED"),
            TokenError::TenantSuspended(_) => Some("TENANT_SUSPENDED"),
            TokenError::Throttled
            | TokenError::KeysUnavailable(_)
            | TokenError::UnknownTenant(_)
            | TokenError::UnknownTenants(_)
            | TokenError::TenantIgnored(..)
            | TokenError::TenantNotChosen(_)
            | TokenError::OtherTenant(_)
            | TokenError::TenantUncertain(_) => None,
        }
    }

    /// Returns the tenants of which the caller has to choose one, with commas between them.
    pub fn choices(&self) -> Option<String> {
        let (TokenError::TenantNotChosen(names) | TokenError::OtherTenant(names)) = self else { return None };
        (!names.is_empty()).then(|| join(names))
    }

    /// Returns whose token was refused, for the audit log. Only a verified signature makes that known.
    pub fn subject(&self) -> Option<&str> {
        if let TokenError::Revoked(subject) = self { Some(subject) } else { None }
    }

    /// Returns the reason in metrics and in the audit log.
    pub fn reason(&self) -> &'static str {
        match self {
            TokenError::Expired => "expired",
            TokenError::Invalid(_) => "invalid",
            TokenError::Throttled => "throttled",
            TokenError::KeysUnavailable(_) => "keys_unavailable",
            TokenError::Revoked(_) => "revoked",
            TokenError::UnknownTenant(_) | TokenError::UnknownTenants(_) => "unknown_tenant",
            TokenError::TenantIgnored(..) => "tenant_ignored",
            TokenError::TenantSuspended(_) => "tenant_suspended",
            TokenError::TenantNotChosen(_) => "tenant_not_chosen",
            TokenError::OtherTenant(_) => "other_tenant",
            TokenError::TenantUncertain(_) => "tenant_uncertain",
        }
    }
}

fn join(names: &[TenantName]) -> String {
    names.iter().map(TenantName::as_str).collect::<Vec<&str>>().join(", ")
}
