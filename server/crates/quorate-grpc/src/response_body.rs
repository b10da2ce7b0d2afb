//! `ResponseBody`: the messages of a call over the network, and its status. A large message is encoded when it has
//! a reservation, and goes out in chunks.

use std::collections::VecDeque;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::Bytes;
use futures_util::stream::{self, BoxStream};
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use http::header::{CONTENT_TYPE, HeaderMap, HeaderValue};
use http_body::Frame;
use prost::Message;
use quorate_net::flow::{Account, CHUNK_BYTES, Direction, PendingReservation, Reservation, TRANSFER_BYTES, Transfer};
use quorate_proto::rpc::{self, framing};
use tonic::Status;
use tonic::body::Body;

use super::responses::{Answer, Outbound, Responses};
use super::{parts, stream_task};

/// Pause of a stream whose reservation was refused.
const RETRY_PAUSE: Duration = Duration::from_millis(100);

const STATUS_OK: HeaderValue = HeaderValue::from_static("0");

/// A response for the network.
pub(super) enum Encoded {
    /// With its prefix.
    Whole(Bytes),
    Large(Box<LargeMessage>),
}

pub(super) struct LargeMessage {
    account: Account,
    reservation_bytes: usize,
    reservation: Option<Reservation>,
    encode: Box<dyn FnOnce() -> VecDeque<Bytes> + Send>,
}

impl LargeMessage {
    /// `bytes` is the encoded length. The large values need no reservation, because the tree has them anyway.
    pub(super) fn sharing_values(account: Account, mut message: rpc::Response, bytes: usize) -> LargeMessage {
        let reservation_bytes = bytes - parts::shared_bytes(&mut message) + TRANSFER_BYTES;
        LargeMessage { account, reservation_bytes, reservation: None, encode: Box::new(|| parts::encode(message)) }
    }

    pub(super) fn copied(account: Account, message: impl Message + 'static, bytes: usize) -> LargeMessage {
        let encode = Box::new(move || [framing::encode(&message)].into());
        LargeMessage { account, reservation_bytes: bytes + TRANSFER_BYTES, reservation: None, encode }
    }

    pub(super) fn reserve(&self) -> PendingReservation {
        self.account.reserve(Direction::Outbound, self.reservation_bytes, 0)
    }

    pub(super) fn set_reservation(&mut self, reservation: Reservation) {
        self.reservation.insert(reservation).resize(self.reservation_bytes);
    }

    /// Counts the message in the pool, even if that exceeds the budget.
    pub(super) fn charge_unless_reserved(&mut self) {
        if self.reservation.is_none() {
            self.reservation = Some(self.account.charge(Direction::Outbound, self.reservation_bytes));
        }
    }

    async fn into_chunks(mut self: Box<Self>) -> impl Stream<Item = Bytes> {
        let reservation = loop {
            if let Some(reservation) = self.reservation.take() {
                break reservation;
            }
            match self.account.reserve_transfer(self.reservation_bytes).await {
                Ok(reservation) => break reservation,
                Err(_) => tokio::time::sleep(RETRY_PAUSE).await,
            }
        };
        let mut transfer = Transfer::new(&self.account);
        let mut parts = (self.encode)();
        transfer.begin(reservation, parts.iter().map(Bytes::len).sum());
        stream::poll_fn(move |cx| {
            ready!(transfer.poll_ready(cx));
            let chunk = match parts.front_mut() {
                Some(part) if part.len() > CHUNK_BYTES => Some(part.split_to(CHUNK_BYTES)),
                _ => parts.pop_front(),
            };
            Poll::Ready(chunk.map(|chunk| stream_task::track(transfer.track(chunk))))
        })
    }
}

struct ResponseBody {
    /// `None` after the status.
    messages: Option<Responses>,
    /// The rest of a large message.
    chunks: Option<BoxStream<'static, Bytes>>,
}

pub(super) fn into_http(answer: Answer) -> http::Response<Body> {
    let messages = match answer {
        Ok(messages) => messages,
        Err(status) => return status.into_http(),
    };
    let mut response = http::Response::new(Body::new(ResponseBody { messages: Some(messages), chunks: None }));
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    response
}

impl http_body::Body for ResponseBody {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        let Some(messages) = &mut this.messages else { return Poll::Ready(None) };
        let frame = loop {
            if let Some(chunks) = &mut this.chunks {
                messages.poll_meanwhile(cx);
                match ready!(chunks.poll_next_unpin(cx)) {
                    Some(chunk) => break Ok(Frame::data(chunk)),
                    None => this.chunks = None,
                }
            }
            match ready!(messages.poll_next(cx)) {
                Some(Ok(Outbound::Network(Encoded::Whole(message)))) => break Ok(Frame::data(message)),
                Some(Ok(Outbound::Network(Encoded::Large(message)))) => {
                    this.chunks = Some(message.into_chunks().flatten_stream().boxed());
                }
                Some(Ok(Outbound::Local(_))) => {
                    unreachable!("the link of a call over the network encodes its responses")
                }
                Some(Err(status)) => {
                    this.messages = None;
                    let mut trailers = HeaderMap::new();
                    break status.add_header(&mut trailers).map(|()| Frame::trailers(trailers));
                }
                None => {
                    this.messages = None;
                    break Ok(Frame::trailers(HeaderMap::from_iter([(Status::GRPC_STATUS, STATUS_OK)])));
                }
            }
        };
        Poll::Ready(Some(frame))
    }

    fn is_end_stream(&self) -> bool {
        self.messages.is_none()
    }
}
