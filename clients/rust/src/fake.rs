//! `FakeEnsemble`: servers for this crate's tests. They have a part of the gRPC API and faults on demand, but no
//! quorum, no ACLs and few rules of the tree.
//!
//! Clients connect in memory. All servers of an ensemble share one [`EnsembleState`].

mod health;
mod services;
mod state;
mod tenants;

use std::io;
use std::sync::Arc;

use futures_util::stream;
use quorate_proto::v1;
use quorate_sync::Mutex;
use tokio::io::{DuplexStream, copy_bidirectional, duplex};
use tokio::sync::Notify;
use tonic::Request;
use tonic::service::InterceptorLayer;
use tonic::transport::Server;
use tonic_health::pb::health_server::HealthServer;
use tower::util::MapResponseLayer;
use v1::session_service_server::SessionServiceServer;
use v1::tenant_service_server::TenantServiceServer;
use v1::watch_service_server::WatchServiceServer;
use v1::znode_service_server::ZnodeServiceServer;

pub(crate) use self::state::{CLUSTER_ID, EnsembleState, Fault, WatchFault};
use crate::{Builder, Client};

/// Buffer size of a connection.
const PIPE_BYTES: usize = 64 * 1024;

/// The gRPC services of a fake server, for one connection.
#[derive(Clone)]
struct FakeServer {
    state: Arc<Mutex<EnsembleState>>,
    server_id: u32,
    /// Breaks the connection when it is notified.
    cut: Arc<Notify>,
}

/// An ensemble of fake servers.
#[derive(Clone, Default)]
pub(crate) struct FakeEnsemble {
    pub(crate) state: Arc<Mutex<EnsembleState>>,
    /// `FakeServer::cut` of each connection.
    cuts: Arc<Mutex<Vec<Arc<Notify>>>>,
}

impl FakeEnsemble {
    /// Breaks all connections.
    pub(crate) fn cut_all(&self) {
        for cut in self.cuts.lock().drain(..) {
            cut.notify_one();
        }
    }

    /// Returns the settings of a client of servers 1 and 2.
    pub(crate) fn builder(&self) -> Builder {
        let fake = self.clone();
        Client::builder().addresses(["server:1", "server:2"]).in_order().connector(move |address| {
            let server_id = address.rsplit(':').next().and_then(|id| id.parse().ok()).expect("a fake address");
            let fake = fake.clone();
            async move { fake.connect(server_id) }
        })
    }

    pub(crate) fn client(&self) -> Client {
        self.builder().build()
    }

    pub(crate) fn connect(&self, server_id: u32) -> io::Result<DuplexStream> {
        if self.state.lock().down.contains(&server_id) {
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        if self.state.lock().frozen.contains(&server_id) {
            let (client, server) = duplex(PIPE_BYTES);
            // Keep the connection open, as the kernel of a frozen server does.
            tokio::spawn(async move {
                std::future::pending::<()>().await;
                drop(server);
            });
            return Ok(client);
        }
        self.state.lock().connections += 1;
        self.state.lock().open_connections += 1;
        let cut = Arc::new(Notify::new());
        self.cuts.lock().push(Arc::clone(&cut));
        let service = FakeServer { state: Arc::clone(&self.state), server_id, cut: Arc::clone(&cut) };
        let (client, mut near) = duplex(PIPE_BYTES);
        let (mut far, server) = duplex(PIPE_BYTES);
        let state = Arc::clone(&self.state);
        // tonic's server keeps a connection open until its peer closes it. So the peer is this task, which forwards the
        // bytes of the client, and ends to break the connection.
        tokio::spawn(async move {
            tokio::select! {
                _ = copy_bidirectional(&mut near, &mut far) => {}
                () = cut.notified() => {}
            }
            state.lock().open_connections -= 1;
        });
        let state = Arc::clone(&self.state);
        let authentication = InterceptorLayer::new(move |call: Request<()>| state.lock().authenticate(call));
        let state = Arc::clone(&self.state);
        let filter = MapResponseLayer::new(move |response| state.lock().filter_response(server_id, response));
        let serving = Server::builder()
            .layer(authentication)
            .layer(filter)
            .add_service(HealthServer::new(service.clone()))
            .add_service(SessionServiceServer::new(service.clone()))
            .add_service(TenantServiceServer::new(service.clone()))
            .add_service(WatchServiceServer::new(service.clone()))
            .add_service(ZnodeServiceServer::new(service))
            .serve_with_incoming(stream::iter([Ok::<_, io::Error>(server)]));
        tokio::spawn(serving);
        Ok(client)
    }
}
