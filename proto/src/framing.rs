//! The messages in the body of a gRPC call, for Quorate's own server and client.
//!
//! tonic keeps a buffer for each direction of a stream, which stays as large as the largest message has made it. Here
//! each message has memory of its own, so a stream that waits has none.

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

/// Splits a body into messages.
#[derive(Debug)]
pub struct Messages<B> {
    body: B,
    bytes_max: usize,
    /// What has arrived, and is in no message yet.
    rest: Bytes,
    /// The beginning of a message that arrives in several pieces, with its prefix.
    partial: BytesMut,
}

impl<B: Body<Data = Bytes, Error: Into<StdError>> + Unpin> Messages<B> {
    pub fn new(body: B, bytes_max: usize) -> Messages<B> {
        Messages { body, bytes_max, rest: Bytes::new(), partial: BytesMut::new() }
    }

    /// Returns the next message, or `None` at the end. Must not be called after the end or an error.
    ///
    /// # Errors
    /// The status in the trailers, or that of a broken stream. `OUT_OF_RANGE` for a message above the limit.
    pub fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Bytes>, Status>> {
        loop {
            if let Some(mut message) = self.take_frame()? {
                message.advance(PREFIX_BYTES);
                return Poll::Ready(Ok(Some(message)));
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
            return Poll::Ready(match status.filter(|status| status.code() != Code::Ok) {
                Some(status) => Err(status),
                None if self.partial.is_empty() => Ok(None),
                None => Err(Status::internal("the stream has ended within a message")),
            });
        }
    }

    fn take_frame(&mut self) -> Result<Option<Bytes>, Status> {
        while !self.rest.is_empty() {
            let begun = if self.partial.is_empty() { &self.rest[..] } else { &self.partial[..] };
            let missing = self.frame_bytes(begun)? - self.partial.len();
            let piece =
                if missing < self.rest.len() { self.rest.split_to(missing) } else { std::mem::take(&mut self.rest) };
            if self.partial.is_empty() && piece.len() == missing {
                return Ok(Some(piece));
            }
            self.partial.reserve(missing);
            self.partial.extend_from_slice(&piece);
            if self.partial.len() == self.frame_bytes(&self.partial)? {
                return Ok(Some(std::mem::take(&mut self.partial).freeze()));
            }
        }
        Ok(None)
    }

    /// The length of the frame that begins with these bytes, as far as they tell.
    fn frame_bytes(&self, begun: &[u8]) -> Result<usize, Status> {
        let Some([flag, length @ ..]) = begun.first_chunk::<PREFIX_BYTES>() else { return Ok(PREFIX_BYTES) };
        match (u32::from_be_bytes(*length) as usize, self.bytes_max) {
            _ if *flag != 0 => Err(Status::internal("the message is compressed, which was not agreed on")),
            (bytes, max) if bytes > max => Err(Status::out_of_range(format!("{bytes} bytes, but the limit is {max}"))),
            (bytes, _) => Ok(PREFIX_BYTES + bytes),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_the_same_in_pieces_of_any_size() {
        let frames = ["", "a", "", "a longer message", "b"].map(|text| encode(&text.to_owned()));
        let all = frames.concat();
        for piece_bytes in 1..=all.len() {
            let (mut messages, mut found) = (Messages::new(String::new(), 100), Vec::new());
            for piece in all.chunks(piece_bytes) {
                messages.rest = Bytes::copy_from_slice(piece);
                found.extend(std::iter::from_fn(|| messages.take_frame().unwrap()));
            }
            assert_eq!((&found[..], messages.partial.capacity()), (&frames[..], 0), "pieces of {piece_bytes}");
        }
    }
}
