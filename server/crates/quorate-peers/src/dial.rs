//! Connects to another server by its id, and verifies its identity.

use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{FuturesUnordered, StreamExt as _};
use prost::Message as _;
use quorate_proto::peer::v1;
use quorate_types::ServerId;
use thiserror::Error;
use tokio::net::TcpStream;
use tokio::time::{Instant, sleep_until, timeout};

use super::call::{Call, CallError};
use super::codec::{self, DecodeError, PiecesMut};
use super::hello::{self, CallKind, HelloRefusal};
use super::limits;
use super::outsiders::OwnData;
use super::route::{ROUND_TRIPS, Route};
use super::shared::Shared;
use super::socket::{Io, Socket};
use super::tls::{MISMATCH_REMEDY, Tls};

#[derive(Debug, Error)]
pub(super) enum DialError {
    #[error("the address of the server is unknown: add it to the settings")]
    NoAddress,
    #[error("cannot resolve {name}: {reason}")]
    Resolve { name: String, reason: String },
    #[error("cannot connect to {address}: {source}")]
    Connect { address: SocketAddr, source: io::Error },
    #[error("TLS handshake with {address} failed: {source}")]
    Tls { address: SocketAddr, source: io::Error },
    #[error("{address} uses TLS, but this server does not: {MISMATCH_REMEDY}")]
    UnexpectedTls { address: SocketAddr },
    #[error("{address} has closed the connection after the TLS handshake; {defect}")]
    OwnCertificate { address: SocketAddr, defect: String },
    #[error("call to {address} failed: {source}")]
    Call { address: SocketAddr, source: CallError },
    /// The reply to the hello is malformed.
    #[error("invalid reply from {address}: {source}")]
    Reply { address: SocketAddr, source: DecodeError },
    /// One of the two servers rejects the other.
    #[error("{address}: {refusal}")]
    Refused { address: SocketAddr, refusal: HelloRefusal },
    #[error("connecting to {address} timed out")]
    ConnectTimedOut { address: SocketAddr },
    #[error("{address} accepts connections, but the handshake timed out")]
    HandshakeTimedOut { address: SocketAddr },
}

impl DialError {
    /// Whether the host answers that nothing listens at the address.
    pub(super) fn is_refused_by_host(&self) -> bool {
        matches!(self, DialError::Connect { source, .. } if source.kind() == io::ErrorKind::ConnectionRefused)
    }

    /// Whether a server runs at the address, with settings that do not fit.
    fn is_mistake(&self) -> bool {
        matches!(
            self,
            Self::Refused { .. }
                | Self::Tls { .. }
                | Self::UnexpectedTls { .. }
                | Self::OwnCertificate { .. }
                | Self::Reply { .. }
                | Self::NoAddress
        )
    }

    fn is_timeout(&self) -> bool {
        matches!(self, Self::ConnectTimedOut { .. } | Self::HandshakeTimedOut { .. })
    }

    /// Whether the error leaves open if the server runs.
    fn is_unanswered(&self) -> bool {
        match self {
            Self::Connect { source, .. } => source.kind() != io::ErrorKind::ConnectionRefused,
            _ => self.is_timeout() || matches!(self, Self::Resolve { .. }),
        }
    }
}

/// What a successful dial has shown.
pub(super) struct Dialed {
    pub(super) reply: v1::HelloReply,
    /// The time that the TCP connection took.
    pub(super) connect: Duration,
    /// The time that the reply to the hello took.
    pub(super) hello: Duration,
}

/// Purpose of an outgoing call.
#[derive(Clone, Copy, Debug)]
pub(super) enum Purpose<'a> {
    Link,
    Session,
    /// Copies the snapshot at `zxid`, which the leader has offered in the session with this token. The other fields
    /// are those of [`v1::SnapshotRequest`].
    Snapshot {
        session_token: u64,
        zxid: u64,
        offset: u64,
        checksum: u32,
    },
    Query(&'a v1::query_request::Question),
}

impl Purpose<'_> {
    pub(super) fn kind(self) -> CallKind {
        match self {
            Purpose::Link => CallKind::Link,
            Purpose::Session => CallKind::Session,
            Purpose::Snapshot { .. } => CallKind::Snapshot,
            Purpose::Query(_) => CallKind::Query,
        }
    }

    fn put_hello(self, hello: v1::Hello, out: &mut PiecesMut) {
        match self {
            Purpose::Link => {
                let body = Some(v1::link_request::Body::Hello(hello));
                codec::put(&v1::LinkRequest { body }, out);
            }
            Purpose::Session => {
                let body = Some(v1::session_request::Body::Hello(hello));
                codec::put(&v1::SessionRequest { body }, out);
            }
            Purpose::Snapshot { session_token, zxid, offset, checksum } => {
                let hello = Some(hello);
                let acknowledges = true;
                codec::put(&v1::SnapshotRequest { hello, session_token, zxid, acknowledges, offset, checksum }, out);
            }
            Purpose::Query(question) => {
                codec::put(&v1::QueryRequest { hello: Some(hello), question: Some(question.clone()) }, out);
            }
        }
    }

    fn decode_reply(self, bytes: Bytes) -> Result<v1::HelloReply, DecodeError> {
        let reply = match self {
            Purpose::Link => match v1::LinkResponse::decode(bytes)?.body {
                Some(v1::link_response::Body::HelloReply(reply)) => Some(reply),
                _ => None,
            },
            Purpose::Session => match v1::SessionResponse::decode(bytes)?.body {
                Some(v1::session_response::Body::HelloReply(reply)) => Some(reply),
                _ => None,
            },
            Purpose::Snapshot { .. } => match v1::SnapshotResponse::decode(bytes)?.body {
                Some(v1::snapshot_response::Body::HelloReply(reply)) => Some(reply),
                _ => None,
            },
            Purpose::Query(_) => match v1::QueryResponse::decode(bytes)?.body {
                Some(v1::query_response::Body::HelloReply(reply)) => Some(reply),
                _ => None,
            },
        };
        reply.ok_or(DecodeError::Unexpected)
    }
}

