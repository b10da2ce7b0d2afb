//! Errors that several components return.

use quorate_types::{Code, Error};

pub(crate) fn session_expired() -> Error {
    Error::new(Code::SessionExpired, "the session has ended or never existed; open a new one")
}

pub(crate) fn session_required() -> Error {
    Error::new(Code::SessionRequired, "the request needs a session; open one first")
}

pub(crate) fn session_moved() -> Error {
    Error::new(Code::SessionMoved, "the session moved to another connection; attach it again to take it back")
}

/// For a write that was not proposed.
pub(crate) fn deadline_passed_before_start() -> Error {
    let detail = "the deadline had passed before the request was processed; try again with a later deadline";
    Error::new(Code::DeadlineExceeded, detail)
}

/// For a read or another request that this server answers itself.
pub(crate) fn deadline_exceeded() -> Error {
    let detail = "the deadline passed before the request could be answered; try again with a later deadline";
    Error::new(Code::DeadlineExceeded, detail)
}

pub(crate) fn outcome_unknown() -> Error {
    let detail = "the leader was lost before it answered; the write may have been applied: read before you retry";
    Error::new(Code::Unavailable, detail).with_maybe_applied(true)
}

pub(crate) fn snapshot_full() -> Error {
    let detail = "a server has no memory for further changes until its snapshot is written; try again";
    Error::new(Code::Throttled, detail).with_retry_after_ms(crate::limits::TICK_MS as u32)
}

pub(crate) fn other_timeline() -> Error {
    let detail =
        "the zxid is from another ensemble, or from before a backup was restored; start from the current state";
    Error::new(Code::ZxidUnknown, detail)
}
