//! `Tenant`: a team that shares the ensemble with others.

use quorate_proto::v1;

/// A tenant: a team that shares the ensemble with others. Its callers see only its znodes, and `/` is its root.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Tenant {
    /// 1 to 63 lowercase letters, digits and `-`.
    pub name: String,
    /// Whether its callers are served.
    pub state: TenantState,
    /// What the tenant may use.
    pub limits: TenantLimits,
    /// What the tenant uses.
    pub usage: TenantUsage,
    /// The memory that the tenant takes besides its data.
    pub overhead: Option<TenantOverhead>,
    /// The txn that last changed the state or the limits.
    pub mzxid: u64,
    /// The missing setting, if the auth file of the server puts no caller into the tenant. Only in the result of
    /// [`crate::Client::create_tenant`].
    pub warning: Option<String>,
}

/// Whether the callers of a tenant are served.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum TenantState {
    /// A state that this version of the client does not know.
    #[default]
    Unknown,
    /// Its callers are served.
    Active,
    /// Its callers are refused, and its sessions expire. All znodes but the ephemeral ones stay.
    Suspended,
    /// Its callers are refused, and the servers delete its znodes.
    Deleting,
    /// Deleted. It is listed until all its tokens have expired.
    Deleted,
}

impl TenantState {
    /// The name in lower case, as in JSON.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            TenantState::Unknown => "unknown",
            TenantState::Active => "active",
            TenantState::Suspended => "suspended",
            TenantState::Deleting => "deleting",
            TenantState::Deleted => "deleted",
        }
    }
}

/// Limits of a tenant; `None` for no limit. Requests above a limit fail with [`crate::Reason::QuotaExceeded`], and
/// requests above a rate with [`crate::Reason::Throttled`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct TenantLimits {
    /// Number of znodes, including the root.
    pub znodes: Option<u64>,
    /// Total size of the data of all znodes in bytes.
    pub bytes: Option<u64>,
    /// Number of open sessions.
    pub sessions: Option<u64>,
    /// Number of watches at each server.
    pub watches: Option<u64>,
    /// Number of open streams and ZooKeeper connections at each server.
    pub streams: Option<u64>,
    /// Requests per second at each server.
    pub request_rate: Option<u64>,
    /// Bytes per second in the writes at each server.
    pub write_rate: Option<u64>,
}

impl TenantLimits {
    /// No limits.
    pub const UNLIMITED: TenantLimits = TenantLimits {
        znodes: None,
        bytes: None,
        sessions: None,
        watches: None,
        streams: None,
        request_rate: None,
        write_rate: None,
    };
}

/// The limits of a tenant that is created without explicit limits: 100,000 znodes, 100 MiB of data, 1,000 sessions,
/// 10,000 watches and 1,000 streams.
impl Default for TenantLimits {
    fn default() -> TenantLimits {
        TenantLimits {
            znodes: Some(100_000),
            bytes: Some(100 * 1024 * 1024),
            sessions: Some(1_000),
            watches: Some(10_000),
            streams: Some(1_000),
            ..TenantLimits::UNLIMITED
        }
    }
}

/// What a tenant uses of the replicated state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TenantUsage {
    /// Number of znodes, including the root.
    pub znodes: u64,
    /// Total size of the data of all znodes in bytes.
    pub bytes: u64,
    /// Number of open sessions.
    pub sessions: u64,
}

/// The estimated memory of a tenant's znodes, names, ACLs, sessions and stored results of request ids, without the
/// data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TenantOverhead {
    /// Its size in bytes.
    pub bytes: u64,
    /// Its present limit in bytes, which follows from the limits and the usage of the tenant; `None` for no limit.
    pub limit: Option<u64>,
}

/// Result of [`crate::Client::tenants`]: a page of tenants.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TenantPage {
    /// Tenants, sorted by name.
    pub tenants: Vec<Tenant>,
    /// Whether there are more tenants. Get the next page with `after` set to the last name.
    pub more: bool,
}

impl From<v1::Tenant> for Tenant {
    fn from(tenant: v1::Tenant) -> Tenant {
        Tenant {
            state: tenant.state().into(),
            name: tenant.name,
            limits: tenant.limits.unwrap_or_default().into(),
            usage: tenant.usage.unwrap_or_default().into(),
            overhead: tenant.overhead.map(|v1::TenantOverhead { bytes, limit }| TenantOverhead { bytes, limit }),
            mzxid: tenant.mzxid,
            warning: None,
        }
    }
}

impl From<v1::TenantState> for TenantState {
    fn from(state: v1::TenantState) -> TenantState {
        match state {
            v1::TenantState::Unspecified => TenantState::Unknown,
            v1::TenantState::Active => TenantState::Active,
            v1::TenantState::Suspended => TenantState::Suspended,
            v1::TenantState::Deleting => TenantState::Deleting,
            v1::TenantState::Deleted => TenantState::Deleted,
        }
    }
}

impl From<v1::TenantLimits> for TenantLimits {
    fn from(limits: v1::TenantLimits) -> TenantLimits {
        let v1::TenantLimits { znodes, bytes, sessions, watches, streams, request_rate, write_rate } = limits;
        TenantLimits { znodes, bytes, sessions, watches, streams, request_rate, write_rate }
    }
}

impl From<TenantLimits> for v1::TenantLimits {
    fn from(limits: TenantLimits) -> v1::TenantLimits {
        let TenantLimits { znodes, bytes, sessions, watches, streams, request_rate, write_rate } = limits;
        v1::TenantLimits { znodes, bytes, sessions, watches, streams, request_rate, write_rate }
    }
}

impl From<v1::TenantUsage> for TenantUsage {
    fn from(usage: v1::TenantUsage) -> TenantUsage {
        let v1::TenantUsage { znodes, bytes, sessions } = usage;
        TenantUsage { znodes, bytes, sessions }
    }
}
