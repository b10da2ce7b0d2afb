//! `Server`: one running server, which owns everything that it starts. Each part has a module here that starts it.

mod auth;
mod credentials;
mod data;
mod disk_limits;
mod error;
mod grpc;
mod member_list;
mod ownership;
mod peer_address;
mod peers;
mod ports;
mod recorded_addresses;
mod runtime;
mod set_aside;
mod tasks;
mod unlisted_voters;
mod untouched;
mod zookeeper;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use prometheus_client::registry::Registry;
use quorate_auth::Authenticator;
use quorate_grpc::LocalTransport;
use quorate_net::connections::descriptors::{Descriptors, raise_limit};
use quorate_net::subscribers::Subscribers;
use quorate_net::threads::ApiThreads;
use quorate_net::tls::FileStatuses;
use quorate_replica::Halted;
use quorate_runtime::driver::Driver;
use quorate_runtime::handles::Handles;
use quorate_runtime::monitor;
use quorate_zab::Halt;
use tokio::io::DuplexStream;
use tokio::sync::Semaphore;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

pub use self::credentials::Credentials;
pub use self::disk_limits::VolumeError;
pub use self::error::{Failure, StartError};
use self::ports::ClientPorts;
use self::tasks::Tasks;
use crate::config::{Config, set_aside_command};

pub struct Server {
    handles: Arc<Handles>,
    authenticator: Authenticator,
    grpc: grpc::Running,
    zookeeper: zookeeper::Running,
    peer_address: Option<SocketAddr>,
    driver: JoinHandle<Option<Halted>>,
    /// `driver` has ended, and its result was taken.
    has_ended: bool,
    /// When it started, this server was the only member of its ensemble.
    was_alone: bool,
    /// Permits for client connections of all APIs.
    permits: Arc<Semaphore>,
    descriptors: Descriptors,
    subscribers: Subscribers,
    threads: ApiThreads,
    tasks: Tasks,
    stop_driver: CancellationToken,
}

impl Server {
    /// Checks that the certificates and keys of the configuration can be used. For the keys of issuers and the
    /// certificate for other servers, this is stricter than [`Server::start`].
    pub fn check_certificates(config: &Config) -> Result<(), StartError> {
        auth::check(config)?;
        grpc::load_acceptor(config)?;
        zookeeper::load_certificates(config)?;
        peers::check_certificates(config)
    }

    /// Recovers the data directory, or initializes an empty one, and starts the gRPC and ZooKeeper APIs.
    pub async fn start(config: &Config) -> Result<Server, StartError> {
        Server::start_with(config, Credentials::load(config)?).await
    }

    /// As [`Server::start`], with credentials that may outlast the server.
    pub async fn start_with(config: &Config, credentials: Credentials) -> Result<Server, StartError> {
        // The recovery may take long, so the ports come first.
        let open_files_max = raise_limit();
        let authenticator = credentials.authenticator;
        let zookeeper = zookeeper::Sockets::bind(config, credentials.zookeeper).await?;
        let grpc = grpc::Socket::bind(config, credentials.grpc).await?;
        let peer = peers::Socket::bind(config, credentials.peers).await;

        let tasks = Tasks::default();
        tasks.spawn_until_stop(config.capacity.limit_memory(config.threads));
        let runtime::Running { handles, replica, disk, snapshots, disk_limits } = runtime::start(config, &tasks)?;
        let config = &auth::with_operator_password(config);
        let descriptors = Descriptors::divide(open_files_max, disk_limits.segments_between_snapshots(), config.threads);
        let threads = runtime::start_api_threads(config, &handles, &tasks)?;
        let ports = ClientPorts::new(config, &descriptors, &handles.metrics, &threads, &tasks);
        auth::start(&authenticator, &handles, &tasks);
        let peers = peer.map(|socket| socket.start(config, &replica, &snapshots, &descriptors, &handles, &tasks));
        let (peers, peer_address) = peers.transpose()?.unzip();
        if let Some(peers) = &peers {
            monitor::connect(&handles, peers);
        }
        tasks.spawn_until_stop(monitor::record(Arc::clone(&handles), authenticator.clone()));
        unlisted_voters::start(config, &handles, &tasks);
        let (grpc, grpc_listeners) = grpc.start(config, snapshots, &handles, &authenticator, &ports)?;
        let (zookeeper, zookeeper_listeners) = zookeeper.start(config, &handles, &authenticator, &ports)?;

        let was_alone = replica.configured_members().is_some_and(|members| members.servers.len() == 1);
        let peers = (peers, peers::relocation(config, grpc_listeners, zookeeper_listeners));
        let set_aside = set_aside_command(&config.data_dir);
        let driver = Driver::new(replica, Arc::clone(&handles), disk, peers, authenticator.clone(), set_aside);
        let stop_driver = CancellationToken::new();
        Ok(Server {
            handles,
            authenticator,
            grpc,
            zookeeper,
            peer_address,
            driver: driver.spawn(stop_driver.clone()),
            has_ended: false,
            was_alone,
            permits: ports.permits,
            descriptors,
            subscribers: ports.subscribers,
            threads,
            tasks,
            stop_driver,
        })
    }

