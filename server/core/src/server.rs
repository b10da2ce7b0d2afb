//! `Server`: one running server, which owns everything that it starts.

mod data;
mod disk_limits;
mod member_list;
mod ownership;
mod peer_address;
mod recorded_addresses;
mod serving;
mod untouched;
mod zookeeper;

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use prometheus_client::registry::Registry;
use quorate_replica::{Halted, UnknownTxn};
use quorate_storage::InitializeError;
use quorate_types::{ClusterId, Features, ServerId, Zxid};
use quorate_zab::Halt;
use thiserror::Error;
use tokio::io::DuplexStream;
use tokio::net::TcpSocket;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

pub use self::disk_limits::VolumeError;
pub use self::serving::LocalConnector;
use self::serving::{LOCAL_BUFFER_BYTES, serve_grpc, serve_zookeeper};
use self::zookeeper::{ZooKeeperListener, ZooKeeperSockets};
use crate::audit::AuditLog;
use crate::auth::{AuthFileError, AuthFileInfo, Authenticator};
use crate::config::{Config, recover_command, server_lines};
use crate::connections::connection::Connection;
use crate::connections::descriptors::{Descriptors, raise_limit};
use crate::connections::listener::{self, Listener};
use crate::connections::listener_set::{CurrentAddress, ListenerSet};
use crate::connections::relocation::Relocation;
use crate::grpc::{self, Api};
use crate::peers::{self, Identity, NameCheck, PeerTlsFiles, Peers};
use crate::runtime::clock::Clock;
use crate::runtime::disk::Disk;
use crate::runtime::driver::Driver;
use crate::runtime::durable::{RecoverError, Recovered};
use crate::runtime::inbox::Inbox;
use crate::takeover::{self, View};
use crate::tls::{Acceptor, Expiries, TlsError};

/// Maximum time for connections to end after their streams were closed.
const CONNECTION_GRACE: Duration = Duration::from_secs(1);

/// Interval of progress reports during recovery.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(2);

pub struct Server {
    inbox: Inbox,
    grpc: Api,
    zookeeper: crate::zookeeper::Api,
    authenticator: Authenticator,
    grpc_address: SocketAddr,
    peer_address: Option<SocketAddr>,
    zookeeper_address: Option<SocketAddr>,
    zookeeper_tls_address: Option<SocketAddr>,
    driver: JoinHandle<Option<Halted>>,
    /// `driver` has ended, and its result was taken.
    has_ended: bool,
    /// When it started, this server was the only member of its ensemble.
    was_alone: bool,
    /// Permits for client connections of all APIs.
    permits: Arc<Semaphore>,
    /// Tasks of listeners and connections.
    tasks: TaskTracker,
    /// Stops the listeners.
    stop_accepting: CancellationToken,
    /// Stops the driver.
    stop_driver: CancellationToken,
    /// Closes the remaining connections.
    abort: CancellationToken,
}

