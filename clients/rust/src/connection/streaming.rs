//! Calls that keep no buffers while they wait. A gateway has many thousands of them. A server in this process gets and
//! returns their messages without an encoding.

use std::convert::Infallible;
use std::fmt;
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, MaybeDone, maybe_done};
use futures_util::{FutureExt as _, Stream, StreamExt as _, TryFutureExt as _, stream};
use http_body::Frame;
use http_body_util::StreamBody;
use prost::Message;
use quorate_proto::framing::{self, Ending, Messages};
use quorate_proto::handover::Handover;
use tonic::body::Body;
use tonic::codegen::http::{Request, Version, header};
use tonic::{Code, Status};
use tower::ServiceExt as _;

use super::MESSAGE_BYTES_MAX;
use super::authorized_channel::AuthorizedChannel;
use super::intake::{Intake, SHARED_BYTES_MIN, UNADMITTED_BYTES_MAX};

pub(crate) struct Responses {
    messages: Messages<Body>,
    handover: Option<Handover>,
    intake: Option<Arc<dyn Intake>>,
    waits_for_intake: bool,
    /// Of the next message.
    admission: Option<MaybeDone<BoxFuture<'static, Box<dyn Send + Sync>>>>,
}

pub(crate) trait IntoFrame {
    /// Returns what the body of a call has for this request.
    fn into_frame(self, handover: Option<&Handover>) -> Bytes;
}

impl<M: Message + 'static> IntoFrame for M {
    fn into_frame(self, handover: Option<&Handover>) -> Bytes {
        match handover {
            Some(handover) => handover.put(self),
            None => framing::encode(&self),
        }
    }
}

/// Starts the RPC at `path`.
pub(crate) fn open<S: Stream<Item: IntoFrame> + Send + 'static>(
    channel: AuthorizedChannel,
    path: &str,
    timeout: Option<Duration>,
    requests: S,
) -> BoxFuture<'static, Result<Responses, Status>> {
    let handover = channel.is_in_process().then(Handover::default);
    let of_requests = handover.clone();
    let frames = requests.map(move |it| Ok::<_, Infallible>(Frame::data(it.into_frame(of_requests.as_ref()))));
    send(channel, path, timeout, Body::new(StreamBody::new(frames)), handover)
}

/// Makes a call with one request and one response.
pub(crate) fn unary<Q: Message + 'static, R: Message + Default + 'static>(
    channel: AuthorizedChannel,
    path: &str,
    timeout: Duration,
    request: Q,
) -> impl Future<Output = Result<R, Status>> + use<Q, R> {
    open(channel, path, Some(timeout), stream::iter([request])).and_then(Responses::single)
}

fn send(
    channel: AuthorizedChannel,
    path: &str,
    timeout: Option<Duration>,
    body: Body,
    handover: Option<Handover>,
) -> BoxFuture<'static, Result<Responses, Status>> {
    let request = Request::post(path).version(Version::HTTP_2).header(header::TE, "trailers");
    let request = timeout.and_then(timeout_text).into_iter().fold(request, |it, text| it.header("grpc-timeout", text));
    let request = handover.clone().into_iter().fold(request, |request, handover| request.extension(handover));
    let request = request.header(header::CONTENT_TYPE, "application/grpc").body(body).expect("the path is valid");
    let intake = channel.intake.clone();
    Box::pin(channel.oneshot(request).map(|response| {
        let response = response.map_err(|error| Status::from_error(error.into()))?;
        let ending = match Status::from_header_map(response.headers()) {
            Some(status) if status.code() != Code::Ok => return Err(status),
            Some(_) => Ending::Body,
            None => Ending::Trailers,
        };
        let messages = Messages::new(response.into_body(), ending, MESSAGE_BYTES_MAX);
        Ok(Responses { messages, handover, intake, waits_for_intake: true, admission: None })
    }))
}

/// The header has at most eight digits.
fn timeout_text(timeout: Duration) -> Option<String> {
    let counts = [(timeout.as_micros(), 'u'), (timeout.as_millis(), 'm'), (timeout.as_secs().into(), 'S')];
    counts.into_iter().find(|(count, _)| *count < 100_000_000).map(|(count, unit)| format!("{count}{unit}"))
}

impl Responses {
    /// For a stream whose large messages must not hold up the ones behind them.
    pub(crate) fn without_waiting(self) -> Responses {
        Responses { waits_for_intake: false, ..self }
    }

    /// What has arrived of the next message; `None` while the intake lets it wait.
    pub(crate) fn progress(&self) -> Option<usize> {
        (!matches!(self.admission, Some(MaybeDone::Future(_)))).then(|| self.messages.begun_bytes())
    }

    /// Whether the server has sent more of the message since this [`Responses::progress`], or had to wait for us.
    pub(crate) fn is_arriving_since(&self, progress: Option<usize>) -> bool {
        progress.is_none() || progress != self.progress()
    }

    /// Receives the only message of a call, and its status.
    pub(crate) async fn single<M: Message + Default + 'static>(mut self) -> Result<M, Status> {
        let response = self.message().await?.ok_or_else(|| Status::internal("the response has no message"))?;
        self.message::<()>().await?;
        Ok(response)
    }

    /// Returns `None` after the last message.
    pub(crate) async fn message<M: Message + Default + 'static>(&mut self) -> Result<Option<M>, Status> {
        poll_fn(|context| self.poll_message(context)).await
    }

    pub(crate) fn poll_message<M: Message + Default + 'static>(
        &mut self,
        context: &mut Context<'_>,
    ) -> Poll<Result<Option<M>, Status>> {
        let encoded = ready!(self.poll_encoded(context));
        let _admission = self.admission.take();
        Poll::Ready(encoded?.map(|encoded| self.decode(encoded)).transpose())
    }

    fn poll_encoded(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Bytes>, Status>> {
        let Some(length) = ready!(self.messages.poll_length(context))? else { return Poll::Ready(Ok(None)) };
        if let Some(intake) = self.intake.as_ref().filter(|_| self.waits_for_intake && length > UNADMITTED_BYTES_MAX) {
            ready!(Pin::new(self.admission.get_or_insert_with(|| maybe_done(intake.admit(length)))).poll(context));
        }
        self.messages.poll_next(context)
    }

    fn decode<M: Message + Default + 'static>(&self, encoded: Bytes) -> Result<M, Status> {
        if let Some(handover) = &self.handover {
            return handover.take();
        }
        let intake = self.intake.as_ref().filter(|_| encoded.len() >= SHARED_BYTES_MIN);
        let malformed = |error| Status::internal(format!("cannot decode the server's response: {error}"));
        let mut message = M::decode(encoded).map_err(malformed)?;
        intake.into_iter().for_each(|intake| intake.take_values(&mut message));
        Ok(message)
    }
}

impl fmt::Debug for Responses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Responses").finish_non_exhaustive()
    }
}
