//! `Router`: authenticates a call, and passes it to the handler of its method. Calls from the network and from the
//! gateway of this process both pass here.

use std::future::Future;
use std::sync::Arc;
use std::time::{Duration, Instant};

use futures_util::FutureExt as _;
use futures_util::future::{BoxFuture, Either, Ready, ready};
use http::HeaderMap;
use quorate_auth::{Authenticator, basic_credentials, requested_tenant};
use quorate_net::connections::connection::Connection;
use quorate_net::subscribers::Subscribers;
use quorate_proto::rpc::{ClusterMethod, Method};
use quorate_proto::v1;
use quorate_runtime::client_origin::ClientOrigin;
use quorate_runtime::handles::Handles;
use quorate_runtime::published::Header;
use quorate_runtime::telemetry::slow::LoggedOp;
use quorate_types::{Caller, Inspection, LocalOp, Zxid};
use tonic::Status;

use super::convert::{self, ParsedRequest, Refusal, ReplyContext};
use super::credentials::{CallAuthenticator, Credentials, FORWARDED, is_forwarded};
use super::error::{self, Idempotency};
use super::incoming_call::{Inbound, IncomingCall};
use super::link::Network;
use super::lock::OpenedSessions;
use super::options::Call;
use super::reflection::Reflection;
use super::responses::Answer;
use super::snapshot::SnapshotFiles;
use super::{Config, cluster, contained_call, lock, monitor, session, takeover, tenant, tenant_view, watch, znode};

/// The answer, or a call that may wait for long, and keeps nothing of its way here.
type Dispatched<'a> = Either<Ready<Answer>, BoxFuture<'a, Answer>>;

/// Serves the calls of one connection, or of the gateway on one thread. Holds what their handlers need.
#[derive(Clone)]
pub(super) struct Router {
    pub(super) handles: Arc<Handles>,
    pub(super) config: Arc<Config>,
    pub(super) network: Arc<Network>,
    pub(super) subscribers: Subscribers,
    pub(super) connection: Connection,
    /// The client of this connection.
    pub(super) caller: Arc<Caller>,
    /// The clients of a gateway, on a server without an auth file.
    pub(super) forwarded_caller: Arc<Caller>,
    /// `None` on a server without an auth file, where each call is made by the client of its connection.
    pub(super) authenticator: Option<Arc<CallAuthenticator>>,
    pub(super) origin: ClientOrigin,
    pub(super) reflection: Reflection,
    pub(super) snapshots: Arc<SnapshotFiles>,
    pub(super) opened_sessions: OpenedSessions,
    /// Start time of the server.
    pub(super) started: Instant,
}

impl Router {
    /// Starts a call. The replica gets its `timeout`, but the caller of this function has to enforce it. A panic
    /// of the handler ends the call with `INTERNAL`.
    ///
    /// This is not `async`, because each level of async functions keeps, and copies, its arguments once more.
    pub(super) fn start(
        &self,
        method: Method,
        metadata: HeaderMap,
        timeout: Option<Duration>,
        inbound: Inbound,
    ) -> impl Future<Output = Answer> + Unpin {
        let deadline_ms = timeout.map_or(u64::MAX, |timeout| self.handles.inbox.deadline_ms(timeout));
        let answering = Box::pin(self.dispatch(method, metadata, deadline_ms, inbound)).flatten();
        contained_call::contain_call(method, answering)
    }

