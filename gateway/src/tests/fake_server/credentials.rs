//! Authentication of the fake server.

use std::sync::Arc;

use tonic::{Code, Request, Status};
use tonic_types::{ErrorDetails, StatusExt as _};

use super::{FakeServer, error_status};

/// The credentials of a call.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::tests) struct Credentials {
    /// Header `authorization`; empty if the call has none.
    pub(in crate::tests) authorization: String,
    /// Header `quorate-tenant`; empty if the call has none.
    pub(in crate::tests) tenant: String,
    /// Header `quorate-forwarded`: the gateway makes the call for one of its callers.
    pub(in crate::tests) is_forwarded: bool,
}

impl FakeServer {
    /// Lets only callers with the token `alice` or `operator` make calls, and only `operator` request the status. The
    /// token `expired` was valid before. The tenant `idle` is suspended, and the callers may not choose `other`.
    /// [`FakeServer::builder`] then returns the settings of a client that forwards tokens.
    pub(in crate::tests) fn requiring_tokens(mut self) -> FakeServer {
        Arc::get_mut(&mut self.0).expect("the server has no clients yet").requires_tokens = true;
        self
    }

    /// Returns the credentials of all calls since the last call of this method. A Channel is one call.
    pub(in crate::tests) fn take_credentials(&self) -> Vec<Credentials> {
        std::mem::take(&mut self.0.credentials.lock().unwrap())
    }

    pub(super) fn authenticate(&self, call: Request<()>) -> Result<Request<()>, Status> {
        let header = |name: &str| call.metadata().get(name).map_or("", |value| value.to_str().unwrap()).to_owned();
        let credentials = Credentials {
            authorization: header("authorization"),
            tenant: header("quorate-tenant"),
            is_forwarded: header("quorate-forwarded") == "1",
        };
        self.0.credentials.lock().unwrap().push(credentials.clone());
        let (code, reason, name) = match credentials.authorization.as_str() {
            // If tokens are required, all calls except health checks and the check for token support are forwarded.
            _ if !self.0.requires_tokens || !credentials.is_forwarded => return Ok(call),
            "Bearer alice" | "Bearer operator" => match credentials.tenant.as_str() {
                "idle" => (Code::PermissionDenied, "NO_AUTH", "TENANT_SUSPENDED"),
                "other" => return Err(error_status(Code::PermissionDenied, "NO_AUTH")),
                _ => return Ok(call),
            },
            "" => return Err(error_status(Code::Unauthenticated, "AUTH_FAILED")),
            "Bearer expired" => (Code::Unauthenticated, "AUTH_FAILED", "TOKEN_EXPIRED"),
            _ => (Code::Unauthenticated, "AUTH_FAILED", "TOKEN_REFUSED"),
        };
        let details = ErrorDetails::with_error_info(reason, "quorate", [("name".to_owned(), name.to_owned())]);
        Err(Status::with_error_details(code, "the caller is refused", details))
    }

    /// Rejects a call of other callers than `operator`, for lack of a scope.
    pub(super) fn require_operator<T>(&self, call: &Request<T>) -> Result<(), Status> {
        let is_operator = call.metadata().get("authorization").is_some_and(|value| value == "Bearer operator");
        if is_operator || !self.0.requires_tokens {
            return Ok(());
        }
        Err(error_status(Code::PermissionDenied, "NO_AUTH"))
    }
}
