//! The options that Quorate's own gateway needs. They may change in any release.

use std::sync::Arc;

use quorate_proto::rpc::transport::Transport;

use super::Builder;
use crate::connection::receive_limiter::ReceiveLimiter;

#[doc(hidden)]
impl Builder {
    /// Declares that the calls come from callers that know nothing of each other, so that none may fail or wait because
    /// of another. Their writes are then unordered, and a Channel carries only calls that can be repeated.
    #[must_use]
    pub fn independent_calls(mut self) -> Builder {
        self.has_independent_calls = true;
        self
    }

    /// As [`Builder::forwards_tokens`], but servers without an auth file accept the calls, and ignore their tokens.
    #[must_use]
    pub fn forwards_to_any_server(mut self) -> Builder {
        self.credentials.accepts_any_server = true;
        self.forwards_tokens()
    }

    /// Lets `receive_limiter` limit the memory of what arrives over the network. The servers learn that this client
    /// reads a stream at the pace of its own caller, and watches get a narrow window.
    #[must_use]
    pub fn receive_limiter(mut self, receive_limiter: Arc<dyn ReceiveLimiter>) -> Builder {
        self.receive_limiter = Some(receive_limiter);
        self
    }

    /// Passes all calls to a server in this process, and opens no connection. The address only names that server in
    /// errors.
    #[must_use]
    pub fn in_process(mut self, server: Arc<dyn Transport>) -> Builder {
        self.in_process = Some(server);
        self
    }
}
