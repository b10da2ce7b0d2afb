//! Dispatches a call to its handler by its path, and handles what all calls share: protocol rules, headers, deadline,
//! and credentials.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Instant;

use bytes::Bytes;
use futures_util::future::{BoxFuture, Either, Ready, ready};
use futures_util::{FutureExt as _, TryStreamExt as _};
use http::header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue};
use http::{Method, Version};
use http_body::Frame;
use prost::{Message, Name};
use quorate_auth::{Authenticator, basic_credentials, requested_tenant};
use quorate_net::connections::connection::Connection;
use quorate_net::subscribers::Subscribers;
use quorate_proto::handover::Handover;
use quorate_proto::v1;
use quorate_replica::Order;
use quorate_runtime::client_origin::ClientOrigin;
use quorate_runtime::handles::Handles;
use quorate_runtime::inbox::tenant_traffic::Cost;
use quorate_runtime::poll_sender::Outgoing;
use quorate_runtime::published::Header;
use quorate_runtime::telemetry::slow::LoggedOp;
use quorate_types::{Caller, Code, Error, SessionId, Zxid};
use tonic::Status;
use tonic::body::Body;
use tonic::metadata::MetadataValue;

use super::convert::{self, ParsedRequest, Refusal, ReplyContext};
use super::credentials::{CallAuthenticator, Credentials, FORWARDED};
use super::drain_on_drop::DrainOnDrop;
use super::error::{self, Idempotency};
use super::exchange::{Exchange, StreamHandler};
use super::link::{Link, Network, NetworkLink};
use super::lock::OpenedSessions;
use super::options::Call;
use super::reflection::Reflection;
use super::requests::{RequestCount, Requests};
use super::response_body::{Outbound, respond, respond_once};
use super::snapshot::SnapshotFiles;
use super::stream_credentials::StreamCredentials;
use super::{
    Config, cluster, deadline, health, lock, monitor, session, takeover, tenant, tenant_view, watch, web, znode,
};

const ENCODING: HeaderName = HeaderName::from_static("grpc-encoding");

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// The response, or a call that may wait for long, and keeps nothing of its way here.
type Dispatched<'a> = Either<Ready<http::Response<Body>>, BoxFuture<'a, http::Response<Body>>>;

/// Serves the calls of one connection. Holds what their handlers need.
#[derive(Clone)]
pub(super) struct Router {
    pub(super) handles: Arc<Handles>,
    pub(super) config: Arc<Config>,
    /// `None` for the gateway of this process.
    pub(super) network: Option<Arc<Network>>,
    pub(super) subscribers: Subscribers,
    pub(super) connection: Connection,
    /// The client of this connection.
    pub(super) caller: Arc<Caller>,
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
    /// This and [`Router::call`] are not `async`, so that the request is not kept and copied once more for each of them.
    pub(super) fn serve(&self, request: http::Request<DrainOnDrop>) -> impl Future<Output = http::Response<Body>> {
        if is_plain_grpc(&request) {
            return Either::Left(self.call(request.map(IncomingBody::Plain)));
        }
        // Boxed, so that the rare gRPC-Web calls do not enlarge the future of every call.
        Either::Right(Box::pin(web::serve(self, request)))
    }

    pub(super) fn call(&self, request: http::Request<IncomingBody>) -> impl Future<Output = http::Response<Body>> {
        let timeout = match deadline::timeout_of(request.headers()) {
            Ok(timeout) => timeout,
            Err(refusal) => return Either::Left(ready(error::refused(&refusal).into_http())),
        };
        let deadline_ms = timeout.map_or(u64::MAX, |timeout| self.handles.inbox.deadline_ms(timeout));
        let limit = timeout.map(|timeout| (timeout, deadline::idempotency_of(request.uri().path())));
        let dispatched = Box::pin(self.dispatch(request, deadline_ms)).flatten();
        Either::Right(match limit {
            None => Either::Left(dispatched),
            Some((timeout, idempotency)) => Either::Right(deadline::enforce(timeout, idempotency, dispatched)),
        })
    }

