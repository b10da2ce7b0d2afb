//! The ZooKeeper API: the client protocol of Apache ZooKeeper since 3.4.
//!
//! ```text
//! api ──────────── one accepted connection
//!   handshake ──── a four-letter word, or a client that opens or resumes a session
//!   client_connection ─ a connection after its handshake: requests in, replies and notifications out
//!     request ──── a request -> an operation of the replica, or an immediate reply
//!     response ─── the replica's reply -> a response
//!     receive_buffer, send_buffer ─ the bytes on their way, and their reservations in the server's pool
//!     identity ─── authentication with ZooKeeper's schemes
//!     credentials ─ authentication with tokens, and the scopes and the tenant of a client
//!     reconfiguration ─ the only request that needs several operations
//!   four_letter_words ─ commands for operators on the client port
//!   connection_registry ─ open connections, with their connection_stats
//! commands ─────── commands for operators over HTTP
//! reports ──────── the content of the responses to both kinds of commands
//! ```
//!
//! One task serves one connection. All requests that one read returns go to the inbox as one batch, and one write sends
//! all waiting replies. The replica executes the requests; [`quorate_jute`] encodes the messages.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod api;
mod background;
mod buffers;
mod client_connection;
pub mod commands;
mod config;
mod connection_registry;
mod connection_stats;
mod credentials;
mod four_letter_words;
mod handshake;
mod identity;
mod output;
mod receive_buffer;
mod reconfiguration;
mod reports;
mod request;
mod reservation_wait;
mod response;
mod send_buffer;

pub use api::Api;
pub use config::{AllowedWords, Config};
pub use reports::{ServerInfo, TickLimits};
