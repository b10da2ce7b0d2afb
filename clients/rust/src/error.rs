//! `Error`: the reason of a failed call, and whether a write may have taken effect.

mod grpc_status;
mod reason;

use std::fmt;
use std::time::Duration;

use quorate_proto::v1;

pub use self::reason::Reason;

/// A failed call.
///
/// As large as a pointer, so that results stay small.
#[derive(Clone, PartialEq, Eq)]
pub struct Error(Box<Body>);

#[derive(Clone, PartialEq, Eq)]
struct Body {
    reason: Reason,
    /// The server's name for the reason, if it is more specific than `reason`.
    name: Option<String>,
    message: String,
    path: Option<String>,
    /// See [`Error::tenants`].
    tenants: Vec<String>,
    retry_after: Option<Duration>,
    zxid: Option<u64>,
    /// See [`Error::header`].
    header: Option<v1::ReplyHeader>,
    maybe_applied: bool,
    /// Whether the write may have been applied, as stated by the server or known to this client. If `None`, the reason
    /// decides.
    stated_maybe_applied: Option<bool>,
    is_foreign: bool,
}

impl Error {
    /// [`Error::reason_name`] if an earlier contender holds a lock or waits for it. The reason is [`Reason::NodeExists`].
    pub const LOCK_HELD: &str = "LOCK_HELD";

    /// [`Error::reason_name`] if a [`crate::Hold`] is no longer in its lock's queue. The reason is [`Reason::NoNode`].
    pub const LOCK_LOST: &str = "LOCK_LOST";

    /// Creates an error, for tests of programs that use this crate and for libraries on top of it.
    #[must_use]
    pub fn new(reason: Reason, message: impl Into<String>) -> Error {
        Error(Box::new(Body {
            reason,
            name: None,
            message: message.into(),
            path: None,
            tenants: Vec::new(),
            retry_after: None,
            zxid: None,
            header: None,
            maybe_applied: false,
            stated_maybe_applied: None,
            is_foreign: false,
        }))
    }

    /// Reason of the failure, for programs.
    #[must_use]
    pub fn reason(&self) -> Reason {
        self.0.reason
    }

    /// Name of the reason. A newer server may have reasons that [`Reason`] lacks; then this is the server's name, and
    /// [`Error::reason`] is the closest known reason.
    #[must_use]
    pub fn reason_name(&self) -> &str {
        self.0.name.as_deref().unwrap_or(self.0.reason.as_str())
    }

    /// Message for people: what failed, and what to do.
    #[must_use]
    pub fn message(&self) -> &str {
        &self.0.message
    }

    /// Path of the znode that the error is about, if any.
    #[must_use]
    pub fn path(&self) -> Option<&str> {
        self.0.path.as_deref()
    }

    /// The tenants that the caller can choose, at most 32, if the call has failed because it chose none of them.
    #[must_use]
    pub fn tenants(&self) -> &[String] {
        &self.0.tenants
    }

    /// Time to wait before a retry, if the server sent one. `None` if [`Error::maybe_applied`] is true and the caller
    /// has not set the request id of the write.
    #[must_use]
    pub fn retry_after(&self) -> Option<Duration> {
        self.0.retry_after
    }

    /// Zxid of the state in which the server found the failure, if it sent one. If a watch ends with
    /// [`Reason::Compacted`]: the oldest zxid from which one can start.
    #[must_use]
    pub fn zxid(&self) -> Option<u64> {
        self.0.zxid
    }

    /// State of the server, if it sent one in the details of a status. The other fields of the header are not set.
    pub(crate) fn header(&self) -> Option<v1::ReplyHeader> {
        self.0.header
    }

    /// Whether the write may have taken effect although the call failed, or may still do so. This can be true with any
    /// reason, also with [`Reason::NodeExists`]: an earlier attempt may be delayed on another server. If false, the
    /// write is never applied. Always false for reads.
    #[must_use]
    pub fn maybe_applied(&self) -> bool {
        self.0.maybe_applied
    }

    /// Whether the same call may succeed later: see [`Reason::is_retryable`].
    #[must_use]
    pub fn is_retryable(&self) -> bool {
        self.0.reason.is_retryable()
    }

    /// Whether the error is not from Quorate, but from a proxy or from the connection.
    #[must_use]
    pub fn is_foreign(&self) -> bool {
        self.0.is_foreign
    }

    /// Whether the whole connection may have failed, and not only the server of one stream.
    pub(crate) fn may_be_of_connection(&self) -> bool {
        self.0.reason == Reason::ConnectionLost && self.0.is_foreign
    }

    /// Adds a name that is more specific than the reason.
    pub(crate) fn with_name(mut self, name: &str) -> Error {
        self.0.name = Some(name.to_owned());
        self
    }

    /// Marks the error as that of a write that was sent once.
    pub(crate) fn of_sent_write(mut self) -> Error {
        self.0.maybe_applied = self.0.stated_maybe_applied.unwrap_or_else(|| self.0.reason.leaves_write_in_doubt());
        self
    }

