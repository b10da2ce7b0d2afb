//! `NetworkTransport`: carries calls as gRPC over an HTTP/2 connection.
//!
//! A call keeps no buffers while it waits, because a gateway has many thousands of them.

use std::convert::Infallible;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, MaybeDone, maybe_done};
use futures_util::{FutureExt as _, StreamExt as _, stream};
use http_body::Frame;
use http_body_util::StreamBody;
use quorate_proto::rpc::framing::{Ending, Messages, status_in};
use quorate_proto::rpc::transport::{Call, HealthCheck, Outcome, Responses, Transport};
use quorate_proto::rpc::{Method, Response, SessionMethod};
use tonic::body::Body;
use tonic::codegen::http::{self, HeaderMap, HeaderValue, Version, header};
use tonic::transport::Channel;
use tonic::{Code, Status};
use tower::ServiceExt as _;

use super::receive_limiter::{ReceiveLimiter, SHARED_BYTES_MIN, UNADMITTED_BYTES_MAX};
use super::response_check::ResponseCheck;
use super::standard_services;

/// Maximum size of a decoded message. A page of children or data has at most 1 MiB, and a server puts several replies
/// into one message.
const MESSAGE_BYTES_MAX: usize = 64 * 1024 * 1024;

#[derive(Debug)]
pub(super) struct NetworkTransport {
    pub(super) channel: Channel,
    pub(super) response_check: ResponseCheck,
    pub(super) receive_limiter: Option<Arc<dyn ReceiveLimiter>>,
}

impl NetworkTransport {
    fn http_request(&self, call: Call) -> http::Request<Body> {
        let Call { method, metadata, timeout, mut requests } = call;
        // gRPC wants the headers that define a call before its metadata.
        let mut headers = HeaderMap::new();
        headers.insert(header::TE, HeaderValue::from_static("trailers"));
        if let Some(text) = timeout.and_then(timeout_text) {
            headers.insert("grpc-timeout", text);
        }
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
        if self.receive_limiter.is_some() {
            // So a server that evicts one client of the gateway does not close the connection of all.
            headers.insert("quorate-relayed", HeaderValue::from_static("1"));
        }
        headers.extend(metadata);
        let messages = stream::poll_fn(move |context| requests.poll_encoded(context));
        let frames = messages.map(|message| Ok::<_, Infallible>(Frame::data(message)));
        let mut request = http::Request::new(Body::new(StreamBody::new(frames)));
        *request.method_mut() = http::Method::POST;
        *request.uri_mut() = http::Uri::from_static(method.path());
        *request.version_mut() = Version::HTTP_2;
        *request.headers_mut() = headers;
        request
    }
}

impl Transport for NetworkTransport {
    fn call(&self, call: Call) -> Outcome<Box<dyn Responses>> {
        let method = call.method;
        let response_check = self.response_check.clone();
        let receive_limiter = self.receive_limiter.clone();
        let responding = self.channel.clone().oneshot(self.http_request(call));
        Box::pin(responding.map(move |response| {
            let response = response.map_err(|error| Status::from_error(error.into()))?;
            let messages = messages_of(response_check.convert(response))?;
            Ok(Box::new(NetworkResponses { method, messages, receive_limiter, admission: None }) as Box<dyn Responses>)
        }))
    }

    fn check_health(&self, check: HealthCheck) -> Outcome<bool> {
        Box::pin(standard_services::check_health(self.channel.clone(), check))
    }
}

/// The header has at most eight digits.
fn timeout_text(timeout: Duration) -> Option<HeaderValue> {
    let counts = [(timeout.as_micros(), 'u'), (timeout.as_millis(), 'm'), (timeout.as_secs().into(), 'S')];
    let (count, unit) = counts.into_iter().find(|(count, _)| *count < 100_000_000)?;
    HeaderValue::try_from(format!("{count}{unit}")).ok()
}

/// Fails with the status of a call that the server has refused in its headers.
fn messages_of(response: http::Response<Body>) -> Result<Messages<Body>, Status> {
    let ending = match status_in(response.headers()) {
        Some(status) if status.code() != Code::Ok => return Err(status),
        Some(_) => Ending::Body,
        None => Ending::Trailers,
    };
    Ok(Messages::new(response.into_body(), ending, MESSAGE_BYTES_MAX))
}

struct NetworkResponses {
    method: Method,
    messages: Messages<Body>,
    receive_limiter: Option<Arc<dyn ReceiveLimiter>>,
    /// Of the next message.
    admission: Option<MaybeDone<BoxFuture<'static, Box<dyn Send + Sync>>>>,
}

impl NetworkResponses {
    fn poll_encoded(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Bytes>, Status>> {
        let Some(length) = ready!(self.messages.poll_length(context))? else { return Poll::Ready(Ok(None)) };
        // A Channel answers many callers, so its large messages must not hold up the ones behind them.
        let may_wait = self.method != Method::Session(SessionMethod::Channel);
        if let Some(receive_limiter) = &self.receive_limiter
            && may_wait
            && length > UNADMITTED_BYTES_MAX
        {
            let admission = self.admission.get_or_insert_with(|| maybe_done(receive_limiter.admit(length)));
            ready!(Pin::new(admission).poll(context));
        }
        self.messages.poll_next(context)
    }

    fn decode(&self, encoded: Bytes) -> Result<Response, Status> {
        let may_have_large_value = encoded.len() >= SHARED_BYTES_MIN;
        let malformed = |error| Status::internal(format!("cannot decode the server's response: {error}"));
        let mut response = Response::decode(self.method, encoded).map_err(malformed)?;
        if let Some(receive_limiter) = &self.receive_limiter
            && may_have_large_value
        {
            receive_limiter.take_values(&mut response);
        }
        Ok(response)
    }
}

impl Responses for NetworkResponses {
    fn poll_response(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Response>, Status>> {
        let encoded = ready!(self.poll_encoded(context));
        let _admission = self.admission.take();
        Poll::Ready(encoded?.map(|encoded| self.decode(encoded)).transpose())
    }

    fn progress(&self) -> Option<usize> {
        let is_waiting = matches!(self.admission, Some(MaybeDone::Future(_)));
        (!is_waiting).then(|| self.messages.begun_bytes())
    }
}
