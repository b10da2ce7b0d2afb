//! The gRPC API: converts received bytes to [`Request`](quorate_types::Request)s, and replies to bytes.
//!
//! ```text
//! api ────────── one accepted connection: HTTP version and limits
//!   stream_task ─ closes one HTTP/2 stream without the others
//!   network_call ─ HTTP request -> method, metadata and deadline; health and reflection
//!     web ────── gRPC-Web, for pages in browsers
//!     response_body ─ reservations for large responses, which go out in chunks
//!       parts ── encodes a message around its large values
//! local_transport ─ the calls of this process's gateway, with typed messages
//!   route ────── both kinds of calls: method -> handler
//!     contained_call ─ a panic of a handler ends only its call
//!     credentials ─ who makes a call, and what the caller may request
//!     incoming_call ─ how a handler takes its requests, and returns its responses
//!       link ─── over the network with an account in the pool, or to the gateway of this process
//!       requests ─ limits and reservations for arriving messages; drain_on_drop discards what a call has not read
//!         codec ─ counts the elements of a message, then decodes it
//!     znode · session · watch · lock · cluster · monitor · tenant · takeover ── the services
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
mod changes;
mod channel;
mod cluster;
mod codec;
mod config;
mod contained_call;
mod convert;
mod credentials;
mod deadline;
mod disk_reading;
mod drain_on_drop;
mod error;
mod exchange;
mod explanation;
mod health;
mod incoming_call;
mod keep_alive;
mod link;
mod local_transport;
mod lock;
mod monitor;
mod network_call;
mod options;
mod parts;
mod reflection;
mod requests;
mod response_body;
mod responses;
mod restore;
mod route;
mod search;
mod session;
mod snapshot;
mod stream_credentials;
mod stream_permit;
mod stream_task;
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
pub use convert::tree_node;
pub use health::routes as health_routes;
pub use local_transport::LocalTransport;
