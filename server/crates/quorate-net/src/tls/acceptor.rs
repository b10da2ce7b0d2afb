//! `Acceptor`: the server side of TLS handshakes, with a timeout and a limit. Logs why a client was refused.
//!
//! All clients reconnect at once after an outage. So handshakes run on [a thread of their own](handshakes), and their
//! number is limited. Further clients wait for a turn. Clients that have sent nothing yet do not count towards the limit.
//!
//! A client that has waited for long still gets time for its handshake. Otherwise, in a long queue, each turn would go
//! to a client whose time is nearly up, and the server would sign for handshakes that it then ends.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use rustls::ServerConfig;
use thiserror::Error;
use tokio::io::{AsyncReadExt, AsyncWriteExt, Interest};
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, SemaphorePermit};
use tokio::time::{self, Instant};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

use super::io::Io;
use super::rotating::Rotating;
use super::{FileStatus, GRPC, HTTP, TlsError, TlsFiles, TlsProfile, ZOOKEEPER, ZOOKEEPER_TLS13, refusal};
use crate::flow::TRANSFER_BYTES;
use crate::log_rate_limiter::LogRateLimiter;
use crate::panics::Contained;
use crate::threads::handshakes;

/// Time from the connection to the end of its handshake, unless the client gets its turn late.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// Minimum time from a client's turn to the end of its handshake: enough for a distant client that loses a packet. It is
/// short, so that clients that stall free their permits quickly.
const TURN_TIME_MIN: Duration = Duration::from_secs(3);

/// Maximum wait for a turn. One core does the handshakes of tens of thousands of clients in this time.
const WAIT_MAX: Duration = Duration::from_secs(60);

/// Maximum concurrent handshakes. Each costs about a millisecond of CPU time, and some 20 KiB.
const HANDSHAKES_MAX: usize = 512;

/// Maximum time for a client without TLS to read the error.
const ERROR_TIMEOUT: Duration = Duration::from_secs(1);

/// Response to HTTP/1.1 without TLS.
const TLS_REQUIRED: &[u8] = b"HTTP/1.1 400 Bad Request\r\nContent-Type: text/plain\r\nConnection: close\r\n\
    Content-Length: 56\r\n\r\nthis port requires TLS: use https:// instead of http://\n";

/// First bytes of HTTP/2 without TLS.
const HTTP2_PREFACE: &[u8] = b"PRI ";

#[derive(Debug, Error)]
pub enum HandshakeError {
    /// The client or the network has failed.
    #[error(transparent)]
    Io(#[from] io::Error),
    /// The client has sent HTTP/1.1 without TLS, and has received the error as an HTTP response.
    #[error("it does not use TLS")]
    Plain,
    #[error("no handshake within {HANDSHAKE_TIMEOUT:?}")]
    TimedOut,
    #[error("other handshakes have taken all turns for {WAIT_MAX:?}")]
    NoTurn,
    #[error("cannot start a thread for handshakes; raise the limit of tasks of this process: {0}")]
    NoThread(io::Error),
}

/// Clones share their state.
#[derive(Clone)]
pub struct Acceptor {
    /// Name of the API, for the log.
    api: &'static str,
    configs: Arc<Rotating<Arc<ServerConfig>>>,
    permits: Arc<Semaphore>,
    file_status: FileStatus,
    log_limiter: Arc<LogRateLimiter>,
}

impl Acceptor {
    /// For the gRPC API, with HTTP/2 only.
    pub fn grpc(files: &TlsFiles) -> Result<Acceptor, TlsError> {
        Acceptor::load("gRPC", files, &GRPC)
    }

    /// For the HTTP API, with HTTP/2 and HTTP/1.1.
    pub fn http(files: &TlsFiles) -> Result<Acceptor, TlsError> {
        Acceptor::load("HTTP", files, &HTTP)
    }

    /// For the ZooKeeper API: also accepts TLS 1.2 and X.509 v1 certificates, and has no ALPN.
    pub fn zookeeper(files: &TlsFiles) -> Result<Acceptor, TlsError> {
        Acceptor::load("ZooKeeper", files, &ZOOKEEPER)
    }

    /// As [`Acceptor::zookeeper`], but without TLS 1.2.
    pub fn zookeeper_tls13(files: &TlsFiles) -> Result<Acceptor, TlsError> {
        Acceptor::load("ZooKeeper", files, &ZOOKEEPER_TLS13)
    }

    fn load(api: &'static str, files: &TlsFiles, profile: &'static TlsProfile) -> Result<Acceptor, TlsError> {
        let paths = files.paths();
        let files = files.clone();
        let file_status = FileStatus::default();
        let updated = file_status.clone();
        let configs = Rotating::new(api, &file_status, paths, move || {
            let config = files.server_config(profile)?;
            updated.set_chain(&files.cert.certificates()?);
            Ok(Arc::new(config))
        })?;
        Ok(Acceptor {
            api,
            configs: Arc::new(configs),
            permits: Arc::new(Semaphore::new(HANDSHAKES_MAX)),
            file_status,
            log_limiter: Arc::new(LogRateLimiter::about_clients()),
        })
    }

    /// Returns the status of the certificate.
    #[must_use]
    pub fn file_status(&self) -> FileStatus {
        self.file_status.clone()
    }

