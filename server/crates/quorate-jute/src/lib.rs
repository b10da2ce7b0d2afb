//! Codec for the records of ZooKeeper's client protocol and data files, without I/O.
//!
//! | module | holds |
//! | --- | --- |
//! | [`reader`], [`writer`] | the primitives: big-endian numbers, buffers and texts with their lengths, vectors |
//! | [`frame`] | the length before each message |
//! | [`handshake`] | the first message in each direction, which opens or resumes a session |
//! | [`opcode`] | the numbers of the operations |
//! | [`request`], [`response`] | all other messages, with their headers |
//! | [`record`] | texts, ACLs and stats, which are parts of messages and files |
//! | [`disk`] | the files in which ZooKeeper stores its state |
//! | [`quorum`] | the packets between ZooKeeper's leader and an observer |
//!
//! Messages are encoded and decoded, so that servers, clients and tests share one codec; logs are only decoded.
//! Decoded records borrow from their input, so nothing is copied before it is needed. A record is decoded as its sender
//! wrote it; other crates decide what it means and whether it is valid.
//!
//! Invariants: no input makes a decoder panic, or allocate more than a small multiple of the input's size. A decoded
//! message that is encoded and decoded again is the same message.
#![no_std]
#![cfg_attr(test, allow(clippy::unwrap_used))]

extern crate alloc;
#[cfg(test)]
extern crate std;

pub mod disk;
pub mod frame;
pub mod handshake;
pub mod opcode;
pub mod quorum;
pub mod reader;
pub mod record;
pub mod request;
pub mod response;
pub mod writer;

pub use handshake::{ConnectRequest, ConnectResponse};
pub use opcode::OpCode;
pub use reader::{DecodeError, Reader};
pub use record::{Acl, Text};
pub use request::{Create, Request, RequestHeader};
pub use response::{Notification, OpResult, ReplyHeader, Response};

#[cfg(test)]
mod tests;
