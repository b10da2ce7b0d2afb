//! `Deadline`: when the timeout of a call has passed, the call ends with DEADLINE_EXCEEDED, even if its response has
//! started. On the network, a status can only follow a whole message, so within a message the stream is reset instead.

use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use futures_util::FutureExt as _;
use http::{HeaderMap, HeaderName, HeaderValue};
use http_body::Frame;
use quorate_proto::rpc::Method;
use quorate_proto::rpc::framing::PREFIX_BYTES;
use quorate_types::{Code, Error};
use tokio::time::Sleep;
use tonic::Status;
use tonic::body::Body;

use super::convert::Refusal;
use super::error::{self, Idempotency};

const TIMEOUT: HeaderName = HeaderName::from_static("grpc-timeout");

/// Returns the value of `grpc-timeout`.
pub(super) fn timeout_of(headers: &HeaderMap) -> Result<Option<Duration>, Refusal> {
    headers.get(TIMEOUT).map(parse).transpose()
}

/// Parses at most eight digits and a unit (gRPC over HTTP/2, "Timeout").
fn parse(value: &HeaderValue) -> Result<Duration, Refusal> {
    let refusal =
        || Refusal::bad("grpc-timeout", format!("{value:?} is not 1 to 8 digits and a unit (H, M, S, m, u or n)"));
    let text = value.to_str().map_err(|_| refusal())?;
    let (digits, unit) = text.split_at_checked(text.len().saturating_sub(1)).ok_or_else(refusal)?;
    if digits.len() > 8 || !digits.bytes().all(|digit| digit.is_ascii_digit()) {
        return Err(refusal());
    }
    let count: u64 = digits.parse().map_err(|_| refusal())?;
    match unit {
        "H" => Ok(Duration::from_secs(count * 3_600)),
        "M" => Ok(Duration::from_secs(count * 60)),
        "S" => Ok(Duration::from_secs(count)),
        "m" => Ok(Duration::from_millis(count)),
        "u" => Ok(Duration::from_micros(count)),
        "n" => Ok(Duration::from_nanos(count)),
        _ => Err(refusal()),
    }
}

pub(super) struct Deadline {
    sleep: Pin<Box<Sleep>>,
    idempotency: Idempotency,
}

impl Deadline {
    /// `method` is `None` for gRPC's standard services, which only read.
    pub(super) fn new(timeout: Duration, method: Option<Method>) -> Deadline {
        let idempotency = method.map_or(Idempotency::Read, Idempotency::of_method);
        Deadline { sleep: Box::pin(tokio::time::sleep(timeout)), idempotency }
    }

    /// Returns the status of the call once the deadline has passed.
    pub(super) fn poll_passed(&mut self, cx: &mut Context<'_>) -> Poll<Status> {
        self.sleep.as_mut().poll(cx).map(|()| deadline_exceeded(self.idempotency))
    }

    /// Runs `call` until the deadline.
    pub(super) fn limit<F: Future + Unpin>(&mut self, mut call: F) -> impl Future<Output = Result<F::Output, Status>> {
        poll_fn(move |cx| match call.poll_unpin(cx) {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending => self.poll_passed(cx).map(Err),
        })
    }

    /// Runs `call` until the deadline, including the body of its response.
    pub(super) async fn limit_response(
        mut self,
        call: impl Future<Output = http::Response<Body>> + Unpin,
    ) -> http::Response<Body> {
        let response = self.limit(call).await.unwrap_or_else(Status::into_http);
        if http_body::Body::is_end_stream(response.body()) {
            return response;
        }
        response.map(|body| Body::new(BodyWithDeadline { body: Some(body), deadline: self, unsent_bytes: 0 }))
    }
}

fn deadline_exceeded(idempotency: Idempotency) -> Status {
    let detail = match idempotency {
        Idempotency::Read => "the deadline has passed",
        Idempotency::RepeatableWrite | Idempotency::Write => "the deadline has passed; the write may have been applied",
    };
    error::unanswered(&Error::new(Code::DeadlineExceeded, detail).with_maybe_applied(true), idempotency)
}