    /// The future of every call is as large as the largest of the handlers' futures, and is copied to the heap. So the
    /// handlers of rare calls are boxed.
    async fn dispatch(&self, request: http::Request<IncomingBody>, deadline_ms: u64) -> Dispatched<'_> {
        let answer = |response| Either::Left(ready(response));
        let uri = request.uri().clone();
        let path = uri.path();
        let Some((service, method)) = path.strip_prefix('/').and_then(|path| path.split_once('/')) else {
            return answer(unknown_method(path));
        };
        // Open to all callers, for load balancers and tools.
        match service {
            "grpc.health.v1.Health" => return answer(Box::pin(health::serve(self, request)).await),
            "grpc.reflection.v1.ServerReflection" => return answer(Box::pin(self.reflection.v1(request)).await),
            "grpc.reflection.v1alpha.ServerReflection" => {
                return answer(Box::pin(self.reflection.v1alpha(request)).await);
            }
            // The default health check of AWS's load balancers expects this answer, and has no token.
            _ if !service.starts_with("quorate.") => return answer(unknown_method(path)),
            _ => {}
        }
        let (parts, body) = request.into_parts();
        let authenticated = match (service, method) {
            // Tells callers where they get a token.
            ("quorate.v1.ClusterService", "ListProviders") => Ok(Credentials::without_token(Arc::clone(&self.caller))),
            _ => self.authenticate(&parts.headers).await,
        };
        let credentials = match authenticated {
            Ok(credentials) => credentials,
            Err(refused) => return answer(refused.into_http()),
        };
        let link = match self.network.clone() {
            Some(network) => {
                Link::Network(NetworkLink { network, tenant: credentials.caller.tenant.clone(), account: None })
            }
            None => Link::Local(parts.extensions.get::<Handover>().cloned()),
        };
        let call = IncomingCall { router: self, link, deadline_ms, credentials, headers: parts.headers, body };
        let response = match service {
            "quorate.v1.ZnodeService" => znode::serve(method, call).await,
            "quorate.v1.SessionService" => Box::pin(session::serve(method, call)).await,
            "quorate.v1.WatchService" => Box::pin(watch::serve(method, call)).await,
            "quorate.v1.LockService" if method == "Acquire" => return Either::Right(lock::serve_acquire(call)),
            "quorate.v1.LockService" => Box::pin(lock::serve(method, call)).await,
            "quorate.v1.ClusterService" => Box::pin(cluster::serve(method, call)).await,
            "quorate.v1.MonitorService" => Box::pin(monitor::serve(method, call)).await,
            "quorate.v1.TenantService" => Box::pin(tenant::serve(method, call)).await,
            "quorate.v1.TakeoverService" => Box::pin(takeover::serve(method, call)).await,
            _ => None,
        };
        answer(response.unwrap_or_else(|| unknown_method(path)))
    }

    /// For questions about the auth file, which may be missing.
    pub(super) fn auth_file(&self) -> Authenticator {
        self.authenticator.as_ref().map_or_else(Authenticator::disabled, |calls| calls.auth_file().clone())
    }

    async fn authenticate(&self, headers: &HeaderMap) -> Result<Credentials, Status> {
        match &self.authenticator {
            Some(authenticator) => authenticator.authenticate(headers).await,
            None if headers.contains_key(FORWARDED) => Err(error::forwarding_refused()),
            None if !matches!(requested_tenant(headers), Ok(None)) => Err(error::tenants_unsupported()),
            None => Ok(Credentials::without_token(self.caller_without_token(headers))),
        }
    }

    /// Returns the client of the connection, with the digest of the name and the password in the headers.
    fn caller_without_token(&self, headers: &HeaderMap) -> Arc<Caller> {
        let Some(credentials) = basic_credentials(headers) else { return Arc::clone(&self.caller) };
        let mut caller = Caller::clone(&self.caller);
        caller.identities.extend(self.config.digests.identities(&credentials));
        Arc::new(caller)
    }
}

