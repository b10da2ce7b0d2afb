//! `Lease`: ends a command before its session can expire, so that it never runs beside the next holder.
//!
//! The command needs some time to stop. While the session has more than that left, the supervisor is allowed to run the
//! command for that much longer. So the command is dead in time even if this program hangs. With a timeout of 25 s,
//! the command gets SIGTERM 12.5 s after the last confirmed keep-alive, and SIGKILL 11 s later.

use std::time::Duration;

use quorate_client::Session;
use tokio::time::{Instant, sleep, sleep_until};

const RENEWALS_PER_TIMEOUT: u32 = 100;

/// Part of the session's timeout that a command has to stop, unless it needs more.
const STOP_PERCENT: u32 = 44;

/// Part of the timeout for the kernel to end the processes, and for clocks that run at different rates.
const MARGIN_PERCENT: u32 = 5;

/// Returns a session timeout that has room for an outage of this length, and then for as long a time to stop.
pub(super) fn timeout_for(grace: Duration) -> Duration {
    grace * 5 / 2
}

pub(super) struct Lease<'a> {
    session: &'a Session,
    duration: Duration,
    renewed_at: Instant,
}

impl Lease<'_> {
    /// Waits until the session has enough time left. `grace` is at most half of its timeout.
    pub(super) async fn begin(session: &Session, grace: Option<Duration>) -> Lease<'_> {
        let interval = session.timeout() / RENEWALS_PER_TIMEOUT;
        let time_to_stop = grace.unwrap_or_default().max(session.timeout() * STOP_PERCENT / 100);
        let mut lease = Lease { session, duration: time_to_stop + interval, renewed_at: Instant::now() };
        while !lease.fits() {
            sleep(interval).await;
        }
        lease.renewed_at = Instant::now();
        lease
    }

    pub(super) fn duration(&self) -> Duration {
        self.duration
    }

    /// Waits until the next renewal is due. Returns whether it is possible.
    pub(super) async fn renew(&mut self) -> bool {
        sleep_until(self.renewed_at + self.session.timeout() / RENEWALS_PER_TIMEOUT).await;
        let has_lapsed = std::mem::replace(&mut self.renewed_at, Instant::now()).elapsed() >= self.duration;
        !has_lapsed && self.fits()
    }

    /// Whether a lease that begins now ends before the session can.
    fn fits(&self) -> bool {
        self.session.remaining() > self.duration + self.session.timeout() * MARGIN_PERCENT / 100
    }
}
