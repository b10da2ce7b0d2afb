//! `BreakableProxy`: a TCP proxy that can break all of its connections.

use std::mem;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

/// Forwards the connections at `address` to a server. Programs in any language can break them all: they connect to
/// `breaker`, and the proxy closes that connection after it has broken the others.
pub(super) struct BreakableProxy {
    pub(super) address: SocketAddr,
    pub(super) breaker: SocketAddr,
    /// The tasks end when this is dropped.
    _tasks: JoinSet<()>,
}

impl BreakableProxy {
    pub(super) async fn to(server: SocketAddr) -> BreakableProxy {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let breaker = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let [address, breaker_address] = [&listener, &breaker].map(|listener| listener.local_addr().unwrap());
        let connections = Arc::new(Mutex::new(JoinSet::new()));
        let breakable = Arc::clone(&connections);
        let mut tasks = JoinSet::new();
        tasks.spawn(async move {
            loop {
                let (mut client, _) = listener.accept().await.unwrap();
                connections.lock().unwrap().spawn(async move {
                    // An error means that one side has ended. Both connections are closed then.
                    if let Ok(mut server) = TcpStream::connect(server).await {
                        let _ = copy_bidirectional(&mut client, &mut server).await;
                    }
                });
            }
        });
        tasks.spawn(async move {
            loop {
                let (caller, _) = breaker.accept().await.unwrap();
                let mut broken = mem::take(&mut *breakable.lock().unwrap());
                broken.shutdown().await;
                drop(caller);
            }
        });
        BreakableProxy { address, breaker: breaker_address, _tasks: tasks }
    }
}