/// A server could not be started. The details are in the chain of sources.
#[derive(Debug, Error)]
pub enum StartError {
    #[error("cannot listen on {address} for {api}")]
    Bind { api: &'static str, address: SocketAddr, source: std::io::Error },
    #[error("cannot open the data directory {}", path.display())]
    DataDir { path: PathBuf, source: std::io::Error },
    /// The volume of the data directory is too small, or the settings do not fit it.
    #[error("cannot use the data directory {}", path.display())]
    Volume { path: PathBuf, source: VolumeError },
    #[error("cannot initialize the data directory {}", path.display())]
    Initialize { path: PathBuf, source: InitializeError },
    #[error("cannot start from the data directory {}", path.display())]
    Recover { path: PathBuf, source: RecoverError },
    #[error(
        "the data directory {} is damaged. To start with the newest state that can be read: {}. Damage",
        path.display(), recover_command(path)
    )]
    Damaged { path: PathBuf, source: RecoverError },
    #[error(
        "the data directory {} has data, but its meta record was deleted. To start with the data: {}",
        path.display(), recover_command(path)
    )]
    LostMeta { path: PathBuf },
    #[error(
        "the data directory {} belongs to server {} of ensemble {}, not to server {} of ensemble {}: correct data_dir, \
         server_id or cluster_name. If other servers have the data, start this one with an empty directory. To begin a \
         new ensemble with this data, stop all servers and run, on one host: {}",
        path.display(), found.0, found.1, wanted.0, wanted.1, recover_command(path)
    )]
    Owner {
        path: PathBuf,
        /// Owner according to the data.
        found: (ServerId, ClusterId),
        /// Configured identity.
        wanted: (ServerId, ClusterId),
    },
    #[error(
        "the data directory {} belongs to an ensemble of the servers {members:?}, but the configuration has no members: \
         set `member`. To continue without the other servers, if they are gone for good: {}",
        path.display(), recover_command(path)
    )]
    NoMembers { path: PathBuf, members: Vec<u8> },
    #[error("cannot authenticate clients")]
    Auth(#[source] AuthFileError),
    #[error("cannot use the TLS certificates of the APIs")]
    ApiTls(#[source] TlsError),
    #[error("cannot use the TLS certificates for connections between servers")]
    PeerTls(#[source] TlsError),
    #[error("cannot use the TLS certificates for following ZooKeeper")]
    TakeoverTls(#[source] TlsError),
    #[error(
        "the data directory {} has znodes or sessions, which following ZooKeeper would replace: start with an empty \
         directory, or without follow_zookeeper",
        path.display()
    )]
    NotEmpty { path: PathBuf },
    #[error("cannot generate random numbers")]
    Random(#[source] getrandom::Error),
    #[error("cannot start a thread")]
    Thread(#[source] std::io::Error),
}

/// Reason why a server has ended without a call of [`Server::stop`].
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum Failure {
    /// The committed histories of this server and the leader differ.
    #[error(
        "the histories of this server and the leader differ after zxid {0}, although both are committed: one of them \
         was restored from a backup, or two ensembles have the same name. Keep the data directory, and find out which \
         history is right"
    )]
    Contradicted(Zxid),
    /// Two standalone servers with data were configured as one ensemble.
    #[error(
        "server {server} (this one) and server {other} each have data of their own, so they cannot join one ensemble"
    )]
    OtherHistory {
        /// This server.
        server: ServerId,
        other: ServerId,
    },
    /// The same txns have led to a different state than on the leader.
    #[error("after zxid {0} the state of this server differs from the leader's: report this as a bug")]
    Diverged(Zxid),
    /// The leader has a later release.
    #[error(transparent)]
    UnknownTxn(UnknownTxn),
    /// A bug.
    #[error("the event loop has failed: report the errors in the log as a bug")]
    Driver,
}

impl Server {
    /// Checks that the certificates and keys of the configuration can be used. [`Server::start`] checks them, too.
    pub fn check_certificates(config: &Config) -> Result<(), StartError> {
        config.tls.as_ref().map(Acceptor::grpc).transpose().map_err(StartError::ApiTls)?;
        config.zookeeper.encrypted.as_ref().map(zookeeper::load_acceptor).transpose()?;
        let peers = config.ensemble.as_ref().and_then(|ensemble| ensemble.tls.as_ref());
        peers.map_or(Ok(()), PeerTlsFiles::check).map_err(StartError::PeerTls)?;
        check_takeover_certificates(config)?;
        check_authorities(config).map_err(StartError::PeerTls)
    }

