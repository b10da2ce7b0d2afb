//! Calls of gRPC's standard services: the health check, and whether a server reads tokens. The generated code lacks
//! their messages, so requests and responses are encoded bytes here.

use bytes::{Buf as _, BufMut as _, Bytes};
use futures_util::future::BoxFuture;
use http_body::Frame;
use http_body_util::BodyExt as _;
use quorate_proto::rpc::framing::without_malformed_details;
use quorate_proto::rpc::transport::HealthCheck;
use tonic::body::Body;
use tonic::client::Grpc;
use tonic::codec::{Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::http;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::Channel;
use tonic::{Code, Request, Response, Status};
use tower::ServiceExt as _;

use crate::{Client, Error};

/// Path of the health check, which needs no credentials.
const HEALTH_PATH: &str = "/grpc.health.v1.Health/Check";

/// An encoded `HealthCheckRequest` that is about the whole server: no field is set.
const HEALTH_REQUEST: &[u8] = &[];

/// The same with the `service` that stands for local reads.
const LOCAL_HEALTH_REQUEST: &[u8] = b"\x0a\x05local";

/// An encoded `HealthCheckResponse` whose field `status` is `SERVING`.
const SERVING: [u8; 2] = [1 << 3, 1];

impl Client {
    /// Whether the connected server accepts writes: it is in a quorum, has caught up, and has free disk space. Unlike
    /// [`Client::status`], this needs no permission.
    ///
    /// # Errors
    /// See [`Error`].
    pub async fn is_serving(&self) -> Result<bool, Error> {
        self.check_health(HealthCheck::Writes).await
    }

    /// Whether the connected server answers reads with [`crate::Consistency::Local`]. This needs no permission.
    ///
    /// # Errors
    /// See [`Error`]. Older servers do not know this check.
    pub async fn serves_local_reads(&self) -> Result<bool, Error> {
        self.check_health(HealthCheck::LocalReads).await
    }

    async fn check_health(&self, check: HealthCheck) -> Result<bool, Error> {
        let deadline = self.core.deadline(None);
        let connection = self.core.connection(deadline).await?;
        self.core.await_reply(deadline, &connection, connection.transport.check_health(check)).await
    }
}

/// Asks a server whether it serves these requests.
pub(crate) async fn check_health(channel: Channel, check: HealthCheck) -> Result<bool, Status> {
    let request = match check {
        HealthCheck::Writes => HEALTH_REQUEST,
        HealthCheck::LocalReads => LOCAL_HEALTH_REQUEST,
    };
    let response = call(channel, HEALTH_PATH, request).await?;
    Ok(**response.get_ref() == SERVING)
}

/// Whether the reply to a health check comes through a proxy. Proxies add the header `server`, a server does not.
pub(crate) async fn is_behind_proxy(channel: Channel) -> bool {
    call(channel, HEALTH_PATH, HEALTH_REQUEST).await.is_ok_and(|response| response.metadata().contains_key("server"))
}

/// Path of the RPC that describes the server's API. It needs no credentials.
const REFLECTION_PATH: &str = "/grpc.reflection.v1.ServerReflection/ServerReflectionInfo";

/// An encoded `ServerReflectionRequest`. Its `file_containing_symbol` is a field of the API that servers of the first
/// release lack.
const REFLECTION_REQUEST: &[u8] = b"\x22\x2aquorate.v1.WhoAmIResponse.token_expires_ms";

/// Checks that a server reads tokens. Servers of the first release ignore them. To them, all calls that a gateway makes
/// for its callers would be calls of the gateway itself. The error is a message for users.
pub(crate) async fn check_token_support(channel: Channel) -> Result<(), String> {
    match call(channel, REFLECTION_PATH, REFLECTION_REQUEST).await {
        Ok(_) => Ok(()),
        Err(status) => check_status(&status),
    }
}

fn check_status(status: &Status) -> Result<(), String> {
    match status.code() {
        Code::NotFound => Err("the server ignores tokens: update it".to_owned()),
        // All servers have this RPC, so a proxy has refused it. Then the check assumes that the server reads tokens.
        Code::Unimplemented => Ok(()),
        _ => Err(format!("cannot check whether the server reads tokens: {}", status.message())),
    }
}

/// Sends a request, and returns the first response.
/// The future is boxed, so that its code is not compiled again with each caller.
fn call(
    channel: Channel,
    path: &'static str,
    request: &'static [u8],
) -> BoxFuture<'static, Result<Response<Bytes>, Status>> {
    Box::pin(async move {
        let mut grpc = Grpc::new(channel.map_response(check_status_details));
        grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        let request = Request::new(Bytes::from_static(request));
        grpc.unary(request, PathAndQuery::from_static(path), RawCodec).await
    })
}

/// Keeps malformed details from tonic's client, in the headers and in the trailers.
fn check_status_details(response: http::Response<Body>) -> http::Response<Body> {
    let (mut head, body) = response.into_parts();
    head.headers = without_malformed_details(head.headers);
    let body = body.map_frame(|frame| match frame.into_trailers() {
        Ok(trailers) => Frame::trailers(without_malformed_details(trailers)),
        Err(data) => data,
    });
    http::Response::from_parts(head, Body::new(body))
}

/// Passes encoded messages on.
#[derive(Clone, Copy, Debug)]
struct RawCodec;

impl Codec for RawCodec {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = RawCodec;
    type Decoder = RawCodec;

    fn encoder(&mut self) -> RawCodec {
        RawCodec
    }

    fn decoder(&mut self) -> RawCodec {
        RawCodec
    }
}

impl Encoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, out: &mut EncodeBuf<'_>) -> Result<(), Status> {
        out.put(message);
        Ok(())
    }
}

impl Decoder for RawCodec {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, message: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(message.copy_to_bytes(message.remaining())))
    }
}

#[cfg(test)]
mod tests {
    use quorate_proto::v1;

    use super::*;

    #[test]
    fn request_names_a_field_of_the_api() {
        let (header, symbol) = REFLECTION_REQUEST.split_at(2);
        assert_eq!(usize::from(header[1]), symbol.len());
        let field = symbol.rsplit(|byte| *byte == b'.').next().expect("a name");
        assert!(v1::FILE_DESCRIPTOR_SET.windows(field.len()).any(|bytes| bytes == field));
    }

    #[test]
    fn only_a_server_without_the_field_ignores_tokens() {
        let check = |code| check_status(&Status::new(code, "cause"));
        assert!(check(Code::NotFound).is_err_and(|error| error.contains("update it")));
        assert!(check(Code::Unavailable).is_err_and(|error| error.ends_with(": cause")));
        assert_eq!(check(Code::Unimplemented), Ok(()));
    }
}
