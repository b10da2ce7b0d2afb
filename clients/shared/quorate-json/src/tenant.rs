//! `TenantDocument`: a tenant with its limits and usage.

use quorate_client::{Tenant, TenantLimits, TenantUsage};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::Hex;

/// A team that shares the ensemble with others. Its callers see only its subtree, with `/tenants/NAME` as the root.
#[derive(Serialize, ToSchema)]
#[schema(as = Tenant)]
pub struct TenantDocument<'a> {
    /// The name.
    #[schema(example = "shop")]
    name: &'a str,
    /// `active`; `suspended` if its callers are refused; `deleting` while the servers delete its znodes; `deleted`
    /// until all its tokens have expired.
    #[schema(example = "active")]
    state: &'static str,
    /// What it may use.
    limits: LimitsDocument,
    /// What it uses.
    usage: UsageDocument,
    /// The memory that it takes besides its data.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    overhead: Option<OverheadDocument>,
    /// The txn that last changed the state or the limits. The ETag has the same zxid, for `If-Match`.
    #[schema(value_type = String, example = "0x100000002", pattern = "^0x[0-9a-f]{1,16}$")]
    mzxid: Hex,
}

/// Limits of a tenant; null for no limit. Requests above a limit fail with QUOTA_EXCEEDED, and requests above a rate
/// with THROTTLED.
#[derive(Debug, Deserialize, Serialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
#[schema(as = TenantLimits)]
pub struct LimitsDocument {
    /// Number of znodes, including the root.
    #[schema(minimum = 1)]
    znodes: Option<u64>,
    /// Total size of the data of all znodes in bytes.
    bytes: Option<u64>,
    /// Number of open sessions.
    sessions: Option<u64>,
    /// Number of watches at each server.
    watches: Option<u64>,
    /// Number of open streams and ZooKeeper connections at each server.
    streams: Option<u64>,
    /// Requests per second at each server.
    #[schema(minimum = 1)]
    request_rate: Option<u64>,
    /// Bytes per second in the writes at each server.
    #[schema(minimum = 1)]
    write_rate: Option<u64>,
}

/// What a tenant uses.
#[derive(Serialize, ToSchema)]
#[schema(as = TenantUsage)]
pub struct UsageDocument {
    /// Number of znodes, including the root.
    #[schema(example = 7)]
    znodes: u64,
    /// Total size of the data of all znodes in bytes.
    #[schema(example = 50)]
    bytes: u64,
    /// Number of open sessions.
    #[schema(example = 1)]
    sessions: u64,
}

/// The estimated memory of a tenant's znodes, names, ACLs, sessions and stored results, without the data.
#[derive(Serialize, ToSchema)]
#[schema(as = TenantOverhead)]
struct OverheadDocument {
    /// Its size in bytes.
    #[schema(example = 2000)]
    bytes: u64,
    /// Its present limit in bytes, which follows from the limits and the usage of the tenant; null for no limit.
    #[schema(required)]
    limit: Option<u64>,
}

impl<'a> From<&'a Tenant> for TenantDocument<'a> {
    fn from(tenant: &'a Tenant) -> TenantDocument<'a> {
        let TenantUsage { znodes, bytes, sessions, .. } = tenant.usage;
        TenantDocument {
            name: &tenant.name,
            state: tenant.state.as_str(),
            limits: tenant.limits.into(),
            usage: UsageDocument { znodes, bytes, sessions },
            overhead: tenant.overhead.map(|overhead| OverheadDocument { bytes: overhead.bytes, limit: overhead.limit }),
            mzxid: Hex(tenant.mzxid),
        }
    }
}

impl Default for LimitsDocument {
    fn default() -> LimitsDocument {
        TenantLimits::default().into()
    }
}

impl From<TenantLimits> for LimitsDocument {
    fn from(limits: TenantLimits) -> LimitsDocument {
        let TenantLimits { znodes, bytes, sessions, watches, streams, request_rate, write_rate, .. } = limits;
        LimitsDocument { znodes, bytes, sessions, watches, streams, request_rate, write_rate }
    }
}

impl From<LimitsDocument> for TenantLimits {
    fn from(document: LimitsDocument) -> TenantLimits {
        let mut limits = TenantLimits::UNLIMITED;
        limits.znodes = document.znodes;
        limits.bytes = document.bytes;
        limits.sessions = document.sessions;
        limits.watches = document.watches;
        limits.streams = document.streams;
        limits.request_rate = document.request_rate;
        limits.write_rate = document.write_rate;
        limits
    }
}
