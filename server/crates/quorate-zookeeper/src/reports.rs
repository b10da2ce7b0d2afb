//! `Reports`: information about a server for operators, in ZooKeeper's formats.
//!
//! Each report is one struct: `Display` formats it for four-letter words, `Serialize` for the AdminServer's commands.
//! Unknown values are omitted.

mod configuration;
mod connections;
mod dates;
mod digest;
mod ensemble;
mod environment;
mod last_snapshot;
mod mode;
mod monitor;
mod server;
mod sessions;
mod state;
mod version;
mod watches;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use quorate_net::connections::listener_set::CurrentAddress;
use quorate_net::internal_errors::unexpected_reply;
use quorate_net::tls::Acceptor;
use quorate_peers::{ConfiguredMember, ZooKeeperId, member_address};
use quorate_proto::peer::v1::MemberAddress;
use quorate_types::{
    Caller, Consistency, Ensemble, Error, Inspection, LeaderOp, LocalOp, MemberStatus, Op, Path, ReadOp, Reply,
    Request, ServerId, Status, WatchSummary,
};

use self::configuration::{Configuration, DirectorySizes};
use self::connections::{Connection, Connections};
use self::digest::Digests;
pub(super) use self::ensemble::ZabState;
use self::ensemble::{Leadership, Membership, Observers, VotingView};
pub(super) use self::environment::Environment;
use self::last_snapshot::LastSnapshot;
use self::mode::Mode;
use self::monitor::Monitor;
use self::server::{ServerReport, Stats};
use self::sessions::Sessions;
use self::watches::WatchCounts;
pub(super) use self::watches::{Watches, WatchesByPath};
use super::api::ApiState;

/// ZooKeeper's response while a server serves no clients.
pub(super) const NOT_SERVING: &str = "This ZooKeeper instance is not currently serving requests";

/// ZooKeeper's trace mask; nothing is traced.
pub(super) const TRACE_MASK: u64 = 0;

/// Maximum time for a reply of the replica.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Addresses, data directory and members of a server, for the reports.
#[derive(Clone, Default)]
pub struct ServerInfo {
    /// Address for ZooKeeper's clients without TLS.
    pub address: Option<CurrentAddress>,
    /// Address for ZooKeeper's clients with TLS, and its acceptor.
    pub tls: Option<(CurrentAddress, Acceptor)>,
    pub data_dir: PathBuf,
    /// Configured members; `None` for a standalone server.
    pub ensemble: Option<BTreeMap<ServerId, ConfiguredMember>>,
    /// Zero for a standalone server.
    pub tick_limits: TickLimits,
}

/// ZooKeeper's `initLimit` and `syncLimit`, in ticks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct TickLimits {
    pub init: u64,
    pub sync: u64,
}

impl ServerInfo {
    /// Returns the server's id in ZooKeeper's protocol.
    pub(super) fn zookeeper_id(&self, server: ServerId) -> ZooKeeperId {
        let member = self.ensemble.as_ref().and_then(|members| members.get(&server));
        ZooKeeperId::of(server, member.map(|member| &member.address))
    }

    /// Returns [`ServerInfo::zookeeper_id`] of all configured members.
    pub(super) fn zookeeper_ids(&self) -> BTreeMap<ServerId, ZooKeeperId> {
        let servers = self.ensemble.iter().flat_map(BTreeMap::keys);
        servers.map(|server| (*server, self.zookeeper_id(*server))).collect()
    }

    /// Returns a member's address in the ensemble's configuration, or else the one in this server's settings.
    fn member_address(&self, member: &MemberStatus) -> Option<MemberAddress> {
        member_address(&member.address).or_else(|| Some(self.ensemble.as_ref()?.get(&member.server)?.address.clone()))
    }
}

/// Reports that are based on the same [`Status`] of the server.
pub(super) struct Reports<'a> {
    api: &'a ApiState,
    status: Box<Status>,
    mode: Mode,
}

