//! Encodes and decodes the messages between servers: `quorate.peer.v1` messages with the five-byte prefix of gRPC.
//!
//! Records are most of the data. Large records are encoded without a copy, and all records are decoded without a copy.
//! Received messages are not trusted: every number must be in range, and every record is parsed as a frame.

mod from_wire;
mod pieces;
mod round_trip;
mod to_wire;

use quorate_types::ServerId;
use quorate_types::codec::DecodeError as FieldError;
use quorate_types::frame::FrameError;
use thiserror::Error;

pub use from_wire::message_from_leader;
pub(super) use from_wire::{epoch_end, message_from_learner, notification};
pub(super) use pieces::{Pieces, PiecesMut, Unsent};
pub use round_trip::round_trip;
pub(super) use to_wire::{message_bytes, put, put_bytes_field, put_message, wire_notification};

#[derive(Debug, Error)]
pub enum DecodeError {
    #[error("malformed message: {0}")]
    Malformed(#[from] prost::DecodeError),
    /// The message is unknown to this version, or not allowed here.
    #[error("unexpected message")]
    Unexpected,
    /// A field is missing, or has an invalid value.
    #[error("invalid {0}")]
    Invalid(&'static str),
    #[error("invalid record: {}", frame_reason(.0))]
    Frame(FrameError),
    #[error("invalid configuration: {0}")]
    Members(FieldError),
}

fn frame_reason(error: &FrameError) -> String {
    match error {
        FrameError::Short => "truncated".to_owned(),
        FrameError::BadLength(bytes) => format!("invalid length {bytes}"),
        FrameError::UnknownKind(kind) => format!("unknown kind {kind}"),
    }
}

/// Returns `None` for an invalid id.
pub(super) fn server_id(number: u32) -> Option<ServerId> {
    let id = ServerId(u8::try_from(number).ok()?);
    (ServerId::MIN..=ServerId::MAX).contains(&id).then_some(id)
}

#[cfg(test)]
mod tests;
