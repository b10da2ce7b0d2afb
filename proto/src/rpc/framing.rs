//! The messages in the body of a gRPC call, for Quorate's own server and client.
//!
//! tonic keeps a buffer for each direction of a stream, which stays as large as the largest message has made it. Here
//! each message has memory of its own, so a stream that waits has none.
//!
//! [`Messages`] takes the place of tonic's decoder, and so makes its checks: no message is compressed or above the
//! limit, the body does not end within a message, and a response is complete only if it ends with `grpc-status: 0`.

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use tonic::codegen::{Body, StdError};
use tonic::{Code, Status};

/// Length of what precedes each message: a flag for compression, and the length of the message.
pub const PREFIX_BYTES: usize = 5;

/// Returns a buffer with the prefix of a message, and with room for the message.
pub fn prefix(message_bytes: usize) -> Vec<u8> {
    let mut frame = Vec::with_capacity(PREFIX_BYTES + message_bytes);
    frame.put_u8(0);
    frame.put_u32(message_bytes.try_into().expect("all limits of messages are far below 4 GiB"));
    frame
}

pub fn encode(message: &impl prost::Message) -> Bytes {
    let mut frame = prefix(message.encoded_len());
    message.encode_raw(&mut frame);
    frame.into()
}

/// Returns the length of a message, or `OUT_OF_RANGE` if it is above the limit.
pub fn check_length(bytes: usize, bytes_max: usize) -> Result<usize, Status> {
    if bytes > bytes_max {
        return Err(Status::out_of_range(format!("{bytes} bytes, but the limit is {bytes_max}")));
    }
    Ok(bytes)
}

/// What shows that a body has no more messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// The end of the body: for a request, and for a response that has its status in its headers.
    Body,
    /// The status in the trailers. A proxy that loses its server may end the body without one, and hyper reports
    /// `RST_STREAM(NO_ERROR)` in the same way.
    Trailers,
}

/// Splits a body into messages.
#[derive(Debug)]
pub struct Messages<B> {
    body: B,
    ending: Ending,
    bytes_max: usize,
    /// What has arrived, and is in no message yet.
    rest: Bytes,
    /// The beginning of a prefix or a message that arrives in several pieces.
    partial: BytesMut,
    /// Of the message whose prefix was read.
    length: Option<usize>,
}

impl<B: Body<Data = Bytes, Error: Into<StdError>> + Unpin> Messages<B> {
    pub fn new(body: B, ending: Ending, bytes_max: usize) -> Messages<B> {
        Messages { body, ending, bytes_max, rest: Bytes::new(), partial: BytesMut::new(), length: None }
    }

    /// Returns the next message, or `None` at the end. Must not be called after the end or an error.
    ///
    /// # Errors
    /// The status in the trailers, or that of a broken stream. `OUT_OF_RANGE` for a message above the limit.
    pub fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Bytes>, Status>> {
        let Some(length) = ready!(self.poll_length(context))? else { return Poll::Ready(Ok(None)) };
        let message = ready!(self.poll_bytes(length, context))?;
        self.length = None;
        Poll::Ready(Ok(message))
    }

    /// Like [`Messages::poll_next`], but only learns how long the next message is, and takes no memory for it.
    pub fn poll_length(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<usize>, Status>> {
        if self.length.is_none()
            && let Some(mut prefix) = ready!(self.poll_bytes(PREFIX_BYTES, context))?
        {
            if prefix.get_u8() != 0 {
                return Poll::Ready(Err(Status::internal("the message is compressed, which was not agreed on")));
            }
            self.length = Some(check_length(prefix.get_u32() as usize, self.bytes_max)?);
        }
        Poll::Ready(Ok(self.length))
    }

    /// What was read of the next message and its prefix.
    pub fn begun_bytes(&self) -> usize {
        self.length.map_or(0, |_| PREFIX_BYTES) + self.partial.len()
    }

    fn poll_bytes(&mut self, count: usize, context: &mut Context<'_>) -> Poll<Result<Option<Bytes>, Status>> {
        loop {
            if let Some(bytes) = self.take(count) {
                return Poll::Ready(Ok(Some(bytes)));
            }
            let frame = ready!(Pin::new(&mut self.body).poll_frame(context)).transpose();
            let status = match frame.map_err(|error| Status::from_error(error.into()))?.map(|it| it.into_data()) {
                Some(Ok(data)) => {
                    self.rest = data;
                    continue;
                }
                Some(Err(frame)) => frame.trailers_ref().and_then(Status::from_header_map),
                None => None,
            };
            return Poll::Ready(self.check_end(status).map(|()| None));
        }
    }

    fn check_end(&self, status: Option<Status>) -> Result<(), Status> {
        match status {
            Some(status) if status.code() != Code::Ok => Err(status),
            _ if self.begun_bytes() > 0 => Err(Status::internal("the stream has ended within a message")),
            None if self.ending == Ending::Trailers => {
                Err(Status::internal("the response was cut off: it has ended without a status"))
            }
            Some(_) | None => Ok(()),
        }
    }

    /// Returns the next `count` bytes if they have arrived. They are copied only if they came in several pieces.
    fn take(&mut self, count: usize) -> Option<Bytes> {
        let missing = count - self.partial.len();
        let piece =
            if missing < self.rest.len() { self.rest.split_to(missing) } else { std::mem::take(&mut self.rest) };
        if piece.len() == count {
            return Some(piece);
        }
        if !piece.is_empty() {
            self.partial.reserve(missing);
            self.partial.extend_from_slice(&piece);
        }
        (self.partial.len() == count).then(|| std::mem::take(&mut self.partial).freeze())
    }
}

#[cfg(test)]
mod tests {
    use std::task::Waker;

    use super::*;

    #[test]
    fn messages_are_the_same_in_pieces_of_any_size() {
        let frames = ["", "a", "", "a longer message", "b"].map(|text| encode(&text.to_owned()));
        let (all, expected) = (frames.concat(), frames.map(|frame| frame.slice(PREFIX_BYTES..)));
        for piece_bytes in 1..=all.len() {
            let mut messages = Messages::new(String::new(), Ending::Body, 100);
            let mut found = Vec::new();
            for piece in all.chunks(piece_bytes) {
                messages.rest = Bytes::copy_from_slice(piece);
                while let Poll::Ready(Ok(Some(message))) = messages.poll_next(&mut Context::from_waker(Waker::noop())) {
                    found.push(message);
                }
            }
            assert_eq!((&found[..], messages.partial.capacity()), (&expected[..], 0), "pieces of {piece_bytes}");
        }
    }

    #[test]
    fn response_is_complete_only_with_the_status_ok() {
        let code_of_end = |status: Option<Status>, begun: &[u8]| {
            let mut messages = Messages::new(String::new(), Ending::Trailers, 100);
            messages.partial.extend_from_slice(begun);
            messages.check_end(status).map_err(|status| status.code())
        };
        assert_eq!(code_of_end(Some(Status::ok("")), b""), Ok(()));
        assert_eq!(code_of_end(Some(Status::ok("")), b"\0"), Err(Code::Internal));
        assert_eq!(code_of_end(Some(Status::aborted("")), b"\0"), Err(Code::Aborted));
        assert_eq!(code_of_end(None, b""), Err(Code::Internal));
    }
}