/// Connects to a server at any of its addresses. Logs a failure, but not repeatedly.
pub(super) async fn dial(shared: &Shared, to: ServerId, purpose: Purpose<'_>) -> Result<(Call, Dialed), DialError> {
    let dialed = dial_quietly(shared, to, purpose).await;
    let failure = dialed.as_ref().err().map(|error| quorate_proto::v1::ConnectionFailure {
        server_id: to.0.into(),
        reason: error.to_string(),
        running: error.is_mistake(),
        unanswered: error.is_unanswered(),
    });
    if let Some(failure) = &failure
        && shared.log_limiter.allow(format!("{to} {}", failure.reason), std::time::Instant::now())
    {
        let kind = purpose.kind();
        let error = &failure.reason;
        match failure.running {
            true => tracing::warn!(peer = %to, %kind, %error, "peer handshake failed: see `quorate status`"),
            false => tracing::info!(peer = %to, %kind, %error, "peer unreachable: see `quorate status`"),
        }
    }
    shared.sink.dialed(to, failure);
    dialed
}

/// As [`dial`], but neither logs nor reports the outcome.
pub(super) async fn dial_quietly(
    shared: &Shared,
    to: ServerId,
    purpose: Purpose<'_>,
) -> Result<(Call, Dialed), DialError> {
    let names = shared.address_book.lock().candidates(to);
    Dial { shared, route: &shared.route(to), to, purpose }.at_names(&names).await
}

/// Connects to `name`. Returns whether the connection reaches this server, for example through a proxy.
pub(super) async fn try_reach_this_server(shared: &Shared, name: &str) -> bool {
    shared.names.refresh(name);
    shared.names.wait_for(name).await;
    let to = shared.identity.server;
    let names = [name.to_owned()];
    let route = Route::new(to, shared.timing);
    shared.own_calls.fetch_add(1, Ordering::SeqCst);
    let dialed = Dial { shared, route: &route, to, purpose: Purpose::Link }.at_names(&names).await;
    shared.own_calls.fetch_sub(1, Ordering::SeqCst);
    // Only this server replies with its own id, and it rejects its own call.
    matches!(dialed, Err(DialError::Refused { refusal: HelloRefusal::RejectedByPeer(_), .. }))
}

#[derive(Clone, Copy)]
struct Dial<'a> {
    shared: &'a Shared,
    route: &'a Route,
    to: ServerId,
    purpose: Purpose<'a>,
}

