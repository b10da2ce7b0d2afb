//! `ResponseBody`: the messages of a call and its status. A large message is encoded when it has room, and goes out in
//! pieces.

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
use quorate_net::flow::{Account, Claiming, Direction, PIECE_BYTES, Room, TRANSFER_BYTES, Transfer};
use tonic::Status;
use tonic::body::Body;

use super::{parts, stream_task};

/// Pause of a stream whose claim was refused.
const CLAIM_PAUSE: Duration = Duration::from_millis(100);

const STATUS_OK: HeaderValue = HeaderValue::from_static("0");

pub(super) enum Outbound {
    /// With its prefix.
    Whole(Bytes),
    Large(Box<LargeMessage>),
}

pub(super) struct LargeMessage {
    account: Account,
    room_bytes: usize,
    room: Option<Room>,
    encode: Box<dyn FnOnce() -> VecDeque<Bytes> + Send>,
}

impl LargeMessage {
    pub(super) fn new(account: Account, mut message: impl Message + 'static, bytes: usize) -> LargeMessage {
        let room_bytes = bytes - parts::shared_bytes(&mut message) + TRANSFER_BYTES;
        LargeMessage { account, room_bytes, room: None, encode: Box::new(|| parts::encode(message)) }
    }

    pub(super) fn claim(&self) -> Claiming {
        self.account.claim(Direction::Leaving, self.room_bytes, 0)
    }

    pub(super) fn set_room(&mut self, room: Room) {
        self.room.insert(room).resize(self.room_bytes);
    }

    async fn into_pieces(mut self: Box<Self>) -> impl Stream<Item = Bytes> {
        let room = loop {
            if let Some(room) = self.room.take() {
                break room;
            }
            match self.account.claim_transfer(self.room_bytes).await {
                Ok(room) => break room,
                Err(_) => tokio::time::sleep(CLAIM_PAUSE).await,
            }
        };
        let (mut transfer, mut parts) = (Transfer::new(&self.account), (self.encode)());
        transfer.begin(room, parts.iter().map(Bytes::len).sum());
        stream::poll_fn(move |cx| {
            ready!(transfer.poll_ready(cx));
            let piece = match parts.front_mut() {
                Some(part) if part.len() > PIECE_BYTES => Some(part.split_to(PIECE_BYTES)),
                _ => parts.pop_front(),
            };
            Poll::Ready(piece.map(|piece| stream_task::track(transfer.lend(piece))))
        })
    }
}

struct ResponseBody<S> {
    /// `None` after the status.
    messages: Option<S>,
    meanwhile: fn(&mut S, &mut Context<'_>),
    /// The rest of a large message.
    pieces: Option<BoxStream<'static, Bytes>>,
}

/// `meanwhile` is polled instead of `messages` while a large one waits or goes out.
pub(super) fn respond<S: Stream<Item = Result<Outbound, Status>> + Unpin + Send + 'static>(
    messages: S,
    meanwhile: fn(&mut S, &mut Context<'_>),
) -> http::Response<Body> {
    let mut response =
        http::Response::new(Body::new(ResponseBody { messages: Some(messages), meanwhile, pieces: None }));
    response.headers_mut().insert(CONTENT_TYPE, HeaderValue::from_static("application/grpc"));
    response
}

/// A single response does not wait here, where it would hold its memory uncounted. A read has waited before.
pub(super) fn respond_once(mut response: Result<Outbound, Status>) -> http::Response<Body> {
    if let Ok(Outbound::Large(large)) = &mut response {
        large.room.get_or_insert_with(|| large.account.charge(Direction::Leaving, large.room_bytes));
    }
    response.map_or_else(Status::into_http, |message| respond(stream::iter([message]).map(Ok), |_, _| {}))
}

impl<S: Stream<Item = Result<Outbound, Status>> + Unpin> http_body::Body for ResponseBody<S> {
    type Data = Bytes;
    type Error = Status;

    fn poll_frame(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, Status>>> {
        let this = self.get_mut();
        let Some(messages) = &mut this.messages else { return Poll::Ready(None) };
        let frame = loop {
            if let Some(pieces) = &mut this.pieces {
                (this.meanwhile)(messages, cx);
                match ready!(pieces.poll_next_unpin(cx)) {
                    Some(piece) => break Ok(Frame::data(piece)),
                    None => this.pieces = None,
                }
            }
            match ready!(messages.poll_next_unpin(cx)) {
                Some(Ok(Outbound::Whole(message))) => break Ok(Frame::data(message)),
                Some(Ok(Outbound::Large(message))) => {
                    this.pieces = Some(message.into_pieces().flatten_stream().boxed());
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