    /// Whether the server stated, or this client knows, that the write was not applied. Then the write can be sent
    /// again, even without a request id.
    pub(crate) fn states_not_applied(&self) -> bool {
        self.0.stated_maybe_applied == Some(false)
    }

    /// Whether a busy server rejected the request before it processed any part. A busy proxy, in contrast, may have
    /// forwarded the request.
    pub(crate) fn is_refused_by_busy_server(&self) -> bool {
        self.0.reason == Reason::Throttled && self.0.stated_maybe_applied != Some(true)
    }

    /// Removes the retry delay of a write that may have been applied, for a caller that set no request id: another call
    /// could apply the write twice.
    pub(crate) fn without_unsafe_retry_delay(mut self) -> Error {
        if self.0.maybe_applied {
            self.0.retry_after = None;
        }
        self
    }

    /// Marks the error as that of a stream that the server did not open. If the server rejected the caller or the
    /// call's headers, it has read no request, and applied no write.
    pub(crate) fn of_unopened_stream(mut self) -> Error {
        let is_rejected = matches!(self.0.reason, Reason::AuthFailed | Reason::NoAuth | Reason::BadArguments);
        if is_rejected || self.is_refused_by_busy_server() {
            self.0.stated_maybe_applied = Some(false);
        }
        self
    }

    /// Marks the error as that of a write that was certainly not applied: the write was not sent, or an API other than
    /// the gRPC API replied to it.
    pub(crate) fn of_unapplied_write(mut self) -> Error {
        self.0.stated_maybe_applied = Some(false);
        self
    }

    /// Marks the error as that of a write that was sent and got no reply.
    pub(crate) fn of_unanswered_write(mut self) -> Error {
        self.0.maybe_applied = true;
        self
    }

    /// Marks the error as that of a repeated write whose earlier attempt may have taken effect. The reason does not
    /// matter: servers do not store refusals, so a delayed attempt can take effect after another one was refused.
    pub(crate) fn in_doubt(mut self) -> Error {
        self.0.maybe_applied = true;
        self.0.stated_maybe_applied = Some(true);
        self
    }

    /// Explains a connection that has ended during a download. A server cannot tell its reason to a client that does not
    /// read, because the reason would wait behind the unread data.
    pub(crate) fn of_download(mut self) -> Error {
        if self.0.reason == Reason::ConnectionLost {
            self.0.message = format!(
                "the download was cut off ({}). If you read it slowly, the server may have needed its memory \
                 (`quorate status` then lists this client), or a proxy may have stopped answering its pings",
                self.0.message
            );
        }
        self
    }

    /// Translates the path of the error.
    pub(crate) fn map_path(mut self, map: impl FnOnce(String) -> String) -> Error {
        self.0.path = self.0.path.take().map(map);
        self
    }

    pub(crate) fn at_zxid(mut self, zxid: u64) -> Error {
        self.0.zxid = (zxid != 0).then_some(zxid);
        self
    }

    /// Returns the error for a reply that does not match the request.
    pub(crate) fn unexpected_reply() -> Error {
        Error::new(Reason::Protocol, "the server sent a reply of an unexpected type")
    }
}

impl From<v1::Error> for Error {
    fn from(error: v1::Error) -> Error {
        Error(Box::new(Body {
            reason: Reason::from_number(error.reason),
            name: error.name,
            message: error.message,
            path: error.path,
            tenants: Vec::new(),
            retry_after: error.retry_after_ms.map(|ms| Duration::from_millis(ms.into())),
            zxid: None,
            header: None,
            maybe_applied: false,
            stated_maybe_applied: error.maybe_applied,
            is_foreign: false,
        }))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.reason_name())?;
        match &self.0.path {
            Some(path) => write!(f, " {path}: {}", self.0.message),
            None => write!(f, ": {}", self.0.message),
        }
    }
}

impl fmt::Debug for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Body { reason, name, message, path, retry_after, zxid, maybe_applied, .. } = &*self.0;
        let mut shown = f.debug_struct("Error");
        shown.field("reason", reason).field("message", message);
        if let Some(name) = name {
            shown.field("name", name);
        }
        if let Some(path) = path {
            shown.field("path", path);
        }
        if let Some(after) = retry_after {
            shown.field("retry_after", after);
        }
        if let Some(zxid) = zxid {
            shown.field("zxid", zxid);
        }
        shown.field("maybe_applied", maybe_applied).finish()
    }
}

impl std::error::Error for Error {}

/// Returns the message of the innermost error. tonic's own message is only "transport error".
pub(crate) fn root_cause(error: &dyn std::error::Error) -> String {
    let mut cause = error;
    while let Some(deeper) = cause.source() {
        cause = deeper;
    }
    cause.to_string()
}

#[cfg(test)]
mod tests;