fn unknown_method(path: &str) -> http::Response<Body> {
    let detail = format!("unknown method {path}; the client may need a newer server");
    error::plain(&Error::new(Code::Unimplemented, detail)).into_http()
}

/// Whether a request is plain gRPC. Requests over HTTP/1 are not: each of them may come from a web page, whose origin
/// [`web`] checks.
fn is_plain_grpc(request: &http::Request<DrainOnDrop>) -> bool {
    let content_type = request.headers().get(CONTENT_TYPE).map(HeaderValue::as_bytes).unwrap_or_default();
    request.method() == Method::POST && request.version() == Version::HTTP_2 && is_protobuf(content_type)
}

/// Whether the messages are protobuf with gRPC framing, and not `+json` or `-web`.
fn is_protobuf(content_type: &[u8]) -> bool {
    let Some(rest) = content_type.strip_prefix(b"application/grpc") else { return false };
    let rest = rest.strip_prefix(b"+proto").unwrap_or(rest);
    matches!(rest.trim_ascii_start(), [] | [b';', ..])
}

/// Request body of a call.
pub(super) enum IncomingBody {
    Plain(DrainOnDrop),
    /// Decoded from gRPC-Web, or from a caller in this process.
    Boxed(Body),
}

impl http_body::Body for IncomingBody {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        match self.get_mut() {
            IncomingBody::Plain(body) => Pin::new(body).poll_frame(cx).map_err(Into::into),
            IncomingBody::Boxed(body) => Pin::new(body).poll_frame(cx).map_err(Into::into),
        }
    }

    fn is_end_stream(&self) -> bool {
        match self {
            IncomingBody::Plain(body) => body.is_end_stream(),
            IncomingBody::Boxed(body) => body.is_end_stream(),
        }
    }
}

/// A received call, before its handler runs.
pub(super) struct IncomingCall<'a> {
    pub(super) router: &'a Router,
    pub(super) link: Link,
    deadline_ms: u64,
    credentials: Credentials,
    pub(super) headers: HeaderMap,
    body: IncomingBody,
}

