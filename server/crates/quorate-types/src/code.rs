//! The table of errors: each code with its name, ZooKeeper number, gRPC status and HTTP status.
//!
//! Every API maps errors by this table. The tests in `tests/conformance` compare each API with the table.

use alloc::boxed::Box;
use alloc::string::String;
use core::fmt;

/// gRPC status codes (`google.rpc.Code`). This crate depends on no gRPC library.
mod grpc {
    pub(super) const INVALID_ARGUMENT: u8 = 3;
    pub(super) const DEADLINE_EXCEEDED: u8 = 4;
    pub(super) const NOT_FOUND: u8 = 5;
    pub(super) const ALREADY_EXISTS: u8 = 6;
    pub(super) const PERMISSION_DENIED: u8 = 7;
    pub(super) const RESOURCE_EXHAUSTED: u8 = 8;
    pub(super) const FAILED_PRECONDITION: u8 = 9;
    pub(super) const ABORTED: u8 = 10;
    pub(super) const OUT_OF_RANGE: u8 = 11;
    pub(super) const UNIMPLEMENTED: u8 = 12;
    pub(super) const INTERNAL: u8 = 13;
    pub(super) const UNAVAILABLE: u8 = 14;
    pub(super) const DATA_LOSS: u8 = 15;
    pub(super) const UNAUTHENTICATED: u8 = 16;
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[repr(u8)]
pub enum Code {
    /// See [`crate::path::Path`] for the rules.
    InvalidPath = 1,
    /// An argument other than the path is missing, contradictory or out of range.
    BadArguments = 2,
    /// The ACL is empty, or an entry has an unknown scheme or a malformed id.
    InvalidAcl = 3,
    NoNode = 4,
    NoParent = 5,
    NodeExists = 6,
    /// A version, an mzxid or another precondition does not hold.
    BadVersion = 7,
    NotEmpty = 8,
    /// The parent is ephemeral, and ephemeral znodes have no children.
    NoChildrenForEphemerals = 9,
    /// The ACL does not grant the request, the caller lacks a scope, or the znode is outside of the caller's tenant.
    NoAuth = 10,
    /// The caller's credentials were rejected.
    AuthFailed = 11,
    /// The session has ended or never existed.
    SessionExpired = 12,
    /// Another connection owns the session.
    SessionMoved = 13,
    /// The request needs a session and has none.
    SessionRequired = 14,
    /// The request, a part of it, its reply or the resulting txn exceeds a limit.
    TooLarge = 15,
    /// A quota, a memory limit or a limit per client is reached.
    QuotaExceeded = 16,
    /// The server is too busy to accept the request.
    Throttled = 17,
    /// The disk is full: writes are rejected, reads are served.
    DiskFull = 18,
    /// No quorum, or the server cannot answer yet. [`Error::maybe_applied`] reports whether a write may have been
    /// applied.
    Unavailable = 19,
    /// The deadline passed. [`Error::maybe_applied`] reports whether a write may have been applied.
    DeadlineExceeded = 20,
    /// The history does not reach back to the requested zxid or time.
    Compacted = 21,
    /// The client read its watch events too slowly. It can resume from the last event that it received.
    Lagged = 22,
    NoWatcher = 23,
    /// A recursive delete would remove too many znodes, or a listing of sessions or watches would be too long.
    TooMany = 24,
    /// The request id was used for another operation.
    RequestIdReused = 25,
    /// The result of this request id is no longer stored.
    RequestIdForgotten = 26,
    /// A zxid in the request is from another ensemble, from before a restore, or greater than every proposed zxid.
    ZxidUnknown = 27,
    /// In a failed multi: another operation failed, so this one was not applied.
    NotApplied = 28,
    /// The server does not support the operation.
    Unimplemented = 29,
    /// The server's replicated state differs from the ensemble's.
    DigestMismatch = 30,
    /// A bug in the server.
    Internal = 31,
    /// Another membership change is in progress.
    ReconfigInProgress = 32,
    /// A membership change or a leadership transfer needs a server that is not connected or not up to date.
    ServersNotReady = 33,
    /// The ensemble has no server with the given id.
    NoServer = 34,
    /// A backup is being restored.
    RestoreInProgress = 35,
}

/// How each API reports one code.
struct Row {
    code: Code,
    reason: &'static str,
    zookeeper: i32,
    grpc: u8,
    http: u16,
}

/// In the order of the codes' numbers, which begin at 1.
#[rustfmt::skip]
const TABLE: [Row; 35] = [
    Row { code: Code::InvalidPath, reason: "INVALID_PATH", zookeeper: -8, grpc: grpc::INVALID_ARGUMENT, http: 400 },
    Row { code: Code::BadArguments, reason: "BAD_ARGUMENTS", zookeeper: -8, grpc: grpc::INVALID_ARGUMENT, http: 400 },
    Row { code: Code::InvalidAcl, reason: "INVALID_ACL", zookeeper: -114, grpc: grpc::INVALID_ARGUMENT, http: 400 },
    Row { code: Code::NoNode, reason: "NO_NODE", zookeeper: -101, grpc: grpc::NOT_FOUND, http: 404 },
    Row { code: Code::NoParent, reason: "NO_PARENT", zookeeper: -101, grpc: grpc::NOT_FOUND, http: 409 },
    Row { code: Code::NodeExists, reason: "NODE_EXISTS", zookeeper: -110, grpc: grpc::ALREADY_EXISTS, http: 409 },
    Row { code: Code::BadVersion, reason: "BAD_VERSION", zookeeper: -103, grpc: grpc::ABORTED, http: 412 },
    Row { code: Code::NotEmpty, reason: "NOT_EMPTY", zookeeper: -111, grpc: grpc::FAILED_PRECONDITION, http: 409 },
    Row { code: Code::NoChildrenForEphemerals, reason: "NO_CHILDREN_FOR_EPHEMERALS", zookeeper: -108, grpc: grpc::FAILED_PRECONDITION, http: 409 },
    Row { code: Code::NoAuth, reason: "NO_AUTH", zookeeper: -102, grpc: grpc::PERMISSION_DENIED, http: 403 },
    Row { code: Code::AuthFailed, reason: "AUTH_FAILED", zookeeper: -115, grpc: grpc::UNAUTHENTICATED, http: 401 },
    Row { code: Code::SessionExpired, reason: "SESSION_EXPIRED", zookeeper: -112, grpc: grpc::FAILED_PRECONDITION, http: 409 },
    Row { code: Code::SessionMoved, reason: "SESSION_MOVED", zookeeper: -118, grpc: grpc::ABORTED, http: 409 },
    Row { code: Code::SessionRequired, reason: "SESSION_REQUIRED", zookeeper: -112, grpc: grpc::FAILED_PRECONDITION, http: 409 },
    Row { code: Code::TooLarge, reason: "TOO_LARGE", zookeeper: -8, grpc: grpc::INVALID_ARGUMENT, http: 413 },
    Row { code: Code::QuotaExceeded, reason: "QUOTA_EXCEEDED", zookeeper: -125, grpc: grpc::RESOURCE_EXHAUSTED, http: 507 },
    Row { code: Code::Throttled, reason: "THROTTLED", zookeeper: -127, grpc: grpc::RESOURCE_EXHAUSTED, http: 429 },
    Row { code: Code::DiskFull, reason: "DISK_FULL", zookeeper: -125, grpc: grpc::RESOURCE_EXHAUSTED, http: 507 },
    Row { code: Code::Unavailable, reason: "UNAVAILABLE", zookeeper: -4, grpc: grpc::UNAVAILABLE, http: 503 },
    Row { code: Code::DeadlineExceeded, reason: "DEADLINE_EXCEEDED", zookeeper: -7, grpc: grpc::DEADLINE_EXCEEDED, http: 504 },
    Row { code: Code::Compacted, reason: "COMPACTED", zookeeper: -4, grpc: grpc::OUT_OF_RANGE, http: 410 },
    Row { code: Code::Lagged, reason: "LAGGED", zookeeper: -4, grpc: grpc::ABORTED, http: 503 },
    Row { code: Code::NoWatcher, reason: "NO_WATCHER", zookeeper: -121, grpc: grpc::NOT_FOUND, http: 404 },
    Row { code: Code::TooMany, reason: "TOO_MANY", zookeeper: -8, grpc: grpc::FAILED_PRECONDITION, http: 409 },
    Row { code: Code::RequestIdReused, reason: "REQUEST_ID_REUSED", zookeeper: -8, grpc: grpc::INVALID_ARGUMENT, http: 422 },
    Row { code: Code::RequestIdForgotten, reason: "REQUEST_ID_FORGOTTEN", zookeeper: -8, grpc: grpc::FAILED_PRECONDITION, http: 409 },
    Row { code: Code::ZxidUnknown, reason: "ZXID_UNKNOWN", zookeeper: -4, grpc: grpc::OUT_OF_RANGE, http: 409 },
    Row { code: Code::NotApplied, reason: "NOT_APPLIED", zookeeper: -2, grpc: grpc::ABORTED, http: 409 },
    Row { code: Code::Unimplemented, reason: "UNIMPLEMENTED", zookeeper: -6, grpc: grpc::UNIMPLEMENTED, http: 501 },
    Row { code: Code::DigestMismatch, reason: "DIGEST_MISMATCH", zookeeper: -3, grpc: grpc::DATA_LOSS, http: 500 },
    Row { code: Code::Internal, reason: "INTERNAL", zookeeper: -1, grpc: grpc::INTERNAL, http: 500 },
    Row { code: Code::ReconfigInProgress, reason: "RECONFIG_IN_PROGRESS", zookeeper: -14, grpc: grpc::ABORTED, http: 409 },
    Row { code: Code::ServersNotReady, reason: "SERVERS_NOT_READY", zookeeper: -13, grpc: grpc::FAILED_PRECONDITION, http: 409 },
    Row { code: Code::NoServer, reason: "NO_SERVER", zookeeper: -8, grpc: grpc::NOT_FOUND, http: 404 },
    Row { code: Code::RestoreInProgress, reason: "RESTORE_IN_PROGRESS", zookeeper: -14, grpc: grpc::ABORTED, http: 409 },
];

impl Code {
    /// All codes, in the order of their numbers.
    pub const ALL: &[Code] = &{
        let mut all = [Code::InvalidPath; TABLE.len()];
        let mut index = 0;
        while index < all.len() {
            all[index] = TABLE[index].code;
            index += 1;
        }
        all
    };

