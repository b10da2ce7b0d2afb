//! A configured peer address that cannot be bound, or that the other servers cannot reach.

use std::net::{SocketAddr, ToSocketAddrs};
use std::sync::Arc;
use std::time::Duration;

use quorate_net::connections::listener;
use quorate_peers::member_address;
use quorate_proto::v1::ConnectionFailure;
use quorate_replica::Replica;
use quorate_runtime::published::Published;
use quorate_types::ServerId;
use tokio::net::TcpSocket;

use super::StartError;

/// Interval at which a server without a quorum resolves the names of the others.
const RESOLVE_INTERVAL: Duration = Duration::from_secs(1);

/// Binds the server's address in the ensemble's configuration. After a `reconfig`, this address can differ from the one
/// in the settings, which could not be bound because of `error`.
///
/// # Errors
/// Returns `error` if the configuration has no address, or its address cannot be bound either.
pub(super) fn bind_member_address(
    replica: &Replica,
    server: ServerId,
    error: StartError,
) -> Result<TcpSocket, StartError> {
    let members = replica.members();
    let configured =
        members.get(&server).and_then(|member| member_address(&member.address)).map(|address| address.peer);
    let addresses = configured.as_ref().and_then(|address| address.to_socket_addrs().ok()).into_iter().flatten();
    let Some(socket) = addresses.into_iter().find_map(|address| listener::bind(address).ok()) else {
        return Err(error);
    };
    tracing::warn!(
        %error,
        address = configured,
        "cannot bind the peer address in the settings: using the address in the ensemble's configuration. Correct the \
         settings"
    );
    Ok(socket)
}

/// Reports a server that listens on loopback, although one of the `members` is on another host. Debian and Ubuntu resolve
/// the host's own name to 127.0.1.1. A server that gets a quorum nevertheless is behind a proxy.
pub(super) async fn report_loopback(listening: SocketAddr, members: Vec<String>, published: Arc<Published>) {
    if !listening.ip().is_loopback() {
        return;
    }
    let remote = 'found: loop {
        tokio::time::sleep(RESOLVE_INTERVAL).await;
        if published.is_serving() {
            return;
        }
        for member in &members {
            let addresses: Vec<_> = tokio::net::lookup_host(member).await.into_iter().flatten().collect();
            if !addresses.is_empty() && !addresses.iter().any(|address| address.ip().is_loopback()) {
                break 'found member;
            }
        }
    };
    let failure = format!(
        "this server listens for the others at {listening}, which {remote} cannot reach: correct this host's name in \
         /etc/hosts, or set peer = \"0.0.0.0:{}\" (in a zoo.cfg: quorumListenOnAllIPs=true)",
        listening.port()
    );
    tracing::error!("{failure}");
    let server = published.header().server;
    let failure = ConnectionFailure { server_id: server.0.into(), reason: failure, running: true, unanswered: false };
    published.set_connection_failure(server, Some(failure));
}
