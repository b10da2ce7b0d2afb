//! `Step`: an action of one client. Placeholders stand for values that are known only when the step runs.

use std::fmt;

use bytes::{Bytes, BytesMut};
use quorate_jute::{OpCode, Reader, Request};

/// Placeholder for the path below which a sequence runs. The path is different in each run, but has the same length, so
/// that it can replace the placeholder in encoded requests.
pub(super) const BASE: &str = "/~~~~~~~~";

/// Placeholder for the greatest zxid that a client has seen, in `SetWatches` requests.
pub(super) const LAST_SEEN: u64 = 0x7fff_ffff_ffff_fffe;

/// Requested session timeout in ms: longer than any sequence takes.
pub(super) const TIMEOUT_MS: i32 = 30_000;

#[derive(Clone, Debug)]
pub(super) struct Step {
    pub(super) client: usize,
    pub(super) action: Action,
}

#[derive(Clone, Debug)]
pub(super) enum Action {
    /// Sends these requests at once, and waits for the replies. Connects first if necessary.
    Send(Vec<RawRequest>),
    /// Breaks the connection. The next action of the client reconnects and resumes its session.
    Disconnect,
    /// Resumes the session on a second connection while the first one is still open, and requests this timeout in ms.
    MoveSession(i32),
    /// Closes the client's session, opens one with the shortest timeout, sends these requests, disconnects, and waits
    /// until the session has expired.
    Expire(Vec<RawRequest>),
}

/// An encoded request, valid or not.
#[derive(Clone)]
pub(super) struct RawRequest {
    pub(super) opcode: i32,
    pub(super) body: Bytes,
}

impl RawRequest {
    pub(super) fn new(request: &Request<'_>) -> RawRequest {
        let mut body = BytesMut::new();
        request.encode(&mut body);
        RawRequest { opcode: request.opcode().number(), body: body.freeze() }
    }

    /// Decodes the request. Returns `None` if it is invalid.
    pub(super) fn decode(&self) -> Option<Request<'_>> {
        Request::decode(OpCode::from_number(self.opcode)?, &mut Reader::new(&self.body)).ok()
    }
}

impl fmt::Debug for RawRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.decode() {
            Some(request) if RawRequest::new(&request).body == self.body => request.fmt(f),
            _ => write!(f, "operation {} with {:?}", self.opcode, self.body),
        }
    }
}
