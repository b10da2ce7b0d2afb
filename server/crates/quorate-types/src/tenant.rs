//! Tenants: teams that share an ensemble. The znodes of a tenant are `/tenants/NAME` and its descendants. The gRPC and
//! HTTP APIs show `/tenants/NAME` as `/` to callers in the tenant.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use core::fmt;

use crate::path::{is_at_or_below, join};
use crate::{Code, Error, Zxid};

/// Parent of the roots of all tenants.
pub const TENANTS: &str = "/tenants";

/// Maximum bytes of a tenant's name, as for a DNS label.
const NAME_BYTES_MAX: usize = 63;

/// The name of a tenant: a DNS label, like the name of a Kubernetes namespace.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TenantName {
    /// `/tenants/NAME`
    root: Arc<str>,
}

impl TenantName {
    /// # Errors
    /// [`Code::BadArguments`] for an invalid name.
    pub fn new(name: &str) -> Result<TenantName, Error> {
        let is_valid = (1..=NAME_BYTES_MAX).contains(&name.len())
            && name.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'))
            && !name.starts_with('-')
            && !name.ends_with('-');
        if is_valid {
            return Ok(TenantName { root: join(TENANTS, name).into() });
        }
        let detail = format!(
            "invalid name of a tenant, {name:?}: use 1 to {NAME_BYTES_MAX} lowercase letters, digits and `-`, with a \
             letter or a digit at both ends"
        );
        Err(Error::new(Code::BadArguments, detail))
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.root[TENANTS.len() + 1..]
    }

    /// The path of the tenant's root: `/tenants/NAME`.
    #[must_use]
    pub fn root(&self) -> &str {
        &self.root
    }

    /// Whether the znode at `path` belongs to the tenant.
    #[must_use]
    pub fn contains(&self, path: &str) -> bool {
        is_at_or_below(path, &self.root)
    }
}

/// Returns `NAME` if `path` is `/tenants/NAME` or a path below it. There need not be a tenant with this name.
#[must_use]
pub fn name_in_path(path: &str) -> Option<&str> {
    let name = path.strip_prefix(TENANTS)?.strip_prefix('/')?.split('/').next()?;
    (!name.is_empty()).then_some(name)
}

impl fmt::Display for TenantName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl fmt::Debug for TenantName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.as_str())
    }
}

/// Identifies a tenant in txns and snapshots: the zxid of the txn that created the tenant, or that began to replace its
/// znodes by a backup. Sessions and watches of the tenant begin after that txn. A restore of the whole state keeps the
/// present tenants, and adds those that only the backup has, but suspends them. If the backup is from another ensemble,
/// an added tenant can have the id of a present one until it is resumed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TenantId(pub Zxid);

impl TenantId {
    pub const NONE: TenantId = TenantId(Zxid::ZERO);

    #[must_use]
    pub const fn is_some(self) -> bool {
        self.0.0 != 0
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TenantState {
    #[default]
    Active,
    /// All requests and streams of its callers are refused. Its data stays.
    Suspended,
    /// The leader deletes its data. Its callers are refused.
    Deleting,
    /// Has no data. The record stays until all tokens for the tenant have expired.
    Deleted,
}

/// What a tenant may use; `None` for no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TenantLimits {
    /// Number of znodes, including the root.
    pub znodes: Option<u64>,
    /// Total length of the data of all znodes.
    pub bytes: Option<u64>,
    pub sessions: Option<u64>,
    /// At each server.
    pub watches: Option<u64>,
    /// Open gRPC streams and ZooKeeper connections, at each server.
    pub streams: Option<u64>,
    /// Requests per second, at each server.
    pub request_rate: Option<u64>,
    /// Bytes per second in the writes of the tenant, at each server.
    pub write_rate: Option<u64>,
}

impl Default for TenantLimits {
    fn default() -> TenantLimits {
        TenantLimits {
            znodes: Some(100_000),
            bytes: Some(100 * 1024 * 1024),
            sessions: Some(1_000),
            watches: Some(10_000),
            streams: Some(1_000),
            request_rate: None,
            write_rate: None,
        }
    }
}

/// What a tenant uses of the replicated state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TenantUsage {
    pub znodes: u64,
    pub bytes: u64,
    pub sessions: u64,
}

/// The estimated memory of a tenant's state besides the data of its znodes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TenantOverhead {
    pub bytes: u64,
    /// Follows from the tenant's limits and usage. `None` for a tenant without a limit of data.
    pub limit: Option<u64>,
}

/// A tenant, as shown to its callers and to operators.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Tenant {
    pub name: TenantName,
    pub state: TenantState,
    pub limits: TenantLimits,
    pub usage: TenantUsage,
    pub overhead: TenantOverhead,
    /// The last change of the state or the limits.
    pub mzxid: Zxid,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TenantChange {
    Create {
        name: TenantName,
        /// Boxed, because this rare change would enlarge every request.
        limits: Box<TenantLimits>,
        /// Takes over the znodes that exist at the tenant's root. Otherwise there must be none.
        adopt: bool,
    },
    Update {
        name: TenantName,
        /// `None` keeps the limits.
        limits: Option<Box<TenantLimits>>,
        /// `None` keeps the state.
        suspended: Option<bool>,
        /// Expected [`Tenant::mzxid`].
        if_mzxid: Option<Zxid>,
    },
    /// Deletes the tenant with all its data, in steps after the reply.
    Delete { name: TenantName },
    /// Revokes all tokens issued so far that match the fields that are set. At least one field is set.
    Revoke {
        tenant: Option<TenantName>,
        /// `ISSUER/SUBJECT`, as in an ACL entry with the scheme `jwt`.
        subject: Option<String>,
        /// The claim `iat` of a token that has to be among them, even if the clock of its issuer is ahead.
        issued_s: Option<u64>,
    },
}

/// Selects the tenants that [`crate::LocalOp::Tenants`] returns.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TenantQuery {
    /// The caller's tenant.
    Own,
    One(TenantName),
    /// A page of all tenants, sorted by name.
    All {
        /// The page begins after the tenant with this name; empty for the first page.
        after: String,
        /// Maximum number of tenants, at most [`crate::limits::TENANTS_PAGE_MAX`]; 0 for that maximum.
        limit: u32,
    },
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString;

    use super::*;

    #[test]
    fn names_are_dns_labels() {
        for name in ["a", "shop", "team-7", "0", &"x".repeat(63)] {
            assert_eq!(TenantName::new(name).unwrap().as_str(), name);
        }
        for name in ["", "-", "a-", "-a", "Shop", "a/b", "a.b", "a_b", "ü", &"x".repeat(64)] {
            assert_eq!(TenantName::new(name).unwrap_err().code(), Code::BadArguments, "{name}");
        }
    }

    #[test]
    fn tenants_own_the_znodes_at_and_below_their_root() {
        let shop = TenantName::new("shop").unwrap();
        assert_eq!((shop.root(), shop.to_string().as_str()), ("/tenants/shop", "shop"));
        for (path, is_own, name) in [
            ("/tenants/shop", true, Some("shop")),
            ("/tenants/shop/a/b", true, Some("shop")),
            ("/tenants/shops", false, Some("shops")),
            ("/tenants", false, None),
            ("/tenants2/shop", false, None),
            ("/", false, None),
        ] {
            assert_eq!((shop.contains(path), name_in_path(path)), (is_own, name), "{path}");
        }
    }
}
