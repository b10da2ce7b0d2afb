//! The JSON of znodes, ACLs, sessions, locks, members and tenants: the same for the command line and the HTTP API.
//!
//! Documents that only one of the two has are in its own crate. The comments are descriptions in the OpenAPI document.

#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod acl;
mod author;
mod change;
mod data;
mod events;
mod hex;
mod holders;
mod load;
mod members;
mod mode;
mod pool;
mod problems;
mod revocation;
mod search;
mod servers;
mod session;
mod size;
mod stat;
mod tenant;
mod time;
mod who_am_i;
pub mod words;

pub use self::author::AuthorDocument;
pub use self::change::{ChangeDocument, PreviousDocument};
pub use self::data::{Encoding, ZnodeDocument, data_text};
pub use self::events::{EventDocument, EventsDocument};
pub use self::hex::Hex;
pub use self::holders::{HoldersDocument, LockMode};
pub use self::load::{ClientLoadDocument, LoadDocument, PathLoadDocument};
pub use self::members::{
    AddressesDocument, ConfigurationDocument, ConfiguredMemberDocument, CutLinkDocument, LeaderDocument,
    MemberDocument, MembersDocument,
};
pub use self::mode::Mode;
pub use self::pool::{PoolClosingDocument, PoolDocument, PoolHolderDocument, PoolTenantDocument};
pub use self::problems::{ClusterProblem, Ensemble, SLOW_SYNC_MS};
pub use self::revocation::RevocationDocument;
pub use self::search::MatchDocument;
pub use self::servers::{AbsenceDocument, FiguresDocument, ServerDocument};
pub use self::session::SessionDocument;
pub use self::size::SizeDocument;
pub use self::stat::StatDocument;
pub use self::tenant::{LimitsDocument, TenantDocument, UsageDocument};
pub use self::time::{Timestamp, parse_rfc3339};
pub use self::who_am_i::{IdentityDocument, WhoAmIDocument};
