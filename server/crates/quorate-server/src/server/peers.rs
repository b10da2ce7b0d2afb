//! Starts the transport between the servers of an ensemble.

use std::net::SocketAddr;
use std::sync::Arc;

use quorate_net::address::join;
use quorate_net::connections::descriptors::Descriptors;
use quorate_net::connections::listener_set::ListenerSet;
use quorate_peers::relocation::{Listeners, Relocation};
use quorate_peers::tls::Tls;
use quorate_peers::{Identity, NameCheck, Peers, server_lines};
use quorate_replica::Replica;
use quorate_replica::operators::Operators;
use quorate_runtime::handles::Handles;
use quorate_storage::{RealDisk, SnapshotDir};
use quorate_types::Features;
use tokio::net::TcpSocket;

use super::tasks::Tasks;
use super::zookeeper::ZooKeeperListeners;
use super::{StartError, auth, peer_address, ports, recorded_addresses};
use crate::config::{Config, Ensemble};

/// Name of the socket in errors.
const API: &str = "peers";

/// The socket for the other servers, which does not listen yet.
pub(super) struct Socket<'a> {
    ensemble: &'a Ensemble,
    /// A failure is handled after the recovery, because the recovered configuration may have another address.
    bound: Result<TcpSocket, StartError>,
    tls: Option<Tls>,
}

impl Socket<'_> {
    /// Returns `None` for a standalone server.
    pub(super) async fn bind(config: &Config, tls: Option<Tls>) -> Option<Socket<'_>> {
        let ensemble = config.ensemble.as_ref()?;
        Some(Socket { ensemble, bound: ports::bind(API, ensemble.peer, config.bind_retries).await, tls })
    }

    /// Returns the transport, and the address at which it listens.
    pub(super) fn start(
        self,
        config: &Config,
        replica: &Replica,
        snapshots: &SnapshotDir<RealDisk>,
        descriptors: &Descriptors,
        Handles { inbox, published, metrics, .. }: &Handles,
        tasks: &Tasks,
    ) -> Result<(Peers, SocketAddr), StartError> {
        let Ensemble { cluster, server, peer, ref members, .. } = *self.ensemble;
        let socket = self.bound.or_else(|error| peer_address::bind_member_address(replica, server, error))?;
        let config = quorate_peers::Config {
            connections_max: descriptors.peers,
            tls: self.tls,
            ..transport_config(config, self.ensemble, replica, tasks)
        };
        let (listener, address) = ports::listen(API, peer, socket)?;
        let peers =
            Peers::start(config, Identity { cluster, server }, listener, snapshots.clone(), Arc::new(inbox.clone()));
        if let Some(status) = peers.file_status() {
            metrics.files.add("peer", status);
        }
        let members = members.iter().map(|(_, member)| member.address.peer.clone()).collect();
        tasks.spawn_until_stop(peer_address::report_loopback(address, members, Arc::clone(published)));
        Ok((peers, address))
    }
}

fn transport_config(config: &Config, ensemble: &Ensemble, replica: &Replica, tasks: &Tasks) -> quorate_peers::Config {
    // The settings may lack members that `reconfig` has added.
    let mut addresses = server_lines::parse_addresses(&replica.published_config().unwrap_or_default());
    addresses.extend(ensemble.members.iter().map(|(server, member)| (server, member.address.clone())));
    let (recorded, recording) = recorded_addresses::follow(config.data_dir.clone());
    tasks.spawn_until_stop(recording);
    let members = replica.members();
    let mut missing_addresses = recorded.members.borrow().clone();
    missing_addresses.retain(|server, _| members.contains_key(server) && !addresses.contains_key(server));
    quorate_peers::Config {
        recorded_addresses: missing_addresses,
        last_members: recorded.members,
        last_addresses: recorded.names,
        last_features: recorded.features,
        features: features(config),
        ..quorate_peers::Config::new(addresses)
    }
}

/// What this server announces to the others.
fn features(config: &Config) -> Features {
    let mut features = Features::ALL;
    features.set(Features::QUOTA_ENFORCEMENT, config.enforce_quotas);
    features.set(Features::OPERATORS_BY_ACLS, auth::operators(config) != Operators::ByScope);
    features
}

/// Returns what moves the APIs when `reconfig` changes their addresses; `None` for a standalone server.
pub(super) fn relocation(config: &Config, grpc: ListenerSet, zookeeper: ZooKeeperListeners) -> Option<Relocation> {
    let ensemble = config.ensemble.as_ref()?;
    let mut settings = ensemble.members.get(ensemble.server)?.address.clone();
    // Only a `zoo.cfg` sets `port_fallback`.
    let is_zoo_cfg = config.port_fallback;
    let ZooKeeperListeners { plain, encrypted } = zookeeper;
    let host = settings.peer.rsplit_once(':').map_or("", |(host, _)| host);
    for (address, listeners) in [(&mut settings.zookeeper, &plain), (&mut settings.zookeeper_tls, &encrypted)] {
        if let Some(listeners) = listeners
            && address.is_empty()
            && is_zoo_cfg
        {
            // The `server.N` line has no address for these clients, so they use `clientPort` or `secureClientPort`.
            *address = join(host, listeners.port());
        }
    }
    // With a `zoo.cfg`, the HTTP API may have fallen back to a port that is unknown here.
    let http = Listeners::Fixed(if is_zoo_cfg { 0 } else { config.http.port() });
    let encrypted_port = config.zookeeper.encrypted.as_ref().map_or(0, |encrypted| encrypted.address.port());
    let plain = plain.map_or(Listeners::Fixed(encrypted_port), Listeners::Movable);
    let encrypted = encrypted.map_or(Listeners::Fixed(0), Listeners::Movable);
    Some(Relocation::new(&settings, Listeners::Movable(grpc), http, plain, encrypted))
}

pub(super) fn load_certificates(config: &Config) -> Result<Option<Tls>, StartError> {
    let files = config.ensemble.as_ref().and_then(|ensemble| ensemble.tls.as_ref());
    let tls = files.map(Tls::load).transpose().map_err(StartError::PeerTls)?;
    check_authorities(config)?;
    Ok(tls)
}

pub(super) fn check_certificates(config: &Config) -> Result<(), StartError> {
    load_certificates(config)?;
    let Some(files) = config.ensemble.as_ref().and_then(|ensemble| ensemble.tls.as_ref()) else { return Ok(()) };
    files.check_own_certificate().map_err(StartError::PeerTls)
}

/// With an auth file, clients must not be able to join the ensemble as servers. So servers have to check the host names
/// in each other's certificates, or the certificates of clients must have another authority.
fn check_authorities(config: &Config) -> Result<(), StartError> {
    let Some(servers) = config.ensemble.as_ref().and_then(|ensemble| ensemble.tls.as_ref()) else { return Ok(()) };
    if config.auth.is_none() || servers.name_check != NameCheck::Off {
        return Ok(());
    }
    let zookeeper = config.zookeeper.encrypted.as_ref().map(|encrypted| &encrypted.files);
    let mut clients = config.tls.iter().chain(zookeeper).filter_map(|files| files.clients.as_ref());
    clients.try_for_each(|clients| servers.check_authorities(&clients.ca)).map_err(StartError::PeerTls)
}