    const fn row(self) -> &'static Row {
        &TABLE[self as usize - 1]
    }

    /// The name in every API: the name in the protobuf enum `ErrorReason`, without the prefix `ERROR_REASON_`.
    #[must_use]
    pub const fn reason(self) -> &'static str {
        self.row().reason
    }

    /// The number of `KeeperException.Code`.
    #[must_use]
    pub const fn zookeeper(self) -> i32 {
        self.row().zookeeper
    }

    /// The number of `google.rpc.Code`.
    #[must_use]
    pub const fn grpc(self) -> u8 {
        self.row().grpc
    }

    /// The HTTP status. If the condition of a request (`If-Match`, `If-None-Match`) does not hold, the gateway returns
    /// 412 instead.
    #[must_use]
    pub const fn http(self) -> u16 {
        self.row().http
    }

    #[must_use]
    pub fn from_number(number: u8) -> Option<Code> {
        Code::ALL.iter().copied().find(|code| *code as u8 == number)
    }

    /// Whether some writes that fail with this code have been applied. [`Error::maybe_applied`] describes one failure.
    #[must_use]
    pub const fn is_ambiguous(self) -> bool {
        matches!(self, Code::Unavailable | Code::DeadlineExceeded)
    }

    /// Whether the gRPC API suggests a retry after an error with this code, unless a retry could apply a write twice.
    #[must_use]
    pub const fn is_retryable(self) -> bool {
        matches!(self, Code::Unavailable | Code::Throttled)
    }
}

