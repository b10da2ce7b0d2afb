//! A call that arrives over the network: its HTTP request becomes a method, metadata and a deadline for the router.
//! gRPC's standard services are served here, too.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::{Either, ready};
use http::Version;
use http::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use http_body::Frame;
use quorate_proto::rpc::{Method, MethodKind};
use quorate_types::{Code, Error};
use tonic::body::Body;

use super::deadline::{self, Deadline};
use super::drain_on_drop::DrainOnDrop;
use super::incoming_call::Inbound;
use super::link::NetworkLink;
use super::route::Router;
use super::{error, health, response_body, stream_task, web};

/// The metadata by which a separate gateway says that it reads a response at the pace of its own client.
pub(super) static RELAYED: HeaderName = HeaderName::from_static("quorate-relayed");

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// This and [`call`] are not `async`, so that the request is not kept and copied once more for each of them.
pub(super) fn serve(
    router: &Router,
    request: http::Request<DrainOnDrop>,
) -> impl Future<Output = http::Response<Body>> {
    if is_plain_grpc(&request) {
        return Either::Left(call(router, request.map(IncomingBody::Plain)));
    }
    // Boxed, so that the rare gRPC-Web calls do not enlarge the future of every call.
    Either::Right(Box::pin(web::serve(router, request)))
}

/// Serves a request whose body has the framing of gRPC.
pub(super) fn call(
    router: &Router,
    request: http::Request<IncomingBody>,
) -> impl Future<Output = http::Response<Body>> {
    let timeout = match deadline::timeout_of(request.headers()) {
        Ok(timeout) => timeout,
        Err(refusal) => return Either::Left(ready(error::refused(&refusal).into_http())),
    };
    let method = Method::from_path(request.uri().path());
    let responding = match method {
        Some(method) => Either::Left(call_method(router, method, timeout, request)),
        None => Either::Right(Box::pin(call_other(router, request))),
    };
    Either::Right(match timeout {
        None => Either::Left(responding),
        Some(timeout) => Either::Right(Deadline::new(timeout, method).limit_response(responding)),
    })
}

fn call_method(
    router: &Router,
    method: Method,
    timeout: Option<Duration>,
    request: http::Request<IncomingBody>,
) -> impl Future<Output = http::Response<Body>> + Unpin {
    let (parts, body) = request.into_parts();
    let mut link = NetworkLink::new(Arc::clone(&router.network));
    if parts.headers.contains_key(&RELAYED) {
        let is_relayed = stream_task::relay(&router.connection);
        link.reads_ahead = is_relayed && method.kind() == MethodKind::Download;
    }
    router.start(method, parts.headers, timeout, Inbound::Network(link, body)).map(response_body::into_http)
}

/// Serves a path that is no method of Quorate's API.
async fn call_other(router: &Router, request: http::Request<IncomingBody>) -> http::Response<Body> {
    let (parts, body) = request.into_parts();
    let path = parts.uri.path();
    let service = path.strip_prefix('/').and_then(|path| path.split_once('/')).map_or("", |(service, _)| service);
    match service {
        // Open to all callers, for load balancers and tools.
        "grpc.health.v1.Health" => health::serve(router, http::Request::from_parts(parts, body)).await,
        "grpc.reflection.v1.ServerReflection" => router.reflection.v1(http::Request::from_parts(parts, body)).await,
        "grpc.reflection.v1alpha.ServerReflection" => {
            router.reflection.v1alpha(http::Request::from_parts(parts, body)).await
        }
        _ if service.starts_with("quorate.") => match router.authenticate(&parts.headers).await {
            Ok(_) => unknown_method(path),
            Err(refused) => refused.into_http(),
        },
        // The default health check of AWS's load balancers expects this answer, and has no token.
        _ => unknown_method(path),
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
    request.method() == http::Method::POST && request.version() == Version::HTTP_2 && is_protobuf(content_type)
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
    /// Decoded from gRPC-Web.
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
