//! Ports: binding them with errors that name their API, and accepting clients within the limits that all APIs share.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use quorate_net::connections::admission::Admission;
use quorate_net::connections::connection::Connection;
use quorate_net::connections::descriptors::Descriptors;
use quorate_net::connections::listener::{self, ConnectionCounts, Listener};
use quorate_net::subscribers::Subscribers;
use quorate_net::threads::ApiThreads;
use quorate_net::tls::Acceptor;
use quorate_runtime::telemetry::metrics::Metrics;
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::StartError;
use super::tasks::Tasks;
use crate::config::Config;

/// What the ports of all APIs share.
#[derive(Clone)]
pub(super) struct ClientPorts {
    pub(super) tasks: Tasks,
    /// One for each connection.
    pub(super) permits: Arc<Semaphore>,
    pub(super) subscribers: Subscribers,
    threads: ApiThreads,
    /// Of each port.
    connections_max: usize,
    read_timeout: Duration,
    counts: ConnectionCounts,
}

impl ClientPorts {
    pub(super) fn new(
        config: &Config,
        descriptors: &Descriptors,
        metrics: &Metrics,
        threads: &ApiThreads,
        tasks: &Tasks,
    ) -> ClientPorts {
        ClientPorts {
            tasks: tasks.clone(),
            permits: descriptors.client_permits(),
            subscribers: config.capacity.subscribers(),
            threads: threads.clone(),
            connections_max: config.capacity.connections_max,
            read_timeout: config.read_timeout,
            counts: metrics.connections.clone(),
        }
    }

    /// Serves the clients of a port, until the server stops or the returned token is cancelled.
    pub(super) fn accept(
        &self,
        socket: TcpListener,
        connection_bytes: usize,
        serve: impl Fn(TcpStream, Connection, CancellationToken) -> BoxFuture<'static, ()> + Send + Sync + 'static,
    ) -> CancellationToken {
        listener::detect_vanished_hosts(&socket, self.read_timeout);
        listener::limit_unsent_bytes(&socket);
        let ClientPorts { tasks: Tasks { tracker, stop, abort }, permits, threads, connections_max, counts, .. } =
            self.clone();
        let admission = Admission::new(connections_max, &permits, Some(connection_bytes));
        let listener = Listener { threads, admission, counts, tasks: tracker, abort };
        listener.start(
            socket,
            &self.tasks.stop,
            Arc::new(move |stream, connection| serve(stream, connection, stop.clone())),
        )
    }

    /// Reloads the certificates of an API when their files change, and reports their status.
    pub(super) fn keep_fresh(&self, api: &'static str, tls: &Acceptor, metrics: &Metrics) {
        metrics.files.add(api, tls.file_status());
        self.tasks.tracker.spawn(tls.clone().keep_fresh(self.tasks.stop.clone().cancelled_owned()));
    }
}

pub(super) async fn bind(api: &'static str, address: SocketAddr, attempts: u32) -> Result<TcpSocket, StartError> {
    let bound = listener::bind_with_retries(address, attempts).await;
    bound.map_err(|source| StartError::Bind { api, address, source })
}

pub(super) fn listen(
    api: &'static str,
    address: SocketAddr,
    socket: TcpSocket,
) -> Result<(TcpListener, SocketAddr), StartError> {
    with_local_address(api, address, listener::listen(socket))
}

/// Returns the listener, and the address to which it is bound. `address` is the configured one, for the error.
pub(super) fn with_local_address(
    api: &'static str,
    address: SocketAddr,
    listener: std::io::Result<TcpListener>,
) -> Result<(TcpListener, SocketAddr), StartError> {
    let bound = listener.and_then(|listener| listener.local_addr().map(|bound| (listener, bound)));
    bound.map_err(|source| StartError::Bind { api, address, source })
}
