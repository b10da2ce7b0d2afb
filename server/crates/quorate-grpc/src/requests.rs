//! `Requests`: the messages of a call, within the limits on their length and on their number of elements.

mod network;

use std::future::poll_fn;
use std::task::{Context, Poll, ready};

use bytes::Bytes;
use quorate_proto::rpc::{self, RequestMessage, ResponseMessage, framing, transport};
use quorate_types::Code;
use quorate_types::limits::DATA_BYTES_MAX;
use tonic::Status;

use self::network::NetworkRequests;
use super::codec::{self, RepeatedFields};
use super::convert::Refusal;
use super::error;
use super::incoming_call::Inbound;
use super::link::Link;
use super::responses::Outbound;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestCount {
    /// The request counts as the backlog of the client from the beginning.
    One,
    /// The client may be silent between requests.
    Any,
}

pub(super) struct Requests {
    source: Source,
    bytes_max: usize,
}

#[expect(clippy::large_enum_variant, reason = "most calls come from the network, and a box would cost each of them")]
enum Source {
    Network(NetworkRequests),
    Local(Box<dyn transport::Requests>),
}

/// A message before [`Requests::decode`]. It has no type of its own yet, so that all methods share the code that
/// receives it.
pub(super) enum Received {
    Encoded(Bytes),
    Typed(rpc::Request),
}

impl Received {
    /// Returns the message if it came from the network. Its bytes are shared, not copied.
    pub(super) fn encoded(&self) -> Option<Bytes> {
        match self {
            Received::Encoded(encoded) => Some(encoded.clone()),
            Received::Typed(_) => None,
        }
    }
}

impl Requests {
    pub(super) fn new(inbound: Inbound, bytes_max: usize, count: RequestCount) -> Requests {
        let source = match inbound {
            Inbound::Network(link, body) => Source::Network(NetworkRequests::new(body, bytes_max, link, count)),
            Inbound::Local(requests) => Source::Local(requests),
        };
        Requests { source, bytes_max }
    }

    /// Returns `None` after the last message.
    pub(super) fn poll_next<M: RequestMessage>(&mut self, cx: &mut Context<'_>) -> Poll<Result<Option<M>, Status>> {
        let received = match &mut self.source {
            Source::Network(requests) => ready!(requests.poll_encoded(cx))?.map(Received::Encoded),
            Source::Local(requests) => ready!(requests.poll_request(cx)).map(Received::Typed),
        };
        Poll::Ready(received.map(|message| self.decode(message)).transpose())
    }

    pub(super) async fn message<M: RequestMessage>(&mut self) -> Result<Option<M>, Status> {
        poll_fn(|cx| self.poll_next(cx)).await
    }

    /// Receives the only message of a call.
    pub(super) async fn single(&mut self) -> Result<Received, Status> {
        match &mut self.source {
            Source::Network(requests) => requests.single().await.map(Received::Encoded),
            Source::Local(requests) => {
                poll_fn(|cx| requests.poll_request(cx)).await.map(Received::Typed).ok_or_else(missing_message)
            }
        }
    }

    pub(super) fn decode<M: RequestMessage>(&self, message: Received) -> Result<M, Status> {
        let message = match message {
            Received::Encoded(encoded) => return codec::decode(encoded),
            Received::Typed(typed) => M::from_variant(typed)?,
        };
        // The limits of the network apply here, too, so that both kinds of gateways accept the same requests.
        let bytes = framing::check_length(message.encoded_len(), self.bytes_max)
            .map_err(|error| receive_failure(error.into()))?;
        if let Some(fields) = RepeatedFields::to_count::<M>(bytes) {
            fields.check(&message.encode_to_vec()).map_err(|refusal| error::refused(&refusal))?;
        }
        Ok(message)
    }

    /// Prepares the response of a unary call for sending. A large request has opened an account in the pool of flow
    /// control, and its response is charged to the same account.
    pub(super) fn prepare(&mut self, response: impl ResponseMessage) -> Outbound {
        match &mut self.source {
            Source::Network(requests) => Outbound::Network(requests.link.encode(response)),
            Source::Local(_) => Link::Local.prepare(response),
        }
    }

    /// The state of flow control. The gateway of this process counts what it receives itself.
    pub(super) fn of_network(&mut self) -> Option<&mut NetworkRequests> {
        match &mut self.source {
            Source::Network(requests) => Some(requests),
            Source::Local(_) => None,
        }
    }
}

fn missing_message() -> Status {
    error::refused(&Refusal::bad("message", "missing"))
}

/// `TOO_LARGE` for an oversized message, otherwise `BAD_ARGUMENTS`, as for a request that ends within a message.
fn receive_failure(status: Status) -> Status {
    error::refused(&match status.code() {
        tonic::Code::OutOfRange => {
            let detail = format!("{}. A znode holds at most {DATA_BYTES_MAX} bytes by default", status.message());
            Refusal::new("message", Code::TooLarge, detail)
        }
        _ => Refusal::bad("message", format!("cannot be read: {}", status.message())),
    })
}
