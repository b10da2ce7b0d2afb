//! The errors that `docs/using/failures.md` names for servers that die, hang, are cut off or have no quorum. A client
//! in a test with such faults accepts no others.

use quorate_client::{Error, Reason};

#[must_use]
pub fn explains(reason: Reason) -> bool {
    let is_of_server = matches!(reason, Reason::Unavailable | Reason::DeadlineExceeded);
    let is_of_client = matches!(reason, Reason::Unreachable | Reason::ConnectionLost | Reason::Timeout);
    is_of_server || is_of_client
}

/// Accepts the error of an outage, or one of the `further` reasons that the test brings about.
///
/// # Panics
/// At any other error.
#[track_caller]
pub fn expect(error: &Error, further: &[Reason]) {
    let reason = error.reason();
    assert!(explains(reason) || further.contains(&reason), "no fault of this test explains {error:?}");
}
