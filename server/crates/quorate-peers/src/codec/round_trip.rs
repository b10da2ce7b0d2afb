//! `round_trip`: encodes and decodes a message, for simulated transports.

use bytes::Buf;
use quorate_proto::rpc::framing::Deframer;
use quorate_zab::{Message, Origin};

use super::{PiecesMut, Unsent, message_from_leader, message_from_learner, put_message};

/// Encodes a message of a session as `sender` does, and decodes it as the other end does.
///
/// # Panics
/// If the message cannot be decoded.
#[must_use]
pub fn round_trip(message: &Message, sender: Origin) -> Message {
    let mut out = PiecesMut::default();
    put_message(message, &mut out);
    let mut pieces = out.take(&Unsent::default());
    let mut deframer = Deframer::new(usize::MAX);
    deframer.push(pieces.copy_to_bytes(pieces.remaining()));
    let bytes = deframer.next_message().expect("no message is too large here").expect("the message is complete");
    // Learners dial their leader.
    let arrived = match sender {
        Origin::Dialed => message_from_learner(bytes),
        Origin::Accepted => message_from_leader(bytes),
    };
    arrived.unwrap_or_else(|error| panic!("cannot decode {message:?}: {error}"))
}