impl IncomingCall<'_> {
    /// Receives the only request of a call that stays open, and so must not keep the room of its request.
    pub(super) async fn receive<Q: Name + Default + 'static>(self) -> Result<(Call, Q), Status> {
        let (call, mut requests) = self.into_parts(RequestCount::One)?;
        let message = requests.single().await?;
        Ok((call, requests.decode(message)?))
    }

    /// Handles one request with one response.
    pub(super) async fn unary<Q, R, F>(self, handler: impl FnOnce(Call, Q) -> F) -> http::Response<Body>
    where
        Q: Name + Default + 'static,
        R: Message + 'static,
        F: Future<Output = Result<R, Status>>,
    {
        let response = async {
            let (call, mut requests) = self.into_parts(RequestCount::One)?;
            let message = requests.single().await?;
            let request = requests.decode(message)?;
            handler(call, request).await.map(|response| requests.link.prepare(response))
        };
        respond_once(response.await)
    }

    /// Handles a stream of requests with one response.
    pub(super) async fn collect<R, F>(self, handler: impl FnOnce(Call, Requests) -> F) -> http::Response<Body>
    where
        R: Message + 'static,
        F: Future<Output = Result<R, Status>>,
    {
        let mut link = self.link.clone();
        let response = async {
            let (call, requests) = self.into_parts(RequestCount::Any)?;
            handler(call, requests).await
        };
        respond_once(response.await.map(|response| link.prepare(response)))
    }

    /// Handles one request with a stream of responses.
    pub(super) async fn stream<Q, R, S, F>(self, handler: impl FnOnce(Call, Q) -> F) -> http::Response<Body>
    where
        Q: Name + Default + 'static,
        R: Message + 'static,
        S: tokio_stream::Stream<Item = Result<R, Status>> + Send + 'static,
        F: Future<Output = Result<S, Status>>,
    {
        let mut link = self.link.clone();
        let response = async {
            let (call, request) = self.receive().await?;
            handler(call, request).await
        };
        match response.await {
            Ok(responses) => respond(Box::pin(responses.map_ok(move |response| link.prepare(response))), |_, _| {}),
            Err(status) => status.into_http(),
        }
    }

    /// Sends one request to the replica, and converts the reply. A read whose reply finds no room drops that reply,
    /// waits, and reads again.
    pub(super) async fn request<Q, R>(
        self,
        convert: fn(Q) -> Result<ParsedRequest, Refusal>,
        convert_reply: fn(quorate_types::Reply, &ReplyContext, Option<v1::ReplyHeader>) -> Option<R>,
    ) -> http::Response<Body>
    where
        Q: Name + Default + 'static,
        R: Message + 'static,
    {
        // Not through `unary`: each level of async functions keeps, and copies, its arguments once more.
        let handles = &self.router.handles;
        let (mut call, mut requests) = match self.into_parts(RequestCount::One) {
            Ok(parts) => parts,
            Err(status) => return status.into_http(),
        };
        let response = async {
            let (message, mut room) = (requests.single().await?, None);
            loop {
                let parsed = convert(requests.decode(message.clone())?);
                let (reply, context, zxid, idempotency) = replica_reply(handles, &call, parsed).await?;
                let response = converted(handles, (reply, context, zxid, idempotency), convert_reply)?;
                let mut large = match requests.link.prepare(response) {
                    Outbound::Large(large) if idempotency == Idempotency::Read => large,
                    other => return Ok(other),
                };
                let mut claiming =
                    room.take().map_or_else(|| Either::Left(large.claim()), |it| Either::Right(ready(it)));
                if let Some(claimed) = (&mut claiming).now_or_never() {
                    large.set_room(claimed.map_err(|refused| error::plain(&refused.into()))?);
                    return Ok(Outbound::Large(large));
                }
                drop(large);
                // The rates of its tenant have admitted the read.
                call.traffic = None;
                room = Some(claiming.await);
            }
        };
        respond_once(response.await)
    }

    /// Handles a stream of requests with a stream of responses.
    pub(super) fn exchange<H: StreamHandler>(
        self,
        order: Order,
        new_handler: impl FnOnce(Call) -> H,
    ) -> http::Response<Body> {
        let (router, credentials) = (self.router, self.stream_credentials(H::ENDS_WITH_TOKEN));
        // Requests above the rates of a tenant are refused or delayed. The operations that a gateway passes on do not
        // depend on each other, so they are refused one by one. Other operations are delayed, because later ones may
        // depend on them. Watches are delayed, too: after a refusal, the client would only repeat them at another
        // server.
        let refuses_excess = H::CARRIES_CALLS && self.headers.contains_key(FORWARDED);
        // The server's own gateway has Channels on each thread, and limits them itself. If they counted, the number of
        // cores would decide how many streams are left for a tenant.
        let is_counted = !refuses_excess || router.connection.peer().is_some();
        let opened = self.into_parts(RequestCount::Any).and_then(|(mut call, requests)| {
            if !refuses_excess {
                call.traffic = None;
            }
            let (handler, link) = (new_handler(call), requests.link.clone());
            Ok(Exchange::new(router, link, order, is_counted, credentials, handler, Vec::new())?.reading(requests))
        });
        match opened {
            Ok(exchange) if refuses_excess => exchange.respond(),
            Ok(exchange) => exchange.with_limited_rates().respond(),
            Err(status) => status.into_http(),
        }
    }

    /// Handles one request with a stream of deliveries. `begin` adds the requests for the replica to [`Outgoing`], and
    /// returns the handler of the stream.
    pub(super) async fn subscribe<Q, H: StreamHandler>(
        self,
        begin: impl FnOnce(Call, Q, &mut Outgoing) -> Result<H, Refusal>,
    ) -> http::Response<Body>
    where
        Q: Name + Default + 'static,
    {
        let (router, credentials) = (self.router, self.stream_credentials(H::ENDS_WITH_TOKEN));
        let link = self.link.clone();
        let started = async {
            let (mut call, message) = self.receive().await?;
            let (traffic, mut outgoing) = (call.traffic.take(), Outgoing::new());
            let handler = begin(call, message, &mut outgoing)
                .map_err(|refusal| error::refused_with_options(&refusal, router.handles.published.header()))?;
            if let Some(traffic) = traffic {
                // The tenant's rates admit all requests or none, because the stream begins with all of them.
                let mut cost = Cost::default();
                outgoing.iter().for_each(|(_, request)| cost += Cost::of(&request.op));
                traffic.admit(cost).map_err(|refused| error::refused(&Refusal::of_request(refused)))?;
            }
            Ok::<_, Status>((handler, outgoing))
        };
        let opened = started.await.and_then(|(handler, outgoing)| {
            let is_counted = true;
            Exchange::new(router, link, Order::None, is_counted, credentials, handler, outgoing)
        });
        match opened {
            Ok(exchange) => exchange.respond(),
            Err(status) => status.into_http(),
        }
    }

    /// Returns the credentials on which a stream depends. `None` on a server without an auth file.
    pub(super) fn stream_credentials(&self, ends_with_token: bool) -> Option<Box<StreamCredentials>> {
        let authenticator = Arc::clone(self.router.authenticator.as_ref()?);
        Some(Box::new(StreamCredentials::new(authenticator, &self.credentials, &self.headers, ends_with_token)))
    }

    /// Returns the context of the call, and its requests.
    fn into_parts(mut self, request_count: RequestCount) -> Result<(Call, Requests), Status> {
        if self.headers.get(ENCODING).is_some_and(|encoding| encoding != "identity") {
            let detail = "compressed messages are not supported; use the encoding `identity`";
            let mut status = error::plain(&Error::new(Code::Unimplemented, detail));
            status.metadata_mut().insert("grpc-accept-encoding", MetadataValue::from_static("identity"));
            return Err(status);
        }
        let tenant = self.credentials.caller.tenant.as_ref();
        let traffic = tenant.map(|tenant| self.router.handles.traffic.of(tenant));
        let mut call = Call {
            caller: self.credentials.caller,
            token: self.credentials.token,
            traffic,
            origin: self.router.origin.clone(),
            cluster: self.router.handles.published.header().cluster,
            session: None,
            attached: SessionId::NONE,
            forwarded_for: None,
            deadline_ms: self.deadline_ms,
        };
        call.read_session(self.headers).map_err(|refusal| error::refused(&refusal))?;
        if let IncomingBody::Plain(body) = &mut self.body
            && request_count == RequestCount::Any
        {
            body.reset_on_drop();
        }
        Ok((call, Requests::new(self.body, self.router.config.message_bytes_max, self.link, request_count)))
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

fn converted<R>(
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
async fn replica_reply(
    handles: &Handles,
    call: &Call,
    parsed: Result<ParsedRequest, Refusal>,
) -> Result<(quorate_types::Reply, ReplyContext, Zxid, Idempotency), Status> {
    let span = parsed.as_ref().ok().and_then(ParsedRequest::span);
    let request = parsed
        .and_then(|parsed| call.build_request(parsed))
        .map_err(|refusal| error::refused_with_options(&refusal, handles.published.header()))?;
    let (context, idempotency, logged_op) =
        (ReplyContext::of(&request.op), Idempotency::of(&request), LoggedOp::of(&request.op));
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