/// Why a request failed: a code, the path of the znode concerned, and an explanation for humans.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error(Box<ErrorParts>);

#[derive(Clone, Debug, PartialEq, Eq)]
struct ErrorParts {
    code: Code,
    path: Option<String>,
    detail: String,
    maybe_applied: bool,
    retry_after_ms: Option<u32>,
}

impl Error {
    #[must_use]
    pub fn new(code: Code, detail: impl Into<String>) -> Error {
        Error::from_parts(code, None, detail.into())
    }

    #[must_use]
    pub fn at(code: Code, path: impl Into<String>, detail: impl Into<String>) -> Error {
        Error::from_parts(code, Some(path.into()), detail.into())
    }

    fn from_parts(code: Code, path: Option<String>, detail: String) -> Error {
        Error(Box::new(ErrorParts { code, path, detail, maybe_applied: false, retry_after_ms: None }))
    }

    /// Sets the time after which the same request can succeed. Errors from a leader to a follower do not contain it.
    #[must_use]
    pub fn with_retry_after_ms(mut self, retry_after_ms: u32) -> Error {
        self.0.retry_after_ms = Some(retry_after_ms);
        self
    }

    /// The time after which the same request can succeed, if it is known.
    #[must_use]
    pub fn retry_after_ms(&self) -> Option<u32> {
        self.0.retry_after_ms
    }

    /// Replaces the path and the detail.
    #[must_use]
    pub(crate) fn map_texts(
        mut self,
        replace_path: impl FnOnce(String) -> String,
        replace_detail: impl FnOnce(String) -> String,
    ) -> Error {
        self.0.path = self.0.path.take().map(replace_path);
        self.0.detail = replace_detail(core::mem::take(&mut self.0.detail));
        self
    }

    /// Sets whether a write that failed with this error may have been applied. Errors from a leader to a follower do
    /// not contain this flag: a leader replies only to writes whose outcome it knows.
    #[must_use]
    pub fn with_maybe_applied(mut self, maybe_applied: bool) -> Error {
        self.0.maybe_applied = maybe_applied;
        self
    }

    /// Whether a write that failed with this error may have been applied. Meaningless for reads.
    #[must_use]
    pub fn maybe_applied(&self) -> bool {
        self.0.maybe_applied
    }

    #[must_use]
    pub fn code(&self) -> Code {
        self.0.code
    }

    #[must_use]
    pub fn path(&self) -> Option<&str> {
        self.0.path.as_deref()
    }

    /// What failed and what to do, for humans; may be empty.
    #[must_use]
    pub fn detail(&self) -> &str {
        &self.0.detail
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.code().reason())?;
        if let Some(path) = self.path() {
            write!(f, " {path}")?;
        }
        if !self.detail().is_empty() {
            write!(f, ": {}", self.detail())?;
        }
        Ok(())
    }
}

impl core::error::Error for Error {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_numbers_are_consecutive_and_reasons_unique() {
        for (index, code) in Code::ALL.iter().copied().enumerate() {
            assert_eq!(code as usize, index + 1);
            assert_eq!(Code::from_number(code as u8), Some(code));
            assert!(Code::ALL[..index].iter().all(|other| other.reason() != code.reason()));
        }
        assert_eq!(Code::from_number(0), None);
    }
}