impl Dial<'_> {
    /// Tries the addresses of all `names` in order, and returns the first success. An attempt starts when the previous
    /// one has failed or has had its [`Route::head_start`]; a slow one continues meanwhile.
    async fn at_names(self, names: &[String]) -> Result<(Call, Dialed), DialError> {
        let Shared { names: resolver, timing, .. } = self.shared;
        let newest = names.first().ok_or(DialError::NoAddress)?;
        let refresh = || {
            for name in names {
                resolver.refresh(name);
            }
        };
        refresh();
        if resolver.addresses(newest).is_empty() {
            // A slower lookup goes on. The link is dialed again when it has found an address.
            let _ = timeout(timing.dial, resolver.wait_for(newest)).await;
        }
        let mut tried = Vec::new();
        let mut failed = Vec::new();
        let mut errors = Vec::new();
        let mut running = FuturesUnordered::new();
        let repeat_until = Instant::now() + self.route.dial_limit();
        let mut start_at = Instant::now();
        let mut refresh_at = Instant::now() + timing.dial;
        loop {
            let found = resolver.found.notified();
            let mut targets = Vec::new();
            for name in names {
                targets.extend(resolver.addresses(name).into_iter().map(|address| (name, address)));
            }
            // Bounded, because each lookup may return other addresses.
            let may_try = tried.len() < 2 * targets.len();
            let next = targets.iter().copied().find(|target| may_try && !tried.contains(target));
            match next {
                Some((name, address)) if running.is_empty() || start_at <= Instant::now() => {
                    tried.push((name, address));
                    running.push(async move { (name, address, self.at_address(name, address).await) });
                    start_at = Instant::now() + self.route.head_start(targets.len());
                    continue;
                }
                None if running.is_empty() => break,
                _ => {}
            }
            tokio::select! {
                biased;
                Some((name, address, result)) = running.next() => match result {
                    Ok(dialed) => return Ok(dialed),
                    Err(error) => {
                        failed.push((name, address));
                        errors.push((name, error));
                        start_at = Instant::now();
                    }
                },
                () = found => {}
                () = sleep_until(start_at), if next.is_some() => {}
                // While one address is waited for, the server may move, or start at another one.
                () = sleep_until(refresh_at) => {
                    refresh();
                    if refresh_at < repeat_until {
                        tried.retain(|target| !failed.contains(target));
                        failed.clear();
                    }
                    refresh_at = Instant::now() + timing.dial;
                }
            }
        }
        self.route.on_dial_failed(errors.iter().any(|(_, error)| error.is_timeout()));
        // The error of the newest name is the most useful. If it has no address now, its last one may be another's.
        let of_newest = errors.into_iter().filter_map(|(name, error)| (name == newest).then_some(error));
        match (resolver.error(newest), of_newest.max_by_key(DialError::is_mistake)) {
            (None, Some(error)) => Err(error),
            (reason, _) => {
                let reason = reason.unwrap_or_else(|| "the name server has not answered yet".to_owned());
                Err(DialError::Resolve { name: newest.clone(), reason })
            }
        }
    }

    async fn at_address(self, name: &str, address: SocketAddr) -> Result<(Call, Dialed), DialError> {
        let limit = self.route.dial_limit();
        let connected = timeout(limit, connect(address, self.route.connect_interval())).await;
        let connected = connected.map_err(|_| DialError::ConnectTimedOut { address })?;
        let (socket, connect) = connected.map_err(|source| DialError::Connect { address, source })?;
        // The first connection to a server is all that is known about its distance.
        let limit = limit.max(self.shared.timing.dial + ROUND_TRIPS * connect);
        let arrived = socket.arrived();
        let began = Instant::now();
        let mut handshake = pin!(self.handshake(name, address, socket, connect));
        for _ in 0..limits::HANDSHAKE_STEPS_MAX {
            let bytes = arrived.bytes();
            match timeout(limit, &mut handshake).await {
                Ok(Ok(dialed)) => {
                    self.route.on_dialed(began.elapsed());
                    self.shared.names.on_answered(name, address);
                    return Ok(dialed);
                }
                Ok(Err(_)) if self.shared.tls.is_none() && arrived.is_tls() => {
                    return Err(DialError::UnexpectedTls { address });
                }
                Ok(Err(error)) => return Err(error),
                Err(_) if arrived.bytes() == bytes => break,
                Err(_) => {}
            }
        }
        Err(DialError::HandshakeTimedOut { address })
    }

    async fn handshake(
        self,
        name: &str,
        address: SocketAddr,
        socket: Socket,
        connect: Duration,
    ) -> Result<(Call, Dialed), DialError> {
        let Dial { shared, to, purpose, .. } = self;
        let io = match &shared.tls {
            None => Io::Left(socket),
            Some(tls) => tls.connect(name, socket).await.map_err(|source| DialError::Tls { address, source })?,
        };
        // In TLS 1.3, the other end verifies the certificate of this one only now.
        let call_error = |source| match shared.tls.as_ref().and_then(Tls::defect) {
            Some(defect) if matches!(source, CallError::Http(_)) => DialError::OwnCertificate { address, defect },
            _ => DialError::Call { address, source },
        };
        let began = Instant::now();
        let mut call = Call::dial(io, purpose.kind()).await.map_err(call_error)?;
        let mut out = PiecesMut::default();
        let OwnData { incarnation, is_new } = shared.outsiders.lock().own;
        let hello = v1::Hello {
            features: shared.features.bits(),
            incarnation_id: incarnation.map(|id| id.0),
            is_new,
            ..hello::hello(shared.identity, to)
        };
        purpose.put_hello(hello, &mut out);
        call.send(&mut out).map_err(call_error)?;
        let reply = call.next().await.map_err(call_error)?.ok_or_else(|| call_error(CallError::Ended))?;
        let reply = purpose.decode_reply(reply).map_err(|source| DialError::Reply { address, source })?;
        hello::check_reply(shared.identity, to, &reply).map_err(|refusal| DialError::Refused { address, refusal })?;
        Ok((call, Dialed { reply, connect, hello: began.elapsed() }))
    }
}

/// Opens a TCP connection, and returns the time that its own packets took. The kernel repeats an unanswered attempt
/// only after seconds, so a second attempt begins anew after each `interval`. The first stays, for a distant server.
async fn connect(address: SocketAddr, interval: Duration) -> io::Result<(Socket, Duration)> {
    let attempt = || async move {
        let began = Instant::now();
        Ok((Socket::new(TcpStream::connect(address).await?)?, began.elapsed()))
    };
    let repeated = async {
        tokio::time::sleep(interval).await;
        loop {
            if let Ok(connected) = timeout(interval, attempt()).await {
                return connected;
            }
        }
    };
    tokio::select! {
        biased;
        connected = attempt() => connected,
        connected = repeated => connected,
    }
}
