//! Who waits for the memory of a server, who holds it, and who was closed.

use quorate_client::proto;
use serde::Serialize;
use utoipa::ToSchema;

/// The memory for large messages between a server and its clients.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = Pool)]
pub struct PoolDocument<'a> {
    /// Its size in each direction.
    size_bytes: u64,
    /// Number of messages that wait for it.
    waiting: u64,
    /// For how long the oldest of them has waited.
    wait_ms: u64,
    /// The tenants with the most waiting messages, and then with the most memory.
    pub tenants: Vec<PoolTenantDocument<'a>>,
    /// The clients that hold most, the largest first.
    pub holders: Vec<PoolHolderDocument<'a>>,
    /// The clients that were last closed in a shortage, the latest first.
    pub closings: Vec<PoolClosingDocument<'a>>,
}

/// The part that a tenant has in the pool.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = PoolTenant)]
pub struct PoolTenantDocument<'a> {
    /// Null for the callers without a tenant.
    #[schema(required)]
    pub tenant: Option<&'a str>,
    /// Memory that its messages hold.
    pub held_bytes: u64,
    /// Number of its messages that wait.
    pub waiting: u64,
}

/// A connection or stream that holds memory of the pool.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = PoolHolder)]
pub struct PoolHolderDocument<'a> {
    /// `HOST:PORT`; null if it is not known.
    #[schema(required)]
    pub address: Option<&'a str>,
    /// Null for a caller without a tenant.
    #[schema(required)]
    pub tenant: Option<&'a str>,
    /// Memory that its messages hold.
    pub held_bytes: u64,
}

/// A connection or stream that was closed to free memory.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = PoolClosing)]
pub struct PoolClosingDocument<'a> {
    /// `HOST:PORT`; null if it is not known.
    #[schema(required)]
    pub address: Option<&'a str>,
    /// Null for a caller without a tenant.
    #[schema(required)]
    pub tenant: Option<&'a str>,
    /// `stalled`: it made no progress. `overrun`: its data piled up faster than it read.
    #[schema(example = "stalled")]
    pub cause: &'a str,
    /// Time since it was closed.
    pub age_ms: u64,
}

impl<'a> From<&'a proto::PoolFigures> for PoolDocument<'a> {
    fn from(pool: &'a proto::PoolFigures) -> PoolDocument<'a> {
        let known = |text: &'a str| Some(text).filter(|text| !text.is_empty());
        let tenants = pool.tenants.iter().map(|part| PoolTenantDocument {
            tenant: known(&part.tenant),
            held_bytes: part.held_bytes,
            waiting: part.waiting,
        });
        let holders = pool.holders.iter().map(|holder| PoolHolderDocument {
            address: known(&holder.address),
            tenant: known(&holder.tenant),
            held_bytes: holder.held_bytes,
        });
        let closings = pool.closings.iter().map(|closing| PoolClosingDocument {
            address: known(&closing.address),
            tenant: known(&closing.tenant),
            cause: &closing.cause,
            age_ms: closing.age_ms,
        });
        PoolDocument {
            size_bytes: pool.size_bytes,
            waiting: pool.waiting,
            wait_ms: pool.wait_ms,
            tenants: tenants.collect(),
            holders: holders.collect(),
            closings: closings.collect(),
        }
    }
}
