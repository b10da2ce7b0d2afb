//! The faults of this process that a client sees as `INTERNAL`. Each is a bug, so each is logged as an error and
//! counted.
//!
//! A malformed message of a client or of another server is no such fault: it gets an error that names its cause.

use std::backtrace::Backtrace;
use std::panic::Location;
use std::sync::atomic::{AtomicU64, Ordering};

use quorate_types::{Code, Error};

static COUNT: AtomicU64 = AtomicU64::new(0);

/// Reports a reply of the replica that does not fit its request, and returns the error for the client.
#[track_caller]
pub fn unexpected_reply() -> Error {
    let cause = "unexpected reply type";
    COUNT.fetch_add(1, Ordering::Relaxed);
    tracing::error!(cause, at = %Location::caller(), "internal error; please report it as a bug");
    Error::new(Code::Internal, format!("internal error: {cause}")).with_maybe_applied(true)
}

pub(crate) fn log_panic(cause: &str, backtrace: Option<&Backtrace>) {
    let backtrace = backtrace.map(tracing::field::display);
    tracing::error!(cause, backtrace, "internal error; please report it as a bug");
}

/// The number of [unexpected replies](unexpected_reply) since the start of the process.
pub fn count() -> u64 {
    COUNT.load(Ordering::Relaxed)
}
