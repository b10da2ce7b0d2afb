//! Starts the ZooKeeper API, with at most one port without TLS and one with TLS, and this server's part in a takeover.

use std::net::SocketAddr;
use std::sync::Arc;

use quorate_auth::Authenticator;
use quorate_net::connections::connection::{PLAIN_BYTES, TLS_BYTES};
use quorate_net::connections::listener_set::{CurrentAddress, ListenerSet};
use quorate_net::tls::Acceptor;
use quorate_peers::PeerTlsFiles;
use quorate_runtime::handles::Handles;
use quorate_zookeeper::{Api, ServerInfo};
use tokio::net::{TcpListener, TcpSocket};
use tokio_util::sync::CancellationToken;

use super::StartError;
use super::ports::{self, ClientPorts};
use crate::config::{Config, EncryptedAddress, Ensemble};

/// Names of the sockets in errors: "cannot listen on .. for ..".
const PLAIN: &str = "ZooKeeper's clients (`--zookeeper none` disables this API)";
const ENCRYPTED: &str = "ZooKeeper's clients with TLS";

/// Bound sockets that do not listen yet.
pub(super) struct Sockets {
    plain: Option<(SocketAddr, TcpSocket)>,
    encrypted: Option<(SocketAddr, TcpSocket)>,
    tls: Option<Acceptor>,
}

pub(super) struct Running {
    pub(super) api: Api,
    pub(super) plain_address: Option<SocketAddr>,
    pub(super) tls_address: Option<SocketAddr>,
}

/// The listeners of the two ports, which can move.
pub(super) struct ZooKeeperListeners {
    pub(super) plain: Option<ListenerSet>,
    pub(super) encrypted: Option<ListenerSet>,
}

impl Sockets {
    pub(super) async fn bind(config: &Config, tls: Option<Acceptor>) -> Result<Sockets, StartError> {
        let bind = async |api, address: Option<SocketAddr>| match address {
            Some(address) => Ok(Some((address, ports::bind(api, address, config.bind_retries).await?))),
            None => Ok::<_, StartError>(None),
        };
        let encrypted = config.zookeeper.encrypted.as_ref();
        Ok(Sockets {
            plain: bind(PLAIN, config.zookeeper.plain_address).await?,
            encrypted: bind(ENCRYPTED, encrypted.map(|encrypted| encrypted.address)).await?,
            tls,
        })
    }

    pub(super) fn start(
        self,
        config: &Config,
        handles: &Arc<Handles>,
        authenticator: &Authenticator,
        ports: &ClientPorts,
    ) -> Result<(Running, ZooKeeperListeners), StartError> {
        let listen = |api, socket: Option<_>| socket.map(|(address, socket)| ports::listen(api, address, socket));
        let (plain, plain_address) = listen(PLAIN, self.plain).transpose()?.unzip();
        let (encrypted, tls_address) = listen(ENCRYPTED, self.encrypted).transpose()?.unzip();
        let current = plain_address.map(CurrentAddress::new);
        let current_tls = tls_address.map(CurrentAddress::new);
        let info = ServerInfo {
            address: current.clone(),
            tls: current_tls.clone().zip(self.tls.clone()),
            ..server_info(config)
        };
        let tasks = &ports.tasks;
        let permits = Arc::clone(&ports.permits);
        let gate = quorate_takeover::start(&config.takeover, handles, permits, &tasks.tracker, &tasks.stop);
        let api = Api::new(Arc::clone(handles), config.zookeeper.api.clone(), info)
            .with_authenticator(authenticator.clone())
            .with_gate(gate.map_err(StartError::Thread)?);
        if let Some(tls) = &self.tls {
            ports.keep_fresh("zookeeper", tls, &handles.metrics);
        }
        let serve = |listener, current, tls: Option<Acceptor>| {
            let ports = ports.clone();
            let api = api.clone();
            ListenerSet::new(listener, current, move |listener| accept(&ports, listener, api.clone(), tls.clone()))
        };
        let listeners = ZooKeeperListeners {
            plain: plain.zip(current).map(|(listener, current)| serve(listener, current, None)),
            encrypted: encrypted.zip(current_tls).map(|(listener, current)| serve(listener, current, self.tls)),
        };
        Ok((Running { api, plain_address, tls_address }, listeners))
    }
}

/// Loads the certificates for clients, and checks those for following ZooKeeper.
pub(super) fn load_certificates(config: &Config) -> Result<Option<Acceptor>, StartError> {
    let acceptor = config.zookeeper.encrypted.as_ref().map(load_acceptor).transpose()?;
    config.takeover.tls.as_ref().map_or(Ok(()), PeerTlsFiles::check).map_err(StartError::TakeoverTls)?;
    Ok(acceptor)
}

fn load_acceptor(encrypted: &EncryptedAddress) -> Result<Acceptor, StartError> {
    let load = if encrypted.requires_tls13 { Acceptor::zookeeper_tls13 } else { Acceptor::zookeeper };
    load(&encrypted.files).map_err(StartError::ApiTls)
}

/// Returns what the reports show of the settings.
fn server_info(config: &Config) -> ServerInfo {
    let members = |ensemble: &Ensemble| ensemble.members.iter().map(|(id, member)| (id, member.clone())).collect();
    ServerInfo {
        data_dir: config.data_dir.clone(),
        ensemble: config.ensemble.as_ref().map(members),
        tick_limits: config.ensemble.as_ref().map(|ensemble| ensemble.tick_limits).unwrap_or_default(),
        ..ServerInfo::default()
    }
}

fn accept(ports: &ClientPorts, listener: TcpListener, api: Api, tls: Option<Acceptor>) -> CancellationToken {
    let bytes = PLAIN_BYTES + tls.as_ref().map_or(0, |_| TLS_BYTES);
    ports.accept(listener, bytes, move |stream, connection, stop| {
        api.serve_socket(tls.clone(), stream, connection, stop)
    })
}
