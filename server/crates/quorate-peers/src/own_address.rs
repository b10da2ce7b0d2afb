//! Addresses at which this server listens for other servers: the one in its settings, and the one in the replicated
//! configuration.

use std::sync::Arc;
use std::time::Duration;

use quorate_net::address::port_of;
use quorate_net::connections::listener_set::{ListenError, ListenerSet};
use quorate_proto::peer::v1::MemberAddress;
use quorate_replica::AddressCheck;
use quorate_types::{Members, ServerId};

use super::address_book::member_address;
use super::shared::Shared;
use super::{Peers, dial};
use crate::relocation::Relocation;

/// Time for which a server still listens at a replaced address, which other servers use until they have the new one.
const FORMER_ADDRESS_TIME: Duration = Duration::from_secs(60);

impl Peers {
    /// Also listens at this server's address in a new replicated configuration. Other servers use the address even
    /// before the configuration is committed.
    pub(super) fn listen_as_configured(&self, address: String) {
        let shared = Arc::clone(&self.shared);
        let listeners = Arc::clone(&self.listeners);
        self.spawn(async move {
            match open(&shared, &listeners, &address).await {
                Ok(true) => tracing::info!(address, "also listening at the address in the replicated configuration"),
                Ok(false) => {}
                Err(error) => tracing::warn!(
                    address,
                    %error,
                    "cannot listen at the address in the replicated configuration; correct it with reconfig"
                ),
            }
            close_unused_later(&shared, &listeners, None).await;
        });
    }

    /// Moves the APIs to the addresses in a committed configuration.
    pub fn relocate(&self, members: &Members, relocation: &Relocation) {
        let own = members.servers.get(&self.shared.identity.server);
        if let Some(address) = own.and_then(|member| member_address(&member.address)) {
            relocation.apply(&address);
        }
    }

    /// Checks whether a server can use its address in a proposed configuration. Each server checks its own new address,
    /// and starts to listen at it. Servers of the first release cannot do that, so the leader checks them with
    /// [`check_unmoved`].
    pub fn check_address(&self, check: AddressCheck, relocation: Relocation) {
        let shared = Arc::clone(&self.shared);
        let listeners = Arc::clone(&self.listeners);
        let AddressCheck { number, server, address } = check;
        self.spawn(async move {
            let is_own = server == shared.identity.server;
            let checked = match member_address(&address) {
                Some(address) if is_own => prepare(&shared, &listeners, &relocation, &address).await,
                Some(address) => check_unmoved(&shared, server, &address).await,
                // The address has the format of a later release, so it cannot be checked.
                None => Ok(()),
            };
            shared.sink.address_checked(number, server, checked.err());
            if is_own {
                close_unused_later(&shared, &listeners, Some(&relocation)).await;
            }
        });
    }
}

async fn prepare(
    shared: &Shared,
    listeners: &ListenerSet,
    relocation: &Relocation,
    address: &MemberAddress,
) -> Result<(), String> {
    let opened = open(shared, listeners, &address.peer).await;
    opened.map_err(|error| format!("cannot be reached by other servers at {}: {error}", address.peer))?;
    relocation.prepare(address)
}

/// Listens at `address`. Returns `false` if a socket of this server listens there already, or a proxy that forwards
/// connections to this server.
async fn open(shared: &Shared, listeners: &ListenerSet, address: &str) -> Result<bool, ListenError> {
    match listeners.open(address).await {
        // The proxy may run on another host, or occupy the port on this host.
        Err(_) if dial::try_reach_this_server(shared, address).await => Ok(false),
        opened => opened,
    }
}

/// Rejects a new address of `server`. Servers of the first release cannot change their addresses while they run.
async fn check_unmoved(shared: &Shared, server: ServerId, address: &MemberAddress) -> Result<(), String> {
    let Some(known) = shared.address_book.lock().newest(server).cloned() else { return Ok(()) };
    for (before, after) in [(&known.peer, &address.peer), (&known.zookeeper, &address.zookeeper)] {
        if !before.is_empty() && !after.is_empty() && !resolve_to_same_address(before, after).await {
            return Err(format!(
                "cannot move from {before} to {after} while it runs an older release: update it first"
            ));
        }
    }
    Ok(())
}

async fn resolve_to_same_address(one: &str, other: &str) -> bool {
    if one == other {
        return true;
    }
    let [one, other] = [tokio::net::lookup_host(one).await, tokio::net::lookup_host(other).await];
    match (one, other) {
        (Ok(mut one), Ok(other)) => {
            let other: Vec<_> = other.collect();
            one.any(|address| other.contains(&address))
        }
        _ => false,
    }
}

/// Waits for [`FORMER_ADDRESS_TIME`], and then closes the unused sockets for other servers. With a `relocation`, also
/// closes the unused sockets for clients.
async fn close_unused_later(shared: &Shared, listeners: &ListenerSet, relocation: Option<&Relocation>) {
    if shared.stop.run_until_cancelled(tokio::time::sleep(FORMER_ADDRESS_TIME)).await.is_some() {
        let own = shared.address_book.lock().newest(shared.identity.server).cloned();
        listeners.close_unused(own.and_then(|own| port_of(&own.peer)));
        if let Some(relocation) = relocation {
            relocation.close_unused();
        }
    }
}
