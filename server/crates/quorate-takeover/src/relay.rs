//! `Relay`: passes the bytes of one client to ZooKeeper, and back. `OpenRelays` counts the relays of a server, and cuts
//! them all at once.

use std::collections::HashMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use bytes::BytesMut;
use prometheus_client::metrics::gauge::Gauge;
use quorate_jute::{ConnectResponse, frame};
use quorate_net::log_rate_limiter::LogRateLimiter;
use quorate_sync::Mutex;
use quorate_types::takeover::{Findings, RelayReport, Relays};
use quorate_types::{ServerId, SessionId};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tokio_util::task::task_tracker::TaskTrackerToken;

use super::gate::{Admission, Port};
use crate::TakeoverConfig;

/// Maximum time for a connection to one of ZooKeeper's servers. The client waits for a part of its session's timeout.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Maximum time for ZooKeeper's last replies after the client has ended its output.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// A `ConnectResponse` has less than 100 bytes.
const GREETING_BYTES_MAX: usize = 1_024;

/// ZooKeeper's addresses for clients, and what all relays to them share.
pub(super) struct Targets {
    plain: Vec<String>,
    encrypted: Vec<String>,
    /// The relays begin with the addresses in turn.
    next: AtomicUsize,
    /// A relay has a second socket.
    permits: Arc<Semaphore>,
    gauge: Gauge,
    log_limiter: LogRateLimiter,
}

/// The relays of one server, from one opening to the next cut.
pub(super) struct OpenRelays {
    targets: Arc<Targets>,
    all: TaskTracker,
    encrypted: TaskTracker,
    cut: CancellationToken,
    /// The number of relays of each session. One without any stays until the next report.
    sessions: Mutex<HashMap<SessionId, usize>>,
}

pub struct Relay {
    relays: Arc<OpenRelays>,
    port: Port,
    session: Option<SessionId>,
    _permit: OwnedSemaphorePermit,
    _counted: (TaskTrackerToken, Option<TaskTrackerToken>),
}

impl Targets {
    pub(super) fn new(config: &TakeoverConfig, permits: Arc<Semaphore>, gauge: Gauge) -> Targets {
        let plain = config.relay.clone();
        let encrypted = config.relay_tls.clone();
        let log_limiter = LogRateLimiter::default();
        Targets { plain, encrypted, next: AtomicUsize::new(0), permits, gauge, log_limiter }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.plain.is_empty() && self.encrypted.is_empty()
    }

    fn of(&self, port: Port) -> &[String] {
        match port {
            Port::Plain => &self.plain,
            Port::Encrypted => &self.encrypted,
        }
    }

    async fn connect(&self, port: Port) -> Option<TcpStream> {
        let addresses = self.of(port);
        let first = self.next.fetch_add(1, Ordering::Relaxed) % addresses.len();
        for address in addresses[first..].iter().chain(&addresses[..first]) {
            let connected = timeout(CONNECT_TIMEOUT, TcpStream::connect(address)).await;
            match connected.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())) {
                Ok(stream) => return stream.set_nodelay(true).ok().map(|()| stream),
                Err(error) if self.log_limiter.allow(address.clone(), Instant::now().into_std()) => {
                    tracing::warn!(address, %error, "cannot relay a client to this server of ZooKeeper");
                }
                Err(_) => {}
            }
        }
        None
    }
}

impl OpenRelays {
    pub(super) fn new(targets: Arc<Targets>) -> OpenRelays {
        let all = TaskTracker::new();
        let encrypted = TaskTracker::new();
        OpenRelays { targets, all, encrypted, cut: CancellationToken::new(), sessions: Mutex::default() }
    }