impl Reports<'_> {
    /// Returns `None` if the server serves no clients, or does not reply in time.
    pub(super) async fn of(api: &ApiState) -> Option<Reports<'_>> {
        let Ok(Reply::Status(status)) = query(api, LocalOp::Status).await else { return None };
        let mode = Mode::of(&status, api.server_info.ensemble.is_none(), api.config.serves_read_only)?;
        Some(Reports { api, status, mode })
    }

    pub(super) fn is_read_only(&self) -> bool {
        self.mode == Mode::ReadOnly
    }

    pub(super) fn server(&self) -> ServerReport {
        ServerReport::of(self)
    }

    pub(super) fn stats(&self) -> Stats {
        Stats { server: self.server(), clients: self.connections().without_sessions() }
    }

    pub(super) fn connections(&self) -> Connections {
        Connections::new(self.api.connections.records().iter().map(|record| Connection::from(&**record)))
    }

    /// Resets the statistics of each connection.
    pub(super) fn reset_connections(&self) {
        self.api.connections.reset_records();
    }

    /// Resets all statistics, but not the counters behind `quorate_*` metrics, such as the number of elections.
    pub(super) fn reset(&self) {
        self.api.connections.reset();
        self.api.handles.metrics.reset_summaries();
    }

    pub(super) async fn configuration(&self) -> Result<Configuration, Error> {
        let membership = match self.api.server_info.ensemble {
            Some(_) => Some(Membership::of(self, self.config_text().await?)),
            None => None,
        };
        Ok(Configuration::of(self.api, membership))
    }

    pub(super) fn directories(&self) -> DirectorySizes {
        DirectorySizes::of(&self.api.server_info.data_dir)
    }

    pub(super) async fn sessions(&self) -> Result<Sessions, Error> {
        match query(self.api, LocalOp::Inspect(Inspection::Sessions)).await? {
            Reply::Sessions(sessions) => Ok(Sessions::of(self, sessions)),
            _ => Err(unexpected_reply()),
        }
    }

    pub(super) async fn watch_counts(&self) -> Result<WatchCounts, Error> {
        self.watch_summary(Inspection::WatchCounts).await.map(|summary| WatchCounts::from(&summary))
    }

    /// Watched paths by session.
    pub(super) async fn watches(&self) -> Result<WatchSummary, Error> {
        self.watch_summary(Inspection::Watches).await
    }

    async fn watch_summary(&self, inspection: Inspection) -> Result<WatchSummary, Error> {
        match query(self.api, LocalOp::Inspect(inspection)).await? {
            Reply::Watches(summary) => Ok(*summary),
            _ => Err(unexpected_reply()),
        }
    }

    pub(super) async fn monitor(&self) -> Result<Monitor, Error> {
        let watches = self.watch_counts().await?;
        let ensemble = self.ensemble().await?;
        Ok(Monitor::of(self, &watches, ensemble.as_ref()))
    }

    pub(super) fn last_snapshot(&self) -> LastSnapshot {
        LastSnapshot::of(&self.api.server_info.data_dir, self.status.snapshot)
    }

    pub(super) fn digests(&self) -> Digests {
        Digests::of(&self.status)
    }

    /// Fails for a standalone server.
    pub(super) async fn leadership(&self) -> Result<Leadership, Error> {
        let ensemble = self.ensemble().await?;
        Leadership::of(self, ensemble.as_ref())
    }

    pub(super) fn zab_state(&self) -> ZabState {
        ZabState::of(self)
    }

    pub(super) async fn voting_view(&self) -> Result<VotingView, Error> {
        Ok(VotingView::of(self, &self.ensemble().await?.unwrap_or_default()))
    }

    pub(super) async fn observers(&self) -> Result<Observers, Error> {
        Ok(Observers::of(self.mode, &self.ensemble().await?.unwrap_or_default(), &self.api.server_info))
    }

    /// Returns the content of `/zookeeper/config`.
    async fn config_text(&self) -> Result<String, Error> {
        let path = Path::new(quorate_tree::CONFIG).expect("the reserved path is valid");
        match query(self.api, LocalOp::Read { op: ReadOp::Get { path }, watch: false }).await? {
            Reply::Data { data, .. } => Ok(String::from_utf8_lossy(&data.unwrap_or_default()).into_owned()),
            _ => Err(unexpected_reply()),
        }
    }

    /// Returns `None` for a standalone server.
    async fn ensemble(&self) -> Result<Option<Ensemble>, Error> {
        if self.api.server_info.ensemble.is_none() {
            return Ok(None);
        }
        match query(self.api, LeaderOp::Members).await? {
            Reply::Ensemble(ensemble) => Ok(Some(*ensemble)),
            _ => Err(unexpected_reply()),
        }
    }
}

/// Sends a request to the replica. The reply may have outdated state, so that operators can inspect a server without a
/// quorum. As in ZooKeeper, the reports check no ACL, not even that of `/zookeeper/config`.
async fn query(api: &ApiState, op: impl Into<Op>) -> quorate_types::Response {
    let consistency = Consistency::Local;
    let deadline_ms = api.handles.inbox.deadline_ms(TIMEOUT);
    let request = Request { consistency, deadline_ms, ..Request::new(op, Arc::new(Caller::server())) };
    api.handles.inbox.call(request).await.response
}