    /// Recovers the data directory, or initializes an empty one, and starts the gRPC and ZooKeeper APIs.
    pub async fn start(config: &Config) -> Result<Server, StartError> {
        let open_files_max = raise_limit();
        let authenticator = match &config.auth {
            None => Ok(Authenticator::disabled()),
            Some(file) => Authenticator::load_for_server(file, &config.data_dir, config.requires_credentials),
        };
        let authenticator = authenticator.map_err(StartError::Auth)?;
        let tls = config.tls.as_ref().map(Acceptor::grpc).transpose().map_err(StartError::ApiTls)?;
        check_authorities(config).map_err(StartError::PeerTls)?;
        check_takeover_certificates(config)?;
        let zookeeper = ZooKeeperSockets::bind(&config.zookeeper, config.bind_retries).await?;
        let grpc = listener::bind_with_fallback(config.grpc, config.port_fallback, config.bind_retries).await;
        let grpc = grpc.map_err(|source| StartError::Bind { api: "gRPC", address: config.grpc, source })?;
        // A failure is handled after the recovery, because the recovered configuration may have another address.
        let peer = match &config.ensemble {
            Some(ensemble) => Some(bind("peers", ensemble.peer, config.bind_retries).await),
            None => None,
        };
        let clock = Clock::start();
        let incarnation = getrandom::u64().map_err(StartError::Random)?;
        let (Recovered { recovery, log, snapshots, found }, disk_limits) = data::recover(config, incarnation)?;
        let descriptors = Descriptors::divide(open_files_max, disk_limits.segments_between_snapshots());
        let permits = descriptors.client_permits();
        let mut inbox = Inbox::new(found.meta.cluster_id, found.meta.server_id, incarnation, clock, config.outbox);
        if let Some(file) = &config.audit_log {
            let metrics = &inbox.shared().metrics;
            let audit = AuditLog::start(file, config.audit_writes, found.meta.server_id, metrics);
            inbox = inbox.with_audit_log(audit.map_err(StartError::Thread)?);
        }
        inbox.shared().metrics.recovery_ended(inbox.uptime_ms());
        inbox.set_slow_threshold(config.slow_request);
        let auth_file = Box::new(AuthFileInfo(authenticator.clone()));
        inbox.shared().metrics.register(|registry| registry.register_collector(auth_file));
        let mut replica = recovery.finish(inbox.now());
        if !config.takeover.follow.is_empty() && replica.tree().takeover().is_none() && !replica.tree().is_unused() {
            return Err(StartError::NotEmpty { path: config.data_dir.clone() });
        }
        inbox.shared().published.set_takeover(View::of(&replica, false));
        // `tenants` also has the revoked tokens, so it is set before the APIs accept calls.
        inbox.shared().published.set_tenants(replica.tree().tenants());
        if let Some(ensemble) = config.ensemble.as_ref().filter(|ensemble| ensemble.defines_membership) {
            let changed =
                member_list::detect_change(&config.data_dir, &ensemble.founding, replica.configured_members());
            let changed = changed.map_err(|source| StartError::DataDir { path: config.data_dir.clone(), source })?;
            changed.into_iter().for_each(|list| replica.announce_member_list(list));
        }
        let was_alone = replica.configured_members().is_some_and(|members| members.servers.len() == 1);
        let snapshot_dir = snapshots.dir().clone();
        let disk = Disk::start(log, snapshots, &inbox).map_err(StartError::Thread)?;
        let (last_addresses, record_addresses) = recorded_addresses::last_addresses(config.data_dir.clone());
        let peers = config.ensemble.as_ref().zip(peer).map(|(ensemble, socket)| {
            let socket = socket.or_else(|error| peer_address::bind_member_address(&replica, ensemble.server, error))?;
            // The settings may lack members that `reconfig` has added.
            let mut addresses = server_lines::parse_addresses(&replica.published_config().unwrap_or_default());
            addresses.extend(ensemble.members.iter().map(|(server, member)| (server, member.address.clone())));
            let members = replica.members().into_keys();
            let recorded_addresses = recorded_addresses::update(&config.data_dir, &addresses, members);
            let identity = Identity { cluster: ensemble.cluster, server: ensemble.server };
            let (listener, address) = listen("peers", ensemble.peer, socket)?;
            let peers_config = peers::Config {
                tls: ensemble.tls.clone(),
                recorded_addresses,
                last_addresses,
                connections_max: descriptors.peers,
                features: match config.enforce_quotas {
                    true => Features::ALL | Features::QUOTA_ENFORCEMENT,
                    false => Features::ALL,
                },
                ..peers::Config::new(addresses)
            };
            let peers = Peers::start(peers_config, identity, listener, snapshot_dir.clone(), Arc::new(inbox.clone()));
            Ok((peers.map_err(StartError::PeerTls)?, address))
        });
        let (peers, peer_address) = peers.transpose()?.unzip();
        let certificates = &inbox.shared().metrics.certificates;
        if let Some(expiry) = peers.as_ref().and_then(Peers::expiry) {
            certificates.add("peer", expiry);
        }
        let listener = listener::listen_with_fallback(grpc, config.port_fallback);
        let (listener, grpc_address) = with_local_address("gRPC", config.grpc, listener)?;
        let members = config.ensemble.iter().flat_map(|ensemble| ensemble.members.iter());
        let members = members.map(|(server, member)| (server, member.address.clone())).collect();
        let grpc_config = grpc::Config {
            digests: config.zookeeper.api.digests(),
            logins: config.zookeeper.api.logins.clone(),
            member_addresses: members,
            web_origins: config.cors_origins.clone(),
            ..grpc::Config::for_txns(config.zookeeper.write_limits().txn_bytes)
        };
        let api = Api::new(inbox.clone(), grpc_config, snapshot_dir).with_authenticator(authenticator.clone());
        let (tasks, stop_accepting, abort) = (TaskTracker::new(), CancellationToken::new(), CancellationToken::new());
        let new_listener = {
            let (connections_max, metrics) = (config.connections_max, Arc::clone(&inbox.shared().metrics));
            let (permits, tasks, abort) = (Arc::clone(&permits), tasks.clone(), abort.clone());
            let read_timeout = config.read_timeout;
            move |listener: tokio::net::TcpListener| {
                listener::detect_vanished_hosts(&listener, read_timeout);
                let (permits, metrics) = (Arc::clone(&permits), Arc::clone(&metrics));
                Listener { listener, connections_max, permits, metrics, tasks: tasks.clone(), abort: abort.clone() }
            }
        };
        let measure_volume = inbox.shared().metrics.volume.clone().keep_fresh(config.data_dir.clone());
        tasks.spawn(stop_accepting.clone().run_until_cancelled_owned(measure_volume));
        if let Some((ensemble, listening)) = config.ensemble.as_ref().zip(peer_address) {
            let members = ensemble.members.iter().map(|(_, member)| member.address.peer.clone()).collect();
            let report = peer_address::report_loopback(listening, members, inbox.clone());
            tasks.spawn(stop_accepting.clone().run_until_cancelled_owned(report));
            tasks.spawn(stop_accepting.clone().run_until_cancelled_owned(record_addresses));
        }
        let audit = inbox.shared().audit.clone();
        let on_auth_file = move || audit.iter().for_each(AuditLog::record_auth_file);
        let stop = stop_accepting.clone().cancelled_owned();
        tasks.spawn(authenticator.clone().keep_fresh_and_report(stop, on_auth_file));
        if let Some(tls) = tls.clone() {
            certificates.add("grpc", tls.expiry());
            tasks.spawn(tls.keep_fresh(stop_accepting.clone().cancelled_owned()));
        }
        let grpc_listeners = ListenerSet::new(listener, CurrentAddress::new(grpc_address), {
            let (new_listener, api, stop) = (new_listener.clone(), api.clone(), stop_accepting.clone());
            move |listener| {
                let (api, tls, stop) = (api.clone(), tls.clone(), stop.clone());
                new_listener(listener).start(&stop.clone(), move |stream, connection| {
                    serve_grpc(api.clone(), tls.clone(), stream, connection, stop.clone())
                })
            }
        });
        let [plain_listener, tls_listener] = zookeeper.listen()?;
        let [zookeeper_address, zookeeper_tls_address] =
            [&plain_listener, &tls_listener].map(|listener| listener.as_ref().map(|listener| listener.address));
        let current = zookeeper_address.map(CurrentAddress::new);
        let server_info = crate::zookeeper::ServerInfo {
            address: current.clone(),
            tls: tls_listener.as_ref().and_then(|listener| Some((listener.address, listener.tls.clone()?))),
            data_dir: config.data_dir.clone(),
            ensemble: config.ensemble.as_ref().map(|ensemble| ensemble.members.clone()),
            tick_limits: config.ensemble.as_ref().map(|ensemble| ensemble.tick_limits).unwrap_or_default(),
        };
        let gate = takeover::start(&config.takeover, &inbox, Arc::clone(&permits), &tasks, &stop_accepting);
        let zookeeper = crate::zookeeper::Api::new(inbox.clone(), config.zookeeper.api.clone(), server_info)
            .with_authenticator(authenticator.clone())
            .with_gate(gate.map_err(StartError::Thread)?);
        let accept_zookeeper = {
            let (api, stop) = (zookeeper.clone(), stop_accepting.clone());
            move |listener, tls: Option<Acceptor>| {
                let (api, stop) = (api.clone(), stop.clone());
                new_listener(listener).start(&stop.clone(), move |stream, connection| {
                    serve_zookeeper(api.clone(), tls.clone(), stream, connection, stop.clone())
                })
            }
        };
        if let Some(ZooKeeperListener { listener, tls: Some(tls), .. }) = tls_listener {
            certificates.add("zookeeper", tls.expiry());
            tasks.spawn(tls.clone().keep_fresh(stop_accepting.clone().cancelled_owned()));
            accept_zookeeper(listener, Some(tls));
        }
        let zookeeper_listeners = plain_listener.zip(current).map(|(ZooKeeperListener { listener, .. }, current)| {
            ListenerSet::new(listener, current, move |listener| accept_zookeeper(listener, None))
        });

        let relocation = Relocation::of(config, grpc_listeners, zookeeper_listeners);
        let driver =
            Driver::new(replica, inbox.clone(), disk, (peers, relocation), config.read_timeout, authenticator.clone());
        let stop_driver = CancellationToken::new();
        let driver = tokio::spawn(driver.run(stop_driver.clone()));
        Ok(Server {
            inbox,
            grpc: api,
            zookeeper,
            authenticator,
            grpc_address,
            peer_address,
            zookeeper_address,
            zookeeper_tls_address,
            driver,
            has_ended: false,
            was_alone,
            permits,
            tasks,
            stop_accepting,
            stop_driver,
            abort,
        })
    }

