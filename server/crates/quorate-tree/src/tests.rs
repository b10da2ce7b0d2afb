//! Tests of the whole crate: requests, and the state that results from them.

mod counts;
mod creates;
mod deletes;
pub(crate) mod fixture;
mod imports;
mod lifetimes;
mod long_lived;
mod multi;
mod overhead;
mod properties;
mod protection;
mod quotas;
mod reads;
mod request_ids;
mod restores;
mod sessions;
mod sizes;
mod stats;
mod takeovers;
mod tenants;
mod updates;
mod views;
mod write_limits;
