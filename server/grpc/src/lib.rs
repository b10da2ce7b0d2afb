//! The gRPC API: converts received bytes to [`Request`](quorate_types::Request)s, and replies to bytes.
//!
//! ```text
//! api ────────── one accepted connection: HTTP version, limits, maximum age
//!   route ────── call path -> handler; headers and deadline
//!     credentials ─ who makes a call, and what the caller may request
//!     web ────── gRPC-Web, for pages in browsers
//!     request_body ─ timeout and memory limit for incomplete messages; discards what a call has not read
//!     codec ──── counts the elements of a message, then decodes it
//!     znode · session · watch · lock · cluster · monitor · tenant · health · reflection ── the services
//!       options ── headers and `RequestOptions` -> the fields of a `Request` besides its operation
//!       convert ── protobuf messages <-> `quorate_types`
//!       tenant_view ─ the paths that the callers of a tenant see
//!       snapshot · restore ─ backups
//!       exchange ─ the state machine of streams with an outbox, and their handlers: channel, keep_alive, watch, tree
//!         stream_credentials ─ the expiry of a stream's token
//!   error ────── errors -> gRPC statuses and messages
//! ```
//!
//! A unary call sends its request to the driver's inbox and waits for the reply. A stream sends its requests to the
//! inbox in batches. Replies and events for a stream wait in its outbox, and are combined into few messages. Each queue
//! here is bounded: data that a client does not read stays in its outbox, which has a limit.
#![cfg_attr(test, allow(clippy::unwrap_used))]

mod api;
mod channel;
mod cluster;
mod codec;
mod config;
mod convert;
mod credentials;
mod deadline;
mod error;
mod exchange;
mod explanation;
mod health;
mod keep_alive;
mod lock;
mod monitor;
mod options;
mod reflection;
mod request_body;
mod response_body;
mod restore;
mod route;
mod search;
mod seat;
mod session;
mod snapshot;
mod stream_credentials;
mod takeover;
mod tenant;
mod tenant_view;
#[cfg(test)]
mod tests;
mod tree;
mod watch;
mod watch_response;
mod watch_tracker;
mod web;
mod znode;

pub use api::Api;
pub use config::Config;
pub use health::routes as health_routes;