    pub fn grpc_address(&self) -> SocketAddr {
        self.grpc_address
    }

    /// `None` for a standalone server.
    pub fn peer_address(&self) -> Option<SocketAddr> {
        self.peer_address
    }

    /// The ZooKeeper API.
    pub fn zookeeper(&self) -> &crate::zookeeper::Api {
        &self.zookeeper
    }

    /// Decides who a caller is, and what it may request.
    pub fn authenticator(&self) -> Authenticator {
        self.authenticator.clone()
    }

    /// `None` if the ZooKeeper API has no plain address.
    pub fn zookeeper_address(&self) -> Option<SocketAddr> {
        self.zookeeper_address
    }

    /// `None` if the ZooKeeper API has no TLS address.
    pub fn zookeeper_tls_address(&self) -> Option<SocketAddr> {
        self.zookeeper_tls_address
    }

    pub fn inbox(&self) -> &Inbox {
        &self.inbox
    }

    /// Permits for client connections. Other listeners of the process must use them, too.
    pub fn connection_permits(&self) -> Arc<Semaphore> {
        Arc::clone(&self.permits)
    }

    /// Returns a connector to the gRPC API for clients in this process, without a socket.
    pub fn local(&self) -> LocalConnector {
        LocalConnector {
            api: self.grpc.clone(),
            tasks: self.tasks.clone(),
            stop: self.stop_accepting.clone(),
            abort: self.abort.clone(),
        }
    }

