//! The calls. Each is a builder that is awaited: `client.get("/a").timeout(..).await`.

mod call;
mod cluster;
mod explanation;
mod history;
mod lock;
mod lost_data;
mod monitor;
mod read;
mod restore;
mod rpc;
mod search;
mod sessions;
mod size;
mod snapshot;
mod status;
mod streamed;
mod takeover;
mod tenant;
mod tree;
mod wire;
mod write;

pub use self::call::{Call, Operation};
pub use self::cluster::{
    ClusterCall, GetCaller, GetDigest, GetIdentities, GetMembers, GetQuotaEnforcement, GetStatus, HasAuthFile,
    ListProviders, Reconfigure, StatusDetails, TransferLeadership,
};
pub use self::explanation::ExplainAccess;
pub use self::history::{History, HistoryPages, ListChanges, NeededChanges};
pub use self::lock::{
    AcquireLock, Acquired, Hold, HoldCall, Holder, Holders, LockMode, ObserveLock, Released, Renewed,
};
pub use self::read::{
    CheckAccess, CountDescendants, Exists, Get, GetAcl, GetEphemerals, ListChildren, MultiRead, MultiReadOperation,
    Sync,
};
pub use self::restore::{Restore, Restored};
pub use self::rpc::Rpc;
pub use self::search::{Match, Matches, Search};
pub use self::sessions::{EndSession, ListSessions, ListedSession, SessionClient, SessionPage};
pub use self::size::{ChildSize, GetSize, Size, SubtreeSize};
pub use self::snapshot::{Snapshot, TakeSnapshot};
pub use self::status::Status;
pub use self::streamed::LogProgress;
pub use self::tenant::{
    CreateTenant, DeleteTenant, GetTenant, ListRevocations, ListTenants, RevocationPage, RevokeLeakedToken,
    RevokeTokens, TenantCall, UpdateTenant,
};
pub use self::tree::{PointInTime, StreamTree, Tree};
pub use self::write::{Check, Create, Delete, Multi, MultiOperation, MultiOutcomes, SetAcl, SetData};
