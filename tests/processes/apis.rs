//! The gRPC and HTTP APIs: their rules and limits, and requests and streams that are slow, cut off or invalid.

pub(crate) mod bad_input;
pub(crate) mod curl;
mod cut_uploads;
mod envelopes;
mod ephemeral_cap;
mod expiry;
mod first_requests;
pub(crate) mod grpc_client;
pub(crate) mod http_session;
mod import;
mod json_routes;
mod large_znodes;
mod load_balancers;
pub(crate) mod locks;
mod panics;
mod search_and_history;
mod streams;
