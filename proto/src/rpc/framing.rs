//! The messages in the body of a gRPC call, for Quorate's own server and client.
//!
//! tonic keeps a buffer for each direction of a stream, which stays as large as the largest message has made it. Here
//! each message has memory of its own, so a stream that waits has none.
//!
//! [`Messages`] takes the place of tonic's decoder, and so makes its checks: no message is compressed or above the
//! limit, the body does not end within a message, and a response is complete only if it ends with `grpc-status: 0`.

mod deframer;

use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{BufMut as _, Bytes};
use tonic::codegen::http::HeaderMap;
use tonic::codegen::{Body, StdError};
use tonic::metadata::MetadataMap;
use tonic::{Code, Status};

pub use self::deframer::{Deframer, PrefixError, check_length};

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

/// Returns the gRPC status in the headers or the trailers of a response, without its details if they are malformed.
#[must_use]
#[expect(clippy::disallowed_methods, reason = "the details are checked first")]
pub fn status_in(fields: &HeaderMap) -> Option<Status> {
    if !fields.contains_key(Status::GRPC_STATUS_DETAILS) {
        return Status::from_header_map(fields);
    }
    Status::from_header_map(&without_malformed_details(fields.clone()))
}

/// Removes the details of a status unless they are valid base64. tonic panics on any others.
#[must_use]
pub fn without_malformed_details(fields: HeaderMap) -> HeaderMap {
    const DETAILS: &str = "grpc-status-details-bin";
    let mut metadata = MetadataMap::from_headers(fields);
    if metadata.get_bin(DETAILS).is_some_and(|details| details.to_bytes().is_err()) {
        metadata.remove_bin(DETAILS);
    }
    metadata.into_headers()
}

impl From<PrefixError> for Status {
    fn from(error: PrefixError) -> Status {
        match error {
            PrefixError::TooLarge { bytes, bytes_max } => {
                Status::out_of_range(format!("{bytes} bytes, but the limit is {bytes_max}"))
            }
            PrefixError::Compressed(_) => Status::internal("the message is compressed, which was not agreed on"),
        }
    }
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
    deframer: Deframer,
}

impl<B: Body<Data = Bytes, Error: Into<StdError>> + Unpin> Messages<B> {
    pub fn new(body: B, ending: Ending, bytes_max: usize) -> Messages<B> {
        Messages { body, ending, deframer: Deframer::new(bytes_max) }
    }

    /// Returns the next message, or `None` at the end. Must not be called after the end or an error.
    ///
    /// # Errors
    /// The status in the trailers, or that of a broken stream. `OUT_OF_RANGE` for a message above the limit.
    pub fn poll_next(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Bytes>, Status>> {
        self.poll_until(Deframer::next_message, context)
    }

    /// Like [`Messages::poll_next`], but only learns how long the next message is, and takes no memory for it.
    pub fn poll_length(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<usize>, Status>> {
        self.poll_until(Deframer::next_length, context)
    }

    /// What was read of the next message and its prefix.
    pub fn begun_bytes(&self) -> usize {
        self.deframer.begun_bytes()
    }

    /// Reads the body until `next` has a result.
    fn poll_until<T>(
        &mut self,
        next: impl Fn(&mut Deframer) -> Result<Option<T>, PrefixError>,
        context: &mut Context<'_>,
    ) -> Poll<Result<Option<T>, Status>> {
        loop {
            if let Some(found) = next(&mut self.deframer)? {
                return Poll::Ready(Ok(Some(found)));
            }
            let frame = ready!(Pin::new(&mut self.body).poll_frame(context)).transpose();
            let status = match frame.map_err(|error| Status::from_error(error.into()))?.map(|it| it.into_data()) {
                Some(Ok(data)) => {
                    self.deframer.push(data);
                    continue;
                }
                Some(Err(frame)) => frame.trailers_ref().and_then(status_in),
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
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn response_is_complete_only_with_the_status_ok() {
        let code_of_end = |status: Option<Status>, begun: &[u8]| {
            let mut messages = Messages::new(String::new(), Ending::Trailers, 100);
            messages.deframer.push(Bytes::copy_from_slice(begun));
            assert_eq!(messages.deframer.next_message(), Ok(None));
            messages.check_end(status).map_err(|status| status.code())
        };
        assert_eq!(code_of_end(Some(Status::ok("")), b""), Ok(()));
        assert_eq!(code_of_end(Some(Status::ok("")), b"\0"), Err(Code::Internal));
        assert_eq!(code_of_end(Some(Status::aborted("")), b"\0"), Err(Code::Aborted));
        assert_eq!(code_of_end(None, b""), Err(Code::Internal));
    }
}
