//! `ListenerSet`: the listening sockets of one API, or those for other servers. Sockets open and close while the server
//! runs. Accepted connections stay open when their listening socket closes.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::net::SocketAddr;
use std::sync::Arc;

use quorate_sync::Mutex;
use thiserror::Error;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::connections::listener;

/// Maximum number of resolved addresses that are tried.
const ADDRESSES_MAX: usize = 8;

/// Starts to accept connections from a socket, until the returned token is cancelled.
type Serve = dyn Fn(TcpListener) -> CancellationToken + Send + Sync;

#[derive(Debug, Error)]
pub enum ListenError {
    #[error("cannot resolve {name}: {source}")]
    Resolve { name: String, source: io::Error },
    #[error("cannot listen on {address}: {source}")]
    Bind { address: SocketAddr, source: io::Error },
    #[error("{name} is not an address of this host")]
    Foreign { name: String },
    #[error("{name} is not a loopback address, but this server listens on loopback only")]
    Public { name: String },
}

/// Current address of an API, which changes when the API moves to another port. Clones share their state.
#[derive(Clone, Debug)]
pub struct CurrentAddress(Arc<Mutex<SocketAddr>>);

impl CurrentAddress {
    #[must_use]
    pub fn new(address: SocketAddr) -> CurrentAddress {
        CurrentAddress(Arc::new(Mutex::new(address)))
    }

    #[must_use]
    pub fn get(&self) -> SocketAddr {
        *self.0.lock()
    }
}

pub struct ListenerSet {
    current: CurrentAddress,
    /// The listening sockets by address. Cancelling the token of a socket closes it.
    open: Mutex<BTreeMap<SocketAddr, CancellationToken>>,
    serve: Box<Serve>,
}

impl ListenerSet {
    /// `first` listens at `current`.
    pub fn new(
        first: TcpListener,
        current: CurrentAddress,
        serve: impl Fn(TcpListener) -> CancellationToken + Send + Sync + 'static,
    ) -> ListenerSet {
        let open = BTreeMap::from([(current.get(), serve(first))]);
        ListenerSet { current, open: Mutex::new(open), serve: Box::new(serve) }
    }

    /// Returns the current port.
    pub fn port(&self) -> u16 {
        self.current.get().port()
    }

    /// Whether a socket listens on this port.
    pub fn has_port(&self, port: u16) -> bool {
        self.open.lock().keys().any(|address| address.port() == port)
    }

    /// Also listens at `name`, which is `host:port`. If the current socket listens on all interfaces, the new one does,
    /// too. Returns `false` if a socket listens there already.
    pub async fn open(&self, name: &str) -> Result<bool, ListenError> {
        let resolved = tokio::net::lookup_host(name).await;
        let resolved = resolved.map_err(|source| ListenError::Resolve { name: name.to_owned(), source })?;
        let current = self.current.get().ip();
        let mut wanted: Vec<SocketAddr> = resolved.take(ADDRESSES_MAX).collect();
        if current.is_unspecified() {
            for address in &mut wanted {
                address.set_ip(current);
            }
        } else if current.is_loopback() && wanted.iter().any(|address| !address.ip().is_loopback()) {
            return Err(ListenError::Public { name: name.to_owned() });
        }
        self.open_one_of(&wanted).unwrap_or_else(|| Err(ListenError::Foreign { name: name.to_owned() }))
    }

    /// Also listens on another port of the current IP address. Returns `false` if a socket listens there already.
    pub fn open_port(&self, port: u16) -> Result<bool, ListenError> {
        let address = SocketAddr::new(self.current.get().ip(), port);
        let foreign = || ListenError::Foreign { name: address.to_string() };
        self.open_one_of(&[address]).unwrap_or_else(|| Err(foreign()))
    }

    /// Listens at the first possible address. Returns `None` if none of them belongs to this host.
    fn open_one_of(&self, wanted: &[SocketAddr]) -> Option<Result<bool, ListenError>> {
        let mut open = self.open.lock();
        if wanted.iter().any(|address| open.contains_key(address)) {
            return Some(Ok(false));
        }
        let mut failed = None;
        for &address in wanted {
            match listener::bind(address).and_then(listener::listen) {
                Ok(listener) => {
                    open.insert(address, (self.serve)(listener));
                    return Some(Ok(true));
                }
                Err(error) if error.kind() == ErrorKind::AddrNotAvailable => {}
                Err(source) => failed = Some(Err(ListenError::Bind { address, source })),
            }
        }
        failed
    }

    /// Closes port `from` after port `to` was opened to replace it. `to` becomes the current port if `from` was.
    pub fn replace(&self, from: u16, to: u16) {
        let mut open = self.open.lock();
        let Some(address) = open.keys().copied().find(|address| address.port() == to) else { return };
        if self.port() == from {
            *self.current.0.lock() = address;
        }
        close(&mut open, |port| port == from);
    }

    /// Closes all sockets, except those at the current port and at `port`.
    pub fn close_unused(&self, port: Option<u16>) {
        let current = self.current.get().port();
        close(&mut self.open.lock(), |other| other != current && Some(other) != port);
    }
}

fn close(open: &mut BTreeMap<SocketAddr, CancellationToken>, is_unwanted: impl Fn(u16) -> bool) {
    for (_, accepting) in open.extract_if(.., |address, _| is_unwanted(address.port())) {
        accepting.cancel();
    }
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpStream;

    use super::*;

    async fn listener_set() -> ListenerSet {
        let first = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let current = CurrentAddress::new(first.local_addr().unwrap());
        ListenerSet::new(first, current, |listener| {
            let closed = CancellationToken::new();
            tokio::spawn(closed.clone().run_until_cancelled_owned(async move {
                while let Ok((stream, _)) = listener.accept().await {
                    drop(stream);
                }
            }));
            closed
        })
    }

    #[tokio::test]
    async fn api_moves_to_another_port() {
        let set = listener_set().await;
        let other = listener_set().await;
        let old = set.current.get();
        let taken = other.current.get();
        let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        let refused = set.open(&taken.to_string()).await.unwrap_err();
        assert!(refused.to_string().starts_with(&format!("cannot listen on {taken}: ")), "{refused}");
        let public = set.open("192.0.2.1:7182").await.unwrap_err();
        assert!(matches!(public, ListenError::Public { .. }), "{public}");

        assert!(set.open(&free.to_string()).await.unwrap());
        assert!(!set.open(&free.to_string()).await.unwrap());
        assert!(set.has_port(old.port()) && set.has_port(free.port()));
        set.replace(old.port(), free.port());
        assert_eq!(set.current.get(), free);
        TcpStream::connect(free).await.unwrap();
        while TcpStream::connect(old).await.is_ok() {
            tokio::task::yield_now().await;
        }
    }

    #[tokio::test]
    async fn closes_unused_ports() {
        let set = listener_set().await;
        let free = std::net::TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
        set.open(&free.to_string()).await.unwrap();
        set.close_unused(Some(free.port()));
        assert!(set.has_port(free.port()));
        set.close_unused(None);
        assert!(!set.has_port(free.port()) && set.has_port(set.current.get().port()));
    }
}
