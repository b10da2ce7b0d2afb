//! `Reason`: the reason of a failed call, with the protocol's numbers and names.

use std::fmt;

use quorate_proto::v1;

/// Reason of a failed call. Reasons up to [`Reason::RestoreInProgress`] are those of the protocol, in the order of
/// their numbers. The remaining ones exist only in this client.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Reason {
    /// The path is not valid.
    InvalidPath,
    /// Another argument is missing, contradictory or out of range.
    BadArguments,
    /// The ACL is empty or an entry is malformed.
    InvalidAcl,
    /// The znode does not exist.
    NoNode,
    /// The znode's parent does not exist.
    NoParent,
    /// The znode exists already.
    NodeExists,
    /// A version, an mzxid or another precondition does not hold.
    BadVersion,
    /// The znode has children.
    NotEmpty,
    /// The parent is ephemeral.
    NoChildrenForEphemerals,
    /// The ACL does not grant what the request needs, the caller lacks a scope (see [`crate::Caller::scopes`]), or the
    /// znode is outside of the caller's tenant. [`crate::Error::reason_name`] is `TENANT_SUSPENDED` if the tenant is
    /// suspended.
    NoAuth,
    /// The credentials were rejected, or are missing. [`crate::Error::reason_name`] is `TOKEN_EXPIRED` if the token has
    /// expired, and `TOKEN_REFUSED` if it is invalid or revoked.
    AuthFailed,
    /// The session has ended or never existed.
    SessionExpired,
    /// Another connection has taken the session over.
    SessionMoved,
    /// The request needs a session.
    SessionRequired,
    /// The data, the ACL, the multi or the resulting txn is too large.
    TooLarge,
    /// A quota, a memory limit, or a limit of the client or of its tenant is exceeded.
    QuotaExceeded,
    /// The server is too busy for the request, or [`crate::Error::reason_name`] is `TENANT_THROTTLED`: the caller's
    /// tenant exceeds a rate limit.
    Throttled,
    /// The disk is full: writes fail, reads work.
    DiskFull,
    /// There is no quorum, or the server is not ready yet.
    Unavailable,
    /// The deadline passed on the server or in the gRPC library.
    DeadlineExceeded,
    /// The history does not reach back to the start of a watch, or to a tree of the past.
    Compacted,
    /// The client read the events of a watch, or a streamed tree, too slowly.
    Lagged,
    /// The watch does not exist.
    NoWatcher,
    /// The operation would affect more znodes than the maximum.
    TooMany,
    /// The request id was used for a different operation.
    RequestIdReused,
    /// The result for this request id is no longer stored.
    RequestIdForgotten,
    /// A zxid of the request belongs to another ensemble or another [`crate::Timeline`], or is above every zxid that
    /// was proposed.
    ZxidUnknown,
    /// In a failed multi: the operation was not applied, because another operation failed.
    NotApplied,
    /// The server does not support the operation.
    Unimplemented,
    /// The server's state differs from that of the ensemble.
    DigestMismatch,
    /// Internal error of the server.
    Internal,
    /// Another reconfiguration is in progress.
    ReconfigInProgress,
    /// The reconfiguration or the leadership transfer needs a server that is not connected or not up to date.
    ServersNotReady,
    /// The ensemble has no server with this id.
    NoServer,
    /// A backup is being restored.
    RestoreInProgress,

    /// No server could be reached for the last attempt at the call.
    Unreachable,
    /// The connection broke while the request was in flight.
    ConnectionLost,
    /// The client received no reply in time.
    Timeout,
    /// The client or the session was closed.
    Closed,
    /// The server's reply violates the protocol, or has a reason that is newer than this client.
    Protocol,
}

