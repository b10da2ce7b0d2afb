//! The code, the HTTP status and the title of every problem.

use quorate_client::Reason;

/// Why the gateway itself rejects a request, if no reason of the servers fits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Rejection {
    NoRoute,
    MethodNotAllowed,
    /// The body did not arrive in time.
    RequestTimeout,
    /// The media type or the encoding of the body is not supported.
    UnsupportedMediaType,
    UriTooLong,
    HeaderTooLarge,
    /// The `Host` is not a name of this gateway.
    HostRefused,
    /// The request comes from a web page of a forbidden origin.
    OriginRefused,
    /// The request can change something, and the gateway is read-only.
    ReadOnly,
}

/// A kind of problem. Each code has one title and one status, except that a failed condition changes the status to 412.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ProblemKind {
    pub(super) code: &'static str,
    pub(super) status: u16,
    pub(super) title: &'static str,
}

const fn kind(code: &'static str, status: u16, title: &'static str) -> ProblemKind {
    ProblemKind { code, status, title }
}

impl From<Rejection> for ProblemKind {
    fn from(rejection: Rejection) -> ProblemKind {
        match rejection {
            Rejection::NoRoute => kind("NO_ROUTE", 404, "No such resource"),
            Rejection::MethodNotAllowed => kind("METHOD_NOT_ALLOWED", 405, "The resource does not support the method"),
            Rejection::RequestTimeout => kind("REQUEST_TIMEOUT", 408, "The request did not arrive in time"),
            Rejection::UnsupportedMediaType => {
                kind("UNSUPPORTED_MEDIA_TYPE", 415, "The media type of the body is not supported")
            }
            Rejection::UriTooLong => kind("URI_TOO_LONG", 414, "The URL is too long"),
            Rejection::HeaderTooLarge => kind("HEADER_TOO_LARGE", 431, "The request's header is too large"),
            Rejection::HostRefused => kind("HOST_REFUSED", 421, "The gateway does not have this name"),
            Rejection::OriginRefused => {
                kind("ORIGIN_REFUSED", 403, "Requests from pages of this origin are not allowed")
            }
            Rejection::ReadOnly => kind("READ_ONLY", 403, "The HTTP API is read-only"),
        }
    }
}

impl From<Reason> for ProblemKind {
    fn from(reason: Reason) -> ProblemKind {
        match reason {
            Reason::InvalidPath => kind("INVALID_PATH", 400, "The path is not valid"),
            Reason::BadArguments => kind("BAD_ARGUMENTS", 400, "An argument is not valid"),
            Reason::InvalidAcl => kind("INVALID_ACL", 400, "The ACL is not valid"),
            Reason::NoNode => kind("NO_NODE", 404, "The znode does not exist"),
            Reason::NoParent => kind("NO_PARENT", 409, "The znode's parent does not exist"),
            Reason::NodeExists => kind("NODE_EXISTS", 409, "The znode exists already"),
            Reason::BadVersion => kind("BAD_VERSION", 412, "The condition does not hold"),
            Reason::NotEmpty => kind("NOT_EMPTY", 409, "The znode has children"),
            Reason::NoChildrenForEphemerals => {
                kind("NO_CHILDREN_FOR_EPHEMERALS", 409, "Ephemeral znodes cannot have children")
            }
            Reason::NoAuth => kind("NO_AUTH", 403, "The caller lacks a permission or a scope"),
            Reason::AuthFailed => kind("AUTH_FAILED", 401, "The credentials are not valid"),
            Reason::SessionExpired => kind("SESSION_EXPIRED", 409, "The session has ended"),
            Reason::SessionMoved => kind("SESSION_MOVED", 409, "The session moved to another connection"),
            Reason::SessionRequired => kind("SESSION_REQUIRED", 409, "The request needs a session"),
            Reason::TooLarge => kind("TOO_LARGE", 413, "The request is too large"),
            Reason::QuotaExceeded => kind("QUOTA_EXCEEDED", 507, "A quota is exceeded"),
            Reason::Throttled => kind("THROTTLED", 429, "Too busy to accept the request now"),
            Reason::DiskFull => kind("DISK_FULL", 507, "The disk is full"),
            Reason::Unavailable => kind("UNAVAILABLE", 503, "No server can answer now"),
            Reason::DeadlineExceeded => kind("DEADLINE_EXCEEDED", 504, "The deadline passed"),
            Reason::Compacted => kind("COMPACTED", 410, "The history does not reach back that far"),
            Reason::Lagged => kind("LAGGED", 503, "Events were read too slowly"),
            Reason::NoWatcher => kind("NO_WATCHER", 404, "The watch does not exist"),
            Reason::TooMany => kind("TOO_MANY", 409, "Too many znodes are affected"),
            Reason::RequestIdReused => {
                kind("REQUEST_ID_REUSED", 422, "The idempotency key was used for another request")
            }
            Reason::RequestIdForgotten => {
                kind("REQUEST_ID_FORGOTTEN", 409, "The idempotency key is older than the remembered results")
            }
            Reason::ZxidUnknown => kind("ZXID_UNKNOWN", 409, "The zxid does not belong to this ensemble"),
            Reason::NotApplied => kind("NOT_APPLIED", 409, "Not applied because another operation failed"),
            Reason::Unimplemented => kind("UNIMPLEMENTED", 501, "The server does not support the operation"),
            Reason::DigestMismatch => kind("DIGEST_MISMATCH", 500, "The server's state differs from the ensemble's"),
            Reason::Internal => kind("INTERNAL", 500, "Internal error of the server"),
            Reason::ReconfigInProgress => kind("RECONFIG_IN_PROGRESS", 409, "Another reconfiguration is in progress"),
            Reason::ServersNotReady => kind("SERVERS_NOT_READY", 409, "A server is not connected or not up to date"),
            Reason::NoServer => kind("NO_SERVER", 404, "The ensemble has no such server"),
            Reason::RestoreInProgress => kind("RESTORE_IN_PROGRESS", 409, "A backup is being restored"),
            // These reasons describe the gateway's own connection to the servers. The API has no codes for them, so the
            // client gets the closest code.
            Reason::Unreachable | Reason::ConnectionLost | Reason::Closed => Reason::Unavailable.into(),
            Reason::Timeout => Reason::DeadlineExceeded.into(),
            Reason::Protocol => Reason::Internal.into(),
        }
    }
}