    /// Returns `None` if the relays are closing.
    pub(super) fn admit(self: &Arc<OpenRelays>, port: Port) -> Option<Admission> {
        // Counted before the check: otherwise `close` could return in between.
        let counted = (self.all.token(), (port == Port::Encrypted).then(|| self.encrypted.token()));
        if self.cut.is_cancelled() {
            return None;
        }
        if self.targets.of(port).is_empty() {
            return Some(Admission::Refuse(match port {
                Port::Plain => "this server follows ZooKeeper, and lacks relay_zookeeper",
                Port::Encrypted => "this server follows ZooKeeper, and lacks relay_zookeeper_tls",
            }));
        }
        let Ok(permit) = Arc::clone(&self.targets.permits).try_acquire_owned() else {
            return Some(Admission::Refuse("too many open files: a relay needs two; raise the limit (`ulimit -n`)"));
        };
        self.targets.gauge.inc();
        Some(Admission::Relay(Relay {
            relays: Arc::clone(self),
            port,
            session: None,
            _permit: permit,
            _counted: counted,
        }))
    }

    /// Cuts all relays, and waits until they have ended.
    pub(super) async fn close(&self) {
        self.cut.cancel();
        self.all.close();
        self.all.wait().await;
    }

    /// Lets the next report explain a session of this server itself.
    pub(super) fn report_once(&self, session: SessionId) {
        self.sessions.lock().entry(session).or_default();
    }

    pub(super) fn report(&self, server: ServerId, findings: Findings) -> RelayReport {
        let mut relayed = self.sessions.lock();
        let sessions = relayed.keys().copied().collect();
        relayed.retain(|_, relays| *relays > 0);
        let relays = Relays { server, connections: self.all.len() as u32, encrypted: self.encrypted.len() as u32 };
        RelayReport { relays, sessions, findings }
    }
}

impl Relay {
    /// Relays until one side closes its connection, or the relays are cut. `received` was read from the client before.
    pub async fn run(mut self, client: impl AsyncRead + AsyncWrite + Unpin, received: &[u8]) {
        let cut = self.relays.cut.clone();
        tokio::select! {
            biased;
            () = cut.cancelled() => {}
            // Errors end a relay as they would end a direct connection.
            _ = self.pass(client, received) => {}
        }
    }

    async fn pass(&mut self, client: impl AsyncRead + AsyncWrite + Unpin, received: &[u8]) -> io::Result<()> {
        let Some(mut zookeeper) = self.relays.targets.connect(self.port).await else { return Ok(()) };
        zookeeper.write_all(received).await?;
        let (mut from_client, mut to_client) = tokio::io::split(client);
        let (mut from_zookeeper, mut to_zookeeper) = zookeeper.split();
        let requests = async {
            tokio::io::copy(&mut from_client, &mut to_zookeeper).await?;
            to_zookeeper.shutdown().await?;
            sleep(CLOSE_TIMEOUT).await;
            Ok(())
        };
        let replies = async {
            if self.port == Port::Plain {
                to_client.write_all(&self.read_greeting(&mut from_zookeeper).await?).await?;
            }
            tokio::io::copy(&mut from_zookeeper, &mut to_client).await?;
            to_client.shutdown().await
        };
        tokio::select! {
            ended = requests => ended,
            ended = replies => ended,
        }
    }

    /// Reads ZooKeeper's first message, and notes the session in it. Returns all bytes that were read.
    async fn read_greeting(&mut self, zookeeper: &mut (impl AsyncRead + Unpin)) -> io::Result<BytesMut> {
        let mut received = BytesMut::new();
        let message = loop {
            match frame::take(&mut received.clone(), GREETING_BYTES_MAX).map_err(|_| io::ErrorKind::InvalidData)? {
                Some(message) => break message,
                None if zookeeper.read_buf(&mut received).await? == 0 => return Ok(received),
                None => {}
            }
        };
        self.session = ConnectResponse::decode(&message).ok().map(|response| SessionId(response.session_id));
        if let Some(session) = self.session {
            *self.relays.sessions.lock().entry(session).or_default() += 1;
        }
        Ok(received)
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.relays.targets.gauge.dec();
        if let Some(session) = self.session {
            self.relays.sessions.lock().entry(session).and_modify(|relays| *relays -= 1);
        }
    }
}