/// The protocol's reasons. The reason with number `n` on the wire is at index `n - 1`.
const BY_NUMBER: [Reason; 35] = [
    Reason::InvalidPath,
    Reason::BadArguments,
    Reason::InvalidAcl,
    Reason::NoNode,
    Reason::NoParent,
    Reason::NodeExists,
    Reason::BadVersion,
    Reason::NotEmpty,
    Reason::NoChildrenForEphemerals,
    Reason::NoAuth,
    Reason::AuthFailed,
    Reason::SessionExpired,
    Reason::SessionMoved,
    Reason::SessionRequired,
    Reason::TooLarge,
    Reason::QuotaExceeded,
    Reason::Throttled,
    Reason::DiskFull,
    Reason::Unavailable,
    Reason::DeadlineExceeded,
    Reason::Compacted,
    Reason::Lagged,
    Reason::NoWatcher,
    Reason::TooMany,
    Reason::RequestIdReused,
    Reason::RequestIdForgotten,
    Reason::ZxidUnknown,
    Reason::NotApplied,
    Reason::Unimplemented,
    Reason::DigestMismatch,
    Reason::Internal,
    Reason::ReconfigInProgress,
    Reason::ServersNotReady,
    Reason::NoServer,
    Reason::RestoreInProgress,
];

impl Reason {
    pub(super) fn from_number(number: i32) -> Reason {
        let index = usize::try_from(number).ok().and_then(|number| number.checked_sub(1));
        index.and_then(|index| BY_NUMBER.get(index)).copied().unwrap_or(Reason::Protocol)
    }

    /// Name of the reason, as on the wire and in JSON: `NO_NODE`, `CONNECTION_LOST`.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Reason::Unreachable => "UNREACHABLE",
            Reason::ConnectionLost => "CONNECTION_LOST",
            Reason::Timeout => "TIMEOUT",
            Reason::Closed => "CLOSED",
            Reason::Protocol => "PROTOCOL",
            server => v1::ErrorReason::try_from(server as i32 + 1)
                .map_or("PROTOCOL", |reason| reason.as_str_name().trim_start_matches("ERROR_REASON_")),
        }
    }

    /// Whether the same call may succeed a short time later: the server is busy, unreachable or without a
    /// quorum. Whether a write has taken effect is a different question: see [`crate::Error::maybe_applied`].
    #[must_use]
    pub fn is_retryable(self) -> bool {
        matches!(
            self,
            Reason::Throttled
                | Reason::Unavailable
                | Reason::DeadlineExceeded
                | Reason::Lagged
                | Reason::Unreachable
                | Reason::ConnectionLost
                | Reason::Timeout
        )
    }

    /// Whether the client itself may send a call that failed for this reason again.
    pub(crate) fn allows_another_attempt(self) -> bool {
        matches!(self, Reason::Throttled | Reason::Unavailable | Reason::ConnectionLost | Reason::Unreachable)
    }

    /// Whether a write that was sent and failed for this reason may have taken effect.
    pub(super) fn leaves_write_in_doubt(self) -> bool {
        matches!(
            self,
            Reason::Unavailable
                | Reason::DeadlineExceeded
                | Reason::ConnectionLost
                | Reason::Timeout
                | Reason::Closed
                | Reason::RequestIdForgotten
                | Reason::Internal
                | Reason::Protocol
        )
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reasons_match_the_protocol() {
        for (index, reason) in BY_NUMBER.into_iter().enumerate() {
            let number = i32::try_from(index + 1).expect("small");
            let wire = v1::ErrorReason::try_from(number).expect("the protocol has no gaps");
            let snake = format!("{reason:?}").chars().fold(String::new(), |mut name, c| {
                if c.is_uppercase() && !name.is_empty() {
                    name.push('_');
                }
                name.push(c.to_ascii_uppercase());
                name
            });
            assert_eq!(wire.as_str_name(), format!("ERROR_REASON_{snake}"));
            assert_eq!(reason.as_str(), snake);
            assert_eq!(Reason::from_number(number), reason);
        }
        let next = i32::try_from(BY_NUMBER.len() + 1).expect("small");
        assert!(v1::ErrorReason::try_from(next).is_err(), "the protocol has a reason that this client does not know");
        for unknown in [0, -1, next, i32::MAX] {
            assert_eq!(Reason::from_number(unknown), Reason::Protocol);
        }
    }
}
