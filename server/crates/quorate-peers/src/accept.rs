//! Accepts connections of other servers, and verifies their identity.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use bytes::Bytes;
use prost::Message as _;
use quorate_proto::peer::v1;
use quorate_types::{Features, IncarnationId, ServerId};
use quorate_zab::Input;
use thiserror::Error;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::call::{Call, CallError};
use super::codec::{self, DecodeError, PiecesMut};
use super::hello::{self, CallKind, HelloRefusal};
use super::shared::Shared;
use super::socket::{Io, Socket};
use super::tls::{CallerCertificate, MISMATCH_REMEDY};
use super::{link, query, session, snapshot};

/// Pause after a failed accept, which usually means that file descriptors are exhausted.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

#[derive(Debug, Error)]
enum AcceptError {
    #[error("connection setup failed: {0}")]
    Socket(std::io::Error),
    #[error("TLS handshake failed: {0}")]
    Tls(std::io::Error),
    #[error("it uses TLS, but this server does not: {MISMATCH_REMEDY}")]
    UnexpectedTls,
    #[error(transparent)]
    Call(#[from] CallError),
    #[error("invalid hello: {0}")]
    Decode(#[from] DecodeError),
    #[error("rejected: {0}")]
    Refused(HelloRefusal),
    #[error("this server has called itself, to check an address")]
    OwnCall,
    #[error("timed out before the hello")]
    TimedOut,
}

struct AuthenticatedCall {
    call: Call,
    from: ServerId,
    features: Features,
    purpose: IncomingPurpose,
}

/// Purpose of an incoming call.
enum IncomingPurpose {
    Link,
    Session,
    Snapshot(v1::SnapshotRequest),
    Query(Option<v1::query_request::Question>),
}

/// Accepts connections until `closed`, and serves each in a task.
pub(super) async fn run(shared: Arc<Shared>, listener: TcpListener, closed: CancellationToken) {
    let permits = Arc::new(Semaphore::new(shared.connections_max));
    loop {
        let accepted = tokio::select! {
            () = closed.cancelled() => return,
            accepted = listener.accept() => accepted,
        };
        let (stream, address) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                if shared.log_limiter.allow(error.to_string(), Instant::now()) {
                    tracing::warn!(error = %error, "cannot accept a peer connection; trying again");
                }
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        // Above the maximum, connections are closed at once, so that the other server need not wait for a timeout.
        let Ok(permit) = Arc::clone(&permits).try_acquire_owned() else { continue };
        let task_shared = Arc::clone(&shared);
        shared.tasks.spawn(async move {
            if let Err(error) = serve(&task_shared, stream).await {
                log_failure(&task_shared, address, &error);
            }
            drop(permit);
        });
    }
}

fn log_failure(shared: &Shared, address: SocketAddr, error: &AcceptError) {
    // Messages are compared without the port, which differs for each attempt.
    if !shared.log_limiter.allow_about(address.ip(), &error.to_string(), Instant::now()) {
        return;
    }
    match error {
        AcceptError::Tls(_) | AcceptError::UnexpectedTls | AcceptError::Decode(_) | AcceptError::Refused(_) => {
            tracing::warn!(address = %address, error = %error, "peer connection rejected");
        }
        AcceptError::OwnCall => tracing::debug!(address = %address, error = %error, "peer connection rejected"),
        AcceptError::Socket(_) | AcceptError::Call(_) | AcceptError::TimedOut => {
            tracing::info!(address = %address, error = %error, "peer connection failed");
        }
    }
}

async fn serve(shared: &Arc<Shared>, stream: TcpStream) -> Result<(), AcceptError> {
    let call = tokio::select! {
        authenticated = tokio::time::timeout(shared.timing.hello, authenticate(shared, stream)) => authenticated,
        () = shared.stop.cancelled() => return Ok(()),
    };
    let AuthenticatedCall { call, from, features, purpose } = call.unwrap_or(Err(AcceptError::TimedOut))?;
    match purpose {
        IncomingPurpose::Link => link::accept(shared, call, from).await?,
        IncomingPurpose::Session => session::accept(shared, call, from, features).await?,
        IncomingPurpose::Snapshot(request) => match snapshot::take_offer(shared, from, &request) {
            Some(session) => snapshot::send(shared, call, &session, request).await?,
            None => return Err(refuse(shared, call, CallKind::Snapshot, HelloRefusal::Snapshot).await),
        },
        IncomingPurpose::Query(question) => query::answer(shared, call, from, question).await?,
    }
    Ok(())
}

async fn authenticate(shared: &Shared, stream: TcpStream) -> Result<AuthenticatedCall, AcceptError> {
    let stream = Socket::new(stream).map_err(AcceptError::Socket)?;
    let arrived = stream.arrived();
    let (io, certificate) = match &shared.tls {
        None => (Io::Left(stream), None),
        Some(tls) => tls.accept(stream).await.map_err(AcceptError::Tls)?,
    };
    let (mut call, kind) = match Call::accept(io, shared.timing.close).await {
        Err(_) if shared.tls.is_none() && arrived.is_tls() => return Err(AcceptError::UnexpectedTls),
        accepted => accepted?,
    };
    let first = call.next().await?.ok_or(CallError::Ended)?;
    let (hello, purpose) = read_hello(kind, first)?;
    match check_caller(shared, &hello, certificate.as_ref()) {
        Ok(from) => Ok(AuthenticatedCall { call, from, features: Features::from_bits_retain(hello.features), purpose }),
        Err(refusal) => {
            // This server's id is expected in its own calls. From another server, it is a mistake in the settings.
            let is_own = refusal == HelloRefusal::Caller(shared.identity.server.0.into())
                && shared.own_calls.load(Ordering::SeqCst) > 0;
            let refused = refuse(shared, call, kind, refusal).await;
            Err(if is_own { AcceptError::OwnCall } else { refused })
        }
    }
}

/// Returns the caller's id. `certificate` is `None` if the host name in it need not be checked.
fn check_caller(
    shared: &Shared,
    hello: &v1::Hello,
    certificate: Option<&CallerCertificate>,
) -> Result<ServerId, HelloRefusal> {
    let from = hello::check(shared.identity, hello)?;
    let addresses = shared.address_book.lock().candidates(from);
    if let Some((likeliest, others)) = addresses.split_first() {
        if let Some(certificate) = certificate {
            certificate.verify(from, likeliest, others)?;
        }
        shared.outsiders.lock().forget(from);
        return Ok(from);
    }
    shared.outsiders.lock().record_call(from, hello.incarnation_id.map(IncarnationId), Instant::now());
    if certificate.is_none() {
        return Ok(from);
    }
    if !hello.is_new {
        shared.sink.push(Input::UnknownPeer(from));
    }
    Err(shared.outsiders.lock().refusal(shared.identity.server, from))
}

fn read_hello(kind: CallKind, bytes: Bytes) -> Result<(v1::Hello, IncomingPurpose), DecodeError> {
    let (hello, purpose) = match kind {
        CallKind::Link => match v1::LinkRequest::decode(bytes)?.body {
            Some(v1::link_request::Body::Hello(hello)) => (Some(hello), IncomingPurpose::Link),
            _ => (None, IncomingPurpose::Link),
        },
        CallKind::Session => match v1::SessionRequest::decode(bytes)?.body {
            Some(v1::session_request::Body::Hello(hello)) => (Some(hello), IncomingPurpose::Session),
            _ => (None, IncomingPurpose::Session),
        },
        CallKind::Snapshot => {
            let mut request = v1::SnapshotRequest::decode(bytes)?;
            (request.hello.take(), IncomingPurpose::Snapshot(request))
        }
        CallKind::Query => {
            let v1::QueryRequest { hello, question } = v1::QueryRequest::decode(bytes)?;
            (hello, IncomingPurpose::Query(question))
        }
    };
    Ok((hello.ok_or(DecodeError::Unexpected)?, purpose))
}

/// Rejects a call. The reply has the reason, and the identity of this server.
async fn refuse(shared: &Shared, mut call: Call, kind: CallKind, refusal: HelloRefusal) -> AcceptError {
    let reply = hello::reply(shared.identity, hello::NO_SESSION, Some(&refusal));
    let mut out = PiecesMut::default();
    match kind {
        CallKind::Link => {
            let body = Some(v1::link_response::Body::HelloReply(reply));
            codec::put(&v1::LinkResponse { body }, &mut out);
        }
        CallKind::Session => {
            let body = Some(v1::session_response::Body::HelloReply(reply));
            codec::put(&v1::SessionResponse { body }, &mut out);
        }
        CallKind::Snapshot => {
            let body = Some(v1::snapshot_response::Body::HelloReply(reply));
            codec::put(&v1::SnapshotResponse { body }, &mut out);
        }
        CallKind::Query => {
            let body = Some(v1::query_response::Body::HelloReply(reply));
            codec::put(&v1::QueryResponse { body }, &mut out);
        }
    }
    if let Err(error) = call.send(&mut out) {
        return AcceptError::Call(error);
    }
    call.finish(shared.timing.close).await;
    AcceptError::Refused(refusal)
}
