//! Quorate's replicated state: the tree of znodes and the sessions, identical on every server at a zxid.
//!
//! ```text
//! leader:           Request ── Pending::prepare(&Tree) ──▶ Txn     makes all decisions, changes only `Pending`
//! every server:     (zxid, Txn) ── Tree::apply ──▶ Changes         makes no decisions
//! every server:     ReadOp ── Tree::read ──▶ Response
//! client's server:  (zxid, Txn) ── reply() ──▶ Reply               for the request from which the txn was prepared
//! ```
//!
//! Invariants: the state that [`Tree::digest`] covers depends only on the history. Nothing that differs between servers
//! (ids of znodes in memory, hash seeds, open views) may influence this state, the order of changes, or a reply.
//! [`Tree::check_tenant`] and then [`acl::permits`] decide every operation on a znode and every event that a watch
//! reports.
#![no_std]
#![cfg_attr(test, allow(clippy::unwrap_used))]

extern crate alloc;
#[cfg(test)]
extern crate std;

// Znodes in memory.
mod children;
mod flip;
mod gradual_map;
mod gradual_table;
mod index;
mod name_keys;
mod shared_values;
mod slab;
mod znode;

// The rest of the state.
mod acl_table;
mod ages;
mod digest;
mod lifetimes;
mod quotas;
mod reserved;
mod sessions;
mod stored_results;
mod takeover;
mod tenants;
mod timeline;
mod tree;

// Operations on the state.
pub mod acl;
mod apply;
mod author;
mod count;
mod discard;
mod expiry_sweep;
mod import;
mod lock_role;
mod measurement;
mod paged_map;
mod pending;
mod read;
mod reply;
mod restore;
mod restriction;
mod scope_check;

// The state at an earlier zxid.
mod excerpt;
mod snapshot;
mod view;
mod walk;

#[cfg(test)]
pub(crate) mod tests;

pub use ages::TxnAges;
pub use count::DescendantCount;
pub use excerpt::{Excerpt, Scope};
pub use expiry_sweep::{ExpiredBatch, ExpiredZnode, ExpirySweep};
pub use flip::Flip;
pub use gradual_map::GradualMap;
pub use import::{Import, ImportError, ImportedZnode};
pub use lifetimes::CONTAINER_GRACE_MS;
pub use lock_role::LockRole;
pub use measurement::Measurement;
pub use pending::{CLOCK_SKEW_MAX_MS, Pending, PrepareRequest, Prepared};
pub use quotas::{Quota, QuotaLimits, Usage};
pub use reply::reply;
pub use reserved::{CONFIG, is_own_znode};
pub use scope_check::{check_scope, describe_grant, required_scope};
pub use sessions::Session;
pub use slab::GradualSlab;
pub use snapshot::{
    CHUNK_BYTES_MAX, ExcerptDecoder, SnapshotDecoder, SnapshotEncoder, SnapshotError, strip_timeline, time_and_timeline,
};
pub use tenants::{LIFETIME_S_MAX, Revoked, SHORT_LIFETIME_S_MAX, TenantRecord, Tenants, is_registry};
pub use tree::{Memory, Tree};
pub use view::ViewId;
pub use walk::{Walk, WalkItem};
