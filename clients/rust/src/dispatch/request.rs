//! `Request`: an attempt at a call, on a Channel or as a unary call; `Response` and `FailedAttempt`: its result.

use quorate_proto::v1;
use tokio::time::Instant;

use crate::core::request_ids::RequestIdGuard;
use crate::dispatch::operation::{WireOperation, WireReply};
use crate::{Error, Reason};

#[derive(Debug)]
pub(crate) struct Request {
    pub(crate) operation: WireOperation,
    /// Whether the operation changes data.
    pub(crate) is_write: bool,
    /// Whether another attempt is harmless: true for reads, for writes with a request id, and for session operations.
    pub(crate) is_repeatable: bool,
    pub(crate) deadline: Instant,
    /// When the call began, if it is a write, by the [clock of sessions](crate::session::clock).
    pub(crate) began: Option<Instant>,
    /// `None` unless this client generates the request id.
    pub(crate) request_id: Option<RequestIdGuard>,
}

/// A successful reply.
#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) zxid: u64,
    pub(crate) reply: WireReply,
}

#[derive(Debug)]
pub(crate) struct FailedAttempt {
    pub(crate) error: Error,
    /// The operation of the request, if another attempt is possible.
    pub(crate) operation: Option<WireOperation>,
    /// Number of the call on its [`crate::dispatch::channel::Channel`]; 0 if the call was not made on a Channel.
    pub(crate) call_number: u64,
    /// [`Request::request_id`], if another attempt is possible.
    pub(crate) request_id: Option<RequestIdGuard>,
}

impl FailedAttempt {
    /// Returns a failure after which no other attempt is made.
    pub(crate) fn permanent(error: Error) -> FailedAttempt {
        FailedAttempt { error, operation: None, call_number: 0, request_id: None }
    }
}

/// Returns the error of a request that was sent, but not answered in time.
pub(crate) fn no_reply_error() -> Error {
    Error::new(Reason::Timeout, "no reply before the deadline")
}

/// Returns the error of a request whose server was silent for the stall timeout.
pub(crate) fn stall_error() -> Error {
    Error::new(Reason::ConnectionLost, "the server stopped replying")
}

/// Returns the outcome of an attempt at a write, if an earlier attempt may have taken effect: all errors are then in
/// doubt, also those in the reply to a multi.
pub(crate) fn after_doubt(outcome: Result<(u64, WireReply), Error>) -> Result<(u64, WireReply), Error> {
    let (zxid, mut reply) = outcome.map_err(Error::in_doubt)?;
    if let WireReply::Multi(multi) = &mut reply {
        for result in &mut multi.results {
            if let Some(v1::multi_result::Result::Error(error)) = &mut result.result {
                error.maybe_applied = Some(true);
            }
        }
    }
    Ok((zxid, reply))
}
