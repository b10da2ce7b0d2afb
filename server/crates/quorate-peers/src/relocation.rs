//! `Relocation`: moves the APIs of this server to their addresses in the replicated configuration.
//!
//! Such an address may belong to a proxy, or have a port that a container maps to another port. The server assumes a
//! proxy or a mapping if it does not listen on the port of the API's previous address. The API then keeps its port.

use std::sync::Arc;

use quorate_net::address::port_of;
use quorate_net::connections::listener_set::ListenerSet;
use quorate_proto::peer::v1::MemberAddress;
use quorate_sync::Mutex;

/// One API of this server.
struct Api {
    name: &'static str,
    /// Selects the API's address from those of a member.
    address: fn(&MemberAddress) -> &str,
    /// The address in the last committed configuration that has one; at first, the one in the settings. If a movable
    /// API cannot listen at a new address, the previous one stays here.
    current: Mutex<String>,
    listeners: Listeners,
}

pub enum Listeners {
    /// The API can move while the server runs.
    Movable(ListenerSet),
    /// The API keeps this port until the server restarts. 0 matches any port.
    Fixed(u16),
}

/// The APIs of a server. Clones share their state.
#[derive(Clone)]
pub struct Relocation {
    apis: Arc<Vec<Api>>,
}

impl Api {
    fn new(
        name: &'static str,
        address: fn(&MemberAddress) -> &str,
        settings: &MemberAddress,
        listeners: Listeners,
    ) -> Api {
        Api { name, address, current: Mutex::new(address(settings).to_owned()), listeners }
    }

    fn has_port(&self, port: u16) -> bool {
        match &self.listeners {
            Listeners::Movable(listeners) => listeners.has_port(port),
            Listeners::Fixed(fixed) => *fixed == port || *fixed == 0,
        }
    }

    /// Whether this server must open a port when the address of the API changes from `before` to `after`.
    fn must_open_port(&self, before: &str, after: &str) -> bool {
        // A proxy or a container forwards connections if this server does not listen on the port of `before`.
        let is_mapped = port_of(before).is_some_and(|port| !self.has_port(port));
        !is_mapped && port_of(after).is_some_and(|port| !self.has_port(port))
    }

    /// Opens the port of `address`, but at the current IP address, because the host name may belong to a proxy.
    fn open(&self, address: &str) -> Result<(), String> {
        match &self.listeners {
            Listeners::Movable(listeners) => match listeners.open_port(port_of(address).unwrap_or_default()) {
                Ok(_) => Ok(()),
                Err(error) => Err(format!("cannot serve {} at {address}: {error}", self.name)),
            },
            Listeners::Fixed(port) => Err(format!(
                "listens for {} on port {port}, not at {address}; restart it with the new port first",
                self.name
            )),
        }
    }
}

impl Relocation {
    /// `settings` has the addresses of this server in its settings.
    pub fn new(
        settings: &MemberAddress,
        grpc: Listeners,
        http: Listeners,
        zookeeper: Listeners,
        zookeeper_tls: Listeners,
    ) -> Relocation {
        let apis = vec![
            Api::new("gRPC", |address| &address.grpc, settings, grpc),
            Api::new("HTTP", |address| &address.http, settings, http),
            Api::new("ZooKeeper", |address| &address.zookeeper, settings, zookeeper),
            Api::new("ZooKeeper with TLS", |address| &address.zookeeper_tls, settings, zookeeper_tls),
        ];
        Relocation { apis: Arc::new(apis) }
    }

    /// Listens at this server's addresses in a proposed configuration, besides the current ones.
    ///
    /// # Errors
    /// If this server cannot listen at an address. The error completes the sentence "server N ..".
    pub(crate) fn prepare(&self, address: &MemberAddress) -> Result<(), String> {
        for api in self.apis.iter() {
            let before = api.current.lock().clone();
            let after = (api.address)(address);
            if api.must_open_port(&before, after) {
                api.open(after)?;
            }
        }
        Ok(())
    }

    /// Applies this server's addresses in a committed configuration: opens their ports, and closes the replaced ones.
    pub(crate) fn apply(&self, address: &MemberAddress) {
        for api in self.apis.iter() {
            let after = (api.address)(address);
            if after.is_empty() {
                continue;
            }
            let before = std::mem::replace(&mut *api.current.lock(), after.to_owned());
            if api.must_open_port(&before, after)
                && let Err(error) = api.open(after)
            {
                tracing::warn!(
                    api = api.name,
                    address = after,
                    error,
                    "cannot listen at configured address; correct it with reconfig"
                );
                if let Listeners::Movable(_) = api.listeners {
                    // Otherwise this server would assume a proxy at `after`, and open no port for the next address.
                    *api.current.lock() = before;
                }
                continue;
            }
            if let (Listeners::Movable(listeners), Some(old), Some(new)) =
                (&api.listeners, port_of(&before), port_of(after))
                && old != new
                && listeners.has_port(old)
                && listeners.has_port(new)
            {
                listeners.replace(old, new);
                tracing::info!(api = api.name, from = before, to = after, "listening port changed");
            }
        }
    }

    /// Closes the ports of a proposed configuration that was not committed.
    pub(crate) fn close_unused(&self) {
        for api in self.apis.iter() {
            if let Listeners::Movable(listeners) = &api.listeners {
                listeners.close_unused(port_of(&api.current.lock()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::{SocketAddr, TcpListener};

    use quorate_net::connections::listener_set::CurrentAddress;
    use tokio_util::sync::CancellationToken;

    use super::*;

    fn grpc_at(address: SocketAddr) -> MemberAddress {
        MemberAddress { grpc: address.to_string(), ..MemberAddress::default() }
    }

    /// Returns a server that has only the gRPC API, and the address of the API.
    async fn start() -> (Relocation, SocketAddr) {
        let first = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let settings = first.local_addr().unwrap();
        let listeners = ListenerSet::new(first, CurrentAddress::new(settings), |_| CancellationToken::new());
        let api = Api::new("gRPC", |address| &address.grpc, &grpc_at(settings), Listeners::Movable(listeners));
        (Relocation { apis: Arc::new(vec![api]) }, settings)
    }

    /// Moves the API to a free port, and checks that its former port is closed.
    fn check_move(relocation: &Relocation, former: SocketAddr) {
        let free = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        relocation.prepare(&grpc_at(free)).unwrap();
        relocation.apply(&grpc_at(free));
        assert!(relocation.apis[0].has_port(free.port()) && !relocation.apis[0].has_port(former.port()));
    }

    #[tokio::test]
    async fn api_moves_to_next_address_after_port_in_use() {
        let (relocation, settings) = start().await;
        let in_use = TcpListener::bind("127.0.0.1:0").unwrap();
        relocation.apply(&grpc_at(in_use.local_addr().unwrap()));
        assert!(relocation.apis[0].has_port(settings.port()));
        check_move(&relocation, settings);
    }

    #[tokio::test]
    async fn api_moves_after_a_configuration_without_its_address() {
        let (relocation, settings) = start().await;
        relocation.apply(&MemberAddress::default());
        assert!(relocation.apis[0].has_port(settings.port()));
        check_move(&relocation, settings);
    }
}
