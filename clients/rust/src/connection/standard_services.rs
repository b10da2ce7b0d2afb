//! Calls of gRPC's standard service for health checks. The generated code lacks its messages, so requests and responses
//! are encoded bytes here.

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
use tonic::{Request, Response, Status};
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
    /// See [`Error`].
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
    let response = call(channel, request).await?;
    Ok(**response.get_ref() == SERVING)
}

/// Whether the reply to a health check comes through a proxy. Proxies add the header `server`, a server does not.
pub(crate) async fn is_behind_proxy(channel: Channel) -> bool {
    call(channel, HEALTH_REQUEST).await.is_ok_and(|response| response.metadata().contains_key("server"))
}

/// Sends a request, and returns the first response.
/// The future is boxed, so that its code is not compiled again with each caller.
fn call(channel: Channel, request: &'static [u8]) -> BoxFuture<'static, Result<Response<Bytes>, Status>> {
    Box::pin(async move {
        let mut grpc = Grpc::new(channel.map_response(check_status_details));
        grpc.ready().await.map_err(|error| Status::unavailable(error.to_string()))?;
        let request = Request::new(Bytes::from_static(request));
        grpc.unary(request, PathAndQuery::from_static(HEALTH_PATH), RawCodec).await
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