    pub fn grpc_address(&self) -> SocketAddr {
        self.grpc.address
    }

    /// `None` for a standalone server.
    pub fn peer_address(&self) -> Option<SocketAddr> {
        self.peer_address
    }

    /// The ZooKeeper API.
    pub fn zookeeper(&self) -> &quorate_zookeeper::Api {
        &self.zookeeper.api
    }

    /// Decides who a caller is, and what it may request.
    pub fn authenticator(&self) -> Authenticator {
        self.authenticator.clone()
    }

    /// `None` if the ZooKeeper API has no plain address.
    pub fn zookeeper_address(&self) -> Option<SocketAddr> {
        self.zookeeper.plain_address
    }

    /// `None` if the ZooKeeper API has no TLS address.
    pub fn zookeeper_tls_address(&self) -> Option<SocketAddr> {
        self.zookeeper.tls_address
    }

    pub fn handles(&self) -> &Arc<Handles> {
        &self.handles
    }

    /// Permits for client connections. Other listeners of the process must use them, too.
    pub fn connection_permits(&self) -> Arc<Semaphore> {
        Arc::clone(&self.permits)
    }

    pub fn descriptors(&self) -> Descriptors {
        self.descriptors
    }

    /// Counts the subscribers of all APIs.
    pub fn subscribers(&self) -> Subscribers {
        self.subscribers.clone()
    }

    /// The threads for client connections. Other listeners of the process must use them, too.
    pub fn threads(&self) -> &ApiThreads {
        &self.threads
    }

    /// Returns the transport to the gRPC API for clients in this process.
    pub fn local_transport(&self) -> LocalTransport {
        LocalTransport::new(self.grpc.api.clone())
    }

    /// Connects a client in this process to the ZooKeeper API, without a socket. For fuzzers.
    pub fn local_zookeeper(&self) -> DuplexStream {
        let api = self.zookeeper.api.clone();
        self.tasks.connect(|io, connection, stop| async move { api.serve(io, connection, None, stop).await })
    }

    /// The files about which `/metrics` and `quorate status` report.
    pub fn files(&self) -> &FileStatuses {
        &self.handles.metrics.files
    }

    /// Adds metrics to `/metrics`.
    pub fn register_metrics(&self, register: impl FnOnce(&mut Registry)) {
        self.handles.metrics.register(register);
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
            while !self.handles.published.is_serving() && !self.has_failed() {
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
                Failure::OtherHistory { server: self.handles.published.header().server, other }
            }
            Ok(Some(Halted::Agreement(Halt::OtherIncarnation))) => Failure::OtherIncarnation,
            Ok(Some(Halted::Agreement(Halt::Overruled { recovered_at }))) => Failure::Overruled { recovered_at },
            Ok(Some(Halted::Agreement(Halt::Superseded { recovered_at, last }))) => {
                Failure::Superseded { recovered_at, last }
            }
            Ok(Some(Halted::Corrupt)) => Failure::Corrupt,
            Ok(Some(Halted::Outvoted)) => Failure::Outvoted,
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
    pub async fn stop(mut self) {
        self.tasks.stop.cancel();
        self.grpc.api.end_waits().await;
        self.stop_replica().await;
        self.tasks.finish().await;
        // Before the audit log, to which their tasks write.
        self.threads.stop().await;
        if let Some(audit) = &self.handles.audit {
            audit.stop().await;
        }
    }

    /// The part of [`Server::stop`] after which no thread uses the data directory. It does not wait for clients.
    pub async fn stop_replica(&mut self) {
        self.stop_driver.cancel();
        if !std::mem::replace(&mut self.has_ended, true)
            && let Err(error) = (&mut self.driver).await
        {
            tracing::error!(error = %error, "driver failed");
        }
    }
}

#[cfg(test)]
mod tests;
