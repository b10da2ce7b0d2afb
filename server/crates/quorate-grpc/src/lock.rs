//! `LockService`: locks and elections.
//!
//! A call is made of ordinary requests to the replica, and the name of a contender follows from its session and its
//! request id. So no server remembers anything about a lock, and every server can continue any attempt.

mod attempt;
mod directory;
mod observe;
mod opened_sessions;

use std::future::{poll_fn, ready};
use std::task::Poll;
use std::time::Duration;

use bytes::Bytes;
use futures_util::TryFutureExt as _;
use futures_util::future::BoxFuture;
use quorate_proto::rpc::LockMethod;
use quorate_proto::v1;
use quorate_runtime::handles::Handles;
use quorate_runtime::inbox::tenant_traffic::Cost;
use quorate_types::contender::LockMode;
use quorate_types::{Code, Error, LocalOp, Path, Precondition, Request, RequestId, Update, WriteOp};
use tokio::time::Instant;
use tonic::Status;

use self::attempt::{Attempt, Held, Wish};
pub(super) use self::opened_sessions::OpenedSessions;
use super::convert::{self, ParsedRequest, Refusal};
use super::error::{self, Idempotency};
use super::incoming_call::IncomingCall;
use super::options::{self, Call};
use super::responses::{Answer, Responses};
use super::route::{Router, reply_header};
use super::stream_credentials::StreamCredentials;
use super::stream_permit::{Purpose, StreamPermit};

/// Maximum wait of one call. The call keeps its session alive, so a caller whose death goes unnoticed stays in the
/// queue for this much longer.
const WAIT_MS_MAX: u32 = 60_000;

/// Maximum size of a contender's data, which each observer gets at each change: far more than an address.
const DATA_BYTES_MAX: usize = 64 * 1024;

/// Maximum number of names in the path of a lock. A call may make one request for each.
const LEVELS_MAX: usize = 64;

/// How often a call with a session of its own continues after a change of the leader. Its caller would lose its place
/// by repeating the call.
const CONTINUATIONS_MAX: usize = 2;

/// Why a call has failed.
enum Failure {
    /// An earlier contender holds the lock, or waits for it.
    Held(Error),
    /// The attempt is not in the queue.
    Lost(Error),
    Refused(Refusal),
    Replica(Error),
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Failure {
        Failure::Refused(refusal)
    }
}

impl From<Error> for Failure {
    fn from(error: Error) -> Failure {
        Failure::Replica(error)
    }
}

impl Failure {
    fn into_status(self, handles: &Handles, idempotency: Idempotency) -> Status {
        let header = handles.published.header();
        let (error, name) = match self {
            Failure::Refused(refusal) => return error::refused_with_options(&refusal, header),
            Failure::Held(error) => (error, Some("LOCK_HELD")),
            Failure::Lost(error) => (error, Some("LOCK_LOST")),
            // Even if a read has failed, a write before it may have been applied.
            Failure::Replica(error) if error.code().is_ambiguous() => (error.with_maybe_applied(true), None),
            Failure::Replica(error) => (error, None),
        };
        error::named(&error, name, header, idempotency)
    }

    fn is_unavailable(&self) -> bool {
        matches!(self, Failure::Replica(error) if error.code() == Code::Unavailable)
    }
}

