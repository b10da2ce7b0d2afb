//! What every port of a server needs, regardless of its protocol.
//!
//! | module | holds |
//! | --- | --- |
//! | [`connections`] | listeners, the limits of connections, and their share of a thread |
//! | [`flow`] | flow control: reservations for large messages, and eviction of slow clients |
//! | [`memory`] | admission control: what the process uses its memory for, and which clients it refuses |
//! | [`subscribers`] | how many streams of events there may be, and for how long |
//! | [`text_format`] | the formats of metrics |
//! | [`threads`] | the threads over which connections are spread |
//! | [`tls`] | certificates, which are reloaded when their files change, and handshakes |
//! | [`address`] | `HOST:PORT` |
//! | [`panics`] | keeps a panic that one client causes from ending the process |
//! | [`internal_errors`] | logs and counts the bugs that clients get to see |
//! | [`log_rate_limiter`] | keeps clients from flooding the log |
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod address;
pub mod connections;
pub mod flow;
pub mod internal_errors;
pub mod log_rate_limiter;
pub mod memory;
pub mod panics;
pub mod subscribers;
pub mod text_format;
pub mod threads;
pub mod tls;
