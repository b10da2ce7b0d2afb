//! `Dialer`: opens HTTP/2 connections.

use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::{AbortHandle, BoxFuture};
use futures_util::{FutureExt as _, TryFutureExt as _};
use hyper_util::rt::TokioIo;
use quorate_proto::rpc::transport::Transport;
use quorate_sync::Mutex;
use tokio::time::Instant;
use tonic::transport::{Channel, Endpoint};

use super::address::{is_exposed, parse_address};
use super::connector::{Connector, Io};
use super::handshake_probe::HandshakeProbe;
use super::race::Race;
use super::receive_limiter::ReceiveLimiter;
use super::transfer_monitor::TransferMonitor;
use super::transfer_progress::TransferProgress;
use crate::connection::tls::{self, Tls};
use crate::error::root_cause;

/// HTTP/2 window of a stream. The RPC `SessionService.Channel` at full speed on loopback needs about 100 KiB in flight;
/// 1 MiB keeps a link of 1 Gbit/s busy if a round trip takes up to 8 ms. It also bounds the buffered data of an unread
/// watch.
pub(super) const STREAM_WINDOW_BYTES: u32 = 1024 * 1024;

/// The usual window of a gateway's watch. The gateway buffers this much for each subscriber that waits or reads slowly.
const INTAKE_WINDOW_BYTES: u32 = 64 * 1024;

/// HTTP/2 window of a connection: the protocol's maximum, so that only the stream windows apply and an unread watch
/// does not block other streams.
const CONNECTION_WINDOW_BYTES: u32 = (1 << 31) - 1;

/// Number of canceled calls that a connection remembers, each for a second. A late reply to any other canceled call
/// counts as an error of the server, and after 1,024 errors the connection ends.
const CANCELED_CALLS_MAX: usize = 10_000;

/// Interval of HTTP/2 pings during calls, which detect a server that disappeared without closing the connection. gRPC
/// servers may close connections with more frequent pings, or with pings between calls.
const PING_INTERVAL: Duration = Duration::from_secs(10);
/// The [`TransferMonitor`] limits the wait for the answer to a ping. This limit is for a socket that does not even take
/// the ping.
const PING_TIMEOUT_MAX: Duration = Duration::from_secs(60);

/// A new HTTP/2 connection.
pub(super) struct Dialed {
    pub(super) channel: Channel,
    pub(super) transfers: TransferProgress,
    /// Breaks the connection when it is aborted.
    pub(super) breaker: AbortHandle,
    /// The time until the server's first frame.
    pub(super) round_trip: Duration,
}

#[derive(Clone, Debug)]
pub(crate) struct Dialer {
    addresses: Vec<String>,
    /// Whether no address may overtake the one before it.
    pub(super) is_in_order: bool,
    connector: Connector,
    /// Takes the place of all connections.
    pub(super) in_process: Option<Arc<dyn Transport>>,
    pub(super) receive_limiter: Option<Arc<dyn ReceiveLimiter>>,
    is_for_watches: bool,
    /// Settings of encrypted connections. If set, addresses without a scheme use TLS.
    tls: Option<Tls>,
    /// One for each of the `addresses`.
    races: Arc<[Race]>,
    /// The shortest round trip to each of the `addresses`. Longer ones include waits for a busy process.
    round_trips: Arc<Mutex<Vec<Duration>>>,
}

impl Dialer {
    pub(crate) fn new(addresses: Vec<String>, connector: Connector, tls: Option<Tls>, timeout: Duration) -> Dialer {
        Dialer {
            races: addresses.iter().map(|_| Race::new(timeout)).collect(),
            round_trips: Arc::new(Mutex::new(vec![Duration::MAX; addresses.len()])),
            addresses,
            is_in_order: false,
            connector,
            in_process: None,
            receive_limiter: None,
            is_for_watches: false,
            tls,
        }
    }

    pub(crate) fn in_order(self, is_in_order: bool) -> Dialer {
        Dialer { is_in_order, ..self }
    }

    pub(crate) fn with_in_process(self, in_process: Option<Arc<dyn Transport>>) -> Dialer {
        Dialer { in_process, ..self }
    }

    pub(crate) fn with_receive_limiter(self, receive_limiter: Option<Arc<dyn ReceiveLimiter>>) -> Dialer {
        Dialer { receive_limiter, ..self }
    }

    /// Returns a dialer with only the address at this index.
    pub(super) fn only_to(&self, index: usize) -> Dialer {
        Dialer {
            addresses: vec![self.addresses[index].clone()],
            races: Arc::new([Race::new(self.races[index].timeout)]),
            round_trips: Arc::new(Mutex::new(vec![Duration::MAX])),
            ..self.clone()
        }
    }

    pub(crate) fn for_watches(&self) -> Dialer {
        Dialer { is_for_watches: true, ..self.clone() }
    }

    pub(crate) fn address_count(&self) -> usize {
        self.addresses.len()
    }

    pub(crate) fn address(&self, index: usize) -> &str {
        &self.addresses[index]
    }

    /// Returns the address with this index if others on the network can read connections to it.
    pub(crate) fn exposed_address(&self, index: usize) -> Option<&str> {
        let address = self.address(index);
        is_exposed(address, self.tls.is_some()).then_some(address)
    }