/// A response body that ends with DEADLINE_EXCEEDED when the deadline passes.
struct BodyWithDeadline {
    /// `None` after the deadline.
    body: Option<Body>,
    deadline: Deadline,
    /// The rest of the message that has begun.
    unsent_bytes: usize,
}

impl BodyWithDeadline {
    /// Follows the messages in the data that goes out. No body splits the prefix of a message.
    fn note_sent(&mut self, mut data: &[u8]) {
        while data.len() > self.unsent_bytes {
            let (mut prefix, rest) = data[self.unsent_bytes..].split_at(PREFIX_BYTES);
            let _is_compressed = prefix.get_u8();
            self.unsent_bytes = prefix.get_u32() as usize;
            data = rest;
        }
        self.unsent_bytes -= data.len();
    }

    /// Returns the trailers, or an error by which hyper resets the stream, or closes a connection of HTTP/1.
    fn end_at_deadline(&mut self, mut status: Status) -> Result<Frame<Bytes>, Status> {
        // Dropping the body cancels the call.
        self.body = None;
        if self.unsent_bytes > 0 {
            // Clients take this code for their deadline, and the default code for a fault of the server.
            status.set_source(Arc::new(h2::Error::from(h2::Reason::CANCEL)));
            return Err(status);
        }
        let mut trailers = HeaderMap::new();
        status.add_header(&mut trailers)?;
        Ok(Frame::trailers(trailers))
    }
}

impl http_body::Body for BodyWithDeadline {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        // Polled before the body, because the body may always have data ready.
        if !self.is_end_stream()
            && let Poll::Ready(status) = self.deadline.poll_passed(cx)
        {
            return Poll::Ready(Some(self.end_at_deadline(status)));
        }
        let Some(body) = &mut self.body else { return Poll::Ready(None) };
        let frame = ready!(Pin::new(body).poll_frame(cx));
        if let Some(Ok(frame)) = &frame
            && let Some(data) = frame.data_ref()
        {
            self.note_sent(data);
        }
        Poll::Ready(frame)
    }

    fn is_end_stream(&self) -> bool {
        self.body.as_ref().is_none_or(http_body::Body::is_end_stream)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{StreamExt as _, future, stream};
    use http_body_util::{BodyExt, StreamBody};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn response_ends_at_its_deadline_with_a_status_only_between_messages() {
        // Two messages in one piece, and one in three pieces.
        let pieces: [&[u8]; 4] = [b"\0\0\0\0\0\0\0\0\0\x01a", b"\0\0\0\0\x02", b"b", b"c"];
        for (sent, is_between_messages) in [true, true, false, false, true].into_iter().enumerate() {
            let frames = stream::iter(pieces).cycle().map(|piece| Ok::<_, Status>(Frame::data(Bytes::from(piece))));
            let call = future::ready(http::Response::new(Body::new(StreamBody::new(frames))));
            let mut body = Deadline::new(Duration::from_secs(1), None).limit_response(call).await.into_body();
            for _ in 0..sent {
                assert!(body.frame().await.unwrap().unwrap().is_data());
            }
            tokio::time::sleep(Duration::from_secs(2)).await;
            match body.frame().await.unwrap() {
                Ok(last) if is_between_messages => assert_eq!(last.trailers_ref().unwrap()["grpc-status"], "4"),
                last => assert_eq!((last.is_err(), is_between_messages), (true, false), "after {sent} pieces"),
            }
            assert!(body.frame().await.is_none());
        }
    }

    #[test]
    fn parses_grpc_timeouts() {
        let check = |text: &str, expected: Option<Duration>| {
            assert_eq!(parse(&HeaderValue::from_str(text).unwrap()).ok(), expected, "{text:?}");
        };
        check("1H", Some(Duration::from_secs(3_600)));
        check("2M", Some(Duration::from_secs(120)));
        check("99999999S", Some(Duration::from_secs(99_999_999)));
        check("250m", Some(Duration::from_millis(250)));
        check("0m", Some(Duration::ZERO));
        check("7u", Some(Duration::from_micros(7)));
        check("7n", Some(Duration::from_nanos(7)));
        check("100000000m", None);
        check("1s", None);
        check("m", None);
        check("", None);
        check("+1m", None);
        check("1", None);
    }
}