pub(super) fn serve(method: LockMethod, call: IncomingCall<'_>) -> BoxFuture<'_, Answer> {
    let router = call.router;
    let of_read = |failure: Failure| failure.into_status(&router.handles, Idempotency::Read);
    let of_write = |failure: Failure| failure.into_status(&router.handles, Idempotency::RepeatableWrite);
    match method {
        LockMethod::Acquire => serve_acquire(call),
        LockMethod::Renew => Box::pin(call.unary(move |call, request| renew(router, call, request).map_err(of_read))),
        LockMethod::Release => {
            Box::pin(call.unary(move |call, request| release(router, call, request).map_err(of_write)))
        }
        LockMethod::Observe => {
            let ends_with_token = true;
            let credentials = call.stream_credentials(ends_with_token);
            let begin = move |call, request| ready(observe::begin(router, call, request, credentials).map_err(of_read));
            Box::pin(call.stream(begin))
        }
    }
}

/// Thousands of these calls may wait at once, so the steps around the wait are boxed.
fn serve_acquire(call: IncomingCall<'_>) -> BoxFuture<'_, Answer> {
    let router = call.router;
    let ends_with_token = true;
    let mut link = call.link();
    let mut credentials = call.stream_credentials(ends_with_token);
    let received = Box::pin(call.receive());
    let of_write = |failure: Failure| failure.into_status(&router.handles, Idempotency::RepeatableWrite);
    Box::pin(async move {
        let acquired = tokio::select! {
            biased;
            () = router.opened_sessions.stopping() => {
                Err(of_write(Error::new(Code::Unavailable, "the server is shutting down").into()))
            }
            status = ended(&mut credentials, Idempotency::RepeatableWrite) => Err(status),
            acquired = received.and_then(|(call, request)| acquire(router, call, request).map_err(of_write)) => acquired,
        };
        acquired.map(|response| Responses::one(link.prepare(response)))
    })
}

/// Returns once a new call with these credentials would be refused.
async fn ended(credentials: &mut Option<Box<StreamCredentials>>, idempotency: Idempotency) -> Status {
    let Some(credentials) = credentials else { return std::future::pending().await };
    poll_fn(|cx| match credentials.poll_ended(cx).then(|| credentials.final_cause(true)).flatten() {
        Some(cause) => Poll::Ready(error::credentials_ended(cause, idempotency)),
        None => Poll::Pending,
    })
    .await
}

async fn acquire(router: &Router, mut call: Call, request: v1::AcquireRequest) -> Result<v1::AcquireResponse, Failure> {
    let arrived = Instant::now();
    let path = parse_directory(&request.path)?;
    // The rates of a tenant admit the call as a whole, so that they never keep it from cleaning up.
    let traffic = call.traffic.take();
    call.forwarded_for = super::options::forwarded_for(request.options.as_ref());
    // Stands for the call: it has its options, and is not sent.
    let whole = WriteOp::Check { path: path.clone(), precondition: Precondition::None };
    let whole = call.build_request(ParsedRequest::new(whole, request.options.clone()))?;
    let wish = Wish { traffic: traffic.clone(), ..parse_wish(&request, &whole, arrived)? };
    match (whole.session, whole.request_id) {
        (Some(_), None) => Err(Refusal::bad("options.request_id", "required with a session: it names the attempt")),
        (Some(_), _) if request.timeout_ms != 0 => Err(Refusal::bad("timeout_ms", "not allowed with a session")),
        (None, Some(_)) => Err(Refusal::bad("options.request_id", "needs a session: open one first")),
        (None, _) if wish.keeps_place => Err(Refusal::bad("keep_place", "needs a session: open one first")),
        (None, _) if wish.has_own_keep_alives => {
            Err(Refusal::bad("own_keep_alives", "needs a session: open one first"))
        }
        (Some(_), Some(_)) | (None, None) => Ok(()),
    }?;
    traffic.iter().try_for_each(|traffic| traffic.admit(Cost::of(&whole.op)))?;
    let _permit =
        (request.wait_ms > 0).then(|| StreamPermit::acquire(router, traffic.as_ref(), Purpose::Lock)).transpose()?;
    let _probing = (request.wait_ms > 0 && !wish.has_own_keep_alives).then(|| router.connection.prober().begin());

    let id = whole.request_id.unwrap_or(RequestId { client: 0, sequence: 1, acknowledged_through: 0 });
    let attempt = |session| Attempt::new(router, &call, path.clone(), session, id);
    let (session, held) = match whole.session {
        Some(session) => (session, attempt(session).acquire(&wish).await?),
        None => {
            let opened = router.opened_sessions.open(&router.handles, &call, request.timeout_ms).await?;
            // The end of the session takes the contender out of the queue.
            let wish = Wish { keeps_place: true, ..wish };
            let mut continuations = 0..CONTINUATIONS_MAX;
            loop {
                match attempt(opened.credential()).acquire(&wish).await {
                    Ok(held) => break (opened.keep(), held),
                    Err(failure) if failure.is_unavailable() && continuations.next().is_some() => {}
                    Err(failure) => {
                        opened.close().await;
                        return Err(failure);
                    }
                }
            }
        }
    };
    let session = v1::SessionCredential { session_id: session.0.0, secret: Bytes::copy_from_slice(&session.1.0) };
    let sequence = id.sequence;
    let owns_session = whole.session.is_none();
    let precondition = Some(v1::check_request::Precondition::Mzxid(held.token.0));
    Ok(v1::AcquireResponse {
        header: Some(reply_header(&router.handles.published.header())),
        hold: Some(v1::Hold { path: request.path, session: Some(session), sequence, owns_session }),
        token: held.token.0,
        valid_ms: valid_ms(&held, arrived),
        check: Some(v1::CheckRequest { path: held.znode.into_string(), precondition }),
    })
}

fn parse_directory(path: &str) -> Result<Path, Refusal> {
    let path = convert::parse_path(path.to_owned())?;
    let too_deep = || Refusal::new("path", Code::InvalidPath, format!("a lock has at most {LEVELS_MAX} levels"));
    (path.components().count() <= LEVELS_MAX).then_some(path).ok_or_else(too_deep)
}

fn parse_wish(request: &v1::AcquireRequest, whole: &Request, arrived: Instant) -> Result<Wish, Refusal> {
    let mode = match v1::LockMode::try_from(request.mode) {
        Ok(v1::LockMode::Unspecified | v1::LockMode::Exclusive) => LockMode::Exclusive,
        Ok(v1::LockMode::Read) => LockMode::Read,
        Ok(v1::LockMode::Write) => LockMode::Write,
        Err(_) => return Err(Refusal::bad("mode", format!("{} is unknown to this server", request.mode))),
    };
    if request.wait_ms > WAIT_MS_MAX {
        let advice = "to wait longer, repeat the call with a session and `keep_place`";
        return Err(Refusal::bad("wait_ms", format!("must be at most {WAIT_MS_MAX}; {advice}")));
    }
    if let Some(bytes) = request.data.as_ref().map(Bytes::len).filter(|bytes| *bytes > DATA_BYTES_MAX) {
        let detail = format!("{bytes} bytes, more than the maximum of {DATA_BYTES_MAX}");
        return Err(Refusal::new("data", Code::TooLarge, detail));
    }
    Ok(Wish {
        mode,
        data: request.data.clone(),
        acl: request.acl.clone().map(convert::acl_entries).transpose()?,
        wait_until: arrived + Duration::from_millis(request.wait_ms.into()),
        keeps_place: request.keep_place,
        has_own_keep_alives: request.own_keep_alives,
        min_zxid: whole.min_zxid,
        timeline: whole.timeline,
        traffic: None,
    })
}

fn valid_ms(held: &Held, arrived: Instant) -> u32 {
    u32::try_from((held.valid_until - arrived).as_millis()).unwrap_or(u32::MAX)
}

async fn renew(router: &Router, call: Call, request: v1::RenewRequest) -> Result<v1::RenewResponse, Failure> {
    let arrived = Instant::now();
    let mut attempt = attempt_of(router, &call, request.hold.as_ref())?;
    if let Err(throttled) = admit(&call) {
        // The rates of a tenant must not end its sessions.
        attempt.directory().call(LocalOp::Touch).await?;
        return Err(throttled.into());
    }
    let valid_ms = valid_ms(&attempt.renew().await?, arrived);
    Ok(v1::RenewResponse { header: Some(reply_header(&router.handles.published.header())), valid_ms })
}

async fn release(router: &Router, call: Call, request: v1::ReleaseRequest) -> Result<v1::ReleaseResponse, Failure> {
    let mut attempt = attempt_of(router, &call, request.hold.as_ref())?;
    let released = if request.hold.is_some_and(|hold| hold.owns_session) {
        attempt.directory().call(Update::CloseSession).await.map(drop)
    } else {
        admit(&call)?;
        attempt.release().await
    };
    match released {
        Err(error) if error.code() != Code::SessionExpired => Err(error.into()),
        Ok(()) | Err(_) => Ok(v1::ReleaseResponse { header: Some(reply_header(&router.handles.published.header())) }),
    }
}

/// Counts a call as one request of its tenant.
fn admit(call: &Call) -> Result<(), Error> {
    call.traffic.iter().try_for_each(|traffic| traffic.admit(Cost::of(&LocalOp::Sync.into())))
}

fn attempt_of(router: &Router, call: &Call, hold: Option<&v1::Hold>) -> Result<Attempt, Refusal> {
    let v1::Hold { path, session, sequence, .. } = hold.ok_or_else(|| Refusal::bad("hold", "missing"))?;
    let path = parse_directory(path).map_err(|refusal| refusal.within("hold"))?;
    let session = session.as_ref().ok_or_else(|| Refusal::bad("hold.session", "missing"))?;
    let session = options::credential(session).map_err(|refusal| refusal.within("hold.session"))?;
    if *sequence == 0 {
        return Err(Refusal::bad("hold.sequence", "must be that of the request id of Acquire"));
    }
    Ok(Attempt::new(router, call, path, session, RequestId { client: 0, sequence: *sequence, acknowledged_through: 0 }))
}
