//! `Lease`: the times of `--no-overlap`, as parts of the session's timeout.
//!
//! While more than half of the timeout remains, the command is allowed to run for a little less than that half. So it is
//! dead before the session can expire, even if this program hangs.

use std::time::Duration;

use quorate_client::Session;
use tokio::time::{Instant, sleep, sleep_until};

const RENEWALS_PER_TIMEOUT: u32 = 100;

/// The rest of the half is for the kernel to end the processes, and for clocks that run at different rates.
const LEASE_PERCENT: u32 = 45;

pub(super) struct Lease<'a> {
    session: &'a Session,
    renewed_at: Instant,
}

impl Lease<'_> {
    /// Waits until the session has enough time left.
    pub(super) async fn begin(session: &Session) -> Lease<'_> {
        while session.remaining() <= session.timeout() / 2 {
            sleep(session.timeout() / RENEWALS_PER_TIMEOUT).await;
        }
        Lease { session, renewed_at: Instant::now() }
    }

    pub(super) fn duration(&self) -> Duration {
        self.session.timeout() * LEASE_PERCENT / 100
    }

    /// Waits until the next renewal is due. Returns whether it is possible.
    pub(super) async fn renew(&mut self) -> bool {
        sleep_until(self.renewed_at + self.session.timeout() / RENEWALS_PER_TIMEOUT).await;
        let has_lapsed = std::mem::replace(&mut self.renewed_at, Instant::now()).elapsed() >= self.duration();
        !has_lapsed && self.session.remaining() > self.session.timeout() / 2
    }
}
