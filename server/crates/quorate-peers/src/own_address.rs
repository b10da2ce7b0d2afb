//! Addresses at which this server listens for other servers: the one in its settings, and the one in the replicated
//! configuration.

use std::sync::Arc;
use std::time::Duration;

use quorate_net::address::port_of;
use quorate_net::connections::listener_set::{ListenError, ListenerSet};
use quorate_proto::peer::v1::MemberAddress;
use quorate_replica::AddressCheck;
use quorate_types::Members;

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

    /// Checks whether this server can use its address in a proposed configuration, and starts to listen at it.
    pub fn check_address(&self, AddressCheck { number, address }: AddressCheck, relocation: Relocation) {
        let shared = Arc::clone(&self.shared);
        let listeners = Arc::clone(&self.listeners);
        self.spawn(async move {
            let checked = match member_address(&address) {
                Some(address) => prepare(&shared, &listeners, &relocation, &address).await,
                // The address has the format of a later release, so it cannot be checked.
                None => Ok(()),
            };
            shared.sink.address_checked(number, checked.err());
            close_unused_later(&shared, &listeners, Some(&relocation)).await;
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