    /// The future of every call is as large as the largest of the handlers' futures, and is copied to the heap. So the
    /// handlers of rare calls are boxed.
    async fn dispatch(
        &self,
        method: Method,
        metadata: HeaderMap,
        deadline_ms: u64,
        inbound: Inbound,
    ) -> Dispatched<'_> {
        let authenticated = match method {
            // Tells callers where they get a token.
            Method::Cluster(ClusterMethod::ListProviders) => Ok(Credentials::without_token(Arc::clone(&self.caller))),
            _ => self.authenticate(&metadata).await,
        };
        let call = match authenticated {
            Ok(credentials) => IncomingCall::new(self, credentials, metadata, deadline_ms, inbound),
            Err(refused) => return Either::Left(ready(Err(refused))),
        };
        Either::Left(ready(match method {
            Method::Znode(method) => znode::serve(method, call).await,
            Method::Session(method) => Box::pin(session::serve(method, call)).await,
            Method::Watch(method) => Box::pin(watch::serve(method, call)).await,
            Method::Lock(method) => return Either::Right(lock::serve(method, call)),
            Method::Cluster(method) => Box::pin(cluster::serve(method, call)).await,
            Method::Monitor(method) => Box::pin(monitor::serve(method, call)).await,
            Method::Tenant(method) => Box::pin(tenant::serve(method, call)).await,
            Method::Takeover(method) => Box::pin(takeover::serve(method, call)).await,
        }))
    }

    /// For questions about the auth file, which may be missing.
    pub(super) fn auth_file(&self) -> Authenticator {
        self.authenticator.as_ref().map_or_else(Authenticator::disabled, |calls| calls.auth_file().clone())
    }

    pub(super) async fn authenticate(&self, headers: &HeaderMap) -> Result<Credentials, Status> {
        match &self.authenticator {
            Some(authenticator) => authenticator.authenticate(headers).await,
            None if headers.contains_key(FORWARDED) => Err(error::forwarding_refused()),
            None if !matches!(requested_tenant(headers), Ok(None)) => Err(error::tenants_unsupported()),
            None => Ok(Credentials::without_token(self.caller_without_token(headers))),
        }
    }

    /// Returns the client of the connection or of its gateway, with the digest of the name and the password in the
    /// headers.
    fn caller_without_token(&self, headers: &HeaderMap) -> Arc<Caller> {
        let client = if is_forwarded(headers) { &self.forwarded_caller } else { &self.caller };
        let Some(credentials) = basic_credentials(headers) else { return Arc::clone(client) };
        let mut caller = Caller::clone(client);
        caller.identities.extend(self.config.digests.identities(&credentials));
        Arc::new(caller)
    }

    /// Checks that the ACLs let the caller act as an operator, where they decide that. Scopes are checked elsewhere.
    pub(super) async fn check_operator(&self, call: &Call) -> Result<(), Status> {
        if self.authenticator.is_some() {
            return Ok(());
        }
        let parsed = Ok(ParsedRequest::new(LocalOp::Inspect(Inspection::Operator), None));
        replica_reply(&self.handles, call, parsed).await.map(drop)
    }
}

/// Sends a request to the replica, and converts the reply.
pub(super) async fn call_replica<R>(
    handles: &Handles,
    call: &Call,
    parsed: Result<ParsedRequest, Refusal>,
    convert_reply: fn(quorate_types::Reply, &ReplyContext, Option<v1::ReplyHeader>) -> Option<R>,
) -> Result<R, Status> {
    converted(handles, replica_reply(handles, call, parsed).await?, convert_reply)
}

pub(super) fn converted<R>(
    handles: &Handles,
    (reply, context, zxid, idempotency): (quorate_types::Reply, ReplyContext, Zxid, Idempotency),
    convert_reply: fn(quorate_types::Reply, &ReplyContext, Option<v1::ReplyHeader>) -> Option<R>,
) -> Result<R, Status> {
    // The server may have applied later txns by now. A watch that began after them would miss their changes to this
    // read.
    let header = Header { zxid, ..handles.published.header() };
    convert_reply(reply, &context, Some(reply_header(&header)))
        .ok_or_else(|| error::status(&convert::unexpected_reply(), zxid, header, idempotency))
}

/// The part of [`call_replica`] that is the same for all methods.
pub(super) async fn replica_reply(
    handles: &Handles,
    call: &Call,
    parsed: Result<ParsedRequest, Refusal>,
) -> Result<(quorate_types::Reply, ReplyContext, Zxid, Idempotency), Status> {
    let span = parsed.as_ref().ok().and_then(ParsedRequest::span);
    let request = parsed
        .and_then(|parsed| call.build_request(parsed))
        .map_err(|refusal| error::refused_with_options(&refusal, handles.published.header()))?;
    let context = ReplyContext::of(&request.op);
    let idempotency = Idempotency::of(&request);
    let logged_op = LoggedOp::of(&request.op);
    let limited = error::limited_field(&request.op);
    let mut answer = handles.inbox.call(request).await;
    if let Some(tenant) = &call.caller.tenant {
        tenant_view::translate_response(tenant, &mut answer.response);
    }
    if let Some(span) = span {
        span.end("call", logged_op.op(), answer.zxid, &answer.response, &handles.stage_times);
    }
    let reply = answer.response.map_err(|failed| {
        error::status_with_limit(&failed, limited, answer.zxid, handles.published.header(), idempotency)
    })?;
    Ok((reply, context, answer.zxid, idempotency))
}

pub(super) fn reply_header(header: &Header) -> v1::ReplyHeader {
    let Header { cluster, server, role, epoch, zxid, timeline } = *header;
    v1::ReplyHeader {
        cluster_id: cluster.0,
        server_id: server.0.into(),
        role: convert::wire_role(role).into(),
        epoch: epoch.0,
        zxid: zxid.0,
        timeline_id: timeline.map_or(0, |timeline| timeline.id.0),
        unnamed_zxid: timeline.map_or(0, |timeline| timeline.last_zxid_without_id.0),
    }
}