    /// Connects a client in this process to the ZooKeeper API, without a socket.
    pub fn local_zookeeper(&self) -> DuplexStream {
        let (ours, theirs) = tokio::io::duplex(LOCAL_BUFFER_BYTES);
        let (api, stop) = (self.zookeeper.clone(), self.stop_accepting.clone());
        let connection = Connection::new(None, &self.abort);
        self.tasks.spawn(async move { api.serve(ours, connection, None, stop).await });
        theirs
    }

    /// Certificates whose expiry `/metrics` reports.
    pub fn certificates(&self) -> &Expiries {
        &self.inbox.shared().metrics.certificates
    }

    /// Adds metrics to `/metrics`.
    pub fn register_metrics(&self, register: impl FnOnce(&mut Registry)) {
        self.inbox.shared().metrics.register(register);
    }

    /// Whether this server started as the only member of its ensemble, so that it can serve without the others.
    pub fn was_alone(&self) -> bool {
        self.was_alone
    }

    /// Whether the server has ended without a call of [`Server::stop`].
    pub fn has_failed(&self) -> bool {
        self.driver.is_finished()
    }

    /// Waits until the server serves writes or fails, for at most `wait`.
    pub async fn wait_until_serving(&self, wait: Duration) {
        const POLL_INTERVAL: Duration = Duration::from_millis(1);
        let serving = async {
            while !self.inbox.is_serving() && !self.has_failed() {
                tokio::time::sleep(POLL_INTERVAL).await;
            }
        };
        if tokio::time::timeout(wait, serving).await.is_err() {
            tracing::warn!("the server does not accept writes yet, only reads");
        }
    }

