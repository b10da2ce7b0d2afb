//! `Transport`: the seam between the Rust client and a server.
//!
//! The client implements it for a connection over the network, where it encodes the messages. The server implements it
//! for the gateway in its own process, and passes the messages on as they are. Both ways lead to the same router in the
//! server, which checks credentials, tenants and limits.

use std::fmt::Debug;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;

use bytes::Bytes;
use tonic::Status;
use tonic::codegen::http::HeaderMap;

use super::{Method, Request, Response};

/// The result of a call to a server.
pub type Outcome<T> = Pin<Box<dyn Future<Output = Result<T, Status>> + Send>>;

/// Carries calls to one server.
pub trait Transport: Debug + Send + Sync + 'static {
    /// Starts a call. The future is ready when the server has begun to respond, or has refused the call.
    fn call(&self, call: Call) -> Outcome<Box<dyn Responses>>;

    /// Asks the server whether it serves these requests. That needs no credentials.
    fn check_health(&self, check: HealthCheck) -> Outcome<bool>;
}

/// A call of any method. A unary call is a stream with one message in each direction.
pub struct Call {
    pub method: Method,
    /// The caller's credentials, and the other metadata of gRPC.
    pub metadata: HeaderMap,
    /// The server ends the call after this time.
    pub timeout: Option<Duration>,
    pub requests: Box<dyn Requests>,
}

/// The requests of a call. The transport polls for one whenever it can take one.
pub trait Requests: Send {
    /// Returns `None` after the last request.
    fn poll_request(&mut self, context: &mut Context<'_>) -> Poll<Option<Request>>;

    /// Returns the next request for the network, with its prefix. A source that keeps its data can encode it without
    /// a copy.
    fn poll_encoded(&mut self, context: &mut Context<'_>) -> Poll<Option<Bytes>> {
        self.poll_request(context).map(|request| request.as_ref().map(Request::encode))
    }
}

/// The responses of a call. Dropping them cancels the call.
pub trait Responses: Send {
    /// Returns `None` if the call has ended with the status `OK`. Must not be called after the end or an error.
    fn poll_response(&mut self, context: &mut Context<'_>) -> Poll<Result<Option<Response>, Status>>;

    /// How many bytes of the next response have arrived. `None` while the receiver itself makes the response wait.
    fn progress(&self) -> Option<usize>;
}

/// The requests about which a health check asks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum HealthCheck {
    /// They need a quorum and disk space.
    Writes,
    /// They need only the server's own data.
    LocalReads,
}
