//! `ResponseBody`: the messages of a call over the network, and its status. A large message is encoded when it has
//! room, and goes out in pieces.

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
use quorate_proto::rpc::{self, framing};
use tonic::Status;
use tonic::body::Body;

use super::responses::{Answer, Outbound, Responses};
use super::{parts, stream_task};

/// Pause of a stream whose claim was refused.
const CLAIM_PAUSE: Duration = Duration::from_millis(100);

const STATUS_OK: HeaderValue = HeaderValue::from_static("0");

/// A response for the network.
pub(super) enum Encoded {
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
    /// `bytes` is the encoded length. The large values need no room, because the tree has them anyway.
    pub(super) fn sharing_values(account: Account, mut message: rpc::Response, bytes: usize) -> LargeMessage {
        let room_bytes = bytes - parts::shared_bytes(&mut message) + TRANSFER_BYTES;
        LargeMessage { account, room_bytes, room: None, encode: Box::new(|| parts::encode(message)) }
    }

    pub(super) fn copied(account: Account, message: impl Message + 'static, bytes: usize) -> LargeMessage {
        let encode = Box::new(move || [framing::encode(&message)].into());
        LargeMessage { account, room_bytes: bytes + TRANSFER_BYTES, room: None, encode }
    }

    pub(super) fn claim(&self) -> Claiming {
        self.account.claim(Direction::Leaving, self.room_bytes, 0)
    }

    pub(super) fn set_room(&mut self, room: Room) {
        self.room.insert(room).resize(self.room_bytes);
    }

    /// Counts the message in the pool, even if there is no room.
    pub(super) fn charge_unless_claimed(&mut self) {
        if self.room.is_none() {
            self.room = Some(self.account.charge(Direction::Leaving, self.room_bytes));
        }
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

struct ResponseBody {
    /// `None` after the status.
    messages: Option<Responses>,
    /// The rest of a large message.
    pieces: Option<BoxStream<'static, Bytes>>,
}

pub(super) fn into_http(answer: Answer) -> http::Response<Body> {
    let messages = match answer {
        Ok(messages) => messages,
        Err(status) => return status.into_http(),
    };
    let mut response = http::Response::new(Body::new(ResponseBody { messages: Some(messages), pieces: None }));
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
            if let Some(pieces) = &mut this.pieces {
                messages.poll_meanwhile(cx);
                match ready!(pieces.poll_next_unpin(cx)) {
                    Some(piece) => break Ok(Frame::data(piece)),
                    None => this.pieces = None,
                }
            }
            match ready!(messages.poll_next(cx)) {
                Some(Ok(Outbound::Network(Encoded::Whole(message)))) => break Ok(Frame::data(message)),
                Some(Ok(Outbound::Network(Encoded::Large(message)))) => {
                    this.pieces = Some(message.into_pieces().flatten_stream().boxed());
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