    /// Waits until the server ends without a call of [`Server::stop`], which is always a failure. Must not be called
    /// again afterwards.
    pub async fn wait_for_failure(&mut self) -> Failure {
        let ended = (&mut self.driver).await;
        self.has_ended = true;
        match ended {
            Ok(Some(Halted::Agreement(Halt::Diverged { common }))) => Failure::Contradicted(common),
            Ok(Some(Halted::Agreement(Halt::OtherHistory { server: other }))) => {
                Failure::OtherHistory { server: self.inbox.header().server, other }
            }
            Ok(Some(Halted::Diverged(zxid))) => Failure::Diverged(zxid),
            Ok(Some(Halted::UnknownTxn(unknown))) => Failure::UnknownTxn(unknown),
            Ok(None) => Failure::Driver,
            Err(error) => {
                tracing::error!(error = %error, "driver failed");
                Failure::Driver
            }
        }
    }

    /// Sets the data of a stopped server aside, so that its next start copies the data of the other servers. Until the
    /// data is copied, the server does not count in quorums.
    ///
    /// # Panics
    /// If the server is standalone, because there is no server to copy from.
    pub fn start_over(config: &Config) -> Result<(), StartError> {
        let ensemble = config.ensemble.as_ref().expect("only members of an ensemble start over");
        data::start_over(config, ensemble)
    }

    /// Stops listening, completes pending requests, closes all streams, and closes the log and the audit log.
    pub async fn stop(self) {
        self.stop_accepting.cancel();
        self.stop_driver.cancel();
        if !self.has_ended
            && let Err(error) = self.driver.await
        {
            tracing::error!(error = %error, "driver failed");
        }
        self.tasks.close();
        if tokio::time::timeout(CONNECTION_GRACE, self.tasks.wait()).await.is_err() {
            tracing::info!(connections = self.tasks.len(), "closing unfinished connections");
            self.abort.cancel();
            self.tasks.wait().await;
        }
        if let Some(audit) = &self.inbox.shared().audit {
            audit.stop().await;
        }
    }
}

/// With an auth file, clients must not be able to join the ensemble as servers. So servers have to check the host names
/// in each other's certificates, or the certificates of clients must have another authority.
fn check_authorities(config: &Config) -> Result<(), TlsError> {
    let Some(servers) = config.ensemble.as_ref().and_then(|ensemble| ensemble.tls.as_ref()) else { return Ok(()) };
    if config.auth.is_none() || servers.name_check != NameCheck::Off {
        return Ok(());
    }
    let zookeeper = config.zookeeper.encrypted.as_ref().map(|encrypted| &encrypted.files);
    let mut clients = config.tls.iter().chain(zookeeper).filter_map(|files| files.clients.as_ref());
    clients.try_for_each(|clients| servers.check_authorities(&clients.ca))
}

fn check_takeover_certificates(config: &Config) -> Result<(), StartError> {
    config.takeover.tls.as_ref().map_or(Ok(()), PeerTlsFiles::check).map_err(StartError::TakeoverTls)
}

async fn bind(api: &'static str, address: SocketAddr, attempts: u32) -> Result<TcpSocket, StartError> {
    let bound = listener::bind_with_retries(address, attempts).await;
    bound.map_err(|source| StartError::Bind { api, address, source })
}

fn listen(
    api: &'static str,
    address: SocketAddr,
    socket: TcpSocket,
) -> Result<(tokio::net::TcpListener, SocketAddr), StartError> {
    with_local_address(api, address, listener::listen(socket))
}

/// Returns the listener, and the address to which it is bound. `address` is the configured one, for the error.
fn with_local_address(
    api: &'static str,
    address: SocketAddr,
    listener: std::io::Result<tokio::net::TcpListener>,
) -> Result<(tokio::net::TcpListener, SocketAddr), StartError> {
    let bound = listener.and_then(|listener| listener.local_addr().map(|bound| (listener, bound)));
    bound.map_err(|source| StartError::Bind { api, address, source })
}

#[cfg(test)]
mod tests;
