//! `MethodKind`: what each method does. The server and the client derive from this table whether a call that has ended
//! without an answer may have had an effect, and whether it may be repeated.
//!
//! The scope of a call depends on its content, and is the same in ZooKeeper's protocol. So it belongs to the operation
//! that the server makes of the call: see `required_scope` in `quorate-tree`.

use super::{
    ClusterMethod as Cluster, LockMethod as Lock, Method, MonitorMethod as Monitor, SessionMethod as Session,
    TakeoverMethod as Takeover, TenantMethod as Tenant, WatchMethod as Watch, ZnodeMethod as Znode,
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MethodKind {
    Read,
    /// A read whose stream cannot resume after a reset, and for which nothing piles up while it pauses.
    Download,
    /// A second call does no harm: a session closes once, and a second session expires unused.
    RepeatableWrite,
    /// A second call may be applied, too, unless both have the same request id.
    Write,
}

impl Method {
    pub fn kind(self) -> MethodKind {
        match self {
            Method::Znode(Znode::Get | Znode::Exists | Znode::ListChildren | Znode::GetAcl | Znode::MultiRead)
            | Method::Znode(Znode::ListChanges | Znode::StreamChanges | Znode::Sync | Znode::GetEphemerals)
            | Method::Znode(Znode::CheckAccess | Znode::ExplainAccess | Znode::CountDescendants | Znode::GetSize)
            | Method::Session(Session::KeepAlive | Session::Touch | Session::ListSessions)
            | Method::Watch(Watch::Watch | Watch::Subscribe)
            | Method::Lock(Lock::Renew | Lock::Observe)
            | Method::Cluster(Cluster::Status | Cluster::Members | Cluster::WhoAmI | Cluster::ListProviders)
            | Method::Cluster(Cluster::Digest | Cluster::ReportBackup)
            | Method::Monitor(Monitor::ListServers | Monitor::GetLoad | Monitor::ListEvents)
            | Method::Takeover(Takeover::GetTakeover)
            | Method::Tenant(Tenant::GetTenant | Tenant::ListTenants | Tenant::ListRevocations) => MethodKind::Read,

            Method::Znode(Znode::StreamTree | Znode::Search) | Method::Cluster(Cluster::Snapshot) => {
                MethodKind::Download
            }

            Method::Session(Session::Open | Session::Close | Session::EndSession)
            | Method::Lock(Lock::Acquire | Lock::Release) => MethodKind::RepeatableWrite,

            Method::Znode(Znode::Create | Znode::SetData | Znode::Delete | Znode::SetAcl | Znode::Multi)
            | Method::Session(Session::Channel)
            | Method::Cluster(Cluster::Reconfigure | Cluster::TransferLeadership | Cluster::Restore)
            | Method::Takeover(Takeover::TakeOver | Takeover::ReturnToZooKeeper | Takeover::EndTakeover)
            | Method::Tenant(Tenant::CreateTenant | Tenant::UpdateTenant | Tenant::DeleteTenant)
            | Method::Tenant(Tenant::RevokeTokens | Tenant::RevokeLeakedToken) => MethodKind::Write,
        }
    }

    pub fn is_write(self) -> bool {
        matches!(self.kind(), MethodKind::RepeatableWrite | MethodKind::Write)
    }
}