    /// Returns the number of handshakes in progress.
    #[must_use]
    pub fn pending_handshakes(&self) -> usize {
        HANDSHAKES_MAX - self.permits.available_permits()
    }

    /// Reloads changed certificates, until `stop`.
    pub async fn keep_fresh(self, stop: impl Future<Output = ()>) {
        self.configs.keep_fresh(stop).await;
    }

    /// Performs a handshake. Returns the encrypted stream. A failure has been logged.
    pub async fn accept(&self, stream: TcpStream) -> Result<Io, HandshakeError> {
        let client = stream.peer_addr();
        let accepted = self.accept_silently(stream).await;
        if let (Err(error), Ok(client)) = (&accepted, client) {
            self.log_failure(error, client);
        }
        accepted
    }

    /// Logs the reason if the client or its certificate was refused, or has refused this server. Other failures mean
    /// that the client has disconnected, as the checks of load balancers do.
    fn log_failure(&self, error: &HandshakeError, client: SocketAddr) {
        let reason = match error {
            HandshakeError::Io(error) => refusal::explain(error),
            HandshakeError::Plain | HandshakeError::NoTurn | HandshakeError::NoThread(_) => Some(error.to_string()),
            HandshakeError::TimedOut => None,
        };
        let Some(reason) = reason else {
            tracing::debug!(api = self.api, %client, %error, "TLS handshake failed");
            return;
        };
        if self.log_limiter.allow_about(client.ip(), &reason, std::time::Instant::now()) {
            tracing::info!(api = self.api, %client, reason, "TLS handshake refused");
        }
    }

    async fn accept_silently(&self, mut stream: TcpStream) -> Result<Io, HandshakeError> {
        let deadline = Instant::now() + HANDSHAKE_TIMEOUT;
        let timed_out = |_| HandshakeError::TimedOut;
        if time::timeout_at(deadline, detect_plain_http(&stream)).await.map_err(timed_out)?? {
            // The result does not matter, because the connection is closed anyway.
            let _ = time::timeout(ERROR_TIMEOUT, send_error(&mut stream)).await;
            return Err(HandshakeError::Plain);
        }
        let _permit = self.wait_for_turn(&stream).await?;
        let remaining = deadline.saturating_duration_since(Instant::now()).max(TURN_TIME_MIN);
        let mut stream = self.handshake(stream, remaining).await?;
        // By default, rustls keeps 64 KiB for a client that reads slowly.
        stream.get_mut().1.set_buffer_limit(Some(TRANSFER_BYTES));
        Ok(Io::Right(Box::new(stream.into())))
    }

    async fn wait_for_turn(&self, stream: &TcpStream) -> Result<SemaphorePermit<'_>, HandshakeError> {
        if let Ok(permit) = self.permits.try_acquire() {
            return Ok(permit);
        }
        let permit = time::timeout(WAIT_MAX, self.permits.acquire()).await.map_err(|_| HandshakeError::NoTurn)?;
        // A client that has given up meanwhile needs no signature.
        if stream.ready(Interest::READABLE).await?.is_read_closed() {
            return Err(io::Error::from(io::ErrorKind::UnexpectedEof).into());
        }
        Ok(permit.expect("the semaphore is never closed"))
    }

    async fn handshake(&self, stream: TcpStream, limit: Duration) -> Result<TlsStream<TcpStream>, HandshakeError> {
        let acceptor = TlsAcceptor::from(self.configs.current());
        // Within the task, the time begins with the first step, and an answer that has arrived is read before it ends.
        let handshake = Box::pin(async move { time::timeout(limit, acceptor.accept(stream)).await });
        let task = handshakes::runtime().map_err(HandshakeError::NoThread)?.spawn(Contained::new(handshake));
        let in_time = AbortOnDropHandle::new(task).await.map_err(io::Error::from)?.map_err(io::Error::other)?;
        Ok(in_time.map_err(|_| HandshakeError::TimedOut)??)
    }
}

/// Waits for the client's first bytes. Returns whether they are HTTP/1.1. Clients of other protocols without TLS get a
/// TLS alert, from which Quorate's own client derives the error.
async fn detect_plain_http(stream: &TcpStream) -> io::Result<bool> {
    let mut first = [0; HTTP2_PREFACE.len()];
    let seen = stream.peek(&mut first).await?;
    Ok(first[0].is_ascii_uppercase() && !first[..seen].starts_with(HTTP2_PREFACE))
}

/// Sends the error, and reads the remaining request, because closing a connection with unread bytes would discard the
/// response.
async fn send_error(stream: &mut TcpStream) -> io::Result<()> {
    stream.write_all(TLS_REQUIRED).await?;
    stream.shutdown().await?;
    let mut rest = [0; 1024];
    while stream.read(&mut rest).await? > 0 {}
    Ok(())
}

/// Performs the TLS handshake, if the API has TLS. Returns `None` if the handshake fails.
pub async fn accept_if_required(tls: Option<Acceptor>, stream: TcpStream, stop: &CancellationToken) -> Option<Io> {
    let Some(tls) = tls else { return Some(Io::Left(stream)) };
    tokio::select! {
        // Boxed, so that plain connections do not need its memory.
        handshake = Box::pin(tls.accept(stream)) => handshake.ok(),
        () = stop.cancelled() => None,
    }
}

#[cfg(test)]
mod tests;
