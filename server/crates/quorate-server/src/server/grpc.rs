//! Starts the gRPC API.

use std::net::SocketAddr;
use std::sync::Arc;

use quorate_auth::Authenticator;
use quorate_grpc::Api;
use quorate_net::connections::connection::{HTTP2_BYTES, PLAIN_BYTES, TLS_BYTES};
use quorate_net::connections::listener;
use quorate_net::connections::listener_set::{CurrentAddress, ListenerSet};
use quorate_net::tls::Acceptor;
use quorate_runtime::handles::Handles;
use quorate_storage::{RealDisk, SnapshotDir};
use tokio::net::TcpSocket;

use super::StartError;
use super::ports::{self, ClientPorts};
use crate::config::Config;

/// Name of the socket in errors.
const API: &str = "gRPC";

/// A bound socket that does not listen yet.
pub(super) struct Socket {
    socket: TcpSocket,
    tls: Option<Acceptor>,
}

pub(super) struct Running {
    pub(super) api: Api,
    pub(super) address: SocketAddr,
}

impl Socket {
    pub(super) async fn bind(config: &Config, tls: Option<Acceptor>) -> Result<Socket, StartError> {
        let socket = listener::bind_with_fallback(config.grpc, config.port_fallback, config.bind_retries).await;
        let socket = socket.map_err(|source| StartError::Bind { api: API, address: config.grpc, source })?;
        Ok(Socket { socket, tls })
    }

    pub(super) fn start(
        self,
        config: &Config,
        snapshots: SnapshotDir<RealDisk>,
        handles: &Arc<Handles>,
        authenticator: &Authenticator,
        ports: &ClientPorts,
    ) -> Result<(Running, ListenerSet), StartError> {
        let listener = listener::listen_with_fallback(self.socket, config.port_fallback);
        let (listener, address) = ports::with_local_address(API, config.grpc, listener)?;
        let api = Api::new(Arc::clone(handles), api_config(config), snapshots)
            .with_authenticator(authenticator.clone())
            .with_subscribers(ports.subscribers.clone());
        if let Some(tls) = &self.tls {
            ports.keep_fresh("grpc", tls, &handles.metrics);
        }
        let ports = ports.clone();
        let running = Running { api: api.clone(), address };
        let accept = move |listener| {
            let api = api.clone();
            let tls = self.tls.clone();
            let bytes = PLAIN_BYTES + HTTP2_BYTES + tls.as_ref().map_or(0, |_| TLS_BYTES);
            ports.accept(listener, bytes, move |stream, connection, stop| {
                api.serve_socket(tls.clone(), stream, connection, stop)
            })
        };
        Ok((running, ListenerSet::new(listener, CurrentAddress::new(address), accept)))
    }
}

pub(super) fn load_acceptor(config: &Config) -> Result<Option<Acceptor>, StartError> {
    config.tls.as_ref().map(Acceptor::grpc).transpose().map_err(StartError::ApiTls)
}

fn api_config(config: &Config) -> quorate_grpc::Config {
    let members = config.ensemble.iter().flat_map(|ensemble| ensemble.members.iter());
    quorate_grpc::Config {
        digests: config.zookeeper.api.digests(),
        logins: config.zookeeper.api.logins.clone(),
        member_addresses: members.map(|(server, member)| (server, member.address.clone())).collect(),
        backup_label: config.backup_label,
        web_origins: config.cors_origins.clone(),
        ..quorate_grpc::Config::for_txns(config.write_limits().txn_bytes)
    }
}
