//! `WhoAmI` and `Caller`: the caller, as known to a server.

use std::fmt;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use quorate_proto::v1;

use crate::Header;

/// Identities of the caller, as known to the server.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WhoAmI {
    /// Server that replied.
    pub header: Header,
    /// With a token, the identities in the token; without one, those of the connection. The connection of a gateway
    /// inside the server has none.
    pub identities: Vec<Identity>,
}

/// An identity of the caller, in the form of ACL entries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    /// Authentication scheme, which gives `id` its meaning: `ip`, `x509`, ...
    pub scheme: String,
    /// An address for `ip`; for `x509` the subject of the client certificate, as in RFC 2253.
    pub id: String,
}

/// Writes `scheme:id`.
impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.scheme, self.id)
    }
}

impl From<v1::WhoAmIResponse> for WhoAmI {
    fn from(response: v1::WhoAmIResponse) -> WhoAmI {
        let Caller { header, identities, .. } = response.into();
        WhoAmI { header, identities }
    }
}

/// The caller, as known to the server: its identities, tenant, scopes and token. See [`crate::Client::caller`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Caller {
    header: Header,
    identities: Vec<Identity>,
    tenant: Option<String>,
    scopes: Vec<String>,
    token_expires: Option<SystemTime>,
    issuers: Option<Vec<String>>,
}

impl Caller {
    /// Server that replied.
    #[must_use]
    pub fn header(&self) -> Header {
        self.header
    }

    /// With a token, the identities in the token; without one, those of the connection.
    #[must_use]
    pub fn identities(&self) -> &[Identity] {
        &self.identities
    }

    /// Name of the caller's tenant, if any. In the caller's paths, `/` is the root of the tenant.
    #[must_use]
    pub fn tenant(&self) -> Option<&str> {
        self.tenant.as_deref()
    }

    /// The kinds of requests that the caller may make, as far as ACLs permit them: `znode:read`, `znode:write`,
    /// `tenant:admin`, `cluster:read`, `cluster:backup`, `cluster:admin`, `super`. Empty if the server is older than
    /// this client.
    #[must_use]
    pub fn scopes(&self) -> &[String] {
        &self.scopes
    }

    /// Time at which the caller's token expires; `None` without a token.
    #[must_use]
    pub fn token_expires(&self) -> Option<SystemTime> {
        self.token_expires
    }

    /// Names of the issuers in the server's auth file; `None` if the server is too old to tell.
    #[must_use]
    pub fn issuers(&self) -> Option<&[String]> {
        self.issuers.as_deref()
    }
}

impl From<v1::WhoAmIResponse> for Caller {
    fn from(response: v1::WhoAmIResponse) -> Caller {
        let identity = |v1::Identity { scheme, id }| Identity { scheme, id };
        Caller {
            header: response.header.as_ref().map(Header::from).unwrap_or_default(),
            identities: response.identities.into_iter().map(identity).collect(),
            tenant: Some(response.tenant).filter(|tenant| !tenant.is_empty()),
            scopes: response.scopes,
            issuers: response.issuers.map(|issuers| issuers.names),
            token_expires: response.token_expires_ms.and_then(|ms| UNIX_EPOCH.checked_add(Duration::from_millis(ms))),
        }
    }
}
