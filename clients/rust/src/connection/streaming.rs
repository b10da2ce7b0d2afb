//! Calls that keep no buffers while they wait. A gateway has many thousands of them.

use std::convert::Infallible;
use std::future::poll_fn;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use http_body::Frame;
use http_body_util::StreamBody;
use quorate_proto::framing::Messages;
use tonic::body::Body;
use tonic::codegen::http::{Request, Version, header};
use tonic::{Code, Status};
use tower::ServiceExt as _;

use super::MESSAGE_BYTES_MAX;
use super::authorized_channel::AuthorizedChannel;

#[derive(Debug)]
pub(crate) struct Responses(Messages<Body>);

/// Starts the RPC at `path`. The requests must have their prefixes.
pub(crate) fn open(
    channel: AuthorizedChannel,
    path: &'static str,
    timeout: Option<Duration>,
    requests: impl Stream<Item = Bytes> + Send + 'static,
) -> impl Future<Output = Result<Responses, Status>> {
    let body = Body::new(StreamBody::new(requests.map(|bytes| Ok::<_, Infallible>(Frame::data(bytes)))));
    let request = Request::post(path).version(Version::HTTP_2).header(header::TE, "trailers");
    // The header has at most eight digits.
    let timeout = timeout.map(|timeout| timeout.as_millis()).filter(|ms| *ms < 100_000_000);
    let request = timeout.into_iter().fold(request, |request, ms| request.header("grpc-timeout", format!("{ms}m")));
    let request = request.header(header::CONTENT_TYPE, "application/grpc").body(body).expect("the path is valid");
    channel.oneshot(request).map(|response| {
        let response = response.map_err(|error| Status::from_error(error.into()))?;
        match Status::from_header_map(response.headers()).filter(|status| status.code() != Code::Ok) {
            Some(status) => Err(status),
            None => Ok(Responses(Messages::new(response.into_body(), MESSAGE_BYTES_MAX))),
        }
    })
}

impl Responses {
    /// Returns `None` after the last message.
    pub(crate) async fn message<M: prost::Message + Default>(&mut self) -> Result<Option<M>, Status> {
        let decoded = poll_fn(|context| self.0.poll_next(context)).await?.map(M::decode).transpose();
        decoded.map_err(|error| Status::internal(format!("cannot decode the server's response: {error}")))
    }
}
