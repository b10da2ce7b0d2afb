//! Enforces the deadline of a call: when its `grpc-timeout` has passed, the call ends with DEADLINE_EXCEEDED, even if
//! its response has started. A status can only follow a whole message, so within a message the stream is reset instead.

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf as _, Bytes};
use futures_util::future::{self, Either};
use http::{HeaderMap, HeaderName, HeaderValue};
use http_body::Frame;
use quorate_proto::framing::PREFIX_BYTES;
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

/// Returns the effect of repeating a call whose deadline has passed.
pub(super) fn idempotency_of(path: &str) -> Idempotency {
    match path {
        "/quorate.v1.ZnodeService/Create"
        | "/quorate.v1.ZnodeService/SetData"
        | "/quorate.v1.ZnodeService/Delete"
        | "/quorate.v1.ZnodeService/SetAcl"
        | "/quorate.v1.ZnodeService/Multi"
        | "/quorate.v1.SessionService/Channel"
        | "/quorate.v1.ClusterService/Reconfigure"
        | "/quorate.v1.ClusterService/Restore"
        | "/quorate.v1.TakeoverService/TakeOver"
        | "/quorate.v1.TakeoverService/ReturnToZooKeeper"
        | "/quorate.v1.TakeoverService/EndTakeover"
        | "/quorate.v1.TenantService/CreateTenant"
        | "/quorate.v1.TenantService/UpdateTenant"
        | "/quorate.v1.TenantService/DeleteTenant"
        | "/quorate.v1.TenantService/RevokeTokens" => Idempotency::Write,
        "/quorate.v1.SessionService/Open"
        | "/quorate.v1.SessionService/Close"
        | "/quorate.v1.LockService/Acquire"
        | "/quorate.v1.LockService/Release"
        | "/quorate.v1.SessionService/EndSession" => Idempotency::RepeatableWrite,
        _ => Idempotency::Read,
    }
}

/// Runs `call` for at most `timeout`, including the body of its response.
pub(super) async fn enforce(
    timeout: Duration,
    idempotency: Idempotency,
    call: impl Future<Output = http::Response<Body>> + Unpin,
) -> http::Response<Body> {
    let sleep = Box::pin(tokio::time::sleep(timeout));
    match future::select(call, sleep).await {
        Either::Left((response, sleep)) => response.map(|body| {
            if http_body::Body::is_end_stream(&body) {
                body
            } else {
                Body::new(BodyWithDeadline { body: Some(body), sleep, idempotency, unsent_bytes: 0 })
            }
        }),
        Either::Right(((), _)) => deadline_exceeded(idempotency).into_http(),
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
    sleep: Pin<Box<Sleep>>,
    idempotency: Idempotency,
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
    fn end_at_deadline(&mut self) -> Result<Frame<Bytes>, Status> {
        // Dropping the body cancels the call.
        self.body = None;
        let mut status = deadline_exceeded(self.idempotency);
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
        if !self.is_end_stream() && self.sleep.as_mut().poll(cx).is_ready() {
            return Poll::Ready(Some(self.end_at_deadline()));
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
    use futures_util::{StreamExt as _, stream};
    use http_body_util::{BodyExt, StreamBody};
    use prost::Message;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn response_ends_at_its_deadline_with_a_status_only_between_messages() {
        // Two messages in one piece, and one in three pieces.
        let pieces: [&[u8]; 4] = [b"\0\0\0\0\0\0\0\0\0\x01a", b"\0\0\0\0\x02", b"b", b"c"];
        for (sent, is_between_messages) in [true, true, false, false, true].into_iter().enumerate() {
            let frames = stream::iter(pieces).cycle().map(|piece| Ok::<_, Status>(Frame::data(Bytes::from(piece))));
            let call = future::ready(http::Response::new(Body::new(StreamBody::new(frames))));
            let mut body = enforce(Duration::from_secs(1), Idempotency::Read, call).await.into_body();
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
    fn classifies_every_method() {
        let files = prost_types::FileDescriptorSet::decode(quorate_proto::v1::FILE_DESCRIPTOR_SET).unwrap().file;
        let services = files.iter().flat_map(|file| file.service.iter().map(move |service| (file.package(), service)));
        let paths = services.flat_map(|(package, service)| {
            service.method.iter().map(move |method| format!("/{package}.{}/{}", service.name(), method.name()))
        });
        let (writes, reads): (Vec<_>, Vec<_>) = paths
            .filter(|path| path.starts_with("/quorate.v1"))
            .partition(|path| idempotency_of(path) != Idempotency::Read);
        assert_eq!(writes.len(), 20, "{writes:?}");
        assert_eq!(reads.len(), 34, "a method was added: classify it in `idempotency_of`: {reads:?}");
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