    /// Returns the shortest round trip to the address with this index, including the `measured` one.
    pub(super) fn record_round_trip(&self, index: usize, measured: Duration) -> Duration {
        let shortest = &mut self.round_trips.lock()[index];
        *shortest = measured.min(*shortest);
        *shortest
    }

    /// Connects to the address with this index. The error is a message for users.
    /// The future is boxed, so that its code is not compiled again with each caller.
    pub(super) fn dial(&self, index: usize) -> BoxFuture<'_, Result<Dialed, String>> {
        Box::pin(async move {
            let address = self.address(index);
            let (host_and_port, is_encrypted) = parse_address(address)?;
            let is_encrypted = is_encrypted.unwrap_or(self.tls.is_some());
            let tls = is_encrypted.then(|| self.tls.clone().unwrap_or_default());
            // A failed handshake explains more than another IP address of the name at which nothing answers.
            let refusal = OnceLock::new();
            let handshake = |io| {
                let shaking = self.handshake(host_and_port, tls.clone(), io);
                shaking.map_err(|error| io::Error::other(refusal.get_or_init(|| error.to_string()).clone())).boxed()
            };
            let failure =
                match self.connector.connect(host_and_port, is_encrypted, &self.races[index], &handshake).await {
                    Ok(dialed) => return Ok(dialed),
                    Err(error) => error.to_string(),
                };
            Err(format!("cannot connect to {address}: {}", refusal.get().unwrap_or(&failure)))
        })
    }

    async fn handshake(
        &self,
        host_and_port: &str,
        tls: Option<Tls>,
        mut io: Box<dyn Io>,
    ) -> Result<Dialed, Box<dyn std::error::Error + Send + Sync>> {
        let scheme = if tls.is_some() { "https" } else { "http" };
        if let Some(tls) = tls {
            io = encrypt(tls, host_and_port, io).await?;
        }
        let (io, probe_result) = HandshakeProbe::new(io);
        let transfers = TransferProgress::default();
        let io = TransferMonitor::new(io, transfers.clone());
        let breaker = io.breaker.clone();
        // tonic reconnects on its own when a connection breaks. So its connector works only once: another server might
        // accept the next connection, with an older state than this server has sent.
        let once = Mutex::new(Some(io));
        let connector = tower::service_fn(move |_| {
            let io = once.lock().take();
            async move { io.map(TokioIo::new).ok_or_else(|| io::Error::from(io::ErrorKind::NotConnected)) }
        });
        let is_narrow = self.is_for_watches && self.receive_limiter.is_some();
        // The stream has its TLS already. If another crate enables tonic's own, that would claim an endpoint with
        // https.
        let endpoint = Endpoint::from_shared(format!("http://{host_and_port}"))?
            .origin(format!("{scheme}://{host_and_port}").parse()?)
            .user_agent(concat!("quorate-rust/", env!("CARGO_PKG_VERSION")))?
            .initial_stream_window_size(if is_narrow { INTAKE_WINDOW_BYTES } else { STREAM_WINDOW_BYTES })
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .http2_max_concurrent_reset_streams(CANCELED_CALLS_MAX)
            .http2_keep_alive_interval(PING_INTERVAL)
            .keep_alive_timeout(PING_TIMEOUT_MAX);
        let began = Instant::now();
        let channel = endpoint.connect_with_connector(connector).await.map_err(|error| root_cause(&error))?;
        // tonic does not wait for the server's first bytes, but only they show that the server works.
        probe_result.await.unwrap_or_else(|_| Err("the connection broke".to_owned()))?;
        let round_trip = began.elapsed();
        Ok(Dialed { channel, transfers, breaker, round_trip })
    }
}

/// Does the TLS handshake on a byte stream.
async fn encrypt(
    tls: Tls,
    host_and_port: &str,
    io: Box<dyn Io>,
) -> Result<Box<dyn Io>, Box<dyn std::error::Error + Send + Sync>> {
    let tls_error = |reason: String| format!("TLS error: {reason}");
    let name = tls.server_name_for(host_and_port).map_err(tls_error)?;
    // `connector` can block, since it reads files.
    let connector = tokio::task::spawn_blocking(move || tls.connector()).await?.map_err(tls_error)?;
    match connector.connect(name, io).await {
        Ok(stream) => Ok(Box::new(stream)),
        Err(error) => Err(tls::explain(&error).unwrap_or_else(|| tls_error(error.to_string())).into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tls_and_loopback_connections_are_private() {
        let is_private = |address: &str, tls| {
            let dialer = Dialer::new(vec![address.to_owned()], Connector::Tcp, tls, Duration::ZERO);
            dialer.exposed_address(0).is_none()
        };
        for address in ["127.0.0.1:1", "127.9.9.9:1", "[::1]:1", "[::ffff:127.0.0.1]:1", "LocalHost:1", "https://a:1"] {
            assert!(is_private(address, None), "{address}");
        }
        for address in ["a.example:1", "localhost.example:1", "10.0.0.1:1", "0.0.0.0:1", "[fe80::1]:1", "http://a:1"] {
            assert!(!is_private(address, None), "{address}");
        }
        assert!(is_private("a:1", Some(Tls::new())) && !is_private("http://a:1", Some(Tls::new())));
    }
}
